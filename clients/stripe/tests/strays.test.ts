// What staff read about a payment that has not paid its order, and what becomes of the money if they do as it says.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import type { KassaStripe } from "../src/index.js";
import { stepForStray } from "../src/settle/strays.js";
import { routes } from "../src/worker/routes.js";
import { chargeBack, failRefund } from "./bank.js";
import { AUTOMATIC, addItem, authorize, cardRefunds, placeHold, refund, refundInDashboard, TERMS } from "./sales.js";
import { capture, open } from "./settling.js";
import { kassa, stripe, variablesWith } from "./setup.js";

const HAS_NOT_PAID = /In kassa This payment has not paid the order/;
const UNCERTAIN = /In kassa It is uncertain whether/;
const SUM = /The card&#39;s part/;

async function htmlOf(cards: KassaStripe): Promise<string> {
  const secret = variablesWith().KASSA_STRIPE_SECRET;
  const app = routes(cards, secret);
  const signIn = await app.request("/staff/", { method: "POST", body: new URLSearchParams({ secret }) });
  const page = await app.request("/staff/", { headers: { Cookie: signIn.headers.get("Set-Cookie")!.split(";")[0]! } });
  return page.text();
}

const pageOf = async (cards: KassaStripe) => (await htmlOf(cards)).replace(/<.*?>/g, " ").replace(/\s+/g, " ");

/** The one matter of this payment, with the page of a worker that has no other. */
async function list(payment: string) {
  const cards = open();
  const [matter, ...others] = (await cards.settle(payment)).matters;
  assert.deepEqual(others, []);
  return { ...matter!, page: await pageOf(cards) };
}

