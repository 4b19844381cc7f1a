// Stripe says how much money went back, but not for which goods. So a withdrawal may leave a parcel and a tax to staff.

import { coinOf } from "../currencies.js";
import { kassaIdOf } from "../stripe.js";
import { quote } from "../text.js";
import { type Books, isAutomatic, sum } from "./books.js";
import { type Matter, matterIn } from "./matters.js";
import { hasRates } from "./taxes.js";
import { withdrawalsOf } from "./withdrawals.js";

/** The units' whole value would pay them again, and a plain 0 would keep what the withdrawal has not covered. */
export const REST_OF_VALUE =
  'an "amount" of their value less what this money has paid for them ("0" if it covers them)';

/** How staff make a settled refund in the office. */
export const AS_SETTLED = 'as settled, with "Record chargeback"';

export function* goodsMatters(books: Books): Generator<Matter> {
  const { fulfilment, refunds: records, refunded, total } = books.order;
  // After a restore, staff record our own lost refunds as settled, and the units of those may be committed again.
  const restored = books.refunds.filter(kassaIdOf).map(({ id }) => books.settledFor(id));
  const withdrawn = sum([...withdrawalsOf(books).map(({ amount }) => amount), ...restored]);
  if (withdrawn > 0 && (fulfilment === "open" || fulfilment === "partial")) {
    yield matterIn(books, withdrawn, {
      kind: "parcel_open",
      problem: `A dispute or a refund at Stripe has taken ${books.format(withdrawn)} back, and the order is still among the parcels to pack.`,
      nextStep: `Cancel the units that this money was for, with ${REST_OF_VALUE}. Ship the others.`,
    });
  }
  // Once everything is refunded, so is exactly the order's tax.
  if (refunded === total || !hasSeveralRates(books)) return;
  for (const { id, reference, amount, tax } of records.filter((record) => !record.voided && isAutomatic(record))) {
    yield matterIn(books, books.toStripe(amount), {
      kind: "tax_unknown",
      about: id,
      problem: `The order has several rates of tax. The settled refund ${quote(id)} is recorded with their average, a tax of ${tax}.`,
      nextStep: `Unless the average is right, void refund ${quote(id)}, and record it again ${AS_SETTLED}: enter the amount ${amount}, the reference ${reference}, and its lines or its ${hasRates(books.order) ? "rate" : "tax"}. If the average is right, dismiss this matter.`,
    });
  }
}

function hasSeveralRates(books: Books): boolean {
  if (hasRates(books.order)) return books.order.taxes.filter(({ amount }) => amount !== "0").length > 1;
  const coin = coinOf(books.order.currency);
  const lines = books.order.lines.map(({ tax, total }) => ({ tax: books.toStripe(tax), total: books.toStripe(total) }));
  const priced = lines.filter(({ total }) => total > 0);
  // Each line's tax was rounded, which leaves a range of rates. One rate must lie in all ranges.
  const lowest = priced.map(({ tax, total }) => (tax - coin) / total);
  const highest = priced.map(({ tax, total }) => (tax + coin) / total);
  return Math.max(...lowest) > Math.min(...highest);
}
