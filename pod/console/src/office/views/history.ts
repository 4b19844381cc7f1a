// What has happened to an order and who did it, oldest first. Shipments and refunds are corrected from here.

import type { Entry, Order, Refund, Shipment, VoidedShipment } from "kassa-client";
import { make } from "../../dom";
import { money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { plural, present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { actionButtons, type Subject } from "../actions/dialog";
import { orderSubject } from "../actions/order";
import { refundCorrections } from "../actions/refund-corrections";
import { shipmentCorrections } from "../actions/shipment-corrections";
import { slipPath } from "../addresses";
import { kassa } from "../api";
import { describeUnits, listUnits } from "../names";
import { hasLevel4 } from "../settings";
import { link, muted, paragraphs, toolbar } from "../widgets";

/** How far back the customer's statement is searched. */
const STATEMENT_PAGES_MAX = 8;
const STATEMENT_PAGE_SIZE = 250;
/** A step with more lines shows them on request. */
const LINES_UNFOLDED_MAX = 2;

interface Step { time: string; title: string; actor?: string | null; units?: string[]; details?: string[]; isVoided?: boolean; controls?: Node[] }

export function history(order: Order, entries: Entry[]) {
  const wasPaidAtOnce = order.paid_at === order.created_at;
  const steps = present<Step>(
    { time: order.created_at, title: wasPaidAtOnce ? "Placed and paid" : "Placed" },
    !wasPaidAtOnce && order.paid_at && { time: order.paid_at, title: "Paid" },
    ...(order.voided_shipments ?? []).flatMap((shipment) => voidedShipmentSteps(order, shipment, entries)),
    ...order.shipments.map((shipment) => shipmentStep(order, shipment, entries)),
    ...order.refunds.flatMap((refund) => refundSteps(order, refund, entries)),
    ...entries.map((entry) => entryStep(order, entry)),
  );
  return present<Node>(
    make("ol", "history", ...steps.sort((a, b) => Date.parse(a.time) - Date.parse(b.time)).map(showStep)),
    entries.length < order.version - 1 && muted("Some changes, or who made them, are too far back in the customer's statement to show."),
  );
}

/** The entry of each version after the order's first. Only entries name actors, and steps such as an expiry. */
export async function laterEntries({ customer, ref, version }: Order) {
  const entries: Entry[] = [];
  const statement = kassa().listCustomerEntries(customer, { limit: STATEMENT_PAGE_SIZE }).pages();
  for (let pages = 0; entries.length < version - 1 && pages < STATEMENT_PAGES_MAX; pages++) {
    const { done, value: page } = await statement.next();
    if (done) break;
    entries.push(...page.data.filter(({ order }) => order?.ref === ref && order.version > 1 && order.version <= version));
  }
  return entries.reverse();
}

/** Whether the provider had given this money back. Once a refund is voided, only its entries tell. */
export const isSettled = (refund: Refund, entries: Entry[]) =>
  [refund, ...entries.filter((entry) => entry.refund === refund.id)].some(({ settled_amount }) => (settled_amount ?? "0") !== "0");

const showStep = ({ time, title, actor, units = [], details = [], isVoided, controls = [] }: Step) =>
  make("li", isVoided ? "voided" : "",
    make("b", "", isVoided ? make("s", "", title) : title),
    make("small", "", showTime(time), ...present(actor && ` by ${isolate(actor)}`)),
    units.length > LINES_UNFOLDED_MAX
      ? make("details", "", make("summary", "", plural(units.length, "line")), ...paragraphs(units))
      : make("div", "", ...paragraphs(units)),
    ...paragraphs(details),
    toolbar(...controls));

const correctionButtons = (order: Order, actions: Subject<Order>["actions"]) => (hasLevel4() ? actionButtons(orderSubject(order, actions), "small") : []);

const shipmentActor = (entries: Entry[], id: string, kind: string) => entries.find((entry) => entry.shipment === id && entry.kind === kind)?.actor;

const shipmentStep = (order: Order, shipment: Shipment, entries: Entry[]): Step => ({
  time: shipment.time,
  title: `Shipped ${unitCount(shipment.lines)}`,
  actor: shipmentActor(entries, shipment.id, "order.shipped"),
  units: describeUnits(order, shipment.lines, Infinity),
  details: present(shipment.reference && `Tracking number: ${isolate(shipment.reference)}`),
  controls: [...correctionButtons(order, shipmentCorrections(shipment)), link("Parcel's slip", slipPath(order.ref), { shipment: shipment.id })],
});

const voidedShipmentSteps = (order: Order, { voided, ...shipment }: VoidedShipment, entries: Entry[]): Step[] => [
  { ...shipmentStep(order, shipment, entries), isVoided: true, controls: [] },
  {
    time: voided.time,
    title: `Voided the shipment of ${unitCount(shipment.lines)}`,
    actor: shipmentActor(entries, shipment.id, "order.shipment_voided"),
    details: [`Reason: ${isolate(voided.reason)}`],
  },
];

function refundSteps(order: Order, refund: Refund, entries: Entry[]): Step[] {
  const show = (amount: string) => money(amount, order.currency);
  const [{ voided }, { tax }, settled] = [refund, refund.voided ?? refund, isSettled(refund, entries)];
  const actor = (isVoid: boolean) => entries.find((entry) => entry.refund === refund.id && (entry.kind === "order.refund_voided") === isVoid)?.actor;
  const amount = show((voided ?? refund).amount);
  const controls = correctionButtons(order, refundCorrections(order.refunds.indexOf(refund), entries));
  const step = {
    time: refund.time,
    title: refund.unshipped ? `Cancelled ${unitCount(refund.lines)} for ${amount}` : `Refunded ${amount}`,
    actor: actor(false),
    units: describeUnits(order, refund.lines, Infinity),
    details: present(
      ...restocking(order, refund),
      order.tax !== "0" && `Includes ${show(tax)} of tax`,
      refund.external_amount !== "0" && `${show(refund.external_amount)} for the shop's program to pay to the card`,
      refund.wallet_amount !== "0" && `${show(refund.wallet_amount)} to the wallet`,
      settled && "Already given back by the provider",
      refund.reference && `Provider's reference: ${isolate(refund.reference)}`,
      refund.reason && `Reason: ${isolate(refund.reason)}`,
      // The list of kassa-stripe names a refund by its id.
      `Id: ${isolate(refund.id)}`,
    ),
  };
  if (!voided) return [{ ...step, controls }];
  return [
    // A void takes back only the money, so a cancellation still stands.
    { ...step, isVoided: !refund.unshipped },
    { time: voided.time, title: `Voided the refund of ${amount}`, actor: actor(true), details: [`Reason: ${isolate(voided.reason)}`], controls },
  ];
}

function restocking(order: Order, { lines }: Refund) {
  const stock = lines.filter(({ line }) => order.lines[line]!.stock);
  const [restocked, others] = [stock.filter(({ restock }) => restock), stock.filter(({ restock }) => !restock)];
  if (restocked.length && others.length) return [`Back on sale: ${listUnits(order, restocked)}`, `Not back on sale: ${listUnits(order, others)}`];
  return stock.length ? [restocked.length ? "The units went back on sale" : "The units did not go back on sale"] : [];
}

/** A step that the order itself does not show. */
function entryStep(order: Order, { kind, time, actor, expires_at, shipment_reference }: Entry): Step | null {
  switch (kind) {
    case "order.extended": return { time, title: "Hold extended", details: [`Until ${showTime(expires_at!)}`] };
    case "order.released": return { time, title: order.replaced_by ? `Replaced by order ${isolate(order.replaced_by)}` : "Hold released" };
    case "order.expired": return { time, title: "Hold expired" };
    case "order.paid": return order.paid_at ? null : { time, title: "Paid" };
    case "order.shipment_tracked": return { time, title: "Added a tracking number", actor, details: present(shipment_reference).map(isolate) };
    default: return null;
  }
}
