import assert from "node:assert/strict";
import { test } from "node:test";
import { looksRight, openShop, podIs, press, shows } from "./shop.js";

const PORT = Number(process.env.PORT ?? 9300);

test("a zone is killed by its button, and sales go on", { skip: !process.env.LONG }, async (context) => {
  const shop = await openShop(PORT, [], { KASSA_CLUSTER_SHARDS: "4" }, null, ["--pods=6", "--zones=3"]);
  context.after(() => shop.close());
  const page = await shop.visit();
  const zoneIs = (zone, state) => shows(page, `[aria-label="Zone ${zone}"] .badge`, new RegExp(`^${state}$`));
  for (const zone of [0, 1, 2]) await shows(page, `[aria-label="Zone ${zone}"]`, `Pods ${zone}, ${zone + 3}`);
  for (const zone of [0, 1, 2]) await zoneIs(zone, "up");
  await page.locator("#moves").waitFor({ state: "hidden" });
  await press(page, "Start customers");
  await shows(page, "#books", "The books agree");

  await press(page, "Kill zone 0");
  await zoneIs(0, "down");
  for (const pod of [0, 3]) await podIs(page, pod, "down");
  const books = await page.locator("#books").innerText();
  await page.waitForFunction((before) => {
    const text = (selector) => document.querySelector(selector).textContent;
    return text("#zones .badge") === "down" && text("#books") !== before;
  }, books);
  await looksRight(page, "zone-killed");
  await zoneIs(0, "up");
  assert.match(await page.locator("#books").innerText(), /^The books agree: [^.]*\.$/);
});
