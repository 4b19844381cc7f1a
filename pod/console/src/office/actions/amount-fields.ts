// The fields for a refund's amount and tax. If the order has several tax rates, they also ask which lines an amount is for.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { exact, money, parseAmount } from "../../shared/amounts";
import { amountInput, checkbox, checkboxField, readEntry } from "../fields";
import { itemName } from "../names";
import type { Entered, Terms } from "../refund-terms";
import { button, muted, toolbar } from "../widgets";

export interface AmountFields {
  amount: HTMLInputElement;
  tax: HTMLInputElement;
  lineChoice: HTMLElement;
  /** Throws an error for the user if the amount or the tax is invalid. */
  read(): Pick<Entered, "amount" | "tax" | "taxedLines">;
  /** Reads a form that is being filled in. A half-typed amount counts as none. */
  peek(): Pick<Entered, "amount" | "taxedLines">;
  /** Shows the tax that the terms suggest, and the lines if the terms ask for them. */
  suggest(terms: Terms): void;
}

export function amountFields(order: Order, isAmountRequired: boolean): AmountFields {
  const [amount, tax, lines] = [amountInput(isAmountRequired, "amount"), amountInput(false, "tax"), lineChoice(order)];
  const parse = (control: HTMLInputElement) =>
    readEntry(control, (typed) => (typed.trim() ? parseAmount(typed, order.currency) : undefined));
  return {
    amount,
    tax,
    lineChoice: lines.element,
    read: () => ({ amount: parse(amount), tax: parse(tax), taxedLines: lines.read() }),
    peek() {
      try {
        return { amount: parse(amount), taxedLines: lines.read() };
      } catch {
        return { taxedLines: lines.read() };
      }
    },
    suggest(terms) {
      tax.placeholder = terms.tax === undefined ? "Needed unless you choose lines" : money(terms.tax, order.currency);
      lines.element.hidden = !terms.asksForLines;
    },
  };
}

function lineChoice(order: Order): { element: HTMLElement; read(): number[] } {
  const show = (amount: string) => money(amount, order.currency);
  const rows = order.lines.flatMap((line, index) => {
    const label = `${itemName(line)}: ${show(line.total)} with ${show(line.tax)} of tax`;
    return exact(line.total) > 0n ? [{ index, label, box: checkbox(`tax of line ${index}`) }] : [];
  });
  const chooseAll = () => {
    for (const { box } of rows) box.checked = true;
    element.dispatchEvent(new Event("input", { bubbles: true }));
  };
  const element = make(
    "fieldset",
    "",
    make("legend", "", "Which lines is the amount for?"),
    muted("This order has several tax rates. The lines decide only the tax: their units stay as they are."),
    make("div", "choices", ...rows.map(({ label, box }) => checkboxField(label, box))),
    toolbar(button("The whole order", chooseAll, "small")),
  );
  return { element, read: () => rows.filter(({ box }) => box.checked).map(({ index }) => index) };
}
