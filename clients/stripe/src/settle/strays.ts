// Payments that have not paid their order, as after a restore of kassa or a slip in the shop's code.

import type { Order } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, isSupported, toStripeAmount } from "../currencies.js";
import { hasFailed, isPaymentId } from "../stripe.js";
import { quote } from "../text.js";
import { listDisputes, listRefunds, sum } from "./books.js";
import { figuresOfOrder, figuresOfPayment } from "./figures.js";
import { matterAt } from "./matters.js";
import type { Settlement } from "./outcomes.js";
import { refundPending, waitsForStaff } from "./refunds.js";
import { withheldBy } from "./withdrawals.js";

/** Why the package may not settle a payment, as the end of a sentence, and what staff do about that. */
export type Obstacle = { why: string; step: string };

/** `order` is undefined if kassa lacks the order in the payment's metadata. */
export async function strayPayment(
  stripe: Stripe,
  payment: Stripe.PaymentIntent,
  order: Order | undefined,
  obstacle?: Obstacle,
): Promise<Settlement> {
  if (payment.status === "canceled") return { outcome: "canceled", matters: [] };
  const isCharged = payment.status === "succeeded";
  if (!isCharged && payment.status !== "requires_capture") return { outcome: "open", matters: [] };
  const refunds = isCharged ? await listRefunds(stripe, payment.id) : [];
  const refunded = sum(refunds.filter((refund) => !hasFailed(refund)).map(({ amount }) => amount));
  const kept = amountOf(payment) - refunded;
  const disputes = isCharged ? (await listDisputes(stripe, payment.id)).filter((it) => withheldBy(it) > 0) : [];
  // A customer can dispute money that was already refunded.
  const atStake = Math.max(kept, sum(disputes.map(({ amount }) => amount)));
  const currency = payment.currency.toUpperCase();
  const figures = {
    stripe: figuresOfPayment(payment, refunds, disputes),
    kassa: order?.currency === currency ? figuresOfOrder(order) : null,
  };
  const placeOf = (amount: number) => ({
    order: {
      ref: payment.metadata.kassa_order || order!.ref,
      customer: order?.customer ?? null,
      id: order?.id ?? null,
    },
    payment: payment.id,
    amount: isSupported(currency) ? fromStripeAmount(amount, currency) : null,
    currency,
    figures,
    has_paid_order: isCharged && mayHavePaid(payment, order) ? null : false,
  });
  const pending = refunds.filter(waitsForStaff).map((it) => matterAt(placeOf(it.amount), refundPending(it)));
  if (atStake <= 0) return { outcome: "canceled", matters: pending };

  const disputed = disputes.map(({ id, status }) => ` Dispute ${id} has taken money back, and is ${status}.`).join("");
  const failed = refunds
    .filter(hasFailed)
    .map(({ id }) => id)
    .sort();
  const unpaid = failed.map((id) => ` Refund ${id} has failed: the customer may still be owed its amount.`).join("");
  const mayAwaitCharge = !isCharged && order?.state === "paid" && [null, payment.id].includes(order.reference);
  const caution = mayAwaitCharge ? "Do not ship before the order's money has come. " : "";
  const isWrongAmount = order?.state === "held" && !hasAmountOf(order, payment);
  const why = [obstacle?.why, (!obstacle || isWrongAmount) && whyStray(payment, order)]
    .filter(Boolean)
    .join(". Also, ");
  const matter = matterAt(placeOf(atStake), {
    kind: "charge_mismatch",
    problem: `The card is ${isCharged ? "charged" : "authorized"}, but ${why}.${disputed}${unpaid}`,
    nextStep: disputed
      ? `Refund nothing while the dispute is open. Answer ${disputes.map(({ id }) => id).join(" and ")} in Stripe's dashboard. If the dispute is lost, book the loss outside kassa, repay any rest that the customer is owed, and only then dismiss this matter.`
      : caution + (obstacle?.step ?? stepForStray(payment, order)),
    circumstances: [isCharged, order?.state, disputes.map(withheldBy), failed],
  });
  return { outcome: "needs_staff", matters: [matter, ...pending] };
}

/** Whether a charge may stand for the order's payment, although the package cannot settle the two. */
function mayHavePaid({ id }: Stripe.PaymentIntent, order: Order | undefined): boolean {
  if (!order) return true;
  // The shop may have captured the order under another name of this payment, such as that of its Checkout Session.
  return order.state === "paid" && (order.reference === id || !isPaymentId(order.reference ?? ""));
}

