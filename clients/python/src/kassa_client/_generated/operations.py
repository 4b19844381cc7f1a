# Generated from the OpenAPI document by `clients/check.sh --generate KASSA`. Do not edit.

from collections.abc import Iterable, Mapping, Sequence
from datetime import date, datetime
from decimal import Decimal
from typing import Literal

from .._bulk import Bulk, BulkResult
from .._codec import decode, path
from .._lists import AsyncList, List
from .._transport import AsyncTransport, Transport
from . import types


class Operations(Transport):
    def list_customers(
        self, *, limit: int | None = None, cursor: str | None = None, id: Sequence[str] | None = None
    ) -> List[types.Customer]:
        """List customers.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            id: Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones
                are left out.
        """
        return List(self, types.Customer, "/v1/customers", {"limit": limit, "cursor": cursor, "id": id})

    def put_customers(
        self, rows: Iterable[types.CustomerRow], *, idempotency_key: str | None = None
    ) -> BulkResult[types.Customer, types.RefusedCustomer]:
        """Open or adjust any number of customers. Each is done or refused by itself."""
        return Bulk(types.Customer, types.RefusedCustomer, "/v1/customers", "rows", rows, idempotency_key).send(self)

    def get_customer(self, customer: str) -> types.Customer:
        """Show a customer."""
        return decode(types.Customer, self.request("GET", path("/v1/customers/{}", customer)))

    def put_customer(self, customer: str, *, idempotency_key: str | None = None) -> types.Customer:
        """Open a customer, unless there is one with this id."""
        return decode(
            types.Customer, self.request("PUT", path("/v1/customers/{}", customer), idempotency_key=idempotency_key)
        )

    def get_wallet_adjustment(self, customer: str, id: str) -> types.Entry:
        """Show an adjustment of a wallet."""
        return decode(types.Entry, self.request("GET", path("/v1/customers/{}/adjustments/{}", customer, id)))

    def adjust_wallet(
        self,
        customer: str,
        id: str,
        *,
        delta: Decimal | str,
        reason: str,
        currency: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Entry:
        """Add money to a wallet, or take some.

        Args:
            delta: Money to add, or to take if it begins with a minus.
            reason: Why, for people.
            currency: The currency of `delta`, as a code of ISO 4217. The default is the unnamed currency.
        """
        return decode(
            types.Entry,
            self.request(
                "PUT",
                path("/v1/customers/{}/adjustments/{}", customer, id),
                body={"delta": delta, "reason": reason, "currency": currency},
                idempotency_key=idempotency_key,
            ),
        )

    def list_customer_entries(
        self, customer: str, *, limit: int | None = None, cursor: str | None = None
    ) -> List[types.Entry]:
        """List a customer's entries, newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
        """
        return List(self, types.Entry, path("/v1/customers/{}/entries", customer), {"limit": limit, "cursor": cursor})

    def list_orders(self, customer: str, *, limit: int | None = None, cursor: str | None = None) -> List[types.Order]:
        """List a customer's orders, newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
        """
        return List(self, types.Order, path("/v1/customers/{}/orders", customer), {"limit": limit, "cursor": cursor})

    def get_order(self, customer: str, id: str) -> types.Order:
        """Show an order."""
        return decode(types.Order, self.request("GET", path("/v1/customers/{}/orders/{}", customer, id)))

    def place_order(
        self,
        customer: str,
        id: str,
        *,
        lines: Sequence[types.PurchaseLine],
        payment: Literal["wallet", "external", "invoice"],
        currency: str | None = None,
        discount: Decimal | str | None = None,
        due_at: datetime | str | None = None,
        expected_total: Decimal | str | None = None,
        hold_seconds: int | None = None,
        metadata: Mapping[str, str] | None = None,
        reference: str | None = None,
        replaces: str | None = None,
        ship: bool | None = None,
        tax_included: bool | None = None,
        tax_region: str | None = None,
        wallet_amount: Decimal | str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Make a purchase. A repeat shows the order as it is now.

        Args:
            lines: The items to buy. Either all lines are bought, or none. A SKU may be on several lines.
            payment: `wallet` pays at once, and `external` is an outside provider. With `invoice`, the sale counts
                at once, and the customer pays later. The last two open an unknown customer.
            currency: The currency of all amounts, as a code of ISO 4217. Every amount but a unit price is then a
                whole number of the currency's smallest coin. The default is the unnamed currency.
            discount: An amount that is subtracted from the sum of the lines.
            due_at: When the invoice has to be paid. kassa only stores this time. Allowed only if `payment` is
                `invoice`.
            expected_total: The purchase is refused unless this is its total.
            hold_seconds: How long the units are held while the order waits for its capture or release. Allowed only
                if `payment` is `external`. Without this field, the order is paid at once.
            metadata: The shop's own notes: up to 16 strings, and 1,024 bytes with their keys. They cannot be
                erased, so send no personal data.
            reference: The payment provider's id of the payment, or your id of the invoice. Not allowed with
                `wallet`, nor with `hold_seconds`.
            replaces: The id of a hold of the same customer. That hold ends, and this order takes over the units
                that it needs.
            ship: Whether paid units stay on hand, as `committed`, until they are shipped. By default they leave
                with the sale.
            tax_included: Whether the prices contain the lines' `tax`. By default the tax is added.
            tax_region: A label by which reports group the tax, such as `FR` or `reverse-charge`. It has no white
                space at an end and no invisible character. The lines need a `tax_rate`.
            wallet_amount: The part of the total that the wallet pays at once. Allowed only if `payment` is
                `external` or `invoice`.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}", customer, id),
                body={
                    "lines": lines,
                    "payment": payment,
                    "currency": currency,
                    "discount": discount,
                    "due_at": due_at,
                    "expected_total": expected_total,
                    "hold_seconds": hold_seconds,
                    "metadata": metadata,
                    "reference": reference,
                    "replaces": replaces,
                    "ship": ship,
                    "tax_included": tax_included,
                    "tax_region": tax_region,
                    "wallet_amount": wallet_amount,
                },
                idempotency_key=idempotency_key,
            ),
        )

    def capture_order(
        self, customer: str, id: str, *, reference: str | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
        provider.

        Args:
            reference: The payment provider's id of the payment. A repeated capture must send the same id.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/capture", customer, id),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def extend_order(
        self, customer: str, id: str, *, expires_at: datetime | str, idempotency_key: str | None = None
    ) -> types.Order:
        """Move the end of a hold to a later time."""
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/extend", customer, id),
                body={"expires_at": expires_at},
                idempotency_key=idempotency_key,
            ),
        )

    def record_payment(
        self,
        customer: str,
        id: str,
        payment: str,
        *,
        amount: Decimal | str,
        reason: str,
        via: Literal["provider", "wallet", "other"],
        if_version: int | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Record money that has moved for an order, such as the transfer for an invoice, or a chargeback.

        Args:
            amount: Positive if the money came to the shop, and negative if it went to the customer.
            reason: Why, for people.
            via: `provider` is for money that the provider has withdrawn or returned, as in a chargeback. With
                `wallet`, kassa moves store credit. `other` is for a bank transfer, or cash.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: The provider's or the bank's id of the payment.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/payments/{}", customer, id, payment),
                body={"amount": amount, "reason": reason, "via": via, "if_version": if_version, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def refund_order(
        self,
        customer: str,
        id: str,
        refund: str,
        *,
        reason: str,
        amount: Decimal | str | None = None,
        if_version: int | None = None,
        lines: Sequence[types.RefundLine] | None = None,
        reference: str | None = None,
        settled: bool | None = None,
        tax: Decimal | str | None = None,
        taxes: Sequence[types.RefundTax] | None = None,
        to: str | None = None,
        unshipped: bool | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset
        first.

        Args:
            reason: Why, for people.
            amount: The money to refund. The default is the units' part of their lines' totals, and at most the
                unrefunded part of the order's total. An order is in doubt if it has a discount and no currency, or
                a standing refund above the value of its lines, which is 0 without lines. Such an order has a
                default only for all remaining units, and only if every earlier refund with lines stands and has
                paid at least their value. Otherwise the answer is `amount_needed`.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: With `settled`: the provider's id of the refund or of the dispute.
            settled: Records a refund that the provider has already paid, if you know what the money was for.
                Otherwise record a payment. It needs `amount` or `taxes`, and cannot go with `to`.
            tax: The tax that `amount` contains. Allowed only with `amount`. By default, the amount has the tax rate
                of the refunded lines. Without lines, and below cluster level 4, the amount has the tax rate of the
                rest of the order. An order with several rates takes `taxes` instead.
            taxes: For an order with rates: the money to refund at each rate. This counts as an `amount`, and an
                `amount` beside it must be its sum. By default, the money goes to the rates of the refunded units,
                or else to all rates. If the order is in doubt and the units have several rates, an `amount` needs
                this field, unless it is 0, their value, or all that is left.
            to: What the customer owes is always offset first. `wallet` makes all the rest store credit. By default
                the provider pays back first, and the wallet gets only what it has paid.
            unshipped: Cancels units that have not been shipped. Without `lines`, all such units are cancelled, and
                if nothing has been shipped, also the lines without stock.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/refunds/{}", customer, id, refund),
                body={
                    "reason": reason,
                    "amount": amount,
                    "if_version": if_version,
                    "lines": lines,
                    "reference": reference,
                    "settled": settled,
                    "tax": tax,
                    "taxes": taxes,
                    "to": to,
                    "unshipped": unshipped,
                },
                idempotency_key=idempotency_key,
            ),
        )

    def fail_refund(
        self,
        customer: str,
        id: str,
        refund: str,
        *,
        reason: str,
        if_version: int | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
        money.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/refunds/{}/fail", customer, id, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def void_refund(
        self,
        customer: str,
        id: str,
        refund: str,
        *,
        reason: str,
        if_version: int | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
        recalls nothing from the provider.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/refunds/{}/void", customer, id, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def release_order(self, customer: str, id: str, *, idempotency_key: str | None = None) -> types.Order:
        """End a hold, and make sure that the order is never paid."""
        return decode(
            types.Order,
            self.request(
                "POST", path("/v1/customers/{}/orders/{}/release", customer, id), idempotency_key=idempotency_key
            ),
        )

    def ship_order(
        self,
        customer: str,
        id: str,
        shipment: str,
        *,
        if_version: int | None = None,
        lines: Sequence[types.ShipmentLine] | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Ship committed units.

        Args:
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            lines: The default is all units that are left to ship.
            reference: The carrier's tracking number, for example.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/shipments/{}", customer, id, shipment),
                body={"if_version": if_version, "lines": lines, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def track_shipment(
        self, customer: str, id: str, shipment: str, *, reference: str, idempotency_key: str | None = None
    ) -> types.Order:
        """Give a tracking number to a shipment that has none.

        Args:
            reference: The carrier's tracking number. It cannot be changed afterwards.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/shipments/{}/reference", customer, id, shipment),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def void_shipment(
        self,
        customer: str,
        id: str,
        shipment: str,
        *,
        reason: str,
        if_version: int | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Take back a shipment whose parcel never left.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/shipments/{}/void", customer, id, shipment),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def list_events(
        self,
        *,
        limit: int | None = None,
        cursor: str | None = None,
        from_: str | None = None,
        part: str | None = None,
        type: Sequence[str] | None = None,
    ) -> List[types.Event]:
        """Follow every change of all accounts.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            from_: Without a cursor: `start` (the default), `now`, or a time in RFC 3339.
            part: `i/n` reads every n-th shard, so that n readers share the feed.
            type: Only events of these types, such as `kassa.order.paid` or `kassa.stock.*`. Send them with each
                page.
        """
        return List(
            self,
            types.Event,
            "/v1/events",
            {"limit": limit, "cursor": cursor, "from": from_, "part": part, "type": type},
        )

    def list_items(
        self,
        *,
        limit: int | None = None,
        cursor: str | None = None,
        id: Sequence[str] | None = None,
        available_below: int | None = None,
    ) -> List[types.Item]:
        """List items.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            id: Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones
                are left out.
            available_below: Only items with fewer available units, at all their locations together. Send it with
                each page.
        """
        return List(
            self,
            types.Item,
            "/v1/items",
            {"limit": limit, "cursor": cursor, "id": id, "available_below": available_below},
        )

    def put_items(
        self, rows: Iterable[types.ItemRow], *, idempotency_key: str | None = None
    ) -> BulkResult[types.Item, types.RefusedItem]:
        """Create or change any number of items. Each is done or refused by itself."""
        return Bulk(types.Item, types.RefusedItem, "/v1/items", "rows", rows, idempotency_key).send(self)

    def get_item(self, sku: str) -> types.Item:
        """Show an item."""
        return decode(types.Item, self.request("GET", path("/v1/items/{}", sku)))

    def put_item(
        self,
        sku: str,
        *,
        for_sale: bool | None = None,
        if_version: int | None = None,
        locations: Sequence[str] | None = None,
        name: str | None = None,
        price: Decimal | str | None = None,
        prices: Mapping[str, Decimal | str] | None = None,
        idempotency_key: str | None = None,
    ) -> types.Item:
        """Create an item, or set its name, its prices, its locations and whether it is for sale.

        Args:
            for_sale: `false` refuses new purchases and checkouts, while holds and shipments go on. A new item is
                for sale.
            if_version: The request is refused unless the item's current `version` equals this number. An item that
                does not exist has version 0.
            locations: The ids of locations to add, unless the item has them. A location is never removed, and an
                item takes 64.
            name: A name for people to read, of up to 256 bytes. The empty text removes the name.
            price: The price in the unnamed currency.
            prices: Up to 16 prices, by codes of ISO 4217. The object replaces all of the item's prices in named
                currencies.
        """
        return decode(
            types.Item,
            self.request(
                "PUT",
                path("/v1/items/{}", sku),
                body={
                    "for_sale": for_sale,
                    "if_version": if_version,
                    "locations": locations,
                    "name": name,
                    "price": price,
                    "prices": prices,
                },
                idempotency_key=idempotency_key,
            ),
        )

    def get_stock_adjustment(self, sku: str, id: str) -> types.Entry:
        """Show an adjustment of stock."""
        return decode(types.Entry, self.request("GET", path("/v1/items/{}/adjustments/{}", sku, id)))

    def adjust_stock(
        self,
        sku: str,
        id: str,
        *,
        reason: str,
        count: int | None = None,
        delta: int | None = None,
        from_: str | None = None,
        if_version: int | None = None,
        location: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Entry:
        """Add, take, count or transfer units.

        Args:
            reason: Why, for people.
            count: Sets the stock to the number of units counted in the warehouse. Include the units that are held
                or committed.
            delta: The number of units to add. A negative number takes units away.
            from_: Makes a positive `delta` a transfer of available units from this location. The empty text names
                the unnamed location.
            if_version: The request is refused unless the current `version` of the item, or of `location`, equals
                this number.
            location: The location whose units change. The default is the unnamed location.
        """
        return decode(
            types.Entry,
            self.request(
                "PUT",
                path("/v1/items/{}/adjustments/{}", sku, id),
                body={
                    "reason": reason,
                    "count": count,
                    "delta": delta,
                    "from": from_,
                    "if_version": if_version,
                    "location": location,
                },
                idempotency_key=idempotency_key,
            ),
        )

    def list_item_entries(
        self, sku: str, *, limit: int | None = None, cursor: str | None = None, location: str | None = None
    ) -> List[types.Entry]:
        """List an item's entries, newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            location: List the entries of this location of the item.
        """
        return List(
            self,
            types.Entry,
            path("/v1/items/{}/entries", sku),
            {"limit": limit, "cursor": cursor, "location": location},
        )

    def find_orders(
        self,
        *,
        limit: int | None = None,
        cursor: str | None = None,
        id: str | None = None,
        reference: str | None = None,
        state: Literal["held"] | None = None,
        fulfilment: Literal["open"] | None = None,
        from_: datetime | str | None = None,
        to: datetime | str | None = None,
        sku: str | None = None,
        order: Literal["newest", "oldest"] | None = None,
        outstanding: Literal["nonzero"] | None = None,
    ) -> List[types.Order]:
        """Find orders of all customers, by default newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            id: Only orders with this id, of any customer.
            reference: Only orders with this payment reference.
            state: Only open holds. It cannot go with `fulfilment`.
            fulfilment: Only orders with units to ship, partly shipped ones too.
            from_: Only orders that were created at or after this time.
            to: Only orders that were created before this time.
            sku: Only orders that hold units of this item, or have some left to ship. It needs `state` or
                `fulfilment`.
            order: Which orders come first. The default is `newest`.
            outstanding: Only orders on which the customer or the shop owes money. It cannot go with `state`.
        """
        return List(
            self,
            types.Order,
            "/v1/orders",
            {
                "limit": limit,
                "cursor": cursor,
                "id": id,
                "reference": reference,
                "state": state,
                "fulfilment": fulfilment,
                "from": from_,
                "to": to,
                "sku": sku,
                "order": order,
                "outstanding": outstanding,
            },
        )

    def place_orders(
        self, orders: Iterable[types.PurchaseRow], *, idempotency_key: str | None = None
    ) -> BulkResult[types.Order, types.RefusedPurchase]:
        """Make any number of purchases. Each is done or refused by itself."""
        return Bulk(types.Order, types.RefusedPurchase, "/v1/orders", "orders", orders, idempotency_key).send(self)

    def get_order_by_ref(self, ref: str) -> types.Order:
        """Show an order."""
        return decode(types.Order, self.request("GET", path("/v1/orders/{}", ref)))

    def capture_order_by_ref(
        self, ref: str, *, reference: str | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
        provider.

        Args:
            reference: The payment provider's id of the payment. A repeated capture must send the same id.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/orders/{}/capture", ref),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def extend_order_by_ref(
        self, ref: str, *, expires_at: datetime | str, idempotency_key: str | None = None
    ) -> types.Order:
        """Move the end of a hold to a later time."""
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/orders/{}/extend", ref),
                body={"expires_at": expires_at},
                idempotency_key=idempotency_key,
            ),
        )

    def record_payment_by_ref(
        self,
        ref: str,
        payment: str,
        *,
        amount: Decimal | str,
        reason: str,
        via: Literal["provider", "wallet", "other"],
        if_version: int | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Record money that has moved for an order, such as the transfer for an invoice, or a chargeback.

        Args:
            amount: Positive if the money came to the shop, and negative if it went to the customer.
            reason: Why, for people.
            via: `provider` is for money that the provider has withdrawn or returned, as in a chargeback. With
                `wallet`, kassa moves store credit. `other` is for a bank transfer, or cash.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: The provider's or the bank's id of the payment.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/orders/{}/payments/{}", ref, payment),
                body={"amount": amount, "reason": reason, "via": via, "if_version": if_version, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def refund_order_by_ref(
        self,
        ref: str,
        refund: str,
        *,
        reason: str,
        amount: Decimal | str | None = None,
        if_version: int | None = None,
        lines: Sequence[types.RefundLine] | None = None,
        reference: str | None = None,
        settled: bool | None = None,
        tax: Decimal | str | None = None,
        taxes: Sequence[types.RefundTax] | None = None,
        to: str | None = None,
        unshipped: bool | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset
        first.

        Args:
            reason: Why, for people.
            amount: The money to refund. The default is the units' part of their lines' totals, and at most the
                unrefunded part of the order's total. An order is in doubt if it has a discount and no currency, or
                a standing refund above the value of its lines, which is 0 without lines. Such an order has a
                default only for all remaining units, and only if every earlier refund with lines stands and has
                paid at least their value. Otherwise the answer is `amount_needed`.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: With `settled`: the provider's id of the refund or of the dispute.
            settled: Records a refund that the provider has already paid, if you know what the money was for.
                Otherwise record a payment. It needs `amount` or `taxes`, and cannot go with `to`.
            tax: The tax that `amount` contains. Allowed only with `amount`. By default, the amount has the tax rate
                of the refunded lines. Without lines, and below cluster level 4, the amount has the tax rate of the
                rest of the order. An order with several rates takes `taxes` instead.
            taxes: For an order with rates: the money to refund at each rate. This counts as an `amount`, and an
                `amount` beside it must be its sum. By default, the money goes to the rates of the refunded units,
                or else to all rates. If the order is in doubt and the units have several rates, an `amount` needs
                this field, unless it is 0, their value, or all that is left.
            to: What the customer owes is always offset first. `wallet` makes all the rest store credit. By default
                the provider pays back first, and the wallet gets only what it has paid.
            unshipped: Cancels units that have not been shipped. Without `lines`, all such units are cancelled, and
                if nothing has been shipped, also the lines without stock.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/orders/{}/refunds/{}", ref, refund),
                body={
                    "reason": reason,
                    "amount": amount,
                    "if_version": if_version,
                    "lines": lines,
                    "reference": reference,
                    "settled": settled,
                    "tax": tax,
                    "taxes": taxes,
                    "to": to,
                    "unshipped": unshipped,
                },
                idempotency_key=idempotency_key,
            ),
        )

    def fail_refund_by_ref(
        self, ref: str, refund: str, *, reason: str, if_version: int | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
        money.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/orders/{}/refunds/{}/fail", ref, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def void_refund_by_ref(
        self, ref: str, refund: str, *, reason: str, if_version: int | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
        recalls nothing from the provider.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/orders/{}/refunds/{}/void", ref, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def release_order_by_ref(self, ref: str, *, idempotency_key: str | None = None) -> types.Order:
        """End a hold, and make sure that the order is never paid."""
        return decode(
            types.Order, self.request("POST", path("/v1/orders/{}/release", ref), idempotency_key=idempotency_key)
        )

    def ship_order_by_ref(
        self,
        ref: str,
        shipment: str,
        *,
        if_version: int | None = None,
        lines: Sequence[types.ShipmentLine] | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Ship committed units.

        Args:
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            lines: The default is all units that are left to ship.
            reference: The carrier's tracking number, for example.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/orders/{}/shipments/{}", ref, shipment),
                body={"if_version": if_version, "lines": lines, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def track_shipment_by_ref(
        self, ref: str, shipment: str, *, reference: str, idempotency_key: str | None = None
    ) -> types.Order:
        """Give a tracking number to a shipment that has none.

        Args:
            reference: The carrier's tracking number. It cannot be changed afterwards.
        """
        return decode(
            types.Order,
            self.request(
                "PUT",
                path("/v1/orders/{}/shipments/{}/reference", ref, shipment),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    def void_shipment_by_ref(
        self, ref: str, shipment: str, *, reason: str, if_version: int | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Take back a shipment whose parcel never left.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            self.request(
                "POST",
                path("/v1/orders/{}/shipments/{}/void", ref, shipment),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def report_sales(
        self, *, from_: date | str | None = None, to: date | str | None = None, zone: str | None = None
    ) -> types.SalesReport:
        """Sum sales and refunds by day and currency.

        Args:
            from_: The first day, by default `to`. A report covers at most 92 days.
            to: The last day, by default today.
            zone: The time zone of the days, such as `Europe/Berlin`. The default is UTC.
        """
        return decode(
            types.SalesReport, self.request("GET", "/v1/reports/sales", query={"from": from_, "to": to, "zone": zone})
        )


class AsyncOperations(AsyncTransport):
    def list_customers(
        self, *, limit: int | None = None, cursor: str | None = None, id: Sequence[str] | None = None
    ) -> AsyncList[types.Customer]:
        """List customers.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            id: Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones
                are left out.
        """
        return AsyncList(self, types.Customer, "/v1/customers", {"limit": limit, "cursor": cursor, "id": id})

    async def put_customers(
        self, rows: Iterable[types.CustomerRow], *, idempotency_key: str | None = None
    ) -> BulkResult[types.Customer, types.RefusedCustomer]:
        """Open or adjust any number of customers. Each is done or refused by itself."""
        return await Bulk(
            types.Customer, types.RefusedCustomer, "/v1/customers", "rows", rows, idempotency_key
        ).send_async(self)

    async def get_customer(self, customer: str) -> types.Customer:
        """Show a customer."""
        return decode(types.Customer, await self.request("GET", path("/v1/customers/{}", customer)))

    async def put_customer(self, customer: str, *, idempotency_key: str | None = None) -> types.Customer:
        """Open a customer, unless there is one with this id."""
        return decode(
            types.Customer,
            await self.request("PUT", path("/v1/customers/{}", customer), idempotency_key=idempotency_key),
        )

    async def get_wallet_adjustment(self, customer: str, id: str) -> types.Entry:
        """Show an adjustment of a wallet."""
        return decode(types.Entry, await self.request("GET", path("/v1/customers/{}/adjustments/{}", customer, id)))

    async def adjust_wallet(
        self,
        customer: str,
        id: str,
        *,
        delta: Decimal | str,
        reason: str,
        currency: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Entry:
        """Add money to a wallet, or take some.

        Args:
            delta: Money to add, or to take if it begins with a minus.
            reason: Why, for people.
            currency: The currency of `delta`, as a code of ISO 4217. The default is the unnamed currency.
        """
        return decode(
            types.Entry,
            await self.request(
                "PUT",
                path("/v1/customers/{}/adjustments/{}", customer, id),
                body={"delta": delta, "reason": reason, "currency": currency},
                idempotency_key=idempotency_key,
            ),
        )

    def list_customer_entries(
        self, customer: str, *, limit: int | None = None, cursor: str | None = None
    ) -> AsyncList[types.Entry]:
        """List a customer's entries, newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
        """
        return AsyncList(
            self, types.Entry, path("/v1/customers/{}/entries", customer), {"limit": limit, "cursor": cursor}
        )

    def list_orders(
        self, customer: str, *, limit: int | None = None, cursor: str | None = None
    ) -> AsyncList[types.Order]:
        """List a customer's orders, newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
        """
        return AsyncList(
            self, types.Order, path("/v1/customers/{}/orders", customer), {"limit": limit, "cursor": cursor}
        )

    async def get_order(self, customer: str, id: str) -> types.Order:
        """Show an order."""
        return decode(types.Order, await self.request("GET", path("/v1/customers/{}/orders/{}", customer, id)))

    async def place_order(
        self,
        customer: str,
        id: str,
        *,
        lines: Sequence[types.PurchaseLine],
        payment: Literal["wallet", "external", "invoice"],
        currency: str | None = None,
        discount: Decimal | str | None = None,
        due_at: datetime | str | None = None,
        expected_total: Decimal | str | None = None,
        hold_seconds: int | None = None,
        metadata: Mapping[str, str] | None = None,
        reference: str | None = None,
        replaces: str | None = None,
        ship: bool | None = None,
        tax_included: bool | None = None,
        tax_region: str | None = None,
        wallet_amount: Decimal | str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Make a purchase. A repeat shows the order as it is now.

        Args:
            lines: The items to buy. Either all lines are bought, or none. A SKU may be on several lines.
            payment: `wallet` pays at once, and `external` is an outside provider. With `invoice`, the sale counts
                at once, and the customer pays later. The last two open an unknown customer.
            currency: The currency of all amounts, as a code of ISO 4217. Every amount but a unit price is then a
                whole number of the currency's smallest coin. The default is the unnamed currency.
            discount: An amount that is subtracted from the sum of the lines.
            due_at: When the invoice has to be paid. kassa only stores this time. Allowed only if `payment` is
                `invoice`.
            expected_total: The purchase is refused unless this is its total.
            hold_seconds: How long the units are held while the order waits for its capture or release. Allowed only
                if `payment` is `external`. Without this field, the order is paid at once.
            metadata: The shop's own notes: up to 16 strings, and 1,024 bytes with their keys. They cannot be
                erased, so send no personal data.
            reference: The payment provider's id of the payment, or your id of the invoice. Not allowed with
                `wallet`, nor with `hold_seconds`.
            replaces: The id of a hold of the same customer. That hold ends, and this order takes over the units
                that it needs.
            ship: Whether paid units stay on hand, as `committed`, until they are shipped. By default they leave
                with the sale.
            tax_included: Whether the prices contain the lines' `tax`. By default the tax is added.
            tax_region: A label by which reports group the tax, such as `FR` or `reverse-charge`. It has no white
                space at an end and no invisible character. The lines need a `tax_rate`.
            wallet_amount: The part of the total that the wallet pays at once. Allowed only if `payment` is
                `external` or `invoice`.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}", customer, id),
                body={
                    "lines": lines,
                    "payment": payment,
                    "currency": currency,
                    "discount": discount,
                    "due_at": due_at,
                    "expected_total": expected_total,
                    "hold_seconds": hold_seconds,
                    "metadata": metadata,
                    "reference": reference,
                    "replaces": replaces,
                    "ship": ship,
                    "tax_included": tax_included,
                    "tax_region": tax_region,
                    "wallet_amount": wallet_amount,
                },
                idempotency_key=idempotency_key,
            ),
        )

    async def capture_order(
        self, customer: str, id: str, *, reference: str | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
        provider.

        Args:
            reference: The payment provider's id of the payment. A repeated capture must send the same id.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/capture", customer, id),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def extend_order(
        self, customer: str, id: str, *, expires_at: datetime | str, idempotency_key: str | None = None
    ) -> types.Order:
        """Move the end of a hold to a later time."""
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/extend", customer, id),
                body={"expires_at": expires_at},
                idempotency_key=idempotency_key,
            ),
        )

    async def record_payment(
        self,
        customer: str,
        id: str,
        payment: str,
        *,
        amount: Decimal | str,
        reason: str,
        via: Literal["provider", "wallet", "other"],
        if_version: int | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Record money that has moved for an order, such as the transfer for an invoice, or a chargeback.

        Args:
            amount: Positive if the money came to the shop, and negative if it went to the customer.
            reason: Why, for people.
            via: `provider` is for money that the provider has withdrawn or returned, as in a chargeback. With
                `wallet`, kassa moves store credit. `other` is for a bank transfer, or cash.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: The provider's or the bank's id of the payment.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/payments/{}", customer, id, payment),
                body={"amount": amount, "reason": reason, "via": via, "if_version": if_version, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def refund_order(
        self,
        customer: str,
        id: str,
        refund: str,
        *,
        reason: str,
        amount: Decimal | str | None = None,
        if_version: int | None = None,
        lines: Sequence[types.RefundLine] | None = None,
        reference: str | None = None,
        settled: bool | None = None,
        tax: Decimal | str | None = None,
        taxes: Sequence[types.RefundTax] | None = None,
        to: str | None = None,
        unshipped: bool | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset
        first.

        Args:
            reason: Why, for people.
            amount: The money to refund. The default is the units' part of their lines' totals, and at most the
                unrefunded part of the order's total. An order is in doubt if it has a discount and no currency, or
                a standing refund above the value of its lines, which is 0 without lines. Such an order has a
                default only for all remaining units, and only if every earlier refund with lines stands and has
                paid at least their value. Otherwise the answer is `amount_needed`.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: With `settled`: the provider's id of the refund or of the dispute.
            settled: Records a refund that the provider has already paid, if you know what the money was for.
                Otherwise record a payment. It needs `amount` or `taxes`, and cannot go with `to`.
            tax: The tax that `amount` contains. Allowed only with `amount`. By default, the amount has the tax rate
                of the refunded lines. Without lines, and below cluster level 4, the amount has the tax rate of the
                rest of the order. An order with several rates takes `taxes` instead.
            taxes: For an order with rates: the money to refund at each rate. This counts as an `amount`, and an
                `amount` beside it must be its sum. By default, the money goes to the rates of the refunded units,
                or else to all rates. If the order is in doubt and the units have several rates, an `amount` needs
                this field, unless it is 0, their value, or all that is left.
            to: What the customer owes is always offset first. `wallet` makes all the rest store credit. By default
                the provider pays back first, and the wallet gets only what it has paid.
            unshipped: Cancels units that have not been shipped. Without `lines`, all such units are cancelled, and
                if nothing has been shipped, also the lines without stock.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/refunds/{}", customer, id, refund),
                body={
                    "reason": reason,
                    "amount": amount,
                    "if_version": if_version,
                    "lines": lines,
                    "reference": reference,
                    "settled": settled,
                    "tax": tax,
                    "taxes": taxes,
                    "to": to,
                    "unshipped": unshipped,
                },
                idempotency_key=idempotency_key,
            ),
        )

    async def fail_refund(
        self,
        customer: str,
        id: str,
        refund: str,
        *,
        reason: str,
        if_version: int | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
        money.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/refunds/{}/fail", customer, id, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    async def void_refund(
        self,
        customer: str,
        id: str,
        refund: str,
        *,
        reason: str,
        if_version: int | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
        recalls nothing from the provider.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/refunds/{}/void", customer, id, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    async def release_order(self, customer: str, id: str, *, idempotency_key: str | None = None) -> types.Order:
        """End a hold, and make sure that the order is never paid."""
        return decode(
            types.Order,
            await self.request(
                "POST", path("/v1/customers/{}/orders/{}/release", customer, id), idempotency_key=idempotency_key
            ),
        )

    async def ship_order(
        self,
        customer: str,
        id: str,
        shipment: str,
        *,
        if_version: int | None = None,
        lines: Sequence[types.ShipmentLine] | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Ship committed units.

        Args:
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            lines: The default is all units that are left to ship.
            reference: The carrier's tracking number, for example.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/shipments/{}", customer, id, shipment),
                body={"if_version": if_version, "lines": lines, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def track_shipment(
        self, customer: str, id: str, shipment: str, *, reference: str, idempotency_key: str | None = None
    ) -> types.Order:
        """Give a tracking number to a shipment that has none.

        Args:
            reference: The carrier's tracking number. It cannot be changed afterwards.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/customers/{}/orders/{}/shipments/{}/reference", customer, id, shipment),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def void_shipment(
        self,
        customer: str,
        id: str,
        shipment: str,
        *,
        reason: str,
        if_version: int | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Take back a shipment whose parcel never left.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/customers/{}/orders/{}/shipments/{}/void", customer, id, shipment),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    def list_events(
        self,
        *,
        limit: int | None = None,
        cursor: str | None = None,
        from_: str | None = None,
        part: str | None = None,
        type: Sequence[str] | None = None,
    ) -> AsyncList[types.Event]:
        """Follow every change of all accounts.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            from_: Without a cursor: `start` (the default), `now`, or a time in RFC 3339.
            part: `i/n` reads every n-th shard, so that n readers share the feed.
            type: Only events of these types, such as `kassa.order.paid` or `kassa.stock.*`. Send them with each
                page.
        """
        return AsyncList(
            self,
            types.Event,
            "/v1/events",
            {"limit": limit, "cursor": cursor, "from": from_, "part": part, "type": type},
        )

    def list_items(
        self,
        *,
        limit: int | None = None,
        cursor: str | None = None,
        id: Sequence[str] | None = None,
        available_below: int | None = None,
    ) -> AsyncList[types.Item]:
        """List items.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            id: Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones
                are left out.
            available_below: Only items with fewer available units, at all their locations together. Send it with
                each page.
        """
        return AsyncList(
            self,
            types.Item,
            "/v1/items",
            {"limit": limit, "cursor": cursor, "id": id, "available_below": available_below},
        )

    async def put_items(
        self, rows: Iterable[types.ItemRow], *, idempotency_key: str | None = None
    ) -> BulkResult[types.Item, types.RefusedItem]:
        """Create or change any number of items. Each is done or refused by itself."""
        return await Bulk(types.Item, types.RefusedItem, "/v1/items", "rows", rows, idempotency_key).send_async(self)

    async def get_item(self, sku: str) -> types.Item:
        """Show an item."""
        return decode(types.Item, await self.request("GET", path("/v1/items/{}", sku)))

    async def put_item(
        self,
        sku: str,
        *,
        for_sale: bool | None = None,
        if_version: int | None = None,
        locations: Sequence[str] | None = None,
        name: str | None = None,
        price: Decimal | str | None = None,
        prices: Mapping[str, Decimal | str] | None = None,
        idempotency_key: str | None = None,
    ) -> types.Item:
        """Create an item, or set its name, its prices, its locations and whether it is for sale.

        Args:
            for_sale: `false` refuses new purchases and checkouts, while holds and shipments go on. A new item is
                for sale.
            if_version: The request is refused unless the item's current `version` equals this number. An item that
                does not exist has version 0.
            locations: The ids of locations to add, unless the item has them. A location is never removed, and an
                item takes 64.
            name: A name for people to read, of up to 256 bytes. The empty text removes the name.
            price: The price in the unnamed currency.
            prices: Up to 16 prices, by codes of ISO 4217. The object replaces all of the item's prices in named
                currencies.
        """
        return decode(
            types.Item,
            await self.request(
                "PUT",
                path("/v1/items/{}", sku),
                body={
                    "for_sale": for_sale,
                    "if_version": if_version,
                    "locations": locations,
                    "name": name,
                    "price": price,
                    "prices": prices,
                },
                idempotency_key=idempotency_key,
            ),
        )

    async def get_stock_adjustment(self, sku: str, id: str) -> types.Entry:
        """Show an adjustment of stock."""
        return decode(types.Entry, await self.request("GET", path("/v1/items/{}/adjustments/{}", sku, id)))

    async def adjust_stock(
        self,
        sku: str,
        id: str,
        *,
        reason: str,
        count: int | None = None,
        delta: int | None = None,
        from_: str | None = None,
        if_version: int | None = None,
        location: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Entry:
        """Add, take, count or transfer units.

        Args:
            reason: Why, for people.
            count: Sets the stock to the number of units counted in the warehouse. Include the units that are held
                or committed.
            delta: The number of units to add. A negative number takes units away.
            from_: Makes a positive `delta` a transfer of available units from this location. The empty text names
                the unnamed location.
            if_version: The request is refused unless the current `version` of the item, or of `location`, equals
                this number.
            location: The location whose units change. The default is the unnamed location.
        """
        return decode(
            types.Entry,
            await self.request(
                "PUT",
                path("/v1/items/{}/adjustments/{}", sku, id),
                body={
                    "reason": reason,
                    "count": count,
                    "delta": delta,
                    "from": from_,
                    "if_version": if_version,
                    "location": location,
                },
                idempotency_key=idempotency_key,
            ),
        )

    def list_item_entries(
        self, sku: str, *, limit: int | None = None, cursor: str | None = None, location: str | None = None
    ) -> AsyncList[types.Entry]:
        """List an item's entries, newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            location: List the entries of this location of the item.
        """
        return AsyncList(
            self,
            types.Entry,
            path("/v1/items/{}/entries", sku),
            {"limit": limit, "cursor": cursor, "location": location},
        )

    def find_orders(
        self,
        *,
        limit: int | None = None,
        cursor: str | None = None,
        id: str | None = None,
        reference: str | None = None,
        state: Literal["held"] | None = None,
        fulfilment: Literal["open"] | None = None,
        from_: datetime | str | None = None,
        to: datetime | str | None = None,
        sku: str | None = None,
        order: Literal["newest", "oldest"] | None = None,
        outstanding: Literal["nonzero"] | None = None,
    ) -> AsyncList[types.Order]:
        """Find orders of all customers, by default newest first.

        Args:
            limit: The most elements of the page.
            cursor: The `cursor` of the page before.
            id: Only orders with this id, of any customer.
            reference: Only orders with this payment reference.
            state: Only open holds. It cannot go with `fulfilment`.
            fulfilment: Only orders with units to ship, partly shipped ones too.
            from_: Only orders that were created at or after this time.
            to: Only orders that were created before this time.
            sku: Only orders that hold units of this item, or have some left to ship. It needs `state` or
                `fulfilment`.
            order: Which orders come first. The default is `newest`.
            outstanding: Only orders on which the customer or the shop owes money. It cannot go with `state`.
        """
        return AsyncList(
            self,
            types.Order,
            "/v1/orders",
            {
                "limit": limit,
                "cursor": cursor,
                "id": id,
                "reference": reference,
                "state": state,
                "fulfilment": fulfilment,
                "from": from_,
                "to": to,
                "sku": sku,
                "order": order,
                "outstanding": outstanding,
            },
        )

    async def place_orders(
        self, orders: Iterable[types.PurchaseRow], *, idempotency_key: str | None = None
    ) -> BulkResult[types.Order, types.RefusedPurchase]:
        """Make any number of purchases. Each is done or refused by itself."""
        return await Bulk(
            types.Order, types.RefusedPurchase, "/v1/orders", "orders", orders, idempotency_key
        ).send_async(self)

    async def get_order_by_ref(self, ref: str) -> types.Order:
        """Show an order."""
        return decode(types.Order, await self.request("GET", path("/v1/orders/{}", ref)))

    async def capture_order_by_ref(
        self, ref: str, *, reference: str | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
        provider.

        Args:
            reference: The payment provider's id of the payment. A repeated capture must send the same id.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/orders/{}/capture", ref),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def extend_order_by_ref(
        self, ref: str, *, expires_at: datetime | str, idempotency_key: str | None = None
    ) -> types.Order:
        """Move the end of a hold to a later time."""
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/orders/{}/extend", ref),
                body={"expires_at": expires_at},
                idempotency_key=idempotency_key,
            ),
        )

    async def record_payment_by_ref(
        self,
        ref: str,
        payment: str,
        *,
        amount: Decimal | str,
        reason: str,
        via: Literal["provider", "wallet", "other"],
        if_version: int | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Record money that has moved for an order, such as the transfer for an invoice, or a chargeback.

        Args:
            amount: Positive if the money came to the shop, and negative if it went to the customer.
            reason: Why, for people.
            via: `provider` is for money that the provider has withdrawn or returned, as in a chargeback. With
                `wallet`, kassa moves store credit. `other` is for a bank transfer, or cash.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: The provider's or the bank's id of the payment.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/orders/{}/payments/{}", ref, payment),
                body={"amount": amount, "reason": reason, "via": via, "if_version": if_version, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def refund_order_by_ref(
        self,
        ref: str,
        refund: str,
        *,
        reason: str,
        amount: Decimal | str | None = None,
        if_version: int | None = None,
        lines: Sequence[types.RefundLine] | None = None,
        reference: str | None = None,
        settled: bool | None = None,
        tax: Decimal | str | None = None,
        taxes: Sequence[types.RefundTax] | None = None,
        to: str | None = None,
        unshipped: bool | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset
        first.

        Args:
            reason: Why, for people.
            amount: The money to refund. The default is the units' part of their lines' totals, and at most the
                unrefunded part of the order's total. An order is in doubt if it has a discount and no currency, or
                a standing refund above the value of its lines, which is 0 without lines. Such an order has a
                default only for all remaining units, and only if every earlier refund with lines stands and has
                paid at least their value. Otherwise the answer is `amount_needed`.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            reference: With `settled`: the provider's id of the refund or of the dispute.
            settled: Records a refund that the provider has already paid, if you know what the money was for.
                Otherwise record a payment. It needs `amount` or `taxes`, and cannot go with `to`.
            tax: The tax that `amount` contains. Allowed only with `amount`. By default, the amount has the tax rate
                of the refunded lines. Without lines, and below cluster level 4, the amount has the tax rate of the
                rest of the order. An order with several rates takes `taxes` instead.
            taxes: For an order with rates: the money to refund at each rate. This counts as an `amount`, and an
                `amount` beside it must be its sum. By default, the money goes to the rates of the refunded units,
                or else to all rates. If the order is in doubt and the units have several rates, an `amount` needs
                this field, unless it is 0, their value, or all that is left.
            to: What the customer owes is always offset first. `wallet` makes all the rest store credit. By default
                the provider pays back first, and the wallet gets only what it has paid.
            unshipped: Cancels units that have not been shipped. Without `lines`, all such units are cancelled, and
                if nothing has been shipped, also the lines without stock.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/orders/{}/refunds/{}", ref, refund),
                body={
                    "reason": reason,
                    "amount": amount,
                    "if_version": if_version,
                    "lines": lines,
                    "reference": reference,
                    "settled": settled,
                    "tax": tax,
                    "taxes": taxes,
                    "to": to,
                    "unshipped": unshipped,
                },
                idempotency_key=idempotency_key,
            ),
        )

    async def fail_refund_by_ref(
        self, ref: str, refund: str, *, reason: str, if_version: int | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
        money.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/orders/{}/refunds/{}/fail", ref, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    async def void_refund_by_ref(
        self, ref: str, refund: str, *, reason: str, if_version: int | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
        recalls nothing from the provider.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/orders/{}/refunds/{}/void", ref, refund),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    async def release_order_by_ref(self, ref: str, *, idempotency_key: str | None = None) -> types.Order:
        """End a hold, and make sure that the order is never paid."""
        return decode(
            types.Order, await self.request("POST", path("/v1/orders/{}/release", ref), idempotency_key=idempotency_key)
        )

    async def ship_order_by_ref(
        self,
        ref: str,
        shipment: str,
        *,
        if_version: int | None = None,
        lines: Sequence[types.ShipmentLine] | None = None,
        reference: str | None = None,
        idempotency_key: str | None = None,
    ) -> types.Order:
        """Ship committed units.

        Args:
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
            lines: The default is all units that are left to ship.
            reference: The carrier's tracking number, for example.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/orders/{}/shipments/{}", ref, shipment),
                body={"if_version": if_version, "lines": lines, "reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def track_shipment_by_ref(
        self, ref: str, shipment: str, *, reference: str, idempotency_key: str | None = None
    ) -> types.Order:
        """Give a tracking number to a shipment that has none.

        Args:
            reference: The carrier's tracking number. It cannot be changed afterwards.
        """
        return decode(
            types.Order,
            await self.request(
                "PUT",
                path("/v1/orders/{}/shipments/{}/reference", ref, shipment),
                body={"reference": reference},
                idempotency_key=idempotency_key,
            ),
        )

    async def void_shipment_by_ref(
        self, ref: str, shipment: str, *, reason: str, if_version: int | None = None, idempotency_key: str | None = None
    ) -> types.Order:
        """Take back a shipment whose parcel never left.

        Args:
            reason: Why, for people.
            if_version: The request is refused unless the order's current `version` equals this number. A repeat
                ignores this field.
        """
        return decode(
            types.Order,
            await self.request(
                "POST",
                path("/v1/orders/{}/shipments/{}/void", ref, shipment),
                body={"reason": reason, "if_version": if_version},
                idempotency_key=idempotency_key,
            ),
        )

    async def report_sales(
        self, *, from_: date | str | None = None, to: date | str | None = None, zone: str | None = None
    ) -> types.SalesReport:
        """Sum sales and refunds by day and currency.

        Args:
            from_: The first day, by default `to`. A report covers at most 92 days.
            to: The last day, by default today.
            zone: The time zone of the days, such as `Europe/Berlin`. The default is UTC.
        """
        return decode(
            types.SalesReport,
            await self.request("GET", "/v1/reports/sales", query={"from": from_, "to": to, "zone": zone}),
        )
