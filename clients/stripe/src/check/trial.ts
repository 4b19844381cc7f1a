// The steps from which `check` builds its trials. The payments have no `kassa_order`, so a worker leaves them alone.

import { setTimeout as pause } from "node:timers/promises";
import type Stripe from "stripe";
import { isRefusedByStripe, paymentOf } from "../stripe.js";

/** €10, far above Stripe's minimum in any account. */
export const AMOUNT = 1000;
const POLL_MS = 2000;

export function expect(holds: unknown, otherwise: string): asserts holds {
  if (!holds) throw new Error(otherwise);
}

export async function expectRefusal(request: Promise<unknown>, what: string): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (isRefusedByStripe(error)) return;
    throw error;
  }
  throw new Error(`Stripe has accepted ${what}.`);
}

export class Trial {
  /** By Stripe's clock: the creation of the trial's last payment. */
  #since = 0;

  constructor(
    readonly stripe: Stripe,
    private readonly waitMs: number,
  ) {}

  /** Without `changes`, the payment waits for its confirmation, as with the Payment Element. */
  async create(changes: Partial<Stripe.PaymentIntentCreateParams> = {}): Promise<Stripe.PaymentIntent> {
    const payment = await this.stripe.paymentIntents.create({
      amount: AMOUNT,
      currency: "eur",
      allowed_payment_method_types: ["card"],
      metadata: { kassa_check: "yes" },
      ...changes,
    });
    this.#since = payment.created;
    return payment;
  }

  /** `card` is one of Stripe's test cards. */
  authorize(card = "pm_card_visa", amount = AMOUNT, currency = "eur"): Promise<Stripe.PaymentIntent> {
    return this.create({ amount, currency, payment_method: card, capture_method: "manual", confirm: true });
  }

  /** Returns the id of the payment. */
  async charge(card?: string): Promise<string> {
    return (await this.stripe.paymentIntents.capture((await this.authorize(card)).id)).id;
  }

  async waitFor<T>(what: string, find: () => Promise<T | undefined | false>): Promise<T> {
    for (const deadline = performance.now() + this.waitMs; ; await pause(POLL_MS)) {
      const found = await find();
      if (found) return found;
      expect(performance.now() < deadline, `Stripe has not shown ${what} within ${this.waitMs / 1000} s.`);
    }
  }

  async waitForEvent(type: Stripe.Event.Type, payment: string): Promise<void> {
    await this.waitFor(`the event ${type}`, async () => {
      const events = this.stripe.events.list({ types: [type], created: { gte: this.#since }, limit: 100 });
      return (await events.autoPagingToArray({ limit: 1000 })).some((event) => paymentOf(event) === payment);
    });
  }

  waitForDispute(payment: string, what: string, fits: (dispute: Stripe.Dispute) => boolean): Promise<Stripe.Dispute> {
    return this.waitFor(what, async () =>
      (await this.stripe.disputes.list({ payment_intent: payment })).data.find(fits),
    );
  }
}
