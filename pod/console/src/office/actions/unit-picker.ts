// The table in which the user chooses units of an order's lines.

import type { Order, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import { QuantityField } from "../../quantity-field";
import type { LineUnits } from "../../shared/pricing";
import { plainText } from "../../text";
import { lineName } from "../names";
import { button, table, toolbar } from "../widgets";

export type UnitPicker = ReturnType<typeof unitPicker>;

/** Offers up to `most` units of each line. A line without stock, such as postage, has its `initial` units only while all stock is chosen. */
export function unitPicker(order: Order, most: (line: OrderLine) => number, initial: (line: OrderLine) => number) {
  const rows = [...order.lines.entries()].filter(([, line]) => most(line) > 0).map(([index, line]) => {
    const name = lineName(line);
    const units = new QuantityField(0, most(line));
    units.value = initial(line);
    Object.assign(units.control, { name: `units of line ${index}`, required: false, ariaLabel: plainText(`Units of ${name}`) });
    return { index, line, name, units };
  });
  const stock = rows.filter(({ line }) => line.stock);
  const suggest = () => {
    const isAllStock = stock.every(({ line, units }) => units.value === most(line));
    for (const { line, units } of rows) if (units.control.hasAttribute("data-suggested")) units.value = isAllStock ? initial(line) : 0;
  };
  for (const { line, units } of rows) {
    units.control.toggleAttribute("data-suggested", !line.stock && initial(line) > 0);
    units.control.oninput = line.stock ? suggest : () => units.control.removeAttribute("data-suggested");
  }
  const box = make("div", "picker", table([
    ["Item", (row) => row.name],
    ["Up to", (row) => count(most(row.line)), "number"],
    ["Units", (row) => row.units.control, "number"],
  ], rows));
  const setAll = (quantity: (line: OrderLine) => number) => () => {
    for (const row of rows) row.units.value = quantity(row.line);
    box.dispatchEvent(new Event("input", { bubbles: true }));
  };
  return {
    fields: rows.length ? [box, toolbar(button("All", setAll(most), "small"), button("None", setAll(() => 0), "small"))] : [],
    isUntouched: () => rows.every((row) => (row.units.value || 0) === initial(row.line)),
    read: (): LineUnits[] =>
      rows.filter(({ units }) => units.value > 0).map((row) => ({ line: row.index, quantity: row.units.value })),
  };
}
