// The form in which a packer takes a share of the parcels, and the list of that share.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { field, form, quantityInput } from "../fields";
import { currentShare, isInShare, PACKERS_MAX, takeShare } from "../shares";
import { go, type List, muted, type Query } from "../widgets";

/** `query` is the address of the list's first page. */
export function shareForm(query: Query): HTMLElement {
  const share = currentShare();
  const numberInput = (value: number, max: number) =>
    Object.assign(quantityInput(1), { value: String(value), max: String(max) });
  const packer = numberInput(share.packer, share.packers);
  const packers = Object.assign(numberInput(share.packers, PACKERS_MAX), { ariaLabel: "of how many packers" });
  packers.oninput = () => {
    packer.max = packers.value;
  };
  const apply = () => {
    takeShare({ packer: packer.valueAsNumber, packers: packers.valueAsNumber });
    go("orders", query);
  };
  const explanation =
    share.packers > 1
      ? `This list and Next parcel have only share ${share.packer} of ${share.packers}. Each other share needs its own packer.`
      : "Several packers? Each takes another number, and gets other parcels.";
  const controls = form("inline", apply, field("Packer", packer), field("of", packers), make("button", "", "Set"));
  return make("div", "heading", muted(explanation), controls);
}

export function ownShareOf(list: List<Order>): List<Order> {
  const share = currentShare();
  if (share.packers === 1) return list;
  return {
    ...list,
    pageSize: list.pageSize * share.packers,
    keep: (order) => isInShare(order, share),
    ifEmpty: "Nothing to pack in your share. Other shares may still have parcels.",
  };
}
