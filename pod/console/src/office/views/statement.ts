// The ledger entries of an item, a location or a customer, newest first.

import type { Entry } from "kassa-client";
import { make } from "../../dom";
import { showTime } from "../../shared/dates";
import { entryDetails, entryTitle } from "../../shared/entry";
import { isolate } from "../../text";
import { orderPath } from "../addresses";
import { type Column, growingTable, link, type List } from "../widgets";

export const statement = (source: List<Entry>["source"], numbers: Column<Entry>[], options: Partial<List<Entry>> = {}) =>
  growingTable<Entry>({
    source,
    pageSize: 20,
    columns: [
      ["Event", (entry) => make("div", "", entryTitle(entry), make("small", "", entryDetails(entry).join(" · ")))],
      ["Time", (entry) => showTime(entry.time), "time"],
      ["By", (entry) => isolate(entry.actor ?? "")],
      ["Order", ({ order, cart }) => (order ? link(isolate(order.id), orderPath(order.ref)) : isolate(cart ?? ""))],
      ...numbers,
    ],
    ifEmpty: "No entries yet.",
    ifTruncated: "Older entries were trimmed from the ledger.",
    ...options,
  });
