"""Sends the purchases of one turn of the event loop as bulk requests, and the lookups of items as lists.

A merged request is the first attempt of each of its calls. Further attempts go singly, in the callers' own tasks.
"""

import asyncio
import re
from collections.abc import Callable, Hashable
from contextvars import copy_context
from functools import partial
from urllib.parse import quote, unquote

from ._async_connections import AsyncPool, CallersAsyncClient, Host, current_host
from ._call import REQUEST_ERRORS, Call, Failure
from ._errors import Refused
from ._merged_calls import Lookups, MergedCall, Outcome, Purchases, Waiter
from .types import Problem

MERGEABLE = re.compile("PUT /v1/customers/([^/?]+)/orders/([^/?]+)|GET /v1/items/([^/?]+)")
ID_BYTES_MAX = 128
# A control character, or `.` or `..` between slashes.
FORBIDDEN_IN_ID = re.compile(r"[\x00-\x1f\x7f-\x9f]|(^|/)\.\.?(/|$)")

# Calls share a request only within a host, and with equal results of `merge_by`.
GroupKey = tuple[Host, Hashable]


class Merger:
    def __init__(
        self, connections: AsyncPool | CallersAsyncClient, merge_by: Callable[[], Hashable] | None = None
    ) -> None:
        self._connections = connections
        self._merge_by = merge_by
        self._groups: dict[GroupKey, list[Waiter]] = {}
        # The event loop keeps only weak references to tasks.
        self._tasks: set[asyncio.Task[None]] = set()

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._connections, self._merge_by)

    async def attempt(self, call: Call) -> Outcome:
        """Makes the call's first attempt together with the other calls of this turn, or raises the call's refusal."""
        _, loop = host = current_host()
        route = MERGEABLE.fullmatch(f"{call.question.method} {call.question.path}")
        segments = [it for it in route.groups() if it] if route else []
        # A list would leave out an id that a single lookup refuses.
        is_mergeable = segments and not call.question.query and all(map(_is_valid, segments))
        if not is_mergeable or not isinstance(loop, asyncio.AbstractEventLoop):
            return None
        key = (host, self._merge_by() if self._merge_by else None)
        try:
            group = self._groups.setdefault(key, [])
        except TypeError as error:
            raise TypeError(f"merge_by must return a hashable value, such as a string or a tuple: {error}") from None
        waiter = Waiter(call, tuple(map(unquote, segments)), loop.create_future(), copy_context())
        group.append(waiter)
        # Every call asks for the end of the turn, so that none depends on an earlier call's callback, which may be lost.
        loop.call_soon(self._flush, key, group)
        return await waiter.future

    def _flush(self, key: GroupKey, group: list[Waiter]) -> None:
        if self._groups.get(key) is not group:
            return
        del self._groups[key]
        waiters = [it for it in group if not it.future.cancelled()]
        merged_waiters: set[Waiter] = set()
        try:
            for method, kind in (("PUT", Purchases), ("GET", Lookups)):
                for batch in kind.groups([it for it in waiters if it.call.question.method == method]):
                    if len(batch) > 1:
                        batch[0].context.run(self._start, kind(batch))
                        merged_waiters.update(batch)
        finally:
            _answer([it for it in waiters if it not in merged_waiters], None)

    def _start(self, merged: MergedCall) -> None:
        # The request has a task of its own, so that a cancelled caller does not cancel the others.
        task = asyncio.create_task(self._send(merged))
        self._tasks.add(task)
        task.add_done_callback(partial(self._finish, merged))

    async def _send(self, merged: MergedCall) -> None:
        try:
            response = await self._connections.send(merged)
            outcome = merged.judge_response(response)
        except REQUEST_ERRORS as error:
            outcome = merged.judge_error(error)
        except Refused:
            # One malformed row has the whole request refused.
            return _answer(merged.still_waiting(), None)
        if isinstance(outcome, Failure):
            # A gateway may turn away a large request, and still take the single ones.
            is_turned_away = not (outcome.is_temporary or outcome.may_have_arrived)
            return _answer(merged.still_waiting(), None if is_turned_away else outcome)
        if merged.is_trusted and merged.question.mismatch_of_result(outcome):
            # A trusted stub may know only single requests.
            return _answer(merged.still_waiting(), None)
        found, request_id = merged.split(outcome), response.headers.get("Kassa-Request-Id")
        for waiter in merged.still_waiting():
            own = found[waiter.ids]
            if isinstance(own, Problem):
                waiter.future.set_exception(Refused(own, request_id))
            else:
                waiter.future.set_result(own)

    def _finish(self, merged: MergedCall, task: "asyncio.Task[None]") -> None:
        """Leaves no caller waiting, however the request's task has ended."""
        self._tasks.discard(task)
        if task.cancelled():
            failure = Failure("the merged request was cancelled", may_have_arrived=True, is_temporary=True)
            _answer(merged.still_waiting(), failure)
        elif error := task.exception():
            for waiter in merged.still_waiting():
                waiter.future.set_exception(error)


def _is_valid(segment: str) -> bool:
    id = unquote(segment)
    return quote(id, safe="") == segment and len(id.encode()) <= ID_BYTES_MAX and not FORBIDDEN_IN_ID.search(id)


def _answer(waiters: list[Waiter], outcome: Outcome) -> None:
    for waiter in waiters:
        waiter.future.set_result(outcome)
