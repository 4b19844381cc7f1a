// Compares the ids in an answer's body with those of the request. No other field is required, so that the answers of
// later releases pass, and so do the thin stubs of a shop's tests.

import type { Problem } from "./generated/types.js";
import { flawOfStub, type RecordName } from "./stubs.js";

/** A request as it was sent. `target` is its path and its query. */
export interface Question {
  method: string;
  target: string;
  body?: string;
}

type Fields = Record<string, unknown>;

const NO_DATA = '"data" is no list of objects';

/** What identifies a row of a bulk request, and the row's result, by the request's path. */
export const ID_OF_ROW: Record<string, (row: { sku?: unknown; customer?: unknown; id?: unknown }) => string> = {
  "/v1/items": (row) => `${row?.sku}`,
  "/v1/customers": (row) => `${row?.id}`,
  "/v1/orders": (row) => `${row?.customer}\n${row?.id}`,
};

/** Says why `value` is not the result of the request, or nothing if it is. A stub may lack even the id. */
export function mismatchOfResult(question: Question, value: Fields, mayBeStub: boolean): string | undefined {
  const { path, query, segments } = parse(question.target);
  const [version, collection, account, part, id] = segments;
  if (version !== "v1") return undefined;
  if (path === "/v1/reports/sales") return isList(value.data) ? undefined : NO_DATA;
  if (path === "/v1/events") return mismatchOfPage(value);

  const idOf = ID_OF_ROW[path];
  if (idOf && question.method === "POST")
    return mismatchOfRows(Object.values(JSON.parse(question.body ?? "{}"))[0], value, idOf);
  // In a search for orders, `id` lacks the customer.
  const ids = new Set(path === "/v1/orders" ? [] : query.getAll("id"));
  if (idOf) return mismatchOfPage(value, (element) => ids.size === 0 || ids.has(idOf(element)));

  const ofRecord = (record: RecordName, ids: Fields) => mismatchOfRecord(record, ids, value, mayBeStub);
  if (collection === "orders") return ofRecord("Order", { ref: account });
  if (collection !== "items" && collection !== "customers") return undefined;
  switch (part) {
    case undefined:
      return collection === "items" ? ofRecord("Item", { sku: account }) : ofRecord("Customer", { id: account });
    case "entries":
      return mismatchOfPage(value);
    case "orders":
      if (id === undefined) return mismatchOfPage(value, ({ customer = account }) => customer === account);
      return ofRecord("Order", { id, customer: account });
    case "adjustments":
      if (value.adjustment !== id) return notAsked("adjustment");
      return !value.account || ownerOf(value.account as Fields) === account ? undefined : notAsked("account");
    default:
      return undefined;
  }
}

export const notAsked = (field: string) => `"${field}" is not that of the request`;

/** Only the first of the `ids` is required. */
function mismatchOfRecord(record: RecordName, ids: Fields, value: Fields, mayBeStub: boolean): string | undefined {
  const names = Object.keys(ids);
  const wrong = names.find((name) => name in value && value[name] !== ids[name]);
  if (wrong) return notAsked(wrong);
  if (names[0]! in value) return undefined;
  const missing = `"${names[0]}" is missing`;
  if (!mayBeStub) return missing;
  const flaw = flawOfStub(record, value);
  return flaw && `${missing}, and ${flaw}`;
}

function mismatchOfRows(rows: unknown, { done, refused }: Fields, idOf: (row: Fields) => string): string | undefined {
  const mismatch = '"done" and "refused" are not the rows of the request';
  if (!isList(rows) || !isList(done) || !isList(refused)) return mismatch;
  const idsOf = (rows: Fields[]) => JSON.stringify(rows.map(idOf).sort());
  return idsOf(rows) === idsOf([...done, ...refused.filter(({ problem }) => problem)]) ? undefined : mismatch;
}

function mismatchOfPage({ data, cursor, has_more }: Fields, isAsked = (_: Fields) => true): string | undefined {
  if (!isList(data)) return NO_DATA;
  if (!data.every(isAsked)) return '"data" has an element that the request does not ask for';
  // Without a cursor, the next page would be the first one again.
  if (has_more) return typeof cursor === "string" ? undefined : '"cursor" is missing';
  // A stub may send only `data`, but a gateway's bare `{"data": []}` must not pass for the end of a list.
  return has_more === false || cursor !== undefined || data.length > 0 ? undefined : '"has_more" is missing';
}

/** A problem about an item must be about one that the request names, if the request names its items. */
export function fitsProblem({ method, target, body }: Question, { item_id }: Problem): boolean {
  if (!item_id) return true;
  const [, collection, account, part, id, action] = parse(target).segments;
  if (collection === "items" && account) return item_id === account;
  if (method !== "PUT" || part !== "orders" || !id || action) return true;
  const lines = JSON.parse(body ?? "{}")?.lines;
  return isList(lines) && lines.some(({ sku }) => sku === item_id);
}

function parse(target: string) {
  const [path = "", query] = target.split("?");
  return { path, query: new URLSearchParams(query), segments: path.split("/").slice(1).map(decode) };
}

/** A location's id is its item's SKU and its own name, both encoded. */
const ownerOf = ({ type, id }: Fields) => (type === "location" ? decode(`${id}`.split("/")[0]!) : id);

/** A segment that cannot be decoded stays as it is. */
export function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

const isList = (value: unknown): value is Fields[] =>
  Array.isArray(value) && value.every((element) => element && typeof element === "object");
