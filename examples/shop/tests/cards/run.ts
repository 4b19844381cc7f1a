// Many card payments among faults. In the end kassa and Stripe must agree about every order and every refund.
// tests/cards.sh in the project's root starts a cluster, and runs this file with: PAYMENTS DATA_DIRECTORY FIRST_POD_PORT RELEASED_SHOP.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import type Stripe from "stripe";
import type { Order } from "kassa-client";
import { kassa } from "../../src/kassa.js";
import { findItems, getBalance, listOrders } from "../../src/shop.js";
import { addItem, eventually, stripe } from "../setup.js";
import { AFTER_SALE, BEHAVIOURS, Customer } from "./customers.js";
import { backlog, calmDown, counts, killPod, shopLog, stopShop } from "./faults.js";
import { INCIDENTS, refundsFail } from "./incidents.js";
import { startReleasedShop } from "./released.js";

const [PAYMENTS, DATA, POD_PORT, RELEASED_SHOP] = [Number(process.argv[2]), process.argv[3]!, Number(process.argv[4]), process.argv[5]!];
assert.ok(PAYMENTS >= 20 && POD_PORT > 0 && RELEASED_SHOP, "usage: run.js PAYMENTS DATA_DIRECTORY FIRST_POD_PORT RELEASED_SHOP, with at least 20 payments");
const AT_ONCE = 8;
const VISITS_PER_POD_KILL = 40;
const STOCK = 4 * PAYMENTS;
const ITEMS = ["4.10", "8.20", "19.99"].map((price) => ({ sku: `Mug ${randomUUID()}`, price }));

// The numbers of items, gifts, behaviours, events after a sale and incidents share no factor, so they mix.
const visits = Array.from({ length: PAYMENTS }, (_, n) => ({
  ...BEHAVIOURS[n % BEHAVIOURS.length]!,
  customer: new Customer(ITEMS[n % ITEMS.length]!, n % 2 ? "0" : "5"),
  afterSale: AFTER_SALE[n % AFTER_SALE.length]!,
  incident: INCIDENTS[n % INCIDENTS.length]!,
}));
const sales = visits.filter(({ charges }) => charges);
const paidOrderOf = async ({ id }: Customer) => (await listOrders(id)).data.find(({ state }) => state === "paid")!;

/** Not the shop's own conversion, so that a mistake there shows. */
const cents = (amount: string) => Math.round(Number(amount) * 100);
const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0);
const cardPartOf = (refund: Order["refunds"][number]) => cents(refund.external_amount) + cents(refund.settled_amount);
const failedIdsOf = (refunds: Stripe.Refund[]) => refunds.filter(({ status }) => status === "failed").map(({ id, metadata }) => metadata?.kassa_refund ?? id);

async function whileKillingPods<T>(all: T[], act: (visit: T) => Promise<unknown>) {
  const queue = all.entries();
  let killing = Promise.resolve();
  await Promise.all(Array.from({ length: AT_ONCE }, async () => {
    for (const [n, visit] of queue) {
      if (n % VISITS_PER_POD_KILL === AT_ONCE) await (killing = killing.then(() => killPod(DATA, POD_PORT)));
      await act(visit);
    }
  }));
}

/** Returns whether a card was charged for the order. */
function checkOrder(order: Order, payments: Stripe.PaymentIntent[], refunds: Stripe.Refund[], disputes: Stripe.Dispute[]): boolean {
  const attempts = payments.filter(({ metadata }) => metadata.kassa_order === order.ref);
  assert.ok(attempts.every(({ status }) => status !== "requires_capture"), "an authorization is left open");
  const charged = attempts.filter(({ status }) => status === "succeeded").map(({ id, amount, currency }) => [id, amount, currency]);
  const isOfOrder = ({ payment_intent }: Stripe.Refund | Stripe.Dispute) => attempts.some(({ id }) => id === payment_intent);
  const paidBack = [...refunds, ...disputes].filter(isOfOrder).filter(({ status }) => ["succeeded", "needs_response", "lost"].includes(status!));
  const isUndone = order.refunds.some(({ id }) => id === "card-failed");
  if (isUndone) assert.deepEqual([order.refunded, order.fulfilment], [order.total, "cancelled"]);
  const isSold = order.state === "paid" && !isUndone;
  assert.deepEqual(charged, isSold ? [[order.reference, cents(order.external_amount), "eur"]] : []);
  const failed = failedIdsOf(refunds.filter(isOfOrder));
  const leftToStaff = order.refunds.filter(({ id, wallet_amount }) => failed.includes(id) && wallet_amount !== "0");
  const due = order.refunds.filter((refund) => isSold && cardPartOf(refund) > 0 && !leftToStaff.includes(refund));
  assert.deepEqual(
    paidBack.map(({ id, metadata, amount }) => [metadata?.kassa_refund ?? id, amount]).sort(),
    due.map((refund) => [refund.reference ?? refund.id, cardPartOf(refund)]).sort(),
  );
  return isSold;
}

