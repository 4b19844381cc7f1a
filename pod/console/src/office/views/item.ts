// One item: its prices, its units at each location, its open orders, and the statement of one location.

import type { Item, Location, Order } from "kassa-client";
import { count, make } from "../../dom";
import { exact } from "../../shared/amounts";
import { entryBalance, entryChange, isOfSettings } from "../../shared/entry";
import { unitsToShip } from "../../shared/pricing";
import { describePrices, locationName, locationsByUse, locationsOf, present, pricesOf, totalUnits, UNITS } from "../../shared/wording";
import { isolate } from "../../text";
import { itemChanges } from "../actions/changes";
import { actionButtons, type Offer } from "../actions/dialog";
import { putOnSale, receive, recount, removePrice, rename, reprice, takeOffSale, transfer } from "../actions/item";
import { addressAt } from "../addresses";
import { kassa } from "../api";
import { itemName } from "../names";
import { hasLevel4 } from "../settings";
import { mistypedRecall, unpayablePrice } from "../warnings";
import { type AddressedView, badge, card, type Column, facts, growingTable, heading, paragraphs, table, tabs, toolbar, warningNotes } from "../widgets";
import { CUSTOMER, FILTERS, ID, PLACED } from "./order-list";
import { statement } from "./statement";

/** Most entries of the unnamed location may be about its units, so its changes of price are sought in longer pages. */
const SETTINGS_PAGE_SIZE = 100;

function actionsAt(location: string) {
  const receiving: Offer<Item> = ["Receive", (item) => receive(item, location), "warehouse"];
  const counting: Offer<Item> = ["Count", (item) => recount(item, location), "warehouse"];
  const transferring: Offer<Item> = ["Transfer", (item) => transfer(item, location), "warehouse"];
  return (item: Item) =>
    present<Offer<Item>>(
      receiving,
      counting,
      locationsOf(item).length > 1 && transferring,
      ["Change price", reprice, "shop"],
      Object.keys(item.prices).length > 0 && ["Remove price", removePrice, "shop"],
      hasLevel4() && ["Change name", rename, "shop"],
      item.for_sale ? ["Take off sale", takeOffSale, "shop"] : ["Put on sale", putOnSale, "shop"],
    );
}

/**
 * `wanted` is the location that the address names, if any. Otherwise the stock decides, and a transfer could switch the page to
 * another shelf. So the view's full address names the location that it shows.
 */
export async function itemView(sku: string, wanted: string | null): Promise<AddressedView> {
  const read = () => kassa().getItem(sku);
  const item = await read();
  const locations = locationsOf(item);
  const [location] = locations.find(([id]) => id === wanted) ?? locationsByUse(item)[0]!;
  const figures = facts("figures", [
    ["Available", count(totalUnits(item, "available"))],
    ["On hand", count(totalUnits(item, "on_hand"))],
    ...describePrices(item),
  ]);
  const numbers = UNITS.map(([title, kind]): Column<[string, Location]> => [title, ([, units]) => count(units[kind]), "number"]);
  const entries = statement((paging) => kassa().listItemEntries(sku, { ...paging, location: location || undefined }), [
    ["Held", ({ held }) => (held ? count(held) : ""), "number"],
    ["To pack", ({ committed }) => (committed ? count(committed) : ""), "number"],
    ["Change", entryChange, "number"],
    ["On hand", entryBalance, "number"],
  ], { keep: (entry) => locations.length === 1 || !isOfSettings(entry) });
  const links = locations.map(([id]) => Object.assign(make("a", "", locationName(id)), { href: addressAt(sku, id) }));
  const buttons = actionButtons({ title: `Item ${itemName(item)}`, seen: item, read, changes: itemChanges, actions: actionsAt(location) });
  const nodes = [
    heading(item.name ? itemName(item) : `Item ${isolate(sku)}`, item.for_sale ? badge("On sale", "good") : badge("Off sale", "bad"), toolbar(...buttons)),
    ...warningNotes([!item.for_sale && mistypedRecall(item), ...[...pricesOf(item)].map(([currency, price]) => unpayablePrice(exact(price), currency))]),
    make("div", "card", figures),
    card("Stock", [table([["Location", ([id]) => locationName(id)], ...numbers], locations)]),
    ...present(hasLevel4() && make("div", "thirds", openOrders(item, "pack"), openOrders(item, "holds"))),
    card("Statement", [entries], ...present(links.length > 1 && tabs("Location", links, locations.findIndex(([id]) => id === location)))),
    ...present(locations.length > 1 && settingsChanges(sku)),
  ];
  return { nodes, fullAddress: addressAt(sku, location) };
}

/** These hold at every location, so they do not belong under the tab of one. */
function settingsChanges(sku: string) {
  const options = { keep: isOfSettings, pageSize: SETTINGS_PAGE_SIZE, searches: "entries" };
  return card("Price changes and settings", [statement((paging) => kassa().listItemEntries(sku, paging), [], options)]);
}

function openOrders(item: Item, show: keyof typeof FILTERS) {
  const [{ title, list }, { sku }] = [FILTERS[show], item];
  const units = (order: Order) =>
    locationsOf(item).flatMap(([id]) => {
      const lines = order.lines.filter((line) => line.sku === sku && line.stock && (line.location ?? "") === id);
      const total = lines.reduce((total, line) => total + (order.state === "held" ? line.quantity : unitsToShip(order, line)), 0);
      return present(total > 0 && count(total) + (locationsOf(item).length > 1 ? ` at ${locationName(id)}` : ""));
    });
  const columns: Column<Order>[] = [ID, PLACED, CUSTOMER, ["Units", (order) => make("div", "", ...paragraphs(units(order))), "number places"]];
  return card(title, [growingTable({ ...list({ sku, order: "oldest" }), pageSize: 10, columns })]);
}
