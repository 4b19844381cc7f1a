// kassa's amounts are decimals, with the minor unit of ISO 4217. Stripe's amounts are whole numbers, of a unit that is
// not always the same. See https://docs.stripe.com/currencies.

import { fromMinorUnits, toMinorUnits } from "kassa-client/exact";

/** These have no minor unit, but Stripe still counts hundredths. HUF and TWD are special only in payouts. */
const WHOLE_IN_HUNDREDTHS = ["ISK", "UGX"];
/** In these, kassa may compute a total or a refund that Stripe cannot pay exactly, such as 0.50 MGA or 1.234 KWD. */
const UNSUPPORTED = "MGA BHD IQD JOD KWD LYD OMR TND CLF UYI UYW".split(" ");

/** Returns the currency, or throws if Stripe cannot pay each of its amounts. */
export function checkCurrency(currency: string | null): string {
  if (!currency?.match(/^[A-Z]{3}$/)) throw new Error(`The currency must be a code such as EUR, and is "${currency}".`);
  if (UNSUPPORTED.includes(currency)) {
    throw new Error(`kassa-stripe cannot use ${currency}: Stripe cannot pay every amount that kassa allows.`);
  }
  return currency;
}

/** kassa's smallest coin, in Stripe's unit. */
export const coinOf = (currency: string | null): number =>
  WHOLE_IN_HUNDREDTHS.includes(checkCurrency(currency)) ? 100 : 1;

/** An amount of an order, in Stripe's unit. Never rounds. */
export const toStripeAmount = (amount: string, currency: string | null): number =>
  toMinorUnits(amount, checkCurrency(currency)) * coinOf(currency);

/** Rounds to kassa's smallest coin: a bank may dispute a fraction of a króna. */
export const fromStripeAmount = (amount: number, currency: string | null): string =>
  fromMinorUnits(Math.round(amount / coinOf(currency)), checkCurrency(currency));

export const isSupported = (currency: string): boolean => !UNSUPPORTED.includes(currency);
