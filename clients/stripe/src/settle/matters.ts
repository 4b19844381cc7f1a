// A matter is something that only a person can put right. Each settling finds a payment's matters anew, from the two systems.

import { createHash } from "node:crypto";
import type { Order } from "kassa-client/exact";
import type { Books } from "./books.js";
import { type Figures, figuresInBooks, figuresOfOrder } from "./figures.js";

/** DESIGN.md says when each kind opens and closes. */
export const MATTER_KINDS = [
  "refund_unpaid",
  "refund_owed",
  "refund_pending",
  "refund_mismatch",
  "withdrawal_unrecorded",
  "dispute_partly_won",
  "units_owed",
  "parcel_open",
  "tax_unknown",
  "card_not_charged",
  "charge_mismatch",
  "payment_unknown",
  "stuck",
] as const;

export type MatterKind = (typeof MATTER_KINDS)[number];

export interface Matter {
  /** The same in every worker. A matter whose amount or circumstances change gets a new id, and so outlasts a dismissal. */
  id: string;
  kind: MatterKind;
  /** `customer` and `id` are null if kassa does not have the order. */
  order: { ref: string; customer: string | null; id: string | null } | null;
  payment: string | null;
  /** The id of the refund or dispute in question, in kassa or at Stripe. */
  about: string | null;
  /** A decimal, as in kassa. Null only if neither system can tell. */
  amount: string | null;
  currency: string | null;
  problem: string;
  /** Plain text. A step with branches has several lines, and each action of a branch begins with "- ". */
  next_step: string;
  /** As they were when the matter was last found. A matter that kassa-stripe 0.5.0 has listed lacks them. */
  figures?: Figures;
  /**
   * Whether Stripe has charged this payment, and the order counts it as its payment. Only then should the two sides of `figures`
   * agree. Null if that is uncertain. A matter that kassa-stripe 0.6.0 or older has listed lacks the field.
   */
  has_paid_order?: boolean | null;
}

export interface Finding {
  kind: MatterKind;
  about?: string;
  problem: string;
  nextStep: string;
  /** Whatever else, when it changes, calls for a second look at a dismissed matter. */
  circumstances?: unknown;
}

type Place = Pick<Matter, "order" | "payment" | "amount" | "currency" | "figures" | "has_paid_order">;

export function matterAt(place: Place, { kind, about, problem, nextStep, circumstances }: Finding): Matter {
  const identity = JSON.stringify([kind, place.order?.ref, place.payment, about, place.amount, circumstances]);
  const id = createHash("sha256").update(identity).digest("hex").slice(0, 16);
  return { id, kind, ...place, about: about ?? null, problem, next_step: nextStep };
}

export function matterOfOrder(
  order: Order,
  payment: string | null,
  amount: string,
  finding: Finding,
  atStripe: Figures["stripe"] = null,
  has_paid_order: boolean | null = null,
): Matter {
  const { ref, customer, id, currency } = order;
  const figures = { stripe: atStripe, kassa: figuresOfOrder(order) };
  return matterAt({ order: { ref, customer, id }, payment, amount, currency, figures, has_paid_order }, finding);
}

export const matterIn = (books: Books, amount: number, finding: Finding): Matter =>
  matterOfOrder(books.order, books.payment.id, books.toKassa(amount), finding, figuresInBooks(books), true);
