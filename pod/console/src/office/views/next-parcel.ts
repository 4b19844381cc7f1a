// Finds the parcel to pack after a shipment.

import { orderPath } from "../addresses";
import { kassa, PAGING } from "../api";
import { hasLevel4 } from "../settings";
import { address } from "../widgets";
import { parcelQuery } from "./order-list";

/** Goes down the list to pack, and only then begins again at its top. So a parcel that was skipped does not come up every time. */
export async function nextParcelAddress(ref: string) {
  const { created_at } = await kassa().getOrderByRef(ref);
  const furtherDown = hasLevel4() ? { from: created_at } : { to: created_at };
  for (const times of [furtherDown, {}]) {
    const { data } = await kassa().findOrders({ ...parcelQuery(), ...times, limit: 2 }).page(PAGING);
    const next = data.find((order) => order.ref !== ref);
    if (next) return address(orderPath(next.ref));
  }
  return address("orders", { show: "pack" });
}
