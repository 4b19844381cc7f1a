// The newest events of the ledger. The feed can only be read forwards, so the page skips ahead by time when it falls behind.

import type { Entry, Page } from "kassa-client";
import { byId } from "./dom";
import { entryRow, link } from "./entries";
import { placeName, placeOfAccount } from "./places";
import { Failure, get } from "./server";
import { openPlace, openStatement } from "./statement";

type Events = Page<{ data: Entry }>;

const EVENTS_SHOWN = 8;
/** More than these in one second are not worth reading, since only the last few are shown. */
const EVENTS_READ = 100;

let cursor: string | null = null;
/** Oldest first. */
let shown: Entry[] = [];

/** `nowMs` is a recent time of the cluster's clock. */
export async function showEvents(nowMs: number): Promise<void> {
  if (!byId<HTMLInputElement>("follow").checked || byId("event-rows").contains(document.activeElement)) return;
  const next = await readNext();
  let later: Events | undefined;
  try {
    if (next.has_more && next.data.length)
      later = await skipAhead(Math.min(...next.data.map(({ data }) => timeOf(data))), nowMs);
  } finally {
    // Skipping needs all shards. While one is down, the events of the others still come in their order.
    // A page that begins at a time may repeat events that are shown already, and so replaces those.
    if (later) show([], later);
    else show(shown, next);
  }
}

function show(earlier: Entry[], page: Events): void {
  cursor = page.cursor;
  if (!page.data.length) return;
  const entries = [...earlier, ...page.data.map(({ data }) => data)];
  shown = entries.toSorted((a, b) => timeOf(a) - timeOf(b)).slice(-EVENTS_SHOWN);
  byId("event-rows").replaceChildren(...shown.toReversed().map(eventRow));
  byId("no-events").hidden = true;
}

function forgetEvents(): void {
  [cursor, shown] = [null, []];
  byId("event-rows").replaceChildren();
  byId("no-events").hidden = false;
}

const timeOf = ({ time }: Entry): number => Date.parse(time);

const read = (start: { cursor: string } | { from: string }) =>
  get<Events>("v1/events", { limit: EVENTS_READ, ...start });

async function readNext(): Promise<Events> {
  try {
    return await read(cursor ? { cursor } : { from: "now" });
  } catch (error) {
    // A cursor outlasts an outage. If it is refused, as after a wipe or a recovery, the ledger may no longer have the shown events.
    if (error instanceof Failure && (error.status === 400 || error.status === 410)) forgetEvents();
    throw error;
  }
}

/**
 * Finds the latest time after `earlyMs`, and up to `nowMs`, from which there are enough events to show. Gives the page that begins
 * there, if there is such a time. While sales go on, that time is `nowMs`, which is tried first.
 */
async function skipAhead(earlyMs: number, nowMs: number): Promise<Events | undefined> {
  let [enoughMs, tooFewMs] = [earlyMs, nowMs + 1];
  let found: Events | undefined;
  for (let triedMs = nowMs; triedMs > enoughMs; triedMs = Math.floor((enoughMs + tooFewMs) / 2)) {
    const page = await read({ from: new Date(triedMs).toISOString() });
    if (page.data.length >= EVENTS_SHOWN) [enoughMs, found] = [triedMs, page];
    else tooFewMs = triedMs;
  }
  return found;
}

const eventRow = (entry: Entry): HTMLElement => entryRow(entry, entry.time.slice(11, 23), accountLink(entry));

function accountLink({ account }: Entry): HTMLElement | string {
  if (!account) return "";
  if (account.type !== "location") return link(account.id, () => openStatement(account.type, account.id));
  const place = placeOfAccount(account.id);
  return link(placeName(place), () => openPlace(place));
}
