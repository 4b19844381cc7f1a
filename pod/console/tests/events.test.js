// The console's newest events, and the locations that they name.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, test } from "node:test";
import { PORT, send, showStatement, statementRows } from "./console.js";
import { looksRight, openShop, press, shows } from "./shop.js";

let shop, page;

before(async () => {
  shop = await openShop(PORT, [], { KASSA_CLUSTER_SHARDS: "2" }, null, ["--pods=1"]);
  page = await shop.visit();
  await send("PUT", "items/TEA", { price: "1" });
  await page.waitForResponse("**/v1/events?*cursor=*");
});
after(() => shop.close());

const receive = (sku, reason, more) =>
  send("PUT", `items/${encodeURIComponent(sku)}/adjustments/${crypto.randomUUID()}`, { delta: 1, reason, ...more });

/** Waits until the events are those with these reasons, newest first. */
const showsReasons = (reasons) =>
  page.waitForFunction(
    (expected) =>
      Array.from(document.querySelectorAll("#event-rows .details"), (cell) => cell.textContent).join() === expected,
    reasons.join(),
  );

/** Lets the page miss all that `act` does, and then read it at once. */
async function whileNotFollowing(act) {
  await page.getByLabel("Follow").uncheck();
  await act();
  await page.getByLabel("Follow").check();
}

const lastEight = (name, count) => Array.from({ length: 8 }, (_, back) => `${name} ${count - 1 - back}`);

test("the newest events are the last ones, also after more than a page at once, and later ones follow them", async () => {
  await whileNotFollowing(async () => {
    for (let n = 0; n < 350; n++) await receive("TEA", `delivery ${n}`);
  });
  await showsReasons(lastEight("delivery", 350));
  await receive("TEA", "later");
  await showsReasons(["later", ...lastEight("delivery", 350).slice(0, 7)]);
});

test("a batch of orders, most of which share their time, is read to its end", async () => {
  const lines = [{ sku: "fee", quantity: 1, unit_price: "1", stock: false }];
  const orders = Array.from({ length: 125 }, (_, n) => ({
    customer: "bulk",
    id: String(n),
    lines,
    payment: "external",
  }));
  await whileNotFollowing(async () => {
    await send("POST", "orders", { orders });
    await send("PUT", "customers/bulk/adjustments/gift", { delta: "1", reason: "after the orders" });
  });
  await shows(page, "#event-rows tr:first-child", "after the orders");
});

test("events of a time in which the feed could not be read come afterwards", async () => {
  await page.route("**/v1/events?*", (route) => route.fulfill({ status: 503, json: { detail: "the pod is busy" } }));
  await shows(page, "#money-problem", "The pod is busy");
  await receive("TEA", "during the outage");
  await page.unrouteAll();
  await shows(page, "#event-rows tr:first-child", "during the outage");
});

test("while the page cannot skip ahead, it says so, and reads on", async () => {
  await page.route("**/v1/events?*from=*", (route) =>
    route.fulfill({ status: 503, json: { detail: "a shard is down" } }),
  );
  const said = shows(page, "#money-problem", "A shard is down");
  await whileNotFollowing(async () => {
    for (let n = 0; n < 350; n++) await receive("TEA", `parcel ${n}`);
  });
  await said;
  await showsReasons(lastEight("parcel", 350));
  await page.unrouteAll();
});

test("a location is shown and found as staff write it, whatever its characters", async () => {
  for (const [sku, location] of [
    ["Tee grün", "Köln Süd"],
    ["A/B", "C"],
    ["SALE 50%25", "aisle 3/top"],
  ]) {
    const [name, reason] = [`${sku}/${location}`, crypto.randomUUID()];
    await send("PUT", `items/${encodeURIComponent(sku)}`, { price: "1", locations: [location] });
    await receive(sku, reason, { location });
    const isOpen = async () => {
      await shows(page, "#statement-note", `The location ${name}, newest first.`);
      assert.equal(await page.getByLabel("Account id").inputValue(), name);
      assert.match((await statementRows(page))[0], new RegExp(reason));
    };
    await shows(page, "#event-rows tr", reason);
    await page.locator("#event-rows tr", { hasText: reason }).getByRole("button", { name, exact: true }).click();
    await isOpen();
    await showStatement(page, "customer", "bulk");
    await showStatement(page, "location", name);
    await isOpen();
    await page.getByLabel("Account type").selectOption("item");
    await page.getByLabel("Account id").fill(sku);
    await press(page, "Show");
    await shows(page, "#statement-note", `The item ${sku},`);
    await press(page, location);
    await isOpen();
  }
  await looksRight(page, "location-names");
});

test("the events of a wiped cluster go, and the new cluster's come", async () => {
  await receive("TEA", "before the wipe");
  await shows(page, "#event-rows tr", "before the wipe");
  await shop.restart(() => rmSync(shop.data, { recursive: true }));
  await page.waitForResponse((response) => response.url().includes("from=now") && response.ok());
  assert.equal(await page.locator("#event-rows tr").count(), 0);
  await send("PUT", "items/COFFEE", { price: "1" });
  await shows(page, "#event-rows tr:first-child", "COFFEE");
});
