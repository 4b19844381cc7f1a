// Converts between kassa's decimals and whole numbers of a currency's smallest coin, as payment providers count money.

import type { Decimal } from "./generated/types.js";

/** The currencies of ISO 4217, by their number of decimals. The table of `Intl` differs, for example for IQD and RSD. */
const CURRENCIES = {
  0: "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
  2: `AED AFN ALL AMD XCG AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD CDF CHE
      CHF CHW CNY COP COU CRC CUC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GTQ GYD HKD
      HNL HRK HTG HUF IDR ILS INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD MDL MGA MKD MMK MNT MOP
      MRU MUR MVR MWK MXN MXV MYR MZN NAD NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR PLN QAR RON RSD RUB SAR SBD SCR
      SDG SEK SGD SHP SLE SLL SOS SRD SSP STN SVC SYP SZL THB TJS TMT TOP TRY TTD TWD TZS UAH USD USN UYU UZS VED
      VES WST XAD XCD YER ZAR ZMW ZWL ZWG`,
  3: "BHD IQD JOD KWD LYD OMR TND",
  4: "CLF UYW",
};

/**
 * Counts an amount in the smallest coin of ISO 4217: "7.25" EUR gives 725, and "725" JPY gives 725.
 *
 * @throws `RangeError` if the result would have to be rounded, or the currency is unknown.
 */
export function toMinorUnits(amount: Decimal, currency: string): number {
  const decimals = decimalsOf(currency);
  const [, whole, fraction = ""] = (typeof amount === "string" && amount.match(/^(-?\d+)(?:\.(\d+))?$/)) || [];
  if (!whole) throw new TypeError(`an amount must be a decimal in a string, such as "7.25", but is ${amount}`);
  if (/[1-9]/.test(fraction.slice(decimals)))
    throw new RangeError(`${amount} is not a whole number of the smallest coin of ${currency}`);
  const units = Number(BigInt(whole + fraction.padEnd(decimals, "0").slice(0, decimals)));
  if (!Number.isSafeInteger(units)) throw new RangeError(`${amount} has more coins than a number holds exactly`);
  return units;
}

/** The amount of so many smallest coins, as kassa writes it: 1450 in EUR gives "14.5". */
export function fromMinorUnits(units: number | bigint, currency: string): Decimal {
  const decimals = decimalsOf(currency);
  if (typeof units !== "bigint" && !Number.isSafeInteger(units))
    throw new TypeError(`a count of coins must be an exact whole number, but is the ${typeof units} ${units}`);
  const digits = `${units < 0 ? -units : units}`.padStart(decimals + 1, "0");
  const point = digits.length - decimals;
  return `${units < 0 ? "-" : ""}${digits.slice(0, point)}.${digits.slice(point)}`.replace(/\.?0*$/, "");
}

/** Takes lower case too, which Stripe uses. */
function decimalsOf(currency: string): number {
  const code = /^[a-z]{3}$/i.test(currency) && currency.toUpperCase();
  const found = code && Object.entries(CURRENCIES).find(([, codes]) => codes.includes(code));
  if (!found) throw new RangeError(`${currency} is not a currency of ISO 4217 that has a smallest coin`);
  return Number(found[0]);
}
