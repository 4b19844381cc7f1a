// Payments and orders that do not name each other, as after a restore of kassa or a slip in the shop's code.

import { isRefused, type Kassa, type Order } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, isSupported } from "../currencies.js";
import { findPayment, hasFailed } from "../stripe.js";
import { quote } from "../text.js";
import { isOurs, listDisputes, listRefunds, type Systems, sum } from "./books.js";
import { refundPending, waitsForStaff } from "./debts.js";
import { figuresOfOrder, figuresOfPayment, readFigures } from "./figures.js";
import { type Finding, type Matter, matterAt, matterOfOrder } from "./matters.js";
import type { Settlement } from "./outcomes.js";
import { withheldBy } from "./withdrawals.js";

/** `ref` may be any text that somebody has put into a payment's metadata. */
export async function findOrder(kassa: Kassa, ref: string): Promise<Order | undefined> {
  try {
    return /^[\w-]{1,128}$/.test(ref) ? await kassa.getOrderByRef(ref) : undefined;
  } catch (error) {
    if (isRefused(error, "order_not_found", "bad_id")) return undefined;
    throw error;
  }
}

/** A payment that has not paid the order in its metadata. `order` is undefined if kassa lacks that order. */
export async function strayPayment(
  stripe: Stripe,
  payment: Stripe.PaymentIntent,
  order: Order | undefined,
): Promise<Settlement> {
  if (payment.status === "canceled") return { outcome: "canceled", matters: [] };
  const isCharged = payment.status === "succeeded";
  if (!isCharged && payment.status !== "requires_capture") return { outcome: "open", matters: [] };
  const refunds = isCharged ? await listRefunds(stripe, payment.id) : [];
  const refunded = sum(refunds.filter((refund) => !hasFailed(refund)).map(({ amount }) => amount));
  const kept = (isCharged ? payment.amount_received : payment.amount) - refunded;
  const disputes = isCharged ? (await listDisputes(stripe, payment.id)).filter((it) => withheldBy(it) > 0) : [];
  // A customer can dispute money that was already refunded.
  const atStake = Math.max(kept, sum(disputes.map(({ amount }) => amount)));
  const currency = payment.currency.toUpperCase();
  const figures = {
    stripe: figuresOfPayment(payment, refunds, disputes),
    kassa: order?.currency === currency ? figuresOfOrder(order) : null,
  };
  const placeOf = (amount: number) => ({
    order: { ref: payment.metadata.kassa_order!, customer: order?.customer ?? null, id: order?.id ?? null },
    payment: payment.id,
    amount: isSupported(currency) ? fromStripeAmount(amount, currency) : null,
    currency,
    figures,
  });
  const pending = refunds.filter(waitsForStaff).map((it) => matterAt(placeOf(it.amount), refundPending(it)));
  if (atStake <= 0) return { outcome: "canceled", matters: pending };

  const disputed = disputes.map(({ id, status }) => ` Dispute ${id} has taken money back, and is ${status}.`).join("");
  const failed = refunds
    .filter(hasFailed)
    .map(({ id }) => id)
    .sort();
  const unpaid = failed.map((id) => ` Refund ${id} has failed: the customer may still be owed its amount.`).join("");
  const matter = matterAt(placeOf(atStake), {
    kind: "charge_mismatch",
    problem: `The card is ${isCharged ? "charged" : "authorized"}, but ${whyStray(payment, order)}.${disputed}${unpaid}`,
    nextStep: disputed
      ? "Answer the dispute at Stripe, and refund nothing meanwhile. If it is lost, book the loss outside kassa, repay any rest that the customer is owed, and only then dismiss this matter."
      : stepForStray(payment, order),
    circumstances: [isCharged, order?.state, disputes.map(withheldBy), failed],
  });
  return { outcome: "needs_staff", matters: [matter, ...pending] };
}

function stepForStray({ id, status, currency }: Stripe.PaymentIntent, order: Order | undefined): string {
  if (order?.state === "held" && order.currency === currency.toUpperCase()) {
    return `If the amount is right, capture the order with the reference ${id}. Otherwise refund the payment at Stripe.`;
  }
  const [keep, undo] = status === "succeeded" ? ["", "refund"] : ["capture the payment at Stripe and ", "cancel"];
  const step = `If the customer gets the goods, and no other payment pays for them, ${keep}dismiss this matter: no refund in kassa will reach this card. Otherwise ${undo} the payment at Stripe.`;
  if (!order) return `If another cluster has the order, dismiss this matter and do no more. ${step}`;
  if (order.reference === null || order.reference === id) return step;
  return `If ${quote(order.reference)} has succeeded, the customer has paid twice: ${undo} this payment at Stripe, and nothing in kassa. If not: ${step}`;
}

function whyStray(payment: Stripe.PaymentIntent, order: Order | undefined): string {
  if (!order)
    return "kassa does not have its order. The order may be lost in a restore, or be in another cluster, which then owns this payment";
  if (order.replaced_by) return `the order was replaced by ${quote(order.replaced_by)}`;
  if (order.state !== "paid") return `the order is ${order.state}`;
  if (order.reference === null) return "the order was captured without a reference, perhaps for this payment";
  if (order.reference === payment.id) return "the order has another currency";
  return `the order was paid by ${quote(order.reference)}`;
}

/** Finds the payment to settle after a change of an order. If a card should have paid the order and none has, that is a matter. */
export async function paymentOfOrder(systems: Systems, ref: string): Promise<{ payment?: string; matters: Matter[] }> {
  const order = await findOrder(systems.kassa, ref);
  if (!order || !isOurs(systems, order) || order.state !== "paid" || order.external_amount === "0") {
    return { matters: [] };
  }
  const { reference, external_amount, refunded } = order;
  const payment = reference ? await findPayment(systems.stripe, reference) : undefined;
  if (payment?.metadata.kassa_order === ref) return { payment: payment.id, matters: [] };
  const why = payment
    ? `Payment ${payment.id} does not have this order's ref as metadata.kassa_order.`
    : `Stripe has no payment with the order's reference, ${reference === null ? "null" : quote(reference)}.`;
  const finding: Finding = {
    kind: "payment_unknown",
    problem: `The order is paid in kassa, but its payment is not found, so its refunds wait. ${why}`,
    nextStep:
      "First check the worker's key and the payment's metadata, and restart the worker: the waiting refunds may then be paid. " +
      "Pay nothing by hand unless this matter stays and Stripe has not paid that money. " +
      "Before you pay a refund by hand, void it and record it again as settled, so that it is never sent. " +
      "If such orders are not paid through Stripe, narrow KASSA_STRIPE_ORDERS.",
    circumstances: refunded,
  };
  const isComparable = payment && payment.currency.toUpperCase() === order.currency;
  const atStripe = isComparable ? await readFigures(systems.stripe, payment) : null;
  return { matters: [matterOfOrder(order, payment?.id ?? null, external_amount, finding, atStripe)] };
}
