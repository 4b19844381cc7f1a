// Sends the purchases of one turn of the event loop as bulk requests, and its lookups of items as lists.
//
// A merged request gets one attempt. If that fails, each call goes on by itself, so that one bad row or one shard without a
// leader holds up no other call for long.

import type { Success } from "./answers.js";
import { batchesOfIds, batchesOfRows, type Row, rowOf } from "./batches.js";
import type { BulkResult } from "./bulk.js";
import { Call } from "./call.js";
import type { Query } from "./encoding.js";
import { Refused } from "./errors.js";
import type { Item, Order, Problem, RefusedPurchase } from "./generated/types.js";
import type { Page } from "./lists.js";
import { decode, ID_OF_ROW } from "./shapes.js";

const PURCHASE = /^\/v1\/customers\/([^/?]+)\/orders\/([^/?]+)$/;
const LOOKUP = /^\/v1\/items\/([^/?]+)$/;
const ID_BYTES_MAX = 128;
/** A row also has its two ids, in which JSON may escape every character. */
const NAME_BYTES_MAX = 4 * ID_BYTES_MAX + 32;
/** A control character, or `.` or `..` between slashes. */
const NOT_IN_ID = /\p{Cc}|(^|\/)\.\.?(\/|$)/u;

interface Waiter {
  call: Call;
  resolve(value: object | Promise<object>): void;
  reject(error: unknown): void;
}

type Purchase = Waiter & Row & { orderId: string };
type Lookup = Waiter & { sku: string };

export class Merger {
  readonly #purchases: Purchase[] = [];
  readonly #lookups: Lookup[] = [];

  /** Returns the call's result, or nothing if the call must go by itself. */
  add(call: Call): Promise<object> | undefined {
    const [sku] = call.method === "GET" ? idsIn(call.target, LOOKUP) : [];
    if (sku) return this.#wait(call, (waiter) => this.#lookups.push({ ...waiter, sku }));

    const [customer, id] = call.method === "PUT" ? idsIn(call.target, PURCHASE) : [];
    if (!id || !call.body?.startsWith('{"')) return undefined;
    const { fields, bytes } = rowOf(call.body);
    // kassa refuses these fields in a single purchase. In a row, they would name another order.
    if ("customer" in fields || "id" in fields) return undefined;
    const row = { fields: { customer, id, ...fields }, bytes: bytes + NAME_BYTES_MAX };
    return this.#wait(call, (waiter) => this.#purchases.push({ ...waiter, ...row, orderId: idOfOrder(row.fields) }));
  }

  #wait(call: Call, enqueue: (waiter: Waiter) => void): Promise<object> {
    if (this.#purchases.length + this.#lookups.length === 0) afterThisTurn(() => this.#flush());
    return new Promise((resolve, reject) => enqueue({ call, resolve, reject }));
  }

  #flush(): void {
    const [purchases, lookups] = [this.#purchases.splice(0), this.#lookups.splice(0)];
    // kassa refuses a whole request that has an order twice.
    const firstOf = new Map([...purchases].reverse().map((purchase) => [purchase.orderId, purchase]));
    const isFirst = (purchase: Purchase) => firstOf.get(purchase.orderId) === purchase;
    for (const batch of batchesOfRows(purchases.filter(isFirst))) {
      const body = { orders: batch.map(({ fields }) => fields) };
      sendMerged(batch, "POST", "/v1/orders", { body }, settlePurchases);
    }
    for (const { call, resolve } of purchases.filter((purchase) => !isFirst(purchase))) resolve(call.send());
    for (const id of batchesOfIds(lookups.map(({ sku }) => sku))) {
      const skus = new Set(id);
      sendMerged(
        lookups.filter(({ sku }) => skus.has(sku)),
        "GET",
        "/v1/items",
        { query: { id } },
        settleLookups,
      );
    }
  }
}

/** The ids in a path of this pattern, if all are valid. A list would report `a/../b` as unknown, and not as invalid. */
function idsIn(target: string, pattern: RegExp): string[] {
  const encoded = pattern.exec(target)?.slice(1) ?? [];
  function isValid(segment: string): boolean {
    const id = decode(segment);
    const isDecoded = id !== segment || !segment.includes("%");
    return isDecoded && !NOT_IN_ID.test(id) && segment.replace(/%../g, "%").length <= ID_BYTES_MAX;
  }
  return encoded.every(isValid) ? encoded.map(decode) : [];
}

async function sendMerged<W extends Waiter>(
  waiters: W[],
  method: string,
  path: string,
  input: { query?: Query; body?: object },
  settle: (waiters: W[], answer: Success) => void,
): Promise<void> {
  const { call, resolve } = waiters[0]!;
  if (waiters.length === 1) return resolve(call.send());
  try {
    const result = await new Call(call.addresses, call.options, method, path, input).attempt();
    if ("value" in result) return settle(waiters, result);
    // A refusal of the whole request may be due to one row, or to the request's size. No row has had its attempt then.
    const isAttempt = result.isTemporary || result.mayHaveArrived;
    for (const { call, resolve } of waiters) resolve(call.send(isAttempt ? result : undefined));
  } catch (error) {
    for (const { reject } of waiters) reject(error);
  }
}

const idOfOrder = ID_OF_ROW["/v1/orders"]!;

function settlePurchases(purchases: Purchase[], { value, requestId }: Success): void {
  const { done, refused } = value as BulkResult<Order, RefusedPurchase>;
  const byId = new Map(purchases.map((purchase) => [purchase.orderId, purchase]));
  for (const order of done) byId.get(idOfOrder(order))!.resolve(order);
  for (const row of refused) byId.get(idOfOrder(row))!.reject(new Refused(withoutRow(row.problem), requestId));
}

/** Makes a pointer such as `/orders/3/discount` point into the caller's own body. */
function withoutRow(problem: Problem): Problem {
  const cut = (text: string) => text.replace(/^\/orders\/\d+/, "");
  return problem.pointer ? { ...problem, pointer: cut(problem.pointer), detail: cut(problem.detail) } : problem;
}

function settleLookups(lookups: Lookup[], { value, requestId }: Success): void {
  const items = new Map((value as Page<Item>).data.map((item) => [item.sku, item]));
  const answered = new Set<string>();
  for (const { sku, resolve, reject } of lookups) {
    const item = items.get(sku);
    if (!item) reject(new Refused(itemNotFound(sku), requestId));
    // Each caller may change its item.
    else resolve(answered.has(sku) ? JSON.parse(JSON.stringify(item)) : item);
    answered.add(sku);
  }
}

/** What kassa answers to a single lookup. */
const itemNotFound = (sku: string): Problem => ({
  type: "urn:kassa:problem:item_not_found",
  title: "No such item",
  status: 404,
  detail: `there is no item "${sku}" here`,
  code: "item_not_found",
  item_id: sku,
});

/** A microtask would come too early for the calls that a server makes for its other connections in this turn. */
function afterThisTurn(task: () => void): void {
  const host = globalThis as { setImmediate?: (task: () => void) => void };
  if (host.setImmediate) {
    host.setImmediate(task);
  } else {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => {
      port1.close();
      task();
    };
    port2.postMessage(0);
  }
}
