// What the customer's bank does to a payment at the stand-in. Amounts are in Stripe's unit.

import assert from "node:assert/strict";
import type Stripe from "stripe";
import { standIn } from "./setup.js";

async function configure(path: string, body = {}): Promise<string> {
  const answer = await fetch(`${standIn.env.STRIPE_URL}/_config/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
  });
  const text = await answer.text();
  assert.ok(answer.ok, text);
  return text;
}

/** As after a day. */
export const forgetKeys = () => configure("forget-keys");

export const breakRules = (...names: string[]) => configure("broken", { names });

export const failRefund = ({ id }: Stripe.Refund, status = "failed", reason = "unknown") =>
  configure(`refunds/${id}/${status}`, { reason });

export const endDebit = (payment: string, status: "succeeded" | "failed") => configure(`debits/${payment}/${status}`);

/** Returns the id of the dispute. */
export const inquire = async (payment_intent: string, amount: number): Promise<string> =>
  JSON.parse(await configure("disputes", { payment_intent, amount })).id;

/** `amount` is added to the shop's balance at Stripe. */
export const advanceDispute = (id: string, status: Stripe.Dispute.Status, amount?: number, currency?: string) =>
  configure(`disputes/${id}`, { status, amount, currency });

export async function chargeBack(payment: string, amount: number): Promise<string> {
  const dispute = await inquire(payment, amount);
  await advanceDispute(dispute, "needs_response", -amount);
  return dispute;
}
