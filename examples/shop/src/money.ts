// kassa's amounts are decimal strings. A JavaScript number would lose digits, so big.js does the arithmetic.

import Big from "big.js";
import { fromMinorUnits } from "kassa-client/exact";
import { checkCurrency } from "kassa-stripe";

const decimalsOf = (currency: string) => fromMinorUnits(1, currency).split(".")[1]?.length ?? 0;

export const CURRENCY = checkCurrency(process.env.CURRENCY ?? "EUR");
const DECIMALS = decimalsOf(CURRENCY);
export const VAT_PERCENT = "20";
/** Stripe refuses a smaller payment. The limit depends on the currency in which your account is paid out. */
const CARD_AMOUNT_MIN = process.env.CARD_AMOUNT_MIN ?? { EUR: "0.50", GBP: "0.30", JPY: "50", USD: "0.50" }[CURRENCY] ?? "";
if (!(Number(CARD_AMOUNT_MIN) > 0 && Big(CARD_AMOUNT_MIN).round(DECIMALS).eq(CARD_AMOUNT_MIN))) {
  throw new Error(`Set CARD_AMOUNT_MIN to Stripe's smallest payment in ${CURRENCY}, with at most ${DECIMALS} decimals.`);
}

/** A plausible amount for sample data. Stripe's smallest payment is worth about half a euro. */
export const aboutEuros = (euros: string) => Big(euros).times(2).times(CARD_AMOUNT_MIN).toFixed(DECIMALS);

export const sumOf = (amounts: string[]) => amounts.reduce((sum, amount) => sum.plus(amount), Big(0)).toFixed();

export const totalOf = (lines: { price: string; quantity: number }[]) => sumOf(lines.map(({ price, quantity }) => Big(price).times(quantity).toFixed()));

/** The wallet pays as much as it can, but leaves the card either nothing or an amount that Stripe accepts. */
export function walletPartOf(total: string, balance: string): string {
  if (Big(balance).gte(total)) return total;
  const most = Big(total).minus(CARD_AMOUNT_MIN);
  if (most.lte(0)) return "0";
  return most.lt(balance) ? most.toFixed() : balance;
}

/** Shows at least the minor unit, and never rounds. */
export function formatMoney(amount: string, currency = CURRENCY): string {
  const digits = { minimumFractionDigits: decimalsOf(currency), maximumFractionDigits: 18 };
  return new Intl.NumberFormat("en", { style: "currency", currency, ...digits }).format(amount as `${number}`);
}
