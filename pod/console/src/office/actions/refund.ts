// Giving money back: cancelling units that have not been shipped, and refunding returned units or an amount.

import type { Order, OrderLine } from "kassa-client";
import { make } from "../../dom";
import { decimal, min, money, parseAmount } from "../amounts";
import { amountInput, checkboxField, field, input, noteInput, select } from "../fields";
import { amountLeft, type LineUnits, priceRefund, refundedByAmount, type Split, splitRefund, taxLeft, unitsToReturn, unitsToShip, unshippedUnits } from "../pricing";
import { hasLevel4 } from "../settings";
import { type Child, muted, present } from "../widgets";
import { describeUnits, listUnits, totalQuantity, unitCount } from "../wording";
import type { Draft } from "./dialog";
import { isFull, put } from "./order";
import { type UnitPicker, unitPicker } from "./unit-picker";

export function cancel(order: Order): Draft {
  const left = (line: OrderLine) => (line.stock ? unitsToShip(order, line) : unitsToReturn(order, line));
  // Once a parcel has left, a line such as postage is used up.
  const picker = unitPicker(order, left, (line) => (line.stock || !order.shipments.length ? left(line) : 0));
  return { title: `Cancel unshipped units of order ${order.id}`, ...refundForm(order, picker, true) };
}

export function refund(order: Order): Draft {
  const picker = unitPicker(order, (line) => unitsToReturn(order, line), () => 0);
  return { title: `Refund order ${order.id}`, ...refundForm(order, picker, false) };
}

/** A refund as the user has entered it. */
interface Entered { lines: LineUnits[]; unshipped: boolean; amount: bigint; isDefaultAmount: boolean; tax: bigint }

function refundForm(order: Order, picker: UnitPicker, isCancellation: boolean): Draft {
  const show = (amount: bigint | string) => money(amount, order.currency);
  const [restock, cancelToo] = [input({ type: "checkbox", checked: true }), input({ type: "checkbox", checked: true })];
  const [typedAmount, typedTax, reason] = [amountInput(false), amountInput(false), noteInput()];
  const target = targetChoice(order);
  const toPack = unshippedUnits(order);
  const restockField = checkboxField("Put the units back on sale", restock);
  const cancelField = checkboxField(`Also cancel the ${unitCount(toPack)} to pack`, cancelToo);
  const parse = ({ value }: HTMLInputElement) => (value.trim() ? parseAmount(value, order.currency) : undefined);

  const read = (named?: bigint) => {
    const chosen = picker.read();
    const price = priceRefund(order, chosen, named);
    // One refund cannot both take units back and cancel others.
    const mayCancel = !isCancellation && toPack.length > 0 && price.amount === amountLeft(order) && !hasStock(order, chosen);
    const added = mayCancel && cancelToo.checked ? toPack : [];
    return { ...price, mayCancel, lines: [...added, ...chosen], unshipped: isCancellation || added.length > 0, isDefaultAmount: named === undefined };
  };
  const update = () => {
    const { tax, mayCancel, unshipped } = read(unlessInvalid(() => parse(typedAmount)));
    typedAmount.placeholder = `${show(read().amount)} for the chosen units`;
    typedTax.placeholder = show(tax);
    cancelField.hidden = !mayCancel;
    restockField.hidden = !picker.hasStock && !unshipped;
  };
  const fields = make("div", "stack", ...present<Child>(
    !isCancellation && toPack.length > 0 && muted("A partial refund stops no parcel. For units that are not shipped yet, use Cancel."),
    ...picker.fields,
    field(`Amount (optional, up to ${show(amountLeft(order))})`, typedAmount),
    !order.currency && order.discount !== "0" && muted(`The suggested amount ignores the order's discount of ${show(order.discount)}.`),
    order.currency && field(`Tax in the amount (optional, up to ${show(taxLeft(order))})`, typedTax),
    cancelField,
    restockField,
    ...target.fields,
    field("Reason (optional, no personal data)", reason),
  ));
  fields.oninput = update;
  update();

  const plan: Draft["plan"] = (id) => {
    const entered = read(parse(typedAmount));
    entered.tax = parse(typedTax) ?? entered.tax;
    check(order, entered);
    const { amount, tax, unshipped } = entered;
    const lines = entered.lines.map((units) => ({ ...units, restock: restock.checked && order.lines[units.line]!.stock }));
    const cancelsRest = unshipped && restock.checked && picker.isUntouched() && isFull(order.refunds, lines);
    return {
      ...put(order, `refunds/${id}`, {
        lines: cancelsRest || !lines.length ? undefined : lines,
        ...amountAndTax(order, amount, tax),
        reason: reason.value.trim() || (unshipped ? "Cancelled in the office" : "Refunded in the office"),
        unshipped: unshipped || undefined,
        to: target.read(),
      }),
      question: unshipped ? `Cancel ${unitCount(lines)} and refund ${show(amount)}?` : `Refund ${show(amount)}?`,
      warnings: warnings(order, entered),
      effects: present(
        ...describeUnits(order, lines),
        hasStock(order, lines) && (restock.checked ? "The units go back on sale." : "The units do not go back on sale."),
        taxEffect(order, tax),
        ...whoPays(order, splitRefund(order, amount, target.read() === "wallet")),
      ),
      done: `Recorded a refund of ${show(amount)}.`,
    };
  };
  return { fields: [fields], plan };
}

