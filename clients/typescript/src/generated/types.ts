// Generated from the OpenAPI document by `clients/check.sh --generate KASSA`. Do not edit.

/** An exact decimal, such as "7.25". */
export type Decimal = string;

/** The codes with which the operations of this release answer. */
export type KnownCode =
  | "adjustment_not_found"
  | "already_returned"
  | "already_shipped"
  | "amount_needed"
  | "bad_amount"
  | "bad_body"
  | "bad_cursor"
  | "bad_id"
  | "bad_key"
  | "bad_line"
  | "bad_query"
  | "bad_request"
  | "body_too_large"
  | "count_below_held"
  | "cursor_expired"
  | "forbidden"
  | "headers_too_large"
  | "id_reused"
  | "insufficient_credit"
  | "item_busy"
  | "item_not_found"
  | "limit_exceeded"
  | "location_not_found"
  | "no_price"
  | "not_for_sale"
  | "not_shipped"
  | "not_supported"
  | "nothing_to_fail"
  | "nothing_to_ship"
  | "order_expired"
  | "order_full"
  | "order_not_found"
  | "order_not_paid"
  | "order_paid"
  | "order_released"
  | "order_replaced"
  | "out_of_stock"
  | "outcome_unknown"
  | "overloaded"
  | "payment_exceeds_order"
  | "reference_used"
  | "refund_exceeds_order"
  | "refund_not_found"
  | "request_timeout"
  | "shipment_not_found"
  | "shipment_voided"
  | "taxes_needed"
  | "too_many_currencies"
  | "too_many_locations"
  | "total_mismatch"
  | "unauthorized"
  | "unavailable"
  | "upgrade_needed"
  | "uri_too_long"
  | "user_not_found"
  | "version_mismatch";

/** The kind of a problem. Later releases may add codes. */
export type Code = KnownCode | (string & {});

export type AccountName = {
  /** For a location: the SKU and the location's id, each percent-encoded, and joined by `/`. */
  id: string;
  /** `item`, `location` or `customer`. */
  type: string;
};

export type Capture = {
  /** The payment provider's id of the payment. A repeated capture must send the same id. */
  reference?: string | null;
};

export type Customer = {
  /** The wallet's money in the unnamed currency. */
  balance: Decimal;
  /** The wallet's money in named currencies, by their codes. */
  balances: Record<string, Decimal>;
  id: string;
  /** How many ledger entries the customer has. */
  version: number;
};

export type CustomerRow = {
  id: string;
  adjustment?: WalletAdjustmentWithId | null;
};

