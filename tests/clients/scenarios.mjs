// What every client must do. The scenarios run at the same time on one cluster, so each gets an `id` of its own for its
// item and its customer. `through(faults, options)` gives a client behind a proxy, and the requests that the proxy sees.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createConnection } from "node:net";
import {
  afterForwarding,
  answer,
  cutAnswer,
  edit,
  hang,
  loseAnswer,
  loseRequest,
  pass,
  problem,
  startProxy,
} from "./proxy.mjs";

export const times = (length, make) => Array.from({ length }, (_, n) => make(n));
export const failureOf = (call) =>
  call.then(
    () => assert.fail("the call has succeeded"),
    (error) => error,
  );
export const purchase = (sku, quantity = 1) => ({ lines: [{ sku, quantity }], payment: "external" });
export const fee = (sku) => ({ sku, quantity: 1, unit_price: "1", stock: false });
export const stock = (kassa, sku, count) =>
  kassa.put_items([{ sku, price: "1", adjustment: { id: "first", count, reason: "test" } }]);

const LOST_WRITES = {
  "a lost request": loseRequest,
  "a lost answer": loseAnswer,
  "half an answer": cutAnswer,
  "a 504": afterForwarding(problem(504, "outcome_unknown")),
  "a proxy's 503": afterForwarding(answer(503, "<html>")),
  "a 200 without JSON": afterForwarding(answer(200, "<html>")),
  "a gateway's own 200": answer(200, '{"message":"back soon"}'),
  "a proxy's 408": afterForwarding(answer(408, "too slow")),
};

