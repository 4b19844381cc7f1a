"""Disputes, which localstripe lacks. A test plays the customer's bank, through the routes under `/_config`."""
# mypy: disable-error-code="import-not-found,import-untyped"

import time
from collections import defaultdict

from aiohttp import web
from faults import broken, report
from localstripe.resources import List, PaymentIntent, StripeObject


class Dispute(StripeObject):  # type: ignore[misc]
    object = "dispute"
    _id_prefix = "du_"

    def __init__(self, payment_intent: str, amount: int) -> None:
        self.currency = PaymentIntent._api_retrieve(payment_intent).currency
        super().__init__()
        self.payment_intent = payment_intent
        self.amount = amount
        self.reason = "fraudulent"
        self.status = "warning_needs_response"
        self.is_charge_refundable = True
        self.balance_transactions: list[object] = []
        by_payment[payment_intent].append(self)
        report("charge.dispute.created", self)

    def _advance(self, status: str, amount: int | None = None, currency: str | None = None) -> None:
        """`amount` is added to the shop's balance, which may have another `currency`."""
        self.status = status
        self.is_charge_refundable = status == "won" or status.startswith("warning_")
        events = ["closed" if status in ("won", "lost", "warning_closed") else "updated"]
        if amount is not None and "balance transactions" not in broken:
            # Earlier events share the old list, and must not change.
            transaction = {"amount": amount, "currency": currency or self.currency, "created": int(time.time())}
            self.balance_transactions = [*self.balance_transactions, transaction]
            events.append("funds_withdrawn" if amount < 0 else "funds_reinstated")
        for event in events:
            report(f"charge.dispute.{event}", self)


by_payment: defaultdict[str, list[Dispute]] = defaultdict(list)


def dispute_test_card(card: str, payment: str, amount: int) -> None:
    """Two of Stripe's test cards are disputed as soon as they are charged."""
    if card in ("pm_card_createDispute", "pm_card_createDisputeInquiry"):
        dispute = Dispute(payment, amount)
        if card == "pm_card_createDispute" or "inquiries" in broken:
            dispute._advance("needs_response", -amount)


async def list_disputes(request: web.Request) -> web.Response:
    page = List(request.path, request.query.get("limit"), request.query.get("starting_after"))
    payment = request.query.get("payment_intent")
    page._list = by_payment[payment] if payment else [it for disputes in by_payment.values() for it in disputes]
    return web.json_response(page._export())


async def submit_evidence(request: web.Request) -> web.Response:
    dispute = Dispute._api_retrieve(request.match_info["id"])
    if (await request.post()).get("evidence[uncategorized_text]") == "winning_evidence":
        dispute._advance("won", dispute.amount)
    return web.json_response(dispute._export())


async def open_inquiry(request: web.Request) -> web.Response:
    return web.json_response(Dispute(**await request.json())._export())


async def advance(request: web.Request) -> web.Response:
    dispute = Dispute._api_retrieve(request.match_info["id"])
    dispute._advance(**await request.json())
    return web.json_response(dispute._export())


ROUTES = [
    web.get("/v1/disputes", list_disputes),
    web.post("/v1/disputes/{id}", submit_evidence),
    web.post("/_config/disputes", open_inquiry),
    web.post("/_config/disputes/{id}", advance),
]
