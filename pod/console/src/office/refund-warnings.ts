// What keeps staff from paying a customer twice, or not at all. Each text names records, and leaves the decision to the user.
// Nothing here touches the page.

import type { Entry, Order, Refund } from "kassa-client";
import { exact, money } from "../shared/amounts.ts";
import { type LineUnits, unitsValue } from "../shared/pricing.ts";
import { hasRates } from "../shared/rates.ts";
import { repeatedIndex, wasSettled } from "../shared/refund.ts";
import { openAmount, type RefundSums } from "../shared/refund-sums.ts";
import { present } from "../shared/wording.ts";
import type { Warning } from "./widgets.ts";

const CHECK_HISTORY = "Check in the history that the customer is not paid twice.";

/** Warns of a void that leaves less money gone back than units. A void leaves the refund's units as they are. */
export function voidWarning(order: Order, sums: RefundSums, refund: Refund): Warning {
  const total = sums.money - exact(refund.amount);
  return (
    total < sums.units &&
    `After this void, ${money(total, order.currency)} has gone back in all, ${besideUnits(order, sums.units)}.`
  );
}

/** Money that a refund of units may have to deduct, because no earlier units account for it. */
export const surplusNote = ({ currency }: Order, sums: RefundSums): string | false =>
  sums.money > sums.units &&
  `${money(sums.money - sums.units, currency)} has gone back beyond the value of cancelled and returned units. ` +
    "If that money was for the units that you choose here, deduct it.";

/** Warns of a new refund that may pay what the customer already has. */
export function refundTwiceWarning(order: Order, sums: RefundSums, lines: LineUnits[], amount: bigint): Warning {
  if (lines.length)
    return askForCheck(aboveUnits(order, { ...sums, units: sums.units + unitsValue(order, lines) }, amount));
  // Without a chargeback or a void, an amount above the units is plain goodwill.
  const corrections = namedCorrections(order);
  const excess = corrections !== "" && aboveUnits(order, sums, amount);
  return askForCheck(excess && `This order has ${corrections}. ${excess}`, aboveOpen(order, sums, amount));
}

/** The same for Refund again, whose units are among the `sums` already. */
export const refundAgainWarning = (order: Order, sums: RefundSums, refund: Refund, amount: bigint): Warning =>
  wasForUnits(order, refund) && askForCheck(aboveUnits(order, sums, amount));

/**
 * Whether the refund with this index is offered again. Money that may be a won dispute's is not. In an order with rates, a part
 * of the refund is offered too, so that it keeps the former rates.
 */
export function mayRefundAgain(order: Order, index: number, entries: Entry[]): boolean {
  const refund = order.refunds[index]!;
  const amount = exact(refund.voided?.amount ?? "0");
  return (
    amount > 0n &&
    (hasRates(order) ? openAmount(order) > 0n : amount <= openAmount(order)) &&
    wasSettled(order, refund, entries) === false &&
    !order.refunds.some((other) => repeatedIndex(other) === index)
  );
}

const askForCheck = (...findings: Warning[]): Warning =>
  findings.some(Boolean) && present(...findings, CHECK_HISTORY).join(" ");

const besideUnits = ({ currency }: Order, units: bigint): string =>
  `and the units that are recorded as cancelled or returned come to ${money(units, currency)}`;

function aboveUnits(order: Order, sums: RefundSums, amount: bigint): Warning {
  const total = sums.money + amount;
  return (
    amount > 0n &&
    total > sums.units &&
    `With this refund, ${money(total, order.currency)} goes back in all, ${besideUnits(order, sums.units)}.`
  );
}

const aboveOpen = ({ currency }: Order, { open }: RefundSums, amount: bigint): Warning =>
  open > 0n &&
  amount > open &&
  `${money(amount, currency)} is more than the ${money(open, currency)} of voided money that has not gone back since.`;

/** Such as "a chargeback and voided money". Empty if the order has neither. */
const namedCorrections = (order: Order): string =>
  present(
    order.refunds.some((refund) => !refund.voided && wasSettled(order, refund, [])) && "a chargeback",
    order.refunds.some((refund) => refund.voided) && "voided money",
  ).join(" and ");

/** Refund again names no lines. It is for the units of the refund that it repeats. */
function wasForUnits(order: Order, refund: Refund): boolean {
  const index = repeatedIndex(refund);
  const repeatsEarlier = index !== undefined && index < order.refunds.indexOf(refund);
  return repeatsEarlier ? wasForUnits(order, order.refunds[index]!) : refund.lines.length > 0;
}
