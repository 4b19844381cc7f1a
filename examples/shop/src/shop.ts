// Everything that the shop asks of kassa. An order is held first, and then captured, released or left to expire.

import { fillPage, isRefused, kassa, must, type Item, type Order, type Page } from "./kassa.js";
import * as provider from "./provider.js";

/** Short, so that you can watch a hold expire. A real hold must outlast the provider's payment page, which may be open for hours. */
const HOLD_SECONDS = Number(process.env.HOLD_SECONDS ?? 60);
const PAGE_SIZE = 24;
const SAMPLES = { "Blue mug": "7.25", "Green tea": "4.10", "Honey": "6.80", "Linen towel": "12", "Oat biscuits": "2.95", "Teapot": "24.90" };

/** Quantities by SKU. */
export type Basket = Map<string, number>;

/** An item that the old routes have created, as `kassa verify` does, has such an id in place of a name. */
const GENERATED_ID = /^[0-9a-f]{32}$/;

export const listItems = (cursor?: string) => fillPage(PAGE_SIZE, cursor, async (query) => {
  const page = await must(kassa.GET("/v1/items", { params: { query } }));
  return { ...page, data: page.data.filter(({ sku }) => !GENERATED_ID.test(sku)) };
});

export async function findItems(skus: string[]): Promise<Item[]> {
  if (skus.length === 0) return [];
  return (await must(kassa.GET("/v1/items", { params: { query: { id: skus } } }))).data;
}

/** The adjustment's id makes kassa add the units only once, however often this is called. */
export async function addSamples(): Promise<string[]> {
  const adjustment = { id: "example-shop", delta: 10, reason: "samples of the example shop" };
  const rows = Object.entries(SAMPLES).map(([sku, price]) => ({ sku, price, adjustment }));
  const { done, refused } = await must(kassa.POST("/v1/items", { body: { rows } }));
  if (refused[0]) throw new Error(refused[0].problem.detail);
  return done.map(({ sku }) => sku);
}

/** Sets the units aside. Prices come from kassa, which refuses the order if their sum is not what the customer saw. */
export function hold(customer: string, id: string, basket: Basket, expectedTotal: string): Promise<Order> {
  const lines = [...basket].map(([sku, quantity]) => ({ sku, quantity }));
  return must(kassa.PUT("/v1/customers/{customer}/orders/{id}", {
    params: { path: { customer, id } },
    body: { lines, expected_total: expectedTotal, payment: "external", hold_seconds: HOLD_SECONDS },
  }));
}

/**
 * Call this when the provider has the money: from its webhook, and from a return page too. Both must pass the same id of the payment.
 * Returns false if the order could not take the payment, which is then refunded.
 */
export async function handleAccepted({ ref, total }: Order, payment: string): Promise<boolean> {
  const params = { path: { ref } };
  try {
    await must(kassa.POST("/v1/orders/{ref}/capture", { params, body: { reference: payment } }));
    return true;
  } catch (error) {
    // The units are gone, or another capture came first. After any other error the order may be paid, so keep the money.
    if (!isRefused(error, "order_expired", "order_released", "order_paid")) throw error;
  }
  const { state, reference } = await must(kassa.GET("/v1/orders/{ref}", { params }));
  // A capture without a reference may have been for this very payment.
  if (state === "paid" && reference === null) throw new Error(`Order ${ref} was captured without a reference: check by hand whether ${payment} has paid it.`);
  refundOnce(payment, total, `unused-${payment}`);
  return false;
}

/** The customer gives up. The provider goes first, so that no card is charged for an order that is released. */
export async function cancel({ ref }: Order): Promise<void> {
  provider.cancel(ref);
  try {
    await must(kassa.POST("/v1/orders/{ref}/release", { params: { path: { ref } }, body: {} }));
  } catch (error) {
    if (!isRefused(error, "order_expired", "order_paid")) throw error;
  }
}

/** The key stops a repeat that comes at the same moment. The label stops one that comes when the provider has forgotten the key. */
function refundOnce(payment: string, amount: string, id: string): void {
  if (!provider.refundLabels(payment).includes(id)) provider.refund(payment, amount, { idempotencyKey: id, label: id });
}

/**
 * Takes back one unit of a line. kassa goes first, because it decides the amount and refuses too much.
 * That amount is the line's full price. A shop that gives discounts must send an `amount` of its own.
 */
export async function refund(ref: string, id: string, line: number): Promise<void> {
  const order = await must(kassa.PUT("/v1/orders/{ref}/refunds/{refund}", {
    params: { path: { ref, refund: id } },
    body: { lines: [{ line, quantity: 1, restock: true }], reason: "returned by the customer" },
  }));
  const { amount } = order.refunds.find((refund) => refund.id === id)!;
  refundOnce(order.reference!, amount, `${ref}-${id}`);
}

export const getOrder = (customer: string, id: string) =>
  must(kassa.GET("/v1/customers/{customer}/orders/{id}", { params: { path: { customer, id } } }));

export async function listOrders(customer: string, cursor?: string): Promise<Page<Order>> {
  try {
    return await fillPage(PAGE_SIZE, cursor, (query) => must(kassa.GET("/v1/customers/{customer}/orders", { params: { path: { customer }, query } })));
  } catch (error) {
    // kassa opens a customer with the first order.
    if (isRefused(error, "user_not_found")) return { data: [], cursor: null };
    throw error;
  }
}
