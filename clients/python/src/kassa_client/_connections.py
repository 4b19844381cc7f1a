"""The connections of the blocking client. A connection serves only the process that has opened it."""

import os
import ssl
import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from http.cookiejar import CookieJar
from typing import Any, Generic, TypeVar
from weakref import WeakKeyDictionary

import httpx

from ._call import Call
from ._forks import CallersStreams, detach_inherited_streams, record_own_stream

CLOSED = "the client is closed"
# Enough for a server's usual threads. A burst must leave most of the 256 files that a process on macOS may open.
IDLE_CONNECTIONS_MAX = 32
# httpx does not use a connection again after this long.
IDLE_SECONDS_MAX = 5

Http = TypeVar("Http", httpx.Client, httpx.AsyncClient)

_streams_by_client: WeakKeyDictionary[httpx.Client, CallersStreams] = WeakKeyDictionary()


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
        # The id of the process that has made the options, its `SSL_CERT_FILE`, and the options.
        self._options_of_process: tuple[int, str | None, dict[str, Any]] | None = None

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._urls,)

    def _http_options(self) -> dict[str, Any]:
        """Each process makes its own, since a cookie jar and a TLS context have locks that a fork may leave held."""
        made = self._options_of_process
        if made and made[0] == os.getpid():
            return made[2]
        # Loading the public certificates takes longer than many calls do.
        has_tls = any(url.startswith("https:") for url in self._urls)
        ca_file = os.environ.get("SSL_CERT_FILE")
        try:
            tls = httpx.create_ssl_context() if has_tls else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        except OSError:
            # A child that has changed its user or its directory may be unable to read the CA that its parent has read.
            if not made or made[1] != ca_file:
                raise
            tls = made[2]["verify"]
        options = {"verify": tls, "cookies": CookieJar(), "limits": httpx.Limits(max_connections=1)}
        self._options_of_process = os.getpid(), ca_file, options
        return options


class Pool(BasePool):
    """Has no lock, which a fork or an exception from a signal handler could leave held."""

    def __init__(self, urls: Sequence[str]) -> None:
        super().__init__(urls)
        self._idle_by_process: dict[int, IdleConnections[httpx.Client]] = {}

    def send(self, call: Call) -> httpx.Response:
        if self._is_closed:
            raise RuntimeError(CLOSED)
        idle = self._idle_by_process.get(os.getpid()) or self._enter_process()
        http = idle.take() or httpx.Client(**self._http_options())
        is_reusable = False
        try:
            response = http.send(call.build_request(http))
            record_own_stream(response)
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
        if idle := self._idle_by_process.pop(os.getpid(), None):
            while http := idle.take():
                http.close()

    def _enter_process(self) -> IdleConnections[httpx.Client]:
        detach_inherited_streams()
        for parent in set(self._idle_by_process) - {os.getpid()}:
            self._idle_by_process.pop(parent, None)
        return self._idle_by_process.setdefault(os.getpid(), IdleConnections(IDLE_CONNECTIONS_MAX))


class CallersClient:
    """Sends with the httpx client that the caller has passed."""

    def __init__(self, http: httpx.Client) -> None:
        self._http = http

    def send(self, call: Call) -> httpx.Response:
        streams = _streams_by_client.setdefault(self._http, CallersStreams())
        streams.drop_inherited()
        response = self._http.send(call.build_request(self._http), follow_redirects=False)
        streams.record(response)
        return response

    def close(self) -> None:
        if streams := _streams_by_client.get(self._http):
            streams.drop_inherited()
        self._http.close()
