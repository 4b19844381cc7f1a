// What the console says when pods die for good.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { lookUp, PORT, send } from "./console.js";
import { looksRight, openShop, podIs, press, shows } from "./shop.js";

let shop, page;

before(async () => {
  shop = await openShop(PORT, [], { KASSA_CLUSTER_SHARDS: "2" }, null, ["--no-restart"]);
  page = await shop.visit();
});
after(() => shop.close());

/** The points of the charts, as a new page gets them. */
async function points(url) {
  const events = (await (await fetch(`${url}/events?once`)).text()).trim().split("\n\n");
  return new Map(
    events.flatMap((event) => JSON.parse(event.slice("data:".length)).points).map((point) => [point[0], point]),
  );
}

/** Collects the page's number of sales after each of its next updates. */
const nextFigures = (updates) =>
  page.evaluate(
    (updates) =>
      new Promise((resolve) => {
        const figures = [];
        const note = () => figures.push(document.getElementById("sold").textContent) === updates && resolve(figures);
        new MutationObserver(note).observe(document.querySelector("#pods dl"), { childList: true });
      }),
    updates,
  );

const leadsAll = () => shows(page, '[aria-label="Pod 0"] dd', /^4 of 4$/);

test("the second in which the leader dies with its count is unknown, and not one without sales", async () => {
  await leadsAll();
  await shows(page, "#sold", /^0$/);
  await nextFigures(3);
  const pid = Number(readFileSync(`${shop.data}/pod-0/pid`, "utf8"));
  const lines = [{ sku: "POST", quantity: 1, unit_price: "1", stock: false }];
  const { created_at } = await send("PUT", "customers/ann/orders/last", { lines, payment: "external" });
  process.kill(pid, "SIGKILL");
  const figures = await nextFigures(6);
  // In the rare case that the pod has told its sale just before the kill, the number is the true one.
  assert.ok(
    figures.includes("–") || figures.includes("1"),
    `the ledger has a sale at ${created_at}, and the page has shown ${figures}`,
  );
  await shows(page, "#unknown", /^Grey is unknown, not zero/);

  // The other pods' counts are whole again while the pod stays down.
  await shows(page, "#sold", /^0$/);
  await podIs(page, 0, "down");
  await looksRight(page, "unknown-second");
});

test("a console that never heard the dead leader takes none of its seconds for idle", async () => {
  const own = await shop.visit(`http://127.0.0.1:${PORT + 101}`);
  await shows(own, "#sold", /^0$/);
  const {
    data: [{ created_at }],
  } = await (await fetch(`http://127.0.0.1:${PORT + 1}/v1/customers/ann/orders`)).json();
  const [, , , lacksCounts] =
    (await points(`http://127.0.0.1:${PORT + 101}`)).get(Math.floor(Date.parse(created_at) / 1000) - 1) ?? [];
  assert.equal(lacksCounts, true);
  await own.close();
});

test("with --no-restart, a kill promises no restart, the advice brings the pods back, and a look-up is repeated then", async () => {
  await press(page, "Kill pod 2");
  await shows(page, "#notice", "Pod 2 is killed.");
  assert.equal(await page.locator("#notice").textContent(), "Pod 2 is killed. It stays down, because of --no-restart.");
  await podIs(page, 2, "down");
  assert.match(
    await page.locator("#verdict-advice").textContent(),
    /stays down\. Stop kassa up, and start it again on the same data\.$/,
  );
  assert.doesNotMatch(await page.locator("#verdict").textContent(), /Wait/);
  // With two of three pods dead, the missing leaders last.
  await shows(page, "#verdict.bad", "nobody can buy");
  assert.match(await lookUp(page, "order", "last", "ann"), /try again soon/);
  await shop.restart();
  await shows(page, "#verdict-what", "Healthy");
  await shows(page, "#found", "Placed and paid");
});
