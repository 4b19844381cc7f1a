// kassa takes units back only once, even if their refund or chargeback was voided. Units that come back later are received instead.

import type { Order, Refund, RefundedLine } from "kassa-client";
import type { LineUnits } from "../shared/pricing";
import { present } from "../shared/wording";
import { listUnits } from "./names";
import { hasRight } from "./rights";

export function receiveNotes(order: Order): string[] {
  if (!hasRight("warehouse")) return [];
  const notRestocked = namedUnits(order, (_, { restock }) => !restock);
  const restockedAndVoided = namedUnits(order, ({ voided }, { restock }) => !!voided && restock);
  return present(
    notRestocked.length > 0 &&
      `A refund or chargeback has named ${listUnits(order, notRestocked)} without restocking. These units cannot be returned again. ` +
        "If they have come back and can be sold, use Receive on the item's page, unless its statement shows that somebody has done so.",
    restockedAndVoided.length > 0 &&
      `A voided refund or chargeback has restocked ${listUnits(order, restockedAndVoided)}. These units cannot be returned again. ` +
        "If they come back only now, use Receive on the item's page, but only if its statement shows that they were counted out " +
        "after the void, and not received since. Otherwise they are in the stock already.",
  );
}

/** Cancelled units never left, so they cannot come back. */
function namedUnits(order: Order, isMeant: (refund: Refund, line: RefundedLine) => boolean): LineUnits[] {
  const units = order.lines.map((_, line) => ({ line, quantity: 0 }));
  const returns = order.refunds.filter(({ unshipped }) => !unshipped);
  const named = returns.flatMap((refund) => refund.lines.filter((line) => isMeant(refund, line)));
  for (const { line, quantity } of named) units[line]!.quantity += quantity;
  return units.filter(({ line, quantity }) => quantity > 0 && order.lines[line]!.stock);
}
