"""What a host does to the Python client: threads, signals, cancelled tasks, and several event loops."""

import asyncio
import gc
import pickle
import signal
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import anyio
import httpx
import pytest
import trio
from kassa_client import AsyncKassa, BulkInterrupted, Kassa, OutcomeUnknown

PURCHASE = {"lines": [{"sku": "fee", "quantity": 1, "unit_price": "1", "stock": False}], "payment": "external"}

with_each_client = pytest.mark.parametrize("is_callers", [False, True], ids=["own connections", "http_client"])


def test_a_client_can_be_pickled_for_a_spawned_process(stub):
    with Kassa(stub.url) as kassa:
        kassa.get_item("mug")
        assert pickle.loads(pickle.dumps(kassa)).get_item("cup").sku == "cup"
    copy = pickle.loads(pickle.dumps(AsyncKassa(stub.url, merge=True)))
    assert asyncio.run(copy.get_item("cup")).sku == "cup"


def test_threads_get_their_own_answers_and_keep_their_connections(stub):
    skus = [str(n) for n in range(300)]
    with Kassa(stub.url, retry_seconds=0) as kassa, ThreadPoolExecutor(30) as threads:
        assert [item.sku for item in threads.map(kassa.get_item, skus)] == skus
    assert stub.opened <= 30
    stub.wait_for(lambda: stub.closed == stub.opened)


@with_each_client
@pytest.mark.parametrize("error_type", [KeyboardInterrupt, TimeoutError])
def test_the_exception_of_a_signal_handler_ends_a_call(stub, is_callers, error_type):
    def interrupt(*_):
        stub.answering.set()
        raise error_type

    def send_signal():
        stub.wait_for(lambda: stub.seen)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    with Kassa(stub.url, timeout=600, http_client=httpx.Client() if is_callers else None) as kassa:
        stub.answering.clear()
        previous = signal.signal(signal.SIGUSR1, interrupt)
        with pytest.raises(error_type):
            threading.Thread(target=send_signal).start()
            kassa.place_order("c", "1", **PURCHASE)
        signal.signal(signal.SIGUSR1, previous)
        assert kassa.place_order("c", "2", **PURCHASE).id == "2"
    assert [it.connection for it in stub.seen] == [1, 2]


def test_a_connection_is_dropped_after_a_crossed_answer(stub):
    stub.keys = ["other"]
    with Kassa(stub.url) as kassa:
        kassa.get_item("mug")
    stub.keys = ["other"]
    asyncio.run(AsyncKassa(stub.url).get_item("mug"))
    assert [it.connection for it in stub.seen] == [1, 2, 3, 4]


@pytest.mark.parametrize("limit", [None, 2], ids=["own connections", "http_client"])
def test_cancelled_tasks_use_up_no_connection(stub, limit):
    http = limit and httpx.AsyncClient(limits=httpx.Limits(max_connections=limit))
    kassa, waiting = AsyncKassa(stub.url, retry_seconds=0, timeout=20, http_client=http), []

    async def cancel_the_next():
        try:
            await kassa.get_item("mug")
        finally:
            # The waiting call is cancelled just when it gets the connection.
            waiting.pop().cancel()

    async def main():
        stub.answering.clear()
        calls = [asyncio.create_task(cancel_the_next()) for _ in range(limit or 100)]
        await asyncio.to_thread(stub.wait_for, lambda: len(stub.seen) == len(calls))
        for call in calls:
            waiting.append(asyncio.create_task(kassa.get_item("mug")))
            await asyncio.sleep(0)
            call.cancel()
            await asyncio.wait([call])
        stub.answering.set()
        assert (await kassa.get_item("cup")).sku == "cup"

    asyncio.run(main())


@with_each_client
def test_a_task_may_be_cancelled_at_any_step_of_its_call(stub, is_callers):
    async def cancel_after(steps):
        call = asyncio.create_task(kassa.get_item("mug"))
        for _ in range(steps):
            await asyncio.sleep(0)
            time.sleep(0.001)  # noqa: ASYNC251 - the stub's thread gets on, while the loop stays at this step
        was_running = call.cancel()
        await asyncio.wait([call])
        assert (await kassa.get_item("cup")).sku == "cup"
        return was_running

    async def main():
        steps = 0
        while await cancel_after(steps):
            steps += 1

    http = httpx.AsyncClient(limits=httpx.Limits(max_connections=1)) if is_callers else None
    kassa = AsyncKassa(stub.url, retry_seconds=0, timeout=10, http_client=http)
    asyncio.run(main())


