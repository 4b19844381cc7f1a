# Generated from the OpenAPI document by `clients/check.sh --generate KASSA`. Do not edit.

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from typing import Literal

from typing_extensions import NotRequired, TypedDict

__all__ = [
    "AccountName",
    "Customer",
    "CustomerRow",
    "Entry",
    "Event",
    "Item",
    "ItemRow",
    "Listing",
    "Location",
    "Order",
    "OrderLine",
    "OrderPayment",
    "OrderVersion",
    "Problem",
    "PurchaseLine",
    "PurchaseRow",
    "Refund",
    "RefundFailure",
    "RefundLine",
    "RefundTax",
    "RefundVoid",
    "RefundedLine",
    "RefusedCustomer",
    "RefusedItem",
    "RefusedPurchase",
    "SalesReport",
    "SalesRow",
    "Shipment",
    "ShipmentLine",
    "ShipmentVoid",
    "ShippedLine",
    "StockAdjustmentWithId",
    "TaxByRate",
    "VoidedShipment",
    "WalletAdjustmentWithId",
]


@dataclass(frozen=True, kw_only=True)
class AccountName:
    id: str
    """For a location: the SKU and the location's id, each percent-encoded, and joined by `/`. """
    type: str
    """`item`, `location` or `customer`. """


@dataclass(frozen=True, kw_only=True)
class Customer:
    balance: Decimal
    """The wallet's money in the unnamed currency. """
    balances: dict[str, Decimal]
    """The wallet's money in named currencies, by their codes. """
    id: str
    version: int
    """How many ledger entries the customer has. """


class CustomerRow(TypedDict):
    id: str
    adjustment: NotRequired[WalletAdjustmentWithId | None]


@dataclass(frozen=True, kw_only=True)
class Entry:
    account: AccountName | None
    """The item, location or customer that has changed. For `batch.loaded` and `history.forked` it is `null`, and
    so are `version`, `delta` and `balance`. """
    actor: str | None
    """The name of the token that made a refund, a shipment, a payment, a correction, an adjustment or a change of
    an item. """
    adjustment: str | None
    """The id of an adjustment. """
    amount: Decimal | None
    """The total of the order or cart, the sum refunded, voided or failed, or a payment's amount with its sign.
    Only a customer's entry has an amount. """
    balance: Decimal | None
    """The item's units on hand, or the money in the customer's wallet, after the change. """
    cart: str | None
    """The id of the cart that the entry is about. The routes under `/orders` call a cart an order. """
    committed: int | None
    """The units of the item or location that wait to be shipped, after the change. """
    currency: str | None
    """The named currency of an order or of a wallet's adjustment. `delta`, `balance` and `amount` always count the
    unnamed currency, so `delta` and `amount` are then 0. """
    currency_amount: Decimal | None
    """What `amount` would be, in `currency`. """
    currency_balance: Decimal | None
    """The wallet's money in `currency` after the change. """
    currency_delta: Decimal | None
    """The change of the wallet in `currency`. """
    delta: Decimal | None
    """The change of the units on hand, or of the wallet. """
    expires_at: datetime | None
    """For `order.held` and `order.extended`: when the hold ends. """
    external_amount: Decimal | None
    """The provider's part of the order's total, of the refund or of the payment, in the order's currency. For
    `order.refund_failed`: what the provider has not paid. """
    held: int | None
    """The units of the item or location that wait for a payment, after the change. """
    item: Listing | None
    """For `item.changed`: the item's new settings. """
    kind: str
    """The kind of change, such as `stock.sold` or `cart.paid`. Later releases may add kinds. """
    offset_amount: Decimal | None
    """The part of a refund, or of a voided one, that only lowered the order's `outstanding`. It is in the order's
    currency. """
    order: OrderVersion | None
    outstanding_delta: Decimal | None
    """The change of the order's `outstanding`, in the order's currency. Each of a customer's entries about an
    order has it. """
    payment: str | None
    """The id of a payment. """
    payment_reference: str | None
    """For a payment: the provider's or the bank's id of it. """
    price: Decimal | None
    """The price in the unnamed currency. Only an item's entry has a price. """
    reason: str | None
    """For an adjustment, a refund, a void, a failure or a payment, this is the reason that the client gave. For a
    newly opened account, it says why: `created`, `upgrade`, `batch` or `kept`. For `batch.loaded`, it says
    which test data was loaded: `items`, `customers` or `carts`. For `history.forked`, it is `restore` or
    `recovery`. """
    refund: str | None
    """The id of a refund. """
    refund_reference: str | None
    """For a settled refund and its void: the provider's id of the refund or of the dispute. """
    replaced_by: str | None
    """For `order.released`: the id of the order that has taken the hold over, if any. """
    settled_amount: Decimal | None
    """The part of a refund that the provider had already given back, in the order's currency. It is not in
    `external_amount`. """
    shipment: str | None
    """The id of a shipment. """
    shipment_reference: str | None
    """For `order.shipment_tracked`: the tracking number. """
    tax_region: str | None
    """For a sale, a refund or a refund's void: the order's `tax_region`. """
    taxes: list[TaxByRate] | None
    """For a sale, a refund or a refund's void: the money and the tax at each rate. It is empty if the money has no
    rates. """
    time: datetime
    version: int | None
    """The account's version after this entry, which is one more than in the account's previous entry. """
    via: str | None
    """For a payment: `provider`, `wallet` or `other`. """
    wallet_amount: Decimal | None
    """The wallet's part of the order's total, of the refund or of the payment, in the order's currency. """


