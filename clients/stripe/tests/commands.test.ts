// The commands, as processes. KASSA_BIN is the binary, and PYTHON an interpreter with the Python shop's packages.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { Kassa } from "kassa-client/exact";
import { ASSUMPTIONS } from "../src/check/assumptions.js";
import { Trial } from "../src/check/trial.js";
import { breakRules, chargeBack } from "./bank.js";
import { authorize, cardRefunds, hold, refund, ship, statusOf, TERMS } from "./sales.js";
import {
  COMMAND,
  eventually,
  KASSA_URL,
  kassa,
  scratch,
  standIn,
  startProgram,
  startProxy,
  startWorker,
  stripe,
  variablesWith,
} from "./setup.js";

const { KASSA_BIN = "kassa", PYTHON = "python3", PATH = "" } = process.env;
const run = promisify(execFile);
const NEVER = { RECONCILE_SECONDS: "3600" };

/** A cluster of one pod that ends with TERM. */
const startCluster = (data: string, variables = {}) =>
  startProgram(KASSA_BIN, ["up", "--pods=1", "--free-ports", "--json", "--data", data], { PATH, ...variables });

describe("the worker", () => {
  test("completes a payment by its webhook alone, and ends with 0 after TERM", async () => {
    const worker = await startWorker(NEVER);
    await standIn.sendWebhooksTo(worker.url);
    // The job's only step is over once it has saved its cursor.
    await eventually(async () => void (await run("grep", ["feedCursor", `${worker.env.STATE_DIR}/reconciler.json`])));
    const { payment } = await hold();
    await eventually(async () => assert.equal(await statusOf(payment), "succeeded"));
    assert.equal(await worker.kill("SIGTERM"), 0);
  });

  test("shows its list behind the secret, keeps a dismissal through a kill, and finds the matter again without its state", async () => {
    let worker = await startWorker();
    const { order, payment } = await hold();
    for (const [method, path] of [
      ["GET", "/matters"],
      ["POST", `/payments/${payment}/settle`],
      ["POST", "/matters/1/dismiss"],
    ]) {
      for (const secret of ["", "another-secret"]) assert.equal((await worker.ask(method!, path!, secret)).status, 401);
    }
    assert.deepEqual(await (await worker.ask("POST", `/payments/${payment}/settle`)).json(), {
      outcome: "paid",
      matters: [],
    });
    assert.equal((await worker.ask("POST", "/payments/pi_unknown/settle")).status, 404);
    await ship(order).then(() => chargeBack(payment, 100));
    await refund(order, '"\u202e\u2028ALERT', { amount: "3" });
    const listed = async () => {
      const [matter, ...others] = await worker.matters();
      assert.deepEqual(
        [matter?.kind, matter?.order?.ref, matter?.amount, matter?.currency, others],
        ["shop_owes", order.ref, "2", "EUR", []],
      );
      return matter!;
    };
    const { id, problem } = await eventually(listed);
    assert.ok(problem.includes(String.raw`Refund "\"\u{202e}\u{2028}ALERT" has not`), problem);
    assert.match(await worker.metrics(), /^kassa_stripe_open_matters\{kind="shop_owes"\} 1$/m);
    assert.equal((await worker.ask("POST", `/matters/${id}/dismiss`)).status, 204);
    await worker.kill();
    assert.ok(worker.log().includes(problem) && !worker.log().includes("\u202e"));

    worker = await startWorker(worker.env);
    await worker.ask("POST", `/payments/${payment}/settle`);
    assert.deepEqual(await worker.matters(), []);
    await worker.kill();
    worker = await startWorker();
    assert.equal((await eventually(listed)).id, id);
    assert.deepEqual(await cardRefunds(payment), []);
    await worker.kill();
  });

  test("is unhealthy while it cannot read Stripe's events", async () => {
    let isDown = false;
    const STRIPE_URL = await startProxy(async ({ forward }) =>
      isDown ? Response.json({ error: { message: "revoked" } }, { status: 401 }) : forward(standIn.env.STRIPE_URL),
    );
    const worker = await startWorker({ STRIPE_URL, KASSA_STRIPE_ORDERS: "channel=none" });
    for (const expected of ["cannot list Stripe's events\n", "ok\n"]) {
      isDown = !isDown;
      await eventually(async () => {
        const answer = await fetch(`${worker.url}/healthz`);
        assert.deepEqual([answer.status, await answer.text()], [isDown ? 503 : 200, expected]);
      });
    }
    await worker.kill();
  });

  test("names a wrong setting, key, token or level at the start", async (t) => {
    const tokens = `${scratch}/tokens`;
    const { stdout } = await run(KASSA_BIN, ["token", "new", "--right", "warehouse", "--name", "packer"], {
      cwd: scratch,
    });
    const locked = await startCluster(`${scratch}/locked`, { KASSA_API_TOKENS: tokens });
    t.after(() => locked.kill("SIGTERM"));
    const tooOld = await startProxy(async ({ path, forward }) => {
      const problem = { type: "urn:kassa:problem:upgrade_needed", code: "upgrade_needed", status: 409, detail: "" };
      return path.endsWith("/void") ? Response.json(problem, { status: 409 }) : forward(KASSA_URL);
    });
    mkdirSync(`${scratch}/damaged`);
    writeFileSync(`${scratch}/damaged/reconciler.json`, "{");
    const cases: [Record<string, string>, RegExp][] = [
      [{ STRIPE_SECRET_KEY: "sk_live_1" }, /live key.*KASSA_STRIPE_LIVE=/],
      [
        { STRIPE_SECRET_KEY: "sk_live_1", KASSA_STRIPE_LIVE: "never-tested-against-stripe" },
        /Stripe refuses STRIPE_SECRET_KEY/,
      ],
      [{ KASSA_STRIPE_ORDERS: "" }, /KASSA_STRIPE_ORDERS is ""/],
      [{ KASSA_STRIPE_CLUSTER: "" }, /KASSA_STRIPE_CLUSTER is not set/],
      [{ KASSA_STRIPE_SECRET: "short" }, /KASSA_STRIPE_SECRET must have/],
      [{ KASSA_URL: locked.url }, /KASSA_TOKEN must be/],
      [{ KASSA_URL: locked.url, KASSA_TOKEN: stdout.trim() }, /KASSA_TOKEN must be/],
      [{ KASSA_URL: tooOld }, /level is below 4/],
      [{ KASSA_URL: standIn.env.STRIPE_URL }, /KASSA_URL does not lead/],
      [{ STATE_DIR: `${scratch}/damaged` }, /Cannot read .*reconciler.json/],
    ];
    const expect = ([changes, cause]: (typeof cases)[number]) =>
      assert.rejects(startWorker(changes), RegExp(`exit code 2: kassa-stripe: .*${cause.source}`));
    await Promise.all(cases.map(expect));
  });

  test("lists the refund and the charge that a restore of kassa has lost", async (t) => {
    const [data, backup, restored] = [`${scratch}/first`, `${scratch}/backup`, `${scratch}/restored`];
    let cluster = await startCluster(data);
    t.after(() => cluster.kill("SIGTERM"));
    let worker = await startWorker({ KASSA_URL: cluster.url });
    const client = new Kassa({ url: cluster.url });
    async function sell(id: string) {
      const lines = [{ sku: "fee", quantity: 1, unit_price: "8", stock: false }];
      const order = await client.placeOrder("restored", id, { ...TERMS, lines });
      const payment = await authorize(order);
      await worker.ask("POST", `/payments/${payment}/settle`);
      return payment;
    }
    const kept = await sell("kept");
    await run(KASSA_BIN, ["backup", backup, "--data", data]);
    const lost = await sell("lost");
    await client.refundOrder("restored", "kept", "lost", { amount: "3", reason: "test" });
    await eventually(async () => assert.deepEqual(await cardRefunds(kept), [300]));
    await worker.kill("SIGTERM");
    await cluster.kill("SIGTERM");
    await run(KASSA_BIN, ["restore", backup, "--into", restored]);
    cluster = await startCluster(restored);
    worker = await startWorker({ ...worker.env, KASSA_URL: cluster.url });
    await eventually(async () => {
      const matters = await worker.matters();
      const found = [kept, lost].map((payment) =>
        matters.filter((it) => it.payment === payment).map((it) => `${it.kind} ${it.amount}`),
      );
      assert.deepEqual(found, [["customer_owes 3"], ["charge_mismatch 8"]]);
    });
    await worker.kill();
  });

  test("takes the Python shop's payment, and pays a refund from the office", async () => {
    const worker = await startWorker({ KASSA_STRIPE_ORDERS: "channel=web", KASSA_STRIPE_CLUSTER: "shop" });
    const serve = [
      "import shop, werkzeug.serving as serving",
      "server = serving.make_server('127.0.0.1', 0, shop.app, threaded=True)",
      "print(f'http://127.0.0.1:{server.port}', flush=True)",
      "server.serve_forever()",
    ];
    const env = { ...worker.env, WORKER_URL: worker.url, PATH, PYTHONPATH: resolve("../python/src") };
    const shop = await startProgram(PYTHON, ["-B", "-c", serve.join("\n")], env, "../../examples/python-shop");
    const action = (await (await fetch(shop.url)).text()).match(/action="(.*?)"/)![1];
    const buy = async (card: string, path = action) => {
      const answer = await fetch(shop.url + path, { method: "POST", body: new URLSearchParams({ card }) });
      return (await answer.json()) as Record<string, string>;
    };
    assert.deepEqual(await buy("pm_card_visa_chargeDeclined"), { error: "card_declined" });
    const sale = await buy("pm_card_visa");
    assert.deepEqual(
      [sale.outcome, await buy("pm_card_visa"), await statusOf(sale.payment!)],
      ["paid", sale, "succeeded"],
    );
    await kassa.refundOrderByRef(sale.ref!, "office", { unshipped: true, reason: "test" });
    await eventually(async () => assert.deepEqual(await cardRefunds(sale.payment!), [725]));
    await worker.kill();
    assert.equal((await buy("pm_card_visa", `/orders/${randomUUID()}`)).outcome, "pending");
  });
});

