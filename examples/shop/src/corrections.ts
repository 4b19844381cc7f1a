// Copies into kassa what happens at Stripe without the shop: disputes, refunds made in the dashboard, and refunds that fail.
// Money that Stripe has given back becomes a settled refund, which no program pays again. If the money returns, that refund is voided.

import { isRefused, type Order } from "kassa-client";
import type Stripe from "stripe";
import { formatStripeAmount, fromStripeAmount, toStripeAmount } from "./currencies.js";
import { describeFailedRefund, mayHaveReplacedRefund } from "./debts.js";
import { kassa } from "./kassa.js";
import { sumOf } from "./money.js";
import { alertStaff } from "./staff.js";
import { hasFailed, kassaIdOf, stripe } from "./stripe.js";
import { surplusOf } from "./surplus.js";

/** A dispute or a dashboard refund. `amount` is what it costs the shop at present, in Stripe's unit and without fees. */
type Withdrawal = { id: string; amount: number; reason: string };
type Correction = () => Promise<Order>;

/**
 * Corrects the order until it matches Stripe, and returns it with Stripe's refunds.
 * Stripe is read after the order, and each correction names the order's version. So a call with older news never undoes a newer one.
 */
export async function correctOrder(order: Order, payment: string): Promise<{ order: Order; refunds: Stripe.Refund[] }> {
  const query = { payment_intent: payment, limit: 100 };
  const [refunds, disputes] = await Promise.all([
    stripe.refunds.list(query).autoPagingToArray({ limit: 1000 }),
    stripe.disputes.list(query).autoPagingToArray({ limit: 1000 }),
  ]);
  for (const correct of correctionsOf(order, payment, refunds, disputes.map(ofDispute))) {
    try {
      return correctOrder(await correct(), payment);
    } catch (error) {
      if (isRefused(error, "version_mismatch")) return correctOrder(await kassa.getOrderByRef(order.ref), payment);
      if (!isRefused(error, "order_full", "upgrade_needed")) throw error;
      alertStaff(payment, `kassa cannot correct order ${order.ref}: ${error.message}`);
    }
  }
  return { order, refunds };
}

/** A pending refund counts too, or staff could refund the same money again. */
function ofDashboardRefund(refund: Stripe.Refund): Withdrawal {
  return { id: refund.id, amount: hasFailed(refund) ? 0 : refund.amount, reason: "refunded at Stripe" };
}

/** The status alone does not say where the money is, so the balance transactions decide. An inquiry has none. */
function ofDispute({ id, amount, currency, status, reason, balance_transactions: transactions }: Stripe.Dispute): Withdrawal {
  let withheld = transactions.reduce((sum, transaction) => sum - transaction.amount, 0);
  // In an account with another currency, a change of the exchange rate may leave a remainder after a win.
  if (withheld > 0 && transactions.some((transaction) => transaction.currency !== currency)) withheld = status === "won" ? 0 : amount;
  return { id, amount: Math.max(withheld, 0), reason: `disputed: ${reason}` };
}

/** Voids come first, since they make room for settled refunds. An alert precedes its void, so that a crash cannot lose the alert. */
function* correctionsOf(order: Order, payment: string, refunds: Stripe.Refund[], disputes: Withdrawal[]): Generator<Correction> {
  const { ref, currency, version: if_version } = order;
  const standing = order.refunds.filter(({ voided }) => !voided);
  const recordsOf = (withdrawal: string) => standing.filter(({ reference }) => reference === withdrawal);
  const recorded = (withdrawal: string) => toStripeAmount(sumOf(recordsOf(withdrawal).map(({ amount }) => amount)), currency);
  // After a restore, staff may have recorded one of the shop's own refunds as settled. Its failure counts like that of a dashboard refund.
  const settled = refunds.filter((refund) => !kassaIdOf(refund) || (hasFailed(refund) && recorded(refund.id) > 0));
  const withdrawals = [...settled.map(ofDashboardRefund), ...disputes];
  const isDisputed = disputes.some(({ amount }) => amount > 0);

  for (const record of standing) {
    const attempts = refunds.filter((refund) => kassaIdOf(refund) === record.id);
    if (!attempts[0] || !attempts.every(hasFailed)) continue;
    alertStaff(payment, describeFailedRefund(order, attempts[0], record, isDisputed, surplusOf(order, refunds)));
    // The customer may have spent the wallet's part. A void would then succeed only later, perhaps from the credit with which staff have repaid.
    if (record.wallet_amount === "0") yield () => kassa.voidRefundByRef(ref, record.id, { reason: "Stripe could not pay the card", if_version });
  }
  for (const failed of settled.filter(hasFailed)) {
    const isVoided = order.refunds.some(({ reference }) => reference === failed.id) && recorded(failed.id) === 0;
    if (!isVoided) alertStaff(payment, describeFailedRefund(order, failed, undefined, isDisputed));
  }
  for (const { id, amount } of disputes) {
    if (recorded(id) <= amount || !mayHaveReplacedRefund(order, id, refunds)) continue;
    alertStaff(payment, `money of dispute ${id} is back. Refund what order ${ref} still owes for cancelled or returned units, or for failed refunds`);
  }
  for (const { id, amount } of withdrawals) {
    if (recorded(id) > amount) yield () => kassa.voidRefundByRef(ref, recordsOf(id)[0]!.id, { reason: "Stripe has returned the money", if_version });
  }
  for (const { id, amount, reason } of withdrawals) {
    const missing = amount - recorded(id);
    if (missing <= 0) continue;
    const part = Math.min(missing, leftToSettle(order));
    const refund = { settled: true, amount: fromStripeAmount(part, currency), reference: id, reason, if_version };
    // A withdrawal is recorded again if its amount changes, so each record needs an id of its own.
    if (part > 0) yield () => kassa.refundOrderByRef(ref, `${id}-${if_version}`, refund);
    else alertStaff(payment, `${id} has taken ${formatStripeAmount(missing, currency)} more than is left of order ${ref}`);
  }
}

/** A customer can dispute money that was already refunded, but kassa refunds no money twice. */
function leftToSettle({ currency, total, refunded, external_amount, refunds }: Order): number {
  const difference = (amount: string, less: string) => toStripeAmount(amount, currency) - toStripeAmount(less, currency);
  const backOnCard = sumOf(refunds.flatMap((refund) => [refund.external_amount, refund.settled_amount]));
  return Math.min(difference(total, refunded), difference(external_amount, backOnCard));
}
