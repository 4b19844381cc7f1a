// The background job. It reads the events of kassa and of Stripe, and settles each order and payment that they name.
// That pays refunds to cards, and finishes whatever a lost webhook or a crash has left undone.
//
// Stripe allows 500 reads for each transaction, and at least 10,000 a month (https://docs.stripe.com/rate-limits). So Stripe's events are
// listed far less often than kassa's, and a payment that cannot be settled waits longer after each try.

import { createHash } from "node:crypto";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isRefused } from "kassa-client/exact";
import type { Settings } from "../settings.js";
import { isOurs, type Systems } from "../settle/books.js";
import { EVENT_TYPES, paymentOf } from "../stripe.js";
import { messageOf } from "../text.js";
import { Agenda, hasWaited, subjectOfOrder } from "./agenda.js";
import { loadState, type State, type Subject, writeDurably } from "./state.js";

/**
 * A refund with a wallet's part is `order.credited`, and may have a card's part too.
 * A correction is checked again, since Stripe may have changed while the correction was on its way.
 * A shipment's void may reopen an order whose card was never charged. A shipment or the end of a hold can only change a matter.
 */
const MONEY_EVENTS = [
  "kassa.order.paid",
  "kassa.order.refunded",
  "kassa.order.credited",
  "kassa.order.refund_settled",
  "kassa.order.refund_voided",
  "kassa.order.shipment_voided",
] as const;
const MATTER_EVENTS = ["kassa.order.shipped", "kassa.order.released", "kassa.order.expired"] as const;
/** An event may show up in Stripe's list after a newer one, so each reading starts this much before the newest known event. */
const OVERLAP_SECONDS = 300;
/** Stripe lists the events of 30 days. */
const EVENTS_KEPT_MS = 29 * 24 * 3600 * 1000;
const LIST_RETRY_MS = 60_000;
/** `has_more` stays true while a shard of kassa is down, so even the next page waits a moment. */
const PAGE_PAUSE_MS = 100;
/** Enough to catch up after an outage. Stripe limits the rate of requests. */
const SUBJECTS_AT_ONCE = 8;
/** Bounds the work that is repeated after a crash. */
const SUBJECTS_PER_SAVE = 32;

export class Reconciler {
  readonly agenda: Agenda;
  /** By task: why its last try has failed. */
  readonly failures = new Map<string, string>();
  readonly #systems: Systems;
  readonly #file: string;
  readonly #feedWaitMs: number;
  readonly #stripeWaitMs: number;
  readonly #state: State;
  #saved = "";

