// Makes a payment pay its order. With manual capture, this file captures the order in kassa, and only then the card.
// Each attempt to pay may be a PaymentIntent of its own. kassa lets one attempt capture the order, and other authorizations are cancelled.
// A payment without manual capture is charged before kassa hears of it. Such a charge captures its order, or is left to staff.

import { isRefused, type Kassa, type Order } from "kassa-client/exact";
import Stripe from "stripe";
import { isSupported, toStripeAmount } from "../currencies.js";
import { findPayment, isRefusedByStripe } from "../stripe.js";
import { messageOf, quote } from "../text.js";
import { Books, isOurs, listDisputes, listRefunds, type Systems } from "./books.js";
import { ownerOf } from "./clusters.js";
import { correctOrder } from "./corrections.js";
import { outstandingMatters, unknownDebts, unpaidMatters } from "./debts.js";
import { parcelMatters } from "./goods.js";
import { type Matter, matterIn } from "./matters.js";
import { mismatchMatters } from "./mismatches.js";
import { logOnce } from "./notices.js";
import { findOrder } from "./orders.js";
import { ignored, type Settlement } from "./outcomes.js";
import { payRefunds, refundPending, waitsForStaff } from "./refunds.js";
import { shortfallMatters } from "./shortfall.js";
import { strayPayment } from "./strays.js";
import { awaitedCharge, undoSale } from "./uncharged.js";
import { paymentWithoutName, paymentWithoutRef, paymentWithoutTag } from "./unlinked.js";

/** Each round changes something. An order has about 64 bookings and 64 refunds at most, and a refund is blocked and fails once. */
const ROUNDS_MAX = 300;

/** What the job must hear of a try, beside its result. */
export interface Listener {
  /** Gets the matters that cannot wait for a try that succeeds, just before an error that leaves a paid order without its charge. */
  warn(matters: Matter[]): void;
  /** The payment must be settled again once the cluster has level 7. */
  awaitUpgrade(): void;
}

/**
 * Does whatever is left to do until kassa and Stripe agree about a payment, and says what is left for a person.
 * Only the present state of both systems counts, so calls may come late, twice or at the same time. After an error, call again.
 */
export async function settlePayment(systems: Systems, id: string, listener: Listener): Promise<Settlement> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const settlement = await settleOnce(systems, id, listener);
    if (settlement) return settlement;
  }
  throw new Error(`Payment ${id} keeps changing.`);
}

/** Returns undefined if both systems must be read again. */
async function settleOnce(systems: Systems, id: string, listener: Listener): Promise<Settlement | undefined> {
  const { kassa, stripe } = systems;
  const readAtMs = Date.now();
  const found = await findPayment(stripe, id);
  if (!found) return ignored();
  // The Stripe account and the cluster may serve other programs too.
  const owner = ownerOf(systems, found.metadata);
  if (owner === "other") {
    // A mistyped name would otherwise hide all the shop's payments without a trace.
    const line = `Payments of the cluster ${quote(found.metadata.kassa_cluster!)} are left alone, because KASSA_STRIPE_CLUSTER is ${quote(systems.cluster)}`;
    logOnce(systems, line, line);
    return ignored();
  }
  const ref = found.metadata.kassa_order;
  if (!ref) return paymentWithoutRef(systems, found);
  const named = await findOrder(kassa, ref);
  if (!named) return strayPayment(stripe, found, undefined);
  if (!isOurs(systems, named)) return paymentWithoutTag(systems, found, named);
  // An order that names the payment proves whose it is, as for the sales from before the cluster had a name.
  if (owner === "unknown" && named.reference !== id) return paymentWithoutName(systems, found, named);

  if (await paysHold(stripe, found, named)) {
    await captureOrder(kassa, ref, id);
    return undefined;
  }
  const isAuthorized = found.status === "requires_capture";
  const { order, payment } = isAuthorized
    ? await endAuthorization(systems, named, found, listener)
    : { order: named, payment: found };
  // Another call may have captured the order after it was read here.
  if (isAuthorized && payment.status === "succeeded" && order.reference !== id) return undefined;
  if (order.reference !== id) return strayPayment(stripe, payment, order);
  if (payment.status !== "succeeded") return settleUncharged(systems, new Books(order, payment), listener);
  if (payment.currency.toUpperCase() !== order.currency) return strayPayment(stripe, payment, order);

  const books = await Books.read(systems, order, payment);
  if (!books || (await correctOrder(kassa, books, listener.awaitUpgrade))) return undefined;
  return (await payRefunds(systems, books, readAtMs)) ? undefined : { outcome: "paid", matters: mattersOf(books) };
}

