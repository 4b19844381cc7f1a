#!/usr/bin/env python3
"""Measures lookups of items and merged calls of the clients, each in turns with what it is compared with.

Needs nginx, wrk and etcd, and what `clients/check.sh` installs.
"""

import argparse
import contextlib
import json
import os
import resource
import signal
import statistics
import subprocess
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import latency
from cluster import PODS, Cluster, ask, start
from distance import Network

HERE = Path(__file__).resolve().parent
PORT = 23000
ITEMS = 1_000
ROWS = 125


@dataclass
class Figures:
    per_second: float
    failed: int
    median_ms: float = 0
    p99_ms: float = 0
    slowest_ms: float = 0


Load = Callable[[], Figures]


def run_json(*command: object, **variables: object) -> dict[str, float]:
    """Runs a command whose last line is JSON."""
    environment = {**os.environ, **{name: str(value) for name, value in variables.items()}}
    printed = subprocess.check_output([str(word) for word in command], env=environment, text=True)
    result: dict[str, float] = json.loads(printed[printed.rfind("\n{") + 1 :])
    return result


def figures_of(printed: dict[str, float]) -> Figures:
    return Figures(failed=int(printed.pop("failed")), **printed)


def stock(port: int) -> None:
    adjustment = {"id": "1", "delta": 10**9, "reason": "delivery"}
    for first in range(0, ITEMS, ROWS):
        rows = [{"sku": f"SKU-{n}", "price": "7.25", "adjustment": adjustment} for n in range(first, first + ROWS)]
        status, text = ask(port, "POST", "/v1/items", {"rows": rows})
        if status != 200 or json.loads(text)["refused"]:
            raise SystemExit(f"the items cannot be stocked: {text[-300:]}")


def wait_until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not holds():
        if time.monotonic() > deadline:
            raise SystemExit(f"waited in vain until {what}")
        time.sleep(0.2)


def leads_all_shards(port_of_pod_0: int) -> bool:
    status, text = ask(port_of_pod_0, "GET", "/status")
    return status == 200 and all(shard["leader"] == 0 for shard in json.loads(text)["shards"])


@dataclass
class Bench:
    kassa: str
    rounds: int
    seconds: int

    def wrk(self, kind: str, clients: int, port: int, items: int = ITEMS) -> Load:
        flags = ["-t1", f"-c{clients}", f"-d{self.seconds}", "--timeout", 30, "-s", HERE / "lookups.lua"]
        url = f"http://127.0.0.1:{port}"
        return lambda: figures_of(run_json("wrk", *flags, url, "--", kind, items, uuid.uuid4().hex))

    def compare(self, title: str, **loads: Callable[[], Figures | list[Figures]]) -> None:
        """Runs the loads in turns, after one round that does not count. A load may have several parts that run at once."""
        rows: dict[str, list[Figures]] = {}
        for number in range(1 + self.rounds):
            for name in list(loads)[:: 1 if number % 2 else -1]:
                result = loads[name]()
                parts = zip(name.split("_beside_"), result if isinstance(result, list) else [result], strict=True)
                for part, figures in parts if number else ():
                    rows.setdefault(name if part == name else f"{part}, in {name}", []).append(figures)
        for name, runs in rows.items():
            rate, median, p99 = (
                statistics.median(getattr(run, figure) for run in runs) for figure in ("per_second", "median_ms", "p99_ms")
            )
            slowest, failed = max(run.slowest_ms for run in runs), sum(run.failed for run in runs)
            cells = [title, name.replace("_", " "), f"{rate:,.0f}", f"{median:.1f}", f"{p99:.0f}", f"{slowest:.0f}", str(failed)]
            print("|", " | ".join(cells), "|", flush=True)

    @contextlib.contextmanager
    def shop(self) -> Iterator[Cluster]:
        with start(self.kassa, PORT) as cluster:
            stock(cluster.port)
            yield cluster

    def lookups(self) -> None:
        with self.shop() as cluster:
            front = cluster.port - 100
            self.compare("256 clients", lookups=self.wrk("item", 256, front), find=self.wrk("find", 256, front))
            self.compare("lists of 48", lists=self.wrk("list48", 64, front))
            self.compare("1,000 clients", lookups=self.wrk("item", 1000, front))
            feed = self.wrk("feed", 8, front)
            self.compare(
                "16 clients",
                lookups_beside_feed=at_once(self.wrk("item", 16, front), feed),
                find_beside_feed=at_once(self.wrk("find", 16, front), feed),
            )

    def sales(self) -> None:
        with self.shop() as cluster:
            front = cluster.port - 100
            buyers = self.wrk("purchase", 64, front)
            self.compare("64 buyers", alone=buyers, purchases_beside_lookups=at_once(buyers, self.wrk("item", 256, front)))
            of_one_item = at_once(self.wrk("purchase", 64, front, items=1), self.wrk("item", 16, front, items=1))
            self.compare("one item", purchases_beside_lookups=of_one_item)

    def zones(self) -> None:
        network = Network(latency.PORT)
        with contextlib.ExitStack() as ends:
            latency.start_pods(ends, network, self.kassa, "spread")
            stock(latency.PORT)
            network.round_trip_ms = 2
            lookups, find = (self.wrk(kind, 256, latency.PORT) for kind in ("item", "find"))
            self.compare("2 ms between pods", lookups=lookups, find=find)

    def hung_leader(self) -> None:
        """Pod 1 also takes purchases, so the followers have entries that only a new leader can choose.

        Each round has a new cluster, because pods wait longer for a leader that has come back from an earlier hang.
        """

        def while_hanging() -> list[Figures]:
            with self.shop() as cluster:
                healthy = cluster.port + 1
                wait_until("pod 0 leads", lambda: leads_all_shards(cluster.port + 100))
                threading.Timer(0.5, os.kill, (cluster.pid(0), signal.SIGSTOP)).start()
                try:
                    return at_once(self.wrk("item", 16, healthy), self.wrk("purchase", 8, healthy))()
                finally:
                    os.kill(cluster.pid(0), signal.SIGCONT)

        self.compare("the leader hangs", lookups_beside_purchases=while_hanging)

    def memory(self) -> None:
        with self.shop() as cluster:
            self.compare("1,000 clients, 128 ids", lists=self.wrk("list128", 1000, cluster.port - 100))
            print(f"| the largest pod | {max(map(cluster.peak_kib, range(PODS))) >> 10} MiB |")

    def clients(self) -> None:
        project = HERE.parent
        programs: dict[str, Sequence[object]] = {
            "one Node process": ["node", HERE / "clients/purchases.mjs"],
            "one Python process": [project / "target/venv/bin/python", HERE / "clients/purchases.py"],
        }
        with self.shop() as cluster:

            def purchases(program: Sequence[object], *flags: str) -> Load:
                command = [*program, f"http://127.0.0.1:{cluster.port - 100}", self.seconds, *flags]
                return lambda: figures_of(run_json(*command, PYTHONPATH=project / "clients/python/src"))

            for title, program in programs.items():
                self.compare(title, merged=purchases(program, "--merge"), single=purchases(program))

    def etcd(self) -> None:
        """Both systems are asked at their leader, without nginx, for one key."""
        with self.shop() as cluster, start_etcd(PORT + 400) as leader:
            self.compare("one key", lookups=self.wrk("item", 256, cluster.port, items=1), etcd=self.wrk("etcd", 256, leader))


