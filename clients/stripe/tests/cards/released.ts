// The example shop of kassa 0.3.0, which knows nothing of settled refunds, and must not pay them.

import assert from "node:assert/strict";
import { standIn, startProxy, stripe, variablesWith } from "../setup.js";
import { launchShop } from "./faults.js";

/** `directory` has the compiled shop. */
export async function startReleasedShop(directory: string) {
  /** The ids of the refunds in kassa that this shop has asked Stripe to pay. */
  const paid = new Set<string | null>();
  const STRIPE_URL = await startProxy(({ method, path, body, forward }) => {
    if (method === "POST" && path === "/v1/refunds") paid.add(new URLSearchParams(body).get("metadata[kassa_refund]"));
    return forward(standIn.env.STRIPE_URL);
  });
  const { url, kill } = await launchShop(directory)(variablesWith({ STRIPE_URL, RECONCILE_SECONDS: "3600" }));

  /** Returns once the shop has paid all that it thinks is due. */
  async function settle(id: string): Promise<void> {
    const payload = JSON.stringify({ type: "payment_intent.amount_capturable_updated", data: { object: { id } } });
    const signature = stripe.webhooks.generateTestHeaderString({ payload, secret: standIn.env.STRIPE_WEBHOOK_SECRET });
    const { status } = await fetch(`${url}/webhook`, {
      method: "POST",
      body: payload,
      headers: { "Stripe-Signature": signature },
    });
    assert.equal(status, 204);
  }
  return { paid, settle, kill };
}
