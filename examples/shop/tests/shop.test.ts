// The shop's rules about cards and its catalogue, one at a time, against the cluster at KASSA_URL and the stand-in for Stripe.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test, type TestContext } from "node:test";
import Stripe from "stripe";
import type { Order } from "kassa-client";
import { kassa } from "../src/kassa.js";
import { walletPartOf } from "../src/money.js";
import { advanceDispute, chargeBack, failRefund, inquire } from "./bank.js";
import { addItem, cardRefunds, eventually, scratch, ship, standIn, startShop, stripe } from "./setup.js";

// These files read the environment when they are imported.
process.env.HOLD_SECONDS = "3600";
process.env.STATE_DIR = scratch;
const shop = await import("../src/shop.js");
const { authorize, settle } = await import("../src/payments.js");
const { noProgress, reconcileWithStripe } = await import("../src/reconciler.js");
const { payRefunds } = await import("../src/refunds.js");
const { app } = await import("../src/routes.js");
const { webhook } = await import("../src/webhook.js");

const pay = async (order: Order, attempt: string = randomUUID()) => (await authorize(order, attempt, "pm_card_visa"))!;
const statusOf = async (payment: string) => (await stripe.paymentIntents.retrieve(payment)).status;
const refundsAtStripe = async (payment_intent: string) => (await stripe.refunds.list({ payment_intent })).data;
const capture = ({ ref }: Order, reference?: string) => kassa.captureOrderByRef(ref, { reference });

/** A held order of two units for €10, of which the wallet pays €2, and an authorization of the rest. */
async function hold(id = "1") {
  const [sku, customer] = [`Mug ${randomUUID()}`, `guest-${randomUUID()}`];
  await Promise.all([addItem(sku, "5", 2), shop.redeemGift(customer)]);
  const checkout = { basket: new Map([[sku, 2]]), total: "10", walletAmount: "2" };
  const order = await shop.placeOrder(customer, id, checkout);
  return { sku, customer, checkout, order, payment: await pay(order, "first") };
}

/** A paid order. `books` settles its payment twice at once, and gives each refund's settled amount, or "voided". */
async function sell() {
  const sale = await hold(randomUUID());
  await settle(sale.payment);
  async function books() {
    await Promise.all([settle(sale.payment), settle(sale.payment)]);
    return (await kassa.getOrderByRef(sale.order.ref)).refunds.map(({ settled_amount, voided }) => (voided ? "voided" : settled_amount));
  }
  return { ...sale, books };
}

/** A paid order that lacks a paid refund of €3, as after a restore. `record` adds a refund, and settles the payment. */
async function loseRefund() {
  const sale = await sell();
  const lost = await stripe.refunds.create({ payment_intent: sale.payment, amount: 300, metadata: { kassa_refund: "lost" } });
  async function record(id: string, refund: { amount: string; settled?: boolean; reference?: string }) {
    await kassa.refundOrderByRef(sale.order.ref, id, { ...refund, reason: "test" });
    await settle(sale.payment);
  }
  return { ...sale, lost, record };
}

async function alertsOfSettling(t: TestContext, payment: string) {
  const { mock } = t.mock.method(console, "error", () => {});
  await settle(payment);
  mock.restore();
  return mock.calls.map((call) => call.arguments[0]).join();
}

test("a repeated attempt is the same payment, and a second payment is cancelled", async () => {
  const { order, payment } = await hold();
  assert.equal(await pay(order, "first"), payment);
  const second = await pay(order);
  for (const id of [payment, second]) await Promise.all([settle(id), settle(id)]);
  assert.deepEqual([await statusOf(payment), await statusOf(second)], ["succeeded", "canceled"]);
});

test("an authorization is cancelled if its order is released, replaced or expired, or if its amount is wrong", async () => {
  const [released, replaced, open] = await Promise.all([hold(), hold(), hold()]);
  await shop.release(released.order);
  const expired = await kassa.placeOrder(replaced.customer, "2", {
    currency: "EUR", lines: [{ sku: replaced.sku, quantity: 1 }], payment: "external", hold_seconds: 1, replaces: "1",
  });
  await eventually(async () => assert.equal((await kassa.getOrderByRef(expired.ref)).state, "expired"));
  for (const payment of [released.payment, replaced.payment, await pay(expired), await pay({ ...open.order, external_amount: "1" })]) {
    await settle(payment);
    assert.equal(await statusOf(payment), "canceled");
  }
  assert.equal((await kassa.getOrderByRef(open.order.ref)).state, "held");
});

