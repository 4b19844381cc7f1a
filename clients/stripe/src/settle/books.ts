// What kassa and Stripe say about one payment. All decisions are functions of this, and of nothing that a worker remembers.
// Here a *refund* and a *payment* are Stripe's. A *record* is a refund in kassa, and a *booking* is one of an order's `payments`.
// Numbers are amounts in Stripe's unit.

import type { Kassa, Order, Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, toStripeAmount } from "../currencies.js";
import { kassaIdOf } from "../stripe.js";

/** The library lists no more at once, and no payment has as many. */
const LISTED_MAX = 10_000;

export type Booking = Order["payments"][number];

export interface Systems {
  kassa: Kassa;
  stripe: Stripe;
  /** The metadata of the orders to settle. */
  orders: Record<string, string>;
  /** The name that this cluster's payments have as `metadata.kassa_cluster`, or `UNSHARED_ACCOUNT`. */
  cluster: string;
  log(line: string): void;
}

/** An invoice is never the package's, whatever its metadata. */
export const isOurs = ({ orders }: Systems, { payment, metadata }: Order): boolean =>
  payment !== "invoice" && Object.entries(orders).every(([key, value]) => metadata[key] === value);

/** Whether the package made this booking or settled record of a withdrawal. */
export const isAutomatic = ({ id }: Booking | Refund, withdrawal: string): boolean =>
  id.startsWith(`${withdrawal}-`) && /^\d+$/.test(id.slice(`${withdrawal}-`.length));

/** kassa refuses a booking with the reference of a standing settled record. So what such a record lacks gets this reference. */
const restOf = (withdrawal: string) => `${withdrawal} rest`;

export const sum = (amounts: number[]): number => amounts.reduce((total, amount) => total + amount, 0);

export const listRefunds = (stripe: Stripe, payment: string): Promise<Stripe.Refund[]> =>
  stripe.refunds.list({ payment_intent: payment, limit: 100 }).autoPagingToArray({ limit: LISTED_MAX });

export const listDisputes = (stripe: Stripe, payment: string): Promise<Stripe.Dispute[]> =>
  stripe.disputes.list({ payment_intent: payment, limit: 100 }).autoPagingToArray({ limit: LISTED_MAX });

export class Books {
  /** Without `refunds` and `disputes`, these are the books of a payment that is not charged. */
  constructor(
    readonly order: Order,
    readonly payment: Stripe.PaymentIntent,
    readonly refunds: Stripe.Refund[] = [],
    readonly disputes: Stripe.Dispute[] = [],
  ) {}

  /** Returns undefined if the order has changed meanwhile. Otherwise the order was as given while Stripe was read. */
  static async read(
    { kassa, stripe }: Systems,
    order: Order,
    payment: Stripe.PaymentIntent,
  ): Promise<Books | undefined> {
    const [refunds, disputes] = await Promise.all([listRefunds(stripe, payment.id), listDisputes(stripe, payment.id)]);
    const { version } = await kassa.getOrderByRef(order.ref);
    return version === order.version ? new Books(order, payment, refunds, disputes) : undefined;
  }

  get isCharged(): boolean {
    return this.payment.status === "succeeded";
  }

  /** Pods of 0.12.0 show neither this nor `payments`. */
  get outstanding(): number {
    return this.toStripe(this.order.outstanding ?? "0");
  }

  get bookings(): Booking[] {
    return this.order.payments ?? [];
  }

  toStripe(amount: string): number {
    return toStripeAmount(amount, this.order.currency);
  }

  toKassa(amount: number): string {
    return fromStripeAmount(amount, this.order.currency);
  }

  format(amount: number): string {
    return `${this.toKassa(amount)} ${this.order.currency}`;
  }

  /** The refunds that were sent to pay a record, also those that have failed. */
  sentFor(record: string): Stripe.Refund[] {
    return this.refunds.filter((refund) => kassaIdOf(refund) === record);
  }

  #isRefundOrDispute(reference: string | null): boolean {
    return [...this.refunds, ...this.disputes].some(({ id }) => id === reference);
  }

  /** The settled records of a dispute or a refund, also the voided ones. 0.12.0 has recorded withdrawals in that way. */
  settledRecordsOf(id: string, records: Refund[] = this.order.refunds): Refund[] {
    return this.#isRefundOrDispute(id) ? records.filter(({ reference }) => reference === id) : [];
  }

  /** The bookings through the provider that name a dispute, a refund or the payment itself. */
  bookingsOf(id: string): Booking[] {
    return this.bookings.filter(
      ({ via, reference }) => via === "provider" && (reference === id || reference === restOf(id)),
    );
  }

  referenceFor(id: string): string {
    return this.order.refunds.some(({ reference, voided }) => reference === id && !voided) ? restOf(id) : id;
  }

  /** Whether a settled record names no refund or dispute of this payment. */
  isUnexplained({ settled_amount, reference }: Refund): boolean {
    return settled_amount !== "0" && !this.#isRefundOrDispute(reference);
  }

  /** The bookings through the provider that name nothing of this payment, unless staff have corrected them by opposite ones. */
  unexplainedBookings(): Booking[] {
    const explained = [this.payment, ...this.refunds, ...this.disputes].flatMap(({ id }) => this.bookingsOf(id));
    let standing: Booking[] = [];
    for (const booking of this.bookings.filter((it) => it.via === "provider" && !explained.includes(it))) {
      const opposite = standing.find((it) => this.takenBy([it, booking]) === 0);
      standing = opposite ? standing.filter((it) => it !== opposite) : [...standing, booking];
      if (this.takenBy(standing) === 0) standing = [];
    }
    return standing;
  }

  /** What these bookings have given to the customer. With a `position`, only those count that came before the record there. */
  takenBy(bookings: Booking[], position = Infinity): number {
    return sum(bookings.filter((it) => it.refunds_before <= position).map(({ amount }) => -this.toStripe(amount)));
  }

  bookedFor(id: string, position = Infinity): number {
    return this.takenBy(this.bookingsOf(id), position);
  }

  /** A voided record shows amounts of 0, and so adds nothing. */
  settledFor(id: string, position = Infinity): number {
    const records = this.settledRecordsOf(id, this.order.refunds.slice(0, position));
    return sum(records.map(({ settled_amount }) => this.toStripe(settled_amount)));
  }

  /** How much of a withdrawal the order counts, in either way. */
  recordedFor(id: string, position = Infinity): number {
    return this.settledFor(id, position) + this.bookedFor(id, position);
  }

  /** The most that kassa accepts as coming back through the provider. */
  leftToReturn(): number {
    return Math.max(this.takenBy(this.bookings.filter(({ via }) => via === "provider")), 0);
  }

  /** The most that kassa accepts as leaving through the provider. A customer can dispute more than that. */
  leftToWithdraw(): number {
    const { total, refunded, external_amount, refunds } = this.order;
    const backOnCard = sum(refunds.map((it) => this.toStripe(it.external_amount) + this.toStripe(it.settled_amount)));
    const heldByProvider = this.toStripe(external_amount) - backOnCard - this.leftToReturn();
    const heldByShop = this.toStripe(total) - this.toStripe(refunded) - this.outstanding;
    return Math.max(Math.min(heldByProvider, heldByShop), 0);
  }
}
