// A refund is recorded in kassa first, by the shop or in the office, because kassa decides its amount. The card follows.

import { createHash } from "node:crypto";
import { isRefused, kassa, must, type Order } from "./kassa.js";
import { formatMoney, toCents } from "./money.js";
import { CARD_FAILED, getOrderByRef } from "./shop.js";
import { alertStaff } from "./staff.js";
import { isRefusedByStripe, stripe } from "./stripe.js";

/** Pays those of the order's refunds that Stripe does not have yet. kassa itself has paid each refund's `wallet_amount`. */
export async function payRefunds(order: Order, payment: string): Promise<void> {
  const due = order.refunds.filter((refund) => toCents(refund.external_amount) > 0);
  if (due.length === 0) return;
  // An idempotency key stops a repeat that comes at the same moment. Stripe may forget a key after a day, so this list stops later repeats.
  const atStripe = await stripe.refunds.list({ payment_intent: payment, limit: 100 }).autoPagingToArray({ limit: 1000 });
  for (const { id, external_amount } of due) {
    try {
      const { status } = atStripe.find(({ metadata }) => metadata?.kassa_refund === id) ?? (await refundCard(payment, id, external_amount));
      if (status === "failed" || status === "canceled") alertStaff(payment, `refund ${id} has not reached the card`);
    } catch (error) {
      if (!isRefusedByStripe(error)) throw error;
      alertStaff(payment, `Stripe refuses refund ${id}: ${error.message}`);
    }
  }
}

async function refundCard(payment: string, id: string, amount: string) {
  // A refund's id may have characters that an HTTP header cannot carry.
  const idempotencyKey = `${payment}-${createHash("sha256").update(id).digest("hex")}`;
  const refund = await stripe.refunds.create({ payment_intent: payment, amount: toCents(amount), metadata: { kassa_refund: id } }, { idempotencyKey });
  console.log(`Stripe pays ${formatMoney(amount)} of payment ${payment} back, as ${refund.id}`);
  return refund;
}

/** The order is paid in kassa, but its card can never be captured. Puts the units on sale again, and gives the wallet its part back. */
export async function undoSale({ ref }: Order, payment: string): Promise<void> {
  try {
    await must(kassa.PUT("/v1/orders/{ref}/refunds/{refund}", {
      params: { path: { ref, refund: CARD_FAILED } },
      body: { unshipped: true, reason: "the card could not be charged" },
    }));
  } catch (error) {
    if (!isRefused(error, "already_shipped")) throw error;
  }
  // Staff may have shipped units or given store credit in the meantime.
  const order = await getOrderByRef(ref);
  const owed = order.refunds.reduce((cents, refund) => cents - toCents(refund.external_amount), toCents(order.external_amount));
  if (owed > 0) alertStaff(payment, `the card could not be charged, and the customer owes ${owed} cents for order ${ref}`);
}
