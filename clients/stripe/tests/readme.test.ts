// The README's lines for Checkout, the Payment Element and debits, as they stand there.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type Stripe, toStripeAmount } from "../src/index.js";
import { endDebit } from "./bank.js";
import { DEBIT, payAtCheckout, placeHold } from "./sales.js";
import { cards } from "./settling.js";
import { kassa, stripe } from "./setup.js";

const [, section = ""] =
  readFileSync("README.md", "utf8").match(/^## Checkout and the Payment Element$(.*?)^#/ms) ?? [];
const [common, checkout, returnPage, element, extend] = [...section.matchAll(/```js\n(.*?)```/gs)].map((it) => it[1]);

/** Runs a block with these variables, and returns its variable `result`. */
function run<T>(block: string | undefined, variables: object, result = "undefined"): Promise<T> {
  const scope = { cards, toStripeAmount, ...variables };
  const body = `return (async () => { ${common}${block}; return ${result}; })()`;
  return new Function(...Object.keys(scope), body)(...Object.values(scope));
}

test("the README's Checkout pays a held order", async () => {
  const { order } = await placeHold();
  const { payment, location } = await payAtCheckout(await run(checkout, { order }, "session"));
  const sessionId = new URL(location).searchParams.get("session");
  assert.equal(await run(returnPage, { order, sessionId }, "outcome"), "paid");
  assert.equal((await kassa.getOrderByRef(order.ref)).reference, payment);
});

test("the README's Payment Element pays a held order with a card", async () => {
  const { order } = await placeHold();
  const { id } = await run<Stripe.PaymentIntent>(element, { order }, "payment");
  await stripe.paymentIntents.confirm(id, { payment_method: "pm_card_visa" });
  assert.deepEqual(await cards.settle(id), { outcome: "paid", matters: [] });
});

test("the README's hold waits for a debit", async () => {
  const { order } = await placeHold();
  const { id } = await run<Stripe.PaymentIntent>(element, { order }, "payment");
  await stripe.paymentIntents.confirm(id, { payment_method: DEBIT.payment_method });
  assert.equal((await cards.settle(id)).outcome, "open");
  await run(extend, { order });
  const { expires_at } = await kassa.getOrderByRef(order.ref);
  assert.ok(Date.parse(expires_at!) - Date.parse(order.expires_at!) > 5 * 86_400_000, expires_at!);
  await endDebit(id, "succeeded");
  assert.equal((await cards.settle(id)).outcome, "paid");
});
