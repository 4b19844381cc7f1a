// What a lookup has found, in the words that the office uses too, and where it is stored.

import type { Entry, Item, Order } from "kassa-client";
import { capitalize, count, make, sentence, terms } from "./dom";
import { missingSteps, stepsOf } from "./shared/history";
import { lineFigures, lineNotes, metadataOf, NEVER_PLACED, orderSums, paymentOf, statusesOf } from "./shared/order";
import {
  describePrices,
  describeWallet,
  locationName,
  locationsOf,
  orderTitle,
  present,
  type Term,
  totalUnits,
  UNITS,
} from "./shared/wording";
import { isolate } from "./text";
import type { Found, Located } from "./types";

export const list = (lines: string[]) => make("ol", "", ...lines.map((line) => make("li", "", line)));

const facts = (pairs: Term[]) => make("dl", "", ...terms(pairs));

/** The console shows the ledger's times in UTC. */
export const utc = (time: string) => time.slice(0, 23).replace("T", " ");

const showTime = (time: string) => `${utc(time)} UTC`;

/** One thing with its figures beside it. */
const row = (name: string, figures: Term[]) => make("div", "figures", make("h4", "", name), facts(figures));

function itemParts(item: Item) {
  const locations = locationsOf(item).map(([id, units]) =>
    row(
      locationName(id),
      UNITS.map(([title, kind]) => [title, count(units[kind])]),
    ),
  );
  return [
    facts(
      present<Term>(
        item.name && ["Name", isolate(item.name)],
        ["Status", item.for_sale ? "On sale" : "Off sale"],
        ...describePrices(item),
      ),
    ),
    row(
      "In total",
      UNITS.map(([title, kind]) => [title, count(totalUnits(item, kind))]),
    ),
    ...(locations.length > 1 ? locations : []),
  ];
}

function orderParts(order: Order) {
  const figures = lineFigures(order);
  const notes = lineNotes(order);
  const lines = order.lines.map((line) =>
    row(
      [isolate(line.sku), ...notes.get(line)!].join(" · "),
      figures.map(([title, cell]): Term => [title, cell(line)]).filter(([, value]) => value),
    ),
  );
  return [
    facts(
      present<Term>(
        [
          "Status",
          statusesOf(order)
            .map(([text]) => text)
            .join(", "),
        ],
        ...paymentOf(order, showTime),
        order.replaces && ["Replaces", isolate(order.replaces)],
        order.replaced_by && ["Replaced by", isolate(order.replaced_by)],
        ["Ref", order.ref],
        ...metadataOf(order),
      ),
    ),
    ...(lines.length ? [...lines, row("In total", orderSums(order))] : [make("p", "", NEVER_PLACED)]),
  ];
}

function orderHistory(order: Order, entries: Entry[] | Error) {
  const [known, note] =
    entries instanceof Error
      ? [[], `Some changes may be missing, because the customer's statement could not be read. ${entries.message}.`]
      : [entries, missingSteps(order, entries)];
  const steps = stepsOf(order, known, { itemName: ({ sku }) => isolate(sku), showTime }).map(
    ({ time, title, actor, units = [], details = [], isVoided }) =>
      make(
        "li",
        "",
        make("b", "", isVoided ? make("s", "", title) : title),
        " ",
        make("span", "muted", showTime(time), actor ? ` by ${isolate(actor)}` : ""),
        make("p", "", [...units, ...details].join(" · ")),
      ),
  );
  return [make("h3", "", "History"), make("p", "muted", note || ""), make("ol", "", ...steps)];
}

/** The routes for carts call a customer a user. */
const stateFacts = (state: Found["state"]) =>
  Object.entries(state).map(
    ([name, value]): Term => [name === "user" ? "Customer" : sentence(name.replace("_", " ")), value || "none"],
  );

function storage({ shard, replicas, leader }: Located): Term[] {
  const pods = replicas.toSorted((a, b) => a - b).map((pod) => `pod ${pod}${pod === leader ? " (leads)" : ""}`);
  return [
    ["Shard", shard],
    ["Replicas", pods.join(", ")],
  ];
}

function shardHistory({ state, located }: Found) {
  if (!located?.history.length) return [];
  const note =
    "paid" in state
      ? "The last checkout stands for all edits before it."
      : "The latest commands that its shard still has in memory. Those that were refused or repeated are among them.";
  return [make("h3", "", "History"), make("p", "muted", note), list(located.history)];
}

/** An order has its own title, since a ref finds it whichever customer was named. `entries` are that order's. */
export function entity(title: string, found: Found, entries: Entry[] | Error) {
  const { order, item, customer, state, problem, located } = found;
  return [
    make("h3", "", order ? orderTitle(order) : title),
    make("p", "", capitalize(problem ?? "")),
    ...(order ? orderParts(order) : item ? itemParts(item) : []),
    facts([...(customer ? describeWallet(customer) : stateFacts(state)), ...(located ? storage(located) : [])]),
    ...(order ? orderHistory(order, entries) : shardHistory(found)),
  ];
}
