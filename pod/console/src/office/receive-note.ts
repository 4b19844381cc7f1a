// kassa takes units back only once, even if their refund or chargeback was voided. Units that come back later are received instead.

import type { Order } from "kassa-client";
import type { LineUnits } from "../shared/pricing";
import { listUnits } from "./names";
import { hasRight } from "./rights";

export function receiveNote(order: Order): string | false {
  const units = namedWithoutRestock(order);
  return (
    units.length > 0 &&
    hasRight("warehouse") &&
    `A refund or chargeback has named ${listUnits(order, units)} without restocking. These units cannot be returned again. ` +
      "If they have come back and can be sold, use Receive on the item's page, unless its statement shows that somebody has done so."
  );
}

/** Cancelled units never left, so they cannot come back. */
function namedWithoutRestock(order: Order): LineUnits[] {
  const units = order.lines.map((_, line) => ({ line, quantity: 0 }));
  const named = order.refunds.filter(({ unshipped }) => !unshipped).flatMap(({ lines }) => lines);
  for (const { line, quantity, restock } of named) if (!restock) units[line]!.quantity += quantity;
  return units.filter(({ line, quantity }) => quantity > 0 && order.lines[line]!.stock);
}
