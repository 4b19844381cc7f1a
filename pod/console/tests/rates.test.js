// The refunds of orders with rates of tax, made in the office, and the month's report of them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decimal, exact } from "../src/shared/amounts.ts";
import { refundByRate } from "../src/shared/rates.ts";
import { act, confirm, loaded, open, page, prepare, review, shop, useOffice, v1, ZONE } from "./office.js";
import { seededRandom } from "./random.js";
import { looksRight, press, shows } from "./shop.js";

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
const suggestions = () =>
  page.locator("dialog [inputmode=decimal]").evaluateAll((fields) => fields.map((field) => field.placeholder));
const lastRefund = async (order) => describe((await v1(order)).refunds.at(-1).taxes);

test("returns, goodwill, a write-off and a void reach the month's report at their rates", async () => {
  const german = await sell("german", { tax_region: "DE", discount: "39.5" });
  for (const text of ["Tax included, 19 % in €214.20", "€6.30 (7 %)", "Tax region"]) await shows(page, "#view", text);

  await press(page, "Refund");
  await page.locator(".picker input").first().fill("1");
  assert.deepEqual(await suggestions(), ["€107.10", "€0.00", "€0.00"]);
  await review({});
  await shows(page, "dialog", "€107.10 at 19 %, with €17.10 of tax.");
  await confirm();
  await shows(page, ".history", "€107.10 at 19 %, with €17.10 of tax");

  await press(page, "Refund");
  await review({ "Amount at 19": "10.71", "Amount at 7": "96.31" });
  await shows(page, "dialog .bad", "Only €96.30 is left at 7 %.");
  assert.deepEqual(await page.locator("dialog .field span").allTextContents(), [
    "Amount at 19 % (€107.10 is left)",
    "Amount at 7 % (€96.30 is left)",
    "Amount at 0 % (€45.00 is left)",
    "Refund to",
    "Reason (optional, no personal data)",
  ]);
  await looksRight(page, "office-amounts-by-rate");
  await page.keyboard.type("9.63");
  await review({ "Amount at 0": "4.5" });
  await confirm();
  assert.deepEqual(await lastRefund(german), ["10.71 with 1.71 at 19", "9.63 with 0.63 at 7", "4.5 with 0 at 0"]);
  await shows(page, ".sums", "Tax left at 19 %€15.39Tax left at 7 %€5.67Tax left at 0 %€0.00");

  await v1(`${german}/payments/dispute`, { amount: "-20", via: "provider", reason: "" });
  await open(german);
  await act("Write off", { "Amount at 7": "10.70" }, "Write off €10.70?");
  assert.deepEqual(await lastRefund(german), ["10.7 with 0.7 at 7"]);
  await loaded();
  await page.getByRole("button", { name: "Void" }).last().click();
  await review({ Reason: "the money has come" });
  await confirm();

  const french = await sell("french", { tax_region: "FR", tax_included: false, lines: [fee("3.6", "5.5", 10)] });
  await shows(page, "#view", "Tax, 5.5 % on €36.00");
  await act("Refund", { Amount: "3.80" }, "Refund €3.80?");
  assert.deepEqual(await lastRefund(french), ["3.8 with 0.19 at 5.5"]);

  process.env.KASSA_TOKEN = shop.tokens.operate;
  const month = new Date().toLocaleDateString("sv", { timeZone: ZONE }).slice(0, 7);
  const { taxes } = JSON.parse(shop.run("report", "--json", "--month", month, "--zone", ZONE));
  assert.deepEqual(
    taxes.map((row) => [row.tax_region, row.rate, row.refunds_tax, row.voids_tax, row.due_net, row.due_tax]),
    [
      ["DE", "19", "18.81", "0", "81", "15.39"],
      ["DE", "7", "1.33", "0.7", "81", "5.67"],
      ["DE", "0", "0", "0", "40.5", "0"],
      ["FR", "5.5", "0.19", "0", "32.39", "1.79"],
    ],
  );
});

