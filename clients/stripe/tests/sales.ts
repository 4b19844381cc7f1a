// What a shop and its staff do.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Order } from "kassa-client/exact";
import { type Stripe, toStripeAmount } from "../src/index.js";
import { kassa, stripe } from "./setup.js";

type Purchase = Parameters<typeof kassa.placeOrder>[2];
type NewRefund = Omit<Parameters<typeof kassa.refundOrderByRef>[2], "reason">;

export const TERMS = {
  currency: "EUR",
  payment: "external",
  hold_seconds: 3600,
  ship: true,
  metadata: { channel: "example-shop" },
} as const;

export const addItem = (sku: string, price: string, count: number) =>
  kassa.putItems([{ sku, prices: { EUR: price }, adjustment: { id: "first", count, reason: "test" } }]);

export async function topUp(customer: string, delta: string, client = kassa): Promise<void> {
  await client.putCustomer(customer);
  await client.adjustWallet(customer, randomUUID(), { delta, currency: "EUR", reason: "test" });
}

export const balanceOf = async (customer: string) => (await kassa.getCustomer(customer)).balances.EUR ?? "0";

/** Returns the id of the payment. */
export async function authorize(
  order: Order,
  changes: Partial<Stripe.PaymentIntentCreateParams> = {},
): Promise<string> {
  const { id } = await stripe.paymentIntents.create({
    amount: changes.amount ?? toStripeAmount(order.external_amount, order.currency),
    currency: order.currency!.toLowerCase(),
    payment_method: "pm_card_visa",
    capture_method: "manual",
    confirm: true,
    metadata: { kassa_order: order.ref },
    ...changes,
  });
  return id;
}

/** As with iDEAL, or with Stripe's defaults. */
export const AUTOMATIC = { capture_method: "automatic" } as const;
/** Stays `processing` until `endDebit`. */
export const DEBIT = { ...AUTOMATIC, payment_method: "pm_stand_in_debit" } as const;

/** What the customer does on Checkout's page. Returns the id of the payment, and where the page leads. */
export async function payAtCheckout({ id, url }: Stripe.Checkout.Session, payment_method = "pm_card_visa") {
  const answer = await fetch(url!, {
    method: "POST",
    body: new URLSearchParams({ payment_method }),
    redirect: "manual",
  });
  assert.equal(answer.status, 303, await answer.text());
  const { payment_intent } = await stripe.checkout.sessions.retrieve(id);
  return { payment: payment_intent as string, location: answer.headers.get("Location")! };
}

/** A held order of two units for €10, of which the wallet pays €2. The wallet keeps €3. */
export async function placeHold(changes: Partial<Purchase> = {}) {
  const [sku, customer] = [`Mug ${randomUUID()}`, randomUUID()];
  await Promise.all([addItem(sku, "5", 2), topUp(customer, "5")]);
  const purchase = { ...TERMS, lines: [{ sku, quantity: 2 }], wallet_amount: "2", ...changes };
  return { sku, customer, order: await kassa.placeOrder(customer, "1", purchase) };
}

/** Such a hold, and an authorization of the rest. */
export async function hold(changes: Partial<Purchase> = {}) {
  const sale = await placeHold(changes);
  return { ...sale, payment: await authorize(sale.order) };
}

export const ship = ({ ref }: Order) => kassa.shipOrderByRef(ref, "parcel");

export const refund = ({ ref }: Order, id: string, body: NewRefund) =>
  kassa.refundOrderByRef(ref, id, { ...body, reason: "test" });

export const voidRefund = ({ ref }: Order, id: string) => kassa.voidRefundByRef(ref, id, { reason: "test" });

export const markAsFailed = ({ ref }: Order, id: string) => kassa.failRefundByRef(ref, id, { reason: "test" });

export const recordPayment = (
  { ref }: Order,
  amount: string,
  via: "provider" | "wallet" | "other",
  reference?: string,
) => kassa.recordPaymentByRef(ref, `staff-${randomUUID()}`, { amount, via, reference, reason: "test" });

/** A refund of what the customer owes, or of a part of it. */
export async function writeOff(order: Order, id: string, body?: NewRefund): Promise<Order> {
  const { outstanding, version } = await kassa.getOrderByRef(order.ref);
  return refund(order, id, { ...(body ?? { amount: outstanding }), if_version: version });
}

export const refundInDashboard = (payment_intent: string, amount: number) =>
  stripe.refunds.create({ payment_intent, amount });

export const statusOf = async (payment: string) => (await stripe.paymentIntents.retrieve(payment)).status;

/** Newest first. */
export const refundsAtStripe = async (payment_intent: string) => (await stripe.refunds.list({ payment_intent })).data;

/** The amounts that Stripe has paid back, oldest first. */
export const cardRefunds = async (payment: string) =>
  (await refundsAtStripe(payment))
    .filter(({ status }) => status === "succeeded")
    .map(({ amount }) => amount)
    .reverse();
