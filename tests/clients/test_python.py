"""What only the Python client has: decimals, datetimes, its clocks, its options, JSON and pickle."""

import asyncio
import json
import pickle
import socket
import ssl
import threading
import time
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from decimal import Decimal, localcontext
from enum import Enum
from unittest.mock import Mock

import httpx
import kassa_client
import pytest
import trio
from kassa_client import (
    AsyncKassa,
    BulkInterrupted,
    BulkResult,
    FeedPage,
    Kassa,
    OutcomeUnknown,
    Page,
    Refused,
    Unavailable,
    types,
)

URL = "http://kassa.test"
EMPTY_PAGE = {"data": [], "cursor": "c", "has_more": False, "truncated": False}


def mocked(send, **options):
    return httpx.Client(transport=httpx.MockTransport(send), **options)


def test_decimals_and_times_go_both_ways(kassa):
    for price in map(Decimal, ["1E+3", "1E-18", "999999999999999.999999999999999999"]):
        item = kassa.put_item("mug", price=price, prices={"EUR": price})
        assert (item.price, item.prices) == (price, {"EUR": price})

    line = {"sku": "fee", "quantity": 3, "unit_price": Decimal("0.1"), "stock": False}
    kassa.place_order("c-1", "1", lines=[line], payment="external", hold_seconds=600)
    end = datetime.now(timezone(timedelta(hours=9))).replace(microsecond=0) + timedelta(hours=1)
    assert kassa.extend_order("c-1", "1", expires_at=end).expires_at == end
    with pytest.raises(ValueError, match="/expires_at is a datetime without a time zone"):
        kassa.extend_order("c-1", "1", expires_at=end.replace(tzinfo=None))

    day = kassa.capture_order("c-1", "1").paid_at.date()
    [row] = kassa.report_sales(from_=day, to=day).data
    assert (row.day, row.sales) == (day, Decimal("0.3"))


def test_a_member_of_an_enum_counts_as_its_value(kassa_cluster):
    mug, one = Enum("Id", {"MUG": "mug"}, type=str).MUG, Enum("Count", {"ONE": 1}, type=int).ONE
    kassa = Kassa(kassa_cluster.urls, retry_seconds=0, http_client=httpx.Client(trust_env=False))
    items = kassa.put_items([{"sku": mug, "price": "5"}, {"sku": "mug", "price": "7"}])
    assert [item.price for item in items.done] == [5, 7]
    assert [item.sku for item in kassa.list_items(id=mug, limit=one)] == ["mug"]
    assert kassa.put_customers([{"id": mug}]).done[0].id == "mug"
    line = {"sku": mug, "quantity": one, "unit_price": "1", "stock": False}
    assert kassa.place_orders([{"customer": mug, "id": mug, "lines": [line], "payment": "external"}]).done[0].total == 1


def test_a_hook_may_set_the_idempotency_key(kassa_cluster):
    keys = ["mine", "not valid"]
    hooks = {"request": [lambda request: request.headers.update({"Idempotency-Key": keys.pop(0)})]}
    kassa = Kassa(kassa_cluster.urls, retry_seconds=0, http_client=httpx.Client(trust_env=False, event_hooks=hooks))
    assert kassa.put_item("mug", price="1").price == 1
    with pytest.raises(Refused, match="bad_key"):
        kassa.put_item("mug", price="2")


def test_a_page_that_has_more_but_no_cursor_is_not_from_kassa():
    send = Mock(return_value=httpx.Response(200, json={**EMPTY_PAGE, "has_more": True, "cursor": None}))
    with pytest.raises(Unavailable, match="not from kassa"):
        next(Kassa(URL, retry_seconds=0, http_client=mocked(send)).list_items().pages())


def test_a_refusal_can_be_pickled(kassa):
    with pytest.raises(Refused) as caught:
        kassa.get_item("mug")
    assert pickle.loads(pickle.dumps(caught.value)).problem.item_id == "mug"