export type Entry = {
  /**
   * The item, location or customer that has changed. For `batch.loaded` and `history.forked` it is `null`, and so
   * are `version`, `delta` and `balance`.
   */
  account: AccountName | null;
  /**
   * The name of the token that made a refund, a shipment, a payment, a correction, an adjustment or a change of an
   * item.
   */
  actor: string | null;
  /** The id of an adjustment. */
  adjustment: string | null;
  /**
   * The total of the order or cart, the sum refunded, voided or failed, or a payment's amount with its sign. Only
   * a customer's entry has an amount.
   */
  amount: Decimal | null;
  /** The item's units on hand, or the money in the customer's wallet, after the change. */
  balance: Decimal | null;
  /** The id of the cart that the entry is about. The routes under `/orders` call a cart an order. */
  cart: string | null;
  /** The units of the item or location that wait to be shipped, after the change. */
  committed: number | null;
  /**
   * The named currency of an order or of a wallet's adjustment. `delta`, `balance` and `amount` always count the
   * unnamed currency, so `delta` and `amount` are then 0.
   */
  currency: string | null;
  /** What `amount` would be, in `currency`. */
  currency_amount: Decimal | null;
  /** The wallet's money in `currency` after the change. */
  currency_balance: Decimal | null;
  /** The change of the wallet in `currency`. */
  currency_delta: Decimal | null;
  /** The change of the units on hand, or of the wallet. */
  delta: Decimal | null;
  /** For `order.held` and `order.extended`: when the hold ends. */
  expires_at: string | null;
  /**
   * The provider's part of the order's total, of the refund or of the payment, in the order's currency. For
   * `order.refund_failed`: what the provider has not paid.
   */
  external_amount: Decimal | null;
  /** The units of the item or location that wait for a payment, after the change. */
  held: number | null;
  /** For `item.changed`: the item's new settings. */
  item: Listing | null;
  /** The kind of change, such as `stock.sold` or `cart.paid`. Later releases may add kinds. */
  kind: string;
  /**
   * The part of a refund, or of a voided one, that only lowered the order's `outstanding`. It is in the order's
   * currency.
   */
  offset_amount: Decimal | null;
  order: OrderVersion | null;
  /**
   * The change of the order's `outstanding`, in the order's currency. Each of a customer's entries about an order
   * has it.
   */
  outstanding_delta: Decimal | null;
  /** The id of a payment. */
  payment: string | null;
  /** For a payment: the provider's or the bank's id of it. */
  payment_reference: string | null;
  /** The price in the unnamed currency. Only an item's entry has a price. */
  price: Decimal | null;
  /**
   * For an adjustment, a refund, a void, a failure or a payment, this is the reason that the client gave. For a
   * newly opened account, it says why: `created`, `upgrade`, `batch` or `kept`. For `batch.loaded`, it says which
   * test data was loaded: `items`, `customers` or `carts`. For `history.forked`, it is `restore` or `recovery`.
   */
  reason: string | null;
  /** The id of a refund. */
  refund: string | null;
  /** For a settled refund and its void: the provider's id of the refund or of the dispute. */
  refund_reference: string | null;
  /** For `order.released`: the id of the order that has taken the hold over, if any. */
  replaced_by: string | null;
  /**
   * The part of a refund that the provider had already given back, in the order's currency. It is not in
   * `external_amount`.
   */
  settled_amount: Decimal | null;
  /** The id of a shipment. */
  shipment: string | null;
  /** For `order.shipment_tracked`: the tracking number. */
  shipment_reference: string | null;
  /** For a sale, a refund or a refund's void: the order's `tax_region`. */
  tax_region: string | null;
  /**
   * For a sale, a refund or a refund's void: the money and the tax at each rate. It is empty if the money has no
   * rates.
   */
  taxes: TaxByRate[] | null;
  time: string;
  /** The account's version after this entry, which is one more than in the account's previous entry. */
  version: number | null;
  /** For a payment: `provider`, `wallet` or `other`. */
  via: string | null;
  /** The wallet's part of the order's total, of the refund or of the payment, in the order's currency. */
  wallet_amount: Decimal | null;
};

/** An entry as a CloudEvent. */
export type Event = {
  data: Entry;
  datacontenttype: string;
  /**
   * Names the history in which the event was read. A restore or a recovery begins another history, which may use
   * an account's versions again.
   */
  history: string;
  /** The event's id, which is the same whenever this event is read. */
  id: string;
  source: string;
  specversion: string;
  /**
   * The thing that has changed: `items/`, `locations/`, `customers/` or `batches/`, followed by its id. For the
   * event that marks a restore or a recovery, the subject is `history`.
   */
  subject: string;
  time: string;
  /** The entry's kind with the prefix `kassa.`, such as `kassa.stock.sold`. */
  type: string;
};

/** The new end of a hold, at most a week from now. A time before the hold's present end changes nothing. */
export type Extension = {
  expires_at: string;
};

export type FindOrdersQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
  /** Only orders with this id, of any customer. */
  id?: string | null;
  /** Only orders with this payment reference. */
  reference?: string | null;
  /** Only open holds. It cannot go with `fulfilment`. */
  state?: "held" | null;
  /** Only orders with units to ship, partly shipped ones too. */
  fulfilment?: "open" | null;
  /** Only orders that were created at or after this time. */
  from?: string | null;
  /** Only orders that were created before this time. */
  to?: string | null;
  /** Only orders that hold units of this item, or have some left to ship. It needs `state` or `fulfilment`. */
  sku?: string | null;
  /** Which orders come first. The default is `newest`. */
  order?: "newest" | "oldest" | null;
  /** Only orders on which the customer or the shop owes money. It cannot go with `state`. */
  outstanding?: "nonzero" | null;
};

/** An item. Its own numbers of units are those of its unnamed location, and do not include `locations`. */
export type Item = {
  /** Units that can be sold now. */
  available: number;
  /** Units that are paid for, and wait to be shipped. */
  committed: number;
  /** Whether the item accepts new purchases. */
  for_sale: boolean;
  /** Whether the item was ever given a `price`. If not, `price` shows 0, and is never charged. */
  has_price: boolean;
  /** Units that wait for a payment. */
  held: number;
  /** The units at each named location. */
  locations: Record<string, Location>;
  /** A name for people to read. */
  name: string | null;
  /** The sum of `available`, `reserved`, `held` and `committed`. */
  on_hand: number;
  /** The price in the unnamed currency. */
  price: Decimal;
  /** The prices in named currencies, by their codes. */
  prices: Record<string, Decimal>;
  /** Units that checkouts in flight have set aside. */
  reserved: number;
  sku: string;
  /** How many ledger entries the item has. */
  version: number;
};

