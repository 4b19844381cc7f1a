// Making the books follow the payment provider: recording money that the provider has given back, voiding a refund, and refunding
// voided money again.

import type { Entry, Order, Refund } from "kassa-client";
import { path } from "kassa-client/transport";
import { make } from "../../dom";
import { exact, min, money } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import { providerPart, settleable, splitRefund, unshippedUnits } from "../../shared/pricing";
import { hasRates } from "../../shared/rates";
import { AGAIN, isAboveZero, kindOf, partsOf, unitsCameBack } from "../../shared/refund";
import { openAmount, refundSums } from "../../shared/refund-sums";
import { nameUnits, present, unitCount } from "../../shared/wording";
import { isolate } from "../../text";
import { field, noteInput } from "../fields";
import { lineName } from "../names";
import { checkTerms, refundTerms, repeatedMoney } from "../refund-terms";
import { mayRefundAgain, refundAgainWarning, voidWarning } from "../refund-warnings";
import { muted, type Warning } from "../widgets";
import { WrongEntry } from "../wrong-entry";
import { amountFields } from "./amount-fields";
import type { Action, Draft, Offer } from "./dialog";
import { lowWalletAdvice, walletPartWarning } from "./low-wallet";
import { entriesForVoids, put } from "./order";
import { amountAndTax, type Target, targetChoice, taxEffects, whoPays } from "./refund";

export function settle(order: Order): Draft {
  const show = (amount: bigint | string) => money(amount, order.currency);
  const taxLabel = order.tax === "0" ? undefined : "Tax in the amount (optional)";
  const [typed, typedReference, reason] = [amountFields(order, true, taxLabel), noteInput(), noteInput()];
  const [most, toPack] = [settleable(order), unshippedUnits(order)];
  const fields = make("div", "stack", ...present<Node>(
    muted("For money that the provider has already given back: a chargeback, or a refund in the provider's dashboard."),
    field(`Amount (up to ${show(most)}, without fees)`, typed.amount),
    ...typed.taxFields,
    field("Provider's reference (optional)", typedReference),
    field("Reason (optional, no personal data)", reason),
  ));
  const update = () => typed.suggest(refundTerms(order, { units: [], ...typed.peek() }));
  fields.oninput = update;
  update();
  return {
    title: `Record a chargeback of order ${isolate(order.id)}`,
    fields: [fields],
    plan(id) {
      const [entered, reference] = [typed.read(), typedReference.value.trim() || undefined];
      if (!entered.amount || entered.amount > most) throw new WrongEntry(typed.amount.name, `Enter an amount above zero, and up to ${show(most)}.`);
      // The request names no units, because they would stay refunded after a won dispute.
      const terms = checkTerms(order, refundTerms(order, { units: [], ...entered }));
      const { amount } = terms;
      const twin = order.refunds.findLast((refund) => !refund.voided && (refund.reference === reference || providerPart(refund) === amount));
      return {
        ...put(order, `refunds/${id}`, { ...amountAndTax(order, terms), settled: true, reference, reason: reason.value.trim() || "Recorded in the office" }),
        question: `Record a chargeback of ${show(amount)}?`,
        warnings: [
          !!twin && sameMoneyWarning(order, twin),
          toPack.length > 0 && `The order stays on the list to pack with ${unitCount(toPack)}. Use Cancel to stop that parcel.`,
        ],
        effects: present("The amount counts as given back by the provider. The shop's program pays nothing.", ...taxEffects(order, terms)),
        done: `Recorded a chargeback of ${show(amount)}.`,
      };
    },
  };
}

const sameMoneyWarning = (order: Order, standing: Refund): string =>
  `A ${kindOf(order, standing, [])} of ${money(standing.amount, order.currency)} was recorded on ${showTime(standing.time)}. ` +
  "Check that this is not the same money.";

/** The corrections of the order's refund with this index. */
export function refundCorrections(index: number, entries: Entry[]) {
  const voiding: Action<Order> = (order) => voidRefund(order, order.refunds[index]!);
  const repeating: Action<Order> = (order) => refundAgain(order, index);
  return (order: Order) => {
    const refund = order.refunds[index]!;
    return present<Offer<Order>>(
      refund.amount !== "0" && [`Void ${kindOf(order, refund, entries)}`, voiding, "shop"],
      mayRefundAgain(order, index, entries) && ["Refund again", repeating, "shop"],
    );
  };
}

