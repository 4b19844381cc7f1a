// The card of the ledger: today's sums, and whether they and the newest events are up to date.

import { byId, count, say } from "./dom";
import { showEvents } from "./events";
import { get } from "./server";
import { money } from "./shared/amounts";
import type { Amounts, Today } from "./types";

/** The answers take a moment, unless they wait for a leader that hangs. */
const STALE_AFTER_MS = 2500;

let isAsking = false;
let hasFigures = false;

/** One amount of the day in each currency that has any, such as "€54.90 + £3.90". */
function inEachCurrency(today: Today, field: keyof Amounts) {
  const named = today.currencies.filter((sums) => sums[field] !== "0").map((sums) => money(sums[field], sums.currency));
  const unnamed = today[field];
  if (unnamed === "0") return named.join(" + ") || "0";
  // The sum of the voids never stops counting.
  const shown = (today.exact || field === "voided" ? "" : "at least ") + money(unnamed, null);
  return named.length ? [...named, `${shown} without a currency`].join(" + ") : shown;
}

async function showToday() {
  const today = await get<Today>("ledger/today");
  const { sales, refunds } = today;
  say(byId("today-sold"), inEachCurrency(today, "sold"));
  say(byId("today-sales"), `sold in ${count(sales)} ${sales === 1 ? "checkout" : "checkouts"}`);
  say(byId("today-refunded"), inEachCurrency(today, "refunded"));
  const voided = inEachCurrency(today, "voided");
  const voids = voided === "0" ? "" : `, less ${voided} voided`;
  say(byId("today-refunds"), `refunded in ${count(refunds)} ${refunds === 1 ? "refund" : "refunds"}${voids}`);
  hasFigures = true;
}

/** Says why the card is not up to date, or that it is if `why` is empty. */
function showProblem(why: string): void {
  const isStale = hasFigures && why !== "";
  say(byId("money-problem"), isStale ? `Today's sums and the newest events are stale. ${why}` : why);
  byId("money-problem").className = isStale ? "warn" : "muted";
}

/** Asks again, unless the last answers are still on their way. */
export async function refreshMoney(nowMs: number) {
  if (isAsking) return;
  isAsking = true;
  const late = setTimeout(() => showProblem("The cluster has not answered yet."), STALE_AFTER_MS);
  const failed = (await Promise.allSettled([showToday(), showEvents(nowMs)])).find((result) => result.status === "rejected");
  clearTimeout(late);
  showProblem(failed ? `${(failed.reason as Error).message}.` : "");
  isAsking = false;
}
