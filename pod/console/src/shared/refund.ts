// What a refund is called, and where its money went.

import type { Entry, Order, Refund, RefundedLine } from "kassa-client";
import { type Currency, exact, money } from "./amounts.ts";
import { outstandingBefore } from "./debts.ts";
import { present } from "./wording.ts";

/** A refund, or one of its entries. */
export type Parts = Partial<Pick<Entry, "external_amount" | "wallet_amount" | "settled_amount" | "offset_amount">>;

export const SETTLED = "Chargeback or provider's refund";

export const isAboveZero = (amount: string | null | undefined): amount is string => !!amount && amount !== "0";

/**
 * A chargeback is a settled refund, whose money the provider had already given back. A write-off has no units, and has only lowered
 * what the customer owed.
 */
export type Kind = "refund" | "chargeback" | "write-off";

/** A voided refund shows parts of 0, and so is plainly a refund, unless the caller has its former `parts`. */
export function kindOf(order: Order, refund: Refund, parts: Parts = refund): Kind {
  // Only a settled refund can have a reference.
  if (refund.reference || isAboveZero(parts.settled_amount)) return "chargeback";
  const { amount } = refund.voided ?? refund;
  const isOnlyOffset = !refund.lines.length && !refund.failed && parts.offset_amount === amount;
  return isOnlyOffset && outstandingBefore(order, refund) >= exact(amount) ? "write-off" : "refund";
}

/**
 * Whether the units of this line of the refund were cancelled or returned. A chargeback may name units that the customer keeps, and
 * a voided refund may have been a chargeback. For those, only a cancellation or a restock counts.
 */
export const unitsCameBack = ({ unshipped, voided, settled_amount }: Refund, { restock }: RefundedLine): boolean =>
  unshipped || restock || (!voided && settled_amount === "0");

/** `isOver` if the card is not to get its part any more, because the refund has failed or is voided. */
export const describeParts = (
  { external_amount, wallet_amount, settled_amount, offset_amount }: Parts,
  currency: Currency,
  isOver: boolean,
) =>
  present(
    isAboveZero(offset_amount) && `${money(offset_amount, currency)} offset, so no money moved for it`,
    isAboveZero(external_amount) &&
      `${money(external_amount, currency)} ${isOver ? "was " : ""}for the shop's program to pay to the card`,
    isAboveZero(wallet_amount) && `${money(wallet_amount, currency)} to the wallet`,
    isAboveZero(settled_amount) && "Already given back by the provider",
  );

export const describeVoidedParts = (
  { external_amount, wallet_amount, settled_amount, offset_amount }: Parts,
  currency: Currency,
) =>
  present(
    isAboveZero(offset_amount) && `${money(offset_amount, currency)} is no longer offset`,
    isAboveZero(external_amount) && `${money(external_amount, currency)} no longer counts as paid to the card`,
    isAboveZero(wallet_amount) && `${money(wallet_amount, currency)} taken out of the wallet`,
    isAboveZero(settled_amount) && `${money(settled_amount, currency)} no longer counts as given back`,
  );
