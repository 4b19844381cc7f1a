/*! Charts by uPlot. Copyright (c) 2025 Leon Sorokin, MIT License. */

import uPlot from "uplot";
import { byId, count, make, say } from "./dom";
import type { Point } from "./types";

const HEIGHT = 170;
const KEPT_S = 900;
/** The index of the answers 429 and 5xx among the outcomes. */
const FAILED = 4;
const DECADES = [1, 10, 100, 1000, 10_000];

const points = new Map<number, Point>();
/** By second: which pod was not well. */
const troubles = new Map<number, string>();
const range = byId<HTMLSelectElement>("range");
/** The seconds on the charts whose counts are not all known. A pod that dies takes along those that it has not told yet. */
let unknown: number[] = [];
// Not in index.html, which may come from another release during a rolling upgrade.
const unknownNote = Object.assign(make("p", "muted"), { id: "unknown" });
byId("sales-title").after(unknownNote);
let now = Math.floor(Date.now() / 1000);

const color = (name: string) => () => getComputedStyle(document.body).getPropertyValue(`--${name}`);
const clock = (second: number) => new Date(second * 1000).toLocaleTimeString("en-GB");

function chart(id: string, lines: [label: string, color: string][], y: uPlot.Scale) {
  const place = byId(id);
  const axis = { stroke: color("muted"), grid: { stroke: color("line"), width: 1 }, ticks: { show: false } };
  const line = ([label, name]: [string, string]) => ({ label, stroke: color(name), width: 2, points: { show: false } });
  const options: uPlot.Options = {
    width: place.clientWidth,
    height: HEIGHT,
    legend: { live: false },
    cursor: { show: false },
    scales: { y },
    axes: [{ ...axis, size: 26, space: 90, values: (_, ticks) => ticks.map(clock) }, { ...axis, size: 48, ...(y.distr ? { splits: () => DECADES, filter: () => DECADES } : {}) }],
    series: [{}, ...lines.map(line)],
    hooks: { drawAxes: [shadeTroubles, shadeUnknown] },
  };
  const plot = new uPlot(options, undefined, place);
  new ResizeObserver(() => plot.setSize({ width: place.clientWidth, height: HEIGHT })).observe(place);
  return plot;
}

function shadeTroubles(plot: uPlot) {
  const { ctx, bbox } = plot;
  const x = (second: number) => Math.round(plot.valToPos(second, "x", true));
  let labelsEnd = 0;
  ctx.save();
  Object.assign(ctx, { textAlign: "left", textBaseline: "bottom" });
  for (const [second, what] of troubles) {
    if (x(second - 1) < bbox.left || second > now) continue;
    ctx.fillStyle = color("shade")();
    ctx.fillRect(x(second - 1), bbox.top, x(second) - x(second - 1), bbox.height);
    const { width } = ctx.measureText(`${what}  `);
    const left = Math.min(x(second - 1), bbox.left + bbox.width - width);
    if (troubles.has(second - 1) || left < labelsEnd) continue;
    ctx.fillStyle = color("bad")();
    ctx.fillText(what, left, bbox.top);
    labelsEnd = left + width;
  }
  ctx.restore();
}

function shadeUnknown(plot: uPlot) {
  const { ctx, bbox } = plot;
  const x = (second: number) => Math.min(Math.max(Math.round(plot.valToPos(second, "x", true)), bbox.left), bbox.left + bbox.width);
  ctx.save();
  ctx.fillStyle = color("unknown")();
  for (const second of unknown) ctx.fillRect(x(second - 0.5), bbox.top, x(second + 0.5) - x(second - 0.5), bbox.height);
  ctx.restore();
}

const outcomes = chart("outcomes", [["sold", "green"], ["out of stock", "amber"], ["no credit", "violet"], ["other refusal", "grey"], ["429 or 5xx", "red"]], {
  range: (_, __, most) => [0, Math.max(most ?? 0, 8) * 1.25],
});
// Logarithmic, or one stalled request would flatten all else.
const times = chart("times", [["p50", "blue"], ["p99", "violet"]], { distr: 3, range: () => [0.5, 10_000] });

/** An outcome that never came has no line. */
const unlessZero = (counts: (number | null)[]) => (counts.some(Boolean) ? counts : counts.map(() => null));

function isKnown(second: number) {
  const point = points.get(second);
  return !!point && !point[3];
}

function describeUnknown() {
  if (!unknown.length) return "";
  // A point counts the second that ends at its time.
  const latest = clock(unknown.at(-1)! - 1);
  const which = unknown.length === 1 ? `the second at ${latest}` : `${count(unknown.length)} seconds, the last at ${latest}`;
  return `Grey is unknown, not zero: a pod has not told its count of ${which}. The ledger has every sale.`;
}

function draw() {
  const length = Number(range.value);
  const seconds = Array.from({ length }, (_, at) => now - length + 1 + at);
  // The charts begin with the first second that is known.
  const first = Math.min(...[...points.keys()].filter(isKnown));
  unknown = seconds.filter((second) => second > first && !isKnown(second));
  say(unknownNote, describeUnknown());
  // Errors are never hidden, even if there may have been more.
  const outcome = (kind: number) => seconds.map((second) => (isKnown(second) || kind === FAILED ? points.get(second)?.[1][kind] : null) ?? null);
  const time = (kind: number) => seconds.map((second) => (points.get(second)?.[2][kind] ?? 0) / 1000 || null);
  outcomes.setData([seconds, ...[0, 1, 2, 3, 4].map(outcome).map(unlessZero)]);
  times.setData([seconds, time(0), time(1)]);
  for (const [id, values] of [["sold", outcome(0)], ["p50", time(0)], ["p99", time(1)]] as const) {
    const last = values.at(-1);
    say(byId(id), last == null ? "–" : count(last));
  }
}

export function remember(newer: Point[]) {
  for (const point of newer) points.set(point[0], point);
}

export function advance(second: number, trouble?: string) {
  // The trouble is newer than the charts' last second. An event may skip a second.
  for (let at = Math.max(now + 2, second - 1); trouble && at <= second + 1; at++) troubles.set(at, trouble);
  now = second;
  for (const old of [points, troubles]) old.forEach((_, at) => at < now - KEPT_S && old.delete(at));
  draw();
}

export function zoomIn() {
  range.selectedIndex = 0;
}

range.addEventListener("change", draw);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
