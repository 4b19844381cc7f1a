// Works out a refund's units, amount and tax from what the user has entered. Nothing here touches the page.

import type { Order, Refund } from "kassa-client";
import { exact, min, money } from "../shared/amounts";
import {
  amountLeft,
  hasSeveralTaxRates,
  type LineUnits,
  needsAmount,
  priceRefund,
  taxLeft,
  unitsValue,
  unshippedUnits,
} from "../shared/pricing";
import {
  hasRates,
  partOf,
  type RatePart,
  ratesLeft,
  refundByRate,
  repeatByRate,
  taxOf,
  taxRange,
  toParts,
} from "../shared/rates";
import { WrongEntry } from "./wrong-entry";

/** A refund as the user has entered it. */
export interface Entered {
  /** The units that came back, or that a cancellation stops. */
  units: LineUnits[];
  isCancellation?: boolean;
  /** Whether a refund of all the money also cancels the units to pack. */
  cancelsToo?: boolean;
  amount?: bigint;
  tax?: bigint;
  /** The indexes of the lines that an amount without units is for. They decide only its tax. */
  taxedLines: number[];
  /** In an order with rates: the one rate that an amount without units is for. */
  rate?: string;
}

export interface Terms {
  lines: LineUnits[];
  unshipped: boolean;
  amount: bigint;
  /** What the customer has paid for the `lines`. `null` if the user has chosen no units. */
  value: bigint | null;
  /** Whether the user has yet to enter the amount, because kassa has no default for these units. */
  asksForAmount: boolean;
  /** Missing while the user has to name the lines or the tax. */
  tax?: bigint;
  /** Whether `cancelsToo` applies. */
  mayCancel: boolean;
  /** Whether `taxedLines` applies: the tax depends on the lines that the amount is for, and no units tell which. */
  asksForLines: boolean;
  /** Whether `rate` applies: the order has money at several rates, and no units tell which the amount is for. */
  offersRates: boolean;
  /** The parts of `amount` and `tax` at each rate. Empty for an order without rates. */
  taxes: RatePart[];
}

export type CheckedTerms = Required<Terms>;

export type RefundMoney = Pick<CheckedTerms, "amount" | "tax" | "taxes">;

/** A refund's money before any void. */
export function moneyOf(refund: Refund): RefundMoney {
  const { amount, tax, taxes } = refund.voided ?? refund;
  return { amount: exact(amount), tax: exact(tax), taxes: toParts(taxes) };
}

/** The money of a refund of `amount` that repeats a voided one. */
export function repeatedMoney(order: Order, refund: Refund, amount: bigint): RefundMoney {
  const former = moneyOf(refund);
  const taxes = repeatByRate(order, former.taxes, amount);
  return { amount, tax: hasRates(order) ? taxOf(taxes) : min(former.tax, taxLeft(order)), taxes };
}

export function refundTerms(order: Order, entered: Entered): Terms {
  const { units, isCancellation = false, taxedLines } = entered;
  const { amount, tax } = priceRefund(order, units, entered.amount);
  const toPack = unshippedUnits(order);
  // One refund cannot both take units back and cancel others.
  const mayCancel = !isCancellation && toPack.length > 0 && amount === amountLeft(order) && !hasStock(order, units);
  const added = mayCancel && entered.cancelsToo ? toPack : [];
  const asksForLines = !hasRates(order) && !hasValue(order, units) && isTaxAmbiguous(order, amount);
  const offersRates = ratesLeft(order).length > 1 && !hasValue(order, units);
  const taxes = partsByRate(order, { ...entered, rate: offersRates ? entered.rate : undefined });
  const taxWithoutRates = entered.tax ?? (asksForLines ? taxAtRateOf(order, taxedLines, amount) : tax);
  const lines = [...added, ...units];
  return {
    lines,
    unshipped: isCancellation || added.length > 0,
    amount,
    value: units.length ? unitsValue(order, lines) : null,
    asksForAmount: entered.amount === undefined && lines.length > 0 && needsAmount(order, lines),
    tax: hasRates(order) ? taxOf(taxes) : taxWithoutRates,
    mayCancel,
    asksForLines,
    offersRates,
    taxes,
  };
}

/** The form takes a typed tax only while the money has one rate. */
function partsByRate(order: Order, { units, amount, tax, rate }: Entered): RatePart[] {
  const chosen = ratesLeft(order).find((left) => left.rate === rate);
  const parts = chosen && amount ? [partOf(order, chosen, amount)] : refundByRate(order, units, amount);
  return tax !== undefined && parts.length === 1 ? [{ ...parts[0]!, tax }] : parts;
}

function checkPart(order: Order, { rate, amount, tax }: RatePart): void {
  const show = (amount: bigint) => money(amount, order.currency);
  const left = ratesLeft(order).find((left) => left.rate === rate)!;
  if (amount > left.amount) throw new WrongEntry("amount", `Only ${show(left.amount)} is left to refund at ${rate} %.`);
  const [least, most] = taxRange(left, amount);
  if (tax < least || tax > most) {
    throw new WrongEntry("tax", `At ${rate} %, this refund must include from ${show(least)} to ${show(most)} of tax.`);
  }
}

/** Throws an error for the user unless kassa can record these terms. */
export function checkTerms(order: Order, terms: Terms): CheckedTerms {
  const { lines, unshipped, amount, tax } = terms;
  const show = (amount: bigint) => money(amount, order.currency);
  const taxMax = min(amount, taxLeft(order));
  if (unshipped && !lines.length) throw new Error("Choose at least one unit to cancel.");
  if (!amount && !lines.length) throw new Error("Choose the units that came back, or enter an amount.");
  if (terms.asksForAmount)
    throw new WrongEntry("amount", "Enter the amount to refund for these units, which may be 0.");
  if (amount > amountLeft(order)) throw new WrongEntry("amount", `Only ${show(amountLeft(order))} is left to refund.`);
  if (tax === undefined) {
    throw new WrongEntry(
      "tax",
      "This order has several tax rates. Choose the lines that the amount is for, or enter its tax.",
    );
  }
  for (const part of terms.taxes) checkPart(order, part);
  if (tax > taxMax) throw new WrongEntry("tax", `This refund can include at most ${show(taxMax)} of tax.`);
  return { ...terms, tax };
}

export const hasStock = (order: Order, units: LineUnits[]): boolean =>
  units.some(({ line }) => order.lines[line]!.stock);

const hasValue = (order: Order, units: LineUnits[]): boolean =>
  units.some(({ line }) => exact(order.lines[line]!.total) > 0n);

/** The last money takes the last tax, whatever the rates. */
const isTaxAmbiguous = (order: Order, amount: bigint): boolean =>
  amount > 0n && amount < amountLeft(order) && taxLeft(order) > 0n && hasSeveralTaxRates(order);

function taxAtRateOf(order: Order, lines: number[], amount: bigint): bigint | undefined {
  if (!lines.length) return undefined;
  // Without units, the rate is that of the order's rest, which allows for earlier refunds.
  const isWholeOrder = lines.length === order.lines.filter(({ total }) => exact(total) > 0n).length;
  const units = isWholeOrder ? [] : lines.map((line) => ({ line, quantity: order.lines[line]!.quantity }));
  return priceRefund(order, units, amount).tax;
}
