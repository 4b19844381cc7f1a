// kassa's amounts are decimal strings, and Stripe's are whole cents. A JavaScript number would lose digits, so big.js does the arithmetic.

import Big from "big.js";

export const CURRENCY = "EUR";
export const VAT_PERCENT = 20;
/** Stripe refuses a smaller payment. */
const CARD_AMOUNT_MIN = "0.50";

export const sumOf = (amounts: string[]) => amounts.reduce((sum, amount) => sum.plus(amount), Big(0)).toFixed();

export const totalOf = (lines: { price: string; quantity: number }[]) => sumOf(lines.map(({ price, quantity }) => Big(price).times(quantity).toFixed()));

/** The tax that an amount includes. kassa records tax and divides it among refunds, but computes none. */
export const taxIn = (amount: string) => Big(amount).times(VAT_PERCENT).div(100 + VAT_PERCENT).toFixed(2);

/** The wallet pays as much as it can, but leaves the card either nothing or an amount that Stripe accepts. */
export function walletPartOf(total: string, balance: string): string {
  if (Big(balance).gte(total)) return total;
  const most = Big(total).minus(CARD_AMOUNT_MIN);
  if (most.lte(0)) return "0";
  return most.lt(balance) ? most.toFixed() : balance;
}

/** Never rounds, since kassa keeps an order in euros to whole cents. Another currency may need another factor. */
export const toCents = (amount: string) => Big(amount).times(100).toNumber();

/** Shows at least the cents, and never rounds. */
export function formatMoney(amount: string): string {
  const [whole, fraction = ""] = amount.split(".");
  return `€${whole}.${fraction.padEnd(2, "0")}`;
}
