// What settling a payment answers.

import type { Matter } from "./matters.js";

/**
 * - `paid`: the card is charged, and the order names this payment.
 * - `canceled`: the card is not charged, and never will be.
 * - `open`: the card is not authorized yet or was declined, or a debit is processing.
 * - `needs_staff`: the card is authorized or charged, but not for a paid order, or the order is paid without a charge. A matter says more.
 * - `ignored`: Stripe does not know the payment, it is another cluster's, or it leads to none of the orders to settle.
 */
export type Outcome = "paid" | "canceled" | "open" | "needs_staff" | "ignored";

export interface Settlement {
  outcome: Outcome;
  matters: Matter[];
}

export const ignored = (): Settlement => ({ outcome: "ignored", matters: [] });
