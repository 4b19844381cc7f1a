// Where the job finds its work: kassa's feed, Stripe's events, and all orders if events may be missing. Reading never waits for settling.
// Each method reads a page, and returns whether there is more. A cursor moves in the same tick in which its subjects reach the agenda.

import { type Event, isRefused } from "kassa-client/exact";
import { isOurs, type Systems } from "../settle/books.js";
import { EVENT_TYPES, isRefusedByStripe, paymentOf } from "../stripe.js";
import { type Agenda, subjectOfOrder } from "./agenda.js";
import type { Lane } from "./queue.js";
import type { State } from "./state.js";
import { DAY_MS, hasWaited } from "./time.js";

/** A refund with a wallet's part or an offset is `order.credited`, and may have a card's part too. */
const REFUND_EVENTS = ["kassa.order.refunded", "kassa.order.credited"] as const;
/**
 * A correction is checked again, since Stripe may have changed while the correction was on its way.
 * A shipment's void may reopen an order whose card was never charged. A shipment or the end of a hold can only change a matter.
 * Pods of 0.12.0 refuse the names `payment_recorded` and `refund_failed`, so those share a pattern with older types.
 */
const MONEY_EVENTS = [
  "kassa.order.pa*",
  "kassa.order.refund*",
  "kassa.order.credited",
  "kassa.order.shipment_voided",
] as const;
const MATTER_EVENTS = ["kassa.order.shipped", "kassa.order.released", "kassa.order.expired"] as const;
/** The most that each system allows. */
const [KASSA_PAGE, STRIPE_PAGE] = [1000, 100];
/** While the feed's cursor is behind, a second reader looks for refunds. It starts at most this far back. */
const AHEAD_MS = 30_000;
/** How long the second reader may hold up the other sources. */
const AHEAD_TURN_MS = 2000;
/** An event may show up in Stripe's list after a newer one, so each listing starts this much before the newest known event. */
const OVERLAP_SECONDS = 300;
/** Stripe lists the events of 30 days. */
const EVENTS_KEPT_MS = 29 * DAY_MS;

type StripeEvents = State["recentStripeEvents"];

const isAmong = (types: readonly string[], type: string) => types.includes(type);

const startOf = (events: StripeEvents) =>
  events.reduce((time, { created }) => Math.max(time, created - OVERLAP_SECONDS), 0);

export class Sources {
  readonly #systems: Systems;
  readonly #state: State;
  readonly #agenda: Agenda;
  /** What has happened before this time is old work: the start of the job, or about the end of its last run. */
  readonly #newSinceMs: number;
  /** The second reader of the feed. It needs no saving, since the feed's cursor passes the same events later. */
  #aheadCursor?: string | null;
  /** When the feed's cursor was last at the end. The second reader need not repeat what came before. */
  #caughtUpAtMs = 0;
  /** Stripe lists the newest event first, so the state moves on only after the last page. */
  #listing?: { startedAtMs: number; after?: string; recent: StripeEvents };

  constructor(systems: Systems, state: State, agenda: Agenda) {
    this.#systems = systems;
    this.#state = state;
    this.#agenda = agenda;
    this.#newSinceMs = state.stripeReadAtMs ?? Date.now();
  }