/**
 * One item in a bulk request. Its new settings and its stock adjustment take effect together, or not at all.
 * `for_sale` or an adjustment without a price, a name or a location creates no item, unless `if_version` is 0.
 */
export type ItemRow = {
  sku: string;
  adjustment?: StockAdjustmentWithId | null;
  /** `false` refuses new purchases and checkouts, while holds and shipments go on. A new item is for sale. */
  for_sale?: boolean | null;
  /**
   * The request is refused unless the item's current `version` equals this number. An item that does not exist has
   * version 0.
   */
  if_version?: number | null;
  /** The ids of locations to add, unless the item has them. A location is never removed, and an item takes 64. */
  locations?: string[] | null;
  /** A name for people to read, of up to 256 bytes. The empty text removes the name. */
  name?: string | null;
  /** The price in the unnamed currency. */
  price?: Decimal | null;
  /** Up to 16 prices, by codes of ISO 4217. The object replaces all of the item's prices in named currencies. */
  prices?: Record<string, Decimal> | null;
};

/**
 * An item's new settings. Send at least one of `price`, `prices`, `for_sale`, `locations` and `name`. The others
 * stay as they are. `for_sale` without a price, a name or a location creates no item, unless `if_version` is 0.
 */
export type ItemSettings = {
  /** `false` refuses new purchases and checkouts, while holds and shipments go on. A new item is for sale. */
  for_sale?: boolean | null;
  /**
   * The request is refused unless the item's current `version` equals this number. An item that does not exist has
   * version 0.
   */
  if_version?: number | null;
  /** The ids of locations to add, unless the item has them. A location is never removed, and an item takes 64. */
  locations?: string[] | null;
  /** A name for people to read, of up to 256 bytes. The empty text removes the name. */
  name?: string | null;
  /** The price in the unnamed currency. */
  price?: Decimal | null;
  /** Up to 16 prices, by codes of ISO 4217. The object replaces all of the item's prices in named currencies. */
  prices?: Record<string, Decimal> | null;
};

export type ListCustomerEntriesQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
};

export type ListCustomersQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
  /**
   * Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones are left
   * out.
   */
  id?: string[] | null;
};

export type ListEventsQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
  /** Without a cursor: `start` (the default), `now`, or a time in RFC 3339. */
  from?: string | null;
  /** `i/n` reads every n-th shard, so that n readers share the feed. */
  part?: string | null;
  /** Only events of these types, such as `kassa.order.paid` or `kassa.stock.*`. Send them with each page. */
  type?: string[] | null;
};

export type ListItemEntriesQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
  /** List the entries of this location of the item. */
  location?: string | null;
};

export type ListItemsQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
  /**
   * Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones are left
   * out.
   */
  id?: string[] | null;
  /** Only items with fewer available units, at all their locations together. Send it with each page. */
  available_below?: number | null;
};

export type ListOrdersQuery = {
  /** The most elements of the page. */
  limit?: number | null;
  /** The `cursor` of the page before. */
  cursor?: string | null;
};

/** An item's settings after a change. The fields mean the same as in the item. */
export type Listing = {
  for_sale: boolean;
  has_price: boolean;
  /** The ids of the item's named locations. */
  locations: string[];
  name: string | null;
  prices: Record<string, Decimal>;
};

/** An item's units at one named location. The numbers mean the same as in the item. */
export type Location = {
  available: number;
  committed: number;
  held: number;
  on_hand: number;
  reserved: number;
  /** How many ledger entries the location has. */
  version: number;
};

export type NewFailure = {
  /** Why, for people. */
  reason: string;
  /** The request is refused unless the order's current `version` equals this number. A repeat ignores this field. */
  if_version?: number | null;
};

/**
 * Money that has moved for a paid order. It is subtracted from the order's `outstanding`, and changes no sale,
 * tax or stock. To correct a payment, record the opposite one.
 */
