// Works out a refund's units, amount and tax from what the user has entered. Nothing here touches the page.

import type { Order } from "kassa-client";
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
}

export type CheckedTerms = Required<Terms>;

export function refundTerms(order: Order, entered: Entered): Terms {
  const { units, isCancellation = false, taxedLines } = entered;
  const { amount, tax } = priceRefund(order, units, entered.amount);
  const toPack = unshippedUnits(order);
  // One refund cannot both take units back and cancel others.
  const mayCancel = !isCancellation && toPack.length > 0 && amount === amountLeft(order) && !hasStock(order, units);
  const added = mayCancel && entered.cancelsToo ? toPack : [];
  const asksForLines = !hasValue(order, units) && isTaxAmbiguous(order, amount);
  const lines = [...added, ...units];
  return {
    lines,
    unshipped: isCancellation || added.length > 0,
    amount,
    value: units.length ? unitsValue(order, lines) : null,
    asksForAmount: entered.amount === undefined && lines.length > 0 && needsAmount(order, lines),
    tax: entered.tax ?? (asksForLines ? taxAtRateOf(order, taxedLines, amount) : tax),
    mayCancel,
    asksForLines,
  };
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
