// The steps of an order, oldest first. Shipments and refunds are corrected from here.

import type { Entry, Order } from "kassa-client";
import { make } from "../../dom";
import { showTime } from "../../shared/dates";
import { missingSteps, type Step, stepsOf } from "../../shared/history";
import { plural, present } from "../../shared/wording";
import { isolate } from "../../text";
import { actionButtons, type Subject } from "../actions/dialog";
import { orderSubject } from "../actions/order";
import { refundCorrections } from "../actions/refund-corrections";
import { shipmentCorrections } from "../actions/shipment-corrections";
import { slipPath } from "../addresses";
import { lineName } from "../names";
import { link, muted, paragraphs, toolbar } from "../widgets";

/** A step with more lines shows them on request. */
const LINES_UNFOLDED_MAX = 2;

export function history(order: Order, entries: Entry[]) {
  const steps = stepsOf(order, entries, { itemName: lineName, showTime }).map((step) => showStep(step, controlsOf(order, step)));
  return [make("ol", "history", ...steps), ...present(missingSteps(order, entries)).map((note) => muted(note))];
}

const showStep = ({ time, title, actor, units = [], details = [], isVoided }: Step, controls: Node[]) =>
  make("li", isVoided ? "voided" : "",
    make("b", "", isVoided ? make("s", "", title) : title),
    make("small", "", showTime(time), ...present(actor && ` by ${isolate(actor)}`)),
    units.length > LINES_UNFOLDED_MAX
      ? make("details", "", make("summary", "", plural(units.length, "line")), ...paragraphs(units))
      : make("div", "", ...paragraphs(units)),
    ...paragraphs(details),
    toolbar(...controls));

const correctionButtons = (order: Order, actions: Subject<Order>["actions"]) => actionButtons(orderSubject(order, actions), "small");

function controlsOf(order: Order, { shipment, refund }: Step) {
  if (shipment) return [...correctionButtons(order, shipmentCorrections(shipment)), link("Parcel's slip", slipPath(order.ref), { shipment: shipment.id })];
  return refund ? correctionButtons(order, refundCorrections(order.refunds.indexOf(refund))) : [];
}