export type NewPayment = {
  /** Positive if the money came to the shop, and negative if it went to the customer. */
  amount: Decimal;
  /** Why, for people. */
  reason: string;
  /**
   * `provider` is for money that the provider has withdrawn or returned, as in a chargeback. With `wallet`, kassa
   * moves store credit. `other` is for a bank transfer, or cash.
   */
  via: "provider" | "wallet" | "other";
  /** The request is refused unless the order's current `version` equals this number. A repeat ignores this field. */
  if_version?: number | null;
  /** The provider's or the bank's id of the payment. */
  reference?: string | null;
};

/** A refund of all or part of an order. Send at least one of `lines`, `amount`, `taxes` and `unshipped`. */
export type NewRefund = {
  /** Why, for people. */
  reason: string;
  /**
   * The money to refund. The default is the units' part of their lines' totals, and at most the unrefunded part of
   * the order's total. An order is in doubt if it has a discount and no currency, or a standing refund above the
   * value of its lines, which is 0 without lines. Such an order has a default only for all remaining units, and
   * only if every earlier refund with lines stands and has paid at least their value. Otherwise the answer is
   * `amount_needed`.
   */
  amount?: Decimal | null;
  /** The request is refused unless the order's current `version` equals this number. A repeat ignores this field. */
  if_version?: number | null;
  lines?: RefundLine[] | null;
  /** With `settled`: the provider's id of the refund or of the dispute. */
  reference?: string | null;
  /**
   * Records a refund that the provider has already paid, if you know what the money was for. Otherwise record a
   * payment. It needs `amount` or `taxes`, and cannot go with `to`.
   */
  settled?: boolean | null;
  /**
   * The tax that `amount` contains. Allowed only with `amount`. By default, the amount has the tax rate of the
   * refunded lines. Without lines, and below cluster level 4, the amount has the tax rate of the rest of the
   * order. An order with several rates takes `taxes` instead.
   */
  tax?: Decimal | null;
  /**
   * For an order with rates: the money to refund at each rate. This counts as an `amount`, and an `amount` beside
   * it must be its sum. By default, the money goes to the rates of the refunded units, or else to all rates. If
   * the order is in doubt and the units have several rates, an `amount` needs this field, unless it is 0, their
   * value, or all that is left.
   */
  taxes?: RefundTax[] | null;
  /**
   * What the customer owes is always offset first. `wallet` makes all the rest store credit. By default the
   * provider pays back first, and the wallet gets only what it has paid.
   */
  to?: string | null;
  /**
   * Cancels units that have not been shipped. Without `lines`, all such units are cancelled, and if nothing has
   * been shipped, also the lines without stock.
   */
  unshipped?: boolean | null;
};

/** Committed units that leave the warehouse. */
export type NewShipment = {
  /** The request is refused unless the order's current `version` equals this number. A repeat ignores this field. */
  if_version?: number | null;
  /** The default is all units that are left to ship. */
  lines?: ShipmentLine[] | null;
  /** The carrier's tracking number, for example. */
  reference?: string | null;
};

export type NewVoid = {
  /** Why, for people. */
  reason: string;
  /** The request is refused unless the order's current `version` equals this number. A repeat ignores this field. */
  if_version?: number | null;
};

export type Order = {
  created_at: string;
  /** The currency of all amounts of the order, or `null` for the unnamed currency. */
  currency: string | null;
  customer: string;
  discount: Decimal;
  /** When the invoice has to be paid. */
  due_at: string | null;
  /** When the hold expires. It is `null` unless the order is `held`. */
  expires_at: string | null;
  /** The part of the total that the provider takes. */
  external_amount: Decimal;
  /** `open`, `partial`, `shipped` or `cancelled`. It is `null` without `ship`, and until the order is paid. */
  fulfilment: string | null;
  id: string;
  lines: OrderLine[];
  metadata: Record<string, string>;
  /**
   * The total, less the refunds, less the money that the shop holds for the order. Above 0 the customer owes it,
   * and below 0 the shop does.
   */
  outstanding: Decimal;
  /** When the order was paid. It is `null` until then, and for a hold that was captured below cluster level 3. */
  paid_at: string | null;
  /**
   * How the order is paid: `wallet`, `external` or `invoice`. It is `null` if the order's id was released before
   * any purchase with that id arrived.
   */
  payment: string | null;
  /** The money that has moved since the sale, apart from refunds, oldest first. */
  payments: OrderPayment[];
  /** An id that identifies the order by itself, without the customer's id. It is not a secret. */
  ref: string;
  /** The provider's id of the payment, or the shop's id of the invoice. */
  reference: string | null;
  /** The sum of the refunds that are not voided. */
  refunded: Decimal;
  refunds: Refund[];
  /** The id of the order that has taken this hold over. */
  replaced_by: string | null;
  /** The id of the hold that this order has taken over. */
  replaces: string | null;
  /** Whether paid units stay on hand until they are shipped. */
  ship: boolean;
  shipments: Shipment[];
  /**
   * `held`, `paid`, `released` or `expired`. An invoice is `paid` at once, and refunds, shipments and payments
   * leave an order `paid`.
   */
  state: string;
  /** The sum of the lines' taxes. */
  tax: Decimal;
  tax_included: boolean;
  /** The shop's label by which reports group the tax. */
  tax_region: string | null;
  /** The total and the tax at each rate, from the highest rate down. It is empty for an order without rates. */
  taxes: TaxByRate[];
  /** The sum of the lines, less all discounts, plus the tax unless `tax_included`. */
  total: Decimal;
  /** The order's version, which grows by one with each change. */
  version: number;
  /** The shipments whose parcels never left. They are not in `shipments`. */
  voided_shipments: VoidedShipment[];
  /** The part of the total that the wallet pays. */
  wallet_amount: Decimal;
};

