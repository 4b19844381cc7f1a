#!/usr/bin/env python3
"""Counts the kills of a pod that leave items locked, with kassa's commit and with the textbook's two-phase commit.

Each kill gets a new cluster of three pods with spread leaders, so the pod that dies coordinates a third of the checkouts.
The pod is killed while clients check out carts, and stays dead. The clients stop, and a new customer tries to buy each item.
"""

import argparse
import contextlib
import json
import os
import signal
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

from cluster import ASK_AGAIN, PATIENCE_S, Json, ask

COMMITS = {"reserve": "kassa", "blocking": "textbook"}
ITEMS = 50
USERS = 1000
LOAD_S = 0.7
# An item counts as locked if nobody can buy it for this long. An election takes a fraction of that.
LOCKED_AFTER_S = 3


@contextlib.contextmanager
def cluster(program: str, commit: str) -> Iterator[list[Json]]:
    """Gives the pods of a new cluster, which does not restart them."""
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder) / "kassa.toml"
        config.write_text(f'cluster.leaders = "spread"\ncheckout.commit = "{commit}"\n')
        command = [program, "up", "--free-ports", "--temporary", "--json", "--no-restart", "--config", str(config)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as up:
            try:
                assert up.stdout
                if not (ready := up.stdout.readline()):
                    raise SystemExit("the cluster did not start")
                yield json.loads(ready)["pods"]
            finally:
                up.terminate()


def kill_under_load(program: str, pods: list[Json], clients: int) -> None:
    """Kills the last pod. The clients ask only the others."""
    *survivors, victim = pods
    urls = [f"--url={pod['url']}" for pod in survivors]
    sizes = [f"--clients={clients}", f"--items={ITEMS}", f"--users={USERS}"]
    command = [program, "bench", *urls, *sizes]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as bench:
        try:
            assert bench.stderr
            if not any(b"the load runs" in line for line in bench.stderr):
                raise SystemExit("the load did not start")
            time.sleep(LOAD_S)
            os.kill(victim["pid"], signal.SIGKILL)
        finally:
            bench.kill()


def post(port: int, target: str) -> Json:
    """Repeats the request until a leader answers it."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        status, text = ask(port, "POST", target)
        if status == 200:
            answer: Json = json.loads(text)
            return answer
        if status not in ASK_AGAIN or time.monotonic() > deadline:
            raise SystemExit(f"POST {target} got {status}: {text}")
        time.sleep(0.05)


def is_locked(port: int, item: int) -> bool:
    """The buyer is new, so no lock on a user can be in the way."""
    user = post(port, "/payment/create_user")["user_id"]
    post(port, f"/payment/add_funds/{user}/1000000")
    cart = post(port, f"/orders/create/{user}")["order_id"]
    post(port, f"/orders/addItem/{cart}/{item}")
    deadline = time.monotonic() + LOCKED_AFTER_S
    while (left_s := deadline - time.monotonic()) > 0:
        status, text = ask(port, "POST", f"/orders/checkout/{cart}", timeout_s=left_s)
        if status == 200:
            return False
        if status not in ASK_AGAIN:
            raise SystemExit(f"the checkout of item {item} got {status}: {text}")
        time.sleep(0.05)
    return True


def locked_after_kill(program: str, commit: str, clients: int) -> int:
    with cluster(program, commit) as pods, ThreadPoolExecutor(ITEMS) as buyers:
        kill_under_load(program, pods, clients)
        port = urlsplit(pods[0]["url"]).port
        assert port
        return sum(buyers.map(lambda item: is_locked(port, item), range(ITEMS)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", nargs="?", default="target/release/kassa")
    parser.add_argument("--kills", type=int, default=20, help="for each commit")
    parser.add_argument("--clients", type=int, default=16)
    args = parser.parse_args()

    counts: dict[str, list[int]] = {commit: [] for commit in COMMITS}
    for kill in range(1, args.kills + 1):
        for commit, name in COMMITS.items():
            counts[commit].append(locked_after_kill(args.program, commit, args.clients))
            print(f"kill {kill}, {name}: {counts[commit][-1]} of {ITEMS} items locked", flush=True)
    for commit, name in COMMITS.items():
        locked = [count for count in counts[commit] if count]
        how_many = f": {min(locked)} to {max(locked)} items, median {statistics.median(locked):g}" if locked else ""
        print(f"{name}: {len(locked)} of {args.kills} kills left items locked{how_many}")


if __name__ == "__main__":
    main()
