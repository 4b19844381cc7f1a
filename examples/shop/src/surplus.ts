// Finds the refunds that the shop has sent but the order lacks or has with another amount, as after a restore of kassa.

import type { Order } from "kassa-client";
import type Stripe from "stripe";
import { formatStripeAmount, toStripeAmount } from "./currencies.js";
import { sumOf } from "./money.js";
import { alertStaff } from "./staff.js";
import { hasFailed, kassaIdOf } from "./stripe.js";

export const findInOrder = (order: Order, refund: Stripe.Refund) => order.refunds.find(({ id }) => id === kassaIdOf(refund));

function mismatchesOf(order: Order, refunds: Stripe.Refund[]) {
  return refunds.filter(kassaIdOf).flatMap((refund) => {
    const original = findInOrder(order, refund);
    const settled = order.refunds.filter(({ reference }) => reference === refund.id).map(({ settled_amount }) => settled_amount);
    const amounts = original ? [original.external_amount, ...settled] : settled;
    const [paid, recorded] = [hasFailed(refund) ? 0 : refund.amount, toStripeAmount(sumOf(amounts), order.currency)];
    const isLost = amounts.length === 0;
    return isLost || (paid !== recorded && !hasFailed(refund)) ? [{ refund, paid, recorded, isLost }] : [];
  });
}

/** The amount that the card has got beyond what the order records for the paid refunds. */
export function surplusOf(order: Order, refunds: Stripe.Refund[]): number {
  return Math.max(mismatchesOf(order, refunds).reduce((sum, { paid, recorded }) => sum + paid - recorded, 0), 0);
}

export function reportMismatches(order: Order, payment: string, refunds: Stripe.Refund[]): void {
  const format = (amount: number) => formatStripeAmount(amount, order.currency);
  for (const { refund, paid, recorded, isLost } of mismatchesOf(order, refunds)) {
    const inKassa = isLost ? "lacks that refund" : `records ${format(recorded)}`;
    alertStaff(payment, `Stripe has paid ${format(paid)} as ${refund.id} for refund ${kassaIdOf(refund)}, but order ${order.ref} ${inKassa}`);
  }
}
