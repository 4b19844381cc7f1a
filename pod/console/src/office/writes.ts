// Gives a confirmed write one effect. Every attempt sends the stored write, so it has the same id, also after a reload.

import type { Entry, Item, ItemSettings, Order } from "kassa-client";
import { isRefused, OutcomeUnknown, Refused } from "kassa-client";
import { count } from "../dom";
import { money } from "../shared/amounts";
import { plural } from "../shared/wording";
import { isAboutToken, kassa } from "./api";
import { OUTDATED } from "./refusals";
import { untilSignOut } from "./token";
import { discardWrite, type Pending, pendingWrite, storeWrite, type Write } from "./unanswered";

/** For so long a write is repeated without asking the user. */
const WRITE_FOR_MS = 60_000;
/** kassa remembers an idempotency key for ten minutes, and the repeats need time too. */
const KEY_KNOWN_MS = 8 * 60_000;
/** A change of one field names the item's version so often. Then it goes without, so that sales cannot keep it out. */
const RACES_MAX = 3;

export const isRecent = (write: Pending) => Date.now() - write.confirmedAtMs < WRITE_FOR_MS;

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

/** Ends a change of an item that kassa would no longer recognize as a repeat. Sent again, it could undo a colleague's change. */
export class Untraceable extends Error {
  constructor() {
    super("The item does not have this change now, but somebody may have changed it again. Check its statement, and enter the change anew if it is still wanted.");
  }
}

/** Lets the pending write go to its order at this version. */
export function acceptVersion(version: number) {
  const write = pendingWrite()!;
  const body = "if_version" in write.body ? { ...write.body, if_version: version } : write.body;
  storeWrite({ ...write, body, ifOrder: { ...write.ifOrder!, version } });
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
    storeWrite({ ...pendingWrite()!, wasSent: true });
  });
  const options = { idempotencyKey: write.id, retryMs: WRITE_FOR_MS, signal: stop.signal };
  const send: Send = (body) => client.request(write.method, `/v1/${write.path}`, { ...options, body });
  try {
    const answer = await deliver(write, send);
    const isUndone = isRepeat && changesItem(write) && (await lacksChange(write));
    session.throwIfAborted();
    discardWrite();
    if (isUndone) return `${write.done} Somebody has changed that again since. See the statement.`;
    return write.balance ? adjusted(write, answer as Entry) : write.done;
  } catch (thrown) {
    const error = session.reason ?? stop.signal.reason ?? thrown;
    // A refusal by a proxy, or of the token, says nothing about earlier attempts.
    const isFinal = error instanceof Outdated || error instanceof Untraceable || (error instanceof Refused && !isAboutToken(error));
    if (isFinal || !(isRepeat || error instanceof OutcomeUnknown)) discardWrite();
    throw error;
  }
}

type Send = (body: object) => Promise<unknown>;

function deliver(write: Pending, send: Send) {
  if (write.ifOnHand) return recordCount(write.ifOnHand, send);
  return changesItem(write) ? changeItem(write, send) : send(write.body);
}

function adjusted({ done, balance }: Write, { account, currency, ...entry }: Entry) {
  const [now, predicted] = [entry.currency_balance ?? entry.balance!, balance!];
  if (now === predicted) return done;
  const result = account?.type === "customer"
    ? `the balance is ${money(now, currency)}, not ${money(predicted, currency)}`
    : `the location has ${plural(Number(now), "unit")} on hand, not ${count(Number(predicted))}`;
  return `${done} Another change came in between, so ${result}. See the statement.`;
}

const read = <T>(path: string) => kassa().request<T>("GET", `/v1/${path}`, { retryMs: WRITE_FOR_MS });

async function checkOrder({ id, ifOrder, keepsVersion }: Write, isRepeat: boolean) {
  if (!ifOrder) return;
  const { version, refunds, shipments, voided_shipments = [], payments = [] } = await read<Order>(ifOrder.path);
  if (version === ifOrder.version || [...refunds, ...shipments, ...voided_shipments, ...payments].some((recorded) => recorded.id === id)) return;
  throw isRepeat && !keepsVersion ? new OrderChanged(version) : new Outdated();
}

/** Every sale raises an item's version. So `attempt` is repeated until kassa takes its version. */
async function raceSales(attempt: (losses: number) => Promise<unknown>) {
  for (let losses = 0, deadline = Date.now() + WRITE_FOR_MS; Date.now() < deadline; losses++) {
    try {
      return await attempt(losses);
    } catch (error) {
      if (!isRefused(error, "version_mismatch")) throw error;
    }
  }
  throw new Error("The item sells too fast. Try again in a moment.");
}

/** kassa recognizes the repeat of a count only with the same version. So the stored version changes only once kassa has refused it. */
const recordCount = ({ path, location, units }: NonNullable<Write["ifOnHand"]>, send: Send) =>
  raceSales(async (losses) => {
    if (losses) {
      const item = await read<Item>(path);
      const [{ on_hand, version }, write] = [item.locations[location] ?? item, pendingWrite()!];
      if (on_hand !== units) throw new Outdated();
      storeWrite({ ...write, body: { ...write.body, if_version: version }, wasSent: false });
    }
    return send(pendingWrite()!.body);
  });

/** Whether the write is a PUT of the item itself. Such a write has no id in its path. */
const changesItem = ({ path }: Write) => /^items\/[^/]+$/.test(path);

function has(item: Item, { prices, price, name, for_sale }: ItemSettings) {
  const text = (prices: Item["prices"]) => String(Object.entries(prices).sort());
  return (
    (!prices || text(prices) === text(item.prices)) &&
    (price === undefined || price === (item.has_price ? item.price : null)) &&
    (name === undefined || name === (item.name ?? "")) &&
    (for_sale === undefined || for_sale === item.for_sale)
  );
}

const lacksChange = ({ path, body }: Write) => read<Item>(path).then((item) => !has(item, body as ItemSettings), () => false);

/**
 * Only another value of the changed field is a conflict. kassa recognizes a repeat by its key and its body. So a body that was sent
 * is sent again before anything is compared, and gets another version only once kassa has refused it.
 */
const changeItem = ({ path, ifPrices, ifPrice, ifName }: Write, send: Send) =>
  raceSales(async (losses) => {
    const write = pendingWrite()!;
    const body = write.body as ItemSettings;
    const isInDoubt = write.wasSent && !losses;
    if (isInDoubt && Date.now() - write.confirmedAtMs < KEY_KNOWN_MS) return send(body);
    const item = await read<Item>(path);
    if (has(item, body)) return item;
    if (isInDoubt && item.version !== body.if_version) throw new Untraceable();
    if (!has(item, { prices: ifPrices, price: ifPrice, name: ifName })) throw new Outdated();
    // `prices` overwrites other currencies, so it never goes without a version.
    const if_version = body.prices || losses < RACES_MAX ? item.version : null;
    storeWrite({ ...write, body: { ...body, if_version }, wasSent: isInDoubt });
    return send(pendingWrite()!.body);
  });
