// Many card payments among faults. In the end kassa and Stripe must agree about every order, or both workers must list it.
// tests/cards.sh in the project's root starts a cluster, and runs this file with the arguments in plan.ts.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import type { Order } from "kassa-client/exact";
import type Stripe from "stripe";
import { addItem, balanceOf, topUp } from "../sales.js";
import { eventually, kassa, stripe } from "../setup.js";
import { AFTER_SALE, BEHAVIOURS, Customer } from "./customers.js";
import { backlog, calmDown, counts, killPod, workers } from "./faults.js";
import { INCIDENTS, REFUSALS, REFUSED, refundsFail } from "./incidents.js";
import { DATA, PAYMENTS, POD_PORT } from "./plan.js";

const AT_ONCE = 8;
const VISITS_PER_POD_KILL = 40;
const STOCK = 4 * PAYMENTS;
const ITEMS = ["4.10", "8.20", "19.99"].map((price) => ({ sku: `Mug ${randomUUID()}`, price }));
const ALL_INCIDENTS = [...INCIDENTS, ...REFUSALS];

const OTHER_CLUSTER = "staging";

// The numbers of capture methods, gifts, behaviours, events after a sale, incidents and neighbours share no factor, so they mix.
const visits = Array.from({ length: PAYMENTS }, (_, n) => {
  const capture = n % 3 === 0 ? "automatic" : "manual";
  return {
    ...BEHAVIOURS[capture][n % BEHAVIOURS[capture].length]!,
    customer: new Customer(ITEMS[Math.floor(n / 3) % ITEMS.length]!.sku, n % 2 ? "0" : "5", capture),
    afterSale: AFTER_SALE[n % AFTER_SALE.length]!,
    incident: ALL_INCIDENTS[n % ALL_INCIDENTS.length]!,
    /** A customer of another cluster pays the same amount first. */
    hasNeighbour: n % 17 < 2,
  };
});
/** The other cluster's payments, each with the status that it must keep. */
const foreign = new Map<string, string>();
const sales = visits.filter(({ charges }) => charges);
const ordersOf = ({ id }: Customer) => kassa.listOrders(id).toArray();
const paidOrderOf = async (customer: Customer) => (await ordersOf(customer)).find(({ state }) => state === "paid")!;

/** Not the package's own conversion, so that a mistake there shows. */
const cents = (amount: string) => Math.round(Number(amount) * 100);
const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0);
const cardPartOf = (record: Order["refunds"][number]) => cents(record.external_amount) + cents(record.settled_amount);
const nameOf = ({ id, metadata }: Stripe.Refund | Stripe.Dispute) => metadata?.kassa_refund ?? id;

async function whileKillingPods<T>(all: T[], act: (visit: T) => Promise<unknown>) {
  const queue = all.entries();
  let killing = Promise.resolve();
  async function actOnRest() {
    for (const [n, visit] of queue) {
      if (n % VISITS_PER_POD_KILL === AT_ONCE) {
        killing = killing.then(() => killPod(DATA, POD_PORT));
        await killing;
      }
      await act(visit);
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, actOnRest));
}

async function payInOtherCluster(order: Order, customer: Customer) {
  const metadata = { kassa_order: order.ref, kassa_cluster: OTHER_CLUSTER };
  const payment = await customer.confirm(order, { metadata });
  foreign.set(payment, customer.capture === "manual" ? "requires_capture" : "succeeded");
}

async function readStripe() {
  const all = { limit: 10_000 };
  const payments = await stripe.paymentIntents.list({ limit: 100 }).autoPagingToArray(all);
  const others = payments.filter(({ id }) => foreign.has(id));
  assert.deepEqual(new Map(others.map(({ id, status }) => [id, status])), foreign);
  return {
    payments: payments.filter(({ id }) => !foreign.has(id)),
    refunds: await stripe.refunds.list({ limit: 100 }).autoPagingToArray(all),
    disputes: await stripe.disputes.list({ limit: 100 }).autoPagingToArray(all),
  };
}

/** Returns whether a card has paid the order, how many other charges name the order, and the matters that the order must have. */
function checkOrder(order: Order, { payments, refunds, disputes }: Awaited<ReturnType<typeof readStripe>>) {
  const attempts = payments.filter(({ metadata }) => metadata.kassa_order === order.ref);
  assert.ok(
    attempts.every(({ status }) => status !== "requires_capture"),
    "an authorization is left open",
  );
  const succeeded = attempts.filter(({ status }) => status === "succeeded");
  const strays = succeeded.filter(({ id }) => id !== order.reference);
  const charged = succeeded
    .filter((it) => !strays.includes(it))
    .map(({ id, amount, currency }) => [id, amount, currency]);
  const isUndone = order.refunds.some(({ id }) => id === "card-failed");
  if (isUndone) assert.deepEqual([order.refunded, order.fulfilment], [order.total, "cancelled"]);
  const isSold = order.state === "paid" && !isUndone;
  assert.deepEqual(charged, isSold ? [[order.reference, cents(order.external_amount), "eur"]] : []);

  const ofOrder = [...refunds, ...disputes].filter(({ payment_intent }) =>
    attempts.some(({ id }) => id === payment_intent),
  );
  const names = ofOrder.map(nameOf);
  assert.deepEqual(names, [...new Set(names)], "a refund was sent twice");
  const failed = ofOrder.filter(({ status }) => status === "failed").map(nameOf);
  const unpaid = order.refunds.filter(
    ({ id, wallet_amount }) => id === REFUSED || (failed.includes(id) && wallet_amount !== "0"),
  );
  const paidBack = ofOrder.filter(({ status }) => ["succeeded", "needs_response", "lost"].includes(status!));
  const due = order.refunds.filter((record) => isSold && cardPartOf(record) > 0 && !unpaid.includes(record));
  assert.deepEqual(
    paidBack.map((it) => [nameOf(it), it.amount]).sort(),
    due.map((record) => [record.reference ?? record.id, cardPartOf(record)]).sort(),
  );
  const matters = [
    ...strays.map(() => "charge_mismatch null"),
    ...unpaid.map(({ id }) => `refund_unpaid ${id}`),
    ...failed.filter((name) => !unpaid.some(({ id }) => id === name)).map((name) => `refund_owed ${name}`),
    ...(order.fulfilment === "open" && due.some(({ reference }) => reference) ? ["parcel_open null"] : []),
  ];
  return { isSold, strays: strays.length, matters: matters.map((matter) => `${order.ref} ${matter}`) };
}

