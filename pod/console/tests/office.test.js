// The back office, behind the nginx of `kassa up`. Each test uses its own items and customers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import {
  act, confirm, hasNoWarning, loseAnswers, OFFICE, open, page, PORT, prepare, recorded, review, sell, SHOP, shop, signIn, useOffice, v1, warns, ZONE,
} from "./office.js";
import { holdBack, isDrawnInOrder } from "./page.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop", "view", "operate"]);

async function doEveryAction(name, act) {
  const [{ order, item, customer }, units] = [await sell(name), `Units of ${name}`];
  await open(order);
  await act("Ship", { [units]: "3", Tracking: "DHL-1" }, "Ship 3 units?");
  await act("Cancel", { [units]: "1" }, "Cancel 1 unit and refund €11.68?");
  await act("Refund", { [units]: "2", "Put the units": false }, "Refund €23.36?");
  const { shipments, refunds, fulfilment } = await v1(order);
  assert.deepEqual([fulfilment, shipments.map((it) => it.reference)], ["partial", ["DHL-1"]]);
  assert.deepEqual(refunds.map((it) => [it.amount, it.tax, it.unshipped]), [["11.68", "1.83", true], ["23.36", "3.67", false]]);

  await open(item);
  await act("Receive", { Units: "5" }, "Receive 5 units");
  await act("Transfer", { Units: "4" }, "Transfer 4 units");
  await act("Count", { Location: ["Leeds"], Units: "3" }, "to 3 units?");
  await act("Change price", { "New price": "12,5" }, "for €12.50?");
  await act("Take off sale", null, "off sale?");
  const { on_hand, committed, locations, prices, for_sale } = await v1(item);
  assert.deepEqual([on_hand, committed, locations.Leeds.on_hand, prices.EUR, prices.USD, for_sale], [18, 2, 3, "12.5", "11", false]);

  await open(customer);
  await act("Adjust wallet", { Amount: "900719925474099.31", Reason: "more than a float holds" }, "Add €900,719,925,474,099.31");
  assert.deepEqual((await v1(customer)).balances, { EUR: "900719925474099.31" });
}

test("a view says when it is empty, loading or failed", async () => {
  await open("");
  for (const text of ["No sales or refunds", "Nothing to pack", "No order is on hold", "No item is running low"]) await shows(page, ".empty", text);
  await open("items/unknown");
  await shows(page, "h1", "Not found");
  await page.route("**/v1/orders?*", async (route) => {
    await shows(page, ".card .loading", "Loading");
    await route.fulfill({ status: 404, body: "<h1>nginx</h1>" });
  }, { times: 1 });
  await open("orders");
  await shows(page, "[role=alert]", "A proxy in front of kassa answers with status 404");
  await press(page, "Try again");
  await shows(page, ".empty", "No orders");
});

test("each action has one effect after a double click, and Today shows the sums", async () => {
  await doEveryAction("twice", async (...steps) => {
    await prepare(...steps);
    await hasNoWarning();
    await page.getByRole("button", { name: "Confirm" }).dblclick();
    await recorded();
  });
  await open("?below=100");
  await shows(page, ".figures", "Sales in EUR€75.00Refunds€35.04After refunds€39.96Paid orders1");
  await shows(page, "section", /Parcels to pack.*twice/);
  await shows(page, "section", /Low stock.*No item is running low/);
  await v1("items/twice", { for_sale: true });
  await press(page, "Refresh");
  await shows(page, "section", /Low stock.*twice19/);
  await v1("items/twice", { for_sale: false });
});

