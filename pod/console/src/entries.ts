// A ledger entry as a row of a table.

import type { Entry } from "kassa-client";
import { count, make } from "./dom";
import { entryAmount, entryBalance, entryChange, entryDetails, entryTitle } from "./shared/entry";
import { MAIN_STOCK, present } from "./shared/wording";
import { isolate } from "./text";

export const link = (text: string, onclick: () => void) =>
  Object.assign(make("button", "link", isolate(text)), { onclick });

/** An item's own entries count only the units of its unnamed location. */
function balanceNote({ account, held, committed }: Entry) {
  const promised = present(!!held && `${count(held)} held`, !!committed && `${count(committed)} to pack`).join(", ");
  return present(account?.type === "item" && `in ${MAIN_STOCK}`, promised && `(${promised})`).join(" ");
}

export function entryRow(entry: Entry, time: string, name: Node | string) {
  const [amount, balance] = [entryAmount(entry), entryBalance(entry)];
  const note = balance && balanceNote(entry);
  return make(
    "tr",
    "",
    make("td", "", time),
    make("td", "", name),
    make("td", "", entryTitle(entry)),
    make("td", "amount", entryChange(entry) || "–"),
    make("td", "amount", balance || "–", ...(note ? [" ", make("small", "", note)] : [])),
    make(
      "td",
      "details",
      present(amount && `Amount: ${amount}`, ...entryDetails(entry), entry.actor && `by ${isolate(entry.actor)}`).join(
        " · ",
      ),
    ),
  );
}
