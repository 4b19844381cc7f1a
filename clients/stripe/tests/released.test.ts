// What kassa-stripe 0.5.0 has offered and stored still works. Its code comes from git's history, and runs with today's dependencies.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { KassaStripe, type ListedMatter, settingsFromEnv } from "../src/index.js";
import { Reconciler } from "../src/job/reconciler.js";
import type { State } from "../src/job/state.js";
import { MockStripe, sell } from "./backlog/history.js";
import { cardRefunds, hold, refund, statusOf } from "./sales.js";
import { eventually, kassa, scratch, startProgram, startWorker, stripe, variablesWith } from "./setup.js";

const RELEASE = "8176fcc0";
const { PYTHON = "python3", PATH = "" } = process.env;
const TREE = `${scratch}/released`;
const PACKAGE = `${TREE}/clients/stripe`;
const TSC = resolve("node_modules/.bin/tsc");

const read = (file: string) => readFileSync(file, "utf8");
const stateIn = (folder: string): State => JSON.parse(read(`${folder}/reconciler.json`));
const exampleIn = (language: string) =>
  read(`${PACKAGE}/README.md`).match(RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "ms"))![1]!;

/** Returns the program's output. */
const run = (cwd: string, program: string, parameters: string[], env: Record<string, string> = {}) =>
  promisify(execFile)(program, parameters, { cwd, env: { PATH, ...env } }).then(
    ({ stdout }) => stdout,
    (error) => assert.fail(`${error.message}${error.stdout}`),
  );

before(async () => {
  mkdirSync(`${TREE}/node_modules`, { recursive: true });
  const paths = ["clients/stripe", "examples/python-shop"];
  await run("../..", "git", ["archive", `--output=${TREE}/release.tar`, RELEASE, ...paths]);
  await run(TREE, "tar", ["-xf", "release.tar", "--exclude=clients/stripe/tests"]);
  symlinkSync(resolve("node_modules"), `${PACKAGE}/node_modules`);
  symlinkSync(resolve("."), `${TREE}/node_modules/kassa-stripe`);
  symlinkSync(resolve("node_modules/@types"), `${TREE}/node_modules/@types`);
  await run(PACKAGE, TSC, ["--noCheck"]);
});

async function startReleasedWorker(env: ReturnType<typeof variablesWith>) {
  const worker = await startProgram(process.execPath, [`${PACKAGE}/dist/src/main.js`, "worker"], env);
  const headers = { Authorization: `Bearer ${env.KASSA_STRIPE_SECRET}` };
  const ask = (method: string, path: string) => fetch(worker.url + path, { method, headers });
  const matters = async () => ((await (await ask("GET", "/matters")).json()) as { data: ListedMatter[] }).data;
  return { ...worker, ask, matters };
}

const isIdle = ({ url }: { url: string }) =>
  eventually(async () => assert.match(await (await fetch(`${url}/metrics`)).text(), /^kassa_stripe_unsettled 0$/m));

