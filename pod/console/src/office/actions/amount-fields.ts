// The fields for a refund's money. An order with rates has an amount for each rate, from which the tax follows. Any other order has
// one amount and its tax, and asks which lines the amount is for if their taxes differ.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { exact, money, parseAmount } from "../../shared/amounts";
import { taxLeft } from "../../shared/pricing";
import { atRate, hasRates, ratesLeft } from "../../shared/rates";
import { present } from "../../shared/wording";
import { amountInput, checkbox, checkboxField, field, readEntry } from "../fields";
import { itemName } from "../names";
import { amountControl, type EnteredMoney, type Terms } from "../refund-terms";
import { button, facts, muted, toolbar } from "../widgets";

export interface AmountFields {
  amounts: HTMLElement[];
  /** The choice of lines, and the tax. The choice is hidden while it does not apply. */
  taxFields: HTMLElement[];
  /** Throws an error for the user if an entry is invalid. */
  read(): EnteredMoney;
  /** Reads a form that is being filled in. A half-typed amount counts as none. */
  peek(): EnteredMoney;
  /** Shows what the terms suggest, and the choices that they need. */
  suggest(terms: Terms): void;
}

const NEEDED = "Needed: the amount for these units";

/** `limit` goes into the label of an order without rates, such as "up to €5.00". */
export const amountFields = (order: Order, limit: string): AmountFields =>
  hasRates(order) ? fieldsByRate(order) : fieldsWithTax(order, limit);

const readAmount = ({ currency }: Order, control: HTMLInputElement): bigint | undefined =>
  readEntry(control, (typed) => (typed.trim() ? parseAmount(typed, currency) : undefined));

function peekAmount(order: Order, control: HTMLInputElement): bigint | undefined {
  try {
    return readAmount(order, control);
  } catch {
    return undefined;
  }
}

function fieldsByRate(order: Order): AmountFields {
  const show = (amount: bigint) => money(amount, order.currency);
  const rows = ratesLeft(order).map((left) => ({ ...left, control: amountInput(false, amountControl(left.rate)) }));
  const total = make("div");
  const entries = (read: typeof readAmount) => ({
    byRate: new Map(rows.map(({ rate, control }) => [rate, read(order, control)])),
  });
  return {
    amounts: [
      ...rows.map(({ rate, amount, control }) => field(`Amount ${atRate(rate)} (${show(amount)} is left)`, control)),
      total,
    ],
    taxFields: [],
    read: () => entries(readAmount),
    peek: () => entries(peekAmount),
    suggest({ amount, taxes, missingAmounts }) {
      for (const { rate, control } of rows) {
        control.autofocus = missingAmounts.includes(control.name);
        control.placeholder = control.autofocus ? NEEDED : show(taxes.find((it) => it.rate === rate)?.amount ?? 0n);
      }
      total.hidden = rows.length < 2 || missingAmounts.length > 0;
      total.replaceChildren(facts("facts", [["In all, with tax", show(amount)]]));
    },
  };
}

function fieldsWithTax(order: Order, limit: string): AmountFields {
  const show = (amount: bigint) => money(amount, order.currency);
  const [amount, tax, lines] = [amountInput(false, amountControl()), amountInput(false, "tax"), lineChoice(order)];
  const taxField = order.currency && field(`Tax in the amount (optional, up to ${show(taxLeft(order))})`, tax);
  return {
    amounts: [field(`Amount (${limit})`, amount)],
    taxFields: present(lines.element, taxField),
    read: () => ({ amount: readAmount(order, amount), tax: readAmount(order, tax), taxedLines: lines.read() }),
    peek: () => ({ amount: peekAmount(order, amount), taxedLines: lines.read() }),
    suggest(terms) {
      amount.autofocus = terms.missingAmounts.length > 0;
      amount.placeholder = amount.autofocus ? NEEDED : terms.lines.length || terms.amount ? show(terms.amount) : "";
      tax.placeholder = terms.tax === undefined ? "Needed unless you choose lines" : show(terms.tax);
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