export const SCENARIOS = {
  async "a refund that needs an amount is refused at once, and its id stays free"({ id, through }) {
    const { kassa, requests } = await through([]);
    await kassa.place_order(id, "a", { lines: [{ ...fee(id), quantity: 2 }], discount: "1", payment: "external" });
    const refund = { lines: [{ line: 0, quantity: 1 }], reason: "test" };
    assert.equal((await failureOf(kassa.refund_order(id, "a", "r", refund))).code, "amount_needed");
    assert.equal(requests.length, 2);
    assert.equal((await kassa.refund_order(id, "a", "r", { ...refund, amount: "0.5" })).refunded, "0.5");
  },

  async "every operation gives all of kassa's answer"({ id, url, through }) {
    let sent;
    const { kassa } = await through(Array(1000).fill(edit((body) => (sent = body))));
    const called = new Set();
    async function call(name, ...args) {
      const result = await kassa[name](...args);
      called.add(name);
      if (Array.isArray(result)) assert.notEqual(result.length, 0, name);
      else assert.deepEqual(result, sent, name);
      return result;
    }
    const reason = "test";
    await call("put_item", id, { name: "Mug", prices: { EUR: "0.1" }, locations: ["north"] });
    await call("put_items", [{ sku: id, for_sale: true, adjustment: { id: "a", count: 20, reason } }]);
    await call("adjust_stock", id, "b", { delta: 1, from: "", location: "north", reason });
    await call("get_stock_adjustment", id, "b");
    await call("put_customer", id);
    await call("put_customers", [{ id }]);
    await call("adjust_wallet", id, "a", { delta: "0.000000000000000001", reason });
    await call("get_wallet_adjustment", id, "a");
    const hold = { ...purchase(id, 3), currency: "EUR", hold_seconds: 900, ship: true, metadata: { a: "b" } };
    for (const by of ["", "_by_ref"]) {
      const nameOf = (order) => (by ? [order.ref] : [id, order.id]);
      const order = nameOf(await call("place_order", id, `a${by}`, hold));
      await call(`extend_order${by}`, ...order, { expires_at: new Date(Date.now() + 3_600_000).toISOString() });
      await call(`capture_order${by}`, ...order, { reference: id });
      await call(`ship_order${by}`, ...order, "wrong");
      await call(`void_shipment${by}`, ...order, "wrong", { reason });
      await call(`ship_order${by}`, ...order, id);
      await call(`track_shipment${by}`, ...order, id, { reference: id });
      await call(`refund_order${by}`, ...order, "dispute", { settled: true, amount: "0.3", reference: id, reason });
      await call(`void_refund${by}`, ...order, "dispute", { reason });
      await call(`refund_order${by}`, ...order, id, { lines: [{ line: 0, quantity: 2, restock: true }], reason });
      await call(`fail_refund${by}`, ...order, id, { reason });
      await call(`record_payment${by}`, ...order, id, { amount: "-0.05", via: "other", reference: id, reason });
      const { customer, total, refunded, outstanding } = await call(`get_order${by}`, ...order);
      assert.deepEqual([customer, total, refunded, outstanding], [id, "0.3", "0.2", "-0.15"]);
      const { done } = await call("place_orders", [{ customer: id, id: `b${by}`, ...hold }]);
      await call(`release_order${by}`, ...nameOf(done[0]));
    }
    assert.equal((await call("get_item", id)).available, 17);
    assert.equal((await call("get_customer", id)).balance, "0.000000000000000001");
    for (const name of ["list_item_entries", "list_customer_entries", "list_orders"]) await call(name, id);
    for (const name of ["list_items", "list_customers"]) await call(name, { id: [id] });
    await call("list_events", { from: "start", type: ["order.shipped"], limit: 1000 });
    assert.equal((await call("find_orders", { reference: id, from: "2020-01-01T00:00:00+01:00", limit: 1 })).length, 2);
    const invoice = { ...purchase(id, 1), currency: "EUR", payment: "invoice", due_at: "2030-01-01T00:00:00Z" };
    await call("place_order", id, `invoice-${id}`, invoice);
    const [open] = await call("find_orders", { outstanding: "nonzero", id: `invoice-${id}` });
    assert.equal(open.outstanding, "0.1");
    await call("report_sales", { zone: "Europe/Berlin" });

    const { paths } = await (await fetch(`${url}/openapi.json`)).json();
    const operations = Object.entries(paths).flatMap(([path, methods]) =>
      path.startsWith("/v1/") ? Object.values(methods) : [],
    );
    assert.deepEqual(called, new Set(operations.map(({ operationId }) => operationId)));
  },

  async "rates of tax reach kassa, and a voided refund's taxes can be sent again"({ id, direct }) {
    const lines = [{ sku: "fee", quantity: 1, stock: false, unit_price: "100", tax_rate: "5.5" }];
    const terms = { lines, payment: "external", currency: "EUR", tax_region: "FR" };
    const { ref, taxes, tax_region } = await direct.place_order(id, "1", terms);
    assert.deepEqual([taxes, tax_region], [[{ rate: "5.5", amount: "105.5", tax: "5.5" }], "FR"]);
    await direct.refund_order_by_ref(ref, "a", { taxes: [{ rate: "5.5", amount: "21.1" }], reason: "test" });
    const { voided } = (await direct.void_refund_by_ref(ref, "a", { reason: "test" })).refunds[0];
    const { refunds } = await direct.refund_order_by_ref(ref, "b", { taxes: voided.taxes, reason: "test" });
    assert.deepEqual(refunds[1].taxes, [{ rate: "5.5", amount: "21.1", tax: "1.1" }]);
  },

  async "corrections have their refusals and events, and take effect once"({ id, direct, through }) {
    const reason = "test";
    const codeOf = async (call) => (await failureOf(call)).code;
    await stock(direct, id, 1);
    const { ref, version, created_at } = await direct.place_order(id, "1", { ...purchase(id), ship: true });
    assert.equal(await codeOf(direct.void_refund_by_ref(ref, "a", { reason })), "refund_not_found");
    assert.equal(await codeOf(direct.void_shipment_by_ref(ref, "a", { reason })), "shipment_not_found");
    await direct.ship_order_by_ref(ref, "a", { if_version: version });
    assert.equal(
      await codeOf(direct.void_shipment_by_ref(ref, "a", { reason, if_version: version })),
      "version_mismatch",
    );
    const { kassa } = await through([loseAnswer]);
    const { voided_shipments } = await kassa.void_shipment_by_ref(ref, "a", { reason, if_version: version + 1 });
    assert.equal(voided_shipments[0].voided.reason, reason);
    assert.equal(await codeOf(direct.ship_order_by_ref(ref, "a")), "shipment_voided");
    await direct.ship_order_by_ref(ref, "b");
    await direct.track_shipment_by_ref(ref, "b", { reference: "parcel" });
    const chargeback = { settled: true, amount: "0.5", lines: [{ line: 0, quantity: 1 }], reason };
    assert.equal((await direct.refund_order_by_ref(ref, "a", chargeback)).refunds[0].settled_amount, "0.5");
    assert.equal(await codeOf(direct.void_shipment_by_ref(ref, "b", { reason })), "already_returned");
    assert.equal((await direct.void_refund_by_ref(ref, "a", { reason })).refunds[0].voided.amount, "0.5");
    await direct.refund_order_by_ref(ref, "b", { amount: "0.5", reason });
    assert.equal((await direct.fail_refund_by_ref(ref, "b", { reason })).outstanding, "-0.5");
    assert.equal(await codeOf(direct.fail_refund_by_ref(ref, "a", { reason })), "nothing_to_fail");
    const { payments } = await direct.record_payment_by_ref(ref, "a", { amount: "-0.5", via: "wallet", reason });
    assert.equal(payments[0].amount, "-0.5");

    const type = [
      "order.payment_recorded",
      "order.refund_failed",
      "order.refund_settled",
      "order.refund_voided",
      "order.shipment_tracked",
      "order.shipment_voided",
      "stock.unshipped",
    ];
    const events = await direct.list_events({ from: created_at, type });
    const kinds = events.filter(({ data }) => data.order.ref === ref).map(({ data }) => data.kind);
    assert.deepEqual(kinds.sort(), type);
  },

  async "an item's open orders come oldest first, page after page"({ id, direct }) {
    await stock(direct, id, 3);
    for (const order of ["1", "2", "3"]) await direct.place_order(id, order, { ...purchase(id), ship: true });
    const find = (order) => direct.find_orders({ fulfilment: "open", sku: id, order, limit: 1 });
    const [oldest, newest] = await Promise.all([find("oldest"), find("newest")]);
    assert.deepEqual([oldest.length, oldest], [3, newest.reverse()]);
  },

  async "a refusal has its code and fields, and is not repeated"({ id, direct, through }) {
    await stock(direct, id, 1);
    const { kassa, requests } = await through([], { token: "secret" });
    const { name, code, status, problem, requestId } = await failureOf(kassa.place_order(id, "1", purchase(id, 2)));
    assert.deepEqual([name, code, status, problem.item_id, problem.held], ["Refused", "out_of_stock", 409, id, 0]);
    assert.ok(requestId);
    assert.deepEqual(
      requests.map(({ headers }) => headers.authorization),
      ["Bearer secret"],
    );
  },

  async "a float is no money, and an id cannot lead to another route"({ id, through }) {
    const { kassa, requests } = await through([]);
    for (const bad of ["", ".", "..", null, 7])
      await assert.rejects(kassa.get_order(id, bad), /an id must be a string/);
    assert.equal(requests.length, 0);
    await assert.rejects(kassa.put_item(id, { price: 0.1 }), /\/price/);
    await assert.rejects(kassa.get_item(id), { code: "item_not_found" });
  },

  ...Object.fromEntries(
    Object.entries(LOST_WRITES).map(([name, fault]) => [
      `after ${name}, a write is repeated 2 s later and takes effect once`,
      async ({ id, through }) => {
        const { kassa, requests } = await through([fault]);
        // Under another key, a repeat would get `version_mismatch`.
        assert.equal((await kassa.put_item(id, { price: "2", if_version: 0 })).price, "2");
        const [first, second] = requests;
        assert.deepEqual([second.url, second.key, second.body], [first.url, first.key, first.body]);
        assert.ok(second.atMs - first.atMs >= 2000);
      },
    ]),
  ),

  async "the caller's own repeat of a lost write also comes 2 s later"({ t, id, url, connect }) {
    const [first, second] = [await startProxy(t, url, [loseAnswer]), await startProxy(t, url, [])];
    const kassa = connect({ url: [first.url, second.url], retryMs: 0 });
    await assert.rejects(kassa.put_customer(id), { name: "OutcomeUnknown" });
    await kassa.put_customer(id);
    assert.ok(second.requests[0].atMs - first.requests[0].atMs >= 2000);
  },

  async "Retry-After is honoured, in seconds or as a date"({ id, through }) {
    const inThreeSeconds = (...args) =>
      answer(429, "", { "Retry-After": new Date(Date.now() + 3000).toUTCString() })(...args);
    const inOneSecond = { "Retry-After": "1" };
    const { kassa, requests } = await through([
      problem(429, "overloaded", inOneSecond),
      problem(503, "unavailable", inOneSecond),
      inThreeSeconds,
    ]);
    await kassa.put_customer(id);
    for (const n of [1, 2, 3]) assert.ok(requests[n].atMs - requests[n - 1].atMs >= 1000);
  },

  async "an unknown outcome is neither a refusal nor an outage"({ id, through }) {
    const down = problem(503, "unavailable", { "Retry-After": "600" });
    const [noToken, redirect] = [problem(401, "unauthorized"), answer(302, "", { Location: "/v1/items" })];
    const cases = [
      ["put_customer", [down], "Unavailable"],
      ["put_customer", [redirect], "Unavailable"],
      ["put_customer", [answer(404, '{"code":"other"}')], "Unavailable"],
      ["put_customer", [noToken], "Refused"],
      ["put_customer", [loseAnswer, down], "OutcomeUnknown"],
      ["put_customer", [loseAnswer, noToken], "OutcomeUnknown"],
      ["put_customer", [loseAnswer, answer(404, "")], "OutcomeUnknown"],
      ["put_customer", [loseRequest, problem(409, "id_reused")], "Refused"],
      ["get_customer", [loseAnswer, down], "Unavailable"],
    ];
    await Promise.all(
      cases.map(async ([operation, faults, name], n) => {
        await assert.rejects((await through(faults)).kassa[operation](id), { name }, `case ${n}`);
      }),
    );
    const { kassa } = await through([hang], { timeoutMs: 3000, retryMs: 0 });
    await assert.rejects(kassa.put_customer(id), { name: "OutcomeUnknown" });
  },

  async "the key of an unknown outcome keeps a repeat from undoing a later price"({ id, through }) {
    const { kassa } = await through([loseAnswer], { retryMs: 0 });
    const { idempotencyKey } = await failureOf(kassa.put_item(id, { price: "1" }));
    await kassa.put_item(id, { price: "2" });
    await kassa.put_item(id, { price: "1", idempotency_key: idempotencyKey });
    assert.equal((await kassa.get_item(id)).price, "2");
  },

  async "a client moves to the next address, and stays there"({ t, id, url, connect }) {
    const failing = await startProxy(t, url, [problem(503, "not_ready")]);
    // The near end of a connection is a port that is taken, and on which nothing listens.
    const socket = createConnection({ host: "127.0.0.1", port: new URL(failing.url).port, localAddress: "127.0.0.1" });
    await once(socket.resume(), "connect");
    const closed = `http://127.0.0.1:${socket.localPort}`;
    await assert.rejects(connect({ url: closed, retryMs: 0 }).put_customer(id), { name: "Unavailable" });
    const kassa = connect({ url: [closed, `${failing.url}/prefix/`, url] });
    await kassa.put_customer(id);
    await kassa.get_customer(id);
    assert.deepEqual(
      failing.requests.map(({ url }) => url),
      [`/prefix/v1/customers/${encodeURIComponent(id)}`],
    );
  },

  async "fields, states and codes of later releases pass"({ id, through }) {
    const later = edit((order) => ({
      ...order,
      state: "disputed",
      risk: {},
      lines: [{ ...order.lines[0], grams: 1.5 }],
    }));
    const { kassa } = await through([later, problem(409, "order_disputed")]);
    assert.equal((await kassa.place_order(id, "1", { lines: [fee(id)], payment: "external" })).state, "disputed");
    await assert.rejects(kassa.get_order(id, "1"), { name: "Refused", code: "order_disputed" });
  },

  async "a list goes on after an empty page, and a page is filled"({ id, direct, through }) {
    for (const n of "1234567") await direct.place_order(id, n, { lines: [fee(id)], payment: "external" });
    const idsOf = (orders) => orders.map((order) => order.id).join("");
    const keep = (count) => edit((page) => ({ ...page, data: page.data.slice(0, count) }));
    assert.equal(
      idsOf(await (await through([pass, keep(0), loseAnswer])).kassa.list_orders(id, { limit: 2 })),
      "76321",
    );
    const { data, cursor } = await (await through([keep(0), keep(1)])).kassa.list_orders(id, { limit: 2, page: true });
    assert.deepEqual([idsOf(data), idsOf(await direct.list_orders(id, { cursor }))], ["53", "21"]);
  },

  async "bulk calls and lookups are split by rows, and pointers count the caller's rows"({ id, through }) {
    const { kassa } = await through([pass, loseAnswer]);
    const skus = times(130, (n) => `${id}${n}`);
    assert.deepEqual(
      (await kassa.put_items(skus.map((sku) => ({ sku, price: "1" })))).done.map(({ sku }) => sku),
      skus,
    );
    assert.equal((await kassa.list_items({ id: [...skus, skus[0]] })).length, 130);
    assert.deepEqual([await kassa.list_items({ id: [] }), await kassa.put_items([])], [[], { done: [], refused: [] }]);
    const { done, refused } = await kassa.place_orders(
      times(130, (n) => ({
        customer: id,
        id: `${n}`,
        lines: [fee(id)],
        payment: "external",
        currency: "EUR",
        discount: n === 129 ? "2" : "0",
      })),
    );
    assert.deepEqual([done.length, refused.map(({ problem }) => problem.pointer)], [129, ["/orders/129/discount"]]);
  },

  async "bulk calls are split by lines and by bytes"({ id, direct }) {
    // The unknown customer makes each row a cheap refusal. A request beyond a limit would be refused as a whole.
    for (const [count, sku] of [
      [5, "a"],
      [4, "茶".repeat(42)],
    ]) {
      const orders = times(count, (n) => ({
        customer: id,
        id: `${n}`,
        lines: Array(1700).fill(fee(sku)),
        payment: "wallet",
      }));
      assert.equal((await direct.place_orders(orders)).refused.length, count);
    }
  },

  async "a bulk call that fails midway says which rows are done"({ id, direct }) {
    const rows = [...times(129, (n) => ({ id: `${id}${n}` })), { id: "" }];
    const { name, result, remaining, cause } = await failureOf(direct.put_customers(rows));
    assert.deepEqual(
      [name, result.done.length, remaining, cause.problem.pointer],
      ["BulkInterrupted", 128, rows.slice(128), "/rows/129/id"],
    );
    await assert.rejects(direct.put_customers(remaining), { name: "Refused", code: "bad_body" });
  },

  async "rows for one item take effect in order, however far apart they are"({ id, direct }) {
    for (const between of [0, 127]) {
      const sku = `${id}${between}`;
      const others = (price) => times(between, (n) => ({ sku: `${id}-${price}-${n}`, price }));
      const { done } = await direct.put_items(["5", "7", "5"].flatMap((price) => [{ sku, price }, ...others(price)]));
      const prices = done.filter((item) => item.sku === sku).map(({ price }) => price);
      assert.deepEqual([prices, (await direct.get_item(sku)).price], [["5", "7", "5"], "5"]);
    }
  },

  async "the rest of an interrupted call with repeated rows takes effect once"({ id, direct, through }) {
    const rows = ["5", "7", "5", "7"].map((price) => ({ sku: id, price }));
    const { kassa } = await through([pass, pass, loseAnswer], { retryMs: 0 });
    const { remaining, cause } = await failureOf(kassa.put_items(rows, { idempotency_key: "k".repeat(255) }));
    assert.deepEqual([remaining, cause.idempotencyKey], [rows.slice(2), "k".repeat(255)]);
    await direct.put_item(id, { price: "6" });
    await direct.put_items(remaining, { idempotency_key: cause.idempotencyKey });
    const entries = await direct.list_item_entries(id);
    assert.deepEqual(entries.map(({ price }) => price).slice(0, 4), ["7", "6", "5", "7"]);
  },

  async "rows for one wallet or one order take effect in order"({ id, direct }) {
    const change = (delta) => ({ id, adjustment: { id: delta, delta, reason: "test" } });
    const wallets = await direct.put_customers(["5", "-3", "5"].map(change));
    assert.deepEqual([wallets.done.length, (await direct.get_customer(id)).balance], [3, "2"]);
    await stock(direct, id, 1);
    const hold = { customer: id, ...purchase(id), hold_seconds: 600 };
    const { done, refused } = await direct.place_orders([
      { ...hold, id: "1" },
      { ...hold, id: "2", replaces: "1" },
      { ...hold, id: "2" },
    ]);
    assert.deepEqual(
      [done.map(({ id }) => id), refused.map(({ problem }) => problem.code)],
      [["1", "2"], ["id_reused"]],
    );
  },

  async "money goes to minor units and back, and is never rounded"({ direct }) {
    for (const [amount, currency, units] of [
      ["14.5", "EUR", 1450],
      ["0.29", "usd", 29],
      ["1400", "JPY", 1400],
      ["10", "HUF", 1000],
      ["-1.005", "KWD", -1005],
      ["0", "CLF", 0],
    ]) {
      assert.equal(await direct.to_minor_units(amount, currency), units);
      assert.equal(await direct.from_minor_units(units, currency), amount);
    }
    await assert.rejects(direct.to_minor_units("1.005", "EUR"), /1\.005/);
    await assert.rejects(direct.to_minor_units(0.1, "EUR"), { name: "TypeError" });
    await assert.rejects(direct.from_minor_units(0.5, "EUR"), { name: "TypeError" });
    for (const code of ["EUT", "XAU"]) await assert.rejects(direct.from_minor_units(1, code), RegExp(code));
    await assert.rejects(direct.to_minor_units("1", null), /currency/);
  },

  async "a webhook passes with any of several secrets, with or without padding"({ direct, history }) {
    const { body, headers, secret } = history.webhook;
    const other = `whsec_${"A".repeat(32)}`;
    const bare = secret.replace(/=+$/, "");
    for (const secrets of [bare, `${secret}==`, `\ufeff${other}\n${bare}\n`, `${secret} ${other}`, [other, secret]])
      assert.deepEqual(await direct.verify_webhook(body, headers, secrets), JSON.parse(body));
    await assert.rejects(direct.verify_webhook(body, headers, [other, other]), { name: "WebhookVerificationError" });
    for (const broken of ["", " ", [], "whsec_", "whsec_!hidden!"]) {
      const { name, message } = await failureOf(direct.verify_webhook(body, headers, broken));
      assert.ok(name !== "WebhookVerificationError" && !message.includes("hidden"), `${name}: ${message}`);
    }
  },

  async "the feed reports a fork"({ connect, history }) {
    const kassa = connect({ url: history.restoredUrl });
    await assert.rejects(kassa.follow({ cursor: history.cursor, events: 0 }), { name: "CursorExpired" });
    assert.ok((await kassa.follow({ type: ["order.paid"], events: 1 })).at(-1).forked);
  },

  async "the feed reports a gap"({ connect, history }) {
    const kassa = connect({ url: history.trimmedUrl });
    await assert.rejects(kassa.follow({ cursor: history.cursor, events: 1 }), { name: "CursorExpired" });
    await assert.rejects(kassa.follow({ events: 1 }), { name: "FeedGap" });
    const [{ truncated, forked }] = await kassa.follow({ allow_gap: true, events: 0 });
    assert.deepEqual([truncated, forked], [true, false]);
  },

  async "a webhook needs the signature of its body"({ direct, history }) {
    const { body, headers, secret } = history.webhook;
    assert.deepEqual(await direct.verify_webhook(body, headers, secret), JSON.parse(body));
    for (const args of [
      [`${body} `, headers, secret],
      [body, {}, secret],
      [body, headers, `whsec_${"A".repeat(32)}`],
    ]) {
      await assert.rejects(direct.verify_webhook(...args), { name: "WebhookVerificationError" });
    }
  },
};