@dataclass(frozen=True, kw_only=True)
class Event:
    """An entry as a CloudEvent."""

    data: Entry
    datacontenttype: str
    history: str
    """Names the history in which the event was read. A restore or a recovery begins another history, which may use
    an account's versions again. """
    id: str
    """The event's id, which is the same whenever this event is read. """
    source: str
    specversion: str
    subject: str
    """The thing that has changed: `items/`, `locations/`, `customers/` or `batches/`, followed by its id. For the
    event that marks a restore or a recovery, the subject is `history`. """
    time: datetime
    type: str
    """The entry's kind with the prefix `kassa.`, such as `kassa.stock.sold`. """


@dataclass(frozen=True, kw_only=True)
class Item:
    """An item. Its own numbers of units are those of its unnamed location, and do not include `locations`."""

    available: int
    """Units that can be sold now. """
    committed: int
    """Units that are paid for, and wait to be shipped. """
    for_sale: bool
    """Whether the item accepts new purchases. """
    has_price: bool
    """Whether the item was ever given a `price`. If not, `price` shows 0, and is never charged. """
    held: int
    """Units that wait for a payment. """
    locations: dict[str, Location]
    """The units at each named location. """
    name: str | None
    """A name for people to read. """
    on_hand: int
    """The sum of `available`, `reserved`, `held` and `committed`. """
    price: Decimal
    """The price in the unnamed currency. """
    prices: dict[str, Decimal]
    """The prices in named currencies, by their codes. """
    reserved: int
    """Units that checkouts in flight have set aside. """
    sku: str
    version: int
    """How many ledger entries the item has. """


class ItemRow(TypedDict):
    """One item in a bulk request. Its new settings and its stock adjustment take effect together, or not at all.
    `for_sale` or an adjustment without a price, a name or a location creates no item, unless `if_version` is 0."""

    sku: str
    adjustment: NotRequired[StockAdjustmentWithId | None]
    for_sale: NotRequired[bool | None]
    """`false` refuses new purchases and checkouts, while holds and shipments go on. A new item is for sale. """
    if_version: NotRequired[int | None]
    """The request is refused unless the item's current `version` equals this number. An item that does not exist
    has version 0. """
    locations: NotRequired[Sequence[str] | None]
    """The ids of locations to add, unless the item has them. A location is never removed, and an item takes 64. """
    name: NotRequired[str | None]
    """A name for people to read, of up to 256 bytes. The empty text removes the name. """
    price: NotRequired[Decimal | str | None]
    """The price in the unnamed currency. """
    prices: NotRequired[Mapping[str, Decimal | str] | None]
    """Up to 16 prices, by codes of ISO 4217. The object replaces all of the item's prices in named currencies. """


