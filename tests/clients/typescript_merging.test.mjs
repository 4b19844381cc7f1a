// What only the TypeScript client's `merge` has: signals, and the turns of its hosts. merging.mjs has the rest.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { after, test } from "node:test";
import { Kassa } from "../../clients/typescript/dist/index.js";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { pass, problem, startProxy } from "./proxy.mjs";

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
  const kassa = new Kassa({ url: urls, fetch: sent, merge: true, mergeBy: () => null });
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

test("calls after some awaits share their turn, also in a host without setImmediate", async (t) => {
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

/** A client whose `fetch` adds the token of the visitor in whose context it runs. */
async function withVisitors(t, faults, optionsFor) {
  const { url, requests } = await startProxy(t, urls[0], faults);
  const visitor = new AsyncLocalStorage();
  function withToken(url, init) {
    init.headers.set("Authorization", visitor.getStore());
    return fetch(url, init);
  }
  const kassa = new Kassa({ url, merge: true, fetch: withToken, ...optionsFor(visitor) });
  /** Each id begins with its visitor. */
  const buy = (...ids) =>
    Promise.all(ids.map((id) => visitor.run(id[0], () => kassa.placeOrder("visitor", id, purchase))));
  const idsIn = ({ url, body }) => JSON.parse(body).orders?.map(({ id }) => id) ?? url.split("/").at(-1);
  return { buy, sent: () => requests.map((request) => `${request.headers.authorization}: ${idsIn(request)}`).sort() };
}

test("only calls with equal results of mergeBy share a request, in the context of one of them", async (t) => {
  const warn = t.mock.method(console, "warn");
  const { buy, sent } = await withVisitors(t, [], (visitor) => ({ mergeBy: () => visitor.getStore() }));
  await buy("a1", "b1", "c1", "a2", "b2");
  assert.deepEqual([sent(), warn.mock.callCount()], [["a: a1,a2", "b: b1,b2", "c: c1"], 0]);
});

test("with a fetch and without mergeBy, each call goes by itself in its own context, which is logged once", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { buy, sent } = await withVisitors(t, [], () => ({}));
  await buy("d1", "e1");
  await buy("d2", "e2");
  assert.deepEqual(sent(), ["d: d1", "d: d2", "e: e1", "e: e2"]);
  for (const options of [{ merge: true }, { fetch() {} }]) new Kassa({ url: urls, ...options });
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /calls are not merged.*mergeBy/);
});

test("the global fetch as an option, and a fetch that a getter gives later, stop the merging too", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { url, requests } = await startProxy(t, urls[0]);
  const later = {};
  const withGetter = Object.defineProperty({ url, merge: true }, "fetch", { get: () => later.fetch });
  const clients = [new Kassa({ url, merge: true, fetch }), new Kassa(withGetter)];
  later.fetch = (...args) => fetch(...args);
  for (const kassa of clients) await Promise.all([kassa.getItem("mug"), kassa.getItem("tea")]);
  assert.deepEqual([requests.length, warn.mock.callCount()], [4, 2]);
});

test("a fetch that treats all callers alike merges, and repeats each call in its own context", async (t) => {
  const { buy, sent } = await withVisitors(t, [problem(503, "unavailable")], () => ({ mergeBy: () => null }));
  await buy("f1", "g1");
  assert.deepEqual(sent(), ["f: f1", "f: f1,g1", "g: g1"]);
});

test("an error of mergeBy fails only its own call", async (t) => {
  const mergeBy = t.mock.fn(() => null);
  mergeBy.mock.mockImplementationOnce(() => assert.fail("no visitor"));
  const kassa = new Kassa({ url: urls, merge: true, mergeBy });
  const calls = ["0", "1", "2"].map((id) => kassa.placeOrder("failing", id, purchase));
  assert.deepEqual(await outcomesOf(calls), ["AssertionError", "1", "2"]);
  assert.throws(() => new Kassa({ url: urls, merge: true, mergeBy: "token" }), /mergeBy must be a function/);
});

test("a getter of the option token lends no caller's token to another", async (t) => {
  const { url, requests } = await startProxy(t, urls[0]);
  let token;
  const kassa = new Kassa(Object.defineProperty({ url, merge: true }, "token", { get: () => token }));
  await Promise.all(
    ["mug", "tea"].map((sku) => {
      token = sku;
      return kassa.getItem(sku);
    }),
  );
  const sent = requests.map(({ url, headers }) => `${url} ${headers.authorization}`);
  assert.deepEqual(sent.sort(), ["/v1/items/mug Bearer mug", "/v1/items/tea Bearer tea"]);
});

/** Replaces globals while `makeCalls` runs. */
function inHost(globals, makeCalls) {
  const originals = Object.fromEntries(Object.keys(globals).map((name) => [name, globalThis[name]]));
  Object.assign(globalThis, globals);
  try {
    return makeCalls();
  } finally {
    Object.assign(globalThis, originals);
  }
}

test("merging needs nothing that a host may lack, or that a test runner stops", { timeout: 60_000 }, async (t) => {
  const lacking = { MessageChannel: undefined, TextEncoder: undefined, queueMicrotask() {} };
  for (const setImmediate of [undefined, () => 1, () => assert.fail("not in this runtime")]) {
    const { kassa, requests } = await through(t);
    const buy = (id) => kassa.placeOrder("host", id, purchase);
    const calls = inHost({ ...lacking, setImmediate }, () => ["1", "2"].map(buy));
    assert.deepEqual([await outcomesOf(calls), requests.length], [["1", "2"], 1]);
  }
});

test("a turn whose end never comes does not block the next", { timeout: 60_000 }, async (t) => {
  const { kassa } = await through(t);
  const cleared = setImmediate(() => {});
  clearImmediate(cleared);
  const stuck = inHost({ setImmediate: () => cleared }, () => kassa.getItem("mug"));
  assert.deepEqual([(await kassa.getItem("tea")).sku, (await stuck).sku], ["tea", "mug"]);
});

test("in Node, calls from separate callbacks of one turn share a request", async (t) => {
  const { kassa, requests } = await through(t);
  const lookUpLater = (sku) => new Promise((resolve) => setImmediate(() => resolve(kassa.getItem(sku))));
  await Promise.all(["mug", "tea"].map(lookUpLater));
  assert.equal(requests.length, 1);
});
