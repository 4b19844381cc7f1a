"""What the shared scenarios cannot do to merged calls: cancel their tasks, and raise in their request."""

import asyncio
import json
from contextvars import ContextVar
from unittest.mock import patch

import httpx
import pytest
import trio
from kassa_client import AsyncKassa

PURCHASE = {"lines": [{"sku": "mug", "quantity": 1}], "payment": "wallet"}

visitor = ContextVar("visitor")


def merging_with(http_client, url, **options):
    return AsyncKassa(url, merge=True, merge_by=lambda: None, http_client=http_client, **options)


def start_purchases(kassa, ids):
    return [asyncio.create_task(kassa.place_order("c", id, **PURCHASE)) for id in ids]


def ids_of(request):
    return "".join(row["id"] for row in request.body["orders"])


def test_a_cancelled_caller_does_not_cancel_the_others(stub):
    async def main():
        stub.answering.clear()
        first, second, third = start_purchases(AsyncKassa(stub.url, merge=True, retry_seconds=0), "123")
        await asyncio.to_thread(stub.wait_for, lambda: stub.seen)
        first.cancel()
        await asyncio.wait([first])
        stub.answering.set()
        assert (first.cancelled(), (await second).id, (await third).id) == (True, "2", "3")

    asyncio.run(main())
    assert [ids_of(it) for it in stub.seen] == ["123"]


def test_a_purchase_that_is_cancelled_before_its_request_leaves_is_not_sent(stub):
    async def main():
        http = httpx.AsyncClient(limits=httpx.Limits(max_connections=1))
        kassa = merging_with(http, stub.url, retry_seconds=0, timeout=60)
        stub.answering.clear()
        calls = start_purchases(kassa, "123")
        await asyncio.sleep(0)
        calls[0].cancel()
        await asyncio.to_thread(stub.wait_for, lambda: stub.seen)
        # These two requests wait for the only connection.
        for ids in ("45", "678"):
            calls += start_purchases(kassa, ids)
            for _ in range(5):
                await asyncio.sleep(0)
        for call in calls[3:6]:
            call.cancel()
        stub.answering.set()
        await asyncio.wait(calls)
        assert [call.result().id for call in calls if not call.cancelled()] == list("2378")

    asyncio.run(main())
    assert [ids_of(it) for it in stub.seen] == ["23", "78"]


def test_an_exception_in_the_request_reaches_every_caller():
    error = LookupError("from the caller's own transport")

    def fail(_):
        raise error

    async def main():
        kassa = merging_with(httpx.AsyncClient(transport=httpx.MockTransport(fail)), "http://kassa.test")
        calls = asyncio.gather(*start_purchases(kassa, "12"), return_exceptions=True)
        assert await asyncio.wait_for(calls, 60) == [error, error]

    asyncio.run(main())


def test_callers_of_one_item_share_no_object(kassa, kassa_cluster):
    kassa.put_item("mug", prices={"EUR": "1"})

    async def main():
        async with merging_with(httpx.AsyncClient(trust_env=False), kassa_cluster.urls) as client:
            return await asyncio.gather(client.get_item("mug"), client.get_item("mug"))

    first, second = asyncio.run(main())
    first.prices.clear()
    assert second.prices == {"EUR": 1}


@pytest.mark.parametrize("segment", ["50%", "%FF"])
def test_a_path_that_cannot_be_decoded_goes_singly(kassa_cluster, segment):
    async def main():
        async with merging_with(httpx.AsyncClient(trust_env=False), kassa_cluster.urls) as client:
            calls = [client.request("GET", f"/v1/items/{it}") for it in (segment, "mug")]
            return await asyncio.gather(*calls, return_exceptions=True)

    assert [error.code for error in asyncio.run(main())] == ["bad_id", "item_not_found"]


def test_calls_go_singly_under_trio(stub):
    assert trio.run(AsyncKassa(stub.url, merge=True).get_item, "mug").sku == "mug"


def buy_as_visitors(stub, ids, **options):
    """Each id begins with its visitor. Returns the visitor that a hook has seen for each request, and the ids."""
    sent = []

    async def note(request):
        rows = json.loads(request.content).get("orders", [{"id": request.url.path.rpartition("/")[2]}])
        sent.append(f"{visitor.get()}: {','.join(row['id'] for row in rows)}")

    async def buy(kassa, id):
        visitor.set(id[0])
        assert (await kassa.place_order("c", id, **PURCHASE)).id == id

    async def main():
        http = httpx.AsyncClient(event_hooks={"request": [note]})
        async with AsyncKassa(stub.url, merge=True, http_client=http, **options) as kassa:
            await asyncio.gather(*(buy(kassa, id) for id in ids))

    asyncio.run(main())
    return sorted(sent)


def test_only_calls_with_equal_results_of_merge_by_share_a_request(stub, caplog):
    sent = buy_as_visitors(stub, ["a1", "b1", "c1", "a2", "b2"], merge_by=visitor.get)
    assert (sent, caplog.messages) == (["a: a1,a2", "b: b1,b2", "c: c1"], [])


@pytest.mark.filterwarnings("error")
def test_with_an_http_client_and_without_merge_by_each_call_goes_in_its_own_context(stub, caplog):
    assert buy_as_visitors(stub, ["a1", "b1", "a2"]) == ["a: a1", "a: a2", "b: b1"]
    AsyncKassa(stub.url, merge=True)
    AsyncKassa(stub.url, http_client=httpx.AsyncClient())
    [line] = caplog.messages
    assert "calls are not merged" in line and "Set merge_by" in line


def test_an_http_client_that_treats_all_callers_alike_merges(stub, caplog):
    assert (buy_as_visitors(stub, ["a1", "b1"], merge_by=lambda: None), caplog.messages) == (["a: a1,b1"], [])


def test_a_result_of_merge_by_that_cannot_be_hashed_is_named(stub):
    with pytest.raises(TypeError, match="merge_by must return a hashable value"):
        buy_as_visitors(stub, ["a1"], merge_by=list)
    assert stub.seen == []


def test_a_turn_whose_end_never_comes_does_not_block_the_next(stub):
    async def main():
        kassa = AsyncKassa(stub.url, merge=True)
        stuck = kassa.place_order("c", "1", **PURCHASE)
        with patch.object(asyncio.get_running_loop(), "call_soon"):
            stuck.send(None)
        assert (await asyncio.wait_for(kassa.place_order("c", "2", **PURCHASE), 20)).id == "2"
        stuck.close()

    asyncio.run(main())