export type OrderLine = {
  /** How many units were refunded with `unshipped`. */
  cancelled: number;
  /** The line's own discount, without its share of the order's. */
  discount: Decimal;
  limit: number | null;
  /** Where the units were taken, or `null` for the unnamed location. */
  location: string | null;
  quantity: number;
  /** How many units of this line are refunded, including cancelled units. */
  refunded: number;
  /** How many units have left in shipments. */
  shipped: number;
  sku: string;
  stock: boolean;
  tax: Decimal;
  /** The rate of tax, as a percentage, or `none` for a line outside tax. */
  tax_rate: string | null;
  /**
   * What the line costs, after its share of the order's discount. An order without a currency does not divide its
   * discount among its lines, so their totals can add up to more than the order's total.
   */
  total: Decimal;
  unit_price: Decimal;
};

export type OrderPayment = {
  /** Positive if the money came to the shop, and negative if it went to the customer. */
  amount: Decimal;
  id: string;
  reason: string;
  /** The provider's or the bank's id of the payment. */
  reference: string | null;
  /** How many of the order's `refunds` came before the payment. */
  refunds_before: number;
  time: string;
  /** `provider`, `wallet` or `other`. */
  via: string;
};

/** The order that a ledger entry is about, and the order's version after the change that the entry records. */
export type OrderVersion = {
  customer: string;
  id: string;
  ref: string;
  version: number;
};

/** The body of every error. */
export type Problem = {
  /** The kind of error, for programs to match. A code never changes. */
  code: string;
  /** A message for people, which says what is wrong and what to do. */
  detail: string;
  status: number;
  title: string;
  type: string;
  /**
   * With `out_of_stock` under `/v1`: how many units of the item are held for unpaid orders, and may go back on
   * sale.
   */
  held?: number | null;
  /**
   * The id of the item that is out of stock, not for sale or above its limit, or that lacks a price or a location.
   * Under `/v1`, an `item_not_found` error also names its item here.
   */
  item_id?: string | null;
  /** The item's named location that is out of stock, or was not found. */
  location?: string | null;
  /**
   * A JSON Pointer to the invalid value in the request's body. Every `bad_body` error has this field, and a
   * `bad_amount` error may have it.
   */
  pointer?: string | null;
  /** With `order_replaced`: the id of the customer's order that has taken the hold over. */
  replaced_by?: string | null;
};

