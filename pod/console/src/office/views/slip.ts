// A packing slip: the units that are left to pack, or those of one shipment. The slip has no prices, since it goes into the parcel.

import type { Order, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import { showTime } from "../../shared/dates";
import { isRefundedInFull, type LineUnits, unshippedUnits } from "../../shared/pricing";
import { alphabetically, locationName, orderTitle, plural, present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { actionButtons } from "../actions/dialog";
import { orderSubject, readOrder, refundWarning, shipping } from "../actions/order";
import { orderPath } from "../addresses";
import { nameOf } from "../names";
import { shopLink } from "../settings";
import { button, empty, type Fact, facts, heading, link, table, toolbar, warningNotes } from "../widgets";

export async function slipView(ref: string, shipmentId: string | null) {
  const order = await readOrder(ref);
  const shipment = order.shipments.find(({ id }) => id === shipmentId);
  const units = shipmentId ? (shipment?.lines ?? []) : unshippedUnits(order);
  const title = `Packing slip for order ${isolate(order.id)}`;
  const links = make("p", "links", ...present(link("Back to the order", orderPath(ref)), shopLink("order", order.id)));
  if (!units.length) return [heading(title), links, empty(shipmentId ? "This shipment is voided, or does not exist." : "Nothing is left to pack.")];
  const details = facts("particulars", present<Fact>(
    ["Customer", isolate(order.customer)],
    ["Ordered", showTime(order.created_at)],
    shipment ? ["Shipped", showTime(shipment.time)] : ["As of", showTime(Date.now())],
    ["Contents", `${unitCount(units)} on ${plural(units.length, "line")}`],
    shipment?.reference && ["Tracking number", isolate(shipment.reference)],
  ));
  const warnings = warningNotes([!shipment && refundWarning(order)]);
  // The warning of a partial refund names an amount.
  if (!isRefundedInFull(order)) warnings[0]?.classList.add("screen-only");
  return [
    heading(title, toolbar(...(shipment ? [] : actionButtons(orderSubject(order, shipping))), button("Print", () => print()))),
    links,
    ...warnings,
    make("div", "card slip", details, contents(order, units)),
  ];
}

/** Sorted for picking, by location and SKU. */
function contents(order: Order, units: LineUnits[]) {
  const lines = units.map(({ line, quantity }) => ({ ...order.lines[line]!, quantity }));
  lines.sort((a, b) => alphabetically(a.location ?? "", b.location ?? "") || alphabetically(a.sku, b.sku));
  const hasLocations = lines.some((line) => line.location);
  const list = table<OrderLine>([
    ["Units", (line) => count(line.quantity), "number units"],
    ["SKU", (line) => isolate(line.sku), "sku"],
    ["Item", (line) => nameOf(line) ?? ""],
    ["Location", (line) => (hasLocations ? locationName(line.location ?? "") : "")],
    ["Packed", () => make("span", "tick-box"), "number packed"],
  ], lines);
  // A printer repeats a table's footer, so every sheet names its order.
  list.append(make("tfoot", "", make("tr", "", Object.assign(make("td", "", orderTitle(order)), { colSpan: list.rows[0]!.cells.length }))));
  list.classList.remove("wide");
  return list;
}
