// Decides what an answer proves. An answer counts only if it is kassa's, and answers this request: a gateway has answers
// of its own, and a broken proxy may deliver the answer to another request.

import { CursorExpired, Refused } from "./errors.js";
import type { Problem } from "./generated/types.js";
import { fitsProblem, mismatchOfResult, notAsked, type Question } from "./shapes.js";

const TEMPORARY_STATUSES = [408, 429, 500, 502, 503, 504];

export interface Success {
  value: object;
  requestId?: string;
}

export interface Failure {
  reason: string;
  isTemporary: boolean;
  mayHaveArrived: boolean;
  status?: number;
  retryAfterMs?: number;
  refusal?: Refused;
  cause?: unknown;
  /** Why an answer does not count that the option `trustAnswers` would take. */
  mismatch?: string;
}

/** What the client expects of an answer. */
interface Expectation {
  key: string;
  /** Whether the address is known to pass keys on to kassa. */
  isEchoExpected: boolean;
  /** Whether any of the client's addresses is. Until then, the client may be talking to a stub. */
  hasSeenEcho: boolean;
  /** The option `trustAnswers`. */
  isTrusted: boolean;
}

export function interpret(
  question: Question,
  expected: Expectation,
  response: Response,
  text: string,
): Success | Failure {
  const { status, headers } = response;
  const { isTrusted } = expected;
  const value = parseObject(text);
  const problem =
    status >= 400 && String(value?.type).startsWith("urn:kassa:problem:") ? (value as Problem) : undefined;
  const requestId = headers.get("Kassa-Request-Id") ?? undefined;
  const echo = echoedKey(expected, response, problem);
  const failure = { status, retryAfterMs: parseRetryAfter(headers.get("Retry-After") ?? "") };

  const hasOtherKey = echo !== null && echo !== expected.key;
  const hasOtherIds = echo === null && problem && !fitsProblem(question, problem);
  if (!isTrusted && (hasOtherKey || hasOtherIds)) {
    const mismatch = notAsked(hasOtherKey ? "Idempotency-Key" : "item_id");
    const reason = `the answer with status ${status} belongs to another request: ${mismatch}`;
    return { status, reason, mismatch, isTemporary: true, mayHaveArrived: true };
  }
  if (status === 200 && value) {
    const mayBeStub = echo === null && !expected.hasSeenEcho;
    const mismatch = isTrusted ? undefined : mismatchOfResult(question, value, mayBeStub);
    if (!mismatch) return { value, requestId };
    const reason = `the answer with status 200 is not from kassa, or not for this request: ${mismatch}`;
    return { ...failure, reason, mismatch, isTemporary: true, mayHaveArrived: true };
  }
  const isTemporary = response.ok || TEMPORARY_STATUSES.includes(status);
  if (!problem) {
    const reason = `the answer with status ${status} is not from kassa`;
    return { ...failure, reason, isTemporary, mayHaveArrived: !isTurnedAway(status, isTrusted) };
  }
  const mayHaveArrived = status >= 500 && status !== 501 && status !== 503;
  const Refusal = problem.code === "cursor_expired" ? CursorExpired : Refused;
  const refusal = isTemporary || mayHaveArrived ? undefined : new Refusal(problem, requestId);
  return { ...failure, reason: problem.detail, isTemporary, mayHaveArrived, refusal };
}

/** Unlike kassa, a gateway may answer 408 or 503 after it has passed the request on. A browser gives a redirect status 0. */
function isTurnedAway(status: number, isTrusted: boolean): boolean {
  if (status === 0) return true;
  return status >= 300 && (isTrusted ? status < 500 : status <= 431 && status !== 408 && status !== 409);
}

/** The key of the request that kassa has answered, unless kassa may have made that key up for this very request. */
function echoedKey(
  { key, isEchoExpected }: Expectation,
  { status, headers }: Response,
  problem?: Problem,
): string | null {
  if (status === 414 || status === 431 || (problem?.code === "bad_key" && !isValidKey(key))) return null;
  const echo = headers.get("Idempotency-Key");
  // The request id takes the place of a key that a proxy has dropped, or that stands in a head which nginx cannot read.
  const mayBeUnseen = !isEchoExpected || problem?.code === "bad_id" || problem?.code === "bad_request";
  return mayBeUnseen && echo === headers.get("Kassa-Request-Id") ? null : echo;
}

/** A refusal that comes before kassa has looked at the request's account says nothing about an earlier attempt. */
export function endsDoubt({ status, code }: Refused, isTrusted: boolean): boolean {
  if (status === 401 || status === 403) return false;
  const isEarly =
    [405, 413, 414, 431, 501].includes(status) || ["no_such_path", "bad_request", "upgrade_needed"].includes(code);
  return isTrusted || !isEarly;
}

const isValidKey = (key: string) => /^[!-~]{1,255}$/.test(key);

function parseObject(text: string): Record<string, unknown> | undefined {
  try {
    return text.trimStart().startsWith("{") ? JSON.parse(text) : undefined;
  } catch {
    return undefined;
  }
}

const parseRetryAfter = (text: string) =>
  /^\d*$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now() || 0;
