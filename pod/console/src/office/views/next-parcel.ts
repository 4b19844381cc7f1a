// Finds the parcel to pack after a shipment.

import type { FindOrdersQuery, Order, Page } from "kassa-client";
import { orderPath } from "../addresses";
import { kassa, PAGING } from "../api";
import { hasLevel4 } from "../settings";
import { currentShare, isInShare } from "../shares";
import { address } from "../widgets";
import { parcelQuery } from "./order-list";

/** kassa's limit for a page. */
const PAGE_SIZE_MAX = 1000;

/** Goes down the packer's share of the list, and only then begins again at its top. So a parcel that was skipped does not come up every time. */
export async function nextParcelAddress(ref: string) {
  const { created_at } = await kassa().getOrderByRef(ref);
  const moment = { from: created_at, to: new Date(Date.parse(created_at) + 1).toISOString() };
  const furtherDown = hasLevel4() ? { from: moment.from } : { to: moment.to };
  const searches: [FindOrdersQuery, Set<string>][] = [[furtherDown, await listedUpTo(ref, moment)], [{}, new Set([ref])]];
  for (const [times, passed] of searches) {
    const next = await firstOfShare(times, passed);
    if (next) return address(orderPath(next.ref));
  }
  return address("orders", { show: "pack" });
}

/** Orders of the same millisecond have the same sequence in every list. This list also has the order that has just been shipped. */
async function listedUpTo(ref: string, moment: FindOrdersQuery) {
  const refs = new Set([ref]);
  for await (const order of kassa().findOrders({ ...moment, order: parcelQuery().order })) {
    if (order.ref === ref) break;
    refs.add(order.ref);
  }
  return refs;
}

async function firstOfShare(times: FindOrdersQuery, passed: Set<string>) {
  const share = currentShare();
  const limit = Math.min(passed.size + 2 * share.packers, PAGE_SIZE_MAX);
  for (let cursor: string | null = null; ; ) {
    const page: Page<Order> = await kassa().findOrders({ ...parcelQuery(), ...times, cursor, limit }).page(PAGING);
    const first = page.data.find((order) => !passed.has(order.ref) && isInShare(order, share));
    if (first || !page.has_more || !page.data.length) return first;
    cursor = page.cursor;
  }
}