  constructor(systems: Systems, settings: Settings) {
    const { stateDir = "state", reconcileSeconds = 2, stripePollSeconds = 600, stripeKey, stripeUrl } = settings;
    this.#systems = systems;
    this.#file = join(stateDir, "reconciler.json");
    this.#feedWaitMs = reconcileSeconds * 1000;
    this.#stripeWaitMs = stripePollSeconds * 1000;
    const scope = JSON.stringify([systems.orders, stripeKey, stripeUrl]);
    this.#state = loadState(this.#file, createHash("sha256").update(scope).digest("hex"));
    this.agenda = new Agenda(systems, this.#state);
  }

  async run(signal?: AbortSignal): Promise<void> {
    // A restart often follows the repair of a key or a setting, which no event reports.
    for (const subject of Object.keys(this.#state.matters)) this.agenda.add(subject);
    while (!signal?.aborted) {
      const hasMore = await this.step(signal);
      await pause(hasMore ? PAGE_PAUSE_MS : this.#feedWaitMs, undefined, { signal }).catch(() => {});
    }
    this.save();
  }

  /** Reads a page from each source that is due, and settles what is due. Returns whether there are more pages. */
  async step(signal?: AbortSignal): Promise<boolean> {
    const hasMore = await this.#attempt("read kassa's feed", () => this.#readFeed(signal));
    const task = "list Stripe's events";
    const waitMs = this.failures.has(task) ? Math.min(LIST_RETRY_MS, this.#stripeWaitMs) : this.#stripeWaitMs;
    if (hasWaited(this.#state.stripeListedAtMs, waitMs)) await this.#attempt(task, () => this.#readStripeEvents());
    const isSweeping = await this.#attempt("list kassa's orders", () => this.#sweep(signal));
    const { agenda } = this;
    await this.#settleAll(agenda.due("orders"), (order) => agenda.settleOrder(order), signal);
    await this.#settleAll(agenda.due("payments"), (payment) => agenda.settlePayment(payment), signal);
    return Boolean(hasMore || isSweeping);
  }

  save(): void {
    const text = JSON.stringify({ ...this.#state, unsettled: this.agenda.unsettled });
    if (text !== this.#saved) writeDurably(this.#file, text);
    this.#saved = text;
  }

  async #settleAll(
    due: Subject[],
    settle: (subject: Subject) => Promise<unknown>,
    signal?: AbortSignal,
  ): Promise<void> {
    do {
      const batch = due.splice(0, SUBJECTS_PER_SAVE).values();
      const settleRest = async () => {
        // The agenda has logged each failure, and keeps its subject.
        for (const subject of batch) if (!signal?.aborted) await settle(subject).catch(() => {});
      };
      await Promise.all(Array.from({ length: SUBJECTS_AT_ONCE }, settleRest));
      await this.#attempt("save the state", async () => this.save());
    } while (due.length > 0 && !signal?.aborted);
  }

  async #attempt<T>(task: string, act: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await act();
      this.failures.delete(task);
      return result;
    } catch (error) {
      if (error instanceof Error && error.name === "AbortError") return undefined;
      this.failures.set(task, messageOf(error));
      this.#systems.log(`Will try to ${task} again, after: ${messageOf(error)}`);
      return undefined;
    }
  }

  async #readFeed(signal?: AbortSignal): Promise<boolean> {
    const state = this.#state;
    try {
      const query = { cursor: state.feedCursor, type: [...MONEY_EVENTS, ...MATTER_EVENTS] };
      const page = await this.#systems.kassa.listEvents(query, { signal }).page({ maxRequests: 1 });
      if (page.truncated) state.sweep = {};
      const listed = this.agenda.subjectsByOrder();
      for (const { type, data } of page.data) {
        if (!data.order) continue;
        if (MONEY_EVENTS.some((it) => it === type)) this.agenda.add(subjectOfOrder(data.order.ref));
        for (const subject of listed.get(data.order.ref) ?? []) this.agenda.add(subject);
      }
      state.feedCursor = page.cursor ?? undefined;
      return page.has_more;
    } catch (error) {
      if (!isRefused(error, "cursor_expired")) throw error;
      this.#systems.log("kassa may have been restored to an earlier time, so every payment is checked again");
      Object.assign(state, { feedCursor: undefined, recentStripeEvents: [], stripeListedAtMs: 0 });
      for (const subject of Object.keys(state.matters)) this.agenda.add(subject);
      return true;
    }
  }

  async #sweep(signal?: AbortSignal): Promise<boolean> {
    const state = this.#state;
    if (!state.sweep) return false;
    try {
      const page = await this.#systems.kassa.findOrders(state.sweep, { signal }).page({ maxRequests: 1 });
      for (const order of page.data) if (isOurs(this.#systems, order)) this.agenda.add(subjectOfOrder(order.ref));
      state.sweep = page.has_more ? { cursor: page.cursor ?? undefined } : undefined;
    } catch (error) {
      if (!isRefused(error, "cursor_expired")) throw error;
      state.sweep = {};
    }
    return state.sweep !== undefined;
  }

  async #readStripeEvents(): Promise<void> {
    const state = this.#state;
    state.stripeListedAtMs = Date.now();
    const known = new Set(state.recentStripeEvents.map(({ id }) => id));
    const startOf = (events: State["recentStripeEvents"]) =>
      events.reduce((time, { created }) => Math.max(time, created - OVERLAP_SECONDS), 0);
    const query = { types: EVENT_TYPES, created: { gte: startOf(state.recentStripeEvents) }, limit: 100 };
    const events: State["recentStripeEvents"] = [];
    for await (const event of this.#systems.stripe.events.list(query)) {
      events.push({ id: event.id, created: event.created });
      const payment = paymentOf(event);
      if (payment && !known.has(event.id)) this.agenda.add(payment);
    }
    const start = startOf(events);
    state.recentStripeEvents = events.filter(({ created }) => created >= start);
    if (state.stripeReadAtMs && hasWaited(state.stripeReadAtMs, EVENTS_KEPT_MS)) state.sweep = {};
    state.stripeReadAtMs = state.stripeListedAtMs;
  }
}
