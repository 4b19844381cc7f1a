#!/usr/bin/env python3
"""Measures kassa beside other systems with three synced replicas, in turns, and prints a table of medians.

Needs Debian's nginx, wrk, postgresql and etcd-server. docs/benchmarks.md says what a purchase is in kassa and in TigerBeetle.
Example: benches/peers/run.py --tigerbeetle ./tigerbeetle
"""

import argparse
import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from interval import ratio

TARGET = HERE.parent.parent / "target"
# Clients, and items that they choose from.
CASES = {"one client": (1, 1000), "64 clients": (64, 1000), "256 clients": (256, 1000), "64 clients, one item": (64, 1)}


class System:
    """Servers on loopback. `load` gives purchases a second, and p50 and p99 in ms."""

    user = None

    def __init__(self, folder, port):
        self.folder, self.port, self.servers = folder, port, []
        folder.mkdir()
        folder.chmod(0o777)

    def run(self, *command):
        words = [str(word) for word in command]
        return subprocess.run(words, cwd=self.folder, user=self.user, check=True, capture_output=True, text=True).stdout

    def serve(self, *command):
        with open(self.folder / "log", "a") as log:
            words = [str(word) for word in command]
            self.servers.append(subprocess.Popen(words, cwd=self.folder, user=self.user, stdout=log, stderr=log))

    def wait_until(self, holds):
        for _ in range(300):
            with contextlib.suppress(subprocess.CalledProcessError):
                if holds():
                    return
            time.sleep(0.1)
        sys.exit(f"{self.folder.name} does not start:\n{(self.folder / 'log').read_text()}")

    def stop(self):
        for server in self.servers:
            server.send_signal(signal.SIGTERM)
            server.wait()

    def wrk(self, clients, *more):
        said = self.run("wrk", "-t1", f"-c{clients}", f"-d{args.seconds}", "--latency", "--timeout", 30, *more)
        if "Non-2xx" in said or "Socket errors" in said:
            sys.exit(f"requests to {self.folder.name} failed:\n{said}")
        times = re.findall(r"^ +(?:50|99)% +([\d.]+)(\w+)", said, re.M)
        rate = float(re.search(r"Requests/sec: +(\S+)", said)[1])
        return rate, *(float(number) * {"us": 0.001, "ms": 1, "s": 1000}[unit] for number, unit in times)


def summary(times_us):
    percentiles = statistics.quantiles(times_us, n=100)
    return len(times_us) / args.seconds, percentiles[49] / 1000, percentiles[98] / 1000


class Kassa(System):
    orders = "purchases"
    config = ""

    def program(self):
        return args.kassa

    def start(self):
        (self.folder / "kassa.toml").write_text(self.config)
        self.serve(self.program(), "up", "--http-port", self.port + 100, "--nginx", self.port, "--config", "kassa.toml")
        self.wait_until(lambda: "is ready" in (self.folder / "log").read_text())

    def load(self, clients, items, *more):
        load = ["--orders", self.orders, "--clients", clients, "--items", items, "--seconds", args.seconds, *more]
        report = json.loads(self.run(self.program(), "bench", "--json", *load))
        if report["errors_total"]:
            sys.exit(f"requests to {self.folder.name} failed: {report['errors']}")
        return report["committed_per_second"], report["latency_ms"]["p50"], report["latency_ms"]["p99"]


class Holds(Kassa):
    """Two requests: a hold, and its capture. The latency is that of the capture."""

    orders = "holds"


class NoNginx(Kassa):
    """Clients ask the pod that leads, as those of the other systems do."""

    def load(self, clients, items):
        return super().load(clients, items, "--url", f"http://127.0.0.1:{self.port + 100}")


class Bulk(Kassa):
    """Clients share connections, and the purchases that wait go in one request, as TigerBeetle's do."""

    def load(self, clients, items):
        return super().load(clients, items, "--merge", 128)


class OneShard(Kassa):
    """Each module has a single log, so this is the most that shards could gain by sharing log entries."""

    config = "cluster.shards = 1"


class OneShardBulk(OneShard, Bulk):
    pass


