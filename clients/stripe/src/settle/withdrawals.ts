// A withdrawal is money that has left at Stripe without a record that pays it: a dispute, a refund made in the dashboard,
// or a refund that was sent for a record which has since failed, been voided or been lost.

import type Stripe from "stripe";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { type Books, isAutomatic, sum } from "./books.js";

/** The share of a converted amount that may be due to a change of the exchange rate while a dispute is open. */
const RATE_DRIFT_MAX = 0.1;

export interface Withdrawal {
  id: string;
  /** What the withdrawal costs the shop at present, without fees. */
  amount: number;
  reason: string;
  /** Set if only staff can tell the amount. Until they do, `amount` is the whole dispute, and the order is not corrected. */
  estimate?: number;
}

/** Has each refund and dispute of the payment, also those that cost nothing. */
export function withdrawalsOf(books: Books): Withdrawal[] {
  return [...books.refunds.map((refund) => ofRefund(books, refund)), ...disputesOf(books)];
}

export const disputesOf = (books: Books): Withdrawal[] => books.disputes.map((dispute) => ofDispute(books, dispute));

/** A pending refund counts too, or staff could refund the same money again. */
function ofRefund(books: Books, refund: Stripe.Refund): Withdrawal {
  const amount = hasFailed(refund) ? 0 : refund.amount - countedByRecord(books, refund);
  return { id: refund.id, amount, reason: "refunded at Stripe" };
}

/** How much of a refund its own record counts. If a record was sent twice, it stands for the refund that is not recorded otherwise. */
function countedByRecord(books: Books, refund: Stripe.Refund): number {
  const record = books.order.refunds.find(({ id }) => id === kassaIdOf(refund));
  if (!record) return 0;
  const sent = books
    .sentFor(record.id)
    .filter((it) => !hasFailed(it))
    .toSorted(
      (a, b) => books.recordedFor(a.id) - books.recordedFor(b.id) || a.created - b.created || (a.id < b.id ? -1 : 1),
    );
  const left =
    books.toStripe(record.external_amount) - sum(sent.slice(0, sent.indexOf(refund)).map(({ amount }) => amount));
  return Math.min(Math.max(left, 0), refund.amount);
}

/** The status alone does not say where the money is, so the balance transactions decide. An inquiry has none. */
function ofDispute(books: Books, dispute: Stripe.Dispute): Withdrawal {
  const { id, currency, balance_transactions: transactions } = dispute;
  const isConverted = transactions.some((it) => it.amount < 0 && it.currency !== currency);
  const { cost, estimate } = isConverted ? convertedCostOf(books, dispute) : { cost: withheldBy(dispute) };
  const amount = books.toStripe(books.toKassa(Math.max(cost, 0)));
  return { id, amount, estimate, reason: `disputed: ${dispute.reason}` };
}

/** In the account's currency. */
export const withheldBy = (dispute: Stripe.Dispute): number =>
  sum(dispute.balance_transactions.map(({ amount }) => -amount));

/** The account has another currency than the order, and each transaction has the exchange rate of its day. */
function convertedCostOf(books: Books, dispute: Stripe.Dispute): { cost: number; estimate?: number } {
  const { id, amount, status, balance_transactions: transactions } = dispute;
  const taken = transactions.filter((it) => it.amount < 0);
  const share = withheldBy(dispute) / -taken[0]!.amount;
  const isLastTaken = taken.length > transactions.filter((it) => it.amount > 0).length;
  if (isLastTaken && share >= 1 - RATE_DRIFT_MAX) return { cost: amount };
  // Stripe leaves a partly won dispute `lost`. A won dispute that goes to appeal changes its status, and moves no money.
  const isAllBack = status === "won" || (status !== "lost" && share <= RATE_DRIFT_MAX);
  if (!isLastTaken && isAllBack) return { cost: 0 };

  const [recorded, estimate] = [books.recordedFor(id), Math.max(Math.round(share * amount), 0)];
  const movedAtMs = 1000 * Math.max(...transactions.map(({ created }) => created));
  const entered = [...books.settledRecordsOf(id).filter(({ voided }) => !voided), ...books.bookingsOf(id)];
  const isAnswered = entered.some((it) => !isAutomatic(it, id) && Date.parse(it.time) >= movedAtMs);
  const isPlausible = recorded < amount && Math.abs(recorded - estimate) <= RATE_DRIFT_MAX * amount;
  return isPlausible && isAnswered ? { cost: recorded } : { cost: amount, estimate };
}
