// Compares the ids in an answer's body with those of the request. No other field is required, so that the answers of
// later releases pass, and so do the thin stubs of a shop's tests.

import type { Problem } from "./generated/types.js";

/** A request as it was sent. `target` is its path and its query. */
export interface Question {
  method: string;
  target: string;
  body?: string;
}

type Fields = Record<string, unknown>;

/** What identifies a row of a bulk request, and the row's result, by the request's path. */
export const ID_OF_ROW: Record<string, (row: { sku?: unknown; customer?: unknown; id?: unknown }) => string> = {
  "/v1/items": (row) => `${row?.sku}`,
  "/v1/customers": (row) => `${row?.id}`,
  "/v1/orders": (row) => `${row?.customer}\n${row?.id}`,
};

export function fitsResult({ method, target, body }: Question, value: Fields): boolean {
  const { path, query, segments } = parse(target);
  const [version, collection, account, part, id] = segments;
  if (version !== "v1") return true;
  if (path === "/v1/reports/sales") return isList(value.data);
  if (path === "/v1/events") return isPage(value);

  const idOf = ID_OF_ROW[path];
  if (idOf && method === "POST") return fitsRows(Object.values(JSON.parse(body ?? "{}"))[0], value, idOf);
  // In a search for orders, `id` lacks the customer.
  const ids = new Set(path === "/v1/orders" ? [] : query.getAll("id"));
  if (idOf) return isPage(value, (element) => ids.size === 0 || ids.has(idOf(element)));

  if (collection === "orders") return value.ref === account;
  if (collection !== "items" && collection !== "customers") return true;
  const isOfCustomer = ({ customer = account }: Fields) => customer === account;
  switch (part) {
    case undefined:
      return (collection === "items" ? value.sku : value.id) === account;
    case "entries":
      return isPage(value);
    case "orders":
      return id === undefined ? isPage(value, isOfCustomer) : value.id === id && isOfCustomer(value);
    case "adjustments":
      return value.adjustment === id && (!value.account || ownerOf(value.account as Fields) === account);
    default:
      return true;
  }
}

function fitsRows(rows: unknown, { done, refused }: Fields, idOf: (row: Fields) => string): boolean {
  if (!isList(rows) || !isList(done) || !isList(refused)) return false;
  const idsOf = (rows: Fields[]) => JSON.stringify(rows.map(idOf).sort());
  return idsOf(rows) === idsOf([...done, ...refused.filter(({ problem }) => problem)]);
}

function isPage({ data, cursor, has_more }: Fields, fits = (_: Fields) => true): boolean {
  if (!isList(data) || !data.every(fits)) return false;
  // Without a cursor, the next page would be the first one again.
  if (has_more) return typeof cursor === "string";
  // A stub may send only `data`, but a gateway's bare `{"data": []}` must not pass for the end of a list.
  return has_more === false || cursor !== undefined || data.length > 0;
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
