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
  const isOfCustomer = ({ customer = account }: Fields) => customer === account;
  if (version !== "v1") return true;

  const idOf = ID_OF_ROW[path];
  if (idOf && method === "POST") {
    const [rows] = Object.values(JSON.parse(body ?? "{}"));
    if (!isList(rows) || !isList(value.done) || !isList(value.refused)) return false;
    const idsOf = (rows: Fields[]) => JSON.stringify(rows.map(idOf).sort());
    return idsOf(rows) === idsOf([...value.done, ...value.refused.filter(({ problem }) => problem)]);
  }
  // Without a cursor, the next page would be the first one again.
  const canGoOn = value.has_more === false || (value.has_more === true && typeof value.cursor === "string");
  const isPageOf = (fits: (element: Fields) => boolean) => canGoOn && isList(value.data) && value.data.every(fits);

  switch (`${collection}/${account === undefined ? "" : "*"}/${part ?? ""}${id === undefined ? "" : "/*"}`) {
    case "items//":
    case "customers//": {
      const ids = new Set(query.getAll("id"));
      return isPageOf((element) => ids.size === 0 || ids.has(idOf!(element)));
    }
    case "orders//":
    case "events//":
    case "items/*/entries":
    case "customers/*/entries":
      return isPageOf(() => true);
    case "customers/*/orders":
      return isPageOf(isOfCustomer);
    case "items/*/":
      return value.sku === account;
    case "customers/*/":
      return value.id === account;
    case "customers/*/orders/*":
      return value.id === id && isOfCustomer(value);
    case "items/*/adjustments/*":
    case "customers/*/adjustments/*":
      return value.adjustment === id && (!value.account || ownerOf(value.account as Fields) === account);
    default:
      return collection === "orders" ? value.ref === account : path !== "/v1/reports/sales" || isList(value.data);
  }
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

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

const isList = (value: unknown): value is Fields[] =>
  Array.isArray(value) && value.every((element) => element && typeof element === "object");
