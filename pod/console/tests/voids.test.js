// What the office says about voids, and about chargebacks that are stored as refunds. histories.test.js checks the warnings of paying
// twice in all short histories.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  act,
  confirm,
  controlOf,
  hasNoWarning,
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
  assert.match(await warnings(), /€42.80 is refunded in all.*come to €21.40/);
  await shows(page, "dialog", /€21.40 has gone back.*deduct it/);
  await looksRight(page, "office-paid-twice");
  await review({});
  await shows(page, "#dialog-title", "Refund €21.40?");
  assert.match(await warnings(), /€42.80 is refunded in all.*come to €21.40/);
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

test("after a won dispute, an amount for the returned units gets a warning only the second time", async () => {
  await winAfterReturn("above");
  assert.deepEqual(await texts("section:has(h2:text('Lines')) td small"), ["2 returned"]);
  await prepare("Refund", { Amount: "50" }, "Refund €50.00?");
  await hasNoWarning();
  await confirm();
  await prepare("Refund", { Amount: "50" }, "Refund €50.00?");
  assert.match(await warnings(), /€100.00 is refunded in all.*come to €50.00/);
  await looksRight(page, "office-paid-again");
});

test("an amount for a unit that a chargeback names gets a warning, unlike plain goodwill", async () => {
  const { order } = await sellFour("lamp", { goodwill: { amount: "5" } });
  await open(order);
  await prepare("Refund", { Amount: "25" }, "Refund €25.00?");
  await hasNoWarning();
  await v1(`${order}/refunds/dispute`, { lines: units(1), amount: "25", settled: true, reason: "fraud" });
  await open(order);
  await prepare("Refund", { Amount: "25" }, "Refund €25.00?");
  assert.match(await warnings(), /€55.00 is refunded in all.*come to €0.00/);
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
  await prepare("Void", { Reason: "the wrong order" }, "Void the refund");
  assert.match(
    await warnings(),
    /stay on sale after the void: 1\s×\sphantom from Leeds\. If they never came back.*Count/,
  );
  await looksRight(page, "office-void-restocked");
  await confirm();
  assert.equal(await availableAtLeeds(), 1);
  await shows(
    page,
    "#view p.muted",
    /has restocked 1\s×\sphantom from Leeds\. If these units never came back.*with Count/,
  );
  await looksRight(page, "office-count-note");
  await page.locator("#view p.muted").getByRole("link", { name: "phantom from Leeds" }).click();
  await act("Count", { Units: "0" }, "at Leeds to 0 units?");
  assert.equal(await availableAtLeeds(), 0);

  // The unit really comes back.
  await open(order);
  assert.match(
    await lineNotes(),
    /voided refund or chargeback has restocked 1\s×\sphantom from Leeds\..*use Receive.*only if .* counted out after the void/,
  );
  await followLine(0);
  await act("Receive", { Units: "1" }, "Receive 1 unit");
  assert.deepEqual([await availableAtLeeds(), (await v1(item)).available], [1, 17]);
});

test("a confirmation and the history tell two lines of one item apart by their locations", async () => {
  await v1("items/twin", { locations: ["Leeds"] });
  await v1("items/twin/adjustments/leeds", { delta: 1, location: "Leeds", reason: "delivery" });
  const lines = ["Leeds", undefined].map((location) => ({ sku: "twin", quantity: 1, location }));
  await open((await sellFour("twin", {}, { lines, ship: true })).order);
  const both = /1\s×\stwin from Leeds1\s×\stwin(?! from)/;
  await prepare("Ship", {}, "Ship 2 units?");
  await shows(page, ".effects", both);
  await confirm();
  await shows(page, ".history", both);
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
    await prepare("Void", { Reason: "failed" }, "Void the refund");
    assert.equal((await warnings()).match(/stay on sale after the void: ([^,]*)/)?.[1], expected);
  }
});

/** Two units came back for nothing after a chargeback of the whole order, and two are still to pack. */
async function disputeWithParcel(name) {
  const { order } = await sellFour(name, { dispute: { amount: "100", settled: true } }, { ship: true });
  await v1(`${order}/shipments/half`, { lines: [{ line: 0, quantity: 2 }] });
  await v1(`${order}/refunds/return`, { lines: units(2), amount: "0", reason: "too small" });
  return order;
}

test("paying for units twice after a void gets its warning, and cancels the parcel only if the user says so", async () => {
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
  assert.match(await warnings(), /€100.00 is refunded in all.*come to €50.00.*stays on the list to pack/);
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

test("of the units that a won dispute names, only the restocked ones count", async () => {
  const lines = [0, 1].map(() => ({ sku: "kept", quantity: 2, unit_price: "25" }));
  const named = [0, 1].map((line) => ({ line, quantity: 2 - line, restock: line === 1 }));
  const { order } = await sellFour("kept", { dispute: { lines: named, amount: "75", settled: true } }, { lines });
  await voidRefund(order, "dispute", "won");
  await open(order);
  assert.deepEqual(await texts("section:has(h2:text('Lines')) td small"), [
    "2 named in a voided refund",
    "1 returned (refund voided)",
  ]);
  await looksRight(page, "office-kept-goods");
  await prepare("Refund", { Amount: "25.01" }, "Refund €25.01?");
  assert.match(await warnings(), /come to €25.00/);
});

test("a form calls a chargeback so after a colleague's void", async () => {
  const { order } = await sellFour("named", { dispute: { amount: "10", settled: true } });
  await open(order);
  await voidRefund(order, "dispute", "won");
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

test("a token that cannot refund is told of a debt and of a full refund, but of no button", async () => {
  const { order } = await sellFour("packed", { return: { lines: units(2) } });
  await v1(`${order}/refunds/return/fail`, { reason: "the card is closed" }, "POST");
  const { ref } = await sellFour("free", { all: { amount: "100" } }, { ship: true });
  await open(`slips/${ref}`);
  assert.match(await notes(), /Cancel its units/);
  for (const right of ["warehouse", "view"]) {
    const tab = await shop.visit(OFFICE, SHOP);
    await signIn(tab, shop.tokens[right]);
    await tab.locator("#sign-out").waitFor();
    await open(order, tab);
    await shows(tab, ".badge", "You owe the customer €50.00");
    assert.doesNotMatch(await tab.locator("#view").textContent(), /Record payment/);
    assert.equal(/use Receive/.test(await tab.locator("#view").textContent()), right === "warehouse");
    await open(`slips/${ref}`, tab);
    assert.match(await notes(tab), /Ask a colleague to cancel its units/);
    await tab.close();
  }
});
