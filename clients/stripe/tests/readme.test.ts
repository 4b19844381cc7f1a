// The samples of today's README and of the last release's, compiled and run as they stand there.

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { before, describe, test } from "node:test";
import { promisify } from "node:util";
import { endDebit } from "./bank.js";
import { authorize, DEBIT, placeHold, statusOf } from "./sales.js";
import { open } from "./settling.js";
import { kassa, scratch, stripe, variablesWith } from "./setup.js";

const SHOP = `${scratch}/shop`;
const TSC = resolve("node_modules/.bin/tsc");
const STRICT = "--noEmit --strict --noUnusedLocals --skipLibCheck --module nodenext --types node".split(" ");
const LAST_RELEASE = "887cdcaa";
const KASSA_STRIPE_CLUSTER = "shop";

// What happens between two blocks.
const RELEASE = "await cards.kassa.releaseOrderByRef(order.ref);";
const payAtCheckout = (payment_method: string) =>
  `await fetch(session.url, { method: "POST", body: new URLSearchParams({ payment_method: "${payment_method}" }), redirect: "manual" });`;
const confirm = (payment_method: string) =>
  `await cards.stripe.paymentIntents.confirm(payment.id, { payment_method: "${payment_method}" });`;

before(() => {
  mkdirSync(`${SHOP}/node_modules`, { recursive: true });
  symlinkSync(resolve("."), `${SHOP}/node_modules/kassa-stripe`);
  symlinkSync(resolve("node_modules/@types"), `${SHOP}/node_modules/@types`);
});

describe("today's README", () => testSamples(readFileSync("README.md", "utf8")));

describe("the last release's README", () =>
  testSamples(execFileSync("git", ["show", `${LAST_RELEASE}:./README.md`], { encoding: "utf8" })));

function testSamples(readme: string): void {
  const settings = { KASSA_STRIPE_ORDERS: readme.match(/KASSA_STRIPE_ORDERS=(\S+)/)![1]!, KASSA_STRIPE_CLUSTER };
  const blocks = [...readme.matchAll(/```js\n(.*?)```/gs)].map((it) => it[1]);
  const [library, hold, checkout, checkoutReturn, element, elementReturn, extend] = blocks;

  /** Pastes the parts into a file, which is the program's last parameter. Returns the lines that the program prints. */
  async function run(parts: (string | undefined)[], extension: string, program: string, ...parameters: string[]) {
    const file = `${SHOP}/${randomUUID()}.${extension}`;
    writeFileSync(file, parts.join("\n"));
    const env = { PATH: process.env.PATH, ...variablesWith(settings) };
    const { stdout } = await promisify(execFile)(program, [...parameters, file], { cwd: SHOP, env }).catch((error) =>
      assert.fail(`${error.message}${error.stdout}`),
    );
    return stdout.trim().split("\n");
  }

  /** Returns the order afterwards, the id in the flow's first line, and the outcome on its return page. */
  async function buy(...flow: (string | undefined)[]) {
    const [ref, start, outcome] = await run([hold, "console.log(order.ref);", ...flow], "mjs", process.execPath);
    return { order: await kassa.getOrderByRef(ref!), id: start!.match(/(cs_test|pi)_[^_]+/)![0], outcome };
  }

  test("the library's sample settles a payment, and refuses a webhook without a signature", async () => {
    const { order } = await placeHold({ metadata: { channel: "web" } });
    const payment = await authorize(order, {
      metadata: { kassa_order: order.ref, kassa_cluster: KASSA_STRIPE_CLUSTER },
    });
    const given = `const paymentId = "${payment}", request = new Request("http://127.0.0.1/webhook", { method: "POST", body: "{}" });`;
    const parts = [given, library, "console.log(outcome, response.status);", "process.exit();"];
    await run(parts, "mts", TSC, ...STRICT);
    assert.deepEqual([await run(parts, "mjs", process.execPath), await statusOf(payment)], [["paid 400"], "succeeded"]);
  });

  test("the samples pass strict TypeScript", async () => {
    assert.equal(blocks.length, 7);
    for (const flow of [
      [checkout, checkoutReturn],
      [element, elementReturn, extend],
    ]) {
      await run([hold, ...flow], "mts", TSC, ...STRICT);
    }
  });

  test("Checkout pays the order", async () => {
    const { order, id, outcome } = await buy(checkout, payAtCheckout("pm_card_visa"), checkoutReturn);
    const { payment_intent } = await stripe.checkout.sessions.retrieve(id);
    assert.deepEqual(
      [outcome, order.reference, await statusOf(order.reference!)],
      ["paid", payment_intent, "succeeded"],
    );
  });

  test("the hold outlasts an unpaid Checkout Session, which can be expired", async () => {
    const { order, id, outcome } = await buy(checkout, checkoutReturn);
    const session = await stripe.checkout.sessions.expire(id);
    assert.deepEqual([outcome, session.status], ["open", "expired"]);
    assert.ok(Date.parse(order.expires_at!) > session.expires_at * 1000, order.expires_at!);
  });

  test("the Payment Element pays the order", async () => {
    const { order, id, outcome } = await buy(element, confirm("pm_card_visa"), elementReturn);
    assert.deepEqual([outcome, order.reference, await statusOf(id)], ["paid", id, "succeeded"]);
  });

  test("in both flows, a late card payment is cancelled", async () => {
    for (const flow of [
      [checkout, RELEASE, payAtCheckout("pm_card_visa"), checkoutReturn],
      [element, RELEASE, confirm("pm_card_visa"), elementReturn],
    ]) {
      assert.equal((await buy(...flow)).outcome, "canceled");
    }
  });

  test("a debit is charged without a capture, and its hold waits", async () => {
    const { order, id, outcome } = await buy(element, confirm(DEBIT.payment_method), elementReturn, extend);
    assert.equal(outcome, "open");
    assert.ok(Date.parse(order.expires_at!) - Date.now() > 5 * 86_400_000, order.expires_at!);
    await endDebit(id, "succeeded");
    assert.deepEqual([await statusOf(id), (await open(settings).settle(id)).outcome], ["succeeded", "paid"]);
  });
}
