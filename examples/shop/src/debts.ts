// Tells staff what the shop may owe a customer after money has come back from Stripe. Only a person can decide how to repay.

import type { Order, Refund } from "kassa-client";
import type Stripe from "stripe";
import { formatStripeAmount, toStripeAmount } from "./currencies.js";
import { hasFailed } from "./stripe.js";

/** `record` is the refund in kassa that the shop has sent to Stripe. A dashboard refund has none. */
export function describeFailedRefund({ ref, currency }: Order, failed: Stripe.Refund, record: Refund | undefined, isDisputed: boolean, surplus = 0): string {
  const debt = record ? `${record.amount} ${currency} with a tax of ${record.tax}` : formatStripeAmount(failed.amount, currency);
  const sentences = [`refund ${record?.id ?? failed.id} has not reached the card.`];
  // The dispute gives the customer the same money.
  if (isDisputed || failed.failure_reason === "charge_for_pending_refund_disputed") sentences.push("Repay disputed money only if the dispute is won.");
  sentences.push(`Order ${ref} owes ${debt}, less what a dispute or staff have already given back.`);
  // The shop sends less than the record if a surplus covers the rest. That surplus may have failed too by now.
  const paid = record ? Math.min(surplus, toStripeAmount(record.external_amount, currency) - failed.amount) : 0;
  if (paid > 0) {
    sentences.push(`Also deduct ${formatStripeAmount(paid, currency)}, which the card already got from a refund that kassa has lost.`);
    sentences.push("After the void, first record that part as settled, with the lost refund's id at Stripe as the reference.");
  }
  if (record && record.wallet_amount !== "0") {
    sentences.push(`Top up the wallet's part of ${record.wallet_amount} ${currency}, void the refund, refund what is owed, and take the top-up back.`);
  } else {
    sentences.push("Refund what is owed in another way.");
  }
  return sentences.join(" ");
}

/** Whether the dispute's money may have stood in for a refund: one that has failed, or one of units that came back after the withdrawal. */
export function mayHaveReplacedRefund(order: Order, dispute: string, refunds: Stripe.Refund[]): boolean {
  const sinceWithdrawal = order.refunds.slice(order.refunds.findIndex(({ reference }) => reference === dispute));
  return refunds.some(hasFailed) || sinceWithdrawal.some(({ lines }) => lines.length > 0);
}
