// What the tests share. Importing this file starts a stand-in, and a cluster unless TEST_KASSA_URL names one.
// Every Stripe client points at the stand-in, whatever key the environment has.

import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { after } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Kassa } from "kassa-client/exact";
import { startKassa } from "kassa-client/exact/testing";
import type { ListedMatter } from "../src/index.js";
import { connectToStripe } from "../src/stripe.js";
import { launchStandIn } from "../src/testing.js";

const PATIENCE_MS = 120_000;
const FORWARDED_HEADERS = ["authorization", "content-type", "idempotency-key", "stripe-signature"];
export const COMMAND = "dist/src/main.js";

export const scratch = mkdtempSync(`${tmpdir()}/kassa-stripe-`);
export const [standIn, KASSA_URL] = await Promise.all([
  launchStandIn(scratch),
  process.env.TEST_KASSA_URL ?? startKassa().then(({ urls }) => urls[0]!),
]);
export const kassa = new Kassa({ url: KASSA_URL });
export const stripe = connectToStripe(standIn.env.STRIPE_SECRET_KEY, standIn.env.STRIPE_URL);

/** The variables of a worker with a new state. */
export const variablesWith = (changes: Record<string, string> = {}) => ({
  ...standIn.env,
  KASSA_URL,
  KASSA_STRIPE_ORDERS: "channel=example-shop",
  KASSA_STRIPE_CLUSTER: "unshared-account",
  KASSA_STRIPE_SECRET: "the-secret-of-the-tests",
  PORT: "0",
  RECONCILE_SECONDS: "0.2",
  STRIPE_POLL_SECONDS: "1",
  STATE_DIR: `${scratch}/${randomUUID()}`,
  ...changes,
});

const cleanups: (() => unknown)[] = [() => rmSync(scratch, { recursive: true }), standIn.stop];
after(async () => {
  while (cleanups.length > 0) await cleanups.pop()!();
});

/** Waits until `check` no longer throws. */
export async function eventually<T>(check: () => Promise<T>, pauseMs = 100): Promise<T> {
  for (const deadline = Date.now() + PATIENCE_MS; ; await pause(pauseMs)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** Starts a program, and waits for a line with its URL. */
export async function startProgram(program: string, parameters: string[], env: Record<string, string>, cwd = ".") {
  const child = spawn(program, parameters, { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
  const ended = once(child, "close");
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (chunk) => (log += chunk));
  /** Returns the exit code. */
  async function kill(signal: NodeJS.Signals = "SIGKILL"): Promise<number | null> {
    child.kill(signal);
    return (await ended)[0];
  }
  cleanups.push(kill);
  for await (const line of createInterface(child.stdout)) {
    const url: string | undefined = line.startsWith("{") ? JSON.parse(line).url : line.match(/http:\/\/[\d.:]+/)?.[0];
    if (!url) continue;
    child.stdout.resume();
    return { url, kill, log: () => log };
  }
  throw new Error(`exit code ${(await ended)[0]}: ${log}`);
}

export async function startWorker(changes: Record<string, string> = {}, command = COMMAND) {
  const env = variablesWith(changes);
  const running = await startProgram(process.execPath, [command, "worker"], env);
  const ask = (method: string, path: string, secret = env.KASSA_STRIPE_SECRET) =>
    fetch(running.url + path, { method, headers: { Authorization: `Bearer ${secret}` } });
  const matters = async () => ((await (await ask("GET", "/matters")).json()) as { data: ListedMatter[] }).data;
  const metrics = async () => (await fetch(`${running.url}/metrics`)).text();
  return { ...running, env, ask, matters, metrics };
}

export type Intercepted = {
  method: string;
  path: string;
  body: string;
  headers: Record<string, string>;
  forward: (to: string) => Promise<Response>;
};

/** Returns the URL of a server that lets `handle` answer. If `handle` throws, the connection breaks. */
export async function startProxy(handle: (request: Intercepted) => Promise<Response>): Promise<string> {
  const server = createServer(async (request, response) => {
    try {
      const [method, path, body] = [request.method!, request.url!, await text(request)];
      const headers = Object.fromEntries(
        FORWARDED_HEADERS.filter((name) => request.headers[name]).map((name) => [name, `${request.headers[name]}`]),
      );
      const answer = await handle({
        method,
        path,
        body,
        headers,
        forward: (to) => fetch(to + path, { method, headers, body: body || null }),
      });
      response.writeHead(answer.status).end(await answer.text());
    } catch {
      response.destroy();
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanups.push(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
