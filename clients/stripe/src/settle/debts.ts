// Finds what the shop may owe a customer: refunds that have not reached the card, and units for which a dispute no longer pays.
// Only a person can decide how to repay.

import type { Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { coinOf } from "../currencies.js";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { quote } from "../text.js";
import { type Books, sum } from "./books.js";
import { type Matter, matterIn, matterOfOrder } from "./matters.js";
import { blockOf, lostBlocks } from "./refunds.js";
import { disputesOf } from "./withdrawals.js";

/** A refund that has not reached the card. */
interface Debt {
  about: string;
  amount: number;
  cause: string;
  /** A refund made in the dashboard may have failed before it was recorded. */
  record?: Refund;
  /** Only a refund from this time on can have repaid the debt. */
  sinceMs: number;
}

export function* debtMatters(books: Books): Generator<Matter> {
  const debts = debtsOf(books);
  // A repayment that has not reached the card either takes the debt over, so that the money is listed once.
  const unused = books.order.refunds.filter(
    (record) => record.lines.length === 0 && (!record.voided || debts.some((debt) => debt.record === record)),
  );
  for (const debt of debts) {
    // An order's other refunds must not pass for the repayment, so only the exact amount counts.
    const repayment = unused.findIndex(
      (record) => isAfter(books, record, debt) && books.toStripe((record.voided ?? record).amount) === debt.amount,
    );
    if (debt.record && !debt.record.voided) yield unpaid(books, debt, debt.record);
    else if (repayment < 0) yield owed(books, debt);
    else unused.splice(repayment, 1);
  }
  yield* unitsOwed(books, debts, unused);
  for (const { key, amount = "0", cause } of lostBlocks(books)) {
    yield matterOfOrder(books.order, books.payment.id, amount, {
      kind: "refund_owed",
      about: key,
      problem: `A refund of ${amount} was not sent to the card, and the order has lost it, as in a restore. ${cause}`,
      nextStep: "If the customer has not got the money in another way, refund it again. Then dismiss this matter.",
    });
  }
  for (const { id, amount, status, pending_reason } of books.refunds) {
    // Other pending refunds end by themselves.
    if (status !== "requires_action" && !(status === "pending" && pending_reason === "insufficient_funds")) continue;
    yield matterIn(books, amount, {
      kind: "refund_pending",
      about: id,
      problem: `${id} waits at Stripe, ${status === "pending" ? "whose balance is too low" : "which asks for an action"}.`,
      nextStep: "See to that in Stripe's dashboard. Repay nothing by hand, because Stripe may still pay this refund.",
    });
  }
}

function isAfter({ order }: Books, record: Refund, debt: Debt): boolean {
  const isLater = !debt.record || order.refunds.indexOf(record) > order.refunds.indexOf(debt.record);
  return isLater && Date.parse(record.time) >= debt.sinceMs;
}

function debtsOf(books: Books): Debt[] {
  const debts: Debt[] = [];
  for (const record of books.order.refunds) {
    const [sent, block] = [books.sentFor(record.id), blockOf(books, record)];
    const debt = { about: record.id, amount: books.toStripe((record.voided ?? record).amount), record };
    if (block) {
      debts.push({ ...debt, cause: block, sinceMs: 0 });
    } else if (sent[0] && sent.every(hasFailed) && (record.voided || record.external_amount !== "0")) {
      debts.push({ ...debt, cause: causeOf(sent[0]), sinceMs: Date.parse((record.voided ?? record).time) });
    }
  }
  for (const refund of books.refunds.filter(hasFailed)) {
    if (debts.some(({ about }) => about === kassaIdOf(refund))) continue;
    const record = books.recordsOf(refund.id).at(-1);
    const sinceMs = record?.voided ? Date.parse(record.voided.time) : refund.created * 1000;
    debts.push({ about: refund.id, amount: refund.amount, cause: causeOf(refund), record, sinceMs });
  }
  return debts;
}

function causeOf({ id, failure_reason }: Stripe.Refund): string {
  return `${id} has failed at Stripe: ${quote(failure_reason ?? "unknown")}.`;
}

/** A dispute gives the customer the same money. Each change of that reopens a dismissed matter. */
function disputeCaution(books: Books, { cause }: Debt): { caution: string; circumstances: number } {
  const disputed = sum(disputesOf(books).map(({ amount }) => amount));
  const isComing = books.disputes.length === 0 && cause.includes("charge_for_pending_refund_disputed");
  const caution = disputed > 0 || isComing ? "Repay disputed money only if the dispute is won. " : "";
  return { caution, circumstances: disputed };
}

function unpaid(books: Books, debt: Debt, { id, amount, tax, external_amount, wallet_amount }: Refund): Matter {
  const { caution, circumstances } = disputeCaution(books, debt);
  const again = `refund ${amount} with a tax of ${tax} again, less what the customer has got in another way`;
  const steps =
    wallet_amount === "0"
      ? `Void the refund. Then ${again}.`
      : `Top up the wallet's part of ${wallet_amount}, void the refund, ${again}, and take the top-up back.`;
  return matterIn(books, books.toStripe(external_amount), {
    kind: "refund_unpaid",
    about: id,
    problem: `Refund ${quote(id)} has not reached the card, and will not be sent again. ${debt.cause}`,
    nextStep: caution + steps,
    circumstances,
  });
}

function owed(books: Books, debt: Debt): Matter {
  const { caution, circumstances } = disputeCaution(books, debt);
  const tax = debt.record?.voided ? ` with a tax of ${debt.record.voided.tax}` : "";
  return matterIn(books, debt.amount, {
    kind: "refund_owed",
    about: debt.about,
    problem: `Refund ${quote(debt.about)} has not reached the card, and no longer counts in the order. ${debt.cause}`,
    nextStep: `${caution}If the customer has not got the money in another way, refund ${books.format(debt.amount)}${tax}, without lines. Otherwise dismiss this matter.`,
    circumstances,
  });
}

/**
 * Units that came back for less than their value, because a dispute had paid for them or was about to.
 * `others` are the records without lines that repay no debt.
 */
function* unitsOwed(books: Books, debts: Debt[], others: Refund[]): Generator<Matter> {
  const { lines, refunds: records, currency } = books.order;
  const returned = sum(disputesOf(books).map((dispute) => dispute.returned));
  const shortfallOf = (record: Refund) => {
    const values = record.lines.map(({ line, quantity }) => {
      return (books.toStripe(lines[line]!.total) * quantity) / lines[line]!.quantity;
    });
    // A debt is listed by itself.
    const counted = debts.some((debt) => debt.record === record) ? (record.voided ?? record) : record;
    const shortfall = sum(values) - books.toStripe(counted.amount);
    // kassa rounds each line's share.
    return shortfall >= values.length * coinOf(currency) ? shortfall : 0;
  };
  const first = records.findIndex((record) => shortfallOf(record) > 0);
  if (returned === 0 || first < 0) return;
  const paid = others.filter((record) => record.reference !== null || records.indexOf(record) > first);
  const unpaidValue = sum(records.map(shortfallOf)) - sum(paid.map((it) => books.toStripe((it.voided ?? it).amount)));
  const amount = Math.floor(Math.min(returned, unpaidValue));
  if (amount < coinOf(currency)) return;
  yield matterIn(books, amount, {
    kind: "units_owed",
    problem: "A dispute's money is back, and units of the order were cancelled or returned for less than their value.",
    nextStep: `Refund ${books.format(amount)}, without lines. If the customer is owed nothing, dismiss this matter.`,
  });
}
