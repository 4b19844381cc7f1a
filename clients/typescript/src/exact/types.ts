// The types of `/v1`, with exactly the values of this release where the main entry has `string`. The OpenAPI document
// leaves these values open for the sake of later releases, so a test compares them with a running kassa.

import type * as wide from "../generated/types.js";

export type * from "../generated/types.js";

/** The kind of a problem. The last three belong to no operation. */
export type Code = wide.KnownCode | "method_not_allowed" | "no_such_path" | "not_ready";

/** The fields that a problem always has with this code. */
interface ProblemFields {
  bad_body: { pointer: string };
  item_not_found: { item_id: string };
  limit_exceeded: { item_id: string };
  location_not_found: { item_id: string; location: string };
  no_price: { item_id: string };
  not_for_sale: { item_id: string };
  order_replaced: { replaced_by: string };
  out_of_stock: { item_id: string; held: number };
}

/** The body of an error. A check of `code` narrows the other fields. */
export type Problem<C extends Code = Code> = C extends unknown
  ? wide.Problem & { code: C } & (C extends keyof ProblemFields ? ProblemFields[C] : unknown)
  : never;

export type RefusedCustomer = Omit<wide.RefusedCustomer, "problem"> & { problem: Problem };
export type RefusedItem = Omit<wide.RefusedItem, "problem"> & { problem: Problem };
export type RefusedPurchase = Omit<wide.RefusedPurchase, "problem"> & { problem: Problem };

export type OrderState = "held" | "paid" | "released" | "expired";
export type Fulfilment = "open" | "partial" | "shipped" | "cancelled";

export type OrderPayment = wide.OrderPayment & { via: wide.NewPayment["via"] };

export type Order = Omit<wide.Order, "payments"> & {
  payments: OrderPayment[];
  state: OrderState;
  fulfilment: Fulfilment | null;
  payment: wide.Purchase["payment"] | null;
};

export type NewRefund = wide.NewRefund & { to?: "wallet" | null };

export type AccountName = wide.AccountName & { type: "customer" | "item" | "location" };

type RefundKind = `order.${"refunded" | "credited" | "refund_settled" | "refund_voided" | "refund_failed"}`;
type ShipmentKind = `order.${"shipped" | "shipment_tracked" | "shipment_voided"}`;
type OrderKind =
  `order.${"held" | "extended" | "paid" | "released" | "expired" | "payment_recorded"}` | RefundKind | ShipmentKind;
type CartKind = `cart.${"prepaid" | "paid" | "cancelled"}`;
type AccountKind =
  | OrderKind
  | CartKind
  | "customer.opened"
  | "wallet.adjusted"
  | `item.${"opened" | "changed" | "repriced"}`
  | `stock.${"adjusted" | "held" | "released" | "committed" | "sold"}`
  | `stock.${"shipped" | "unshipped" | "returned" | "written_off"}`;

export type EntryKind = AccountKind | "batch.loaded" | "history.forked";

/** Entries of the given `Kinds` always have these fields. */
type Has<K, Kinds, Field extends keyof wide.Entry> = K extends Kinds
  ? { [F in Field]: NonNullable<wide.Entry[F]> }
  : unknown;

/** A change of an account. A check of `kind` narrows the other fields. */
export type Entry<K extends EntryKind = EntryKind> = K extends unknown
  ? wide.Entry & { kind: K; account: K extends AccountKind ? AccountName : null } & EntryFields<K>
  : never;

type EntryFields<K> = Has<K, AccountKind, "version" | "delta" | "balance"> &
  Has<K, OrderKind, "order" | "amount" | "wallet_amount" | "external_amount" | "outstanding_delta"> &
  Has<K, "order.payment_recorded", "payment" | "via"> &
  Has<K, RefundKind, "refund"> &
  Has<K, ShipmentKind, "shipment"> &
  Has<K, CartKind, "cart" | "amount"> &
  Has<K, "item.changed", "item">;

export type EventType = `kassa.${EntryKind}`;

/** An entry as a CloudEvent. A check of `type` narrows `data`. */
export type Event<T extends EventType = EventType> = T extends `kassa.${infer K extends EntryKind}`
  ? Omit<wide.Event, "type" | "data"> & { type: T; data: Entry<K> }
  : never;

type Prefixes<Text> = Text extends `${infer First}${infer Rest}` ? "" | `${First}${Prefixes<Rest>}` : "";
type KindPattern = EntryKind | `${Prefixes<EntryKind>}*`;

/** A type, or the beginning of one followed by `*`. `kassa.` may be left out. */
export type EventPattern = KindPattern | `kassa.${KindPattern}`;

export type ListEventsQuery = Omit<wide.ListEventsQuery, "type"> & { type?: EventPattern[] | null };
