// Sends a request until its outcome is known. Every attempt has the same path, body and idempotency key.

import { endsDoubt, type Failure, interpret, type Success } from "./answers.js";
import { type Query, queryString, toJson } from "./encoding.js";
import { OutcomeUnknown, Unavailable } from "./errors.js";
import { diagnose, isNetworkFailure, mayResendUnseen } from "./hosts.js";
import { warn } from "./log.js";
import type { Settings } from "./options.js";
import { DELAY_MAX_MS, onAbort, pause } from "./waiting.js";

/** A pod may work on a lost write for this long. An earlier repeat could be refused while the first copy succeeds. */
const IN_DOUBT_WAIT_MS = 2000;
const BACKOFF_MIN_MS = 50;
const BACKOFF_MAX_MS = 2000;
/** kassa remembers an idempotency key for ten minutes, and the last attempt needs time too. */
const RETRY_MAX_MS = 540_000;

/** A client's addresses, and the index of the one with which a call begins. */
export interface Addresses {
  readonly urls: string[];
  current: number;
  /** The indexes of those that have echoed a key, and so are known to pass keys on. */
  readonly echoing: Set<number>;
  /** The mismatch that was logged last. A gateway gives the same answer to every attempt of every call. */
  loggedMismatch?: string;
}

export type Attempt = (Success | Failure) & { address: number };

export class Call {
  readonly target: string;
  readonly body: string | undefined;
  readonly #isWrite: boolean;
  readonly #retryMs: number;
  readonly #timeoutMs: number;
  readonly #elapsedMs: () => number;
  #key: string | undefined;

  /** Checks and copies the arguments, and starts the time for repeats. Nothing is sent yet. */
  constructor(
    readonly addresses: Addresses,
    readonly options: Settings,
    readonly method: string,
    readonly path: string,
    input: { query?: Query; body?: object },
  ) {
    const [retryMs, timeoutMs] = [options.retryMs ?? 30_000, options.timeoutMs ?? 15_000];
    if (!(retryMs >= 0 && retryMs <= RETRY_MAX_MS)) throw new RangeError(`retryMs must be from 0 to ${RETRY_MAX_MS}`);
    if (!(timeoutMs >= 1)) throw new RangeError(`timeoutMs must be at least 1, but is ${timeoutMs}`);
    checkToken(options.token);
    options.signal?.throwIfAborted();
    this.target = path + queryString(input.query);
    this.body = toJson(input.body);
    this.#isWrite = method !== "GET";
    this.#retryMs = retryMs;
    this.#timeoutMs = Math.min(timeoutMs, DELAY_MAX_MS);
    this.#elapsedMs = startStopwatch(this.#isWrite);
  }

  /** `first` is an attempt that was made for this call as a row of a merged request. */
  async send(first?: Attempt): Promise<object> {
    const { addresses } = this;
    const { signal, isTrusted } = this.options;
    let isInDoubt = false;
    let result = first ?? (await this.attempt());

    for (let attempts = 1; !("value" in result); attempts++) {
      const { refusal, status, address, cause = refusal } = result;
      if (refusal && (!isInDoubt || endsDoubt(refusal, isTrusted))) throw refusal;
      const isLostWrite = this.#isWrite && result.mayHaveArrived;
      isInDoubt ||= isLostWrite;
      const next = (address + 1) % addresses.urls.length;
      addresses.current = next;

      const backoffMs = Math.min(BACKOFF_MIN_MS * 2 ** (attempts - 1), BACKOFF_MAX_MS) * (1 - Math.random() / 2);
      const waitMs = Math.max(result.retryAfterMs ?? 0, isLostWrite ? IN_DOUBT_WAIT_MS : 0) + backoffMs;
      if (result.isTemporary && this.#elapsedMs() + waitMs <= this.#retryMs) {
        await pause(waitMs, signal);
        // A suspended process may wake up after kassa has forgotten the key.
        if (!signal?.aborted && this.#elapsedMs() <= this.#retryMs) {
          result = await this.attempt(next).catch((cause) => {
            // The host's own error would hide that an earlier attempt may have taken effect.
            if (!isInDoubt) throw cause;
            return { reason: String(cause), isTemporary: false, mayHaveArrived: true, cause, address: next };
          });
          continue;
        }
      } else if (isLostWrite) {
        // The caller may repeat the call at once, and even with another client.
        await pause(IN_DOUBT_WAIT_MS + BACKOFF_MIN_MS, signal);
      }
      const call = `${this.method} ${addresses.urls[address]}${this.path}`;
      if (isInDoubt)
        throw new OutcomeUnknown(`${call} may have taken effect: ${result.reason}`, this.#getKey(), status, { cause });
      signal?.throwIfAborted();
      throw new Unavailable(`${call} was not served: ${result.reason}`, status, { cause });
    }
    return result.value;
  }

  /** Sends the request once. Throws what `fetch` throws, unless that is a failure of the network. */
  async attempt(address = this.addresses.current): Promise<Attempt> {
    const result = await this.#exchange(address);
    if ("value" in result) return { ...result, address };
    if (result.mismatch) this.#logMismatch(result.mismatch);
    // The answer may be that to an unseen second copy, and then proves nothing about the first.
    if (result.isTemporary && !this.options.isTrusted && mayResendUnseen()) result.mayHaveArrived = true;
    return { ...result, address };
  }

  /** A test runner's time limit would end the test before the call's error could name the mismatch. */
  #logMismatch(mismatch: string): void {
    if (mismatch === this.addresses.loggedMismatch) return;
    this.addresses.loggedMismatch = mismatch;
    const advice = "For stubs and recordings in tests, set the option trustAnswers, or KASSA_TRUST_ANSWERS=1.";
    warn(`an answer to ${this.method} ${this.path} counts as lost, because ${mismatch}. ${advice}`);
  }

