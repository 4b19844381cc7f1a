// Recording money that has moved: a bank transfer, a payment from or into the wallet, a chargeback, or its return.

import type { Order } from "kassa-client";
import { make } from "../../dom";
import { decimal, exact, max, min, money, parseAmount } from "../../shared/amounts";
import { showTime } from "../../shared/dates";
import {
  describeDebt,
  mostToPayOut,
  mostToReceive,
  outstanding,
  paymentsOf,
  providerPart,
  type Via,
} from "../../shared/debts";
import { describePayment } from "../../shared/payment";
import { kindOf } from "../../shared/refund";
import { present } from "../../shared/wording";
import { isolate } from "../../text";
import { amountInput, field, noteInput, readEntry, requiredSelect } from "../fields";
import { writeOffWarning } from "../refund-warnings";
import { requireLevel7 } from "../settings";
import { scannedAmount } from "../warnings";
import { muted, type Warning } from "../widgets";
import { WrongEntry } from "../wrong-entry";
import type { Draft } from "./dialog";
import { debtAfterwards, parcelWarning, put } from "./order";

interface Movement {
  via: Via;
  /** 1 if the money comes to the shop, and −1 if it goes to the customer. */
  sign: bigint;
  choice: string;
  /** What kassa does, or does not do, with the money. */
  effect: string;
}

const ONLY_RECORDED = "The office only records this. It moves no money.";

const MOVEMENTS: Record<string, Movement> = {
  received: { via: "other", sign: 1n, choice: "The customer paid by bank transfer or in cash", effect: ONLY_RECORDED },
  "paid out": {
    via: "other",
    sign: -1n,
    choice: "You paid the customer, or a transfer bounced",
    effect: ONLY_RECORDED,
  },
  "from wallet": {
    via: "wallet",
    sign: 1n,
    choice: "The customer pays from the wallet now",
    effect: "The money is taken out of the customer's wallet at once.",
  },
  "into wallet": {
    via: "wallet",
    sign: -1n,
    choice: "You pay into the wallet now, as store credit",
    effect: "The money goes to the customer's wallet at once.",
  },
  withdrawn: {
    via: "provider",
    sign: -1n,
    choice: "A chargeback, or a refund in the provider's dashboard",
    effect: ONLY_RECORDED,
  },
  returned: {
    via: "provider",
    sign: 1n,
    choice: "The provider returned such money, as for a won dispute",
    effect: ONLY_RECORDED,
  },
};

export async function recordPayment(order: Order): Promise<Draft> {
  await requireLevel7();
  const show = (amount: bigint) => money(amount, order.currency);
  const offered = Object.entries(MOVEMENTS).filter(
    ([, { via }]) => via !== "provider" || order.external_amount !== "0",
  );
  const isInvoiceOpen = order.payment === "invoice" && outstanding(order) > 0n;
  const choice = requiredSelect(
    offered.map(([name, it]) => [name, it.choice]),
    isInvoiceOpen ? "received" : "",
  );
  const [typed, typedReference, reason] = [amountInput(false), noteInput(), noteInput()];
  const providerNote = muted(
    "Leave fees out. If the shop's program records the provider's payments, leave this one to it.",
  );
  const update = () => {
    const movement = MOVEMENTS[choice.value];
    const suggested = movement && suggestedAmount(order, movement);
    [typed.placeholder, typed.required] = [suggested ? show(suggested) : "", !suggested];
    providerNote.hidden = movement?.via !== "provider";
  };
  choice.oninput = update;
  update();
  return {
    title: `Record a payment of order ${isolate(order.id)}`,
    fields: [
      make("p", "", `At present, ${describeDebt(outstanding(order), order.currency)}.`),
      field("What happened", choice),
      providerNote,
      field("Amount", typed),
      field("Bank's or provider's reference (optional)", typedReference),
      field("Reason (optional, no personal data)", reason),
    ],
    plan(id) {
      const [movement, reference] = [MOVEMENTS[choice.value]!, typedReference.value.trim() || undefined];
      const { via, sign } = movement;
      const size = readEntry(typed, (text) =>
        text.trim() ? parseAmount(text, order.currency) : suggestedAmount(order, movement),
      );
      if (!size) throw new WrongEntry(typed.name, "Enter an amount above zero.");
      if (size > (limitOf(order, movement) ?? size)) throw new WrongEntry(typed.name, explainLimit(order, movement));
      const amount = sign * size;
      const payment = {
        amount: decimal(amount),
        via,
        reference,
        reason: reason.value.trim() || "Recorded in the office",
      };
      return {
        ...put(order, `payments/${id}`, payment),
        question: `Record a payment of ${show(size)} ${sign > 0n ? "to you" : "to the customer"}?`,
        warnings: [
          sign < 0n && writeOffWarning(order),
          scannedAmount(typed.value),
          sameMoneyWarning(order, amount, via, reference),
          via === "provider" ? sign < 0n && parcelWarning(order) : missesZeroWarning(order, amount),
        ],
        effects: [
          `${movement.choice}.`,
          movement.effect,
          "The sale, its tax and the stock stay as they are.",
          debtAfterwards(order, -amount),
        ],
        done: `Recorded a payment of ${show(size)}.`,
      };
    },
  };
}

