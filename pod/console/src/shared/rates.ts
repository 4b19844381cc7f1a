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

/** Such as "at 19 %". */
export const atRate = (rate: string): string => `at ${rate} %`;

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

/** The part of a refund that takes `amount` from one rate, without units. */
export const partOf = (order: Order, left: RatePart, amount: bigint): RatePart =>
  withFittedTax(left, amount, share(order, left.tax, amount, left.amount));

/** The parts that kassa gives a refund of these units. */
export function refundByRate(order: Order, units: LineUnits[]): RatePart[] {
  const rates = ratesLeft(order);
  const unitsAt = rates.map(({ rate }) => units.filter(({ line }) => order.lines[line]!.tax_rate === rate));
  const values = unitsAt.map((units) => unitsValue(order, units));
  const rooms = rates.map(({ amount }) => amount);
  const amounts = spread(order, unitsValue(order, units), values, rooms);
  const parts = rates.map((left, at) => {
    const [amount, units] = [amounts[at]!, unitsAt[at]!];
    if (amount === values[at]) return withFittedTax(left, amount, unitsTax(order, units));
    const ratio = taxRatio(order, units);
    return ratio ? withFittedTax(left, amount, share(order, amount, ...ratio)) : partOf(order, left, amount);
  });
  return parts.filter(({ amount }) => amount > 0n);
}

/** The parts that kassa gives a refund of `amount` without units. */
export function splitByRate(order: Order, amount: bigint): RatePart[] {
  const rates = ratesLeft(order);
  const rooms = rates.map((left) => left.amount);
  const parts = split(order, amount, rooms).map((part, at) => partOf(order, rates[at]!, part));
  return parts.filter((part) => part.amount > 0n);
}

/** Fills the rates that have a value, in proportion to it, and then all rates, in proportion to the room that they have left. */
function spread(order: Order, amount: bigint, values: bigint[], rooms: bigint[]): bigint[] {
  const weights = values.map((value, at) => (rooms[at] ? value : 0n));
  if (!amount || !sum(weights)) return split(order, min(amount, sum(rooms)), rooms);
  const first = split(order, amount, weights).map((part, at) => min(part, rooms[at]!));
  const roomsLeft = rooms.map((room, at) => room - first[at]!);
  return spread(order, amount - sum(first), values, roomsLeft).map((part, at) => part + first[at]!);
}

/** Splits by running sums, which are rounded down to a coin. */
function split(order: Order, amount: bigint, weights: bigint[]): bigint[] {
  const upTo = (count: number) => share(order, amount, sum(weights.slice(0, count)), sum(weights));
  return weights.map((_, at) => upTo(at + 1) - upTo(at));
}
