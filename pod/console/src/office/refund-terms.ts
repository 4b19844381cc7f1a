// Works out a refund's units, amount and tax from what the user has entered. Nothing here touches the page.

import type { Order } from "kassa-client";
import { exact, min, money, sum } from "../shared/amounts";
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
import { atRate, hasRates, partOf, type RatePart, ratesLeft, refundByRate, taxOf } from "../shared/rates";
import { WrongEntry } from "./wrong-entry";

export interface EnteredMoney {
  amount?: bigint;
  tax?: bigint;
  /** The indexes of the lines that an amount without units is for. They decide only its tax. */
  taxedLines?: number[];
  /** In an order with rates: the amount that was typed for each rate, if any. */
  byRate?: Map<string, bigint | undefined>;
}

/** A refund as the user has entered it. */
export interface Entered extends EnteredMoney {
  /** The units that came back, or that a cancellation stops. */
  units: LineUnits[];
  isCancellation?: boolean;
  /** Whether a refund of all the money also cancels the units to pack. */
  cancelsToo?: boolean;
}

export interface Terms {
  lines: LineUnits[];
  unshipped: boolean;
  amount: bigint;
  /** What the customer has paid for the `lines`. `null` if the user has chosen no units. */
  value: bigint | null;
  /** The controls in which the user has yet to enter an amount, because kassa has no default for these units. */
  missingAmounts: string[];
  /** Missing while the user has to name the lines or the tax. */
  tax?: bigint;
  /** Whether `cancelsToo` applies. */
  mayCancel: boolean;
  /** Whether `taxedLines` applies: the tax depends on the lines that the amount is for, and no units tell which. */
  asksForLines: boolean;
  /** The parts of `amount` and `tax` at each rate. Empty for an order without rates. */
  taxes: RatePart[];
}

export type CheckedTerms = Required<Terms>;

/** The name of the control for the amount, or for its part at one rate. */
export const amountControl = (rate?: string): string => (rate ? `amount at ${rate}` : "amount");

export function refundTerms(order: Order, entered: Entered): Terms {
  const { units, isCancellation = false } = entered;
  const priced = hasRates(order) ? priceByRate(order, entered) : priceWithTax(order, entered);
  const toPack = unshippedUnits(order);
  // One refund cannot both take units back and cancel others.
  const mayCancel =
    !isCancellation && toPack.length > 0 && priced.amount === amountLeft(order) && !hasStock(order, units);
  const added = mayCancel && entered.cancelsToo ? toPack : [];
  const lines = [...added, ...units];
  return {
    ...priced,
    lines,
    unshipped: isCancellation || added.length > 0,
    value: units.length ? unitsValue(order, lines) : null,
    missingAmounts: lines.length > 0 && needsAmount(order, lines) ? emptyControls(order, entered) : [],
    mayCancel,
  };
}

type Priced = Pick<Terms, "amount" | "tax" | "taxes" | "asksForLines">;

function priceWithTax(order: Order, { units, taxedLines = [], ...entered }: Entered): Priced {
  const { amount, tax } = priceRefund(order, units, entered.amount);
  const asksForLines = !hasValue(order, units) && isTaxAmbiguous(order, amount);
  const suggestedTax = asksForLines ? taxAtRateOf(order, taxedLines, amount) : tax;
  return { amount, tax: entered.tax ?? suggestedTax, taxes: [], asksForLines };
}

/** A rate whose field is empty gets what the form suggests there: its part of `amount`, or else of the units' value. */
function priceByRate(order: Order, { units, amount, byRate }: Entered): Priced {
  // Money that the units' own rates cannot take goes to other rates only if kassa is certain that it is owed.
  const isCertain = !needsAmount(order, units);
  const ofUnits = refundByRate(order, units).filter(({ rate }) => isCertain || hasUnitsAt(order, units, rate));
  const suggested = amount ? refundByRate(order, [], amount) : ofUnits;
  const parts = ratesLeft(order).map((left) => {
    const part = suggested.find(({ rate }) => rate === left.rate) ?? partOf(order, left, 0n, []);
    const typed = byRate?.get(left.rate) ?? part.amount;
    return typed === part.amount ? part : partOf(order, left, typed, units);
  });
  const taxes = parts.filter((part) => part.amount > 0n);
  return { amount: sum(taxes.map((part) => part.amount)), tax: taxOf(taxes), taxes, asksForLines: false };
}

/** The controls that take the money for the chosen units, and that the user has left empty. */
function emptyControls(order: Order, { units, amount, byRate }: Entered): string[] {
  if (!hasRates(order)) return amount === undefined ? [amountControl()] : [];
  return ratesLeft(order)
    .filter(({ rate }) => hasUnitsAt(order, units, rate) && byRate?.get(rate) === undefined)
    .map(({ rate }) => amountControl(rate));
}

/** Throws an error for the user unless kassa can record these terms. */
export function checkTerms(order: Order, terms: Terms): CheckedTerms {
  const { lines, unshipped, amount, tax } = terms;
  const show = (amount: bigint) => money(amount, order.currency);
  const [[missing], taxMax] = [terms.missingAmounts, min(amount, taxLeft(order))];
  if (unshipped && !lines.length) throw new Error("Choose at least one unit to cancel.");
  if (!amount && !lines.length) throw new Error("Choose the units that came back, or enter an amount.");
  if (missing) throw new WrongEntry(missing, "Enter the amount to refund for these units, which may be 0.");
  for (const left of ratesLeft(order)) {
    if (terms.taxes.some((part) => part.rate === left.rate && part.amount > left.amount))
      throw new WrongEntry(amountControl(left.rate), `Only ${show(left.amount)} is left ${atRate(left.rate)}.`);
  }
  if (amount > amountLeft(order))
    throw new WrongEntry(amountControl(), `Only ${show(amountLeft(order))} is left to refund.`);
  if (tax === undefined) {
    throw new WrongEntry(
      "tax",
      "This order has several tax rates. Choose the lines that the amount is for, or enter its tax.",
    );
  }
  if (tax > taxMax) throw new WrongEntry("tax", `This refund can include at most ${show(taxMax)} of tax.`);
  return { ...terms, tax };
}

export const hasStock = (order: Order, units: LineUnits[]): boolean =>
  units.some(({ line }) => order.lines[line]!.stock);

const hasUnitsAt = (order: Order, units: LineUnits[], rate: string): boolean =>
  units.some(({ line }) => order.lines[line]!.tax_rate === rate);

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
