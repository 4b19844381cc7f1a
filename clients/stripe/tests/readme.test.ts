// The README's samples for Checkout, the Payment Element and debits, compiled and run as they stand there.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { endDebit } from "./bank.js";
import { DEBIT, statusOf } from "./sales.js";
import { open } from "./settling.js";
import { kassa, scratch, stripe, variablesWith } from "./setup.js";

const README = readFileSync("README.md", "utf8");
const SHOP = `${scratch}/shop`;
const SETTINGS = { KASSA_STRIPE_ORDERS: README.match(/KASSA_STRIPE_ORDERS=(\S+)/)![1]! };
const [, section = ""] = README.match(/^## Checkout and the Payment Element$(.*?)^#/ms) ?? [];
const blocks = [...section.matchAll(/```js\n(.*?)```/gs)].map((it) => it[1]);
const [hold, checkout, checkoutReturn, element, elementReturn, extend] = blocks;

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

/** Pastes the parts into a file, which is the program's last parameter. Returns the lines that the program prints. */
async function run(parts: (string | undefined)[], extension: string, program: string, ...parameters: string[]) {
  const file = `${SHOP}/${randomUUID()}.${extension}`;
  writeFileSync(file, parts.join("\n"));
  const env = { PATH: process.env.PATH, ...variablesWith(SETTINGS) };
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

test("the samples pass strict TypeScript", async () => {
  assert.equal(blocks.length, 6);
  const flags = "--noEmit --strict --noUnusedLocals --skipLibCheck --module nodenext --types node".split(" ");
  for (const flow of [
    [checkout, checkoutReturn],
    [element, elementReturn, extend],
  ]) {
    await run([hold, ...flow], "mts", resolve("node_modules/.bin/tsc"), ...flags);
  }
});

test("Checkout pays the order", async () => {
  const { order, id, outcome } = await buy(checkout, payAtCheckout("pm_card_visa"), checkoutReturn);
  const { payment_intent } = await stripe.checkout.sessions.retrieve(id);
  assert.deepEqual([outcome, order.reference, await statusOf(order.reference!)], ["paid", payment_intent, "succeeded"]);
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
  assert.deepEqual([await statusOf(id), (await open(SETTINGS).settle(id)).outcome], ["succeeded", "paid"]);
});
