// What has happened to an order and who did it.

import type { Entry, Order, OrderLine, OrderPayment, Page, Refund, Shipment, VoidedShipment } from "kassa-client";
import { isolate } from "../text.ts";
import { decimal, money } from "./amounts.ts";
import { failedPart, offsetOf, paymentsOf } from "./debts.ts";
import { describeRate } from "./order.ts";
import { describePayment } from "./payment.ts";
import type { LineUnits } from "./pricing.ts";
import { hasRates, toParts } from "./rates.ts";
import { describeParts, describeVoidedParts, type Kind, kindOf, type Parts, SETTLED } from "./refund.ts";
import { nameUnits, present, unitCount } from "./wording.ts";

/** How far back the customer's statement is searched. */
const STATEMENT_PAGES_MAX = 8;
const STATEMENT_PAGE_SIZE = 250;

export interface Step {
  time: string;
  title: string;
  actor?: string | null;
  units?: string[];
  details?: string[];
  isVoided?: boolean;
  /** The shipment or the refund that this step has made, unless it is voided. */
  shipment?: Shipment;
  refund?: Refund;
}

/** What each page words in its own way. */
export interface Style {
  itemName(line: OrderLine): string;
  showTime(time: string): string;
}

/** The entry of each version after the order's first. Only entries name actors, and steps such as an expiry. */
export async function laterEntries(
  { ref, version }: Order,
  read: (paging: { cursor: string | null; limit: number }) => Promise<Page<Entry>>,
) {
  const entries: Entry[] = [];
  let cursor: string | null = null;
  for (let pages = 0; entries.length < version - 1 && pages < STATEMENT_PAGES_MAX; pages++) {
    const page = await read({ cursor, limit: STATEMENT_PAGE_SIZE });
    entries.push(
      ...page.data.filter(({ order }) => order?.ref === ref && order.version > 1 && order.version <= version),
    );
    if (!page.has_more) break;
    cursor = page.cursor;
  }
  return entries.reverse();
}

/** Says what the steps lack, if anything. */
export const missingSteps = (order: Order, entries: Entry[]) =>
  entries.length < order.version - 1 &&
  "Some changes, or who made them, are too far back in the customer's statement to show.";

/** Oldest first. */
export function stepsOf(order: Order, entries: Entry[], style: Style) {
  const wasPaidAtOnce = order.paid_at === order.created_at;
  const sale = order.payment === "invoice" ? "Placed and invoiced" : "Placed and paid";
  const name = (lines: LineUnits[], most?: number) => nameUnits(order, lines, style.itemName, most);
  const steps = present<Step>(
    { time: order.created_at, title: !order.payment ? "Released" : wasPaidAtOnce ? sale : "Placed" },
    !wasPaidAtOnce && order.paid_at && { time: order.paid_at, title: "Paid" },
    ...(order.voided_shipments ?? []).flatMap((shipment) => voidedShipmentSteps(shipment, entries, name)),
    ...order.shipments.map((shipment) => ({ ...shipmentStep(shipment, entries, name), shipment })),
    ...order.refunds.flatMap((refund) => refundSteps(order, refund, entries, name)),
    ...paymentsOf(order).map((payment) => paymentStep(order, payment, entries)),
    ...entries.map((entry) => entryStep(order, entry, style)),
  );
  return steps.sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
}

type NameUnits = (lines: LineUnits[], most?: number) => string[];

const shipmentActor = (entries: Entry[], id: string, kind: string) =>
  entries.find((entry) => entry.shipment === id && entry.kind === kind)?.actor;

const shipmentStep = (shipment: Shipment, entries: Entry[], name: NameUnits): Step => ({
  time: shipment.time,
  title: `Shipped ${unitCount(shipment.lines)}`,
  actor: shipmentActor(entries, shipment.id, "order.shipped"),
  units: name(shipment.lines, Infinity),
  details: present(shipment.reference && `Tracking number: ${isolate(shipment.reference)}`),
});

const voidedShipmentSteps = ({ voided, ...shipment }: VoidedShipment, entries: Entry[], name: NameUnits): Step[] => [
  { ...shipmentStep(shipment, entries, name), isVoided: true },
  {
    time: voided.time,
    title: `Voided the shipment of ${unitCount(shipment.lines)}`,
    actor: shipmentActor(entries, shipment.id, "order.shipment_voided"),
    details: [`Reason: ${isolate(voided.reason)}`],
  },
];

