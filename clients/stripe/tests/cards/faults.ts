// Two workers to which everything happens. Proxies between them and the stand-in disturb webhooks and requests, and choose when to kill.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { forgetKeys } from "../bank.js";
import { eventually, type Intercepted, standIn, startProxy, startWorker, stripe, variablesWith } from "../setup.js";
import { CLUSTER, OLD_WORKER } from "./plan.js";

/** How often each fault has happened, and how often staff have taken each step. */
export const counts: Record<string, number> = {};
export function count(what: string): number {
  counts[what] = (counts[what] ?? 0) + 1;
  return counts[what];
}

/** By the order's ref: how the capture of its card fails for good. */
export const failingCaptures = new Map<string, "expired" | "declined">();

/** Each webhook is delivered once for each delay of its fate, in ms. Later webhooks overtake a late one. */
const FATES = Object.entries({ prompt: [0], lost: [], doubled: [0, 0], late: [5000], "doubled and late": [700, 3000] });
const deliveries: Promise<unknown>[] = [];
const turns = new Map<string, number>();
let disputeListsUntilKill = 500;
let isCalm = false;
let restarting: Promise<void> | undefined;

function nextTurn(kind: string): number {
  turns.set(kind, (turns.get(kind) ?? 0) + 1);
  return turns.get(kind)!;
}

/**
 * A restarted worker lists disputes again, for its matters and for all work since its last save. With a fixed number of lists
 * between kills, that work could cause the next kill, for ever. So the number grows.
 */
function isDisputeKillDue(): boolean {
  if (--disputeListsUntilKill > 0) return false;
  disputeListsUntilKill = 500 + 200 * nextTurn("dispute kill");
  return true;
}

/** A worker that reaches the stand-in through a proxy of its own. */
class Victim {
  running!: Awaited<ReturnType<typeof startWorker>>;
  isDead = false;
  command = OLD_WORKER;
  readonly #requests = new Set<Promise<unknown>>();
  #variables = variablesWith({ RECONCILE_SECONDS: "1", STRIPE_POLL_SECONDS: "3", KASSA_STRIPE_CLUSTER: CLUSTER });

  constructor(readonly name: string) {}

  async join(): Promise<this> {
    this.#variables.STRIPE_URL = await startProxy((request) => {
      const answer = disturbRequest(this, request);
      this.#requests.add(answer);
      return answer.finally(() => this.#requests.delete(answer));
    });
    await this.start();
    workers.push(this);
    return this;
  }

  async start(): Promise<void> {
    this.isDead = false;
    this.running = await startWorker(this.#variables, this.command);
  }

  async kill(): Promise<void> {
    this.isDead = true;
    await this.running.kill();
    await Promise.allSettled(this.#requests);
  }
}

export const workers: Victim[] = [];
const pick = <T>(all: T[], kind: string) => all[nextTurn(kind) % all.length]!;

async function disturbWebhook({ forward }: Intercepted): Promise<Response> {
  const [fate, delays] = pick(FATES, "fate");
  count(`webhooks ${fate}`);
  for (const delay of delays) {
    const deliver = () => forward(pick(workers, "receiver").running.url).then((answer) => answer.text());
    deliveries.push(
      pause(delay)
        .then(deliver)
        .catch(() => count("webhooks to a dead worker")),
    );
  }
  return new Response();
}

async function disturbRequest(victim: Victim, { method, path, forward }: Intercepted): Promise<Response> {
  if (victim.isDead) throw new Error("the worker is dead");
  if (path.startsWith("/v1/disputes?payment") && isDisputeKillDue()) kill(victim, "while it looks for disputes");
  if (method === "GET") return forward(standIn.env.STRIPE_URL);
  const kind = path.match(/\/(capture|cancel|refunds)$/)?.[1] ?? "block";
  const turn = nextTurn(kind);

  if (kind === "capture") {
    const { id, status, metadata } = await stripe.paymentIntents.retrieve(path.split("/")[3]!);
    const failure = status === "requires_capture" && failingCaptures.get(metadata.kassa_order!);
    if (failure) count(`captures ${failure}`);
    if (failure === "declined")
      return Response.json({ error: { type: "card_error", code: "card_declined" } }, { status: 402 });
    if (failure === "expired") await stripe.paymentIntents.cancel(id);
  }
  if (turn % 70 === 7) kill(victim, `before ${kind}`);
  const answer = await forward(standIn.env.STRIPE_URL);
  if (kind === "refunds") count(`refunds ${answer.ok ? "sent by" : "refused to"} ${victim.name}`);
  if (turn % 60 === 3) kill(victim, `after ${kind}`);
  if (isCalm || turn % 9 !== 1) return answer;
  count("answers of Stripe lost");
  throw new Error("the answer is lost");
}

/** Every second kill begins an outage. Otherwise the other worker goes on, and meets the victim's unfinished work. */
function kill(victim: Victim, when: string): void {
  if (isCalm || restarting) return;
  count(`kills ${when}`);
  const restart = nextTurn("kill") % 2 ? victim.kill().then(() => victim.start()) : outage();
  restarting = restart.then(() => {
    restarting = undefined;
  });
  throw new Error("the worker is dead");
}

/** Both workers are down for so long that Stripe forgets all idempotency keys. */
async function outage(): Promise<void> {
  count("outages");
  await Promise.all(workers.map((victim) => victim.kill()));
  await forgetKeys();
  await Promise.all(workers.map((victim) => victim.start()));
}

/** Stops each worker of 0.12.0 cleanly, and starts today's on its state. */
export async function replaceWorkers(): Promise<void> {
  while (restarting) await restarting;
  restarting = (async () => {
    for (const victim of workers) {
      assert.equal(await victim.running.kill("SIGTERM"), 0);
      victim.command = undefined;
      await victim.start();
    }
  })();
  await restarting;
  restarting = undefined;
}

await Promise.all(["worker 1", "worker 2"].map((name) => new Victim(name).join()));
await standIn.sendWebhooksTo(await startProxy(disturbWebhook));

/** What a return page does. */
export function askToSettle(payment: string): Promise<void> {
  return eventually(async () => {
    const answer = await pick(workers, "worker").running.ask("POST", `/payments/${payment}/settle`);
    assert.equal(answer.status, 200, await answer.text());
  }, 300);
}

/** Kills the next pod, and waits until `kassa up` has brought that pod back. */
export async function killPod(data: string, firstPort: number): Promise<void> {
  const pod = count("kills of pods") % 3;
  const readPid = () => Number(readFileSync(`${data}/pod-${pod}/pid`, "utf8"));
  const pid = readPid();
  if (!(pid > 0)) throw new Error(`pod ${pod} has no process id`);
  process.kill(pid, "SIGKILL");
  await eventually(async () => {
    if (readPid() === pid || !(await fetch(`http://127.0.0.1:${firstPort + pod}/readyz`)).ok)
      throw new Error(`pod ${pod} is not back`);
  });
}

/** How many orders and payments each worker knows of and has yet to settle. */
export async function backlog(): Promise<string> {
  const metrics = await Promise.all(workers.map(({ running }) => running.metrics()));
  return metrics.map((text) => text.match(/^kassa_stripe_unsettled (\d+)/m)![1]).join();
}

/** Ends the kills, and waits for the webhooks that are on their way. */
export async function calmDown(): Promise<void> {
  isCalm = true;
  await restarting;
  await Promise.all(deliveries);
}
