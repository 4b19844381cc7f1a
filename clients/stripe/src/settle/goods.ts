// Stripe says how much money went back, but not for which goods. So a withdrawal may leave a parcel to staff.

import type { Refund } from "kassa-client/exact";
import { quote } from "../text.js";
import { type Books, sum } from "./books.js";
import { type Matter, matterIn } from "./matters.js";
import { withdrawalsOf } from "./withdrawals.js";

export const hasUnitsToShip = ({ order: { fulfilment } }: Books): boolean =>
  fulfilment === "open" || fulfilment === "partial";

/** The standing records without lines that have offset a debt. What has failed counts as offset too, but was no debt. */
export function writeOffsOf({ order }: Books): Refund[] {
  const hasOffset = ({ offset_amount = "0", failed }: Refund) =>
    offset_amount !== "0" && offset_amount !== failed?.amount;
  return order.refunds.filter((record) => record.lines.length === 0 && hasOffset(record));
}

/** kassa offsets withdrawn money only until a refund has booked it. After that, the units' whole value would pay them again. */
export function atWhichValue(books: Books): string {
  const booked = [...books.order.refunds.filter(({ settled_amount }) => settled_amount !== "0"), ...writeOffsOf(books)];
  if (booked.length === 0) return "at their full value";
  const names = booked.map(({ id }) => quote(id)).join(" or ");
  return `with an "amount" of their value less what refund ${names} has booked for them ("0" if it covers them)`;
}

export function* parcelMatters(books: Books): Generator<Matter> {
  const withdrawn = sum(withdrawalsOf(books).map(({ amount }) => amount));
  if (withdrawn === 0 || !hasUnitsToShip(books)) return;
  yield matterIn(books, withdrawn, {
    kind: "parcel_open",
    problem: `A dispute or a refund at Stripe has taken ${books.format(withdrawn)} back, and the order is still among the parcels to pack.`,
    nextStep: `Cancel the units that this money was for, ${atWhichValue(books)}. Ship the others.`,
  });
}
