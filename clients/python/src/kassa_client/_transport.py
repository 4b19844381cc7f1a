"""Makes the attempts of a call, blocking or async."""

import time
from collections.abc import Callable, Hashable, Mapping, Sequence
from types import EllipsisType
from typing import Any

import anyio
import httpx
from typing_extensions import Self

from ._answers import Json, Question
from ._async_connections import AsyncPool, CallersAsyncClient
from ._call import REQUEST_ERRORS, Call, Failure, origin_of
from ._codec import encode_fields
from ._connections import CallersClient, Pool
from ._log import warn
from ._merging import Merger
from ._settings import Settings, choose_timeout

Fields = Mapping[str, object] | None


class Transport:
    def __init__(
        self,
        url: str | Sequence[str],
        *,
        token: str | None = None,
        retry_seconds: float = 30,
        timeout: float | EllipsisType = ...,
        http_client: httpx.Client | None = None,
        trust_answers: bool | None = None,
    ) -> None:
        """Makes a client, which connects with its first call.

        Args:
            url: The address of kassa's nginx, or those of several pods. An address is used until it fails.
            token: Needed if the cluster has tokens.
            retry_seconds: No attempt begins later than this after the call. 0 makes one attempt.
            timeout: The seconds of silence that end an attempt. The default is 15, unless `http_client` sets its own.
            http_client: For a private CA or a proxy, for example. Closing this client closes that one.
            trust_answers: For tests with stubs or recordings: takes any answer for kassa's, without a look at its key
                and ids. The default is whether the variable `KASSA_TRUST_ANSWERS` is `1` or `true`.
        """
        if isinstance(http_client, httpx.AsyncClient):
            raise TypeError("http_client must be an httpx.Client: an httpx.AsyncClient needs AsyncKassa")
        self._settings = Settings(url, token, retry_seconds, choose_timeout(timeout, http_client), trust_answers)
        self._connections = CallersClient(http_client) if http_client else Pool(self._settings.urls)

    def request(
        self, method: str, path: str, *, query: Fields = None, body: Fields = None, idempotency_key: str | None = None
    ) -> dict[str, Any]:
        """Sends any request of `/v1`, with repeats, and returns its JSON. Ids in `path` must be encoded."""
        call = Call(self._settings, _question(method, path, query, body), idempotency_key)
        while isinstance(outcome := self._attempt(call), Failure):
            call.record(outcome)
            time.sleep(call.wait)
            call.check_deadline()
        return outcome

    def close(self) -> None:
        self._connections.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _attempt(self, call: Call) -> Json | Failure:
        start = time.monotonic()
        try:
            response = self._connections.send(call)
        except REQUEST_ERRORS as error:
            # httpx takes the TimeoutError of a signal handler for a time-out of the socket, which cannot come so soon.
            origin, seconds = origin_of(error), time.monotonic() - start
            is_early = all(it is None or seconds < it for it in self._settings.timeout.as_dict().values())
            if isinstance(origin, TimeoutError) and origin.errno is None and is_early:
                raise origin from None
            return call.judge_error(error)
        return call.judge_response(response)


class AsyncTransport:
    def __init__(
        self,
        url: str | Sequence[str],
        *,
        token: str | None = None,
        retry_seconds: float = 30,
        timeout: float | EllipsisType = ...,
        http_client: httpx.AsyncClient | None = None,
        trust_answers: bool | None = None,
        merge: bool = False,
        merge_by: Callable[[], Hashable] | None = None,
    ) -> None:
        """Takes the options of `Kassa`, and two more.

        Args:
            merge: Sends the `place_order` calls of one turn of asyncio's event loop as bulk requests, and the
                `get_item` calls as lists. Each call still gets its own answer, but a slow one delays the others.
                With `http_client`, it needs `merge_by`.
            merge_by: Runs in the context of each call that `merge` could merge. Only calls with equal results share a
                request, which is sent in the context of the first of them. Return whatever your `http_client` takes
                from there, such as a token.
        """
        if isinstance(http_client, httpx.Client):
            raise TypeError("http_client must be an httpx.AsyncClient: an httpx.Client needs Kassa")
        if not isinstance(merge, bool):
            raise TypeError(f"merge must be True or False, but is {merge!r}")
        if not (merge_by is None or callable(merge_by)):
            raise TypeError("merge_by must be a function")
        self._settings = Settings(url, token, retry_seconds, choose_timeout(timeout, http_client), trust_answers)
        self._connections = CallersAsyncClient(http_client) if http_client else AsyncPool(self._settings.urls)
        if merge and http_client and not merge_by:
            merge = False
            warn(
                "calls are not merged, because your http_client may add a token for each caller. "
                "Set merge_by to a function that returns what http_client takes from the caller's context, or None."
            )
        self._merger = Merger(self._connections, merge_by) if merge else None

    async def request(
        self, method: str, path: str, *, query: Fields = None, body: Fields = None, idempotency_key: str | None = None
    ) -> dict[str, Any]:
        """Like `Kassa.request`. A write whose task is cancelled may still take effect: wait 2 s before a repeat."""
        call = Call(self._settings, _question(method, path, query, body), idempotency_key)
        outcome = await self._merger.attempt(call) if self._merger and not idempotency_key else None
        if outcome is None:
            outcome = await self._attempt(call)
        while isinstance(outcome, Failure):
            call.record(outcome)
            await anyio.sleep(call.wait)
            call.check_deadline()
            outcome = await self._attempt(call)
        return outcome

    async def aclose(self) -> None:
        await self._connections.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _attempt(self, call: Call) -> Json | Failure:
        try:
            response = await self._connections.send(call)
        except REQUEST_ERRORS as error:
            return call.judge_error(error)
        return call.judge_response(response)


def _question(method: str, path: str, query: Fields, body: Fields) -> Question:
    return Question(method.upper(), path, encode_fields(query or {}), None if body is None else encode_fields(body))
