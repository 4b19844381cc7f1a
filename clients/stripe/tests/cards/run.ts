// Many card payments among faults. Whenever the workers are idle, kassa and Stripe must agree about every order, or both workers must
// list it. Staff then empty the list, after which each customer must have paid exactly once, with the right tax.
// tests/cards.sh in the project's root starts a cluster, and runs this file with the arguments in plan.ts.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import type { Order } from "kassa-client/exact";
import type { Matter } from "../../src/index.js";
import { addItem, balanceOf, topUp } from "../sales.js";
import { eventually, kassa, stripe } from "../setup.js";
import { type AtStripe, checkCharges, checkEnd, checkList, ofOrder } from "./books.js";
import { AFTER_SALE, BEHAVIOURS, Customer, cents, sum } from "./customers.js";
import { backlog, calmDown, counts, killPod, replaceWorkers, workers } from "./faults.js";
import { INCIDENTS, REFUSED, refundsFail } from "./incidents.js";
import { DATA, OLD_WORKER, PAYMENTS, POD_PORT } from "./plan.js";
import { takeNextStep } from "./staff.js";
import { raiseLevel, replacePods } from "./upgrade.js";

const AT_ONCE = 8;
const VISITS_PER_POD_KILL = 40;
const STOCK = 4 * PAYMENTS;
const ITEMS = ["4.10", "8.20", "19.99"].map((price) => ({ sku: `Mug ${randomUUID()}`, price }));
/** No order needs as many steps, unless they go round in circles. */
const STEPS_MAX = 12;

const OTHER_CLUSTER = "staging";

// The numbers of capture methods, gifts, behaviours, events after a sale, incidents, timings and neighbours share no factor, so they mix.
const visits = Array.from({ length: PAYMENTS }, (_, n) => {
  const capture = n % 3 === 0 ? "automatic" : "manual";
  const { sku, price } = ITEMS[Math.floor(n / 3) % ITEMS.length]!;
  return {
    ...BEHAVIOURS[capture][n % BEHAVIOURS[capture].length]!,
    customer: new Customer(sku, cents(price), n % 2 ? "0" : "5", capture),
    afterSale: AFTER_SALE[n % AFTER_SALE.length]!,
    incident: INCIDENTS[n % INCIDENTS.length]!,
    /** When the incident begins and ends in an upgrade, and whether staff come before its end. */
    timing: n % 7,
    /** A customer of another cluster pays the same amount first. */
    hasNeighbour: n % 17 < 2,
  };
});
/** The other cluster's payments, each with the status that it must keep. */
const foreign = new Map<string, string>();
const sales = visits.filter(({ charges }) => charges);
type Sale = (typeof sales)[number];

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

