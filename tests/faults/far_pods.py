#!/usr/bin/env python3
"""Each of three regions has one pod. The nginx of one region must sell while its own pod is dead, restarts, hangs or is
cut off. It must prefer its own pod before and afterwards. Prints what purchases and the failover cost. Skips without root.

    [ROUND_TRIPS_MS='40 150 300'] tests/faults/far_pods.py [KASSA [PORT]]
"""

import os
import re
import signal
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from wide_network import run_in_namespaces
from wide_shop import FRONT, NGINX, OPERATOR, PODS, open_shop, wait_until

ITEMS = 48
OWN_POD, FAR_PODS = 0, (1, 2)


def buy_each_item(shop, name, clients, port=FRONT):
    """Returns the seconds of each purchase, and how many answers were failures."""

    def buy(item):
        began = time.monotonic()
        failures = shop.buy(f"{name}-{item}", item, port=port)
        return time.monotonic() - began, failures

    with ThreadPoolExecutor(clients) as pool:
        seconds, failures = zip(*pool.map(buy, range(ITEMS)), strict=True)
    return seconds, sum(failures)


def median_purchase_s(shop, name):
    seconds, _ = buy_each_item(shop, name, clients=8)
    return statistics.median(seconds)


def far_requests(shop):
    metrics = "".join(shop.ask(OPERATOR + pod, "GET", "/metrics")[1] for pod in FAR_PODS)
    return sum(map(float, re.findall(r"^kassa_http_requests_total.*/v1/.* (\S+)$", metrics, re.MULTILINE)))


def own_pod_takes_all(shop, name):
    before = far_requests(shop)
    buy_each_item(shop, name, clients=ITEMS)
    return far_requests(shop) == before


def wait_for_own_pod(shop, name):
    shop.wait_until_ready()
    wait_until("nginx prefers its own pod", lambda: own_pod_takes_all(shop, name))


def sell_without_own_pod(shop, name):
    """Once the far pods sell, no purchase through nginx may fail. Returns the median and the longest seconds of a purchase."""
    for pod in FAR_PODS:
        wait_until(
            "the far pods lead all shards",
            lambda pod=pod: {shard["leader"] for shard in shop.shards(pod).values()} <= set(FAR_PODS),
        )
        buy_each_item(shop, f"{name}-at-{pod}", clients=ITEMS, port=pod)
    # nginx picks pods in turn for a single client, and by their load for several.
    for order in range(6):
        assert shop.buy(f"{name}-alone-{order}", order) == 0, f"{name}: a single client's purchase has failed"
    seconds, failures = buy_each_item(shop, name, clients=8)
    assert failures == 0, f"{name}: {failures} purchases have failed, although the far pods sell"
    return statistics.median(seconds), max(seconds)


def check(kassa, port, round_trip_ms):
    def round_trip_s(*places):
        return 0 if set(places) == {NGINX, OWN_POD} else round_trip_ms / 1000

    with open_shop(kassa, port, round_trip_s) as shop:
        for pod in PODS:
            shop.start_pod(pod)
        shop.wait_until_ready()
        shop.start_nginx(FAR_PODS)
        shop.stock(ITEMS)
        wait_for_own_pod(shop, "first")
        near_s = median_purchase_s(shop, "near")

        led = [shard["leader"] for shard in shop.shards(OWN_POD).values()].count(OWN_POD)
        shop.kill(OWN_POD)
        failover_s, failures = buy_each_item(shop, "failover", clients=ITEMS)
        far_s = median_purchase_s(shop, "far")
        assert far_requests(shop) >= ITEMS, "the far pods' requests are not counted"
        assert shop.is_ready(FRONT), "nginx sells, but says that it is not ready"

        # A pod that waits for its disk or its cluster accepts connections, and answers 503.
        data = shop.folder / f"disk-{OWN_POD}" / "data"
        kept = data.rename(data.with_name("kept"))
        shop.start_pod(OWN_POD)
        wait_until("the pod listens", lambda: shop.ask(OWN_POD, "GET", "/healthz")[0] == 200)
        median_purchase_s(shop, "starting")
        assert all(shop.is_ready(FRONT) for _ in PODS), "nginx sells, but says that it is not ready"
        shop.kill(OWN_POD)
        data.rename(data.with_name("empty"))
        kept.rename(data)

        shop.start_pod(OWN_POD)
        buy_each_item(shop, "restart", clients=8)
        wait_for_own_pod(shop, "restarted")

        shop.processes[OWN_POD].send_signal(signal.SIGSTOP)
        hung_s = sell_without_own_pod(shop, "hung")
        shop.processes[OWN_POD].send_signal(signal.SIGCONT)
        wait_for_own_pod(shop, "resumed")

        shop.network.cut_routes = {route for pod in FAR_PODS for route in [(OWN_POD, pod), (pod, OWN_POD)]}
        cut_off_s = sell_without_own_pod(shop, "cut-off")
        shop.network.cut_routes = set()
        wait_for_own_pod(shop, "rejoined")
    print(
        f"at {round_trip_ms} ms, a purchase takes {near_s:.2f} s, and {far_s:.2f} s through the far pods; "
        f"all shards sell {max(failover_s):.2f} s after the kill of a pod that led {led}, "
        f"and {ITEMS} clients have seen {failures} failures; "
        f"a purchase takes {hung_s[0]:.2f} s and at most {hung_s[1]:.2f} s while the own pod hangs, "
        f"and {cut_off_s[0]:.2f} s and at most {cut_off_s[1]:.2f} s while it is cut off"
    )


if sys.argv[1:2] == ["--in-namespace"]:
    check(sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
else:
    program, first_port = sys.argv[1:] + ["target/release/kassa", "18000"][len(sys.argv) - 1 :]
    distances = os.environ.get("ROUND_TRIPS_MS", "40 150 300").split()
    sys.exit(max(abs(run_in_namespaces(program, first_port, distance)) for distance in distances))
