// Scenarios for the option `merge`. Calls that a scenario makes without an `await` between them share a turn.

import assert from "node:assert/strict";
import { answer, cross, loseAnswer, pass, problem } from "./proxy.mjs";
import { fee, purchase, stock, times } from "./scenarios.mjs";

const settle = (calls) => Promise.all(calls.map((call) => call.catch((error) => error)));
const methodsOf = (requests) => requests.map(({ method }) => method).join(" ");
const charge = (kassa, customer, order, more) =>
  kassa.place_order(customer, `${order}`, { lines: [fee("fee")], payment: "external", ...more });
const chargeTwice = (kassa, customer) => settle([charge(kassa, customer, 1), charge(kassa, customer, 2)]);

export const MERGING = {
  async "the purchases of a turn share requests, and each gets its own order"({ id, through }) {
    const { kassa, requests } = await through([]);
    const orders = await Promise.all(times(130, (n) => charge(kassa, `${id}${n % 2}`, n >> 1)));
    assert.deepEqual(
      orders.map((order) => [order.customer, order.id]),
      times(130, (n) => [`${id}${n % 2}`, `${n >> 1}`]),
    );
    assert.equal(methodsOf(requests), "POST POST");
  },

  async "a lone call, and a call with a key of its own, go singly"({ id, through }) {
    const { kassa, requests } = await through([]);
    await settle([charge(kassa, id, 1), charge(kassa, id, 2, { idempotency_key: "mine" }), kassa.get_item(id)]);
    const paths = [`customers/${encodeURIComponent(id)}/orders/1`, `customers/${encodeURIComponent(id)}/orders/2`];
    assert.deepEqual(
      requests.map(({ url }) => url).sort(),
      [...paths, `items/${encodeURIComponent(id)}`].map((path) => `/v1/${path}`),
    );
    assert.equal(requests.find(({ url }) => url.endsWith("/2")).key, "mine");
  },

  async "a merged call gets the answer or the refusal that it gets alone"({ id, direct, through }) {
    await stock(direct, id, 0);
    const { kassa, requests } = await through([]);
    const calls = [
      (kassa) => kassa.place_order(id, "1", purchase(id)),
      (kassa) => charge(kassa, id, 2),
      (kassa) => charge(kassa, id, 3, { currency: "EUR", discount: "2" }),
      (kassa) => kassa.get_item(id),
      (kassa) => kassa.get_item(`${id} "unknown"`),
      (kassa) => kassa.get_item(id),
    ];
    const merged = await settle(calls.map((call) => call(kassa)));
    assert.deepEqual(requests.map(({ method }) => method).sort(), ["GET", "POST"]);
    assert.ok(merged[0].requestId && merged[4].requestId);
    const comparable = (it) => (it instanceof Error ? [it.name, it.message, it.problem] : it);
    for (const [n, call] of calls.entries())
      assert.deepEqual(comparable(merged[n]), comparable(await call(direct).catch((error) => error)));
  },

  async "merged requests are split by lines, by bytes and by the length of the URL"({ id, through }) {
    // The unknown customer makes each row a cheap refusal.
    for (const [count, sku] of [
      [6, "a"],
      [4, "茶".repeat(42)],
    ]) {
      const { kassa, requests } = await through([]);
      const body = { lines: Array(1700).fill(fee(sku)), payment: "wallet" };
      const errors = await settle(times(count, (n) => kassa.place_order(id, `${n}`, { ...body })));
      assert.deepEqual([new Set(errors.map(({ code }) => code)), requests.length], [new Set(["user_not_found"]), 2]);
    }
    const { kassa, requests } = await through([]);
    const errors = await settle(times(30, (n) => kassa.get_item(`${"茶".repeat(40)}${n}`)));
    assert.deepEqual([new Set(errors.map(({ code }) => code)), requests.length], [new Set(["item_not_found"]), 2]);
  },

  async "a malformed call has no neighbour refused"({ id, direct, through }) {
    await stock(direct, id, 1);
    const { kassa } = await through([], { retryMs: 0 });
    const [bad, order, badId, badSku, item] = await settle([
      kassa.place_order(id, "1", purchase(id, -1)),
      charge(kassa, id, 2),
      charge(kassa, id, "x".repeat(129)),
      kassa.get_item("a/../b"),
      kassa.get_item(id),
    ]);
    assert.deepEqual(
      [bad.problem.pointer, order.state, badId.code, badSku.code, item.sku],
      ["/lines/0/quantity", "paid", "bad_id", "bad_id", id],
    );
  },

  async "an order that is placed twice has no neighbour refused, and is sold once"({ id, direct, through }) {
    await stock(direct, id, 5);
    const { kassa, requests } = await through([]);
    const orders = await Promise.all(["1", "1", "2"].map((order) => kassa.place_order(id, order, purchase(id))));
    assert.deepEqual([orders[0].ref, orders[2].id], [orders[1].ref, "2"]);
    assert.deepEqual([requests.length, (await direct.get_item(id)).available], [2, 3]);
  },

  async "the rows of a request that was not served go singly"({ id, through }) {
    for (const [fault, options] of [
      [problem(503, "unavailable"), {}],
      [answer(413, "<html>"), { retryMs: 0 }],
    ]) {
      const { kassa, requests } = await through([fault], options);
      const states = (await chargeTwice(kassa, id)).map(({ state }) => state);
      assert.deepEqual([states, methodsOf(requests)], [["paid", "paid"], "POST PUT PUT"]);
    }
  },

  async "the rows of a request that may have arrived wait 2 s, and take effect once"({ id, direct, through }) {
    await stock(direct, id, 5);
    const { kassa, requests } = await through([pass, cross]);
    const buy = (...ids) => Promise.all(ids.map((order) => kassa.place_order(id, order, purchase(id))));
    await buy("1", "2");
    assert.deepEqual(
      (await buy("3", "4")).map(({ id }) => id),
      ["3", "4"],
    );
    assert.deepEqual([methodsOf(requests), (await direct.get_item(id)).available], ["POST POST PUT PUT", 1]);
    assert.ok(requests[2].atMs - requests[1].atMs >= 2000);
  },

  async "the rows of a request that may have arrived stay in doubt"({ id, direct, through }) {
    const down = problem(503, "unavailable", { "Retry-After": "600" });
    const { kassa } = await through([loseAnswer, down, problem(401, "unauthorized")]);
    const names = (await chargeTwice(kassa, id)).map(({ name }) => name);
    assert.deepEqual([names, (await direct.list_orders(id)).length], [["OutcomeUnknown", "OutcomeUnknown"], 2]);
  },

  async "the rows of a failed request keep their first deadline"({ id, through }) {
    const cases = [
      [loseAnswer, "OutcomeUnknown"],
      [problem(503, "unavailable", { "Retry-After": "2" }), "Unavailable"],
    ];
    for (const [fault, name] of cases) {
      const { kassa, requests } = await through([fault], { retryMs: 1900 });
      const names = (await chargeTwice(kassa, id)).map(({ name }) => name);
      assert.deepEqual([names, methodsOf(requests)], [[name, name], "POST"]);
    }
  },
};