async function readStripe(): Promise<AtStripe> {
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

/** By the id of their customer, without repeats. */
type Lists = Map<string | null | undefined, Matter[]>;

/** Returns both workers' matters. `isEnd` adds the checks for an empty list. */
async function compareBooks(isEnd: boolean): Promise<Lists> {
  const lists = await Promise.all(workers.map(({ running }) => running.matters()));
  // A worker lists a void of 0.12.0 only if it happens to look at that payment again.
  const [first, second] = lists.map((list) =>
    list
      .filter(({ kind }) => kind !== "debt_unknown")
      .map(({ id }) => id)
      .sort(),
  );
  assert.deepEqual(first, second, "the workers' lists");
  if (isEnd) assert.deepEqual(lists.flat(), []);
  const atStripe = await readStripe();
  let unitsTaken = 0;
  for (const { name, charges, hasStray, customer, incident } of visits) {
    const orders = await kassa.listOrders(customer.id).toArray();
    try {
      const results = orders.map((order) => checkCharges(order, ofOrder(order, atStripe)));
      assert.equal(results.filter(({ isSold }) => isSold).length, charges);
      assert.equal(sum(results.map(({ strays }) => strays)), hasStray && customer.capture === "automatic" ? 1 : 0);
      const standing = orders.filter(({ state }) => state === "held" || state === "paid");
      const spent = sum(
        standing.map((order) => cents(order.wallet_amount) - sum(order.refunds.map((it) => cents(it.wallet_amount)))),
      );
      assert.equal(cents(await balanceOf(customer.id)), cents(customer.gift) - spent);
      for (const order of orders) {
        for (const list of lists)
          checkList(
            order,
            ofOrder(order, atStripe),
            list.filter((it) => it.order?.ref === order.ref),
          );
        if (isEnd && order.state === "paid") checkEnd(order, ofOrder(order, atStripe), customer, spent);
      }
      unitsTaken += sum(standing.map(({ lines: [mugs] }) => mugs!.quantity - mugs!.refunded));
    } catch (cause) {
      const facts = JSON.stringify({ customer, incident: INCIDENTS.indexOf(incident), orders });
      throw new Error(`The books are wrong for a customer who ${name}: ${facts}`, { cause });
    }
  }
  const items = await kassa.listItems({ id: ITEMS.map(({ sku }) => sku) }).toArray();
  assert.equal(sum(items.map(({ available }) => STOCK - available)), unitsTaken);
  assert.ok(!atStripe.refunds.some(({ payment_intent }) => foreign.has(payment_intent as string)));
  const matters = new Map(lists.flat().map((matter) => [matter.id, matter]));
  assert.ok(matters.values().every(({ order }) => visits.some(({ customer }) => customer.id === order?.customer)));
  return Map.groupBy(matters.values(), ({ order }) => order?.customer);
}

/** A comparison keeps the stand-in busy for seconds, so the workers go first. The test waits for as long as their backlog changes. */
async function booksAgree(isEnd = false): Promise<Lists> {
  for (let left = await eventually(backlog); left !== "0,0"; left = await eventually(backlog)) {
    await eventually(
      async () => assert.notEqual(await backlog(), left, `the workers are stuck with ${left} payments`),
      500,
    );
  }
  return eventually(async () => {
    assert.equal(await backlog(), "0,0", "the workers have payments left");
    return compareBooks(isEnd);
  }, 2000);
}

/** Staff take a step for each of these visits' customers, and look at the list again, until no step is left. */
async function staffWork(some: Sale[]): Promise<void> {
  for (let steps = 0, hasActed = true; hasActed; steps++) {
    const lists = await booksAgree();
    const listed = some.filter(({ customer }) => lists.has(customer.id));
    assert.ok(
      steps < STEPS_MAX,
      `staff cannot end these matters: ${JSON.stringify(listed.map((it) => lists.get(it.customer.id)))}`,
    );
    hasActed = false;
    await whileKillingPods(listed, async ({ customer }) => {
      if (await takeNextStep(lists.get(customer.id)!, customer)) hasActed = true;
    });
  }
}

const endings = new Map<Sale, () => Promise<unknown>>();
const timed = (...timings: number[]) => sales.filter(({ timing }) => timings.includes(timing));

async function beginIncidents(some: Sale[]): Promise<void> {
  await whileKillingPods(some, async (sale) => {
    const { customer, incident } = sale;
    const order = await customer.paidOrder();
    const onCard = cents(order.external_amount) - sum(order.refunds.map((it) => cents(it.external_amount)));
    const amount = Math.min(onCard, cents(order.lines[0]!.total) - customer.creditFor(order));
    endings.set(
      sale,
      await (amount > 0 ? incident : refundsFail)({ payment: order.reference!, amount, order, customer }),
    );
  });
}

async function endIncidents(some: Sale[]): Promise<void> {
  await whileKillingPods(
    some.filter((sale) => endings.has(sale)),
    (sale) => endings.get(sale)!(),
  );
  for (const sale of some) endings.delete(sale);
}

/** Incidents begin and end before, during and after the upgrade. Returns what was open when the level rose. */
async function upgradeAmongIncidents(): Promise<string> {
  await beginIncidents(timed(0, 1, 2, 3, 4));
  await booksAgree();
  await endIncidents(timed(0));
  await booksAgree();
  await replaceWorkers();
  await endIncidents(timed(1));
  await replacePods(1);
  await beginIncidents(timed(5));
  await replacePods(3);
  const matters = [...(await booksAgree()).values()].flat();
  const disputes = (await readStripe()).disputes.filter(({ status }) => status === "needs_response").length;
  const blocked = matters.filter(({ about }) => about === REFUSED).length;
  assert.ok(disputes > 0 && blocked > 0, "the upgrade meets no open dispute, or no blocked refund");
  await raiseLevel();
  // Nothing but the level tells the workers to look again.
  await booksAgree();
  await beginIncidents(timed(6));
  const kinds = Object.entries(Object.groupBy(matters, ({ kind }) => kind)).map(
    ([kind, all]) => `${all.length} ${kind}`,
  );
  return `the level rose with ${disputes} open disputes, ${blocked} refused refunds, and these matters: ${kinds.sort().join(", ")}`;
}

test(`after ${PAYMENTS} card payments and the work of staff, kassa, Stripe and the tax agree`, async (t) => {
  for (const { sku, price } of ITEMS) await addItem(sku, price, STOCK);
  await whileKillingPods(visits, async ({ customer, act, hasNeighbour }) => {
    if (customer.gift !== "0") await topUp(customer.id, customer.gift);
    const order = await customer.order(3);
    if (hasNeighbour) await payInOtherCluster(order, customer);
    await act(order, customer);
  });
  // A refund makes a worker look at its payment again, which would hide a payment that the worker has forgotten.
  await booksAgree();
  await whileKillingPods(sales, async ({ customer, afterSale }) => afterSale(await customer.paidOrder(), customer));
  const kinds = [...(await booksAgree()).values()].flat().map(({ kind }) => kind);
  assert.deepEqual([...new Set(kinds)], ["charge_mismatch"]);

  if (OLD_WORKER) t.diagnostic(await upgradeAmongIncidents());
  else await beginIncidents(sales);
  await staffWork(timed(2, 3, 5, 6));
  await endIncidents(sales);
  await staffWork(visits);
  await calmDown();
  await booksAgree(true);

  const { payments, refunds, disputes } = await readStripe();
  const automatic = payments.filter(({ capture_method }) => capture_method !== "manual").length;
  t.diagnostic(
    `${payments.length} attempts to pay, ${automatic} of them without manual capture, ${foreign.size} more in another cluster, ${sales.length} orders paid, ${refunds.length} refunds to cards, ${disputes.length} disputes`,
  );
  for (const [what, times] of Object.entries(counts).sort()) t.diagnostic(`${what}: ${times}`);
  const faults = ["webhooks lost", "webhooks late", "webhooks doubled", "kills of pods", "kills after"];
  for (const what of [...faults, "staff, at shop_owes", "staff, at customer_owes"]) {
    assert.ok(
      Object.keys(counts).some((name) => name.startsWith(what)),
      `no ${what}`,
    );
  }
});