test("the only payment is not cancelled after a capture without a reference", async (t) => {
  const { order, payment } = await hold();
  await capture(order);
  assert.match(await alertsOfSettling(t, payment), /captured without a reference/);
  assert.equal(await statusOf(payment), "requires_capture");
});

test("a capture that the bank declines gives the units and the wallet's part back", async (t) => {
  const { sku, customer, payment } = await hold();
  t.mock.method(stripe.paymentIntents, "capture", () => Promise.reject(new Stripe.errors.StripeCardError({ type: "card_error" })));
  await settle(payment);
  assert.equal(await alertsOfSettling(t, payment), "");
  assert.deepEqual([await statusOf(payment), await shop.getBalance(customer), (await shop.findItems([sku]))[0]?.available], ["canceled", "5", 2]);
});

test("staff hear of a parcel that left before its authorization expired", async (t) => {
  const { order, payment } = await hold();
  await ship(await capture(order, payment));
  await stripe.paymentIntents.cancel(payment);
  assert.match(await alertsOfSettling(t, payment), /owes 8 EUR/);
});

test("the units of a voided shipment are cancelled if the card was never charged", async () => {
  const { sku, order, payment } = await hold();
  await capture(order, payment);
  await kassa.shipOrderByRef(order.ref, "parcel", { lines: [{ line: 0, quantity: 1 }] });
  await stripe.paymentIntents.cancel(payment);
  await settle(payment);
  const running = await startShop({ STRIPE_POLL_SECONDS: "3600" });
  await eventually(async () => assert.ok(running.logSoFar().includes(`${payment}: the card could not be charged`)));
  await kassa.voidShipmentByRef(order.ref, "parcel", { reason: "test" });
  await eventually(async () => assert.equal((await shop.findItems([sku]))[0]?.available, 2));
  await running.kill();
  await settle(payment);
  const { refunds, refunded } = await kassa.getOrderByRef(order.ref);
  assert.deepEqual([refunds.map(({ id }) => id), refunded], [["card-failed", "card-failed-1"], "10"]);
});

test("the card's part of a refund is paid once, also when Stripe has forgotten the key", async (t) => {
  const { order, payment } = await hold();
  await settle(payment);
  for (const id of ["first", "first", "茶"]) await shop.refund(order.ref, id, 0, true);
  await Promise.all([settle(payment), settle(payment)]);
  assert.deepEqual((await cardRefunds(payment)).sort(), [300, 500]);
  const { mock } = t.mock.method(stripe.refunds, "create");
  await settle(payment);
  assert.equal(mock.callCount(), 0);
});

test("a refund that kassa has lost is reported, and is not paid again under a new id", async (t) => {
  for (const [lost, rest] of [[300, 500], [350, 450]] as const) {
    const { order, payment } = await hold();
    await settle(payment);
    await stripe.refunds.create({ payment_intent: payment, amount: lost, metadata: { kassa_refund: "office-a" } });
    assert.match(await alertsOfSettling(t, payment), /refund office-a, but order \S+ lacks that refund/);
    const record = (refund: string, amount: string) => kassa.refundOrderByRef(order.ref, refund, { amount, reason: "test" });
    await record("office-b", "3");
    await settle(payment);
    assert.deepEqual(await cardRefunds(payment), [lost]);
    await record("office-c", "5");
    await Promise.all([settle(payment), settle(payment)]);
    await settle(payment);
    assert.deepEqual((await cardRefunds(payment)).sort(), [lost, rest]);
    t.mock.reset();
  }
});

test("a lost refund that is settled under Stripe's id covers no later refund, and is voided if it fails", async (t) => {
  const { order, payment, books, lost, record } = await loseRefund();
  await record("unmatched", { amount: "3", settled: true });
  await record("later", { amount: "2" });
  assert.match(await alertsOfSettling(t, payment), new RegExp(`${lost.id}.*lacks that refund`));
  await kassa.voidRefundByRef(order.ref, "unmatched", { reason: "test" });
  await record("again", { amount: "3", settled: true, reference: lost.id });
  assert.deepEqual([await alertsOfSettling(t, payment), (await cardRefunds(payment)).sort()], ["", [200, 300]]);
  await failRefund(lost);
  assert.match(await alertsOfSettling(t, payment), /owes 3 EUR/);
  assert.deepEqual([await books(), await alertsOfSettling(t, payment)], [["voided", "0", "voided"], ""]);
});

