// Payments that may be for one of the package's orders, after a slip in the shop's code: the ref is only on the Checkout Session,
// the payment lacks the cluster's name, or the order lacks the tag. They are listed, and never settled.

import type { Order } from "kassa-client/exact";
import Stripe from "stripe";
import { isRefusedByStripe } from "../stripe.js";
import { isOurs, type Systems } from "./books.js";
import { ownerOf } from "./clusters.js";
import { logOnce } from "./notices.js";
import { findOrder } from "./orders.js";
import { ignored, type Settlement } from "./outcomes.js";
import { hasAmountOf, type Obstacle, stepForStray, strayPayment } from "./strays.js";

/** Far more changes of one basket than a customer makes. Each costs a read. */
const REPLACEMENTS_MAX = 100;
/** Stripe has money for the first two. The third ends the matter of an authorization. */
const LISTED_STATUSES = ["succeeded", "requires_capture", "canceled"];

/** The payment has no `metadata.kassa_order`. Stripe does not copy a session's metadata to its payment. */
export async function paymentWithoutRef(systems: Systems, payment: Stripe.PaymentIntent): Promise<Settlement> {
  const session = LISTED_STATUSES.includes(payment.status) ? await findSession(systems, payment.id) : undefined;
  const ref = session?.metadata?.kassa_order || session?.client_reference_id;
  const order = ref && ownerOf(systems, session.metadata) !== "other" ? await findOrder(systems.kassa, ref) : undefined;
  if (!order) return ignored();
  if (!isOurs(systems, order)) return paymentWithoutTag(systems, payment, order);
  const link = stepToAdd("kassa_order", order.ref, payment);
  return listUnlinked(systems, payment, order, {
    why: "only its Checkout Session has the order's ref: the shop must set payment_intent_data.metadata.kassa_order",
    step: order.reference === payment.id || couldPay(payment, order) ? link : stepForStray(payment, order),
  });
}

/** The payment has no `metadata.kassa_cluster`, so it may pay another cluster's order. It must be neither captured nor cancelled. */
export function paymentWithoutName(systems: Systems, payment: Stripe.PaymentIntent, order: Order): Promise<Settlement> {
  const link = stepToAdd("kassa_cluster", systems.cluster, payment);
  return listUnlinked(systems, payment, order, {
    why: "the payment has no metadata.kassa_cluster with a cluster's name, so it may be for another cluster's order: the shop must set it to the name in KASSA_STRIPE_CLUSTER",
    step: `If the payment is another cluster's, dismiss this matter and do no more. Go on only if this shop has made the payment. ${link}`,
  });
}

const stepToAdd = (key: string, value: string, { id }: Stripe.PaymentIntent) =>
  `In Stripe's dashboard, add ${key} with the value ${value} to the metadata of ${id}. Then ask whoever runs the worker to restart it.`;

/** The payment's order does not match the setting `orders`. */
export async function paymentWithoutTag(
  systems: Systems,
  payment: Stripe.PaymentIntent,
  order: Order,
): Promise<Settlement> {
  if (!LISTED_STATUSES.includes(payment.status) || order.payment === "invoice") return ignored();
  // Another value under the tag's key marks another worker's order. The cluster's name marks a payment that some worker should settle.
  const hasNoTag = Object.keys(systems.orders).every((key) => !Object.hasOwn(order.metadata, key));
  const isForgotten = hasNoTag && payment.metadata.kassa_cluster === systems.cluster;
  if (!isForgotten && !(await replacesOurs(systems, order))) return ignored();
  const capture = payment.status === "succeeded" ? "" : ` Then capture ${payment.id} in Stripe's dashboard.`;
  const byHand =
    `If Stripe shows a refund of ${payment.id}, ship nothing, and refund the rest there. ` +
    `Otherwise, before the hold ends, ask the shop's developers to capture the order with the reference ${payment.id}, which the office cannot do.${capture} ` +
    "If the order is refunded later, pay its refunds at Stripe by hand: none will reach this card by itself.";
  return listUnlinked(systems, payment, order, {
    why: "its order lacks the metadata of KASSA_STRIPE_ORDERS, so the worker leaves the order alone",
    step: `If another program settles this order, dismiss this matter and do no more. ${couldPay(payment, order) ? byHand : stepForStray(payment, order)}`,
  });
}

const couldPay = (payment: Stripe.PaymentIntent, order: Order) => order.state === "held" && hasAmountOf(order, payment);

async function listUnlinked(
  { stripe }: Systems,
  payment: Stripe.PaymentIntent,
  order: Order,
  obstacle: Obstacle,
): Promise<Settlement> {
  // Staff or another program have completed the sale. If the order is the package's, it lists `payment_unknown` by itself.
  if (payment.status === "succeeded" && order.reference === payment.id) return { outcome: "paid", matters: [] };
  return strayPayment(stripe, payment, order, obstacle);
}

async function replacesOurs(systems: Systems, newest: Order): Promise<boolean> {
  let order = newest;
  for (let step = 0; step < REPLACEMENTS_MAX && order.replaces !== null; step++) {
    order = await systems.kassa.getOrder(order.customer, order.replaces);
    if (isOurs(systems, order)) return true;
  }
  return false;
}

async function findSession(systems: Systems, payment_intent: string): Promise<Stripe.Checkout.Session | undefined> {
  try {
    return (await systems.stripe.checkout.sessions.list({ payment_intent, limit: 1 })).data[0];
  } catch (error) {
    // A restricted key needs this right only in a shop that uses Checkout.
    if (!(error instanceof Stripe.errors.StripePermissionError) && !isRefusedByStripe(error)) throw error;
    const line = `Cannot read Checkout Sessions, so a charge whose ref is only on its session is not listed: ${error.message}`;
    logOnce(systems, "sessions", line);
    return undefined;
  }
}
