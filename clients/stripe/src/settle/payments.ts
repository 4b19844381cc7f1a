// Card payments: the shop authorizes the card. This file captures the order in kassa, and only then captures the card.
// Each attempt to pay may be a PaymentIntent of its own. kassa lets one attempt capture the order, and the others are cancelled.

import { isRefused, type Kassa, type Order } from "kassa-client/exact";
import Stripe from "stripe";
import { fromStripeAmount, toStripeAmount } from "../currencies.js";
import { findPayment, isRefusedByStripe } from "../stripe.js";
import { quote } from "../text.js";
import { Books, isOurs, type Systems, sum } from "./books.js";
import { correctOrder } from "./corrections.js";
import { debtMatters } from "./debts.js";
import { figuresOfPayment } from "./figures.js";
import { goodsMatters } from "./goods.js";
import { type Finding, type Matter, matterOfOrder } from "./matters.js";
import { mismatchMatters } from "./mismatches.js";
import type { Settlement } from "./outcomes.js";
import { payRefunds } from "./refunds.js";
import { findOrder, strayPayment } from "./strays.js";

export type { Outcome, Settlement } from "./outcomes.js";

/** The id of the refund that undoes a sale whose card could not be captured. After a shipment's void, a number follows. */
export const CARD_FAILED = "card-failed";
/** Each round changes something. An order has at most 64 refunds, and each is recorded, voided or blocked once. */
const ROUNDS_MAX = 200;

/**
 * Does whatever is left to do until kassa and Stripe agree about a payment, and says what is left for a person.
 * Only the present state of both systems counts, so calls may come late, twice or at the same time. After an error, call again.
 */
export async function settlePayment(systems: Systems, id: string): Promise<Settlement> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const settlement = await settleOnce(systems, id);
    if (settlement) return settlement;
  }
  throw new Error(`Payment ${id} keeps changing.`);
}

/** Returns undefined if both systems must be read again. */
async function settleOnce(systems: Systems, id: string): Promise<Settlement | undefined> {
  const { kassa, stripe } = systems;
  const readAtMs = Date.now();
  const found = await findPayment(stripe, id);
  const ref = found?.metadata.kassa_order;
  // The Stripe account and the cluster may serve other programs too.
  if (!found || !ref) return { outcome: "ignored", matters: [] };
  const named = await findOrder(kassa, ref);
  if (!named) return strayPayment(stripe, found, undefined);
  if (!isOurs(systems, named)) return { outcome: "ignored", matters: [] };

  const isAuthorized = found.status === "requires_capture";
  const { order, payment } = isAuthorized
    ? await endAuthorization(systems, named, found)
    : { order: named, payment: found };
  // Another call may have captured the order after it was read here.
  if (isAuthorized && payment.status === "succeeded" && order.reference !== id) return undefined;
  if (order.reference !== id) return strayPayment(stripe, payment, order);
  if (payment.status === "canceled") return { outcome: "canceled", matters: await undoSale(kassa, order, payment) };
  if (payment.status !== "succeeded") {
    // Only `succeeded` and `canceled` are final. A declined capture may leave the payment open for another card, so close such a payment.
    const { status } = await stripe.paymentIntents.retrieve(id);
    if (status === "requires_payment_method") await cancel(stripe, id);
    else if (status === payment.status) throw new Error(`The order is paid, but payment ${id} is still ${status}.`);
    return undefined;
  }
  if (payment.currency.toUpperCase() !== order.currency) return strayPayment(stripe, payment, order);

  const books = await Books.read(systems, order, payment);
  if (!books || (await correctOrder(kassa, books)) || (await payRefunds(systems, books, readAtMs))) return undefined;
  return { outcome: "paid", matters: [...debtMatters(books), ...mismatchMatters(books), ...goodsMatters(books)] };
}

