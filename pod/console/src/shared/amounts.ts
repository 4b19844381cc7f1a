// Exact money. An amount is a decimal string in JSON, and a bigint of 10^-18 in arithmetic. It is never a float.

/** A code of ISO 4217, or `null` for the shop's unnamed currency. */
export type Currency = string | null;

const DIGITS = 18;
const ONE = 10n ** BigInt(DIGITS);

/** The currencies of ISO 4217 that do not have two decimals. A browser's own table differs, for example for IQD and RSD. */
const UNUSUAL_DECIMALS: [number, string][] = [
  [0, "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF"],
  [3, "BHD IQD JOD KWD LYD OMR TND"],
  [4, "CLF UYW"],
];

const decimals = (currency: Currency) =>
  UNUSUAL_DECIMALS.find(([, codes]) => currency && codes.includes(currency))?.[0] ?? 2;

/** The value of the currency's smallest coin. */
export const coin = (currency: Currency) => (currency ? ONE / 10n ** BigInt(decimals(currency)) : 1n);

export function exact(amount: string): bigint {
  const [whole, fraction = ""] = amount.split(".");
  return BigInt(whole + fraction.padEnd(DIGITS, "0"));
}

/** The inverse of `exact`. Like kassa, it writes no trailing zeros. */
export function decimal(amount: bigint): string {
  if (amount < 0n) return `-${decimal(-amount)}`;
  return `${amount / ONE}.${String(amount % ONE).padStart(DIGITS, "0")}`.replace(/\.?0*$/, "");
}

export const sum = (amounts: bigint[]) => amounts.reduce((total, amount) => total + amount, 0n);

// biome-ignore lint/complexity/useMathMinMax: `Math.min` takes no bigint.
export const min = (...amounts: bigint[]) => amounts.reduce((least, amount) => (amount < least ? amount : least));

export const max = (a: bigint, b: bigint) => (a > b ? a : b);

const formats = new Map<Currency, Intl.NumberFormat>();

/** Shows every digit of the amount. */
export function money(amount: string | bigint, currency: Currency): string {
  const digits = { minimumFractionDigits: decimals(currency), maximumFractionDigits: DIGITS };
  const format =
    formats.get(currency) ??
    new Intl.NumberFormat("en", currency ? { ...digits, style: "currency", currency } : digits);
  formats.set(currency, format);
  // Intl formats a string without converting it to a float.
  return format.format((typeof amount === "string" ? amount : decimal(amount)) as `${number}`).replace("-", "−");
}

export const currencyName = (currency: Currency) => currency ?? "No currency";

export const inCurrency = (currency: Currency) => (currency ? `in ${currency}` : "without a currency");

/** Whether a field takes a number with these digits beyond the decimals of its currency. */
type DecimalsRule = (furtherDecimals: string) => boolean;

/** Reads a unit price that a person has typed. It may have more decimals than its currency, unless those are all zeros. */
export const parsePrice = (typed: string, currency: Currency): bigint =>
  // 1500.000 yen probably mean thousands.
  parseMoney(typed, currency, (furtherDecimals) => !/^0+$/.test(furtherDecimals));

/** Reads an amount that changes hands, which has no more decimals than its currency. */
export const parseAmount = (typed: string, currency: Currency): bigint =>
  parseMoney(typed, currency, (furtherDecimals) => !furtherDecimals);

function parseMoney(typed: string, currency: Currency, allows: DecimalsRule): bigint {
  if (hasTwoMeanings(typed.trim(), currency)) throw twoMeanings(typed.trim(), currency, allows);
  const { value, furtherDecimals } = parseNumber(typed, currency);
  if (!allows(furtherDecimals)) throw tooManyDecimals(typed, currency);
  return value;
}

/** In many countries, the point of 1.500 separates thousands. Only a currency with three decimals makes it a decimal point. */
const hasTwoMeanings = (text: string, currency: Currency): boolean =>
  /^[1-9]\d{0,2}\.\d{3}$/.test(text) && decimals(currency) !== 3;

/** Offers a spelling for each meaning that the field takes. */
function twoMeanings(text: string, currency: Currency, allows: DecimalsRule): Error {
  const shortest = decimal(exact(text));
  const withDecimals = hasTwoMeanings(shortest, currency) ? `${shortest}0` : shortest;
  const otherwise = allows(parseNumber(withDecimals, currency).furtherDecimals)
    ? `If it is a decimal point, write ${withDecimals}.`
    : `Otherwise the number has too many decimals: ${decimalsOf(currency)}.`;
  return new Error(
    `“${text}” can be read in two ways. If the point separates thousands, write ${text.replace(".", "")}. ${otherwise}`,
  );
}

/** `furtherDecimals` are the typed digits beyond those of the currency. The unnamed currency has no limit. */
function parseNumber(typed: string, currency: Currency): { value: bigint; furtherDecimals: string } {
  const text = withoutCommas(typed.trim(), currency);
  if (!/^\d{1,15}(\.\d{1,18})?$/.test(text)) throw new Error(`“${typed}” is not an amount. ${howToWrite(currency)}`);
  const [, fraction = ""] = text.split(".");
  return { value: exact(text), furtherDecimals: currency ? fraction.slice(decimals(currency)) : "" };
}

/**
 * Commas group thousands only where they cannot be decimal commas: before a decimal point, or in a currency without decimals.
 * Some phones offer only a decimal comma, which is accepted where it cannot separate thousands.
 */
function withoutCommas(text: string, currency: Currency): string {
  const isGrouped = /^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$/.test(text) && (text.includes(".") || decimals(currency) === 0);
  return isGrouped ? text.replaceAll(",", "") : text.replace(/,(?=\d{1,2}$)/, ".");
}

const tooManyDecimals = (typed: string, currency: Currency): Error =>
  new Error(`“${typed}” has too many decimals: ${decimalsOf(currency)}. ${howToWrite(currency)}`);

const decimalsOf = (currency: Currency): string => `${currency} has ${decimals(currency) || "none"}`;

const howToWrite = (currency: Currency): string =>
  decimals(currency) ? "Write it like 1234.50 or 1,234.50." : "Write it like 1234 or 1,234.";
