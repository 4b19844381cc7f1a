// The names of items. An order's lines have only SKUs, so a view looks the names up before it shows lines.

import type { Item, Order, OrderLine } from "kassa-client";
import type { LineUnits } from "../shared/pricing";
import { nameUnits } from "../shared/wording";
import { isolate } from "../text";
import { kassa } from "./api";
import { hasLevel4 } from "./settings";

/** An item, or a line of an order. */
export interface Named { sku: string; name?: Item["name"] }

const names = new Map<string, Item["name"]>();

export async function learnNames(lines: Named[]) {
  if (!hasLevel4() || !lines.length) return;
  // An order can be read and refunded while a stock shard is down, so the SKUs alone must do then.
  const items = await kassa().listItems({ id: lines.map((line) => line.sku) }).toArray().catch(() => []);
  for (const { sku, name } of items) names.set(sku, name);
}

export const nameOf = ({ sku, name = names.get(sku) }: Named) => name && isolate(name);

/** Such as "Red mug (MUG-1)", or the SKU alone. */
export const itemName = (item: Named) => (nameOf(item) ? `${nameOf(item)} (${isolate(item.sku)})` : isolate(item.sku));

/** Such as "Red mug (MUG-1) from Leeds". */
export const lineName = (line: OrderLine) => (line.location ? `${itemName(line)} from ${isolate(line.location)}` : itemName(line));

export const describeUnits = (order: Order, lines: LineUnits[], most?: number) => nameUnits(order, lines, lineName, most);

export const listUnits = (order: Order, lines: LineUnits[]) => describeUnits(order, lines).join(", ");
