// What the form of a void says if the wallet no longer has the money that the void takes back.

import type { Order, Refund } from "kassa-client";
import { make } from "../../dom";
import { exact, money } from "../../shared/amounts";
import { providerPart, share, withProvider } from "../../shared/pricing";
import { balancesOf } from "../../shared/wording";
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
  const [introduction, repeat] = keepsWalletPart(order, refund)
    ? repeatAtOnce(order, refund)
    : repeatInParts(order, refund);
  const steps = [
    `Add ${missing} with Adjust wallet, on the customer's page.`,
    "Void this refund.",
    ...repeat,
    `Take the ${missing} out again with Adjust wallet.`,
  ];
  const list = make("ol", "effects", ...steps.map((step) => make("li", "", step)));
  return [...warningNotes([cause]), make("div", "stack", make("p", "", introduction), list)];
}

/** How to pay a voided refund once more, so that the wallet gets the same part as before. */
type Repeat = [introduction: string, steps: string[]];

const NO_GIFT = "It is no gift only if you repeat the refund with the same wallet part.";

/** A repeat to the card gives the wallet less than before if the card has since got room for more. */
const keepsWalletPart = (order: Order, refund: Refund): boolean => !providerPart(refund) || !withProvider(order);

const repeatAtOnce = ({ currency }: Order, refund: Refund): Repeat => [
  `${NO_GIFT} For that, note these steps, and take all four:`,
  [`Press Refund again, and let ${money(refund.wallet_amount, currency)} go to the wallet as before.`],
];

/** The two parts share the refund's tax. The form would suggest the order's rate, which may be another. */
function repeatInParts(order: Order, refund: Refund): Repeat {
  const show = (amount: bigint) => money(amount, order.currency);
  const [toWallet, tax] = [exact(refund.wallet_amount), exact(refund.tax)];
  const walletTax = share(order, tax, toWallet, exact(refund.amount));
  const step = (amount: bigint, taxInAmount: bigint, target: string) =>
    `Press Refund, choose no units, and refund ${show(amount)}` +
    `${order.tax === "0" ? "" : ` with ${show(taxInAmount)} of tax`} ${target}.`;
  return [
    `${NO_GIFT} Do not use Refund again for that. Another void has left room on the card, so the wallet would get ` +
      `less than ${show(toWallet)}. Note these steps instead, and take all five:`,
    [step(toWallet, walletTax, "to the wallet"), step(providerPart(refund), tax - walletTax, "the way it was paid")],
  ];
}
