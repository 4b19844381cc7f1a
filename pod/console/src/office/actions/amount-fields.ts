// The fields for a refund's amount and tax. If the order has several tax rates, they also ask which rate or which lines an amount is for.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { exact, money, parseAmount } from "../../shared/amounts";
import { hasRates, ratesLeft } from "../../shared/rates";
import { amountInput, checkbox, checkboxField, field, readEntry, select } from "../fields";
import { itemName } from "../names";
import type { Entered, Terms } from "../refund-terms";
import { button, muted, toolbar } from "../widgets";

export interface AmountFields {
  amount: HTMLInputElement;
  /** The choice of a rate or of lines, and the tax. Each is hidden while it does not apply. */
  taxFields: HTMLElement[];
  /** Throws an error for the user if the amount or the tax is invalid. */
  read(): Pick<Entered, "amount" | "tax" | "taxedLines" | "rate">;
  /** Reads a form that is being filled in. A half-typed amount counts as none. */
  peek(): Pick<Entered, "amount" | "taxedLines" | "rate">;
  /** Shows the tax that the terms suggest, and the choices that they need. */
  suggest(terms: Terms): void;
}

/** Without `taxLabel`, the user cannot type a tax. */
export function amountFields(order: Order, isAmountRequired: boolean, taxLabel?: string): AmountFields {
  const [amount, tax, lines] = [amountInput(isAmountRequired, "amount"), amountInput(false, "tax"), lineChoice(order)];
  const [rates, taxField] = [rateChoice(order), field(taxLabel ?? "", tax)];
  const choices = () => ({ taxedLines: lines.read(), rate: rates.read() });
  const parse = (control: HTMLInputElement) =>
    readEntry(control, (typed) => (typed.trim() ? parseAmount(typed, order.currency) : undefined));
  return {
    amount,
    taxFields: [hasRates(order) ? rates.element : lines.element, ...(taxLabel ? [taxField] : [])],
    read: () => ({ amount: parse(amount), tax: taxField.hidden ? undefined : parse(tax), ...choices() }),
    peek() {
      try {
        return { amount: parse(amount), ...choices() };
      } catch {
        return choices();
      }
    },
    suggest(terms) {
      tax.placeholder = terms.tax === undefined ? "Needed unless you choose lines" : money(terms.tax, order.currency);
      lines.element.hidden = !terms.asksForLines;
      rates.element.hidden = !terms.offersRates;
      taxField.hidden = hasRates(order) && terms.taxes.length !== 1;
    },
  };
}

function rateChoice(order: Order): { element: HTMLElement; read(): string | undefined } {
  const options = ratesLeft(order).map(({ rate, amount }): [string, string] => [
    rate,
    `${rate} % (up to ${money(amount, order.currency)})`,
  ]);
  const choice = select([["", "All rates, in proportion to what is left"], ...options]);
  return { element: field("Rate of tax that the amount is for", choice), read: () => choice.value || undefined };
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
