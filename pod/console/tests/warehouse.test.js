// A packer's work in the office, with a token that has the right `warehouse`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { act, confirm, loaded, OFFICE, open, page, prepare, sell, SHOP, shop, signIn, useOffice, v1, warns } from "./office.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["warehouse", "shop"], {
  KASSA_OFFICE_ORDER_URL: "https://admin.test/orders/{id}",
  KASSA_OFFICE_CUSTOMER_URL: "http://admin.test/?customer={id}",
});

const link = (name, tab = page) => tab.getByRole("link", { name });

const texts = (selector) => page.locator(`#view ${selector}`).allTextContents();

const place = (id, lines, terms) => v1(`customers/guest/orders/${id}`, { currency: "EUR", lines, payment: "external", ship: true, ...terms });

test("the office opens on the parcels, and Today is one click away", async () => {
  await loaded();
  assert.deepEqual(await page.locator("[aria-current]").allTextContents(), ["Orders", "Parcels to pack"]);
  await link("Today").click();
  await shows(page, "h1", "Today");
  await page.reload();
  await shows(page, "h1", "Today");
  await shows(page, "[aria-current]", "Today");
});

test("parcels are listed oldest first, and Ship leads on to the next, and to a skipped one last", async () => {
  for (const name of ["first", "second", "third"]) await sell(name);
  await v1("items/second", { name: "Red mug" });
  await open("orders?show=pack");
  assert.deepEqual(await texts("td:first-child"), ["first", "second", "third"]);
  await shows(page, "td", "6 × Red mug (second)");
  await link("second").first().click();
  for (const name of ["second", "third", "first"]) {
    await shows(page, "h1", `Order ${name}`);
    await act("Ship", {}, "Ship 6 units?");
    await shows(page, "a:focus", "Next parcel");
    if (name === "first") await looksRight(page, "office-next-parcel");
    await page.keyboard.press("Enter");
  }
  await shows(page, ".empty", "Nothing to pack");
});

test("Next parcel does not return to skipped parcels of the same millisecond", async () => {
  await v1("items/twin", { prices: { EUR: "1" } });
  await v1("items/twin/adjustments/first", { delta: 999, reason: "new" });
  const terms = { customer: "guest", currency: "EUR", lines: [{ sku: "twin", quantity: 1 }], payment: "external", ship: true };
  const ship = ({ ref }) => v1(`orders/${ref}/shipments/all`, {});
  let twins = [];
  // Most orders of one request share their time.
  for (let batch = 0; twins.length < 4; batch++) {
    await Promise.all(twins.map(ship));
    await v1("orders", { orders: Array.from({ length: 12 }, (_, n) => ({ ...terms, id: `twin-${batch}-${n}` })) }, "POST");
    const { data } = await v1("orders?fulfilment=open&order=oldest");
    twins = data.filter(({ created_at }) => created_at === data[6].created_at).slice(0, 4);
    await Promise.all(data.filter((order) => !twins.includes(order)).map(ship));
  }
  await open(`orders/${twins[1].ref}`);
  for (const index of [1, 2, 3, 0]) {
    await loaded();
    assert.equal(await page.locator("h1").textContent(), `Order ${twins[index].id}`);
    await act("Ship", {}, "Ship 1 unit?");
    await link("Next parcel").click();
    await link("Next parcel").waitFor({ state: "detached" });
  }
  await shows(page, ".empty", "Nothing to pack");
});

test("two packers with different shares never get the same parcel, and leave none", async () => {
  const all = Array.from({ length: 8 }, (_, n) => `shared-${n}`);
  await v1("items/shared", { prices: { EUR: "1" } });
  await v1("items/shared/adjustments/first", { delta: 99, reason: "new" });
  for (const id of all) await place(id, [{ sku: "shared", quantity: 1 }]);
  const take = async (packer, packers) => {
    await open("orders?show=pack");
    assert.equal(await page.getByLabel("of how many packers").count(), 1);
    await page.getByLabel("of how many packers").fill(packers);
    await page.getByLabel("Packer", { exact: true }).fill(packer);
    await press(page, "Set");
    await page.reload();
    await loaded();
    return texts("td:first-child");
  };
  const shares = [await take("2", "2"), await take("1", "2")];
  await looksRight(page, "office-share");
  assert.deepEqual(shares.flat().sort(), all);
  assert.ok(shares.every((share) => share.length > 0));

  await link(shares[1][0]).click();
  for (const id of shares[1]) {
    await shows(page, "h1", `Order ${id}`);
    await act("Ship", {}, "Ship 1 unit?");
    await link("Next parcel").click();
  }
  await shows(page, ".empty", "Nothing to pack in your share");
  assert.deepEqual(await take("1", "1"), shares[0]);
});