@with_each_client
def test_event_loops_in_turn_make_each_purchase_once_and_leave_nothing_open(stub, is_callers):
    kassa = AsyncKassa(stub.url, retry_seconds=0, http_client=httpx.AsyncClient() if is_callers else None)
    assert [asyncio.run(kassa.place_order("c", id, **PURCHASE)).id for id in "1234"] == list("1234")
    stub.wait_for(lambda: stub.closed == 4)
    asyncio.run(kassa.aclose())
    with pytest.raises(RuntimeError, match="closed"):
        asyncio.run(kassa.get_item("mug"))
    assert len(stub.seen) == 4


def test_event_loops_that_are_closed_by_hand_or_run_side_by_side_share_a_client(stub):
    kassa = AsyncKassa(stub.url, retry_seconds=0)

    def buy(id):
        loop = asyncio.new_event_loop()
        try:
            return loop.run_until_complete(kassa.place_order("c", id, **PURCHASE)).id
        finally:
            loop.close()

    ids = [str(n) for n in range(20)]
    with ThreadPoolExecutor(4) as threads:
        assert list(threads.map(buy, ids)) == ids


def test_an_http_client_without_keep_alive_outlives_event_loops_that_are_closed_by_hand(stub):
    # A response keeps its closed stream from the garbage collector.
    responses, loops = [], weakref.WeakSet()

    async def keep(response):
        responses.append(response)

    http = httpx.AsyncClient(limits=httpx.Limits(max_keepalive_connections=0), event_hooks={"response": [keep]})
    kassa = AsyncKassa(stub.url, retry_seconds=0, http_client=http)
    for id in "123":
        with closing(asyncio.new_event_loop()) as loop:
            loops.add(loop)
            assert loop.run_until_complete(kassa.place_order("c", id, **PURCHASE)).id == id
    responses.clear()
    gc.collect()
    assert list(loops) == [loop]


@with_each_client
def test_closing_a_client_does_not_hide_that_a_write_is_in_doubt(stub, monkeypatch, is_callers):
    kassa = Kassa(stub.url, http_client=httpx.Client() if is_callers else None)
    monkeypatch.setattr(time, "sleep", lambda _: kassa.close())
    stub.keys = ["other"]
    with pytest.raises(OutcomeUnknown, match="closed"):
        kassa.place_order("c", "1", **PURCHASE)

    async_kassa = AsyncKassa(stub.url, http_client=httpx.AsyncClient() if is_callers else None)
    monkeypatch.setattr(anyio, "sleep", lambda _: async_kassa.aclose())
    stub.keys = ["other"]
    with pytest.raises(OutcomeUnknown, match="closed"):
        asyncio.run(async_kassa.place_order("c", "2", **PURCHASE))
    assert len(stub.seen) == 2


@pytest.mark.parametrize("status, cause", [(504, OutcomeUnknown), (503, RuntimeError)])
def test_closing_a_client_does_not_hide_the_finished_rows_of_a_bulk_call(monkeypatch, status, cause):
    rows = [{"id": str(n)} for n in range(129)]
    answers = [
        httpx.Response(200, json={"done": rows[:128], "refused": []}),
        httpx.Response(status, json={"type": "urn:kassa:problem:any"}),
    ]
    kassa = Kassa(
        "http://kassa.test", http_client=httpx.Client(transport=httpx.MockTransport(lambda _: answers.pop(0)))
    )
    monkeypatch.setattr(time, "sleep", lambda _: kassa.close())
    with pytest.raises(BulkInterrupted) as caught:
        kassa.put_customers(rows)
    assert (len(caught.value.result.done), caught.value.remaining) == (128, rows[128:])
    assert isinstance(caught.value.__cause__, cause)


def test_an_http_client_that_serves_another_event_loop_is_refused_before_it_sends(stub):
    kassa = AsyncKassa(stub.url, timeout=5, retry_seconds=0, http_client=httpx.AsyncClient())

    async def main():
        await kassa.get_item("mug")
        with pytest.raises(RuntimeError, match="another event loop"):
            await asyncio.to_thread(asyncio.run, kassa.place_order("c", "1", **PURCHASE))
        await kassa.get_item("mug")

    asyncio.run(main())
    assert [it.path for it in stub.seen] == ["/v1/items/mug"] * 2


def test_trio_repeats_a_request_and_follows_the_feed(kassa, kassa_cluster, monkeypatch):
    async def main():
        # Nothing listens on port 0.
        async with AsyncKassa(["http://127.0.0.1:0", *kassa_cluster.urls]) as client:
            await client.put_customer("c")
            feed = client.follow(poll_seconds=0)
            pages = [await anext(feed), await anext(feed)]
            await feed.aclose()
            return pages

    monkeypatch.setenv("no_proxy", "*")
    assert trio.run(main)[1].cursor
    assert kassa.get_customer("c").id == "c"
