// Payments that have not paid their order, as after a restore of kassa or a slip in the shop's code.

import type { Order } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, isSupported } from "../currencies.js";
import { hasFailed } from "../stripe.js";
import { quote } from "../text.js";
import { listDisputes, listRefunds, sum } from "./books.js";
import { refundPending, waitsForStaff } from "./debts.js";
import { figuresOfOrder, figuresOfPayment } from "./figures.js";
import { matterAt } from "./matters.js";
import type { Settlement } from "./outcomes.js";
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
    order: {
      ref: payment.metadata.kassa_order || order!.ref,
      customer: order?.customer ?? null,
      id: order?.id ?? null,
    },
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
  const mayAwaitCharge = !isCharged && order?.state === "paid" && [null, payment.id].includes(order.reference);
  const caution = mayAwaitCharge ? "Do not ship before the order's money has come. " : "";
  const matter = matterAt(placeOf(atStake), {
    kind: "charge_mismatch",
    problem: `The card is ${isCharged ? "charged" : "authorized"}, but ${obstacle?.why ?? whyStray(payment, order)}.${disputed}${unpaid}`,
    nextStep: disputed
      ? "Answer the dispute at Stripe, and refund nothing meanwhile. If it is lost, book the loss outside kassa, repay any rest that the customer is owed, and only then dismiss this matter."
      : caution + (obstacle?.step ?? stepForStray(payment, order)),
    circumstances: [isCharged, order?.state, disputes.map(withheldBy), failed],
  });
  return { outcome: "needs_staff", matters: [matter, ...pending] };
}

export function stepForStray({ id, status, currency }: Stripe.PaymentIntent, order: Order | undefined): string {
  const [keep, undo] = status === "succeeded" ? ["", "refund"] : ["capture the payment at Stripe and ", "cancel"];
  if (order?.state === "held" && order.currency === currency.toUpperCase()) {
    return `If the amount is right, capture the order with the reference ${id}. Otherwise ${undo} the payment at Stripe.`;
  }
  const step = `If the customer gets the goods, and no other payment pays for them, ${keep}dismiss this matter: no refund in kassa will reach this card. Otherwise ${undo} the payment at Stripe.`;
  if (!order)
    return `If another cluster has the order, dismiss this matter and do no more: KASSA_STRIPE_CLUSTER and metadata.kassa_cluster keep such payments off the list. ${step}`;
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
