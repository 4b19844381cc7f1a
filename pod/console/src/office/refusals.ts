// Words kassa's refusals for a shop's staff. kassa's own `detail` is written for programmers.

import type { Refused } from "kassa-client";
import { sentence } from "../dom";
import { currentToken } from "./token";

export const OUTDATED = "The numbers have changed meanwhile. Please check them again.";
const HOLD_ENDED = "The hold has ended already, so there is nothing to cancel.";
const OTHER_UNITS =
  "Some of these units were shipped, cancelled or returned meanwhile. Check the order's history, and choose the units again.";
const GONE = "kassa no longer has what this page shows, perhaps after a restore. Reload the page.";

/** Every refusal that a form can meet, by its code. */
const TEXTS: Record<string, string> = {
  already_returned:
    "A refund or chargeback has named units of this shipment, so it cannot be voided. Check in the history that this is the right shipment.",
  already_shipped: OTHER_UNITS,
  bad_amount: "The stock or the balance would be larger than kassa can count. Check the number.",
  bad_body: "kassa cannot store one of the entries. Check the numbers, and retype any pasted text.",
  bad_line: GONE,
  count_below_held: "Open orders now need more units than you have counted. Press Review for the next steps.",
  id_reused: "This was entered already, by a colleague or in another tab. Check the history or the statement.",
  insufficient_credit: "The customer's wallet has too little money for this.",
  item_busy: "Customers are buying this item just now. Try again in a moment, or have it taken off sale for the count.",
  location_not_found: GONE,
  not_shipped: "Some of these units have not been shipped. Use Cancel for those.",
  nothing_to_fail: "The provider no longer has anything to pay for this refund. Check the order's history.",
  nothing_to_ship: OTHER_UNITS,
  order_expired: HOLD_ENDED,
  order_full:
    "This order has reached kassa's limit of shipments, refunds or payments. You can still ship or cancel all the remaining units at once, and record a payment of exactly what is owed.",
  order_not_found: "There is no such order. Check the link, or search for the order's number.",
  order_not_paid: "The order is not paid, so nothing can be shipped or refunded.",
  order_paid: "The customer has paid meanwhile. Use Cancel or Refund on the paid order.",
  order_released: HOLD_ENDED,
  order_replaced: "A newer order has replaced this one. Follow the link “Replaced by”, and go on there.",
  out_of_stock: "The location no longer has so many units available. Enter fewer.",
  payment_exceeds_order: "The order cannot take a payment of this size. Check its history, and enter less.",
  reference_used:
    "A chargeback in the order's history has this reference already. If the provider has returned its money, use Void there.",
  refund_exceeds_order: "The order has less left to refund. Check its history, and enter less.",
  refund_not_found: GONE,
  shipment_not_found: GONE,
  shipment_voided: "This shipment was voided meanwhile. If its parcel is to leave, use Ship.",
  too_many_currencies: "The wallet has as many currencies as kassa allows. Choose one of those, or refund to the card.",
  unauthorized: "This token is unknown or revoked, or a proxy has dropped it. Ask the person who runs kassa for help.",
  upgrade_needed: "This needs an upgrade of the cluster. Ask the person who runs kassa.",
  user_not_found: "There is no such customer. Check the link, or search for the customer's id.",
  version_mismatch: OUTDATED,
};

export function wordRefusal({ code, message, problem }: Refused): string {
  if (code === "bad_body" && /^\/(currency|prices)/.test(problem.pointer ?? ""))
    return "kassa knows no such currency. Check its code, such as EUR or GBP.";
  if (code === "unauthorized" && !currentToken()) return "kassa now asks for a token. Reload the page, and sign in.";
  // Without a token, the cause is a proxy's setup, which only kassa's own words explain.
  if (code === "forbidden" && currentToken())
    return "This token does not allow that. Sign in with another, or ask a colleague.";
  return TEXTS[code] ?? `${sentence(message)}.`;
}
