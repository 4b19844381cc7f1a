// Finds out which currencies a shop and a customer use. kassa has no setting for them, so paid orders are the only evidence.
// An order of 0 is none: no money has changed hands, and the shop's program may have left its currency out.

import type { Currency } from "../../shared/amounts";
import { dayAfter, ZONE } from "../../shared/dates";
import { kassa, PAGING } from "../api";

const RECENT_DAYS = 30;
/** How many of a customer's newest orders are searched for paid ones. */
const ORDERS_READ_MAX = 250;

/** Different currencies, or `undefined` if they could not be read. They only guide the user, so an action goes on without them. */
export type Currencies = Currency[] | undefined;

/** The currencies of the shop's recent sales. */
export async function shopCurrencies(): Promise<Currencies> {
  const days = { from: dayAfter(new Date(), 1 - RECENT_DAYS), to: dayAfter(new Date(), 0), zone: ZONE };
  const report = await kassa().reportSales(days).catch(() => undefined);
  // A day with only a refund or a void has a row too.
  return report && currenciesOf(report.data.filter(({ sales }) => sales !== "0"));
}

/** The currencies of the customer's paid orders. */
export async function customerCurrencies(customer: string): Promise<Currencies> {
  const page = await kassa().listOrders(customer, { limit: ORDERS_READ_MAX }).page(PAGING).catch(() => undefined);
  if (!page) return undefined;
  const paid = page.data.filter(({ state, total }) => state === "paid" && total !== "0");
  // The orders that were not read may be paid ones.
  return !paid.length && page.has_more ? undefined : currenciesOf(paid);
}

/** The currency, if there is exactly one. Otherwise the user has to choose. */
export const soleCurrency = (currencies: Currencies): Currency | undefined => (currencies?.length === 1 ? currencies[0] : undefined);

const currenciesOf = (rows: { currency: Currency }[]): Currency[] => [...new Set(rows.map(({ currency }) => currency))];
