// Giving money back: cancelling units that have not been shipped, and refunding returned units or an amount.

import type { Entry, Order, OrderLine } from "kassa-client";
import { make } from "../../dom";
import { decimal, money } from "../../shared/amounts";
import {
  amountLeft, hasUnsharedDiscount, needsAmount, type Split, splitRefund, taxLeft, unitsToReturn, unitsToShip, unshippedUnits,
} from "../../shared/pricing";
import { describeRate } from "../../shared/order";
import { hasRates } from "../../shared/rates";
import { listSums, type RefundSums, refundSums, SUMS_OVERLAP } from "../../shared/refund-sums";
import { present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { checkbox, checkboxField, field, noteInput, requiredSelect } from "../fields";
import { describeUnits, listUnits } from "../names";
import { receiveNotes } from "../receive-notes";
import { type CheckedTerms, checkTerms, hasStock, type RefundMoney, refundTerms, type Terms } from "../refund-terms";
import { refundTwiceWarning, surplusNote } from "../refund-warnings";
import { hasLevel4 } from "../settings";
import { type Child, type Fact, facts, muted, type Warning } from "../widgets";
import { amountFields } from "./amount-fields";
import type { Draft } from "./dialog";
import { entriesForVoids, isFull, put } from "./order";
import { type UnitPicker, unitPicker } from "./unit-picker";

/** Where a refund of a card order goes, or `""` while the user has to choose. */
export type Target = "payment" | "wallet" | "";

export async function cancel(order: Order): Promise<Draft> {
  const left = (line: OrderLine) => (line.stock ? unitsToShip(order, line) : unitsToReturn(order, line));
  // Once a parcel has left, a line such as postage is used up.
  const picker = unitPicker(order, left, (line) => (line.stock || !order.shipments.length ? left(line) : 0));
  const entries = await entriesForVoids(order);
  return { title: `Cancel unshipped units of order ${isolate(order.id)}`, ...refundForm(order, entries, picker, true) };
}

export async function refund(order: Order): Promise<Draft> {
  const picker = unitPicker(order, (line) => unitsToReturn(order, line), () => 0);
  const entries = await entriesForVoids(order);
  return { title: `Refund order ${isolate(order.id)}`, ...refundForm(order, entries, picker, false) };
}

function refundForm(order: Order, entries: Entry[], picker: UnitPicker, isCancellation: boolean): Draft {
  const show = (amount: bigint | string) => money(amount, order.currency);
  const sums = refundSums(order, entries);
  const [restock, cancelToo] = [checkbox("restock", true), cancelTooBox(sums)];
  const taxLabel = order.currency ? `Tax in the amount (optional, up to ${show(taxLeft(order))})` : undefined;
  const [typed, target, reason] = [amountFields(order, false, taxLabel), targetChoice(order, "payment"), noteInput()];
  const toPack = unshippedUnits(order);
  const restockField = checkboxField("Put the units back on sale", restock);
  const cancelField = checkboxField(`Also cancel the ${unitCount(toPack)} to pack`, cancelToo);
  const choices = () => ({ units: picker.read(), isCancellation, cancelsToo: cancelToo.checked });
  const [figures, excess] = [make("div"), Object.assign(make("div", "stack"), { role: "status" })];
  const hasSums = sums.units > 0n || sums.money > 0n || sums.open > 0n;
  const notes = present(
    sums.open > 0n && SUMS_OVERLAP,
    sums.open > 0n && !isCancellation && "To pay an amount that the shop has agreed to give back, enter it and choose no units.",
    picker.fields.length > 0 && surplusNote(order, sums),
  );

  const update = () => {
    const terms = refundTerms(order, { ...choices(), ...typed.peek() });
    const value: Fact = ["Value of the chosen units", show(terms.value ?? 0n)];
    figures.replaceChildren(facts("facts", [value]));
    // Until the user has entered a needed amount, there is none to warn of.
    const tooMuch = terms.asksForAmount ? [] : present(...excessWarnings(order, sums, terms));
    excess.replaceChildren(...tooMuch.map((warning) => make("p", "note warn", warning)));
    excess.hidden = !tooMuch.length;
    typed.amount.autofocus = terms.asksForAmount;
    typed.amount.placeholder = terms.asksForAmount ? "Needed: the amount for these units" : terms.lines.length ? show(terms.amount) : "";
    typed.suggest(terms);
    cancelField.hidden = !terms.mayCancel;
    restockField.hidden = !hasStock(order, terms.lines);
  };
  const fields = make("div", "stack", ...present<Child>(
    !isCancellation && toPack.length > 0 && muted("A partial refund stops no parcel. For units that are not shipped yet, use Cancel."),
    ...picker.fields,
    ...(isCancellation ? [] : receiveNotes(order)).map((note) => muted(note)),
    // A note speaks of the first two sums, so no other figure may stand above them.
    hasSums && facts("facts", listSums(order, sums)),
    ...notes.map((note) => muted(note)),
    figures,
    hasUnsharedDiscount(order) && muted(`The value is the units' share of the total, after the order's discount of ${show(order.discount)}.`),
    field(`Amount (${needsAmount(order, []) ? "" : "optional, "}up to ${show(amountLeft(order))})`, typed.amount),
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
      warnings: warnings(order, sums, terms),
      effects: present(
        ...describeUnits(order, lines),
        hasStock(order, lines) && (restock.checked ? "The units go back on sale." : "The units do not go back on sale."),
        ...taxEffects(order, terms),
        ...whoPays(order, splitRefund(order, amount, target.read() === "wallet")),
      ),
      done: doneMessage(order, terms),
    };
  };
  return { fields: [fields], plan };
}

/** While voided money is open, a refund of all the money may only repay that, and the customer still wants the parcel. */
function cancelTooBox({ open }: RefundSums): HTMLInputElement {
  const box = checkbox("cancel too", open === 0n);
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

export function targetChoice(order: Order, initial: Target) {
  const choice = requiredSelect([["payment", "The way it was paid"], ["wallet", "The wallet, as store credit"]], initial);
  const isAsked = order.payment === "external";
  return { fields: isAsked ? [field("Refund to", choice)] : [], read: () => (isAsked && choice.value === "wallet" ? "wallet" : undefined) };
}

/** The money of a refund, as the request names it. */
export function amountAndTax(order: Order, { amount, tax, taxes }: RefundMoney) {
  if (!hasRates(order)) return { amount: decimal(amount), tax: order.currency ? decimal(tax) : undefined };
  const parts = taxes.map((part) => ({ rate: part.rate, amount: decimal(part.amount), tax: decimal(part.tax) }));
  return { amount: decimal(amount), taxes: parts.length ? parts : undefined };
}

const excessWarnings = (order: Order, sums: RefundSums, { lines, amount, value }: Terms): Warning[] => [
  value !== null && amount > value && `${money(amount, order.currency)} is more than the chosen units' value of ${money(value, order.currency)}.`,
  refundTwiceWarning(order, sums, lines, amount),
];

function warnings(order: Order, sums: RefundSums, terms: CheckedTerms) {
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
    ...excessWarnings(order, sums, terms),
    !rest && toPack.length > 0 &&
      `The order is then refunded in full, but stays on the list to pack with ${listUnits(order, toPack)}. Use Cancel to stop that parcel.`,
    restOfTax > rest && `This leaves ${show(restOfTax)} of tax on an order of which only ${show(rest)} is left.`,
  ];
}

export const taxEffects = (order: Order, { tax, taxes }: RefundMoney): string[] =>
  hasRates(order)
    ? taxes.map((part) => `${describeRate(order, part)}.`)
    : present(order.tax !== "0" && `The amount includes ${money(tax, order.currency)} of tax.`);

export const whoPays = ({ currency }: Order, { external_amount, wallet_amount }: Split) =>
  present(
    external_amount !== "0" && `The office only records the refund. The shop's program pays ${money(external_amount, currency)} to the card.`,
    external_amount !== "0" && hasLevel4() && "If the provider has already given this money back, use Record chargeback instead.",
    wallet_amount !== "0" && `${money(wallet_amount, currency)} goes to the customer's wallet at once.`,
  );
