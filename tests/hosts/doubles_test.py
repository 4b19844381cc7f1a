"""A shop's tests with respx and VCR.py, whose answers have other ids and keys. They need KASSA_TRUST_ANSWERS=1."""

import asyncio

import httpx
import pytest
import vcr
from kassa_client import AsyncKassa, Kassa, Refused, Unavailable
from kassa_client.testing import start_kassa

URL = "http://kassa.test"
PURCHASE = {"lines": [{"sku": "fee", "quantity": 1, "unit_price": "7", "stock": False}], "payment": "external"}
SAVED_ORDER = {"customer": "ann", "id": "saved", "state": "paid", "total": "7"}

shop = Kassa(URL, retry_seconds=1)


def test_respx_gives_one_saved_order_for_any_id(respx_mock):
    respx_mock.put(url__startswith=f"{URL}/v1/customers/").respond(json=SAVED_ORDER)
    assert shop.place_order("c", "1", **PURCHASE).state == "paid"
    assert asyncio.run(AsyncKassa(URL, retry_seconds=0).place_order("c", "2", **PURCHASE)).total == 7


def test_respx_refuses_any_item(respx_mock):
    problem = {"type": "urn:kassa:problem:out_of_stock", "code": "out_of_stock", "status": 409, "item_id": "any"}
    respx_mock.put().respond(409, json=problem)
    with pytest.raises(Refused, match="out_of_stock"):
        shop.place_order("c", "1", **PURCHASE)


def test_respx_gives_empty_answers_to_a_write_and_a_bulk_call(respx_mock):
    respx_mock.put().respond(json={})
    respx_mock.post().respond(json={"done": [], "refused": []})
    assert shop.adjust_stock("mug", "a", delta=1, reason="").delta is None
    assert shop.put_items([{"sku": "mug"}]).refused == []


def test_respx_fails_once_and_then_gives_an_item_with_a_field_of_the_shop(respx_mock):
    respx_mock.get().side_effect = [httpx.ConnectError("boom"), httpx.Response(200, json={"available": 3, "note": ""})]
    assert shop.get_item("mug").available == 3


def test_respx_gives_a_bare_conflict(respx_mock):
    respx_mock.put().respond(409)
    with pytest.raises(Unavailable):
        shop.place_order("c", "1", **PURCHASE)


def test_vcr_replays_a_purchase_and_a_refusal(tmp_path, monkeypatch):
    def go_shopping(url):
        kassa = Kassa(url, retry_seconds=0)
        with pytest.raises(Refused, match="item_not_found"):
            kassa.place_order("c", "1", lines=[{"sku": "mug", "quantity": 1}], payment="external")
        order = asyncio.run(AsyncKassa(url, retry_seconds=0).place_order("c", "2", **PURCHASE))
        return order, kassa.get_order("c", "2"), list(kassa.list_orders("c"))

    monkeypatch.setenv("no_proxy", "*")
    path = str(tmp_path / "cassette.yaml")
    with start_kassa() as cluster, vcr.use_cassette(path):
        recorded = go_shopping(cluster.urls[0])
    with vcr.use_cassette(path, record_mode="none") as cassette:
        assert go_shopping(cluster.urls[0]) == recorded
        assert cassette.all_played
