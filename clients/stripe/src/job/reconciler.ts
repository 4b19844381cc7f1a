// The background job. It reads the events of kassa and of Stripe, and settles each order and payment that they name.
// That pays refunds to cards, and finishes whatever a lost webhook or a crash has left undone.
//
// Stripe allows 500 reads for each transaction, and at least 10,000 a month (https://docs.stripe.com/rate-limits). So Stripe's events are
// listed far less often than kassa's, and a payment that cannot be settled waits longer after each try.

import { createHash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { type Settings, UNSHARED_ACCOUNT } from "../settings.js";
import type { Systems } from "../settle/books.js";
import { messageOf } from "../text.js";
import { Agenda } from "./agenda.js";
import { Sources } from "./sources.js";
import { type State, StateFolder } from "./state.js";
import { hasWaited } from "./time.js";

const LIST_EVENTS = "list Stripe's events";
const LIST_RETRY_MS = 60_000;
/** `has_more` stays true while a shard of kassa is down, so even the next page waits a moment. */
const PAGE_PAUSE_MS = 100;
/** Enough to catch up after an outage. Stripe limits the rate of requests. */
const SUBJECTS_AT_ONCE = 8;
/** How often the job looks whether a save is due. */
const SAVE_CHECK_MS = 1000;

export class Reconciler {
  readonly agenda: Agenda;
  /** By task: why its last try has failed. */
  readonly failures = new Map<string, string>();
  readonly #systems: Systems;
  readonly #folder: StateFolder;
  readonly #state: State;
  readonly #sources: Sources;
  readonly #feedWaitMs: number;
  readonly #stripeWaitMs: number;
  /** Each of these settles subjects until none is due. */
  readonly #settlers = new Set<Promise<unknown>>();
  #listTriedAtMs = 0;

  constructor(systems: Systems, settings: Settings) {
    const { stateDir = "state", reconcileSeconds = 2, stripePollSeconds = 600, stripeKey, stripeUrl } = settings;
    this.#systems = systems;
    this.#feedWaitMs = reconcileSeconds * 1000;
    this.#stripeWaitMs = stripePollSeconds * 1000;
    // The stored scope of a cluster without a name has no fourth element.
    const name = systems.cluster === UNSHARED_ACCOUNT ? [] : [systems.cluster];
    const scope = JSON.stringify([systems.orders, stripeKey, stripeUrl, ...name]);
    this.#folder = new StateFolder(stateDir);
    this.#state = this.#folder.load(createHash("sha256").update(scope).digest("hex"));
    this.agenda = new Agenda(systems, this.#state);
    this.#sources = new Sources(systems, this.#state, this.agenda);
  }

  async run(signal?: AbortSignal): Promise<void> {
    // A restart often follows the repair of a key or a setting, which no event reports.
    this.agenda.addListed();
    const saving = setInterval(() => this.#saveIfDue(), SAVE_CHECK_MS);
    while (!signal?.aborted) {
      const hasMore = await this.#findWork(signal);
      await pause(hasMore ? PAGE_PAUSE_MS : this.#feedWaitMs, undefined, { signal }).catch(() => {});
    }
    await Promise.all(this.#settlers);
    clearInterval(saving);
    this.save();
  }

  /** One round of `run` that waits until all is settled, for tests. Returns whether there are more pages. */
  async step(): Promise<boolean> {
    const hasMore = await this.#findWork();
    await Promise.all(this.#settlers);
    this.save();
    return hasMore;
  }

  /** Returns false if there is no such matter. */
  dismiss(id: string): boolean {
    return this.agenda.dismiss(id, (subject, matter) => this.#folder.saveDismissal(subject, matter));
  }

  save(): void {
    this.#folder.save({ ...this.#state, ...this.agenda.toSave() });
  }

  async #saveIfDue(): Promise<void> {
    if (this.#folder.isSaveDue()) await this.#attempt("save the state", async () => this.save());
  }

  /** Reads a page from each source that is due, and starts to settle. Returns whether there are more pages. */
  async #findWork(signal?: AbortSignal): Promise<boolean> {
    this.agenda.queueRetries();
    const feedHasMore = await this.#attempt("read kassa's feed", () => this.#sources.readFeed(signal));
    // A refund need not wait for the other sources.
    this.#startSettlers(signal);
    await this.agenda.addUpgraded(signal);
    const stripeHasMore = await this.#listStripeEventsIfDue();
    const isSweeping = await this.#attempt("list kassa's orders", () => this.#sources.sweep(signal));
    this.#startSettlers(signal);
    return Boolean(feedHasMore || stripeHasMore || isSweeping);
  }

  async #listStripeEventsIfDue(): Promise<boolean | undefined> {
    const isDue = this.failures.has(LIST_EVENTS)
      ? hasWaited(this.#listTriedAtMs, Math.min(LIST_RETRY_MS, this.#stripeWaitMs))
      : hasWaited(this.#state.stripeListedAtMs, this.#stripeWaitMs);
    if (!isDue) return false;
    this.#listTriedAtMs = Date.now();
    return this.#attempt(LIST_EVENTS, () => this.#sources.readStripeEvents());
  }

  #startSettlers(signal?: AbortSignal): void {
    const hasWork = () => this.agenda.backlog > 0 && !signal?.aborted;
    const settleAll = async () => {
      while (hasWork()) await this.agenda.settleNext();
    };
    while (hasWork() && this.#settlers.size < SUBJECTS_AT_ONCE) {
      const settler: Promise<unknown> = settleAll().finally(() => this.#settlers.delete(settler));
      this.#settlers.add(settler);
    }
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
}
