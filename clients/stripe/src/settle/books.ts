// What kassa and Stripe say about one payment. All decisions are functions of this, and of nothing that a worker remembers.
// Here a *record* is a refund in kassa, and a *refund* is one at Stripe. Numbers are amounts in Stripe's unit.

import type { Kassa, Order, Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, toStripeAmount } from "../currencies.js";
import { kassaIdOf } from "../stripe.js";

/** The library lists no more at once, and no payment has as many. */
const LISTED_MAX = 10_000;

export interface Systems {
  kassa: Kassa;
  stripe: Stripe;
  /** The metadata of the orders to settle. */
  orders: Record<string, string>;
  /** The name that this cluster's payments have as `metadata.kassa_cluster`, or `UNSHARED_ACCOUNT`. */
  cluster: string;
  log(line: string): void;
}

export const isOurs = ({ orders }: Systems, { metadata }: Order): boolean =>
  Object.entries(orders).every(([key, value]) => metadata[key] === value);

/** Whether `correctOrder` made this record, and so left its tax to kassa's default. */
export const isAutomatic = ({ id, reference }: Refund): boolean =>
  id.startsWith(`${reference}-`) && /^\d+$/.test(id.slice(`${reference}-`.length));

export const sum = (amounts: number[]): number => amounts.reduce((total, amount) => total + amount, 0);

export const listRefunds = (stripe: Stripe, payment: string): Promise<Stripe.Refund[]> =>
  stripe.refunds.list({ payment_intent: payment, limit: 100 }).autoPagingToArray({ limit: LISTED_MAX });

export const listDisputes = (stripe: Stripe, payment: string): Promise<Stripe.Dispute[]> =>
  stripe.disputes.list({ payment_intent: payment, limit: 100 }).autoPagingToArray({ limit: LISTED_MAX });

export class Books {
  private constructor(
    readonly order: Order,
    readonly payment: Stripe.PaymentIntent,
    readonly refunds: Stripe.Refund[],
    readonly disputes: Stripe.Dispute[],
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

  /** The settled records of a dispute or a refund, also the voided ones. */
  recordsOf(reference: string): Refund[] {
    return this.order.refunds.filter((record) => record.reference === reference);
  }

  /** Whether a settled record names no refund or dispute of this payment. */
  isUnexplained({ settled_amount, reference }: Refund): boolean {
    return settled_amount !== "0" && ![...this.refunds, ...this.disputes].some(({ id }) => id === reference);
  }

  /** A voided record shows amounts of 0, and so adds nothing. */
  settledFor(reference: string, records: Refund[] = this.order.refunds): number {
    return sum(records.filter((it) => it.reference === reference).map((it) => this.toStripe(it.settled_amount)));
  }

  /** The most that kassa accepts as a further settled refund. A customer can dispute more than that. */
  leftToSettle(): number {
    const { total, refunded, external_amount, refunds } = this.order;
    const backOnCard = sum(refunds.map((it) => this.toStripe(it.external_amount) + this.toStripe(it.settled_amount)));
    return Math.min(this.toStripe(total) - this.toStripe(refunded), this.toStripe(external_amount) - backOnCard);
  }
}
