#!/usr/bin/env python3
"""Measures invoices and payments, on three pods behind nginx.

`writes` compares invoices and their payments with purchases by card, in alternating runs with one order in each request. `list`
fills a shop in which every tenth order is an unpaid invoice, and times pages of the orders with money outstanding.
Examples:
  benches/debts.py target/release/kassa writes --orders 10000
  benches/debts.py target/release/kassa list --orders 1000000
"""

import argparse
import json
import statistics
import time

from cluster import Cluster, Json, start
from interval import ratio
from single_pod import Client
from taxes import open_items, order, run_clients

ROWS = 125
# Each run of purchases has orders of its own. The payments are for the invoices before them.
TURNS = (("card", "invoice", "payment"), ("invoice", "payment", "card"))


def purchase(n: int, is_invoice: bool) -> Json:
    terms = {"payment": "invoice", "due_at": "2030-01-01T00:00:00Z"} if is_invoice else {}
    return order(n, has_rates=True) | terms


def write(cluster: Cluster, kind: str, orders: range) -> tuple[float, float]:
    def send(client: Client, numbers: range) -> None:
        body = purchase(numbers[0], kind == "invoice")
        path = f"customers/{body.pop('customer')}/orders/{body.pop('id')}"
        if kind == "payment":
            path, body = f"{path}/payments/1", {"amount": "1", "via": "other", "reason": "bank transfer"}
        client.send("PUT", path, body)

    return run_clients(cluster, orders, 1, send)


def compare_writes(cluster: Cluster, arguments: argparse.Namespace) -> None:
    results: dict[str, list[tuple[float, float]]] = {kind: [] for kind in TURNS[0]}
    for pair in range(arguments.pairs):
        for kind in TURNS[pair % 2]:
            first = (2 * pair + (kind == "card")) * arguments.orders
            results[kind].append(write(cluster, kind, range(first, first + arguments.orders)))
    for kind, runs in results.items():
        rates, costs = zip(*runs, strict=True)
        compared = ratio((cost for _, cost in results["card"]), costs)
        print(f"{kind}: {statistics.median(rates):,.0f} a second, {statistics.median(costs):.0f} µs each, which is {compared} of a card's")


def time_list(cluster: Cluster, arguments: argparse.Namespace) -> None:
    def send(client: Client, numbers: range) -> None:
        client.send("POST", "orders", {"orders": [purchase(n, n % 10 == 0) for n in numbers]})

    run_clients(cluster, range(arguments.orders), ROWS, send)
    client = Client(cluster.port - 100)
    for direction in ("newest", "oldest"):
        query, found, times_ms = f"outstanding=nonzero&order={direction}", 0, []
        while query:
            began = time.monotonic()
            text = client.send("GET", f"orders?{query}")
            times_ms.append(1e3 * (time.monotonic() - began))
            page = json.loads(text)
            found += len(page["data"])
            query = f"cursor={page['cursor']}" if page["has_more"] else ""
        print(f"{direction} first: {found:,} orders on {len(times_ms):,} pages, median {statistics.median(times_ms):.1f} ms, most {max(times_ms):.1f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa", help="the program")
    parser.add_argument("what", choices=["writes", "list"])
    parser.add_argument("--orders", type=int, default=10_000, help="the orders of each run, or of the shop")
    parser.add_argument("--pairs", type=int, default=10)
    parser.add_argument("--port", type=int, default=19_400)
    arguments = parser.parse_args()
    with start(arguments.kassa, arguments.port) as cluster:
        open_items(cluster)
        (compare_writes if arguments.what == "writes" else time_list)(cluster, arguments)


if __name__ == "__main__":
    main()
