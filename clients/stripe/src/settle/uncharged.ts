// An order is paid in kassa, and so may be packed, but its card is not charged.

import { isRefused, type Kassa } from "kassa-client/exact";
import { quote } from "../text.js";
import { Books } from "./books.js";
import { outstandingMatters } from "./debts.js";
import { atWhichValue } from "./goods.js";
import { type Matter, matterIn } from "./matters.js";
import { unbookedShortfall } from "./shortfall.js";

/** The id of the refund that undoes a sale whose card could not be captured. After a shipment's void, a number follows. */
export const CARD_FAILED = "card-failed";

const owedByCustomer = (books: Books) => Math.max(books.outstanding + unbookedShortfall(books), 0);

/** The payment has neither succeeded nor been cancelled. `error` says why its capture or cancellation has failed. */
export function awaitedCharge(books: Books, error?: string): Matter[] {
  const { status } = books.payment;
  const owed = owedByCustomer(books);
  // A failed debit is never cancelled, and staff may have collected its amount in another way.
  const hasFailed = error === undefined && status !== "processing";
  const unpaid = hasFailed ? [...refundsWithoutCard(books)] : [];
  if (owed === 0) return [...outstandingMatters(books, false), ...unpaid];
  const [state, step] =
    error !== undefined
      ? [
          `The last try has failed with ${quote(error)}`,
          "Ask whoever runs the worker to remove the cause, such as a key that cannot write. The tries go on.",
        ]
      : status === "processing"
        ? [
            "The payment is processing, which may take days for a debit",
            "Wait: this matter ends when the money has come.",
          ]
        : [
            `The payment has failed or is not complete (${status})`,
            `Unless the customer completes the payment, cancel the order's units, ${atWhichValue(books)}. Collect the price of any that have left and enter it with "Record payment", or write it off.`,
          ];
  const matter = matterIn(books, owed, {
    kind: "card_not_charged",
    problem: `The order is paid in kassa, but Stripe has not confirmed its charge. ${state}.`,
    nextStep: `Do not ship this order. ${step}`,
    circumstances: status,
  });
  // A capture whose answer is lost may have charged the card.
  return [{ ...matter, has_paid_order: error === undefined ? false : null }, ...unpaid];
}

/** The card can never be captured. Puts the units on sale again, and gives the wallet its part back. */
export async function undoSale(kassa: Kassa, { order: { ref, voided_shipments }, payment }: Books): Promise<Matter[]> {
  const readAgain = async () => new Books(await kassa.getOrderByRef(ref), payment);
  // A shipment's void leaves more units to cancel, which takes a refund with a new id.
  const id = voided_shipments.length > 0 ? `${CARD_FAILED}-${voided_shipments.length}` : CARD_FAILED;
  try {
    await kassa.refundOrderByRef(ref, id, { unshipped: true, reason: "the card could not be charged" });
  } catch (error) {
    if (isRefused(error, "amount_needed")) return cancellationByStaff(await readAgain());
    if (!isRefused(error, "already_shipped")) throw error;
  }
  return [...unchargedMatters(await readAgain())];
}

/** Only staff know which units an earlier refund was for. A wrong amount would credit the wallet, or misstate what to collect. */
function cancellationByStaff(books: Books): Matter[] {
  const matter = matterIn(books, owedByCustomer(books), {
    kind: "card_not_charged",
    problem:
      "The card could not be charged, but the unshipped units are not cancelled: a refund without lines, or above their value, may have paid for them.",
    nextStep:
      "Do not ship this order. If each such refund is a mistake, void it, and the units are cancelled by themselves. " +
      'Otherwise cancel them, with an "amount" of their value less what such refunds have booked for them ("0" if they cover them).',
    circumstances: "amount_needed",
  });
  return [matter, ...refundsWithoutCard(books)];
}

/** Staff may have shipped units or given store credit before the sale was undone, and may refund later. */
function* unchargedMatters(books: Books): Generator<Matter> {
  const unbooked = unbookedShortfall(books);
  if (unbooked > 0) {
    yield matterIn(books, unbooked, {
      kind: "card_not_charged",
      problem:
        "The card could not be charged, and the customer has got goods or store credit for this amount, which the order cannot show as owed.",
      nextStep:
        "Whoever voids a shipment of this order later must pay back what was collected for it: no matter may say so. " +
        "Collect the amount or give it up, unless that is done, and book that outside kassa. Then dismiss this matter.",
    });
  }
  yield* outstandingMatters(books, false);
  yield* refundsWithoutCard(books);
}

/** The records from before the shortfall was booked. */
function* refundsWithoutCard(books: Books): Generator<Matter> {
  for (const { id, external_amount, unshipped } of books.order.refunds) {
    if (unshipped || external_amount === "0") continue;
    yield matterIn(books, books.toStripe(external_amount), {
      kind: "card_not_charged",
      about: id,
      problem: `No card gets refund ${quote(id)}, because the card was never charged.`,
      nextStep:
        "If the order's amount was collected in another way, repay this refund there, unless that is done or the refund is a write-off. Then dismiss this matter.",
    });
  }
}
