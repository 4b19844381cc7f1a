"""Disputes, which localstripe lacks. A test plays the customer's bank, through the routes under `/_config`."""
# mypy: disable-error-code="import-not-found,import-untyped"

from aiohttp import web
from localstripe.resources import Event, List, PaymentIntent, StripeObject, store
from localstripe.webhooks import schedule_webhook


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
        self.balance_transactions: list[dict[str, int | str]] = []


def of_payment(intent_id: str | None) -> list[Dispute]:
    return [it for it in store.values() if isinstance(it, Dispute) and intent_id in (None, it.payment_intent)]


async def list_disputes(request: web.Request) -> web.Response:
    page = List(request.path, request.query.get("limit"), request.query.get("starting_after"))
    page._list = of_payment(request.query.get("payment_intent"))
    return web.json_response(page._export())


async def open_inquiry(request: web.Request) -> web.Response:
    dispute = Dispute(**await request.json())
    schedule_webhook(Event("charge.dispute.created", dispute))
    return web.json_response(dispute._export())


async def advance(request: web.Request) -> web.Response:
    """Sets the `status`. An `amount` is added to the shop's balance, which may have another `currency`."""
    dispute, change = Dispute._api_retrieve(request.match_info["id"]), await request.json()
    dispute.status = change.pop("status")
    dispute.is_charge_refundable = dispute.status == "won" or dispute.status.startswith("warning_")
    events = ["closed" if dispute.status in ("won", "lost", "warning_closed") else "updated"]
    if "amount" in change:
        # Earlier events share the old list, and must not change.
        dispute.balance_transactions = [*dispute.balance_transactions, {"currency": dispute.currency, **change}]
        events.append("funds_withdrawn" if change["amount"] < 0 else "funds_reinstated")
    for event in events:
        schedule_webhook(Event(f"charge.dispute.{event}", dispute))
    return web.json_response(dispute._export())


ROUTES = [
    web.get("/v1/disputes", list_disputes),
    web.post("/_config/disputes", open_inquiry),
    web.post("/_config/disputes/{id}", advance),
]