test("an action says how its order differs from the page, and the page catches up", async () => {
  const { order } = await sell("stale");
  await open(order);
  await v1(`${order}/refunds/support`, { lines: [{ line: 0, quantity: 2 }], unshipped: true, reason: "support" });
  await press(page, "Ship");
  await warns("Cancelled: 2 × stale. Do not send these units.");
  await shows(page, "#view", "4 to pack, 2 cancelled");
  await looksRight(page, "office-changed");
  await review({});
  await warns("Cancelled: 2 × stale");
  await v1(`${order}/shipments/colleague`, {});
  await press(page, "Confirm");
  await shows(page, "dialog", /“Ship” is no longer possible.*Shipped: 4/);

  const hold = await sell("captured", { hold_seconds: 3600 });
  await open(hold.order);
  await v1(`${hold.order}/capture`, {}, "POST");
  await prepare("Cancel", null, "no longer possible");
  await warns("The order is now paid.");
});

test("an action says how its item or wallet differs from the page", async () => {
  const { item, customer } = await sell("moved");
  await open(item);
  await v1(item, { prices: { EUR: "12" }, for_sale: false });
  await v1(`${item}/adjustments/colleague`, { delta: 5, reason: "delivery" });
  await prepare("Receive", { Units: "5" }, "Receive 5 units");
  await warns(/now off sale.*from €10.00 to €12.00.*from \$11.00 to none.*from 20 to 25 on hand/);
  await v1(`${item}/adjustments/late`, { delta: 5, reason: "delivery" });
  await confirm();
  await shows(page, "#notice", "the location has 35 units on hand, not 30");
  await open(customer);
  await v1(`${customer}/adjustments/colleague`, { delta: "5", currency: "EUR", reason: "goodwill" });
  await press(page, "Adjust wallet");
  await warns("The balance went from €0.00 to €5.00.");
  await review({ Amount: "1005", Reason: "gift" });
  await v1(`${customer}/adjustments/late`, { delta: "-2.5", currency: "EUR", reason: "fee" });
  await confirm();
  await shows(page, "#notice", "the balance is €1,007.50, not €1,010.00");
});

test("a full refund by amount cancels the parcel, or else Ship warns", async () => {
  const [stopped, kept] = [await sell("stopped"), await sell("kept")];
  await open(stopped.order);
  await press(page, "Refund");
  await page.getByLabel(/^Amount/).fill("75");
  assert.ok(await page.getByRole("checkbox", { name: "Also cancel the 6 units" }).isChecked());
  await looksRight(page, "office-full-refund");
  await review({});
  await warns("This also refunds 1 × postage.");
  await confirm();
  const [{ fulfilment, refunded }, { available }] = [await v1(stopped.order), await v1(stopped.item)];
  assert.deepEqual([fulfilment, refunded, available], ["cancelled", "75", 20]);

  await open(kept.order);
  await prepare("Refund", { Amount: "75", "Also cancel": false }, "Refund €75.00?");
  await warns("stays on the list to pack with 6 × kept");
  await confirm();
  await press(page, "Ship");
  await warns("This order is refunded in full.");
});

test("a count below the committed units offers to stop the sale, and its advice works", async () => {
  const { item, order } = await sell("short");
  while (!(await v1(item)).committed) await pause(20);
  await open(item);
  await prepare("Count", { Units: "5" }, "Take short off sale?");
  await shows(page, ".effects", "Cancel 1 unit in open orders, count again");
  await looksRight(page, "office-short-count");
  await confirm();
  assert.equal((await v1(item)).for_sale, false);
  await v1(`${order}/refunds/missing`, { lines: [{ line: 0, quantity: 1 }], unshipped: true, reason: "missing" });
  await act("Count", { Units: "5" }, "to 5 units?");
  await act("Put on sale", null, "on sale?");
  await shows(page, ".figures", "Available0On hand5");
});

