// Warnings about values that kassa accepts, but that are probably mistakes. Each function gives a text, or `false` if all is well.

import type { Item, Order } from "kassa-client";
import { count } from "../dom";
import type { QuantityField } from "../quantity-field";
import { coin, type Currency, decimal, exact, inCurrency, money } from "../shared/amounts";
import { locationName, locationsOf, pricesOf, totalUnits } from "../shared/wording";
import { isolate } from "../text";

/** The shortest retail barcode, UPC-E, has six digits besides its leading zero and its check digit. */
const UNITS_BARCODE = /^\d{6,}$/;
/** Amounts of six or seven digits are common in some currencies. EAN-8 has eight. */
const AMOUNT_BARCODE = /^\s*\d{8,}\s*$/;
/** A misplaced decimal point changes a price by at least this factor. */
const PRICE_FACTOR = 10n;

/** A scanner does not group thousands. */
export function scannedUnits({ sku }: Item, { control, value }: QuantityField) {
  const typed = control.value.trim();
  return (UNITS_BARCODE.test(typed) || typed === sku) && `${typed} looks like a scanned barcode. Do you really mean ${count(value)} units?`;
}

export const scannedSku = (order: Order, trackingNumber?: string) =>
  !!trackingNumber && order.lines.some((line) => line.sku === trackingNumber) && `${isolate(trackingNumber)} is the SKU of an item. Check the tracking number.`;

export const scannedAmount = (typed: string) => AMOUNT_BARCODE.test(typed) && `${typed.trim()} looks like a scanned barcode. Check the amount.`;

export const unpayablePrice = (price: bigint, currency: Currency) =>
  price % coin(currency) > 0n &&
  `Customers cannot buy a single unit for ${money(price, currency)}: what a line costs must be a multiple of ${decimal(coin(currency))}.`;

export function priceJump(price: bigint, before = "0") {
  if (!price) return "Customers get the item for free.";
  const old = exact(before);
  const isJump = old > 0n && (price >= old * PRICE_FACTOR || old >= price * PRICE_FACTOR);
  return isJump && `The price changes by a factor of ${PRICE_FACTOR} or more. Check the decimal point.`;
}

/** `sold` has the currencies of the shop's recent sales, if they could be read. Silence would pass for a check of the currency. */
export function doubtfulCurrency(currency: Currency, sold: Currency[] | undefined) {
  if (!sold?.length) {
    const cause = sold ? "the shop has no recent sales" : "the shop's recent sales could not be read";
    return `The office could not check the currency, because ${cause}. Only orders ${inCurrency(currency)} can use this amount.`;
  }
  return (
    !sold.includes(currency) &&
    `This shop has recently sold only ${sold.map(inCurrency).join(" and ")}. Such orders cannot use an amount ${inCurrency(currency)}.`
  );
}

export const emptyLocation = (item: Item, { id, on_hand }: { id: string; on_hand: number }) =>
  !on_hand && locationsOf(item).length > 1 &&
  `${locationName(id)} has no units of this item now. Check the location: orders for other locations cannot take units from there.`;

export const missingPrice = (item: Item) => !pricesOf(item).size && "The item has no price, so only orders that bring their own price can buy it.";

export const mistypedRecall = (item: Item) =>
  !pricesOf(item).size && !totalUnits(item, "on_hand") &&
  "This item has no price and no units. It may stem from the recall of a mistyped SKU, which left the real item on sale. Check the SKU.";
