// What settling a payment answers.

import type { Matter } from "./matters.js";

/**
 * - `paid`: the card is charged, and the order names this payment.
 * - `canceled`: the card is not charged, and never will be.
 * - `open`: the card is not authorized yet, or was declined.
 * - `needs_staff`: the card is authorized or charged, but not for a paid order. A matter says more.
 * - `ignored`: Stripe does not know the payment, it has no `metadata.kassa_order`, or its order is not among those to settle.
 */
export type Outcome = "paid" | "canceled" | "open" | "needs_staff" | "ignored";

export interface Settlement {
  outcome: Outcome;
  matters: Matter[];
}
