#!/usr/bin/env python3
"""Lets 1,000 buyers race for 100 units, and times how soon expired units are for sale again. Needs nginx.

With --outage it does something else: all pods are down while so many holds become due. It then measures how soon the
pods sell again, and how much memory they take until all units are back. That needs Linux.

Examples:
  benches/holds.py target/release/kassa
  benches/holds.py target/release/kassa --outage 100000
"""

import argparse
import os
import random
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

from cluster import PODS, Cluster, Json, path, start, start_in

BUYERS = 1_000
UNITS = 100

# Of the outage.
MEMORY_MB = 256
SELLS_WITHIN_S = 5
ITEMS = 128
ORDERS_PER_REQUEST = 100


def seconds(stamp: str) -> float:
    return datetime.fromisoformat(stamp).timestamp()


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.time()))


def hold(cluster: Cluster, sku: str, buyers: int, hold_seconds: int) -> list[Json]:
    """Each buyer wants one unit of a new item. Gives the orders that are held."""
    cluster.do("PUT", path("items", sku), {"price": "1"})
    cluster.do("PUT", path("items", sku, "adjustments", "opening"), {"count": UNITS, "reason": "opening"})
    body = {"lines": [{"sku": sku, "quantity": 1}], "payment": "external", "hold_seconds": hold_seconds}
    with ThreadPoolExecutor(200) as threads:
        targets = [path("customers", f"buyer {n}", "orders", sku) for n in range(buyers)]
        answers = list(threads.map(lambda target: cluster.send("PUT", target, body), targets))
    told = Counter(answer.get("state") or answer["code"] for answer in answers)
    if told != Counter(held=UNITS, out_of_stock=buyers - UNITS):
        raise SystemExit(f"{buyers} buyers of {UNITS} units were told {told}")
    return [answer for answer in answers if "state" in answer]


def race(cluster: Cluster) -> None:
    orders = hold(cluster, "race", BUYERS, 15)

    def end(order: Json, how: str) -> str:
        # A leader expires holds at the next full second.
        sleep_until(seconds(order["expires_at"]) // 1 + 1 + random.uniform(-0.1, 0.15))
        answer = cluster.send("POST", path("orders", order["ref"], how))
        return str(answer.get("state") or answer["code"].removeprefix("order_"))

    with ThreadPoolExecutor(2 * UNITS) as threads:
        racing = [[threads.submit(end, order, how) for how in ("capture", "release")] for order in orders]
        told = [{it.result() for it in both} for both in racing]
    states = [cluster.do("GET", path("orders", order["ref"]))["state"] for order in orders]
    item = cluster.do("GET", path("items", "race"))
    left = UNITS - states.count("paid")
    if told != [{state} for state in states] or (item["available"], item["on_hand"]) != (left, left):
        raise SystemExit(f"a hold has ended twice: clients were told {told}, and the item is {item}")
    print(f"{BUYERS} buyers hold {UNITS} units, and each hold ends once: {dict(Counter(states))}")


def expire(cluster: Cluster, name: str, killed: int | None) -> None:
    """Nothing is sent while the holds expire. The item's statement tells when each unit was back."""
    due = {order["ref"]: seconds(order["expires_at"]) for order in hold(cluster, name, UNITS, 5)}
    if killed is not None:
        sleep_until(min(due.values()) - 0.1)
        cluster.kill(killed)
    sleep_until(max(due.values()) + 4)
    entries = cluster.do("GET", path("items", name, "entries") + f"?limit={UNITS}")["data"]
    delays = [seconds(it["time"]) - due[it["order"]["ref"]] for it in entries if it["kind"] == "stock.released"]
    if len(delays) != UNITS or min(delays) < 0:
        raise SystemExit(f"{name}: {len(delays)} of {UNITS} units are back, or some are back early")
    print(f"{name}: the units are for sale again {min(delays):.2f} to {max(delays):.2f} s after their expiry")
    cluster.wait_until_ready()


def process_figure(cluster: Cluster, file: str, name: str) -> list[int]:
    """A number from a file in /proc, for each pod."""
    files = [Path("/proc", str(cluster.pid(pod)), file).read_text() for pod in range(PODS)]
    return [int(line.split()[1]) for text in files for line in text.splitlines() if line.startswith(name)]


def hold_until(cluster: Cluster, skus: list[str], holds: int, lines: int, due: float) -> None:
    """Places holds that all end within a second or two."""

    def place(first: int) -> None:
        left_s = round(due - time.time())
        if left_s < 1:
            raise SystemExit(f"only {first} holds were placed before they were due: raise --due-in")
        orders = [
            {
                "customer": f"buyer {n}",
                "id": "1",
                "lines": [{"sku": sku, "quantity": 1} for sku in random.Random(n).sample(skus, lines)],
                "payment": "external",
                "hold_seconds": left_s,
            }
            for n in range(first, min(first + ORDERS_PER_REQUEST, holds))
        ]
        # An order that is not done may have been placed. A repeat is safe, since it has the same id.
        while len((answer := cluster.do("POST", path("orders"), {"orders": orders}))["done"]) < len(orders):
            if time.time() > due:
                raise SystemExit(f"some holds were not placed: {answer}")

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(place, range(0, holds, ORDERS_PER_REQUEST)))


