// Finds where the order's refunds and Stripe's still differ after all corrections, as after a restore of kassa.

import type { Refund } from "kassa-client/exact";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { quote } from "../text.js";
import { type Books, sum } from "./books.js";
import { doublesOf, isLeftToStaff } from "./corrections.js";
import { AS_SETTLED, REST_OF_VALUE } from "./goods.js";
import { type Matter, matterIn } from "./matters.js";
import { dueToCard } from "./shortfall.js";
import { type Withdrawal, withdrawalsOf } from "./withdrawals.js";

/** `label` is the id of the record that the `refunds` were sent for. */
type Mismatch = { label: string; refunds: string[]; paid: number; recorded: number };

/** The refunds that were sent for a record which the order lacks, has voided, or has with another amount. */
export function mismatchesOf(books: Books): Mismatch[] {
  const labels = new Set(books.refunds.flatMap((refund) => kassaIdOf(refund) || []));
  return [...labels].flatMap((label) => {
    const sent = books.sentFor(label).filter((refund) => !hasFailed(refund));
    const record = books.order.refunds.find(({ id }) => id === label);
    const paid = sum(sent.map(({ amount }) => amount));
    const recorded = (record ? dueToCard(books, record) : 0) + sum(sent.map(({ id }) => books.settledFor(id)));
    return paid > 0 && paid !== recorded ? [{ label, refunds: sent.map(({ id }) => id).sort(), paid, recorded }] : [];
  });
}

export function* mismatchMatters(books: Books): Generator<Matter> {
  for (const { label, refunds, paid, recorded } of mismatchesOf(books)) {
    yield matterIn(books, Math.abs(paid - recorded), {
      kind: "refund_mismatch",
      about: label,
      problem: `Stripe has paid ${books.format(paid)} as ${refunds.join(" and ")} for refund ${quote(label)}, but the order records ${books.format(recorded)}.`,
      nextStep:
        "Until the order has all that the card got, no further refund of it is paid. " +
        `Void any refund that misstates or repeats this money. Then record what the card got ${AS_SETTLED}, ` +
        `under the reference ${refunds.join(" or ")}. ` +
        `If it was for units, cancel or return those with ${REST_OF_VALUE}.`,
    });
  }
  for (const { id, settled_amount } of books.order.refunds.filter((record) => books.isUnexplained(record))) {
    yield matterIn(books, books.toStripe(settled_amount), {
      kind: "refund_mismatch",
      about: id,
      problem: `The settled refund ${quote(id)} names no refund or dispute of this payment, so its money may be recorded twice.`,
      nextStep: `If the money left through payment ${books.payment.id}, void refund ${quote(id)}. If it left in another way, dismiss this matter.`,
    });
  }
  yield* unrecordedWithdrawals(books);
}

function* unrecordedWithdrawals(books: Books): Generator<Matter> {
  for (const withdrawal of withdrawalsOf(books)) {
    const { id, amount, estimate } = withdrawal;
    const missing = amount - books.settledFor(id);
    if (estimate !== undefined) {
      yield matterIn(books, estimate, {
        kind: "dispute_partly_won",
        about: id,
        problem: `A part of dispute ${id} has come back, in another currency. About ${books.format(estimate)} stay withdrawn, and the order records ${books.format(amount - missing)}.`,
        nextStep: `Look up the exact amount of ${id} at Stripe. Unless the order has that amount, void the dispute's settled refunds, and record the amount ${AS_SETTLED}, under the reference ${id}. If the order has it, dismiss this matter.`,
      });
    } else if (missing > 0) {
      yield matterIn(books, missing, {
        kind: "withdrawal_unrecorded",
        about: id,
        problem: `${id} has taken ${books.format(missing)} more than the order records.`,
        nextStep: stepForUnrecorded(books, withdrawal),
      });
    }
  }
}

/** The unrecorded withdrawals that may have paid this record. */
export function mayHavePaid(books: Books, record: Refund): string[] {
  return withdrawalsOf(books)
    .filter((it) => it.amount > books.settledFor(it.id) && doublesOf(books, it).includes(record))
    .map(({ id }) => id);
}

function stepForUnrecorded(books: Books, withdrawal: Withdrawal): string {
  const record = `the amount ${AS_SETTLED}, under the reference ${withdrawal.id}`;
  if (isLeftToStaff(books, withdrawal.id)) return `Staff have voided its record. Record ${record}.`;
  const doubles = doublesOf(books, withdrawal).map(({ id }) => quote(id));
  if (doubles.length === 0) {
    return "The order has no room for it. Void any of its refunds that is listed as refund_unpaid. If there is none, book the amount elsewhere, and dismiss this matter.";
  }
  return (
    "Until this is put right, no further refund of the order is paid. " +
    `The order may already count this money, as refund ${doubles.join(" or ")}. If so, void that refund and do not pay it again: ${withdrawal.id} is then recorded by itself. ` +
    `If it is other money, record ${record}.`
  );
}
