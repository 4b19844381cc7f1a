// Reads the events of kassa and of Stripe, and settles each payment that they name.
// That pays refunds to cards, and finishes whatever a lost webhook or a crash has left undone.

import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { isRefused, kassa, must } from "./kassa.js";
import { settle } from "./payments.js";
import { CHANNEL, getOrderByRef } from "./shop.js";
import { alertStaff } from "./staff.js";
import { isRefusedByStripe, stripe } from "./stripe.js";

const { STATE_DIR = "state", RECONCILE_SECONDS = "2" } = process.env;
const FILE = `${STATE_DIR}/reconciler.json`;
/** A refund with a wallet's part is `order.credited`, and may have a card's part too. */
const ORDER_EVENTS = ["kassa.order.paid", "kassa.order.refunded", "kassa.order.credited"];
/** An event may show up in Stripe's list after a newer one, so each reading starts this much before the newest known event. */
const OVERLAP_SECONDS = 300;
/** `has_more` stays true while a shard of kassa is down, so even the next page waits a moment. */
const PAGE_PAUSE_MS = 100;
/** Enough to catch up after an outage. Stripe limits the rate of requests. */
const PAYMENTS_AT_ONCE = 8;

/** Losing this costs only time: the reconciler then reads all events again. */
type Progress = {
  feedCursor?: string;
  recentStripeEvents: { id: string; created: number }[];
  /** A payment that cannot be settled now waits here, and holds up no other payment. */
  unsettled: string[];
};

/** Reads one page, and returns whether there are more. */
async function readFeed(progress: Progress): Promise<boolean> {
  const start = progress.feedCursor ? { cursor: progress.feedCursor } : { from: "start" };
  try {
    const page = await must(kassa.GET("/v1/events", { params: { query: { ...start, type: ORDER_EVENTS, limit: 100 } } }));
    const refs = new Set(page.data.flatMap(({ data }) => (data.order && data.currency ? [data.order.ref] : [])));
    for (const { metadata, reference } of await Promise.all([...refs].map(getOrderByRef))) {
      if (metadata.channel === CHANNEL && reference) progress.unsettled.push(reference);
    }
    progress.feedCursor = page.cursor ?? undefined;
    return page.has_more;
  } catch (error) {
    if (!isRefused(error, "cursor_expired")) throw error;
    // kassa may have been restored to an earlier time, so check every payment again.
    progress.feedCursor = undefined;
    progress.recentStripeEvents = [];
    return true;
  }
}

async function readAuthorizations(progress: Progress): Promise<void> {
  const known = new Set(progress.recentStripeEvents.map(({ id }) => id));
  const since = progress.recentStripeEvents.reduce((time, { created }) => Math.max(time, created - OVERLAP_SECONDS), 0);
  const type = "payment_intent.amount_capturable_updated";
  const events = [];
  for await (const event of stripe.events.list({ type, created: { gte: since }, limit: 100 })) {
    events.push({ id: event.id, created: event.created });
    if (event.type === type && !known.has(event.id)) progress.unsettled.push(event.data.object.id);
  }
  progress.recentStripeEvents = events;
}

/** Returns false if the payment needs another try. */
async function tryToSettle(payment: string): Promise<boolean> {
  try {
    await settle(payment);
  } catch (error) {
    if (isRefused(error, "order_not_found")) alertStaff(payment, "kassa does not know its order");
    else if (isRefusedByStripe(error) && error.statusCode === 404) alertStaff(payment, "Stripe does not know this payment");
    else return logFailure(error);
  }
  return true;
}

function logFailure(error: unknown): false {
  console.error(`The reconciler will try again after ${error}`);
  return false;
}

/** One file has the positions and the work that they have found, so a crash never keeps one without the other. */
function save(progress: Progress): void {
  writeFileSync(`${FILE}.new`, JSON.stringify(progress), { flush: true });
  renameSync(`${FILE}.new`, FILE);
}

async function settleAll(progress: Progress): Promise<void> {
  for (const queue = [...new Set(progress.unsettled)]; queue.length > 0; ) {
    await Promise.all(queue.splice(0, PAYMENTS_AT_ONCE).map(async (payment) => {
      if (await tryToSettle(payment)) progress.unsettled = progress.unsettled.filter((other) => other !== payment);
    }));
    save(progress);
  }
}

export async function reconcileForever(): Promise<never> {
  mkdirSync(STATE_DIR, { recursive: true });
  const progress: Progress = existsSync(FILE) ? JSON.parse(readFileSync(FILE, "utf8")) : { recentStripeEvents: [], unsettled: [] };
  for (let hasMore = false; ; ) {
    await pause(hasMore ? PAGE_PAUSE_MS : Number(RECONCILE_SECONDS) * 1000);
    hasMore = await readFeed(progress).catch(logFailure);
    await readAuthorizations(progress).catch(logFailure);
    save(progress);
    await settleAll(progress);
  }
}
