// An argument or option of the TypeScript client is used as its caller plainly means it, or refused at once.

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { after, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Kassa } from "../../clients/typescript/dist/index.js";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { verifyWebhook } from "../../clients/typescript/dist/webhooks.js";
import { startProxy } from "./proxy.mjs";

const {
  client: kassa,
  urls: [url],
  stop,
} = await startKassa();
after(stop);
const purchase = { lines: [{ sku: "fee", quantity: 1, unit_price: "1", stock: false }], payment: "external" };
const skusOf = (items) => items.map(({ sku }) => sku).sort();

test("a signal counts wherever it stands", async () => {
  const signal = AbortSignal.abort(new Error("stopped"));
  const other = new AbortController().signal;
  for (const call of [
    () => new Kassa({ url, signal }).putCustomer("signal"),
    () => new Kassa({ url, signal }).putCustomer("signal", { signal: other }),
    () => new Kassa({ url, signal }).follow().next(),
    () => kassa.putCustomer("signal", signal),
    () => kassa.putCustomer("signal", {}, { signal }),
    () => kassa.releaseOrder("signal", "1", undefined, { signal }),
    () => kassa.placeOrder("signal", "1", purchase, signal),
    () => kassa.putCustomers([{ id: "signal" }], signal),
    () => kassa.listItems().toArray({ signal }),
    () => kassa.listItems().page({ signal }),
    () => kassa.listItems().pages({ signal }).next(),
  ]) {
    await assert.rejects(call, /stopped/, `${call}`);
  }
  await assert.rejects(kassa.getCustomer("signal"), { code: "user_not_found" });
});

test("a call takes the client's options, and a key in the API's spelling", async (t) => {
  const { url: proxyUrl, requests } = await startProxy(t, url);
  const client = new Kassa({ url: proxyUrl, token: "shop" });
  const silent = new Kassa({ url: (await startProxy(t, url, [() => {}])).url });
  await assert.rejects(silent.getItem("mug", { timeoutMs: 5, retryMs: 0 }), /no answer within 5 ms/);
  const fetch = t.mock.fn(globalThis.fetch);
  await client.putCustomer("options", { token: "other", idempotency_key: "k-1", fetch });
  assert.deepEqual([requests.at(-1).headers.authorization, requests.at(-1).key], ["Bearer other", "k-1"]);
  assert.notEqual(fetch.mock.callCount(), 0);
});

test("a time limit is used, or refused", async () => {
  async function slow(_, { signal }) {
    // A timer with a delay out of range fires after 1 ms, and so before this one.
    await pause(20, null, { signal });
    return Response.json({ id: "c" });
  }
  for (const timeoutMs of [Infinity, 2 ** 31, null, "60000"])
    assert.equal((await new Kassa({ url, fetch: slow, timeoutMs, retryMs: 0 }).getCustomer("c")).id, "c");
  for (const timeoutMs of [0, -1, NaN, "5 s"])
    await assert.rejects(new Kassa({ url, timeoutMs, retryMs: 0 }).getItem("mug"), /timeoutMs must/);
  await assert.rejects(kassa.putItem("mug", { price: "1" }, { timeoutMs: 0 }), /timeoutMs must/);
});

test("a body's field among the options is refused, and so is an option in a body or a query", async () => {
  for (const [call, message] of [
    [() => kassa.placeOrder("misplaced", "1", purchase, { hold_seconds: 60 }), /hold_seconds is not an option/],
    [() => kassa.placeOrders([{ customer: "misplaced", id: "1", ...purchase }], { ship: true }), /ship is not/],
    [() => kassa.putItem("misplaced", { price: "1" }, { if_version: 7 }), /if_version is not/],
    [() => kassa.putCustomer("misplaced", { adjustment: { id: "a", delta: "5", reason: "" } }), /adjustment is not/],
    [() => kassa.releaseOrder("misplaced", "1", { if_version: 1 }), /if_version is not/],
    [() => kassa.captureOrder("misplaced", "1", { retryMs: 0 }), /retryMs/],
    [() => kassa.captureOrder("misplaced", "1", new AbortController().signal), /the body is an AbortSignal/],
    [() => kassa.follow({ pollMs: 5 }).next(), /pollMs/],
  ]) {
    await assert.rejects(call, message);
  }
  await assert.rejects(kassa.getCustomer("misplaced"), { code: "user_not_found" });
});

test("what has always worked still passes", async () => {
  const everything = { ...purchase, hold_seconds: 60 };
  const client = new Kassa({
    url: new URL(url),
    retryMs: "3000",
    token: null,
    database: "shop",
    idempotencyKey: "one",
  });
  assert.equal((await client.placeOrder("passes", "1", everything, { ...everything, user: "ann" })).state, "held");
  for (const price of ["1", "2", "1"]) await client.putItem("passes", { price });
  const [item] = await Promise.all(["passes"].map(client.getItem.bind(client)));
  assert.equal(item.price, "1");
  assert.equal((await client.putCustomers(new Set([{ id: "passes" }]))).done.length, 1);
  await assert.rejects(client.putCustomer("passes", { idempotencyKey: "two words" }), { code: "bad_key" });
});

