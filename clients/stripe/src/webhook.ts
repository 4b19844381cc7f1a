// Stripe's webhooks. An event only says which payment to look at, so its age and its order do not matter.

import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";
import Stripe from "stripe";
import { hasWaited } from "./job/time.js";
import { EVENT_TYPES, isRefusedByStripe, paymentOf } from "./stripe.js";
import { messageOf } from "./text.js";

const EVENT_BYTES_MAX = 1024 * 1024;
/** Anybody can reach this route, and must not be able to fill the log. */
const LOG_PAUSE_MS = 60_000;
const SIGNATURE_ADVICE =
  "its signature is missing, wrong or too old. If Stripe has sent it, check STRIPE_WEBHOOK_SECRET, this machine's clock, and that nothing changes the body";

export type Refusal = "signature" | "size" | "error";

export class Webhook {
  readonly refused: Record<Refusal, number> = { signature: 0, size: 0, error: 0 };
  readonly #loggedAtMs: Record<Refusal, number> = { signature: 0, size: 0, error: 0 };
  readonly #app = new Hono();
  readonly #log: (line: string) => void;

  constructor(
    stripe: Stripe,
    secret: string,
    settle: (payment: string) => Promise<unknown>,
    log: (line: string) => void,
  ) {
    this.#log = log;
    this.#app.post("*", bodyLimit({ maxSize: EVENT_BYTES_MAX }), async (c) => {
      const [body, signature] = [await c.req.text(), c.req.header("Stripe-Signature") ?? ""];
      // Throws unless Stripe has signed exactly this body within the last five minutes.
      await stripe.webhooks.signature!.verifyHeaderAsync(body, signature, secret, stripe.webhooks.DEFAULT_TOLERANCE);
      const event = JSON.parse(body);
      const payment = event.object === "v2.core.event" ? await paymentOfThin(stripe, body) : paymentOf(event);
      if (payment) await settle(payment);
      return c.body(null, 204);
    });
    this.#app.onError((error, c) => {
      if (error instanceof HTTPException) {
        this.#report("size", `it has more than ${EVENT_BYTES_MAX} bytes`);
        return error.getResponse();
      }
      if (error instanceof Stripe.errors.StripeSignatureVerificationError) {
        this.#report("signature", SIGNATURE_ADVICE);
        return c.text("The signature is missing, wrong or too old.", 400);
      }
      this.#report("error", `of this error: ${messageOf(error)}`);
      return c.text("Send this event again later.", 503);
    });
  }

  /** Answers a POST to any path. */
  async handle(request: Request): Promise<Response> {
    return this.#app.fetch(request);
  }

  #report(refusal: Refusal, cause: string): void {
    const count = ++this.refused[refusal];
    if (!hasWaited(this.#loggedAtMs[refusal], LOG_PAUSE_MS)) return;
    this.#loggedAtMs[refusal] = Date.now();
    this.#log(`A webhook is refused (${count} so far), because ${cause}`);
  }
}

/** A thin event has the type of a full one behind `v1.`, and only the id and the address of its object. */
async function paymentOfThin(stripe: Stripe, body: string): Promise<string | undefined> {
  const event = stripe.parseEventNotificationWithoutVerification(body);
  const type = EVENT_TYPES.find((it) => event.type === `v1.${it}`);
  if (!type || !("fetchRelatedObject" in event)) return undefined;
  try {
    const object = await event.fetchRelatedObject();
    if (!object) throw new Error(`The thin event ${type} names no object.`);
    return paymentOf({ type, data: { object } } as Stripe.Event);
  } catch (error) {
    // As with a full event about a payment that Stripe does not know.
    if (isRefusedByStripe(error) && error.statusCode === 404) return undefined;
    throw error;
  }
}
