"""Checkout Sessions in the mode `payment`, which localstripe lacks. A session's `url` is a page with a button for each way to pay."""
# mypy: disable-error-code="import-not-found,import-untyped"

import time
from typing import Any

import payments
from aiohttp import web
from localstripe.errors import UserError
from localstripe.resources import List, PaymentIntent, StripeObject, TaxRate, store
from localstripe.server import get_post_data

SECONDS_MIN, SECONDS_MAX = 30 * 60, 24 * 3600
METHODS = ("pm_card_visa", "pm_card_visa_chargeDeclined", payments.DEBIT)


def field_that_changes_amount(fields: dict[str, Any]) -> str | None:
    """The stand-in's customer takes the first way of shipping, enters no promotion code, and changes no quantity."""
    lines = fields["line_items"]
    for option in (fields.get("shipping_options") or [])[:1]:
        if str(option.get("shipping_rate_data", {}).get("fixed_amount", {}).get("amount")) != "0":
            return "shipping_options"
    has_tax = str((fields.get("automatic_tax") or {}).get("enabled")).lower() == "true"
    if has_tax and any(line["price_data"].get("tax_behavior") != "inclusive" for line in lines):
        return "automatic_tax"
    rates = (TaxRate._api_retrieve(rate) for line in lines for rate in line.get("tax_rates") or [])
    if any(rate.percentage and not rate.inclusive for rate in rates):
        return "tax_rates"
    return "discounts" if fields.get("discounts") else None


class Session(StripeObject):  # type: ignore[misc]
    object = "checkout.session"
    _id_prefix = "cs_test_"

    def __init__(self, origin: str, fields: dict[str, Any]) -> None:
        now = int(time.time())
        try:
            prices = [(line["price_data"], int(line["quantity"])) for line in fields["line_items"]]
            amount = sum(int(price["unit_amount"]) * quantity for price, quantity in prices)
            currency, success_url = prices[0][0]["currency"], fields["success_url"]
            expires_at = int(fields.get("expires_at", now + SECONDS_MAX))
        except (KeyError, TypeError, ValueError) as error:
            raise UserError(400, f"The stand-in needs success_url, and line_items with price_data: {error}") from error
        if fields.get("mode") != "payment":
            raise UserError(400, "The stand-in knows only the mode payment.")
        if name := field_that_changes_amount(fields):
            raise UserError(400, f"{name} would change the amount, which the stand-in cannot work out.")
        options = payments.options_in(fields)
        if not SECONDS_MIN <= expires_at - now <= SECONDS_MAX:
            raise UserError(400, "expires_at must be between 30 minutes and 24 hours from now.")
        super().__init__()
        self.mode, self.amount_total, self.currency = "payment", amount, currency
        self.success_url, self.expires_at = success_url, expires_at
        self.client_reference_id = fields.get("client_reference_id")
        self.metadata = fields.get("metadata", {})
        self.url = f"{origin}/_config/checkout/{self.id}"
        self.status = "open"
        # As at Stripe, the payment exists only once the customer tries to pay.
        self.payment_intent: str | None = None
        self._payment_fields = {**fields.get("payment_intent_data", {}), "payment_method_options": options}

    @property
    def payment_status(self) -> str:
        is_paid = self.payment_intent and PaymentIntent._api_retrieve(self.payment_intent).status == "succeeded"
        return "paid" if is_paid else "unpaid"

    def _pay(self, method: str) -> None:
        if self.status != "open" or time.time() > self.expires_at:
            raise UserError(400, "The session is complete or has expired.")
        if self.payment_intent is None:
            intent = PaymentIntent._api_create(amount=self.amount_total, currency=self.currency, **self._payment_fields)
            intent._session, self.payment_intent = self.id, intent.id
        payments.confirm(PaymentIntent._api_retrieve(self.payment_intent), method)
        self.status = "complete"


async def create(request: web.Request) -> web.Response:
    return web.json_response(Session(str(request.url.origin()), await get_post_data(request) or {})._export())


async def retrieve(request: web.Request) -> web.Response:
    return web.json_response(Session._api_retrieve(request.match_info["id"])._export())


async def expire(request: web.Request) -> web.Response:
    session = Session._api_retrieve(request.match_info["id"])
    if session.status != "open":
        raise UserError(400, f"The session's status is {session.status}, and must be open.")
    session.status = "expired"
    return web.json_response(session._export())


async def list_sessions(request: web.Request) -> web.Response:
    page = List(request.path, request.query.get("limit"), request.query.get("starting_after"))
    payment = request.query.get("payment_intent")
    sessions = (it for it in reversed(store.values()) if isinstance(it, Session))
    page._list = [it for it in sessions if payment in (None, it.payment_intent)]
    return web.json_response(page._export())


async def show_page(request: web.Request) -> web.Response:
    Session._api_retrieve(request.match_info["id"])
    buttons = " ".join(f'<button name="payment_method" value="{it}">{it}</button>' for it in METHODS)
    page = f'<!doctype html><title>Checkout</title><form method="post">Pay with {buttons}</form>'
    return web.Response(text=page, content_type="text/html")


async def pay(request: web.Request) -> web.Response:
    session = Session._api_retrieve(request.match_info["id"])
    session._pay(str((await request.post()).get("payment_method", "")))
    return web.Response(
        status=303, headers={"Location": session.success_url.replace("{CHECKOUT_SESSION_ID}", session.id)}
    )


ROUTES = [
    web.post("/v1/checkout/sessions", create),
    web.get("/v1/checkout/sessions", list_sessions),
    web.get("/v1/checkout/sessions/{id}", retrieve),
    web.post("/v1/checkout/sessions/{id}/expire", expire),
    # localstripe asks for a key on all other paths, and a browser has none.
    web.get("/_config/checkout/{id}", show_page),
    web.post("/_config/checkout/{id}", pay),
]
