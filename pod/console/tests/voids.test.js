// What the office says about voided money, on orders of a real cluster. histories.test.js has the same rules for all short histories.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  act,
  confirm,
  controlOf,
  hasNoWarning,
  listedSums,
  loaded,
  OFFICE,
  open,
  page,
  prepare,
  review,
  SHOP,
  sell,
  shop,
  signIn,
  useOffice,
  v1,
} from "./office.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop", "warehouse", "view"]);

const texts = (selector, tab = page) => tab.locator(selector).allTextContents();
const warnings = async () => (await texts("dialog .warn")).join(" ");
const units = (quantity, restock = false) => [{ line: 0, quantity, restock }];
const voidRefund = (order, id, reason = "failed") => v1(`${order}/refunds/${id}/void`, { reason }, "POST");

const lineNotes = () => page.locator("section:has(h2:text('Lines'))").textContent();

async function followLine(index) {
  await page.locator("section:has(h2:text('Lines')) td a").nth(index).click();
  await page.locator("section:has(h2:text('Statement'))").waitFor();
}

async function notes(tab = page) {
  await loaded(tab);
  return (await texts("#view .warn.note", tab)).join(" ");
}

/** An order of four units of 25, with refunds whose ids are their reasons. */
async function sellFour(name, refunds, terms) {
  const lines = [{ sku: name, quantity: 4, unit_price: "25" }];
  const sold = await sell(name, { lines, discount: "0", ship: false, ...terms });
  for (const [id, refund] of Object.entries(refunds))
    await v1(`${sold.order}/refunds/${id}`, { ...refund, reason: id });
  return sold;
}

/** Two units of 25 came back for nothing after a chargeback, and then the shop has won the dispute. */
async function winAfterReturn(name) {
  const { order } = await sellFour(name, {
    dispute: { amount: "50", settled: true },
    return: { lines: units(2), amount: "0" },
  });
  await voidRefund(order, "dispute", "won");
  await open(order);
  return order;
}

const hideEntries = (customer) =>
  page.route(`**/${customer}/entries?*`, (route) =>
    route.fulfill({ json: { data: [], cursor: null, has_more: false, truncated: true } }),
  );

test("a return after a chargeback warns with both sums, unless the chargeback is deducted", async () => {
  const lines = [
    { sku: "book", quantity: 1, unit_price: "21.40" },
    { sku: "postage", quantity: 1, unit_price: "40", stock: false },
  ];
  const { order } = await sellFour("book", { dispute: { amount: "21.40", settled: true } }, { lines });
  await open(order);
  await press(page, "Refund");
  await controlOf("Units of book").fill("1");
  await hasNoWarning();
  await controlOf("Amount").fill("21.40");
  assert.match(await warnings(), /€42.80 goes back in all.*come to €21.40/);
  await shows(page, "dialog", /€21.40 has gone back beyond.*deduct it/);
  await looksRight(page, "office-paid-twice");
  await review({});
  await shows(page, "#dialog-title", "Refund €21.40?");
  assert.match(await warnings(), /€42.80 goes back in all.*come to €21.40/);
  await press(page, "Back");
  await review({ Amount: "0" });
  await hasNoWarning();
  await confirm();
  await shows(page, "#notice", "Recorded the return of 1 unit, without a refund.");

  // The return has set the chargeback off.
  await prepare("Refund", { "Units of postage": "1", Amount: "40" }, "Refund €40.00?");
  await hasNoWarning();
  await press(page, "Back");
  assert.doesNotMatch(await page.locator("dialog").textContent(), /deduct/);
});