  async readFeed(signal?: AbortSignal): Promise<boolean> {
    const state = this.#state;
    try {
      const query = { cursor: state.feedCursor, type: [...MONEY_EVENTS, ...MATTER_EVENTS], limit: KASSA_PAGE };
      const page = await this.#systems.kassa.listEvents(query, { signal }).page({ maxRequests: 1 });
      if (page.truncated) state.sweep = {};
      this.#addEvents(page.data);
      state.feedCursor = page.cursor ?? undefined;
      if (page.has_more) await this.#readAhead(signal);
      else [this.#caughtUpAtMs, this.#aheadCursor] = [Date.now(), undefined];
      return page.has_more;
    } catch (error) {
      if (!isRefused(error, "cursor_expired")) throw error;
      this.#systems.log("kassa may have been restored to an earlier time, so every payment is checked again");
      Object.assign(state, { feedCursor: undefined, recentStripeEvents: [], stripeListedAtMs: 0 });
      this.#listing = undefined;
      this.#agenda.addListed();
      return true;
    }
  }

  async #readAhead(signal?: AbortSignal): Promise<void> {
    const startMs = Date.now();
    const from = new Date(Math.max(this.#caughtUpAtMs, startMs - AHEAD_MS)).toISOString();
    const start = this.#aheadCursor ? { cursor: this.#aheadCursor } : { from };
    const query = { ...start, type: [...REFUND_EVENTS], limit: KASSA_PAGE };
    try {
      for await (const { data, cursor } of this.#systems.kassa.listEvents(query, { signal, retryMs: 0 }).pages()) {
        this.#addEvents(data);
        // While a shard is down, the pages never end.
        if (cursor === this.#aheadCursor) return;
        this.#aheadCursor = cursor;
        if (hasWaited(startMs, AHEAD_TURN_MS)) return;
      }
    } catch {
      // A start at a time needs all shards. The feed's own cursor does not, and reports any lasting failure.
      this.#aheadCursor = undefined;
    }
  }

  #addEvents(events: Event[]): void {
    if (events.length === 0) return;
    const listed = this.#agenda.subjectsByOrder();
    for (const { type, time, data } of events) {
      if (!data.order) continue;
      const lane = this.#laneOf(Date.parse(time), isAmong(REFUND_EVENTS, type));
      if (!isAmong(MATTER_EVENTS, type)) this.#agenda.add(subjectOfOrder(data.order.ref), lane);
      for (const subject of listed.get(data.order.ref) ?? []) this.#agenda.add(subject, lane);
    }
  }

  #laneOf(timeMs: number, isRefund = false): Lane {
    if (Date.now() - timeMs > DAY_MS) return "old";
    if (isRefund) return "refund";
    return timeMs >= this.#newSinceMs ? "new" : "old";
  }

  async sweep(signal?: AbortSignal): Promise<boolean> {
    const state = this.#state;
    if (!state.sweep) return false;
    try {
      const page = await this.#systems.kassa.findOrders(state.sweep, { signal }).page({ maxRequests: 1 });
      for (const { ref, refunds } of page.data.filter((order) => isOurs(this.#systems, order))) {
        const newest = refunds.at(-1);
        this.#agenda.add(subjectOfOrder(ref), newest ? this.#laneOf(Date.parse(newest.time), true) : "old");
      }
      state.sweep = page.has_more ? { cursor: page.cursor ?? undefined } : undefined;
    } catch (error) {
      if (!isRefused(error, "cursor_expired")) throw error;
      state.sweep = {};
    }
    return state.sweep !== undefined;
  }

  /** After a failure, the next call asks for the same page. */
  async readStripeEvents(): Promise<boolean> {
    const state = this.#state;
    const listing = this.#listing ?? { startedAtMs: Date.now(), recent: [] };
    const created = { gte: startOf(state.recentStripeEvents) };
    const query = { types: EVENT_TYPES, created, limit: STRIPE_PAGE, starting_after: listing.after };
    const page = await this.#systems.stripe.events.list(query).catch((error) => {
      // Stripe may have dropped the event at which the last page ended.
      if (isRefusedByStripe(error)) this.#listing = undefined;
      throw error;
    });
    const known = new Set(state.recentStripeEvents.map(({ id }) => id));
    for (const event of page.data) {
      const payment = paymentOf(event);
      if (payment && !known.has(event.id)) this.#agenda.add(payment, this.#laneOf(event.created * 1000));
    }
    const events = [...listing.recent, ...page.data.map(({ id, created }) => ({ id, created }))];
    const start = startOf(events);
    const recent = events.filter(({ created }) => created >= start);
    this.#listing = page.has_more ? { ...listing, after: page.data.at(-1)?.id, recent } : undefined;
    if (page.has_more) return true;
    if (state.stripeReadAtMs && hasWaited(state.stripeReadAtMs, EVENTS_KEPT_MS)) state.sweep = {};
    state.recentStripeEvents = recent;
    state.stripeListedAtMs = listing.startedAtMs;
    state.stripeReadAtMs = listing.startedAtMs;
    return false;
  }
}
