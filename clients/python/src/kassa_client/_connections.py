"""The connections of the blocking client. A connection serves only the process that has opened it."""

import os
import ssl
from collections.abc import Sequence
from functools import cached_property
from http.cookiejar import CookieJar
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

import httpx

from ._call import Call

CLOSED = "the client is closed"

# httpcore's streams that calls have used, by the caller's httpx client and by process id.
_streams: WeakKeyDictionary[httpx.Client, dict[int, WeakSet[Any]]] = WeakKeyDictionary()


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
        self._idle_by_process: dict[int, list[httpx.Client]] = {}

    def send(self, call: Call) -> httpx.Response:
        if self._is_closed:
            raise RuntimeError(CLOSED)
        idle = self._idle_by_process.setdefault(os.getpid(), [])
        try:
            http = idle.pop()
        except IndexError:
            http = httpx.Client(**self._http_options)
        is_reusable = False
        try:
            response = http.send(call.build_request(http))
            # After a crossed answer, this request's own answer may still come on the connection.
            is_reusable = not call.is_crossed(response)
            return response
        finally:
            if is_reusable and not self._is_closed:
                idle.append(http)
            else:
                http.close()

    def close(self) -> None:
        self._is_closed = True
        for http in self._idle_by_process.pop(os.getpid(), []):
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
