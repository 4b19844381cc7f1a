// Sends any number of rows, with the effect that they would have one by one.

import { batchesOfRows, type Row, rowOf } from "./batches.js";
import { brand } from "./brand.js";
import { randomKey } from "./call.js";
import { toJson } from "./encoding.js";
import { KassaError, OutcomeUnknown, Refused } from "./errors.js";
import type { Problem } from "./generated/types.js";
import type { RequestOptions } from "./options.js";
import type { BulkResult } from "./results.js";
import { ID_OF_ROW } from "./shapes.js";
import type { Transport } from "./transport.js";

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

interface NamedRow extends Row {
  /** The row's own id, and that of the hold which it replaces. */
  ids: string[];
  /** For an item: how many later rows have the same SKU. */
  rank: number;
}

export async function sendRows<Done, Refusal extends { problem: Problem }>(
  transport: Transport,
  path: string,
  field: string,
  given: readonly object[],
  options: RequestOptions,
): Promise<BulkResult<Done, Refusal>> {
  const rows = [...given];
  const { idempotencyKey = randomKey() } = options;
  const result: BulkResult<Done, Refusal> = { done: [], refused: [] };
  let offset = 0;
  for (const batch of independentRuns(nameRows(path, rows)).flatMap(batchesOfRows)) {
    // kassa combines the key with an item's row, and skips a row that it has seen under that key. Ranks count from the
    // end, so a row keeps its key when the caller repeats the call, or only the remaining rows.
    const { rank } = batch[0]!;
    try {
      const { done, refused } = await transport.request<typeof result>("POST", path, {
        ...options,
        idempotencyKey: rank === 0 ? idempotencyKey : `${rank}~${String(idempotencyKey).slice(-240)}`,
        body: { [field]: batch.map(({ fields }) => fields) },
      });
      for (const { problem } of refused) renumber(problem, offset);
      result.done.push(...done);
      result.refused.push(...refused);
    } catch (error) {
      if (error instanceof OutcomeUnknown) Object.assign(error, { idempotencyKey });
      if (offset === 0) throw error;
      const cause = error instanceof Refused ? new Refused(renumber(error.problem, offset), error.requestId) : error;
      throw new BulkInterrupted(result, rows.slice(offset), cause);
    }
    offset += batch.length;
  }
  return result;
}

function nameRows(path: string, rows: object[]): NamedRow[] {
  const idOf = ID_OF_ROW[path]!;
  const counts = new Map<string, number>();
  function name(given: object): NamedRow {
    const { fields, bytes } = rowOf(toJson(given) ?? "null");
    const id = idOf(fields);
    const rank = path === "/v1/items" ? (counts.get(id) ?? 0) : 0;
    counts.set(id, rank + 1);
    const replaced = fields?.replaces ? [idOf({ ...fields, id: fields.replaces })] : [];
    return { fields, bytes, ids: [id, ...replaced], rank };
  }
  return [...rows].reverse().map(name).reverse();
}

/** The rows of one request run at the same time, so a row that depends on an earlier one begins a new run. */
function independentRuns(rows: NamedRow[]): NamedRow[][] {
  const runs: NamedRow[][] = [];
  const ids = new Set<string>();
  for (const row of rows) {
    const run = runs.at(-1);
    if (run && run[0]!.rank === row.rank && !row.ids.some((id) => ids.has(id))) {
      run.push(row);
    } else {
      runs.push([row]);
      ids.clear();
    }
    for (const id of row.ids) ids.add(id);
  }
  return runs;
}

/** Makes a pointer such as `/rows/3/price` count the caller's rows, and not those of one request. */
function renumber(problem: Problem, offset: number): Problem {
  const shift = (text: string) => text.replace(/^(\/\w+\/)(\d+)/, (_, list, row) => `${list}${Number(row) + offset}`);
  if (problem.pointer) Object.assign(problem, { pointer: shift(problem.pointer), detail: shift(problem.detail) });
  return problem;
}
