export { default as Stripe } from "stripe";
export { checkCurrency, toStripeAmount } from "./currencies.js";
export type { ListedMatter } from "./job/state.js";
export { KassaStripe } from "./kassa-stripe.js";
export { type Settings, SetupError, settingsFromEnv } from "./settings.js";
export type { Matter, MatterKind } from "./settle/matters.js";
export type { Outcome, Settlement } from "./settle/outcomes.js";
export { CARD_FAILED } from "./settle/uncharged.js";
export { isRefusedByStripe } from "./stripe.js";
