// The three sums that the office lists for an order with voided money, and from which its warnings of paying twice follow.
//
// kassa does not record what a refund was for, or why it was voided. So nothing here pairs a refund with a void, and nothing
// works out what the customer should get.

import type { Entry, Order, Refund } from "kassa-client";
import { exact, max, min, money, sum } from "./amounts.ts";
import { amountLeft, valuedRefunds } from "./pricing.ts";
import { unitsCameBack } from "./refund.ts";
import { present, type Term } from "./wording.ts";

export interface RefundSums {
  /** The value of the cancelled and returned units. */
  units: bigint;
  /** The money that has gone back, and is not voided. */
  money: bigint;
  /** The voided money that later refunds have not made up for. */
  open: bigint;
}

/** A refund or its void. */
export interface MoneyEvent {
  time: string;
  refund: Refund;
  isVoid: boolean;
  /** What the refund paid when it was made. */
  amount: bigint;
  /** The value of all lines that the refund names. */
  value: bigint;
}

/** `entries` are those of the order that are known. They tell a voided refund from a voided chargeback. */
export function refundSums(order: Order, entries: Entry[]): RefundSums {
  const values = valuedRefunds(order).flatMap(({ refund, lineValues }) => {
    const cameBack = unitsCameBack(order, refund, entries);
    return lineValues.filter((_, index) => cameBack(refund.lines[index]!));
  });
  return { units: sum(values), money: exact(order.refunded), open: openAmount(order) };
}

/** The sum `open`, which needs no entries. */
export function openAmount(order: Order): bigint {
  let open = 0n;
  for (const { isVoid, amount, value } of moneyEvents(order)) {
    const beyondLines = max(amount - value, 0n);
    open = isVoid ? open + amount : max(open - beyondLines, 0n);
  }
  // No refund could pay more than the rest of the order's total.
  return min(open, amountLeft(order));
}

/** Names each sum. Open is left out while it is 0. */
export const listSums = ({ currency }: Order, sums: RefundSums): Term[] =>
  present<Term>(
    ["Value of the units recorded as cancelled or returned", money(sums.units, currency)],
    ["Money that has gone back, for any reason", money(sums.money, currency)],
    sums.open > 0n && ["Voided money that has not gone back since", money(sums.open, currency)],
  );

export const SUMS_OVERLAP =
  "These sums overlap, so do not add them up. Before you decide on a refund, compare the first two sums, and read the order's history.";

/** Oldest first. Within one millisecond, a void comes after its own refund, and before the refunds that follow that one. */
export function moneyEvents(order: Order): MoneyEvent[] {
  const events = valuedRefunds(order).flatMap(({ refund, value }) => {
    const { voided } = refund;
    const made = { time: refund.time, refund, isVoid: false, amount: exact((voided ?? refund).amount), value };
    return voided ? [made, { ...made, time: voided.time, isVoid: true }] : [made];
  });
  return events.filter(({ amount }) => amount > 0n).sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
}
