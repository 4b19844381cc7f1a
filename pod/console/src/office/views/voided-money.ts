// The three sums, each void, and what has gone back since.
// Goodwill after a void counts as its repayment, and only staff can tell the two apart.

import type { Entry, Order } from "kassa-client";
import { capitalize, make } from "../../dom";
import { money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { kindOf } from "../../shared/refund";
import { listSums, type MoneyEvent, moneyEvents, refundSums, SUMS_OVERLAP } from "../../shared/refund-sums";
import { unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { type Column, card, facts, muted, table } from "../widgets";

/** An order without a void has no such card. */
export function voidedMoney(order: Order, entries: Entry[]): HTMLElement | null {
  const all = moneyEvents(order);
  const firstVoid = all.findIndex(({ isVoid }) => isVoid);
  if (firstVoid < 0) return null;
  const events = all.slice(firstVoid);
  const show = ({ amount }: MoneyEvent): string => money(amount, order.currency);
  const columns: Column<MoneyEvent>[] = [
    ["Event", (event) => describe(order, event, entries)],
    ["Time", ({ time }) => showTime(time), "time"],
    ["Voided", (event) => (event.isVoid ? show(event) : ""), "number"],
    ["Gone back since", (event) => (event.isVoid ? "" : show(event)), "number"],
  ];
  const note = events.every(({ isVoid }) => isVoid)
    ? "No money has gone back since."
    : "Money that goes back beyond its own units' value counts as repaying a void. Check that it was not for something else, such as goodwill.";
  const sums = refundSums(order, entries);
  const openSums = sums.open > 0n ? [facts("facts", listSums(order, sums)), make("p", "note warn", SUMS_OVERLAP)] : [];
  return card("Voided money", [...openSums, table(columns, events), muted(note)]);
}

function describe(order: Order, { refund, isVoid }: MoneyEvent, entries: Entry[]): HTMLElement {
  const units = refund.lines.length ? `for ${unitCount(refund.lines)}` : "without units";
  const what = `${kindOf(order, refund, entries)} ${units}`;
  const [title, { reason }] = isVoid ? [`Voided a ${what}`, refund.voided!] : [capitalize(what), refund];
  return make("div", "", title, make("small", "", isolate(reason)));
}
