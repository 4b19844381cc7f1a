// Sends the purchases of one turn of the event loop as bulk requests, and its lookups of items as lists.
//
// A merged request gets one attempt. If that fails, each call goes on by itself, so that one bad row or one shard without a
// leader holds up no other call for long.
//
// A wrapper of `fetch` may read its caller's context, as from `AsyncLocalStorage`. So every request leaves from a caller:
// each call awaits its next step, and takes that step itself. The first call of a merged request sends that request.

import type { Success } from "./answers.js";
import { batchesOfIds, batchesOfRows, type Row, rowOf } from "./batches.js";
import { type Attempt, Call } from "./call.js";
import type { Query } from "./encoding.js";
import { Refused } from "./errors.js";
import type { Item, Order, Problem, RefusedPurchase } from "./generated/types.js";
import { warn } from "./log.js";
import type { ClientOptions } from "./options.js";
import type { BulkResult, Page } from "./results.js";
import { decode, ID_OF_ROW, mismatchOfResult } from "./shapes.js";
import { afterThisTurn } from "./turns.js";

const PURCHASE = /^\/v1\/customers\/([^/?]+)\/orders\/([^/?]+)$/;
const LOOKUP = /^\/v1\/items\/([^/?]+)$/;
const ID_BYTES_MAX = 128;
/** A row also has its two ids, in which JSON may escape every character. */
const NAME_BYTES_MAX = 4 * ID_BYTES_MAX + 32;
/** A control character, or `.` or `..` between slashes. */
const NOT_IN_ID = /\p{Cc}|(^|\/)\.\.?(\/|$)/u;
/** A getter among the client's options may give each caller its own value of these. */
const GETTABLE_OPTIONS = ["token", "fetch", "signal"] as const;

/** What a call does once its wait is over. */
type Step = () => object | Promise<object>;

interface Waiter {
  call: Call;
  resume(step: Step): void;
}

type Purchase = Waiter & Row & { orderId: string };
type Lookup = Waiter & { sku: string };

/** The calls of one turn that may share requests. */
interface Group {
  first: Call;
  purchases: Purchase[];
  lookups: Lookup[];
}

export class Merger {
  /** By the result of `mergeBy`. */
  readonly #groups = new Map<unknown, Group>();
  readonly #mergeBy: (() => unknown) | undefined;
  #hasWarned = false;

  constructor(options: ClientOptions) {
    const { mergeBy } = options;
    if (mergeBy && typeof mergeBy !== "function") throw new TypeError("mergeBy must be a function");
    this.#mergeBy = mergeBy || undefined;
    this.#mayMerge(options);
  }

  /** A `fetch` may add its caller's token, and only `mergeBy` can tell which callers may share one. Logs the first no. */
  #mayMerge({ fetch }: Pick<ClientOptions, "fetch">): boolean {
    if (!fetch || this.#mergeBy) return true;
    if (!this.#hasWarned) {
      const cause = "calls are not merged, because your fetch may add a token for each caller";
      warn(`${cause}. Set mergeBy to a function that returns what fetch takes from the caller's context, or null.`);
    }
    this.#hasWarned = true;
    return false;
  }

