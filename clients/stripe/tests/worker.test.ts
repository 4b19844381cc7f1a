// The worker's routes, without a process: webhooks that are thin or refused, and the page for staff.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { describe, test } from "node:test";
import { KassaStripe, settingsFromEnv } from "../src/index.js";
import { routes } from "../src/worker/routes.js";
import { chargeBack } from "./bank.js";
import { hold, refund, refundInDashboard, ship, statusOf } from "./sales.js";
import { kassa, stripe, variablesWith } from "./setup.js";

const { KASSA_STRIPE_SECRET: SECRET, STRIPE_WEBHOOK_SECRET } = variablesWith();

function openWorker(variables = variablesWith()) {
  const log: string[] = [];
  const cards = new KassaStripe({ ...settingsFromEnv(variables), log: (line) => log.push(line) });
  const app = routes(cards, SECRET);
  async function deliver(event: object, signing: { secret?: string; timestamp?: number } = {}) {
    const body = JSON.stringify(event);
    const header = stripe.webhooks.generateTestHeaderString({
      payload: body,
      secret: STRIPE_WEBHOOK_SECRET,
      ...signing,
    });
    return (await app.request("/webhook", { method: "POST", body, headers: { "Stripe-Signature": header } })).status;
  }
  const refused = async () =>
    (await (await app.request("/metrics")).text()).match(/(?<=refused_webhooks_total).* [1-9]$/gm);
  return { cards, app, log, deliver, refused, variables };
}

describe("webhooks", () => {
  const thin = (type: string, resource: string, id: string) => ({
    id: "evt_thin",
    object: "v2.core.event",
    type: `v1.${type}`,
    related_object: { id, url: `/v1/${resource}/${id}` },
  });

  test("a wrong or old signature is counted, is logged once a minute, and leaves the worker healthy", async (t) => {
    const { app, log, deliver, refused } = openWorker();
    const { payment } = await hold();
    const type = "payment_intent.amount_capturable_updated";
    const event = { type, data: { object: { id: payment } } };
    assert.equal(await deliver(event, { secret: "whsec_other" }), 400);
    assert.equal(await deliver(thin(type, "payment_intents", payment), { secret: "whsec_other" }), 400);
    assert.equal(await deliver(event, { timestamp: Math.floor(Date.now() / 1000) - 600 }), 400);
    assert.deepEqual([await refused(), log.length], [['{reason="signature"} 3'], 1]);
    assert.match(log[0]!, /check STRIPE_WEBHOOK_SECRET/);
    assert.deepEqual([(await app.request("/healthz")).status, await statusOf(payment)], [200, "requires_capture"]);

    assert.deepEqual([await deliver(event), await statusOf(payment)], [204, "succeeded"]);
    const laterMs = Date.now() + 60_000;
    t.mock.method(Date, "now", () => laterMs);
    assert.equal((await app.request("/webhook", { method: "POST", body: "{}" })).status, 400);
    assert.match(log.at(-1)!, /refused \(4 so far\)/);
  });

  test("a thin event settles its payment, or the payment of its refund", async () => {
    const { deliver, refused } = openWorker();
    const { order, payment } = await hold();
    assert.equal(await deliver(thin("payment_intent.amount_capturable_updated", "payment_intents", payment)), 204);
    assert.equal(await statusOf(payment), "succeeded");
    const { id } = await refundInDashboard(payment, 100);
    assert.equal(await deliver(thin("refund.created", "refunds", id)), 204);
    assert.equal((await kassa.getOrderByRef(order.ref)).payments[0]?.reference, id);
    assert.equal(await deliver({ object: "v2.core.event", type: "v2.core.event_destination.ping" }), 204);
    assert.equal(await deliver(thin("refund.created", "refunds", "re_unknown")), 204);
    assert.equal(await refused(), null);
  });

  test("any other refusal is counted and logged too", async () => {
    const { log, deliver, refused } = openWorker();
    assert.equal(await deliver({ object: "v2.core.event", type: "v1.refund.created" }), 503);
    assert.equal(await deliver({ padding: "x".repeat(1024 * 1024) }), 413);
    assert.deepEqual(await refused(), ['{reason="size"} 1', '{reason="error"} 1']);
    assert.match(log.join("\n"), /refund.created names no object.*\n.*more than 1048576 bytes/);
  });
});

