// Says how an order, an item or a wallet differs from the one that the user has seen.

import type { Customer, Item, Order } from "kassa-client";
import { capitalize, count } from "../../dom";
import { type Currency, money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { paymentsOf } from "../../shared/debts";
import { describePayment } from "../../shared/payment";
import { kindOf } from "../../shared/refund";
import { balancesOf, locationName, locationsOf, present, pricesOf } from "../../shared/wording";
import { isolate } from "../../text";
import { itemName, listUnits } from "../names";

export function orderChanges(seen: Order, now: Order): string[] {
  const refunds = now.refunds.slice(seen.refunds.length).map((refund) => {
    const units = listUnits(now, refund.lines);
    if (refund.unshipped) return `Cancelled: ${units}. Do not send these units.`;
    const sum = money((refund.voided ?? refund).amount, now.currency);
    const kind = kindOf(now, refund);
    return `${kind === "refund" ? "Refunded" : capitalize(kind)}: ${sum}${units && ` for ${units}`}.`;
  });
  const voids = now.refunds.map((refund, index) => {
    const before = seen.refunds[index];
    if (!refund.voided || before?.voided) return false;
    // A refund tells its kind only until it is voided.
    const kind = before ? kindOf(seen, before) : kindOf(now, refund);
    return `A ${kind} of ${money(refund.voided.amount, now.currency)} was voided.`;
  });
  const failures = now.refunds.map(({ failed }, index) =>
    failed && !seen.refunds[index]?.failed && `A refund has failed: ${money(failed.amount, now.currency)} has not reached the card.`);
  const payments = paymentsOf(now).slice(paymentsOf(seen).length).map((payment) => `${describePayment(payment, now.currency)}.`);
  const changes = present(
    now.state !== seen.state && (now.replaced_by ? `Order ${isolate(now.replaced_by)} has replaced this order.` : `The order is now ${now.state}.`),
    now.expires_at !== seen.expires_at && now.expires_at && `The hold now lasts until ${showTime(now.expires_at)}.`,
    ...shipmentChanges(seen, now),
    ...refunds,
    ...failures,
    ...voids,
    ...payments,
  );
  return changes.length || now.version === seen.version ? changes : ["See the order's history."];
}

function shipmentChanges(seen: Order, now: Order) {
  const find = (order: Order, id: string) => order.shipments.find((shipment) => shipment.id === id);
  return [
    ...seen.shipments.map(({ id, lines }) => !find(now, id) && `A shipment was voided: ${listUnits(now, lines)}.`),
    ...now.shipments.map(({ id, lines, reference }) => {
      const before = find(seen, id);
      if (!before) return `Shipped: ${listUnits(now, lines)}.`;
      return !!reference && before.reference !== reference && `A parcel got the tracking number ${isolate(reference)}.`;
    }),
  ];
}

export function itemChanges(seen: Item, now: Item): string[] {
  const before = new Map(locationsOf(seen));
  const stock = locationsOf(now).flatMap(([id, units]) =>
    ([["on_hand", "on hand"], ["held", "held"], ["committed", "to pack"]] as const).map(([kind, name]) => {
      const old = before.get(id)?.[kind] ?? 0;
      return old !== units[kind] && `${locationName(id)} went from ${count(old)} to ${count(units[kind])} ${name}.`;
    }));
  return present(
    itemName(now) !== itemName(seen) && `The item is now called ${itemName(now)}.`,
    now.for_sale !== seen.for_sale && `The item is now ${now.for_sale ? "on" : "off"} sale.`,
    ...amountChanges("price", pricesOf(seen), pricesOf(now)),
    ...stock,
  );
}

export const walletChanges = (seen: Customer, now: Customer) => amountChanges("balance", balancesOf(seen), balancesOf(now), "0");

function amountChanges(name: string, seen: Map<Currency, string>, now: Map<Currency, string>, ifMissing?: string) {
  return [...new Set([...seen.keys(), ...now.keys()])].flatMap((currency) => {
    const show = (amount = ifMissing) => (amount ? money(amount, currency) : "none");
    const [from, to] = [show(seen.get(currency)), show(now.get(currency))];
    return from === to ? [] : [`The ${name} went from ${from} to ${to}.`];
  });
}