/** Captures the order and then the card, or cancels the authorization. Returns both as they are afterwards. */
async function endAuthorization(
  { kassa, stripe, log }: Systems,
  held: Order,
  payment: Stripe.PaymentIntent,
): Promise<{ order: Order; payment: Stripe.PaymentIntent }> {
  const [{ id, amount }, { ref, currency, external_amount }] = [payment, held];
  if (payment.currency.toUpperCase() !== currency || amount !== toStripeAmount(external_amount, currency)) {
    log(`Payment ${id} is cancelled, because it is not for the ${external_amount} ${currency} of order ${ref}`);
    return { order: held, payment: await cancel(stripe, id) };
  }
  const order = await captureOrder(kassa, ref, id);
  // The order may have been captured for this very payment, so staff decide.
  if (order.state === "paid" && order.reference === null) return { order, payment };
  return { order, payment: order.reference === id ? await captureCard(stripe, id) : await cancel(stripe, id) };
}

/** Returns the order after the end of its hold. Its `reference` tells whether this payment has won. */
async function captureOrder(kassa: Kassa, ref: string, reference: string): Promise<Order> {
  try {
    return await kassa.captureOrderByRef(ref, { reference });
  } catch (error) {
    // After any other error the capture may still take effect, so the authorization must stay.
    if (!isRefused(error, "order_expired", "order_released", "order_replaced", "order_paid")) throw error;
    return kassa.getOrderByRef(ref);
  }
}

/** Needs no idempotency key of ours: Stripe captures a payment once. Under a fixed key, Stripe would also replay a 500. */
async function captureCard(stripe: Stripe, id: string): Promise<Stripe.PaymentIntent> {
  try {
    return await stripe.paymentIntents.capture(id);
  } catch (error) {
    if (error instanceof Stripe.errors.StripeCardError) return cancel(stripe, id);
    return readAfterRefusal(stripe, id, error);
  }
}

function cancel(stripe: Stripe, id: string): Promise<Stripe.PaymentIntent> {
  return stripe.paymentIntents.cancel(id).catch((error) => readAfterRefusal(stripe, id, error));
}

/** A refusal is no fault if the authorization has already ended: another call came first, or the authorization has expired. */
async function readAfterRefusal(stripe: Stripe, id: string, error: unknown): Promise<Stripe.PaymentIntent> {
  if (!isRefusedByStripe(error)) throw error;
  const payment = await stripe.paymentIntents.retrieve(id);
  if (payment.status !== "succeeded" && payment.status !== "canceled") throw error;
  return payment;
}

/** The order is paid in kassa, but its card can never be captured. Puts the units on sale again, and gives the wallet its part back. */
async function undoSale(
  kassa: Kassa,
  { ref, voided_shipments }: Order,
  payment: Stripe.PaymentIntent,
): Promise<Matter[]> {
  // A shipment's void leaves more units to cancel, which takes a refund with a new id.
  const id = voided_shipments.length > 0 ? `${CARD_FAILED}-${voided_shipments.length}` : CARD_FAILED;
  try {
    await kassa.refundOrderByRef(ref, id, { unshipped: true, reason: "the card could not be charged" });
  } catch (error) {
    if (!isRefused(error, "already_shipped")) throw error;
  }
  return [...unchargedMatters(await kassa.getOrderByRef(ref), payment)];
}

/** Staff may have shipped units or given store credit before the sale was undone, and may refund later. */
function* unchargedMatters(order: Order, payment: Stripe.PaymentIntent): Generator<Matter> {
  const matterOf = (amount: string, finding: Finding) =>
    matterOfOrder(order, payment.id, amount, finding, figuresOfPayment(payment));
  const cardPartOf = (part: { external_amount: string }) => toStripeAmount(part.external_amount, order.currency);
  const owed = cardPartOf(order) - sum(order.refunds.map(cardPartOf));
  if (owed > 0) {
    yield matterOf(fromStripeAmount(owed, order.currency), {
      kind: "card_not_charged",
      problem: "The card could not be charged, and the customer has got goods or store credit from this order.",
      nextStep:
        "Collect the amount, unless that is done, or write it off with a refund to the card, which pays nothing. Then dismiss this matter. " +
        "Whoever voids a shipment of this order later must pay back what was collected for it: no matter will say so.",
    });
  }
  for (const { id, external_amount, unshipped } of order.refunds) {
    if (unshipped || external_amount === "0") continue;
    yield matterOf(external_amount, {
      kind: "card_not_charged",
      about: id,
      problem: `No card gets refund ${quote(id)}, because the card was never charged.`,
      nextStep:
        "If the order's amount was collected in another way, repay this refund there, unless that is done or the refund is a write-off. Then dismiss this matter.",
    });
  }
}
