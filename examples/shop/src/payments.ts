// The shop's part of a card payment is the authorization. kassa-stripe captures, refunds and follows disputes.

import type { Order } from "kassa-client/exact";
import { KassaStripe, settingsFromEnv, Stripe, toStripeAmount } from "kassa-stripe";
import { CHANNEL } from "./shop.js";

if (/^[sr]k_live_/.test(process.env.STRIPE_SECRET_KEY ?? "")) throw new Error("STRIPE_SECRET_KEY must be a test key (sk_test_…): this example must not move real money.");

const settings = settingsFromEnv({ ...process.env, KASSA_STRIPE_ORDERS: `channel=${CHANNEL}` });

export const cards = new KassaStripe(settings);

/** Reserves the money on the card. Returns the id of the payment, or null if the card is declined. */
export async function authorize(order: Order, attempt: string, paymentMethod: string): Promise<string | null> {
  try {
    const { id } = await cards.stripe.paymentIntents.create({
      amount: toStripeAmount(order.external_amount, order.currency),
      currency: order.currency!.toLowerCase(),
      allowed_payment_method_types: ["card"],
      payment_method: paymentMethod,
      capture_method: "manual",
      confirm: true,
      metadata: { kassa_order: order.ref, kassa_cluster: settings.cluster },
    }, { idempotencyKey: `${order.ref}-${attempt}-${paymentMethod}` });
    return id;
  } catch (error) {
    if (error instanceof Stripe.errors.StripeCardError) return null;
    throw error;
  }
}
