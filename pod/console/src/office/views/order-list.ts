// How orders look in a list.

import type { FindOrdersQuery, Order } from "kassa-client";
import { count, make } from "../../dom";
import { money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { statusesOf } from "../../shared/order";
import { unshippedUnits } from "../../shared/pricing";
import { totalQuantity } from "../../shared/wording";
import { isolate } from "../../text";
import { customerPath, orderPath } from "../addresses";
import { kassa } from "../api";
import { describeUnits, learnNames } from "../names";
import { hasLevel4 } from "../settings";
import { badge, type Column, link, type List, paragraphs } from "../widgets";

/** The list to pack names so many lines of each parcel. */
const LINES_NAMED = 2;

export const status = (order: Order) => make("span", "badges", ...statusesOf(order).map(([text, tone]) => badge(text, tone)));

/** The release of an unknown id stores an order without lines. That order has no currency, not even the unnamed one. */
const wasPlaced = (order: Order) => order.lines.length > 0;

export const ID: Column<Order> = ["Order", (order) => link(isolate(order.id), orderPath(order.ref))];
export const CUSTOMER: Column<Order> = ["Customer", (order) => link(isolate(order.customer), customerPath(order.customer))];
export const PLACED: Column<Order> = ["Placed", (order) => showTime(order.created_at), "time"];
const STATUS: Column<Order> = ["Status", status, "status"];
const CONTENTS: Column<Order> = ["Contents", (order) => make("div", "", ...paragraphs(describeUnits(order, unshippedUnits(order), LINES_NAMED))), "contents"];
const TO_PACK: Column<Order> = ["Units", (order) => count(totalQuantity(unshippedUnits(order))), "number"];
export const TOTAL: Column<Order> = ["Total", (order) => (wasPlaced(order) ? money(order.total, order.currency) : ""), "number"];

export const orderList = (query: FindOrdersQuery): List<Order> => ({
  source: (paging) => kassa().findOrders({ ...query, ...paging }),
  pageSize: 25,
  columns: [ID, PLACED, CUSTOMER, STATUS, TOTAL],
  ifEmpty: "No orders.",
  ifTruncated: "Older orders may be missing, because kassa is still indexing them.",
});

export function ordersOf(customer: string): List<Order> {
  const list = orderList({});
  return { ...list, source: (paging) => kassa().listOrders(customer, paging), pageSize: 10, columns: list.columns.filter((column) => column !== CUSTOMER) };
}

/** Below level 4, kassa lists only the newest orders first. */
export const parcelQuery = (): FindOrdersQuery => ({ fulfilment: "open", order: hasLevel4() ? "oldest" : undefined });

const parcelList = (query: FindOrdersQuery): List<Order> => ({ ...orderList({ ...parcelQuery(), ...query }), ifEmpty: "Nothing to pack." });

const holdList = (query: FindOrdersQuery): List<Order> => ({ ...orderList({ state: "held", ...query }), ifEmpty: "No order is on hold." });

const DUE: Column<Order> = ["Due", ({ due_at }) => (due_at ? showTime(due_at) : "")];

const debtList = (query: FindOrdersQuery): List<Order> => ({
  ...orderList({ outstanding: "nonzero", order: "oldest", ...query }),
  columns: [ID, PLACED, CUSTOMER, DUE, STATUS, TOTAL],
  ifEmpty: "Nobody owes anything.",
});

/** Makes a list show what there is to pack, instead of money. */
export const WITH_CONTENTS: Pick<List<Order>, "prepare" | "columns"> = {
  prepare: (orders) => learnNames(orders.flatMap((order) => unshippedUnits(order).slice(0, LINES_NAMED).map(({ line }) => order.lines[line]!))),
  columns: [ID, PLACED, CONTENTS, CUSTOMER, STATUS, TO_PACK],
};

/** The filters of the Orders view, by the value of `show` in its address. */
export const FILTERS = {
  all: { title: "All", list: orderList },
  pack: { title: "Parcels to pack", list: parcelList },
  debts: { title: "Open amounts", list: debtList },
  holds: { title: "Open holds", list: holdList },
};