async function voidRefund(order: Order, refund: Refund): Promise<Draft> {
  const show = (amount: bigint | string) => money(amount, order.currency);
  const [entries, advice] = await Promise.all([entriesForVoids(order), lowWalletAdvice(order, refund)]);
  const kind = kindOf(order, refund, entries);
  const byProvider = providerPart(refund);
  const reason = noteInput(true);
  return {
    title: `Void a ${kind} of order ${isolate(order.id)}`,
    warnings: [
      byProvider > 0n &&
        `A void recalls nothing from the provider. Go on only if the provider has finally failed to pay the ${show(byProvider)}, or has reversed ` +
          "it, as when a dispute is won. Otherwise the customer keeps the money, and can be refunded a second time.",
      restockWarning(order, refund),
    ],
    fields: [...advice, field("Reason (no personal data)", reason)],
    plan: () => ({
      method: "POST",
      path: path`orders/${order.ref}/refunds/${refund.id}/void`,
      body: { reason: reason.value.trim(), if_version: order.version },
      question: `Void the ${kind} of ${show(refund.amount)}?`,
      warnings: [voidWarning(order, refundSums(order, entries), refund)],
      effects: present(
        refund.settled_amount === "0" ? "The money no longer counts as refunded, and can be refunded again." : "The money no longer counts as given back.",
        refund.wallet_amount !== "0" && `${show(refund.wallet_amount)} is taken out of the customer's wallet at once.`,
        refund.lines.some(unitsCameBack(order, refund, entries)) && `The units stay ${refund.unshipped ? "cancelled" : "returned"}.`,
      ),
      done: `Voided the ${kind} of ${show(refund.amount)}.`,
    }),
  };
}

/** A void takes back only the money. After a mistaken return, kassa would go on selling units that do not exist. */
function restockWarning(order: Order, { lines, unshipped }: Refund): Warning {
  const restocked = lines.filter(({ restock }) => restock);
  return (
    restocked.length > 0 &&
    `These units stay on sale after the void: ${nameUnits(order, restocked, lineName, Infinity).join(", ")}. ` +
      `If they ${unshipped ? "are not on the shelf" : "never came back"}, correct the stock with Count on each item's page.`
  );
}

/** Where a voided refund's money went, if its entries still tell. */
function targetOf(order: Order, refund: Refund, entries: Entry[]): Target {
  const parts = partsOf(order, refund, entries);
  if (!parts) return "";
  return isAboveZero(parts.external_amount) ? "payment" : "wallet";
}

async function refundAgain(order: Order, index: number): Promise<Draft> {
  const entries = await entriesForVoids(order);
  const refund = order.refunds[index]!;
  const voided = refund.voided!;
  const show = (amount: bigint | string) => money(amount, order.currency);
  const [most, typed] = [min(exact(voided.amount), openAmount(order)), amountFields(order, false)];
  typed.amount.placeholder = show(most);
  const target = targetChoice(order, targetOf(order, refund, entries));
  const reason = noteInput();
  const later = order.refunds.slice(index).findLast((other) => other.amount !== "0");
  return {
    title: `Refund the voided ${show(voided.amount)} again`,
    warnings: [
      order.external_amount !== "0" &&
        "Go on only if the shop has agreed to give this money back. If the customer has disputed it, the provider may give it back too.",
      !!later && sameMoneyWarning(order, later),
      refundAgainWarning(order, refundSums(order, entries), refund, most),
    ],
    fields: present<HTMLElement>(
      muted(`The reason for the void was: ${isolate(voided.reason)}`),
      // Refund cannot spread a lower amount over the former rates.
      hasRates(order) && field(`Amount, if less is owed (optional, up to ${show(most)})`, typed.amount),
      ...target.fields,
      field("Reason (optional, no personal data)", reason),
    ),
    plan(random) {
      const [id, to] = [random + AGAIN + index, target.read()];
      const amount = typed.read().amount ?? most;
      if (!amount || amount > most) throw new WrongEntry(typed.amount.name, `Enter an amount above zero, and up to ${show(most)}.`);
      const [repeated, shown] = [repeatedMoney(order, refund, amount), show(amount)];
      const split = splitRefund(order, amount, to === "wallet");
      return {
        id,
        ...put(order, `refunds/${id}`, { ...amountAndTax(order, repeated), to, reason: reason.value.trim() || "Refunded again after a void" }),
        question: `Refund ${shown}?`,
        warnings: [walletPartWarning(order, refund, entries, repeated, exact(split.wallet_amount))],
        effects: [...taxEffects(order, repeated), ...whoPays(order, split)],
        done: `Recorded a refund of ${shown}.`,
      };
    },
  };
}
