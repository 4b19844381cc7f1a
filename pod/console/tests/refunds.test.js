// Enters the refunds that also test kassa's own rules into the office, on a cluster of level 3 and again after its upgrade.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { openShop, press, shows } from "./shop.js";

const PORT = Number(process.env.PORT ?? 9380);
const POD = `http://127.0.0.1:${PORT}`;
const CASES = JSON.parse(readFileSync("../../core/contract/tests/refund_cases.json", "utf8"));
let shop, page;

before(async () => {
  shop = await openShop(PORT, [], {}, "837e92ad/killed.tar.gz");
  page = await shop.visit(`${POD}/office`, POD);
  await v1("items/taxed", { price: "1" });
  await v1("items/taxed/adjustments/first", { delta: 100_000, reason: "new" });
});
after(() => shop.close());

async function v1(path, body) {
  const response = await fetch(`${POD}/v1/${path}`, { method: body ? "PUT" : "GET", body: JSON.stringify(body) });
  const json = await response.json();
  assert.ok(response.ok, `${path}: ${json.detail}`);
  return json;
}

const clusterLevel = async () => (await (await fetch(`http://127.0.0.1:${PORT + 100}/status`)).json()).level;

/** Types `ifNeeded` if the refund has no default amount. Returns the amount and the tax that the confirmation has shown. */
async function enter(order, { lines, amount = "", tax = "", unshipped }, ifNeeded) {
  await press(page, unshipped ? "Cancel" : "Refund");
  if (lines) await press(page, "None");
  for (const { line, quantity } of lines ?? []) {
    const row = order.lines.slice(0, line).filter((it) => it.refunded < it.quantity).length;
    await page.locator(".picker input").nth(row).fill(String(quantity));
  }
  const isNeeded = (await page.getByLabel(/^Amount/).getAttribute("placeholder")).startsWith("Needed");
  await page.getByLabel(/^Amount/).fill(amount || (isNeeded ? ifNeeded : ""));
  await page.getByLabel(/^Tax/).fill(tax);
  if (await page.getByRole("button", { name: "The whole order" }).isVisible()) await press(page, "The whole order");
  await press(page, "Review");
  const shown = (await page.locator("dialog").textContent()).match(/([\d.]+)\?.*includes \D*([\d.]+) of tax/);
  await press(page, "Confirm");
  await shows(page, "#notice", "Recorded");
  return shown.slice(1);
}

test("at level 3, parcels are packed newest first, and nothing of level 4 is offered", async () => {
  const terms = { lines: [{ sku: "taxed", quantity: 1 }], payment: "external", ship: true };
  for (const id of ["older", "newer"]) await v1(`customers/taxed/orders/${id}`, terms);
  await page.goto(`${POD}/office#/orders?show=pack`);
  await page.locator("tbody a").first().click();
  await page.getByRole("link", { name: "Packing slip" }).click();
  await shows(page, "h1", "Packing slip for order newer");
  for (const button of ["Ship", "Review", "Confirm"]) await press(page, button);
  await page.getByRole("link", { name: "Next parcel" }).click();
  await shows(page, "h1", "Order older");
  for (const button of ["Ship", "Review", "Confirm"]) await press(page, button);
  await shows(page, ".history", "Shipped 1 unit");
  assert.deepEqual(await page.locator("#view button").allTextContents(), ["Refund", "Record payment", "Write off"]);
  await page.locator("#view tbody a").click();
  await shows(page, "tbody", "Opening stock");
  assert.deepEqual(await page.locator("#view :is(button, h2)").allTextContents(), ["Receive", "Count", "Change price", "Take off sale", "Stock", "Statement"]);
});

test("below level 7, payments, write-offs, failures and the list of open amounts say what they need", async () => {
  const { ref } = await v1("customers/taxed/orders/early", { lines: [{ sku: "taxed", quantity: 2 }], payment: "external" });
  await v1(`orders/${ref}/refunds/one`, { amount: "1", reason: "" });
  const need = "This needs cluster level 7, and the cluster is at level 3.";
  await page.goto(`${POD}/office#/orders?show=debts`);
  await shows(page, "#view .bad", need);
  await page.goto(`${POD}/office#/orders/${ref}`);
  for (const button of ["Record payment", "Write off", "Refund failed"]) {
    await press(page, button);
    await shows(page, "dialog[open] .bad", need);
    await press(page, "Close");
  }
});

// The office names the tax in its request, so the wrong defaults of level 3 never apply.
for (const level of [3, 4]) {
  test(`at level ${level === 3 ? 3 : "4 and above"}, the office suggests the tax of each shared case, and kassa records what was shown`, async () => {
    if (level > 3) shop.run("upgrade", "--yes");
    while ((await clusterLevel()) < level) await pause(20);
    assert.equal((await clusterLevel()) > 3, level > 3);
    for (const [index, { name, order: terms, refunds }] of CASES.entries()) {
      const lines = terms.lines.map((line) => ({ ...line, sku: "taxed" }));
      let order = await v1(`customers/taxed/orders/${level}-${index}`, { ...terms, lines, payment: "external" });
      await page.goto(`${POD}/office#/orders/${order.ref}`);
      await shows(page, "h1", `Order ${order.id}`);
      for (const { request, amount, tax_at_level_4: tax } of refunds) {
        assert.deepEqual((await enter(order, request, amount)).map(Number), [amount, tax].map(Number), name);
        order = await v1(`orders/${order.ref}`);
        assert.deepEqual([order.refunds.at(-1).amount, order.refunds.at(-1).tax], [amount, tax], name);
      }
    }
  });
}

test("a page that was open during the upgrade offers corrections", () => page.getByRole("button", { name: "Void" }).first().waitFor());
