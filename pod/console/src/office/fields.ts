// Forms and their fields.

import { make } from "../dom";
import { type Currency, currencyName } from "../shared/amounts";
import { plural } from "../shared/wording";
import { plainText } from "../text";
import type { Child } from "./widgets";
import { WrongEntry } from "./wrong-entry";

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

export const amountInput = (required: boolean, name = "") => input({ inputMode: "decimal", required, name });

export function readEntry<T>({ name, value }: HTMLInputElement, parse: (typed: string) => T): T {
  try {
    return parse(value);
  } catch (error) {
    throw new WrongEntry(name, (error as Error).message);
  }
}

/** How many characters at the end of a note kassa has no room for. */
export const excessOf = (note: string) => [...note.slice(new TextEncoder().encodeInto(note, new Uint8Array(NOTE_BYTES_MAX)).read)].length;

/** Has no `maxLength`, which counts no bytes, and cuts a pasted text in silence. */
export function noteInput(required = false) {
  const note = input(required ? { required, pattern: ".*\\S.*", title: "Spaces alone are not enough" } : {});
  note.oninput = () => {
    const excess = excessOf(note.value);
    note.setCustomValidity(excess ? `This text is too long. Shorten it by ${plural(excess, "character")}.` : "");
  };
  return note;
}

export const select = (options: [value: string, text: string][]) =>
  make("select", "", ...options.map(([value, text]) => new Option(plainText(text), value)));

/** A choice that begins with the value `initial`. If that is empty, the user has to choose. */
export function requiredSelect(options: [value: string, text: string][], initial: string): HTMLSelectElement {
  const choice = select(initial ? options : [["", "Choose …"], ...options]);
  return Object.assign(choice, { required: true, value: initial });
}

/** A form that reopens finds its entries by the controls' names. So a control whose label can change needs a name of its own. */
export function field(label: string, control: HTMLInputElement | HTMLSelectElement) {
  control.name ||= label;
  return make("label", "field", make("span", "", label), control);
}

export const checkbox = (name: string, checked = false) => input({ type: "checkbox", name, checked });

export const checkboxField = (label: string, box: HTMLInputElement) => make("label", "check", box, make("span", "", label));

/** The value of a currency's option. An empty value is no choice. */
const currencyOption = (currency: Currency | undefined): string => (currency === null ? "unnamed" : (currency ?? ""));

/** A choice among the `known` currencies, the unnamed one, and any other by its code. It begins with `initial`, which is one of the `known`. */
export function currencyChoice(known: Currency[], initial: Currency | undefined) {
  const offered = [...new Set([...known, null])].map((currency): [string, string] => [currencyOption(currency), currencyName(currency)]);
  const choice = requiredSelect([...offered, ["other", "Another currency …"]], currencyOption(initial));
  let hasUserChosen = false;
  const code = input({ pattern: "[A-Za-z]{3}", title: "Three letters, such as EUR", required: true, disabled: true });
  const codeField = Object.assign(field("Three-letter code", code), { hidden: true });
  choice.oninput = () => {
    hasUserChosen = true;
    code.disabled = choice.value !== "other";
    codeField.hidden = code.disabled;
  };
  return {
    fields: [field("Currency", choice), codeField],
    /** Preselects another of the `known` currencies, or none, unless the user has chosen one. */
    suggest(currency: Currency | undefined): void {
      if (!hasUserChosen) choice.value = currencyOption(currency);
    },
    read(): Currency {
      if (!code.disabled) return code.value.toUpperCase();
      return choice.value === currencyOption(null) ? null : choice.value;
    },
  };
}
