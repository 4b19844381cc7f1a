// An order in words: its status, its lines, its sums and its payment.

import type { Order, OrderLine, Refund, RefundedLine, TaxByRate } from "kassa-client";
import { capitalize, count } from "../dom.ts";
import { isolate } from "../text.ts";
import { type Currency, exact, money, sum } from "./amounts.ts";
import { describeDebt, invoicedPart, isOverdue, outstanding } from "./debts.ts";
import { amountLeft, isRefundedInFull, unitsToShip } from "./pricing.ts";
import { atRate, hasRates, OUTSIDE_TAX, type RatePart, unrefundedRates } from "./rates.ts";
import { type Kind, kindOf, unitsCameBack } from "./refund.ts";
import { present, type Term } from "./wording.ts";

export type Tone = "" | "good" | "busy" | "warn" | "bad";

/** What each kind of refund is called in an order's sums and its status, and in its status if a part of the total is left. */
const REFUNDED: Record<Kind, [full: string, partial: string]> = {
  refund: ["Refunded", "Partly refunded"],
  chargeback: ["Given back by the provider", "Partly given back"],
  "write-off": ["Written off", "Partly written off"],
};

const STATUSES: Record<string, [string, Tone]> = {
  held: ["Unpaid", "warn"],
  paid: ["Paid", "good"],
  invoiced: ["Invoiced", "good"],
  released: ["Released", ""],
  expired: ["Expired", ""],
  open: ["To pack", "busy"],
  partial: ["Partly shipped", "busy"],
  shipped: ["Shipped", "good"],
  cancelled: ["Cancelled", ""],
};

/** The parts of `refunded`, for each kind of refund that the order has. */
const refundedByKind = (order: Order): [Kind, bigint][] =>
  (Object.keys(REFUNDED) as Kind[])
    .map((kind): [Kind, bigint] => [
      kind,
      sum(order.refunds.filter((refund) => kindOf(order, refund) === kind).map(({ amount }) => exact(amount))),
    ])
    .filter(([, amount]) => amount > 0n);

function refundStatus(order: Order) {
  const kinds = refundedByKind(order).map(([kind]) => kind);
  const [full, partial] = REFUNDED[kinds.length === 1 ? kinds[0]! : "refund"];
  return isRefundedInFull(order) ? full : partial;
}

export function statusesOf(order: Order) {
  const state = order.fulfilment ?? (order.payment === "invoice" ? "invoiced" : order.state);
  const [text, tone] = STATUSES[state] ?? [state, ""];
  const debt = outstanding(order);
  return present<[text: string, tone: Tone]>(
    // Green says that nothing is left to do.
    order.replaced_by ? ["Replaced", ""] : [text, debt && tone === "good" ? "" : tone],
    order.refunded !== "0" && [refundStatus(order), "bad"],
    debt !== 0n && [capitalize(describeDebt(debt, order.currency)), "warn"],
    isOverdue(order) && ["Overdue", "bad"],
  );
}

export const NEVER_PLACED = "The order was released before any purchase arrived.";

/** For each of the order's lines, where its units were taken, and what has become of them. */
export function lineNotes(order: Order): Map<OrderLine, string[]> {
  const states = order.lines.map(
    (line) =>
      new Map([
        ["to pack", unitsToShip(order, line)],
        ["shipped", line.shipped],
        ["cancelled", line.cancelled],
      ]),
  );
  for (const refund of order.refunds.filter(({ unshipped }) => !unshipped)) {
    for (const units of refund.lines) {
      const [counts, state] = [states[units.line]!, refundedState(order, refund, units)];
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
function refundedState(order: Order, refund: Refund, units: RefundedLine): string {
  const kind = kindOf(order, refund);
  if (!unitsCameBack(refund, units)) return `named in a ${refund.voided ? "voided " : ""}${kind}`;
  return refund.voided ? `returned (${kind} voided)` : "returned";
}

const price = (line: OrderLine) => exact(line.unit_price) * BigInt(line.quantity);

const taxTitle = (order: Order) => (order.tax_included ? "Tax included" : "Tax");

/** Such as "€11.90 at 19 %, with €1.90 of tax". */
export const describeRate = ({ currency }: Order, { rate, amount, tax }: RatePart) =>
  `${money(amount, currency)} ${atRate(rate)}${rate === OUTSIDE_TAX ? "" : `, with ${money(tax, currency)} of tax`}`;

/** The columns of numbers in a table of the order's lines. A discount or a tax of zero is empty. */
export function lineFigures(order: Order): [title: string, cell: (line: OrderLine) => string][] {
  const unlessZero = (amount: bigint) => (amount ? money(amount, order.currency) : "");
  const taxAtRate = ({ tax, tax_rate }: OrderLine) =>
    tax_rate === OUTSIDE_TAX ? "outside tax" : `${money(tax, order.currency)} (${tax_rate} %)`;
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
  // An included tax is a part of the amount. An added tax comes on top of the net amount.
  const ofRate = ({ rate, amount, tax }: TaxByRate): Term => [
    `${taxTitle(order)}, ${rate} % ${order.tax_included ? `in ${show(amount)}` : `on ${show(exact(amount) - exact(tax))}`}`,
    show(tax),
  ];
  const isTaxed = ({ rate }: { rate: string }) => rate !== OUTSIDE_TAX;
  const taxes: Term[] = hasRates(order)
    ? order.taxes.filter(isTaxed).map(ofRate)
    : [[taxTitle(order), show(order.tax)]];
  const rest: Term[] = [
    ["After refunds", show(amountLeft(order))],
    ...unrefundedRates(order)
      .filter(isTaxed)
      .map(({ rate, tax }): Term => [`Tax left ${atRate(rate)}`, show(tax)]),
  ];
  return present<Term>(
    ["Subtotal", show(sum(order.lines.map(price)))],
    discounts > 0n && ["Discounts", show(-discounts)],
    ...(order.currency ? taxes : []),
    ["Total", show(order.total)],
    ...refundedByKind(order).map(([kind, amount]): Term => [REFUNDED[kind][0], show(-amount)]),
    ...(order.refunded === "0" ? [] : rest),
  );
}

/** Who pays which part of the total of an order in this state. */
export function paymentParts(
  state: string,
  { external_amount, wallet_amount }: Pick<Order, "external_amount" | "wallet_amount">,
  invoiced: bigint,
  currency: Currency,
) {
  const external = { paid: "Paid by card", held: "Due by card" }[state] ?? "Never paid";
  const wallet = state === "paid" || state === "held" ? "Paid from wallet" : "Returned to wallet";
  return present<Term>(
    invoiced > 0n && ["Invoiced", money(invoiced, currency)],
    external_amount !== "0" && [external, money(external_amount, currency)],
    wallet_amount !== "0" && [wallet, money(wallet_amount, currency)],
  );
}

export const paymentOf = (order: Order, showTime: (time: string) => string) =>
  present<Term>(
    ...paymentParts(order.state, order, invoicedPart(order), order.currency),
    order.due_at && ["Due", showTime(order.due_at)],
    order.reference && [order.payment === "invoice" ? "Invoice" : "Payment reference", isolate(order.reference)],
    order.tax_region && ["Tax region", isolate(order.tax_region)],
    order.expires_at && ["Held until", showTime(order.expires_at)],
  );

export const metadataOf = (order: Order) =>
  Object.entries(order.metadata).map(([key, value]): Term => [isolate(key), isolate(value)]);