async function compareBooks() {
  const payments = await stripe.paymentIntents.list({ limit: 100 }).autoPagingToArray({ limit: 10_000 });
  const refunds = await stripe.refunds.list({ limit: 100 }).autoPagingToArray({ limit: 10_000 });
  const disputes = await stripe.disputes.list({ limit: 100 }).autoPagingToArray({ limit: 10_000 });
  let unitsTaken = 0;
  for (const { name, charges, customer } of visits) {
    try {
      const { data: orders } = await listOrders(customer.id);
      assert.equal(orders.filter((order) => checkOrder(order, payments, refunds, disputes)).length, charges);
      const standing = orders.filter(({ state }) => state === "held" || state === "paid");
      const spent = sum(standing.map((order) => cents(order.wallet_amount) - sum(order.refunds.map((refund) => cents(refund.wallet_amount)))));
      assert.equal(cents(await getBalance(customer.id)), cents(customer.gift) - spent);
      unitsTaken += sum(standing.flatMap(({ lines }) => lines.map(({ quantity, refunded }) => quantity - refunded)));
    } catch (cause) {
      throw new Error(`The books are wrong for a customer who ${name}`, { cause });
    }
  }
  assert.equal(sum((await findItems(ITEMS.map(({ sku }) => sku))).map(({ available }) => STOCK - available)), unitsTaken);
  const charged = payments.filter(({ status }) => status === "succeeded").length;
  assert.equal(charged, sum(visits.map(({ charges }) => charges)));
  return `${payments.length} attempts to pay, ${charged} cards charged, ${refunds.length} refunds to cards, ${disputes.length} disputes`;
}

/** A comparison keeps the stand-in busy for seconds, so the reconciler goes first. The test waits for as long as the backlog changes. */
async function booksAgree() {
  for (let left = await eventually(async () => backlog()); left > 0; left = backlog()) {
    await eventually(async () => assert.notEqual(backlog(), left, `the reconciler is stuck with ${left} payments`));
  }
  await eventually(async () => {
    assert.equal(backlog(), 0, "the reconciler has payments left");
    await compareBooks();
  }, 2000);
}

/** The books must agree both while the incidents last and after they have ended. */
async function goThroughIncidents() {
  const endings: (() => Promise<unknown>)[] = [];
  await whileKillingPods(sales, async ({ customer, incident }) => {
    const { reference, total, refunded, external_amount, refunds } = await paidOrderOf(customer);
    const left = Math.min(cents(total) - cents(refunded), cents(external_amount) - sum(refunds.map(cardPartOf)));
    endings.push(await (left > 0 ? incident : refundsFail)(reference!, left));
  });
  await booksAgree();
  await whileKillingPods(endings, (end) => end());
  await booksAgree();
}

test(`${PAYMENTS} card payments, their refunds and their disputes end the same in kassa and at Stripe`, async (t) => {
  for (const { sku, price } of ITEMS) await addItem(sku, price, STOCK);
  await whileKillingPods(visits, async ({ customer, act }) => act(customer, await customer.order(3)));
  // A refund makes the shop look at its payment again, which would hide a payment that the shop has forgotten.
  await booksAgree();
  await whileKillingPods(sales, async ({ customer, afterSale }) => afterSale(customer, await paidOrderOf(customer)));
  await booksAgree();
  const released = await startReleasedShop(RELEASED_SHOP);
  await goThroughIncidents();
  await calmDown();
  const orders = await Promise.all(sales.map(({ customer }) => paidOrderOf(customer)));
  const refunds = orders.flatMap((order) => order.refunds);
  const failed = failedIdsOf(await stripe.refunds.list({ limit: 100 }).autoPagingToArray({ limit: 10_000 }));
  // A refund that is left to staff changes nothing in the books, so its alert may be yet to come.
  await eventually(async () => assert.deepEqual(failed.filter((id) => !shopLog().includes(`refund ${id} has not reached`)), []));
  const alerts = (await stopShop()).match(/ALERT.*/g)?.map((alert) => alert.match(/refund (\S+) has not reached the card/)?.[1] ?? alert);
  assert.deepEqual(new Set(alerts), new Set(failed));

  // An ordinary refund beside the settled ones shows that the released shop is at work.
  const { ref } = orders.find((order) => order.refunds.some(({ reference, voided }) => reference?.startsWith("re_") && !voided))!;
  await kassa.refundOrderByRef(ref, "ordinary", { amount: "0.01", reason: "test" });
  for (const { reference } of orders) await released.settle(reference!);
  await released.kill();
  assert.deepEqual([...released.paid], ["ordinary"]);

  const settled = refunds.filter(({ reference }) => reference);
  t.diagnostic(`${settled.length} settled refunds, ${settled.filter(({ voided }) => voided).length} of them voided; ${failed.length} failed refunds`);
  t.diagnostic(await compareBooks());
  for (const [fault, times] of Object.entries(counts).sort()) t.diagnostic(`${fault}: ${times}`);
  for (const fault of ["webhooks lost", "webhooks late", "webhooks doubled", "kills of pods", "kills of the shop"]) {
    assert.ok(Object.keys(counts).some((name) => name.startsWith(fault)), `no ${fault}`);
  }
});