@dataclass(frozen=True, kw_only=True)
class Listing:
    """An item's settings after a change. The fields mean the same as in the item."""

    for_sale: bool
    has_price: bool
    locations: list[str]
    """The ids of the item's named locations. """
    name: str | None
    prices: dict[str, Decimal]


@dataclass(frozen=True, kw_only=True)
class Location:
    """An item's units at one named location. The numbers mean the same as in the item."""

    available: int
    committed: int
    held: int
    on_hand: int
    reserved: int
    version: int
    """How many ledger entries the location has. """


@dataclass(frozen=True, kw_only=True)
class Order:
    created_at: datetime
    currency: str | None
    """The currency of all amounts of the order, or `null` for the unnamed currency. """
    customer: str
    discount: Decimal
    due_at: datetime | None
    """When the invoice has to be paid. """
    expires_at: datetime | None
    """When the hold expires. It is `null` unless the order is `held`. """
    external_amount: Decimal
    """The part of the total that the provider takes. """
    fulfilment: str | None
    """`open`, `partial`, `shipped` or `cancelled`. It is `null` without `ship`, and until the order is paid. """
    id: str
    lines: list[OrderLine]
    metadata: dict[str, str]
    outstanding: Decimal
    """The total, less the refunds, less the money that the shop holds for the order. Above 0 the customer owes it,
    and below 0 the shop does. """
    paid_at: datetime | None
    """When the order was paid. It is `null` until then, and for a hold that was captured below cluster level 3. """
    payment: str | None
    """How the order is paid: `wallet`, `external` or `invoice`. It is `null` if the order's id was released before
    any purchase with that id arrived. """
    payments: list[OrderPayment]
    """The money that has moved since the sale, apart from refunds, oldest first. """
    ref: str
    """An id that identifies the order by itself, without the customer's id. It is not a secret. """
    reference: str | None
    """The provider's id of the payment, or the shop's id of the invoice. """
    refunded: Decimal
    """The sum of the refunds that are not voided. """
    refunds: list[Refund]
    replaced_by: str | None
    """The id of the order that has taken this hold over. """
    replaces: str | None
    """The id of the hold that this order has taken over. """
    ship: bool
    """Whether paid units stay on hand until they are shipped. """
    shipments: list[Shipment]
    state: str
    """`held`, `paid`, `released` or `expired`. An invoice is `paid` at once, and refunds, shipments and payments
    leave an order `paid`. """
    tax: Decimal
    """The sum of the lines' taxes. """
    tax_included: bool
    tax_region: str | None
    """The shop's label by which reports group the tax. """
    taxes: list[TaxByRate]
    """The total and the tax at each rate, from the highest rate down. It is empty for an order without rates. """
    total: Decimal
    """The sum of the lines, less all discounts, plus the tax unless `tax_included`. """
    version: int
    """The order's version, which grows by one with each change. """
    voided_shipments: list[VoidedShipment]
    """The shipments whose parcels never left. They are not in `shipments`. """
    wallet_amount: Decimal
    """The part of the total that the wallet pays. """


@dataclass(frozen=True, kw_only=True)
class OrderLine:
    cancelled: int
    """How many units were refunded with `unshipped`. """
    discount: Decimal
    """The line's own discount, without its share of the order's. """
    limit: int | None
    location: str | None
    """Where the units were taken, or `null` for the unnamed location. """
    quantity: int
    refunded: int
    """How many units of this line are refunded, including cancelled units. """
    shipped: int
    """How many units have left in shipments. """
    sku: str
    stock: bool
    tax: Decimal
    tax_rate: str | None
    """The rate of tax, as a percentage, or `none` for a line outside tax. """
    total: Decimal
    """What the line costs, after its share of the order's discount. An order without a currency does not divide
    its discount among its lines, so their totals can add up to more than the order's total. """
    unit_price: Decimal


@dataclass(frozen=True, kw_only=True)
class OrderPayment:
    amount: Decimal
    """Positive if the money came to the shop, and negative if it went to the customer. """
    id: str
    reason: str
    reference: str | None
    """The provider's or the bank's id of the payment. """
    refunds_before: int
    """How many of the order's `refunds` came before the payment. """
    time: datetime
    via: str
    """`provider`, `wallet` or `other`. """


