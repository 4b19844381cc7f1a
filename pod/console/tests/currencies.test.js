// The currency that the office preselects, and the ones that it warns of. Each test adds to the sales of the one before.

import assert from "node:assert/strict";
import { test } from "node:test";
import { confirm, controlOf, hasNoWarning, open, page, prepare, review, useOffice, v1 } from "./office.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop"]);

const CREDIT = { Amount: "5", Reason: "gift" };
const HOLD = { hold_seconds: 900 };

const chosen = () => controlOf("Currency").evaluate((choice) => choice.selectedOptions[0].text);
const warnings = async () => (await page.locator("dialog .warn").allTextContents()).join(" ");

function order(customer, currency, terms) {
  const lines = [{ sku: "fee", quantity: 1, unit_price: "1", stock: false }];
  return v1(`customers/${customer}/orders/${crypto.randomUUID()}`, { currency, lines, payment: "external", ...terms });
}

/** Opens the form, and returns the currency with which it begins. */
async function preselected(path, action = "Adjust wallet") {
  await open(path);
  await press(page, action);
  return chosen();
}

test("before the first sale, no currency is preselected, and both forms say that they could not check it", async () => {
  await v1("items/mug", { price: "7.25", prices: { EUR: "8" } });
  await order("browser", "USD", HOLD);
  assert.equal(await preselected("customers/browser"), "Choose …");
  await review(CREDIT);
  await shows(page, "#dialog-title", "Adjust the wallet");
  await looksRight(page, "office-no-currency");
  await review({ Currency: ["other"], "Three-letter": "GBP" });
  await shows(page, "#dialog-title", "Add £5.00");
  assert.match(
    await warnings(),
    /could not check the currency, because the shop has no recent sales. Only orders in GBP/,
  );
  await open("items/mug");
  await prepare(
    "Change price",
    { Currency: ["No currency"], "New price": "9" },
    "Sell mug without a currency for 9.00?",
  );
  assert.match(await warnings(), /could not check the currency.*Only orders without a currency/);
  await looksRight(page, "office-unchecked-currency");
});

test("an order of 0 is no evidence of the shop's currency, or of the customer's", async () => {
  await order("sampler", undefined, { discount: "1" });
  await order("sampler", "USD", { discount: "1" });
  await order("taster", undefined, { discount: "1" });
  for (const customer of ["sampler", "taster", "browser"]) {
    assert.equal(await preselected(`customers/${customer}`), "Choose …");
    await review({ Currency: ["unnamed"], ...CREDIT });
    assert.match(await warnings(), /could not check the currency/);
  }
});

test("an item's price is no evidence of a currency, and neither is an earlier credit", async () => {
  await order("regular", "EUR");
  await v1("customers/new", {});
  await open("customers/new");
  await prepare("Adjust wallet", { Currency: ["No currency"], ...CREDIT }, "Add 5.00");
  assert.match(await warnings(), /sold only in EUR. Such orders cannot use an amount without a currency/);
  await looksRight(page, "office-unused-currency");
  await confirm();
  assert.equal(await preselected("customers/new"), "EUR");
  await review(CREDIT);
  await hasNoWarning();
});

test("a price in a currency without sales gets a warning, even if the item has one already", async () => {
  await v1("items/cup", { price: "7", prices: { AUD: "12", EUR: "8" } });
  for (const [currency, named] of [
    ["No currency", "without a currency"],
    ["AUD", "in AUD"],
  ]) {
    await open("items/cup");
    await prepare("Change price", { Currency: [currency], "New price": "9" }, "?");
    assert.match(await warnings(), new RegExp(`cannot use an amount ${named}`));
  }
  assert.equal(await preselected("items/cup", "Change price"), "EUR");
  await review({ "New price": "9" });
  await hasNoWarning();
});

test("abandoned holds decide no currency, even if they fill the page", async () => {
  for (let paid = 0; paid < 3; paid++) await order("traveller", "EUR");
  for (let holds = 0; holds < 11; holds++) await order("traveller", "USD", HOLD);
  assert.equal(await preselected("customers/traveller"), "EUR");
  await review({ Currency: ["other"], "Three-letter": "USD", ...CREDIT });
  assert.match(await warnings(), /cannot use an amount in USD/);
});

test("taking money out preselects a funded balance, gets no warning, and keeps the user's own choice", async () => {
  await v1("customers/regular/adjustments/mistake", { delta: "5", currency: "CHF", reason: "gift" });
  assert.equal(await preselected("customers/regular"), "EUR");
  for (const [direction, currency] of [
    ["take", "CHF"],
    ["add", "EUR"],
    ["take", "CHF"],
  ]) {
    await controlOf("Change").selectOption(direction);
    assert.equal(await chosen(), currency);
  }
  await review(CREDIT);
  await shows(page, "#dialog-title", "Take CHF");
  await hasNoWarning();
  await press(page, "Back");
  await controlOf("Currency").selectOption("No currency");
  await controlOf("Change").selectOption("add");
  assert.equal(await chosen(), "No currency");
});

test("if the orders or the sales cannot be read, they preselect nothing", async () => {
  const refuse = (url) => page.route(url, (route) => route.fulfill({ status: 404, body: "from a proxy" }));
  await open("customers/regular");
  await refuse("**/customers/regular/orders?*");
  await press(page, "Adjust wallet");
  assert.equal(await chosen(), "Choose …");

  await refuse("**/reports/sales?*");
  assert.equal(await preselected("customers/new"), "Choose …");
  await review({ Currency: ["No currency"], ...CREDIT });
  assert.match(await warnings(), /recent sales could not be read/);
  assert.equal(await preselected("customers/traveller"), "EUR");
});

test("without recent sales, only the currency in which the customer has paid counts as checked", async () => {
  await page.route("**/reports/sales?*", (route) => route.fulfill({ json: { data: [], truncated: false } }));
  assert.equal(await preselected("customers/traveller"), "EUR");
  await review(CREDIT);
  await shows(page, "#dialog-title", "Add €5.00");
  await hasNoWarning();
  await press(page, "Back");
  await review({ Currency: ["unnamed"] });
  assert.match(await warnings(), /could not check the currency/);
});

test("the customer's own currency gets no warning, although the shop's recent sales in it are only refunds", async () => {
  await order("british", "GBP");
  await page.route("**/reports/sales?*", async (route) => {
    const report = await (await route.fetch()).json();
    const data = report.data.map((row) =>
      row.currency === "GBP" ? { ...row, orders: 0, sales: "0", refunds: "1" } : row,
    );
    await route.fulfill({ json: { ...report, data } });
  });
  assert.equal(await preselected("customers/british"), "GBP");
  await review(CREDIT);
  await hasNoWarning();
  await open("customers/new");
  await prepare("Adjust wallet", { Currency: ["other"], "Three-letter": "GBP", ...CREDIT }, "Add £5.00");
  assert.match(await warnings(), /cannot use an amount in GBP/);
});

test("among several currencies with paid orders, the user chooses", async () => {
  await order("british", "EUR");
  for (const customer of ["british", "new"]) assert.equal(await preselected(`customers/${customer}`), "Choose …");
  await review({ Currency: ["GBP"], ...CREDIT });
  await shows(page, "#dialog-title", "Add £5.00");
  await hasNoWarning();
});
