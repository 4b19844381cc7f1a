// A refund is recorded in kassa first, by the shop or in the office, because kassa decides its amount. The card follows.
//
// A record is paid promptly or never. If Stripe refuses it, or the customer may have got the money in another way, the record
// is *blocked*. Only a blocked record is marked as failed or listed, so nothing that staff then do can meet a late payment.

import type { Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { isRefusedByStripe } from "../stripe.js";
import { quote } from "../text.js";
import { block, blockOf, hashOf } from "./blocks.js";
import type { Booking, Books, Systems } from "./books.js";
import { creditsAfter } from "./corrections.js";
import type { Finding } from "./matters.js";
import { dueToCard } from "./shortfall.js";
import { withdrawalsOf } from "./withdrawals.js";

/** Stripe may forget an idempotency key after a day, and with it an earlier refusal. */
const WAIT_MAX_MS = 24 * 3600 * 1000;
/** A process that was suspended must not pay by what it read before. */
const BOOKS_AGE_MAX_MS = 60_000;

/**
 * Pays or blocks each record that Stripe does not have yet, and returns whether the books must be read again.
 * kassa itself has paid each record's `wallet_amount`.
 */
export async function payRefunds(systems: Systems, books: Books, readAtMs: number): Promise<boolean> {
  for (const record of books.order.refunds) {
    // An idempotency key stops a repeat that comes at the same moment. Stripe may forget a key, so the label stops later repeats.
    if (dueToCard(books, record) === 0 || books.sentFor(record.id).length > 0 || blockOf(books, record)) continue;
    if (Math.abs(Date.now() - readAtMs) > BOOKS_AGE_MAX_MS) return true;
    const obstacle = doubtAbout(books, record) ?? (await refundCard(systems, books, record));
    if (obstacle === undefined) continue;
    await block(systems.stripe, books, record, obstacle);
    // Another worker may have paid the record just before.
    return true;
  }
  return false;
}

/** Why the customer may already have this money. */
function doubtAbout(books: Books, record: Refund): string | undefined {
  const position = books.order.refunds.indexOf(record);
  // Whoever made the record saw the withdrawals that the order had by then, and kassa has offset no others.
  const unseen = withdrawalsOf(books).find(({ id, amount }) => amount > 0 && books.recordedFor(id, position) < amount);
  if (unseen) return `${unseen.id} took money back at Stripe that the order did not show, and may be the same money.`;
  if (creditsAfter(books, record).length > 0) {
    return "The same amount was given as store credit, or recorded as settled, while this refund waited.";
  }
  const isPaidInstead = ({ amount, refunds_before }: Booking) =>
    refunds_before > position && [`-${record.amount}`, `-${record.external_amount}`].includes(amount);
  const byStaff = [...books.bookings.filter(({ via }) => via !== "provider"), ...books.unexplainedBookings()];
  if (byStaff.some(isPaidInstead)) return "The same amount was recorded as paid while this refund waited.";
  if (Date.now() - Date.parse(record.time) > WAIT_MAX_MS) {
    return "The refund has waited for more than a day, and may have been paid in another way.";
  }
  return undefined;
}

/** Returns Stripe's refusal, if any. Stripe stores the label and the key, so a change of either would pay refunds twice. */
async function refundCard({ stripe, log }: Systems, books: Books, record: Refund): Promise<string | undefined> {
  const [payment, amount] = [books.payment.id, dueToCard(books, record)];
  try {
    const refund = await stripe.refunds.create(
      { payment_intent: payment, amount, metadata: { kassa_refund: record.id } },
      { idempotencyKey: `${payment}-${hashOf(record.id)}` },
    );
    log(`Stripe pays ${books.format(amount)} of payment ${payment} back, as ${refund.id}`);
    return undefined;
  } catch (error) {
    if (!isRefusedByStripe(error)) throw error;
    return `Stripe has refused it: ${quote(error.message)}.`;
  }
}

/** Other pending refunds end by themselves. */
export const waitsForStaff = ({ status, pending_reason }: Stripe.Refund): boolean =>
  status === "requires_action" || (status === "pending" && pending_reason === "insufficient_funds");

export const refundPending = ({ id, status }: Stripe.Refund): Finding => ({
  kind: "refund_pending",
  about: id,
  problem: `${id} waits at Stripe, ${status === "pending" ? "whose balance is too low" : "which needs details from the customer"}.`,
  nextStep: `Repay nothing by hand, because Stripe may still pay this refund. ${status === "pending" ? "In Stripe's dashboard, top up the balance" : "Stripe has emailed the customer, and waits for their answer. If that takes long, remind the customer"}.`,
});
