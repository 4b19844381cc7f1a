// A payment in words.

import { type Currency, exact, money } from "./amounts.ts";

/** Such as "Received €75.00 by bank transfer or in cash". */
export function describePayment({ amount, via }: { amount: string; via: string }, currency: Currency): string {
  const hasCome = exact(amount) > 0n;
  const shown = money(hasCome ? amount : -exact(amount), currency);
  if (via === "provider")
    return hasCome ? `The provider returned ${shown}` : `Chargeback or provider's refund of ${shown}`;
  if (via === "wallet") return hasCome ? `Took ${shown} from the wallet` : `Paid ${shown} into the wallet`;
  return `${hasCome ? "Received" : "Paid out"} ${shown} by bank transfer or in cash`;
}
