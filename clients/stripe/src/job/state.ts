// What the job keeps on disk. One file has the cursors and the work that they have found, so a crash never keeps one without
// the other. No decision about money rests on this file: after its loss the job reads everything again, and only dismissals are gone.

import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { SetupError } from "../settings.js";
import type { Matter } from "../settle/matters.js";
import { messageOf } from "../text.js";

/** The id of a payment, or `order/` and the ref of an order. */
export type Subject = string;

export interface ListedMatter extends Matter {
  /** When this worker first found the matter. */
  since: string;
}

/** The first five fields are those of the example shop of kassa 0.4.0. */
export interface State {
  feedCursor?: string;
  recentStripeEvents: { id: string; created: number }[];
  /** A subject that cannot be settled now waits here, and holds up no other. */
  unsettled: Subject[];
  /** The time of the last failed try, and the wait until the next. */
  retries: Record<Subject, { failedAtMs: number; waitMs: number }>;
  /** The last try to list Stripe's events. */
  stripeListedAtMs: number;
  /** The last success of that. */
  stripeReadAtMs?: number;
  /** Present while the job goes through all orders, because events may be missing. */
  sweep?: { cursor?: string };
  /** A hash of the settings that the cursors were read with. */
  scope?: string;
  matters: Record<Subject, (ListedMatter & { dismissed?: true })[]>;
}

/** `scope` stands for the settings that decide which orders and payments the job sees. */
export function loadState(file: string, scope: string): State {
  const empty: State = { recentStripeEvents: [], unsettled: [], retries: {}, stripeListedAtMs: 0, matters: {}, scope };
  if (!existsSync(file)) return empty;
  try {
    const saved: State = JSON.parse(readFileSync(file, "utf8"));
    if (!Array.isArray(saved.unsettled)) throw new Error("it is not the state of kassa-stripe");
    // The example shop kept no matters, and another setting or key has skipped orders and payments.
    const again = saved.scope !== scope && { sweep: {}, recentStripeEvents: [], stripeListedAtMs: 0 };
    return { ...empty, ...saved, ...again, scope };
  } catch (error) {
    throw new SetupError(
      `Cannot read ${file}: ${messageOf(error)}. If the file is damaged, delete it: only dismissals are lost.`,
    );
  }
}

/** After a power cut, the file has either the old text or the new one. */
export function writeDurably(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  // Two processes with one folder must not write into the same draft.
  const draft = `${file}.${hostname()}-${process.pid}.new`;
  writeFileSync(draft, text, { flush: true, mode: 0o600 });
  renameSync(draft, file);
  // Windows cannot sync a folder.
  if (process.platform === "win32") return;
  const folder = openSync(dirname(file), "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
