#!/usr/bin/env python3
"""Measures whether searches and the sales report slow down as orders accumulate, and whether a greedy reader slows sales.

For each size, a new cluster of one pod is loaded in bulk and restarted. Both clusters have equally many holds and orders to ship.
The exit code is 1 if a query takes more than three times as long in the large cluster.
"""

import argparse
import contextlib
import itertools
import json
import os
import random
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cluster import Json
from single_pod import Client, fake_clock, pod, set_clock

ITEMS = 1_000
ROWS = 125
LOADERS = 4
OPEN_ORDERS = 500
DAYS = 92
# The orders begin a little after the report does, whatever the hour is in its zone.
LOADED_DAYS = DAYS - 2
PAIRS = 10
SAMPLES = 9
# Each cluster takes this many ports.
PORTS = 400
RATIO_MAX = 3
BUYERS = 8
GREEDY_READERS = 8


def purchase(n: int) -> Json:
    return {"payment": "external", "lines": [{"sku": f"SKU-{n % ITEMS}", "quantity": 1}]}


def load(folder: Path, port: int, size: int) -> None:
    def place(loader: int) -> None:
        client = Client(port)
        for first in range(loader * ROWS, size, LOADERS * ROWS):
            if loader == 0:
                set_clock(folder, LOADED_DAYS * (1 - first / size))
            rows = [
                {"customer": f"customer-{n % 10_000}", "id": str(n), "reference": f"pay-{n}", **purchase(n)}
                | {"ship": n % max(1, size // OPEN_ORDERS) == 0}
                for n in range(first, min(size, first + ROWS))
            ]
            client.send("POST", "orders", {"orders": rows})

    for first in range(0, ITEMS, ROWS):
        stock = {"id": "1", "delta": 10**9, "reason": "delivery"}
        items = [{"sku": f"SKU-{n}", "price": "7.25", "adjustment": stock} for n in range(first, first + ROWS)]
        Client(port).send("POST", "items", {"rows": items})
    with ThreadPoolExecutor(LOADERS) as pool:
        list(pool.map(place, range(LOADERS)))


def place_holds(client: Client) -> None:
    for first in range(0, OPEN_ORDERS, ROWS):
        rows = [{"customer": f"customer-{n}", "id": "held", "hold_seconds": 86_400, **purchase(n)} for n in range(first, first + ROWS)]
        client.send("POST", "orders", {"orders": rows})


def queries(client: Client, size: int) -> dict[str, Callable[[], str]]:
    """Where a query has a value, each request gets another one, so that the store's cache helps little."""

    def some_time() -> str:
        n = random.randrange(size // 2, size)
        return str(json.loads(client.send("GET", f"customers/customer-{n % 10_000}/orders/{n}"))["created_at"])

    today = datetime.now(UTC).date()
    return {
        "newest": lambda: "orders",
        "by id": lambda: f"orders?id={random.randrange(size)}",
        "by reference": lambda: f"orders?reference=pay-{random.randrange(size)}",
        "holds": lambda: "orders?state=held",
        "to ship": lambda: "orders?fulfilment=open",
        "by time": lambda: f"orders?to={some_time()}",
        "low stock": lambda: "items?available_below=5",
        "events by type": lambda: "events?type=kassa.order.paid",
        "report": lambda: f"reports/sales?from={today - timedelta(DAYS - 1)}&to={today}&zone=America/New_York",
    }


def keep_asking(port: int, seconds: float, targets: list[str] | None) -> list[float]:
    """Reads the targets in turn without a pause, or buys if there are none. Returns the time of each request."""
    client, times, end = Client(port), [], time.monotonic() + seconds
    for n in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
        if targets:
            times.append(client.time_ms("GET", targets[n % len(targets)]))
        else:
            times.append(client.time_ms("PUT", f"customers/customer-{n}/orders/{os.urandom(8).hex()}", purchase(n)))
    return times


def sell(port: int, seconds: float, readers: int, targets: list[str]) -> int:
    """Returns the number of purchases."""
    with ProcessPoolExecutor(BUYERS + readers) as pool:
        buying = [pool.submit(keep_asking, port, seconds, None) for _ in range(BUYERS)]
        reading = [pool.submit(keep_asking, port, seconds, targets) for _ in range(readers)]
        sales, reads = ([ms for client in clients for ms in client.result()] for clients in (buying, reading))
    print(
        f"{readers} readers: {len(reads) / seconds:.0f} searches/s, {len(sales) / seconds:.0f} purchases/s,",
        f"median {statistics.median(sales):.1f} ms, 99th percentile {statistics.quantiles(sales, n=100)[-1]:.1f} ms",
    )
    return len(sales)


@contextlib.contextmanager
def loaded_shop(arguments: argparse.Namespace, folder: Path, port: int, size: int) -> Iterator[None]:
    set_clock(folder, LOADED_DAYS)
    with pod(arguments.kassa, folder, port, fake_clock(arguments.faketime, folder) if arguments.faketime else {}):
        load(folder, port, size)
    with pod(arguments.kassa, folder, port, {}):
        place_holds(Client(port))
        days = json.loads(Client(port).send("GET", queries(Client(port), size)["report"]()))["data"]
        print(f"{size:,} orders; the report has {sum(day['orders'] for day in days):,} on {len(days)} days", flush=True)
        yield


def time_queries(port: int, size: int) -> dict[str, float]:
    client = Client(port)
    return {name: statistics.median(client.time_ms("GET", it()) for _ in range(SAMPLES)) for name, it in queries(client, size).items()}


def measure(arguments: argparse.Namespace, first: Path, second: Path) -> list[dict[str, float]]:
    """Returns the median time of each query, in the small and in the large cluster."""
    port = arguments.port + PORTS
    small, large = (arguments.port, arguments.small), (port, arguments.large)
    with loaded_shop(arguments, first, *small), loaded_shop(arguments, second, *large):
        pairs = [(time_queries(*small), time_queries(*large)) for _ in range(PAIRS)]
        searches = [target() for name, target in queries(Client(port), arguments.large).items() if name != "events by type"]
        shares = [sell(port, arguments.seconds, GREEDY_READERS, searches) / sell(port, arguments.seconds, 0, []) for _ in range(PAIRS)]
    print(f"beside greedy readers, the shop sells {statistics.median(shares):.2f} times as much")
    return [{name: statistics.median(pair[side][name] for pair in pairs) for name in pairs[0][side]} for side in (0, 1)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kassa", type=Path, help="the program")
    parser.add_argument("--small", type=int, default=20_000, help="the orders of the small cluster")
    parser.add_argument("--large", type=int, default=2_000_000, help="the orders of the large cluster")
    parser.add_argument("--seconds", type=float, default=5, help="how long each run of sales takes")
    parser.add_argument("--faketime", metavar="LIBRARY", help="libfaketimeMT.so.1, to spread the orders over three months instead of one day")
    parser.add_argument("--port", type=int, default=19_400)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as first, tempfile.TemporaryDirectory() as second:
        small, large = measure(arguments, Path(first), Path(second))
    print(f"\n| query | {arguments.small:,} orders | {arguments.large:,} orders | ratio |\n|---|---|---|---|")
    for name in small:
        print(f"| {name} | {small[name]:.1f} ms | {large[name]:.1f} ms | {large[name] / small[name]:.1f} |")
    if slow := [name for name in small if large[name] > RATIO_MAX * small[name]]:
        raise SystemExit(f"more than {RATIO_MAX} times as slow: {', '.join(slow)}")


if __name__ == "__main__":
    main()