class Pgo(Kassa):
    """The binary of a release, which is optimized by profile."""

    def program(self):
        return args.pgo


class PgoBulk(Pgo, Bulk):
    pass


class Nothing(Kassa):
    def load(self, clients, _items):
        return self.wrk(clients, f"http://127.0.0.1:{self.port}/healthz")


class TigerBeetle(System):
    def start(self):
        self.run("cargo", "build", "--release", "--manifest-path", HERE / "tigerbeetle/Cargo.toml", "--target-dir", TARGET)
        self.addresses = ",".join(str(self.port + n) for n in range(3))
        for n in range(3):
            self.run(args.tigerbeetle, "format", "--cluster=0", f"--replica={n}", "--replica-count=3", f"replica-{n}")
            self.serve(args.tigerbeetle, "start", f"--addresses={self.addresses}", f"replica-{n}")

    def load(self, clients, items):
        client = TARGET / "release/tigerbeetle-checkouts"
        return summary(json.loads(self.run(client, self.addresses, clients, items, args.seconds)))


class Postgres(System):
    # It refuses to run as root.
    user = "postgres" if os.getuid() == 0 else None

    def start(self):
        self.primary = ["-h", "127.0.0.1", "-p", self.port]
        settings = ["-N", 300, "-k", self.folder, "-c", "synchronous_standby_names=ANY 1 (*)"]
        self.run("initdb", "data-0")
        self.serve("postgres", "-D", "data-0", "-p", self.port, *settings)
        self.wait_until(lambda: self.sql("select 1"))
        for n in (1, 2):
            self.run("pg_basebackup", *self.primary, "-R", "-c", "fast", "-D", f"data-{n}")
            self.serve("postgres", "-D", f"data-{n}", "-p", self.port + n, *settings)
        self.wait_until(lambda: self.sql("select sync_state from pg_stat_replication").split() == ["quorum"] * 2)
        self.sql((HERE / "postgres.sql").read_text())

    def sql(self, text):
        return self.run("psql", *self.primary, "-Atc", text, "postgres")

    def load(self, clients, items):
        choices = f"\\set u random(1, 1000)\n\\set a random(1, {items})\n\\set b random(1, {items})\n"
        (self.folder / "script").write_text(choices + "select checkout(:u, :a, :b);\n")
        # The time of pgbench includes connecting, which can take seconds. The rate leaves it out.
        seconds = args.seconds + clients // 64
        self.run("pgbench", *self.primary, "-nl", "-Mprepared", "-fscript", "-c", clients, "-T", seconds, "postgres")
        [log] = self.folder.glob("pgbench_log.*")
        rows = [[int(word) for word in line.split()] for line in log.read_text().splitlines()]
        log.unlink()
        ends = [row[4] + row[5] / 1e6 for row in rows]
        return len(rows) / (max(ends) - min(ends)), *summary([row[2] for row in rows])[1:]


class Etcd(System):
    def start(self):
        urls = [f"http://127.0.0.1:{self.port + n}" for n in range(6)]
        self.urls, peers = urls[:3], urls[3:]
        cluster = ",".join(f"{n}={peer}" for n, peer in enumerate(peers))
        for n, (url, peer) in enumerate(zip(self.urls, peers)):
            listen = ["--listen-client-urls", url, "--listen-peer-urls", peer]
            advertise = ["--advertise-client-urls", url, "--initial-advertise-peer-urls", peer]
            self.serve("etcd", "--name", n, "--initial-cluster", cluster, *listen, *advertise)
        self.wait_until(self.leader)

    def leader(self):
        return next((url for url in self.urls if "server_is_leader 1" in self.run("curl", "-s", f"{url}/metrics")), None)

    def load(self, clients, items):
        return self.wrk(clients, "-s", HERE / "etcd.lua", f"{self.leader()}/v3/kv/txn", "--", items)


SYSTEMS = {
    "kassa": Kassa,
    "bulk": Bulk,
    "one-shard": OneShard,
    "one-shard-bulk": OneShardBulk,
    "pgo": Pgo,
    "pgo-bulk": PgoBulk,
    "holds": Holds,
    "no-nginx": NoNginx,
    "tigerbeetle": TigerBeetle,
    "postgresql": Postgres,
    "etcd": Etcd,
    "nothing": Nothing,
}


