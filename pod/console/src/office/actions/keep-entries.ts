// Carries what the user has entered over to a form that was built anew, for a later state of its order, item or customer.

import type { Child } from "../widgets";

type Control = HTMLInputElement | HTMLSelectElement;

const controlsOf = (fields: Child[]) =>
  fields.flatMap((field) => (field instanceof Element ? [...field.querySelectorAll<Control>("input, select")] : []));

/** Controls are matched by their names. One with `data-suggested` holds no entry: its form works its value out from the others. */
export function keepEntries(from: Child[], to: Child[]) {
  const earlier = new Map(controlsOf(from).map((control) => [control.name, control]));
  for (const control of controlsOf(to)) {
    const old = earlier.get(control.name);
    if (old?.hasAttribute("data-suggested")) continue;
    if (old) copy(old, control);
    // The user has not chosen the units of a line that was not on offer.
    else if (control.inputMode === "numeric") control.value = "0";
    control.dispatchEvent(new Event("input", { bubbles: true }));
  }
}

function copy(old: Control, control: Control) {
  control.value = old.value;
  if (control instanceof HTMLInputElement) control.checked = (old as HTMLInputElement).checked;
  // Another choice must not take the place of one that is no longer on offer.
  else if (control.selectedIndex < 0)
    control.add(new Option((old as HTMLSelectElement).selectedOptions[0]!.text, old.value, false, true));
}
