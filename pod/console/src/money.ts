// The ledger: today's sums, the newest events, and an account's statement. Amounts stay text, so that no digit is lost.

import { byId, count, make, onSubmit, say } from "./dom";
import { isolate } from "./text";
import { openOrder } from "./lookup";
import { request } from "./server";
import type { Amounts, Entry, Page, Today } from "./types";

const EVENTS_SHOWN = 8;
/** If more than these have come within a second, the page skips to the present. */
const EVENTS_READ = 100;
const STATEMENT_PAGE = 20;

const get = async <T>(path: string): Promise<T> => (await request(path)).json();

/** The sign stays out of the number, since the whole part of -0.75 has none. */
const grouped = (amount: string | null) => amount?.replace(/\d+/, (whole) => BigInt(whole).toLocaleString("en")) ?? "";

/** Why the amount of an order or a cart has not changed the wallet, by the kind of the entry. */
const NOT_FROM_WALLET: Record<string, string> = {
  "order.held": "due",
  "order.extended": "due",
  "order.shipped": "paid before",
  "order.shipment_tracked": "paid before",
  "order.shipment_voided": "paid before",
  "order.paid": "external",
  "order.refunded": "external",
  "order.refund_settled": "external",
  "order.refund_voided": "external",
  "order.released": "not paid",
  "order.expired": "not paid",
  "cart.paid": "prepaid",
};

const noted = (value: string, note: string | undefined) => (note ? [value, " ", make("small", "", note)] : [value]);

/** The change of the balance. An entry that leaves the balance alone shows what it is about instead, such as the total of a card order. */
function change(entry: Entry) {
  const { kind, price, currency } = entry;
  const [delta, amount] = currency ? [entry.currency_delta, entry.currency_amount] : [entry.delta, entry.amount];
  const unit = currency ? ` ${currency}` : "";
  if (delta && delta !== "0") return [`${delta.startsWith("-") ? "" : "+"}${grouped(delta)}${unit}`];
  if (amount && amount !== "0") return noted(grouped(amount) + unit, NOT_FROM_WALLET[kind]);
  return kind === "item.repriced" ? noted(grouped(price), "each") : ["–"];
}

function cells(entry: Entry) {
  const { held, committed, currency } = entry;
  const promised = [held && `${count(held)} held`, committed && `${count(committed)} committed`].filter(Boolean).join(", ");
  const balance = noted(currency ? `${grouped(entry.currency_balance)} ${currency}` : grouped(entry.balance), promised && `(${promised})`);
  const kind = entry.kind.split(/(?<=[._])/).flatMap((word) => [word, make("wbr")]);
  return [make("td", "", ...kind), make("td", "amount", ...change(entry)), make("td", "amount", ...balance)];
}

const link = (text: string, onclick: () => void) => Object.assign(make("button", "link", isolate(text)), { onclick });

function eventRow(entry: Entry) {
  const { account, time } = entry;
  const name = account ? link(account.id, () => openStatement(account.type, account.id)) : isolate(entry.reason ?? "");
  return make("tr", "", make("td", "", time.slice(11, 23)), make("td", "id", name), ...cells(entry));
}

function statementRow(entry: Entry) {
  const { order, cart, time } = entry;
  const id = order?.id ?? cart;
  const cause = id ? link(id, () => openOrder(id, order?.customer)) : isolate(entry.reason ?? "");
  return make("tr", "", make("td", "", time.slice(0, 23).replace("T", " ")), make("td", "id", cause), ...cells(entry));
}

let cursor: string | null = null;
let isAsking = false;

async function showEvents() {
  const rows = byId("event-rows");
  if (!byId<HTMLInputElement>("follow").checked || rows.contains(document.activeElement)) return;
  const start = cursor ? `cursor=${cursor}` : "from=now";
  // A cursor that fails, as after a recovery, is not tried again.
  cursor = null;
  const page = await get<Page<{ data: Entry }>>(`v1/events?limit=${EVENTS_READ}&${start}`);
  cursor = page.data.length < EVENTS_READ ? page.cursor : (await get<Page<unknown>>("v1/events?limit=1&from=now")).cursor;
  const newest = page.data.map(({ data }) => data).toSorted((a, b) => a.time.localeCompare(b.time)).slice(-EVENTS_SHOWN).reverse();
  rows.replaceChildren(...[...newest.map(eventRow), ...rows.children].slice(0, EVENTS_SHOWN));
  byId("no-events").hidden = rows.children.length > 0;
}

