// The packed TypeScript client in real hosts. run.sh installs both into a copy of project/, which PROJECT names.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { afterForwarding, answer, loseAnswer, pass, problem, startProxy } from "../clients/proxy.mjs";

const { PROJECT, PATH } = process.env;
const { startKassa } = createRequire(`${PROJECT}/`)("kassa-client/testing");
const PATIENT = { timeout: 600_000 };

const inProject = (KASSA_URL) => ({
  cwd: PROJECT,
  env: { ...process.env, KASSA_URL, PATH: `${PROJECT}/node_modules/.bin:${PATH}`, NODE_TEST_CONTEXT: undefined },
});

async function run(command, kassaUrl) {
  const [program, ...args] = command.split(" ");
  const running = promisify(execFile)(program, args, { ...inProject(kassaUrl), ...PATIENT });
  const { stdout } = await running.catch((error) => assert.fail(`${error.message}${error.stdout}`));
  return stdout.trim();
}

/** The process ends with the test. */
function start(t, program, args, kassaUrl) {
  const child = spawn(program, args, { ...inProject(kassaUrl), stdio: ["ignore", "pipe", "ignore"] });
  const ended = once(child, "exit");
  t.after(() => child.kill() && ended);
  return child;
}

async function startShop(t) {
  const { client, urls, stop } = await startKassa();
  t.after(stop);
  await client.putItems(
    ["mug", "tea"].map((sku) => ({ sku, price: "7", adjustment: { id: "a", count: 5, reason: "" } })),
  );
  return { client, url: urls[0] };
}

test("publint and attw find nothing", async () => {
  assert.match(await run("publint run kassa-client.tgz --strict --level suggestion"), /All good/);
  // attw fails if it finds a problem. The profile leaves out only node10, which TypeScript 7 has dropped.
  await run("attw kassa-client.tgz --no-definitely-typed --profile node16");
});

const RESOLUTIONS = [
  ["node16", "node16", "cts", "mts"],
  ["nodenext", "nodenext", "cts", "mts"],
  ["bundler", "esnext", "ts"],
];

for (const compiler of ["typescript", "typescript-5"]) {
  for (const [resolution, module, ...extensions] of RESOLUTIONS) {
    test(`the types compile with ${compiler} and moduleResolution ${resolution}`, async () => {
      const files = extensions.map((extension) => `slips.${extension}`);
      for (const file of files) copyFileSync(`${import.meta.dirname}/../clients/types/slips.ts`, `${PROJECT}/${file}`);
      const options = `--noEmit --strict --target es2020 --types node --module ${module} --moduleResolution ${resolution}`;
      await run(`node node_modules/${compiler}/bin/tsc ${options} ${files.join(" ")}`);
    });
  }
}

test("Jest with its defaults", async () => {
  assert.equal(JSON.parse(await run("jest --json jest/")).numPassedTests, 3);
});

test("doubles of msw and nock with other ids and keys pass with the variable", async () => {
  const command = "node --test --test-reporter=tap doubles/shop.test.cjs";
  assert.match(await run(`env KASSA_TRUST_ANSWERS=1 ${command}`), /# pass 7\n/);
  await assert.rejects(run(command), /counts as lost.*KASSA_TRUST_ANSWERS/);
});

for (const command of [
  "jest timers/jest",
  "jest --env=jsdom timers/jest",
  "vitest run timers/vitest",
  "node --test timers/node.test.mjs",
]) {
  test(`calls are merged under the fake timers of ${command}`, () => run(command));
}

/** The worker can reach only loopback. Returns a function that buys the orders with these ids in one request. */
async function startWorkerd(t, date, flags, kassaUrl) {
  const dist = "node_modules/kassa-client/dist";
  const files = readdirSync(`${PROJECT}/${dist}`, { recursive: true }).filter((name) => name.endsWith(".js"));
  const module = (name, path) => `(name = "${name}", esModule = embed "${path}")`;
  const modules = [module("worker.mjs", "workerd/worker.mjs"), ...files.map((name) => module(name, `${dist}/${name}`))];
  const worker = `modules = [${modules}], compatibilityDate = "${date}", compatibilityFlags = ${JSON.stringify(flags)},
    bindings = [(name = "KASSA_URL", text = "${kassaUrl}")]`;
  writeFileSync(
    `${PROJECT}/workerd.capnp`,
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [(name = "shop", worker = (${worker})), (name = "internet", network = (allow = ["127.0.0.1/32"]))],
      sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "shop")]);`,
  );
  // The package's command is a launcher, which passes no signal on.
  const binary = createRequire(`${PROJECT}/`)("workerd").default;
  const server = start(t, binary, ["serve", "workerd.capnp", "--control-fd=1"]);
  for await (const line of createInterface(server.stdout)) {
    const url = `http://127.0.0.1:${JSON.parse(line).port}`;
    return async (...ids) => (await fetch(`${url}/?id=${ids.join("&id=")}`)).text();
  }
  assert.fail("workerd has ended");
}

