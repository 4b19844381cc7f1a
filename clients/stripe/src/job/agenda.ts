// The subjects that wait to be settled, and the matters that settling has left for a person.

import type { Systems } from "../settle/books.js";
import { type Finding, type Matter, matterAt, matterOfOrder, retiredAmong } from "../settle/matters.js";
import { paymentOfOrder } from "../settle/orders.js";
import type { Settlement } from "../settle/outcomes.js";
import { settlePayment } from "../settle/payments.js";
import { messageOf, quote } from "../text.js";
import { type Lane, moreUrgent, Queue, type Subject } from "./queue.js";
import type { ListedMatter, State } from "./state.js";
import { hasWaited } from "./time.js";

const ORDER = "order/";
const RETRY_MIN_MS = 1000;
/** A try takes about three reads, so a payment that is stuck for a month stays within the 500 that Stripe allows for it. */
const RETRY_MAX_MS = 6 * 3600 * 1000;
/** Seven failures in a row, which take about a minute, outlast a failover or a restart. */
const STUCK_WAIT_MS = 64 * RETRY_MIN_MS;

export const subjectOfOrder = (ref: string): Subject => ORDER + ref;

export class Agenda {
  readonly #systems: Systems;
  readonly #state: State;
  /** A subject stays here until a try succeeds: while it is in the queue, is being tried, or waits for another try. */
  readonly #unsettled = new Map<Subject, Lane>();
  readonly #queue = new Queue();
  /** The subjects with an event that is newer than the start of their last try. */
  readonly #changed = new Set<Subject>();
  readonly #running = new Map<Subject, Promise<unknown>>();
  /** The payments with a correction that needs cluster level 7. Each has a matter, so a restart tries it again. */
  readonly #awaitingUpgrade = new Set<Subject>();

  constructor(systems: Systems, state: State) {
    this.#systems = systems;
    this.#state = state;
    for (const subject of state.unsettled) {
      const lane = state.lanes?.[subject] ?? "old";
      this.#unsettled.set(subject, lane);
      if (!state.retries[subject]) this.#queue.put(subject, lane);
    }
  }

  get unsettled(): number {
    return this.#unsettled.size;
  }

  /** How many subjects wait only for their turn. */
  get backlog(): number {
    return this.#queue.size;
  }

