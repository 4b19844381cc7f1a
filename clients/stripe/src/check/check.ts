// `kassa-stripe check`: tries the package's assumptions in Stripe's test mode, and prints which hold.

import { verifyStripe } from "../access.js";
import { checkStripeUrl, isTestKey, SetupError, type Variables } from "../settings.js";
import { connectToStripe } from "../stripe.js";
import { escapeInvisible, messageOf } from "../text.js";
import { ASSUMPTIONS, NOT_TRIED } from "./assumptions.js";
import { Trial } from "./trial.js";

/** Returns whether all hold. `wait` is how many seconds Stripe gets for each thing that it does later. */
export async function checkAssumptions(env: Variables, wait = "300"): Promise<boolean> {
  const { STRIPE_SECRET_KEY = "", STRIPE_URL } = env;
  if (!isTestKey(STRIPE_SECRET_KEY)) {
    throw new SetupError("check makes payments and disputes, so STRIPE_SECRET_KEY must be a test key (sk_test_…).");
  }
  if (!/^\d+$/.test(wait)) throw new SetupError("--wait must be a whole number of seconds.");
  checkStripeUrl(STRIPE_URL);
  const stripe = connectToStripe(STRIPE_SECRET_KEY, STRIPE_URL);
  await verifyStripe(stripe);
  console.log(
    STRIPE_URL
      ? `Asking the stand-in at ${STRIPE_URL}, which proves nothing about Stripe.`
      : "Asking Stripe's test mode.",
  );

  let failures = 0;
  for (const [assumption, attempt] of Object.entries(ASSUMPTIONS)) {
    try {
      await attempt(new Trial(stripe, Number(wait) * 1000));
      console.log(`holds      ${assumption}`);
    } catch (error) {
      failures++;
      console.log(`FAILS      ${assumption}\n           ${escapeInvisible(messageOf(error))}`);
    }
  }
  for (const assumption of NOT_TRIED) console.log(`not tried  ${assumption}`);
  const tried = Object.keys(ASSUMPTIONS).length;
  console.log(`${tried - failures} of ${tried} assumptions hold. Test mode cannot show the other ${NOT_TRIED.length}.`);
  return failures === 0;
}
