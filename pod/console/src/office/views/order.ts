// One order: its lines, its sums, its payment and its history.

import type { Order, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import { showTime } from "../../shared/dates";
import { outstanding } from "../../shared/debts";
import { lineFigures, lineNotes, metadataOf, NEVER_PLACED, orderSums, paymentOf } from "../../shared/order";
import { amountLeft, unitsToReturn, unshippedUnits } from "../../shared/pricing";
import { present } from "../../shared/wording";
import { isolate } from "../../text";
import { actionButtons, type Offer } from "../actions/dialog";
import { orderSubject, readEntries, readOrder, release, shipping } from "../actions/order";
import { recordPayment } from "../actions/payment";
import { cancel, refund } from "../actions/refund";
import { writeOff } from "../actions/write-off";
import { customerPath, slipPath } from "../addresses";
import { receiveNotes } from "../receive-notes";
import { hasLevel7, shopLink } from "../settings";
import { button, buttonLink, card, type Column, deferred, empty, type Fact, facts, focusRow, heading, link, table, toolbar } from "../widgets";
import { debtCard } from "./debt";
import { history } from "./history";
import { lineCell } from "./items";
import { status } from "./order-list";

/** More lines would push the sums and the history out of sight. */
const LINES_SHOWN = 15;

export async function orderView(ref: string) {
  const order = await readOrder(ref);
  const slip = present(unshippedUnits(order).length > 0 && buttonLink("Packing slip", slipPath(ref)));
  const links = present(shopLink("order", order.id), shopLink("customer", order.customer));
  const loadHistory = async () => history(order, await readEntries(order));
  const linesCard = card("Lines", order.lines.length ? [lines(order), sums(order), ...receiveNotes(order)] : [empty(NEVER_PLACED)]);
  return [
    heading(`Order ${isolate(order.id)}`, status(order), toolbar(...actionButtons(orderSubject(order, actions)), ...slip)),
    make("p", "links", ...links),
    make("div", "with-aside",
      make("div", "stack", ...present(debtCard(order)), linesCard),
      make("div", "stack", card("Customer and payment", [details(order)]), card("History", [deferred(loadHistory)]))),
  ];
}

function actions(order: Order) {
  const isPaid = order.state === "paid";
  const isRefundable = isPaid && (amountLeft(order) > 0n || order.lines.some((line) => unitsToReturn(order, line)));
  const paying: Offer<Order> = ["Record payment", recordPayment, "shop"];
  const hasDebt = outstanding(order) !== 0n;
  return present<Offer<Order>>(
    ...shipping(order),
    // The first button stands out.
    hasDebt && paying,
    unshippedUnits(order).length > 0 && ["Cancel", cancel, "shop"],
    isRefundable && ["Refund", refund, "shop"],
    isPaid && !hasDebt && paying,
    // Below level 7 nothing is outstanding, and the button says what it needs.
    (hasLevel7() ? outstanding(order) > 0n : isRefundable) && ["Write off", writeOff, "shop"],
    order.state === "held" && ["Cancel", release, "shop"],
  );
}

function lines(order: Order) {
  const notes = lineNotes(order);
  const columns: Column<OrderLine>[] = [
    ["Item", (line) => lineCell(line, notes.get(line)!)],
    ...lineFigures(order).map(([title, cell]): Column<OrderLine> => [title, cell, "number"]),
  ];
  const showAll = button(`Show all ${count(order.lines.length)} lines`, () => {
    box.replaceChildren(table(columns, order.lines));
    focusRow(box, LINES_SHOWN);
  });
  const box = make("div", "stack", table(columns, order.lines.slice(0, LINES_SHOWN)), ...present(order.lines.length > LINES_SHOWN && showAll));
  return box;
}

const sums = (order: Order) => facts("facts sums", orderSums(order).map(([name, amount]) => [name, amount, name === "Total" ? "total" : ""]));

function details(order: Order) {
  return facts("facts", present<Fact>(
    ["Customer", link(isolate(order.customer), customerPath(order.customer))],
    ...paymentOf(order, showTime),
    order.replaces && ["Replaces", link(isolate(order.replaces), "orders", { q: order.replaces })],
    order.replaced_by && ["Replaced by", link(isolate(order.replaced_by), "orders", { q: order.replaced_by })],
    ["Ref", make("code", "", order.ref)],
    ...metadataOf(order),
  ));
}
