// The office's client of /v1. The token leaves the browser only in the Authorization header.

import { isRefused, Kassa, OutcomeUnknown, Refused, Unavailable } from "kassa-client";
import { DamagedLink, ROOT } from "./addresses";
import { wordRefusal } from "./refusals";
import { currentToken, untilSignOut } from "./token";

/** A read is repeated for this long, which outlasts a failover. */
const READ_FOR_MS = 15_000;
/** A filtered scan may give many empty pages. After so many, the user decides whether to go on. */
export const PAGING = { maxRequests: 40 };

/** A client with the current token, which stops at Sign out. */
export const kassa = (beforeAttempt?: () => Promise<void>) =>
  new Kassa({
    url: ROOT,
    token: currentToken(),
    signal: untilSignOut(),
    retryMs: READ_FOR_MS,
    async fetch(url, init) {
      await beforeAttempt?.();
      return fetch(url, init);
    },
  });

export const isAboutToken = (error: unknown): boolean => isRefused(error, "unauthorized", "forbidden");

/** Whether the view's address is to blame, so that trying again is of no use. */
export const isAboutLink = (error: unknown): boolean =>
  error instanceof DamagedLink || isRefused(error, "bad_id", "bad_query", "bad_cursor", "cursor_expired", "uri_too_long");

/** Words an error for a shop's staff. */
export function explain(error: Error): string {
  if (isAboutLink(error)) return "This link is damaged or out of date. Use the search or the lists above.";
  if (error instanceof Refused) return wordRefusal(error);
  if (!(error instanceof Unavailable || error instanceof OutcomeUnknown)) return error.message;
  if (error.cause instanceof Refused) return explain(error.cause);
  if (error.status === undefined) return `No answer from ${location.host}.`;
  if ([429, 503, 504].includes(error.status)) return `kassa is too busy, or partly down (status ${error.status}).`;
  return `A proxy in front of kassa answers with ${error.status ? `status ${error.status}` : "a redirect"}.`;
}
