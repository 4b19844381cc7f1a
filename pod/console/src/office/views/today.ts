// The first view: today's sums, the last 30 days, and what needs attention.

import type { Item, Order } from "kassa-client";
import { count, make } from "../../dom";
import { QuantityField } from "../../quantity-field";
import { type Currency, currencyName, exact, money } from "../../shared/amounts";
import { dayAfter, showTime, ZONE } from "../../shared/dates";
import { present } from "../../shared/wording";
import { kassa } from "../api";
import { field, form } from "../fields";
import { hasLevel7 } from "../settings";
import { button, card, type Column, deferred, empty, type Fact, facts, go, growingTable, heading, link, muted, type Query, readPage, refresh, showPage, tabs, toolbar } from "../widgets";
import { type DaySums, salesChart } from "./chart";
import { AVAILABLE, ITEM } from "./items";
import { CUSTOMER, FILTERS, ID, TOTAL } from "./order-list";

const DAYS = 30;
const ROWS_SHOWN = 5;
const LOW_STOCK_DEFAULT = 5;
/** The columns that fit into a third of the page. */
const NARROW = [ID, CUSTOMER, TOTAL];

export function todayView(parameters: URLSearchParams) {
  const query = Object.fromEntries(parameters);
  return [
    heading("Today", muted(showTime(Date.now())), toolbar(button("Refresh", refresh))),
    deferred(() => sales(query)),
    make("div", "thirds", openOrders("pack", NARROW), openOrders("holds", NARROW), lowStock(query)),
    ...present(hasLevel7() && openOrders("debts")),
  ];
}

async function sales(query: Query) {
  const days = Array.from({ length: DAYS }, (_, index) => dayAfter(new Date(), index + 1 - DAYS));
  const report = await kassa().reportSales({ from: days[0], to: days.at(-1), zone: ZONE });
  const warning = report.truncated && make("p", "note warn", "These sums are incomplete, because kassa is still indexing older orders.");
  const rowsOf = (currency: Currency) => days.map((day) =>
    report.data.find((row) => row.day === day && row.currency === currency) ?? { day, currency, orders: 0, sales: "0", tax: "0", refunds: "0", voided_refunds: "0" });
  const orders = (currency: Currency) => rowsOf(currency).reduce((total, row) => total + row.orders, 0);
  const currencies = [...new Set(report.data.map((row) => row.currency))].sort((a, b) => orders(b) - orders(a));
  if (!currencies.length) return present(warning, card("Sales", [empty(`No sales or refunds in the last ${DAYS} days.`)]));
  const current = Math.max(0, currencies.findIndex((currency) => (currency ?? "none") === query.currency));
  const links = currencies.map((currency) => link(currencyName(currency), "", { ...query, currency: currency ?? "none" }));
  return present(
    warning,
    make("div", "card", ...currencies.map((currency) => sums(rowsOf(currency).at(-1)!))),
    card(`Last ${DAYS} days`, salesChart(rowsOf(currencies[current]!)), ...present(links.length > 1 && tabs("Currency", links, current))),
  );
}

const sums = ({ currency, sales, refunds, voided_refunds, orders }: DaySums) =>
  facts("figures", present<Fact>(
    [currency ? `Sales in ${currency}` : "Sales", money(sales, currency)],
    ["Refunds", money(refunds, currency)],
    voided_refunds !== "0" && ["Voided refunds", money(voided_refunds, currency)],
    ["After refunds", money(exact(sales) - exact(refunds) + exact(voided_refunds), currency)],
    ["Paid orders", count(orders)],
  ));

function openOrders(show: keyof typeof FILTERS, columns?: Column<Order>[]) {
  const list = FILTERS[show].list({});
  list.columns = columns ?? list.columns;
  const all = toolbar();
  const first = deferred(async () => {
    const page = await readPage(list);
    // Most shops that sell only by card have no open amounts.
    section.hidden = show === "debts" && !page.data.length;
    if (page.data.length) all.append(link(`See all ${page.data.length}${page.has_more ? "+" : ""}`, "orders", { show }));
    return showPage(list, { ...page, data: page.data.slice(0, ROWS_SHOWN) });
  });
  const section = card(FILTERS[show].title, [first], all);
  return section;
}

function lowStock(query: Query) {
  const available_below = Number(query.below || LOW_STOCK_DEFAULT);
  const below = new QuantityField(1);
  below.value = available_below;
  const items = growingTable<Item>({
    source: (paging) => kassa().listItems({ ...paging, available_below }),
    pageSize: ROWS_SHOWN,
    // No item can be deleted, so a shop may have far more retired items than items to reorder.
    keep: (item) => item.for_sale,
    fillsPage: true,
    columns: [ITEM, AVAILABLE],
    ifEmpty: "No item is running low.",
  });
  const apply = () => go("", { ...query, below: String(below.value) });
  return card("Low stock", [items], form("inline", apply, field("Below", below.control), make("button", "", "Set")));
}
