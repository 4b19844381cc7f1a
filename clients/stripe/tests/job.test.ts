// The background job, step by step, and its list.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Kassa } from "kassa-client/exact";
import { Reconciler } from "../src/job/reconciler.js";
import { settingsFromEnv } from "../src/settings.js";
import { advanceDispute, chargeBack, failRefund } from "./bank.js";
import {
  authorize,
  cardRefunds,
  hold,
  markAsFailed,
  recordPayment,
  refund,
  refundInDashboard,
  refundsAtStripe,
  ship,
  statusOf,
} from "./sales.js";
import { KASSA_URL, kassa, startProxy, stripe, variablesWith } from "./setup.js";

const MINUTE_MS = 60_000;
/** Earlier tests have left orders and payments, which each job must leave alone. */
function startJob(t: TestContext, metadata = { channel: randomUUID() }, variables = variablesWith(), client = kassa) {
  const settings = { ...settingsFromEnv(variables), stripePollSeconds: undefined };
  const job = new Reconciler(
    { kassa: client, stripe, orders: metadata, cluster: settings.cluster, log() {} },
    settings,
  );
  /** Lets time pass, reads all pages, and gives the kind and amount of each matter. */
  async function catchUp(minutes = 0) {
    const now = Date.now() + minutes * MINUTE_MS;
    if (minutes) t.mock.method(Date, "now", () => now);
    while (await job.step());
    return job.agenda.matters().map(({ kind, amount }) => `${kind} ${amount}`);
  }
  return { job, metadata, variables, catchUp };
}

test("without any webhook, a payment is captured, its refund is paid, and the refund's failure is listed", async (t) => {
  const { metadata, catchUp } = startJob(t);
  const { order, payment } = await hold({ metadata });
  await catchUp();
  assert.equal(await statusOf(payment), "succeeded");
  await refund(order, "first", { amount: "3" });
  assert.deepEqual([await catchUp(), await cardRefunds(payment)], [[], [300]]);
  await failRefund((await refundsAtStripe(payment))[0]!);
  assert.deepEqual([await catchUp(), await catchUp(10)], [[], ["shop_owes 3"]]);
  await recordPayment(order, "-3", "other");
  assert.deepEqual(await catchUp(), []);
});

test("a shipment closes a matter, and its void reopens that", async (t) => {
  const { metadata, catchUp } = startJob(t);
  const { order, payment } = await hold({ metadata });
  await catchUp();
  await chargeBack(payment, 100);
  assert.deepEqual([await catchUp(10), await catchUp()], [["parcel_open 1"], ["parcel_open 1"]]);
  await ship(order);
  assert.deepEqual(await catchUp(), []);
  await kassa.voidShipmentByRef(order.ref, "parcel", { reason: "test" });
  assert.deepEqual(await catchUp(), ["parcel_open 1"]);
});

test("a dismissed refund stays unpaid, and is listed again when its dispute is won", async (t) => {
  const { job, metadata, catchUp } = startJob(t);
  const { order, payment } = await hold({ metadata });
  await catchUp().then(() => ship(order));
  const dispute = await chargeBack(payment, 200);
  await refund(order, "first", { amount: "3" });
  assert.deepEqual(await catchUp(), ["shop_owes 1"]);
  assert.ok(job.agenda.dismiss(job.agenda.matters()[0]!.id));
  assert.deepEqual(await catchUp(10), []);
  await advanceDispute(dispute, "won", 200);
  assert.deepEqual([await catchUp(10), await cardRefunds(payment)], [["shop_owes 3"], []]);
});

test("a paid order whose reference is not its payment is listed, unless it is another program's", async (t) => {
  const { metadata, catchUp } = startJob(t);
  const orders = await Promise.all(
    [metadata, metadata, metadata, {}].map(async (it) => (await hold({ metadata: it })).order),
  );
  const references = ["invoice 7", "pi_unknown", await authorize(orders[2]!, { metadata: {} }), "invoice 8"];
  await Promise.all(orders.map(({ ref }, n) => kassa.captureOrderByRef(ref, { reference: references[n] })));
  assert.deepEqual(await catchUp(), Array(3).fill("payment_unknown 8"));
});

