// Finds the parcel to pack after a shipment.

import type { FindOrdersQuery, Order, Page } from "kassa-client";
import { orderPath } from "../addresses";
import { kassa, PAGING } from "../api";
import { hasLevel4 } from "../settings";
import { currentShare, isInShare } from "../shares";
import { address } from "../widgets";
import { parcelQuery } from "./order-list";

/** Goes down the packer's share of the list, and only then begins again at its top. So a parcel that was skipped does not come up every time. */
export async function nextParcelAddress(ref: string) {
  const { created_at } = await kassa().getOrderByRef(ref);
  const furtherDown = hasLevel4() ? { from: created_at } : { to: created_at };
  for (const times of [furtherDown, {}]) {
    const next = await firstOfShare(times, ref);
    if (next) return address(orderPath(next.ref));
  }
  return address("orders", { show: "pack" });
}

async function firstOfShare(times: FindOrdersQuery, exceptRef: string) {
  const share = currentShare();
  for (let cursor: string | null = null; ; ) {
    const page: Page<Order> = await kassa().findOrders({ ...parcelQuery(), ...times, cursor, limit: 2 * share.packers }).page(PAGING);
    const first = page.data.find((order) => order.ref !== exceptRef && isInShare(order, share));
    if (first || !page.has_more || !page.data.length) return first;
    cursor = page.cursor;
  }
}
