#!/usr/bin/env python3
"""Compares two builds of kassa in alternating runs. Prints the ratios of rate and CPU for each checkout, with 95 % intervals.

Each build gets a cluster behind nginx. The second build's `kassa bench` loads both. Needs nginx.
Examples:
  benches/pairs.py ../before/target/release/kassa target/release/kassa --clients 256
  benches/pairs.py target/release/kassa target/release/kassa --everything
  benches/pairs.py target/release/kassa target/release/kassa --clients 256 --data young old --from-order 20000000
"""

import argparse
import contextlib
import http.server
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from interval import ratio

CONSOLES = 10
OPENS_S = 0.4
# The largest batch. The next one replaces it when it might not last for another run.
ORDERS = 1_000_000


class Collector(http.server.BaseHTTPRequestHandler):
    """Takes traces, as an OTLP collector does."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Cluster:
    def __init__(self, ends, program, folder, port, everything, data):
        folder.mkdir()
        self.port, self.everything, self.next_order = port, everything, args.from_order
        self.environment, settings = dict(os.environ), []
        if everything:
            rights = ["--right", "load", "--right", "operate"]
            self.environment["KASSA_TOKEN"] = self.run(program, "token", "new", *rights, "--dir", folder / "tokens").strip()
            collector = http.server.HTTPServer(("127.0.0.1", port + 1), Collector)
            threading.Thread(target=collector.serve_forever, daemon=True).start()
            config = f'[api]\ntokens = "{folder}/tokens"\n[trace]\notlp = "http://127.0.0.1:{port + 1}"\n'
            (folder / "kassa.toml").write_text(config)
            settings = ["--config", folder / "kassa.toml"]
        command = [program, "up", "--data", data or folder / "data", "--nginx", port, "--http-port", port + 100, *settings]
        with open(folder / "log", "w") as log:
            self.up = self.start(ends, *command, output=log)
        while "is ready" not in (folder / "log").read_text():
            if self.up.poll() is not None:
                sys.exit(f"{program} does not start:\n{(folder / 'log').read_text()}")
            time.sleep(0.1)

    def run(self, *command):
        return subprocess.run(map(str, command), env=self.environment, check=True, capture_output=True, text=True).stdout

    def start(self, ends, *command, output=subprocess.DEVNULL):
        process = subprocess.Popen(map(str, command), stdout=output, stderr=output)
        ends.callback(process.wait)
        ends.callback(process.terminate)
        return process

    def load(self):
        """Checkouts a second, µs of CPU for each in pods and nginx, and p99 in ms."""
        with contextlib.ExitStack() as ends:
            for console in range(CONSOLES if self.everything else 0):
                token = f"Authorization: Bearer {self.environment['KASSA_TOKEN']}"
                self.start(ends, "curl", "-fsN", "-H", token, f"http://127.0.0.1:{self.port + 200 + console % 3}/events")
            # Opening a console is no part of the load. The other cluster rests as long.
            time.sleep(OPENS_S if args.everything else 0)
            load = ["--clients", args.clients, "--seconds", args.seconds, "--url", f"http://127.0.0.1:{self.port}"]
            load += ["--merge", args.merge] if args.merge else []
            if args.purchases:
                load += ["--orders", "purchases"]
            elif not args.replace:
                count = ORDERS if args.data else ORDERS - self.next_order
                load += ["--count", count, *(["--from-order", self.next_order] if self.next_order else [])]
            before = cpu_seconds(self.up.pid)
            report = json.loads(self.run(args.second, "bench", "--json", "--overwrite", *load))
            cpu_us = 1e6 * (cpu_seconds(self.up.pid) - before) / report["committed"]
        self.next_order += report["committed"] + report["errors_total"] + args.clients
        if self.next_order + 2 * report["committed"] > ORDERS and not args.data:
            self.next_order = 0
        return report["committed_per_second"], cpu_us, report["latency_ms"]["p99"]


def cpu_seconds(pid):
    """Of a process and all below it."""
    stats = {}
    for file in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            stats[int(file.parent.name)] = file.read_text().rsplit(") ")[-1].split()

    def ticks(pid):
        return sum(map(int, stats[pid][11:13])) + sum(ticks(it) for it, stat in stats.items() if int(stat[1]) == pid)

    return ticks(pid) / os.sysconf("SC_CLK_TCK")


def machine_ticks():
    """Of all processors: those that the host has taken, and all."""
    counts = [int(count) for count in Path("/proc/stat").read_text().split()[1:9]]
    return counts[7], sum(counts)


def measure():
    with contextlib.ExitStack() as ends:
        work = Path(ends.enter_context(tempfile.TemporaryDirectory()))
        work.chmod(0o755)
        data = args.data or [None, None]
        first = Cluster(ends, args.first, work / "first", args.port, False, data[0])
        second = Cluster(ends, args.second, work / "second", args.port + 400, args.everything, data[1])
        # One pair warms both up.
        first.load(), second.load()
        pairs, disturbed = [], 0
        while len(pairs) < args.pairs:
            before = machine_ticks()
            pair = {cluster: cluster.load() for cluster in [first, second][:: -1 if len(pairs) % 2 else 1]}
            stolen, passed = (now - then for now, then in zip(machine_ticks(), before))
            if 100 * stolen <= args.stolen * passed:
                pairs.append((pair[first], pair[second]))
                print(f"{len(pairs)}/{args.pairs}: {pair[first][0]:,.0f} and {pair[second][0]:,.0f} a second", file=sys.stderr)
                continue
            disturbed += 1
            print(f"left out: the host took {stolen / passed:.0%} of the processor time", file=sys.stderr)
            if disturbed > 5 * args.pairs:
                sys.exit("the host is too busy to measure anything: try again later, or raise --stolen")
        print(f"{len(pairs)} pairs count, and {disturbed} were left out because the host was busy")
        return [zip(*runs) for runs in zip(*pairs)]


parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("first", type=os.path.abspath, help="the program to compare with")
parser.add_argument("second", type=os.path.abspath, help="the program to judge")
parser.add_argument("--everything", action="store_true", help="the second has tokens, exports traces, and feeds ten consoles")
parser.add_argument("--purchases", action="store_true", help="measure purchases of /v1 instead of checkouts of carts")
parser.add_argument("--replace", action="store_true", help="each run replaces the orders of the last, instead of selling others")
parser.add_argument("--data", nargs=2, type=os.path.abspath, metavar="DIR", help="go on with two clusters that long.sh has kept")
parser.add_argument("--from-order", type=int, default=0, metavar="N", help="with --data: the first order that neither has sold")
parser.add_argument("--pairs", type=int, default=10, help="pairs of runs, five or more [10]")
parser.add_argument("--clients", type=int, default=64, help="of each run [64]")
parser.add_argument("--merge", type=int, metavar="N", help="up to N checkouts go in one request")
parser.add_argument("--seconds", type=int, default=3, help="of each run [3]")
parser.add_argument("--stolen", type=int, default=10, help="leave a pair out if the host took more percent of the CPU [10]")
parser.add_argument("--port", type=int, default=23000, help="the first of 2,000 ports [23000]")
args = parser.parse_args()
if args.pairs < 5:
    parser.error("--pairs: an interval needs five or more")
if bool(args.data) != (args.from_order > 0) or args.data and args.replace:
    parser.error("--data and --from-order: give both or neither, and leave out --replace")
os.environ["PATH"] += ":/usr/sbin"
try:
    results = measure()
except FileNotFoundError as error:
    sys.exit(f"{error.filename} is missing")
except subprocess.CalledProcessError as error:
    sys.exit(f"a run failed:\n{error.stderr}")
print(f"{'median':22} {'first':>8} {'second':>8}  second / first")
for name, firsts, seconds in zip(["checkouts a second", "µs of CPU a checkout", "p99, ms"], *results):
    print(f"{name:22} {statistics.median(firsts):8,.0f} {statistics.median(seconds):8,.0f}  {ratio(firsts, seconds)}")