const paymentStep = (order: Order, payment: OrderPayment, entries: Entry[]): Step => ({
  time: payment.time,
  title: describePayment(payment, order.currency),
  actor: entries.find((entry) => entry.payment === payment.id)?.actor,
  details: present(
    payment.reference && `Reference: ${isolate(payment.reference)}`,
    payment.reason && `Reason: ${isolate(payment.reason)}`,
    `Id: ${isolate(payment.id)}`,
  ),
});

/** How the titles of a refund and of its void begin. The amount follows. */
const REFUND_TITLES: Record<Kind, [string, string]> = {
  refund: ["Refunded", "Voided the refund of"],
  chargeback: [`${SETTLED} of`, `Voided the ${SETTLED.toLowerCase()} of`],
  "write-off": ["Wrote off", "Voided the write-off of"],
};

/** A failure moves the card's part into the offset. */
const partsBeforeFailure = (refund: Refund): Parts => ({
  ...refund,
  external_amount: refund.failed?.amount ?? refund.external_amount,
  offset_amount: decimal(offsetOf(refund) - failedPart(refund)),
});

function refundSteps(order: Order, refund: Refund, entries: Entry[], name: NameUnits): Step[] {
  const [{ failed, voided }, { amount, tax, taxes }] = [refund, refund.voided ?? refund];
  const show = (amount: string) => money(amount, order.currency);
  const own = entries.filter((entry) => entry.refund === refund.id);
  const [failureEntry, voidEntry] = ["order.refund_failed", "order.refund_voided"].map((kind) =>
    own.find((entry) => entry.kind === kind),
  );
  const firstEntry = own.find((entry) => entry !== failureEntry && entry !== voidEntry);
  // A voided refund shows parts of 0.
  const parts = voided ? (firstEntry ?? {}) : partsBeforeFailure(refund);
  const [title, voidTitle] = REFUND_TITLES[kindOf(order, refund, parts)];
  const step = {
    time: refund.time,
    title: refund.unshipped ? `Cancelled ${unitCount(refund.lines)} for ${show(amount)}` : `${title} ${show(amount)}`,
    actor: firstEntry?.actor,
    units: name(refund.lines, Infinity),
    details: present(
      ...restocking(order, refund, name),
      order.tax !== "0" && !hasRates(order) && `Includes ${show(tax)} of tax`,
      ...toParts(taxes).map((part) => describeRate(order, part)),
      ...describeParts(parts, order.currency, !!(failed || voided)),
      refund.reference && `Provider's reference: ${isolate(refund.reference)}`,
      refund.reason && `Reason: ${isolate(refund.reason)}`,
      // The list of kassa-stripe names a refund by its id.
      `Id: ${isolate(refund.id)}`,
    ),
  };
  return present<Step>(
    // A void takes back only the money, so a cancellation still stands.
    voided ? { ...step, isVoided: !refund.unshipped } : { ...step, refund },
    failed && {
      time: failed.time,
      title: `Refund failed: ${show(failed.amount)} has not reached the card`,
      actor: failureEntry?.actor,
      details: [`Reason: ${isolate(failed.reason)}`],
    },
    voided && {
      time: voided.time,
      title: `${voidTitle} ${show(amount)}`,
      actor: voidEntry?.actor,
      details: [...describeVoidedParts(voidEntry ?? {}, order.currency), `Reason: ${isolate(voided.reason)}`],
    },
  );
}

function restocking(order: Order, { lines }: Refund, name: NameUnits) {
  const stock = lines.filter(({ line }) => order.lines[line]!.stock);
  const [restocked, others] = [stock.filter(({ restock }) => restock), stock.filter(({ restock }) => !restock)];
  if (restocked.length && others.length)
    return [`Back on sale: ${name(restocked).join(", ")}`, `Not back on sale: ${name(others).join(", ")}`];
  return stock.length ? [restocked.length ? "The units went back on sale" : "The units did not go back on sale"] : [];
}

/** A step that the order itself does not show. */
function entryStep(
  order: Order,
  { kind, time, actor, expires_at, shipment_reference }: Entry,
  { showTime }: Style,
): Step | null {
  switch (kind) {
    case "order.extended":
      return { time, title: "Hold extended", details: [`Until ${showTime(expires_at!)}`] };
    case "order.released":
      return { time, title: order.replaced_by ? `Replaced by order ${isolate(order.replaced_by)}` : "Hold released" };
    case "order.expired":
      return { time, title: "Hold expired" };
    case "order.paid":
      return order.paid_at ? null : { time, title: "Paid" };
    case "order.shipment_tracked":
      return { time, title: "Added a tracking number", actor, details: present(shipment_reference).map(isolate) };
    default:
      return null;
  }
}