test("the alert about a failed refund names the part that a lost refund has paid", async (t) => {
  for (const bothFail of [false, true]) {
    const { payment, lost, record } = await loseRefund();
    await record("more", { amount: "5" });
    await failRefund((await refundsAtStripe(payment)).find(({ amount }) => amount === 200)!);
    if (bothFail) await failRefund(lost);
    assert.match(await alertsOfSettling(t, payment), bothFail ? /owes 5 EUR.*given back. Refund/ : /owes 5 EUR.*Also deduct 3 EUR/);
  }
});

test("a refund that is newer than the order in hand causes no alert", async (t) => {
  const { order, payment } = await hold();
  await settle(payment);
  await shop.refund(order.ref, "first", 0, true);
  await settle(payment);
  const { mock } = t.mock.method(console, "error", () => {});
  await payRefunds(order, payment, await refundsAtStripe(payment));
  assert.equal(mock.callCount(), 0);
});

test("staff hear of a refund that Stripe refuses", async (t) => {
  const { order, payment } = await hold();
  await settle(payment);
  await stripe.refunds.create({ payment_intent: payment, amount: 700 });
  await shop.refund(order.ref, "first", 0, true);
  assert.match(await alertsOfSettling(t, payment), /Stripe refuses refund first/);
});

test("a failed or cancelled refund whose webhook is lost is voided, and staff hear of it", async (t) => {
  const { mock } = t.mock.method(console, "error", () => {});
  const [progress, { order, payment }] = [noProgress(), await hold()];
  await settle(payment);
  let hours = 0;
  async function isReported(refund: string) {
    await reconcileWithStripe(progress, ++hours * 3_600_000);
    return mock.calls.some((call) => call.arguments[0].includes(`${payment}: refund ${refund} has not reached the card`));
  }
  for (const status of ["failed", "canceled"]) {
    await shop.refund(order.ref, status, 0, true);
    await settle(payment);
    assert.equal(await isReported(status), false);
    await failRefund((await refundsAtStripe(payment)).find(({ metadata }) => metadata?.kassa_refund === status)!, status);
    assert.equal(await isReported(status), true);
    assert.equal((await kassa.getOrderByRef(order.ref)).refunded, "0");
  }
});

