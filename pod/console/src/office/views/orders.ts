// The list of orders, with its filters and pages.

import { make } from "../../dom";
import { dayAfter, startOf } from "../../shared/dates";
import { present } from "../../shared/wording";
import { field, form, input } from "../fields";
import { requireLevel7 } from "../settings";
import { deferred, go, heading, link, readPage, showPage, tabs, toolbar } from "../widgets";
import { FILTERS, parcelQuery, WITH_CONTENTS } from "./order-list";
import { ownShareOf, shareForm } from "./share";

export function ordersView(parameters: URLSearchParams) {
  const { show, from = "", to = "", cursor } = Object.fromEntries(parameters);
  const filters = Object.entries(FILTERS);
  const current = Math.max(0, filters.findIndex(([name]) => name === show));
  const [, filter] = filters[current]!;
  const isOldestFirst = show === "debts" || (show === "pack" && parcelQuery().order === "oldest");
  const [first, last] = [input({ type: "date", value: from }), input({ type: "date", value: to })];
  const apply = () => go("orders", { show, from: first.value, to: last.value });
  const results = deferred(async () => {
    if (show === "debts") await requireLevel7();
    if (to && from > to) throw new Error("The first day is after the last day.");
    const times = { from: from ? startOf(from).toISOString() : null, to: to ? startOf(dayAfter(startOf(to), 1)).toISOString() : null };
    const all = filter.list(times);
    const list = show === "pack" ? ownShareOf({ ...all, ...WITH_CONTENTS }) : all;
    if (from || to) list.ifEmpty = "No such orders on these days.";
    const page = await readPage(list, cursor || null);
    const pages = present(
      cursor && link(isOldestFirst ? "Oldest orders" : "Newest orders", "orders", { show, from, to }),
      page.has_more && link(isOldestFirst ? "Newer orders" : "Older orders", "orders", { show, from, to, cursor: page.cursor }),
    );
    return [...showPage(list, page), toolbar(...pages)];
  });
  const controls = make("div", "heading",
    tabs("Filter", filters.map(([name, { title }]) => link(title, "orders", { show: name, from, to })), current),
    form("inline days", apply, field("From", first), field("To", last), make("button", "", "Filter")));
  return [heading("Orders"), make("div", "card", controls, ...present(show === "pack" && shareForm({ show, from, to })), results)];
}
