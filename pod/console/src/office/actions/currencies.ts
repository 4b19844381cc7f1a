// Finds out which currencies a shop uses. kassa has no setting for them.

import type { Currency } from "../../shared/amounts";
import { dayAfter, ZONE } from "../../shared/dates";
import { pricesOf } from "../../shared/wording";
import { kassa, PAGING } from "../api";

const DAYS = 30;
const ITEMS_SAMPLED = 25;

/** The currencies of recent sales, the busiest first, and then those of some items' prices. */
export async function shopCurrencies(): Promise<Currency[]> {
  // The currencies only guide the user, so an action goes on without them.
  const nothing = () => ({ data: [] });
  const [sales, items] = await Promise.all([
    kassa().reportSales({ from: dayAfter(new Date(), 1 - DAYS), to: dayAfter(new Date(), 0), zone: ZONE }).catch(nothing),
    kassa().listItems({ limit: ITEMS_SAMPLED }).page(PAGING).catch(nothing),
  ]);
  const sold = sales.data.toSorted((a, b) => b.orders - a.orders).map((row) => row.currency);
  return [...sold, ...items.data.flatMap((item) => [...pricesOf(item).keys()])];
}
