// Splits any number of rows into requests that keep to kassa's limits.

import { brand } from "./brand.js";
import { KassaError, Refused } from "./errors.js";
import type { Problem } from "./generated/types.js";
import { type RequestOptions, randomKey, type Transport } from "./transport.js";

const ROWS_MAX = 128;
const LINES_MAX = 8192;
/** A body may have 1 MiB, with the object around the rows. */
const BYTES_MAX = 2 ** 20 - 32;

/** Each row is either done or refused. Both lists keep the order of the rows. */
export interface BulkResult<Done, Refusal> {
  done: Done[];
  refused: Refusal[];
}

/** A bulk call has failed after some of its requests were answered. `cause` is the error of the next request. */
// biome-ignore lint/suspicious/noExplicitAny: a `catch` cannot know the rows' type, and must be able to send them again.
export class BulkInterrupted<Row extends object = any> extends KassaError {
  static {
    brand(BulkInterrupted, "BulkInterrupted");
  }

  override name = "BulkInterrupted";

  constructor(
    /** The outcomes of the first rows. */
    readonly result: BulkResult<unknown, unknown>,
    /** The rows of the failed request, and those that were never sent. */
    readonly remaining: Row[],
    cause: unknown,
  ) {
    super(`the last ${remaining.length} rows have no result, but earlier rows do: ${cause}`, { cause });
  }
}

export async function sendRows<Done, Refusal extends { problem: Problem }>(
  transport: Transport,
  path: string,
  field: string,
  rows: readonly object[],
  options: RequestOptions = {},
): Promise<BulkResult<Done, Refusal>> {
  // kassa combines the key with each row's content, so one key serves all requests.
  const { idempotencyKey = randomKey() } = options;
  const result: BulkResult<Done, Refusal> = { done: [], refused: [] };
  let offset = 0;
  for (const batch of batches(rows, [LINES_MAX, linesOf], [BYTES_MAX, bytesOf])) {
    try {
      const { done, refused } = await transport.request<typeof result>("POST", path, {
        ...options,
        idempotencyKey,
        body: { [field]: batch },
      });
      for (const { problem } of refused) renumber(problem, offset);
      result.done.push(...done);
      result.refused.push(...refused);
    } catch (error) {
      if (offset === 0) throw error;
      const cause = error instanceof Refused ? new Refused(renumber(error.problem, offset), error.requestId) : error;
      throw new BulkInterrupted(result, rows.slice(offset), cause);
    }
    offset += batch.length;
  }
  return result;
}

/** Splits into batches of up to 128 rows, whose sizes add up to no more than each limit. An oversized row goes alone. */
export function batches<Row>(rows: readonly Row[], ...limits: [max: number, sizeOf: (row: Row) => number][]): Row[][] {
  const all: Row[][] = [];
  let sums: number[] = [];
  for (const row of rows) {
    const sizes = limits.map(([, sizeOf]) => sizeOf(row));
    sums = sizes.map((size, n) => size + (sums[n] ?? 0));
    const last = all.at(-1);
    if (last && last.length < ROWS_MAX && limits.every(([max], n) => sums[n]! <= max)) {
      last.push(row);
    } else {
      all.push([row]);
      sums = sizes;
    }
  }
  return all;
}

const linesOf = (row: { lines?: unknown[] }) => row.lines?.length ?? 0;
const bytesOf = (row: object) => new TextEncoder().encode(`${JSON.stringify(row)},`).length;

/** Makes a pointer such as `/rows/3/price` count the caller's rows, and not those of one request. */
function renumber(problem: Problem, offset: number): Problem {
  const shift = (text: string) => text.replace(/^(\/\w+\/)(\d+)/, (_, list, row) => `${list}${Number(row) + offset}`);
  if (problem.pointer) Object.assign(problem, { pointer: shift(problem.pointer), detail: shift(problem.detail) });
  return problem;
}