@dataclass(frozen=True, kw_only=True)
class OrderVersion:
    """The order that a ledger entry is about, and the order's version after the change that the entry records."""

    customer: str
    id: str
    ref: str
    version: int


@dataclass(frozen=True, kw_only=True)
class Problem:
    """The body of every error."""

    code: str
    """The kind of error, for programs to match. A code never changes. """
    detail: str
    """A message for people, which says what is wrong and what to do. """
    status: int
    title: str
    type: str
    held: int | None
    """With `out_of_stock` under `/v1`: how many units of the item are held for unpaid orders, and may go back on
    sale. """
    item_id: str | None
    """The id of the item that is out of stock, not for sale or above its limit, or that lacks a price or a
    location. Under `/v1`, an `item_not_found` error also names its item here. """
    location: str | None
    """The item's named location that is out of stock, or was not found. """
    pointer: str | None
    """A JSON Pointer to the invalid value in the request's body. Every `bad_body` error has this field, and a
    `bad_amount` error may have it. """
    replaced_by: str | None
    """With `order_replaced`: the id of the customer's order that has taken the hold over. """


class PurchaseLine(TypedDict):
    quantity: int
    sku: str
    discount: NotRequired[Decimal | str | None]
    """An amount that is subtracted from the whole line. The order needs a `currency`. """
    limit: NotRequired[int | None]
    """The most units of this SKU that the customer may have in held and paid orders with a limit, including this
    order. """
    location: NotRequired[str | None]
    """Where the units are taken. The default is the item's unnamed location. """
    stock: NotRequired[bool | None]
    """Whether the line takes units from stock, as it does by default. Send `false` for postage or a fee. Such a
    line needs a `unit_price`, and its SKU need not exist as an item. """
    tax: NotRequired[Decimal | str | None]
    """The tax of the whole line. The order needs a `currency`. Beside `tax_rate`, send it on all lines or on none:
    it is then kept, unless it is off by more than two coins plus half a coin for each unit. """
    tax_rate: NotRequired[str | None]
    """The line's rate of tax, as a percentage from 0 to 100 with up to four decimals. kassa computes the tax after
    all discounts, once for each rate. `none` is for a line outside tax, such as a gift card, which takes no
    share of the order's discount. The order needs a `currency`, a rate on every line, and at most 16 different
    rates. """
    unit_price: NotRequired[Decimal | str | None]
    """The price of one unit. The default is the item's price in the order's currency. """


class PurchaseRow(TypedDict):
    customer: str
    id: str
    lines: Sequence[PurchaseLine]
    """The items to buy. Either all lines are bought, or none. A SKU may be on several lines. """
    payment: Literal["wallet", "external", "invoice"]
    """`wallet` pays at once, and `external` is an outside provider. With `invoice`, the sale counts at once, and
    the customer pays later. The last two open an unknown customer. """
    currency: NotRequired[str | None]
    """The currency of all amounts, as a code of ISO 4217. Every amount but a unit price is then a whole number of
    the currency's smallest coin. The default is the unnamed currency. """
    discount: NotRequired[Decimal | str | None]
    """An amount that is subtracted from the sum of the lines. """
    due_at: NotRequired[datetime | str | None]
    """When the invoice has to be paid. kassa only stores this time. Allowed only if `payment` is `invoice`. """
    expected_total: NotRequired[Decimal | str | None]
    """The purchase is refused unless this is its total. """
    hold_seconds: NotRequired[int | None]
    """How long the units are held while the order waits for its capture or release. Allowed only if `payment` is
    `external`. Without this field, the order is paid at once. """
    metadata: NotRequired[Mapping[str, str] | None]
    """The shop's own notes: up to 16 strings, and 1,024 bytes with their keys. They cannot be erased, so send no
    personal data. """
    reference: NotRequired[str | None]
    """The payment provider's id of the payment, or your id of the invoice. Not allowed with `wallet`, nor with
    `hold_seconds`. """
    replaces: NotRequired[str | None]
    """The id of a hold of the same customer. That hold ends, and this order takes over the units that it needs. """
    ship: NotRequired[bool | None]
    """Whether paid units stay on hand, as `committed`, until they are shipped. By default they leave with the
    sale. """
    tax_included: NotRequired[bool | None]
    """Whether the prices contain the lines' `tax`. By default the tax is added. """
    tax_region: NotRequired[str | None]
    """A label by which reports group the tax, such as `FR` or `reverse-charge`. It has no white space at an end
    and no invisible character. The lines need a `tax_rate`. """
    wallet_amount: NotRequired[Decimal | str | None]
    """The part of the total that the wallet pays at once. Allowed only if `payment` is `external` or `invoice`. """


