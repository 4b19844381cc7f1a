// The client for kassa. `npm run build` generates its types from the cluster's /openapi.json.

import { setTimeout as pause } from "node:timers/promises";
import createClient from "openapi-fetch";
import type { components, paths } from "./openapi.js";

/** The document marks a field as optional if an older release lacks it. This shop needs cluster level 3, whose answers have every field. */
type Complete<T> = T extends object ? { [Field in keyof T]-?: Complete<T[Field]> } : T;

export type Item = Complete<components["schemas"]["ItemAccount"]>;
export type Order = Complete<components["schemas"]["PlacedOrder"]>;
type Problem = components["schemas"]["ProblemDetails"];

const ATTEMPTS = 4;
const ATTEMPT_TIMEOUT_MS = 15_000;
const FIRST_PAUSE_MS = 100;
const REPEATED_STATUSES = [429, 502, 503, 504];

/** kassa has refused the request. */
export class Refused extends Error {
  constructor(readonly problem: Problem) {
    super(problem.detail);
  }
}

/** No attempt got a clear answer. The request may have taken effect, or may still do so. */
export class OutcomeUnknown extends Error {}

/**
 * Repeats a request after a 504, a lost answer or an overload. That is safe because each order, refund and adjustment
 * has an id of our choice: kassa applies an id once, and answers a repeat with the result.
 */
async function fetchWithRepeats(request: Request): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    let pauseMs = FIRST_PAUSE_MS * 2 ** (attempt - 1);
    let failure: unknown;
    try {
      const response = await fetch(request.clone(), { signal: AbortSignal.timeout(ATTEMPT_TIMEOUT_MS) });
      // A connection can also break in the middle of the body.
      const body = await response.text();
      if (!REPEATED_STATUSES.includes(response.status)) return new Response(body, response);
      pauseMs = Number(response.headers.get("Retry-After")) * 1000 || pauseMs;
      failure = body;
    } catch (error) {
      failure = error;
    }
    if (attempt === ATTEMPTS) throw new OutcomeUnknown(`${request.method} ${request.url} got no clear answer`, { cause: failure });
    await pause(pauseMs);
  }
}

const { KASSA_URL = "http://127.0.0.1:7900", KASSA_TOKEN } = process.env;

export const kassa = createClient<paths>({
  baseUrl: KASSA_URL,
  headers: KASSA_TOKEN ? { Authorization: `Bearer ${KASSA_TOKEN}` } : {},
  fetch: fetchWithRepeats,
});

/** Returns the body of a 200, and throws `Refused` for a problem. */
export async function must<T>(call: Promise<{ data?: T; error?: Problem; response: Response }>): Promise<Complete<T>> {
  const { data, error, response } = await call;
  if (data !== undefined) return data as Complete<T>;
  throw error?.code ? new Refused(error) : new Error(`${response.status} is no answer of kassa: check KASSA_URL`);
}

export const isRefused = (error: unknown, ...codes: string[]) => error instanceof Refused && codes.includes(error.problem.code);

export type Page<T> = { data: T[]; cursor: string | null };

/** Reads pages of a list until there are `size` elements or more. A page of kassa may be short or empty and still not be the last. */
export async function fillPage<T>(size: number, cursor: string | undefined, read: (query: { limit: number; cursor?: string }) => Promise<Page<T>>) {
  const data: T[] = [];
  do {
    const page = await read({ limit: size, cursor });
    data.push(...page.data);
    cursor = page.cursor ?? undefined;
  } while (cursor && data.length < size);
  return { data, cursor: cursor ?? null };
}