test("Refund again warns if the units of its refund are paid for otherwise, also the second time", async () => {
  const { order } = await sellFour("doubled", {
    dispute: { amount: "25", settled: true },
    return: { lines: units(1), amount: "25" },
  });
  for (let round = 0; round < 2; round++) {
    await voidRefund(order, (await v1(order)).refunds.at(-1).id);
    await open(order);
    await prepare("Refund again", {}, "Refund €25.00?");
    assert.match(await warnings(), /€50.00 goes back in all.*come to €25.00/);
    await confirm();
  }

  // Goodwill is above the units' value on purpose.
  const generous = await sellFour("generous", { goodwill: { amount: "25" } });
  await voidRefund(generous.order, "goodwill");
  await open(generous.order);
  await prepare("Refund again", {}, "Refund €25.00?");
  assert.doesNotMatch(await warnings(), /twice/);
});

test("after a won dispute, the form says how to pay an amount, and warns if that amount is paid again", async () => {
  await winAfterReturn("above");
  await prepare("Refund", { Amount: "50.01" }, "Refund €50.01?");
  assert.match(await warnings(), /€50.01 is more than the €50.00 of voided money/);
  await press(page, "Back");
  await shows(page, "dialog form", /not gone back since€50.00These sums overlap.*enter it and choose no units/);
  await looksRight(page, "office-sums-in-form");
  await review({ Amount: "50" });
  await hasNoWarning();
  await confirm();
  await prepare("Refund", { Amount: "50" }, "Refund €50.00?");
  assert.match(await warnings(), /has voided money.*€100.00 goes back in all.*come to €50.00/);
  await looksRight(page, "office-paid-again");
});

test("an amount for a unit that a chargeback names gets a warning, unlike plain goodwill and a further chargeback", async () => {
  const { order } = await sellFour("lamp", { goodwill: { amount: "5" } });
  await open(order);
  await prepare("Refund", { Amount: "25" }, "Refund €25.00?");
  await hasNoWarning();
  await v1(`${order}/refunds/dispute`, { lines: units(1), amount: "25", settled: true, reason: "fraud" });
  await open(order);
  await prepare("Refund", { Amount: "25" }, "Refund €25.00?");
  assert.match(await warnings(), /has a chargeback.*€55.00 goes back in all.*come to €0.00/);
  await open(order);
  await prepare("Record chargeback", { Amount: "10" }, "Record a chargeback of €10.00?");
  await hasNoWarning();
});

