"""A real cluster for a shop's own tests."""

import json
import os
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx

from ._binary import find_binary
from ._client import Kassa

_FLAGS = ("--free-ports", "--temporary", "--json", "--until-stdin-closes")
_READY_WAIT_SECONDS = 60
_POLL_SECONDS = 0.05


class Cluster:
    def __init__(self, urls: list[str], data: Path, http: httpx.Client) -> None:
        self.urls = urls
        """The address of each pod. Give all of them to the code that you test."""
        self.data = data
        """The temporary directory, for commands such as `kassa audit --data`."""
        self.client = Kassa(urls, http_client=http)
        self._http = http

    def kill_pod(self, pod: int = 0) -> None:
        """Waits until all pods are ready, and kills one, which restarts by itself. Pod 0 is the leader."""
        if pod not in range(len(self.urls)):
            raise ValueError(f"there is no pod {pod}: the pods are 0 to {len(self.urls) - 1}")
        for url in self.urls:
            self._wait_until_ready(url)
        os.kill(int((self.data / f"pod-{pod}" / "pid").read_text()), signal.SIGKILL)

    def _wait_until_ready(self, url: str) -> None:
        deadline = time.monotonic() + _READY_WAIT_SECONDS
        while time.monotonic() < deadline:
            with suppress(httpx.TransportError):
                if self._http.get(f"{url}/readyz").is_success:
                    return
            time.sleep(_POLL_SECONDS)
        raise TimeoutError(f"the pod at {url} is not ready after {_READY_WAIT_SECONDS} s")


@contextmanager
def start_kassa(*, pods: int = 1, binary: str | Path | None = None) -> Iterator[Cluster]:
    """Starts an empty cluster on free ports. The pods and their data go when the block or this process ends.

    Args:
        pods: With 3, the cluster goes on when one pod is killed.
        binary: The default is the variable `KASSA_BIN`, or else `kassa` on the PATH, or else that of the wheel `kassa`.
    """
    binary = binary or find_binary()
    command = [binary, "up", "--pods", str(pods), *_FLAGS]
    # A proxy from the environment could not reach this machine's loopback.
    with tempfile.TemporaryFile() as log, httpx.Client(trust_env=False) as http:
        try:
            # In a session of its own, `kassa up` can clean up after this whole process group is killed.
            up = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, start_new_session=True
            )
        except OSError as error:
            advice = "install the wheel with kassa's binary, put kassa on the PATH, or its path into KASSA_BIN"
            raise RuntimeError(f"cannot run {binary} ({error.strerror}): {advice}") from error
        with up:
            try:
                if not (line := _first_line(up)):
                    log.seek(0)
                    raise RuntimeError(f"kassa up did not become ready: {log.read().decode(errors='replace')}")
                ready = json.loads(line)
                yield Cluster([pod["url"] for pod in ready["pods"]], Path(ready["data"]), http)
            finally:
                # Closing the pipe is not enough while a forked child of the test holds a copy.
                up.terminate()


def _first_line(up: subprocess.Popen[bytes]) -> bytes:
    assert up.stdout
    timer = threading.Timer(_READY_WAIT_SECONDS, up.terminate)
    timer.start()
    try:
        return up.stdout.readline()
    finally:
        timer.cancel()