export type Purchase = {
  /** The items to buy. Either all lines are bought, or none. A SKU may be on several lines. */
  lines: PurchaseLine[];
  /**
   * `wallet` pays at once, and `external` is an outside provider. With `invoice`, the sale counts at once, and the
   * customer pays later. The last two open an unknown customer.
   */
  payment: "wallet" | "external" | "invoice";
  /**
   * The currency of all amounts, as a code of ISO 4217. Every amount but a unit price is then a whole number of
   * the currency's smallest coin. The default is the unnamed currency.
   */
  currency?: string | null;
  /** An amount that is subtracted from the sum of the lines. */
  discount?: Decimal | null;
  /** When the invoice has to be paid. kassa only stores this time. Allowed only if `payment` is `invoice`. */
  due_at?: string | null;
  /** The purchase is refused unless this is its total. */
  expected_total?: Decimal | null;
  /**
   * How long the units are held while the order waits for its capture or release. Allowed only if `payment` is
   * `external`. Without this field, the order is paid at once.
   */
  hold_seconds?: number | null;
  /**
   * The shop's own notes: up to 16 strings, and 1,024 bytes with their keys. They cannot be erased, so send no
   * personal data.
   */
  metadata?: Record<string, string> | null;
  /**
   * The payment provider's id of the payment, or your id of the invoice. Not allowed with `wallet`, nor with
   * `hold_seconds`.
   */
  reference?: string | null;
  /** The id of a hold of the same customer. That hold ends, and this order takes over the units that it needs. */
  replaces?: string | null;
  /** Whether paid units stay on hand, as `committed`, until they are shipped. By default they leave with the sale. */
  ship?: boolean | null;
  /** Whether the prices contain the lines' `tax`. By default the tax is added. */
  tax_included?: boolean | null;
  /**
   * A label by which reports group the tax, such as `FR` or `reverse-charge`. It has no white space at an end and
   * no invisible character. The lines need a `tax_rate`.
   */
  tax_region?: string | null;
  /** The part of the total that the wallet pays at once. Allowed only if `payment` is `external` or `invoice`. */
  wallet_amount?: Decimal | null;
};

export type PurchaseLine = {
  quantity: number;
  sku: string;
  /** An amount that is subtracted from the whole line. The order needs a `currency`. */
  discount?: Decimal | null;
  /**
   * The most units of this SKU that the customer may have in held and paid orders with a limit, including this
   * order.
   */
  limit?: number | null;
  /** Where the units are taken. The default is the item's unnamed location. */
  location?: string | null;
  /**
   * Whether the line takes units from stock, as it does by default. Send `false` for postage or a fee. Such a line
   * needs a `unit_price`, and its SKU need not exist as an item.
   */
  stock?: boolean | null;
  /**
   * The tax of the whole line. The order needs a `currency`. Beside `tax_rate`, send it on all lines or on none:
   * it is then kept, unless it is off by more than two coins plus half a coin for each unit.
   */
  tax?: Decimal | null;
  /**
   * The line's rate of tax, as a percentage from 0 to 100 with up to four decimals. kassa computes the tax after
   * all discounts, once for each rate. `none` is for a line outside tax, such as a gift card, which takes no share
   * of the order's discount. The order needs a `currency`, a rate on every line, and at most 16 different rates.
   */
  tax_rate?: string | null;
  /** The price of one unit. The default is the item's price in the order's currency. */
  unit_price?: Decimal | null;
};

export type PurchaseRow = {
  customer: string;
  id: string;
  /** The items to buy. Either all lines are bought, or none. A SKU may be on several lines. */
  lines: PurchaseLine[];
  /**
   * `wallet` pays at once, and `external` is an outside provider. With `invoice`, the sale counts at once, and the
   * customer pays later. The last two open an unknown customer.
   */
  payment: "wallet" | "external" | "invoice";
  /**
   * The currency of all amounts, as a code of ISO 4217. Every amount but a unit price is then a whole number of
   * the currency's smallest coin. The default is the unnamed currency.
   */
  currency?: string | null;
  /** An amount that is subtracted from the sum of the lines. */
  discount?: Decimal | null;
  /** When the invoice has to be paid. kassa only stores this time. Allowed only if `payment` is `invoice`. */
  due_at?: string | null;
  /** The purchase is refused unless this is its total. */
  expected_total?: Decimal | null;
  /**
   * How long the units are held while the order waits for its capture or release. Allowed only if `payment` is
   * `external`. Without this field, the order is paid at once.
   */
  hold_seconds?: number | null;
  /**
   * The shop's own notes: up to 16 strings, and 1,024 bytes with their keys. They cannot be erased, so send no
   * personal data.
   */
  metadata?: Record<string, string> | null;
  /**
   * The payment provider's id of the payment, or your id of the invoice. Not allowed with `wallet`, nor with
   * `hold_seconds`.
   */
  reference?: string | null;
  /** The id of a hold of the same customer. That hold ends, and this order takes over the units that it needs. */
  replaces?: string | null;
  /** Whether paid units stay on hand, as `committed`, until they are shipped. By default they leave with the sale. */
  ship?: boolean | null;
  /** Whether the prices contain the lines' `tax`. By default the tax is added. */
  tax_included?: boolean | null;
  /**
   * A label by which reports group the tax, such as `FR` or `reverse-charge`. It has no white space at an end and
   * no invisible character. The lines need a `tax_rate`.
   */
  tax_region?: string | null;
  /** The part of the total that the wallet pays at once. Allowed only if `payment` is `external` or `invoice`. */
  wallet_amount?: Decimal | null;
};

