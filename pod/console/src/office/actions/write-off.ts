// Giving up money that the customer owes. A write-off is a refund without units, all of which is offset.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { money } from "../../shared/amounts";
import { owedByCustomer } from "../../shared/debts";
import { present } from "../../shared/wording";
import { isolate } from "../../text";
import { field, noteInput } from "../fields";
import { amountControl, checkTerms, type EnteredMoney, refundTerms } from "../refund-terms";
import { requireLevel7 } from "../settings";
import { muted } from "../widgets";
import { WrongEntry } from "../wrong-entry";
import { amountFields } from "./amount-fields";
import type { Draft } from "./dialog";
import { debtAfterwards, parcelWarning, put } from "./order";
import { amountAndTax, taxEffects } from "./refund";

export async function writeOff(order: Order): Promise<Draft> {
  await requireLevel7();
  const show = (amount: bigint) => money(amount, order.currency);
  const owed = owedByCustomer(order);
  const [typed, reason] = [amountFields(order, `optional, up to ${show(owed)}`), noteInput()];
  // An empty form writes off all that is owed.
  const termsOf = (entered: EnteredMoney) => {
    const hasAmountAtRate = [...(entered.byRate?.values() ?? [])].some((amount) => amount !== undefined);
    return refundTerms(order, {
      ...entered,
      units: [],
      amount: hasAmountAtRate ? undefined : (entered.amount ?? owed),
    });
  };
  const fields = make(
    "div",
    "stack",
    make("p", "", `The customer owes ${show(owed)}.`),
    muted(
      "Write money off if a dispute is lost, a refund in the provider's dashboard was goodwill, or an invoice will not be paid. " +
        "For units that came back, use Refund instead.",
    ),
    ...typed.amounts,
    ...typed.taxFields,
    field("Reason (optional, no personal data)", reason),
  );
  const update = () => typed.suggest(termsOf(typed.peek()));
  fields.oninput = update;
  update();
  return {
    title: `Write off money of order ${isolate(order.id)}`,
    fields: [fields],
    plan(id) {
      const entered = termsOf(typed.read());
      if (!entered.amount || entered.amount > owed) {
        const control = amountControl(entered.taxes[0]?.rate);
        throw new WrongEntry(
          control,
          `Write off more than zero, and at most the ${show(owed)} that the customer owes.`,
        );
      }
      const terms = checkTerms(order, entered);
      const body = { ...amountAndTax(order, terms), reason: reason.value.trim() || "Written off in the office" };
      return {
        ...put(order, `refunds/${id}`, body),
        // At another version the customer may owe less, and the rest would be paid out.
        keepsVersion: true,
        question: `Write off ${show(terms.amount)}?`,
        warnings: [parcelWarning(order)],
        effects: present(
          "Nothing is paid to the card or to the wallet.",
          `It counts as a refund, so it lowers your sales${terms.tax ? `, and lowers your tax by ${show(terms.tax)}` : ""}.`,
          ...(terms.taxes.length ? taxEffects(order, terms) : []),
          debtAfterwards(order, -terms.amount),
        ),
        done: `Wrote off ${show(terms.amount)}.`,
      };
    },
  };
}