test("a refund that staff pay by hand as told is not sent once its payment is found", async (t) => {
  const { job, metadata, catchUp } = startJob(t);
  const { order } = await hold({ metadata });
  const payment = await authorize(order, { capture_method: "automatic", metadata: {} });
  await kassa.captureOrderByRef(order.ref, { reference: payment });
  await refund(order, "first", { amount: "3" });
  await catchUp();
  assert.match(job.agenda.matters()[0]!.next_step, /Before you pay a refund by hand, press "Refund failed" on it/);
  await stripe.paymentIntents.update(payment, { metadata: { kassa_order: order.ref } });
  await markAsFailed(order, "first");
  assert.deepEqual(await catchUp(), ["shop_owes 3"]);
  await recordPayment(order, "-3", "other");
  assert.deepEqual([await catchUp(), await cardRefunds(payment)], [[], []]);
});

test("a refund that gets no answer is listed as stuck, and is paid once Stripe answers", async (t) => {
  const { job, metadata, catchUp } = startJob(t);
  const { order, payment } = await hold({ metadata });
  await catchUp();
  await refund(order, "first", { amount: "3" });
  const { mock } = t.mock.method(stripe.refunds, "create", () => Promise.reject(new Error("500")));
  for (let tries = 1; tries < 7; tries++) assert.deepEqual(await catchUp(1), []);
  assert.deepEqual(await catchUp(1), ["stuck 8"]);
  job.agenda.dismiss(job.agenda.matters()[0]!.id);
  await refund(order, "second", { amount: "1" });
  assert.deepEqual(await catchUp(), ["stuck 8"]);
  mock.restore();
  assert.deepEqual([await catchUp(3), await cardRefunds(payment)], [[], [300, 100]]);
});

test("the state file of the example shop is continued, and what its alerts said is listed", async (t) => {
  const first = startJob(t);
  const [failed, waiting] = await Promise.all([hold({ metadata: first.metadata }), hold({ metadata: first.metadata })]);
  await first.catchUp();
  await failRefund(await refundInDashboard(failed.payment, 100));
  const { cursor: feedCursor } = await kassa.listEvents({ from: "now" }).page();
  await refund(waiting.order, "first", { amount: "3" });
  const variables = variablesWith();
  mkdirSync(variables.STATE_DIR);
  const old = {
    feedCursor,
    recentStripeEvents: [],
    unsettled: [waiting.payment],
    retries: {},
    stripeListedAtMs: Date.now(),
  };
  writeFileSync(`${variables.STATE_DIR}/reconciler.json`, JSON.stringify(old));
  // Stripe no longer lists the events.
  t.mock.method(stripe.events, "list", async () => ({ data: [] }));
  const reads = t.mock.method(kassa, "listEvents").mock;
  assert.deepEqual(await startJob(t, first.metadata, variables).catchUp(), ["debt_unknown null"]);
  assert.deepEqual([reads.calls[0]!.arguments[0]!.cursor, await cardRefunds(waiting.payment)], [feedCursor, [300]]);
});

test("after an outage longer than Stripe keeps events, all orders are checked", async (t) => {
  const { metadata, catchUp } = startJob(t);
  const { payment } = await hold({ metadata });
  await catchUp().then(() => catchUp());
  await chargeBack(payment, 800);
  t.mock.method(stripe.events, "list", async () => ({ data: [] }));
  assert.deepEqual(await catchUp(31 * 24 * 60), ["parcel_open 8"]);
});

test("a month without sales, with one stuck payment, stays within Stripe's allowance for reads", async (t) => {
  const { job } = startJob(t);
  let [now, lists, tries] = [Date.now(), 0, 0];
  t.mock.method(Date, "now", () => now);
  t.mock.method(job, "save", () => {});
  t.mock.method(kassa, "listEvents", () => ({ page: () => ({ data: [] }) }));
  t.mock.method(kassa, "findOrders", () => ({ page: () => ({ data: [] }) }));
  t.mock.method(stripe.events, "list", async () => ++lists && { data: [] });
  t.mock.method(stripe.paymentIntents, "retrieve", () => Promise.reject(new Error(`try ${++tries}`)));
  job.agenda.add("pi_stuck");
  for (const end = now + 31 * 24 * 60 * MINUTE_MS; now < end; now += 5 * MINUTE_MS) await job.step();
  assert.ok(lists > 31 * 24 && lists < 10_000 / 2, `${lists} lists`);
  assert.ok(tries > 31 && tries < 500 / 3, `${tries} tries`);
});