test("the office warns of inputs that are of no use", async () => {
  const [{ item, order, customer }, barcode] = [await sell("typo"), "4006381333931"];
  for (const [path, action, fields, warning] of [
    [item, "Change price", { "New price": "2.9550" }, "cannot buy a single unit for €2.955"],
    [item, "Change price", { "New price": "1050" }, "Check the decimal point"],
    [item, "Change price", { "New price": "0" }, "for free"],
    [item, "Change price", { "New price": barcode }, "scanned barcode"],
    [item, "Change price", { Currency: ["other"], "Three-letter": "CHF", "New price": "9" }, "cannot use an amount in CHF"],
    [item, "Receive", { Units: barcode }, "scanned barcode"],
    [item, "Count", { Units: barcode }, "scanned barcode"],
    [customer, "Adjust wallet", { Amount: barcode, Reason: "gift" }, "scanned barcode"],
    [customer, "Adjust wallet", { Currency: ["other"], "Three-letter": "CHF", Amount: "5", Reason: "gift" }, "cannot use an amount in CHF"],
    [order, "Ship", { Tracking: "typo" }, "is the SKU of an item"],
    [order, "Refund", { Amount: "70", Tax: "0" }, "leaves €11.00 of tax"],
  ]) {
    await open(path);
    await prepare(action, fields, "?");
    await warns(warning);
  }
  await press(page, "Back");
  await review({ Amount: "1", Tax: "2" });
  await shows(page, "dialog .bad", "at most €1.00 of tax");
});

test("forms begin with the shop's currency, and with the location that the item uses", async () => {
  await Promise.all([sell("euros"), v1("customers/new", {}), v1("items/new", { locations: ["Leeds"] })]);
  await open("customers/new");
  await prepare("Adjust wallet", { Amount: "5", Reason: "gift" }, "Add €5.00");
  await open("items/new");
  await act("Change price", { "New price": "5" }, "for €5.00?");
  await act("Receive", { Units: "5" }, "Receive 5 units");
  assert.equal((await v1("items/new")).locations.Leeds.on_hand, 5);
  await prepare("Receive", { Location: ["Main stock"], Units: "5" }, "Receive 5 units");
  await warns("Main stock has no units of this item now.");
});

test("the office warns of a refunded gift card, an earlier reduction, and the recall of a mistyped SKU", async () => {
  const lines = [{ sku: "rules", quantity: 2 }, { sku: "gift card", quantity: 1, unit_price: "50", stock: false }];
  const { order } = await sell("rules", { lines, discount: "0" });
  await v1(`${order}/refunds/scratch`, { amount: "3", reason: "a scratch" });
  await open(order);
  await prepare("Cancel", { "Units of gift": "1", "Units of rules": "1", Amount: "60" }, "refund €60.00?");
  await warns("This also refunds 1 × gift card.");
  await looksRight(page, "office-warnings");
  await press(page, "Back");
  await shows(page, "dialog form", /€3.00 has gone back.*deduct it/);
  await review({ "Units of gift": "0", Amount: "7" });
  await shows(page, "#dialog-title", "refund €7.00?");
  await hasNoWarning();
  await v1("items/rulse", { for_sale: false, if_version: 0 });
  await open("items/rulse");
  await shows(page, "#view .warn", "the recall of a mistyped SKU");
});

test("a write whose answer is lost has one effect after a reload", async () => {
  const { order } = await sell("reload");
  await open(order);
  await prepare("Refund", { Amount: "5", Tax: "0" }, "Refund €5.00?");
  await shows(page, ".effects", "The office only records the refund. The shop's program pays €5.00 to the card.");
  let isReloaded = false;
  await loseAnswers(() => !isReloaded);
  await Promise.all([page.waitForResponse("**/refunds/*"), press(page, "Confirm")]);
  await page.reload();
  isReloaded = true;
  await recorded();
  assert.equal((await v1(order)).refunded, "5");
});

