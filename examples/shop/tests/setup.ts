// What the tests share. Importing this file starts a stand-in, and points every Stripe client at it, whatever key the environment has.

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
import type { Order } from "kassa-client/exact";
import { launchStandIn } from "kassa-stripe/testing";
import { kassa } from "../src/kassa.js";

export const PATIENCE_MS = 120_000;
const FORWARDED_HEADERS = ["authorization", "content-type", "idempotency-key"];

export const scratch = mkdtempSync(`${tmpdir()}/shop-`);
export const standIn = await launchStandIn(scratch);
Object.assign(process.env, standIn.env, { KASSA_STRIPE_CLUSTER: "tests", HOLD_SECONDS: "3600", STATE_DIR: scratch });
export const { stripe } = (await import("../src/payments.js")).cards;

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

export async function startShop(variables: Record<string, string>) {
  const env = { ...process.env, PORT: "0", RECONCILE_SECONDS: "0.5", STRIPE_POLL_SECONDS: "1", STATE_DIR: `${scratch}/${randomUUID()}`, ...variables };
  const child = spawn(process.execPath, ["dist/src/main.js"], { env, stdio: ["ignore", "pipe", "pipe"] });
  const ended = once(child, "close");
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (chunk) => (log += chunk));
  async function kill() {
    child.kill("SIGKILL");
    await ended;
  }
  cleanups.push(kill);
  for await (const line of createInterface(child.stdout)) return { url: line.match(/http\S+/)![0] };
  await ended;
  throw new Error(`The shop did not start: ${log}`);
}

export type Intercepted = { method: string; path: string; body: string; headers: Record<string, string>; forward: (to: string) => Promise<Response> };

/** Returns the URL of a server that lets `handle` answer. If `handle` throws, the connection breaks. */
export async function startProxy(handle: (request: Intercepted) => Promise<Response>): Promise<string> {
  const server = createServer(async (request, response) => {
    try {
      const [method, path, body] = [request.method!, request.url!, await text(request)];
      const headers = Object.fromEntries(FORWARDED_HEADERS.filter((name) => request.headers[name]).map((name) => [name, `${request.headers[name]}`]));
      const answer = await handle({ method, path, body, headers, forward: (to) => fetch(to + path, { method, headers, body: body || null }) });
      response.writeHead(answer.status).end(await answer.text());
    } catch {
      response.destroy();
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanups.push(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export const addItem = (sku: string, price: string, count: number) =>
  kassa.putItems([{ sku, prices: { EUR: price }, adjustment: { id: "first", count, reason: "test" } }]);

export const ship = ({ ref }: Order) => kassa.shipOrderByRef(ref, "parcel");

/** The amounts that Stripe has paid back. */
export const cardRefunds = async (payment_intent: string) => (await stripe.refunds.list({ payment_intent })).data.map(({ amount }) => amount);
