// Gives a confirmed write one effect. The write is stored with its id before the first attempt, and stays stored until kassa has
// carried it out or refused it, or the user discards it or signs out. So every attempt, also one after a reload, has the same id.

import type { Entry, Item, ItemSettings, NewRefund, NewShipment, NewVoid, Order, StockAdjustment, Tracking, WalletAdjustment } from "kassa-client";
import { isRefused, OutcomeUnknown, Refused } from "kassa-client";
import { BASE } from "./addresses";
import { isAboutToken, kassa } from "./api";
import { OUTDATED } from "./refusals";
import { untilSignOut } from "./token";
import { tellOtherTabs } from "./unanswered";

const PENDING_KEY = `write to ${BASE}`;
/** For so long a write is repeated without asking the user. */
const WRITE_FOR_MS = 60_000;

export interface Write {
  id: string;
  method: "PUT" | "POST";
  path: string;
  body: ItemSettings | NewRefund | NewShipment | NewVoid | StockAdjustment | Tracking | WalletAdjustment;
  /** The order, item or customer, which every message about the write names. A write that release 0.4.0 stored has none. */
  subject?: string;
  /** The question that the user confirms, and its consequences. */
  question: string;
  effects: string[];
  /** The message after success. */
  done: string;
  /** A link that follows that message. */
  onward?: [text: string, path: string];
  /** After success, a tab that is still at the first address shows the second. */
  redirect?: [from: string, to: string];
  /** The units or the money that the confirmation has predicted for the adjusted account. */
  balance?: string;
  /** The write is not sent if this order has changed since the user saw it. */
  ifOrder?: { path: string; version: number };
  /** The write is a count, which holds while its location has so many units on hand. */
  ifOnHand?: { path: string; location: string; units: number };
  /** The write replaces an item's `prices`, provided that they are still these. */
  ifPrices?: Item["prices"];
  /** Likewise for the `price` in the unnamed currency, which is `null` if the item has none. */
  ifPrice?: string | null;
}

interface Pending extends Write {
  confirmedAtMs: number;
  /** Whether an attempt may have reached kassa. */
  wasSent: boolean;
}

/** `crypto.randomUUID` is missing on pages that come over plain HTTP. */
export const newId = () => `office-${Array.from(crypto.getRandomValues(new Uint8Array(12)), (byte) => byte.toString(16).padStart(2, "0")).join("")}`;

export const pendingWrite = (): Pending | null => JSON.parse(sessionStorage.getItem(PENDING_KEY) ?? "null");

export const isRecent = (write: Pending) => Date.now() - write.confirmedAtMs < WRITE_FOR_MS;

const store = (write: Pending) => sessionStorage.setItem(PENDING_KEY, JSON.stringify(write));

export function beginWrite(write: Write) {
  store({ ...write, confirmedAtMs: Date.now(), wasSent: false });
  tellOtherTabs({ kind: "begun", write });
}

export function discardWrite() {
  const write = pendingWrite();
  sessionStorage.removeItem(PENDING_KEY);
  if (write) tellOtherTabs({ kind: "ended", id: write.id });
}

/** Stops a write that was planned for an earlier state of its order or item. */
export class Outdated extends Error {
  constructor() {
    super(OUTDATED);
  }
}

/** Stops a repeat: the order lacks the write, and has changed to `version`. The write stays pending until the user decides. */
export class OrderChanged extends Error {
  constructor(readonly version: number) {
    super("This change is not recorded so far, and the order has changed meanwhile. Somebody else may have entered the same change.");
  }
}

/** Lets the pending write go to its order at this version. */
export function acceptVersion(version: number) {
  const write = pendingWrite()!;
  const body = "if_version" in write.body ? { ...write.body, if_version: version } : write.body;
  store({ ...write, body, ifOrder: { ...write.ifOrder!, version } });
}