export type Refund = {
  amount: Decimal;
  /** The part of `amount` that the shop has to pay back through the provider. */
  external_amount: Decimal;
  failed: RefundFailure | null;
  id: string;
  lines: RefundedLine[];
  /**
   * The part of `amount` that only lowers the order's `outstanding`. It includes what the provider has failed to
   * pay.
   */
  offset_amount: Decimal;
  reason: string;
  /** The provider's id of a settled refund or of its dispute. */
  reference: string | null;
  /** The part of `amount` that the provider had already given back, as for a chargeback. Do not pay it again. */
  settled_amount: Decimal;
  /** The tax that `amount` contains. */
  tax: Decimal;
  /**
   * The parts of `amount` and `tax` at each rate that has a part, from the highest rate down. It is empty for an
   * order without rates, and after a void.
   */
  taxes: TaxByRate[];
  time: string;
  /** Whether the refund has cancelled units before they were shipped. */
  unshipped: boolean;
  voided: RefundVoid | null;
  /** The part of `amount` that went to the wallet. */
  wallet_amount: Decimal;
};

/**
 * The provider will never pay its part of the refund. That part has moved from `external_amount` to
 * `offset_amount`.
 */
export type RefundFailure = {
  /** The refund's former `external_amount`. */
  amount: Decimal;
  reason: string;
  /** How many of the order's `refunds` came before the failure, this one included. */
  refunds_before: number;
  time: string;
};

/** Units to refund from one line of the order. Name that line by either `line` or `sku`. */
export type RefundLine = {
  quantity: number;
  /** The index of the order's line, from 0. */
  line?: number | null;
  /** Whether the units are for sale again. By default only `unshipped` units are. */
  restock?: boolean | null;
  /** The SKU of the line to refund. The order must have exactly one line with this SKU. */
  sku?: string | null;
};

/** The money to refund at one of the order's rates. */
export type RefundTax = {
  amount: Decimal;
  /** A rate of tax, as a percentage from 0 to 100, or `none` for the lines outside tax. */
  rate: string;
  /** The tax that `amount` contains. By default kassa computes it, and it may differ from that only by rounding. */
  tax?: Decimal | null;
};

/** The void of a refund. The refund itself then shows amounts of 0, and its units stay refunded. */
export type RefundVoid = {
  /** The refund's former amount, which can be refunded again. */
  amount: Decimal;
  reason: string;
  /** The tax that `amount` contains. */
  tax: Decimal;
  /** The refund's former `taxes`. */
  taxes: TaxByRate[];
  time: string;
};

export type RefundedLine = {
  /** The index of the order's line, from 0. */
  line: number;
  quantity: number;
  restock: boolean;
};

/** A refused row of a bulk request, with the error that the row would get as a request of its own. */
export type RefusedCustomer = {
  id: string;
  problem: Problem;
};

/** A refused row of a bulk request, with the error that the row would get as a request of its own. */
export type RefusedItem = {
  problem: Problem;
  sku: string;
};

/** A refused row of a bulk request, with the error that the row would get as a request of its own. */
export type RefusedPurchase = {
  customer: string;
  id: string;
  problem: Problem;
};

export type ReportSalesQuery = {
  /** The first day, by default `to`. A report covers at most 92 days. */
  from?: string | null;
  /** The last day, by default today. */
  to?: string | null;
  /** The time zone of the days, such as `Europe/Berlin`. The default is UTC. */
  zone?: string | null;
};

export type SalesReport = {
  /**
   * Sorted by day and currency. A day has rows only for the currencies with a sale, a refund, a void, a failure or
   * a payment.
   */
  data: SalesRow[];
  /** Whether orders from before cluster level 3 are missing, because they are still being indexed. */
  truncated: boolean;
};

