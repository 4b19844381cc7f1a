"""Joins calls into one request, and splits its answer. No IO."""

import asyncio
import re
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextvars import Context
from dataclasses import dataclass

import httpx

from ._answers import Json, Question
from ._batches import BYTES_MAX, LINES_MAX, batches, batches_of_ids, lines_of
from ._call import Call, Failure
from ._codec import decode, to_bytes
from .types import Problem

# The customer and the id of a purchase, or the SKU of a lookup.
Ids = tuple[str, ...]
# `None` tells a caller to make the first attempt itself.
Outcome = Json | Failure | None


@dataclass(eq=False)
class Waiter:
    call: Call
    ids: Ids
    future: "asyncio.Future[Outcome]"
    # The caller's context, which a hook of the caller's httpx client may read.
    context: Context


class MergedCall(Call, ABC):
    def __init__(self, waiters: list[Waiter]) -> None:
        super().__init__(waiters[0].call.settings, self.join(waiters))
        self._waiters = waiters
        for waiter in waiters:
            waiter.call.index = self.index

    def still_waiting(self) -> list[Waiter]:
        return [it for it in self._waiters if not it.future.done()]

    def build_request(self, http: httpx.Client | httpx.AsyncClient) -> httpx.Request:
        # The request may have waited long for a connection, and must not buy for callers who have given up since.
        waiting = self.still_waiting()
        if not waiting:
            raise asyncio.CancelledError
        if len(waiting) < len(self._waiters):
            self.question = self.join(waiting)
            self.content = self.content and to_bytes(self.question.body)
        return super().build_request(http)

    @abstractmethod
    def join(self, waiters: list[Waiter]) -> Question: ...

    @abstractmethod
    def split(self, answer: Json) -> dict[Ids, Json | Problem]:
        """Gives each call the result or the problem that the call would have got alone."""


class Purchases(MergedCall):
    @staticmethod
    def groups(waiters: list[Waiter]) -> Iterator[list[Waiter]]:
        # kassa refuses a request that has an order twice, so only the first call for an order is merged.
        firsts: dict[Ids, Waiter] = {}
        for waiter in waiters:
            firsts.setdefault(waiter.ids, waiter)
        return batches(firsts.values(), (LINES_MAX, _lines_of), (BYTES_MAX, _bytes_of))

    def join(self, waiters: list[Waiter]) -> Question:
        rows = [{**(it.call.question.body or {}), "customer": it.ids[0], "id": it.ids[1]} for it in waiters]
        return Question("POST", "/v1/orders", {}, {"orders": rows})

    def split(self, answer: Json) -> dict[Ids, Json | Problem]:
        found: dict[Ids, Json | Problem] = {(it["customer"], it["id"]): it for it in answer["done"]}
        for row in answer["refused"]:
            problem = row["problem"]
            if problem.get("pointer"):
                problem |= {name: re.sub(r"^/orders/\d+", "", problem[name]) for name in ("pointer", "detail")}
            found[row["customer"], row["id"]] = decode(Problem, problem)
        return found


class Lookups(MergedCall):
    @staticmethod
    def groups(waiters: list[Waiter]) -> Iterator[list[Waiter]]:
        by_sku: dict[str, list[Waiter]] = {}
        for waiter in waiters:
            by_sku.setdefault(waiter.ids[0], []).append(waiter)
        return ([waiter for sku in skus for waiter in by_sku[sku]] for skus in batches_of_ids(by_sku))

    def join(self, waiters: list[Waiter]) -> Question:
        return Question("GET", "/v1/items", {"id": list(dict.fromkeys(it.ids[0] for it in waiters))}, None)

    def split(self, answer: Json) -> dict[Ids, Json | Problem]:
        items = {it["sku"]: it for it in answer["data"]}
        return {(sku,): items.get(sku) or _item_not_found(sku) for sku in self.question.query["id"]}


def _lines_of(waiter: Waiter) -> int:
    return lines_of(waiter.call.question.body or {})


def _bytes_of(waiter: Waiter) -> int:
    return len(waiter.call.content or b"") + len(to_bytes(waiter.ids)) + len('"customer":"id":')


def _item_not_found(sku: str) -> Problem:
    code, detail = "item_not_found", f'there is no item "{sku}" here'
    fields = {"type": f"urn:kassa:problem:{code}", "title": "No such item", "status": 404}
    return decode(Problem, {**fields, "code": code, "detail": detail, "item_id": sku})
