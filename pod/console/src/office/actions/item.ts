// Receiving, counting and transferring an item's units, and changing the item's name and the terms on which it is sold.

import type { Item } from "kassa-client";
import { path } from "kassa-client/transport";
import { count } from "../../dom";
import { QuantityField } from "../../quantity-field";
import { decimal, inCurrency, money, parsePrice } from "../../shared/amounts";
import { locationName, locationsByUse, locationsOf, MAIN_STOCK, plural, pricesOf } from "../../shared/wording";
import { isolate } from "../../text";
import { amountInput, currencyChoice, excessOf, field, noteInput, readEntry, select } from "../fields";
import { itemName } from "../names";
import { hasRight } from "../rights";
import { doubtfulCurrency, emptyLocation, missingPrice, mistypedRecall, priceJump, scannedAmount, scannedUnits, unpayablePrice } from "../warnings";
import { muted } from "../widgets";
import { WrongEntry } from "../wrong-entry";
import { shopCurrencies, soleCurrency } from "./currencies";
import type { Draft, Plan } from "./dialog";

/** kassa's limit for an item's prices in named currencies. */
const PRICES_MAX = 16;
/** A line with `"stock": false` needs no item, so `for_sale` does not stop it. */
const UNTRACKED_STILL_SELLS = "An order that does not track this item's stock can still buy it.";

export function receive(item: Item, location: string): Draft {
  const [place, units, note] = [locationChoice(item, "Location", location), focusedQuantity(1), noteInput()];
  return {
    title: `Receive ${itemName(item)}`,
    fields: [...place.fields, field("Units received", units.control), field("Note (optional)", note)],
    plan(id) {
      const [to, delta] = [place.read(), units.value];
      return {
        ...adjustment(item, id),
        body: { delta, location: to.id || undefined, reason: note.value.trim() || "Received" },
        question: `Receive ${plural(delta, "unit")} of ${itemName(item)}${where(item, to)}?`,
        warnings: [scannedUnits(item, units), emptyLocation(item, to)],
        effects: [change(to, delta)],
        balance: String(to.on_hand + delta),
        done: `Received ${plural(delta, "unit")}${where(item, to)}.`,
      };
    },
  };
}

export function recount(item: Item, location: string): Draft {
  const [place, units, note] = [locationChoice(item, "Location", location), focusedQuantity(0), noteInput()];
  const hint = muted("Count all units, also those that are held or waiting to be shipped.");
  return {
    title: `Count ${itemName(item)}`,
    fields: [hint, ...place.fields, field("Units counted", units.control), field("Note (optional)", note)],
    plan(id) {
      const [at, counted] = [place.read(), units.value];
      const promised = at.held + at.committed;
      if (counted < promised) return shortage(item, at, units, promised);
      return {
        ...adjustment(item, id),
        body: { count: counted, location: at.id || undefined, if_version: at.version, reason: note.value.trim() || "Counted" },
        ifOnHand: { path: path`items/${item.sku}`, location: at.id, units: at.on_hand },
        question: `Set ${itemName(item)}${where(item, at)} to ${plural(counted, "unit")}?`,
        warnings: [scannedUnits(item, units), counted > 0 && emptyLocation(item, at)],
        effects: [change(at, counted - at.on_hand)],
        done: `Recorded a count of ${plural(counted, "unit")}${where(item, at)}.`,
      };
    },
  };
}

/** kassa records no count below the units of open orders, and would go on selling the missing units. */
function shortage(item: Item, at: { id: string }, { control: { name }, value: counted }: QuantityField, promised: number): Plan {
  const cause = `A count of ${count(counted)}${where(item, at)} cannot be recorded, because open orders need ${plural(promised, "unit")}.`;
  const missing = `${plural(promised - counted, "unit")} in open orders`;
  const steps = `Cancel ${missing}, count again, and then put the item back on sale.`;
  if (!hasRight("shop")) throw new WrongEntry(name, `${cause} Ask a colleague to stop the sale and cancel ${missing}, and then count again.`);
  if (!item.for_sale) throw new WrongEntry(name, `${cause} ${steps}`);
  return {
    ...setForSale(item, false),
    warnings: [`${cause} While the item is on sale, customers can buy units that are not there.`],
    effects: ["New purchases are refused at once, at all locations.", UNTRACKED_STILL_SELLS, steps],
    done: `The item is off sale, and the count is not recorded. ${steps}`,
  };
}

export function transfer(item: Item, location: string): Draft {
  const [other] = locationsByUse(item).find(([id]) => id !== location)!;
  const [source, target, units] = [locationChoice(item, "From", location), locationChoice(item, "To", other), focusedQuantity(1)];
  return {
    title: `Transfer ${itemName(item)}`,
    fields: [...source.fields, ...target.fields, field("Units to move", units.control)],
    plan(id) {
      const [from, to, delta] = [source.read(), target.read(), units.value];
      if (from.id === to.id) throw new WrongEntry("To", "Choose two different locations.");
      if (delta > from.available) throw new WrongEntry(units.control.name, `${locationName(from.id)} has only ${plural(from.available, "unit")} available.`);
      const route = `from ${locationName(from.id)} to ${locationName(to.id)}`;
      // A transfer's entries name only their own location, so the reason tells the other.
      const reason = `Transferred from ${from.id || MAIN_STOCK} to ${to.id || MAIN_STOCK}`;
      return {
        ...adjustment(item, id),
        body: { delta, from: from.id, location: to.id, reason: excessOf(reason) ? "Transferred" : reason },
        question: `Transfer ${plural(delta, "unit")} of ${itemName(item)} ${route}?`,
        warnings: [!to.id && emptyLocation(item, to)],
        effects: [change(from, -delta), change(to, delta)],
        done: `Transferred ${plural(delta, "unit")} ${route}.`,
      };
    },
  };
}

