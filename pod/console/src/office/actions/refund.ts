// Giving money back: cancelling units that have not been shipped, and refunding returned units or an amount.

import type { Order, OrderLine } from "kassa-client";
import { make } from "../../dom";
import { decimal, money } from "../../shared/amounts";
import { type RefundSplit, splitRefund } from "../../shared/debts";
import { describeRate } from "../../shared/order";
import { amountLeft, hasUnsharedDiscount, needsAmount, taxLeft, unitsToReturn, unitsToShip, unshippedUnits } from "../../shared/pricing";
import { hasRates } from "../../shared/rates";
import { present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { checkbox, checkboxField, field, noteInput, select } from "../fields";
import { describeUnits, listUnits } from "../names";
import { receiveNotes } from "../receive-notes";
import { type CheckedTerms, checkTerms, hasStock, refundTerms, type Terms } from "../refund-terms";
import { onTopWarning, refundTwiceWarning, surplusNote, withdrawnMoneyWarning } from "../refund-warnings";
import { hasLevel7 } from "../settings";
import { type Child, type Fact, facts, muted, type Warning } from "../widgets";
import { amountFields } from "./amount-fields";
import type { Draft } from "./dialog";
import { debtAfterwards, isFull, put } from "./order";
import { type UnitPicker, unitPicker } from "./unit-picker";

export function cancel(order: Order): Draft {
  const left = (line: OrderLine) => (line.stock ? unitsToShip(order, line) : unitsToReturn(order, line));
  // Once a parcel has left, a line such as postage is used up.
  const picker = unitPicker(order, left, (line) => (line.stock || !order.shipments.length ? left(line) : 0));
  return { title: `Cancel unshipped units of order ${isolate(order.id)}`, ...refundForm(order, picker, true) };
}

export function refund(order: Order): Draft {
  const picker = unitPicker(order, (line) => unitsToReturn(order, line), () => 0);
  return { title: `Refund order ${isolate(order.id)}`, ...refundForm(order, picker, false) };
}

function refundForm(order: Order, picker: UnitPicker, isCancellation: boolean): Draft {
  const show = (amount: bigint | string) => money(amount, order.currency);
  const [restock, cancelToo] = [checkbox("restock", true), cancelTooBox(order)];
  const typed = amountFields(order, `${needsAmount(order, []) ? "" : "optional, "}up to ${show(amountLeft(order))}`);
  const [target, reason] = [targetChoice(order), noteInput()];
  const toPack = unshippedUnits(order);
  const restockField = checkboxField("Put the units back on sale", restock);
  const cancelField = checkboxField(`Also cancel the ${unitCount(toPack)} to pack`, cancelToo);
  const choices = () => ({ units: picker.read(), isCancellation, cancelsToo: cancelToo.checked });
  const [figures, excess] = [make("div"), Object.assign(make("div", "stack"), { role: "status" })];
  const surplus = picker.fields.length > 0 && surplusNote(order);

  const update = () => {
    const terms = refundTerms(order, { ...choices(), ...typed.peek() });
    const value: Fact = ["Value of the chosen units", show(terms.value ?? 0n)];
    figures.replaceChildren(facts("facts", [value]));
    // Until the user has entered a needed amount, there is none to warn of.
    const tooMuch = terms.missingAmounts.length ? [] : present(...excessWarnings(order, terms));
    excess.replaceChildren(...tooMuch.map((warning) => make("p", "note warn", warning)));
    excess.hidden = !tooMuch.length;
    typed.suggest(terms);
    cancelField.hidden = !terms.mayCancel;
    restockField.hidden = !hasStock(order, terms.lines);
  };
  const fields = make("div", "stack", ...present<Child>(
    !isCancellation && toPack.length > 0 && muted("A partial refund stops no parcel. For units that are not shipped yet, use Cancel."),
    ...picker.fields,
    ...(isCancellation ? [] : receiveNotes(order)),
    surplus && muted(surplus),
    figures,
    hasUnsharedDiscount(order) && muted(`The value is the units' share of the total, after the order's discount of ${show(order.discount)}.`),
    ...typed.amounts,
    excess,
    ...typed.taxFields,
    cancelField,
    restockField,
    ...target.fields,
    field("Reason (optional, no personal data)", reason),
  ));
  fields.oninput = update;
  update();

  const plan: Draft["plan"] = (id) => {
    const terms = checkTerms(order, refundTerms(order, { ...choices(), ...typed.read() }));
    const { amount, unshipped } = terms;
    const lines = terms.lines.map((units) => ({ ...units, restock: restock.checked && order.lines[units.line]!.stock }));
    const split = splitRefund(order, amount, target.read() === "wallet");
    const cancelsRest = unshipped && restock.checked && picker.isUntouched() && isFull(order.refunds, lines);
    return {
      ...put(order, `refunds/${id}`, {
        lines: cancelsRest || !lines.length ? undefined : lines,
        ...amountAndTax(order, terms),
        reason: reason.value.trim() || (unshipped ? "Cancelled in the office" : "Refunded in the office"),
        unshipped: unshipped || undefined,
        to: target.read(),
      }),
      question: unshipped ? `Cancel ${unitCount(lines)} and refund ${show(amount)}?` : `Refund ${show(amount)}?`,
      warnings: [withdrawnMoneyWarning(order, split), ...warnings(order, terms)],
      effects: present(
        ...describeUnits(order, lines),
        hasStock(order, lines) && (restock.checked ? "The units go back on sale." : "The units do not go back on sale."),
        ...taxEffects(order, terms),
        ...whoPays(order, split),
      ),
      done: doneMessage(order, terms),
    };
  };
  return { warnings: [onTopWarning(order)], fields: [fields], plan };
}

/** After a void, a refund of all the money may only take the voided one's place, and the customer still wants the parcel. */
function cancelTooBox({ refunds }: Order): HTMLInputElement {
  const box = checkbox("cancel too", !refunds.some(({ voided }) => voided));
  // If the form opens again after a colleague's void, it must not keep a tick that the user has not made.
  box.toggleAttribute("data-suggested", box.checked);
  box.oninput = () => box.removeAttribute("data-suggested");
  return box;
}

function doneMessage({ currency }: Order, { lines, unshipped, amount }: Terms): string {
  if (amount > 0n) return `Recorded a refund of ${money(amount, currency)}.`;
  if (unshipped) return `Cancelled ${unitCount(lines)}, without a refund.`;
  return `Recorded the return of ${unitCount(lines)}, without a refund.`;
}

function targetChoice(order: Order) {
  const choice = select([["payment", "The way it was paid"], ["wallet", "The wallet, as store credit"]]);
  const isAsked = order.payment !== "wallet";
  return { fields: isAsked ? [field("Refund to", choice)] : [], read: () => (isAsked && choice.value === "wallet" ? "wallet" : undefined) };
}

/** The money of a refund, as the request names it. */
export function amountAndTax(order: Order, { amount, tax, taxes }: CheckedTerms) {
  if (!hasRates(order)) return { amount: decimal(amount), tax: order.currency ? decimal(tax) : undefined };
  const parts = taxes.map((part) => ({ rate: part.rate, amount: decimal(part.amount), tax: decimal(part.tax) }));
  return { amount: decimal(amount), taxes: parts.length ? parts : undefined };
}

const excessWarnings = (order: Order, { lines, amount, value }: Terms): Warning[] => [
  value !== null && amount > value && `${money(amount, order.currency)} is more than the chosen units' value of ${money(value, order.currency)}.`,
  refundTwiceWarning(order, lines, amount),
];

function warnings(order: Order, terms: CheckedTerms) {
  const { lines, unshipped, amount, tax } = terms;
  const show = (amount: bigint) => money(amount, order.currency);
  const toPack = unshippedUnits(order, unshipped ? lines : []);
  const [rest, restOfTax] = [amountLeft(order) - amount, taxLeft(order) - tax];
  const unrefunded = order.lines.map((line, index) => ({ line: index, quantity: line.quantity - line.refunded })).filter(({ quantity }) => quantity);
  // A refund of all the money also pays back the lines that it does not name.
  const withoutStock = (rest ? lines : unrefunded).filter(({ line }) => !order.lines[line]!.stock);
  return [
    amount > 0n && unshipped && withoutStock.length > 0 &&
      `This also refunds ${listUnits(order, withoutStock)}. Leave out anything that the customer already has, such as a delivered gift card.`,
    ...excessWarnings(order, terms),
    !rest && toPack.length > 0 &&
      `The order is then refunded in full, but stays on the list to pack with ${listUnits(order, toPack)}. Use Cancel to stop that parcel.`,
    restOfTax > rest && `This leaves ${show(restOfTax)} of tax on an order of which only ${show(rest)} is left.`,
  ];
}

export const taxEffects = (order: Order, { tax, taxes }: CheckedTerms): string[] =>
  hasRates(order)
    ? taxes.map((part) => `${describeRate(order, part)}.`)
    : present(order.tax !== "0" && `The amount includes ${money(tax, order.currency)} of tax.`);

function whoPays(order: Order, { againstDebt, card, wallet, owed }: RefundSplit): string[] {
  const show = (amount: bigint) => money(amount, order.currency);
  return present(
    againstDebt > 0n && `${show(againstDebt)} is offset against what the customer owes.`,
    card > 0n && `The office only records the refund. The shop's program pays ${show(card)} to the card.`,
    card > 0n && hasLevel7() && "If the provider has already given this money back, use Record payment first.",
    wallet > 0n && `${show(wallet)} goes to the customer's wallet at once.`,
    owed > 0n && `${show(owed)} is offset for you to pay yourself, because no card payment is left to take it.`,
    !card && !wallet && "Nothing is paid to the card or to the wallet.",
    debtAfterwards(order, -againstDebt - owed),
  );
}
