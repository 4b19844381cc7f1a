"""By itself, localstripe charges any amount, captures a cancelled payment, and reports no authorization or cancellation.

It also takes a card only when a payment is created, and ends each debit after half a second.
"""
# mypy: disable-error-code="import-not-found,import-untyped"

from collections.abc import Awaitable, Callable
from typing import Any

from aiohttp import web
from disputes import dispute_test_card
from faults import broken, publish, report
from localstripe import resources
from localstripe.errors import UserError
from localstripe.resources import Charge, PaymentIntent, PaymentMethod
from localstripe.server import get_post_data

Handler = Callable[[web.Request], Awaitable[web.Response]]

AMOUNT_MIN = 30
# Stripe's test cards that localstripe lacks. All of them are authorized like a good card.
TEST_CARDS = ("pm_card_createDispute", "pm_card_createDisputeInquiry", "pm_card_refundFail")
# The stand-in's own name for a debit, which stays `processing` until a test ends it.
DEBIT = "pm_stand_in_debit"
# Fields that shops often send, and that change nothing here.
UNUSED_FIELDS = (
    "allowed_payment_method_types",
    "automatic_payment_methods",
    "description",
    "off_session",
    "receipt_email",
    "return_url",
    "shipping",
    "statement_descriptor_suffix",
)


def card_of(intent: Any) -> str:
    return getattr(intent, "_card", "")


def without_unused(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if name not in UNUSED_FIELDS}


def capture_method_of_cards(options: Any) -> str:
    """In `payment_method_options`. If it is set, it overrides the payment's own `capture_method` for cards."""
    card = options.get("card") if isinstance(options, dict) else None
    return str(card.get("capture_method", "")) if isinstance(card, dict) else ""


def options_in(fields: dict[str, Any]) -> Any:
    options = fields.get("payment_method_options") or {}
    if capture_method_of_cards(options) not in ("", "manual"):
        raise UserError(400, "payment_method_options.card.capture_method must be manual.")
    return options


def attach(intent: Any, card: str) -> None:
    method = "pm_card_visa" if card in (*TEST_CARDS, DEBIT) else card
    PaymentMethod._api_retrieve(method)
    intent.payment_method, intent._card, intent.latest_charge = method, card, None


def confirm(intent: Any, card: str) -> None:
    """What Stripe.js or Checkout's page does. After a decline, the customer may try again."""
    if intent.status not in ("requires_payment_method", "requires_confirmation"):
        raise UserError(400, f"The PaymentIntent's status is {intent.status}, so it cannot be confirmed.")
    if not card:
        raise UserError(400, "The confirmation needs a payment_method, such as pm_card_visa.")
    if card == DEBIT and intent.capture_method == "manual":
        raise UserError(400, "A debit cannot be captured manually.")
    attach(intent, card)
    if card == DEBIT:
        # A new charge is pending.
        intent.latest_charge = Charge(amount=intent.amount, currency=intent.currency, source=intent.payment_method)
        report("payment_intent.processing", intent)
        return
    intent._confirm(on_failure_now=intent._report_failure)
    if intent.status == "requires_capture":
        report("payment_intent.amount_capturable_updated", intent)
    elif intent.status == "succeeded":
        dispute_test_card(card, intent.id, intent.amount)


async def end_debit(request: web.Request) -> web.Response:
    """For tests: the bank answers, with the status `succeeded` or `failed`."""
    intent = PaymentIntent._api_retrieve(request.match_info["id"])
    if intent.status != "processing":
        raise UserError(400, f"The PaymentIntent's status is {intent.status}, and must be processing.")
    intent.latest_charge.status = request.match_info["status"]
    report("payment_intent.succeeded" if intent.status == "succeeded" else "payment_intent.payment_failed", intent)
    return web.Response()


async def follow_stripes_rules(request: web.Request, handler: Handler) -> web.Response:
    match [request.method, *request.path.split("/")[2:]]:
        case ["POST", "payment_intents", intent_id, "capture"]:
            intent = PaymentIntent._api_retrieve(intent_id)
            if intent.status != "requires_capture" and "captures" in broken:
                return web.json_response(intent._export())
            if intent.status != "requires_capture":
                raise UserError(400, f"The PaymentIntent's status is {intent.status}, and must be requires_capture.")
            if "partial captures" not in broken:
                intent._received = int(str((await request.post()).get("amount_to_capture", intent.amount)))
            answer = await handler(request)
            dispute_test_card(card_of(intent), intent.id, intent.amount)
            return web.json_response(intent._export(), status=answer.status)
        case ["POST", "payment_intents", intent_id, "confirm"]:
            intent = PaymentIntent._api_retrieve(intent_id)
            fields = without_unused(await get_post_data(request) or {})
            card = fields.pop("payment_method", card_of(intent) or intent.payment_method)
            if fields:
                raise UserError(400, f"Unexpected {', '.join(fields)}")
            confirm(intent, card)
            return web.json_response(intent._export())
        case ["POST", "payment_intents", intent_id, "cancel"]:
            intent = PaymentIntent._api_retrieve(intent_id)
            if hasattr(intent, "_session") and intent.status != "requires_capture":
                raise UserError(
                    400, "The PaymentIntent of a Checkout Session can be cancelled only while it is authorized."
                )
            answer = await handler(request)
            report("payment_intent.canceled", intent)
            return answer
        case ["POST", "payment_intents", intent_id] if "metadata" in broken:
            PaymentIntent._api_retrieve(intent_id).metadata = {}
    return await handler(request)


def patch_localstripe() -> None:
    create, create_charge = PaymentIntent._api_create, PaymentIntent._create_charge

    def create_and_confirm(payment_method: str = "", **fields: Any) -> Any:
        amount, is_confirmed = int(fields.get("amount", 0)), str(fields.pop("confirm", "")).lower() == "true"
        if amount < AMOUNT_MIN and "minimum" not in broken:
            raise UserError(400, "The amount is below the minimum.", {"code": "amount_too_small"})
        if fields.get("currency") == "isk" and amount % 100 and "units" not in broken:
            raise UserError(400, "An amount in ISK must be divisible by 100.")
        options = options_in(fields)
        intent = create(**without_unused(fields))
        intent.payment_method_options = options
        if is_confirmed:
            confirm(intent, payment_method)
        elif payment_method:
            attach(intent, payment_method)
        return intent

    def charge_or_authorize(intent: Any, on_failure_now: Callable[[], None]) -> None:
        is_card = PaymentMethod._api_retrieve(intent.payment_method).type == "card"
        own_method = intent.capture_method
        # localstripe reads only this field. At Stripe, the option leaves the field as it is.
        if is_card and capture_method_of_cards(getattr(intent, "payment_method_options", None)):
            intent.capture_method = "manual"
        try:
            create_charge(intent, on_failure_now)
        finally:
            intent.capture_method = own_method

    PaymentIntent._api_create = staticmethod(create_and_confirm)
    PaymentIntent._create_charge = charge_or_authorize
    # localstripe's own events must heed the broken rules too.
    resources.schedule_webhook = publish
    PaymentIntent.amount_received = property(
        lambda intent: getattr(intent, "_received", intent.amount) if intent.status == "succeeded" else 0
    )
    # localstripe declines Stripe's usual test cards only when they are saved for a customer.
    PaymentMethod._charging_is_declined = PaymentMethod._attaching_is_declined


ROUTES = [web.post("/_config/debits/{id}/{status:succeeded|failed}", end_debit)]
