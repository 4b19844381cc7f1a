// What customers and staff do, through a shop that places holds, authorizes cards and asks a worker to settle.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Order } from "kassa-client/exact";
import { Stripe } from "../../src/index.js";
import { authorize, refund, ship, TERMS } from "../sales.js";
import { eventually, kassa } from "../setup.js";
import { askToSettle, failingCaptures } from "./faults.js";

export class Customer {
  readonly id = randomUUID();

  constructor(
    readonly sku: string,
    readonly gift: "0" | "5",
  ) {}

  order(quantity: number, changes: { replaces?: string; hold_seconds?: number } = {}): Promise<Order> {
    const lines = [{ sku: this.sku, quantity }];
    return kassa.placeOrder(this.id, randomUUID(), { ...TERMS, lines, wallet_amount: this.gift, ...changes });
  }
}

const pay = (order: Order) => authorize(order).then(askToSettle);

const isDeclined = (order: Order) =>
  assert.rejects(authorize(order, { payment_method: "pm_card_visa_chargeDeclined" }), Stripe.errors.StripeCardError);

/** `charges` says how many payments must succeed. `act` begins with a held order of three units. */
type Behaviour = { name: string; charges: 0 | 1; act: (order: Order, customer: Customer) => Promise<unknown> };

export const BEHAVIOURS: Behaviour[] = [
  { name: "pays", charges: 1, act: pay },
  { name: "leaves before the return page", charges: 1, act: (order) => authorize(order) },
  { name: "pays in two tabs", charges: 1, act: (order) => Promise.all([pay(order), pay(order)]) },
  { name: "leaves after a decline", charges: 0, act: isDeclined },
  { name: "tries a second card", charges: 1, act: (order) => isDeclined(order).then(() => pay(order)) },
  {
    name: "cancels while paying",
    charges: 0,
    act: (order) => kassa.releaseOrderByRef(order.ref).then(() => authorize(order)),
  },
  {
    name: "opens the return page twice",
    charges: 1,
    act: (order) => authorize(order).then((payment) => Promise.all([askToSettle(payment), askToSettle(payment)])),
  },
  {
    name: "changes the basket while paying",
    charges: 1,
    async act(order, customer) {
      const changed = await customer.order(4, { replaces: order.id });
      await Promise.all([authorize(order), pay(changed)]);
    },
  },
  {
    name: "pays after the hold has expired",
    charges: 0,
    async act(order, customer) {
      // The other holds are long, so that no other outcome depends on the machine's speed.
      const short = await customer.order(3, { replaces: order.id, hold_seconds: 1 });
      await eventually(async () => assert.equal((await kassa.getOrderByRef(short.ref)).state, "expired"), 500);
      await authorize(short);
    },
  },
  ...(["expired", "declined"] as const).map(
    (failure): Behaviour => ({
      name: `has a card whose capture is ${failure}`,
      charges: 0,
      act(order) {
        failingCaptures.set(order.ref, failure);
        return pay(order);
      },
    }),
  ),
];

const ONE_UNIT = [{ line: 0, quantity: 1, restock: true }];

/** What can happen to a paid order. The workers hear of it only through the feed. */
export const AFTER_SALE: ((order: Order) => Promise<unknown>)[] = [
  (order) => refund(order, "all", { unshipped: true }),
  ship,
  (order) => ship(order).then(() => refund(order, "return", { lines: ONE_UNIT })),
  (order) =>
    Promise.all([
      refund(order, "one", { lines: ONE_UNIT, unshipped: true }),
      refund(order, "late", { amount: "1.13" }),
    ]),
  (order) => refund(order, "goodwill", { amount: "2.01", to: "wallet" }),
];
