// Stripe's webhooks. An event only says which payment to look at, so its age and its order do not matter.

import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";
import Stripe from "stripe";
import { paymentOf } from "./stripe.js";

const EVENT_BYTES_MAX = 1024 * 1024;

/** Answers a POST to any path. */
export function webhookApp(stripe: Stripe, secret: string, settle: (payment: string) => Promise<unknown>): Hono {
  const app = new Hono();
  app.post("*", bodyLimit({ maxSize: EVENT_BYTES_MAX }), async (c) => {
    // Throws unless Stripe has signed exactly this body within the last five minutes.
    const event = await stripe.webhooks.constructEventAsync(
      await c.req.text(),
      c.req.header("Stripe-Signature") ?? "",
      secret,
    );
    const payment = paymentOf(event);
    if (payment) await settle(payment);
    return c.body(null, 204);
  });
  app.onError((error, c) => {
    if (error instanceof HTTPException) return error.getResponse();
    if (error instanceof Stripe.errors.StripeSignatureVerificationError) {
      return c.text("The signature is missing, wrong or too old.", 400);
    }
    return c.text("Send this event again later.", 503);
  });
  return app;
}