export function targetChoice(order: Order) {
  const choice = select([["", "The way it was paid"], ["wallet", "The wallet, as store credit"]]);
  return { fields: order.payment === "external" ? [field("Refund to", choice)] : [], read: () => choice.value || undefined };
}

export const amountAndTax = (order: Order, amount: bigint, tax: bigint) => ({ amount: decimal(amount), tax: order.currency ? decimal(tax) : undefined });

/** An amount may be half typed. Review reports it if it stays invalid. */
function unlessInvalid<T>(parse: () => T) {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

const hasStock = (order: Order, lines: LineUnits[]) => lines.some(({ line }) => order.lines[line]!.stock);

function check(order: Order, { lines, unshipped, amount, tax }: Entered) {
  if (unshipped && !lines.length) throw new Error("Choose at least one unit to cancel.");
  if (!amount && !lines.length) throw new Error("Choose the units that came back, or enter an amount.");
  if (amount > amountLeft(order)) throw new Error(`Only ${money(amountLeft(order), order.currency)} is left to refund.`);
  checkTax(order, amount, tax);
}

export function checkTax(order: Order, amount: bigint, tax: bigint) {
  const taxMax = min(amount, taxLeft(order));
  if (tax > taxMax) throw new Error(`This refund can include at most ${money(taxMax, order.currency)} of tax.`);
}

function warnings(order: Order, { lines, unshipped, amount, isDefaultAmount, tax }: Entered) {
  const show = (amount: bigint) => money(amount, order.currency);
  const toPack = unshippedUnits(order, unshipped ? lines : []);
  const [rest, restOfTax, reduction] = [amountLeft(order) - amount, taxLeft(order) - tax, refundedByAmount(order)];
  const unrefunded = order.lines.map((line, index) => ({ line: index, quantity: line.quantity - line.refunded })).filter(({ quantity }) => quantity);
  // A refund of all the money also pays back the lines that it does not name.
  const withoutStock = (rest ? lines : unrefunded).filter(({ line }) => !order.lines[line]!.stock);
  const leavesUnits = totalQuantity(lines) < totalQuantity(unrefunded);
  return [
    amount > 0n && unshipped && withoutStock.length > 0 &&
      `This also refunds ${listUnits(order, withoutStock)}. Leave out anything that the customer already has, such as a delivered gift card.`,
    amount > 0n && isDefaultAmount && reduction > 0n && leavesUnits &&
      `${show(reduction)} was refunded earlier as an amount, which the units' value ignores. If that was for these units, enter a lower amount.`,
    !rest && toPack.length > 0 &&
      `The order is then refunded in full, but stays on the list to pack with ${listUnits(order, toPack)}. Use Cancel to stop that parcel.`,
    restOfTax > rest && `This leaves ${show(restOfTax)} of tax on an order of which only ${show(rest)} is left.`,
  ];
}

export const taxEffect = (order: Order, tax: bigint) => order.tax !== "0" && `The amount includes ${money(tax, order.currency)} of tax.`;

export const whoPays = ({ currency }: Order, { external_amount, wallet_amount }: Split) =>
  present(
    external_amount !== "0" && `The office only records the refund. The shop's program pays ${money(external_amount, currency)} to the card.`,
    external_amount !== "0" && hasLevel4() && "If the provider has already given this money back, use Record chargeback instead.",
    wallet_amount !== "0" && `${money(wallet_amount, currency)} goes to the customer's wallet at once.`,
  );
