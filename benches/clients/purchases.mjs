// Purchases a second of one Node process that keeps 256 `placeOrder` calls going.
//   node purchases.mjs URL SECONDS [--merge]

import { randomUUID } from "node:crypto";
import { parseArgs } from "node:util";
import { Kassa } from "../../clients/typescript/dist/index.js";

const BUYERS = 256;
const ITEMS = 1024;
/** Connections are made and code is compiled before the count begins. */
const WARM_UP_MS = 1000;

const { positionals, values } = parseArgs({ allowPositionals: true, options: { merge: { type: "boolean" } } });
const [url, seconds] = [positionals[0], Number(positionals[1])];
if (positionals.length !== 2 || !(seconds > 0)) {
  console.error("usage: purchases.mjs URL SECONDS [--merge]");
  process.exit(2);
}
const kassa = new Kassa({ url, token: process.env.KASSA_TOKEN, merge: values.merge });

const run = randomUUID().slice(0, 8);
const idsOf = (length, kind) => Array.from({ length }, (_, n) => `${run}-${kind}-${n}`);
const [skus, customers] = [idsOf(ITEMS, "item"), idsOf(BUYERS, "buyer")];
const first = { id: "first", reason: "benchmark" };
for (const { refused } of [
  await kassa.putItems(skus.map((sku) => ({ sku, price: "1", adjustment: { ...first, count: 1e9 } }))),
  await kassa.putCustomers(customers.map((id) => ({ id, adjustment: { ...first, delta: "1000000000" } }))),
]) {
  if (refused.length > 0) throw new Error(refused[0].problem.detail);
}

const beginMs = performance.now() + WARM_UP_MS;
const endMs = beginMs + seconds * 1000;
let [begun, placed, failed] = [0, 0, 0];

async function buy(customer) {
  while (performance.now() < endMs) {
    const n = begun++;
    try {
      await kassa.placeOrder(customer, `${n}`, { lines: [{ sku: skus[n % ITEMS], quantity: 1 }], payment: "wallet" });
      const nowMs = performance.now();
      if (nowMs >= beginMs && nowMs < endMs) placed++;
    } catch (error) {
      if (failed++ === 0) console.error(`the first failure: ${error}`);
    }
  }
}

await Promise.all(customers.map(buy));
console.log(JSON.stringify({ per_second: Math.round(placed / seconds), failed }));