export async function reprice(item: Item): Promise<Draft> {
  const prices = pricesOf(item);
  const sold = await shopCurrencies();
  const priced = [...prices.keys()];
  const pricedAndSold = priced.filter((currency) => sold?.includes(currency));
  // The first of these that exists. `??` would skip the unnamed currency, which is `null`.
  const [initial] = [...pricedAndSold, ...priced, soleCurrency(sold)];
  const currencies = [...priced, ...(sold ?? [])];
  const choice = currencyChoice(currencies, initial);
  const typed = amountInput(true);
  return {
    title: `Change the price of ${itemName(item)}`,
    fields: [...choice.fields, field("New price", typed)],
    plan() {
      const currency = choice.read();
      const amount = readEntry(typed, (text) => parsePrice(text, currency));
      const [price, before] = [decimal(amount), prices.get(currency)];
      if (currency && !before && Object.keys(item.prices).length >= PRICES_MAX) {
        throw new Error(`An item can have prices in ${PRICES_MAX} currencies. Use Remove price first.`);
      }
      const which = currencies.some(Boolean) || currency ? ` ${inCurrency(currency)}` : "";
      return {
        method: "PUT",
        path: path`items/${item.sku}`,
        ...(currency ? { body: { prices: { ...item.prices, [currency]: price } }, ifPrices: item.prices } : { body: { price }, ifPrice: before ?? null }),
        question: `Sell ${itemName(item)}${which} for ${money(price, currency)}?`,
        warnings: [unpayablePrice(amount, currency), scannedAmount(typed.value) || priceJump(amount, before), doubtfulCurrency(currency, sold)],
        effects: [
          before ? `The price so far is ${money(before, currency)}.` : "The item has no price in this currency so far.",
          "Existing orders, and prices in other currencies, stay as they are.",
        ],
        done: `Changed the price${which} to ${money(price, currency)}.`,
      };
    },
  };
}

/** kassa cannot remove the price in the unnamed currency. */
export function removePrice(item: Item): Draft {
  const choice = select(Object.entries(item.prices).map(([currency, price]) => [currency, `${currency}: ${money(price, currency)}`]));
  return {
    title: `Remove a price of ${itemName(item)}`,
    fields: [field("Currency", choice)],
    plan() {
      const currency = choice.value;
      const { [currency]: price, ...prices } = item.prices;
      if (!price) throw new Error(`The price in ${currency} is removed already.`);
      return {
        method: "PUT",
        path: path`items/${item.sku}`,
        body: { prices },
        ifPrices: item.prices,
        question: `Remove the price in ${currency} of ${itemName(item)}?`,
        warnings: [pricesOf(item).size === 1 && "This is the item's only price."],
        effects: [
          `The price so far is ${money(price, currency)}.`,
          `New orders in ${currency} can buy the item only if they bring their own price.`,
          "Existing orders, and prices in other currencies, stay as they are.",
        ],
        done: `Removed the price in ${currency}.`,
      };
    },
  };
}

export function rename(item: Item): Draft {
  const typed = Object.assign(noteInput(), { value: item.name ?? "" });
  return {
    title: `Change the name of ${isolate(item.sku)}`,
    fields: [field("Name", typed)],
    plan() {
      const name = typed.value.trim();
      return {
        method: "PUT",
        path: path`items/${item.sku}`,
        body: { name },
        ifName: item.name ?? "",
        question: name ? `Call ${isolate(item.sku)} “${isolate(name)}”?` : `Remove the name of ${isolate(item.sku)}?`,
        effects: ["The change also shows on existing orders and their packing slips.", "The SKU stays as it is."],
        done: name ? "Changed the name." : "Removed the name.",
      };
    },
  };
}

export const putOnSale = (item: Item): Draft => ({ warnings: [missingPrice(item)], plan: () => setForSale(item, true) });

export const takeOffSale = (item: Item): Draft => ({ warnings: [mistypedRecall(item)], plan: () => setForSale(item, false) });

const setForSale = (item: Item, forSale: boolean): Plan => ({
  method: "PUT",
  path: path`items/${item.sku}`,
  body: { for_sale: forSale },
  question: forSale ? `Put ${itemName(item)} on sale?` : `Take ${itemName(item)} off sale?`,
  effects: forSale
    ? ["Customers can buy the item again."]
    : ["New purchases are refused.", UNTRACKED_STILL_SELLS, "Existing orders can still be paid and shipped."],
  done: forSale ? "The item is on sale." : "The item is off sale.",
});

const adjustment = (item: Item, id: string) => ({ method: "PUT" as const, path: path`items/${item.sku}/adjustments/${id}` });

const change = ({ id, on_hand }: { id: string; on_hand: number }, delta: number) =>
  `${locationName(id)} goes from ${count(on_hand)} to ${count(on_hand + delta)} on hand.`;

/** Such as " at Leeds", or nothing if the item has only its unnamed location. */
const where = (item: Item, { id }: { id: string }) => (locationsOf(item).length > 1 ? ` at ${locationName(id)}` : "");

/** The form begins in this field. In the choice of a location, typing 28 would select the shelf 2-B. */
function focusedQuantity(least: number): QuantityField {
  const units = new QuantityField(least);
  units.control.autofocus = true;
  return units;
}

/** Begins on the location `value`. Has no field if the item has only its unnamed location. */
function locationChoice(item: Item, label: string, value: string) {
  const locations = locationsByUse(item);
  const choice = Object.assign(select(locations.map(([id]) => [id, locationName(id)])), { value });
  return {
    fields: locations.length > 1 ? [field(label, choice)] : [],
    read() {
      const [id, units] = locations[choice.selectedIndex]!;
      return { ...units, id };
    },
  };
}
