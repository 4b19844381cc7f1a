"""How many connections the Python client opens for a burst of calls, and how many it keeps."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import httpx
import pytest
from kassa_client import AsyncKassa, Kassa, _async_connections, _connections


def let_a_minute_pass(monkeypatch):
    """Only for the pool, so that the event loop keeps its clock."""
    monkeypatch.setattr(_connections, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + 60))


def test_a_burst_of_threads_is_not_limited_and_leaves_few_connections_which_expire(stub, monkeypatch):
    burst = 120
    with Kassa(stub.url, retry_seconds=0, timeout=60) as kassa, ThreadPoolExecutor(burst) as threads:
        stub.answering.clear()
        items = threads.map(kassa.get_item, ["mug"] * burst)
        stub.wait_for(lambda: len(stub.seen) == burst)
        stub.answering.set()
        assert len(list(items)) == burst
        stub.wait_for(lambda: stub.opened - stub.closed <= 32)

        let_a_minute_pass(monkeypatch)
        kassa.get_item("mug")
        stub.wait_for(lambda: stub.opened - stub.closed == 1)


def test_the_idle_connections_of_the_async_client_expire(stub, monkeypatch):
    async def main():
        async with AsyncKassa(stub.url, retry_seconds=0) as kassa:
            await asyncio.gather(*(kassa.get_item("mug") for _ in range(10)))
            assert stub.opened == 10
            let_a_minute_pass(monkeypatch)
            await kassa.get_item("mug")
            stub.wait_for(lambda: stub.opened - stub.closed == 1)

    asyncio.run(main())


@pytest.mark.parametrize("options, at_once", [({}, 16), ({"limits": httpx.Limits(max_connections=40)}, 40)])
def test_the_limit_of_an_http_client_is_still_found_in_the_private_fields_of_httpx(options, at_once):
    assert _async_connections.CallersAsyncClient(httpx.AsyncClient(**options))._limit == at_once