  async #exchange(address: number): Promise<Success | Failure> {
    const { urls, echoing } = this.addresses;
    const { fetch = globalThis.fetch, signal, token, isTrusted } = this.options;
    signal?.throwIfAborted();
    // Behind a proxy, `Kassa-Page` tells kassa that a browser's write is not from another site.
    const headers = new Headers(this.#isWrite ? { "Content-Type": "application/json", "Kassa-Page": "1" } : {});
    // A recording may match requests by their headers, and a read's key serves only to check the answer.
    if (this.#isWrite || !isTrusted) headers.set("Idempotency-Key", this.#getKey());
    if (token) headers.set("Authorization", `Bearer ${token}`);

    const controller = new AbortController();
    const abort = () => controller.abort(signal?.reason ?? new Error(`no answer within ${this.#timeoutMs} ms`));
    // A wrapper of `fetch` may drop the signal.
    const aborted = new Promise<never>((_, reject) => {
      controller.signal.addEventListener("abort", () => reject(controller.signal.reason));
    });
    const timer = setTimeout(abort, this.#timeoutMs);
    const stopListening = onAbort(signal, abort);
    let response: Response | undefined;
    let text: string;
    try {
      // Following a redirect may turn a POST into a GET, whose answer would pass for a success.
      const init = { method: this.method, headers, body: this.body, redirect: "manual", cache: "no-store" } as const;
      const send = async () => fetch(urls[address] + this.target, { ...init, signal: controller.signal });
      response = await Promise.race([send(), aborted]);
      text = await Promise.race([response.text(), aborted]);
    } catch (cause) {
      const isAbort = (cause as Error | undefined)?.name === "AbortError";
      // A wrapper of `fetch` with a time limit of its own aborts the request.
      const isTimeout = controller.signal.aborted || (isAbort && this.options.fetch);
      if (!(response || isTimeout || isNetworkFailure(cause, isTrusted))) {
        // The host has stopped the request, as a browser does when its user leaves the page.
        if (!(this.#isWrite && isAbort)) throw cause;
        return { reason: String(cause), isTemporary: false, mayHaveArrived: true, cause };
      }
      const { reason, isUnsent, isWrongUrl } = diagnose(cause);
      const isTemporary = !isWrongUrl || urls.length > 1;
      return { reason, isTemporary, mayHaveArrived: !isUnsent || controller.signal.aborted, cause };
    } finally {
      clearTimeout(timer);
      stopListening();
    }
    // A wrapper of `fetch` may have set a key of its own.
    const key = headers.get("Idempotency-Key") ?? "";
    if (response.headers.get("Idempotency-Key") === key) echoing.add(address);
    const expected = { key, isEchoExpected: echoing.has(address), hasSeenEcho: echoing.size > 0, isTrusted };
    return interpret(this, expected, response, text);
  }

  /** A merged call seldom needs a key of its own. */
  #getKey(): string {
    this.#key ??= this.#isWrite ? (this.options.idempotencyKey ?? randomKey()) : readKey();
    return this.#key;
  }
}

export function checkToken(token: string | undefined): void {
  if (!/^[!-~]*$/.test(token ?? "")) throw new TypeError("token must be visible ASCII, without white space");
}

/** `crypto.randomUUID` is missing on pages that come over plain HTTP. */
export const randomKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

let reads = 0;

/**
 * A read's key only tells its answer from others. Next.js fails a build whose page asks for random numbers or the date
 * before its first request, so a read uses neither.
 */
const readKey = () => `${performance.timeOrigin}-${performance.now()}-${reads++}`;

/** The monotonic clock stops while the system is suspended. A write's key expires meanwhile, so a write reads both clocks. */
function startStopwatch(isWrite: boolean): () => number {
  const [monotonicMs, wallMs] = [performance.now(), isWrite ? Date.now() : 0];
  return () => Math.max(performance.now() - monotonicMs, isWrite ? Date.now() - wallMs : 0);
}
