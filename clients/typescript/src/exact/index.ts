// The objects of the main entry, under types that catch a misspelt code, state or type of event. Nothing differs at run
// time, so the values of later releases still pass: give a `switch` its `default`.

import type { ExactOperations } from "../generated/exact.js";
import * as wide from "../index.js";
import type { Code, Event, ListEventsQuery, Problem } from "./types.js";

export type { BulkResult, ClientOptions, FollowOptions, List, Page, Query, RequestOptions } from "../index.js";
export {
  BulkInterrupted,
  CursorExpired,
  FeedGap,
  fromMinorUnits,
  KassaError,
  OutcomeUnknown,
  toMinorUnits,
  Unavailable,
} from "../index.js";
export type * from "./types.js";

export interface FeedPage extends wide.FeedPage {
  data: Event[];
}

/** The client for `/v1`, with a method for each operation. It also fits wherever the main entry's `Kassa` is expected. */
export interface Kassa extends ExactOperations {
  /**
   * Reads the feed without end: from `cursor` if there is one, and otherwise from `from`. Pages may be empty.
   * Events of a fork pass any filter by `type`.
   *
   * @throws `CursorExpired` or `FeedGap` if going on would miss events.
   */
  follow(query?: ListEventsQuery, options?: wide.FollowOptions): AsyncGenerator<FeedPage, never>;
}
export const Kassa = wide.Kassa as new (options: wide.ClientOptions) => Kassa;

/** kassa has refused the request, and nothing has changed. A check of `code` narrows `problem`. */
export type Refused<C extends Code = Code> = C extends unknown ? RefusedWith<C> : never;
export const Refused = wide.Refused as new (problem: Problem, requestId?: string) => Refused;

interface RefusedWith<C extends Code> extends wide.Refused {
  readonly code: C;
  readonly problem: Problem<C>;
}

/** Whether `error` is a refusal with one of these codes. */
export const isRefused = wide.isRefused as <C extends Code>(
  error: unknown,
  ...codes: [C, ...C[]]
) => error is Refused<C>;
