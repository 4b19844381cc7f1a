"""The generated client calls every operation, once more for each optional parameter, and always gets 200. `every_operation.py URL`

The arguments are chosen by the names in /openapi.json, so a new operation is called without a change here, or fails for want of a value.
The batches replace the item, the user and the order `0`.
"""

import enum
import importlib
import inspect
import json
import os
import sys
import typing
from datetime import UTC, date, datetime
from uuid import uuid4

from kassa_client import Client

token = os.environ.get("KASSA_TOKEN")
headers = {"Authorization": f"Bearer {token}"} if token else {}
client = Client(base_url=sys.argv[1], headers=headers)
http = client.get_httpx_client()


def ask(method, path, body=None):
    return http.request(method, path, json=body).raise_for_status().json()


def prepare(operation):
    """Makes new accounts and orders in the state that `operation` needs. Gives a value for each parameter, and each operation's body."""
    sku, customer = f"item-{uuid4()}", f"customer-{uuid4()}"
    stock = {"id": "1", "delta": 100, "reason": "test"}
    funds = {"id": "1", "delta": "100", "reason": "test"}
    items = {"rows": [{"sku": sku, "price": "1", "locations": ["north"], "adjustment": stock}]}
    customers = {"rows": [{"id": customer, "adjustment": funds}]}
    ask("POST", "/v1/items", items)
    ask("POST", "/v1/customers", customers)
    purchase = {"lines": [{"sku": sku, "quantity": 1}], "payment": "external"}
    if "ship" in operation:
        purchase["ship"] = True
    elif "refund" not in operation and not operation.startswith("record_payment"):
        purchase["hold_seconds"] = 60
    order = ask("PUT", f"/v1/customers/{customer}/orders/1", purchase)
    if "shipment" in operation:
        ask("PUT", f"/v1/orders/{order['ref']}/shipments/1", {})
    if operation.startswith(("void_refund", "fail_refund")):
        ask("PUT", f"/v1/orders/{order['ref']}/refunds/1", {"amount": "1", "reason": "test"})
    cart = ask("POST", f"/orders/create/{customer}")["order_id"]
    ask("POST", f"/orders/addItem/{cart}/{sku}")
    if operation.startswith("payment_cancel"):
        ask("POST", f"/orders/checkout/{cart}")
    if operation in ("list_orders", "find_orders"):
        ask("PUT", f"/v1/customers/{customer}/orders/2", purchase)
    values = {
        **dict.fromkeys(["sku", "item_id"], sku),
        **dict.fromkeys(["customer", "user_id"], customer),
        **dict.fromkeys(["order_id", "order_ids"], cart),
        **dict.fromkeys(["id", "refund", "payment", "shipment", "price", "amount", "quantity", "limit"], 1),
        **dict.fromkeys(["n", "n_items", "n_users", "item_price", "starting_stock", "starting_money"], 1),
        "ref": order["ref"],
        "from": "now",
        "part": "0/2",
        "location": "north",
        "reference": "pay-1",
        "available_below": 5,
        "type": ["kassa.order.*", "kassa.stock.sold"],
        "zone": "Europe/Berlin",
        "Idempotency-Key": str(uuid4()),
        "traceparent": f"00-{uuid4().hex}-{uuid4().hex[:16]}-00",
    }
    bodies = {
        "put_item": {"price": "2"},
        "put_items": items,
        "put_customers": customers,
        "adjust_stock": {"delta": 100, "reason": "test"},
        "adjust_wallet": {"delta": "100", "reason": "test"},
        "place_order": purchase,
        "place_orders": {"orders": [{"customer": customer, "id": "2", **purchase}]},
        "capture_order": {"reference": "pay-1"},
        "extend_order": {"expires_at": order["expires_at"]},
        "refund_order": {"amount": "1", "reason": "test"},
        "void_refund": {"reason": "test"},
        "fail_refund": {"reason": "test"},
        "record_payment": {"amount": "1", "via": "other", "reason": "test"},
        "void_shipment": {"reason": "test"},
        "track_shipment": {"reference": "parcel-1"},
    }
    return values, bodies.get(operation.removesuffix("_by_ref"), {})


def class_of(function, parameter):
    annotation = inspect.signature(function).parameters[parameter].annotation
    return (typing.get_args(annotation) or [annotation])[0]


def example(kind):
    """A value for a parameter that the client takes as a time, a day or an enum, or None for other kinds."""
    now = datetime.now(UTC)
    return next(iter(kind)) if isinstance(kind, enum.EnumMeta) else {datetime: now, date: now.date()}.get(kind)


def call(path, described, optional):
    name = described["operationId"]
    module = name.replace("Item", "_item")
    function = importlib.import_module(f"kassa_client.api.{described['tags'][0]}.{module}").sync_detailed
    values, body = prepare(name)
    in_path = [values[it["name"]] for it in described["parameters"] if it["in"] == "path"]
    arguments = {"body": class_of(function, "body").from_dict(body)} if "requestBody" in described else {}
    selects_accounts = optional == "id" and name != "find_orders"
    if optional == "cursor":
        arguments["cursor"] = ask("GET", path.format(**values) + "?limit=1")["cursor"]
    elif selects_accounts:
        arguments["id"] = [values["sku"], values["customer"]]
    elif optional:
        parameter = {"from": "from_", "type": "type_"}.get(optional, optional.lower().replace("-", "_"))
        arguments[parameter] = example(class_of(function, parameter)) or values[optional]
    if optional == "sku":
        arguments["state"] = class_of(function, "state")("held")
    answer = function(*in_path, client=client, **arguments)
    assert answer.status_code == 200 and answer.parsed, (name, arguments, answer.content)
    if selects_accounts:
        assert len(json.loads(answer.content)["data"]) == 1, answer.content


calls = 0
for path, methods in ask("GET", "/openapi.json")["paths"].items():
    for described in methods.values():
        for optional in [None, *(it["name"] for it in described["parameters"] if not it["required"])]:
            call(path, described, optional)
            calls += 1
print(f"Python's client has made {calls} calls, with each parameter of each operation.")