test("a larger object as options replaces no token, filters no list and is not refused", async (t) => {
  const { url: proxyUrl, requests } = await startProxy(t, url);
  const client = new Kassa({ url: proxyUrl, token: "shop", signal: "SIGTERM", merge: "false" });
  const { signal } = new AbortController();
  const names = { token: "a-user", id: "request-7", metadata: { a: "b" }, fetch: assert.fail };
  for (const context of [
    { signal, ...names },
    { user: "ann", ...names, token: {}, timeoutMs: 0, idempotency_key: "a b" },
  ]) {
    assert.deepEqual((await client.placeOrder("context", "1", purchase, context)).metadata, {});
    assert.notEqual((await client.findOrders({}, context).toArray()).length, 0);
    assert.equal((await client.request("GET", "/v1/customers/context", context)).id, "context");
    await client.follow({}, { ...context, pollMs: -1 }).next();
  }
  await client.getCustomer("context", { signal, token: "a-user" });
  assert.deepEqual(new Set(requests.map(({ headers }) => headers.authorization)), new Set(["Bearer shop"]));
});

test("a subclass sees the rows of a bulk call in `request`", async (t) => {
  const client = new Kassa({ url });
  const request = t.mock.method(client, "request");
  await client.putCustomers([{ id: "spied" }]);
  assert.deepEqual(request.mock.calls[0].arguments[2].body, { rows: [{ id: "spied" }] });
});

test("a wrapper of fetch may set a key of its own, and a stub's page needs only its data", async () => {
  const withKey = (url, init) => fetch(url, init, init.headers.set("Idempotency-Key", "mine"));
  assert.equal((await new Kassa({ url, fetch: withKey, retryMs: 0 }).putCustomer("wrapped")).id, "wrapped");
  const listOf = (data) =>
    new Kassa({ url, fetch: async () => Response.json({ data }), retryMs: 0 }).listItems().toArray();
  assert.deepEqual(skusOf(await listOf([{ sku: "mug" }])), ["mug"]);
  await assert.rejects(listOf([]), /not from kassa/);
});

test("a query's field counts among the options, and in the method that reads the list", async () => {
  await kassa.putItems(["q1", "q2", "q3"].map((sku) => ({ sku, price: "1" })));
  assert.deepEqual(skusOf(await kassa.listItems(undefined, { id: ["q1"] }).toArray()), ["q1"]);
  const first = await kassa.listItems().page({ limit: 1 });
  const second = await kassa.listItems().page({ limit: 1, cursor: first.cursor });
  assert.equal(new Set(skusOf([...first.data, ...second.data])).size, 2);
  const { cursor } = await kassa.listEvents({ from: "now" }).page();
  await kassa.putCustomer("q");
  for await (const { data } of kassa.follow({}, { cursor, pollMs: 10 })) {
    if (data.length > 0)
      return assert.deepEqual(
        data.map(({ subject }) => subject),
        ["customers/q"],
      );
  }
});

test("a Map, a Set and a Date keep their content, and a promise is refused", async () => {
  const item = await kassa.putItem("map", { prices: new Map([["EUR", "7"]]), locations: new Set(["north"]) });
  assert.deepEqual([item.prices, Object.keys(item.locations)], [{ EUR: "7" }, ["north"]]);
  await kassa.putItem("set", { price: "1" });
  for (const query of [{ id: new Set(["map"]) }, new Map([["id", ["map"]]]), new URLSearchParams("id=map&id=none")])
    assert.deepEqual(skusOf(await kassa.listItems(query).toArray()), ["map"]);
  const { value } = await kassa.follow({ type: new Set(["order.expired"]) }).next();
  assert.deepEqual(value.data, []);
  await kassa.placeOrder("map", "1", purchase);
  assert.deepEqual(await kassa.findOrders({ to: new Date("2020-01-01") }).toArray(), []);

  await assert.rejects(kassa.shipOrder("map", "1", "a", Promise.resolve({ lines: [] })), /the body is a Promise/);
  await assert.rejects(kassa.captureOrder("map", "1", { reference: new Date(NaN) }), /reference is Invalid Date/);
  assert.throws(() => kassa.listItems(Promise.resolve({ id: ["map"] })), /the query is a Promise/);
});

test("a call sends its arguments as they were, although the caller changes them afterwards", async () => {
  const rows = Array.from({ length: 129 }, (_, n) => ({ sku: `copy-${n}`, price: "1" }));
  const query = { id: ["copy-128"] };
  const [sending, list] = [kassa.putItems(rows), kassa.listItems(query)];
  rows[128].price = "2";
  query.id.push("copy-0");
  await sending;
  assert.deepEqual(
    (await list.toArray()).map(({ price }) => price),
    ["1"],
  );

  const [merging, body] = [new Kassa({ url, merge: true }), { ...purchase }];
  const orders = await Promise.all(
    ["a", "b"].map((reference) => merging.placeOrder("copy", reference, Object.assign(body, { reference }))),
  );
  assert.deepEqual(
    orders.map(({ reference }) => reference),
    ["a", "b"],
  );
});

test("the fixture takes a bare path", async () => {
  await assert.rejects(
    startKassa("/missing/kassa").then(({ stop }) => stop()),
    /cannot run \/missing\/kassa/,
  );
});

test("the verifier takes the body and the headers of a Request", async () => {
  const [key, time] = [Buffer.alloc(32, 7), Math.floor(Date.now() / 1000)];
  const signature = createHmac("sha256", key).update(`a.${time}.{"id":"a"}`).digest("base64");
  const headers = { "webhook-id": "a", "webhook-timestamp": time, "webhook-signature": `v1,${signature}` };
  const request = new Request(url, { method: "POST", headers, body: '{"id":"a"}' });
  const secrets = [`whsec_${key.toString("base64")}`, undefined];
  assert.deepEqual(verifyWebhook(await request.arrayBuffer(), request.headers, secrets), { id: "a" });
  assert.throws(() => verifyWebhook("{}", headers, undefined), /there is no secret/);
});
