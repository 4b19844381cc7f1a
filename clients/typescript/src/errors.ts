import { brand } from "./brand.js";
import type { Code, Problem } from "./generated/types.js";

/** The base of the client's errors. */
export class KassaError extends Error {
  static {
    brand(KassaError, "KassaError");
  }

  override name = "KassaError";
}

/** kassa has refused the request. No money and no units have moved. */
export class Refused extends KassaError {
  static {
    brand(Refused, "Refused");
  }

  override name = "Refused";
  readonly code: Code;
  readonly status: number;

  constructor(
    /** The whole answer, with fields such as `item_id` and `pointer`. */
    readonly problem: Problem,
    /** The id that `kassa trace` takes. */
    readonly requestId?: string,
  ) {
    super(problem.detail);
    this.code = problem.code;
    this.status = problem.status;
  }
}

/** The history has forked since the cursor was made, its entries are trimmed, or the cursor is from another cluster. */
export class CursorExpired extends Refused {
  static {
    brand(CursorExpired, "CursorExpired");
  }

  override name = "CursorExpired";
}

/** The feed was to begin among events that have been trimmed from the ledger. */
export class FeedGap extends KassaError {
  static {
    brand(FeedGap, "FeedGap");
  }

  override name = "FeedGap";
}

/** No attempt was served, and this call has changed nothing. */
export class Unavailable extends KassaError {
  static {
    brand(Unavailable, "Unavailable");
  }

  override name = "Unavailable";

  constructor(
    message: string,
    /** The HTTP status of the last attempt, if there was an answer. */
    readonly status?: number,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

/** The write may have taken effect, or may still do so. Make the same call again to learn its outcome. */
export class OutcomeUnknown extends KassaError {
  static {
    brand(OutcomeUnknown, "OutcomeUnknown");
  }

  override name = "OutcomeUnknown";

  constructor(
    message: string,
    /** Pass this key when you repeat `putItem` or `putItems`. Other writes are recognized by their ids. */
    readonly idempotencyKey: string,
    /** The HTTP status of the last attempt, if there was an answer. */
    readonly status?: number,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

/** Whether `error` is a refusal with one of these codes. */
export function isRefused<C extends Code>(error: unknown, ...codes: [C, ...C[]]): error is Refused & { code: C } {
  return error instanceof Refused && codes.some((code) => code === error.code);
}