/** Refunds the payment that the step names first. That must end the matter, and leave the order as it is. */
async function refundAsTold(payment: string, amount: number) {
  const { next_step, order, page } = await list(payment);
  assert.match(page, HAS_NOT_PAID);
  assert.doesNotMatch(page, SUM);
  const [, before = "", named] = next_step.match(/^(.*?)refund (pi_\w+) in Stripe's dashboard/s) ?? [];
  assert.equal(named, payment, next_step);
  assert.doesNotMatch(before, /dismiss|capture/i);
  const { version } = await kassa.getOrderByRef(order!.ref);
  await refundInDashboard(payment, amount);
  assert.deepEqual(await open().settle(payment), { outcome: "canceled", matters: [] });
  assert.equal((await kassa.getOrderByRef(order!.ref)).version, version);
}

test("a late payment is to be refunded, and its figures stay in the list", async () => {
  const payment = await authorize(await kassa.releaseOrderByRef((await placeHold()).order.ref), AUTOMATIC);
  assert.equal((await list(payment)).figures?.kassa?.total, "10");
  await refundAsTold(payment, 800);
});

test("of two payments, the second is to be refunded", async () => {
  const { order } = await placeHold();
  const [first, second] = [await authorize(order, AUTOMATIC), await authorize(order, AUTOMATIC)];
  await open().settle(first);
  await refundAsTold(second, 800);
  assert.deepEqual([await open().settle(first), await cardRefunds(first)], [{ outcome: "paid", matters: [] }, []]);
});

test("a second payment that is charged has staff look at the first, which the office may have refunded", async () => {
  const { order } = await placeHold();
  const [first, second] = [await authorize(order, AUTOMATIC), await authorize(order, AUTOMATIC)];
  await open().settle(first);
  const { id } = await list(second);
  await refund(order, "charged-twice", { amount: "8" });
  await open().settle(first);
  assert.deepEqual([await cardRefunds(first), await cardRefunds(second)], [[800], []]);

  const matter = await list(second);
  assert.equal(matter.id, id, "a dismissal lasts");
  assert.match(matter.next_step, /^Check the office's order history and both payments at Stripe; wait while a /);
  const beforeRefund = matter.next_step.split(`refund ${second}`)[0]!;
  assert.match(beforeRefund, /subtract what went back for the double charge, by card or as store credit/);
  const beforeDismissal = matter.next_step.split("dismiss")[0]!;
  assert.match(beforeDismissal, RegExp(`later refunds in the office as usual, and from ${second} only what the `));
});

test("each branch of the step for a second payment has lines of its own, also on the page, and the log has one line", async () => {
  const { order } = await placeHold();
  const [first, second] = [await authorize(order, AUTOMATIC), await authorize(order, AUTOMATIC)];
  const log: string[] = [];
  const cards = open({}, (line) => log.push(line));
  await cards.settle(first);
  const [, paidTwice = "", paidOnce = ""] = (await cards.settle(second)).matters[0]!.next_step.split(/\n(?=If )/);
  assert.match(paidTwice, RegExp(`^If "${first}" has succeeded, the customer has paid twice:\n`));
  assert.match(paidTwice, /^- Do not subtract money for returned goods\.$/m);
  assert.match(paidTwice, RegExp(`^- .*refund ${second} in Stripe's dashboard, and nothing in kassa\\.$`, "m"));
  assert.match(
    paidOnce,
    RegExp(`^If the customer has not paid twice:\n- If the customer gets no goods, refund ${second} `),
  );

  const lists = [...(await htmlOf(cards)).matchAll(/<p>If [^<]*:<\/p><ul>(.*?)<\/ul>/g)];
  const shown = lists.map(([, items]) => items!.replaceAll("&#39;", "'").match(/(?<=<li>).*?(?=<\/li>)/g));
  assert.deepEqual(
    shown,
    [paidTwice, paidOnce].map((branch) => branch.split("\n- ").slice(1)),
  );
  assert.match(log.join("\n"), /^ALERT .* paid twice: - From the amount .* not paid twice: - If /m);
});

test("a second payment that is only authorized is to be cancelled, whatever became of the first", async () => {
  const { order } = await placeHold();
  const second = await stripe.paymentIntents.retrieve(await authorize(order));
  const step = stepForStray(second, await capture(order, "pi_first"));
  assert.match(
    step,
    /^If .* the customer has paid twice:\n- Cancel pi_\w+ in Stripe's dashboard, and nothing in kassa/,
  );
});

test("a refund that requires an action waits for the customer", async () => {
  const payment = await authorize(await kassa.releaseOrderByRef((await placeHold()).order.ref), AUTOMATIC);
  await failRefund(await refundInDashboard(payment, 800), "requires_action");
  assert.match((await list(payment)).next_step, /^Repay nothing by hand, .* Stripe has emailed the customer/);
});

test("a payment of a wrong amount names both amounts, and is to be refunded", async () => {
  const { order } = await placeHold();
  const payment = await authorize(order, { ...AUTOMATIC, amount: 750 });
  const { problem, next_step } = await list(payment);
  assert.match(problem, /the amounts differ: the payment is 7.5 EUR, and the order asks for 8 EUR/);
  assert.doesNotMatch(next_step, /capture/);
  await refundAsTold(payment, 750);
});

test("a dispute or another cluster is named before any refund", async () => {
  const { order } = await placeHold();
  const disputed = await authorize(order, { ...AUTOMATIC, amount: 750 });
  const dispute = await chargeBack(disputed, 750);
  assert.match(
    (await list(disputed)).next_step,
    RegExp(`^Refund nothing while the dispute is open. Answer ${dispute} `),
  );
  const unknown = await authorize(order, { ...AUTOMATIC, metadata: { kassa_order: "A".repeat(order.ref.length) } });
  const { next_step, page } = await list(unknown);
  assert.match(next_step, RegExp(`^If another cluster has the order, dismiss .* refund ${unknown} `));
  assert.match(page, UNCERTAIN);
});

test("the page shows kassa's sum only if the order names the payment", async () => {
  for (const reference of [undefined, "cs_test_of_this_payment", "its own id"]) {
    const { order } = await placeHold();
    const payment = await authorize(order, { ...AUTOMATIC, amount: 750 });
    const isNamed = reference === "its own id";
    await capture(order, isNamed ? payment : reference);
    const { page } = await list(payment);
    assert.deepEqual([SUM.test(page), UNCERTAIN.test(page)], [isNamed, !isNamed], page);
  }
});

test("the matters that 0.6.0 has saved stay listed or dismissed, also once they are found again", async (t) => {
  const { STATE_DIR } = variablesWith();
  cpSync("../../tests/released/a6991ebd/stripe", STATE_DIR, { recursive: true });
  const cards = open({ STATE_DIR, KASSA_STRIPE_ORDERS: "channel=web" });
  const identities = () => cards.matters().map(({ id, since, figures }) => ({ id, since, figures }));
  const saved = identities();
  assert.deepEqual([saved.length, cards.health().unsettled], [3, 1]);
  assert.doesNotMatch(await pageOf(cards), SUM);

  // The recorded shop, whose orders 4 and 6 have the dismissed matters.
  await addItem("lamp", "100", 9);
  const purchase = { ...TERMS, lines: [{ sku: "lamp", quantity: 1 }], metadata: { channel: "web" } };
  t.mock.method(cards.stripe.refunds, "list", () => ({ autoPagingToArray: async () => [] }));
  t.mock.method(cards.stripe.disputes, "list", () => ({ autoPagingToArray: async () => [] }));
  for (const [orderId, id, amount, end] of [
    ["1", "pi_nwvVeCoscvTrop", 10000, "release"],
    ["2", "pi_HVK621Sw6krw3n", 10000, "capture"],
    ["3", "pi_hcD6dPBhyCfgza", 9000, "none"],
    ["4", "pi_Z7daGtCHTG6j2g", 10000, "release"],
    ["6", "pi_ZiVoW2lbd5zACD", 10000, "release"],
  ] as const) {
    const order = await kassa.placeOrder("anna", orderId, purchase);
    if (end === "release") await kassa.releaseOrderByRef(order.ref);
    if (end === "capture") await capture(order, "pi_QLLo4shfjiOZ1Y");
    const payment = await stripe.paymentIntents.retrieve(await authorize(order, { ...AUTOMATIC, amount }));
    t.mock.method(cards.stripe.paymentIntents, "retrieve", async () => ({ ...payment, id }));
    assert.equal((await cards.settle(id)).outcome, "needs_staff");
  }
  assert.deepEqual(identities(), saved);
  assert.doesNotMatch(await pageOf(cards), UNCERTAIN);
});
