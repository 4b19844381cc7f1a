"""Buys through four workers that gunicorn has forked, and compares what each was told with kassa's books."""

import os
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest

PURCHASES = 200


@pytest.fixture(params=[1, 4], ids=["sync workers", "threaded workers"])
def shop(request, kassa, kassa_cluster):
    delivery = {"id": "first", "count": 10_000, "reason": "test"}
    kassa.put_items([{"sku": "mug", "price": "1", "adjustment": delivery}, {"sku": "gone", "price": "1"}])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        flags = f"--preload --no-control-socket --workers 4 --threads {request.param} --bind fd://{listener.fileno()}"
        gunicorn = subprocess.Popen(
            [sys.executable, "-m", "gunicorn", *flags.split(), "gunicorn_shop:app"],
            cwd=Path(__file__).parent,
            env={**os.environ, "KASSA_URL": kassa_cluster.urls[0], "no_proxy": "*"},
            pass_fds=[listener.fileno()],
        )
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    with gunicorn, httpx.Client(base_url=url, trust_env=False, timeout=120, headers={"Connection": "close"}) as http:
        yield http
        gunicorn.terminate()


@pytest.mark.parametrize("client", ["blocking", "httpx", "async"])
def test_each_worker_gets_its_own_answers(kassa, shop, client):
    skus = {str(n): "mug" if n % 2 else "gone" for n in range(PURCHASES)}
    with ThreadPoolExecutor(16) as buyers:
        answers = list(buyers.map(lambda id: shop.post(f"/{client}/{id}/{skus[id]}").raise_for_status().json(), skus))
    truth = [f"paid {client} {id}" if sku == "mug" else "out_of_stock gone" for id, sku in skus.items()]
    assert [it["outcome"] for it in answers] == truth
    assert {order.id for order in kassa.list_orders(client)} == {id for id, sku in skus.items() if sku == "mug"}
    assert len({it["worker"] for it in answers}) > 1