test("a write with an unknown outcome is finished before the next one begins", async () => {
  const { item } = await sell("doubt");
  await open(item);
  await prepare("Receive", { Units: "1" }, "Receive 1 unit");
  let attempts = 0;
  await page.route("**/adjustments/*", (route) => route.fulfill({ status: 403, body: "The proxy's session has ended" }));
  await loseAnswers(() => attempts++ === 0);
  await press(page, "Confirm");
  await shows(page, "dialog", "may or may not be recorded");
  await press(page, "Close");
  await shows(page, "#unfinished", "may not be recorded yet");
  await page.unrouteAll();
  await prepare("Count", null, "Receive 1 unit");
  await press(page, "Try again");
  await recorded();
  assert.equal((await v1(item)).on_hand, 21);
});

test("a repeat of a refund that never arrived asks the user if the order has changed", async () => {
  for (const [choice, refunded] of [["Discard", "5"], ["Send anyway", "10"]]) {
    const { order } = await sell(choice);
    await open(order);
    await prepare("Refund", { Amount: "5", Tax: "0" }, "Refund €5.00?");
    let attempts = 0;
    await page.route("**/refunds/*", (route) => route.fulfill({ status: attempts++ ? 403 : 504, body: "from a proxy" }));
    await press(page, "Confirm");
    await shows(page, "dialog", "may or may not be recorded");
    await page.unrouteAll();
    await v1(`${order}/refunds/same`, { amount: "5", reason: "a colleague" });
    await press(page, "Try again");
    await shows(page, "dialog", "the order has changed meanwhile");
    await press(page, choice);
    for (const gone of ["dialog", "#unfinished"]) await page.locator(gone).waitFor({ state: "hidden" });
    assert.equal((await v1(order)).refunded, refunded);
  }
});

test("a refund records the amount that was confirmed, although the order changes", async () => {
  const { order } = await sell("race");
  await open(order);
  await prepare("Cancel", {}, "refund €75.00?");
  await v1(`${order}/refunds/earlier`, { amount: "10", reason: "a colleague" });
  await press(page, "Confirm");
  await shows(page, "dialog", "Nothing was recorded. The numbers have changed");
  await review({});
  await shows(page, "#dialog-title", "refund €65.00?");
  const overtake = (route) => v1(`${order}/refunds/overtaking`, { amount: "1", reason: "a colleague" }).then(() => route.fallback());
  await page.route("**/refunds/*", overtake);
  await press(page, "Confirm");
  await shows(page, "dialog", "Refunded: €1.00.");
  assert.equal((await v1(order)).refunded, "11");
});

test("the office values units as kassa does, in currencies with 0 and 3 decimals", async () => {
  for (const currency of ["JPY", "IQD"]) {
    const [ours, theirs] = await Promise.all([currency, `${currency}-twin`].map((name) => sell(name, { currency, discount: "101", ship: false })));
    const refund = (order, id) => v1(`${order}/refunds/${id}`, { lines: [{ line: 0, quantity: 1 }], reason: id });
    await Promise.all([refund(ours.order, "first"), refund(theirs.order, "first")]);
    await open(ours.order);
    await act("Refund", { [`Units of ${currency}`]: "1", "Refund to": ["wallet"] }, "?");
    const [shown, expected] = [await v1(ours.order), await refund(theirs.order, "second")].map((order) => order.refunds[1]);
    assert.deepEqual([shown.amount, shown.tax, shown.wallet_amount], [expected.amount, expected.tax, expected.amount]);
  }
});

