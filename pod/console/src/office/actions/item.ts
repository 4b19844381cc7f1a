// Receiving, counting and transferring an item's units, and changing the item's name and the terms on which it is sold.

import type { Item, Location } from "kassa-client";
import { path } from "kassa-client/transport";
import { count } from "../../dom";
import { isolate } from "../../text";
import { decimal, money, parsePrice } from "../amounts";
import { amountInput, currencyChoice, field, noteInput, quantityInput, select } from "../fields";
import { itemName } from "../names";
import { hasRight } from "../rights";
import { emptyLocation, missingPrice, mistypedRecall, priceJump, scannedAmount, scannedUnits, unpayablePrice, unusedCurrency } from "../warnings";
import { muted } from "../widgets";
import { locationName, locationsOf, plural, pricesOf } from "../wording";
import { shopCurrencies } from "./currencies";
import type { Draft, Plan } from "./dialog";

export function receive(item: Item): Draft {
  const [place, units, note] = [locationChoice(item, "Location"), quantityInput(1), noteInput()];
  return {
    title: `Receive ${itemName(item)}`,
    fields: [...place.fields, field("Units received", units), field("Note (optional)", note)],
    plan(id) {
      const [to, delta] = [place.read(), units.valueAsNumber];
      return {
        ...adjustment(item, id),
        body: { delta, location: to.id || undefined, reason: note.value.trim() || "Received" },
        question: `Receive ${plural(delta, "unit")} of ${itemName(item)}?`,
        warnings: [scannedUnits(item, units), emptyLocation(item, to)],
        effects: [change(to, delta)],
        balance: String(to.on_hand + delta),
        done: `Received ${plural(delta, "unit")}.`,
      };
    },
  };
}

export function recount(item: Item): Draft {
  const [place, units, note] = [locationChoice(item, "Location"), quantityInput(0), noteInput()];
  const hint = muted("Count all units, also those that are held or waiting to be shipped.");
  return {
    title: `Count ${itemName(item)}`,
    fields: [hint, ...place.fields, field("Units counted", units), field("Note (optional)", note)],
    plan(id) {
      const [at, counted] = [place.read(), units.valueAsNumber];
      const promised = at.held + at.committed;
      if (counted < promised) return shortage(item, counted, promised);
      return {
        ...adjustment(item, id),
        body: { count: counted, location: at.id || undefined, if_version: at.version, reason: note.value.trim() || "Counted" },
        question: `Set ${itemName(item)} to ${plural(counted, "unit")}?`,
        warnings: [scannedUnits(item, units), counted > 0 && emptyLocation(item, at)],
        effects: [change(at, counted - at.on_hand)],
        done: `Recorded a count of ${plural(counted, "unit")}.`,
      };
    },
  };
}

/** kassa records no count below the units of open orders, and would go on selling the missing units. */
function shortage(item: Item, counted: number, promised: number): Plan {
  const cause = `A count of ${count(counted)} cannot be recorded, because open orders need ${plural(promised, "unit")}.`;
  const missing = `${plural(promised - counted, "unit")} in open orders`;
  const steps = `Cancel ${missing}, count again, and then put the item back on sale.`;
  if (!hasRight("shop")) throw new Error(`${cause} Ask a colleague to stop the sale and cancel ${missing}, and then count again.`);
  if (!item.for_sale) throw new Error(`${cause} ${steps}`);
  return {
    ...setForSale(item, false),
    warnings: [`${cause} While the item is on sale, customers can buy units that are not there.`],
    effects: ["New purchases are refused at once, at all locations.", steps],
    done: `The item is off sale, and the count is not recorded. ${steps}`,
  };
}

export function transfer(item: Item): Draft {
  const [source, target, units] = [locationChoice(item, "From"), locationChoice(item, "To", 1), quantityInput(1)];
  return {
    title: `Transfer ${itemName(item)}`,
    fields: [...source.fields, ...target.fields, field("Units to move", units)],
    plan(id) {
      const [from, to, delta] = [source.read(), target.read(), units.valueAsNumber];
      if (from.id === to.id) throw new Error("Choose two different locations.");
      if (delta > from.available) throw new Error(`${locationName(from.id)} has only ${plural(from.available, "unit")} available.`);
      return {
        ...adjustment(item, id),
        body: { delta, from: from.id, location: to.id, reason: "Transferred" },
        question: `Transfer ${plural(delta, "unit")} of ${itemName(item)}?`,
        warnings: [!to.id && emptyLocation(item, to)],
        effects: [change(from, -delta), change(to, delta)],
        done: `Transferred ${plural(delta, "unit")}.`,
      };
    },
  };
}

export async function reprice(item: Item): Promise<Draft> {
  const prices = pricesOf(item);
  const currencies = [...prices.keys(), ...(await shopCurrencies())];
  const [choice, typed] = [currencyChoice(currencies), amountInput(true)];
  return {
    title: `Change the price of ${itemName(item)}`,
    fields: [...choice.fields, field("New price", typed)],
    plan() {
      const [currency, amount] = [choice.read(), parsePrice(typed.value)];
      const [price, before] = [decimal(amount), prices.get(currency)];
      return {
        method: "PUT",
        path: path`items/${item.sku}`,
        ...(currency ? { body: { prices: { ...item.prices, [currency]: price } }, ifPrices: item.prices } : { body: { price }, ifPrice: before ?? null }),
        question: `Sell ${itemName(item)} for ${money(price, currency)}?`,
        warnings: [unpayablePrice(amount, currency), scannedAmount(typed.value) || priceJump(amount, before), unusedCurrency(currency, currencies)],
        effects: [
          before ? `The price so far is ${money(before, currency)}.` : "The item has no price in this currency so far.",
          "Existing orders, and prices in other currencies, stay as they are.",
        ],
        done: `Changed the price to ${money(price, currency)}.`,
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
  effects: forSale ? ["Customers can buy the item again."] : ["New purchases are refused.", "Existing orders can still be paid and shipped."],
  done: forSale ? "The item is on sale." : "The item is off sale.",
});

const adjustment = (item: Item, id: string) => ({ method: "PUT" as const, path: path`items/${item.sku}/adjustments/${id}` });

const change = ({ id, on_hand }: { id: string; on_hand: number }, delta: number) =>
  `${locationName(id)} goes from ${count(on_hand)} to ${count(on_hand + delta)} on hand.`;

/** Lists the locations with units first, and an empty unnamed one last. Has no field if the item has only its unnamed location. */
function locationChoice(item: Item, label: string, selectedIndex = 0) {
  const rank = (id: string, { on_hand }: Location) => (on_hand ? 0 : id ? 1 : 2);
  const locations = locationsOf(item).sort(([idA, a], [idB, b]) => rank(idA, a) - rank(idB, b));
  const choice = Object.assign(select(locations.map(([id]) => [id, locationName(id)])), { selectedIndex });
  return {
    fields: locations.length > 1 ? [field(label, choice)] : [],
    read() {
      const [id, units] = locations[choice.selectedIndex]!;
      return { ...units, id };
    },
  };
}