  /** Returns the call's result, or nothing if the call must go by itself. */
  add(call: Call): Promise<object> | undefined {
    if (!this.#mayMerge(call.options)) return undefined;
    const [sku] = call.method === "GET" ? idsIn(call.target, LOOKUP) : [];
    if (sku) return this.#wait(call, ({ lookups }, waiter) => lookups.push({ ...waiter, sku }));

    const [customer, id] = call.method === "PUT" ? idsIn(call.target, PURCHASE) : [];
    if (!id || !call.body?.startsWith('{"')) return undefined;
    const { fields, bytes } = rowOf(call.body);
    // kassa refuses these fields in a single purchase. In a row, they would name another order.
    if ("customer" in fields || "id" in fields) return undefined;
    const row = { fields: { customer, id, ...fields }, bytes: bytes + NAME_BYTES_MAX };
    const orderId = idOfOrder(row.fields);
    return this.#wait(call, ({ purchases }, waiter) => purchases.push({ ...waiter, ...row, orderId }));
  }

  async #wait(call: Call, enqueue: (group: Group, waiter: Waiter) => void): Promise<object> {
    const key = this.#mergeBy?.();
    const group = this.#groups.get(key) ?? { first: call, purchases: [], lookups: [] };
    if (GETTABLE_OPTIONS.some((name) => call.options[name] !== group.first.options[name])) return call.send();
    this.#groups.set(key, group);
    const step = new Promise<Step>((resume) => enqueue(group, { call, resume }));
    // Every call asks for the end of the turn, so that none depends on an earlier call's task, which a host may drop.
    afterThisTurn(() => {
      if (this.#groups.get(key) !== group) return;
      this.#groups.delete(key);
      flush(group);
    });
    return (await step)();
  }
}

function flush({ purchases, lookups }: Group): void {
  // kassa refuses a whole request that has an order twice.
  const firstOf = new Map([...purchases].reverse().map((purchase) => [purchase.orderId, purchase]));
  const isFirst = (purchase: Purchase) => firstOf.get(purchase.orderId) === purchase;
  for (const batch of batchesOfRows(purchases.filter(isFirst))) {
    const body = { orders: batch.map(({ fields }) => fields) };
    sendMerged(batch, { method: "POST", path: "/v1/orders", body }, splitPurchases);
  }
  for (const { call, resume } of purchases.filter((purchase) => !isFirst(purchase))) resume(() => call.send());
  for (const id of batchesOfIds(lookups.map(({ sku }) => sku))) {
    const skus = new Set(id);
    const batch = lookups.filter(({ sku }) => skus.has(sku));
    sendMerged(batch, { method: "GET", path: "/v1/items", query: { id } }, splitLookups);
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

interface MergedRequest {
  method: string;
  path: string;
  query?: Query;
  body?: object;
}

/** Gives each waiter its step, in the waiters' order. */
type Split<W> = (waiters: W[], answer: Success) => Step[];

function sendMerged<W extends Waiter>(waiters: W[], request: MergedRequest, split: Split<W>): void {
  const { call, resume } = waiters[0]!;
  resume(async () => {
    if (waiters.length === 1) return call.send();
    const steps = await attemptMerged(waiters, request, split).catch((error) => waiters.map(() => failWith(error)));
    for (let n = 1; n < waiters.length; n++) waiters[n]!.resume(steps[n]!);
    return steps[0]!();
  });
}

async function attemptMerged<W extends Waiter>(waiters: W[], request: MergedRequest, split: Split<W>): Promise<Step[]> {
  const { addresses, options } = waiters[0]!.call;
  const merged = new Call(addresses, options, request.method, request.path, request);
  const result = await merged.attempt();
  const singly = (first?: Attempt) => waiters.map((waiter) => () => waiter.call.send(first));
  // A refusal of the whole request may be due to one row, or to the request's size. No row has had its attempt then.
  if (!("value" in result)) return singly(result.isTemporary || result.mayHaveArrived ? result : undefined);
  // A trusted stub may know only single requests.
  if (options.isTrusted && mismatchOfResult(merged, { ...result.value }, false)) return singly();
  return split(waiters, result);
}

const failWith = (error: unknown) => () => Promise.reject(error);
const idOfOrder = ID_OF_ROW["/v1/orders"]!;

function splitPurchases(purchases: Purchase[], { value, requestId }: Success): Step[] {
  const { done, refused } = value as BulkResult<Order, RefusedPurchase>;
  const steps = new Map<string, Step>();
  for (const order of done) steps.set(idOfOrder(order), () => order);
  for (const row of refused) steps.set(idOfOrder(row), failWith(new Refused(withoutRow(row.problem), requestId)));
  return purchases.map(({ orderId }) => steps.get(orderId)!);
}

/** Makes a pointer such as `/orders/3/discount` point into the caller's own body. */
function withoutRow(problem: Problem): Problem {
  const cut = (text: string) => text.replace(/^\/orders\/\d+/, "");
  return problem.pointer ? { ...problem, pointer: cut(problem.pointer), detail: cut(problem.detail) } : problem;
}

function splitLookups(lookups: Lookup[], { value, requestId }: Success): Step[] {
  const items = new Map((value as Page<Item>).data.map((item) => [item.sku, item]));
  const answered = new Set<string>();
  return lookups.map(({ sku }) => {
    const item = items.get(sku);
    if (!item) return failWith(new Refused(itemNotFound(sku), requestId));
    // Each caller may change its item.
    const own: Item = answered.has(sku) ? JSON.parse(JSON.stringify(item)) : item;
    answered.add(sku);
    return () => own;
  });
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
