// The options of a client and of a call. JavaScript checks no argument, so this file finds what a caller has misplaced.
//
// Callers also pass larger objects as options, such as a request's context with its `signal`, its own `id` and a user's
// `token`. Only the declared options are read from those.

import { plain, type Query, tagOf } from "./encoding.js";
import { readVariable } from "./hosts.js";

/** What a client takes for all its calls, and a call for itself. */
interface SharedOptions {
  /** No attempt begins later than this after the call. The default is 30,000, and 0 makes one attempt. */
  retryMs?: number;
  /** The limit for one attempt. The default of 15,000 is longer than a pod takes to give up. */
  timeoutMs?: number;
  /** Ends the call with the signal's reason, or with `OutcomeUnknown` if a write may have arrived. Then wait 2 s before a repeat. */
  signal?: AbortSignal;
}

export interface ClientOptions extends SharedOptions {
  /** The address of kassa's nginx, or those of several pods. The client stays with an address until that one fails. */
  url: string | readonly string[];
  token?: string;
  /** Must send a request at most once, and leave repeats to the client. */
  fetch?: typeof fetch;
  /**
   * Sends the `placeOrder` calls of one turn of the event loop as bulk requests, and the `getItem` calls as lists. Each
   * call still gets its own answer. A call with options of its own is not merged. With `fetch`, it needs `mergeBy`.
   */
  merge?: boolean;
  /**
   * Runs in the context of each call that `merge` could merge. Only calls with equal results (`===`) share a request, which
   * `fetch` sends in the context of the first of them. Return whatever your `fetch` takes from there, such as a token.
   */
  mergeBy?: () => unknown;
  /**
   * For tests with stubs or recordings: takes any answer for kassa's, without a look at its key and ids. The default is
   * whether the variable `KASSA_TRUST_ANSWERS` is `1` or `true`.
   */
  trustAnswers?: boolean;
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

/** A call's options, together with those of its client. */
export type Settings = RequestOptions & FollowOptions & Pick<ClientOptions, "token" | "fetch"> & { isTrusted: boolean };

type Fields = Record<string | symbol, unknown>;

const CALL_NAMES = ["signal", "retryMs", "timeoutMs", "idempotencyKey", "pollMs", "allowGap"];
const CLIENT_NAMES = ["token", "fetch"];
/** Holds the client's options that a call replaces. Under their own names, they would later pass for those of a context. */
const REPLACED = Symbol("replaced");

/**
 * Collects the options that these arguments set. Later arguments win, but every signal counts. A bare signal is taken
 * too, and so are a client's options and `idempotency_key` in the API's spelling, where they are plainly meant.
 */
export function optionsOf(...args: unknown[]): RequestOptions & FollowOptions {
  const options: Fields = {};
  for (const argument of args) {
    if (!argument || typeof argument !== "object") continue;
    const given = (tagOf(argument) === "AbortSignal" ? { signal: argument } : argument) as Fields;
    const meant = Object.fromEntries(meantEntries(given, []).map(([name, value]) => [camelCase(name), value]));
    for (const name of CALL_NAMES) {
      const value = given[name] ?? meant[name];
      const isForeignLimit = name === "timeoutMs" && !(Number(value) >= 1) && isLarger(given, []);
      if (!isSet(value) || isForeignLimit) continue;
      options[name] = name === "signal" ? eitherOf(options.signal as AbortSignal, value as AbortSignal) : value;
    }
    const replaced = given[REPLACED] ?? (CLIENT_NAMES.some((name) => name in meant) ? meant : undefined);
    if (replaced) options[REPLACED] = replaced;
  }
  return options;
}

/** `own` is a result of `optionsOf`. A client's `idempotencyKey` is ignored: with one key, kassa would skip equal changes. */
export function settingsOf(client: ClientOptions & FollowOptions, own: RequestOptions): Settings {
  const { retryMs, timeoutMs, pollMs, allowGap } = client;
  const { token = client.token, fetch = client.fetch } = ((own as Fields)[REPLACED] ?? {}) as Settings;
  const signal = eitherOf(tagOf(client.signal) === "AbortSignal" ? client.signal : undefined, own.signal);
  // A test may set the variable after the shop's module has made its client.
  const isTrusted = /^(1|true)$/.test(String(client.trustAnswers ?? readVariable("KASSA_TRUST_ANSWERS")));
  return { retryMs, timeoutMs, pollMs, allowGap, ...own, token, fetch, signal, isTrusted };
}

const eitherOf = (first?: AbortSignal, second?: AbortSignal) =>
  first && second && first !== second ? AbortSignal.any([first, second]) : (first ?? second);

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
  const names = fields.split(" ");
  const isMisplaced = ([name]: [string, unknown]) => names.includes(name) && !isSet((input as Fields)?.[name]);
  return Object.fromEntries(meantEntries(Object(options), names).filter(isMisplaced));
}

/** What the object sets for kassa beyond doubt. An object with a signal may be a context, whose everyday names are its own. */
function meantEntries(given: Fields, fields: string[]): [string, unknown][] {
  if (isLarger(given, fields)) return [];
  const isMeant = (name: string) => !given.signal || /_|^(cursor|limit)$/.test(name);
  return Object.entries(given).filter(([name, value]) => isSet(value) && isMeant(name));
}

function isLarger(given: Fields, fields: string[]): boolean {
  const known = [...CALL_NAMES, ...CLIENT_NAMES, "maxRequests", "body", "query"];
  return Object.keys(given).some((name) => !fields.includes(name) && !known.includes(camelCase(name)));
}

const camelCase = (name: string) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
const isSet = (value: unknown) => value !== undefined && value !== null;
