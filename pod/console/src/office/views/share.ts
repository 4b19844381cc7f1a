// The form in which a packer takes a share of the parcels, and the list of that share.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { QuantityField } from "../../quantity-field";
import { field, form } from "../fields";
import { currentShare, isInShare, PACKERS_MAX, takeShare } from "../shares";
import { go, type List, muted, type Query } from "../widgets";

/** `query` is the address of the list's first page. */
export function shareForm(query: Query): HTMLElement {
  const share = currentShare();
  const [packer, packers] = [new QuantityField(1, share.packers), new QuantityField(1, PACKERS_MAX)];
  [packer.value, packers.value] = [share.packer, share.packers];
  packers.control.ariaLabel = "of how many packers";
  packers.control.oninput = () => packer.limitTo(packers.value || PACKERS_MAX);
  const apply = () => {
    takeShare({ packer: packer.value, packers: packers.value });
    go("orders", query);
  };
  const explanation =
    share.packers > 1
      ? `This list and Next parcel have only share ${share.packer} of ${share.packers}. Each other share needs its own packer.`
      : "Several packers? Each takes another number, and gets other parcels.";
  const controls = form(
    "inline",
    apply,
    field("Packer", packer.control),
    field("of", packers.control),
    make("button", "", "Set"),
  );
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
