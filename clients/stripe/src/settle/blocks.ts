// A blocked record is never sent to Stripe. A mark in the PaymentIntent's metadata says so, for every worker and for good.

import { createHash } from "node:crypto";
import type { Refund } from "kassa-client/exact";
import type Stripe from "stripe";
import { kassaIdOf } from "../stripe.js";
import { escapeInvisible } from "../text.js";
import type { Books } from "./books.js";

const MARK_PREFIX = "kassa_blocked_";
/** Stripe allows 40 characters in a key of metadata, and 500 in a value. */
const [MARK_KEY_LENGTH, MARK_VALUE_LENGTH] = [40, 400];

/** A record's id may have characters that a header or a key of metadata cannot carry. */
export const hashOf = (id: string) => createHash("sha256").update(id).digest("hex");
const markOf = (id: string) => (MARK_PREFIX + hashOf(id)).slice(0, MARK_KEY_LENGTH);

/** A mark begins with the record's amount, in case a restore loses the record. */
function parseMark(text: string): { amount?: string; cause: string } {
  const [, amount, cause = text] = text.match(/^([\d.]+): (.*)$/s) ?? [];
  return { amount, cause: escapeInvisible(cause) };
}

/** Why the record is blocked, if it is and Stripe has no refund for it. */
export function blockOf(books: Books, record: Refund): string | undefined {
  const mark = books.payment.metadata[markOf(record.id)];
  return mark && books.sentFor(record.id).length === 0 ? parseMark(mark).cause : undefined;
}

/** The marks whose records the order lacks, unless another worker sent the record while the mark was written. */
export function lostBlocks({ payment, order, refunds }: Books): { key: string; amount?: string; cause: string }[] {
  const ids = [...order.refunds.map(({ id }) => id), ...refunds.flatMap((refund) => kassaIdOf(refund) || [])];
  return Object.entries(payment.metadata)
    .filter(([key]) => key.startsWith(MARK_PREFIX) && !ids.some((id) => markOf(id) === key))
    .map(([key, text]) => ({ key, ...parseMark(text) }));
}

export async function block(stripe: Stripe, books: Books, record: Refund, cause: string): Promise<void> {
  const metadata = { [markOf(record.id)]: [...`${record.amount}: ${cause}`].slice(0, MARK_VALUE_LENGTH).join("") };
  await stripe.paymentIntents.update(books.payment.id, { metadata });
}
