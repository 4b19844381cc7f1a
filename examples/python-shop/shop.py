"""A shop that takes cards. It holds the units and authorizes the card, and the worker of kassa-stripe does the rest."""

import os
from uuid import UUID, uuid4

import httpx
import stripe
from flask import Flask, request
from kassa_client import Kassa, Refused, to_minor_units

env = os.environ
kassa = Kassa(env["KASSA_URL"], token=env.get("KASSA_TOKEN"))
stripe.api_key, stripe.api_base = env["STRIPE_SECRET_KEY"], env.get("STRIPE_URL", stripe.api_base)
stripe.enable_telemetry = False
secret = {"Authorization": f"Bearer {env['KASSA_STRIPE_SECRET']}"}
worker = httpx.Client(base_url=env.get("WORKER_URL", "http://127.0.0.1:4242"), headers=secret, timeout=30)
cluster = env["KASSA_STRIPE_CLUSTER"]
app = Flask(__name__)

kassa.put_item("MUG-1", prices={"EUR": "7.25"})
kassa.adjust_stock("MUG-1", "first-delivery", delta=100, reason="samples")


@app.get("/")
def offer() -> str:
    # The form has the order's id, so a double click buys once. A real shop gets `card` from Stripe.js.
    return f'<form method="post" action="/orders/{uuid4()}"><button name="card" value="pm_card_visa">Buy a mug</button>'


@app.post("/orders/<uuid:order_id>")
def buy(order_id: UUID) -> tuple[dict[str, str], int]:
    card = request.form["card"]
    try:
        order = kassa.place_order(
            "guest", str(order_id), lines=[{"sku": "MUG-1", "quantity": 1}], currency="EUR", ship=True,
            payment="external", hold_seconds=3600, metadata={"channel": "web"},
        )  # fmt: skip
        payment = stripe.PaymentIntent.create(
            amount=to_minor_units(order.external_amount, "EUR"),  # Stripe counts ISK and UGX in hundredths instead.
            currency="eur",
            allowed_payment_method_types=["card"],
            payment_method=card,
            confirm=True,
            capture_method="manual",
            metadata={"kassa_order": order.ref, "kassa_cluster": cluster},
            idempotency_key=f"{order.ref}-{card}",
        )
    except Refused as refusal:
        return {"error": refusal.code}, 409
    except stripe.CardError:
        return {"error": "card_declined"}, 402
    try:
        outcome = worker.post(f"/payments/{payment.id}/settle").raise_for_status().json()["outcome"]
    except httpx.HTTPError as error:
        # The worker still finds the payment, by its webhook or in Stripe's events.
        app.logger.warning("The worker has not settled %s: %s", payment.id, error)
        outcome = "pending"
    return {"outcome": outcome, "order": order.id, "ref": order.ref, "payment": payment.id}, 200
