#!/usr/bin/env python3
"""Prints the time from the kill of a pod until every shard sells again, at several distances, beside etcd with its defaults.

Three servers start with the given round trip between any two of them. The one that leads the most is killed, and clients repeat
their requests at another one, without nginx. The killed server returns before the next kill. Exits with 1 if kassa's median is
above 0.5 s plus eight round trips.
"""

import argparse
import itertools
import json
import math
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from abc import ABC, abstractmethod
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import PODS, Json, ask, path
from distance import LINK, OPERATOR, RELAY, Network

BOUND_S, BOUND_ROUND_TRIPS = 0.5, 8
PATIENCE_S = 30
REPEAT_AFTER_S = 0.02
# Leaders return to a restarted pod one after the other. They have settled when none has moved for this long, and four round trips.
SETTLED_S = 1

Request = tuple[str, str, Json]


class System(ABC):
    """Three servers behind the relays of `network`."""

    # After this time a client repeats a request that has no answer yet. With `None`, it waits for the answer.
    overlap_s: float | None = None

    def __init__(self, program: str, network: Network, folder: Path) -> None:
        self.program, self.network, self.folder = program, network, folder
        self.servers: dict[int, subprocess.Popen[bytes]] = {}

    @abstractmethod
    def command(self, server: int) -> list[str]: ...

    @abstractmethod
    def leaders(self) -> list[int] | None:
        """The leader of each replicated log, or `None` while a server is not ready."""

    @abstractmethod
    def writes(self, name: str) -> list[Request]:
        """New writes that together need the leader of each log."""

    def start(self, server: int) -> None:
        quiet = subprocess.DEVNULL
        self.servers[server] = subprocess.Popen(self.command(server), stdout=quiet, stderr=quiet)

    def kill(self, server: int) -> None:
        process = self.servers.pop(server)
        process.kill()
        process.wait()

    def read(self, port: int, target: str) -> Json | None:
        status, text = ask(self.network.port + port, "GET", target)
        return json.loads(text) if status == 200 else None

    def settled_leaders(self, steady_s: float) -> list[int]:
        leaders, began = None, time.monotonic()
        changed = began
        while time.monotonic() < began + 2 * PATIENCE_S:
            if (seen := self.leaders()) != leaders:
                leaders, changed = seen, time.monotonic()
            if leaders and time.monotonic() >= changed + steady_s:
                return leaders
            time.sleep(0.1)
        raise TimeoutError(f"the servers are not ready with steady leaders after {2 * PATIENCE_S} s")

    def repeat(self, server: int, request: Request) -> float:
        """Repeats the request until it succeeds, and returns the time of that."""
        successes: list[float] = []

        def attempt() -> None:
            if ask(self.network.port + server, *request)[0] == 200:
                successes.append(time.monotonic())

        deadline = time.monotonic() + PATIENCE_S
        while not successes:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{request[1]} has not succeeded after {PATIENCE_S} s")
            thread = threading.Thread(target=attempt, daemon=True)
            thread.start()
            thread.join(self.overlap_s)
            time.sleep(REPEAT_AFTER_S)
        return successes[0]

    def write_everywhere(self, server: int, writes: list[Request]) -> float:
        """Returns the time at which the last write has succeeded."""
        with ThreadPoolExecutor(len(writes)) as clients:
            return max(clients.map(lambda write: self.repeat(server, write), writes))

    def recover(self, name: str) -> float:
        """Kills the server that leads the most, and returns the seconds until all writes succeed again."""
        leaders = self.settled_leaders(SETTLED_S + 4 * self.network.round_trip_ms / 1000)
        victim = Counter(leaders).most_common(1)[0][0]
        survivor = (victim + 1) % PODS
        self.write_everywhere(survivor, self.writes(f"before-{name}"))
        writes, killed = self.writes(f"after-{name}"), time.monotonic()
        self.kill(victim)
        seconds = self.write_everywhere(survivor, writes) - killed
        self.start(victim)
        return seconds


class Kassa(System):
    # A customer of each payment shard, with an item of each stock shard.
    baskets: list[tuple[str, str]] | None = None

    def command(self, server: int) -> list[str]:
        return self.network.pod_command(self.program, server, self.folder, "spread")

    def leaders(self) -> list[int] | None:
        statuses = [self.read(OPERATOR + pod, "/status") for pod in range(PODS)]
        ready = [status for status in statuses if status and not status["not_ready"]]
        leaders = [shard["leader"] for shard in ready[0]["shards"]] if len(ready) == PODS else []
        return leaders if leaders and None not in leaders else None

    def writes(self, name: str) -> list[Request]:
        self.baskets = self.baskets or self.open_shop()
        return [
            (
                "PUT",
                path("customers", customer, "orders", name),
                {"payment": "external", "lines": [{"sku": sku, "quantity": 1}]},
            )
            for customer, sku in self.baskets
        ]

    def open_shop(self) -> list[tuple[str, str]]:
        customers, skus = self.id_in_each_shard("user"), self.id_in_each_shard("item")
        stock = {"price": "1", "adjustment": {"id": "1", "count": 1_000_000, "reason": ""}}
        self.repeat(0, ("POST", path("items"), {"rows": [{"sku": sku, **stock} for sku in skus]}))
        return list(zip(customers, skus, strict=True))

    def id_in_each_shard(self, kind: str) -> list[str]:
        shards = (self.read(OPERATOR, "/status") or {})["plan"]["shards"]
        ids: dict[str, str] = {}
        numbers, deadline = itertools.count(), time.monotonic() + PATIENCE_S
        # A lookup takes round trips, so many run at once.
        with ThreadPoolExecutor(64) as clients:
            while len(ids) < shards:
                if time.monotonic() > deadline:
                    raise TimeoutError(f"lookups have found only {len(ids)} of {shards} shards")
                tried = [f"{kind}-{number}" for number in itertools.islice(numbers, 64)]
                answers = clients.map(lambda name: self.read(OPERATOR, f"/lookup/{kind}/{name}"), tried)
                places = [answer and answer["located"] for answer in answers]
                ids |= {place["shard"]: name for name, place in zip(tried, places) if place}
        return list(ids.values())


