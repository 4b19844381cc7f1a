#!/usr/bin/env python3
"""Measures the time and memory of audit, export, report, restore and trim, with many orders in a single shard.

The shop sells equally much on each day, so a larger store has a longer history. Each command runs in a cgroup with 256 MiB, which
needs root. The loaded stores stay in FOLDER for the next run.
"""

import argparse
import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cluster import Json
from single_pod import Client, fake_clock, pod, set_clock

ITEMS = 1_000
ROWS = 125
LOADERS = 2
ORDERS_A_DAY = 20_000
ORDERS_A_CUSTOMER = 5
MEMORY_BYTES = 256 << 20
DAY_RUNS = 5
MIDNIGHT_PAUSE_SECONDS = 0.3
ONE_SHARD = {"KASSA_CLUSTER_SHARDS": "1"}


def order(n: int) -> Json:
    """Each day brings new customers, and their ids are not in the order of time."""
    day, number = divmod(n, ORDERS_A_DAY)
    customer = f"customer-{number % (ORDERS_A_DAY // ORDERS_A_CUSTOMER)}-{day}"
    lines = [{"sku": f"SKU-{sku % ITEMS}", "quantity": 1} for sku in (n, 7 * n + 1)]
    return {"customer": customer, "id": str(n), "payment": "external", "lines": lines}


def load(arguments: argparse.Namespace, folder: Path, orders: range) -> None:
    def set_clock_for(n: int) -> None:
        days_ago = (arguments.large - n) / ORDERS_A_DAY
        # The clock jumps by minutes, and a trim refuses a midnight at which stock was a minute behind payment.
        # So stock gets time to catch up before that jump, and the pod gets time to read the clock before the next order.
        before, after = (datetime.now(UTC) - timedelta(days_ago + back) for back in (LOADERS * ROWS / ORDERS_A_DAY, 0))
        pause = MIDNIGHT_PAUSE_SECONDS if before.date() != after.date() else 0
        time.sleep(pause)
        set_clock(folder, days_ago)
        time.sleep(pause)

    def place(client: Client, first: int) -> None:
        client.send("POST", "orders", {"orders": [order(n) for n in range(first, first + ROWS)]})

    set_clock_for(orders.start)
    with pod(arguments.kassa, folder, arguments.port, ONE_SHARD | fake_clock(arguments.faketime, folder)):
        for first in range(0, ITEMS, ROWS):
            stock = {"id": "1", "delta": 10**9, "reason": "delivery"}
            items = [{"sku": f"SKU-{n}", "price": f"{1 + n % 90}.95", "adjustment": stock} for n in range(first, first + ROWS)]
            Client(arguments.port).send("POST", "items", {"rows": items})
        clients = [Client(arguments.port) for _ in range(LOADERS)]
        with ThreadPoolExecutor(LOADERS) as pool:
            for first in orders[:: LOADERS * ROWS]:
                set_clock_for(first)
                list(pool.map(place, clients, range(first, orders.stop, ROWS)))


@dataclass(order=True)
class Cost:
    seconds: float
    processor_seconds: float
    resident_mib: float

    def __str__(self) -> str:
        return f"{self.seconds:.2f} s ({self.processor_seconds:.2f} s), {self.resident_mib:.0f} MiB"


@contextlib.contextmanager
def memory_cap() -> Iterator[Path]:
    """Makes a cgroup of version 1 or 2, and gives the file by which a process joins it."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    parent, limit = (f"memory{own['memory']}", "memory.limit_in_bytes") if "memory" in own else ("", "memory.max")
    group = Path("/sys/fs/cgroup", parent, f"kassa-{os.getpid()}")
    group.mkdir()
    try:
        (group / limit).write_text(str(MEMORY_BYTES))
        yield group / "cgroup.procs"
    finally:
        group.rmdir()


def run_capped(command: list[str | Path]) -> Cost:
    with memory_cap() as members, tempfile.TemporaryFile("w+") as errors:
        began = time.monotonic()
        child = subprocess.Popen(["sh", "-c", 'echo $$ >"$0" && exec "$@"', members, *command], stdout=subprocess.DEVNULL, stderr=errors)
        _, status, usage = os.wait4(child.pid, 0)
        if status != 0:
            errors.seek(0)
            raise SystemExit(f"{command[1:]} ends with {os.waitstatus_to_exitcode(status)}: {errors.read()[-1000:]}")
        return Cost(time.monotonic() - began, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def measure(arguments: argparse.Namespace, folder: Path, size: int) -> dict[str, Cost]:
    costs: dict[str, Cost] = {}

    def run(name: str, *words: str | Path, runs: int = 1) -> None:
        if not arguments.only or name in arguments.only:
            costs[name] = sorted(run_capped([arguments.kassa, *words]) for _ in range(runs))[runs // 2]
            print(f"{size:,} orders, {name}: {costs[name]}", flush=True)

    def print_size(part: Path) -> None:
        used = sum(file.stat().st_blocks * 512 for file in part.rglob("*") if file.is_file())
        print(f"{size:,} orders, {part.name}: {used / size:.0f} bytes an order", flush=True)

    middle = datetime.now(UTC).date() - timedelta((arguments.large - size // 2) // ORDERS_A_DAY)
    cluster, day = f"--data={folder / 'data'}", (f"--from={middle}", f"--to={middle + timedelta(1)}")
    print_size(folder / "data")
    with pod(arguments.kassa, folder, arguments.port, ONE_SHARD):
        run("backup", "backup", folder / "backup", cluster)
        print_size(folder / "backup")
        run("audit", "audit", cluster)
        run("export", "export", "orders", cluster)
        run("report", "report", f"--day={middle}", cluster, runs=DAY_RUNS)
        run("audit-day", "audit", *day, cluster, runs=DAY_RUNS)
        run("export-day", "export", "orders", *day, cluster, runs=DAY_RUNS)
        run("trim", "trim", f"--before={middle}", "--backup", folder / "backup", cluster)
    run("restore", "restore", folder / "backup", "--into", folder / "restored")
    return costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kassa", type=Path, help="the program")
    parser.add_argument("folder", type=Path, help="needs 3 kB for each order of the large store")
    parser.add_argument("--faketime", metavar="LIBRARY", required=True, help="the path of libfaketimeMT.so.1")
    parser.add_argument("--small", type=int, default=1_000_000, help="the orders of the small store")
    parser.add_argument("--large", type=int, default=10_000_000, help="the orders of the large store")
    parser.add_argument("--only", nargs="+", metavar="ROW", help="runs only these rows; trim and restore need backup")
    parser.add_argument("--port", type=int, default=19_400)
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    results = []
    for size in (arguments.small, arguments.large):
        store = arguments.folder / str(size)
        with tempfile.TemporaryDirectory(dir=arguments.folder) as scratch:
            copy = Path(scratch, "copy")
            if not store.exists():
                copy.mkdir()
                load(arguments, copy, range(size))
                copy.rename(store)
            # Unlike shutil, cp keeps the holes in fjall's journals, which would otherwise count as data.
            subprocess.run(["cp", "-a", store, copy], check=True)
            results.append(measure(arguments, copy, size))
    small, large = results
    print(f"\n| time (processor time), memory | {arguments.small:,} orders | {arguments.large:,} orders | ratio |\n|---|---|---|---|")
    for name in small:
        print(f"| {name} | {small[name]} | {large[name]} | {large[name].seconds / small[name].seconds:.1f} |")


if __name__ == "__main__":
    main()
