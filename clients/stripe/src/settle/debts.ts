// Lists who owes what. The order's `outstanding` says so, apart from a few events that it cannot know. Only a person settles a debt.

import type { Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { quote } from "../text.js";
import { lostBlocks } from "./blocks.js";
import { type Books, sum } from "./books.js";
import { isUnpaid, MONEY_RETURNED, mayHavePaid, OWED_AGAIN, whyUnpaid } from "./corrections.js";
import { atWhichValue, hasUnitsToShip, writeOffsOf } from "./goods.js";
import { AWAIT_UPGRADE, CHECK_WHAT_IS_OWED, IF_DISPUTED, type Matter, matterIn } from "./matters.js";
import { disputesOf, type Withdrawal, withdrawalsOf, withheldBy } from "./withdrawals.js";

const CLOSED_STATUSES = ["won", "lost", "warning_closed", "prevented"];

const openDisputes = ({ disputes }: Books) => disputes.filter(({ status }) => !CLOSED_STATUSES.includes(status));

const namesOf = (records: Refund[]) => records.map(({ id }) => quote(id)).join(" or ");

/** A dispute may give the customer the same money. Each change of that reopens a dismissed matter. */
function disputeCaution(books: Books): { caution: string; circumstances: number } {
  const isComing =
    books.disputes.length === 0 &&
    books.refunds.some((it) => it.failure_reason === "charge_for_pending_refund_disputed");
  const caution = openDisputes(books).length > 0 || isComing ? IF_DISPUTED : "";
  return { caution, circumstances: sum(disputesOf(books).map(({ amount }) => amount)) };
}

/** The records that the package has not marked as failed, because staff decide or the cluster level is too low. */
export function* unpaidMatters(books: Books): Generator<Matter> {
  const { caution, circumstances } = disputeCaution(books);
  for (const record of books.order.refunds.filter((it) => isUnpaid(books, it))) {
    const [name, others] = [quote(record.id), mayHavePaid(books, record)];
    const decision = [
      `${caution}Find out whether refund ${namesOf(others)} has given the customer this same money.`,
      `- If so, void refund ${name}. If that was only a part, then refund the rest, without lines.`,
      `- If not, press "Refund failed" on refund ${name}.`,
    ];
    yield matterIn(books, books.toStripe(record.external_amount), {
      kind: "refund_unpaid",
      about: record.id,
      problem: `Refund ${name} has not reached the card, and will not be sent again. ${whyUnpaid(books, record)}`,
      nextStep: others.length > 0 ? decision.join("\n") : AWAIT_UPGRADE,
      circumstances,
    });
  }
}

/** `isInQuestion` says that another matter may still change what is outstanding. */
export function* outstandingMatters(books: Books, isInQuestion: boolean): Generator<Matter> {
  const first = isInQuestion ? "First end the order's other matters, which may change this amount. " : "";
  if (books.outstanding < 0) yield shopOwes(books, first);
  if (books.outstanding > 0 && !openDisputes(books).some((it) => withheldBy(it) > 0)) yield customerOwes(books, first);
}

function shopOwes(books: Books, first: string): Matter {
  const { caution, circumstances } = disputeCaution(books);
  const [amount, writeOffs] = [books.format(-books.outstanding), writeOffsOf(books)];
  const failed = books.order.refunds.filter((record) => record.failed && !record.voided);
  const causes = failed.map((it) =>
    ` Refund ${quote(it.id)} has not reached the card. ${whyUnpaid(books, it) ?? ""}`.trimEnd(),
  );
  const elsewhere = 'in another way, and enter that with "Record payment"';
  const steps = [
    writeOffs.length > 0 &&
      `If refund ${namesOf(writeOffs)} has written off money that has since come, void it, write off only what the customer then owes, and pay nothing.`,
    'Check that nobody has paid this money yet. If somebody has, only enter that with "Record payment".',
    failed.length > 0 &&
      `If another refund of the order has repeated refund ${namesOf(failed)}, only void the failed one.`,
    books.isCharged
      ? `Otherwise refund ${amount} of ${books.payment.id} in Stripe's dashboard, which is recorded by itself. Or pay it ${elsewhere}.`
      : `Otherwise pay ${amount} ${elsewhere}.`,
  ];
  return matterIn(books, -books.outstanding, {
    kind: "shop_owes",
    problem: `You owe the customer ${amount}.${causes.join("")}`,
    nextStep: `${first}${caution}${steps.filter(Boolean).join("\n")}`,
    circumstances: [circumstances, caution, failed.length, books.bookings.length],
  });
}

function customerOwes(books: Books, first: string): Matter {
  const taken = withdrawalsOf(books).filter(({ id }) => books.bookedFor(id) > 0);
  const causes = taken.map(({ id, amount }) => ` ${id} has taken ${books.format(amount)} back.`);
  const uncharged = books.bookedFor(books.payment.id);
  if (uncharged > 0) causes.push(` The card was never charged ${books.format(uncharged)}.`);
  const caution = hasUnitsToShip(books) ? "Do not ship units that are not paid for. " : "";
  const steps = [
    `${first}${caution}Book what this money was for. kassa offsets it, and so does not pay it again.`,
    `- If it was for units, cancel them or record their return, ${atWhichValue(books)}.`,
    '- If the customer has paid it in another way, enter that with "Record payment".',
    '- If it was goodwill or is lost, press "Write off".',
  ];
  return matterIn(books, books.outstanding, {
    kind: "customer_owes",
    problem: `The order shows that the customer owes ${books.format(books.outstanding)}.${causes.join("")}`,
    nextStep: steps.join("\n"),
    circumstances: books.bookings.length,
  });
}

/** These matters name no amount, and end only by a dismissal. */
export function* unknownDebts(books: Books): Generator<Matter> {
  const { caution, circumstances } = disputeCaution(books);
  const nextStep = caution + CHECK_WHAT_IS_OWED;
  for (const [about, problem] of eventsOutsideOutstanding(books)) {
    yield matterIn(books, null, { kind: "debt_unknown", about, problem, nextStep, circumstances });
  }
}

function* eventsOutsideOutstanding(books: Books): Generator<[about: string, problem: string]> {
  const returned = withdrawalsOf(books).filter((withdrawal) => hasSettledMoneyReturned(books, withdrawal));
  for (const { id } of returned) {
    const risk = "That refund may have paid for units, or for something else that is owed.";
    yield [id, `Money of ${id} has come back, and its settled refund is voided. ${risk}`];
  }
  for (const refund of books.refunds.filter(hasFailed)) {
    const { id, amount } = refund;
    if (hasKnownPurpose(books, refund) || returned.some((it) => it.id === id)) continue;
    yield [id, `${id} of ${books.format(amount)} has failed at Stripe, and the order may not show what it was for.`];
  }
  for (const { key, amount, cause } of lostBlocks(books)) {
    const refund = amount ? `A refund of ${amount}` : "A refund";
    yield [key, `${refund} was not sent to the card, and the order has lost it, as in a restore. ${cause}`];
  }
}

/** Staff may have voided a record only to make it again. */
const hasSettledMoneyReturned = (books: Books, { id, amount }: Withdrawal): boolean =>
  books
    .settledRecordsOf(id)
    .some(({ voided }) => voided && (voided.reason === MONEY_RETURNED || books.toStripe(voided.amount) > amount));

/** Whether the order knows what a failed refund was for: it has the refund's record, or staff had booked the money. */
const hasKnownPurpose = (books: Books, failed: Stripe.Refund): boolean =>
  books.order.refunds.some(({ id }) => id === kassaIdOf(failed)) ||
  books.bookingsOf(failed.id).some(({ reason }) => reason === OWED_AGAIN);
