"""A stand-in for Stripe: localstripe on loopback, with what the shop needs and localstripe lacks.

`serve.py FILE` prints its URL, and runs until its standard input is closed. FILE keeps the payments between runs.
localstripe is under the GPL, so this is a program of its own, which the shop reaches only over HTTP.
"""
# mypy: disable-error-code="import-not-found,import-untyped"

import asyncio
import pickle
import signal
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import disputes
from aiohttp import web
from localstripe.errors import UserError
from localstripe.resources import Event, PaymentIntent, PaymentMethod, Refund, Store, store
from localstripe.server import app
from localstripe.webhooks import schedule_webhook

Handler = Callable[[web.Request], Awaitable[web.Response]]

# For each idempotency key: the path and body of its first request, and the answer.
first_uses: dict[str, tuple[tuple[str, bytes], web.Response]] = {}
one_at_a_time = asyncio.Lock()


async def answer_once(request: web.Request, handler: Handler) -> web.Response:
    """A repeat of an idempotency key gets the first answer, even if that was an error."""
    key = request.headers.get("Idempotency-Key")
    if request.method != "POST" or key is None:
        return await handler(request)
    asked = (request.path, await request.read())
    async with one_at_a_time:
        if key not in first_uses:
            first_uses[key] = (asked, await handler(request))
    first_asked, answer = first_uses[key]
    if asked != first_asked:
        error = {"type": "idempotency_error", "message": f"The key {key} was first used with other parameters."}
        return web.json_response({"error": error}, status=400)
    return web.json_response(body=answer.body, status=answer.status)


def intent_with_status(intent_id: str, status: str) -> Any:
    intent = PaymentIntent._api_retrieve(intent_id)
    if intent.status != status:
        raise UserError(400, f"The PaymentIntent's status is {intent.status}, and must be {status}.")
    return intent


async def follow_stripes_rules(request: web.Request, handler: Handler) -> web.Response:
    """By itself, localstripe captures a cancelled payment, refunds any amount, and reports no cancellation."""
    match [request.method, *request.path.split("/")[2:]]:
        case ["POST", "payment_intents", intent_id, "capture"]:
            intent_with_status(intent_id, "requires_capture")
        case ["POST", "payment_intents", intent_id, "cancel"]:
            answer = await handler(request)
            schedule_webhook(Event("payment_intent.canceled", PaymentIntent._api_retrieve(intent_id)))
            return answer
        case ["POST", "refunds"]:
            form = await request.post()
            intent = intent_with_status(str(form.get("payment_intent")), "succeeded")
            if not all(dispute.is_charge_refundable for dispute in disputes.of_payment(intent.id)):
                raise UserError(400, "The charge has been charged back.", {"code": "charge_disputed"})
            refunded = sum(it.amount for it in intent.latest_charge.refunds._list if it.status == "succeeded")
            if int(str(form.get("amount", intent.amount))) > intent.amount - refunded:
                raise UserError(400, "The refund is more than what is left of the charge.")
    return await handler(request)


async def end_refund(request: web.Request) -> web.Response:
    """For tests: a refund that has succeeded becomes `failed` or `canceled`."""
    refund = Refund._api_retrieve(request.match_info["id"])
    refund.status = request.match_info["status"]
    refund.failure_reason = (await request.json())["reason"]
    schedule_webhook(Event("refund.failed" if refund.status == "failed" else "refund.updated", refund))
    return web.Response()


def patch_localstripe() -> None:
    list_events = Event._api_list_all

    def list_events_of_types(url: str, types: list[str] | None = None, **filters: object) -> Any:
        events = list_events(url, **filters)
        events._list = [event for event in events._list if types is None or event.type in types]
        return events

    Event._api_list_all = staticmethod(list_events_of_types)
    app.router.add_post("/_config/refunds/{id}/{status}", end_refund)
    app.router.add_routes(disputes.ROUTES)

    def refund_and_report(**fields: object) -> Any:
        refund = Refund(**fields)
        schedule_webhook(Event("refund.created", refund))
        return refund

    Refund._api_create = staticmethod(refund_and_report)
    create = PaymentIntent._api_create

    def create_and_report(allowed_payment_method_types: object = None, **fields: object) -> Any:
        intent = create(payment_method_types=allowed_payment_method_types, **fields)
        if intent.status == "requires_capture":
            schedule_webhook(Event("payment_intent.amount_capturable_updated", intent))
        return intent

    PaymentIntent._api_create = staticmethod(create_and_report)
    # localstripe declines Stripe's usual test cards only when they are saved for a customer.
    PaymentMethod._charging_is_declined = PaymentMethod._attaching_is_declined
    # localstripe would write all its data to a fixed path in /tmp after each change.
    Store.dump_to_disk = lambda _: None
    app.middlewares.insert(0, web.middleware(answer_once))
    app.middlewares.append(web.middleware(follow_stripes_rules))


async def serve(file: Path) -> None:
    if file.exists():
        store.update(pickle.loads(file.read_bytes()))
    runner = web.AppRunner(app)
    await runner.setup()
    # localstripe's own command would listen on all interfaces.
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    print(f"http://127.0.0.1:{runner.addresses[0][1]}", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    file.write_bytes(pickle.dumps(dict(store)))
    await runner.cleanup()


if __name__ == "__main__":
    # Ctrl-C ends the shop, which closes this program's standard input.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    patch_localstripe()
    asyncio.run(serve(Path(sys.argv[1])))