function mattersOf(books: Books): Matter[] {
  const differences = [...unpaidMatters(books), ...mismatchMatters(books)];
  return [
    ...differences,
    ...outstandingMatters(books, differences.length > 0),
    ...unknownDebts(books),
    ...books.refunds.filter(waitsForStaff).map((refund) => matterIn(books, refund.amount, refundPending(refund))),
    ...shortfallMatters(books),
    ...parcelMatters(books),
  ];
}

/** Whether Stripe has exactly the money that a held order waits for. Even a failed refund or an inquiry leaves that to staff. */
async function paysHold(stripe: Stripe, payment: Stripe.PaymentIntent, order: Order): Promise<boolean> {
  const currency = payment.currency.toUpperCase();
  if (payment.status !== "succeeded" || order.state !== "held") return false;
  if (currency !== order.currency || !isSupported(currency)) return false;
  if (payment.amount_received !== toStripeAmount(order.external_amount, currency)) return false;
  const [refunds, disputes] = await Promise.all([listRefunds(stripe, payment.id), listDisputes(stripe, payment.id)]);
  return refunds.length === 0 && disputes.length === 0;
}

/** Captures the order and then the card, or cancels the authorization. Returns both as they are afterwards. */
async function endAuthorization(
  { kassa, stripe, log }: Systems,
  held: Order,
  payment: Stripe.PaymentIntent,
  listener: Listener,
): Promise<{ order: Order; payment: Stripe.PaymentIntent }> {
  const [{ id, amount }, { ref, currency, external_amount }] = [payment, held];
  const fits = payment.currency.toUpperCase() === currency && amount === toStripeAmount(external_amount, currency);
  if (!fits)
    log(`Payment ${id} is cancelled, because it is not for the ${external_amount} ${currency} of order ${ref}`);
  const order = fits ? await captureOrder(kassa, ref, id) : held;
  // The order may have been captured for this very payment, so staff decide.
  if (fits && order.state === "paid" && order.reference === null) return { order, payment };
  const ending = fits && order.reference === id ? captureCard(stripe, id) : cancel(stripe, id);
  return { order, payment: await ending.catch(warnAndThrow(listener, order, payment)) };
}

/** The order names a payment that has not succeeded. Stripe reports its success or its cancellation with an event. */
async function settleUncharged(
  { kassa, stripe }: Systems,
  books: Books,
  listener: Listener,
): Promise<Settlement | undefined> {
  const { order, payment } = books;
  const { status, capture_method } = payment;
  // The payment was read before the order, and may have paid the order since.
  if (status !== "canceled" && (await stripe.paymentIntents.retrieve(payment.id)).status !== status) return undefined;
  const hasFailed = status === "requires_payment_method";
  // A declined capture may leave the payment open for another card, so close such a payment.
  if (hasFailed && capture_method === "manual") {
    await cancel(stripe, payment.id).catch(warnAndThrow(listener, order, payment));
    return undefined;
  }
  // The shortfall is booked first, so that a cancellation leaves nothing for the card to get.
  if ((hasFailed || status === "canceled") && (await correctOrder(kassa, books, listener.awaitUpgrade)))
    return undefined;
  if (status === "canceled") return { outcome: "canceled", matters: await undoSale(kassa, books) };
  const matters = awaitedCharge(books);
  return { outcome: matters.length > 0 ? "needs_staff" : "open", matters };
}

const warnAndThrow = (listener: Listener, order: Order, payment: Stripe.PaymentIntent) => (error: unknown) => {
  if (order.reference === payment.id) listener.warn(awaitedCharge(new Books(order, payment), messageOf(error)));
  throw error;
};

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
