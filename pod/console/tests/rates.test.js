// The refunds of orders with rates of tax, made in the office, and the month's report of them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decimal, exact } from "../src/shared/amounts.ts";
import { refundByRate } from "../src/shared/rates.ts";
import { act, confirm, controlOf, open, page, prepare, review, shop, useOffice, v1, ZONE } from "./office.js";
import { press, shows } from "./shop.js";

useOffice(["shop", "operate"]);

const fee = (unit_price, tax_rate, quantity = 1) => ({
  sku: `fee-${tax_rate}`,
  quantity,
  unit_price,
  tax_rate,
  stock: false,
});
const THREE_RATES = [fee("119", "19", 2), fee("107", "7"), fee("50", "0")];

/** Places a paid order, and opens its page. */
async function sell(name, terms = {}) {
  const purchase = { currency: "EUR", payment: "external", tax_included: true, lines: THREE_RATES, ...terms };
  const order = `orders/${(await v1(`customers/${name}/orders/1`, purchase)).ref}`;
  await open(order);
  return order;
}

const describe = (taxes) => taxes.map(({ rate, amount, tax }) => `${amount} with ${tax} at ${rate}`);
const lastRefund = async (order) => describe((await v1(order)).refunds.at(-1).taxes);

/** Voids the newest standing refund. */
async function voidNewest(kind) {
  const buttons = page.getByRole("button", { name: `Void ${kind}` });
  await buttons.first().click();
  await review({ Reason: "reversed" });
  await confirm();
}

test("returns, goodwill, a won chargeback and a failed refund reach the month's report at their rates", async () => {
  const german = await sell("german", { tax_region: "DE", discount: "39.5" });
  for (const text of ["Tax included, 19 % in €214.20", "€6.30 (7 %)", "Tax region"]) await shows(page, "#view", text);

  await press(page, "Refund");
  await page.locator(".picker input").first().fill("1");
  assert.equal(await controlOf("Rate of tax").isVisible(), false);
  await review({});
  await shows(page, "dialog", "€107.10 at 19 %, with €17.10 of tax.");
  await confirm();
  await shows(page, ".history", "€107.10 at 19 %, with €17.10 of tax");

  await press(page, "Refund");
  await controlOf("Amount").fill("24.84");
  assert.equal(await controlOf("Tax in").isVisible(), false);
  await review({});
  await confirm();
  assert.deepEqual(await lastRefund(german), ["10.71 with 1.71 at 19", "9.63 with 0.63 at 7", "4.5 with 0 at 0"]);

  await press(page, "Record chargeback");
  await review({ Amount: "86.68", "Rate of tax": ["7"] });
  await shows(page, "dialog", "Only €86.67 is left to refund at 7 %.");
  await review({ Amount: "10.70", "Tax in": "5.68" });
  await shows(page, "dialog", "must include from €0.00 to €5.67 of tax");
  await review({ "Tax in": "" });
  await confirm();
  assert.deepEqual(await lastRefund(german), ["10.7 with 0.7 at 7"]);
  await voidNewest("chargeback");

  const french = await sell("french", { tax_region: "FR", tax_included: false, lines: [fee("3.6", "5.5", 10)] });
  await shows(page, "#view", "Tax, 5.5 % on €36.00");
  await act("Refund", { Amount: "3.79", "Tax in": "0.20" }, "Refund €3.79?");
  await voidNewest("refund");
  await act("Refund again", {}, "Refund €3.79?");
  assert.deepEqual(await lastRefund(french), ["3.79 with 0.2 at 5.5"]);

  process.env.KASSA_TOKEN = shop.tokens.operate;
  const month = new Date().toLocaleDateString("sv", { timeZone: ZONE }).slice(0, 7);
  const { taxes } = JSON.parse(shop.run("report", "--json", "--month", month, "--zone", ZONE));
  assert.deepEqual(
    taxes.map((row) => [row.tax_region, row.rate, row.refunds_tax, row.voids_tax, row.due_net, row.due_tax]),
    [
      ["DE", "19", "18.81", "0", "81", "15.39"],
      ["DE", "7", "1.33", "0.7", "81", "5.67"],
      ["DE", "0", "0", "0", "40.5", "0"],
      ["FR", "5.5", "0.4", "0.2", "32.41", "1.78"],
    ],
  );
});

/** An order whose refund of these `taxes` is voided. `meanwhile` are the taxes of a refund that came after the void. */
async function withVoidedRefund(name, taxes, meanwhile) {
  const order = await sell(name);
  await v1(`${order}/refunds/failed`, { taxes, reason: "" });
  await v1(`${order}/refunds/failed/void`, { reason: "card closed" }, "POST");
  if (meanwhile) await v1(`${order}/refunds/other`, { ...meanwhile, reason: "" });
  await open(order);
  return order;
}

