#!/usr/bin/env python3
"""Measures tax by rate, on three pods behind nginx.

`purchases` compares purchases with rates against the same purchases without, in alternating runs. `month` fills a month with
orders, and runs its report, its quarter's report and its export with 256 MiB, on the cluster and on a backup.
That needs the right to make a cgroup.
Examples:
  benches/taxes.py target/release/kassa purchases
  benches/taxes.py target/release/kassa purchases --rows 1 --orders 20000
  benches/taxes.py target/release/kassa month --orders 1000000
"""

import argparse
import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

from cluster import PODS, Cluster, Json, start
from history import run_capped
from interval import ratio
from single_pod import Client

ITEMS = 1_000
CUSTOMERS = 100_000
CLIENTS = 16
RATES = ("19", "7")
REGIONS = ("DE", "AT", "FR")


def order(n: int, has_rates: bool) -> Json:
    """Two lines, each with a rate of its own, and a discount."""
    lines: list[Json] = [{"sku": f"SKU-{sku % ITEMS}", "quantity": 1} for sku in (n, 7 * n + 1)]
    body = {"customer": f"customer-{n % CUSTOMERS}", "id": str(n), "payment": "external", "currency": "EUR", "discount": "1"}
    if not has_rates:
        return {**body, "lines": lines}
    rated = [{**line, "tax_rate": rate} for line, rate in zip(lines, RATES, strict=True)]
    return {**body, "lines": rated, "tax_region": REGIONS[n % len(REGIONS)]}


def open_items(cluster: Cluster) -> None:
    rows = [(f"SKU-{n}", f"{1 + n % 90}.95", 10**9) for n in range(ITEMS)]
    cluster.import_rows([("sku", "price", "stock"), *rows], "--id", "opening", "--currency", "EUR")


def processor_seconds(cluster: Cluster) -> float:
    stats = [Path(f"/proc/{cluster.pid(pod)}/stat").read_text().rpartition(")")[2].split() for pod in range(PODS)]
    return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")


def run_clients(cluster: Cluster, orders: range, rows: int, send: Callable[[Client, range], None]) -> tuple[float, float]:
    """Sends a request for each `rows` orders. Returns the orders a second, and the pods' processor time for each order in µs."""

    def shop(number: int) -> None:
        client = Client(cluster.port - 100)
        for first in orders[number * rows :: CLIENTS * rows]:
            send(client, range(first, min(first + rows, orders.stop)))

    began, used = time.monotonic(), processor_seconds(cluster)
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(shop, range(CLIENTS)))
    return len(orders) / (time.monotonic() - began), 1e6 * (processor_seconds(cluster) - used) / len(orders)


def buy(cluster: Cluster, orders: range, rows: int, has_rates: bool) -> tuple[float, float]:
    def send(client: Client, numbers: range) -> None:
        client.send("POST", "orders", {"orders": [order(n, has_rates) for n in numbers]})

    return run_clients(cluster, orders, rows, send)


def compare_purchases(cluster: Cluster, arguments: argparse.Namespace) -> None:
    results: dict[bool, list[tuple[float, float]]] = {False: [], True: []}
    # The store grows, so each kind goes first in half of the pairs.
    for run, has_rates in enumerate([False, True, True, False] * (arguments.pairs // 2)):
        rate, cost = buy(cluster, range(run * arguments.orders, (run + 1) * arguments.orders), arguments.rows, has_rates)
        results[has_rates].append((rate, cost))
        print(f"{'with' if has_rates else 'without'} rates: {rate:,.0f} orders a second, {cost:.0f} µs each", flush=True)
    for at, name in enumerate(["orders a second", "the pods' processor time"]):
        print(f"with rates ÷ without, {name}: {ratio((it[at] for it in results[False]), (it[at] for it in results[True]))}")


def measure_month(cluster: Cluster, arguments: argparse.Namespace) -> None:
    now = datetime.now(UTC)
    month = f"{now:%Y-%m}"
    commands = [
        ["report", f"--month={month}", "--zone=UTC"],
        ["report", f"--quarter={now.year}-Q{(now.month + 2) // 3}", "--zone=UTC"],
        ["export", "taxes", f"--from={month}-01 UTC"],
    ]
    buy(cluster, range(arguments.orders), arguments.rows, has_rates=True)
    print(cluster.run("report", f"--month={month}", "--zone=UTC"))
    backup = str(cluster.data.parent / "backup")
    cluster.run("backup", backup)
    for name, source in [("cluster", f"--data={cluster.data}"), ("backup", backup)]:
        for command in commands:
            print(f"{command[0]} {command[1]} from the {name}: {run_capped([cluster.program, *command, source])}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa", help="the program")
    parser.add_argument("what", choices=["purchases", "month"])
    parser.add_argument("--orders", type=int, default=50_000, help="the orders of each run, or of the month")
    parser.add_argument("--rows", type=int, default=64, help="the orders in each request")
    parser.add_argument("--pairs", type=int, default=10)
    parser.add_argument("--port", type=int, default=19_400)
    arguments = parser.parse_args()
    with start(arguments.kassa, arguments.port) as cluster:
        open_items(cluster)
        (compare_purchases if arguments.what == "purchases" else measure_month)(cluster, arguments)


if __name__ == "__main__":
    main()