class Etcd(System):
    # etcd drops a write that it has sent to a dead leader, and says so only after 7 s. A pod of kassa repeats such a write itself.
    overlap_s = 0.03

    def command(self, server: int) -> list[str]:
        def url(kind: int, member: int = server) -> str:
            return f"http://{self.network.address(kind, member)}"

        return [
            self.program,
            f"--name={server}",
            f"--data-dir={self.folder / str(server)}",
            f"--listen-client-urls={url(0)}",
            f"--advertise-client-urls={url(0)}",
            f"--listen-peer-urls={url(LINK)}",
            f"--initial-advertise-peer-urls={url(RELAY)}",
            "--initial-cluster=" + ",".join(f"{member}={url(RELAY, member)}" for member in range(PODS)),
        ]

    def leaders(self) -> list[int] | None:
        pages = [ask(self.network.port + server, "GET", "/metrics")[1] for server in range(PODS)]
        leaders = [server for server, page in enumerate(pages) if "\netcd_server_is_leader 1" in page]
        return leaders if all("\netcd_server_has_leader 1" in page for page in pages) else None

    def writes(self, name: str) -> list[Request]:
        return [("POST", "/v3/kv/put", {"key": "a2V5", "value": ""})]


SYSTEMS: dict[str, type[System]] = {"kassa": Kassa, "etcd": Etcd}


def median_s(name: str, program: str, network: Network, kills: int) -> float:
    """Starts a new cluster. The result is infinite if the cluster does not start, or does not recover from a kill."""
    label = f"{name} at {network.round_trip_ms} ms"
    with tempfile.TemporaryDirectory() as folder:
        system = SYSTEMS[name](program, network, Path(folder))
        try:
            began = time.monotonic()
            for server in range(PODS):
                system.start(server)
            system.settled_leaders(0)
            print(f"{label}: ready {time.monotonic() - began:.2f} s after a cold start", file=sys.stderr)
            times_s = [system.recover(str(kill)) for kill in range(kills)]
            print(f"{label}: {', '.join(f'{seconds:.2f}' for seconds in times_s)} s after a kill", file=sys.stderr)
            return statistics.median(times_s)
        except TimeoutError as error:
            print(f"{label}: {error}", file=sys.stderr)
            return math.inf
        finally:
            for server in list(system.servers):
                system.kill(server)


def version(program: str) -> str:
    try:
        return subprocess.run([program, "--version"], check=True, capture_output=True, text=True).stdout.splitlines()[0]
    except FileNotFoundError:
        sys.exit(f"{program} is missing: install it, or leave its system out with --only")


def row(round_trip_ms: int, bound_s: float, medians_s: dict[str, float]) -> str:
    kassa, etcd = (medians_s.get(name, math.nan) for name in SYSTEMS)
    figures = (bound_s, kassa, etcd, kassa / etcd)
    cells = ["" if math.isnan(figure) else "never" if math.isinf(figure) else f"{figure:.2f}" for figure in figures]
    return f"| {round_trip_ms:14} | " + " | ".join(f"{cell:>8}" for cell in cells) + " |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa", help="the program")
    parser.add_argument("--round-trips", nargs="+", type=int, default=[1, 40, 90, 300], help="in ms [1 40 90 300]")
    parser.add_argument("--kills", type=int, default=5, help="for each system and round trip [5]")
    parser.add_argument("--only", nargs="+", choices=SYSTEMS, default=list(SYSTEMS), help="measure only these")
    parser.add_argument("--without-bound", action="store_true", help="fail only if kassa does not recover at all")
    parser.add_argument("--port", type=int, default=24000, help="the first of 303 ports [24000]")
    args = parser.parse_args()
    programs = {name: args.kassa if name == "kassa" else name for name in args.only}
    print("; ".join(map(version, programs.values())) + f"; the median of {args.kills} kills\n")
    network, rows, is_late = Network(args.port), [], False
    for round_trip_ms in args.round_trips:
        network.round_trip_ms = round_trip_ms
        bound_s = BOUND_S + BOUND_ROUND_TRIPS * round_trip_ms / 1000
        medians_s = {name: median_s(name, program, network, args.kills) for name, program in programs.items()}
        is_late |= medians_s.get("kassa", 0) > (PATIENCE_S if args.without_bound else bound_s)
        rows.append(row(round_trip_ms, bound_s, medians_s))
    print("| round trip, ms | bound, s | kassa, s |  etcd, s | kassa / etcd |", "|---" * 5 + "|", *rows, sep="\n")
    sys.exit("kassa is above its bound" if is_late else 0)


if __name__ == "__main__":
    main()