/** Sends the pending write, and returns the message for the user. If the write is still pending after an error, its outcome is unknown. */
export async function finishWrite() {
  const write = pendingWrite()!;
  const [stop, session] = [new AbortController(), untilSignOut()];
  let isRepeat = write.wasSent;
  const client = kassa(async () => {
    isRepeat = pendingWrite()!.wasSent;
    await checkOrder(write, isRepeat).catch((error) => stop.abort(error));
    stop.signal.throwIfAborted();
    store({ ...pendingWrite()!, wasSent: true });
  });
  const options = { idempotencyKey: write.id, retryMs: WRITE_FOR_MS, signal: stop.signal };
  const send: Send = (body) => client.request(write.method, `/v1/${write.path}`, { ...options, body });
  try {
    const answer = await deliver(write, send);
    discardWrite();
    return write.balance ? adjusted(write, answer as Entry) : write.done;
  } catch (thrown) {
    const error = session.reason ?? stop.signal.reason ?? thrown;
    // A refusal by a proxy, or of the token, says nothing about earlier attempts.
    const isFinal = error instanceof Outdated || (error instanceof Refused && !isAboutToken(error));
    if (isFinal || !(isRepeat || error instanceof OutcomeUnknown)) discardWrite();
    throw error;
  }
}

type Send = (body: object) => Promise<unknown>;

function deliver(write: Write, send: Send) {
  if (write.ifOnHand) return recordCount(write.ifOnHand, send);
  return write.ifPrices || write.ifPrice !== undefined ? replacePrices(write, send) : send(write.body);
}

function adjusted({ done, balance }: Write, entry: Entry) {
  const now = entry.currency_balance ?? entry.balance;
  return now === balance ? done : `${done} Another change came in between, so the balance is ${now}, not ${balance}. See the statement.`;
}

const read = <T>(path: string) => kassa().request<T>("GET", `/v1/${path}`, { retryMs: WRITE_FOR_MS });

async function checkOrder({ id, ifOrder }: Write, isRepeat: boolean) {
  if (!ifOrder) return;
  const { version, refunds, shipments, voided_shipments = [] } = await read<Order>(ifOrder.path);
  if (version === ifOrder.version || [...refunds, ...shipments, ...voided_shipments].some((recorded) => recorded.id === id)) return;
  throw isRepeat ? new OrderChanged(version) : new Outdated();
}

/** Every sale raises an item's version. So `attempt` is repeated until kassa takes its version. */
async function raceSales(attempt: (isFirst: boolean) => Promise<unknown>) {
  for (let isFirst = true, deadline = Date.now() + WRITE_FOR_MS; Date.now() < deadline; isFirst = false) {
    try {
      return await attempt(isFirst);
    } catch (error) {
      if (!isRefused(error, "version_mismatch")) throw error;
    }
  }
  throw new Error("The item sells too fast. Try again in a moment.");
}

/** kassa recognizes the repeat of a count only with the same version. So the stored version changes only once kassa has refused it. */
const recordCount = ({ path, location, units }: NonNullable<Write["ifOnHand"]>, send: Send) =>
  raceSales(async (isFirst) => {
    if (!isFirst) {
      const item = await read<Item>(path);
      const [{ on_hand, version }, write] = [item.locations[location] ?? item, pendingWrite()!];
      if (on_hand !== units) throw new Outdated();
      store({ ...write, body: { ...write.body, if_version: version }, wasSent: false });
    }
    return send(pendingWrite()!.body);
  });

/** The version is read just before each attempt, and only other prices are a conflict. */
const replacePrices = ({ path, body, ifPrices, ifPrice }: Write, send: Send) =>
  raceSales(async () => {
    const item = await read<Item>(path);
    const text = (prices: Item["prices"]) => String(Object.entries(prices).sort());
    const has = ({ prices, price }: ItemSettings) => (prices ? text(prices) === text(item.prices) : price === (item.has_price ? item.price : null));
    if (has(body as ItemSettings)) return item;
    if (!has({ prices: ifPrices, price: ifPrice })) throw new Outdated();
    // Only `prices` overwrites other currencies, and is worth a race against sales.
    return send(ifPrices ? { ...body, if_version: item.version } : body);
  });
