// Splits rows and ids into requests that keep to kassa's limits.

import { queryString } from "./encoding.js";

const ROWS_MAX = 128;
const LINES_MAX = 8192;
/** A body may have 1 MiB, with the object around the rows. */
const BYTES_MAX = 2 ** 20 - 32;
/** A URI may have 8 KiB, with its path. */
const IDS_BYTES_MAX = 7000;

type Limit<T> = [max: number, sizeOf: (element: T) => number];

/** A row of a bulk request. */
export interface Row {
  /** A copy, as JSON sees the row. */
  fields: Record<string, unknown>;
  bytes: number;
}

export const rowOf = (json: string): Row => ({ fields: JSON.parse(json), bytes: bytesOf(json) });

/** The length in UTF-8. Jest's jsdom has no `TextEncoder`. */
const bytesOf = (json: string) => json.replace(/\P{ASCII}+/gu, (text) => encodeURI(text).replace(/%../g, "%")).length;

export function batchesOfRows<R extends Row>(rows: readonly R[]): R[][] {
  const linesOf = ({ fields }: Row) => (Array.isArray(fields?.lines) ? fields.lines.length : 0);
  return batches(rows, [LINES_MAX, linesOf], [BYTES_MAX, ({ bytes }) => bytes + 1]);
}

/** Each id appears once. */
export const batchesOfIds = (ids: Iterable<string>) =>
  batches([...new Set(ids)], [IDS_BYTES_MAX, (id) => queryString({ id }).length]);

/** Batches of up to 128 elements, whose sizes add up to no more than each limit. An oversized element goes alone. */
function batches<T>(elements: readonly T[], ...limits: Limit<T>[]): T[][] {
  const all: T[][] = [];
  let sums: number[] = [];
  for (const element of elements) {
    const sizes = limits.map(([, sizeOf]) => sizeOf(element));
    sums = sizes.map((size, n) => size + (sums[n] ?? 0));
    const last = all.at(-1);
    if (last && last.length < ROWS_MAX && limits.every(([max], n) => sums[n]! <= max)) {
      last.push(element);
    } else {
      all.push([element]);
      sums = sizes;
    }
  }
  return all;
}
