// A matter is something that only a person can put right. Each settling finds a payment's matters anew, from the two systems.

import { createHash } from "node:crypto";
import type { Order } from "kassa-client/exact";
import type { Books } from "./books.js";
import { type Figures, figuresInBooks, figuresOfOrder } from "./figures.js";

export const AWAIT_UPGRADE =
  "Repay nothing by hand. Ask whoever runs kassa to raise the cluster to level 7, with `kassa upgrade`. This is then recorded by itself.";

export const IF_DISPUTED = "Repay disputed money only if the dispute is won. ";

const END_DIFFERENCES = "First end any refund_unpaid, refund_mismatch or withdrawal_unrecorded of the order.";

export const CHECK_WHAT_IS_OWED =
  `${END_DIFFERENCES} Then check what is owed: add up all that the customer should get back for this order. ` +
  "Deduct what the order shows as refunded, and what the customer has got that the order does not show. " +
  "Refund any rest once, without lines, at its rate of tax. Then dismiss this matter.";

/** Only 0.12.0 and older have listed these kinds. Such a matter stays until it is dismissed, with a next step that fits today. */
const RETIRED_STEPS = {
  refund_owed: IF_DISPUTED + CHECK_WHAT_IS_OWED,
  units_owed: IF_DISPUTED + CHECK_WHAT_IS_OWED,
  tax_unknown: [
    `${END_DIFFERENCES} If the settled refund still stands, and the average is wrong:`,
    "- Void the refund.",
    '- Enter its amount with "Record payment", as money that went back through the provider, under the same reference.',
    "- Refund that amount at the right rate, without lines. kassa offsets it.",
    "In any case, dismiss this matter afterwards.",
  ].join("\n"),
};

/** DESIGN.md says when each kind opens and closes. */
export const MATTER_KINDS = [
  "shop_owes",
  "customer_owes",
  "debt_unknown",
  "refund_unpaid",
  "refund_pending",
  "refund_mismatch",
  "withdrawal_unrecorded",
  "dispute_partly_won",
  "parcel_open",
  "card_not_charged",
  "charge_mismatch",
  "payment_unknown",
  "stuck",
  ...(Object.keys(RETIRED_STEPS) as (keyof typeof RETIRED_STEPS)[]),
] as const;

export type MatterKind = (typeof MATTER_KINDS)[number];

/** The saved matters that no settling finds again. */
export function retiredAmong(saved: Matter[]): Matter[] {
  const steps: Partial<Record<MatterKind, string>> = RETIRED_STEPS;
  return saved.filter(({ kind }) => kind in steps).map((matter) => ({ ...matter, next_step: steps[matter.kind]! }));
}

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
  amount: string | null,
  finding: Finding,
  atStripe: Figures["stripe"] = null,
  has_paid_order: boolean | null = null,
): Matter {
  const { ref, customer, id, currency } = order;
  const figures = { stripe: atStripe, kassa: figuresOfOrder(order) };
  return matterAt({ order: { ref, customer, id }, payment, amount, currency, figures, has_paid_order }, finding);
}

export function matterIn(books: Books, amount: number | null, finding: Finding): Matter {
  const { order, payment, isCharged } = books;
  const decimal = amount === null ? null : books.toKassa(amount);
  return matterOfOrder(order, payment.id, decimal, finding, figuresInBooks(books), isCharged);
}
