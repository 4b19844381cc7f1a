// Shipping an order, releasing a hold, and what all actions on an order share.

import type { Entry, NewPayment, NewRefund, NewShipment, Order, OrderLine } from "kassa-client";
import { path } from "kassa-client/transport";
import { min, money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { describeDebt, outstanding, paidOutVia } from "../../shared/debts";
import { laterEntries } from "../../shared/history";
import { isRefundedInFull, type LineUnits, refundedByAmount, unitsToShip, unshippedUnits } from "../../shared/pricing";
import { kindOf } from "../../shared/refund";
import { orderTitle, present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { nextParcelPath, slipPath } from "../addresses";
import { kassa } from "../api";
import { field, noteInput } from "../fields";
import { describeUnits, learnNames } from "../names";
import { hasRight } from "../rights";
import { hasLevel4 } from "../settings";
import { scannedSku } from "../warnings";
import { address, type Warning } from "../widgets";
import { orderChanges } from "./changes";
import type { Draft, Offer, Subject } from "./dialog";
import { unitPicker } from "./unit-picker";

/** kassa's limits for the shipments of an order, and likewise for its refunds. */
const RECORDS_MAX = 64;
const RECORDED_LINES_MAX = 4096;

/** Reads an order with the names of its items. */
export async function readOrder(ref: string) {
  const order = await kassa().getOrderByRef(ref);
  await learnNames(order.lines);
  return order;
}

export const readEntries = (order: Order): Promise<Entry[]> =>
  laterEntries(order, (paging) => kassa().listCustomerEntries(order.customer, paging).page({ maxRequests: 1 }));

export const orderSubject = (seen: Order, actions: Subject<Order>["actions"]): Subject<Order> =>
  ({ title: orderTitle(seen), seen, read: () => kassa().getOrderByRef(seen.ref), changes: orderChanges, actions });

export const shipping = (order: Order): Offer<Order>[] => (unshippedUnits(order).length ? [["Ship", ship, "warehouse"]] : []);

function ship(order: Order): Draft {
  const left = (line: OrderLine) => unitsToShip(order, line);
  const [picker, tracking] = [unitPicker(order, left, left), noteInput()];
  // A scanner types into the field that has the focus.
  tracking.autofocus = true;
  return {
    title: `Ship order ${isolate(order.id)}`,
    warnings: [refundWarning(order), cancellationWarning(order)],
    fields: [...picker.fields, field("Tracking number (optional)", tracking)],
    plan(id) {
      const [lines, reference] = [picker.read(), tracking.value.trim() || undefined];
      if (!lines.length) throw new Error("Choose at least one unit to ship.");
      const shipsRest = picker.isUntouched() && isFull([...order.shipments, ...(order.voided_shipments ?? [])], lines);
      return {
        ...put(order, `shipments/${id}`, { lines: shipsRest ? undefined : lines, reference }),
        question: `Ship ${unitCount(lines)}?`,
        warnings: [scannedSku(order, reference)],
        effects: present(
          ...describeUnits(order, lines),
          reference && `Tracking number: ${isolate(reference)}`,
          picker.isUntouched() ? `Nothing of order ${isolate(order.id)} is then left to pack.` : `The rest of order ${isolate(order.id)} stays on the list to pack.`,
        ),
        done: `Shipped ${unitCount(lines)}.`,
        onward: ["Next parcel", nextParcelPath(order.ref)],
        redirect: [address(slipPath(order.ref)), address(slipPath(order.ref), { shipment: id })],
      };
    },
  };
}

/** A printed slip can be older than the page. */
function cancellationWarning(order: Order) {
  const last = order.refunds.findLast((refund) => refund.unshipped);
  return !!last && `Units were cancelled on ${showTime(last.time)}. Do not pack from an older slip.`;
}

export function refundWarning(order: Order) {
  const isOnlyRefunded = order.refunds.every((refund) => kindOf(order, refund) === "refund");
  const how = isOnlyRefunded ? "refunded" : "refunded, charged back or written off";
  if (isRefundedInFull(order)) {
    const advice = hasRight("shop") ? "Cancel its units" : "Ask a colleague to cancel its units";
    return `This order is ${how} in full. ${advice}, unless the customer gets them for free.`;
  }
  const [amount, withdrawn] = [refundedByAmount(order), min(paidOutVia(order, "provider"), outstanding(order))];
  const findings = present(
    amount > 0n && `${money(amount, order.currency)} was ${how} as an amount.`,
    withdrawn > 0n && `The customer owes ${money(withdrawn, order.currency)} after a chargeback or a refund in the provider's dashboard.`,
  );
  return findings.length > 0 && `${findings.join(" ")} Check in the history that all units are still wanted.`;
}

/** For a write that gives up money, but stops no parcel. */
export function parcelWarning(order: Order): Warning {
  const toPack = unshippedUnits(order);
  return toPack.length > 0 && `The order stays on the list to pack with ${unitCount(toPack)}. Use Cancel to stop that parcel.`;
}

/** Says who owes what after a write that adds `change` to what is outstanding. */
export const debtAfterwards = (order: Order, change: bigint): string =>
  `Afterwards, ${describeDebt(outstanding(order) + change, order.currency)}.`;

export const release = (order: Order): Draft => ({
  plan: () => ({
    method: "POST",
    path: path`orders/${order.ref}/release`,
    body: {},
    question: `Cancel the unpaid order of ${money(order.total, order.currency)}?`,
    effects: present(
      "Its units go back on sale, and the order can no longer be paid.",
      order.wallet_amount !== "0" && `${money(order.wallet_amount, order.currency)} goes back to the customer's wallet.`,
    ),
    done: "Cancelled the hold.",
  }),
});

/** A shipment, a refund or a payment for this version of the order. Below level 4, only the office compares the versions. */
export function put({ ref, version }: Order, below: string, body: NewPayment | NewRefund | NewShipment) {
  const order = path`orders/${ref}`;
  return { method: "PUT" as const, path: `${order}/${below}`, body: hasLevel4() ? { ...body, if_version: version } : body, ifOrder: { path: order, version } };
}

/** A full order takes only a request without lines, which means all remaining units. */
export const isFull = (records: { lines: LineUnits[] }[], added: LineUnits[]) =>
  records.length >= RECORDS_MAX || records.flatMap((record) => record.lines).length + added.length > RECORDED_LINES_MAX;