/** Whether the payment is for the amount and the currency that the order asks for. */
export function hasAmountOf(order: Order, payment: Stripe.PaymentIntent): boolean {
  const currency = payment.currency.toUpperCase();
  if (currency !== order.currency || !isSupported(currency)) return false;
  return amountOf(payment) === toStripeAmount(order.external_amount, currency);
}

const amountOf = ({ status, amount, amount_received }: Stripe.PaymentIntent) =>
  status === "succeeded" ? amount_received : amount;

/** Conditions come first, and then the usual action. A dismissal cannot be undone, so it comes last unless it is that action. */
export function stepForStray(payment: Stripe.PaymentIntent, order: Order | undefined): string {
  const { id, status } = payment;
  const undo = `${status === "succeeded" ? "refund" : "cancel"} ${id} in Stripe's dashboard`;
  const capture = status === "succeeded" ? "" : `capture ${id} in Stripe's dashboard, and `;
  const keep = `If the customer gets the goods, and no other payment pays for them, ${capture}dismiss this matter. Make any later refund at Stripe, since none from kassa will reach this card.`;
  const undoOrKeep = `the customer gets the goods for this payment, ${undo}. ${keep}`;
  if (!order) {
    const advice = "KASSA_STRIPE_CLUSTER and metadata.kassa_cluster keep such payments off the list";
    return `If another cluster has the order, dismiss this matter and do no more: ${advice}. Otherwise, unless ${undoOrKeep}`;
  }
  if (order.state === "held") {
    return `The order is not paid, so ship nothing, and ${undo}. The customer can pay again until the order's hold ends.`;
  }
  if (order.state !== "paid") return `Unless ${undoOrKeep}`;
  if (order.reference === null || order.reference === id) {
    return `${keep} If the customer gets no goods for this payment, ${undo}.`;
  }
  const isOther = isPaymentId(order.reference) ? "" : "is another payment and ";
  const ifPaidTwice = `If ${quote(order.reference)} ${isOther}has succeeded, the customer has paid twice:`;
  const otherwise = ["If the customer has not paid twice:", `- If the customer gets no goods, ${undo}.`, `- ${keep}`];
  if (status !== "succeeded") {
    return [ifPaidTwice, `- Cancel ${id} in Stripe's dashboard, and nothing in kassa.`, ...otherwise].join("\n");
  }
  return [
    // A refund in the office goes to the first payment, also one that staff have meant for the second.
    "Check the office's order history and both payments at Stripe; wait while a dispute is open.",
    ifPaidTwice,
    `- From the amount of ${id}, subtract what went back for the double charge, by card or as store credit.`,
    "- Do not subtract money for returned goods.",
    `- For the rest, ${undo}, and nothing in kassa.`,
    // The office refunds no more than the order's total, and has counted what went back for the double charge.
    `- Make later refunds in the office as usual, and from ${id} only what the office cannot.`,
    "- If nothing is left to refund for the double charge, dismiss this matter.",
    ...otherwise,
  ].join("\n");
}

function whyStray(payment: Stripe.PaymentIntent, order: Order | undefined): string {
  if (!order)
    return "kassa does not have its order. The order may be lost in a restore, or be in another cluster, which then owns this payment";
  if (order.replaced_by) return `the order was replaced by ${quote(order.replaced_by)}`;
  if (order.state === "held") {
    if (!hasAmountOf(order, payment)) return amountsDiffer(payment, order);
    return "the payment has a refund or a dispute, so the order stays unpaid";
  }
  if (order.state !== "paid") return `the order is ${order.state}`;
  if (order.reference === null) return "the order was captured without a reference, perhaps for this payment";
  if (order.reference === payment.id) return "the order has another currency";
  return `the order was paid by ${quote(order.reference)}`;
}

function amountsDiffer(payment: Stripe.PaymentIntent, order: Order): string {
  const currency = payment.currency.toUpperCase();
  if (!isSupported(currency)) return `kassa-stripe cannot settle payments in ${currency}`;
  const asked = `${order.external_amount} ${order.currency ?? "in the shop's own currency"}`;
  return `the amounts differ: the payment is ${fromStripeAmount(amountOf(payment), currency)} ${currency}, and the order asks for ${asked}`;
}
