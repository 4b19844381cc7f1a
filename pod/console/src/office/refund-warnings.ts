// What keeps staff from paying a customer twice, or not at all. kassa does not record what a refund or a payment was for, so each
// text names records, and leaves the decision to the user. Nothing here touches the page.

import type { Order, Refund } from "kassa-client";
import { exact, money, sum } from "../shared/amounts.ts";
import { showTime } from "../shared/dates.ts";
import { failedPart, offsetOf, outstanding, outstandingBefore, paidOutVia, type RefundSplit } from "../shared/debts.ts";
import { type LineUnits, unitsValue, valuedRefunds } from "../shared/pricing.ts";
import { kindOf, unitsCameBack } from "../shared/refund.ts";
import type { Warning } from "./widgets.ts";

/** The value of the units that are recorded as cancelled or returned. */
const valueOfUnitsBack = (order: Order): bigint =>
  sum(
    valuedRefunds(order).flatMap(({ refund, lineValues }) =>
      lineValues.filter((_, index) => unitsCameBack(refund, refund.lines[index]!)),
    ),
  );

const compare = ({ currency }: Order, refunded: bigint, units: bigint): string =>
  `${money(refunded, currency)} is refunded in all, and the units that are recorded as cancelled or returned come to ${money(units, currency)}.`;

/** Money that a refund of units may have to deduct, because no earlier units account for it. */
export function surplusNote(order: Order): string | false {
  const surplus = exact(order.refunded) - valueOfUnitsBack(order);
  return (
    surplus > 0n &&
    `${money(surplus, order.currency)} has gone back or was written off, beyond the value of cancelled and returned units. ` +
      "If that money was for the units that you choose here, deduct it."
  );
}

/** Warns of a new refund that may pay what the customer already has. */
export function refundTwiceWarning(order: Order, lines: LineUnits[], amount: bigint): Warning {
  const [refunded, units] = [exact(order.refunded) + amount, valueOfUnitsBack(order) + unitsValue(order, lines)];
  // If all earlier refunds were simply paid, an amount without units is plain goodwill.
  const isGoodwill =
    !lines.length && order.refunds.every((it) => !it.voided && it.settled_amount === "0" && !offsetOf(it));
  return (
    amount > 0n &&
    refunded > units &&
    !isGoodwill &&
    `With this refund, ${compare(order, refunded, units)} Check in the history that the customer is not paid twice.`
  );
}

/** A refund does not pay what the shop owes, as after a failed refund. */
export const onTopWarning = (order: Order): Warning =>
  outstanding(order) < 0n &&
  `You already owe the customer ${money(-outstanding(order), order.currency)}, and a refund comes on top of that. ` +
    "To pay what you owe, use Record payment.";

/** Money that the customer has got for something else must not count as the money of this refund. */
export const withdrawnMoneyWarning = (order: Order, { againstDebt }: RefundSplit): Warning =>
  againstDebt > 0n &&
  (["provider", "wallet", "other"] as const).some((via) => paidOutVia(order, via) > 0n) &&
  `${money(againstDebt, order.currency)} is offset against money that the customer has already got, such as a chargeback. ` +
    "If that money was for something else, such as goodwill, use Write off for it first.";

/** If written-off money comes after all, the shop seems to owe it. Paid out, it would go to a customer who has kept the goods. */
export function writeOffWarning(order: Order): Warning {
  const suspects = order.refunds.filter(
    (refund) => !refund.lines.length && offsetOf(refund) > failedPart(refund) && outstandingBefore(order, refund) > 0n,
  );
  const name = (it: Refund) =>
    `the ${kindOf(order, it)} of ${money(it.amount, order.currency)} on ${showTime(it.time)}`;
  return (
    outstanding(order) < 0n &&
    suspects.length > 0 &&
    `Before you pay anything, look at ${suspects.map(name).join(", and ")}. If that wrote off money which has come after all, ` +
      "use Void in the history, and then write off only what remains. Otherwise you refund a customer who has kept the goods."
  );
}

/** Warns of a void that leaves less money refunded than units. A void leaves the refund's units as they are. */
export function voidWarning(order: Order, refund: Refund): Warning {
  const [refunded, units] = [exact(order.refunded) - exact(refund.amount), valueOfUnitsBack(order)];
  return (
    refunded < units &&
    `After this void, ${compare(order, refunded, units)} If the customer is to get money for these units, use Refund without units.`
  );
}
