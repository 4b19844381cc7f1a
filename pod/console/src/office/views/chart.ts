// A bar chart of daily sales and refunds in one currency. The same numbers are in a table, for keyboards and screen readers.

import type { SalesRow } from "kassa-client";
import { count, make } from "../../dom";
import { exact, money, sum } from "../../shared/amounts";
import { showDay } from "../../shared/dates";
import { present } from "../../shared/wording";
import { link, table } from "../widgets";

export type DaySums = Pick<SalesRow, "day" | "currency" | "orders" | "sales" | "tax" | "refunds" | "voided_refunds">;

const DAYS_PER_LABEL = 7;

const voided = (row: DaySums) => exact(row.voided_refunds);

export function salesChart(rows: DaySums[]) {
  const show = (amount: string | bigint) => money(amount, rows[0]!.currency);
  const top = axisTop(rows.flatMap((row) => [exact(row.sales), exact(row.refunds)]));
  const bar = (row: DaySums, kind: "sales" | "refunds") => {
    const element = make("i", kind);
    if (row[kind] !== "0") element.style.height = `max(2px, ${Number((exact(row[kind]) * 1000n) / top) / 10}%)`;
    return element;
  };
  const days = rows.map((row, index) => {
    const label = (rows.length - 1 - index) % DAYS_PER_LABEL ? "" : showDay(row.day);
    const title = `${showDay(row.day)}: sales ${show(row.sales)}, refunds ${show(row.refunds)}`;
    return Object.assign(make("div", "", bar(row, "sales"), bar(row, "refunds"), make("span", "", label)), { title });
  });
  const axis = make("div", "axis", ...[top, top / 2n, 0n].map((amount) => make("span", "", show(amount).replace(/\.0+$/, ""))));
  const legend = (name: string, kind: "sales" | "refunds") =>
    make("span", "", make("i", kind), `${name} `, make("b", "", show(sum(rows.map((row) => exact(row[kind]))))));
  const numbers = table<DaySums>([
    ["Day", ({ day }) => link(showDay(day), "orders", { from: day, to: day })],
    ["Paid orders", (row) => count(row.orders), "number"],
    ["Sales", (row) => show(row.sales), "number"],
    ["Tax in sales", (row) => (row.tax === "0" ? "" : show(row.tax)), "number"],
    ["Refunds", (row) => show(row.refunds), "number"],
    ["Voided refunds", (row) => (voided(row) ? show(voided(row)) : ""), "number"],
  ], rows.filter((row) => row.orders || row.refunds !== "0" || voided(row)).reverse());
  const voids = rows.some(voided) && make("span", "", "Voided refunds ", make("b", "", show(sum(rows.map(voided)))));
  return [
    make("p", "legend", legend("Sales", "sales"), legend("Refunds", "refunds"), ...present(voids)),
    Object.assign(make("div", "chart", axis, make("div", "bars", ...days)), { role: "img", ariaLabel: "Sales and refunds by day" }),
    make("details", "", make("summary", "", "Show as a table"), numbers),
  ];
}

/** Rounds the highest amount up to one significant digit. */
function axisTop(amounts: bigint[]) {
  const highest = amounts.reduce((most, amount) => (amount > most ? amount : most), exact("1"));
  const step = 10n ** BigInt(String(highest).length - 1);
  return ((highest + step - 1n) / step) * step;
}
