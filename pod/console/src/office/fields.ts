// Forms and their fields.

import { make } from "../dom";
import { plainText } from "../text";
import { type Currency, currencyName } from "./amounts";
import type { Child } from "./widgets";

/** kassa's limit for a reason, a reference or a name. */
const NOTE_BYTES_MAX = 256;

export function form(className: string, submit: () => void, ...children: Child[]) {
  const onsubmit = (event: Event) => {
    event.preventDefault();
    submit();
  };
  return Object.assign(make("form", className, ...children), { onsubmit });
}

export const input = (properties: Partial<HTMLInputElement>): HTMLInputElement => Object.assign(make("input"), { autocomplete: "off" }, properties);

export const quantityInput = (least: number) => input({ type: "number", inputMode: "numeric", min: String(least), required: true });

export const amountInput = (required: boolean) => input({ inputMode: "decimal", required });

export const noteInput = (required = false) => input({ maxLength: NOTE_BYTES_MAX, ...(required && { required, pattern: ".*\\S.*", title: "Spaces alone are not enough" }) });

export const select = (options: [value: string, text: string][]) =>
  make("select", "", ...options.map(([value, text]) => new Option(plainText(text), value)));

export const field = (label: string, control: HTMLElement) => make("label", "field", make("span", "", label), control);

export const checkboxField = (label: string, box: HTMLInputElement) => make("label", "check", box, make("span", "", label));

/** A choice among the `known` currencies, the unnamed one, and any other by its code. */
export function currencyChoice(known: Currency[]) {
  const offered = [...new Set([...known, null])].map((currency): [string, string] => [currency ?? "", currencyName(currency)]);
  const choice = select([...offered, ["other", "Another currency …"]]);
  const code = input({ pattern: "[A-Za-z]{3}", title: "Three letters, such as EUR", required: true, disabled: true });
  const codeField = Object.assign(field("Three-letter code", code), { hidden: true });
  choice.onchange = () => void (codeField.hidden = code.disabled = choice.value !== "other");
  return {
    fields: [field("Currency", choice), codeField],
    read: (): Currency => (code.disabled ? choice.value || null : code.value.toUpperCase()),
  };
}
