// A quantity or an amount is read as it was typed, or refused.

import assert from "node:assert/strict";
import { test } from "node:test";
import { confirm, controlOf, hasNoWarning, loaded, open, page, review, sell, useOffice, v1 } from "./office.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop"]);

const title = () => page.locator("#dialog-title").textContent();

/** Types key by key, because a number field drops some characters as they come. */
async function type(control, text) {
  await control.clear();
  await control.pressSequentially(text);
}

const refusalOf = (control) => control.evaluate((input) => input.validationMessage);

async function turnWheel(control) {
  await control.click();
  // Chromium lets the wheel change a number field only if somebody listens to it.
  const turned = await control.evaluateHandle((input) => ({
    promise: new Promise((resolve) => input.addEventListener("wheel", () => requestAnimationFrame(resolve))),
  }));
  await page.mouse.wheel(0, 100);
  await turned.evaluate(({ promise }) => promise);
}

test("each field for a quantity refuses what it could misread, and ignores the mouse wheel", async () => {
  const { item, order } = await sell("typed", { lines: [{ sku: "typed", quantity: 20 }] });
  await v1(`${item}/adjustments/more`, { delta: 2000, reason: "delivery" });
  await v1(`${order}/shipments/half`, { lines: [{ line: 0, quantity: 10 }] });
  for (const [path, action, label] of [
    [item, "Receive", /^Units/],
    [item, "Count", /^Units/],
    [item, "Transfer", /^Units/],
    [order, "Ship", /^Units/],
    [order, "Cancel", /^Units/],
    [order, "Refund", /^Units/],
    ["", null, /^Below/],
    ["orders?show=pack", null, /^of how many/],
    ["orders?show=pack", null, /^Packer$/],
  ]) {
    await open(path);
    if (action) await press(page, action);
    const control = page.getByLabel(label);
    for (const text of ["12,00", "2,5", "1.000", "0,001", "1e0", "1 0", "-1"]) {
      await type(control, text);
      assert.match(await refusalOf(control), /Enter a whole number/, `${text} in ${action ?? label}`);
    }
    await type(control, "1");
    assert.equal(await refusalOf(control), "");
    await type(control, "2");
    await turnWheel(control);
    assert.equal(await control.inputValue(), "2");
  }
});

test("a refused quantity stops its form, and digits or grouped thousands are recorded", async () => {
  const item = "items/grouped";
  await v1(item, { price: "1" });
  await open(item);
  await press(page, "Receive");
  await type(controlOf("Units"), "12,00");
  await review({});
  assert.equal(await title(), "Receive grouped");
  for (const [text, units] of [
    ["1200", "1,200"],
    [" 12 ", "12"],
    ["10,000", "10,000"],
  ]) {
    await type(controlOf("Units"), text);
    await review({});
    assert.equal(await title(), `Receive ${units} units of grouped?`);
    await hasNoWarning();
    await press(page, "Back");
  }
  await review({});
  await confirm();
  assert.equal((await v1(item)).on_hand, 10_000);

  await open("");
  await type(page.getByLabel("Below"), "20,000");
  await press(page, "Set");
  await shows(page, "#view section", /Low stock.*grouped/);
});

test("digits that are typed into a new form of an item are its quantity, and choose no location", async () => {
  const item = "items/shelved";
  await v1(item, { price: "1", locations: ["1-A", "2-B", "8-C"] });
  await v1(`${item}/adjustments/first`, { delta: 5, location: "1-A", reason: "delivery" });
  for (const [action, question] of [
    ["Count", "Set shelved at 1-A to 28 units?"],
    ["Receive", "Receive 28 units of shelved at 1-A?"],
    ["Transfer", "Transfer 28 units of shelved from 1-A to 2-B?"],
  ]) {
    await open(item);
    await press(page, action);
    await page.locator("dialog form").waitFor();
    await page.keyboard.type("28");
    await page.keyboard.press("Enter");
    assert.equal(await title(), question);
    await confirm();
  }
});

test("a quantity outside its range is refused, until a button or another field mends that", async () => {
  await open((await sell("range")).order);
  await press(page, "Ship");
  await type(controlOf("Units"), "7");
  assert.equal(await refusalOf(controlOf("Units")), "Enter a number from 0 to 6.");
  await press(page, "All");
  await review({});
  assert.equal(await title(), "Ship 6 units?");

  await open("orders?show=pack");
  await loaded();
  const packer = page.getByLabel("Packer", { exact: true });
  await type(packer, "3");
  assert.equal(await refusalOf(packer), "Enter a number from 1 to 1.");
  await type(page.getByLabel("of how many packers"), "3");
  assert.equal(await refusalOf(packer), "");
});

const [DECIMALS, NO_AMOUNT] = [/has too many decimals/, /is not an amount/];

