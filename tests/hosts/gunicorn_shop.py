"""A shop for `gunicorn --preload`. `POST /CLIENT/ORDER/SKU` buys one unit, and says what the client has reported."""

import asyncio
import json
import os

import httpx
from kassa_client import AsyncKassa, Kassa, Refused

URL = os.environ["KASSA_URL"]
# With one attempt, no repeat can hide an answer that has gone to another worker.
CLIENTS = {
    "blocking": Kassa(URL, retry_seconds=0),
    "httpx": Kassa(URL, retry_seconds=0, http_client=httpx.Client()),
    "async": AsyncKassa(URL, retry_seconds=0),
}


def wait(result):
    """Runs an async call in an event loop of its own, as Django does for an async view under WSGI."""
    return asyncio.run(result) if asyncio.iscoroutine(result) else result


# These calls open connections before gunicorn forks.
for client in CLIENTS.values():
    wait(client.get_item("mug"))


def app(environ, start_response):
    name, id, sku = environ["PATH_INFO"].strip("/").split("/")
    try:
        order = wait(CLIENTS[name].place_order(name, id, lines=[{"sku": sku, "quantity": 1}], payment="external"))
        outcome = f"{order.state} {order.customer} {order.id}"
    except Refused as error:
        outcome = f"{error.code} {error.problem.item_id}"
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps({"outcome": outcome, "worker": os.getpid()}).encode()]