def test_an_interrupted_bulk_call_is_pickled_with_its_causes_and_without_the_token(monkeypatch):
    monkeypatch.setattr(time, "sleep", lambda _: None)
    rows = [{"id": str(n)} for n in range(129)]
    send = Mock(side_effect=[httpx.Response(200, json={"done": rows[:128], "refused": []}), httpx.ReadError("broken")])
    with pytest.raises(BulkInterrupted) as caught:
        Kassa(URL, token="hidden", retry_seconds=0, http_client=mocked(send)).put_customers(rows, idempotency_key="k")
    pickled = pickle.dumps(caught.value)
    copy = pickle.loads(pickled)
    assert (str(copy), copy.result, copy.remaining) == (str(caught.value), caught.value.result, rows[128:])
    assert (copy.__cause__.idempotency_key, repr(copy.__cause__.__cause__)) == ("k", "ReadError('broken')")
    assert b"hidden" not in pickled


def test_answers_turn_into_json_and_back(kassa):
    row = {"sku": "mug", "prices": {"EUR": "7.25"}, "adjustment": {"id": "a", "count": 1, "reason": "test"}}
    result = kassa.put_items([row, {"sku": "cup", "name": "cup", "if_version": 7}])
    order = kassa.place_order("c", "1", lines=[{"sku": "mug", "quantity": 1}], currency="EUR", payment="external")
    assert kassa_client.to_json(order) == kassa.request("GET", "/v1/customers/c/orders/1")
    for model, answer in [
        (types.Order, order),
        (list[types.Order], [order]),
        (Page[types.Order], kassa.list_orders("c").page()),
        (FeedPage, next(page for page in kassa.follow() if page.data)),
        (BulkResult[types.Item, types.RefusedItem], result),
        (types.SalesReport, kassa.report_sales()),
    ]:
        text = json.dumps(kassa_client.to_json(answer))
        assert kassa_client.from_json(model, text) == kassa_client.from_json(model, json.loads(text)) == answer
    with pytest.raises(TypeError, match="a List is no answer"):
        kassa_client.to_json(kassa.list_items())
    with pytest.raises(TypeError, match="Page needs the types of its elements"):
        kassa_client.from_json(Page, EMPTY_PAGE)


def test_each_minor_unit_is_the_smallest_coin_that_kassa_takes(kassa):
    for code in kassa_client._money.DECIMALS:
        coin = kassa_client.from_minor_units(1, code)
        kassa.put_customer(code)
        assert kassa.adjust_wallet(code, "a", delta=coin, currency=code, reason="test").currency_balance == coin
        with pytest.raises(Refused, match="bad_amount"):
            kassa.adjust_wallet(code, "b", delta=coin / 10, currency=code, reason="test")


def test_minor_units_ignore_the_precision_of_the_decimal_context():
    with localcontext() as context:
        context.prec = 2
        assert kassa_client.to_minor_units(Decimal("1234.56"), "EUR") == 123456
        assert str(kassa_client.from_minor_units(123456, "EUR")) == "1234.56"


@pytest.mark.parametrize(
    "name, value",
    [
        ("url", None),
        ("url", []),
        ("url", "localhost:7900"),
        ("token", "a\n"),
        ("token", b"a"),
        ("retry_seconds", 3600),
        ("timeout", 0),
    ],
)
def test_a_bad_option_is_named(name, value):
    with pytest.raises(ValueError, match=f"{name} must"):
        Kassa(**{"url": URL, name: value})


@pytest.mark.parametrize(
    "client, name, value",
    [
        (Kassa, "retry_seconds", "30"),
        (Kassa, "timeout", timedelta(seconds=1)),
        (Kassa, "http_client", httpx.AsyncClient()),
        (AsyncKassa, "http_client", httpx.Client()),
        (AsyncKassa, "merge", "false"),
        (AsyncKassa, "merge_by", "token"),
        (Kassa, "trust_answers", "false"),
    ],
)
def test_an_option_of_the_wrong_type_is_named(client, name, value):
    with pytest.raises(TypeError, match=f"{name} must"):
        client(URL, **{name: value})


