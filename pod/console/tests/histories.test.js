// The sums that the office lists, and its warnings, in all short histories of an order. This test needs no cluster and no browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as warnings from "../src/office/refund-warnings.ts";
import { exact } from "../src/shared/amounts.ts";
import { statusesOf } from "../src/shared/order.ts";
import { listSums, openAmount, refundSums } from "../src/shared/refund-sums.ts";
import { book, hasUnit, historiesFrom, recordedSums, START, unpaid } from "./histories.js";

/** Enough for a return, its void, two payments in parts, and one more step anywhere. */
const STEPS_MAX = 5;

const ABOVE_UNITS = /€([\d.]+) goes back in all, and the units .* come to €([\d.]+)\./;
const ABOVE_OPEN = /more than the €([\d.]+) of voided money/;
const BELOW_UNITS = /€([\d.]+) has gone back in all, and the units .* come to €([\d.]+)\./;

/** The amounts that a text names in this pattern. None if there is no text, or it does not match. */
const amountsIn = (text, pattern) => (text || "").match(pattern)?.slice(1).map(Number) ?? [];

const warningOf = (order, sums, amount, lines = []) =>
  warnings.refundTwiceWarning(order, sums, lines, exact(String(amount)));

function checkListedSums(history, entries, sums) {
  const { order, record } = history;
  const { units, money, open } = recordedSums(history, entries);
  const listed = listSums(order, sums).join("\n");
  assert.deepEqual(amountsIn(listed, /cancelled or returned,€(.*)/), [units], "Units is as recorded");
  assert.deepEqual(amountsIn(listed, /for any reason,€(.*)/), [money], "Money is as recorded");
  assert.deepEqual(amountsIn(listed, /not gone back since,€(.*)/), open ? [open] : [], "Open is as recorded");
  const hasBadge = statusesOf(order).some(([text]) => text === "Money was voided");
  assert.equal(hasBadge, open > 0, "the badge shows exactly while Open is above 0");
  assert.ok(open <= record.notRepaid, "voided money that was repaid is not listed");
  assert.ok(open >= unpaid(history) - record.lateGoodwill, "only later goodwill hides unpaid money");
}

/** Tries the amounts at which a warning begins, which few steps of a history hit. */
function checkLimits(history, entries, sums) {
  const { order, record } = history;
  const { units, money, open } = recordedSums(history, entries);
  const room = Math.max(units - money, 0);
  assert.doesNotMatch(
    warningOf(order, sums, room) || "",
    ABOVE_UNITS,
    "an amount up to Units is not said to exceed them",
  );
  assert.equal(
    ABOVE_UNITS.test(warningOf(order, sums, room + 1)),
    record.corrections > 0,
    "only plain goodwill may exceed Units",
  );
  assert.doesNotMatch(warningOf(order, sums, open) || "", ABOVE_OPEN, "an amount up to Open is not said to exceed it");
  assert.deepEqual(
    amountsIn(warningOf(order, sums, open + 1), ABOVE_OPEN),
    open ? [open] : [],
    "an amount above Open gets a warning",
  );
  if (hasUnit(history, 0)) assert.ok(!warningOf(order, sums, 0, book(true)), "a return for nothing gets no warning");
  const surplus = amountsIn(warnings.surplusNote(order, sums), /€([\d.]+) has gone back/);
  assert.deepEqual(surplus, money > units ? [money - units] : [], "only money that no units set off is to deduct");
}

/** What the dialog of the last step said beforehand agrees with the record after it. */
function checkLastStep(history, entries) {
  const { kind, index, before } = history.last;
  const known = entries.filter((entry) => before.entries.includes(entry));
  const sums = refundSums(before.order, known);
  if (kind === "void") {
    const [{ units }, { paid }] = [recordedSums(before, known), history.record];
    const warning = warnings.voidWarning(before.order, sums, before.order.refunds[index]);
    assert.deepEqual(
      amountsIn(warning, BELOW_UNITS),
      paid < units ? [paid, units] : [],
      "a void warns if it leaves Money below Units",
    );
    return;
  }
  if (kind === "chargeback") return;
  const { id, amount, lines } = history.order.refunds.at(-1);
  const { units, money } = recordedSums(history, entries);
  const isForUnits = history.refundsForUnits.includes(id);
  const isExempt = !isForUnits && (kind === "again" || !before.record.corrections);
  const mustWarn = amount !== "0" && money > units && !isExempt;
  const warning =
    kind === "again"
      ? warnings.refundAgainWarning(
          before.order,
          sums,
          before.order.refunds[index],
          exact(before.order.refunds[index].voided.amount),
        )
      : warningOf(before.order, sums, amount, lines);
  assert.deepEqual(
    amountsIn(warning, ABOVE_UNITS),
    mustWarn ? [money, units] : [],
    "a refund warns if it takes Money above Units",
  );
}

function offersAgain({ order, entries, steps }, index) {
  const isOffered = warnings.mayRefundAgain(order, index, entries);
  if (isOffered || warnings.mayRefundAgain(order, index, [])) {
    const { id } = order.refunds[index];
    const { settled_amount } = entries.find(({ refund }) => refund === id);
    assert.equal(settled_amount, "0", `a chargeback is not refunded again, after: ${steps}`);
    assert.ok(!order.refunds.some((it) => it.id.endsWith(`-again-${index}`)), `nor is a refund twice, after: ${steps}`);
  }
  return isOffered;
}

test("in all short histories, each listed sum is as recorded, and no refund takes Money above Units without a warning", (t) => {
  const counts = { histories: 0, "with a void": 0, "with unpaid money": 0, "with Refund again": 0 };
  for (const history of historiesFrom(START, STEPS_MAX, offersAgain)) {
    const { order, entries, steps } = history;
    try {
      // The oldest entries are the first to be too far back.
      for (let unknown = 0; unknown <= entries.length; unknown++) {
        const known = entries.slice(unknown);
        const sums = refundSums(order, known);
        checkListedSums(history, known, sums);
        if (!unknown) checkLimits(history, known, sums);
        if (history.last) checkLastStep(history, known);
      }
    } catch (error) {
      assert.fail(`${error.message}, after: ${steps.join(", ")}`);
    }
    counts.histories++;
    if (entries.length) counts["with a void"]++;
    if (unpaid(history)) counts["with unpaid money"]++;
    if (steps.some((step) => step.startsWith("Refund again"))) counts["with Refund again"]++;
  }
  t.diagnostic(JSON.stringify(counts));
  for (const [name, count] of Object.entries(counts)) assert.ok(count > 1000, name);
});

test("a refund in the millisecond of an earlier refund's void repays it, and a refund never repays its own void", () => {
  const histories = [...historiesFrom(START, 3, offersAgain)].filter(({ steps }) => steps[1] === "void refund 0");
  assert.ok(histories.length > 100);
  for (const { order, steps } of histories) {
    const time = order.refunds[0].time;
    const refunds = order.refunds.map((it) => ({ ...it, time, voided: it.voided && { ...it.voided, time } }));
    assert.equal(openAmount({ ...order, refunds }), openAmount(order), String(steps));
  }
});
