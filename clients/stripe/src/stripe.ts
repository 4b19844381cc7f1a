// The client for Stripe, and how to read its objects. The library repeats a request whose answer is lost, under the same
// idempotency key.

import Stripe from "stripe";

/** The library's default of 80 s would let a refund arrive minutes after the decision to pay it. */
const TIMEOUT_MS = 20_000;

/** `url` is the address of a stand-in. */
export function connectToStripe(key: string, url?: string): Stripe {
  const address = url ? new URL(url) : undefined;
  const isPlain = address?.protocol === "http:";
  return new Stripe(key, {
    telemetry: false,
    timeout: TIMEOUT_MS,
    ...(address && {
      protocol: isPlain ? "http" : "https",
      host: address.hostname,
      port: address.port || (isPlain ? 80 : 443),
    }),
  });
}

/** The id of the refund in kassa that this one pays. A refund made in Stripe's dashboard has none. */
export const kassaIdOf = (refund: Stripe.Refund): string | undefined => refund.metadata?.kassa_refund;

export const hasFailed = ({ status }: Stripe.Refund): boolean => status === "failed" || status === "canceled";

/**
 * The events after which a payment may need work. The webhook gets them, and the job lists them in case a webhook is lost.
 * `payment_intent.payment_failed` matters only if the order is already paid. A hold stays, since the customer may try another card.
 */
export const EVENT_TYPES: Stripe.Event.Type[] = [
  "payment_intent.amount_capturable_updated",
  "payment_intent.canceled",
  "payment_intent.payment_failed",
  "payment_intent.succeeded",
  "refund.created",
  "refund.failed",
  "refund.updated",
  "charge.dispute.funds_withdrawn",
  "charge.dispute.funds_reinstated",
  "charge.dispute.closed",
];

/** The id of the payment to settle after this event, if any. */
export function paymentOf({ type, data }: Stripe.Event): string | undefined {
  if (!EVENT_TYPES.includes(type)) return undefined;
  const subject = data.object as Stripe.PaymentIntent | Stripe.Refund | Stripe.Dispute;
  if (subject.object !== "refund" && subject.object !== "dispute") return subject.id;
  return typeof subject.payment_intent === "string" ? subject.payment_intent : undefined;
}

export const isPaymentId = (id: string): boolean => /^pi_\w{1,250}$/.test(id);

/** Returns undefined if Stripe does not know the payment. */
export async function findPayment(stripe: Stripe, id: string): Promise<Stripe.PaymentIntent | undefined> {
  try {
    return isPaymentId(id) ? await stripe.paymentIntents.retrieve(id) : undefined;
  } catch (error) {
    if (isRefusedByStripe(error) && error.statusCode === 404) return undefined;
    throw error;
  }
}

/** Stripe has clearly said no. After any other error, the request may have taken effect. */
export const isRefusedByStripe = (error: unknown): error is InstanceType<typeof Stripe.errors.StripeError> =>
  error instanceof Stripe.errors.StripeCardError || error instanceof Stripe.errors.StripeInvalidRequestError;