def processor_seconds(cluster: Cluster) -> float:
    """What all pods have used since their start. Unlike a duration, this does not grow on a busy machine."""
    stats = [Path("/proc", str(cluster.pid(pod)), "stat").read_text().rpartition(")")[2].split() for pod in range(PODS)]
    return sum(int(user) + int(system) for user, system in (stat[11:13] for stat in stats)) / os.sysconf("SC_CLK_TCK")


def buy(cluster: Cluster, sku: str, buyer: int) -> float:
    """Gives how many seconds the purchase took."""
    began = time.monotonic()
    body = {"lines": [{"sku": sku, "quantity": 1}], "payment": "external"}
    cluster.do("PUT", path("customers", f"late buyer {buyer}", "orders", "1"), body)
    return time.monotonic() - began


def sell_until_all_are_back(cluster: Cluster, skus: list[str]) -> list[float]:
    """One customer after the other buys. Gives how long each purchase took."""
    waits: list[float] = []
    held = list(skus)
    while held:
        waits.append(buy(cluster, random.choice(skus), 1 + len(waits)))
        while held and cluster.do("GET", path("items", held[-1]))["held"] == 0:
            held.pop()
        time.sleep(0.05)
    return waits


def outage(program: str, port: int, holds: int, lines: int, due_in_s: int) -> None:
    os.environ["KASSA_LIMITS_MEMORY_MB"] = str(MEMORY_MB)
    skus = [f"item {n}" for n in range(ITEMS)]
    with tempfile.TemporaryDirectory() as folder:
        with start_in(Path(folder), program, port) as cluster:
            opening = {"id": "opening", "count": 10 * holds + 10_000, "reason": "opening"}
            rows = [{"sku": sku, "price": "1", "adjustment": opening} for sku in skus]
            cluster.do("POST", path("items"), {"rows": rows})
            due = time.time() + due_in_s
            hold_until(cluster, skus, holds, lines, due)
        if time.time() > due - 1:
            raise SystemExit("holds were due before the pods had stopped: raise --due-in")
        sleep_until(due + 5)
        started = time.monotonic()
        with start_in(Path(folder), program, port) as cluster:
            buy(cluster, skus[0], 0)
            first_s, used_s = time.monotonic() - started, processor_seconds(cluster)
            print(f"{holds} holds of {lines} lines were due at the start")
            print(f"the first sale came after {first_s:.1f} s, and {used_s:.1f} s of processor time")
            waits = sell_until_all_are_back(cluster, skus)
            back_s, used_s = time.monotonic() - started, processor_seconds(cluster)
            print(f"all units were back after {back_s:.1f} s, and {used_s:.1f} s of processor time")
            print(f"the slowest of {len(waits)} sales meanwhile took {max(waits):.2f} s")
            peak_mb = max(process_figure(cluster, "status", "VmHWM")) >> 10
            written_mb = sum(process_figure(cluster, "io", "wchar")) >> 20
            print(f"a pod took {peak_mb} MiB of its {MEMORY_MB}, and all together wrote {written_mb} MiB")
            print(cluster.run("audit"), end="")
    if peak_mb > MEMORY_MB or max(first_s, *waits) > SELLS_WITHIN_S:
        raise SystemExit(f"a pod has passed its memory limit, or nothing was sold for {SELLS_WITHIN_S} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa")
    parser.add_argument("--port", type=int, default=18_000)
    parser.add_argument("--outage", type=int, metavar="HOLDS", help="how many holds become due during an outage")
    parser.add_argument("--lines", type=int, default=2, help="of each of these holds")
    parser.add_argument("--due-in", type=int, default=120, metavar="SECONDS", help="the time to place them in")
    args = parser.parse_args()
    if args.outage:
        outage(args.kassa, args.port, args.outage, args.lines, args.due_in)
        return
    with start(args.kassa, args.port) as cluster:
        race(cluster)
        expire(cluster, "idle", None)
        for pod in range(PODS):
            expire(cluster, f"pod {pod} is killed", pod)
        print(cluster.run("audit"), end="")


if __name__ == "__main__":
    main()