def ticks():
    """Processor time of the whole machine so far: busy, and idle or waiting for the disk."""
    user, nice, kernel, idle, disk, *interrupts = map(int, Path("/proc/stat").read_text().split()[1:8])
    return user + nice + kernel + sum(interrupts), idle + disk


def timed(system, case):
    """What `load` gives, and the share of the time in which the cores are busy."""
    before = ticks()
    figures = system.load(*CASES[case])
    busy, idle = (now - then for now, then in zip(ticks(), before))
    return *figures, busy / (busy + idle)


def measure(names):
    with contextlib.ExitStack() as ends:
        work = Path(ends.enter_context(tempfile.TemporaryDirectory()))
        work.chmod(0o755)
        systems = {name: SYSTEMS[name](work / name, args.port + 400 * n) for n, name in enumerate(names)}
        for name, system in systems.items():
            print(f"starting {name}", file=sys.stderr)
            ends.callback(system.stop)
            system.start()
        results = {(case, name): [] for case in args.cases for name in names}
        # A system may leave work, such as compaction, to its next run. So all rounds of a load follow each other,
        # after one that does not count.
        turns = [(case, name) for case in args.cases for name in names * (1 + args.rounds)]
        for turn, (case, name) in enumerate(turns, 1):
            results[case, name].append(timed(systems[name], case))
            print(f"{turn}/{len(turns)} {name}, {case}: {results[case, name][-1][0]:,.0f} a second", file=sys.stderr)
        return {row: runs[1:] for row, runs in results.items()}


def show(results):
    bases = [base for base in ("kassa", "bulk", "postgresql", "tigerbeetle") if (args.cases[0], base) in results and args.rounds >= 5]
    titles = "".join(f" {f'times {base} (95 %)':24} |" for base in bases)
    print(f"| {'load':20} | {'system':14} | a second | lowest to highest | p50, ms | p99, ms | cores busy |{titles}")
    print("|---" * (7 + len(bases)) + "|")
    rates = {row: [run[0] for run in runs] for row, runs in results.items()}
    for (case, name), runs in results.items():
        rate, p50, p99, busy = map(statistics.median, zip(*runs))
        spread = f"{min(runs)[0]:,.0f} to {max(runs)[0]:,.0f}"
        times = "".join(f" {ratio(rates[case, base], rates[case, name]) if base != name else '':24} |" for base in bases)
        print(f"| {case:20} | {name:14} | {rate:8,.0f} | {spread:>17} | {p50:7.1f} | {p99:7.0f} | {busy:10.0%} |{times}")


parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("--kassa", type=os.path.abspath, default=TARGET / "release/kassa", help="the program")
parser.add_argument("--pgo", type=os.path.abspath, help="the program of benches/pgo.sh or .ci/release; else it is left out")
parser.add_argument("--tigerbeetle", type=os.path.abspath, help="the program, of version 0.18.2; else it is left out")
parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), help="measure only these loads")
parser.add_argument("--only", nargs="+", choices=SYSTEMS, default=SYSTEMS, help="measure only these")
parser.add_argument("--rounds", type=int, default=5, help="runs of each system and load; intervals need five [5]")
parser.add_argument("--seconds", type=int, default=6, help="of each run [6]")
parser.add_argument("--port", type=int, default=21000, help="the first of 4,800 ports [21000]")
args = parser.parse_args()
os.environ["PATH"] += "".join(f":{path}" for path in ["/usr/sbin", *Path("/usr/lib/postgresql").glob("*/bin")])
try:
    show(measure([name for name in args.only if getattr(args, name.removesuffix("-bulk"), True) is not None]))
except FileNotFoundError as error:
    sys.exit(f"{error.filename} is missing: install it, or leave its system out with --only")
except subprocess.CalledProcessError as error:
    sys.exit(f"{' '.join(error.cmd)} failed:\n{error.stderr}")
