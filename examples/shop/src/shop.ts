// The catalogue, wallets and orders in kassa. An order is held first, and then captured, replaced, released or left to expire.

import { fillPage, isRefused, kassa, must, type Item, type Order, type Page } from "./kassa.js";
import { CURRENCY, taxIn, totalOf } from "./money.js";

/** Marks this shop's orders, since other programs may sell through the same cluster. */
export const CHANNEL = "example-shop";
/** The id of the refund that undoes a sale whose card could not be captured. */
export const CARD_FAILED = "card-failed";

/** Short, so that you can watch a hold expire. A real shop gives its customers more time. */
const HOLD_SECONDS = Number(process.env.HOLD_SECONDS ?? 60);
const PAGE_SIZE = 24;
const SAMPLES = { "Blue mug": "7.25", "Green tea": "4.10", "Honey": "6.80", "Linen towel": "12", "Oat biscuits": "2.95", "Teapot": "24.90" };

/** Quantities by SKU. */
export type Basket = Map<string, number>;

export type Offer = { sku: string; price: string; available: number };

/** What the customer has seen and agreed to. `replaces` is the id of a held order whose basket the customer has changed. */
export type Checkout = { basket: Basket; total: string; walletAmount: string; replaces?: string };

const offersOf = (items: Item[]) => items.flatMap(({ sku, prices, available, for_sale }): Offer[] => {
  const price = prices[CURRENCY];
  return price && for_sale ? [{ sku, price, available }] : [];
});

export const listItems = (cursor?: string) => fillPage(PAGE_SIZE, cursor, async (query) => {
  const page = await must(kassa.GET("/v1/items", { params: { query } }));
  return { ...page, data: offersOf(page.data) };
});

export async function findItems(skus: string[]): Promise<Offer[]> {
  if (skus.length === 0) return [];
  return offersOf((await must(kassa.GET("/v1/items", { params: { query: { id: skus } } }))).data);
}

/** The adjustment's id makes kassa add the units only once, however often this is called. */
export async function addSamples(): Promise<string[]> {
  const adjustment = { id: "example-shop", delta: 10, reason: "samples of the example shop" };
  const rows = Object.entries(SAMPLES).map(([sku, price]) => ({ sku, prices: { [CURRENCY]: price }, adjustment }));
  const { done, refused } = await must(kassa.POST("/v1/items", { body: { rows } }));
  if (refused[0]) throw new Error(refused[0].problem.detail);
  return done.map(({ sku }) => sku);
}

/** The adjustment's id gives each customer the gift once. */
export async function redeemGift(customer: string): Promise<void> {
  await must(kassa.PUT("/v1/customers/{customer}", { params: { path: { customer } }, body: {} }));
  await must(kassa.PUT("/v1/customers/{customer}/adjustments/{id}", {
    params: { path: { customer, id: "welcome" } },
    body: { delta: "5", currency: CURRENCY, reason: "welcome gift" },
  }));
}

export async function getBalance(customer: string): Promise<string> {
  const { data } = await must(kassa.GET("/v1/customers", { params: { query: { id: [customer] } } }));
  return data[0]?.balances[CURRENCY] ?? "0";
}

/**
 * Holds the units and the wallet's part until a card pays the rest. If the wallet pays everything, the order is paid at once.
 * Prices come from kassa, which refuses the order if their sum is not what the customer saw.
 */
export async function placeOrder(customer: string, id: string, { basket, total, walletAmount, replaces }: Checkout): Promise<Order> {
  const prices = new Map((await findItems([...basket.keys()])).map(({ sku, price }) => [sku, price]));
  // kassa refuses a line whose item has no price, so the tax of such a line does not matter.
  const lines = [...basket].map(([sku, quantity]) => ({ sku, quantity, tax: taxIn(totalOf([{ price: prices.get(sku) ?? "0", quantity }])) }));
  const terms = walletAmount === total
    ? { payment: "wallet" as const }
    : { payment: "external" as const, hold_seconds: HOLD_SECONDS, wallet_amount: walletAmount };
  try {
    return await must(kassa.PUT("/v1/customers/{customer}/orders/{id}", {
      params: { path: { customer, id } },
      body: { currency: CURRENCY, lines, tax_included: true, expected_total: total, ship: true, replaces, metadata: { channel: CHANNEL }, ...terms },
    }));
  } catch (error) {
    // The form was sent again after a change of price, and so with another tax. The first order stands.
    if (isRefused(error, "id_reused")) return getOrder(customer, id);
    throw error;
  }
}

/** The customer gives up. An authorization that still arrives finds the order released, and is cancelled. */
export async function release({ ref }: Order): Promise<void> {
  try {
    await must(kassa.POST("/v1/orders/{ref}/release", { params: { path: { ref } }, body: {} }));
  } catch (error) {
    if (!isRefused(error, "order_expired", "order_paid", "order_replaced")) throw error;
  }
}

/** Cancels an unshipped unit of a line, or takes a shipped unit back. The reconciler then pays the card's part of the refund. */
export async function refund(ref: string, id: string, line: number, unshipped: boolean): Promise<void> {
  await must(kassa.PUT("/v1/orders/{ref}/refunds/{refund}", {
    params: { path: { ref, refund: id } },
    body: { lines: [{ line, quantity: 1, restock: true }], unshipped, reason: "asked for by the customer" },
  }));
}

export const getOrderByRef = (ref: string) => must(kassa.GET("/v1/orders/{ref}", { params: { path: { ref } } }));

export const getOrder = (customer: string, id: string) =>
  must(kassa.GET("/v1/customers/{customer}/orders/{id}", { params: { path: { customer, id } } }));

/** The order with this id, if that order is still held. */
export async function findHold(customer: string, id?: string): Promise<Order | undefined> {
  try {
    const order = id ? await getOrder(customer, id) : undefined;
    return order?.state === "held" ? order : undefined;
  } catch (error) {
    if (isRefused(error, "order_not_found", "user_not_found")) return undefined;
    throw error;
  }
}

export async function listOrders(customer: string, cursor?: string): Promise<Page<Order>> {
  try {
    return await fillPage(PAGE_SIZE, cursor, (query) => must(kassa.GET("/v1/customers/{customer}/orders", { params: { path: { customer }, query } })));
  } catch (error) {
    // kassa opens a customer with the first order.
    if (isRefused(error, "user_not_found")) return { data: [], cursor: null };
    throw error;
  }
}
