// What the office says about money and about its own changes must be true, also after voids, lost answers and colleagues' changes.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  act,
  confirm,
  controlOf,
  hasNoWarning,
  loaded,
  loseAnswers,
  open,
  page,
  prepare,
  review,
  sell,
  useOffice,
  v1,
  warns,
} from "./office.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop"]);

const texts = (selector) => page.locator(selector).allTextContents();
const units = (quantity) => [{ line: 0, quantity }];

/** An order of four units of 25. */
const sellFour = (name, terms) =>
  sell(name, { lines: [{ sku: name, quantity: 4, unit_price: "25" }], discount: "0", ship: false, ...terms });

test("the void of a chargeback warns of units that were cancelled for nothing, and its advice pays them", async () => {
  const { order } = await sellFour("cancelled", { ship: true });
  await v1(`${order}/refunds/dispute`, { amount: "100", settled: true, reason: "fraud" });
  await open(order);
  await act("Cancel", {}, "Cancel 4 units and refund €0.00?");
  await shows(page, "#notice", "Cancelled 4 units, without a refund.");
  await prepare("Void", { Reason: "the dispute is won" }, "Void the chargeback");
  await warns(/After this void, €0.00 is refunded in all.*come to €100.00.*use Refund without units/);
  await looksRight(page, "office-void-below-units");
  await confirm();
  await prepare("Refund", { Amount: "100" }, "Refund €100.00?");
  await hasNoWarning();
  await confirm();
  await loaded();
  assert.deepEqual(await texts("#view .warn"), []);
});

test("a refund's form shows the units' value and earlier money, and warns of an amount above that value", async () => {
  const { order } = await sellFour("generous");
  await v1(`${order}/refunds/dispute`, { amount: "10", settled: true, reason: "fraud" });
  await open(order);
  await press(page, "Refund");
  await controlOf("Units").fill("1");
  await controlOf("Amount").fill("40");
  await shows(page, "dialog form", /€10.00 has gone back.*Value of the chosen units€25.00/);
  await warns("€40.00 is more than the chosen units' value of €25.00.");
  await looksRight(page, "office-above-value");
  await review({});
  await shows(page, "#dialog-title", "Refund €40.00?");
  await warns("€40.00 is more than the chosen units' value of €25.00.");
  await press(page, "Back");
  await review({ Amount: "15" });
  await shows(page, "#dialog-title", "Refund €15.00?");
  await hasNoWarning();
});

test("a form does not call a colleague's chargeback a refund", async () => {
  const { order } = await sellFour("overtaken");
  await open(order);
  await v1(`${order}/refunds/dispute`, { amount: "10", settled: true, reason: "fraud" });
  await press(page, "Refund");
  await warns("Chargeback: €10.00.");
});

test("what is typed after an error goes to the field that is wrong", async () => {
  const { order, item, customer } = await sellFour("focus", { ship: true });
  await v1(`${order}/shipments/half`, { lines: units(2) });
  await v1(`${order}/refunds/dispute`, { amount: "10", settled: true, reason: "fraud" });
  for (const [path, action, fields, typed, question] of [
    [order, "Refund", { Units: "1" }, "0", "Refund €0.00?"],
    [order, "Cancel", null, "40", "Cancel 2 units and refund €40.00?"],
    [order, "Refund", { Units: "1", Amount: "91" }, "9", "Refund €9.00?"],
    [order, "Refund", { Units: "1", Amount: "9", Tax: "1" }, "0", "Refund €9.00?"],
    [item, "Change price", { "New price": "1,000" }, "9", "Sell focus in EUR for €9.00?"],
    [item, "Transfer", { Units: "99" }, "2", "Transfer 2 units of focus from Main stock to Leeds?"],
    [customer, "Adjust wallet", { Amount: "0.001", Reason: "gift" }, "5", "Add €5.00 to the wallet?"],
  ]) {
    await open(path);
    await press(page, action);
    if (fields) await review(fields);
    await page.locator("dialog form").waitFor();
    await page.keyboard.type(`${typed}\n`);
    assert.equal(await page.locator("#dialog-title").textContent(), question);
  }
});

// This comes before the first sale in the unnamed currency, after which the shop does use that currency.
test("an id that was released but never placed decides no currency, and shows no money", async () => {
  const { customer } = await sell("abandoned");
  await v1("customers/stranger/orders/never/release", {}, "POST");
  await v1(`${customer}/orders/never/release`, {}, "POST");
  for (const path of ["customers/stranger", customer]) {
    await open(path);
    await prepare("Adjust wallet", { Amount: "5", Reason: "gift" }, "?");
    assert.equal(await page.locator("#dialog-title").textContent(), "Add €5.00 to the wallet?");
    await press(page, "Back");
    await review({ Currency: ["No currency"] });
    await warns("cannot use an amount without a currency");
    assert.deepEqual(
      (await texts("#view td")).filter((text) => text === "0.00"),
      [],
    );
  }
});