test("a long order in the unnamed currency is cancelled to the wallet, even after the most refunds that kassa takes", async () => {
  const [item, customer] = ["items/plain", "customers/plain"];
  await Promise.all([v1(item, { price: "0.125" }), v1(customer, {})]);
  await Promise.all([v1(`${item}/adjustments/1`, { delta: 20, reason: "new" }), v1(`${customer}/adjustments/1`, { delta: "3", reason: "gift" })]);
  const { ref } = await v1(`${customer}/orders/plain`, { lines: Array(20).fill({ sku: "plain", quantity: 1 }), payment: "wallet", ship: true });
  await Promise.all(Array.from({ length: 64 }, (_, n) => v1(`orders/${ref}/refunds/${n}`, { amount: "0.001", reason: "goodwill" })));
  await open(`orders/${ref}`);
  await press(page, "Show all 20 lines");
  assert.equal(await page.locator("#view tbody tr").count(), 20);
  await act("Cancel", {}, "Cancel 20 units and refund 2.436?");
  await open(customer);
  await act("Adjust wallet", { Change: ["take"], Amount: "0.5", Reason: "fee" }, "Take 0.50 out");
  await shows(page, ".figures", "Wallet2.50");
  await open(item);
  await prepare("Change price", { "New price": "2" }, "for 2.00?");
  await v1(item, { price: "1" });
  await press(page, "Confirm");
  await warns("The price went from 0.125 to 1.00.");
  await review({ "New price": "2" });
  await confirm();
  await act("Change price", { Currency: ["other"], "Three-letter": "gbp", "New price": "3" }, "for £3.00?");
  await shows(page, ".figures", "Available20On hand20Price in GBP£3.00Price2.00");
});

test("a new price survives a change of stock, and overwrites no other price", async () => {
  const { item } = await sell("price");
  await open(item);
  await prepare("Change price", { "New price": "1,000" }, "Change the price");
  await shows(page, "dialog", "“1,000” is not an amount");
  await review({ "New price": "9" });
  const changes = [() => v1(item, { prices: { EUR: "10", USD: "20" } })];
  await page.route(`**/${item}`, async (route) => {
    if (route.request().method() === "PUT") await changes.pop()?.();
    await route.fallback();
  });
  await press(page, "Confirm");
  await shows(page, "dialog", "The numbers have changed");
  changes.push(() => v1(`${item}/adjustments/more`, { delta: 1, reason: "found" }));
  await review({ "New price": "9" });
  await press(page, "Confirm");
  await recorded();
  assert.deepEqual((await v1(item)).prices, { EUR: "9", USD: "20" });
});

test("an item's name is changed, and removed", async () => {
  const { item, order } = await sell("named");
  for (const [name, question, line] of [["Red mug", "Call named “Red mug”?", /^Red mugnamed/], ["", "Remove the name", /^named6/]]) {
    await open(item);
    await act("Change name", { Name: name }, question);
    assert.equal((await v1(item)).name, name || null);
    await open(order);
    await shows(page, "#view td", line);
  }
});

