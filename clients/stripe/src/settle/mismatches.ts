// Finds where the order and Stripe still differ after all corrections.

import { hasFailed } from "../stripe.js";
import { quote } from "../text.js";
import { type Books, sum } from "./books.js";
import { amountToBook, doublesOf, isLeftToStaff } from "./corrections.js";
import { AWAIT_UPGRADE, type Matter, matterIn } from "./matters.js";
import { dueToCard } from "./shortfall.js";
import { type Withdrawal, withdrawalsOf } from "./withdrawals.js";

const underReference = (books: Books, id: string) =>
  `with "Record payment", through the provider, under the reference ${quote(books.referenceFor(id))}`;

export function* mismatchMatters(books: Books): Generator<Matter> {
  yield* underpaidRecords(books);
  yield* unexplainedMoney(books);
  yield* unrecordedWithdrawals(books);
}

/** After a restore, a record may get the id of a smaller one that was paid. */
function* underpaidRecords(books: Books): Generator<Matter> {
  for (const record of books.order.refunds) {
    const sent = books.sentFor(record.id).filter((refund) => !hasFailed(refund));
    const [paid, due] = [sum(sent.map(({ amount }) => amount)), dueToCard(books, record)];
    if (paid === 0 || paid >= due) continue;
    yield matterIn(books, due - paid, {
      kind: "refund_mismatch",
      about: record.id,
      problem: `Stripe has paid only ${books.format(paid)} for refund ${quote(record.id)}, and the order records ${books.format(due)}.`,
      nextStep: `Press "Refund failed" on refund ${quote(record.id)}. What the card has got is then recorded by itself.`,
    });
  }
}

function* unexplainedMoney(books: Books): Generator<Matter> {
  const matterOf = (what: string, id: string, amount: string, undo: string) =>
    matterIn(books, Math.abs(books.toStripe(amount)), {
      kind: "refund_mismatch",
      about: id,
      problem: `The ${what} ${quote(id)} names no refund or dispute of ${books.payment.id}, so its money may be recorded twice.`,
      nextStep: `If the money has moved through ${books.payment.id}, ${undo}: what Stripe shows is recorded by itself. If it has moved in another way, dismiss this matter.`,
    });
  for (const { id, settled_amount } of books.order.refunds.filter((record) => books.isUnexplained(record))) {
    yield matterOf("settled refund", id, settled_amount, `void refund ${quote(id)}`);
  }
  for (const { id, amount } of books.unexplainedBookings()) {
    const opposite = books.format(-books.toStripe(amount));
    yield matterOf(
      "payment",
      id,
      amount,
      `enter the opposite payment of ${opposite} through the provider, without a reference`,
    );
  }
}

function* unrecordedWithdrawals(books: Books): Generator<Matter> {
  for (const withdrawal of withdrawalsOf(books)) {
    const { id, amount, estimate } = withdrawal;
    const recorded = books.recordedFor(id);
    if (estimate !== undefined) {
      const correction =
        books.settledFor(id) > 0
          ? "void the dispute's settled refunds, and enter what the order then lacks with \"Record payment\", through the provider, under the dispute's id as reference"
          : `enter the difference ${underReference(books, id)}`;
      yield matterIn(books, estimate, {
        kind: "dispute_partly_won",
        about: id,
        problem: `A part of dispute ${id} has come back, in another currency. About ${books.format(estimate)} stay withdrawn, and the order records ${books.format(recorded)}.`,
        nextStep: `Look up the exact amount of ${id} at Stripe. Unless the order has that amount, ${correction}. If the order has it, dismiss this matter.`,
      });
    } else if (amount !== recorded) {
      const difference = Math.abs(amount - recorded);
      yield matterIn(books, difference, {
        kind: "withdrawal_unrecorded",
        about: id,
        problem: `${id} has taken ${books.format(difference)} ${amount > recorded ? "more" : "less"} than the order records.`,
        nextStep: stepForUnrecorded(books, withdrawal),
      });
    }
  }
}

function stepForUnrecorded(books: Books, withdrawal: Withdrawal): string {
  const fitting = amountToBook(books, withdrawal);
  const enter = `a payment of ${books.format(fitting)} ${underReference(books, withdrawal.id)}`;
  const doubles = doublesOf(books, withdrawal).map(quote);
  if (doubles.length > 0) {
    return (
      `The order may already count this money, as ${doubles.join(" or ")}. If so, end the refund_mismatch about that: ${withdrawal.id} is then recorded by itself. ` +
      (fitting === 0
        ? "If it is other money, book it elsewhere, and dismiss this matter."
        : `If it is other money, enter ${enter}.`)
    );
  }
  if (fitting !== 0 && isLeftToStaff(books, withdrawal))
    return `Staff have taken this money out of the order. Unless Stripe is about to return it, enter ${enter}.`;
  // With room and a payment, the order is at its limit of payments.
  if (fitting !== 0 && books.bookings.length === 0) return AWAIT_UPGRADE;
  return "The order has no room for it. First end any refund_unpaid of the order. If there is none, book the amount elsewhere, and dismiss this matter.";
}
