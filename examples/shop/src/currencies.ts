// kassa's amounts are decimals, with the minor unit of ISO 4217. Stripe's amounts are whole numbers, of a unit that is not always the same.
// See https://docs.stripe.com/currencies.

import Big from "big.js";

const ZERO_DECIMAL = "BIF CLP DJF GNF JPY KMF KRW PYG RWF VND VUV XAF XOF XPF".split(" ");
/** These have no minor unit either, but Stripe still counts hundredths. HUF and TWD are special only in payouts. */
const WHOLE_IN_HUNDREDTHS = ["ISK", "UGX"];
/** In these, kassa may compute a total or a refund that Stripe cannot pay exactly, such as 0.50 MGA or 1.234 KWD. */
const UNSUPPORTED = "MGA BHD IQD JOD KWD LYD OMR TND CLF UYI UYW".split(" ");

export function decimalsOf(currency: string | null): { inKassa: number; atStripe: number } {
  if (!currency?.match(/^[A-Z]{3}$/)) throw new Error(`The currency must be a code such as EUR, and is "${currency}".`);
  if (UNSUPPORTED.includes(currency)) throw new Error(`This shop cannot use ${currency}: Stripe cannot pay every amount that kassa allows.`);
  if (ZERO_DECIMAL.includes(currency)) return { inKassa: 0, atStripe: 0 };
  return { inKassa: WHOLE_IN_HUNDREDTHS.includes(currency) ? 0 : 2, atStripe: 2 };
}

/** Never rounds, since kassa keeps the amounts of an order to whole minor units. */
export const toStripeAmount = (amount: string, currency: string | null) => Big(amount).times(10 ** decimalsOf(currency).atStripe).toNumber();

export const fromStripeAmount = (amount: number, currency: string | null) => Big(amount).div(10 ** decimalsOf(currency).atStripe).toFixed();

export const formatStripeAmount = (amount: number, currency: string | null) => `${fromStripeAmount(amount, currency)} ${currency}`;
