// Leads from a ref to its order, and from a paid order to its payment.

import { isRefused, type Kassa, type Order } from "kassa-client/exact";
import type Stripe from "stripe";
import { findPayment } from "../stripe.js";
import { quote } from "../text.js";
import { isOurs, type Systems } from "./books.js";
import { ownerOf } from "./clusters.js";
import { readFigures } from "./figures.js";
import { type Finding, type Matter, matterOfOrder } from "./matters.js";

/** `ref` may be any text that somebody has put into a payment's metadata. */
export async function findOrder(kassa: Kassa, ref: string): Promise<Order | undefined> {
  try {
    return /^[\w-]{1,128}$/.test(ref) ? await kassa.getOrderByRef(ref) : undefined;
  } catch (error) {
    if (isRefused(error, "order_not_found", "bad_id")) return undefined;
    throw error;
  }
}

/** Finds the payment to settle after a change of an order. If a card should have paid the order and none has, that is a matter. */
export async function paymentOfOrder(systems: Systems, ref: string): Promise<{ payment?: string; matters: Matter[] }> {
  const order = await findOrder(systems.kassa, ref);
  if (!order || !isOurs(systems, order) || order.state !== "paid" || order.external_amount === "0") {
    return { matters: [] };
  }
  const { reference, external_amount, refunded } = order;
  const payment = reference ? await findPayment(systems.stripe, reference) : undefined;
  if (payment?.metadata.kassa_order === ref && ownerOf(systems, payment.metadata) !== "other")
    return { payment: payment.id, matters: [] };
  const finding: Finding = {
    kind: "payment_unknown",
    problem: `The order is paid in kassa, but its payment is not found, so its refunds wait. ${whyUnknown(systems, order, payment)}`,
    nextStep:
      "Do not ship until you know that the order's money has come. " +
      "Pay nothing by hand unless this matter stays and Stripe has not paid that money. " +
      `Ask whoever runs the worker to check its settings${payment ? ` and the metadata of ${payment.id}` : ""}, and to restart it: the waiting refunds may then be paid. ` +
      'Before you pay a refund by hand, press "Refund failed" on it, so that it is never sent. Then enter what you pay with "Record payment". ' +
      "If such orders are not paid through Stripe, narrow KASSA_STRIPE_ORDERS.",
    circumstances: refunded,
  };
  const isComparable = payment && payment.currency.toUpperCase() === order.currency;
  const atStripe = isComparable ? await readFigures(systems.stripe, payment) : null;
  return { matters: [matterOfOrder(order, payment?.id ?? null, external_amount, finding, atStripe)] };
}

function whyUnknown(systems: Systems, { reference }: Order, payment: Stripe.PaymentIntent | undefined): string {
  if (!payment)
    return `Stripe has no payment with the order's reference, ${reference === null ? "null" : quote(reference)}.`;
  if (ownerOf(systems, payment.metadata) !== "other")
    return `Payment ${payment.id} does not have this order's ref as metadata.kassa_order.`;
  return `Payment ${payment.id} has ${quote(payment.metadata.kassa_cluster!)} as metadata.kassa_cluster, and KASSA_STRIPE_CLUSTER is ${quote(systems.cluster)}.`;
}
