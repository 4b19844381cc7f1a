// Scenarios in which an answer is a gateway's own, or belongs to another request. No call may report an untrue outcome.

import assert from "node:assert/strict";
import { afterForwarding, answer, cross, crossBody, dropKey, echoKey, loseAnswer, pass, problem } from "./proxy.mjs";
import { failureOf, fee, purchase, stock } from "./scenarios.mjs";

const BACK_SOON = '{"message":"back soon"}';
/** The request id takes the place of a key that kassa has not seen. */
const MADE_UP_KEY = { "Idempotency-Key": "made-up", "Kassa-Request-Id": "made-up" };
const ONCE = { retryMs: 0 };

export const FOREIGN_ANSWERS = {
  async "a gateway's own 200 passes for no operation's answer"({ id, through }) {
    const [ref, reason] = ["r".repeat(32), "test"];
    const calls = [
      ["OutcomeUnknown", "put_item", id, { price: "1" }],
      ["OutcomeUnknown", "put_items", [{ sku: id }]],
      ["OutcomeUnknown", "adjust_stock", id, "a", { delta: 1, reason }],
      ["OutcomeUnknown", "put_customer", id],
      ["OutcomeUnknown", "adjust_wallet", id, "a", { delta: "1", reason }],
      ["OutcomeUnknown", "place_order", id, "1", purchase(id)],
      ["OutcomeUnknown", "place_orders", [{ customer: id, id: "1", ...purchase(id) }]],
      ["OutcomeUnknown", "capture_order", id, "1"],
      ["OutcomeUnknown", "refund_order_by_ref", ref, "a", { reason }],
      ["Unavailable", "get_item", id],
      ["Unavailable", "get_order", id, "1"],
      ["Unavailable", "list_orders", id],
      ["Unavailable", "list_items", { id: [id] }],
      ["Unavailable", "report_sales"],
      ["Unavailable", "follow", { events: 0 }],
    ];
    const { kassa } = await through(Array(calls.length).fill(echoKey(BACK_SOON)), ONCE);
    await Promise.all(
      calls.map(([name, operation, ...args]) => assert.rejects(kassa[operation](...args), { name }, operation)),
    );
  },

  async "a paid purchase is in doubt, whatever a gateway answers in kassa's place"({ id, direct, through }) {
    const otherKey = { "Idempotency-Key": "other" };
    const faults = [
      ...[200, 202, 204, 408, 409, 499, 500, 520].map((status) => answer(status, BACK_SOON)),
      problem(409, "out_of_stock", otherKey),
      problem(503, "unavailable", otherKey),
      answer(404, "", otherKey),
    ];
    const { kassa } = await through(faults.map(afterForwarding), ONCE);
    // With a key of its own, a call is not merged.
    const buy = (n) =>
      kassa.place_order(id, `${n}`, { lines: [fee(id)], payment: "external", idempotency_key: `${n}` });
    const errors = await Promise.all(faults.map((_, n) => failureOf(buy(n))));
    assert.deepEqual(new Set(errors.map(({ name }) => name)), new Set(["OutcomeUnknown"]));
    assert.equal((await direct.list_orders(id)).length, faults.length);
  },

  ...Object.fromEntries(
    Object.entries({ key: cross, ids: crossBody }).map(([sign, fault]) => [
      `a crossed answer is seen by its ${sign}, and the request is repeated`,
      async ({ id, direct, through }) => {
        const [mug, gone] = [`${id} mug`, `${id} gone`];
        await Promise.all([stock(direct, mug, 9), stock(direct, gone, 0)]);
        /** The second call first gets the answer to the first. */
        async function crossed(first, second) {
          const { kassa, requests } = await through([pass, fault]);
          await first(kassa).catch(() => {});
          const outcome = await second(kassa).catch((error) => error);
          assert.equal(requests.length, 3, `${second}`);
          return outcome;
        }
        const buy = (customer, order, sku) => (kassa) => kassa.place_order(customer, order, purchase(sku));
        const deliver = (sku) => (kassa) => kassa.adjust_stock(sku, "same", { delta: 1, reason: "test" });
        const open = (customer) => (kassa) => kassa.put_customers([{ id: customer }]);
        const look = (sku) => (kassa) => kassa.get_item(sku);
        const list = (sku) => (kassa) => kassa.list_items({ id: [sku] });
        await stock(direct, id, 1);
        const [refused, paid, adjusted, opened, item, listed] = await Promise.all([
          crossed(buy(`${id} other`, "1", mug), buy(id, "1", gone)),
          crossed(buy(id, "2", gone), buy(id, "3", mug)),
          crossed(deliver(id), deliver(mug)),
          crossed(open(mug), open(gone)),
          crossed(look(`${id} unknown`), look(mug)),
          crossed(list(gone), list(mug)),
        ]);
        assert.deepEqual(
          [refused.code, paid.state, adjusted.account.id, opened.done[0].id, item.sku, listed[0].sku],
          ["out_of_stock", "paid", mug, gone, mug, mug],
        );
      },
    ]),
  ),

  async "an earlier answer about the same order passes neither for a capture nor for a read"({ id, direct, through }) {
    await stock(direct, id, 1);
    const { kassa } = await through([pass, cross, pass, pass, cross]);
    await kassa.place_order(id, "1", { ...purchase(id), hold_seconds: 600 });
    assert.equal((await kassa.capture_order(id, "1")).state, "paid");
    await kassa.get_order(id, "1");
    await direct.refund_order(id, "1", "a", { amount: "1", reason: "test" });
    assert.equal((await kassa.get_order(id, "1")).refunded, "1");
  },

  async "the answer to a request without a key is foreign, once the address has echoed a key"({ id, direct, through }) {
    const keyless = (status, code) => afterForwarding(problem(status, code, MADE_UP_KEY));
    const faults = [keyless(404, "order_not_found"), keyless(503, "unavailable")];
    const { kassa } = await through([pass, ...faults], ONCE);
    await kassa.put_customer(id);
    // With a key of its own, a call is not merged.
    const buy = (n) =>
      kassa.place_order(id, `${n}`, { lines: [fee(id)], payment: "external", idempotency_key: `${n}` });
    await Promise.all(faults.map((_, n) => assert.rejects(buy(n), { name: "OutcomeUnknown" })));
    assert.equal((await direct.list_orders(id)).length, faults.length);
  },

  async "the refusal of an unread head counts, although the address has echoed a key"({ id, through }) {
    const refusals = Object.entries({ bad_id: 400, bad_request: 400, uri_too_long: 414, headers_too_large: 431 });
    const faults = refusals.map(([code, status]) => problem(status, code, MADE_UP_KEY));
    const { kassa } = await through([pass, ...faults], ONCE);
    await kassa.put_customer(id);
    // nginx reads no header after a path with %00.
    for (const [code] of refusals) await assert.rejects(kassa.put_customer(`${id}\0`), { name: "Refused", code });
  },

  async "a wrong address or token fails at once, and kassa's 503 stays an outage"({ id, through }) {
    for (const status of [301, 401, 403, 404, 405]) {
      const { kassa, requests } = await through([answer(status, "<html>")]);
      await assert.rejects(kassa.put_customer(id), { name: "Unavailable", status });
      assert.equal(requests.length, 1);
    }
    const { kassa } = await through([problem(503, "unavailable")], ONCE);
    await assert.rejects(kassa.put_customer(id), { name: "Unavailable" });
  },

  async "a refusal of the address does not end a doubt"({ id, through }) {
    const { kassa } = await through([loseAnswer, problem(404, "no_such_path")]);
    await assert.rejects(kassa.put_customer(id), { name: "OutcomeUnknown" });
  },

  async "kassa's answers count although kassa has not seen the key"({ id, direct, through }) {
    const { kassa, requests } = await through([dropKey, dropKey]);
    assert.equal((await kassa.put_customer(id)).id, id);
    await assert.rejects(kassa.place_order(id, "1", purchase(id)), { name: "Refused", code: "item_not_found" });
    assert.equal(requests.length, 2);
    await assert.rejects(direct.put_customer("x".repeat(50_000)), { name: "Refused", code: "uri_too_long" });
  },
};
