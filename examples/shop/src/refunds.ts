// A refund is recorded in kassa first, by the shop or in the office, because kassa decides its amount. The card follows.

import { createHash } from "node:crypto";
import { isRefused, type Order } from "kassa-client";
import type Stripe from "stripe";
import { formatStripeAmount, toStripeAmount } from "./currencies.js";
import { kassa } from "./kassa.js";
import { CARD_FAILED } from "./shop.js";
import { alertStaff } from "./staff.js";
import { isRefusedByStripe, kassaIdOf, stripe } from "./stripe.js";
import { findInOrder, reportMismatches, surplusOf } from "./surplus.js";

/** Pays those of the order's refunds that Stripe does not have yet. kassa itself has paid each refund's `wallet_amount`. */
export async function payRefunds(order: Order, payment: string, atStripe: Stripe.Refund[]): Promise<void> {
  // An idempotency key stops a repeat that comes at the same moment. Stripe may forget a key after a day, so this list stops later repeats.
  const sent = atStripe.filter(kassaIdOf);
  // Another call may have paid a refund that is newer than `order`.
  if (sent.some((refund) => !findInOrder(order, refund))) order = await kassa.getOrderByRef(order.ref);
  reportMismatches(order, payment, sent);
  let surplus = surplusOf(order, sent);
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

async function refundCard(payment: string, id: string, amount: number) {
  // A refund's id may have characters that an HTTP header cannot carry.
  const idempotencyKey = `${payment}-${createHash("sha256").update(id).digest("hex")}`;
  const refund = await stripe.refunds.create({ payment_intent: payment, amount, metadata: { kassa_refund: id } }, { idempotencyKey });
  console.log(`Stripe pays ${formatStripeAmount(amount, refund.currency.toUpperCase())} of payment ${payment} back, as ${refund.id}`);
}

/** The order is paid in kassa, but its card can never be captured. Puts the units on sale again, and gives the wallet its part back. */
export async function undoSale({ ref, voided_shipments }: Order, payment: string): Promise<void> {
  // A shipment's void leaves more units to cancel, which takes a refund with a new id.
  const id = voided_shipments.length > 0 ? `${CARD_FAILED}-${voided_shipments.length}` : CARD_FAILED;
  try {
    await kassa.refundOrderByRef(ref, id, { unshipped: true, reason: "the card could not be charged" });
  } catch (error) {
    if (!isRefused(error, "already_shipped")) throw error;
  }
  // Staff may have shipped units or given store credit in the meantime.
  const order = await kassa.getOrderByRef(ref);
  const cardPartOf = ({ external_amount }: { external_amount: string }) => toStripeAmount(external_amount, order.currency);
  const owed = order.refunds.reduce((rest, refund) => rest - cardPartOf(refund), cardPartOf(order));
  if (owed > 0) alertStaff(payment, `the card could not be charged, and the customer owes ${formatStripeAmount(owed, order.currency)} for order ${ref}`);
}
