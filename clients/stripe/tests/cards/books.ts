// What must hold for an order whenever the workers are idle, and once staff have emptied the list.

import assert from "node:assert/strict";
import type { Order } from "kassa-client/exact";
import type Stripe from "stripe";
import type { Matter } from "../../src/index.js";
import { type Customer, cents, MUG_RATE, sum } from "./customers.js";
import { REFUSED } from "./incidents.js";
import { DIFFERENCES } from "./staff.js";
import { cluster } from "./upgrade.js";

export type AtStripe = { payments: Stripe.PaymentIntent[]; refunds: Stripe.Refund[]; disputes: Stripe.Dispute[] };

/** The worker keeps these as 0.12.0 has saved them. */
const RETIRED = ["refund_owed", "units_owed", "tax_unknown"];

const withheldBy = ({ balance_transactions }: Stripe.Dispute) => sum(balance_transactions.map(({ amount }) => -amount));

/** The part of Stripe's objects that belongs to these payments. */
function ofPayments(payments: Stripe.PaymentIntent[], { refunds, disputes }: AtStripe): AtStripe {
  const belongs = (it: Stripe.Refund | Stripe.Dispute) => payments.some(({ id }) => id === it.payment_intent);
  return { payments, refunds: refunds.filter(belongs), disputes: disputes.filter(belongs) };
}

export const ofOrder = ({ ref }: Order, all: AtStripe): AtStripe =>
  ofPayments(
    all.payments.filter(({ metadata }) => metadata.kassa_order === ref),
    all,
  );

/** What has left the cards, and has not gone back. */
const keptBy = ({ payments, refunds, disputes }: AtStripe) =>
  sum(payments.map(({ amount_received }) => amount_received)) -
  sum(refunds.filter(({ status }) => status !== "failed").map(({ amount }) => amount)) -
  sum(disputes.map(withheldBy));

/** Pods of 0.12.0 show no payments. */
const heldByProvider = ({ external_amount, refunds, payments = [] }: Order) =>
  cents(external_amount) -
  sum(refunds.map((it) => cents(it.external_amount) + cents(it.settled_amount))) +
  sum(payments.filter(({ via }) => via === "provider").map(({ amount }) => cents(amount)));

/** Returns whether a card has paid the order, and how many other charges name the order. */
export function checkCharges(order: Order, { payments, refunds }: AtStripe): { isSold: boolean; strays: number } {
  assert.ok(!payments.some(({ status }) => status === "requires_capture"), "an authorization is left open");
  const succeeded = payments.filter(({ status }) => status === "succeeded");
  const charged = succeeded
    .filter(({ id }) => id === order.reference)
    .map(({ amount, currency }) => [amount, currency]);
  const isUndone = order.refunds.some(({ id }) => id === "card-failed");
  if (isUndone) assert.deepEqual([order.refunded, order.fulfilment], [order.total, "cancelled"]);
  const isSold = order.state === "paid" && !isUndone;
  assert.deepEqual(charged, isSold ? [[cents(order.external_amount), "eur"]] : []);
  const labels = refunds.flatMap(({ metadata }) => metadata?.kassa_refund ?? []);
  assert.deepEqual(labels, [...new Set(labels)], "a refund was sent twice");
  assert.ok(!labels.includes(REFUSED), "a blocked refund was sent");
  return { isSold, strays: succeeded.length - charged.length };
}

/** Both systems count the same money unless a worker's `matters` say otherwise, and those are up to date. */
export function checkList(order: Order, atStripe: AtStripe, matters: Matter[]): void {
  const listed = (kind: string) => matters.filter((matter) => matter.kind === kind);
  const strays = atStripe.payments.filter((it) => it.id !== order.reference && keptBy(ofPayments([it], atStripe)) > 0);
  assert.deepEqual(
    listed("charge_mismatch")
      .map(({ payment }) => payment)
      .sort(),
    strays.map(({ id }) => id).sort(),
  );
  if (order.state !== "paid") {
    assert.equal(matters.length, strays.length);
    return;
  }

  const own = ofPayments(
    atStripe.payments.filter(({ id }) => id === order.reference),
    atStripe,
  );
  if (!matters.some(({ kind }) => DIFFERENCES.includes(kind)))
    assert.equal(heldByProvider(order), keptBy(own), "the card's money");
  const outstanding = cents(order.outstanding);
  for (const { kind, figures, payment, next_step } of matters) {
    if (RETIRED.includes(kind) || payment !== order.reference) continue;
    const seen = [figures?.kassa?.refunded, figures?.kassa?.outstanding, figures?.stripe?.withdrawn].map((it) =>
      cents(it),
    );
    assert.deepEqual(
      seen,
      [cents(order.refunded), outstanding, sum(own.disputes.map(withheldBy))],
      `${kind} is out of date`,
    );
    if (cluster.hasLevel7) assert.doesNotMatch(next_step, /kassa upgrade/);
  }
  const isDisputed = own.disputes.some(({ status }) => status === "needs_response");
  const amountsOf = (kind: string) => listed(kind).map(({ amount }) => cents(amount!));
  assert.deepEqual(amountsOf("shop_owes"), outstanding < 0 ? [-outstanding] : []);
  assert.deepEqual(amountsOf("customer_owes"), outstanding > 0 && !isDisputed ? [outstanding] : []);
  const hasWithdrawal =
    own.disputes.some((it) => withheldBy(it) > 0) ||
    own.refunds.some((it) => it.status !== "failed" && !it.metadata?.kassa_refund);
  assert.equal(listed("parcel_open").length, hasWithdrawal && order.fulfilment === "open" ? 1 : 0, "parcel_open");
}

/** The customer has paid exactly once for what was kept, and kassa has the tax of just that. `fromWallet` is what the wallet has lost. */
export function checkEnd(order: Order, atStripe: AtStripe, customer: Customer, fromWallet: number): void {
  const credit = customer.creditFor(order);
  assert.deepEqual([cents(order.refunded), order.outstanding], [credit, "0"], "refunded and outstanding");
  assert.equal(
    keptBy(atStripe) + fromWallet - customer.transferred,
    cents(order.total) - credit,
    "what the customer has paid",
  );
  for (const { rate, amount, tax } of order.taxes) {
    const refunded = order.refunds.flatMap(({ taxes }) => taxes).filter((it) => it.rate === rate);
    const left = cents(amount) - sum(refunded.map((it) => cents(it.amount)));
    const taxLeft = cents(tax) - sum(refunded.map((it) => cents(it.tax)));
    const expected = customer.hasCancelled ? 0 : cents(amount) - (rate === MUG_RATE ? credit : 0);
    assert.equal(left, expected, `what is left at ${rate} %`);
    // The sale and each refund round the tax once.
    const tolerance = left === 0 ? 0 : 1 + refunded.length;
    assert.ok(
      Math.abs(taxLeft - (left * Number(rate)) / (100 + Number(rate))) <= tolerance,
      `a tax of ${taxLeft} in ${left} at ${rate} %`,
    );
  }
}