test("a voided return gets its three sums, and no verdict on the page or in any form", async () => {
  const { order } = await sellFour("mistaken", { return: { lines: units(1, true) }, goodwill: { amount: "5" } });
  const hasNoVerdict = async () =>
    assert.doesNotMatch(await page.locator("body").innerHTML(), /\bowe[sd]?\b|\bdebt|\bworth\b/i);
  await open(order);
  await page.getByRole("button", { name: "Void refund" }).first().click();
  await review({ Reason: "entered by mistake" });
  assert.match(await warnings(), /After this void, €5.00 has gone back in all.*come to €25.00/);
  await hasNoVerdict();
  await confirm();
  assert.deepEqual(await listedSums(), ["€25.00", "€5.00", "€25.00"]);
  assert.deepEqual(await texts(".badge.warn"), ["Money was voided"]);
  assert.match(await notes(), /^These sums overlap.*compare the first two sums, and read the order's history.$/);
  assert.doesNotMatch(await page.locator("#view").textContent(), /€20.00|To pay|nothing to pay/);
  await looksRight(page, "office-voided-money");
  await page.setViewportSize({ width: 390, height: 900 });
  await looksRight(page, "office-voided-money-390");
  for (const action of ["Refund", "Refund again", "Record chargeback"]) {
    await press(page, action);
    await page.locator("dialog form").waitFor();
    await hasNoVerdict();
    assert.equal(/To pay/.test(await page.locator("dialog").textContent()), action === "Refund");
    await press(page, "Close");
  }
});

test("the void of a return names the units that stay on sale, and counting them mends the stock", async () => {
  const lines = [
    { sku: "phantom", quantity: 2, unit_price: "25", location: "Leeds" },
    { sku: "phantom", quantity: 3, unit_price: "25" },
  ];
  await v1("items/phantom", { locations: ["Leeds"] });
  await v1("items/phantom/adjustments/leeds", { delta: 2, location: "Leeds", reason: "delivery" });
  const returned = [...units(1, true), { line: 1, quantity: 3, restock: false }];
  const { order, item } = await sellFour("phantom", { return: { lines: returned } }, { lines });
  const availableAtLeeds = async () => (await v1(item)).locations.Leeds.available;
  await open(order);
  await prepare("Void refund", { Reason: "the wrong order" }, "Void the refund");
  assert.match(
    await warnings(),
    /stay on sale after the void: 1\s×\sphantom from Leeds\. If they never came back.*Count/,
  );
  await looksRight(page, "office-void-restocked");
  await confirm();
  assert.equal(await availableAtLeeds(), 1);
  await followLine(0);
  await act("Count", { Units: "0" }, "at Leeds to 0 units?");
  assert.equal(await availableAtLeeds(), 0);

  // The unit really comes back.
  await open(order);
  assert.match(
    await lineNotes(),
    /voided refund or chargeback has restocked 1\s×\sphantom\..*use Receive.*only if .* counted out after the void/,
  );
  await followLine(0);
  await act("Receive", { Units: "1" }, "Receive 1 unit");
  assert.deepEqual([await availableAtLeeds(), (await v1(item)).available], [1, 17]);
});

test("a line without a location links to the main stock, also if the item has more units elsewhere", async () => {
  const { order, item } = await sellFour("emptied", {});
  await v1(`${item}/adjustments/van`, { delta: 16, from: "", location: "Leeds", reason: "transfer" });
  await open(order);
  await followLine(0);
  await press(page, "Count");
  assert.equal(await controlOf("Location").inputValue(), "");
  await press(page, "Close");
});

test("a void says nothing of stock if nothing was restocked, and does not expect cancelled units to come back", async () => {
  for (const [name, refund, ship, expected] of [
    ["discarded", { lines: units(1) }, false, undefined],
    [
      "stopped",
      { lines: units(2, true), unshipped: true },
      true,
      "2\u00a0×\u00a0stopped. If they are not on the shelf",
    ],
  ]) {
    await open((await sellFour(name, { refund }, { ship })).order);
    await prepare("Void refund", { Reason: "failed" }, "Void the refund");
    assert.equal((await warnings()).match(/stay on sale after the void: ([^,]*)/)?.[1], expected);
  }
});

test("units that came back for nothing are called returned, and not refunded", async () => {
  await winAfterReturn("worded");
  assert.deepEqual(await texts("section:has(h2:text('Lines')) td small"), ["2 returned"]);
});

/** Two units came back for nothing after a chargeback of the whole order, and two are still to pack. */
async function disputeWithParcel(name) {
  const { order } = await sellFour(name, { dispute: { amount: "100", settled: true } }, { ship: true });
  await v1(`${order}/shipments/half`, { lines: [{ line: 0, quantity: 2 }] });
  await v1(`${order}/refunds/return`, { lines: units(2), amount: "0", reason: "too small" });
  return order;
}

test("paying voided money twice gets its warning, and cancels the parcel only if the user says so", async () => {
  const order = await disputeWithParcel("parcel");
  await voidRefund(order, "dispute", "won");
  await open(order);
  await act("Refund", { Amount: "50" }, "Refund €50.00?");
  await press(page, "Refund");
  await controlOf("Amount").fill("50");
  assert.equal(await controlOf("Also cancel").isChecked(), false);
  await looksRight(page, "office-parcel-stays");
  await review({});
  await shows(page, "#dialog-title", /^Refund €50.00\?/);
  assert.match(await warnings(), /€100.00 goes back in all.*come to €50.00.*stays on the list to pack/);
  await press(page, "Back");
  await review({ "Also cancel": true });
  await confirm();
  assert.equal((await v1(order)).lines[0].cancelled, 2);
});

test("a form that opens again after a colleague's void does not keep the tick that it had suggested", async () => {
  const { order } = await sellFour("ticked", { goodwill: { amount: "10" } }, { ship: true });
  await open(order);
  await prepare("Refund", { Amount: "90" }, "Cancel 4 units and refund €90.00?");
  await voidRefund(order, "goodwill");
  await press(page, "Confirm");
  await shows(page, "dialog form .warn", "A refund of €10.00 was voided.");
  await controlOf("Amount").fill("100");
  assert.equal(await controlOf("Also cancel").isChecked(), false);
});

test("voided money that goes back in parts shrinks, until its sums and its badge go", async () => {
  await winAfterReturn("parts");
  assert.deepEqual(await listedSums(), ["€50.00", "€0.00", "€50.00"]);
  await act("Refund", { Amount: "20", Reason: "the first part" }, "Refund €20.00?");
  assert.deepEqual(await listedSums(), ["€50.00", "€20.00", "€30.00"]);
  await act("Refund", { Amount: "30" }, "Refund €30.00?");
  assert.deepEqual(await listedSums(), []);
  assert.deepEqual(await texts(".badge.warn"), []);
  assert.deepEqual(await texts("section:has(h2:text('Voided money')) td.number"), [
    "€50.00",
    "",
    "",
    "€20.00",
    "",
    "€30.00",
  ]);
  await shows(page, "#view tr", /^Voided a chargeback without unitswon/);
  await shows(page, "#view tr", /^Refund without unitsthe first part/);
  await looksRight(page, "office-void-repaid");
});

test("money that Refund again has paid does not come back with another void", async () => {
  const { order } = await sellFour("again", { return: { lines: units(2) }, dispute: { amount: "10", settled: true } });
  await voidRefund(order, "return");
  await open(order);
  await act("Refund again", {}, "Refund €50.00?");
  assert.deepEqual(await listedSums(), []);
  await voidRefund(order, "dispute", "won");
  await open(order);
  assert.deepEqual(await listedSums(), ["€50.00", "€50.00", "€10.00"]);
});

test("money that was repaid does not come back when an unrelated refund is voided", async () => {
  const order = await winAfterReturn("unrelated");
  await v1(`${order}/refunds/debt`, { amount: "50", reason: "agreed" });
  await v1(`${order}/refunds/goodwill`, { amount: "5", reason: "late" });
  await open(order);
  await page.getByRole("button", { name: "Void refund" }).last().click();
  await review({ Reason: "failed" });
  assert.doesNotMatch(await warnings(), /After this void/);
  await confirm();
  assert.deepEqual(await listedSums(), ["€50.00", "€50.00", "€5.00"]);
});

test("of the units that a won dispute names, only the restocked ones count", async () => {
  const lines = [0, 1].map(() => ({ sku: "kept", quantity: 2, unit_price: "25" }));
  const named = [0, 1].map((line) => ({ line, quantity: 2 - line, restock: line === 1 }));
  const { order } = await sellFour("kept", { dispute: { lines: named, amount: "75", settled: true } }, { lines });
  await voidRefund(order, "dispute", "won");
  await open(order);
  assert.deepEqual(await listedSums(), ["€25.00", "€0.00", "€75.00"]);
  assert.deepEqual(await texts("section:has(h2:text('Lines')) td small"), [
    "2 named in a voided chargeback",
    "1 returned (chargeback voided)",
  ]);
  await looksRight(page, "office-kept-goods");
});

test("a return without restock counts only while the office can tell that it was no chargeback", async () => {
  const { order, customer } = await sellFour("unknown", { return: { lines: units(1) } });
  await voidRefund(order, "return");
  await open(order);
  assert.deepEqual(await listedSums(), ["€25.00", "€0.00", "€25.00"]);
  await hideEntries(customer);
  await open(order);
  assert.deepEqual(await listedSums(), ["€0.00", "€0.00", "€25.00"]);
});

test("Refund again is offered while the open money covers it, and begins with the voided refund's destination", async () => {
  const { order, customer } = await sellFour("target", {
    credit: { amount: "30", to: "wallet" },
    card: { amount: "10" },
  });
  for (const id of ["credit", "card"]) await voidRefund(order, id);
  const destinationOf = async (index) => {
    await open(order);
    await page.getByRole("button", { name: "Refund again" }).nth(index).click();
    return controlOf("Refund to").evaluate((choice) => choice.selectedOptions[0].text);
  };
  assert.deepEqual(
    [await destinationOf(0), await destinationOf(1)],
    ["The wallet, as store credit", "The way it was paid"],
  );

  await v1(`${order}/refunds/part`, { amount: "11", reason: "agreed" });
  await open(order);
  await act("Refund again", {}, "Refund €10.00?");
  await loaded();
  assert.deepEqual(await texts(".history button"), ["Void refund", "Void refund"]);

  // The office's mark tells that this refund was no chargeback, but not where it went.
  await voidRefund(order, (await v1(order)).refunds.at(-1).id);
  await hideEntries(customer);
  assert.equal(await destinationOf(0), "Choose …");
  await review({});
  await shows(page, "#dialog-title", "Refund the voided €10.00 again");
  await review({ "Refund to": ["wallet"] });
  await confirm();
  assert.deepEqual((await v1(customer)).balances, { EUR: "10" });
});

test("a chargeback is called so, and a cancellation for nothing says that units were cancelled", async () => {
  const { order } = await sellFour("named", {}, { ship: true });
  await open(order);
  await act("Record chargeback", { Amount: "100" }, "Record a chargeback of €100.00?");
  await shows(page, "#notice", "Recorded a chargeback of €100.00.");
  await act("Cancel", { Units: "1", Amount: "0" }, "Cancel 1 unit");
  await shows(page, "#notice", "Cancelled 1 unit, without a refund.");
  await act("Void chargeback", { Reason: "won" }, "Void the chargeback of €100.00?");
  await shows(page, "#notice", "Voided the chargeback of €100.00.");

  await v1(`${order}/refunds/second`, { amount: "10", settled: true, reason: "fraud" });
  await open(order);
  await voidRefund(order, "second", "won");
  await press(page, "Refund");
  await shows(page, "dialog .warn", "A chargeback of €10.00 was voided.");
});

test("units that were named without restocking come back by Receive, and no others are said to", async () => {
  const { order, item } = await sellFour("back", {}, { ship: true });
  await v1(`${order}/shipments/most`, { lines: [{ line: 0, quantity: 3 }] });
  await v1(`${order}/refunds/whole`, { lines: units(1, true), reason: "too small" });
  await v1(`${order}/refunds/broken`, { lines: units(1), unshipped: true, reason: "broken on the shelf" });
  await open(order);
  await press(page, "Refund");
  await page.locator("dialog form").waitFor();
  assert.doesNotMatch(await page.locator("body").textContent(), /use Receive/);

  await v1(`${order}/refunds/dispute`, { lines: units(1), amount: "25", settled: true, reason: "fraud" });
  await voidRefund(order, "dispute", "won");
  await open(order);
  const advice = /has named 1\s×\sback without restocking.*cannot be returned again.*use Receive/;
  assert.match(await lineNotes(), advice);
  await looksRight(page, "office-receive-note");
  await press(page, "Refund");
  await shows(page, "dialog form", advice);
  await looksRight(page, "office-receive-note-in-form");
  await press(page, "Close");
  await page.locator("#view td a", { hasText: "back" }).click();
  await act("Receive", { Units: "1" }, "Receive 1 unit");
  // The customer has one of the 20 units, and one is broken.
  assert.equal((await v1(item)).available, 18);
});

test("a form offers restocking only while it has units of stock", async () => {
  const { order } = await sell("shelf");
  await v1(`${order}/shipments/half`, { lines: [{ line: 0, quantity: 3 }] });
  for (const action of ["Refund", "Cancel"]) {
    await open(order);
    await press(page, action);
    for (const [shelf, postage, isOffered] of [
      ["0", "0", false],
      ["0", "1", false],
      ["1", "1", true],
    ]) {
      await controlOf("Units of shelf").fill(shelf);
      await controlOf("Units of postage").fill(postage);
      assert.equal(await controlOf("Put the units").isVisible(), isOffered, `${action} ${shelf} and ${postage}`);
    }
  }
});

test("a chargeback that blocks Void shipment is not said to have returned its units", async () => {
  const { order } = await sellFour("blocked", {}, { ship: true });
  await v1(`${order}/shipments/all`, {});
  await v1(`${order}/refunds/dispute`, { lines: units(1), amount: "25", settled: true, reason: "never came" });
  await open(order);
  await prepare("Void shipment", { Reason: "still here" }, "?");
  await press(page, "Confirm");
  await shows(page, "dialog .bad", "A refund or chargeback has named units of this shipment");
  assert.doesNotMatch(await page.locator("dialog").textContent(), /returned/);
});

/** An order of 100, half of it paid from the wallet. The customer spends `spent` of what the `refunds` put back there. */
async function spendRefund(name, refunds, spent, terms) {
  await v1(`customers/${name}`, {});
  await v1(`customers/${name}/adjustments/gift`, { delta: "50", currency: "EUR", reason: "gift" });
  const sold = await sellFour(name, refunds, { wallet_amount: "50", ...terms });
  const lines = [{ sku: "tea", quantity: 1, unit_price: spent, stock: false }];
  await v1(`${sold.customer}/orders/tea`, { currency: "EUR", lines, payment: "wallet" });
  return sold;
}

test("the steps for a wallet that is too low for a void leave the customer with one refund", async () => {
  const { order, customer } = await spendRefund("spender", { all: { lines: units(4, true) } }, "30");
  await open(order);
  await prepare("Void refund", { Reason: "the card is closed" }, "?");
  await press(page, "Confirm");
  await shows(page, "dialog .bad", /^Nothing was recorded. The customer's wallet has too little money for this.$/);
  assert.match(
    await warnings(),
    /takes €50.00 out of the wallet, which has only €20.00.*has spent the missing €30.00.*is a gift/,
  );
  assert.deepEqual(await texts("dialog ol li"), [
    "Add €30.00 with Adjust wallet, on the customer's page.",
    "Void this refund.",
    "Press Refund again, and let €50.00 go to the wallet as before.",
    "Take the €30.00 out again with Adjust wallet.",
  ]);
  await looksRight(page, "office-low-wallet");

  await open(customer);
  await act("Adjust wallet", { Amount: "30", Reason: "for a void" }, "Add €30.00");
  await open(order);
  await press(page, "Void refund");
  await page.locator("dialog form").waitFor();
  assert.doesNotMatch(await page.locator("dialog").textContent(), /gift/);
  await review({ Reason: "the card is closed" });
  await confirm();
  await prepare("Refund again", {}, "Refund €100.00?");
  await shows(page, ".effects", "€50.00 goes to the customer's wallet");
  assert.doesNotMatch(await warnings(), /The voided refund gave/);
  await confirm();
  await open(customer);
  await act("Adjust wallet", { Change: ["take"], Amount: "30", Reason: "after a void" }, "Take €30.00");
  const { refunded, refunds } = await v1(order);
  assert.deepEqual(
    [refunded, refunds.at(-1).external_amount, (await v1(customer)).balances],
    ["100", "50", { EUR: "20" }],
  );
});

test("after another void, the steps repeat the refund in two parts, and leave the wallet and the tax as they were", async () => {
  const lines = [{ sku: "shifted", quantity: 4, unit_price: "20", tax: "20" }];
  const refunds = { first: { amount: "40" }, second: { amount: "30", tax: "1" } };
  const { order, customer } = await spendRefund("shifted", refunds, "15", { lines });
  await voidRefund(order, "first");
  const before = (await v1(customer)).balances;
  await open(order);
  await press(page, "Void refund");
  await shows(page, "dialog .warn", "has spent the missing €15.00, so money that you add to the wallet is a gift.");
  assert.deepEqual(await texts("dialog ol li"), [
    "Add €15.00 with Adjust wallet, on the customer's page.",
    "Void this refund.",
    "Press Refund, choose no units, and refund €20.00 with €0.66 of tax to the wallet.",
    "Press Refund, choose no units, and refund €10.00 with €0.34 of tax the way it was paid.",
    "Take the €15.00 out again with Adjust wallet.",
  ]);
  await shows(page, "dialog p", /Do not use Refund again.*Another void.*the wallet would get less than €20.00/);
  await looksRight(page, "office-low-wallet-in-parts");

  await open(customer);
  await act("Adjust wallet", { Amount: "15", Reason: "for a void" }, "Add €15.00");
  await open(order);
  await act("Void refund", { Reason: "the card is closed" }, "Void the refund of €30.00?");
  await act("Refund", { Amount: "20", Tax: "0.66", "Refund to": ["wallet"] }, "Refund €20.00?");
  await act("Refund", { Amount: "10", Tax: "0.34", "Refund to": ["payment"] }, "Refund €10.00?");
  await open(customer);
  await act("Adjust wallet", { Change: ["take"], Amount: "15", Reason: "after a void" }, "Take €15.00");
  assert.deepEqual((await v1(customer)).balances, before);
  const repeats = (await v1(order)).refunds.slice(2);
  assert.deepEqual(
    repeats.map(({ wallet_amount, external_amount, tax }) => [wallet_amount, external_amount, tax]),
    [
      ["20", "0", "0.66"],
      ["0", "10", "0.34"],
    ],
  );
});

test("Refund again warns if the wallet would get another part than before, and says how to give it the same", async () => {
  const lines = [{ sku: "slipped", quantity: 4, unit_price: "20", tax: "20" }];
  const refunds = { first: { amount: "40" }, second: { amount: "30", tax: "1" } };
  const { order, customer } = await spendRefund("slipped", refunds, "15", { lines });
  await voidRefund(order, "first");
  await v1(`${customer}/adjustments/for-a-void`, { delta: "15", currency: "EUR", reason: "for a void" });
  await voidRefund(order, "second");
  await open(order);
  await loaded();
  await page.locator("li", { hasText: "€30.00" }).getByRole("button", { name: "Refund again" }).click();
  await review({});
  await shows(page, "#dialog-title", "Refund €30.00?");
  assert.match(
    await warnings(),
    /gave €20.00 to the wallet, and this one gives it €0.00.*do not confirm.*€20.00 with €0.66 of tax to the wallet.*€10.00 with €0.34/,
  );
  await looksRight(page, "office-other-wallet-part");
  await press(page, "Back");
  await review({ "Refund to": ["wallet"] });
  await shows(page, "dialog .warn", /gave €20.00 to the wallet, and this one gives it €30.00.$/);
  await page.keyboard.press("Escape");
});

test("a token that cannot refund is told of voided money and of a full refund, but of no button", async () => {
  const won = await winAfterReturn("packed");
  const { ref } = await sellFour("free", { all: { amount: "100" } }, { ship: true });
  await open(`slips/${ref}`);
  assert.match(await notes(), /Cancel its units/);
  for (const right of ["warehouse", "view"]) {
    const tab = await shop.visit(OFFICE, SHOP);
    await signIn(tab, shop.tokens[right]);
    await tab.locator("#sign-out").waitFor();
    await open(won, tab);
    assert.deepEqual(await listedSums(tab), ["€50.00", "€0.00", "€50.00"]);
    assert.equal(/use Receive/.test(await tab.locator("#view").textContent()), right === "warehouse");
    await open(`slips/${ref}`, tab);
    assert.match(await notes(tab), /Ask a colleague to cancel its units/);
    await tab.close();
  }
});