test("a printed slip warns of a full refund, and names no amount", async () => {
  const { ref, order } = await sell("refunded");
  const print = async () => {
    await open(`slips/${ref}`);
    await page.emulateMedia({ media: "print" });
    await page.screenshot({ path: "screenshots/office-printed-slip.png" });
    const printed = await page.locator("body").innerText();
    await page.emulateMedia({ media: null });
    return printed;
  };
  await v1(`${order}/refunds/part`, { amount: "5", reason: "late" });
  assert.doesNotMatch(await print(), /€/);
  await v1(`${order}/refunds/rest`, { amount: "70", reason: "lost patience" });
  assert.match(await print(), /^[^€]*This order is refunded in full[^€]*$/);
});

test("after Ship, the slip's page shows the parcel that has left", async () => {
  const { ref } = await sell("split");
  await open(`slips/${ref}`);
  await act("Ship", { Units: "2", Tracking: "DHL-9" }, "Ship 2 units?");
  await loaded();
  assert.match(await page.locator(".slip").textContent(), /Shipped.*2 units on 1 line.*DHL-9/);
  await link("Next parcel").waitFor();
});

test("a packing slip has the name of every item to pack, and prints without prices or controls", async () => {
  // One request looks up at most 128 names.
  const skus = Array.from({ length: 130 }, (_, n) => `tin-${n}`);
  const rows = skus.map((sku, n) => ({ sku, name: `Tea number ${n}`, prices: { EUR: "2" }, adjustment: { id: "first", delta: 9, reason: "new" } }));
  for (const half of [rows.slice(0, 65), rows.slice(65)]) await v1("items", { rows: half }, "POST");
  const { ref } = await place("long", skus.toReversed().map((sku) => ({ sku, quantity: 3 })));
  await v1(`orders/${ref}/shipments/early`, { lines: [{ line: 129, quantity: 1 }], reference: "DHL-1" });
  await open(`orders/${ref}`);
  await link("Packing slip").click();
  await shows(page, ".slip", "389 units on 130 lines");
  assert.deepEqual(await texts("tbody tr"), rows.map(({ sku, name }, n) => `${n ? 3 : 2}${sku}${name}`));
  await page.emulateMedia({ media: "print" });
  const printed = await page.locator("body").innerText();
  await page.emulateMedia({ media: null });
  assert.match(printed, /^Packing slip for order long\s+Customer\s+guest[^€]*Order long of customer guest$/);

  await v1(`orders/${ref}/refunds/late`, { lines: [{ line: 0, quantity: 3 }], unshipped: true, reason: "support" });
  await link("Back to the order").click();
  await shows(page, "h1", /^Order long/);
  await prepare("Ship", null, "Ship order long");
  await page.keyboard.type("DHL-2\n");
  await shows(page, "dialog", /Ship 386 units\?.*Tracking number: DHL-2/);
  await warns("Do not pack from an older slip.");
  await confirm();
  await link("Parcel's slip").first().click();
  await shows(page, ".slip", /1 unit on 1 line.*DHL-1.*Tea number 0/);
});

