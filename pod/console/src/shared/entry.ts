// A ledger entry in words.

import type { Entry } from "kassa-client";
import { count } from "../dom.ts";
import { isolate } from "../text.ts";
import { exact, money } from "./amounts.ts";
import { paymentParts } from "./order.ts";
import { describePayment } from "./payment.ts";
import { describeParts, describeVoidedParts, isAboveZero, SETTLED } from "./refund.ts";
import { present } from "./wording.ts";

const KINDS: Record<string, string> = {
  "batch.loaded": "Test data loaded",
  "history.forked": "History forked",
  "customer.opened": "Customer created",
  "wallet.adjusted": "Wallet adjusted",
  "order.held": "Order placed",
  "order.extended": "Hold extended",
  "order.paid": "Order paid",
  "order.released": "Hold released",
  "order.expired": "Hold expired",
  "order.shipped": "Order shipped",
  "order.shipment_tracked": "Tracking number added",
  "order.shipment_voided": "Shipment voided",
  "order.refunded": "Refund",
  "order.credited": "Refund",
  "order.refund_settled": SETTLED,
  "order.refund_voided": "Refund voided",
  "order.refund_failed": "Refund failed",
  "order.payment_recorded": "Payment",
  "cart.prepaid": "Cart prepaid",
  "cart.paid": "Cart paid",
  "cart.cancelled": "Cart cancelled",
  "item.opened": "Opening stock",
  "item.repriced": "Price changed",
  "item.changed": "Item changed",
  "stock.adjusted": "Stock adjusted",
  "stock.held": "Held for payment",
  "stock.released": "Back on sale",
  "stock.sold": "Sold",
  "stock.committed": "Sold, to pack",
  "stock.shipped": "Shipped",
  "stock.unshipped": "Shipment voided",
  "stock.returned": "Returned",
  "stock.written_off": "Written off",
};

/** The state of an order after each entry whose amount is the order's total. */
const STATES: Record<string, string> = {
  "order.held": "held",
  "order.extended": "held",
  "order.paid": "paid",
  "order.released": "released",
  "order.expired": "expired",
};

/** The part of a sale's total that is left unpaid. */
const invoicedPart = ({ kind, outstanding_delta }: Entry): bigint =>
  kind === "order.paid" ? exact(outstanding_delta ?? "0") : 0n;

export function entryTitle(entry: Entry) {
  const { kind, settled_amount } = entry;
  if (invoicedPart(entry)) return "Order invoiced";
  return kind === "order.refund_voided" && isAboveZero(settled_amount) ? `${SETTLED} voided` : (KINDS[kind] ?? kind);
}

/** Whether the entry changes an item's price, name or sale. The ledger files those with the units of the unnamed location. */
export const isOfSettings = ({ kind }: Entry) => kind === "item.changed" || kind === "item.repriced";

/** What the title leaves open: an item's new settings, who pays or gets which part of an amount, and the reason. */
export function entryDetails(entry: Entry) {
  const { kind, item, price, reason, shipment_reference } = entry;
  if (item) {
    const prices = Object.entries(item.prices).map(([currency, price]) => money(price, currency));
    return present(
      item.name && isolate(item.name),
      item.for_sale ? "On sale" : "Off sale",
      ...prices,
      item.has_price && money(price!, null),
    );
  }
  if (kind === "item.repriced") return [money(price!, null)];
  return kind.endsWith(".opened") ? [] : present(...partsOfAmount(entry), isolate(reason ?? shipment_reference ?? ""));
}

function partsOfAmount(entry: Entry) {
  const { kind, currency, external_amount, wallet_amount, via } = entry;
  if (kind === "cart.paid") return present(entry.delta === "0" && isAboveZero(entry.amount) && "Prepaid");
  if (!external_amount || !wallet_amount) return [];
  if (via) return [describePayment({ amount: entry.currency_amount ?? entry.amount!, via }, currency)];
  if (kind === "order.refund_failed") return [`${money(external_amount, currency)} has not reached the card`];
  if (kind === "order.refund_voided") return describeVoidedParts(entry, currency);
  if (entry.refund) return describeParts(entry, currency, false);
  const state = STATES[kind];
  const parts = state ? paymentParts(state, { external_amount, wallet_amount }, invoicedPart(entry), currency) : [];
  return parts.map(([name, amount]) => `${name}: ${amount}`);
}

/** An entry without any money, such as the release of an id that was never placed, says nothing about the shop's currency. */
const hasMoney = ({ currency, amount, delta, balance }: Entry) =>
  !!currency || [amount, delta, balance].some(isAboveZero);

/** The total of an order or a cart, or the sum that is refunded, voided or paid. A shipment moves no money. */
export function entryAmount({ kind, order, shipment, amount, currency, currency_amount }: Entry) {
  const wasNeverPlaced = kind === "order.released" && order?.version === 1;
  return amount && !shipment && !wasNeverPlaced ? money(currency_amount ?? amount, currency) : "";
}

/** Money in a customer's entry, and otherwise units. */
const quantity = (entry: Entry, size: string) =>
  entry.account?.type === "customer" ? money(size, entry.currency) : count(BigInt(size));

/** The change of the wallet or of the units on hand, with its sign. Nothing for zero. */
export function entryChange(entry: Entry) {
  const delta = entry.currency_delta ?? entry.delta;
  if (!delta || delta === "0") return "";
  return delta.startsWith("-") ? `−${quantity(entry, delta.slice(1))}` : `+${quantity(entry, delta)}`;
}

/** The wallet in the entry's currency, or the units on hand at the entry's location. */
export function entryBalance(entry: Entry) {
  const balance = entry.currency_balance ?? entry.balance;
  const isShown = entry.account?.type === "customer" ? hasMoney(entry) : !isOfSettings(entry);
  return balance && isShown ? quantity(entry, balance) : "";
}
