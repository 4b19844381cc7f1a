// One order: its lines, its sums, its payment and its history.

import type { Order, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import { showTime } from "../../shared/dates";
import { lineFigures, lineNotes, metadataOf, NEVER_PLACED, orderSums, paymentOf } from "../../shared/order";
import { amountLeft, possiblyOwed, settleable, unitsToReturn, unshippedUnits } from "../../shared/pricing";
import { present } from "../../shared/wording";
import { isolate } from "../../text";
import { actionButtons, type Offer } from "../actions/dialog";
import { orderSubject, readOrder, release, shipping } from "../actions/order";
import { cancel, refund } from "../actions/refund";
import { settle } from "../actions/refund-corrections";
import { customerPath, slipPath } from "../addresses";
import { debtWarnings } from "../debts";
import { hasLevel4, shopLink } from "../settings";
import { button, buttonLink, card, type Column, deferred, empty, type Fact, facts, focusRow, heading, link, table, toolbar, warningNotes } from "../widgets";
import { history, readEntries } from "./history";
import { itemCell } from "./items";
import { status } from "./order-list";

/** More lines would push the sums and the history out of sight. */
const LINES_SHOWN = 15;

export async function orderView(ref: string) {
  const order = await readOrder(ref);
  const slip = present(unshippedUnits(order).length > 0 && buttonLink("Packing slip", slipPath(ref)));
  const links = present(shopLink("order", order.id), shopLink("customer", order.customer));
  const warnings = make("div", "stack", ...warningNotes(debtWarnings(order, [])));
  const loadHistory = async () => {
    const entries = await readEntries(order);
    warnings.replaceChildren(...warningNotes(debtWarnings(order, entries)));
    return history(order, entries);
  };
  return [
    heading(`Order ${isolate(order.id)}`, status(order), toolbar(...actionButtons(orderSubject(order, actions)), ...slip)),
    make("p", "links", ...links),
    ...present(possiblyOwed(order) > 0n && warnings),
    make("div", "with-aside",
      card("Lines", order.lines.length ? [lines(order), sums(order)] : [empty(NEVER_PLACED)]),
      make("div", "stack", card("Customer and payment", [details(order)]), card("History", [deferred(loadHistory)]))),
  ];
}

function actions(order: Order) {
  const isRefundable = order.state === "paid" && (amountLeft(order) > 0n || order.lines.some((line) => unitsToReturn(order, line)));
  return present<Offer<Order>>(
    ...shipping(order),
    unshippedUnits(order).length > 0 && ["Cancel", cancel, "shop"],
    isRefundable && ["Refund", refund, "shop"],
    isRefundable && hasLevel4() && settleable(order) > 0n && ["Record chargeback", settle, "shop"],
    order.state === "held" && ["Cancel", release, "shop"],
  );
}

function lines(order: Order) {
  const columns: Column<OrderLine>[] = [
    ["Item", (line) => itemCell(line, ...lineNotes(order, line))],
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