  toSave(): Pick<State, "unsettled" | "lanes"> {
    const lanes = Object.fromEntries([...this.#unsettled].filter(([, lane]) => lane !== "old"));
    return { unsettled: [...this.#unsettled.keys()], lanes };
  }

  /** A new event ends the subject's wait for another try, also after a restart. */
  add(subject: Subject, lane: Lane = "new"): void {
    this.#queue.put(subject, this.#keep(subject, lane));
    this.#changed.add(subject);
    const retry = this.#state.retries[subject];
    if (retry) retry.failedAtMs = 0;
  }

  /** Adds all subjects that have matters. */
  addListed(): void {
    for (const subject of Object.keys(this.#state.matters)) this.add(subject, "old");
  }

  /** Asks only kassa whether the level has risen, since each try of a payment uses up reads at Stripe. */
  async addUpgraded(signal?: AbortSignal): Promise<void> {
    const subjects = [...this.#awaitingUpgrade];
    if (subjects.length === 0) return;
    try {
      const query = { outstanding: "nonzero", limit: 1 } as const;
      await this.#systems.kassa.findOrders(query, { signal, retryMs: 0 }).page({ maxRequests: 1 });
    } catch {
      // The reading of the feed reports any failure other than the level.
      return;
    }
    for (const subject of subjects) {
      this.#awaitingUpgrade.delete(subject);
      this.add(subject);
    }
  }

  /** Returns the subject's lane, which never becomes less urgent. */
  #keep(subject: Subject, lane: Lane): Lane {
    const kept = moreUrgent(lane, this.#unsettled.get(subject));
    this.#unsettled.set(subject, kept);
    return kept;
  }

  /** Queues the subjects whose wait for another try is over. */
  queueRetries(): void {
    for (const [subject, { failedAtMs, waitMs }] of Object.entries(this.#state.retries)) {
      const lane = this.#unsettled.get(subject);
      if (lane && hasWaited(failedAtMs, waitMs) && !this.#running.has(subject)) this.#queue.put(subject, lane);
    }
  }

  /** Never throws: a failure is logged, and its subject is kept. */
  async settleNext(): Promise<void> {
    const subject = this.#queue.take();
    if (!subject) return;
    const lane = this.#unsettled.get(subject) ?? "old";
    const payment = subject.startsWith(ORDER) ? await this.#settleOrder(subject, lane).catch(() => {}) : subject;
    if (payment) await this.settlePayment(payment, lane).catch(() => {});
  }

  /** Returns the order's payment, which is then unsettled in the order's place. */
  #settleOrder(subject: Subject, lane: Lane): Promise<string | undefined> {
    return this.#inTurn(subject, lane, async () => {
      const { payment, matters } = await paymentOfOrder(this.#systems, subject.slice(ORDER.length));
      this.#list(subject, matters);
      if (payment) {
        this.add(payment, lane);
        this.#queue.remove(payment);
      }
      return payment;
    });
  }

  /** After a failure, the next try waits in `lane`. */
  settlePayment(id: string, lane: Lane = "new"): Promise<Settlement> {
    return this.#inTurn(id, lane, async () => {
      // The try is about to fail, so `stuck` stays.
      const warn = (matters: Matter[]) =>
        this.#list(id, [...matters, ...(this.#state.matters[id]?.filter(({ kind }) => kind === "stuck") ?? [])]);
      const awaitUpgrade = () => this.#awaitingUpgrade.add(id);
      const settlement = await settlePayment(this.#systems, id, { warn, awaitUpgrade });
      // A wrong key or setting hides a payment, and resolves none of its matters.
      this.#list(id, settlement.outcome === "ignored" ? this.#lastingMatters(id) : settlement.matters);
      return settlement;
    });
  }

  /** The oldest comes first. */
  matters(): ListedMatter[] {
    const open = Object.values(this.#state.matters).flatMap((all) => all.filter(({ dismissed }) => !dismissed));
    return open.sort((a, b) => a.since.localeCompare(b.since));
  }

  /** The subjects that have matters, also dismissed ones, by the ref of their order. */
  subjectsByOrder(): Map<string | undefined, Subject[]> {
    const { matters } = this.#state;
    return Map.groupBy(Object.keys(matters), (subject) => matters[subject]?.[0]?.order?.ref);
  }

  /** Returns false if there is no such matter. If `save` throws, the matter stays on the list. */
  dismiss(id: string, save?: (subject: Subject, matter: ListedMatter) => void): boolean {
    for (const [subject, matters] of Object.entries(this.#state.matters)) {
      const matter = matters.find((it) => it.id === id);
      if (!matter) continue;
      save?.(subject, matter);
      matter.dismissed = true;
      this.#systems.log(`Matter ${id} is dismissed`);
      return true;
    }
    return false;
  }

  /** Tries for one subject take turns, so that an older result never replaces a newer one in the list. */
  #inTurn<T>(subject: Subject, lane: Lane, settle: () => Promise<T>): Promise<T> {
    const result = Promise.allSettled([this.#running.get(subject)]).then(() => this.#try(subject, lane, settle));
    this.#running.set(subject, result);
    return result.finally(() => this.#running.get(subject) === result && this.#running.delete(subject));
  }

  async #try<T>(subject: Subject, lane: Lane, settle: () => Promise<T>): Promise<T> {
    const state = this.#state;
    this.#changed.delete(subject);
    this.#queue.remove(subject);
    try {
      const result = await settle();
      delete state.retries[subject];
      if (!this.#changed.has(subject)) this.#unsettled.delete(subject);
      return result;
    } catch (error) {
      const waitMs = Math.min(2 * (state.retries[subject]?.waitMs ?? 0) || RETRY_MIN_MS, RETRY_MAX_MS);
      state.retries[subject] = { failedAtMs: this.#changed.has(subject) ? 0 : Date.now(), waitMs };
      this.#keep(subject, lane);
      this.#systems.log(`Will try ${subject} again, after: ${messageOf(error)}`);
      if (waitMs >= STUCK_WAIT_MS)
        this.#list(subject, [...this.#lastingMatters(subject), await this.#stuck(subject, error)]);
      throw error;
    }
  }

  #lastingMatters(subject: Subject): Matter[] {
    return this.#state.matters[subject]?.filter(({ kind }) => kind !== "stuck") ?? [];
  }

  /** A matter that is found again keeps its time and its dismissal. */
  #list(subject: Subject, found: Matter[]): void {
    const before = this.#state.matters[subject] ?? [];
    const retired = retiredAmong(before.filter(({ dismissed }) => !dismissed));
    const matters = [...retired.filter(({ id }) => !found.some((matter) => matter.id === id)), ...found];
    this.#state.matters[subject] = matters.map((matter) => {
      const known = before.find(({ id }) => id === matter.id);
      const step = matter.next_step.replaceAll("\n", " ");
      if (!known) this.#systems.log(`ALERT ${matter.id} about ${subject}: ${matter.problem} ${step}`);
      return { ...known, ...matter, since: known?.since ?? new Date().toISOString() };
    });
    if (matters.length === 0) delete this.#state.matters[subject];
  }

  async #stuck(subject: Subject, error: unknown): Promise<Matter> {
    const finding: Finding = {
      kind: "stuck",
      problem: `Settling fails again and again, so a capture or a refund may be waiting. The last error is ${quote(messageOf(error))}.`,
      nextStep:
        "Repay nothing by hand, because the tries go on. Ship only if Stripe shows that the payment has succeeded. Ask whoever runs the worker to remove the cause.",
    };
    const { kassa } = this.#systems;
    const [ref, payment] = subject.startsWith(ORDER) ? [subject.slice(ORDER.length), null] : [null, subject];
    // kassa may be what fails.
    const once = { retryMs: 0 };
    const search = async () =>
      ref ? kassa.getOrderByRef(ref, once) : (await kassa.findOrders({ reference: subject }, once).page()).data[0];
    const order = await search().catch(() => undefined);
    // A new refund must not hide behind a dismissal.
    if (order)
      return matterOfOrder(order, payment, order.external_amount, { ...finding, circumstances: order.version });
    return matterAt(
      { order: ref ? { ref, customer: null, id: null } : null, payment, amount: null, currency: null },
      finding,
    );
  }
}
