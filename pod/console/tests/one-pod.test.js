// What the console refuses, and what its demo reports, in a cluster of one pod.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { PORT, send } from "./console.js";
import { looksRight, openShop, press, shows, startUp } from "./shop.js";

let shop, page;

before(async () => {
  shop = await openShop(PORT, [], { KASSA_CLUSTER_SHARDS: "2" }, null, ["--pods=1"]);
  page = await shop.visit();
  await shows(page, "#verdict-what", "Healthy");
});
after(() => shop.close());

test("a cluster that would gain no copies does not grow, and names the way on", async () => {
  await page.getByLabel("Number of pods").fill("3");
  await press(page, "Change");
  await shows(
    page,
    "#scale-refusal",
    /^Nothing was changed\. Each shard has one copy.*kassa restore --pods 3.*--without-more-copies\.$/,
  );
  assert.equal(await page.locator("#confirm").isVisible(), false);
  await looksRight(page, "not-larger");
});

test("a number of pods is read as it was typed, or refused", async () => {
  const field = page.getByLabel("Number of pods");
  for (const [text, refusal] of [
    ["3,0", /whole number/],
    ["65", /from 1 to 64/],
    ["3", /^$/],
  ]) {
    await field.clear();
    await field.pressSequentially(text);
    assert.match(await field.evaluate((input) => input.validationMessage), refusal);
  }
});

test("the books disagree if the ledger has a payment that no customer of the demo made", async () => {
  await press(page, "Start customers");
  await shows(page, "#books", "The books agree");
  const { data: orders } = await send("GET", "orders?limit=1");
  const id = orders[0].id.replace(/\d+$/, "stray");
  const lines = [{ sku: "POST", quantity: 1, unit_price: "4.95", stock: false }];
  await send("PUT", `customers/${orders[0].customer}/orders/${id}`, { lines, payment: "external" });
  await shows(
    page,
    "#books.bad",
    `The books disagree in 1 place. The first: order ${id} has one more order.paid than its customer was told.`,
  );
  await press(page, "Stop customers");
  await shows(page, "#customers", "Start customers");
  await looksRight(page, "books-disagree");
});

test("no customers come to a real shop, and they come where the page says", async (t) => {
  await send("PUT", "items/MUG-1", { price: "7.25" });
  await press(page, "Start customers");
  await shows(
    page,
    "#try-next",
    /^No customers can come: this cluster has the item "MUG-1", so it may be a real shop.*with kassa up /,
  );
  await shows(page, "#customers", "Start customers");
  await looksRight(page, "real-shop");

  // The advice is followed in the directory of the cluster that refuses, which keeps running.
  const flags = (await page.locator("#try-next").textContent()).match(/kassa up ([^,]+),/)[1].split(" ");
  const { url, stop } = await startUp(flags, { cwd: shop.cwd, env: { ...process.env, KASSA_CLUSTER_SHARDS: "2" } });
  t.after(stop);
  const other = await shop.visit(url);
  await press(other, "Start customers");
  await shows(other, "#books", "The books agree");
  await other.close();
});
