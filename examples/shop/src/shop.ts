// The catalogue, wallets and orders in kassa. An order is held first, and then captured, replaced, released or left to expire.

import { isRefused, type Item, type Order } from "kassa-client/exact";
import { kassa } from "./kassa.js";
import { aboutEuros, CURRENCY, VAT_PERCENT } from "./money.js";

/** Marks this shop's orders, since other programs may sell through the same cluster. */
export const CHANNEL = "example-shop";

/** Short, so that you can watch a hold expire. A real shop gives its customers more time. */
const HOLD_SECONDS = Number(process.env.HOLD_SECONDS ?? 60);
const PAGE_SIZE = 24;
const SAMPLES = { "Blue mug": "7.25", "Green tea": "4.10", "Honey": "6.80", "Linen towel": "12", "Oat biscuits": "2.95", "Teapot": "24.90" };

/** Quantities by SKU. */
export type Basket = Map<string, number>;

export type Page<T> = { data: T[]; cursor: string | null };

export type Offer = { sku: string; price: string; available: number };

/** What the customer has seen and agreed to. `replaces` is the id of a held order whose basket the customer has changed. */
export type Checkout = { basket: Basket; total: string; walletAmount: string; replaces?: string };

const offersOf = (items: Item[]) => items.flatMap(({ sku, prices, available, for_sale }): Offer[] => {
  const price = prices[CURRENCY];
  return price && for_sale ? [{ sku, price, available }] : [];
});

export async function listItems(cursor?: string): Promise<Page<Offer>> {
  const data: Offer[] = [];
  for await (const page of kassa.listItems({ cursor, limit: PAGE_SIZE }).pages()) {
    data.push(...offersOf(page.data));
    if (data.length >= PAGE_SIZE) return { data, cursor: page.cursor };
  }
  return { data, cursor: null };
}

export const findItems = async (skus: string[]) => offersOf(await kassa.listItems({ id: skus }).toArray());

/** The adjustment's id makes kassa add the units only once, however often this is called. */
export async function addSamples(): Promise<string[]> {
  const adjustment = { id: "example-shop", delta: 10, reason: "samples of the example shop" };
  const rows = Object.entries(SAMPLES).map(([sku, price]) => ({ sku, prices: { [CURRENCY]: aboutEuros(price) }, adjustment }));
  const { done, refused } = await kassa.putItems(rows);
  if (refused[0]) throw new Error(refused[0].problem.detail);
  return done.map(({ sku }) => sku);
}

/** The adjustment's id gives each customer the gift once. */
export async function redeemGift(customer: string): Promise<void> {
  await kassa.putCustomer(customer);
  await kassa.adjustWallet(customer, "welcome", { delta: aboutEuros("5"), currency: CURRENCY, reason: "welcome gift" });
}

export async function getBalance(customer: string): Promise<string> {
  const { data } = await kassa.listCustomers({ id: [customer] }).page();
  return data[0]?.balances[CURRENCY] ?? "0";
}

/**
 * Holds the units and the wallet's part until a card pays the rest. If the wallet pays everything, the order is paid at once.
 * Prices come from kassa, which refuses the order if their sum is not what the customer saw. kassa also computes the tax.
 */
export async function placeOrder(customer: string, id: string, { basket, total, walletAmount, replaces }: Checkout): Promise<Order> {
  const lines = [...basket].map(([sku, quantity]) => ({ sku, quantity, tax_rate: VAT_PERCENT }));
  const terms = walletAmount === total
    ? { payment: "wallet" as const }
    : { payment: "external" as const, hold_seconds: HOLD_SECONDS, wallet_amount: walletAmount };
  try {
    return await kassa.placeOrder(customer, id, {
      currency: CURRENCY, lines, tax_included: true, expected_total: total, ship: true, replaces, metadata: { channel: CHANNEL }, ...terms,
    });
  } catch (error) {
    // The form was sent again with another basket. The first order stands.
    if (isRefused(error, "id_reused")) return kassa.getOrder(customer, id);
    throw error;
  }
}

/** The customer gives up. An authorization that still arrives finds the order released, and is cancelled. */
export async function release({ ref }: Order): Promise<void> {
  try {
    await kassa.releaseOrderByRef(ref);
  } catch (error) {
    if (!isRefused(error, "order_expired", "order_paid", "order_replaced")) throw error;
  }
}

/** Cancels an unshipped unit of a line, or takes a shipped unit back. kassa-stripe then pays the card's part of the refund. */
export const refund = (ref: string, id: string, line: number, unshipped: boolean): Promise<Order> =>
  kassa.refundOrderByRef(ref, id, { lines: [{ line, quantity: 1, restock: true }], unshipped, reason: "asked for by the customer" });

/** The order with this id, if that order is still held. */
export async function findHold(customer: string, id?: string): Promise<Order | undefined> {
  try {
    const order = id ? await kassa.getOrder(customer, id) : undefined;
    return order?.state === "held" ? order : undefined;
  } catch (error) {
    if (isRefused(error, "order_not_found", "user_not_found")) return undefined;
    throw error;
  }
}

export async function listOrders(customer: string, cursor?: string): Promise<Page<Order>> {
  try {
    return await kassa.listOrders(customer, { cursor, limit: PAGE_SIZE }).page();
  } catch (error) {
    // kassa opens a customer with the first order.
    if (isRefused(error, "user_not_found")) return { data: [], cursor: null };
    throw error;
  }
}
