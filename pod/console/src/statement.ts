// The statement of a customer, an item or a location.

import type { Entry, Item, Page } from "kassa-client";
import { byId, count, make, onSubmit, say } from "./dom";
import { entryRow, link } from "./entries";
import { utc } from "./found";
import { openOrder } from "./lookup";
import { findPlace, type Place, placeName } from "./places";
import { Failure, get, isOutage, retryLater } from "./server";
import { locationsOf, MAIN_STOCK, totalUnits } from "./shared/wording";
import { isolate } from "./text";

const STATEMENT_PAGE = 20;

// Not in index.html, which may come from another release during a rolling upgrade.
const places = Object.assign(make("p"), { id: "statement-places" });
byId("statement-note").after(places);

function statementRow(entry: Entry) {
  const { order, cart, time } = entry;
  const id = order?.id ?? cart;
  return entryRow(entry, utc(time), id ? link(id, () => openOrder(id, order?.customer)) : "");
}

/** Counts the pages that were asked for, so that a slow answer does not replace a later one. */
let asked = 0;

/** The `id` is written as the user knows it. */
interface Account {
  type: string;
  id: string;
  /** Of a location that the page has named itself. One that the user has typed has to be found first. */
  place?: Place;
}

/** The path of the account, or of a location's item, and the location. */
async function addressOf({ type, id, place }: Account): Promise<[path: string, location?: string]> {
  if (type !== "location") return [`v1/${type}s/${encodeURIComponent(id)}`];
  const { sku, location } = place ?? (await findPlace(id));
  return [`v1/items/${encodeURIComponent(sku)}`, location];
}

async function readStatement(account: Account, cursor: string | null) {
  const [path, location] = await addressOf(account);
  const [page, item] = await Promise.all([
    get<Page<Entry>>(`${path}/entries`, { limit: STATEMENT_PAGE, cursor, location }),
    account.type === "customer" ? null : get<Item>(path),
  ]);
  return { ...page, item };
}

/** Each location has its own statement, so no balance there is the item's. */
function unitsByLocation(item: Item) {
  if (locationsOf(item).length === 1) return [];
  const open = (location: string) =>
    location ? openPlace({ sku: item.sku, location }) : openStatement("item", item.sku);
  const each = locationsOf(item).flatMap(([id, { on_hand }], index) => [
    index ? ", " : " ",
    `${count(on_hand)} in `,
    link(id || MAIN_STOCK, () => open(id)),
  ]);
  return [`On hand: ${count(totalUnits(item, "on_hand"))}. Each location has its own statement:`, ...each, "."];
}

async function showStatement(account: Account, from: string | null) {
  const [own, rows, older] = [++asked, byId("statement-rows"), byId("statement-older")];
  const page = await readStatement(account, from).catch((error: Error) => error);
  if (own !== asked) return;
  const name = `${account.type} ${isolate(account.id)}`;
  if (!from) for (const old of [rows, places]) old.replaceChildren();
  if (page instanceof Error) {
    const isUnknown = page instanceof Failure && page.code === "user_not_found";
    say(byId("statement-note"), isUnknown ? `There is no ${name}.` : `The ${name} could not be read. ${page.message}.`);
    if (isOutage(page)) retryLater(() => own === asked && showStatement(account, from));
  } else {
    rows.append(...page.data.map(statementRow));
    places.replaceChildren(make("span", "", ...(page.item ? unitsByLocation(page.item) : [])));
    const shown = rows.children.length
      ? `The ${name}, newest first.`
      : `The ${name} has not changed since the ledger began.`;
    const trimmed = rows.children.length
      ? `${shown} Older entries are trimmed.`
      : `All entries of the ${name} are trimmed.`;
    say(byId("statement-note"), page.truncated ? trimmed : shown);
    older.onclick = () => showStatement(account, page.cursor);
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

export const openStatement = (type: string, id: string) => openAccount({ type, id });

export const openPlace = (place: Place) => openAccount({ type: "location", id: placeName(place), place });

function openAccount(account: Account) {
  [typeInput.value, idInput.value] = [account.type, account.id];
  fitForm();
  byId("statement-show").focus();
  return showStatement(account, null);
}

typeInput.addEventListener("change", fitForm);
fitForm();
onSubmit("statement", () => showStatement({ type: typeInput.value, id: idInput.value.trim() }, null));