test("items are listed by SKU, and an item lists its open orders", async () => {
  const [{ order }] = await Promise.all([sell("jar-10"), sell("jar-9")]);
  await v1("items/jar-10", { name: "Plum jam" });
  await v1(`${order}/shipments/part`, { lines: [{ line: 0, quantity: 2 }] });
  await place("unpaid", [{ sku: "jar-10", quantity: 3 }], { hold_seconds: 3600 });
  await link("Items").click();
  await page.getByLabel("Name or SKU").fill("jar");
  assert.deepEqual(await texts("td a"), ["jar-9", "Plum jam"]);
  await page.getByLabel("Name or SKU").fill("JAM plum");
  await page.locator("#view td a").click();
  await shows(page, "h1", "Plum jam (jar-10)");
  await loaded();
  assert.deepEqual(await texts(".thirds :is(h2, td:first-child, td:last-child)"), ["Parcels to pack", "jar-10", "4 at Main stock", "Open holds", "unpaid", "3 at Main stock"]);
  await page.goBack();
  await shows(page, "h1", "Items");
  assert.deepEqual([await page.getByLabel("Name or SKU").inputValue(), await texts("td a")], ["JAM plum", ["Plum jam"]]);
});

test("a packer sees only the actions of the warehouse, and may take them", async () => {
  const { order, item, customer } = await sell("rights");
  await v1(`${order}/shipments/part`, { lines: [{ line: 0, quantity: 1 }] });
  await v1(`${order}/refunds/late`, { amount: "1", reason: "late" });
  for (const [path, buttons] of [[customer, []], [item, ["Receive", "Count", "Transfer"]], [order, ["Ship", "Add tracking number", "Void shipment"]]]) {
    await open(path);
    assert.deepEqual(await texts("button"), buttons);
  }
  await shows(page, "#view-only", "Warehouse");
  await act("Add tracking number", { Tracking: "DHL-3" }, "?");
  await act("Void shipment", { Reason: "still here" }, "?");
  await open(item);
  await act("Receive", { Units: "2" }, "?");
  await shows(page, "#view tr", /^Stock adjustedReceived.*warehouse-1/);
  await prepare("Count", { Units: "5" }, "Count");
  await shows(page, "dialog .bad", "Ask a colleague to stop the sale");
});

test("an order and a customer link to the shop's own pages, with encoded ids", async () => {
  const [{ order, customer }, encoded] = [await sell("x/a b?#$&ü"), "x%2Fa%20b%3F%23%24%26%C3%BC"];
  await open(order);
  assert.equal(await link("Open order in the shop").getAttribute("href"), `https://admin.test/orders/${encoded}`);
  await open(customer);
  assert.equal(await link("Open customer in the shop").getAttribute("href"), `http://admin.test/?customer=${encoded}`);
});

test("open tabs share the token, which is gone after Sign out or with the last tab", async () => {
  const first = await shop.visit(OFFICE, SHOP);
  const browser = first.context();
  await signIn(first, shop.tokens.shop);
  const [second] = await Promise.all([browser.waitForEvent("page"), link("Orders", first).click({ modifiers: ["Control"] })]);
  await shows(second, "h1", "Orders");
  await press(second, "Sign out");
  await shows(first, "h1", "Sign in");
  await signIn(first, shop.tokens.warehouse);
  await shows(second, "#view-only", "Warehouse");
  await Promise.all([first.close(), second.close()]);
  assert.doesNotMatch(JSON.stringify(await browser.storageState({ indexedDB: true })), new RegExp(`${shop.tokens.shop}|${shop.tokens.warehouse}`));
  const later = await browser.newPage();
  await later.goto(OFFICE);
  await shows(later, "h1", "Sign in");
  await browser.close();
});

/** Confirms a credit whose requests get lost, in a new browser. Gives the tab, and the write's attempts so far. */
async function creditInVain(name) {
  const tab = await shop.visit(`${OFFICE}#/${(await sell(name)).customer}`, SHOP);
  const attempts = [];
  await tab.clock.install();
  await tab.route("**/adjustments/office-*", (route) => attempts.push(route) && route.abort());
  await signIn(tab, shop.tokens.shop);
  await press(tab, "Adjust wallet");
  await tab.getByLabel("Amount").fill("77");
  await tab.getByLabel("Reason").fill("gift");
  await press(tab, "Review");
  await Promise.all([tab.waitForEvent("requestfailed"), press(tab, "Confirm")]);
  await tab.keyboard.press("Escape");
  return { tab, attempts };
}

