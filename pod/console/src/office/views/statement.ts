// The ledger entries of an item, a location or a customer, newest first.

import type { Entry } from "kassa-client";
import { make } from "../../dom";
import { money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { present } from "../../shared/wording";
import { isolate } from "../../text";
import { orderPath } from "../addresses";
import { type Column, growingTable, link, type List } from "../widgets";

const KINDS: Record<string, string> = {
  "customer.opened": "Customer created",
  "wallet.adjusted": "Wallet adjusted",
  "order.held": "Order placed",
  "order.extended": "Hold extended",
  "order.paid": "Order paid",
  "order.released": "Hold released",
  "order.expired": "Hold expired",
  "order.shipped": "Order shipped",
  "order.shipment_tracked": "Tracking number added",
  "order.shipment_voided": "Shipment voided",
  "order.refunded": "Refund",
  "order.credited": "Refund",
  "order.refund_settled": "Given back by the provider",
  "order.refund_voided": "Refund voided",
  "cart.prepaid": "Cart prepaid",
  "cart.paid": "Cart paid",
  "cart.cancelled": "Cart cancelled",
  "item.opened": "Opening stock",
  "item.repriced": "Price changed",
  "item.changed": "Item changed",
  "stock.adjusted": "Stock adjusted",
  "stock.held": "Held for payment",
  "stock.released": "Back on sale",
  "stock.sold": "Sold",
  "stock.committed": "Sold, to pack",
  "stock.shipped": "Shipped",
  "stock.unshipped": "Shipment voided",
  "stock.returned": "Returned",
  "stock.written_off": "Written off",
};

export const statement = (source: List<Entry>["source"], numbers: Column<Entry>[]) =>
  growingTable<Entry>({
    source,
    pageSize: 20,
    columns: [
      ["Event", (entry) => make("div", "", KINDS[entry.kind] ?? entry.kind, make("small", "", detail(entry)))],
      ["Time", (entry) => showTime(entry.time), "time"],
      ["By", (entry) => isolate(entry.actor ?? "")],
      ["Order", ({ order, cart }) => (order ? link(isolate(order.id), orderPath(order.ref)) : isolate(cart ?? ""))],
      ...numbers,
    ],
    ifEmpty: "No entries yet.",
    ifTruncated: "Older entries were trimmed from the ledger.",
  });

/** Shows a change with its sign, and nothing for zero. */
export function signed(delta: string | null, show: (size: string) => string) {
  if (!delta || delta === "0") return "";
  return delta.startsWith("-") ? `−${show(delta.slice(1))}` : `+${show(delta)}`;
}

function detail({ kind, item, price, reason, shipment_reference }: Entry) {
  if (item) {
    const prices = Object.entries(item.prices).map(([currency, price]) => money(price, currency));
    return present(item.name && isolate(item.name), item.for_sale ? "On sale" : "Off sale", ...prices).join(" · ");
  }
  if (kind === "item.repriced") return money(price!, null);
  return kind.endsWith(".opened") ? "" : isolate(reason ?? shipment_reference ?? "");
}
