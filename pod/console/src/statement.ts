// The statement of a customer, an item or a location.

import type { Entry, Item, Page } from "kassa-client";
import { byId, count, make, onSubmit, say } from "./dom";
import { entryRow, link } from "./entries";
import { utc } from "./found";
import { openOrder } from "./lookup";
import { Failure, get, retryLater } from "./server";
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

/** The ledger percent-encodes both parts of a location's id. People type them as they are. */
function encoded(part: string) {
  try {
    return encodeURIComponent(decodeURIComponent(part));
  } catch {
    return encodeURIComponent(part);
  }
}

/** The path of the account, or of a location's item, and the location. */
function addressOf(type: string, id: string): [path: string, location?: string] {
  if (type !== "location") return [`v1/${type}s/${encodeURIComponent(id)}`];
  const [, sku, location] = id.match(/^(.+)\/([^/]+)$/) ?? [];
  if (!sku || !location) throw new Error("Write a location as SKU/location, such as MUG-1/berlin");
  return [`v1/items/${encoded(sku)}`, decodeURIComponent(encoded(location))];
}

async function readStatement(type: string, id: string, cursor: string | null) {
  const [path, location] = addressOf(type, id);
  const [page, item] = await Promise.all([
    get<Page<Entry>>(`${path}/entries`, { limit: STATEMENT_PAGE, cursor, location }),
    type === "customer" ? null : get<Item>(path),
  ]);
  return { ...page, item };
}

/** Each location has its own statement, so no balance there is the item's. */
function unitsByLocation(item: Item) {
  if (locationsOf(item).length === 1) return [];
  const open = (id: string) =>
    id ? openStatement("location", [item.sku, id].map(encodeURIComponent).join("/")) : openStatement("item", item.sku);
  const each = locationsOf(item).flatMap(([id, { on_hand }], index) => [
    index ? ", " : " ",
    `${count(on_hand)} in `,
    link(id || MAIN_STOCK, () => open(id)),
  ]);
  return [`On hand: ${count(totalUnits(item, "on_hand"))}. Each location has its own statement:`, ...each, "."];
}

async function showStatement(type: string, id: string, from: string | null) {
  const [own, rows, older] = [++asked, byId("statement-rows"), byId("statement-older")];
  const page = await readStatement(type, id, from).catch((error: Error) => error);
  if (own !== asked) return;
  const account = `${type} ${isolate(id)}`;
  if (!from) for (const old of [rows, places]) old.replaceChildren();
  if (page instanceof Error) {
    const isUnknown = page instanceof Failure && page.code === "user_not_found";
    say(
      byId("statement-note"),
      isUnknown ? `There is no ${account}.` : `The ${account} could not be read. ${page.message}.`,
    );
    retryLater(page, () => own === asked && showStatement(type, id, from));
  } else {
    rows.append(...page.data.map(statementRow));
    places.replaceChildren(make("span", "", ...(page.item ? unitsByLocation(page.item) : [])));
    const shown = rows.children.length
      ? `The ${account}, newest first.`
      : `The ${account} has not changed since the ledger began.`;
    const trimmed = rows.children.length
      ? `${shown} Older entries are trimmed.`
      : `All entries of the ${account} are trimmed.`;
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

export function openStatement(type: string, id: string) {
  [typeInput.value, idInput.value] = [type, id];
  fitForm();
  byId("statement-show").focus();
  return showStatement(type, id, null);
}

typeInput.addEventListener("change", fitForm);
fitForm();
onSubmit("statement", () => showStatement(typeInput.value, idInput.value.trim(), null));
