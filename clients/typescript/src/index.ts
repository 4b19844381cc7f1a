export { BulkInterrupted, type BulkResult } from "./bulk.js";
export { type FeedPage, type FollowOptions, Kassa } from "./client.js";
export { CursorExpired, FeedGap, isRefused, KassaError, OutcomeUnknown, Refused, Unavailable } from "./errors.js";
export type * from "./generated/types.js";
export type { List, Page } from "./lists.js";
export { fromMinorUnits, toMinorUnits } from "./money.js";
export type { ClientOptions, Query, RequestOptions } from "./transport.js";
