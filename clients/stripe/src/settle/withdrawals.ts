// A withdrawal is money that has left at Stripe without kassa: a dispute, or a refund made in the dashboard.

import type { Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { type Books, isAutomatic, sum } from "./books.js";

/** The share of a converted amount that may be due to a change of the exchange rate while a dispute is open. */
const RATE_DRIFT_MAX = 0.1;

export interface Withdrawal {
  id: string;
  /** What the withdrawal costs the shop at present, without fees. */
  amount: number;
  /** How much a dispute has taken and given back, or an inquiry has given up. */
  returned: number;
  reason: string;
  /** Set if only staff can tell the amount. Until they do, `amount` is the whole dispute, and the order is not corrected. */
  estimate?: number;
}

export function withdrawalsOf(books: Books): Withdrawal[] {
  // After a restore, staff may have recorded one of our own refunds as settled. Its failure counts like that of a dashboard refund.
  const isWithdrawal = (refund: Stripe.Refund) =>
    !kassaIdOf(refund) || (hasFailed(refund) && books.settledFor(refund.id) > 0);
  return [...books.refunds.filter(isWithdrawal).map(ofRefund), ...disputesOf(books)];
}

export const disputesOf = (books: Books): Withdrawal[] => books.disputes.map((dispute) => ofDispute(books, dispute));

/** A pending refund counts too, or staff could refund the same money again. */
function ofRefund(refund: Stripe.Refund): Withdrawal {
  return { id: refund.id, amount: hasFailed(refund) ? 0 : refund.amount, returned: 0, reason: "refunded at Stripe" };
}

/** The status alone does not say where the money is, so the balance transactions decide. An inquiry has none. */
function ofDispute(books: Books, dispute: Stripe.Dispute): Withdrawal {
  const { id, currency, balance_transactions: transactions } = dispute;
  const isConverted = transactions.some((it) => it.amount < 0 && it.currency !== currency);
  const { cost, estimate } = isConverted ? convertedCostOf(books, dispute) : { cost: withheldBy(dispute) };
  const amount = books.toStripe(books.toKassa(Math.max(cost, 0)));
  const hasLetGo = dispute.status === "warning_closed" || transactions.some((it) => it.amount > 0);
  const returned = hasLetGo ? Math.max(dispute.amount - amount, 0) : 0;
  return { id, amount, returned, estimate, reason: `disputed: ${dispute.reason}` };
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

  const [recorded, estimate] = [books.settledFor(id), Math.max(Math.round(share * amount), 0)];
  const movedAtMs = 1000 * Math.max(...transactions.map(({ created }) => created));
  const isAnswer = (record: Refund) => !record.voided && !isAutomatic(record) && Date.parse(record.time) >= movedAtMs;
  const isPlausible = recorded < amount && Math.abs(recorded - estimate) <= RATE_DRIFT_MAX * amount;
  return isPlausible && books.recordsOf(id).some(isAnswer) ? { cost: recorded } : { cost: amount, estimate };
}
