"""By itself, localstripe charges any amount, captures a cancelled payment, and reports no authorization or cancellation."""
# mypy: disable-error-code="import-not-found,import-untyped"

from collections.abc import Awaitable, Callable
from typing import Any

from aiohttp import web
from disputes import dispute_test_card
from faults import broken, report
from localstripe.errors import UserError
from localstripe.resources import PaymentIntent, PaymentMethod

Handler = Callable[[web.Request], Awaitable[web.Response]]

AMOUNT_MIN = 30
# Stripe's test cards that localstripe lacks. All of them are authorized like a good card.
TEST_CARDS = ("pm_card_createDispute", "pm_card_createDisputeInquiry", "pm_card_refundFail")


def card_of(intent: Any) -> str:
    return getattr(intent, "_card", "")


async def follow_stripes_rules(request: web.Request, handler: Handler) -> web.Response:
    match [request.method, *request.path.split("/")[2:]]:
        case ["POST", "payment_intents", intent_id, "capture"]:
            intent = PaymentIntent._api_retrieve(intent_id)
            if intent.status != "requires_capture" and "captures" in broken:
                return web.json_response(intent._export())
            if intent.status != "requires_capture":
                raise UserError(400, f"The PaymentIntent's status is {intent.status}, and must be requires_capture.")
            answer = await handler(request)
            intent._received = int(str((await request.post()).get("amount_to_capture", intent.amount)))
            dispute_test_card(card_of(intent), intent.id, intent.amount)
            return web.json_response(intent._export(), status=answer.status)
        case ["POST", "payment_intents", intent_id, "cancel"]:
            answer = await handler(request)
            report("payment_intent.canceled", PaymentIntent._api_retrieve(intent_id))
            return answer
        case ["POST", "payment_intents", intent_id] if "metadata" in broken:
            PaymentIntent._api_retrieve(intent_id).metadata = {}
    return await handler(request)


def patch_localstripe() -> None:
    create = PaymentIntent._api_create

    def create_and_report(allowed_payment_method_types: object = None, **fields: Any) -> Any:
        amount, card = int(fields.get("amount", 0)), fields.get("payment_method", "")
        if amount < AMOUNT_MIN and "minimum" not in broken:
            raise UserError(400, "The amount is below the minimum.", {"code": "amount_too_small"})
        if fields.get("currency") == "isk" and amount % 100 and "units" not in broken:
            raise UserError(400, "An amount in ISK must be divisible by 100.")
        if card in TEST_CARDS:
            fields["payment_method"] = "pm_card_visa"
        intent = create(**{"payment_method_types": allowed_payment_method_types, **fields})
        intent._card = card
        if intent.status == "requires_capture":
            report("payment_intent.amount_capturable_updated", intent)
        return intent

    PaymentIntent._api_create = staticmethod(create_and_report)
    PaymentIntent.amount_received = property(
        lambda intent: getattr(intent, "_received", intent.amount) if intent.status == "succeeded" else 0
    )
    # localstripe declines Stripe's usual test cards only when they are saved for a customer.
    PaymentMethod._charging_is_declined = PaymentMethod._attaching_is_declined
