// A refund is recorded in kassa first, by the shop or in the office, because kassa decides its amount. The card follows.

import { createHash } from "node:crypto";
import { isRefused, type Order } from "kassa-client";
import type Stripe from "stripe";
import { formatStripeAmount, toStripeAmount } from "./currencies.js";
import { kassa } from "./kassa.js";
import { CARD_FAILED } from "./shop.js";
import { alertStaff } from "./staff.js";
import { hasFailed, isRefusedByStripe, kassaIdOf, stripe } from "./stripe.js";

/** Pays those of the order's refunds that Stripe does not have yet. kassa itself has paid each refund's `wallet_amount`. */
export async function payRefunds(order: Order, payment: string, atStripe: Stripe.Refund[]): Promise<void> {
  // An idempotency key stops a repeat that comes at the same moment. Stripe may forget a key after a day, so this list stops later repeats.
  const sent = atStripe.filter(kassaIdOf);
  // Another call may have paid a refund that is newer than `order`.
  if (sent.some((refund) => !findInOrder(order, refund))) order = await kassa.getOrderByRef(order.ref);
  let surplus = reportSurplus(order, payment, sent);
  for (const { id, external_amount } of order.refunds) {
    if (sent.some((refund) => kassaIdOf(refund) === id)) continue;
    const due = toStripeAmount(external_amount, order.currency);
    // The oldest unpaid refunds use up the surplus, so that calls at the same moment compute the same amounts.
    const covered = Math.min(surplus, due);
    surplus -= covered;
    const amount = due - covered;
    if (amount === 0) continue;
    try {
      await refundCard(payment, id, amount);
    } catch (error) {
      if (!isRefusedByStripe(error)) throw error;
      alertStaff(payment, `Stripe refuses refund ${id}: ${error.message}`);
    }
  }
}

const findInOrder = (order: Order, refund: Stripe.Refund) => order.refunds.find(({ id }) => id === kassaIdOf(refund));

/**
 * Alerts staff to each paid refund that the order lacks or has with another amount, as after a restore of kassa.
 * Returns the amount that the card has got beyond what the order records for the paid refunds.
 */
function reportSurplus(order: Order, payment: string, sent: Stripe.Refund[]): number {
  const format = (amount: number) => formatStripeAmount(amount, order.currency);
  let surplus = 0;
  for (const refund of sent) {
    const recorded = findInOrder(order, refund);
    const [paid, due] = [hasFailed(refund) ? 0 : refund.amount, toStripeAmount(recorded?.external_amount ?? "0", order.currency)];
    if (recorded && (paid === due || hasFailed(refund))) continue;
    alertStaff(payment, `Stripe has paid ${format(paid)} for refund ${kassaIdOf(refund)}, but order ${order.ref} ${recorded ? `records ${format(due)}` : "lacks that refund"}`);
    surplus += paid - due;
  }
  return Math.max(surplus, 0);
}

async function refundCard(payment: string, id: string, amount: number) {
  // A refund's id may have characters that an HTTP header cannot carry.
  const idempotencyKey = `${payment}-${createHash("sha256").update(id).digest("hex")}`;
  const refund = await stripe.refunds.create({ payment_intent: payment, amount, metadata: { kassa_refund: id } }, { idempotencyKey });
  console.log(`Stripe pays ${formatStripeAmount(amount, refund.currency.toUpperCase())} of payment ${payment} back, as ${refund.id}`);
}

/** The order is paid in kassa, but its card can never be captured. Puts the units on sale again, and gives the wallet its part back. */
export async function undoSale({ ref }: Order, payment: string): Promise<void> {
  try {
    await kassa.refundOrderByRef(ref, CARD_FAILED, { unshipped: true, reason: "the card could not be charged" });
  } catch (error) {
    if (!isRefused(error, "already_shipped")) throw error;
  }
  // Staff may have shipped units or given store credit in the meantime.
  const order = await kassa.getOrderByRef(ref);
  const cardPartOf = ({ external_amount }: { external_amount: string }) => toStripeAmount(external_amount, order.currency);
  const owed = order.refunds.reduce((rest, refund) => rest - cardPartOf(refund), cardPartOf(order));
  if (owed > 0) alertStaff(payment, `the card could not be charged, and the customer owes ${formatStripeAmount(owed, order.currency)} for order ${ref}`);
}