@dataclass(frozen=True, kw_only=True)
class Refund:
    amount: Decimal
    external_amount: Decimal
    """The part of `amount` that the shop has to pay back through the provider. """
    failed: RefundFailure | None
    id: str
    lines: list[RefundedLine]
    offset_amount: Decimal
    """The part of `amount` that only lowers the order's `outstanding`. It includes what the provider has failed to
    pay. """
    reason: str
    reference: str | None
    """The provider's id of a settled refund or of its dispute. """
    settled_amount: Decimal
    """The part of `amount` that the provider had already given back, as for a chargeback. Do not pay it again. """
    tax: Decimal
    """The tax that `amount` contains. """
    taxes: list[TaxByRate]
    """The parts of `amount` and `tax` at each rate that has a part, from the highest rate down. It is empty for an
    order without rates, and after a void. """
    time: datetime
    unshipped: bool
    """Whether the refund has cancelled units before they were shipped. """
    voided: RefundVoid | None
    wallet_amount: Decimal
    """The part of `amount` that went to the wallet. """


@dataclass(frozen=True, kw_only=True)
class RefundFailure:
    """The provider will never pay its part of the refund. That part has moved from `external_amount` to
    `offset_amount`."""

    amount: Decimal
    """The refund's former `external_amount`. """
    reason: str
    refunds_before: int
    """How many of the order's `refunds` came before the failure, this one included. """
    time: datetime


class RefundLine(TypedDict):
    """Units to refund from one line of the order. Name that line by either `line` or `sku`."""

    quantity: int
    line: NotRequired[int | None]
    """The index of the order's line, from 0. """
    restock: NotRequired[bool | None]
    """Whether the units are for sale again. By default only `unshipped` units are. """
    sku: NotRequired[str | None]
    """The SKU of the line to refund. The order must have exactly one line with this SKU. """


class RefundTax(TypedDict):
    """The money to refund at one of the order's rates."""

    amount: Decimal | str
    rate: str
    """A rate of tax, as a percentage from 0 to 100, or `none` for the lines outside tax. """
    tax: NotRequired[Decimal | str | None]
    """The tax that `amount` contains. By default kassa computes it, and it may differ from that only by rounding. """


@dataclass(frozen=True, kw_only=True)
class RefundVoid:
    """The void of a refund. The refund itself then shows amounts of 0, and its units stay refunded."""

    amount: Decimal
    """The refund's former amount, which can be refunded again. """
    reason: str
    tax: Decimal
    """The tax that `amount` contains. """
    taxes: list[TaxByRate]
    """The refund's former `taxes`. """
    time: datetime


@dataclass(frozen=True, kw_only=True)
class RefundedLine:
    line: int
    """The index of the order's line, from 0. """
    quantity: int
    restock: bool


@dataclass(frozen=True, kw_only=True)
class RefusedCustomer:
    """A refused row of a bulk request, with the error that the row would get as a request of its own."""

    id: str
    problem: Problem


@dataclass(frozen=True, kw_only=True)
class RefusedItem:
    """A refused row of a bulk request, with the error that the row would get as a request of its own."""

    problem: Problem
    sku: str


@dataclass(frozen=True, kw_only=True)
class RefusedPurchase:
    """A refused row of a bulk request, with the error that the row would get as a request of its own."""

    customer: str
    id: str
    problem: Problem