test("Refund again takes what fits at the former rate, and splits the rest", async () => {
  const unit = { lines: [{ line: 1, quantity: 1 }], taxes: [{ rate: "7", amount: "28.8" }] };
  const order = await withVoidedRefund("used-up", [{ rate: "7", amount: "107" }], unit);
  await act("Refund again", {}, "Refund €107.00?");
  assert.deepEqual(await lastRefund(order), ["23.8 with 3.8 at 19", "78.2 with 5.12 at 7", "5 with 0 at 0"]);
});

test("Refund again keeps the former rates if less is owed", async () => {
  const former = [
    { rate: "19", amount: "23.8" },
    { rate: "0", amount: "10" },
  ];
  const order = await withVoidedRefund("less", former, { taxes: [{ rate: "7", amount: "3.8" }], to: "wallet" });
  await press(page, "Refund again");
  await review({ Amount: "30.01" });
  await shows(page, "dialog", "up to €30.00.");
  await review({ Amount: "16.90" });
  await confirm();
  assert.deepEqual(await lastRefund(order), ["11.9 with 1.9 at 19", "5 with 0 at 0"]);
});

test("the steps for a low wallet repeat the former taxes", async () => {
  const customer = "customers/spender";
  const adjust = (id, delta) => v1(`${customer}/adjustments/${id}`, { delta, currency: "EUR", reason: "" });
  await v1(customer, {});
  await adjust("gift", "295");
  const order = await sell("spender", { wallet_amount: "295" });
  await v1(`${order}/refunds/failed`, { amount: "40", reason: "" });
  const { refunds } = await v1(`${order}/refunds/mixed`, { amount: "197.5", reason: "" });
  await v1(`${order}/refunds/failed/void`, { reason: "card closed" }, "POST");
  await adjust("spent", "-137.5");
  await open(order);
  await press(page, "Void refund");
  await shows(page, "dialog", "take all of them");
  const steps = await page.locator("dialog ol li").allTextContents();
  await page.keyboard.press("Escape");

  await adjust("added", "137.5");
  await v1(`${order}/refunds/mixed/void`, { reason: "a mistake" }, "POST");
  await open(order);
  for (const step of steps.filter((step) => step.startsWith("Press Refund"))) {
    const [, amount, rate, tax, target] = step.match(/refund €(\S+) at the rate of (\S+) % with €(\S+) of tax (.*)/);
    const to = target === "to the wallet." ? "wallet" : "payment";
    await prepare("Refund", { Amount: amount, "Rate of tax": [rate], "Tax in": tax, "Refund to": [to] }, "Refund €");
    await confirm();
  }
  const repeated = (await v1(order)).refunds.flatMap(({ taxes }) => taxes);
  for (const { rate, ...former } of refunds[1].taxes) {
    const sumOf = (field) => repeated.reduce((sum, it) => (it.rate === rate ? sum + exact(it[field]) : sum), 0n);
    assert.deepEqual({ amount: decimal(sumOf("amount")), tax: decimal(sumOf("tax")) }, former);
  }
  assert.equal((await v1(customer)).balances.EUR, "137.5");
});

test("the office splits random refunds as kassa does", async () => {
  let seed = 1;
  const below = (limit) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % limit;
  };
  for (let number = 0; number < 40; number++) {
    const [currency, coin] = [
      ["JPY", exact("1")],
      ["EUR", exact("0.01")],
      ["KWD", exact("0.001")],
    ][number % 3];
    const coins = (count) => decimal(coin * BigInt(count));
    const line = () => fee(coins(1 + below(number % 2 ? 9 : 9_999)), ["19", "7", "5.5", "0"][below(4)], 1 + below(7));
    const purchase = { lines: Array.from({ length: 5 }, line), discount: coins(below(5)), tax_included: !below(2) };
    let order = await v1(`customers/random/orders/${number}`, { ...purchase, currency, payment: "external" });
    // The first refunds name no amount, since kassa may have no default after one that does.
    for (let step = 0; step < 5 && order.refunded !== order.total; step++) {
      const left = order.lines.map(({ quantity, refunded }, line) => ({
        line,
        quantity: below(quantity - refunded + 1),
      }));
      const units = left.filter(({ quantity }) => quantity > 0 && below(2));
      const coinsLeft = Number((exact(order.total) - exact(order.refunded)) / coin);
      const amount = step < 2 ? undefined : coins(1 + below(coinsLeft));
      if (!amount && !units.length) continue;
      const expected = refundByRate(order, units, amount && exact(amount));
      const request = { lines: units.length ? units : undefined, amount, reason: "" };
      order = await v1(`orders/${order.ref}/refunds/${step}`, request);
      const parts = expected.map(({ rate, amount, tax }) => ({ rate, amount: decimal(amount), tax: decimal(tax) }));
      assert.deepEqual(order.refunds.at(-1).taxes, parts, `order ${number}, refund ${step}`);
    }
  }
});
