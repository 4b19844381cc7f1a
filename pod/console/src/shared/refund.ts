// Where the money of a refund went. A chargeback is a refund whose money the provider had already given back.

import type { Entry, Order, Refund } from "kassa-client";
import { type Currency, money } from "./amounts";
import { present } from "./wording";

/** A refund, or one of its entries. */
type Parts = Partial<Pick<Entry, "external_amount" | "wallet_amount" | "settled_amount">>;

export const SETTLED = "Chargeback or provider's refund";

export const isAboveZero = (amount: string | null | undefined): amount is string => !!amount && amount !== "0";

/** A voided refund shows amounts of 0, so only its entries still have its parts. They may be too far back to be among `entries`. */
export function partsOf(order: Order, refund: Refund, entries: Entry[]): Parts | undefined {
  if (!refund.voided) return refund;
  if (order.external_amount === "0") return { wallet_amount: refund.voided.amount };
  return entries.find((entry) => entry.refund === refund.id);
}

/** Whether the provider had given this money back, or `undefined` if that cannot be told any more. */
export function wasSettled(order: Order, refund: Refund, entries: Entry[]) {
  const parts = partsOf(order, refund, entries);
  // Only a settled refund can have a reference.
  return refund.reference ? true : parts && isAboveZero(parts.settled_amount);
}

/** Nothing asks for money to be paid that is voided. */
export const describeParts = (
  { external_amount, wallet_amount, settled_amount }: Parts,
  currency: Currency,
  isVoided: boolean,
) =>
  present(
    isAboveZero(external_amount) &&
      `${money(external_amount, currency)} ${isVoided ? "was " : ""}for the shop's program to pay to the card`,
    isAboveZero(wallet_amount) && `${money(wallet_amount, currency)} to the wallet`,
    isAboveZero(settled_amount) && "Already given back by the provider",
  );

export const describeVoidedParts = ({ external_amount, wallet_amount, settled_amount }: Parts, currency: Currency) =>
  present(
    isAboveZero(external_amount) && `${money(external_amount, currency)} no longer counts as paid to the card`,
    isAboveZero(wallet_amount) && `${money(wallet_amount, currency)} taken out of the wallet`,
    isAboveZero(settled_amount) && `${money(settled_amount, currency)} no longer counts as given back`,
  );
