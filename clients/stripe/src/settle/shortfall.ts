// The card may be charged less than the order asks for, or nothing. That *shortfall* is booked like a withdrawal, and kassa then
// offsets it. Only a record from before that booking uses the shortfall up itself: the card gets just what exceeds it.

import type { Refund } from "kassa-client/exact";
import { quote } from "../text.js";
import { blockOf } from "./blocks.js";
import { type Books, sum } from "./books.js";
import { type Matter, matterIn } from "./matters.js";
import type { Withdrawal } from "./withdrawals.js";

/** Negative if the card was charged too much. */
const shortfallOf = (books: Books) => books.toStripe(books.order.external_amount) - books.payment.amount_received;

/** How much of the shortfall each record uses up. */
function sharesOf(books: Books): Map<Refund, number> {
  const shares = new Map<Refund, number>();
  const bookings = [...books.bookingsOf(books.payment.id), ...books.unexplainedBookings()];
  let left = shortfallOf(books);
  for (const [position, record] of books.order.refunds.entries()) {
    const share = Math.min(left - Math.max(books.takenBy(bookings, position), 0), withoutStripe(books, record));
    if (share <= 0) continue;
    shares.set(record, share);
    left -= share;
  }
  return shares;
}

/** What is to be booked under the payment's own id. Staff may have booked the shortfall without that id. */
export function unchargedOf(books: Books): Withdrawal {
  const counted = sum([...sharesOf(books).values()]) + Math.max(books.takenBy(books.unexplainedBookings()), 0);
  const amount = Math.max(shortfallOf(books) - counted, 0);
  return { id: books.payment.id, amount, reason: "the card was never charged this amount" };
}

/** The part of the shortfall that the order does not show: the cluster level is too low, or the order has no room. */
export const unbookedShortfall = (books: Books): number =>
  Math.max(unchargedOf(books).amount - books.bookedFor(books.payment.id), 0);

/** The part of a record that no money at Stripe stands for. */
function withoutStripe(books: Books, record: Refund): number {
  // Staff may record the shortfall as settled, and it must not be deducted again.
  if (books.isUnexplained(record)) return books.toStripe(record.settled_amount);
  // A blocked record is about to be marked as failed, or voided.
  if (blockOf(books, record)) return 0;
  const sent = Math.max(0, ...books.sentFor(record.id).map(({ amount }) => amount));
  return Math.max(books.toStripe(record.external_amount) - sent, 0);
}

/** The card's part of a record, less what the customer has never paid. */
export function dueToCard(books: Books, record: Refund): number {
  if (record.external_amount === "0") return 0;
  return books.toStripe(record.external_amount) - (sharesOf(books).get(record) ?? 0);
}

export function* shortfallMatters(books: Books): Generator<Matter> {
  const shares = sharesOf(books);
  const rest = shortfallOf(books) < 0 ? shortfallOf(books) : unbookedShortfall(books);
  if (rest !== 0) {
    const [charged, due] = [books.payment.amount_received, books.toStripe(books.order.external_amount)];
    const used =
      due - charged > rest ? ` The order accounts for ${books.format(due - charged - rest)} of the difference.` : "";
    yield matterIn(books, Math.abs(rest), {
      kind: "charge_mismatch",
      problem: `The card was charged ${books.format(charged)}, but its part of the order is ${books.format(due)}.${used}`,
      nextStep:
        rest > 0
          ? "Do not ship units that are not paid for. Cancel them at their full price, which pays nothing of this amount to the card. Or collect the amount, unless that is done, and dismiss this matter."
          : "A refund of this payment at Stripe would count against the order, and lower its later refunds. So pay back the difference outside this payment, unless that is done, and dismiss this matter.",
    });
  }
  for (const [{ id, external_amount }, share] of shares) {
    if (external_amount === "0") continue;
    yield matterIn(books, share, {
      kind: "card_not_charged",
      about: id,
      problem: `${books.format(share)} of refund ${quote(id)} are held back, because the card was never charged that amount.`,
      nextStep:
        "Unless you have collected the amount in another way, or have cancelled the unpaid units for less than their price, the customer still has this money: dismiss this matter. " +
        "In those two cases, first return the money outside this payment.",
    });
  }
}