describe("the page for staff", () => {
  type Worker = ReturnType<typeof openWorker>;
  const post = ({ app }: Worker, form: Record<string, string>, headers = {}) =>
    app.request("/staff/", { method: "POST", body: new URLSearchParams(form), headers });

  async function signIn(worker: Worker) {
    const Cookie = (await post(worker, { secret: SECRET })).headers.get("Set-Cookie")!.split(";")[0]!;
    const view = async (query = "") => (await worker.app.request(`/staff/${query}`, { headers: { Cookie } })).text();
    const token = (await view()).match(/name="token" value="(\w+)"/)![1]!;
    return { Cookie, view, token };
  }

  const textOf = (page: string) => page.replace(/<.*?>/g, " ").replace(/\s+/g, " ");

  /** A dispute has taken €1 of the card's €8, so a refund of €3 is blocked. */
  async function withMatter(refundId = "first") {
    const worker = openWorker();
    const { order, payment } = await hold();
    await worker.cards.settle(payment);
    await ship(order).then(() => chargeBack(payment, 100));
    await refund(order, refundId, { amount: "3" });
    await worker.cards.settle(payment);
    return { worker, order };
  }

  /** A worker whose state has so many matters, as 0.5.0 wrote them: without figures. */
  function withOldMatters(count: number) {
    const variables = variablesWith();
    const matterOf = (n: number) => ({
      id: `m${n}`,
      kind: "stuck",
      order: { ref: randomUUID(), customer: "<i>\u202e", id: '"><b>' },
      amount: null,
      problem: `Problem ${n}.`,
      next_step: "<u>",
      since: new Date(n).toISOString(),
    });
    const matters = Object.fromEntries(Array.from({ length: count }, (_, n) => [`pi_${n}`, [matterOf(n)]]));
    mkdirSync(variables.STATE_DIR);
    writeFileSync(`${variables.STATE_DIR}/reconciler.json`, JSON.stringify({ unsettled: [], matters }));
    return openWorker(variables);
  }

  test("shows a matter with its next step and both sums, and asks neither system", async (t) => {
    const { worker, order } = await withMatter("<script>alert(1)</script>");
    let requests = 0;
    worker.cards.stripe.on("request", () => requests++);
    const fetches = t.mock.method(globalThis, "fetch").mock;
    const page = await (await signIn(worker)).view();
    assert.deepEqual([requests, fetches.callCount()], [0, 0]);
    assert.ok(page.includes("&lt;script&gt;alert(1)") && !page.includes("<script"));
    for (const part of [
      "You owe the customer money",
      "Next step: ",
      `Amount 2.00 EUR Order 1 Customer ${order.customer} Ref ${order.ref}`,
      "At Stripe Charged 8.00 EUR − Refunded 0.00 EUR − Withdrawn by disputes 1.00 EUR = Kept from the card 7.00 EUR",
      "In kassa Total 10.00 EUR − Refunded 3.00 EUR − Paid from the wallet 2.00 EUR + Refunded to the wallet 0.00 EUR + Owed to the customer 2.00 EUR = The card&#39;s part 7.00 EUR",
    ]) {
      assert.ok(textOf(page).includes(part), `${part}\n${textOf(page)}`);
    }
  });

  test("needs the secret, for twelve hours, and its cookie opens no other route", async (t) => {
    const worker = withOldMatters(1);
    assert.equal((await worker.app.request("/staff")).headers.get("Location"), "staff/");
    const wrong = await post(worker, { secret: "wrong" });
    assert.deepEqual([wrong.status, wrong.headers.get("Set-Cookie")], [403, null]);
    const overTls = await post(worker, { secret: SECRET }, { Origin: "https://shop.example" });
    assert.match(overTls.headers.get("Set-Cookie")!, /^[^;]+; HttpOnly; Secure; SameSite=Lax$/);
    const { Cookie, view } = await signIn(worker);
    assert.match(await view(), /Problem 0/);
    for (const forged of ["", Cookie.replace("=1", "=2")]) {
      const answer = await worker.app.request("/staff/", { headers: { Cookie: forged } });
      assert.doesNotMatch(await answer.text(), /Problem 0/);
      assert.match(answer.headers.get("Content-Security-Policy")!, /default-src 'none'.*frame-ancestors 'none'/);
      assert.equal(answer.headers.get("Cache-Control"), "no-store");
    }
    assert.equal((await worker.app.request("/matters", { headers: { Cookie } })).status, 401);
    const laterMs = Date.now() + 12 * 3600 * 1000;
    t.mock.method(Date, "now", () => laterMs);
    assert.doesNotMatch(await view(), /Problem 0/);
  });

  test("dismisses only with both the cookie and the page's token", async () => {
    const worker = withOldMatters(1);
    const { Cookie, token } = await signIn(worker);
    assert.equal((await post(worker, { dismiss: "m0" }, { Cookie })).status, 403);
    assert.equal((await post(worker, { dismiss: "m0", token: "guessed" }, { Cookie })).status, 403);
    assert.equal((await post(worker, { dismiss: "m0", token })).status, 403);
    const press = async (dismiss: string) =>
      (await post(worker, { dismiss, token }, { Cookie })).headers.get("Location");
    assert.deepEqual([await press("other"), worker.cards.matters().length], ["./?page=1&notice=gone", 1]);
    assert.deepEqual([await press("m0"), worker.cards.matters()], ["./?page=1&notice=dismissed", []]);
    assert.deepEqual(openWorker(worker.variables).cards.matters(), []);
  });

  test("keeps a matter whose dismissal cannot be saved, and says so", async () => {
    const worker = withOldMatters(1);
    const { Cookie, token } = await signIn(worker);
    mkdirSync(`${worker.variables.STATE_DIR}/dismissed.jsonl`);
    const answer = await post(worker, { dismiss: "m0", token }, { Cookie });
    assert.equal(answer.status, 503);
    assert.match(await answer.text(), /Nothing was dismissed, because the worker cannot save.*Problem 0/s);
  });

  test("shows a long list in pages, matters without figures, and users' text as text", async () => {
    const { view } = await signIn(withOldMatters(51));
    const problemsOn = async (query: string) => (await view(query)).match(/(?<=Problem )\d+/g)!;
    assert.equal((await problemsOn("?page=x")).length, 50);
    assert.deepEqual([await problemsOn("?page=2"), await problemsOn("?page=9")], [["50"], ["50"]]);
    const page = await view();
    assert.match(page, /href="\?page=2"/);
    assert.match(page, /no figures for this matter/);
    assert.doesNotMatch(page, /<[ibu]>|\u202e/);
  });
});
