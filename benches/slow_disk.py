#!/usr/bin/env python3
"""Compares the rate of purchases with and without a delay in each disk sync, in alternating runs on one cluster. Needs nginx.

Other arguments go to `kassa bench`. Example:
  benches/slow_disk.py target/release/kassa --delay-ms 5 --merge 128
"""

import argparse
import json
import statistics
import subprocess
import sys
import time
from pathlib import Path

from cluster import PATIENCE_S, PODS, Cluster, start
from interval import ratio


def set_delay(cluster: Cluster, delay_ms: int) -> None:
    """The pods of `kassa up` take faults on their standard input, and confirm them in their logs."""
    fault, deadline = f"slow-disk {delay_ms}", time.monotonic() + PATIENCE_S
    for pod in range(PODS):
        log = cluster.data / f"pod-{pod}" / "log"
        confirmed = log.read_text().count(f"fault: {fault}")
        Path(f"/proc/{cluster.pid(pod)}/fd/0").write_text(f"{fault}\n")
        while log.read_text().count(f"fault: {fault}") == confirmed:
            if time.monotonic() > deadline:
                raise SystemExit(f"pod {pod} does not confirm `{fault}`")
            time.sleep(0.01)


def measure(cluster: Cluster, delay_ms: int, load: list[str]) -> tuple[float, float, float]:
    """Purchases a second, and their median and p99 in ms."""
    set_delay(cluster, delay_ms)
    report = json.loads(cluster.run("bench", "--json", "--orders=purchases", "--warm-up=1", *load, port=-100))
    print(f"{delay_ms} ms: {report['committed_per_second']:,.0f} a second", file=sys.stderr)
    return report["committed_per_second"], report["latency_ms"]["p50"], report["latency_ms"]["p99"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa", help="the program")
    parser.add_argument("--delay-ms", type=int, default=2, help="added to each sync of each pod [2]")
    parser.add_argument("--pairs", type=int, default=10, help="pairs of runs, five or more [10]")
    parser.add_argument("--clients", type=int, default=256, help="of each run [256]")
    parser.add_argument("--seconds", type=int, default=3, help="of each run [3]")
    parser.add_argument("--port", type=int, default=26100, help="of the first pod [26100]")
    args, load = parser.parse_known_args()
    if args.pairs < 5:
        parser.error("--pairs: an interval needs five or more")
    if not 1 <= args.delay_ms <= 1000:
        parser.error("--delay-ms: give 1 to 1000")
    load += [f"--clients={args.clients}", f"--seconds={args.seconds}"]
    runs: dict[int, list[tuple[float, float, float]]] = {0: [], args.delay_ms: []}
    with start(args.kassa, args.port) as cluster:
        for pair in range(args.pairs):
            for delay_ms in sorted(runs, reverse=pair % 2 == 1):
                runs[delay_ms].append(measure(cluster, delay_ms, load))
    print(f"{'median':18} {'without':>9} {'with':>9}  with / without")
    for column, name in enumerate(["purchases a second", "p50, ms", "p99, ms"]):
        without, delayed = ([run[column] for run in each] for each in runs.values())
        print(f"{name:18} {statistics.median(without):9,.1f} {statistics.median(delayed):9,.1f}  {ratio(without, delayed)}")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
