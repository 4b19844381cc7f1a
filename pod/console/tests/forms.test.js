// What the office's forms suggest, keep and say when the shop changes under them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import {
  act,
  confirm,
  controlOf,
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
import { holdBack } from "./page.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop"]);

const valuesOf = (...labels) => Promise.all(labels.map((label) => controlOf(label).inputValue()));

/** Creates an item with 10 units in Amsterdam and in Berlin, and none in its unnamed location. */
async function stock(sku) {
  const item = `items/${sku}`;
  await v1(item, { prices: { EUR: "10" }, locations: ["Amsterdam", "Berlin"] });
  for (const location of ["Amsterdam", "Berlin"])
    await v1(`${item}/adjustments/${location}`, { delta: 10, location, reason: "new" });
  return item;
}

/** Sells one unit from Berlin, and waits until the stock knows. With `ship`, the unit stays on hand. */
async function sellInBerlin(sku, ship) {
  await v1(`customers/buyer/orders/${crypto.randomUUID()}`, {
    currency: "EUR",
    lines: [{ sku, quantity: 1, location: "Berlin" }],
    payment: "external",
    ship,
  });
  while ((await v1(`items/${sku}`)).locations.Berlin.reserved) await pause(20);
}

const onHand = async (item) => Object.values((await v1(item)).locations).map((units) => units.on_hand);

async function confirmInVain(change) {
  await press(page, "Confirm");
  await shows(page, "dialog form .bad", "Nothing was recorded");
  await warns(change);
}

test("a count that reopens keeps its location and its entries", async () => {
  const item = await stock("counted");
  await open(item);
  await prepare("Count", { Location: ["Berlin"], Units: "7", Note: "shelf 4" }, "to 7 units?");
  await sellInBerlin("counted", false);
  await confirmInVain("Berlin went from 10 to 9 on hand.");
  assert.deepEqual(await valuesOf("Location", "Units", "Note"), ["Berlin", "7", "shelf 4"]);
  await looksRight(page, "office-reopened");
  await review({});
  await shows(page, "#dialog-title", "Set counted at Berlin to 7 units?");
  await confirm();
  await shows(page, "#notice", "Recorded a count of 7 units at Berlin.");
  assert.deepEqual(await onHand(item), [10, 7]);
});

test("a price that reopens keeps its currency, even one that is no longer on offer", async () => {
  const item = await stock("priced");
  await v1(item, { prices: { EUR: "10", GBP: "8" } });
  await open(item);
  await prepare("Change price", { Currency: ["GBP"], "New price": "9" }, "for £9.00?");
  await v1(item, { prices: { EUR: "11" } });
  await confirmInVain("from €10.00 to €11.00");
  assert.deepEqual(await valuesOf("Currency", "New price"), ["GBP", "9"]);
  await review({});
  await confirm();
  await shows(page, "#notice", "Changed the price in GBP to £9.00.");

  await prepare(
    "Change price",
    { Currency: ["other"], "Three-letter": "chf", "New price": "12" },
    "Sell priced in CHF",
  );
  await v1(item, { prices: { EUR: "12" } });
  await confirmInVain("from €11.00 to €12.00");
  await review({});
  await confirm();
  assert.deepEqual((await v1(item)).prices, { CHF: "12", EUR: "12" });
});

