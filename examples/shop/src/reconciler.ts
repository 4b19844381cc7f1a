// Reads the events of kassa and of Stripe, and settles each payment that they name.
// That pays refunds to cards, and finishes whatever a lost webhook or a crash has left undone.
//
// Stripe allows 500 reads for each transaction, and at least 10,000 a month (https://docs.stripe.com/rate-limits). So Stripe's events are
// listed far less often than kassa's, and a payment that cannot be settled waits longer after each try.

import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { isRefused } from "kassa-client";
import { kassa } from "./kassa.js";
import { settle } from "./payments.js";
import { CHANNEL } from "./shop.js";
import { alertStaff } from "./staff.js";
import { EVENT_TYPES, isRefusedByStripe, paymentOf, stripe } from "./stripe.js";

const { STATE_DIR = "state", RECONCILE_SECONDS = "2", STRIPE_POLL_SECONDS = "600" } = process.env;
if (!(Number(RECONCILE_SECONDS) > 0 && Number(STRIPE_POLL_SECONDS) > 0)) throw new Error("RECONCILE_SECONDS and STRIPE_POLL_SECONDS must be positive numbers.");
const FILE = `${STATE_DIR}/reconciler.json`;
/**
 * A refund with a wallet's part is `order.credited`, and may have a card's part too.
 * A correction is checked again, since Stripe may have changed while the correction was on its way.
 * A shipment's void may reopen an order whose card was never charged.
 */
const ORDER_EVENTS = [
  "kassa.order.paid", "kassa.order.refunded", "kassa.order.credited",
  "kassa.order.refund_settled", "kassa.order.refund_voided", "kassa.order.shipment_voided",
];
/** An event may show up in Stripe's list after a newer one, so each reading starts this much before the newest known event. */
const OVERLAP_SECONDS = 300;
/** `has_more` stays true while a shard of kassa is down, so even the next page waits a moment. */
const PAGE_PAUSE_MS = 100;
/** Enough to catch up after an outage. Stripe limits the rate of requests. */
const PAYMENTS_AT_ONCE = 8;
const RETRY_MIN_MS = 1000;
/** A try takes up to three reads, so a payment that is stuck for a month stays within its 500. */
const RETRY_MAX_MS = 6 * 3600 * 1000;

/** Losing this costs only time: the reconciler then reads all events again. */
type Progress = {
  feedCursor?: string;
  recentStripeEvents: { id: string; created: number }[];
  /** A payment that cannot be settled now waits here, and holds up no other payment. */
  unsettled: string[];
  /** By payment: the time of the last failed try, and the wait until the next. */
  retries: Record<string, { failedAtMs: number; waitMs: number }>;
  stripeListedAtMs: number;
};

export const noProgress = (): Progress => ({ recentStripeEvents: [], unsettled: [], retries: {}, stripeListedAtMs: 0 });

/** A new event ends the payment's wait for another try. */
function enqueue(progress: Progress, payment: string): void {
  progress.unsettled.push(payment);
  delete progress.retries[payment];
}

/** Reads one page, and returns whether there are more. */
async function readFeed(progress: Progress): Promise<boolean> {
  try {
    const page = await kassa.listEvents({ cursor: progress.feedCursor, type: ORDER_EVENTS }).page({ maxRequests: 1 });
    const refs = new Set(page.data.flatMap(({ data }) => (data.order && data.currency ? [data.order.ref] : [])));
    for (const { metadata, reference } of await Promise.all([...refs].map((ref) => kassa.getOrderByRef(ref)))) {
      if (metadata.channel === CHANNEL && reference) enqueue(progress, reference);
    }
    progress.feedCursor = page.cursor ?? undefined;
    return page.has_more;
  } catch (error) {
    if (!isRefused(error, "cursor_expired")) throw error;
    // kassa may have been restored to an earlier time, so check every payment again.
    progress.feedCursor = undefined;
    progress.recentStripeEvents = [];
    progress.stripeListedAtMs = 0;
    return true;
  }
}

async function readStripeEvents(progress: Progress): Promise<void> {
  const known = new Set(progress.recentStripeEvents.map(({ id }) => id));
  const since = progress.recentStripeEvents.reduce((time, { created }) => Math.max(time, created - OVERLAP_SECONDS), 0);
  const events = [];
  for await (const event of stripe.events.list({ types: EVENT_TYPES, created: { gte: since }, limit: 100 })) {
    events.push({ id: event.id, created: event.created });
    const payment = paymentOf(event);
    if (payment && !known.has(event.id)) enqueue(progress, payment);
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

/** Makes the requests to Stripe that are due. */
export async function reconcileWithStripe(progress: Progress, nowMs: number): Promise<void> {
  // A clock that is set back must not stop the work.
  const hasWaited = (sinceMs: number, waitMs: number) => Math.abs(nowMs - sinceMs) >= waitMs;
  if (hasWaited(progress.stripeListedAtMs, Number(STRIPE_POLL_SECONDS) * 1000)) {
    progress.stripeListedAtMs = nowMs;
    await readStripeEvents(progress).catch(logFailure);
  }
  const retryOf = (payment: string) => progress.retries[payment] ?? { failedAtMs: nowMs, waitMs: 0 };
  const queue = [...new Set(progress.unsettled)].filter((payment) => hasWaited(retryOf(payment).failedAtMs, retryOf(payment).waitMs));
  while (queue.length > 0) {
    await Promise.all(queue.splice(0, PAYMENTS_AT_ONCE).map(async (payment) => {
      if (await tryToSettle(payment)) {
        progress.unsettled = progress.unsettled.filter((other) => other !== payment);
        delete progress.retries[payment];
      } else {
        progress.retries[payment] = { failedAtMs: nowMs, waitMs: Math.min(2 * retryOf(payment).waitMs || RETRY_MIN_MS, RETRY_MAX_MS) };
      }
    }));
    save(progress);
  }
}

export async function reconcileForever(): Promise<never> {
  mkdirSync(STATE_DIR, { recursive: true });
  const progress: Progress = { ...noProgress(), ...(existsSync(FILE) && JSON.parse(readFileSync(FILE, "utf8"))) };
  for (let hasMore = false; ; ) {
    await pause(hasMore ? PAGE_PAUSE_MS : Number(RECONCILE_SECONDS) * 1000);
    hasMore = await readFeed(progress).catch(logFailure);
    await reconcileWithStripe(progress, Date.now());
    save(progress);
  }
}
