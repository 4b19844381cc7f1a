// An order is paid in kassa, and so may be packed, but its card is not charged.

import { isRefused, type Kassa, type Order } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, toStripeAmount } from "../currencies.js";
import { quote } from "../text.js";
import { sum } from "./books.js";
import { figuresOfPayment } from "./figures.js";
import { REST_OF_VALUE } from "./goods.js";
import { type Finding, type Matter, matterOfOrder } from "./matters.js";

/** The id of the refund that undoes a sale whose card could not be captured. After a shipment's void, a number follows. */
export const CARD_FAILED = "card-failed";

function owedByCard(order: Order): string {
  const cardPartOf = (part: { external_amount: string }) => toStripeAmount(part.external_amount, order.currency);
  return fromStripeAmount(Math.max(cardPartOf(order) - sum(order.refunds.map(cardPartOf)), 0), order.currency);
}

/** The payment has neither succeeded nor been cancelled. `error` says why its capture or cancellation has failed. */
export function awaitedCharge(order: Order, payment: Stripe.PaymentIntent, error?: string): Matter[] {
  const { id, status } = payment;
  const owed = owedByCard(order);
  // A failed debit is never cancelled, and staff may have collected its amount in another way.
  const hasFailed = error === undefined && status !== "processing";
  const unpaid = hasFailed ? [...refundsWithoutCard(order, payment)] : [];
  if (owed === "0") return unpaid;
  const [state, step] =
    error !== undefined
      ? [
          `The last try has failed with ${quote(error)}`,
          "Ask whoever runs the worker to remove the cause, such as a key that cannot write. The tries go on.",
        ]
      : status === "processing"
        ? [
            "The payment is processing, which may take days for a debit",
            "Wait: this matter ends when the money has come.",
          ]
        : [
            `The payment has failed or is not complete (${status})`,
            "Unless the customer completes the payment, cancel the order's units, and collect the price of any that have left.",
          ];
  const finding: Finding = {
    kind: "card_not_charged",
    problem: `The order is paid in kassa, but Stripe has not confirmed its charge. ${state}.`,
    nextStep: `Do not ship this order. ${step}`,
    circumstances: status,
  };
  // A capture whose answer is lost may have charged the card.
  const hasPaid = error === undefined ? false : null;
  return [matterOfOrder(order, id, owed, finding, figuresAtStripe(order, payment), hasPaid), ...unpaid];
}

const figuresAtStripe = (order: Order, payment: Stripe.PaymentIntent) =>
  payment.currency.toUpperCase() === order.currency ? figuresOfPayment(payment) : null;

/** The card can never be captured. Puts the units on sale again, and gives the wallet its part back. */
export async function undoSale(
  kassa: Kassa,
  { ref, voided_shipments }: Order,
  payment: Stripe.PaymentIntent,
): Promise<Matter[]> {
  // A shipment's void leaves more units to cancel, which takes a refund with a new id.
  const id = voided_shipments.length > 0 ? `${CARD_FAILED}-${voided_shipments.length}` : CARD_FAILED;
  try {
    await kassa.refundOrderByRef(ref, id, { unshipped: true, reason: "the card could not be charged" });
  } catch (error) {
    if (isRefused(error, "amount_needed")) return cancellationByStaff(await kassa.getOrderByRef(ref), payment);
    if (!isRefused(error, "already_shipped")) throw error;
  }
  return [...unchargedMatters(await kassa.getOrderByRef(ref), payment)];
}

/** Only staff know which units an earlier refund was for. A wrong amount would credit the wallet, or misstate what to collect. */
function cancellationByStaff(order: Order, payment: Stripe.PaymentIntent): Matter[] {
  const finding: Finding = {
    kind: "card_not_charged",
    problem:
      "The card could not be charged, but the unshipped units are not cancelled: a refund without lines, or above their value, may have paid for them.",
    nextStep:
      "Do not ship this order. If each such refund is a mistake, void it, and the units are cancelled by themselves. " +
      `Otherwise cancel them, with ${REST_OF_VALUE}.`,
    circumstances: "amount_needed",
  };
  const matter = matterOfOrder(order, payment.id, owedByCard(order), finding, figuresAtStripe(order, payment), false);
  return [matter, ...refundsWithoutCard(order, payment)];
}

/** Staff may have shipped units or given store credit before the sale was undone, and may refund later. */
function* unchargedMatters(order: Order, payment: Stripe.PaymentIntent): Generator<Matter> {
  const owed = owedByCard(order);
  if (owed !== "0") {
    const finding: Finding = {
      kind: "card_not_charged",
      problem: "The card could not be charged, and the customer has got goods or store credit from this order.",
      nextStep:
        "Whoever voids a shipment of this order later must pay back what was collected for it: no matter will say so. " +
        "Collect the amount, unless that is done, or write it off with a refund in the office, which pays nothing to this card. Then dismiss this matter.",
    };
    yield matterOfOrder(order, payment.id, owed, finding, figuresAtStripe(order, payment), false);
  }
  yield* refundsWithoutCard(order, payment);
}

function* refundsWithoutCard(order: Order, payment: Stripe.PaymentIntent): Generator<Matter> {
  for (const { id, external_amount, unshipped } of order.refunds) {
    if (unshipped || external_amount === "0") continue;
    const finding: Finding = {
      kind: "card_not_charged",
      about: id,
      problem: `No card gets refund ${quote(id)}, because the card was never charged.`,
      nextStep:
        "If the order's amount was collected in another way, repay this refund there, unless that is done or the refund is a write-off. Then dismiss this matter.",
    };
    yield matterOfOrder(order, payment.id, external_amount, finding, figuresAtStripe(order, payment), false);
  }
}
