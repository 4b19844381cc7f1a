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

export const toParts = (taxes: TaxByRate[] = []): RatePart[] =>
  taxes.map(({ rate, amount, tax }) => ({ rate, amount: exact(amount), tax: exact(tax) }));

export const taxOf = (parts: RatePart[]): bigint => sum(parts.map(({ tax }) => tax));

/** What is not refunded of each rate, from the highest down. A rate without money is left out. */
export function ratesLeft(order: Order): RatePart[] {
  const refunded = order.refunds.flatMap(({ taxes }) => toParts(taxes));
  return toParts(order.taxes)
    .map(({ rate, amount, tax }) => {
      const parts = refunded.filter((part) => part.rate === rate);
      return { rate, amount: amount - sum(parts.map((part) => part.amount)), tax: tax - taxOf(parts) };
    })
    .filter(({ amount }) => amount > 0n);
}

/** The least and the most tax in a refund of `amount`. A rate must keep no more tax than money. */
export const taxRange = (left: RatePart, amount: bigint): [least: bigint, most: bigint] => [
  max(left.tax - (left.amount - amount), 0n),
  min(amount, left.tax),
];

function withFittedTax(left: RatePart, amount: bigint, tax: bigint): RatePart {
  const [least, most] = taxRange(left, amount);
  return { rate: left.rate, amount, tax: min(max(tax, least), most) };
}

/** The part of a refund that takes `amount` from one rate, without units. */
export const partOf = (order: Order, left: RatePart, amount: bigint): RatePart =>
  withFittedTax(left, amount, share(order, left.tax, amount, left.amount));

/** The parts that kassa gives a refund of these units, unless the user has `named` an amount for them. */
export function refundByRate(order: Order, units: LineUnits[], named?: bigint): RatePart[] {
  const rates = ratesLeft(order);
  const unitsAt = rates.map(({ rate }) => units.filter(({ line }) => order.lines[line]!.tax_rate === rate));
  const values = unitsAt.map((units) => unitsValue(order, units));
  const rooms = rates.map(({ amount }) => amount);
  const value = unitsValue(order, units);
  // Units that are worth less than a coin still have rates, which then share alike.
  const weights = value ? values : unitsAt.map((units) => (taxRatio(order, units) ? 1n : 0n));
  const amounts = spread(order, named ?? value, weights, rooms);
  const parts = rates.map((left, at) => {
    const [amount, units] = [amounts[at]!, unitsAt[at]!];
    if (named === undefined && amount === values[at]) return withFittedTax(left, amount, unitsTax(order, units));
    const ratio = taxRatio(order, units);
    return ratio ? withFittedTax(left, amount, share(order, amount, ...ratio)) : partOf(order, left, amount);
  });
  return parts.filter(({ amount }) => amount > 0n);
}

/**
 * The parts of a refund of `amount` that repeats a voided one. Each former rate takes what still fits, and the rest goes to all
 * rates, as an amount without units does.
 */
export function repeatByRate(order: Order, former: RatePart[], amount: bigint): RatePart[] {
  const rates = ratesLeft(order);
  const before = rates.map((left) => former.find(({ rate }) => rate === left.rate));
  const fitting = rates.map((left, at) => min(left.amount, before[at]?.amount ?? 0n));
  const repeated = split(order, min(amount, sum(fitting)), fitting);
  const rooms = rates.map((left, at) => left.amount - repeated[at]!);
  const rest = split(order, min(amount - sum(repeated), sum(rooms)), rooms);
  const parts = rates.map((left, at) => {
    const [part, same] = [repeated[at]! + rest[at]!, before[at]];
    return part === same?.amount ? withFittedTax(left, part, same.tax) : partOf(order, left, part);
  });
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
