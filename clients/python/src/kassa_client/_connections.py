"""The connections of the blocking client. A connection serves only the process that has opened it."""

import os
import ssl
import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from http.cookiejar import CookieJar
from typing import Any, Generic, TypeVar
from weakref import WeakKeyDictionary, WeakSet

import httpx

from ._call import Call

CLOSED = "the client is closed"
# Enough for a server's usual threads. A burst must leave most of the 256 files that a process on macOS may open.
IDLE_CONNECTIONS_MAX = 32
# httpx does not use a connection again after this long.
IDLE_SECONDS_MAX = 5

Http = TypeVar("Http", httpx.Client, httpx.AsyncClient)

# httpcore's streams that calls have used, by the caller's httpx client and by process id.
_streams: WeakKeyDictionary[httpx.Client, dict[int, WeakSet[Any]]] = WeakKeyDictionary()


class IdleConnections(Generic[Http]):
    """The newest connection is used first, so that those of a burst grow old. Threads need no lock for a deque."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        # With the time of their last use, oldest first.
        self._connections: deque[tuple[float, Http]] = deque()

    def put(self, http: Http) -> None:
        self._connections.append((time.monotonic(), http))

    def take(self) -> Http | None:
        try:
            return self._connections.pop()[1]
        except IndexError:
            return None

    def take_surplus(self) -> Iterator[Http]:
        """Those that have expired or exceed the limit, for the caller to close."""
        connections, expiry = self._connections, time.monotonic() - IDLE_SECONDS_MAX
        with suppress(IndexError):
            while len(connections) > self._limit or connections[0][0] < expiry:
                yield connections.popleft()[1]


class BasePool:
    """Gives each attempt an httpx client with a single connection.

    One shared httpx client would scan all its connections for each waiting request, and can lose a connection for good
    when a call is interrupted. Here the client of an interrupted attempt is thrown away.
    """

    def __init__(self, urls: Sequence[str]) -> None:
        self._urls = urls
        self._is_closed = False

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._urls,)

    @cached_property
    def _http_options(self) -> dict[str, Any]:
        # Loading the public certificates takes longer than many calls do.
        has_tls = any(url.startswith("https:") for url in self._urls)
        tls = httpx.create_ssl_context() if has_tls else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        return {"verify": tls, "cookies": CookieJar(), "limits": httpx.Limits(max_connections=1)}


class Pool(BasePool):
    """Has no lock, which a fork or an exception from a signal handler could leave held."""

    def __init__(self, urls: Sequence[str]) -> None:
        super().__init__(urls)
        self._idle_by_process: dict[int, IdleConnections[httpx.Client]] = {}

    def send(self, call: Call) -> httpx.Response:
        if self._is_closed:
            raise RuntimeError(CLOSED)
        idle = self._idle_by_process.get(os.getpid()) or self._enter_process()
        http = idle.take() or httpx.Client(**self._http_options)
        is_reusable = False
        try:
            response = http.send(call.build_request(http))
            # After a crossed answer, this request's own answer may still come on the connection.
            is_reusable = not call.is_crossed(response)
            return response
        finally:
            if is_reusable and not self._is_closed:
                idle.put(http)
            else:
                http.close()
            for surplus in idle.take_surplus():
                surplus.close()

    def close(self) -> None:
        self._is_closed = True
        self._close_idle(os.getpid())

    def _enter_process(self) -> IdleConnections[httpx.Client]:
        for parent in set(self._idle_by_process) - {os.getpid()}:
            # This closes only the child's descriptors.
            self._close_idle(parent)
        return self._idle_by_process.setdefault(os.getpid(), IdleConnections(IDLE_CONNECTIONS_MAX))

    def _close_idle(self, process: int) -> None:
        if idle := self._idle_by_process.pop(process, None):
            while http := idle.take():
                http.close()


class CallersClient:
    """Sends with the httpx client that the caller has passed."""

    def __init__(self, http: httpx.Client) -> None:
        self._http = http

    def send(self, call: Call) -> httpx.Response:
        by_process, process = _streams.setdefault(self._http, {}), os.getpid()
        for parent in set(by_process) - {process}:
            # This closes only the child's descriptors. httpx finds them closed, and connects anew.
            for inherited in list(by_process.get(parent, ())):
                inherited.close()
            by_process.pop(parent, None)
        response = self._http.send(call.build_request(self._http), follow_redirects=False)
        if stream := response.extensions.get("network_stream"):
            by_process.setdefault(process, WeakSet()).add(stream)
        return response

    def close(self) -> None:
        self._http.close()