async function compareBooks() {
  const atStripe = await readStripe();
  const matters: string[] = [];
  let unitsTaken = 0;
  for (const { name, charges, hasStray, customer } of visits) {
    try {
      const orders = await ordersOf(customer);
      const results = orders.map((order) => checkOrder(order, atStripe));
      assert.equal(results.filter(({ isSold }) => isSold).length, charges);
      assert.equal(sum(results.map(({ strays }) => strays)), hasStray && customer.capture === "automatic" ? 1 : 0);
      matters.push(...results.flatMap((result) => result.matters));
      const standing = orders.filter(({ state }) => state === "held" || state === "paid");
      const spent = sum(
        standing.map((order) => cents(order.wallet_amount) - sum(order.refunds.map((it) => cents(it.wallet_amount)))),
      );
      assert.equal(cents(await balanceOf(customer.id)), cents(customer.gift) - spent);
      unitsTaken += sum(standing.flatMap(({ lines }) => lines.map(({ quantity, refunded }) => quantity - refunded)));
    } catch (cause) {
      throw new Error(`The books are wrong for a customer who ${name}, with ${customer.capture} capture`, { cause });
    }
  }
  const items = await kassa.listItems({ id: ITEMS.map(({ sku }) => sku) }).toArray();
  assert.equal(sum(items.map(({ available }) => STOCK - available)), unitsTaken);
  for (const { running } of workers) {
    const listed = (await running.matters()).map(({ order, kind, about }) => `${order?.ref} ${kind} ${about}`);
    assert.deepEqual(listed.sort(), matters.sort());
  }
  const { payments, refunds, disputes } = atStripe;
  const strays = matters.filter((matter) => matter.includes(" charge_mismatch ")).length;
  assert.equal(payments.filter(({ status }) => status === "succeeded").length, sales.length + strays);
  assert.ok(!refunds.some(({ payment_intent }) => foreign.has(payment_intent as string)));
  const automatic = payments.filter(({ capture_method }) => capture_method !== "manual").length;
  const refused = matters.filter((matter) => matter.endsWith(REFUSED)).length;
  assert.equal(refused > 0, disputes.length > 0);
  return `${payments.length} attempts to pay, ${automatic} of them without manual capture, ${foreign.size} more in another cluster, ${sales.length} orders paid, ${strays} stray charges, ${refunds.length} refunds to cards, ${disputes.length} disputes, ${matters.length} matters, ${refused} of them refused refunds`;
}

/** A comparison keeps the stand-in busy for seconds, so the workers go first. The test waits for as long as their backlog changes. */
async function booksAgree(): Promise<string> {
  for (let left = await eventually(backlog); left !== "0,0"; left = await eventually(backlog)) {
    await eventually(
      async () => assert.notEqual(await backlog(), left, `the workers are stuck with ${left} payments`),
      500,
    );
  }
  return eventually(async () => {
    assert.equal(await backlog(), "0,0", "the workers have payments left");
    return compareBooks();
  }, 2000);
}

/** The books must agree both while the incidents last and after they have ended. */
async function goThroughIncidents() {
  const endings: (() => Promise<unknown>)[] = [];
  await whileKillingPods(sales, async ({ customer, incident }) => {
    const order = await paidOrderOf(customer);
    const { reference, total, refunded, external_amount, refunds } = order;
    const left = Math.min(cents(total) - cents(refunded), cents(external_amount) - sum(refunds.map(cardPartOf)));
    endings.push(await (left > 0 ? incident : refundsFail)(reference!, left, order));
  });
  await booksAgree();
  await whileKillingPods(endings, (end) => end());
  await booksAgree();
}

test(`${PAYMENTS} card payments end the same in kassa and at Stripe, or on the list`, async (t) => {
  for (const { sku, price } of ITEMS) await addItem(sku, price, STOCK);
  await whileKillingPods(visits, async ({ customer, act, hasNeighbour }) => {
    if (customer.gift !== "0") await topUp(customer.id, customer.gift);
    const order = await customer.order(3);
    if (hasNeighbour) await payInOtherCluster(order, customer);
    await act(order, customer);
  });
  // A refund makes a worker look at its payment again, which would hide a payment that the worker has forgotten.
  await booksAgree();
  await whileKillingPods(sales, async ({ customer, afterSale }) => afterSale(await paidOrderOf(customer)));
  await booksAgree();
  await goThroughIncidents();
  await calmDown();

  t.diagnostic(await booksAgree());
  for (const [fault, times] of Object.entries(counts).sort()) t.diagnostic(`${fault}: ${times}`);
  for (const fault of ["webhooks lost", "webhooks late", "webhooks doubled", "kills of pods", "kills after"]) {
    assert.ok(
      Object.keys(counts).some((name) => name.startsWith(fault)),
      `no ${fault}`,
    );
  }
});
