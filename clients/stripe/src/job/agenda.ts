// The subjects that wait to be settled, and the matters that settling has left for a person.

import type { Systems } from "../settle/books.js";
import { type Finding, type Matter, matterAt, matterOfOrder } from "../settle/matters.js";
import { type Settlement, settlePayment } from "../settle/payments.js";
import { paymentOfOrder } from "../settle/strays.js";
import { messageOf, quote } from "../text.js";
import type { ListedMatter, State, Subject } from "./state.js";

const ORDER = "order/";
const RETRY_MIN_MS = 1000;
/** A try takes about three reads, so a payment that is stuck for a month stays within the 500 that Stripe allows for it. */
const RETRY_MAX_MS = 6 * 3600 * 1000;
/** Seven failures in a row, which take about a minute, outlast a failover or a restart. */
const STUCK_WAIT_MS = 64 * RETRY_MIN_MS;

export const subjectOfOrder = (ref: string): Subject => ORDER + ref;

/** A clock that is set back must not stop the work. */
export const hasWaited = (sinceMs: number, waitMs: number): boolean => Math.abs(Date.now() - sinceMs) >= waitMs;

export class Agenda {
  readonly #systems: Systems;
  readonly #state: State;
  readonly #unsettled: Set<Subject>;
  /** The subjects with an event that is newer than the start of their last try. */
  readonly #changed = new Set<Subject>();
  readonly #running = new Map<Subject, Promise<unknown>>();

  constructor(systems: Systems, state: State) {
    this.#systems = systems;
    this.#state = state;
    this.#unsettled = new Set(state.unsettled);
  }

  get unsettled(): Subject[] {
    return [...this.#unsettled];
  }

  /** A new event ends the subject's wait for another try. */
  add(subject: Subject): void {
    this.#unsettled.add(subject);
    this.#changed.add(subject);
  }

  due(kind: "orders" | "payments"): Subject[] {
    return this.unsettled.filter((subject) => {
      if (subject.startsWith(ORDER) !== (kind === "orders")) return false;
      const retry = this.#state.retries[subject];
      return !retry || this.#changed.has(subject) || hasWaited(retry.failedAtMs, retry.waitMs);
    });
  }

  /** Adds the order's payment to the agenda. */
  settleOrder(subject: Subject): Promise<void> {
    return this.#inTurn(subject, async () => {
      const { payment, matters } = await paymentOfOrder(this.#systems, subject.slice(ORDER.length));
      this.#list(subject, matters);
      if (payment) this.add(payment);
    });
  }

  settlePayment(id: string): Promise<Settlement> {
    return this.#inTurn(id, async () => {
      const settlement = await settlePayment(this.#systems, id);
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
    const subjects = new Map<string | undefined, Subject[]>();
    for (const [subject, [matter]] of Object.entries(this.#state.matters)) {
      subjects.set(matter?.order?.ref, [...(subjects.get(matter?.order?.ref) ?? []), subject]);
    }
    return subjects;
  }

  /** Returns false if there is no such matter. */
  dismiss(id: string): boolean {
    const matter = Object.values(this.#state.matters)
      .flat()
      .find((it) => it.id === id);
    if (!matter) return false;
    matter.dismissed = true;
    this.#systems.log(`Matter ${id} is dismissed`);
    return true;
  }

  /** Tries for one subject take turns, so that an older result never replaces a newer one in the list. */
  #inTurn<T>(subject: Subject, settle: () => Promise<T>): Promise<T> {
    const result = Promise.allSettled([this.#running.get(subject)]).then(() => this.#try(subject, settle));
    this.#running.set(subject, result);
    return result.finally(() => this.#running.get(subject) === result && this.#running.delete(subject));
  }

  async #try<T>(subject: Subject, settle: () => Promise<T>): Promise<T> {
    const state = this.#state;
    this.#changed.delete(subject);
    try {
      const result = await settle();
      delete state.retries[subject];
      if (!this.#changed.has(subject)) this.#unsettled.delete(subject);
      return result;
    } catch (error) {
      const waitMs = Math.min(2 * (state.retries[subject]?.waitMs ?? 0) || RETRY_MIN_MS, RETRY_MAX_MS);
      state.retries[subject] = { failedAtMs: Date.now(), waitMs };
      this.#unsettled.add(subject);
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
  #list(subject: Subject, matters: Matter[]): void {
    const before = this.#state.matters[subject] ?? [];
    this.#state.matters[subject] = matters.map((matter) => {
      const known = before.find(({ id }) => id === matter.id);
      if (!known) this.#systems.log(`ALERT ${matter.id} about ${subject}: ${matter.problem} ${matter.next_step}`);
      return { ...known, ...matter, since: known?.since ?? new Date().toISOString() };
    });
    if (matters.length === 0) delete this.#state.matters[subject];
  }

  async #stuck(subject: Subject, error: unknown): Promise<Matter> {
    const finding: Finding = {
      kind: "stuck",
      problem: `Settling fails again and again, so a capture or a refund may be waiting. The last error is ${quote(messageOf(error))}.`,
      nextStep: "Remove the cause. Repay nothing by hand, because the tries go on.",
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
