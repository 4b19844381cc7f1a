// The list of items. kassa lists items unsorted, so the office reads a batch that holds most shops' whole range, and sorts that.

import type { Item, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import { money } from "../../shared/amounts";
import { alphabetically, plural, present, pricesOf, totalUnits } from "../../shared/wording";
import { isolate } from "../../text";
import { addressAt, itemPath } from "../addresses";
import { kassa } from "../api";
import { field, input } from "../fields";
import { itemName, type Named, nameOf } from "../names";
import { address, badge, button, type Child, type Column, empty, focusRow, heading, link, muted, table, toolbar } from "../widgets";

const BATCH_ITEMS = 5000;
const PAGE_SIZE = 1000;
const ROWS_SHOWN = 50;

/** The item's name, as a link if there is an `href`. The SKU and the `notes` stand below. */
function itemCell(item: Named, href: string | false, notes: string[] = []) {
  const text = nameOf(item) ?? isolate(item.sku);
  const details = present(nameOf(item) && isolate(item.sku), ...notes).join(" · ");
  return make("div", "", href ? Object.assign(make("a", "", text), { href }) : text, make("small", "", details));
}

/** Links to the line's own location, since the forms on the item's page begin with the location that the page shows. */
export const lineCell = (line: OrderLine, notes: string[]) =>
  itemCell(line, line.stock && addressAt(line.sku, line.location ?? ""), notes);

export const ITEM: Column<Item> = ["Item", (item) => itemCell(item, address(itemPath(item.sku)))];
export const AVAILABLE: Column<Item> = ["Available", (item) => count(totalUnits(item, "available")), "number"];

const COLUMNS: Column<Item>[] = [
  ITEM,
  ["Status", (item) => (item.for_sale ? "" : badge("Off sale", "bad")), "status"],
  ["Price", (item) => [...pricesOf(item)].map(([currency, price]) => money(price, currency)).join(" · ")],
  ["To pack", (item) => count(totalUnits(item, "committed")), "number"],
  ["On hand", (item) => count(totalUnits(item, "on_hand")), "number"],
  AVAILABLE,
];

export async function itemsView(parameters: URLSearchParams) {
  const cursor = parameters.get("cursor");
  const { items, next } = await readBatch(cursor);
  items.sort((a, b) => alphabetically(a.sku, b.sku));
  const [filter, total, box] = [input({ value: parameters.get("filter") ?? "" }), Object.assign(muted(), { role: "status" }), make("div", "stack")];
  const show = (rows: number) => {
    const words = filter.value.toLowerCase().split(/\s+/);
    const found = items.filter((item) => words.every((word) => itemName(item).toLowerCase().includes(word)));
    const more = button("Show more", () => {
      show(rows + ROWS_SHOWN);
      focusRow(box, rows);
    });
    total.textContent = plural(found.length, "item");
    box.replaceChildren(...present<Child>(found.length ? table(COLUMNS, found.slice(0, rows)) : empty("No items."), found.length > rows && make("div", "", more)));
  };
  filter.oninput = () => {
    show(ROWS_SHOWN);
    // Back from an item comes to this address.
    history.replaceState(null, "", address("items", { cursor, filter: filter.value }));
  };
  show(ROWS_SHOWN);
  const batches = present(cursor && link("First items", "items"), next && link("Further items", "items", { cursor: next }));
  return present<Node>(
    heading("Items", toolbar(...batches)),
    batches.length > 0 && make("p", "note warn", "The shop has too many items for one list. This list and its filter cover only a part of them."),
    make("div", "card", make("div", "heading", total, make("div", "inline", field("Name or SKU", filter))), box),
  );
}

async function readBatch(cursor: string | null) {
  const items: Item[] = [];
  for await (const page of kassa().listItems({ cursor, limit: PAGE_SIZE }).pages()) {
    items.push(...page.data);
    if (page.has_more && items.length >= BATCH_ITEMS) return { items, next: page.cursor };
  }
  return { items, next: null };
}
