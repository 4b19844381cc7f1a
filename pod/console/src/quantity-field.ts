// A field for a whole number. It is a text field, because the browser's number field makes 1200 of "12,00" and 1 of "1.000", and
// lets the mouse wheel change its value.

import { count, make } from "./dom";

/** Digits, or thousands that are grouped as the pages print them. */
const WHOLE_NUMBER = /^(\d+|[1-9]\d{0,2}(,\d{3})+)$/;

/** Keeps its form from being submitted while it holds anything but a whole number in its range. */
export class QuantityField {
  constructor(
    private readonly least: number,
    private most = Number.MAX_SAFE_INTEGER,
    readonly control = make("input"),
  ) {
    Object.assign(control, { type: "text", inputMode: "numeric", autocomplete: "off", required: true });
    control.addEventListener("input", () => this.check());
  }

  /** `NaN` if the field is empty, or its text is refused. */
  get value(): number {
    const text = this.control.value.trim();
    const number = WHOLE_NUMBER.test(text) ? Number(text.replaceAll(",", "")) : NaN;
    return number >= this.least && number <= this.most ? number : NaN;
  }

  set value(quantity: number) {
    this.control.value = String(quantity);
    this.check();
  }

  limitTo(most: number): void {
    this.most = most;
    this.check();
  }

  private check(): void {
    const text = this.control.value.trim();
    const isRefused = this.control.value !== "" && Number.isNaN(this.value);
    const advice = WHOLE_NUMBER.test(text)
      ? `Enter a number from ${count(this.least)} to ${count(this.most)}.`
      : "Enter a whole number without decimals, such as 12 or 1,200.";
    this.control.setCustomValidity(isRefused ? advice : "");
  }
}