def at_once(*loads: Load) -> Callable[[], list[Figures]]:
    def run() -> list[Figures]:
        with ThreadPoolExecutor(len(loads)) as pool:
            return list(pool.map(lambda load: load(), loads))

    return run


@contextlib.contextmanager
def start_etcd(first_port: int) -> Iterator[int]:
    """Starts three nodes that have one key, and gives the leader's port."""
    ports = range(first_port, first_port + PODS)
    peers = {port: f"http://127.0.0.1:{port + PODS}" for port in ports}
    members = ",".join(f"{port}={peer}" for port, peer in peers.items())
    with contextlib.ExitStack() as ends:
        folder = ends.enter_context(tempfile.TemporaryDirectory())
        for port, peer in peers.items():
            flags = [f"--{name}-client-urls=http://127.0.0.1:{port}" for name in ("listen", "advertise")]
            flags += [f"--{name}-peer-urls={peer}" for name in ("listen", "initial-advertise")]
            command = ["etcd", f"--name={port}", f"--initial-cluster={members}", *flags]
            ends.callback(ends.enter_context(subprocess.Popen(command, cwd=folder, stderr=subprocess.DEVNULL)).kill)
        wait_until("etcd takes a key", lambda: ask(first_port, "POST", "/v3/kv/put", {"key": "aXRlbQ==", "value": "MQ=="})[0] == 200)
        yield next(port for port in ports if "etcd_server_is_leader 1" in ask(port, "GET", "/metrics")[1])


def main() -> None:
    cases = ["lookups", "sales", "zones", "hung_leader", "memory", "clients", "etcd"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa", type=os.path.abspath, help="the program to measure")
    parser.add_argument("--only", nargs="+", choices=cases, default=cases, help="measure only these")
    parser.add_argument("--rounds", type=int, default=10, help="of each load [10]")
    parser.add_argument("--seconds", type=int, default=2, help="of each run [2]")
    arguments = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin"
    # wrk needs a file for each of its clients.
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    bench = Bench(arguments.kassa, arguments.rounds, arguments.seconds)
    print("| case | load | good answers a second | median, ms | p99, ms | slowest, ms | failed |", "|---" * 7 + "|", sep="\n")
    for case in arguments.only:
        getattr(bench, case)()


if __name__ == "__main__":
    main()