/** The currency, the typed text, and what becomes of it as an amount and, if that differs, as a price. */
const AMOUNTS = [
  ["JPY", "17000", /¥17,000\b/],
  ["JPY", "1,063", /¥1,063\b/],
  ["JPY", "1700.000", DECIMALS],
  ["JPY", "17,00", DECIMALS],
  ["JPY", "17.5", DECIMALS, /¥17\.5\b/],
  ["JPY", "0,063", NO_AMOUNT],
  ["EUR", "6,95", /€6\.95\b/],
  ["EUR", "1,234.50", /€1,234\.50\b/],
  ["EUR", "0.500", DECIMALS],
  ["EUR", "0.955", DECIMALS, /€0\.955\b/],
  ["EUR", "1,063", NO_AMOUNT],
  ["EUR", "12,34.50", NO_AMOUNT],
  ["EUR", "1.234,50", NO_AMOUNT],
  ["IQD", "1.000", /IQD\s1\.000\b/],
  ["IQD", "1,000", NO_AMOUNT],
  ["No currency", "1.5000", / 1\.50\b/],
  ["No currency", "0.125", / 0\.125\b/],
  ["No currency", "1234.567", / 1,234\.567\b/],
  ["No currency", "1,063", NO_AMOUNT],
];

const chooseCurrency = (currency) =>
  currency === "No currency" ? { Currency: [currency] } : { Currency: ["other"], "Three-letter": currency };

test("amounts and prices take only the decimals and the grouping that their currency makes plain", async () => {
  const { item, customer } = await sell("amounts");
  for (const [path, action, label, more] of [
    [customer, "Adjust wallet", "Amount", { Reason: "gift" }],
    [item, "Change price", "New price", {}],
  ]) {
    await open(path);
    await press(page, action);
    for (const [currency, text, asAmount, asPrice = asAmount] of AMOUNTS) {
      await review({ ...chooseCurrency(currency), [label]: text, ...more });
      const [refusal] = await page.locator("dialog .bad").allTextContents();
      assert.match(refusal ?? (await title()), path === item ? asPrice : asAmount, `${text} ${currency} in ${action}`);
      if (!refusal) await press(page, "Back");
    }
  }
});

/** Reviews the form, which has to refuse a number with two meanings. Gives the spellings that the message offers. */
async function offeredSpellings(fields) {
  await review(fields);
  const [refusal] = await page.locator("dialog .bad").allTextContents();
  assert.match(refusal ?? (await title()), /can be read in two ways/, JSON.stringify(fields));
  return refusal.match(/(?<=write )[\d.,]*\d/gi);
}

/** The currency, the typed text, and the spellings on offer for an amount and, if they differ, for a price. */
const TWO_MEANINGS = [
  ["No currency", "1.000", ["1000", "1"]],
  ["No currency", " 12.345 ", ["12345", "12.3450"]],
  ["JPY", "1.500", ["1500"], ["1500", "1.5"]],
  ["JPY", "170.000", ["170000", "170"]],
  ["EUR", "1.500", ["1500", "1.5"]],
  ["EUR", "2.955", ["2955"], ["2955", "2.9550"]],
  ["CLF", "1.234", ["1234", "1.2340"]],
];

test("a point that may separate thousands is refused, and each spelling on offer is read as it is written", async () => {
  const { item, customer } = await sell("points");
  for (const [path, action, label, more] of [
    [customer, "Adjust wallet", "Amount", { Reason: "gift" }],
    [item, "Change price", "New price", {}],
  ]) {
    await open(path);
    await press(page, action);
    for (const [currency, text, forAmount, forPrice = forAmount] of TWO_MEANINGS) {
      const spellings = await offeredSpellings({ ...chooseCurrency(currency), [label]: text, ...more });
      assert.deepEqual(spellings, path === item ? forPrice : forAmount, `${text} ${currency} in ${action}`);
      for (const spelling of spellings) {
        await review({ [label]: spelling });
        const shown = (await title()).match(/\d[\d,.]*/)?.[0].replaceAll(",", "");
        assert.equal(Number(shown), Number(spelling), `${spelling} ${currency} in ${action}`);
        await press(page, "Back");
      }
    }
  }
});

test("a refund and a payment refuse such a point too, and record the spelling on offer", async () => {
  const lines = [{ sku: "unnamed", quantity: 1, unit_price: "5000" }];
  const { order } = await sell("unnamed", { currency: undefined, lines, discount: "0", ship: false });
  for (const [action, fields] of [
    ["Refund", {}],
    ["Record payment", { "What happened": ["withdrawn"] }],
  ]) {
    await open(order);
    await press(page, action);
    const [thousands] = await offeredSpellings({ ...fields, Amount: "1.000" });
    await review({ Amount: thousands });
    await confirm();
  }
  const { refunded, outstanding } = await v1(order);
  assert.deepEqual([refunded, outstanding], ["1000", "1000"]);

  await open((await sell("taxed")).order);
  await press(page, "Refund");
  assert.deepEqual(await offeredSpellings({ Amount: "20", Tax: "1.500" }), ["1500", "1.5"]);
  await looksRight(page, "office-two-meanings");
});

test("a refund's amount and tax are read likewise", async () => {
  const { order } = await sell("yen", { currency: "JPY", ship: false });
  await open(order);
  await press(page, "Refund");
  for (const fields of [
    { Amount: "1.00", Tax: "0" },
    { Amount: "1,063", Tax: "1.0" },
  ]) {
    await review(fields);
    await shows(page, "dialog .bad", "has too many decimals: JPY has none. Write it like 1234 or 1,234.");
  }
  await looksRight(page, "office-too-many-decimals");
  await review({ Tax: "1" });
  await confirm();
  assert.equal((await v1(order)).refunded, "1063");
});
