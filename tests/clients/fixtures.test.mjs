// The clusters for a shop's tests, in both languages: they run side by side, and never outlive their test runner.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { familyOf, waitUntilEnded } from "./processes.mjs";

/** Each runner starts a cluster, creates an item that must be new, prints the directory, and waits for its input to end. */
const RUNNERS = [
  [
    process.execPath,
    "--input-type=module",
    "-e",
    `
import { startKassa } from "${import.meta.resolve("../../clients/typescript/dist/testing.js")}";
const { client, data } = await startKassa();
await client.putItem("mug", { price: "1", if_version: 0 });
console.log(data);
process.stdin.resume();`,
  ],
  [
    "python3",
    "-c",
    `
import sys
from kassa_client.testing import start_kassa
with start_kassa() as cluster:
    cluster.client.put_item("mug", price="1", if_version=0)
    print(cluster.data, flush=True)
    sys.stdin.read()`,
  ],
];

const ENDINGS = [
  (runner) => runner.stdin.end(),
  (runner) => runner.kill("SIGKILL"),
  (runner) => process.kill(-runner.pid, "SIGKILL"),
  (runner) => process.kill(-runner.pid, "SIGINT"),
];

test("eight clusters run side by side, and leave nothing behind however their runners end", {
  timeout: 180_000,
}, async (t) => {
  async function start([program, ...args], end) {
    const runner = spawn(program, args, { detached: true });
    t.after(() => runner.kill());
    const log = text(runner.stderr);
    for await (const data of createInterface(runner.stdout)) return { runner, data, end };
    throw new Error(await log);
  }
  const started = await Promise.all(RUNNERS.flatMap((command) => ENDINGS.map((end) => start(command, end))));
  await Promise.all(
    started.map(async ({ runner, data, end }) => {
      const family = familyOf(runner.pid);
      assert.ok(family.includes(Number(readFileSync(`${data}/pod-0/pid`, "utf8"))));
      end(runner);
      await waitUntilEnded(family, t.signal);
      assert.ok(!existsSync(data));
    }),
  );
});

test("a missing or failing binary is explained", async () => {
  for (const [program, ...args] of RUNNERS) {
    for (const [KASSA_BIN, message] of [
      ["/missing/kassa", /cannot run \/missing\/kassa.*KASSA_BIN/],
      ["ls", /did not become ready: .*--pods/],
    ]) {
      const runner = spawn(program, args, { env: { ...process.env, KASSA_BIN } });
      const [log, [code]] = await Promise.all([text(runner.stderr), once(runner, "exit")]);
      assert.match(log, message);
      assert.equal(code, 1);
    }
  }
});
