// The refunds of an order with rates of tax. This file follows core/contract/src/pricing/refunds_by_rate.rs, and
// tests/rates.test.js compares the two.

import type { Order, TaxByRate } from "kassa-client";
import { exact, max, min, sum } from "./amounts.ts";
import { type LineUnits, share, taxRatio, unitsTax, unitsValue } from "./pricing.ts";

/** The money at one rate, and the tax that it includes. */
export interface RatePart {
  rate: string;
  amount: bigint;
  tax: bigint;
}

/** Pods of 0.11.0 show no `taxes`, so this asks the lines. */
export const hasRates = ({ lines }: Order): boolean => lines.some(({ tax_rate }) => typeof tax_rate === "string");

/** The rate of a line that is no supply, such as a gift card. */
export const OUTSIDE_TAX = "none";

/** Such as "at 19 %". */
export const atRate = (rate: string): string => (rate === OUTSIDE_TAX ? "outside tax" : `at ${rate} %`);

export const toParts = (taxes: TaxByRate[] = []): RatePart[] =>
  taxes.map(({ rate, amount, tax }) => ({ rate, amount: exact(amount), tax: exact(tax) }));

export const taxOf = (parts: RatePart[]): bigint => sum(parts.map(({ tax }) => tax));

/** What is not refunded of each rate, from the highest down. */
export function unrefundedRates(order: Order): RatePart[] {
  const refunded = order.refunds.flatMap(({ taxes }) => toParts(taxes));
  return toParts(order.taxes).map(({ rate, amount, tax }) => {
    const parts = refunded.filter((part) => part.rate === rate);
    return { rate, amount: amount - sum(parts.map((part) => part.amount)), tax: tax - taxOf(parts) };
  });
}

/** The same, without the rates that have no money left. */
export const ratesLeft = (order: Order): RatePart[] => unrefundedRates(order).filter(({ amount }) => amount > 0n);

/** A rate must keep no more tax than money. */
function withFittedTax(left: RatePart, amount: bigint, tax: bigint): RatePart {
  const least = left.tax - (left.amount - amount);
  return { rate: left.rate, amount, tax: min(max(tax, least), amount, left.tax) };
}

const unitsAt = (order: Order, units: LineUnits[], { rate }: RatePart): LineUnits[] =>
  units.filter(({ line }) => order.lines[line]!.tax_rate === rate);

/** The part that takes `amount` from one rate, in a refund of these `units`. */
export function partOf(order: Order, left: RatePart, amount: bigint, units: LineUnits[]): RatePart {
  const own = unitsAt(order, units, left);
  const value = unitsValue(order, own);
  if (amount === value) return withFittedTax(left, amount, unitsTax(order, own));
  // The units' tax is rounded, and a larger amount would multiply that error.
  const [tax, whole] = (amount < value && taxRatio(order, own)) || [left.tax, left.amount];
  return withFittedTax(left, amount, share(order, amount, tax, whole));
}

/** The parts that kassa gives a refund of these units, or of an `amount` without units. */
export function refundByRate(order: Order, units: LineUnits[], amount = unitsValue(order, units)): RatePart[] {
  const rates = ratesLeft(order);
  const rooms = rates.map((left) => left.amount);
  // The rates of the units get money first, by value. Then all percentages do, and last of all the lines outside tax.
  const rounds: ((left: RatePart, room: bigint) => bigint)[] = [
    (left) => unitsValue(order, unitsAt(order, units, left)),
    (left, room) => (left.rate === OUTSIDE_TAX ? 0n : room),
    (_, room) => room,
  ];
  let rest = amount;
  for (const weightOf of rounds) {
    const weights = () => rates.map((left, at) => (rooms[at] ? weightOf(left, rooms[at]) : 0n));
    while (rest && sum(weights())) {
      split(order, rest, weights()).forEach((part, at) => {
        const given = min(part, rooms[at]!);
        rooms[at]! -= given;
        rest -= given;
      });
    }
  }
  const parts = rates.map((left, at) => partOf(order, left, left.amount - rooms[at]!, units));
  return parts.filter((part) => part.amount > 0n);
}

/** Splits by running sums, which are rounded down to a coin. */
function split(order: Order, amount: bigint, weights: bigint[]): bigint[] {
  const upTo = (count: number) => share(order, amount, sum(weights.slice(0, count)), sum(weights));
  return weights.map((_, at) => upTo(at + 1) - upTo(at));
}