test("a shipment or a cancellation that reopens keeps its entries, and takes no line that is new on offer", async () => {
  const { order } = await sell("parcel", {
    lines: [
      { sku: "parcel", quantity: 6 },
      { sku: "parcel", quantity: 2, unit_price: "1" },
    ],
  });
  const units = () => page.locator(".picker input").evaluateAll((inputs) => inputs.map((input) => input.value));
  await v1(`${order}/shipments/wrong`, { lines: [{ line: 1, quantity: 2 }] });
  await open(order);
  await prepare("Ship", { Units: "2", Tracking: "DHL-1" }, "Ship 2 units?");
  await v1(`${order}/shipments/wrong/void`, { reason: "still here" }, "POST");
  await confirmInVain("A shipment was voided");
  assert.deepEqual([await units(), await valuesOf("Tracking")], [["2", "0"], ["DHL-1"]]);

  await open(order);
  await prepare(
    "Cancel",
    { Amount: "7", "Put the units": false, "Refund to": ["wallet"], Reason: "broken" },
    "refund €7.00?",
  );
  await v1(`${order}/refunds/goodwill`, { amount: "1", reason: "late" });
  await confirmInVain("Refunded: €1.00");
  await review({});
  await confirm();
  const { wallet_amount, reason, lines } = (await v1(order)).refunds[1];
  assert.deepEqual([wallet_amount, reason, lines.map((line) => line.restock)], ["7", "broken", [false, false]]);
});

test("a count outlasts sales that leave the units on hand, and repeats its body after a lost answer", async () => {
  const item = await stock("fast");
  await open(item);
  await prepare("Count", { Location: ["Berlin"], Units: "7" }, "to 7 units?");
  await sellInBerlin("fast", true);
  const versions = [];
  await loseAnswers(() => versions.length === 2);
  await page.route("**/adjustments/*", async (route) => {
    if (versions.push(route.request().postDataJSON().if_version) === 3) await sellInBerlin("fast", true);
    await route.fallback();
  });
  await confirm();
  assert.deepEqual(
    versions.map((version) => Math.sign(version - versions[1])),
    [-1, 0, 0],
  );
  assert.deepEqual(await onHand(item), [10, 7]);
});

test("an item opens on a location that it uses, where its forms begin, and a transfer names both locations", async () => {
  await open(await stock("placed"));
  assert.equal(await page.locator("#view [aria-current]").textContent(), "Amsterdam");
  for (const [name, id] of [
    ["Main stock", ""],
    ["Berlin", "Berlin"],
  ]) {
    await page.getByRole("link", { name }).click();
    await shows(page, "#view [aria-current]", name);
    for (const [action, label] of [
      ["Count", "Location"],
      ["Receive", "Location"],
      ["Transfer", "From"],
    ]) {
      await press(page, action);
      assert.deepEqual(await valuesOf(label), [id]);
      await press(page, "Close");
    }
  }
  await act("Transfer", { Units: "3" }, "Transfer 3 units of placed from Berlin to Amsterdam?");
  await shows(page, "#view tr", /Transferred from Berlin to Amsterdam.*−37$/);
});

test("an item's page keeps its location after a transfer has emptied it, so the next count goes there", async () => {
  const item = await stock("emptied");
  await open(item);
  await act("Transfer", { Units: "10" }, "from Amsterdam to Berlin?");
  await loaded();
  assert.equal(await page.locator("#view [aria-current]").textContent(), "Amsterdam");
  assert.equal(await page.evaluate(() => document.activeElement.tagName), "H1");
  await page.reload();
  await act("Count", { Units: "1" }, "Set emptied at Amsterdam to 1 unit?");
  assert.deepEqual(await onHand(item), [1, 20]);
});

test("an item that loads after the user has gone on leaves the address alone", async () => {
  const item = await stock("slow");
  const release = await holdBack(page, `**/v1/${item}`);
  await Promise.all([
    page.waitForRequest(`**/v1/${item}`),
    page.evaluate((hash) => (location.hash = hash), `#/${item}`),
  ]);
  await open("orders");
  // The view asks for its statement once it has its item.
  await Promise.all([page.waitForResponse(`**/v1/${item}/entries?*`), release()]);
  assert.equal(new URL(page.url()).hash, "#/orders");
});

test("an item's open orders name their locations", async () => {
  const item = await stock("spread");
  const line = (location, quantity) => ({ sku: "spread", quantity, location });
  const lines = [line("Berlin", 1), line("Amsterdam", 2), line("Berlin", 3)];
  await v1("customers/buyer/orders/spread", { currency: "EUR", lines, payment: "external", ship: true });
  await open(item);
  assert.deepEqual(await page.locator(".thirds td:last-child p").allTextContents(), ["2 at Amsterdam", "4 at Berlin"]);
  await looksRight(page, "office-locations");
});