test("what a job has missed under another account's key is read again under the right one", async (t) => {
  const { metadata, variables, catchUp } = startJob(t);
  const { order, payment } = await hold({ metadata });
  await catchUp().then(() => ship(order));
  await catchUp(10);
  await chargeBack(payment, 200);
  const later = { id: "evt_foreign", created: Math.floor(Date.now() / 1000) + 3600, type: "x", data: { object: {} } };
  const { mock } = t.mock.method(stripe.events, "list", async () => ({ data: [later] }));
  await startJob(t, metadata, { ...variables, STRIPE_SECRET_KEY: "sk_test_other" }).catchUp(10);
  mock.restore();
  await startJob(t, metadata, variables).catchUp(10);
  assert.equal((await kassa.getOrderByRef(order.ref)).payments.length, 1);
});

test("all orders are checked if a later page of the feed has skipped trimmed events", async (t) => {
  const { metadata, catchUp } = startJob(t);
  const { order, payment } = await hold({ metadata });
  await catchUp();
  await refund(order, "first", { amount: "3" });
  const pages = [{ data: [], cursor: "later", has_more: false, truncated: true }];
  const page = async () => pages.pop() ?? { data: [], cursor: "later", has_more: false, truncated: false };
  t.mock.method(kassa, "listEvents", () => ({ page }));
  assert.deepEqual([await catchUp(), await cardRefunds(payment)], [[], [300]]);
});

for (const [code, status] of [
  ["upgrade_needed", 409],
  ["no_such_path", 404],
] as const) {
  test(`while kassa answers ${code}, the job pays, blocks and lists, and it records once the level has risen`, async (t) => {
    let isUpgraded = false;
    const url = await startProxy(async ({ path, forward }) => {
      if (isUpgraded || !/\/payments\/|\/fail$|outstanding=/.test(path)) return forward(KASSA_URL);
      return Response.json({ type: `urn:kassa:problem:${code}`, code, status, detail: "" }, { status });
    });
    const { job, metadata, catchUp } = startJob(t, undefined, undefined, new Kassa({ url }));
    const { order, payment } = await hold({ metadata });
    await catchUp().then(() => ship(order));
    await refund(order, "paid", { amount: "1" }).then(() => catchUp());
    await refundInDashboard(payment, 200);
    await refund(order, "blocked", { amount: "3" });
    assert.deepEqual(await catchUp(10), ["refund_unpaid 3", "withdrawal_unrecorded 2"]);
    for (const { next_step } of job.agenda.matters())
      assert.match(next_step, /^Repay nothing by hand.*`kassa upgrade`/);
    const reads = t.mock.method(stripe.paymentIntents, "retrieve").mock;
    await catchUp();
    assert.equal(reads.callCount(), 0, "waiting for the level uses up reads at Stripe");
    isUpgraded = true;
    assert.deepEqual([await catchUp(), await cardRefunds(payment)], [["shop_owes 1"], [100, 200]]);
  });
}

test("a saved matter of a kind that is no longer listed stays until it is dismissed", async (t) => {
  const first = startJob(t);
  const { order, payment } = await hold({ metadata: first.metadata });
  await first.catchUp().then(() => ship(order));
  const variables = variablesWith();
  const saved = (id: string, kind: string, more = {}) => ({
    id,
    kind,
    amount: "3",
    payment,
    next_step: "Refund 3 EUR.",
    since: id,
    ...more,
  });
  const matters = [
    saved("a", "refund_owed"),
    saved("b", "tax_unknown"),
    saved("c", "units_owed", { dismissed: true }),
    saved("d", "refund_unpaid"),
  ];
  mkdirSync(variables.STATE_DIR);
  writeFileSync(
    `${variables.STATE_DIR}/reconciler.json`,
    JSON.stringify({ unsettled: [], matters: { [payment]: matters } }),
  );
  const { job, catchUp } = startJob(t, first.metadata, variables);
  assert.deepEqual(await catchUp(), ["refund_owed 3", "tax_unknown 3"]);
  await refund(order, "again", { amount: "3" });
  assert.deepEqual(await catchUp(), ["refund_owed 3", "tax_unknown 3"]);
  assert.match(job.agenda.matters()[0]!.next_step, /Deduct what the order shows as refunded.*dismiss this matter/);
  for (const id of ["a", "b"]) assert.ok(job.dismiss(id));
  await job.agenda.settlePayment(payment);
  assert.deepEqual(await catchUp(), []);
});