test("a hold is cancelled by keyboard, and its history has the viewer's times", async () => {
  const { order } = await sell("hold", { hold_seconds: 3600 });
  await v1(`${order}/extend`, { expires_at: new Date(Date.now() + 7_200_000) }, "POST");
  await open("orders?show=holds");
  await page.locator("tbody a").first().press("Enter");
  await shows(page, "h1:focus", "Order hold");
  for (const key of ["Tab", "Enter"]) await page.keyboard.press(key);
  await shows(page, "#dialog-title:focus", "Cancel the unpaid order of €75.00?");
  for (const key of ["Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await shows(page, ".history", /^Placed.*, 1[23]:\d\dHold extended.*Hold released/);
});

test("one field finds an order by any of its names, and lists have filters and pages", async () => {
  const [{ ref }] = await Promise.all([sell("needle"), sell("#1001")]);
  const lines = [{ sku: "fee", quantity: 1, unit_price: "1", stock: false }];
  await v1("orders", { orders: Array.from({ length: 26 }, (_, n) => ({ customer: "hay", id: `hay-${n}`, lines, payment: "external" })) }, "POST");
  const searches = [["hay-7", /this number.*hay-7/], ["pi_needle", /this payment reference.*needle/], [ref, /this ref.*needle/],
    [" # hay-8 ", /this number.*hay-8/], ["hay - 9", /this number.*hay-9/], ["#1001", /this number.*#1001/],
    ["needle", /Item needle.*Open the item/], ["x".repeat(300), "Nothing found"], ["hay", "Orders of customer hay"]];
  for (const [text, result] of searches) {
    await page.getByRole("searchbox").fill(text);
    await page.keyboard.press("Enter");
    await shows(page, "#view", result);
  }
  await press(page, "Show more");
  await page.locator("tbody tr").nth(19).waitFor();
  const today = new Date().toLocaleDateString("sv", { timeZone: ZONE });
  await open(`orders?from=${today}&to=${today}`);
  await page.getByRole("link", { name: "Older orders" }).click();
  await page.reload();
  await shows(page, "tbody tr", "needle");
  await shows(page, "a", "Newest orders");
  await open("orders?to=2020-01-01");
  await shows(page, ".empty", "No such orders on these days");
});

test("hostile text stays text, and each view passes axe on a desk and on a phone", async () => {
  const name = `<img src=x onerror=alert(1)>"/%2F?#&\u202e${"W".repeat(60)}`;
  const { ref, order, item, customer } = await sell(name, { reference: name, metadata: { "<img>": name } });
  await v1(item, { name });
  // Today shows only the oldest parcels.
  for (const older of (await v1("orders?fulfilment=open")).data) if (older.ref !== ref) await v1(`orders/${older.ref}/shipments/rest`, {});
  const lists = { today: "", orders: "orders", parcels: "orders?show=pack", items: "items" };
  const views = { ...lists, search: `orders?q=${encodeURIComponent(name)}`, slip: `slips/${ref}`, item, customer, order };
  for (const [width, colorScheme] of [[1280, "light"], [390, "dark"]]) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    for (const [view, path] of Object.entries(views)) {
      await open(path);
      await shows(page, "#view:not(:has(img))", name.replace("\u202e", "\\u202e"));
      await looksRight(page, `office-${view}-${width}`);
    }
    await prepare("Cancel", null, "Cancel unshipped units");
    await looksRight(page, `office-form-${width}`);
  }
  await review({});
  await looksRight(page, "office-confirmation");
  await press(page, "Confirm");
  await shows(page, ".badges", "CancelledRefunded");
  assert.match((await fetch(OFFICE)).headers.get("Content-Security-Policy"), /^default-src 'none'; script-src 'self';/);
});

test("right-to-left names keep their quantities, and their own digits", async () => {
  const [cup, plate] = ["ספל", "צלחת"];
  for (const [sku, name] of [["801", cup], ["802", plate]]) {
    await v1(`items/${sku}`, { prices: { EUR: "10" }, name });
    await v1(`items/${sku}/adjustments/first`, { delta: 20, reason: "new" });
  }
  const { ref, order } = await sell("הזמנה", { lines: [{ sku: "801", quantity: 9 }, { sku: "802", quantity: 9 }] });
  await open(order);
  await v1(`${order}/refunds/support`, { lines: [{ line: 0, quantity: 7 }, { line: 1, quantity: 5 }], unshipped: true, reason: "support" });
  await press(page, "Ship");
  await isDrawnInOrder(page.locator("dialog .warn", { hasText: `Cancelled: 7 × ${cup} (801), 5 × ${plate} (802).` }));
  await looksRight(page, "office-right-to-left");
  assert.equal(await page.locator(".picker input").first().getAttribute("aria-label"), `Units of \u2068${cup}\u2069 (801)`);
  await review({});
  await isDrawnInOrder(page.locator(".effects li").first());
  await open(`slips/${ref}`);
  assert.equal(await page.title(), "Packing slip for order \u2068הזמנה\u2069 · kassa office");

  // Half of a pair of isolates must not end the office's own.
  await v1("items/801", { name: `${cup}\u2069 300 ml`, locations: ["חיפה 2"] });
  await open("items/801");
  assert.deepEqual(await page.locator("h1 bdi").allTextContents(), [`${cup}\\u2069 300 ml`]);
  await prepare("Receive", null, "Receive");
  await page.locator("dialog select").waitFor();
  assert.deepEqual(await page.locator("dialog option").allTextContents(), ["Main stock", "\u2068חיפה 2\u2069"]);
});

test("a message that comes after the user has gone on names its order, item or customer", async () => {
  const [other, { order, item, customer }] = [await sell("other"), await sell("left")];
  for (const [path, action, fields, notice] of [
    [order, "Ship", {}, "Order left of customer left: Shipped 6 units."],
    [item, "Receive", { Units: "2" }, "Item left: Received 2 units at Main stock."],
    [customer, "Adjust wallet", { Amount: "5", Reason: "gift" }, "Customer left: Added €5.00 to the wallet."],
  ]) {
    await open(path);
    await prepare(action, fields, "?");
    const release = await holdBack(page, `**/${path}/*/office-*`);
    await press(page, "Confirm");
    await open(other.order);
    release();
    await recorded();
    assert.equal(await page.locator("#notice").evaluate((element) => element.firstChild.textContent), notice);
  }

  await open(item);
  await prepare("Receive", { Units: "1" }, "?");
  let attempts = 0;
  await page.route("**/adjustments/*", (route) => route.fulfill({ status: attempts++ ? 403 : 504, body: "from a proxy" }));
  await press(page, "Confirm");
  await shows(page, "dialog", "may or may not be recorded");
  await page.unrouteAll();
  await open(other.order);
  await shows(page, "#unfinished", "Item left: Your last change");
  await press(page, "Ship");
  await shows(page, "dialog hgroup", /^Item left/);
  await press(page, "Try again");
  await recorded();

  // An id differs from another by its backtick.
  await open("items/le%60ft");
  await shows(page, ".empty", '"le`ft"');
});

test("a token with the right view only looks, and no token is in a cookie", async () => {
  const { order, item, customer } = await sell("view");
  await v1(`${order}/shipments/part`, { lines: [{ line: 0, quantity: 1 }] });
  const tab = await shop.visit(`${OFFICE}#/${order}`, SHOP);
  for (const [token, refusal] of [["wrong", "This token is unknown"], [shop.tokens.operate, "This token does not allow that"]]) {
    await signIn(tab, token);
    await shows(tab, "[role=alert]", refusal);
  }
  await looksRight(tab, "office-sign-in");
  await signIn(tab, shop.tokens.view);
  await shows(tab, "h1", "Order view");
  for (const path of [order, item, customer]) {
    await open(path, tab);
    await shows(tab, "#view-only", "View only");
    assert.equal(await tab.locator("#view button").count(), 0);
  }
  await press(tab, "Sign out");
  await shows(tab, "h1", "Sign in");
  assert.deepEqual(await tab.evaluate(() => [document.cookie, Object.values(localStorage), sessionStorage.length]), ["", ["1"], 0], "only the number of sign-outs stays");
  await tab.close();
});

// A killed pod stays down for some seconds, and is killed again once it is back. With LONG=1, each action waits for all pods, and
// then kills the next one.
test("each action has one effect while a pod is killed and its first answer is a 504", async () => {
  const [seen, headers] = [new Set(), { Authorization: `Bearer ${shop.tokens.operate}` }];
  const isReady = (pod) => fetch(`http://127.0.0.1:${PORT + pod}/readyz`).then((response) => response.ok, () => false);
  let kills = 0;
  await loseAnswers((key) => !seen.has(key) && seen.add(key), async () => {
    const response = await fetch(new URL(`/try/kill/${process.env.LONG ? seen.size % 3 : 0}`, shop.url), { method: "POST", headers });
    if (response.ok) kills++;
  });
  await doEveryAction("killed", async (...steps) => {
    for (const pod of process.env.LONG ? [0, 1, 2] : []) while (!(await isReady(pod))) await pause(100);
    await act(...steps);
  });
  assert.ok(kills >= (process.env.LONG ? seen.size : 1), `${kills} pods were killed`);
});