test("a location's tab keeps the user's place on the page", async () => {
  await page.setViewportSize({ width: 1280, height: 400 });
  await open(await stock("scrolled"));
  const tab = page.getByRole("link", { name: "Berlin" });
  await tab.scrollIntoViewIfNeeded();
  const before = await page.evaluate(() => scrollY);
  assert.ok(before > 0);
  await tab.click();
  await shows(page, "#view [aria-current]", "Berlin");
  await loaded();
  assert.deepEqual(await page.evaluate(() => [scrollY, document.activeElement.textContent]), [before, "Berlin"]);
});

test("Take off sale says which orders can still buy the item, and they can", async () => {
  await open(await stock("recalled"));
  await prepare("Take off sale", null, "off sale?");
  assert.match(await page.locator(".effects").textContent(), /does not track this item's stock can still buy it/);
  await looksRight(page, "office-off-sale");
  await confirm();
  await assert.rejects(sellInBerlin("recalled", false), /for sale/);
  const lines = [{ sku: "recalled", quantity: 1, unit_price: "10", stock: false }];
  const { state } = await v1("customers/buyer/orders/untracked", { currency: "EUR", lines, payment: "external" });
  assert.equal(state, "paid");
});

test("the changes of an item's settings say how many entries they have searched, and read on only on request", async () => {
  const item = await stock("busy");
  const adjust = async (from, to) => {
    for (let id = from; id < to; id++) await v1(`${item}/adjustments/${id}`, { delta: 1, reason: "found" });
  };
  await adjust(0, 50);
  await v1(item, { prices: { EUR: "11" } });
  await adjust(50, 200);
  const card = page.locator("section", { hasText: "Price changes and settings" });
  const searchOn = async () => {
    await card.getByRole("button", { name: "Show more" }).click();
    await loaded();
    return card.textContent();
  };
  await open(item);
  assert.match(await card.textContent(), /None among the newest 100 entries/);
  await looksRight(page, "office-settings-searched");
  assert.match(await searchOn(), /€11.00.*Found among the newest 200 entries/);
  assert.match(await searchOn(), /€11.00.*€10.00/);
  assert.doesNotMatch(await card.textContent(), /among|Show more/);
});

test("a damaged link is explained in the staff's words", async () => {
  const damaged = ["orders/cut", "slips/cut", "items/%E0%A4", "items/%01", "customers/..", "orders?cursor=cut"];
  for (const [path, text] of [
    ...[...damaged, "items?cursor=cut", "?below=1.5"].map((path) => [path, /This link is damaged/]),
    [`orders/${"A".repeat(32)}`, /no such order. Check the link/],
    ["customers/nobody", /no such customer. Check the link/],
  ]) {
    await open(path);
    assert.match(await page.locator("#view").textContent(), text, path);
    assert.equal(await page.getByRole("button", { name: "Try again" }).count(), 0, path);
  }
});

test("a price in a named currency is removed, and so is the last", async () => {
  await v1("items/mistaken", { prices: { EUR: "10", GBP: "8" } });
  await open("items/mistaken");
  await act("Remove price", { Currency: ["GBP"] }, "Remove the price in GBP of mistaken?");
  assert.deepEqual((await v1("items/mistaken")).prices, { EUR: "10" });
  await prepare("Remove price", {}, "in EUR");
  await warns("only price");
  await confirm();
  assert.deepEqual((await v1("items/mistaken")).prices, {});
  await loaded();
  assert.equal(await page.getByRole("button", { name: "Remove price" }).count(), 0);
});

test("postage is suggested only while all units are cancelled, unless the user has chosen it", async () => {
  const { order } = await sell("mug");
  const postageFor = async (mugs) => {
    await controlOf("Units of mug").fill(mugs);
    return controlOf("Units of postage").inputValue();
  };
  await open(order);
  await press(page, "Cancel");
  assert.deepEqual([await postageFor("1"), await postageFor("6")], ["0", "1"]);
  await review({});
  await v1(`${order}/refunds/goodwill`, { amount: "1", reason: "late" });
  await confirmInVain("Refunded: €1.00");
  assert.equal(await postageFor("1"), "0");
  await review({ Amount: "11.68" });
  await shows(page, "#dialog-title", "Cancel 1 unit and refund €11.68?");
  await confirm();

  await press(page, "Cancel");
  await controlOf("Units of postage").fill("0");
  assert.deepEqual([await postageFor("1"), await postageFor("5")], ["0", "0"]);
});

test("without a currency, the form shows the units' share of the discounted total", async () => {
  const lines = [{ sku: "share", quantity: 3, unit_price: "10" }];
  const { order } = await sell("share", { currency: null, lines, discount: "20", ship: false });
  await open(order);
  for (const Amount of ["3.33", "3.33", "3.34"]) {
    await prepare("Refund", { Units: "1" }, "Refund order");
    await shows(page, "dialog form", new RegExp(`Enter the amount.*Value of the chosen units${Amount}`));
    await review({ Amount });
    await confirm();
  }
  assert.equal((await v1(order)).refunded, "10");
});

test("a refund's line shows its tax, and whether its units went back on sale", async () => {
  const { order } = await sell("back", { ship: false });
  const refund = (id, restock) =>
    v1(`${order}/refunds/${id}`, { lines: [{ line: 0, quantity: 1, restock }], reason: id });
  await refund("whole", true);
  await refund("broken", false);
  await open(order);
  await shows(page, ".history li", /The units went back on sale.*Includes €1.83 of tax.*whole/);
  await shows(page, ".history li", /The units did not go back on sale.*broken/);
});

test("a text that is too long is refused before Confirm, by its bytes", async () => {
  const { customer } = await sell("wordy");
  await open(customer);
  await prepare("Adjust wallet", { Amount: "5", Reason: "ü".repeat(130) }, "Adjust the wallet");
  assert.equal(
    await controlOf("Reason").evaluate((input) => input.validationMessage),
    "This text is too long. Shorten it by 2 characters.",
  );
  await review({ Reason: "ü".repeat(128) });
  await confirm();
});

test("refusals are worded for staff", async () => {
  const { order, item, customer } = await sell("refused");
  const track = () => v1(`${order}/shipments/returned/reference`, { reference: "DHL-1" });
  await v1(`${order}/shipments/returned`, { lines: [{ line: 0, quantity: 1 }] });
  await v1(`${order}/refunds/back`, { lines: [{ line: 0, quantity: 1 }], reason: "too small" });
  for (const [path, action, fields, text, meanwhile] of [
    [order, "Add tracking number", { Tracking: "DHL-2" }, "entered already, by a colleague", track],
    [order, "Void shipment", { Reason: "a mistake" }, "has named units of this shipment"],
    [
      item,
      "Transfer",
      { Units: "14" },
      "no longer has so many units",
      () => v1(`${item}/adjustments/lost`, { delta: -1, reason: "lost" }),
    ],
    [item, "Receive", { Units: String(Number.MAX_SAFE_INTEGER) }, "larger than kassa can count"],
    [item, "Change price", { Currency: ["other"], "Three-letter": "ABC", "New price": "1" }, "no such currency"],
    [
      customer,
      "Adjust wallet",
      { Currency: ["other"], "Three-letter": "ABC", Amount: "1", Reason: "gift" },
      "no such currency",
    ],
  ]) {
    await open(path);
    await prepare(action, fields, "?");
    await meanwhile?.();
    await press(page, "Confirm");
    assert.match(await page.locator("dialog .bad").textContent(), new RegExp(`^Nothing was recorded.*${text}`));
  }
});
