#!/usr/bin/env python3
"""Prints how long one client waits for a purchase when a round trip between two pods takes 0, 1 and 10 ms more: latency.py KASSA

The links of three pods go through relays on loopback, which hold back what they get. The client asks pod 0, without nginx.
"""

import contextlib
import json
import queue
import socket
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import PODS, ask

PORT = 24000
ROUND_TRIPS_MS = (0, 1, 10)
SECONDS = 4
READY_WITHIN_S = 30


@dataclass
class Network:
    one_way_s: float = 0

    def relay(self, listener: socket.socket, port: int) -> None:
        while True:
            near = listener.accept()[0]
            try:
                far = socket.create_connection(("127.0.0.1", port))
            except OSError:
                near.close()
                continue
            for source, sink in ((near, far), (far, near)):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                held: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
                threading.Thread(target=self.take, args=(source, held), daemon=True).start()
                threading.Thread(target=pass_on, args=(held, sink), daemon=True).start()

    def take(self, source: socket.socket, held: queue.SimpleQueue[tuple[float, bytes]]) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                held.put((time.monotonic() + self.one_way_s, data))
        held.put((0, b""))


def pass_on(held: queue.SimpleQueue[tuple[float, bytes]], sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while (next_up := held.get())[1]:
            if (wait_s := next_up[0] - time.monotonic()) > 0:
                time.sleep(wait_s)
            sink.sendall(next_up[1])
        sink.shutdown(socket.SHUT_RDWR)


def start_relays() -> Network:
    network = Network()
    for pod in range(PODS):
        listener = socket.create_server(("127.0.0.1", PORT + 300 + pod))
        threading.Thread(target=network.relay, args=(listener, PORT + 200 + pod), daemon=True).start()
    return network


def start_pods(ends: contextlib.ExitStack, kassa: str, leaders: str) -> None:
    folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
    peers = ",".join(f"{pod}=127.0.0.1:{PORT + 300 + pod}" for pod in range(PODS))
    for pod in range(PODS):
        ports = [f"--{name}=127.0.0.1:{PORT + 100 * at + pod}" for at, name in enumerate(["http", "operator", "fabric"])]
        settings = [f"--pod={pod}", f"--peers={peers}", f"--data={folder / str(pod)}", f"--set=cluster.leaders={leaders}"]
        settings.append("--set=cluster.join_only=false")
        process = ends.enter_context(subprocess.Popen([kassa, "serve", *ports, *settings], stderr=subprocess.DEVNULL))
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
    kassa, network = sys.argv[1], start_relays()
    for leaders in ("gathered", "spread"):
        with contextlib.ExitStack() as ends:
            network.one_way_s = 0
            start_pods(ends, kassa, leaders)
            for round_trip_ms in ROUND_TRIPS_MS:
                network.one_way_s = round_trip_ms / 2000
                print(f"leaders {leaders}, {round_trip_ms:2} ms between pods: {median_ms(kassa):5.1f} ms", flush=True)


if __name__ == "__main__":
    main()