describe("check", () => {
  const check = (changes = {}) =>
    run(process.execPath, [COMMAND, "check", "--wait=0"], { env: variablesWith(changes) });

  test("finds that all assumptions hold at the stand-in, fails if one does not, and refuses a live key", async (t) => {
    assert.match((await check()).stdout, /^(\d+) of \1 assumptions hold/m);
    t.after(() => breakRules());
    await breakRules("refund limit");
    await assert.rejects(check(), { code: 1, stdout: /^FAILS +Refunds cannot exceed the charge/m });
    await assert.rejects(check({ STRIPE_SECRET_KEY: "sk_live_1", KASSA_STRIPE_LIVE: "never-tested-against-stripe" }), {
      code: 2,
      stderr: /test key/,
    });
  });

  test("notices a break of each assumption", async (t) => {
    t.after(() => breakRules());
    const breaks = [
      ["payment_intent.amount_capturable_updated"],
      ["captures"],
      ["captures", "payment_intent.canceled"],
      ["idempotency"],
      ["labels", "refund.created"],
      ["refund limit"],
      ["refund.failed"],
      ["metadata"],
      ["balance transactions", "charge.dispute.funds_withdrawn", "charge.dispute.funds_reinstated"],
      ["refusal in a dispute"],
      ["inquiries"],
      ["units"],
      ["minimum"],
      ["payment_intent.succeeded"],
      ["payment_intent.payment_failed"],
      ["partial captures"],
    ];
    for (const [n, [assumption, attempt]] of Object.entries(ASSUMPTIONS).entries()) {
      for (const name of breaks[n]!) {
        await breakRules(name);
        await assert.rejects(
          attempt(new Trial(stripe, 0)),
          { name: "Error", message: /^(Stripe has|One key|The )/ },
          `${name}: ${assumption}`,
        );
      }
    }
  });
});