@dataclass(frozen=True, kw_only=True)
class SalesReport:
    data: list[SalesRow]
    """Sorted by day and currency. A day has rows only for the currencies with a sale, a refund, a void, a failure
    or a payment. """
    truncated: bool
    """Whether orders from before cluster level 3 are missing, because they are still being indexed. """


@dataclass(frozen=True, kw_only=True)
class SalesRow:
    currency: str | None
    """`null` for the shop's unnamed currency. """
    day: date
    discounts: Decimal
    """The discounts of those orders and of their lines. """
    external_refunds: Decimal
    """The part of `refunds` that payment providers have to pay, or have settled. """
    external_sales: Decimal
    """The part of `sales` that payment providers took. """
    failed_refunds: Decimal
    """The `external_refunds` of any day that have failed on this day. """
    invoiced_sales: Decimal
    """The part of `sales` that invoices left unpaid. """
    offset_refunds: Decimal
    """The part of `refunds` that only lowered what is outstanding. """
    orders: int
    """How many orders were paid. """
    other_payments: Decimal
    """The sum of the payments via `other`. """
    provider_payments: Decimal
    """The sum of the payments via `provider`. Here and below, money that went to customers counts as negative. """
    refunded_tax: Decimal
    """The tax that `refunds` contains. """
    refunds: Decimal
    """The amount that was refunded on this day, for orders of any day. """
    sales: Decimal
    """The totals of those orders: after discounts, with tax, and before refunds. """
    tax: Decimal
    """The tax that `sales` contains. """
    voided_external_refunds: Decimal
    """The part of `voided_refunds` that payment providers had to pay, or had settled. """
    voided_offset_refunds: Decimal
    """The part of `voided_refunds` that was offset, or had failed. """
    voided_refunds: Decimal
    """The refunds of any day that were voided on this day. Subtract this amount from `refunds`. """
    voided_tax: Decimal
    """The tax that `voided_refunds` contains. """
    voided_wallet_refunds: Decimal
    """The part of `voided_refunds` that was taken back from wallets. """
    wallet_payments: Decimal
    """The sum of the payments via `wallet`. """
    wallet_refunds: Decimal
    """The part of `refunds` that went to wallets. """
    wallet_sales: Decimal
    """The part of `sales` that wallets paid. """


@dataclass(frozen=True, kw_only=True)
class Shipment:
    id: str
    lines: list[ShippedLine]
    reference: str | None
    time: datetime


class ShipmentLine(TypedDict):
    """Units to ship from one line of the order. Name that line by either `line` or `sku`."""

    quantity: int
    line: NotRequired[int | None]
    """The index of the order's line, from 0. """
    sku: NotRequired[str | None]
    """The SKU of the line to ship. The order must have exactly one line with this SKU. """


@dataclass(frozen=True, kw_only=True)
class ShipmentVoid:
    reason: str
    time: datetime


@dataclass(frozen=True, kw_only=True)
class ShippedLine:
    line: int
    """The index of the order's line, from 0. """
    quantity: int


StockAdjustmentWithId = TypedDict(
    "StockAdjustmentWithId",
    {
        "id": str,
        "reason": str,
        "count": NotRequired[int | None],
        "delta": NotRequired[int | None],
        "from": NotRequired[str | None],
        "if_version": NotRequired[int | None],
        "location": NotRequired[str | None],
    },
)


@dataclass(frozen=True, kw_only=True)
class TaxByRate:
    """The part of an order or a refund that has one rate of tax."""

    amount: Decimal
    """The money at this rate, including its tax. """
    rate: str
    """A percentage without trailing zeros, or `none` for the lines outside tax. """
    tax: Decimal


@dataclass(frozen=True, kw_only=True)
class VoidedShipment:
    id: str
    lines: list[ShippedLine]
    reference: str | None
    time: datetime
    voided: ShipmentVoid


class WalletAdjustmentWithId(TypedDict):
    delta: Decimal | str
    """Money to add, or to take if it begins with a minus. """
    id: str
    reason: str
    """Why, for people. """
    currency: NotRequired[str | None]
    """The currency of `delta`, as a code of ISO 4217. The default is the unnamed currency. """
