// Copies into kassa what happens at Stripe without the shop. A record that will never reach the card is marked as failed, and
// what the order counts under each of Stripe's ids is kept equal to what is withdrawn. No correction makes a refund.

import { isRefused, type Kassa, type Refund } from "kassa-client/exact";
import { hasFailed } from "../stripe.js";
import { quote } from "../text.js";
import { blockOf } from "./blocks.js";
import { type Books, isAutomatic } from "./books.js";
import { unchargedOf } from "./shortfall.js";
import { type Withdrawal, withdrawalsOf } from "./withdrawals.js";

/** Also tells our voids from those of staff, so this text must not change. */
export const MONEY_RETURNED = "Stripe has returned the money";
/** The reason of a booking that has left the shop owing all of a failed refund. Orders store it, so this text must not change. */
export const OWED_AGAIN = "the refund has failed at Stripe, and is owed again";

/**
 * Makes the next correction, and returns whether the books must be read again. Calls `awaitUpgrade` if one needs cluster level 7.
 * Stripe is read after the order, and each correction names the order's version. So a call with older news never undoes a newer one.
 */
export async function correctOrder(kassa: Kassa, books: Books, awaitUpgrade: () => void): Promise<boolean> {
  for (const correct of correctionsOf(kassa, books)) {
    try {
      await correct();
      return true;
    } catch (error) {
      // Another worker may have used the booking's id for other news from Stripe.
      if (isRefused(error, "version_mismatch", "id_reused")) return true;
      // Pods of 0.12.0 lack the routes. What is not corrected is listed.
      if (isRefused(error, "upgrade_needed", "no_such_path")) awaitUpgrade();
      else if (!isRefused(error, "order_full")) throw error;
    }
  }
  return false;
}

/** Voids and failures come first, since they make room for withdrawals. */
function* correctionsOf(kassa: Kassa, books: Books): Generator<() => Promise<unknown>> {
  const { ref, refunds: records, version: if_version } = books.order;
  const withdrawals = [...withdrawalsOf(books), unchargedOf(books)].filter(({ estimate }) => estimate === undefined);
  for (const { id, amount } of withdrawals) {
    const newest = books.settledRecordsOf(id).findLast(({ voided }) => !voided);
    if (newest && books.settledFor(id) > amount)
      yield () => kassa.voidRefundByRef(ref, newest.id, { reason: MONEY_RETURNED, if_version });
  }
  for (const record of records) {
    if (!isUnpaid(books, record) || mayHavePaid(books, record).length > 0) continue;
    const reason = blockOf(books, record) ? "kassa-stripe will not send it" : "Stripe could not pay the card";
    yield () => kassa.failRefundByRef(ref, record.id, { reason, if_version });
  }
  for (const withdrawal of withdrawals) {
    const amount = amountToBook(books, withdrawal);
    if (amount === 0 || isLeftToStaff(books, withdrawal) || doublesOf(books, withdrawal).length > 0) continue;
    const booking = {
      amount: books.toKassa(amount),
      via: "provider",
      reference: books.referenceFor(withdrawal.id),
      reason: amount < 0 ? withdrawal.reason : reasonOfReturn(books, withdrawal),
      if_version,
    } as const;
    // A withdrawal's amount may change, so each booking needs an id of its own.
    yield () => kassa.recordPaymentByRef(ref, `${withdrawal.id}-${if_version}`, booking);
  }
}

/** The booking that brings the order closest to a withdrawal, within kassa's bounds. It is negative if money has left. */
export function amountToBook(books: Books, { id, amount }: Withdrawal): number {
  const missing = amount - books.recordedFor(id);
  return missing > 0 ? -Math.min(missing, books.leftToWithdraw()) : Math.min(-missing, books.leftToReturn());
}

/** While the customer owes money, the failure of a refund only cancels that debt, and nothing shows what the refund was for. */
function reasonOfReturn(books: Books, { id }: Withdrawal): string {
  const hasRefundFailed = books.refunds.some((refund) => refund.id === id && hasFailed(refund));
  return hasRefundFailed && books.outstanding <= 0 ? OWED_AGAIN : MONEY_RETURNED;
}

/** Why a record's money has not reached the card and never will, if that is so. */
export function whyUnpaid(books: Books, record: Refund): string | undefined {
  const sent = books.sentFor(record.id);
  if (!sent[0] || !sent.every(hasFailed)) return blockOf(books, record);
  return `${sent[0].id} has failed at Stripe: ${quote(sent[0].failure_reason ?? "unknown")}.`;
}

/** Whether the order still counts such a record as paid to the card. */
export const isUnpaid = (books: Books, record: Refund): boolean =>
  record.external_amount !== "0" && whyUnpaid(books, record) !== undefined;

/** The records through which the customer may have an unpaid record's money. Only staff can tell, so it is not marked as failed. */
export function mayHavePaid(books: Books, record: Refund): Refund[] {
  const credits = creditsAfter(books, record);
  return books.order.refunds.filter((other) => other.settled_amount !== "0" || credits.includes(other));
}

/** The later records without lines that have paid the same amount as store credit, or have recorded it as settled. */
export function creditsAfter({ order: { refunds: records } }: Books, record: Refund): Refund[] {
  const isSame = (amount: string) => amount === record.amount || amount === record.external_amount;
  return records
    .slice(records.indexOf(record) + 1)
    .filter(({ lines, external_amount, failed }) => lines.length === 0 && external_amount === "0" && !failed)
    .filter(
      ({ amount, wallet_amount, settled_amount }) =>
        isSame(amount) && (wallet_amount !== "0" || settled_amount !== "0"),
    );
}

/** The ids of the records and bookings that may already count a withdrawal's money. Only staff can tell, so it is not booked beside them. */
export function doublesOf(books: Books, { id, amount }: Withdrawal): string[] {
  const missing = amount - books.recordedFor(id);
  const isSame = (taken: number) => taken === missing || (missing > 0 && taken === amount);
  const records = books.order.refunds.filter(
    (it) => books.isUnexplained(it) && isSame(books.toStripe(it.settled_amount)),
  );
  const bookings = books.unexplainedBookings();
  const doubles = isSame(books.takenBy(bookings)) ? bookings : bookings.filter((it) => isSame(books.takenBy([it])));
  return [...records, ...doubles].map((double) => double.id);
}

/** Staff take a withdrawal out of the order in order to record it differently, and must not find it back in between. */
export function isLeftToStaff(books: Books, { id, amount }: Withdrawal): boolean {
  const voids = books.settledRecordsOf(id).flatMap(({ voided }) => voided ?? []);
  const changes = [
    ...voids.map(({ time, reason }) => ({ time, isTakenOut: reason !== MONEY_RETURNED })),
    ...books
      .bookingsOf(id)
      .map((it) => ({ time: it.time, isTakenOut: books.toStripe(it.amount) > 0 && !isAutomatic(it, id) })),
  ];
  const newest = changes.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time)).at(-1);
  return amount > books.recordedFor(id) && newest?.isTakenOut === true;
}
