// A shop to which everything happens. Proxies between the shop and the stand-in disturb webhooks and requests, and choose when to kill the shop.

import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { eventually, scratch, standIn, startProxy, startShop, stripe, type Intercepted } from "../setup.js";

/** How often each fault has happened. */
export const counts: Record<string, number> = {};
const count = (what: string) => (counts[what] = (counts[what] ?? 0) + 1);

/** By the order's ref: how the capture of its card fails for good. */
export const failingCaptures = new Map<string, "expired" | "declined">();

/** Each webhook is delivered once for each delay of its fate, in ms. Later webhooks overtake a late one. */
const FATES = Object.entries({ prompt: [0], lost: [], doubled: [0, 0], late: [5000], "doubled and late": [700, 3000] });
const DISPUTE_LISTS_PER_KILL = 150;
const deliveries: Promise<unknown>[] = [];
const requests: Promise<unknown>[] = [];
const writesByKind = new Map<string, number>();
let webhooks = 0;
let disputeLists = 0;
let isCalm = false;
let generation = 0;
let restarting: Promise<void> | undefined;
let log = "";

async function disturbWebhook({ forward }: Intercepted): Promise<Response> {
  const [fate, delays] = FATES[webhooks++ % FATES.length]!;
  count(`webhooks ${fate}`);
  for (const delay of delays) deliveries.push(pause(delay).then(() => forward(shop.url)).catch(() => count("webhooks to a dead shop")));
  return new Response();
}

async function disturbRequest({ method, path, headers, forward }: Intercepted): Promise<Response> {
  if (restarting) throw new Error("the shop is dead");
  if (path.startsWith("/v1/disputes") && !isCalm && ++disputeLists % DISPUTE_LISTS_PER_KILL === 0) killShop("while it looks for disputes");
  if (method === "GET") return forward(standIn.env.STRIPE_URL);
  // Stripe forgets all keys whenever the shop is killed, as if each outage lasted for a day.
  headers["idempotency-key"] += `-${generation}`;
  const kind = path.split("/").at(-1)!;
  const turn = (writesByKind.get(kind) ?? 0) + 1;
  writesByKind.set(kind, turn);
  const isTurn = (first: number, period: number) => !isCalm && turn % period === first;

  if (kind === "capture") {
    const { id, status, metadata } = await stripe.paymentIntents.retrieve(path.split("/")[3]!);
    const failure = status === "requires_capture" && failingCaptures.get(metadata.kassa_order!);
    if (failure) count(`captures ${failure}`);
    if (failure === "declined") return Response.json({ error: { type: "card_error", code: "card_declined" } }, { status: 402 });
    if (failure === "expired") await stripe.paymentIntents.cancel(id);
  }
  if (isTurn(7, 70)) killShop(`before ${kind}`);
  const answer = await forward(standIn.env.STRIPE_URL);
  if (isTurn(3, 60)) killShop(`after ${kind}`);
  if (!isTurn(1, 9)) return answer;
  count("answers of Stripe lost");
  throw new Error("the answer is lost");
}

function killShop(when: string): never {
  restarting ??= (async () => {
    count(`kills of the shop ${when}`);
    log += await shop.kill();
    await Promise.allSettled(requests.splice(0));
    generation++;
    shop = await startShop(variables);
    restarting = undefined;
  })();
  throw new Error("the shop is dead");
}

const STRIPE_URL = await startProxy((request) => {
  const answer = disturbRequest(request);
  requests.push(answer);
  return answer;
});
const variables = { STRIPE_URL, STATE_DIR: `${scratch}/shop`, RECONCILE_SECONDS: "1" };
export let shop = await startShop(variables);
await standIn.sendWebhooksTo(await startProxy(disturbWebhook));

/** Kills the next pod, and waits until `kassa up` has brought that pod back. */
export async function killPod(data: string, firstPort: number): Promise<void> {
  const pod = count("kills of pods") % 3;
  const readPid = () => Number(readFileSync(`${data}/pod-${pod}/pid`, "utf8"));
  const pid = readPid();
  if (!(pid > 0)) throw new Error(`pod ${pod} has no process id`);
  process.kill(pid, "SIGKILL");
  await eventually(async () => {
    if (readPid() === pid || !(await fetch(`http://127.0.0.1:${firstPort + pod}/readyz`)).ok) throw new Error(`pod ${pod} is not back`);
  });
}

/** How many payments the reconciler knows of and has yet to settle. */
export const backlog = () => new Set(JSON.parse(readFileSync(`${variables.STATE_DIR}/reconciler.json`, "utf8")).unsettled).size;

/** Ends the kills, and waits for the webhooks that are on their way. */
export async function calmDown(): Promise<void> {
  isCalm = true;
  await restarting;
  await Promise.all(deliveries);
}

export const shopLog = () => log + shop.logSoFar();

/** Returns what the shop has logged in all its lives. */
export const stopShop = async () => log + (await shop.kill());
