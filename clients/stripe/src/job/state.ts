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
  rmSync,
  writeFileSync,
} from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { SetupError } from "../settings.js";
import type { Matter } from "../settle/matters.js";
import { messageOf } from "../text.js";
import type { Lane, Subject } from "./queue.js";
import { hasWaited } from "./time.js";

/**
 * Each save writes the whole state, so a large state is saved less often: 6 MB every five minutes. The bytes written then grow
 * with time, and not with the square of the matters. A crash repeats the work since the last save.
 */
const SAVED_BYTES_PER_MS = 20;

export interface ListedMatter extends Matter {
  /** When this worker first found the matter. */
  since: string;
}

/** A file of an earlier release may lack `matters` and the optional fields. */
export interface State {
  feedCursor?: string;
  recentStripeEvents: { id: string; created: number }[];
  /** A subject that cannot be settled now waits here, and holds up no other. */
  unsettled: Subject[];
  /** The time of the last failed try, and the wait until the next. */
  retries: Record<Subject, { failedAtMs: number; waitMs: number }>;
  /** The start of the last listing of Stripe's events, or 0 if the next one is due at once. */
  stripeListedAtMs: number;
  /** The start of the last complete listing. */
  stripeReadAtMs?: number;
  /** Present while the job goes through all orders, because events may be missing. */
  sweep?: { cursor?: string };
  /** A hash of the settings that the cursors were read with. */
  scope?: string;
  matters: Record<Subject, (ListedMatter & { dismissed?: true })[]>;
  /** The lanes of the unsettled subjects that are not old work. */
  lanes?: Record<Subject, Lane>;
}

export class StateFolder {
  readonly #file: string;
  /** The matters that were dismissed since the last save, one on each line. The last save may not have had them yet. */
  readonly #dismissals: string;
  #saved = "";
  #savedAtMs = 0;

  constructor(folder: string) {
    this.#file = join(folder, "reconciler.json");
    this.#dismissals = join(folder, "dismissed.jsonl");
  }

  /** `scope` stands for the settings that decide which orders and payments the job sees. */
  load(scope: string): State {
    const state = loadState(this.#file, scope);
    for (const [subject, matter] of this.#loadDismissals()) {
      const others = state.matters[subject]?.filter(({ id }) => id !== matter.id) ?? [];
      state.matters[subject] = [...others, { ...matter, dismissed: true }];
    }
    return state;
  }

  #loadDismissals(): [Subject, ListedMatter][] {
    const lines = existsSync(this.#dismissals) ? readFileSync(this.#dismissals, "utf8").split("\n") : [];
    return lines.flatMap((line) => {
      try {
        return [JSON.parse(line)];
      } catch {
        // A crash or a full disk has cut this line, so nobody was told that its matter is dismissed.
        return [];
      }
    });
  }

  isSaveDue(): boolean {
    return hasWaited(this.#savedAtMs, this.#saved.length / SAVED_BYTES_PER_MS);
  }

  save(state: State): void {
    const text = JSON.stringify(state);
    if (text !== this.#saved) writeDurably(this.#file, text);
    rmSync(this.#dismissals, { force: true });
    this.#saved = text;
    this.#savedAtMs = Date.now();
  }

  saveDismissal(subject: Subject, matter: ListedMatter): void {
    mkdirSync(dirname(this.#dismissals), { recursive: true });
    // The line break comes first, in case the line before is cut.
    writeFileSync(this.#dismissals, `\n${JSON.stringify([subject, matter])}`, { flag: "a", flush: true, mode: 0o600 });
    syncFolderOf(this.#dismissals);
  }
}

function loadState(file: string, scope: string): State {
  const empty: State = { recentStripeEvents: [], unsettled: [], retries: {}, stripeListedAtMs: 0, matters: {}, scope };
  if (!existsSync(file)) return empty;
  try {
    const saved: State = JSON.parse(readFileSync(file, "utf8"));
    if (!Array.isArray(saved.unsettled)) throw new Error("it is not the state of kassa-stripe");
    // Another setting or key has skipped orders and payments. A file without a scope has no matters either.
    const again = saved.scope !== scope && { sweep: {}, recentStripeEvents: [], stripeListedAtMs: 0 };
    return { ...empty, ...saved, ...again, scope };
  } catch (error) {
    throw new SetupError(
      `Cannot read ${file}: ${messageOf(error)}. If the file is damaged, delete it: only dismissals are lost.`,
    );
  }
}

/** After a power cut, the file has either the old text or the new one. */
function writeDurably(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  // Two processes with one folder must not write into the same draft.
  const draft = `${file}.${hostname()}-${process.pid}.new`;
  writeFileSync(draft, text, { flush: true, mode: 0o600 });
  renameSync(draft, file);
  syncFolderOf(file);
}

function syncFolderOf(file: string): void {
  // Windows cannot sync a folder.
  if (process.platform === "win32") return;
  const folder = openSync(dirname(file), "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
