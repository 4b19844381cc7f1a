// `npm start`: runs the shop, with the stand-in unless there is a key for Stripe.

import { launchStandIn } from "kassa-stripe/testing";

const standIn = process.env.STRIPE_SECRET_KEY ? null : await launchStandIn(process.env.STATE_DIR ?? "state");
// The shop reads these variables when it is imported.
Object.assign(process.env, standIn?.env);
// No other cluster uses this stand-in, so any name will do.
if (standIn) process.env.KASSA_STRIPE_CLUSTER ||= "example-shop";
const { url } = await import("./main.js");
if (standIn) {
  await standIn.sendWebhooksTo(url);
  console.log(`STRIPE_SECRET_KEY is not set, so cards go to a stand-in at ${standIn.env.STRIPE_URL}`);
}