test("the released types, and the library example of the released README", async () => {
  const declarations = readdirSync(`${PACKAGE}/dist`, { recursive: true, encoding: "utf8" });
  for (const file of declarations.filter((name) => name.endsWith(".d.ts")).map((name) => `${PACKAGE}/dist/${name}`)) {
    writeFileSync(file, read(file).replace(/^ *#private;/gm, ""));
  }
  const types = ["ListedMatter", "Matter", "MatterKind", "Outcome", "Settings", "Settlement", "KassaStripe"];
  const check = [
    'import * as today from "kassa-stripe";',
    'import * as todayTesting from "kassa-stripe/testing";',
    'import type * as released from "./clients/stripe/dist/src/index.js";',
    'import type * as releasedTesting from "./clients/stripe/dist/src/testing.js";',
    "export const values: typeof released = today;",
    "export const testing: typeof releasedTesting = todayTesting;",
    "export const standIn = (it: releasedTesting.StandIn): todayTesting.StandIn => it;",
    ...types.map((type) => `export const read${type} = (it: today.${type}): released.${type} => it;`),
    ...types.slice(0, -1).map((type) => `export const make${type} = (it: released.${type}): today.${type} => it;`),
  ];
  writeFileSync(`${TREE}/check.mts`, check.join("\n"));
  const { payment } = await hold();
  const example = [
    `const paymentId = "${payment}", request = new Request("http://127.0.0.1/webhook", { method: "POST", body: "{}" });`,
    exampleIn("js"),
    "console.log(outcome, response.status);",
    "process.exit();",
  ];
  writeFileSync(`${TREE}/example.mjs`, example.join("\n"));
  const flags = "--noEmit --checkJs --strict --skipLibCheck --module nodenext --types node".split(" ");
  await run(TREE, TSC, [...flags, "check.mts", "example.mjs"]);
  assert.equal(await run(TREE, process.execPath, ["example.mjs"], variablesWith()), "paid 400\n");
  assert.equal(await statusOf(payment), "succeeded");
});

test("the settings and the shop of the released README", async () => {
  const settings = exampleIn("sh").matchAll(/\b((?:KASSA|STRIPE)_\w+)=([^$\s]+)/g);
  const { KASSA_URL, STRIPE_URL, ...others } = Object.fromEntries(
    [...settings].map(([, name, value]) => [name, value]),
  );
  assert.ok(KASSA_URL && STRIPE_URL && others.KASSA_STRIPE_ORDERS);
  const worker = await startWorker(others);
  const serve = [
    "import shop, werkzeug.serving as serving",
    "server = serving.make_server('127.0.0.1', 0, shop.app)",
    "print(f'http://127.0.0.1:{server.port}', flush=True)",
    "server.serve_forever()",
  ];
  const env = { ...worker.env, WORKER_URL: worker.url, PATH, PYTHONPATH: resolve("../python/src") };
  const shop = await startProgram(PYTHON, ["-B", "-c", serve.join("\n")], env, `${TREE}/examples/python-shop`);
  const body = new URLSearchParams({ card: "pm_card_visa" });
  const answer = await fetch(`${shop.url}/orders/${randomUUID()}`, { method: "POST", body });
  const sale = (await answer.json()) as { outcome: string; ref: string; payment: string };
  assert.equal(sale.outcome, "paid");
  await kassa.refundOrderByRef(sale.ref, "office", { unshipped: true, reason: "test" });
  await eventually(async () => assert.match(worker.log(), /Stripe pays 7.25 EUR of payment \w+ back/));
  assert.deepEqual(await cardRefunds(sale.payment), [725]);
  await Promise.all([shop.kill(), worker.kill()]);
});

function assertOpensWhole(commit: string): void {
  const recorded = `../../tests/released/${commit}/stripe`;
  // The file was recorded with these settings. No request is sent.
  const variables = variablesWith({ KASSA_STRIPE_ORDERS: "channel=web", STRIPE_URL: "http://127.0.0.1:23420" });
  cpSync(recorded, variables.STATE_DIR, { recursive: true });
  const settings = settingsFromEnv(variables);
  const all = Object.values(stateIn(recorded).matters).flat();
  const open = all.filter(({ dismissed }) => !dismissed);
  assert.ok(open.length > 0 && open.length < all.length);
  assert.deepEqual(new Set(new KassaStripe(settings).matters()), new Set(open));
  new Reconciler({ kassa, stripe, orders: settings.orders, log() {} }, settings).save();
  assert.deepEqual(stateIn(variables.STATE_DIR), { lanes: {}, ...stateIn(recorded) });
}

test("the recorded state files open whole", () => {
  assert.ok(stateIn(`../../tests/released/${RELEASE}/stripe`).unsettled.length > 0);
  for (const commit of [RELEASE, "41bbbbbf"]) assertOpensWhole(commit);
});

test("each release continues the other's list, with its ids and dismissals", async (t) => {
  const [mock, channel] = [new MockStripe(), randomUUID()];
  const env = variablesWith({ STRIPE_URL: await mock.start(), KASSA_STRIPE_ORDERS: `channel=${channel}` });
  t.after(() => mock.stop());
  await sell(kassa, 3, channel);
  const first = await startReleasedWorker(env);
  await eventually(async () => assert.equal((await first.matters()).length, 3));
  let listed = await first.matters();
  await first.ask("POST", `/matters/${listed.shift()!.id}/dismiss`);
  await first.kill();
  for (const start of [startWorker, startReleasedWorker]) {
    mock.read.clear();
    const worker = await start(env);
    await eventually(async () => assert.equal(mock.read.size, 3));
    await isIdle(worker);
    const identify = (matters: ListedMatter[]) => matters.map(({ id, since }) => `${id} ${since}`).sort();
    assert.deepEqual(identify(await worker.matters()), identify(listed));
    await worker.ask("POST", `/matters/${listed[0]!.id}/dismiss`);
    listed = listed.slice(1);
    assert.equal(await worker.kill("SIGTERM"), 0);
  }
});

test("a released worker skips nothing that today's has left in the middle of its history", async (t) => {
  const [mock, channel] = [new MockStripe(), randomUUID()];
  const env = variablesWith({ STRIPE_URL: await mock.start(), KASSA_STRIPE_ORDERS: `channel=${channel}` });
  t.after(() => mock.stop());
  const orders = await sell(kassa, 110, channel);
  const anHourAgo = new Date(Date.now() - 3600 * 1000).toISOString();
  // Only the second page of Stripe's events leads to this payment, and only kassa's feed to the last order.
  const lost = { ...orders[0]!, ref: "lost-in-a-restore", reference: "pi_lost", created_at: anHourAgo };
  mock.charge([lost, ...orders.slice(0, -1)]);
  const refunded = [orders[0]!, orders[50]!, orders[108]!];
  for (const order of refunded) await refund(order, "new", { amount: "3" });
  mock.beforeAnswer = ({ url }) => {
    if (url.searchParams.has("starting_after")) throw new Error("the second page fails");
    return mock.read.size > 20 && url.pathname.includes("payment_intents/") && new Promise(() => {});
  };
  const today = await startWorker(env);
  await eventually(async () => {
    const { feedCursor, unsettled } = stateIn(env.STATE_DIR);
    assert.ok(mock.read.size > 20 && feedCursor && unsettled.length > 100);
  });
  await today.kill();

  mock.beforeAnswer = () => {};
  const released = await startReleasedWorker(env);
  await eventually(async () => assert.equal(mock.read.size, orders.length + 1));
  await isIdle(released);
  assert.deepEqual(mock.refunded.sort(), refunded.map(({ reference }) => reference).sort());
  const kinds = (await released.matters()).map(({ kind }) => kind);
  assert.deepEqual(kinds.sort(), ["charge_mismatch", "payment_unknown"]);
  await released.kill();
});