@pytest.mark.parametrize(
    "ours, theirs, seconds",
    [({}, {}, 15), ({}, {"timeout": 2}, 2), ({"timeout": 3}, {"timeout": 2}, 3), ({"timeout": None}, {}, None)],
)
def test_a_timeout_counts_wherever_it_is_set(ours, theirs, seconds):
    send = Mock(return_value=httpx.Response(200, json={"sku": "mug"}))
    Kassa(URL, http_client=mocked(send, **theirs), **ours).get_item("mug")
    assert send.call_args.args[0].extensions["timeout"]["read"] == seconds


def test_a_query_counts_wherever_it_is_set():
    send = Mock(return_value=httpx.Response(200, json=EMPTY_PAGE))
    client = Kassa(URL, http_client=mocked(send, params={"tenant": "t"}))
    client.request("get", "/v1/items?limit=1", query={"id": ["a", "b"]})
    assert send.call_args.args[0].url.query == b"tenant=t&limit=1&id=a&id=b"


def test_the_feed_keeps_types_that_can_be_read_only_once():
    send = Mock(side_effect=lambda _: httpx.Response(200, json=EMPTY_PAGE))
    feed = Kassa(URL, http_client=mocked(send)).follow(type=iter(["order.paid"]), poll_seconds=0)
    next(feed), next(feed)
    assert send.call_args.args[0].url.params.get_list("type") == ["order.paid", "kassa.history.forked"]


@pytest.mark.parametrize("error", [httpx.LocalProtocolError("bad header"), httpx.ConnectError("untrusted")])
def test_an_error_that_no_repeat_can_mend_is_not_repeated(error):
    if isinstance(error, httpx.ConnectError):
        error.__cause__ = Exception(ssl.SSLCertVerificationError(1, "untrusted"))
    send = Mock(side_effect=[error, httpx.Response(200, json={"sku": "mug"})])
    with pytest.raises(Unavailable, match=str(error)):
        Kassa(URL, http_client=mocked(send)).get_item("mug")


@pytest.mark.parametrize(
    "look_up",
    [
        lambda url: Kassa(url).get_item("mug"),
        lambda url: asyncio.run(AsyncKassa(url).get_item("mug")),
        lambda url: trio.run(AsyncKassa(url).get_item, "mug"),
    ],
    ids=["blocking", "asyncio", "trio"],
)
def test_https_to_a_plain_port_is_not_repeated(monkeypatch, look_up):
    monkeypatch.setenv("no_proxy", "*")

    def answer_once(server):
        with server.accept()[0] as connection, suppress(ConnectionError):
            connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            while connection.recv(4096):
                pass

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=answer_once, args=[server], daemon=True).start()
        # A repeat would get no answer, and end with a time-out.
        with pytest.raises(Unavailable, match="SSL"):
            look_up(f"https://127.0.0.1:{server.getsockname()[1]}")


def test_a_broken_tls_connection_is_repeated():
    send = Mock(side_effect=[ssl.SSLError("bad record"), httpx.Response(200, json={"sku": "mug"})])
    client = AsyncKassa(URL, http_client=httpx.AsyncClient(transport=httpx.MockTransport(send)))
    assert asyncio.run(client.get_item("mug")).sku == "mug"


def test_a_lost_write_is_not_repeated_after_the_system_was_suspended(monkeypatch):
    # While the client waits, an hour passes on the wall clock alone.
    later = time.time() + 3600
    monkeypatch.setattr(time, "sleep", lambda _: monkeypatch.setattr(time, "time", lambda: later))
    broken = httpx.ReadError("the connection broke")
    send = Mock(side_effect=[broken, httpx.Response(200, json={})])
    client = Kassa(URL, http_client=mocked(send))
    with pytest.raises(OutcomeUnknown) as caught:
        client.request("PUT", "/v1/customers/c-1")
    assert (send.call_count, caught.value.__cause__) == (1, broken)
