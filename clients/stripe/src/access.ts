// Tries at the start what settling will need, so that a wrong key, token or cluster shows before a customer pays.

import { isRefused, type Kassa, Refused } from "kassa-client/exact";
import type Stripe from "stripe";
import { SetupError } from "./settings.js";
import { messageOf } from "./text.js";

/** Long enough for a failover, and short enough for somebody who has mistyped the address. */
const RETRY_MS = 5000;

/** Changes nothing. A void needs the right `shop` and cluster level 4, and kassa checks both before it looks for the order. */
export async function verifyKassa(kassa: Kassa): Promise<void> {
  try {
    // A read fails sooner and more plainly than a write.
    await kassa.listItems({ limit: 1 }, { retryMs: RETRY_MS }).page({ maxRequests: 1 });
    await kassa.voidRefund("kassa-stripe", "no-such-order", "no-such-refund", { reason: "a test of access" });
  } catch (error) {
    if (isRefused(error, "order_not_found", "user_not_found", "refund_not_found")) return;
    if (isRefused(error, "upgrade_needed")) {
      throw new SetupError("kassa's cluster level is below 4. Raise it with `kassa upgrade`.");
    }
    if (error instanceof Refused && (error.status === 401 || error.status === 403)) {
      throw new SetupError(`KASSA_TOKEN must be a token with the right shop. kassa says: ${error.message}`);
    }
    throw new SetupError(`KASSA_URL does not lead to kassa: ${messageOf(error)}`);
  }
}

/** A restricted key also needs to write payments and refunds, which cannot be tried without an effect. */
export async function verifyStripe(stripe: Stripe): Promise<void> {
  try {
    const lists = [stripe.paymentIntents, stripe.refunds, stripe.disputes, stripe.events];
    await Promise.all(lists.map((resource) => resource.list({ limit: 1 })));
  } catch (error) {
    const { StripeAuthenticationError, StripePermissionError } = stripe.errors;
    const isKey = error instanceof StripeAuthenticationError || error instanceof StripePermissionError;
    const cause = isKey ? "Stripe refuses STRIPE_SECRET_KEY" : "Cannot reach Stripe, or the stand-in at STRIPE_URL";
    throw new SetupError(`${cause}: ${messageOf(error)}`);
  }
}
