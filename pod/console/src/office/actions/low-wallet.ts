// What the form of a void says if the wallet no longer has the money that the void takes back.

import type { Order, Refund } from "kassa-client";
import { make } from "../../dom";
import { exact, money } from "../../shared/amounts";
import { providerPart, withProvider } from "../../shared/pricing";
import { balancesOf, present } from "../../shared/wording";
import { kassa } from "../api";
import { warningNotes } from "../widgets";

/** Empty if the wallet has enough. */
export async function lowWalletAdvice(order: Order, refund: Refund): Promise<HTMLElement[]> {
  const part = exact(refund.wallet_amount);
  if (!part) return [];
  const balance = exact(balancesOf(await kassa().getCustomer(order.customer)).get(order.currency) ?? "0");
  if (balance >= part) return [];
  const show = (amount: bigint) => money(amount, order.currency);
  const missing = show(part - balance);
  const cause =
    `This void takes ${show(part)} out of the wallet, which has only ${show(balance)}. ` +
    `The customer has spent the missing ${missing}, so money that you add to the wallet is a gift.`;
  return present(...warningNotes([cause]), keepsWalletPart(order, refund) && stepsToRepeat(show(part), missing));
}

/** A repeat to the card gives the wallet less than before if the card has since got room for more. */
const keepsWalletPart = (order: Order, refund: Refund): boolean => !providerPart(refund) || !withProvider(order);

function stepsToRepeat(part: string, missing: string): HTMLElement {
  const steps = [
    `Add ${missing} with Adjust wallet, on the customer's page.`,
    "Void this refund.",
    `Press Refund again, and let ${part} go to the wallet as before.`,
    `Take the ${missing} out again with Adjust wallet.`,
  ];
  return make(
    "div",
    "stack",
    make(
      "p",
      "",
      "It is no gift only if you repeat the refund with the same wallet part. For that, note these steps, and take all four:",
    ),
    make("ol", "effects", ...steps.map((step) => make("li", "", step))),
  );
}
