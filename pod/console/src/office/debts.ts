// What voided refunds may have left the shop owing to its customer.

import type { Entry, Order, Refund } from "kassa-client";
import { decimal, exact, max, min, money, sum } from "../shared/amounts";
import { AGAIN, amountLeft, possiblyOwed, refundedBeyondUnits, unrepaidVoids, valuedRefunds } from "../shared/pricing";
import { wasSettled } from "../shared/refund";

/** The money that Refund again has paid. */
export const repaidVoids = ({ refunds }: Order) =>
  sum(refunds.filter(({ id, lines }) => id.includes(AGAIN) && !lines.length).map(({ amount }) => exact(amount)));

/** The order as it is once this refund is voided. */
export const afterVoid = (order: Order, refund: Refund): Order => ({
  ...order,
  refunded: decimal(exact(order.refunded) - exact(refund.amount)),
  refunds: order.refunds.map((it) => (it === refund ? { ...it, amount: "0" } : it)),
});

/** By how much the refunds fall short of their units' value. A voided refund has paid nothing. */
const shortfall = (order: Order) => sum(valuedRefunds(order).map(({ amount, value }) => max(value - amount, 0n)));

/** The customer does not have units that were cancelled or returned, so not even a won dispute lets the shop keep their price. */
export function debtForUnits(order: Order): string | false {
  const show = (amount: bigint) => money(amount, order.currency);
  const [short, other] = [shortfall(order), refundedBeyondUnits(order)];
  const [least, most] = [max(short - other, 0n), min(short, amountLeft(order))];
  if (!most) return false;
  const cause = `Units were cancelled or returned for ${show(short)} less than their value`;
  if (least === most)
    return `${cause}. So ${show(most)} is owed to the customer, even after a won dispute, unless you meant to keep a part.`;
  return `${cause}. So up to ${show(most)} is owed to the customer, even after a won dispute, or ${show(least)} if the other ${show(other)} that has gone back was for these units.`;
}

/** As for a void, only the exact amount passes for the repayment. Any other refund may be for something else. */
function areUnitsRepaid(order: Order) {
  const lastVoid = Math.max(...order.refunds.map(({ voided }) => (voided ? Date.parse(voided.time) : 0)));
  const short = shortfall(order);
  return order.refunds.some(
    ({ id, lines, amount, time }) =>
      !lines.length && !id.includes(AGAIN) && exact(amount) === short && Date.parse(time) >= lastVoid,
  );
}

/** What the order's page says while voided money is not refunded again. */
export function debtWarnings(order: Order, entries: Entry[]): (string | false)[] {
  const show = (amount: bigint) => money(amount, order.currency);
  const owed = (settled: boolean | undefined) => {
    const voids = unrepaidVoids(order).filter((refund) => wasSettled(order, refund, entries) === settled);
    return voids.length > 0 && show(min(sum(voids.map(({ voided }) => exact(voided!.amount))), amountLeft(order)));
  };
  const [refunded, settled, unknown] = [owed(false), owed(true), owed(undefined)];
  const forUnits = (settled || unknown) && !areUnitsRepaid(order) && debtForUnits(order);
  if (forUnits) {
    const isMorePossible = possiblyOwed(order) > shortfall(order);
    return [
      `${forUnits} Pay it with Refund, and choose no units.`,
      isMorePossible &&
        `If the voided money was no dispute's but a failed refund's, up to ${show(possiblyOwed(order))} may be owed in all.`,
    ];
  }
  return [
    refunded && `A refund was voided, so up to ${refunded} may be owed to the customer. Check the history.`,
    settled &&
      "Money that the provider had given back was voided. If you won a dispute, nothing is owed. " +
        `If a refund in the provider's dashboard failed, use Refund to pay up to ${settled}.`,
    unknown &&
      `A refund or a chargeback was voided, so up to ${unknown} may be owed to the customer. Check with the provider. If a refund failed, use Refund.`,
  ];
}