test("a failed refund with a wallet's part is left to staff, whose steps repay the card's part exactly", async (t) => {
  const { customer, order, payment, books } = await sell();
  const adjust = (delta: string) => kassa.adjustWallet(customer, randomUUID(), { delta, currency: "EUR", reason: "test" });
  await kassa.refundOrderByRef(order.ref, "all", { unshipped: true, reason: "test" });
  await settle(payment);
  await adjust("-5");
  await failRefund((await refundsAtStripe(payment))[0]!);
  assert.match(await alertsOfSettling(t, payment), /owes 10 EUR.*Top up the wallet's part of 2 EUR, void/);
  await adjust("2");
  assert.deepEqual(await books(), ["0"]);
  await kassa.voidRefundByRef(order.ref, "all", { reason: "test" });
  await kassa.refundOrderByRef(order.ref, "again", { amount: "10", to: "wallet", reason: "test" });
  await adjust("-2");
  assert.deepEqual([await alertsOfSettling(t, payment), await shop.getBalance(customer), await cardRefunds(payment)], ["", "8", [800]]);
});

test("a refund in Stripe's dashboard is recorded once, is not paid again, and is voided with an alert if it fails", async (t) => {
  const { payment, books } = await sell();
  const refund = await stripe.refunds.create({ payment_intent: payment, amount: 250 });
  assert.deepEqual(await books(), ["2.5"]);
  await failRefund(refund);
  assert.match(await alertsOfSettling(t, payment), /has not reached the card. Order \S+ owes 2.5 EUR/);
  assert.deepEqual([await books(), await cardRefunds(payment), await alertsOfSettling(t, payment)], [["voided"], [250], ""]);
  // This refund fails before the shop has recorded it.
  await failRefund(await stripe.refunds.create({ payment_intent: payment, amount: 100 }));
  assert.match(await alertsOfSettling(t, payment), /owes 1 EUR/);
});

test("after a refund in the dashboard, the shop repeats an earlier refund but makes no new one", async () => {
  const { customer, order, payment, books } = await sell();
  const headers = { Cookie: customer.replace("guest-", "guest="), Origin: "http://localhost" };
  const body = new URLSearchParams({ line: "0", kind: "cancel" });
  const cancel = async (id: string) => (await app.request(`/orders/${order.id}/refunds/${id}`, { method: "POST", headers, body })).status;
  const first = randomUUID();
  assert.equal(await cancel(first), 303);
  await stripe.refunds.create({ payment_intent: payment, amount: 100 });
  assert.deepEqual([await cancel(randomUUID()), await cancel(first)], [409, 303]);
  await kassa.refundOrderByRef(order.ref, "staff", { unshipped: true, amount: "0", reason: "test" });
  assert.deepEqual([await books(), (await cardRefunds(payment)).sort()], [["0", "1", "0"], [100, 500]]);
});

test("staff hear of units that were cancelled during a dispute, whenever its money returns", async (t) => {
  const { order, payment } = await sell();
  const dispute = await chargeBack(payment, 800);
  await settle(payment);
  await kassa.refundOrderByRef(order.ref, "all", { unshipped: true, reason: "test" });
  for (const status of ["lost", "won"] as const) {
    assert.equal(await alertsOfSettling(t, payment), "");
    await advanceDispute(dispute, status, 400);
    assert.match(await alertsOfSettling(t, payment), /is back. Refund what order \S+ still owes/);
  }
});

test("a refund that fails because of a dispute is owed only once the dispute is won", async (t) => {
  const { order, payment } = await sell();
  await shop.refund(order.ref, "first", 0, true);
  await settle(payment);
  await failRefund((await refundsAtStripe(payment))[0]!, "failed", "charge_for_pending_refund_disputed");
  assert.match(await alertsOfSettling(t, payment), /only if the dispute is won/);
  const dispute = await chargeBack(payment, 500);
  assert.equal(await alertsOfSettling(t, payment), "");
  await advanceDispute(dispute, "won", 500);
  assert.match(await alertsOfSettling(t, payment), /is back. Refund/);
});

test("the order follows a dispute's money, from an inquiry to a late win", async () => {
  const { payment, books } = await sell();
  const dispute = await inquire(payment, 800);
  for (const [status, amount, expected] of [
    ["warning_under_review", undefined, []],
    ["needs_response", -800, ["8"]],
    ["under_review", undefined, ["8"]],
    ["lost", 300, ["voided", "5"]],
    ["won", 500, ["voided", "voided"]],
  ] as const) {
    await advanceDispute(dispute, status, amount);
    assert.deepEqual(await books(), expected, status);
  }
  assert.deepEqual(await cardRefunds(payment), []);
});

test("a dispute is recorded in the order's currency, whatever the account's", async () => {
  const { payment, books } = await sell();
  const dispute = await inquire(payment, 800);
  await advanceDispute(dispute, "needs_response", -690, "gbp");
  assert.deepEqual(await books(), ["8"]);
  await advanceDispute(dispute, "won", 680, "gbp");
  assert.deepEqual(await books(), ["voided"]);
});

test("a dispute of refunded money is recorded as far as it fits, and in full once that refund fails", async (t) => {
  const { order, payment, books } = await sell();
  await shop.refund(order.ref, "first", 0, true);
  await settle(payment);
  await chargeBack(payment, 800);
  assert.match(await alertsOfSettling(t, payment), /has taken 5 EUR more than is left/);
  assert.deepEqual(await books(), ["0", "3"]);
  await failRefund((await refundsAtStripe(payment))[0]!);
  assert.match(await alertsOfSettling(t, payment), /only if the dispute is won/);
  assert.deepEqual(await books(), ["voided", "3", "5"]);
});

test("a dispute that staff record while the shop is about to do so counts once", async (t) => {
  const { order, payment, books } = await sell();
  const reference = await chargeBack(payment, 300);
  const refund = kassa.refundOrderByRef.bind(kassa);
  t.mock.method(kassa, "refundOrderByRef", async (...request: Parameters<typeof refund>) => {
    await refund(order.ref, "office", { settled: true, amount: "3", reference, reason: "test" });
    return refund(...request);
  });
  assert.deepEqual(await books(), ["3"]);
});

test("a month without sales, with one stuck payment, stays within Stripe's allowance for reads", async (t) => {
  t.mock.method(console, "error", () => {});
  const lists = t.mock.method(stripe.events, "list", () => []).mock;
  const tries = t.mock.method(stripe.paymentIntents, "retrieve", () => Promise.reject(new Error("stuck"))).mock;
  const progress = { ...noProgress(), unsettled: ["pi_stuck"] };
  for (let minute = 0; minute < 31 * 24 * 60; minute++) await reconcileWithStripe(progress, minute * 60_000);
  assert.ok(lists.callCount() > 31 * 24 && lists.callCount() < 10_000 / 2, `${lists.callCount()} lists`);
  assert.ok(tries.callCount() > 31 && tries.callCount() < 500 / 3, `${tries.callCount()} tries`);
});

test("charges and refunds are in Stripe's unit for the order's currency", async () => {
  for (const [currency, factor] of Object.entries({ JPY: 1, KRW: 1, ISK: 100, UGX: 100, HUF: 100, TWD: 100, USD: 100 })) {
    const lines = [{ sku: "fee", quantity: 1, unit_price: "5000", stock: false }];
    const order = await kassa.placeOrder(randomUUID(), "1", { currency, lines, payment: "external", hold_seconds: 3600 });
    const payment = await pay(order);
    await settle(payment);
    await kassa.refundOrderByRef(order.ref, "first", { amount: "300", reason: "test" });
    await settle(payment);
    const charged = await stripe.paymentIntents.retrieve(payment);
    assert.deepEqual([charged.currency, charged.amount, await cardRefunds(payment)], [currency.toLowerCase(), 5000 * factor, [300 * factor]]);
  }
});

test("the shop does not start with a currency that it cannot charge exactly", async () => {
  const messages = { KWD: /cannot use KWD/, MGA: /cannot use MGA/, jpy: /a code such as EUR/, ISK: /Set CARD_AMOUNT_MIN.* in ISK/ };
  await Promise.all(Object.entries(messages).map(([CURRENCY, message]) => assert.rejects(startShop({ CURRENCY }), message)));
});

test("a webhook needs a fresh signature of its body", async () => {
  const { payment } = await hold();
  const payload = JSON.stringify({ type: "payment_intent.amount_capturable_updated", data: { object: { id: payment } } });
  const sign = (change: object) => stripe.webhooks.generateTestHeaderString({ payload, secret: standIn.env.STRIPE_WEBHOOK_SECRET, ...change });
  const send = async (signature: string) => {
    const { status } = await webhook.request("/", { method: "POST", body: payload, headers: { "Stripe-Signature": signature } });
    return [status, await statusOf(payment)];
  };
  for (const bad of ["", sign({ secret: "whsec_other" }), sign({ payload: "{}" }), sign({ timestamp: 1 })]) {
    assert.deepEqual(await send(bad), [400, "requires_capture"]);
  }
  assert.deepEqual(await send(sign({})), [204, "succeeded"]);
});

test("a wallet can pay everything, and never leaves the card less than 50 cents", async () => {
  assert.deepEqual(["0.3", "5", "5.2", "9"].map((total) => walletPartOf(total, "5")), ["0.3", "5", "4.7", "5"]);
  const { sku, customer } = await hold();
  const order = await shop.placeOrder(customer, "2", { basket: new Map([[sku, 1]]), total: "5", walletAmount: "5", replaces: "1" });
  assert.deepEqual([order.state, await shop.getBalance(customer)], ["paid", "0"]);
});

test("a form that is sent again after a change of price shows the first order", async () => {
  const { sku, customer, checkout, order } = await hold();
  await addItem(sku, "6", 2);
  assert.deepEqual(await shop.placeOrder(customer, "1", checkout), order);
});

test("the stand-in's webhook alone completes a payment", async () => {
  await standIn.sendWebhooksTo((await startShop({ RECONCILE_SECONDS: "3600" })).url);
  const { payment } = await hold();
  await eventually(async () => assert.equal(await statusOf(payment), "succeeded"));
});

test("the catalogue has the items with a price in euros, and no others", async () => {
  const unpriced = await kassa.putItem(randomUUID(), { price: "1" });
  const samples = await shop.addSamples();
  const listed: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await shop.listItems(cursor);
    listed.push(...page.data.map(({ sku }) => sku));
    cursor = page.cursor ?? undefined;
  } while (cursor);
  assert.ok(!listed.includes(unpriced.sku));
  assert.deepEqual(samples.filter((sku) => !listed.includes(sku)), []);
});
