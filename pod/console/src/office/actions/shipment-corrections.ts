// Voiding a shipment, and giving a shipment its tracking number later.

import type { Order, Shipment } from "kassa-client";
import { path } from "kassa-client/transport";
import { present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { field, noteInput } from "../fields";
import { describeUnits } from "../names";
import { hasLevel4, hasLevel5 } from "../settings";
import { scannedSku } from "../warnings";
import { muted } from "../widgets";
import type { Draft, Offer } from "./dialog";

export function shipmentCorrections(shipment: Shipment) {
  const tracking: Offer<Order> = ["Add tracking number", (order) => track(order, shipment), "warehouse"];
  const voiding: Offer<Order> = ["Void shipment", (order) => voidShipment(order, shipment), "warehouse"];
  return (order: Order) => {
    const now = order.shipments.find(({ id }) => id === shipment.id);
    return now && hasLevel4() ? present(takesTrackingNumber(now) && tracking, voiding) : [];
  };
}

/** Below level 5, kassa keeps an empty number for good. */
const takesTrackingNumber = ({ reference }: Shipment) => (reference === "" ? hasLevel5() : !reference);

function track(order: Order, { id, lines }: Shipment): Draft {
  const tracking = noteInput(true);
  return {
    title: `Add a tracking number to order ${isolate(order.id)}`,
    fields: [field("Tracking number", tracking)],
    plan() {
      const reference = tracking.value.trim();
      return {
        method: "PUT",
        path: path`orders/${order.ref}/shipments/${id}/reference`,
        body: { reference },
        question: `Add the tracking number ${isolate(reference)}?`,
        warnings: [scannedSku(order, reference)],
        effects: [...describeUnits(order, lines), "The number cannot be changed afterwards."],
        done: "Added the tracking number.",
      };
    },
  };
}

function voidShipment(order: Order, { id, lines }: Shipment): Draft {
  const reason = noteInput(true);
  return {
    title: `Void a shipment of order ${isolate(order.id)}`,
    fields: [muted("Void a shipment only if its parcel never left. A parcel that came back is a refund."), field("Reason (no personal data)", reason)],
    plan: () => ({
      method: "POST",
      path: path`orders/${order.ref}/shipments/${id}/void`,
      body: { reason: reason.value.trim(), if_version: order.version },
      question: `Void the shipment of ${unitCount(lines)}?`,
      effects: [
        ...describeUnits(order, lines),
        "These units are on hand and to pack again.",
        "If these items were counted after the shipment, count them again.",
      ],
      done: "Voided the shipment. The order is on the list to pack.",
    }),
  };
}
