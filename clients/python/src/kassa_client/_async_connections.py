"""The connections of the async client. A connection serves only the process and the event loop that have opened it."""

import asyncio
import os
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

import anyio
import httpx

from ._call import Call
from ._connections import CLOSED, BasePool, IdleConnections
from ._forks import detach, detach_inherited_streams, record_own_stream

# httpx's default.
CONNECTIONS_MAX = 100
# With more requests than this at once, each request costs a shared httpx client more processor time.
SHARED_CONNECTIONS_MAX = 16

# A process id and an event loop.
Host = tuple[int, object]


def current_host() -> Host:
    try:
        return os.getpid(), asyncio.get_running_loop()
    except RuntimeError:
        return os.getpid(), anyio.lowlevel.current_token()


class LoopConnections:
    """What is open in one event loop. All of it is closed when the loop ends."""

    def __init__(self, by_host: dict[Host, "LoopConnections"], limit: int) -> None:
        self.slots = anyio.Semaphore(limit)
        self.idle = IdleConnections[httpx.AsyncClient](limit)
        # httpcore's streams within the caller's httpx client.
        self.streams: WeakSet[Any] = WeakSet()
        self.lifetime = self._live(by_host, current_host())

    @classmethod
    async def current(cls, by_host: dict[Host, "LoopConnections"], limit: int) -> "LoopConnections":
        connections = by_host.get(current_host())
        if not connections:
            detach_inherited_streams()
            # A loop that is closed by hand leaves its sockets to the garbage collector, or to the caller's client.
            for (process, loop), other in list(by_host.items()):
                if isinstance(loop, asyncio.AbstractEventLoop) and loop.is_closed() and not other.has_open_streams():
                    by_host.pop((process, loop), None)
            connections = cls(by_host, limit)
            await anext(connections.lifetime)
        return connections

    def has_open_streams(self) -> bool:
        return any(map(_is_open, self.streams))

    async def take_slot(self, call: Call) -> None:
        if self.slots.value:
            return self.slots.acquire_nowait()
        with anyio.move_on_after(call.settings.timeout.pool):
            return await self.slots.acquire()
        raise httpx.PoolTimeout("all connections are in use")

    async def _live(self, by_host: dict[Host, "LoopConnections"], host: Host) -> AsyncGenerator[None, None]:
        # An event loop has no hook for its end, but asyncio and trio then close the async generators that are left.
        by_host[host] = self
        try:
            yield
        finally:
            by_host.pop(host, None)
            if host[0] == os.getpid():
                if not isinstance(host[1], asyncio.AbstractEventLoop):
                    for stream in list(self.streams):
                        _report_as_readable(stream)
                with anyio.CancelScope(shield=True):
                    for connection in [*iter(self.idle.take, None), *self.streams]:
                        await connection.aclose()


class AsyncPool(BasePool):
    def __init__(self, urls: Sequence[str]) -> None:
        super().__init__(urls)
        self._by_host: dict[Host, LoopConnections] = {}

    async def send(self, call: Call) -> httpx.Response:
        if self._is_closed:
            raise RuntimeError(CLOSED)
        connections = await LoopConnections.current(self._by_host, CONNECTIONS_MAX)
        await connections.take_slot(call)
        try:
            return await self._send_on(connections.idle, call)
        finally:
            connections.slots.release()

    async def aclose(self) -> None:
        self._is_closed = True
        if connections := self._by_host.get(current_host()):
            await connections.lifetime.aclose()

    async def _send_on(self, idle: IdleConnections[httpx.AsyncClient], call: Call) -> httpx.Response:
        http = idle.take() or httpx.AsyncClient(**self._http_options())
        is_reusable = False
        try:
            response = await http.send(call.build_request(http))
            record_own_stream(response)
            is_reusable = not call.is_crossed(response)
            return response
        finally:
            if is_reusable and not self._is_closed:
                idle.put(http)
            else:
                await _close(http)
            for surplus in idle.take_surplus():
                await _close(surplus)


_by_client: WeakKeyDictionary[httpx.AsyncClient, dict[Host, LoopConnections]] = WeakKeyDictionary()


class CallersAsyncClient:
    """Sends with the httpx client that the caller has passed.

    Calls wait here and not in that client's pool, where a cancelled call can use up a connection (httpcore#1093).
    """

    def __init__(self, http: httpx.AsyncClient) -> None:
        self._http = http
        # httpx has no public way to read a client's limit. A test notices if these private fields change.
        pool = getattr(getattr(http, "_transport", None), "_pool", None)
        limit = getattr(pool, "_max_connections", None)
        self._limit = limit if isinstance(limit, int) and limit != CONNECTIONS_MAX else SHARED_CONNECTIONS_MAX

    async def send(self, call: Call) -> httpx.Response:
        by_host = _by_client.setdefault(self._http, {})
        connections = await LoopConnections.current(by_host, self._limit)
        if any(other.has_open_streams() for other in list(by_host.values()) if other is not connections):
            advice = "leave http_client out, or make one for each loop"
            raise RuntimeError(f"http_client has connections of another event loop or process: {advice}")
        await connections.take_slot(call)
        try:
            response = await self._send_in_task_group(call.build_request(self._http))
        finally:
            connections.slots.release()
        if _is_open(stream := response.extensions.get("network_stream")):
            connections.streams.add(stream)
        return response

    async def aclose(self) -> None:
        by_host = _by_client.get(self._http, {})
        for (process, _), other in list(by_host.items()):
            if process != os.getpid():
                for stream in list(other.streams):
                    detach(stream)
        await self._http.aclose()
        if connections := by_host.get(current_host()):
            await connections.lifetime.aclose()

    async def _send_in_task_group(self, request: httpx.Request) -> httpx.Response:
        """`Task.cancel` would interrupt httpcore while it frees a connection. A task group lets httpcore finish."""
        outcome: httpx.Response | Exception = httpx.ReadError("the request's task was cancelled")

        async def send(request: httpx.Request) -> None:
            nonlocal outcome
            try:
                outcome = await self._http.send(request, follow_redirects=False)
            except Exception as error:  # noqa: BLE001 - raised below, without the task group's ExceptionGroup
                outcome = error

        async with anyio.create_task_group() as group:
            group.start_soon(send, request)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome


async def _close(http: httpx.AsyncClient) -> None:
    with anyio.CancelScope(shield=True):
        await http.aclose()


def _report_as_readable(stream: Any) -> None:
    """Lets httpcore drop a connection of trio whose socket is closed.

    httpcore drops an idle connection if its socket is readable. Under asyncio a closed socket counts as readable, but
    trio's raises `ValueError`. A socket that is only shut down would raise the same once a fork has detached it.
    """
    # A transport of the caller's may have another kind of socket.
    with suppress(Exception):
        stream.get_extra_info("socket").is_readable = lambda: True


def _is_open(stream: Any) -> bool:
    try:
        return bool(stream.get_extra_info("socket").fileno() != -1)
    except AttributeError:
        # A transport of the caller's, such as a mock, may give no stream or no socket.
        return False
