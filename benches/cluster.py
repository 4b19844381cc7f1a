"""A cluster of `kassa up` behind nginx, whose pods can be killed, and a client of `/v1` that asks until it knows."""

import contextlib
import csv
import http.client
import json
import os
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import quote

PODS = 3
PATIENCE_S = 120
# These answers say that nothing was done, or that the outcome is open. The same request is safe after either.
ASK_AGAIN = (429, 502, 503, 504)

Json = dict[str, Any]


def path(*parts: str) -> str:
    return "/v1/" + "/".join(quote(part, safe="") for part in parts)


def ask(port: int, method: str, target: str, body: Json | None = None, timeout_s: float = 30) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s)) as connection:
        try:
            connection.request(method, target, None if body is None else json.dumps(body))
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 504, str(error)


@dataclass
class Cluster:
    program: str
    data: Path
    port: int
    # The most resident memory of any pod that was killed, in KiB.
    killed_peak_kib: int = field(default=0, init=False)

    def send(self, method: str, target: str, body: Json | None = None) -> Json:
        """Gives the answer, or the problem of a refusal."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            status, text = ask(self.port - 100, method, target, body)
            if status not in ASK_AGAIN:
                answer: Json = json.loads(text)
                return answer
            if time.monotonic() > deadline:
                raise SystemExit(f"{method} {target} has no end: {text}")
            time.sleep(0.05)

    def do(self, method: str, target: str, body: Json | None = None) -> Json:
        answer = self.send(method, target, body)
        if "code" in answer:
            raise SystemExit(f"{method} {target} is refused: {answer['detail']}")
        return answer

    def run(self, *arguments: str, port: int = 100, **variables: str) -> str:
        """Runs a command against the first pod's port, plus `port`, with `variables` in its environment."""
        command = [self.program, *arguments, "--url", f"http://127.0.0.1:{self.port + port}"]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=os.environ | variables).stdout

    def import_rows(self, rows: Iterable[Iterable[object]], *flags: str) -> None:
        with tempfile.NamedTemporaryFile("w", newline="", encoding="utf-8") as file:
            csv.writer(file).writerows(rows)
            file.flush()
            self.run("import", file.name, "--decimal", "point", *flags, port=-100)

    def pid(self, pod: int) -> int:
        return int((self.data / f"pod-{pod}" / "pid").read_text())

    def kill(self, pod: int) -> None:
        os.kill(self.pid(pod), signal.SIGKILL)

    def kill_in_turn(self, is_over: threading.Event) -> int:
        """Kills one pod after the other, a second after all are ready. Returns the number of kills."""
        kills = 0
        while not is_over.wait(1):
            self.killed_peak_kib = max(self.killed_peak_kib, self.peak_kib(kills % PODS))
            self.kill(kills % PODS)
            kills += 1
            time.sleep(0.5)
            self.wait_until_ready()
        return kills

    def peak_kib(self, pod: int) -> int:
        """The most resident memory that the pod has had since its last start."""
        status = Path(f"/proc/{self.pid(pod)}/status").read_text()
        return int(status.partition("VmHWM:")[2].split()[0])

    def wait_until_ready(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        for port in [*range(self.port, self.port + PODS), self.port - 100]:
            while ask(port, "GET", "/readyz")[0] != 200:
                if time.monotonic() > deadline:
                    raise SystemExit(f"nothing is ready on port {port}: is nginx on the PATH?")
                time.sleep(0.1)


@contextlib.contextmanager
def start_in(folder: Path, program: str, port: int) -> Iterator[Cluster]:
    """The data stays in `folder`, so the cluster can be started again."""
    cluster = Cluster(program, folder / "data", port)
    command = [program, "up", "--pods", str(PODS), "--http-port", str(port), "--data", str(cluster.data)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as up:
        try:
            cluster.wait_until_ready()
            yield cluster
        finally:
            up.terminate()


@contextlib.contextmanager
def start(program: str, port: int) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder, start_in(Path(folder), program, port) as cluster:
        yield cluster