const limitOf = (order: Order, { via, sign }: Movement): bigint | undefined =>
  sign > 0n ? mostToReceive(order, via) : mostToPayOut(order, via);

/** What is outstanding, or 0 for no suggestion. What the provider moves has nothing to do with what is outstanding. */
function suggestedAmount(order: Order, movement: Movement): bigint {
  const toZero = movement.via === "provider" ? 0n : max(movement.sign * outstanding(order), 0n);
  return min(toZero, limitOf(order, movement) ?? toZero);
}

function explainLimit(order: Order, movement: Movement): string {
  const { via, sign } = movement;
  const most = money(limitOf(order, movement)!, order.currency);
  if (sign < 0n) {
    return limitOf(order, movement)! < mostToPayOut(order, "other")
      ? `The provider holds only ${most} for this order. If the money went another way, choose that.`
      : `You hold only ${most} for this order. Book any more outside kassa.`;
  }
  if (via === "wallet")
    return `At most ${most} can come from the wallet: what the customer owes, or what payments have put there.`;
  const hasSettled = order.refunds.some((refund) => refund.settled_amount !== "0");
  return present(
    `The provider can return at most the ${most} that payments through it have taken.`,
    hasSettled && "If the chargeback has the button Void in the history, use that instead.",
  ).join(" ");
}

function missesZeroWarning(order: Order, amount: bigint): Warning {
  const [before, after] = [outstanding(order), outstanding(order) - amount];
  const outcome = `${describeDebt(after, order.currency)}. Check the amount, and that this money is not recorded already.`;
  if (before * amount <= 0n) return `This payment settles nothing. With it, ${outcome}`;
  return (
    after * before < 0n &&
    `This is more than the ${money(max(before, -before), order.currency)} that is owed. With it, ${outcome}`
  );
}

/** A colleague or the shop's program may have recorded this money, as a payment or as a refund through the provider. */
function sameMoneyWarning(order: Order, amount: bigint, via: Via, reference?: string): Warning {
  const payment = paymentsOf(order).findLast(
    (it) => exact(it.amount) * amount > 0n && (it.reference === reference || exact(it.amount) === amount),
  );
  const refund = order.refunds.findLast(
    (it) => via === "provider" && !it.voided && (it.reference === reference || providerPart(it) === -amount),
  );
  const found = present(
    payment && `“${describePayment(payment, order.currency)}” was recorded on ${showTime(payment.time)}.`,
    refund &&
      `A ${kindOf(order, refund)} of ${money(refund.amount, order.currency)} was recorded on ${showTime(refund.time)}.`,
  );
  return found.length > 0 && `${found.join(" ")} Check that this is not the same money.`;
}