async function hasForgotten({ tab, attempts }) {
  await shows(tab, "h1", "Sign in");
  assert.doesNotMatch(await tab.evaluate(() => document.body.textContent + JSON.stringify(sessionStorage)), /77\.00|creditor/);
  const before = attempts.length;
  await tab.clock.runFor(10_000);
  await signIn(tab, shop.tokens.warehouse);
  await shows(tab, "#view-only", "Warehouse");
  await open((await sell("afterwards")).order, tab);
  await press(tab, "Ship");
  await shows(tab, "#dialog-title", "Ship order afterwards");
  assert.equal(attempts.length, before);
  await tab.context().close();
}

for (const where of ["this", "another"]) {
  test(`Sign out names an unanswered change of ${where} tab, and ends it`, async () => {
    const credit = await creditInVain(`creditor-${where}`);
    const tab = where === "this" ? credit.tab : await credit.tab.context().newPage();
    if (tab !== credit.tab) await tab.goto(OFFICE);
    await press(tab, "Sign out");
    await shows(tab, "dialog[open]", new RegExp(`unanswered.*Customer creditor-${where}.*Add €77.00.*Check the statement`));
    await looksRight(tab, "office-sign-out");
    await press(tab, "Sign out anyway");
    await hasForgotten(credit);
  });
}

test("Sign out also ends the change of a tab that is on another site just then", async () => {
  const credit = await creditInVain("creditor-away");
  const other = await credit.tab.context().newPage();
  await other.goto(OFFICE);
  await shows(other, "h1", "Today");
  await credit.tab.goto("about:blank");
  await press(other, "Sign out");
  await press(other, "Sign out anyway");
  await shows(other, "h1", "Sign in");
  const before = credit.attempts.length;
  await credit.tab.goBack();
  await hasForgotten(credit);
  assert.equal(credit.attempts.length, before);
});

test("an unanswered change ends with a token that kassa no longer takes", async () => {
  const credit = await creditInVain("creditor-revoked");
  await credit.tab.route("**/v1/customers/*", (route) => route.continue({ headers: { ...route.request().headers(), authorization: "Bearer revoked" } }), { times: 1 });
  await credit.tab.reload();
  await shows(credit.tab, ".sign-in", /This token is unknown.*The last change in this tab is unanswered/);
  await hasForgotten(credit);
});

test("if the token is revoked before Confirm, the page says that nothing was recorded", async () => {
  const { order } = await sell("revoked");
  const tab = await shop.visit(`${OFFICE}#/${order}`, SHOP);
  await signIn(tab, shop.tokens.shop);
  for (const button of ["Ship", "Review"]) await press(tab, button);
  await shows(tab, "#dialog-title", "Ship 6 units?");
  await tab.route("**/v1/**", (route) => route.continue({ headers: { ...route.request().headers(), authorization: "Bearer revoked" } }));
  await press(tab, "Confirm");
  await shows(tab, ".sign-in", /This token is unknown.*Nothing was recorded/);
  assert.deepEqual((await v1(order)).shipments, []);

  await Promise.all([tab.waitForResponse("**/v1/**"), signIn(tab, "kassa-wrong")]);
  await shows(tab, ".sign-in:not(:has(.warn))", "This token is unknown");
  await tab.context().close();
});

test("Low stock leaves out items that are off sale, however many there are", async () => {
  const retired = Array.from({ length: 120 }, (_, index) => ({ sku: `retired-${index}`, price: "5", for_sale: false }));
  await v1("items", { rows: [...retired, { sku: "reorder", price: "5" }] }, "POST");
  const { data } = await v1("items?available_below=1&limit=1000");
  assert.equal(data.filter(({ for_sale }) => !for_sale).length, retired.length);
  const tab = await shop.visit(OFFICE, SHOP);
  await signIn(tab, shop.tokens.shop);
  await loaded(tab);
  await open("?below=1", tab);
  await shows(tab, "section", /Low stock.*reorder/);
  assert.doesNotMatch(await tab.locator("#view").textContent(), /retired/);
  await tab.close();
});
