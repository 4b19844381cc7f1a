// Correcting mistakes in the office. Every write reaches kassa twice, as after a lost answer.

import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { act, confirm, loaded, open, page, prepare, review, sell, useOffice, v1, warns, WRITES } from "./office.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["load", "shop"]);
beforeEach(() =>
  page.route(WRITES, async (route) => {
    if (route.request().method() !== "GET") await route.fetch();
    await route.fallback();
  }));

const units = (quantity) => [{ line: 0, quantity }];

async function offers(buttons) {
  await loaded();
  assert.deepEqual(await page.locator(".history button").allTextContents(), buttons);
}

test("a refund that was entered by mistake is voided, and one that the provider could not pay has failed", async () => {
  const { order } = await sell("failed", { ship: false });
  await v1(`${order}/refunds/a%2Fb`, { lines: units(2), reason: "too small" });
  await open(order);
  await prepare("Void", { Reason: "the wrong order" }, "Void the refund of €23.36?");
  await warns("A void recalls nothing from the provider");
  await looksRight(page, "office-void");
  await confirm();
  assert.equal((await v1(order)).refunded, "0");
  await shows(page, ".history", /Refunded €23.36.*by shop-1.*Voided the refund of €23.36.*by load-1.*the wrong order/);
  await offers([]);

  await v1(`${order}/refunds/c%2Fd`, { amount: "10", reason: "late" });
  await open(order);
  await act("Refund failed", { Reason: "the card is closed" }, "€10.00 has not reached the card?");
  await act("Record payment", { "What happened": ["into wallet"] }, "€10.00 to the customer?");
  const { outstanding, payments } = await v1(order);
  assert.deepEqual([outstanding, payments.length], ["0", 1]);
  await open("");
  await shows(page, ".figures", "€75.00Refunds€33.36Voided refunds€23.36After refunds€65.00");

  // The customer has this money, and so owes it after a void.
  await open(order);
  await prepare("Void", { Reason: "a mistake" }, "?");
  await shows(page, ".effects", "Afterwards, the customer owes €10.00.");
  assert.doesNotMatch(await page.locator("dialog").textContent(), /provider/);
});