test("the office asks for a refund's amount exactly if kassa has no default, and otherwise suggests that default", async () => {
  const discounted = { currency: null, discount: "80" };
  const [one, scratch] = [{ lines: units(1) }, { amount: "20" }];
  const cases = [
    // The order's terms, its earlier refunds, the units that come back, and their default.
    [{}, [], 1, "25"],
    [{}, [scratch], 1, null],
    [{}, [scratch], 4, "80"],
    [{}, [{ ...scratch, isVoided: true }], 1, "25"],
    [{}, [{ ...one, amount: "26" }], 1, null],
    [{}, [{ ...one, amount: "26" }], 3, "74"],
    [{}, [{ ...one, amount: "24" }], 1, "25"],
    [{}, [{ ...one, amount: "24" }, scratch], 3, null],
    [{}, [{ ...one, isVoided: true }], 3, "75"],
    [{}, [{ ...one, isVoided: true }, { amount: "25" }], 3, null],
    [{}, [{ amount: "100" }], 1, null],
    [discounted, [], 1, null],
    [discounted, [], 4, "20"],
    [discounted, [{ ...one, amount: "5" }], 3, "15"],
    [discounted, [{ ...one, amount: "2" }], 3, null],
    // A unit's exact value is 5.0025.
    [{ ...discounted, discount: "79.99" }, [{ ...one, amount: "5" }], 3, null],
    [discounted, [{ ...one, amount: "5", isVoided: true }], 3, null],
  ];
  for (const [index, [terms, refunds, quantity, expected]] of cases.entries()) {
    const { order } = await sellFour(`doubt-${index}`, terms);
    for (const [id, { isVoided, ...refund }] of refunds.entries()) {
      await v1(`${order}/refunds/${id}`, { ...refund, reason: "earlier" });
      if (isVoided) await v1(`${order}/refunds/${id}/void`, { reason: "failed" }, "POST");
    }
    await open(order);
    await prepare("Refund", { Units: String(quantity) }, /./);
    const [question, error] = [await page.locator("#dialog-title").textContent(), await texts("dialog .bad")];
    assert.equal(question.match(/(\d+)\.00\?$/)?.[1] ?? null, expected, `the office, in case ${index}`);
    if (!expected) assert.match(error[0], /Enter the amount/);
    const answer = v1(`${order}/refunds/default`, { lines: units(quantity), reason: "returned" });
    if (expected) assert.equal((await answer).refunds.at(-1).amount, expected, `kassa, in case ${index}`);
    else await assert.rejects(answer, /send an `amount`/, `kassa, in case ${index}`);
  }
});

test("Change name does not overwrite a colleague's name, and outlasts a change of stock", async () => {
  const { item } = await sell("renamed");
  const changes = [() => v1(item, { name: "Blue mug" })];
  await page.route(`**/${item}`, async (route) => {
    if (route.request().method() === "PUT") await changes.pop()?.();
    await route.fallback();
  });
  await open(item);
  await prepare("Change name", { Name: "Red mug" }, "?");
  await press(page, "Confirm");
  await page.locator("dialog form .bad, #notice:not(:empty)").waitFor();
  assert.equal((await v1(item)).name, "Blue mug");
  await warns("The item is now called Blue mug");

  // More changes than the office would wait for, as with an item that sells fast.
  changes.push(
    ...Array.from({ length: 20 }, (_, n) => () => v1(`${item}/adjustments/${n}`, { delta: 1, reason: "found" })),
  );
  await review({});
  await confirm();
  assert.equal((await v1(item)).name, "Red mug");
  assert.ok(changes.length > 0);
});

/** Confirms the open change, whose answer is lost, and waits until the office has stopped repeating it. */
async function confirmWithoutAnswer(item) {
  let attempts = 0;
  await page.route(`**/${item}`, (route) =>
    route.request().method() === "PUT" ? route.fulfill({ status: 403, body: "from a proxy" }) : route.fallback(),
  );
  await loseAnswers(() => attempts++ === 0);
  await press(page, "Confirm");
  await shows(page, "dialog", "may or may not be recorded");
  await page.unrouteAll();
}

const outcome = () =>
  page.locator("dialog[open]:not(:has(.loading)) :is(h2, .bad), #notice:not(:empty)").last().textContent();

test("a change of an item whose answer was lost counts as recorded, and undoes no colleague's later change", async () => {
  for (const [index, [action, fields, colleague]] of [
    ["Change price", { "New price": "9" }, { prices: { EUR: "12" } }],
    ["Change price", { Currency: ["No currency"], "New price": "9" }, { price: "12" }],
    ["Change name", { Name: "Red mug" }, { name: "Blue mug" }],
    ["Remove price", { Currency: ["USD"] }, { prices: { EUR: "10", IQD: "13000", JPY: "1500", USD: "11" } }],
  ].entries()) {
    const { item } = await sell(`lost-${index}`);
    await open(item);
    await prepare(action, fields, "?");
    await confirmWithoutAnswer(item);
    const { version } = await v1(item, colleague);
    await press(page, "Try again");
    assert.match(await outcome(), /(Changed|Removed) the .*Somebody has changed that again since/);
    assert.equal((await v1(item)).version, version);
  }
});

test("once kassa may have forgotten a lost change, the office says that it cannot tell, and its advice works", async () => {
  const { item } = await sell("forgotten");
  await open(item);
  await prepare("Change price", { "New price": "9" }, "?");
  await confirmWithoutAnswer(item);
  const { version } = await v1(item, { prices: { EUR: "12" } });
  await page.clock.setSystemTime(Date.now() + 11 * 60_000);
  await press(page, "Try again");
  assert.match(await outcome(), /somebody may have changed it again/);
  await shows(page, "#dialog-title", "This change may have been recorded");
  await looksRight(page, "office-untraceable");
  assert.equal((await v1(item)).version, version);
  await press(page, "Close");
  await shows(page, "#view tr", "€9.00");
  await act("Change price", { "New price": "9" }, "?");
  assert.equal((await v1(item)).prices.EUR, "9");
});
