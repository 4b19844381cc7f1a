#!/usr/bin/env python3
"""Prints how long one client waits for a purchase when a round trip between two pods takes 0, 1 and 10 ms more: latency.py KASSA

The links of three pods go through relays on loopback, which hold back what they get. The client asks pod 0, without nginx.
"""

import contextlib
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from cluster import PODS, ask
from distance import Network

PORT = 24000
ROUND_TRIPS_MS = (0, 1, 10)
SECONDS = 4
READY_WITHIN_S = 30


def start_pods(ends: contextlib.ExitStack, network: Network, kassa: str, leaders: str) -> None:
    folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
    for pod in range(PODS):
        command = network.pod_command(kassa, pod, folder, leaders)
        process = ends.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        ends.callback(process.kill)
    deadline = time.monotonic() + READY_WITHIN_S
    while any(ask(PORT + pod, "GET", "/readyz")[0] != 200 for pod in range(PODS)):
        if time.monotonic() > deadline:
            raise SystemExit(f"the pods do not get ready: are the ports from {PORT} on free?")
        time.sleep(0.1)


def median_ms(kassa: str) -> float:
    load = ["--orders=purchases", "--clients=1", "--warm-up=1", f"--seconds={SECONDS}", f"--url=http://127.0.0.1:{PORT}"]
    report = subprocess.run([kassa, "bench", "--json", *load], check=True, stdout=subprocess.PIPE).stdout
    return float(json.loads(report)["latency_ms"]["p50"])


def main() -> None:
    if len(sys.argv) != 2:
        raise SystemExit(__doc__)
    kassa, network = sys.argv[1], Network(PORT)
    for leaders in ("gathered", "spread"):
        with contextlib.ExitStack() as ends:
            network.round_trip_ms = 0
            start_pods(ends, network, kassa, leaders)
            for round_trip_ms in ROUND_TRIPS_MS:
                network.round_trip_ms = round_trip_ms
                print(f"leaders {leaders}, {round_trip_ms:2} ms between pods: {median_ms(kassa):5.1f} ms", flush=True)


if __name__ == "__main__":
    main()
