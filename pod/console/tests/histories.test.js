// The office's warnings of paying twice, in all short histories of an order's refunds and voids. This test needs no cluster and no
// browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { refundTwiceWarning, surplusNote, voidWarning } from "../src/office/refund-warnings.ts";
import { exact } from "../src/shared/amounts.ts";
import { book, hasUnit, historiesFrom, recordedSums, START } from "./histories.js";

/** Enough for a return, its void, two payments in parts, and one more step anywhere. */
const STEPS_MAX = 5;

const SUMS = /€([\d.]+) is refunded in all, and the units .* come to €([\d.]+)\./;

/** The amounts that a text names in this pattern. None if there is no text, or it does not match. */
const amountsIn = (text, pattern) => (text || "").match(pattern)?.slice(1).map(Number) ?? [];

const warningOf = (order, amount, lines = []) => refundTwiceWarning(order, lines, exact(String(amount)));

/** Tries the amounts at which a warning begins, which few steps of a history hit. */
function checkLimits(history) {
  const { order, record } = history;
  const { units, money } = recordedSums(history);
  const room = Math.max(units - money, 0);
  assert.ok(!warningOf(order, room), "an amount up to the units' value gets no warning");
  assert.equal(!!warningOf(order, room + 1), record.corrections > 0, "only plain goodwill may exceed the units' value");
  if (hasUnit(history, 0)) assert.ok(!warningOf(order, 0, book(true)), "a return for nothing gets no warning");
  const surplus = amountsIn(surplusNote(order), /€([\d.]+) has gone back/);
  assert.deepEqual(surplus, money > units ? [money - units] : [], "only money that no units set off is to deduct");
}

/** What the dialog of the last step said beforehand agrees with the record after it. */
function checkLastStep(history) {
  const { kind, index, before } = history.last;
  if (kind === "void") {
    const [{ units }, { paid }] = [recordedSums(before), history.record];
    const named = amountsIn(voidWarning(before.order, before.order.refunds[index]), SUMS);
    assert.deepEqual(named, paid < units ? [paid, units] : [], "a void warns if it leaves less money than units");
  } else if (kind === "refund") {
    const { amount, lines } = history.order.refunds.at(-1);
    const { units, money } = recordedSums(history);
    const mustWarn = amount !== "0" && money > units && (lines.length > 0 || before.record.corrections > 0);
    const named = amountsIn(warningOf(before.order, amount, lines), SUMS);
    assert.deepEqual(named, mustWarn ? [money, units] : [], "a refund warns if it leaves more money than units");
  }
}

test("in all short histories, no refund takes the money above the units' value without a warning", (t) => {
  const counts = { histories: 0, "with a void": 0 };
  for (const history of historiesFrom(START, STEPS_MAX)) {
    try {
      checkLimits(history);
      if (history.last) checkLastStep(history);
    } catch (error) {
      assert.fail(`${error.message}, after: ${history.steps.join(", ")}`);
    }
    counts.histories++;
    if (history.order.refunds.some(({ voided }) => voided)) counts["with a void"]++;
  }
  t.diagnostic(JSON.stringify(counts));
  for (const [name, count] of Object.entries(counts)) assert.ok(count > 1000, name);
});
