// The client for Stripe. The library repeats a request whose answer is lost, under the same idempotency key.

import Stripe from "stripe";

const { STRIPE_SECRET_KEY = "", STRIPE_WEBHOOK_SECRET = "", STRIPE_URL } = process.env;

if (!/^[sr]k_test_/.test(STRIPE_SECRET_KEY)) throw new Error("STRIPE_SECRET_KEY must be a test key (sk_test_…): this example must not move real money.");
if (!STRIPE_WEBHOOK_SECRET) throw new Error("STRIPE_WEBHOOK_SECRET is not set. `stripe listen` prints that secret (whsec_…).");

const standIn = STRIPE_URL ? new URL(STRIPE_URL) : null;

export const stripe = new Stripe(STRIPE_SECRET_KEY, {
  telemetry: false,
  ...(standIn && { protocol: "http", host: standIn.hostname, port: standIn.port }),
});

/** Throws unless Stripe has signed exactly this body within the last five minutes. */
export const verifyEvent = (body: string, signature: string) => stripe.webhooks.constructEvent(body, signature, STRIPE_WEBHOOK_SECRET);

/** The refund in kassa that this one pays. A refund made in Stripe's dashboard has none. */
export const kassaIdOf = (refund: Stripe.Refund) => refund.metadata?.kassa_refund;

export const hasFailed = ({ status }: Stripe.Refund) => status === "failed" || status === "canceled";

/**
 * The events after which a payment may need work. The webhook gets them, and the reconciler lists them in case a webhook is lost.
 * `payment_intent.payment_failed` needs nothing: the hold stays, since the customer may try another card.
 */
export const EVENT_TYPES: Stripe.Event.Type[] = [
  "payment_intent.amount_capturable_updated", "payment_intent.canceled",
  "refund.created", "refund.failed", "refund.updated",
  "charge.dispute.funds_withdrawn", "charge.dispute.funds_reinstated", "charge.dispute.closed",
];

/** The id of the payment to settle after this event, if any. */
export function paymentOf({ type, data }: Stripe.Event): string | undefined {
  if (!EVENT_TYPES.includes(type)) return undefined;
  const subject = data.object as Stripe.PaymentIntent | Stripe.Refund | Stripe.Dispute;
  if (subject.object !== "refund" && subject.object !== "dispute") return subject.id;
  // kassa already has the shop's own refunds.
  if (subject.object === "refund" && kassaIdOf(subject) && !hasFailed(subject)) return undefined;
  return typeof subject.payment_intent === "string" ? subject.payment_intent : undefined;
}

/** Stripe has clearly said no. After any other error, the request may have taken effect. */
export const isRefusedByStripe = (error: unknown) =>
  error instanceof Stripe.errors.StripeCardError || error instanceof Stripe.errors.StripeInvalidRequestError;
