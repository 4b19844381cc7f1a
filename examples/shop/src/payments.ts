// Card payments: authorize the card, capture the order in kassa, and only then capture the card.
// Each attempt to pay is a PaymentIntent of its own. kassa lets one attempt capture the order, and the others are cancelled.

import { isRefused, type Order } from "kassa-client";
import Stripe from "stripe";
import { correctOrder } from "./corrections.js";
import { toStripeAmount } from "./currencies.js";
import { kassa } from "./kassa.js";
import { payRefunds, undoSale } from "./refunds.js";
import { alertStaff } from "./staff.js";
import { isRefusedByStripe, stripe } from "./stripe.js";

/** Reserves the money on the card. Returns the id of the payment, or null if the card is declined. */
export async function authorize(order: Order, attempt: string, paymentMethod: string): Promise<string | null> {
  try {
    const { id } = await stripe.paymentIntents.create({
      amount: toStripeAmount(order.external_amount, order.currency),
      currency: order.currency!.toLowerCase(),
      allowed_payment_method_types: ["card"],
      payment_method: paymentMethod,
      capture_method: "manual",
      confirm: true,
      metadata: { kassa_order: order.ref },
    }, { idempotencyKey: `${order.ref}-${attempt}-${paymentMethod}` });
    return id;
  } catch (error) {
    if (error instanceof Stripe.errors.StripeCardError) return null;
    throw error;
  }
}

/**
 * Does whatever is left to do until kassa and Stripe agree about a payment. The return page, the webhook and the reconciler all call this.
 * Only the present state of both systems counts, so calls may come late, twice or at the same time. After an error, call again.
 */
export async function settle(id: string): Promise<void> {
  let payment: Stripe.PaymentIntent = await stripe.paymentIntents.retrieve(id);
  const ref = payment.metadata.kassa_order;
  // The Stripe account may serve other programs too.
  if (!ref) return;
  let order = await kassa.getOrderByRef(ref);

  if (payment.status === "requires_capture") {
    const isRightAmount = payment.currency.toUpperCase() === order.currency && payment.amount === toStripeAmount(order.external_amount, order.currency);
    if (isRightAmount) order = await captureOrder(ref, id);
    if (order.state === "paid" && order.reference === null) return alertStaff(id, `order ${ref} was captured without a reference, perhaps for this payment`);
    payment = isRightAmount && order.reference === id ? await captureCard(id) : await cancelAuthorization(id);
  }

  if (order.reference !== id) {
    if (payment.status === "succeeded") alertStaff(id, `the card was charged, but order ${ref} does not name this payment`);
  } else if (payment.status === "succeeded") {
    const corrected = await correctOrder(order, id);
    await payRefunds(corrected.order, id, corrected.refunds);
  } else if (payment.status === "canceled") {
    await undoSale(order, id);
  } else {
    // Only `succeeded` and `canceled` are final. A declined capture may leave the payment open for another card, so close such a payment.
    const { status } = await stripe.paymentIntents.retrieve(id);
    if (status === "requires_payment_method") await cancelAuthorization(id);
    throw new Error(`Payment ${id} had the status ${payment.status}, and must be settled again.`);
  }
}

/** Returns the order after the end of its hold. Its `reference` tells whether this payment has won. */
async function captureOrder(ref: string, reference: string): Promise<Order> {
  try {
    return await kassa.captureOrderByRef(ref, { reference });
  } catch (error) {
    // After any other error the capture may still take effect, so the authorization must stay.
    if (!isRefused(error, "order_expired", "order_released", "order_replaced", "order_paid")) throw error;
    return kassa.getOrderByRef(ref);
  }
}

/** Needs no idempotency key of ours: Stripe captures a payment once. Under a fixed key, Stripe would also replay a 500. */
async function captureCard(id: string): Promise<Stripe.PaymentIntent> {
  try {
    return await stripe.paymentIntents.capture(id);
  } catch (error) {
    if (error instanceof Stripe.errors.StripeCardError) return cancelAuthorization(id);
    return readAfterRefusal(id, error);
  }
}

const cancelAuthorization = (id: string) => stripe.paymentIntents.cancel(id).catch((error) => readAfterRefusal(id, error));

/** A refusal is no fault if the authorization has already ended: another call came first, or the authorization has expired. */
async function readAfterRefusal(id: string, error: unknown): Promise<Stripe.PaymentIntent> {
  if (!isRefusedByStripe(error)) throw error;
  const payment = await stripe.paymentIntents.retrieve(id);
  if (payment.status === "requires_capture") throw error;
  return payment;
}