/** One amount of the day in each currency that has any, such as "54.9 EUR + 3.9 GBP". */
function inEachCurrency(today: Today, field: keyof Amounts) {
  const named = (today.currencies ?? []).filter((sums) => sums[field] !== "0").map((sums) => `${grouped(sums[field] ?? "0")} ${sums.currency}`);
  const unnamed = grouped(today[field] ?? "0");
  // The sum of the voids never stops counting.
  const atLeast = today.exact || field === "voided" ? "" : "at least ";
  if (!named.length) return atLeast + unnamed;
  return (unnamed === "0" ? named : [...named, `${atLeast}${unnamed} without a currency`]).join(" + ");
}

async function showToday() {
  const today = await get<Today>("ledger/today");
  const { sales, refunds } = today;
  say(byId("today-sold"), inEachCurrency(today, "sold"));
  say(byId("today-sales"), `sold in ${count(sales)} ${sales === 1 ? "checkout" : "checkouts"}`);
  say(byId("today-refunded"), inEachCurrency(today, "refunded"));
  const voided = inEachCurrency(today, "voided");
  const voids = voided === "0" ? "" : `, less ${voided} voided`;
  say(byId("today-refunds"), `refunded in ${count(refunds)} ${refunds === 1 ? "refund" : "refunds"}${voids}`);
}

/** Asks again, unless the last answers are still on their way. */
export async function refreshMoney() {
  if (isAsking) return;
  isAsking = true;
  const failed = (await Promise.allSettled([showToday(), showEvents()])).find((result) => result.status === "rejected");
  say(byId("money-problem"), failed ? `${(failed.reason as Error).message}.` : "");
  isAsking = false;
}

/** Counts the pages that were asked for, so that a slow answer does not replace a later one. */
let asked = 0;

/** The ledger percent-encodes both parts of a location's id. People type them as they are. */
function encoded(part: string) {
  try {
    return encodeURIComponent(decodeURIComponent(part));
  } catch {
    return encodeURIComponent(part);
  }
}

async function readStatement(type: string, id: string, from: string | null) {
  const query = `limit=${STATEMENT_PAGE}${from ? `&cursor=${from}` : ""}`;
  if (type !== "location") return get<Page<Entry>>(`v1/${type}s/${encodeURIComponent(id)}/entries?${query}`);
  const [, sku, location] = id.match(/^(.+)\/([^/]+)$/) ?? [];
  if (!sku || !location) throw new Error("Write a location as SKU/location, such as MUG-1/berlin");
  return get<Page<Entry>>(`v1/items/${encoded(sku)}/entries?location=${encoded(location)}&${query}`);
}

async function showStatement(type: string, id: string, from: string | null) {
  const [own, rows, older] = [++asked, byId("statement-rows"), byId("statement-older")];
  const page = await readStatement(type, id, from).catch((error: Error) => error);
  if (own !== asked) return;
  const account = `${type} ${isolate(id)}`;
  if (!from) rows.replaceChildren();
  if (page instanceof Error) {
    say(byId("statement-note"), `The ${account} could not be read. ${page.message}.`);
  } else {
    rows.append(...page.data.map(statementRow));
    const shown = rows.children.length ? `The ${account}, newest first.` : `The ${account} has not changed since the ledger began.`;
    const trimmed = rows.children.length ? `${shown} Older entries are trimmed.` : `All entries of the ${account} are trimmed.`;
    say(byId("statement-note"), page.truncated ? trimmed : shown);
    older.onclick = () => showStatement(type, id, page.cursor);
  }
  older.hidden = page instanceof Error ? !from : !page.has_more;
  byId("statement-table").hidden = !rows.children.length;
}

const typeInput = byId<HTMLSelectElement>("statement-type");
const idInput = byId<HTMLInputElement>("statement-id");
const ID_FORMS: Record<string, string> = { item: "SKU", location: "SKU/location" };

function fitForm() {
  idInput.placeholder = ID_FORMS[typeInput.value] ?? "id";
}

function openStatement(type: string, id: string) {
  [typeInput.value, idInput.value] = [type, id];
  fitForm();
  byId("statement-show").focus();
  return showStatement(type, id, null);
}

typeInput.addEventListener("change", fitForm);
fitForm();
onSubmit("statement", () => showStatement(typeInput.value, idInput.value.trim(), null));
