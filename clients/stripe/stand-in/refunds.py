"""By itself, localstripe refunds any amount at any time, reports no refund, and lets none fail."""
# mypy: disable-error-code="import-not-found,import-untyped"

import copy
from collections import defaultdict
from typing import Any

import disputes
from aiohttp import web
from faults import broken, report
from localstripe.errors import UserError
from localstripe.resources import List, PaymentIntent, Refund
from payments import card_of

# localstripe would search all its objects for each list, and each payment that it shows has several lists.
by_charge: defaultdict[str, list[Any]] = defaultdict(list)


def create(payment_intent: str = "", amount: str | None = None, metadata: object = None) -> Any:
    intent = PaymentIntent._api_retrieve(payment_intent)
    if intent.status != "succeeded":
        raise UserError(400, f"The PaymentIntent's status is {intent.status}, and must be succeeded.")
    is_refundable = all(dispute.is_charge_refundable for dispute in disputes.by_payment[intent.id])
    if not is_refundable and "refusal in a dispute" not in broken:
        raise UserError(400, "The charge has been charged back.", {"code": "charge_disputed"})
    refunds = by_charge[intent.latest_charge.id]
    left = intent.amount_received - sum(it.amount for it in refunds if it.status in ("succeeded", "pending"))
    if int(amount or left) > left and "refund limit" not in broken:
        raise UserError(400, "The refund is more than what is left of the charge.")
    refund = Refund(payment_intent=intent.id, amount=amount or left, metadata=None if "labels" in broken else metadata)
    refunds.append(refund)
    report("refund.created", refund)
    answer = copy.copy(refund)
    if card_of(intent) == "pm_card_refundFail":
        end(refund, "failed", "expired_or_canceled_card")
    return answer


def end(refund: Any, status: str, reason: str) -> None:
    refund.status = status
    setattr(refund, "pending_reason" if status == "pending" else "failure_reason", reason)
    report("refund.failed" if status == "failed" else "refund.updated", refund)


def list_all(url: str, charge: str | None = None, payment_intent: str | None = None, **paging: object) -> Any:
    page = List(url, **paging)
    if payment_intent:
        charge = getattr(PaymentIntent._api_retrieve(payment_intent).latest_charge, "id", "none")
    page._list = by_charge[charge][::-1] if charge else [it for refunds in by_charge.values() for it in refunds]
    return page


async def end_refund(request: web.Request) -> web.Response:
    """For tests: a refund gets another status, such as `failed` or `canceled`."""
    end(Refund._api_retrieve(request.match_info["id"]), request.match_info["status"], (await request.json())["reason"])
    return web.Response()


def patch_localstripe() -> None:
    Refund._api_create = staticmethod(create)
    Refund._api_list_all = staticmethod(list_all)


ROUTES = [web.post("/_config/refunds/{id}/{status}", end_refund)]
