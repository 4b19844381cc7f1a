// kassa takes units back only once, even if their refund or chargeback was voided. Units that come back later are received instead.

import type { Order, Refund, RefundedLine } from "kassa-client";
import { make } from "../dom";
import type { LineUnits } from "../shared/pricing";
import { present } from "../shared/wording";
import { addressAt } from "./addresses";
import { describeUnits } from "./names";
import { hasRight } from "./rights";
import { type Child, muted } from "./widgets";

export function receiveNotes(order: Order): HTMLElement[] {
  if (!hasRight("warehouse")) return [];
  const notRestocked = namedUnits(order, (_, { restock }) => !restock);
  const restockedAndVoided = namedUnits(order, ({ voided }, { restock }) => !!voided && restock);
  return present(
    notRestocked.length > 0 &&
      muted(
        "A refund or chargeback has named ",
        ...linkUnits(order, notRestocked),
        " without restocking. These units cannot be returned again. If they have come back and can be sold, use Receive on the " +
          "item's page, unless its statement shows that somebody has done so.",
      ),
    restockedAndVoided.length > 0 &&
      muted(
        "A voided refund or chargeback has restocked ",
        ...linkUnits(order, restockedAndVoided),
        ". If these units never came back, follow the link, and correct the stock with Count. They cannot be returned again. " +
          "If they come back only now, use Receive, but only if the item's statement shows that they were counted out after " +
          "the void, and not received since. Otherwise they are in the stock already.",
      ),
  );
}

/** Links each line's units to their item, at the line's location. */
const linkUnits = (order: Order, lines: LineUnits[]): Child[] =>
  lines.flatMap((units, index) => {
    const { sku, location } = order.lines[units.line]!;
    const link = Object.assign(make("a", "", ...describeUnits(order, [units])), {
      href: addressAt(sku, location ?? ""),
    });
    return index ? [", ", link] : [link];
  });

/** Cancelled units never left, so they cannot come back. */
function namedUnits(order: Order, isMeant: (refund: Refund, line: RefundedLine) => boolean): LineUnits[] {
  const units = order.lines.map((_, line) => ({ line, quantity: 0 }));
  const returns = order.refunds.filter(({ unshipped }) => !unshipped);
  const named = returns.flatMap((refund) => refund.lines.filter((line) => isMeant(refund, line)));
  for (const { line, quantity } of named) units[line]!.quantity += quantity;
  return units.filter(({ line, quantity }) => quantity > 0 && order.lines[line]!.stock);
}
