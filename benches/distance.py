"""Puts servers on one machine at a distance from each other: their links go through relays on loopback, which hold back what they get.

A relay delays data and the end of a connection. It does not delay TCP's handshake, and loses nothing.
"""

import contextlib
import queue
import socket
import threading
import time
from pathlib import Path

from cluster import PODS

# A server's ports, counted from its first one.
OPERATOR, LINK, RELAY = 100, 200, 300

# What a relay has read, and when it is due. No bytes are the end of the connection.
Held = queue.SimpleQueue[tuple[float, bytes]]


class Network:
    """Server N takes links at `port` + `LINK` + N, and its peers reach it at `port` + `RELAY` + N."""

    def __init__(self, port: int) -> None:
        self.port, self.round_trip_ms = port, 0
        for server in range(PODS):
            listener = socket.create_server(("127.0.0.1", port + RELAY + server))
            threading.Thread(target=self.accept, args=(listener, port + LINK + server), daemon=True).start()

    def address(self, kind: int, server: int) -> str:
        return f"127.0.0.1:{self.port + kind + server}"

    def pod_command(self, kassa: str, pod: int, folder: Path, leaders: str) -> list[str]:
        peers = ",".join(f"{peer}={self.address(RELAY, peer)}" for peer in range(PODS))
        kinds = {"http": 0, "operator": OPERATOR, "fabric": LINK}
        ports = [f"--{name}={self.address(kind, pod)}" for name, kind in kinds.items()]
        settings = [f"--set=cluster.leaders={leaders}", "--set=cluster.join_only=false"]
        return [kassa, "serve", f"--pod={pod}", f"--peers={peers}", f"--data={folder / str(pod)}", *ports, *settings]

    def accept(self, listener: socket.socket, port: int) -> None:
        while True:
            threading.Thread(target=self.relay, args=(listener.accept()[0], port), daemon=True).start()

    def relay(self, near: socket.socket, port: int) -> None:
        with near, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as far:
            threads = []
            for source, sink in ((near, far), (far, near)):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                held = Held()
                threads.append(threading.Thread(target=self.take, args=(source, held), daemon=True))
                threads.append(threading.Thread(target=pass_on, args=(held, sink), daemon=True))
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()

    def take(self, source: socket.socket, held: Held) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                held.put((self.due(), data))
        held.put((self.due(), b""))

    def due(self) -> float:
        return time.monotonic() + self.round_trip_ms / 2000


def pass_on(held: Held, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while True:
            due, data = held.get()
            if (wait_s := due - time.monotonic()) > 0:
                time.sleep(wait_s)
            if not data:
                break
            sink.sendall(data)
        sink.shutdown(socket.SHUT_RDWR)
