export { default as Stripe } from "stripe";
export { checkCurrency, toStripeAmount } from "./currencies.js";
export type { ListedMatter } from "./job/state.js";
export { KassaStripe } from "./kassa-stripe.js";
export { type Settings, SetupError, settingsFromEnv } from "./settings.js";
export type { Matter, MatterKind } from "./settle/matters.js";
export { CARD_FAILED, type Outcome, type Settlement } from "./settle/payments.js";
export { isRefusedByStripe } from "./stripe.js";
