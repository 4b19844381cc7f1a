// The table in which the user chooses units of an order's lines.

import type { Order, OrderLine } from "kassa-client";
import { count, make } from "../../dom";
import type { LineUnits } from "../../shared/pricing";
import { isolate, plainText } from "../../text";
import { quantityInput } from "../fields";
import { itemName } from "../names";
import { button, table, toolbar } from "../widgets";

export type UnitPicker = ReturnType<typeof unitPicker>;

/** Offers up to `most` units of each line. A line without stock, such as postage, has its `initial` units only while all stock is chosen. */
export function unitPicker(order: Order, most: (line: OrderLine) => number, initial: (line: OrderLine) => number) {
  const rows = [...order.lines.entries()].filter(([, line]) => most(line) > 0).map(([index, line]) => {
    const name = line.location ? `${itemName(line)} from ${isolate(line.location)}` : itemName(line);
    const properties = { max: String(most(line)), defaultValue: String(initial(line)), required: false, ariaLabel: plainText(`Units of ${name}`) };
    return { index, line, name, units: Object.assign(quantityInput(0), properties, { name: `units of line ${index}` }) };
  });
  const stock = rows.filter(({ line }) => line.stock);
  const suggest = () => {
    const isAllStock = stock.every(({ line, units }) => units.valueAsNumber === most(line));
    for (const { line, units } of rows) if (units.hasAttribute("data-suggested")) units.valueAsNumber = isAllStock ? initial(line) : 0;
  };
  for (const { line, units } of rows) {
    units.toggleAttribute("data-suggested", !line.stock && initial(line) > 0);
    units.oninput = line.stock ? suggest : () => units.removeAttribute("data-suggested");
  }
  const box = make("div", "picker", table([
    ["Item", (row) => row.name],
    ["Up to", (row) => count(most(row.line)), "number"],
    ["Units", (row) => row.units, "number"],
  ], rows));
  const setAll = (quantity: (line: OrderLine) => number) => () => {
    for (const row of rows) row.units.valueAsNumber = quantity(row.line);
    box.dispatchEvent(new Event("input", { bubbles: true }));
  };
  return {
    fields: rows.length ? [box, toolbar(button("All", setAll(most), "small"), button("None", setAll(() => 0), "small"))] : [],
    hasStock: stock.length > 0,
    isUntouched: () => rows.every((row) => Number(row.units.value) === initial(row.line)),
    read: (): LineUnits[] =>
      rows.filter(({ units }) => units.validity.valid && units.valueAsNumber > 0).map((row) => ({ line: row.index, quantity: row.units.valueAsNumber })),
  };
}