for (const [date, ...flags] of [["2025-06-01"], ["2025-06-01", "nodejs_compat"], ["2026-12-01"]]) {
  test(`workerd at ${[date, ...flags].join(" with ")} merges each request's calls, and repeats`, PATIENT, async (t) => {
    const { client, url } = await startShop(t);
    await client.adjustStock("mug", "b", { count: 100, reason: "" });
    // workerd's error for a malformed answer does not mention the network.
    const garble = afterForwarding((_, response) => response.socket.end("no HTTP\r\n\r\n"));
    const proxy = await startProxy(t, url, [garble, loseAnswer]);
    const buy = await startWorkerd(t, date, flags, proxy.url);
    assert.equal(await buy("lost"), "paid");
    const outcomes = await Promise.all(Array.from({ length: 20 }, (_, n) => buy(`${n}a`, `${n}b`)));
    assert.deepEqual(new Set(outcomes), new Set(["paid,paid"]));
    assert.equal(proxy.requests.filter(({ url }) => url === "/v1/orders").length, 20);
    assert.equal((await client.getItem("mug")).available, 59);
  });
}

async function buildAndServe(t, folder, kassaUrl) {
  await run(`next build ${folder}`, kassaUrl);
  const server = start(t, "next", ["start", folder, "--hostname", "127.0.0.1", "--port", "0"], kassaUrl);
  for await (const line of createInterface(server.stdout)) {
    const [url] = line.match(/http:\/\/127\.0\.0\.1:\d+/) ?? [];
    if (url) return async (path, init) => (await fetch(url + path, init)).text();
  }
  assert.fail("next start has ended");
}

test("Next builds a page that shows the true stock, and sells in both of its runtimes", PATIENT, async (t) => {
  const ask = await buildAndServe(t, "next", (await startShop(t)).url);
  const buy = (path, id, quantity) => ask(path, { method: "POST", body: JSON.stringify({ id, quantity }) });
  assert.match(await ask("/"), /5 mugs and 5 teas/);
  assert.deepEqual([await buy("/buy", "1", 1), await buy("/edge", "2", 1)], ["paid", "paid"]);
  assert.deepEqual([await buy("/buy", "3", 9), await buy("/edge", "4", 9)], ["no mug", "no mug"]);
  assert.match(await ask("/"), /3 mugs and 5 teas/);
});

test("Next with cacheComponents shows the true stock", PATIENT, async (t) => {
  const { client, url } = await startShop(t);
  const ask = await buildAndServe(t, "next-cached", url);
  await client.adjustStock("mug", "b", { delta: 1, reason: "" });
  assert.match(await ask("/"), /6 mugs/);
});

test("Bun starts and stops clusters, and ends although one is running", PATIENT, async (t) => {
  const data = await run("bun bun/fixture.mjs");
  assert.match(data, /^\//);
  while (existsSync(data)) await pause(200, null, { signal: t.signal });
});

const PAGE = `<script type="importmap">{"imports": {"kassa-client/exact": "/node_modules/kassa-client/dist/exact/index.js"}}</script>
  <script type="module" src="/buy.mjs"></script>`;
const CHROMIUM = [
  ...["--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--user-data-dir=profile"],
  ...["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--remote-debugging-port=0"],
];

for (const [host, launch] of Object.entries({
  Bun: (t, url) => start(t, "bun", ["buy.mjs"], url),
  Chromium: (t, url) => start(t, "chromium", [...CHROMIUM, url]),
})) {
  test(
    `${host} resends a paid purchase unseen, and kassa's 503 to that copy leaves the outcome unknown`,
    PATIENT,
    async (t) => {
      const { client, url } = await startShop(t);
      const copies = [loseAnswer, problem(503, "unavailable")];
      const outcome = await new Promise((resolve, reject) => {
        function faultFor({ method, url }) {
          if (method === "PUT") return copies.shift();
          if (url === "/") return answer(200, PAGE, { "Content-Type": "text/html" });
          if (/\.m?js$/.test(url))
            return answer(200, readFileSync(PROJECT + url), { "Content-Type": "text/javascript" });
          if (url.startsWith("/outcome/")) resolve(url.split("/")[2]);
          return pass;
        }
        const faults = Array(100).fill((forward, response, ...rest) =>
          faultFor(response.req)(forward, response, ...rest),
        );
        startProxy(t, url, faults).then((proxy) =>
          launch(t, proxy.url).on("exit", () => reject(new Error(`${host} has ended`))),
        );
      });
      assert.deepEqual([outcome, copies, (await client.getOrder("c", "1")).state], ["OutcomeUnknown", [], "paid"]);
    },
  );
}