test("later refunds allow for a chargeback that is stored as a refund", async () => {
  await v1("customers/disputed", {});
  await v1("customers/disputed/adjustments/gift", { delta: "25", currency: "EUR", reason: "gift" });
  const { order } = await sell("disputed", { wallet_amount: "25" });
  await v1(`${order}/refunds/dispute`, { amount: "20", settled: true, reference: "dp_1", reason: "fraud" });
  await open(order);
  await shows(page, ".history", /Already given back by the provider.*dp_1/);
  await prepare("Cancel", {}, "refund €55.00?");
  await shows(page, ".effects", /pays €30.00 to the card.*€25.00 goes to the customer's wallet/);
  await open(order);
  await offers(["Void"]);
  await act("Void", { Reason: "the dispute is won" }, "Void the chargeback of €20.00?");
  await shows(page, "#notice", "Voided the chargeback of €20.00.");
  await shows(page, ".history", /Already given back by the provider.*Voided the chargeback or provider's refund of €20.00/);
  await offers([]);
});

test("after a chargeback without lines, a refund of some units asks for its amount", async () => {
  const { order } = await sell("lamp", { ship: false });
  await v1(`${order}/refunds/dispute`, { amount: "30", settled: true, reason: "fraud" });
  await open(order);
  await prepare("Refund", { "Units of lamp": "1" }, "Refund order");
  await shows(page, "dialog form", /Enter the amount.*€30.00 has gone back/);
  await review({ Amount: "2" });
  await confirm();
  assert.equal((await v1(order)).refunded, "32");

  await v1(`${order}/refunds/dispute/void`, { reason: "won" }, "POST");
  await open(order);
  await prepare("Refund", { "Units of lamp": "1" }, "Refund €11.68?");
});

test("a shipment of the wrong order is voided, and a tracking number comes late", async () => {
  const { order, item } = await sell("wrong");
  await v1(`${order}/shipments/a%2Fb`, {});
  await open(order);
  await act("Void shipment", { Reason: "the wrong order" }, "Void the shipment of 6 units?");
  const [{ fulfilment }, { on_hand, committed }] = [await v1(order), await v1(item)];
  assert.deepEqual([fulfilment, on_hand, committed], ["open", 20, 6]);
  await offers([]);
  await act("Ship", {}, "Ship 6 units?");
  await act("Add tracking number", { Tracking: "DHL-2" }, "DHL-2?");
  assert.deepEqual((await v1(order)).shipments.map((it) => it.reference), ["DHL-2"]);
  await offers(["Void shipment"]);
  await shows(page, ".history", /Shipped.*by shop-1.*Voided the shipment.*by load-1.*Shipped.*by load-1.*Added a tracking number.*by load-1DHL-2/);
  await open(item);
  await shows(page, "#view tr", /^Shipment voided.*\+620$/);
});

test("an amount alone needs its lines or its tax if the order has several tax rates", async () => {
  const line = (sku, unit_price, tax) => ({ sku, quantity: 1, unit_price, tax, stock: false });
  const buy = (name, ...lines) => sell(name, { lines, discount: "0", tax_included: true, ship: false });
  const { order } = await buy("rates", line("book", "100", "0"), line("coat", "119", "19"));
  await v1(`${order}/payments/dispute`, { amount: "-100", via: "provider", reason: "fraud" });
  await open(order);
  for (const [action, Amount, answer] of [["Write off", "", { book: true }], ["Refund", "11.90", { coat: true }], ["Refund", "10", { Tax: "1" }]]) {
    await prepare(action, { Amount }, /./);
    assert.match(await page.locator("dialog").innerText(), /Choose the lines that the amount is for, or enter its tax/);
    if (answer.book) await looksRight(page, "office-tax-rates");
    await review(answer);
    await confirm();
  }
  await act("Refund", { Amount: "97.10" }, "€97.10?");
  assert.deepEqual((await v1(order)).refunds.map(({ tax, lines }) => [tax, lines]), [["0", []], ["1.9", []], ["1", []], ["16.1", []]]);

  // These taxes differ from 19% only by their rounding.
  await open((await buy("rate", line("pin", "0.99", "0.16"), line("coat", "119", "19"), line("gift", "0", "0"))).order);
  await prepare("Refund", { Amount: "11.90" }, "€11.90?");
  await shows(page, ".effects", "includes €1.90 of tax");
});

test("an empty tracking number is never sent, and can be replaced from level 5 on", async () => {
  const { order } = await sell("empty");
  await v1(`${order}/shipments/part`, { lines: units(1), reference: "" });
  await open(order);
  await act("Ship", { Tracking: "  " }, "?");
  assert.equal((await v1(order)).shipments[1].reference, null);
  await v1(`${order}/shipments/${(await v1(order)).shipments[1].id}/reference`, { reference: "DHL-4" });

  // Below level 5, kassa shows the empty number, and refuses another.
  await page.route("**/office/settings", (route) => route.fulfill({ json: { level: 4, links: {} } }));
  await page.reload();
  await offers(["Void shipment", "Void shipment"]);
  await page.unroute("**/office/settings");
  await open(order);
  await offers(["Add tracking number", "Void shipment", "Void shipment"]);
  await act("Add tracking number", { Tracking: "DHL-5" }, "?");
  assert.deepEqual((await v1(order)).shipments.map((it) => it.reference), ["DHL-5", "DHL-4"]);
});

test("a statement says who put money into a wallet", async () => {
  const { customer } = await sell("lucky");
  await open(customer);
  await act("Adjust wallet", { Amount: "500", Reason: "a prize" }, "Add €500.00");
  await shows(page, "#view tr", /^Wallet adjusted.*load-1.*\+€500.00/);
});

test("a shipment, a refund, a payment, a failure or a void that a cancellation overtakes on its way is refused", async () => {
  const reason = { Reason: "a mistake" };
  for (const [action, fields] of [
    ["Ship", { Units: "1" }],
    ["Refund", { Amount: "1", Tax: "0" }],
    ["Record payment", { "What happened": ["withdrawn"], Amount: "2" }],
    ["Void shipment", reason],
    ["Refund failed", reason],
    ["Void", reason],
  ]) {
    const { order } = await sell(action);
    await v1(`${order}/shipments/first`, { lines: units(1) });
    const { version } = await v1(`${order}/refunds/first`, { amount: "1", reason: "late" });
    await open(order);
    await prepare(action, fields, "?");
    const cancel = () => v1(`${order}/refunds/overtaking`, { lines: units(1), amount: "10", unshipped: true, reason: "support" });
    await page.route(`**/${order}/**`, (route) => cancel().then(() => route.fallback()));
    await press(page, "Confirm");
    await shows(page, "dialog", /Nothing was recorded.*Cancelled: 1/);
    assert.equal((await v1(order)).version, version + 1, action);
  }
});
