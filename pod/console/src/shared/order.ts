// An order in words: its status, its lines, its sums and its payment.

import type { Entry, Order, OrderLine, Refund, RefundedLine, TaxByRate } from "kassa-client";
import { count } from "../dom.ts";
import { isolate } from "../text.ts";
import { type Currency, exact, money, sum } from "./amounts.ts";
import { amountLeft, isRefundedInFull, type Split, unitsToShip } from "./pricing.ts";
import { hasRates, type RatePart } from "./rates.ts";
import { kindOf, unitsCameBack } from "./refund.ts";
import { openAmount } from "./refund-sums.ts";
import { present, type Term } from "./wording.ts";

export type Tone = "" | "good" | "busy" | "warn" | "bad";

const GIVEN_BACK = "Given back by the provider";

const STATUSES: Record<string, [string, Tone]> = {
  held: ["Unpaid", "warn"],
  paid: ["Paid", "good"],
  released: ["Released", ""],
  expired: ["Expired", ""],
  open: ["To pack", "busy"],
  partial: ["Partly shipped", "busy"],
  shipped: ["Shipped", "good"],
  cancelled: ["Cancelled", ""],
};

/** The part of `refunded` that the provider had already given back, as for a chargeback. */
export const settledSum = ({ refunds }: Order) => sum(refunds.map(({ settled_amount }) => exact(settled_amount)));

function refundStatus(order: Order) {
  const [full, partial] =
    settledSum(order) === exact(order.refunded) ? [GIVEN_BACK, "Partly given back"] : ["Refunded", "Partly refunded"];
  return isRefundedInFull(order) ? full : partial;
}

export function statusesOf(order: Order) {
  const state = order.fulfilment ?? order.state;
  const [text, tone] = STATUSES[state] ?? [state, ""];
  const hasOpenMoney = openAmount(order) > 0n;
  return present<[text: string, tone: Tone]>(
    // Green says that nothing is left to do.
    order.replaced_by ? ["Replaced", ""] : [text, hasOpenMoney && tone === "good" ? "" : tone],
    order.refunded !== "0" && [refundStatus(order), "bad"],
    hasOpenMoney && ["Money was voided", "warn"],
  );
}

export const NEVER_PLACED = "The order was released before any purchase arrived.";

/** For each of the order's lines, where its units were taken, and what has become of them. */
export function lineNotes(order: Order, entries: Entry[]): Map<OrderLine, string[]> {
  const states = order.lines.map(
    (line) =>
      new Map([
        ["to pack", unitsToShip(order, line)],
        ["shipped", line.shipped],
        ["cancelled", line.cancelled],
      ]),
  );
  const hasOpenMoney = openAmount(order) > 0n;
  for (const refund of order.refunds.filter(({ unshipped }) => !unshipped)) {
    const stateOf = refundedState(order, refund, entries, hasOpenMoney);
    for (const units of refund.lines) {
      const [counts, state] = [states[units.line]!, stateOf(units)];
      counts.set(state, (counts.get(state) ?? 0) + units.quantity);
    }
  }
  return new Map(
    order.lines.map((line, index) => {
      const progress = [...states[index]!]
        .filter(([, number]) => number)
        .map(([state, number]) => `${count(number)} ${state}`);
      return [line, present(isolate(line.location ?? ""), progress.join(", "))];
    }),
  );
}

/** Words what has become of a refund's units. kassa counts them as refunded, even if no money has gone back for them. */
function refundedState(
  order: Order,
  refund: Refund,
  entries: Entry[],
  hasOpenMoney: boolean,
): (units: RefundedLine) => string {
  const [kind, cameBack] = [kindOf(order, refund, entries), unitsCameBack(order, refund, entries)];
  return (units) => {
    if (!cameBack(units)) return `named in a ${refund.voided ? "voided " : ""}${kind}`;
    return refund.voided && hasOpenMoney ? `returned (${kind} voided)` : "returned";
  };
}

const price = (line: OrderLine) => exact(line.unit_price) * BigInt(line.quantity);

const taxTitle = (order: Order) => (order.tax_included ? "Tax included" : "Tax");

/** Such as "€11.90 at 19 %, with €1.90 of tax". */
export const describeRate = ({ currency }: Order, { rate, amount, tax }: RatePart) =>
  `${money(amount, currency)} at ${rate} %, with ${money(tax, currency)} of tax`;

/** The columns of numbers in a table of the order's lines. A discount or a tax of zero is empty. */
export function lineFigures(order: Order): [title: string, cell: (line: OrderLine) => string][] {
  const unlessZero = (amount: bigint) => (amount ? money(amount, order.currency) : "");
  const taxAtRate = (line: OrderLine) => `${money(line.tax, order.currency)} (${line.tax_rate} %)`;
  // This includes the line's share of the order's discount, so that each row adds up.
  const discount = (line: OrderLine) => price(line) + (order.tax_included ? 0n : exact(line.tax)) - exact(line.total);
  return [
    ["Units", (line) => count(line.quantity)],
    ["Price", (line) => money(line.unit_price, order.currency)],
    ["Discount", (line) => unlessZero(-discount(line))],
    [taxTitle(order), (line) => (line.tax_rate ? taxAtRate(line) : unlessZero(exact(line.tax)))],
    ["Total", (line) => money(line.total, order.currency)],
  ];
}

export function orderSums(order: Order) {
  const show = (amount: string | bigint) => money(amount, order.currency);
  const discounts = sum([order, ...order.lines].map(({ discount }) => exact(discount)));
  const settled = settledSum(order);
  const refunded = exact(order.refunded) - settled;
  // An included tax is a part of the amount. An added tax comes on top of the net amount.
  const ofRate = ({ rate, amount, tax }: TaxByRate): Term => [
    `${taxTitle(order)}, ${rate} % ${order.tax_included ? `in ${show(amount)}` : `on ${show(exact(amount) - exact(tax))}`}`,
    show(tax),
  ];
  const taxes: Term[] = hasRates(order) ? order.taxes.map(ofRate) : [[taxTitle(order), show(order.tax)]];
  return present<Term>(
    ["Subtotal", show(sum(order.lines.map(price)))],
    discounts > 0n && ["Discounts", show(-discounts)],
    ...(order.currency ? taxes : []),
    ["Total", show(order.total)],
    refunded > 0n && ["Refunded", show(-refunded)],
    settled > 0n && [GIVEN_BACK, show(-settled)],
    order.refunded !== "0" && ["After refunds", show(amountLeft(order))],
  );
}

/** Who pays which part of the total of an order in this state. */
export function paymentParts(state: string, { external_amount, wallet_amount }: Split, currency: Currency) {
  const external = { paid: "Paid by card", held: "Due by card" }[state] ?? "Never paid";
  const wallet = state === "paid" || state === "held" ? "Paid from wallet" : "Returned to wallet";
  return present<Term>(
    external_amount !== "0" && [external, money(external_amount, currency)],
    wallet_amount !== "0" && [wallet, money(wallet_amount, currency)],
  );
}

export const paymentOf = (order: Order, showTime: (time: string) => string) =>
  present<Term>(
    ...paymentParts(order.state, order, order.currency),
    order.reference && ["Payment reference", isolate(order.reference)],
    order.tax_region && ["Tax region", isolate(order.tax_region)],
    order.expires_at && ["Held until", showTime(order.expires_at)],
  );

export const metadataOf = (order: Order) =>
  Object.entries(order.metadata).map(([key, value]): Term => [isolate(key), isolate(value)]);
