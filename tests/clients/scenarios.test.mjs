// Runs the scenarios with each client against real pods, and then lets all clients buy among faults.
// ONLY is a pattern that picks scenarios by "client: name".

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { after, mock, test } from "node:test";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { python, typescript } from "./drivers.mjs";
import { FOREIGN_ANSWERS } from "./foreign.mjs";
import { makeHistory, runKassa } from "./history.mjs";
import { MERGING } from "./merging.mjs";
import { afterForwarding, answer, cross, cutAnswer, loseAnswer, loseRequest, startProxy } from "./proxy.mjs";
import { SCENARIOS, times } from "./scenarios.mjs";
import { STUBS } from "./stubs.mjs";

/** For each client. */
const PURCHASES = process.env.LONG ? 2000 : 100;
const KILLS = process.env.LONG ? 9 : 2;
const BUYERS = 25;
const PATIENCE_MS = process.env.LONG ? 1_200_000 : 500_000;

// Each foreign answer would log a line.
mock.method(console, "warn", () => {});

const merging = ({ connect, stop }) => ({
  connect: (options) => connect({ ...options, merge: true }),
  stop,
  merges: true,
});
const drivers = Object.entries({
  TypeScript: typescript(),
  Python: python("Kassa"),
  "async Python": python("AsyncKassa"),
  "merging TypeScript": merging(typescript()),
  "merging Python": merging(python("AsyncKassa")),
});
after(() => {
  for (const [, { stop }] of drivers) stop();
});

test("scenarios", { concurrency: 20, timeout: PATIENCE_MS }, async (t) => {
  setMaxListeners(0, t.signal);
  const [
    {
      urls: [url],
      stop,
    },
    history,
  ] = await Promise.all([startKassa(), makeHistory(t)]);
  t.after(stop);
  const run = (scenario, connect) => (t) => {
    async function through(faults, options) {
      const proxy = await startProxy(t, url, faults);
      return { kassa: connect({ url: proxy.url, ...options }), ...proxy };
    }
    return scenario({ t, id: `a/b 茶?#%2F+${randomUUID()}`, url, history, connect, direct: connect({ url }), through });
  };
  await Promise.all(
    drivers.flatMap(([client, { connect, merges }]) =>
      Object.entries({ ...SCENARIOS, ...FOREIGN_ANSWERS, ...STUBS, ...(merges && MERGING) })
        .filter(([name]) => `${client}: ${name}`.match(process.env.ONLY ?? ""))
        .map(([name, scenario]) => t.test(`${client}: ${name}`, run(scenario, connect))),
    ),
  );
});

/** Of thirty requests, three are lost in some way, and three get an answer that is not theirs. */
function* faults() {
  const [backSoon, tooSlow] = [answer(200, '{"message":"back soon"}'), afterForwarding(answer(408, "too slow"))];
  for (let n = 0; ; n++)
    yield { 3: loseRequest, 7: cross, 12: loseAnswer, 18: backSoon, 22: cutAnswer, 27: tooSlow }[n % 30];
}

test(`${PURCHASES} purchases of each client take effect once, while messages are lost or crossed and pods are killed`, {
  timeout: PATIENCE_MS,
}, async (t) => {
  const { client, urls, data, killPod, stop } = await startKassa({ pods: 3 });
  t.after(stop);
  const total = PURCHASES * drivers.length;
  await client.putItems([
    { sku: "mug", price: "0.1", adjustment: { id: "first", count: total + 7, reason: "test" } },
    { sku: "gone", price: "0.1" },
  ]);
  let [begun, kills, killing] = [0, 0, Promise.resolve()];

  async function buy(kassa, customer) {
    const place = (id, sku) => kassa.place_order(customer, id, { lines: [{ sku, quantity: 1 }], payment: "wallet" });
    const refs = [];
    for (let n = 0; n < PURCHASES / BUYERS; n++) {
      if (++begun % Math.ceil((total + 1) / (KILLS + 1)) === 0) {
        killing = killing.then(() => killPod(kills++ % urls.length));
        await killing;
      }
      const order = await place(`${n}`, "mug");
      assert.deepEqual([order.customer, order.id, order.state], [customer, `${n}`, "paid"]);
      refs.push(order.ref);
      if (n % 4 === 1) await assert.rejects(place(`refused ${n}`, "gone"), { code: "out_of_stock" });
    }
    assert.equal((await kassa.get_customer(customer)).balance, `${(1000 - refs.length) / 10}`);
    return refs;
  }

  /** Reads half of the sales, and the rest from the saved cursor. */
  async function mirror(kassa) {
    const query = { from: "start", type: ["order.paid"] };
    const refsOf = (pages) => pages.flatMap((page) => page.data.map((event) => event.data.order.ref));
    const first = await kassa.follow({ ...query, events: total / 2 });
    const rest = await kassa.follow({ ...query, cursor: first.at(-1).cursor, events: total - refsOf(first).length });
    return refsOf([...first, ...rest]);
  }

  const results = await Promise.all(
    drivers.map(async ([name, { connect, merges = false }]) => {
      const proxies = await Promise.all(urls.map((url) => startProxy(t, url, faults())));
      const kassa = connect({ url: proxies.map(({ url }) => url), retryMs: 120_000 });
      const customers = times(BUYERS, (n) => `${name} ${n}`);
      await kassa.put_customers(
        customers.map((id) => ({ id, adjustment: { id: "first", delta: "100", reason: "test" } })),
      );
      const [mirrored, ...bought] = await Promise.all([
        mirror(kassa),
        ...customers.map((customer) => buy(kassa, customer)),
      ]);
      const requests = proxies.flatMap(({ requests }) => requests);
      const single = requests.filter(({ url }) => url.includes("/orders/")).length;
      const merged = requests
        .filter(({ url }) => url === "/v1/orders")
        .flatMap(({ body }) => JSON.parse(body).orders).length;
      t.diagnostic(`${name}: ${single} single and ${merged} merged attempts`);
      assert.deepEqual([single + merged > 1.25 * PURCHASES, merged > 0], [true, merges]);
      return { mirrored, bought: bought.flat() };
    }),
  );
  const refs = results.flatMap(({ bought }) => bought).sort();
  assert.deepEqual([new Set(refs).size, kills], [total, KILLS]);
  for (const { mirrored } of results) assert.deepEqual(mirrored.sort(), refs);
  assert.match((await runKassa("audit", "--data", data)).stdout, /the books balance/);
  const { available, reserved } = await client.getItem("mug");
  assert.deepEqual([available, reserved], [7, 0]);
});
