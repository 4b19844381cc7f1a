// Finds what the shop may owe a customer: refunds that have not reached the card, and units that a withdrawal does not pay for.
// Only a person can decide how to repay.

import type { Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { coinOf } from "../currencies.js";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { quote } from "../text.js";
import { blockOf, lostBlocks } from "./blocks.js";
import { type Books, sum } from "./books.js";
import { figuresInBooks } from "./figures.js";
import { type Finding, type Matter, matterIn, matterOfOrder } from "./matters.js";
import { mayHavePaid, mismatchesOf } from "./mismatches.js";
import { hasRates, taxesToRepeat } from "./taxes.js";
import { disputesOf, withdrawalsOf } from "./withdrawals.js";

/** A refund that has not reached the card. */
interface Debt {
  about: string;
  amount: number;
  cause: string;
  /** A refund made in the dashboard may have failed before it was recorded. */
  record?: Refund;
  /** The refund at Stripe. A blocked record has none. */
  failed?: Stripe.Refund;
}

const LESS_REPAID = "less what the customer has got in another way";
const DISMISS_IF_LESS = "If that leaves less or nothing to refund, dismiss this matter afterwards.";
const stepForSeveral = (books: Books) =>
  "The order may have several debts, whose amounts may overlap. First end its matters of other kinds. " +
  "Then add up all that the customer should get back for this order. Deduct what the order shows as refunded, and what the customer has got outside the order. " +
  `Refund the rest once, without lines, and with its ${hasRates(books.order) ? '"taxes" by rate' : "tax"}. Then dismiss the order's refund_owed and units_owed.`;
const IF_LESS_AT_RATES =
  ' For a lower amount, use "Refund again" in the office, or lower these amounts in proportion and leave each "tax" out.';

/** A record's amounts before any void. */
const asMade = (record: Refund): { amount: string; tax: string } => record.voided ?? record;

export function* debtMatters(books: Books): Generator<Matter> {
  const debts = debtsOf(books);
  const { open, spare } = matchRepayments(books, debts);
  const owing: Matter[] = [];
  for (const debt of open) {
    if (debt.record && !debt.record.voided) yield unpaid(books, debt, debt.record);
    else owing.push(owed(books, debt));
  }
  owing.push(...unitsOwed(books, owedForUnits(books, debts, spare)), ...lostDebts(books));
  // Amounts do not say which debt they repay, so several debts may overlap, and a part of one may pass for another.
  const next_step =
    disputeCaution(books, open.find(({ failed }) => isForDispute(failed))?.failed).caution + stepForSeveral(books);
  const mayHideUnits = open.length > 0 && owedForUnits(books, debts, spare.filter(isSettled)) > 0;
  yield* owing.length > 1 || mayHideUnits ? owing.map((matter) => ({ ...matter, next_step })) : owing;
  yield* pendingRefunds(books);
}

function debtsOf(books: Books): Debt[] {
  const debts: Debt[] = [];
  for (const record of books.order.refunds) {
    const [sent, block] = [books.sentFor(record.id), blockOf(books, record)];
    const debt = { about: record.id, amount: books.toStripe(asMade(record).amount), record };
    if (block) {
      debts.push({ ...debt, cause: block });
    } else if (sent[0] && sent.every(hasFailed) && (record.voided || record.external_amount !== "0")) {
      debts.push({ ...debt, cause: causeOf(sent[0]), failed: sent[0] });
    }
  }
  for (const failed of books.refunds.filter(hasFailed)) {
    if (debts.some(({ about }) => about === kassaIdOf(failed))) continue;
    const record = books.recordsOf(failed.id).at(-1);
    debts.push({ about: failed.id, amount: failed.amount, cause: causeOf(failed), record, failed });
  }
  return debts;
}

/** Returns the debts that nothing has repaid, and the records without lines that repay no debt. */
function matchRepayments(books: Books, debts: Debt[]): { open: Debt[]; spare: Refund[] } {
  const isDebt = (record: Refund) => debts.some((debt) => debt.record === record);
  const records = books.order.refunds;
  function repays(record: Refund, debt: Debt): boolean {
    // An order's other refunds must not pass for the repayment, so only the exact amount counts.
    if (books.toStripe(asMade(record).amount) !== debt.amount) return false;
    // Staff record old money again to correct its tax, or after a restore.
    if (isOlderMoney(books, record, debt)) return false;
    if (!debt.record) return Date.parse(record.time) >= debt.failed!.created * 1000;
    if (!debt.record.voided || records.indexOf(record) <= records.indexOf(debt.record)) return false;
    // Staff may give store credit or refund in the dashboard before they void a blocked record. Anything else that early is another refund.
    const isForCard = record.reference === null && (record.external_amount !== "0" || isDebt(record));
    return (!debt.failed && !isForCard) || Date.parse(record.time) >= Date.parse(debt.record.voided.time);
  }
  // A repayment that has not reached the card either takes the debt over, so that the money is listed once.
  const spare = new Set(records.filter((record) => record.lines.length === 0 && (!record.voided || isDebt(record))));
  const open: Debt[] = [];
  for (const debt of debts) {
    const repayment = [...spare].find((record) => repays(record, debt));
    if (repayment) spare.delete(repayment);
    else open.push(debt);
  }
  return { open, spare: [...spare] };
}

/** Whether a settled record stands for a refund at Stripe, or a dispute, that came before the debt's refund. */
function isOlderMoney(books: Books, { reference }: Refund, debt: Debt): boolean {
  if (reference === null) return false;
  const records = books.order.refunds;
  if (debt.record && records.indexOf(books.recordsOf(reference)[0]!) < records.indexOf(debt.record)) return true;
  // A record may be blocked because it repeats older money that the order lacked. A record that was sent is a refund of its own.
  const created = books.refunds.find(({ id }) => id === reference)?.created;
  // Stripe counts whole seconds, and nobody repays a refund in the second in which it was made.
  return debt.failed !== undefined && created !== undefined && created <= debt.failed.created;
}

function causeOf({ id, failure_reason }: Stripe.Refund): string {
  return `${id} has failed at Stripe: ${quote(failure_reason ?? "unknown")}.`;
}

const isForDispute = (failed?: Stripe.Refund) => failed?.failure_reason === "charge_for_pending_refund_disputed";

/** A dispute gives the customer the same money. Each change of that reopens a dismissed matter. */
function disputeCaution(books: Books, failed?: Stripe.Refund): { caution: string; circumstances: number } {
  const disputed = sum(disputesOf(books).map(({ amount }) => amount));
  const isComing = books.disputes.length === 0 && isForDispute(failed);
  const caution = disputed > 0 || isComing ? "Repay disputed money only if the dispute is won. " : "";
  return { caution, circumstances: disputed };
}

function unpaid(books: Books, debt: Debt, record: Refund): Matter {
  const { id, amount, tax, external_amount, wallet_amount } = record;
  const { caution, circumstances } = disputeCaution(books, debt.failed);
  // The void makes room for exactly these parts.
  const isRated = hasRates(books.order);
  const withTax = isRated ? `the "taxes" ${JSON.stringify(record.taxes)}` : `a tax of ${tax}`;
  const again = `refund ${amount} with ${withTax} again, without lines, ${LESS_REPAID}`;
  const steps =
    wallet_amount === "0"
      ? `Void refund ${quote(id)}. Then ${again}.`
      : `Add the wallet's part of ${wallet_amount} with "Adjust wallet" on the customer's page. Then void refund ${quote(id)}, and ${again}. Then subtract that part from the wallet again.`;
  const same = mayHavePaid(books, record).join(" or ");
  const ifSame =
    same && `If ${same} at Stripe is this same money, only void refund ${quote(id)}, and pay nothing. If not: `;
  return matterIn(books, books.toStripe(external_amount), {
    kind: "refund_unpaid",
    about: id,
    problem: `Refund ${quote(id)} has not reached the card, and will not be sent again. ${debt.cause}`,
    nextStep: caution + ifSame + steps + (isRated ? IF_LESS_AT_RATES : ""),
    circumstances,
  });
}

function owed(books: Books, debt: Debt): Matter {
  const { caution, circumstances } = disputeCaution(books, debt.failed);
  const voided = debt.record?.voided;
  const taxes = voided && hasRates(books.order) ? taxesToRepeat(books, voided.taxes, debt.amount) : [];
  let [tax, ifLess] = ["", ""];
  if (taxes.length > 0) [tax, ifLess] = [` with the "taxes" ${JSON.stringify(taxes)}`, IF_LESS_AT_RATES];
  else if (voided) tax = ` with a tax of ${voided.tax}`;
  const step = `Refund ${books.format(debt.amount)}${tax}, without lines, ${LESS_REPAID}.${ifLess} ${DISMISS_IF_LESS}`;
  return matterIn(books, debt.amount, {
    kind: "refund_owed",
    about: debt.about,
    problem: `Refund ${quote(debt.about)} has not reached the card, and no longer counts in the order. ${debt.cause}`,
    nextStep: caution + step,
    circumstances,
  });
}

function* unitsOwed(books: Books, amount: number): Generator<Matter> {
  if (amount === 0) return;
  yield matterIn(books, amount, {
    kind: "units_owed",
    problem:
      "Units of the order were cancelled or returned for less than their value, and no dispute or settled refund covers this rest.",
    nextStep: `Refund ${books.format(amount)}, without lines, ${LESS_REPAID} or is not owed. ${DISMISS_IF_LESS}`,
  });
}

/**
 * What is owed for units that came back for less than their value, because a withdrawal seemed to pay for them.
 * `spare` are the records without lines that repay no debt.
 */
function owedForUnits(books: Books, debts: Debt[], spare: Refund[]): number {
  const { lines, refunds: records, currency, total, refunded } = books.order;
  const returned = sum(disputesOf(books).map((dispute) => dispute.returned));
  const unitsValue = (record: Refund) =>
    sum(
      record.lines.map(({ line, quantity }) => (books.toStripe(lines[line]!.total) * quantity) / lines[line]!.quantity),
    );
  // A debt is listed by itself, so it counts here as if it was paid.
  const amountOf = (record: Refund) =>
    books.toStripe((debts.some((debt) => debt.record === record) ? asMade(record) : record).amount);
  const shortfallOf = (record: Refund) => {
    const shortfall = unitsValue(record) - amountOf(record);
    // kassa rounds each line's share.
    return shortfall >= record.lines.length * coinOf(currency) ? shortfall : 0;
  };
  const first = records.findIndex((record) => shortfallOf(record) > 0);
  if (first < 0) return 0;
  const paid = [
    ...spare
      .filter((it) => isSettled(it) || records.indexOf(it) > first)
      .map((it) => books.toStripe(asMade(it).amount)),
    // A settled record may name only some of the units that it has paid for.
    ...records
      .filter((it) => isSettled(it) && it.lines.length > 0)
      .map((it) => Math.max(0, amountOf(it) - unitsValue(it))),
  ];
  const unpaidValue = sum(records.map(shortfallOf)) - sum(paid);
  // Without a settled record or a dispute, a lower amount is the shop's own decision.
  const limit = records.some(isSettled) ? books.toStripe(total) - books.toStripe(refunded) : returned;
  const amount = Math.floor(Math.min(limit, unpaidValue - unrecorded(books, debts)));
  return amount < coinOf(currency) ? 0 : amount;
}

/** A voided record shows a settled amount of 0, but keeps its reference. */
const isSettled = ({ reference, settled_amount }: Refund): boolean => reference !== null || settled_amount !== "0";

/** Money that the order lacks, although the customer has got it or it is listed as owed. */
function unrecorded(books: Books, debts: Debt[]): number {
  const amounts = [
    ...withdrawalsOf(books).map(({ id, amount }) => amount - books.settledFor(id)),
    ...mismatchesOf(books).map(({ paid, recorded }) => paid - recorded),
    ...debts.filter(({ record }) => !record).map(({ amount }) => amount),
  ];
  return sum(amounts.filter((amount) => amount > 0));
}

function* lostDebts(books: Books): Generator<Matter> {
  const { caution, circumstances } = disputeCaution(books);
  for (const { key, amount = "0", cause } of lostBlocks(books)) {
    const finding: Finding = {
      kind: "refund_owed",
      about: key,
      problem: `A refund of ${amount} was not sent to the card, and the order has lost it, as in a restore. ${cause}`,
      nextStep: `${caution}Refund it again, ${LESS_REPAID}. Then dismiss this matter.`,
      circumstances,
    };
    yield matterOfOrder(books.order, books.payment.id, amount, finding, figuresInBooks(books), true);
  }
}

function* pendingRefunds(books: Books): Generator<Matter> {
  for (const refund of books.refunds.filter(waitsForStaff)) yield matterIn(books, refund.amount, refundPending(refund));
}

/** Other pending refunds end by themselves. */
export const waitsForStaff = ({ status, pending_reason }: Stripe.Refund): boolean =>
  status === "requires_action" || (status === "pending" && pending_reason === "insufficient_funds");

export const refundPending = ({ id, status }: Stripe.Refund): Finding => ({
  kind: "refund_pending",
  about: id,
  problem: `${id} waits at Stripe, ${status === "pending" ? "whose balance is too low" : "which needs details from the customer"}.`,
  nextStep: `Repay nothing by hand, because Stripe may still pay this refund. ${status === "pending" ? "In Stripe's dashboard, top up the balance" : "Stripe has emailed the customer, and waits for their answer. If that takes long, remind the customer"}.`,
});
