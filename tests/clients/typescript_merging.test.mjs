// What only the TypeScript client's `merge` has: signals, and the turns of its hosts. merging.mjs has the rest.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Kassa } from "../../clients/typescript/dist/index.js";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { pass, startProxy } from "./proxy.mjs";

const { client, urls, stop } = await startKassa();
after(stop);
await client.putItems(["mug", "tea"].map((sku) => ({ sku, price: "1" })));
const purchase = { lines: [{ sku: "fee", quantity: 1, unit_price: "1", stock: false }], payment: "external" };
const outcomesOf = (calls) =>
  Promise.all(
    calls.map((call) =>
      call.then(
        ({ id }) => id,
        ({ name }) => name,
      ),
    ),
  );

async function through(t, faults) {
  const { url, requests } = await startProxy(t, urls[0], faults);
  return { kassa: new Kassa({ url, merge: true }), requests };
}

test("a cancelled caller cancels no other", async (t) => {
  const controller = new AbortController();
  const cancel = (...args) => pass(...args, controller.abort());
  const { kassa, requests } = await through(t, [cancel]);
  const calls = [{ signal: controller.signal }, {}, undefined].map((options, n) =>
    kassa.placeOrder("cancel", `${n}`, purchase, options),
  );
  assert.deepEqual(await outcomesOf(calls), ["OutcomeUnknown", "1", "2"]);
  const others = requests.map(({ url }) => url).filter((url) => !url.endsWith("/0"));
  assert.deepEqual(others, ["/v1/orders"]);
});

test("an argument that the client itself refuses fails only its own call", async (t) => {
  const { kassa, requests } = await through(t);
  const calls = [purchase, { ...purchase, hold_seconds: NaN }, purchase].map((body, n) =>
    kassa.placeOrder("own", `${n}`, body),
  );
  assert.deepEqual([await outcomesOf(calls), requests.length], [["0", "TypeError", "2"], 1]);
});

test("a body cannot name another customer or order than its call does", async (t) => {
  const { kassa } = await through(t);
  const calls = [{ ...purchase, customer: "other" }, purchase].map((body, n) =>
    kassa.placeOrder("named", `${n}`, body),
  );
  assert.deepEqual(await outcomesOf(calls), ["Refused", "1"]);
  await assert.rejects(client.getCustomer("other"), { code: "user_not_found" });
});

test("an order's second call leaves after its first, and a path that cannot be decoded goes singly", async (t) => {
  const sent = t.mock.fn(fetch);
  const kassa = new Kassa({ url: urls, fetch: sent, merge: true });
  await Promise.all(["1", "1", "2"].map((id) => kassa.placeOrder("twice", id, purchase)));
  assert.deepEqual(
    sent.mock.calls.slice(0, 2).map((call) => call.arguments[1].method),
    ["POST", "PUT"],
  );
  await Promise.all([
    assert.rejects(kassa.request("GET", "/v1/items/50%FF"), { code: "bad_id" }),
    kassa.getItem("mug"),
  ]);
});

test("calls after any number of awaits share their turn, also in a host without setImmediate", async (t) => {
  const { kassa, requests } = await through(t);
  async function lookUp(sku, awaits) {
    for (let n = 0; n < awaits; n++) await null;
    return kassa.getItem(sku);
  }
  await Promise.all([lookUp("mug", 0), lookUp("tea", 20)]);
  const { setImmediate } = globalThis;
  globalThis.setImmediate = undefined;
  const calls = [lookUp("mug", 0), lookUp("mug", 20)];
  globalThis.setImmediate = setImmediate;
  const [first, second] = await Promise.all(calls);
  assert.deepEqual(
    requests.map(({ url }) => url),
    ["/v1/items?id=mug&id=tea", "/v1/items?id=mug"],
  );
  assert.notEqual(first.prices, second.prices);
});

test("a lookup joins no request that was sent before the lookup began", async (t) => {
  let late;
  async function changeMeanwhile(forward, response) {
    const stale = await forward();
    await client.putItem("tea", { name: "new" });
    late = kassa.getItem("tea");
    return pass(async () => stale, response);
  }
  const { kassa } = await through(t, [changeMeanwhile]);
  const [, early] = await Promise.all([kassa.getItem("mug"), kassa.getItem("tea")]);
  assert.deepEqual([early.name, (await late).name], [null, "new"]);
});
