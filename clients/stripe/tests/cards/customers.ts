// What customers and staff do, through a shop that places holds, authorizes cards and asks a worker to settle.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Order } from "kassa-client/exact";
import { Stripe } from "../../src/index.js";
import { endDebit } from "../bank.js";
import { authorize, DEBIT, refund, ship, TERMS } from "../sales.js";
import { eventually, kassa } from "../setup.js";
import { askToSettle, failingCaptures } from "./faults.js";
import { CLUSTER } from "./plan.js";

export class Customer {
  readonly id = randomUUID();

  constructor(
    readonly sku: string,
    readonly gift: "0" | "5",
    readonly capture: "manual" | "automatic",
  ) {}

  order(quantity: number, changes: { replaces?: string; hold_seconds?: number } = {}): Promise<Order> {
    const lines = [{ sku: this.sku, quantity }];
    return kassa.placeOrder(this.id, randomUUID(), { ...TERMS, lines, wallet_amount: this.gift, ...changes });
  }

  /** Returns the id of the payment. */
  confirm(order: Order, changes: Partial<Stripe.PaymentIntentCreateParams> = {}): Promise<string> {
    const metadata = { kassa_order: order.ref, kassa_cluster: CLUSTER };
    return authorize(order, { capture_method: this.capture, metadata, ...changes });
  }

  pay(order: Order): Promise<void> {
    return this.confirm(order).then(askToSettle);
  }

  isDeclined(order: Order): Promise<void> {
    const payment = this.confirm(order, { payment_method: "pm_card_visa_chargeDeclined" });
    return assert.rejects(payment, Stripe.errors.StripeCardError);
  }
}

/** `charges` says how many payments must pay an order. `act` begins with a held order of three units. */
type Behaviour = {
  name: string;
  charges: 0 | 1;
  /** One more payment comes too late or too often. With manual capture it must be cancelled, and otherwise listed. */
  hasStray?: true;
  act: (order: Order, customer: Customer) => Promise<unknown>;
};

const OF_ALL: Behaviour[] = [
  { name: "pays", charges: 1, act: (order, customer) => customer.pay(order) },
  { name: "leaves before the return page", charges: 1, act: (order, customer) => customer.confirm(order) },
  {
    name: "pays in two tabs",
    charges: 1,
    hasStray: true,
    act: (order, customer) => Promise.all([customer.pay(order), customer.pay(order)]),
  },
  { name: "leaves after a decline", charges: 0, act: (order, customer) => customer.isDeclined(order) },
  {
    name: "tries a second card",
    charges: 1,
    act: (order, customer) => customer.isDeclined(order).then(() => customer.pay(order)),
  },
  {
    name: "cancels while paying",
    charges: 0,
    hasStray: true,
    act: (order, customer) => kassa.releaseOrderByRef(order.ref).then(() => customer.confirm(order)),
  },
  {
    name: "opens the return page twice",
    charges: 1,
    act: (order, customer) =>
      customer.confirm(order).then((payment) => Promise.all([askToSettle(payment), askToSettle(payment)])),
  },
  {
    name: "changes the basket while paying",
    charges: 1,
    hasStray: true,
    async act(order, customer) {
      const changed = await customer.order(4, { replaces: order.id });
      await Promise.all([customer.confirm(order), customer.pay(changed)]);
    },
  },
  {
    name: "pays after the hold has expired",
    charges: 0,
    hasStray: true,
    async act(order, customer) {
      // The other holds are long, so that no other outcome depends on the machine's speed.
      const short = await customer.order(3, { replaces: order.id, hold_seconds: 1 });
      await eventually(async () => assert.equal((await kassa.getOrderByRef(short.ref)).state, "expired"), 500);
      await customer.confirm(short);
    },
  },
];

const captureFails = (failure: "expired" | "declined"): Behaviour => ({
  name: `has a card whose capture is ${failure}`,
  charges: 0,
  act(order, customer) {
    failingCaptures.set(order.ref, failure);
    return customer.pay(order);
  },
});

const debitEnds = (status: "succeeded" | "failed"): Behaviour => ({
  name: `pays with a debit that has ${status}`,
  charges: status === "succeeded" ? 1 : 0,
  async act(order, customer) {
    const payment = await customer.confirm(order, DEBIT);
    await askToSettle(payment);
    await endDebit(payment, status);
  },
});

export const BEHAVIOURS = {
  manual: [...OF_ALL, captureFails("expired"), captureFails("declined")],
  automatic: [...OF_ALL, debitEnds("succeeded"), debitEnds("failed")],
};

const ONE_UNIT = [{ line: 0, quantity: 1, restock: true }];

/** What can happen to a paid order. The workers hear of it only through the feed. */
export const AFTER_SALE: ((order: Order) => Promise<unknown>)[] = [
  (order) => refund(order, "all", { unshipped: true }),
  ship,
  (order) => ship(order).then(() => refund(order, "return", { lines: ONE_UNIT })),
  (order) =>
    refund(order, "one", { lines: ONE_UNIT, unshipped: true }).then(() => refund(order, "late", { amount: "1.13" })),
  (order) => refund(order, "goodwill", { amount: "2.01", to: "wallet" }),
];
