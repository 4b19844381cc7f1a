"""The client from openapi-python-client makes a purchase, and no digit of its amounts is lost. `purchase.py URL`"""

import os
import sys
from decimal import Decimal
from uuid import uuid4

from kassa_client import Client, models
from kassa_client.api.v1 import (
    adjust_stock,
    capture_order,
    get_item,
    list_orders,
    place_order,
    put_item,
    refund_order_by_ref,
)

PRICE = "1234567.123456789012345678"

token = os.environ.get("KASSA_TOKEN")
headers = {"Authorization": f"Bearer {token}"} if token else {}
client = Client(base_url=sys.argv[1], headers=headers, raise_on_unexpected_status=True)
sku, customer, order_id = f"tea/茶 50%+{uuid4()}", f"py/ü {uuid4()}", "order #1"


def call(operation, *path, gives, **arguments):
    answer = operation.sync(*path, client=client, **arguments)
    assert isinstance(answer, gives), answer
    return answer


def refund(ref, refund_id, gives):
    line = models.RefundLine(sku=sku, quantity=2, restock=True)
    body = models.NewRefund(lines=[line], amount="2469134.246913578024691356", reason="test")
    return call(refund_order_by_ref, ref, refund_id, body=body, gives=gives)


call(put_item, sku, body=models.NewPrice(price=PRICE), gives=models.ItemAccount)
count = models.StockAdjustment(count=5, reason="test")
call(adjust_stock, sku, "first", body=count, gives=models.Entry)

purchase = models.Purchase(
    lines=[models.PurchaseLine(sku=sku, quantity=3)],
    discount="0.000000000000000001",
    payment=models.PurchasePayment.EXTERNAL,
    hold_seconds=900,
)
held = call(place_order, customer, order_id, body=purchase, gives=models.PlacedOrder)
assert (held.state, held.customer, held.id) == ("held", customer, order_id), held
assert Decimal(held.total) == 3 * Decimal(PRICE) - Decimal("1e-18"), held

capture = models.Capture(reference="pay-1")
paid = call(capture_order, customer, order_id, body=capture, gives=models.PlacedOrder)
assert (paid.state, paid.reference, paid.expires_at) == ("paid", "pay-1", None), paid

refunded = refund(held.ref, "first", models.PlacedOrder)
assert refunded.refunded == "2469134.246913578024691356", refunded
problem = refund(held.ref, "second", models.ProblemDetails)
assert problem.code == "refund_exceeds_order", problem

item = call(get_item, sku, gives=models.ItemAccount)
assert (item.price, item.on_hand) == (PRICE, 4), item
orders = list_orders.sync(customer, client=client)
assert [order.to_dict() for order in orders.data] == [refunded.to_dict()], orders
print("Python's client has held, captured and refunded, with exact amounts.")
