// The results of the search field. The text may be any kind of id, so each kind is looked up.

import { isRefused, type Order } from "kassa-client";
import { make } from "../../dom";
import { present } from "../../shared/wording";
import { isolate } from "../../text";
import { customerPath, itemPath } from "../addresses";
import { kassa } from "../api";
import { itemName } from "../names";
import { card, empty, growingTable, heading, link, type List, readPage, table, toolbar } from "../widgets";
import { orderList, ordersOf } from "./order-list";

const REF = /^[\w-]{32}$/;

export async function searchView(text: string) {
  // People write order 1001 as "#1001" or "# 1 001". But an id may really have those characters, so each spelling is looked up.
  const bare = text.replace(/^[#\s]+/, "").trim();
  const spellings = new Set(present(text, bare, bare.replace(/\s/g, "")));
  const found = (await Promise.all([...spellings].map(lookUp))).flat();
  const advice = "Nothing found. Enter a whole order number, payment reference, ref, customer id or SKU. Capital letters matter.";
  return [heading(`Search for “${isolate(text)}”`), ...(found.length ? found : [make("div", "card", empty(advice))])];
}

async function lookUp(text: string) {
  const lookups = [
    matches("Orders with this number", orderList({ id: text })),
    matches("Orders with this payment reference", orderList({ reference: text })),
    byRef(text),
    kassa().listCustomers({ id: [text] }).page().then(({ data }) =>
      data[0] && card(`Orders of customer ${isolate(text)}`, [growingTable(ordersOf(text))], toolbar(link("Open the customer", customerPath(text))))),
    kassa().listItems({ id: [text] }).page().then(({ data }) =>
      data[0] && card(`Item ${itemName(data[0])}`, [], toolbar(link("Open the item", itemPath(text))))),
  ];
  return present<HTMLElement>(...(await Promise.all(lookups.map((lookup) => lookup.catch(ignoreMismatch)))));
}

async function matches(title: string, list: List<Order>) {
  const page = await readPage(list);
  return (page.data.length > 0 || page.has_more || page.truncated) && card(title, [growingTable(list, page)]);
}

const byRef = async (text: string) =>
  REF.test(text) && card("The order with this ref", [table(orderList({}).columns, [await kassa().getOrderByRef(text)])]);

/** A text that cannot be one kind of id, for example because of its length, may still be another. */
function ignoreMismatch(problem: unknown) {
  if (isRefused(problem, "bad_query", "bad_id", "order_not_found")) return null;
  throw problem;
}
