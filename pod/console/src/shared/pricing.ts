// What is left of an order, and what a refund is worth. This file and core/contract/src/pricing.rs are both tested against
// core/contract/tests/refund_cases.json.
//
// The office sends the amount and the tax that it has shown, so kassa records exactly those or refuses the refund. The office
// therefore suggests the tax of cluster level 4 also at level 3, whose own default can be more than the amount.

import type { Order, OrderLine, RefundedLine } from "kassa-client";
import { coin, exact, max, min, sum } from "./amounts.ts";

/** Some units of the order's line with this index. */
export type LineUnits = Pick<RefundedLine, "line" | "quantity">;

export const unitsToShip = (order: Order, line: OrderLine) =>
  order.fulfilment && line.stock ? line.quantity - line.shipped - line.cancelled : 0;

/** The units that are left to ship, once the `cancelled` ones are gone. */
export function unshippedUnits(order: Order, cancelled: LineUnits[] = []): LineUnits[] {
  const rest = order.lines.map((line, index) => ({ line: index, quantity: unitsToShip(order, line) }));
  for (const { line, quantity } of cancelled) rest[line]!.quantity -= quantity;
  return rest.filter(({ quantity }) => quantity > 0);
}

export const unitsToReturn = (order: Order, line: OrderLine) =>
  line.quantity - line.refunded - unitsToShip(order, line);

export const amountLeft = (order: Order) => exact(order.total) - exact(order.refunded);

export const taxLeft = (order: Order) => exact(order.tax) - sum(order.refunds.map((refund) => exact(refund.tax)));

/** amount × part ÷ whole, rounded down to a coin. */
export const share = ({ currency }: Order, amount: bigint, part: bigint, whole: bigint) =>
  whole ? ((amount * part) / whole / coin(currency)) * coin(currency) : 0n;

/** The total or the tax of a line's first units. Rounding this running sum makes all refunds of a line add up to the line. */
const upTo = (order: Order, line: OrderLine, field: "total" | "tax", units: number) =>
  share(order, exact(line[field]), BigInt(units), BigInt(line.quantity));

/** The total or the tax of the units that are refunded once `units` are too. */
function refundedWith(order: Order, units: LineUnits[], field: "total" | "tax") {
  const added = new Map(units.map(({ line, quantity }) => [line, quantity]));
  const value = sum(
    order.lines.map((line, index) => upTo(order, line, field, line.refunded + (added.get(index) ?? 0))),
  );
  return discounting(order)(value);
}

/** Without a currency, kassa does not share the order's discount among its lines. */
export const hasUnsharedDiscount = (order: Order) => !order.currency && order.discount !== "0";

/**
 * Gives the share of the total that was paid for a part of the lines' totals. The unnamed currency has no coin, so the order's own
 * decimals stand in, and at least two.
 */
function discounting(order: Order): (value: bigint) => bigint {
  if (!hasUnsharedDiscount(order)) return (value) => value;
  const { total, lines } = order;
  const amounts = [total, ...lines.map((line) => line.unit_price)].map(exact);
  let step = exact("0.01");
  while (amounts.some((amount) => amount % step)) step /= 10n;
  const whole = sum(lines.map((line) => exact(line.total)));
  return (value) => ((value * exact(total)) / whole / step) * step;
}

/** What the customer has paid for these units. */
export const unitsValue = (order: Order, units: LineUnits[]) =>
  refundedWith(order, units, "total") - refundedWith(order, [], "total");

export const unitsTax = (order: Order, units: LineUnits[]) =>
  refundedWith(order, units, "tax") - refundedWith(order, [], "tax");

/**
 * Each refund, with its units' `value` and their part of the lines' totals. The two differ only by an unshared discount.
 * `lineValues` has the value for each of the refund's lines.
 */
