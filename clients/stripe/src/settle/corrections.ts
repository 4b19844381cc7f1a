// Copies into kassa what happens at Stripe without the shop: disputes, refunds made in the dashboard, and refunds that fail.
// Money that Stripe has given back becomes a settled refund, which no program pays again. If the money returns, that refund is voided.

import { isRefused, type Kassa, type Refund } from "kassa-client/exact";
import { hasFailed } from "../stripe.js";
import type { Books } from "./books.js";
import { dueToCard } from "./shortfall.js";
import { type Withdrawal, withdrawalsOf } from "./withdrawals.js";

/** Also tells our voids from those of staff, so this text must not change. */
const MONEY_RETURNED = "Stripe has returned the money";

/**
 * Makes the next correction, and returns whether the books must be read again.
 * Stripe is read after the order, and each correction names the order's version. So a call with older news never undoes a newer one.
 */
export async function correctOrder(kassa: Kassa, books: Books): Promise<boolean> {
  for (const correct of correctionsOf(kassa, books)) {
    try {
      await correct();
      return true;
    } catch (error) {
      if (isRefused(error, "version_mismatch")) return true;
      // What an order has no room for is listed as unrecorded.
      if (!isRefused(error, "order_full")) throw error;
    }
  }
  return false;
}

/** Voids come first, since they make room for settled refunds. */
function* correctionsOf(kassa: Kassa, books: Books): Generator<() => Promise<unknown>> {
  const { ref, refunds: records, version: if_version } = books.order;
  const voiding =
    ({ id }: Refund, reason: string) =>
    () =>
      kassa.voidRefundByRef(ref, id, { reason, if_version });
  for (const record of records) {
    const sent = books.sentFor(record.id);
    if (record.voided || record.external_amount === "0" || sent.length === 0 || !sent.every(hasFailed)) continue;
    // The customer may have spent the wallet's part. A void would then succeed only later, perhaps from the credit with which staff have repaid.
    if (record.wallet_amount === "0") yield voiding(record, "Stripe could not pay the card");
  }
  const withdrawals = withdrawalsOf(books).filter(({ estimate }) => estimate === undefined);
  for (const { id, amount } of withdrawals) {
    const newest = books.recordsOf(id).findLast(({ voided }) => !voided);
    if (newest && books.settledFor(id) > amount) yield voiding(newest, MONEY_RETURNED);
  }
  for (const withdrawal of withdrawals) {
    const { id, amount, reason } = withdrawal;
    const part = Math.min(amount - books.settledFor(id), books.leftToSettle());
    if (part <= 0 || isLeftToStaff(books, id) || doublesOf(books, withdrawal).length > 0) continue;
    const refund = { settled: true, amount: books.toKassa(part), reference: id, reason, if_version };
    // A withdrawal is recorded again if its amount changes, so each record needs an id of its own.
    yield () => kassa.refundOrderByRef(ref, `${id}-${if_version}`, refund);
  }
}

/** The records that may already count a withdrawal's money. Only staff can tell, so the withdrawal is not recorded beside them. */
export function doublesOf(books: Books, { id, amount }: Withdrawal): Refund[] {
  // Before a shop had this package, its staff or its own code paid records without the label.
  const isRefund = books.refunds.some((refund) => refund.id === id);
  const isUnsent = (record: Refund) => dueToCard(books, record) > 0 && books.sentFor(record.id).length === 0;
  const isSettledByHand = (record: Refund) =>
    books.isUnexplained(record) && books.toStripe(record.settled_amount) === amount;
  return books.order.refunds.filter((record) => (isRefund && isUnsent(record)) || isSettledByHand(record));
}

/** Staff void a record in order to make it again with the right tax or amount, and must not find it back in between. */
export function isLeftToStaff(books: Books, withdrawal: string): boolean {
  const voids = books.recordsOf(withdrawal).flatMap(({ voided }) => voided ?? []);
  const newest = voids.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time)).at(-1);
  return newest !== undefined && newest.reason !== MONEY_RETURNED;
}
