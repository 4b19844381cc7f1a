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

/** Not the package's own conversion, so that a mistake there shows. */
export const cents = (amount = "0") => Math.round(Number(amount) * 100);
export const euros = (amount: number) => (amount / 100).toFixed(2);
export const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0);

/** Each order has two rates of tax. All money without lines is for its mugs. */
export const MUG_RATE = "19";
const WRAPPING = { sku: "wrapping", quantity: 1, unit_price: "2.14", tax_rate: "7", stock: false };
export const forMugs = (amount: number) => ({ taxes: [{ rate: MUG_RATE, amount: euros(amount) }] });

/** Also holds what has really happened, which staff know, and by which the books are judged in the end. Numbers are cents. */
export class Customer {
  readonly id = randomUUID();
  /** What the customer should get back, or keep, of the price of the mugs. */
  credit = 0;
  /** The customer should get everything back. */
  hasCancelled = false;
  /** A refund in the dashboard was for a mug, which staff have yet to take back. */
  hasMugRefunded = false;
  /** What staff have sent to the customer's bank. */
  transferred = 0;

  constructor(
    readonly sku: string,
    readonly price: number,
    readonly gift: "0" | "5",
    readonly capture: "manual" | "automatic",
  ) {}

  order(quantity: number, changes: { replaces?: string; hold_seconds?: number } = {}): Promise<Order> {
    const lines = [{ sku: this.sku, quantity, tax_rate: MUG_RATE }, WRAPPING];
    return kassa.placeOrder(this.id, randomUUID(), {
      ...TERMS,
      lines,
      tax_included: true,
      wallet_amount: this.gift,
      ...changes,
    });
  }

  async paidOrder(): Promise<Order> {
    return (await kassa.listOrders(this.id).toArray()).find(({ state }) => state === "paid")!;
  }

  creditFor({ total }: Order): number {
    return this.hasCancelled ? cents(total) : this.credit;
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
    customer.hasCancelled = true;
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

/** Cancels a mug, or takes it back if it has left. */
export const takeMugBack = (order: Order, id: string, amount?: string) =>
  refund(order, id, {
    lines: [{ line: 0, quantity: 1, restock: true }],
    unshipped: order.fulfilment === "open",
    amount,
  });

/** What can happen to a paid order. The workers hear of it only through the feed. */
export const AFTER_SALE: ((order: Order, customer: Customer) => Promise<unknown>)[] = [
  function cancels(order, customer) {
    customer.hasCancelled = true;
    return refund(order, "all", { unshipped: true });
  },
  ship,
  async function returnsMug(order, customer) {
    customer.credit += customer.price;
    await takeMugBack(await ship(order), "return");
  },
  async function cancelsMugAndComplains(order, customer) {
    customer.credit += customer.price + 113;
    await takeMugBack(order, "one");
    await refund(order, "late", forMugs(113));
  },
  function getsStoreCredit(order, customer) {
    customer.credit += 201;
    return refund(order, "goodwill", { ...forMugs(201), to: "wallet" });
  },
];
