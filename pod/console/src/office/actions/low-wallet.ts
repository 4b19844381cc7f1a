// What the form of a void says if the wallet no longer has the money that the void takes back, and what Refund again says if it
// would not bring that money back.

import type { Entry, Order, Refund } from "kassa-client";
import { make } from "../../dom";
import { exact, min, money } from "../../shared/amounts";
import { providerPart, share, withProvider } from "../../shared/pricing";
import { partsOf } from "../../shared/refund";
import { balancesOf, present } from "../../shared/wording";
import { kassa } from "../api";
import { moneyOf, type RefundMoney } from "../refund-terms";
import { type Warning, warningNotes } from "../widgets";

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

function repeatInParts(order: Order, refund: Refund): Repeat {
  const steps = refundsInParts(order, moneyOf(refund), exact(refund.wallet_amount));
  return [
    `${NO_GIFT} Do not use Refund again for that. Another void has left room on the card, so the wallet would get ` +
      `less than ${money(refund.wallet_amount, order.currency)}. Note these steps instead, and take ` +
      `${steps.length === 2 ? "all five" : "all of them"}:`,
    steps,
  ];
}

/**
 * The parts share the refund's tax. The form would suggest the order's rate, which may be another. Refund takes one rate at a
 * time, so the wallet gets whole rates as far as it can.
 */
function refundsInParts(order: Order, { taxes, ...whole }: RefundMoney, toWallet: bigint): string[] {
  const show = (part: bigint) => money(part, order.currency);
  const step = (rate: string, part: bigint, taxInPart: bigint, target: string) =>
    part > 0n &&
    `Press Refund, choose no units, and refund ${show(part)}${rate && ` at the rate of ${rate} %`}` +
      `${order.tax === "0" ? "" : ` with ${show(taxInPart)} of tax`} ${target}.`;
  let walletLeft = toWallet;
  return (taxes.length ? taxes : [{ rate: "", ...whole }]).flatMap(({ rate, amount, tax }) => {
    const walletPart = min(amount, walletLeft);
    const walletTax = share(order, tax, walletPart, amount);
    walletLeft -= walletPart;
    return present(
      step(rate, walletPart, walletTax, "to the wallet"),
      step(rate, amount - walletPart, tax - walletTax, "the way it was paid"),
    );
  });
}

/**
 * Warns if Refund again, with this money, gives the wallet another part than the voided refund did. The steps above are no longer
 * shown by then, since the wallet has got its money.
 */
export function walletPartWarning(
  order: Order,
  refund: Refund,
  entries: Entry[],
  repeated: RefundMoney,
  toWallet: bigint,
): Warning {
  const parts = partsOf(order, refund, entries);
  if (!parts) return false;
  const [{ amount }, before] = [repeated, exact(parts.wallet_amount ?? "0")];
  // A repeat of a part of the refund is not one of the steps above.
  if (toWallet === before || amount < exact(refund.voided!.amount)) return false;
  const show = (part: bigint) => money(part, order.currency);
  const difference = `The voided refund gave ${show(before)} to the wallet, and this one gives it ${show(toWallet)}.`;
  if (toWallet > before) return difference;
  const instead =
    before === amount
      ? ["Go back, and choose the wallet."]
      : ["Close this form.", ...refundsInParts(order, repeated, before)];
  return [
    difference,
    "If you added money to the wallet for the void, you may then be unable to take it out again, and the customer keeps it.",
    "In that case, do not confirm.",
    ...instead,
  ].join(" ");
}