export function valuedRefunds(order: Order) {
  const [refunded, discounted] = [order.lines.map(() => 0), discounting(order)];
  let linesTotal = 0n;
  return order.refunds.map((refund) => {
    const totalBefore = linesTotal;
    const lineValues = refund.lines.map(({ line, quantity }) => {
      const valueBefore = discounted(linesTotal);
      linesTotal -= upTo(order, order.lines[line]!, "total", refunded[line]!);
      refunded[line]! += quantity;
      linesTotal += upTo(order, order.lines[line]!, "total", refunded[line]!);
      return discounted(linesTotal) - valueBefore;
    });
    return {
      refund,
      amount: exact(refund.amount),
      value: sum(lineValues),
      lineValues,
      linesTotal: linesTotal - totalBefore,
    };
  });
}

/** The money of standing refunds above their units' value. A refund without lines counts in full. */
const refundedBeyondUnits = (order: Order) =>
  sum(valuedRefunds(order).map(({ amount, value }) => max(amount - value, 0n)));

/** The amount of a refund of these units, unless the user has `named` one, and the tax in that amount. */
export function priceRefund(order: Order, units: LineUnits[], named?: bigint) {
  const left = amountLeft(order);
  const amount = named ?? min(unitsValue(order, units), left);
  const tax =
    named === undefined
      ? unitsTax(order, units)
      : share(order, named, ...(taxRatio(order, units) ?? [taxLeft(order), left]));
  // No more tax may be left than money.
  return { amount, tax: min(max(tax, taxLeft(order) - (left - amount)), amount, taxLeft(order)) };
}

/** The exact ratio of tax to value in these units, unless they are worth nothing. */
export function taxRatio(order: Order, units: LineUnits[]): [tax: bigint, value: bigint] | undefined {
  let [tax, value, denominator] = [0n, 0n, 1n];
  for (const { line: index, quantity } of units) {
    const line = order.lines[index]!;
    const [part, whole] = [BigInt(quantity) * denominator, BigInt(line.quantity)];
    tax = tax * whole + exact(line.tax) * part;
    value = value * whole + exact(line.total) * part;
    denominator *= whole;
  }
  return value ? [tax, value] : undefined;
}

/** Whether the lines' tax rates differ by more than a coin's rounding of each tax explains. */
export function hasSeveralTaxRates({ lines, currency }: Order) {
  const rates = lines
    .map((line) => ({ tax: exact(line.tax), total: exact(line.total) }))
    .filter(({ total }) => total > 0n);
  // Rounding distorts the rate of the largest line least.
  const [largest] = rates.toSorted((a, b) => Number(b.total - a.total));
  return (
    !!largest &&
    rates.some(({ tax, total }) => {
      const difference = tax * largest.total - largest.tax * total;
      return max(difference, -difference) > coin(currency) * (largest.total + total);
    })
  );
}

export const isRefundedInFull = (order: Order) => order.refunded !== "0" && !amountLeft(order);

/** The money that was refunded without units, or beyond the value of the refunded units. */
export function refundedByAmount(order: Order) {
  const withoutUnits = sum(order.refunds.filter(({ lines }) => !lines.length).map(({ amount }) => exact(amount)));
  return max(withoutUnits, exact(order.refunded) - refundedWith(order, [], "total"));
}

/** Whether the order has unrefunded units besides these. */
const leavesUnits = (order: Order, units: LineUnits[]) =>
  sum(units.map(({ quantity }) => BigInt(quantity))) <
  sum(order.lines.map((line) => BigInt(line.quantity - line.refunded)));

/** Whether a refund of these units has no default amount. This is kassa's rule for `amount_needed`, in pod/api/src/v1/checks/refunds.rs. */
export function needsAmount(order: Order, units: LineUnits[]) {
  const isInDoubt = hasUnsharedDiscount(order) || refundedBeyondUnits(order) > 0n;
  const whole = sum(order.lines.map((line) => exact(line.total)));
  // kassa does not round an unshared discount, so 3.33 is short of a third of 10.
  const exactValue = (linesTotal: bigint) => (whole ? (linesTotal * exact(order.total)) / whole : 0n);
  const hasShortRefund = valuedRefunds(order).some(
    ({ refund, amount, linesTotal }) => refund.lines.length > 0 && (refund.voided || amount < exactValue(linesTotal)),
  );
  return isInDoubt && (leavesUnits(order, units) || hasShortRefund);
}
