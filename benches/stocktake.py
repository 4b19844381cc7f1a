#!/usr/bin/env python3
"""Imports stocktakes with --counted-at while the shop sells 750 units a second. Needs nginx.

First, each of 100 imports counts one item that gets all the sales, and that has had a minute's sales since its count.
Then three imports under different ids count the same 2,000 items at once. The script fails if any item has wrong units.

Example:
  benches/stocktake.py target/release/kassa
"""

import argparse
import asyncio
import json
import random
import statistics
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime

from cluster import Cluster, path, start

OPENING = 10_000_000
MISSING = 7
SALES_A_SECOND = 750
CONNECTIONS = 64
ORDERS_A_REQUEST = 25
RACING_IMPORTS = 3


@dataclass
class Buyers:
    """Buy single units of `skus` through nginx, at random moments."""

    port: int
    skus: Sequence[str]
    sold: Counter[str] = field(default_factory=Counter)
    is_over: bool = False

    async def run(self) -> None:
        due: asyncio.Queue[str] = asyncio.Queue()
        async with asyncio.TaskGroup() as tasks:
            connections = [tasks.create_task(self.buy(due)) for _ in range(CONNECTIONS)]
            moment = time.monotonic()
            while not self.is_over:
                moment += random.expovariate(SALES_A_SECOND)
                await asyncio.sleep(moment - time.monotonic())
                due.put_nowait(random.choice(self.skus))
            await due.join()
            for connection in connections:
                connection.cancel()

    async def buy(self, due: asyncio.Queue[str]) -> None:
        while True:
            reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
            head = b""
            while b"connection: close" not in head:
                sku = await due.get()
                body = json.dumps({"lines": [{"sku": sku, "quantity": 1}], "payment": "external"})
                order = path("customers", f"c{random.randrange(1000)}", "orders", str(random.getrandbits(64)))
                writer.write(
                    f"PUT {order} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
                )
                head = (await reader.readuntil(b"\r\n\r\n")).lower()
                answer = await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
                if not head.startswith(b"http/1.1 200"):
                    raise SystemExit(f"a purchase has failed: {answer!r}")
                self.sold[sku] += 1
                due.task_done()
            writer.close()


def open_stock(cluster: Cluster, skus: Sequence[str]) -> str:
    """Gives the time of the count."""
    cluster.import_rows([("sku", "price", "stock"), *((sku, 1, OPENING) for sku in skus)], "--id", "opening")
    time.sleep(1)
    return datetime.now(UTC).isoformat(timespec="milliseconds")


async def import_counts(cluster: Cluster, skus: Sequence[str], name: str, counted_at: str) -> int:
    """Gives the number of counts that the import says it has applied."""
    with tempfile.NamedTemporaryFile("w") as file:
        file.write("sku,stock\n" + "".join(f"{sku},{OPENING - MISSING}\n" for sku in skus))
        file.flush()
        flags = ["--id", name, "--counted-at", counted_at, "--url", f"http://127.0.0.1:{cluster.port - 100}"]
        pipes = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(
            cluster.program, "import", file.name, *flags, stdout=pipes, stderr=pipes
        )
        summary, said = await process.communicate()
    if b" changed" not in summary:
        raise SystemExit(said.decode())
    return int(summary.split(b" changed")[0].split()[-1])


def times_applied(cluster: Cluster, sku: str, sold: int) -> float:
    while (item := cluster.do("GET", path("items", sku)))["reserved"]:
        time.sleep(0.05)
    on_hand: int = item["on_hand"]
    return (OPENING - sold - on_hand) / MISSING


def sell_in_bulk(cluster: Cluster, skus: Sequence[str], units: int) -> None:
    """Gives each item so many entries. A real minute before each import would make the run last 100 minutes."""
    lines = [{"sku": sku, "quantity": 1} for sku in skus]

    def sell(first: int) -> None:
        numbers = range(first, min(first + ORDERS_A_REQUEST, units))
        orders = [{"customer": f"b{n % 500}", "id": str(n), "payment": "external", "lines": lines} for n in numbers]
        if cluster.do("POST", "/v1/orders", {"orders": orders})["refused"]:
            raise SystemExit("a purchase in bulk is refused")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(sell, range(0, units, ORDERS_A_REQUEST)))


async def count_hot_items(cluster: Cluster, imports: int) -> None:
    skus = [f"hot-{number}" for number in range(imports)]
    counted_at = open_stock(cluster, skus)
    sold_before = 60 * SALES_A_SECOND
    sell_in_bulk(cluster, skus, sold_before)
    buyers = Buyers(cluster.port - 100, skus[:1])
    began = time.monotonic()
    selling = asyncio.create_task(buyers.run())
    applied = {}
    seconds = []
    for sku in skus:
        buyers.skus = [sku]
        await asyncio.sleep(0.2)
        started = time.monotonic()
        applied[sku] = await import_counts(cluster, [sku], "count", counted_at)
        seconds.append(time.monotonic() - started)
    buyers.is_over = True
    await selling
    rate = buyers.sold.total() / (time.monotonic() - began)
    print(f"at {rate:.0f} sales a second of one item, {sum(applied.values())} of {imports} imports applied their count")
    print(f"an import took {statistics.median(seconds):.1f} s in the median, and at most {max(seconds):.1f} s")
    if any(times_applied(cluster, sku, sold_before + buyers.sold[sku]) != applied[sku] for sku in skus):
        raise SystemExit("an item has other units than its import has said")


async def race_imports(cluster: Cluster, items: int) -> None:
    skus = [f"raced-{number}" for number in range(items)]
    counted_at = open_stock(cluster, skus)
    # Half of the sales go to a few items, whose counts need many tries.
    buyers = Buyers(cluster.port - 100, skus + skus[::100] * 100)
    selling = asyncio.create_task(buyers.run())
    await asyncio.sleep(1)
    imports = [import_counts(cluster, skus, f"race-{number}", counted_at) for number in range(RACING_IMPORTS)]
    applied = await asyncio.gather(*imports)
    buyers.is_over = True
    await selling
    times = Counter(times_applied(cluster, sku, buyers.sold[sku]) for sku in skus)
    repeated = items - times[0] - times[1]
    print(
        f"of {RACING_IMPORTS * items} rows, the imports applied {applied}; {repeated} items got their difference more than once"
    )
    if repeated or times[1] != sum(applied):
        raise SystemExit("an item has other units than the imports have said")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa")
    parser.add_argument("--port", type=int, default=18_000)
    parser.add_argument("--imports", type=int, default=100, help="of one item each")
    parser.add_argument("--items", type=int, default=2_000, help="of the imports that run at once")
    args = parser.parse_args()
    with start(args.kassa, args.port) as cluster:
        asyncio.run(count_hot_items(cluster, args.imports))
        asyncio.run(race_imports(cluster, args.items))


if __name__ == "__main__":
    main()
