// One order: its lines, its sums, its payment and its history.

import type { Order, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import { exact, money, sum } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { amountLeft, possiblyOwed, settleable, unitsToReturn, unitsToShip, unrepaidVoids, unshippedUnits } from "../../shared/pricing";
import { present, totalQuantity } from "../../shared/wording";
import { isolate } from "../../text";
import { actionButtons, type Offer } from "../actions/dialog";
import { orderSubject, readOrder, release, shipping } from "../actions/order";
import { cancel, refund } from "../actions/refund";
import { settle } from "../actions/refund-corrections";
import { customerPath, slipPath } from "../addresses";
import { debtWarnings } from "../debts";
import { hasLevel4, shopLink } from "../settings";
import { button, buttonLink, card, type Column, deferred, empty, type Fact, facts, focusRow, heading, link, table, toolbar, warningNotes } from "../widgets";
import { history, laterEntries } from "./history";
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
    const entries = await laterEntries(order);
    warnings.replaceChildren(...warningNotes(debtWarnings(order, entries)));
    return history(order, entries);
  };
  return [
    heading(`Order ${isolate(order.id)}`, status(order), toolbar(...actionButtons(orderSubject(order, actions)), ...slip)),
    make("p", "links", ...links),
    ...present(possiblyOwed(order) > 0n && warnings),
    make("div", "with-aside",
      card("Lines", order.lines.length ? [lines(order), sums(order)] : [empty("The order was released before any purchase arrived.")]),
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

const price = (line: OrderLine) => exact(line.unit_price) * BigInt(line.quantity);

function lines(order: Order) {
  const unlessZero = (amount: bigint) => (amount ? money(amount, order.currency) : "");
  // This includes the line's share of the order's discount, so that each row adds up.
  const discount = (line: OrderLine) => price(line) + (order.tax_included ? 0n : exact(line.tax)) - exact(line.total);
  // kassa goes on counting the units of a voided refund as refunded.
  const voidedReturns = possiblyOwed(order) ? unrepaidVoids(order).flatMap((refund) => (refund.unshipped ? [] : refund.lines)) : [];
  const progress = (line: OrderLine) => {
    const returned = totalQuantity(voidedReturns.filter((units) => order.lines[units.line] === line));
    const refunded = line.refunded - line.cancelled - returned;
    const units = { "to pack": unitsToShip(order, line), shipped: line.shipped, cancelled: line.cancelled, refunded, "returned (refund voided)": returned };
    return Object.entries(units).filter(([, number]) => number).map(([state, number]) => `${count(number)} ${state}`).join(", ");
  };
  const columns: Column<OrderLine>[] = [
    ["Item", (line) => itemCell(line, isolate(line.location ?? ""), progress(line))],
    ["Units", (line) => count(line.quantity), "number"],
    ["Price", (line) => money(line.unit_price, order.currency), "number"],
    ["Discount", (line) => unlessZero(-discount(line)), "number"],
    [order.tax_included ? "Tax included" : "Tax", (line) => unlessZero(exact(line.tax)), "number"],
    ["Total", (line) => money(line.total, order.currency), "number"],
  ];
  const showAll = button(`Show all ${count(order.lines.length)} lines`, () => {
    box.replaceChildren(table(columns, order.lines));
    focusRow(box, LINES_SHOWN);
  });
  const box = make("div", "stack", table(columns, order.lines.slice(0, LINES_SHOWN)), ...present(order.lines.length > LINES_SHOWN && showAll));
  return box;
}

function sums(order: Order) {
  const show = (amount: string | bigint) => money(amount, order.currency);
  const discounts = sum([order, ...order.lines].map(({ discount }) => exact(discount)));
  return facts("facts sums", present<Fact>(
    ["Subtotal", show(sum(order.lines.map(price)))],
    discounts > 0n && ["Discounts", show(-discounts)],
    order.currency && [order.tax_included ? "Tax included" : "Tax", show(order.tax)],
    ["Total", show(order.total), "total"],
    order.refunded !== "0" && ["Refunded", show(-exact(order.refunded))],
    order.refunded !== "0" && ["After refunds", show(amountLeft(order))],
  ));
}

function details(order: Order) {
  const external = { paid: "Paid by card", held: "Due by card" }[order.state] ?? "Never paid";
  const wallet = order.state === "paid" || order.state === "held" ? "Paid from wallet" : "Returned to wallet";
  return facts("facts", present<Fact>(
    ["Customer", link(isolate(order.customer), customerPath(order.customer))],
    order.payment === "external" && [external, money(order.external_amount, order.currency)],
    order.wallet_amount !== "0" && [wallet, money(order.wallet_amount, order.currency)],
    order.reference && ["Payment reference", isolate(order.reference)],
    order.expires_at && ["Held until", showTime(order.expires_at)],
    order.replaces && ["Replaces", link(isolate(order.replaces), "orders", { q: order.replaces })],
    order.replaced_by && ["Replaced by", link(isolate(order.replaced_by), "orders", { q: order.replaced_by })],
    ["Ref", make("code", "", order.ref)],
    ...Object.entries(order.metadata).map(([key, value]): Fact => [isolate(key), isolate(value)]),
  ));
}
