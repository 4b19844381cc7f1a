// Staff can capture less than the order asks for. The customer still has that *shortfall*, so the order's first refunds
// use it up, and only what exceeds it goes to the card.

import type { Refund } from "kassa-client/exact";
import { quote } from "../text.js";
import { blockOf } from "./blocks.js";
import { type Books, sum } from "./books.js";
import { type Matter, matterIn } from "./matters.js";

/** Negative if the card was charged too much. */
const shortfallOf = (books: Books) => books.toStripe(books.order.external_amount) - books.payment.amount_received;

/** How much of the shortfall each record uses up. */
function sharesOf(books: Books): Map<Refund, number> {
  const shares = new Map<Refund, number>();
  let left = Math.max(shortfallOf(books), 0);
  for (const record of books.order.refunds) {
    const share = Math.min(left, withoutStripe(books, record));
    if (share > 0) shares.set(record, share);
    left -= share;
  }
  return shares;
}

/** The part of a record that no money at Stripe stands for. */
function withoutStripe(books: Books, record: Refund): number {
  // Staff may record the shortfall as settled, and it must not be deducted again.
  if (books.isUnexplained(record)) return books.toStripe(record.settled_amount);
  // A blocked record waits for its void.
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
  const rest = shortfallOf(books) - sum([...shares.values()]);
  if (rest !== 0) {
    const [charged, due] = [books.payment.amount_received, books.toStripe(books.order.external_amount)];
    const used = shares.size > 0 ? ` Refunds account for ${books.format(due - charged - rest)} of the difference.` : "";
    yield matterIn(books, Math.abs(rest), {
      kind: "charge_mismatch",
      problem: `The card was charged ${books.format(charged)}, but its part of the order is ${books.format(due)}.${used}`,
      nextStep:
        rest > 0
          ? "Do not ship units that are not paid for. Cancel them at their full price, which pays nothing of this amount to the card. Or collect the amount or write it off, unless that is done, and dismiss this matter."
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
