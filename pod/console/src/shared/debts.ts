// Who owes what on an order, and who pays a refund. This file follows core/contract/src/debts.rs, and tests/debts.test.js compares
// the two.
//
// During a rolling upgrade an order may come from a pod of 0.12.0. It then has no `outstanding`, `payments` or `offset_amount`.

import type { NewPayment, Order, OrderPayment, Refund } from "kassa-client";
import { type Currency, exact, max, min, money, sum } from "./amounts.ts";
import { amountLeft } from "./pricing.ts";

export type Via = NewPayment["via"];

/** What the customer owes, or below zero what the shop owes. */
export const outstanding = (order: Order): bigint => exact(order.outstanding ?? "0");

export const owedByCustomer = (order: Order): bigint => max(outstanding(order), 0n);

export const paymentsOf = (order: Order): OrderPayment[] => order.payments ?? [];

export const offsetOf = (refund: Refund): bigint => exact(refund.offset_amount ?? "0");

/** What the provider has failed to pay of a standing refund. That is a part of its offset. */
export const failedPart = ({ failed, voided }: Refund): bigint => (failed && !voided ? exact(failed.amount) : 0n);

/** The part of the total that the sale has left unpaid. */
export const invoicedPart = (order: Order): bigint =>
  order.payment === "invoice" ? exact(order.total) - exact(order.wallet_amount) : 0n;

export const isOverdue = (order: Order): boolean =>
  !!order.due_at && outstanding(order) > 0n && Date.parse(order.due_at) < Date.now();

/** Words an amount that is outstanding, for the middle of a sentence. */
export function describeDebt(amount: bigint, currency: Currency): string {
  if (amount > 0n) return `the customer owes ${money(amount, currency)}`;
  return amount ? `you owe the customer ${money(-amount, currency)}` : "nobody owes anything";
}

const sumOfPayments = (payments: OrderPayment[]): bigint => sum(payments.map(({ amount }) => exact(amount)));

const paidVia = (order: Order, via: Via): bigint => sumOfPayments(paymentsOf(order).filter((it) => it.via === via));

/** What payments have given to the customer this way, and later ones have not taken back the same way. */
export const paidOutVia = (order: Order, via: Via): bigint =>
  paymentsOf(order).reduce((paidOut, it) => (it.via === via ? max(paidOut - exact(it.amount), 0n) : paidOut), 0n);

/** The part of a refund that the provider has given back, or has to. */
export const providerPart = (refund: Refund): bigint => exact(refund.external_amount) + exact(refund.settled_amount);

const heldByProvider = (order: Order): bigint =>
  exact(order.external_amount) + paidVia(order, "provider") - sum(order.refunds.map(providerPart));

function heldFromWallet(order: Order): bigint {
  const givenBack = sum(order.refunds.map((refund) => exact(refund.wallet_amount)));
  return max(exact(order.wallet_amount) + paidVia(order, "wallet") - givenBack, 0n);
}

/** The most that a payment can give to the customer this way. */
export function mostToPayOut(order: Order, via: Via): bigint {
  const heldByShop = amountLeft(order) - outstanding(order);
  return via === "provider" ? min(heldByShop, heldByProvider(order)) : heldByShop;
}

/** The most that a payment can bring to the shop this way. A bank transfer has no such limit. */
export function mostToReceive(order: Order, via: Via): bigint | undefined {
  if (via === "other") return undefined;
  return max(paidOutVia(order, via), via === "wallet" ? owedByCustomer(order) : 0n);
}

/** The parts add up to the refund's amount. kassa shows the first and the last together, as `offset_amount`. */
export interface RefundSplit {
  /** The part that lowers what the customer owes. */
  againstDebt: bigint;
  card: bigint;
  wallet: bigint;
  /** The part that the shop owes afterwards, because the provider holds no money for it. */
  owed: bigint;
}

/** What the customer owes is offset first. The wallet's money goes back last, and the provider pays as far as it holds money. */
export function splitRefund(order: Order, amount: bigint, toWallet: boolean): RefundSplit {
  const againstDebt = min(amount, owedByCustomer(order));
  const toPay = amount - againstDebt;
  const otherMoney = max(amountLeft(order) - owedByCustomer(order) - heldFromWallet(order), 0n);
  const wallet = toWallet ? toPay : max(toPay - otherMoney, 0n);
  const card = min(toPay - wallet, heldByProvider(order));
  return { againstDebt, card, wallet, owed: toPay - wallet - card };
}

/** What was outstanding just before this refund. A voided refund no longer shows its offset, and counts as never made. */
export function outstandingBefore(order: Order, refund: Refund): bigint {
  const index = order.refunds.indexOf(refund);
  const cameBefore = ({ refunds_before }: { refunds_before: number }) => refunds_before <= index;
  const offsets = order.refunds
    .slice(0, index)
    .map((earlier) => offsetOf(earlier) - (earlier.failed && cameBefore(earlier.failed) ? 0n : failedPart(earlier)));
  return invoicedPart(order) - sumOfPayments(paymentsOf(order).filter(cameBefore)) - sum(offsets);
}
