#!/usr/bin/env python3
"""Compares the pods' work for refusing a sold-out item with their work for reading that item, in alternating runs: sold_out.py KASSA

Needs nginx and wrk.
"""

import json
import re
import statistics
import subprocess
import sys
from pathlib import Path

from cluster import PODS, Cluster, ask, start
from interval import ratio

PORT = 26100
ROUNDS = 10
ITEM = "/v1/items/MUG"
READS = (ITEM, "/stock/find/MUG")
PURCHASE = {"lines": [{"sku": "MUG", "quantity": 1}], "payment": "external"}
# wrk's script, in which each request comes from another customer.
BUYERS = """
local customer = 0
function request()
  customer = customer + 1
  return wrk.format("PUT", "/v1/customers/c-" .. customer .. "/orders/1", nil, '%s')
end
"""


def work_so_far(cluster: Cluster) -> tuple[float, int]:
    """The processor time of all pods in µs, and the bytes that they have written to logs and tables."""
    threads = [thread for pod in range(PODS) for thread in Path(f"/proc/{cluster.pid(pod)}/task").glob("*/schedstat")]
    statuses = [json.loads(ask(PORT + 100 + pod, "GET", "/status")[1]) for pod in range(PODS)]
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1000, sum(status["cost"]["written_bytes"] for status in statuses)


def measure(cluster: Cluster, path: str, buyers: Path | None = None) -> tuple[float, float]:
    """The µs and bytes of one request. Without `buyers`, the requests read `path`."""
    before = work_so_far(cluster)
    command = ["wrk", "-t1", "-c256", "-d2", *(["-s", str(buyers)] if buyers else []), f"http://127.0.0.1:{PORT - 100}{path}"]
    report = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
    after = work_so_far(cluster)
    requests = int(re.findall(r"(\d+) requests in", report)[0])
    refused = sum(map(int, re.findall(r"3xx responses: (\d+)", report)))
    if refused != (requests if buyers else 0):
        sys.exit(f"all purchases and no reads should be refused:\n{report}")
    return (after[0] - before[0]) / requests, (after[1] - before[1]) / requests


def main(kassa: str) -> None:
    with start(kassa, PORT) as cluster:
        cluster.do("PUT", ITEM, {"price": "1"})
        refusal = cluster.send("PUT", "/v1/customers/c-0/orders/1", PURCHASE)
        if refusal.get("code") != "out_of_stock":
            sys.exit(f"the item is not sold out: {refusal}")
        buyers = cluster.data.parent / "buyers.lua"
        buyers.write_text(BUYERS % json.dumps(PURCHASE))
        rounds = [[measure(cluster, ITEM, buyers), *(measure(cluster, path) for path in READS)] for _ in range(ROUNDS)]
    refusals, *reads = zip(*rounds)
    for name, runs in [("a refusal", refusals), *zip(READS, reads)]:
        time_us, written = map(statistics.median, zip(*runs))
        print(f"{name}: {time_us:.0f} µs, {written:.2f} bytes written")
    for path, runs in zip(READS, reads):
        print(f"a refusal ÷ {path}:", ratio([run[0] for run in runs], [run[0] for run in refusals]))


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    try:
        main(sys.argv[1])
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
