// The options of a client and of a call. JavaScript checks no argument, so this file finds what a caller has misplaced.

import { plain, type Query, tagOf } from "./encoding.js";

/** A timer with a longer delay would fire at once. */
const DELAY_MAX_MS = 2 ** 31 - 1;

/** What a client takes for all its calls, and a call for itself. */
interface SharedOptions {
  token?: string;
  /** No attempt begins later than this after the call. The default is 30,000, and 0 makes one attempt. */
  retryMs?: number;
  /** The limit for one attempt. The default of 15,000 is longer than a pod takes to give up. */
  timeoutMs?: number;
  /** Must send a request at most once, and leave repeats to the client. */
  fetch?: typeof fetch;
  /** Ends the call with the signal's reason, or with `OutcomeUnknown` if a write may have arrived. Then wait 2 s before a repeat. */
  signal?: AbortSignal;
}

export interface ClientOptions extends SharedOptions {
  /** The address of kassa's nginx, or those of several pods. The client stays with an address until that one fails. */
  url: string | readonly string[];
  /**
   * Sends the `placeOrder` calls of one turn of the event loop as bulk requests, and the `getItem` calls as lists. Each
   * call still gets its own answer. A call with options of its own is not merged.
   */
  merge?: boolean;
}

export interface RequestOptions extends SharedOptions {
  /** The default is a random key for each call. */
  idempotencyKey?: string;
}

export interface FollowOptions extends Omit<RequestOptions, "idempotencyKey"> {
  /** The wait for new events once all are read. The default is 500. */
  pollMs?: number;
  /** Begin with the oldest event that is left if earlier ones are trimmed, and throw no `FeedGap`. */
  allowGap?: boolean;
}

type Fields = Record<string, unknown>;

const NAMES = ["token", "retryMs", "timeoutMs", "fetch", "signal", "idempotencyKey", "pollMs", "allowGap"];
const simplify = (name: string) => name.replace(/[-_]/g, "").toLowerCase();
const NAME_BY_SPELLING = new Map(NAMES.map((name) => [simplify(name), name]));

/**
 * Collects the options that these arguments set. Later arguments win, but every signal counts. A bare signal is taken
 * too, and so is `idempotency_key` in the API's spelling. Other names pass, since callers hand in larger objects.
 */
export function optionsOf(...args: unknown[]): RequestOptions & FollowOptions {
  const options: Fields = {};
  for (const argument of args) {
    if (!argument || typeof argument !== "object") continue;
    const given = (tagOf(argument) === "AbortSignal" ? { signal: argument } : argument) as Fields;
    for (const spelling of new Set([...Object.keys(given), ...NAMES])) {
      const name = NAME_BY_SPELLING.get(simplify(spelling));
      const value = name && given[spelling];
      if (!name || value === undefined || value === null) continue;
      const isSecondSignal = name === "signal" && options.signal && options.signal !== value;
      options[name] = isSecondSignal ? AbortSignal.any([options.signal, value] as AbortSignal[]) : value;
    }
  }
  return options;
}

/** The options of a write. Throws if they hold one of the optional `fields` of the body, which would be lost there. */
export function writeOptions(body: object | undefined, fields: string, ...args: unknown[]): RequestOptions {
  for (const argument of args) {
    const [name] = Object.keys(misplaced(body, fields, argument));
    if (name)
      throw new TypeError(`${name} is not an option: it belongs in the body or the row of a call that takes it`);
  }
  return optionsOf(...args);
}

/** A copy of the query, with those of its `fields` that stand among the options. */
export function queryOf(query: object | undefined, fields: string, options: unknown): Query {
  const given = plain("the query", query) as object | undefined;
  const entries = Object.entries({ ...given, ...misplaced(given, fields, options) });
  const isList = (value: unknown) => typeof value === "object" && Symbol.iterator in Object(value);
  return Object.fromEntries(
    entries.map(([name, value]) => [name, isList(value) ? [...(value as string[])] : value]),
  ) as Query;
}

/** The `fields`, separated by spaces, that the options have and the input lacks. */
function misplaced(input: object | undefined, fields: string, options: unknown): Fields {
  const isSet = (value: unknown) => value !== undefined && value !== null;
  return Object.fromEntries(
    Object.entries(options ?? {}).filter(
      ([name, value]) => isSet(value) && fields.split(" ").includes(name) && !isSet((input as Fields)?.[name]),
    ),
  );
}

/** A delay that a timer can take. `Infinity` becomes 24 days. */
export function delayOf(name: string, ms: number, minMs: number): number {
  if (!(ms >= minMs)) throw new RangeError(`${name} must be at least ${minMs}, but is ${ms}`);
  return Math.min(ms, DELAY_MAX_MS);
}
