// Which subject is settled next. Stripe limits the rate of requests, so a shop's history takes hours, and must not delay today's work.

/** The id of a payment, or `order/` and the ref of an order. */
export type Subject = string;

/** The most urgent comes first. A refund has a lane of its own, because it is blocked after a day. */
export const LANES = ["refund", "new", "old"] as const;

export type Lane = (typeof LANES)[number];

/** One turn in so many goes to the least urgent lane that has work, so that a busy shop still gets through its history. */
const TURNS_PER_OLD_TURN = 4;

export const moreUrgent = (a: Lane, b: Lane = "old"): Lane => (LANES.indexOf(a) < LANES.indexOf(b) ? a : b);

/** Each lane is first in, first out, and a subject waits in at most one. */
export class Queue {
  readonly #lanes = LANES.map((name) => {
    const subjects = new Set<Subject>();
    // An iterator also yields later additions. A new one for each turn would have to skip all deleted entries again.
    return { name, subjects, front: subjects.values() };
  });
  #turns = 0;

  get size(): number {
    return this.#lanes.reduce((size, { subjects }) => size + subjects.size, 0);
  }

  /** A subject that is already in this lane keeps its place. */
  put(subject: Subject, lane: Lane): void {
    for (const { name, subjects } of this.#lanes) {
      if (name === lane) subjects.add(subject);
      else subjects.delete(subject);
    }
  }

  remove(subject: Subject): void {
    for (const { subjects } of this.#lanes) subjects.delete(subject);
  }

  take(): Subject | undefined {
    const busy = this.#lanes.filter(({ subjects }) => subjects.size > 0);
    if (busy.length === 0) return undefined;
    const { subjects, front } = busy.at(++this.#turns % TURNS_PER_OLD_TURN === 0 ? -1 : 0)!;
    const subject = front.next().value!;
    subjects.delete(subject);
    return subject;
  }
}
