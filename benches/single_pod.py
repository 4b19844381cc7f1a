"""A cluster of one pod without nginx, whose clock can be set back, and a client that keeps its connection."""

import contextlib
import http.client
import json
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from cluster import ASK_AGAIN, PATIENCE_S, Json, ask


class Client:
    def __init__(self, port: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port)

    def send(self, method: str, target: str, body: Json | None = None) -> bytes:
        deadline = time.monotonic() + PATIENCE_S
        while True:
            self.connection.request(method, f"/v1/{target}", None if body is None else json.dumps(body).encode())
            answer = self.connection.getresponse()
            text = answer.read()
            if answer.status == 200 and (method != "POST" or text.endswith(b'"refused":[]}')):
                return text
            if answer.status not in ASK_AGAIN or time.monotonic() > deadline:
                raise SystemExit(f"{method} {target}: {answer.status} {text[-300:]!r}")
            time.sleep(0.05)

    def time_ms(self, method: str, target: str, body: Json | None = None) -> float:
        began = time.perf_counter()
        self.send(method, target, body)
        return 1_000 * (time.perf_counter() - began)


@contextlib.contextmanager
def pod(program: Path, folder: Path, port: int, environment: dict[str, str]) -> Iterator[None]:
    command = [str(program.resolve()), "up", "--pods", "1", "--http-port", str(port), "--data", str(folder / "data")]
    # An empty PATH leaves nginx out.
    environment = {**os.environ, **environment, "PATH": ""}
    with (folder / "log").open("w") as log, subprocess.Popen(command, env=environment, stdout=log, stderr=log) as up:
        try:
            deadline = time.monotonic() + PATIENCE_S
            while ask(port, "GET", "/readyz")[0] != 200:
                if up.poll() is not None or time.monotonic() > deadline:
                    raise SystemExit(f"the pod does not start:\n{(folder / 'log').read_text()}")
                time.sleep(0.1)
            yield
        finally:
            up.terminate()


def set_clock(folder: Path, days_ago: float) -> None:
    (folder / "next-clock").write_text(f"-{round(days_ago * 86_400)}\n")
    (folder / "next-clock").replace(folder / "clock")


def fake_clock(library: str, folder: Path) -> dict[str, str]:
    """The environment of a pod that follows `set_clock`. `library` is the path of libfaketimeMT.so.1."""
    clock = str(folder / "clock")
    return {"LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": clock, "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
