// The shop's own rules, one at a time, against the cluster at KASSA_URL and the stand-in for Stripe.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { kassa } from "../src/kassa.js";
import { walletPartOf } from "../src/money.js";
import { addItem, cardRefunds, eventually, standIn, startShop, stripe } from "./setup.js";

// These files read the environment when they are imported.
const shop = await import("../src/shop.js");
const { authorize, cards } = await import("../src/payments.js");
const { app } = await import("../src/routes.js");

const statusOf = async (payment: string) => (await stripe.paymentIntents.retrieve(payment)).status;

/** A held order of two units for €10, of which the wallet pays €2, and an authorization of the rest. */
async function hold(id = "1") {
  const [sku, customer] = [`Mug ${randomUUID()}`, `guest-${randomUUID()}`];
  await Promise.all([addItem(sku, "5", 2), shop.redeemGift(customer)]);
  const checkout = { basket: new Map([[sku, 2]]), total: "10", walletAmount: "2" };
  const order = await shop.placeOrder(customer, id, checkout);
  return { sku, customer, checkout, order, payment: (await authorize(order, "first", "pm_card_visa"))! };
}

test("a repeated attempt is the same payment", async () => {
  const { order, payment } = await hold();
  assert.equal(await authorize(order, "first", "pm_card_visa"), payment);
});

test("after a refund in the dashboard, a cancellation pays only the rest", async () => {
  const { customer, order, payment } = await hold(randomUUID());
  await cards.settle(payment);
  const headers = { Cookie: customer.replace("guest-", "guest="), Origin: "http://localhost" };
  const body = new URLSearchParams({ line: "0", kind: "cancel" });
  const cancel = (id: string) => app.request(`/orders/${order.id}/refunds/${id}`, { method: "POST", headers, body });
  await stripe.refunds.create({ payment_intent: payment, amount: 100 });
  assert.equal((await cancel(randomUUID())).status, 303);
  await cards.settle(payment);
  assert.deepEqual(await cardRefunds(payment), [400, 100]);
  assert.match(await (await app.request("/matters")).text(), /parcel_open/);

  const last = randomUUID();
  assert.deepEqual([(await cancel(last)).status, (await cancel(last)).status], [303, 303]);
  await cards.settle(payment);
  assert.deepEqual([(await cardRefunds(payment)).sort(), await shop.getBalance(customer)], [[100, 300, 400], "5"]);
});

test("after store credit for a scratch, the shop leaves a cancellation to staff, and does not speak of the card", async () => {
  const { customer, order, payment } = await hold(randomUUID());
  await cards.settle(payment);
  await kassa.refundOrderByRef(order.ref, "office", { amount: "2", to: "wallet", reason: "scratched" });
  const headers = { Cookie: customer.replace("guest-", "guest="), Origin: "http://localhost" };
  const body = new URLSearchParams({ line: "0", kind: "cancel" });
  const refused = await app.request(`/orders/${order.id}/refunds/${randomUUID()}`, { method: "POST", headers, body });
  assert.equal(refused.status, 409);
  assert.match(await refused.text(), /An earlier refund of this order/);
});

test("the shop does not start with a currency that it cannot charge exactly", async () => {
  const messages = { KWD: /cannot use KWD/, MGA: /cannot use MGA/, jpy: /a code such as EUR/, ISK: /Set CARD_AMOUNT_MIN.* in ISK/ };
  await Promise.all(Object.entries(messages).map(([CURRENCY, message]) => assert.rejects(startShop({ CURRENCY }), message)));
});

test("the shop does not start with a live key, even a confirmed one", async () => {
  await assert.rejects(startShop({ STRIPE_SECRET_KEY: "sk_live_x", KASSA_STRIPE_LIVE: "never-tested-against-stripe" }), /must be a test key/);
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