export type SalesRow = {
  /** `null` for the shop's unnamed currency. */
  currency: string | null;
  day: string;
  /** The discounts of those orders and of their lines. */
  discounts: Decimal;
  /** The part of `refunds` that payment providers have to pay, or have settled. */
  external_refunds: Decimal;
  /** The part of `sales` that payment providers took. */
  external_sales: Decimal;
  /** The `external_refunds` of any day that have failed on this day. */
  failed_refunds: Decimal;
  /** The part of `sales` that invoices left unpaid. */
  invoiced_sales: Decimal;
  /** The part of `refunds` that only lowered what is outstanding. */
  offset_refunds: Decimal;
  /** How many orders were paid. */
  orders: number;
  /** The sum of the payments via `other`. */
  other_payments: Decimal;
  /** The sum of the payments via `provider`. Here and below, money that went to customers counts as negative. */
  provider_payments: Decimal;
  /** The tax that `refunds` contains. */
  refunded_tax: Decimal;
  /** The amount that was refunded on this day, for orders of any day. */
  refunds: Decimal;
  /** The totals of those orders: after discounts, with tax, and before refunds. */
  sales: Decimal;
  /** The tax that `sales` contains. */
  tax: Decimal;
  /** The part of `voided_refunds` that payment providers had to pay, or had settled. */
  voided_external_refunds: Decimal;
  /** The part of `voided_refunds` that was offset, or had failed. */
  voided_offset_refunds: Decimal;
  /** The refunds of any day that were voided on this day. Subtract this amount from `refunds`. */
  voided_refunds: Decimal;
  /** The tax that `voided_refunds` contains. */
  voided_tax: Decimal;
  /** The part of `voided_refunds` that was taken back from wallets. */
  voided_wallet_refunds: Decimal;
  /** The sum of the payments via `wallet`. */
  wallet_payments: Decimal;
  /** The part of `refunds` that went to wallets. */
  wallet_refunds: Decimal;
  /** The part of `sales` that wallets paid. */
  wallet_sales: Decimal;
};

export type Shipment = {
  id: string;
  lines: ShippedLine[];
  reference: string | null;
  time: string;
};

/** Units to ship from one line of the order. Name that line by either `line` or `sku`. */
export type ShipmentLine = {
  quantity: number;
  /** The index of the order's line, from 0. */
  line?: number | null;
  /** The SKU of the line to ship. The order must have exactly one line with this SKU. */
  sku?: string | null;
};

export type ShipmentVoid = {
  reason: string;
  time: string;
};

export type ShippedLine = {
  /** The index of the order's line, from 0. */
  line: number;
  quantity: number;
};

/** A change to an item's stock. Send either `delta` or `count`. */
export type StockAdjustment = {
  /** Why, for people. */
  reason: string;
  /** Sets the stock to the number of units counted in the warehouse. Include the units that are held or committed. */
  count?: number | null;
  /** The number of units to add. A negative number takes units away. */
  delta?: number | null;
  /**
   * Makes a positive `delta` a transfer of available units from this location. The empty text names the unnamed
   * location.
   */
  from?: string | null;
  /** The request is refused unless the current `version` of the item, or of `location`, equals this number. */
  if_version?: number | null;
  /** The location whose units change. The default is the unnamed location. */
  location?: string | null;
};

/** A change to an item's stock. Send either `delta` or `count`. */
export type StockAdjustmentWithId = {
  id: string;
  /** Why, for people. */
  reason: string;
  /** Sets the stock to the number of units counted in the warehouse. Include the units that are held or committed. */
  count?: number | null;
  /** The number of units to add. A negative number takes units away. */
  delta?: number | null;
  /**
   * Makes a positive `delta` a transfer of available units from this location. The empty text names the unnamed
   * location.
   */
  from?: string | null;
  /** The request is refused unless the current `version` of the item, or of `location`, equals this number. */
  if_version?: number | null;
  /** The location whose units change. The default is the unnamed location. */
  location?: string | null;
};

/** The part of an order or a refund that has one rate of tax. */
export type TaxByRate = {
  /** The money at this rate, including its tax. */
  amount: Decimal;
  /** A percentage without trailing zeros, or `none` for the lines outside tax. */
  rate: string;
  tax: Decimal;
};

export type Tracking = {
  /** The carrier's tracking number. It cannot be changed afterwards. */
  reference: string;
};

export type VoidedShipment = {
  id: string;
  lines: ShippedLine[];
  reference: string | null;
  time: string;
  voided: ShipmentVoid;
};

export type WalletAdjustment = {
  /** Money to add, or to take if it begins with a minus. */
  delta: Decimal;
  /** Why, for people. */
  reason: string;
  /** The currency of `delta`, as a code of ISO 4217. The default is the unnamed currency. */
  currency?: string | null;
};

export type WalletAdjustmentWithId = {
  /** Money to add, or to take if it begins with a minus. */
  delta: Decimal;
  id: string;
  /** Why, for people. */
  reason: string;
  /** The currency of `delta`, as a code of ISO 4217. The default is the unnamed currency. */
  currency?: string | null;
};
