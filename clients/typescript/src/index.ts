export { BulkInterrupted } from "./bulk.js";
export { type FeedPage, Kassa } from "./client.js";
export type { Query } from "./encoding.js";
export { CursorExpired, FeedGap, isRefused, KassaError, OutcomeUnknown, Refused, Unavailable } from "./errors.js";
export type * from "./generated/types.js";
export type { List } from "./lists.js";
export { fromMinorUnits, toMinorUnits } from "./money.js";
export type { ClientOptions, FollowOptions, RequestOptions } from "./options.js";
export type { BulkResult, Page } from "./results.js";