test("a return after goodwill needs an amount at each of its rates, which a form keeps when it opens again", async () => {
  const order = await sell("goodwill");
  await v1(`${order}/refunds/goodwill`, { taxes: [{ rate: "19", amount: "59.5" }], reason: "" });
  await open(order);
  await prepare("Refund", { "Units of fee-19": "1", "Units of fee-7": "1", "Amount at 19": "59.50" }, "Refund order");
  await shows(page, "dialog .bad", "Enter the amount");
  await page.keyboard.type("107\n");
  await shows(page, "#dialog-title", "Refund €166.50?");
  await v1(`${order}/refunds/colleague`, { taxes: [{ rate: "0", amount: "50" }], reason: "" });
  await press(page, "Confirm");
  await shows(page, "dialog form .bad", "Nothing was recorded");
  await review({});
  await confirm();
  assert.deepEqual(await lastRefund(order), ["59.5 with 9.5 at 19", "107 with 7 at 7"]);
});

test("a typed amount changes only its own rate, and takes no tax from a cheap line's rounded one", async () => {
  const order = await sell("cheap", { lines: [{ ...fee("0.02", "19"), sku: "pin" }, ...THREE_RATES] });
  await act("Refund", { "Units of pin": "1", "Units of fee-7": "1", "Amount at 19": "20" }, "Refund €127.00?");
  assert.deepEqual(await lastRefund(order), ["20 with 3.19 at 19", "107 with 7 at 7"]);
});

test("a gift card is outside tax, and a write-off reaches it last", async () => {
  const card = { ...fee("50", "none"), sku: "gift-card" };
  const order = await sell("gift", { lines: [card, fee("119", "19")], payment: "invoice" });
  await shows(page, "#view", "outside tax");
  await v1(`${order}/payments/part`, { amount: "40", via: "other", reason: "" });
  await open(order);
  await act("Write off", {}, "Write off €129.00?");
  assert.deepEqual(await lastRefund(order), ["119 with 19 at 19", "10 with 0 at none"]);
  await shows(page, ".history", "€10.00 outside tax");
  assert.doesNotMatch(await page.locator("#view").textContent(), /none %/);
});

test("the office splits random refunds as kassa does", async () => {
  const below = seededRandom();
  for (let number = 0; number < 40; number++) {
    const [currency, coin] = [
      ["JPY", exact("1")],
      ["EUR", exact("0.01")],
      ["KWD", exact("0.001")],
    ][number % 3];
    const coins = (count) => decimal(coin * BigInt(count));
    const line = (rate) => fee(coins(1 + below(number % 2 ? 9 : 9_999)), rate, 1 + below(7));
    const lines = Array.from({ length: 5 }, () => line(["19", "7", "5.5", "0"][below(4)]));
    if (below(2)) lines.unshift(line("none"));
    const purchase = { lines, discount: coins(below(5)), tax_included: !below(2) };
    let order = await v1(`customers/random/orders/${number}`, { ...purchase, currency, payment: "external" });
    // The refunds of units come first, since kassa may have no default for them after an amount.
    for (let step = 0; step < 5 && order.refunded !== order.total; step++) {
      const left = order.lines.map(({ quantity, refunded }, line) => ({
        line,
        quantity: below(quantity - refunded + 1),
      }));
      const units = left.filter(({ quantity }) => step < 3 && quantity > 0 && below(2));
      const coinsLeft = Number((exact(order.total) - exact(order.refunded)) / coin);
      const amount = step < 3 ? undefined : coins(1 + below(coinsLeft));
      if (!amount && !units.length) continue;
      const expected = amount ? refundByRate(order, [], exact(amount)) : refundByRate(order, units);
      const request = { lines: units.length ? units : undefined, amount, reason: "" };
      order = await v1(`orders/${order.ref}/refunds/${step}`, request);
      const parts = expected.map(({ rate, amount, tax }) => ({ rate, amount: decimal(amount), tax: decimal(tax) }));
      assert.deepEqual(order.refunds.at(-1).taxes, parts, `order ${number}, refund ${step}`);
    }
  }
});
