// The rates of tax at which staff should repay a refund that has not reached the card.

import type { Order, TaxByRate } from "kassa-client/exact";
import { coinOf } from "../currencies.js";
import { type Books, sum } from "./books.js";

/** A part of a new refund. Without `tax`, kassa computes the tax. */
type Part = Omit<TaxByRate, "tax"> & { tax?: string };

/** Pods of 0.11.0 show no `taxes`, so this asks the lines. */
export const hasRates = ({ lines }: Order): boolean => lines.some(({ tax_rate }) => typeof tax_rate === "string");

/**
 * The `taxes` of a refund of `amount` that repeats a voided one. Each former rate takes what still fits, and the rest goes to
 * all rates, as kassa splits an `amount`. The parts add up to less only if the order has less left.
 */
export function taxesToRepeat(books: Books, former: TaxByRate[], amount: number): Part[] {
  const coin = coinOf(books.order.currency);
  const coins = (money = "0") => books.toStripe(money) / coin;
  const rates = books.order.taxes.map((taken) => {
    const refunded = books.order.refunds.flatMap(({ taxes }) => taxes).filter(({ rate }) => rate === taken.rate);
    const leftOf = (field: "amount" | "tax") => coins(taken[field]) - sum(refunded.map((it) => coins(it[field])));
    const before = former.find(({ rate }) => rate === taken.rate);
    return { rate: taken.rate, left: leftOf("amount"), taxLeft: leftOf("tax"), before };
  });
  const fitting = rates.map(({ left, before }) => Math.min(left, coins(before?.amount)));
  const repeated = split(amount / coin, fitting);
  const rooms = rates.map(({ left }, at) => left - repeated[at]!);
  const rest = split(amount / coin - sum(repeated), rooms);
  return rates.flatMap(({ rate, left, taxLeft, before }, at) => {
    const [part, tax] = [repeated[at]! + rest[at]!, coins(before?.tax)];
    if (part === 0) return [];
    const keepsTax = part === coins(before?.amount) && tax <= taxLeft && taxLeft - tax <= left - part;
    return { rate, amount: books.toKassa(part * coin), ...(keepsTax && { tax: before!.tax }) };
  });
}

/** Splits by running sums, in proportion to `limits`. No part exceeds its limit. */
function split(amount: number, limits: number[]): number[] {
  const all = sum(limits);
  if (amount >= all) return limits;
  const upTo = (count: number) => Number((BigInt(amount) * BigInt(sum(limits.slice(0, count)))) / BigInt(all));
  return limits.map((_, at) => upTo(at + 1) - upTo(at));
}
