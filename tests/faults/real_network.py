#!/usr/bin/env python3
"""Three pods behind nginx meet all of these at once: round trips that vary up to 300 ms, a far pod, a link that carries twice
what the shop writes, slow names, a log that nobody reads, 256 MiB, and the manual's disk.

Once all pods are ready, one is killed, while clients buy and repeat what fails. Sales must go on, the pod must catch up when it
returns, and it must then have every acknowledged order. Skips without root.

    [SEED=n] [DRAWS=1] tests/faults/real_network.py [KASSA [PORT]]

A seed draws the conditions, and does not replay the timing. The seeds from SEED on run one after the other, each for about a
minute. Each has a network of its own, so several runs may go side by side.
"""

import contextlib
import itertools
import json
import os
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from wide_network import in_background, run_in_namespaces
from wide_shop import MEMORY_MIB, NGINX, PODS, open_shop, wait_until

PURCHASES_A_SECOND = 10
CLIENTS = 32
NOTE_BYTES = 1000
ITEMS = 48
# What the shop writes is measured for so long, and then the thin link carries the load for as long before the kill.
WARM_UP_S = 5
# A failover at 300 ms takes a third of this.
WITHOUT_SALE_MAX_S = 10
# With all its repeats. This notices a single shard that stands still.
PURCHASE_MAX_S = 30


@dataclass
class Conditions:
    far_pod: int
    # The least and the most of the round trip to the far pod, and of that between the other two.
    far_ms: tuple[int, int]
    near_ms: tuple[int, int]
    # How long a round trip stays the same.
    steady_ms: int
    nginx_beside: int
    nginx_prefers_its_pod: bool
    thin_link_to: int
    # With `None`, lookups fail.
    lookup_s: int | None
    blocked_log: int
    killed: int
    outage_s: int

    @classmethod
    def draw(cls, rng):
        least_ms, killed = rng.choice([10, 40, 100, 200]), rng.choice(PODS)
        far_ms = least_ms, rng.choice([min(least_ms + 130, 300), 300])
        return cls(
            far_pod=rng.choice(PODS),
            far_ms=far_ms,
            near_ms=rng.choice([(1, 2), (1, 40), far_ms]),
            steady_ms=rng.choice([20, 200, 2000]),
            nginx_beside=rng.choice(PODS),
            nginx_prefers_its_pod=rng.choice([True, False]),
            thin_link_to=rng.choice(PODS),
            lookup_s=rng.choice([3, 4, None]),
            blocked_log=rng.choice([pod for pod in PODS if pod != killed]),
            killed=killed,
            outage_s=rng.randint(6, 12),
        )

    def far_from_nginx(self):
        """The pods for `--far`. Unless nginx prefers its own pod, those are only the pods that can be over 100 ms away."""
        others = set(PODS) - {self.nginx_beside}
        are_all_far = self.nginx_beside == self.far_pod or self.near_ms == self.far_ms
        return others if are_all_far or self.nginx_prefers_its_pod else {self.far_pod}

    def round_trips(self, rng):
        shares = [rng.random() for _ in range(1000)]

        def round_trip_s(*places):
            one, other = (self.nginx_beside if place == NGINX else place for place in places)
            if one == other:
                return 0
            least, most = self.far_ms if self.far_pod in (one, other) else self.near_ms
            turn = int(time.monotonic() * 1000 / self.steady_ms) + 300 * (one + other)
            return (least + (most - least) * shares[turn % len(shares)]) / 1000

        return round_trip_s


class Clients:
    """They begin purchases at a steady rate, as long as one of them is free."""

    def __init__(self, shop):
        self.shop, self.purchases, self.is_over = shop, [], threading.Event()
        self.pool = ThreadPoolExecutor(CLIENTS)
        self.thread = in_background(self.begin_purchases)

    def begin_purchases(self):
        while not self.is_over.wait(1 / PURCHASES_A_SECOND):
            if len(self.purchases) - self.count_done() < CLIENTS:
                self.purchases.append(self.pool.submit(self.buy, len(self.purchases)))

    def buy(self, order):
        began = time.monotonic()
        failures = self.shop.buy(order, order % ITEMS, os.urandom(NOTE_BYTES // 2).hex())
        return time.monotonic(), time.monotonic() - began, failures

    def count_done(self):
        return sum(purchase.done() for purchase in list(self.purchases))

    def wait_for_begun(self):
        """Returns for each purchase when it was acknowledged, how long it took, and how often it was repeated."""
        return [purchase.result() for purchase in list(self.purchases)]

    def end(self):
        self.is_over.set()
        self.thread.join()
        return self.wait_for_begun()


def full_pipe():
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, b"\n" * 4096)
    os.set_blocking(writer, True)
    return reader, writer


def narrow_link(network, clients, pod):
    """Lets the link to `pod` carry twice what the other pods send to any one pod at the full rate of purchases."""
    before, first = network.carried_bytes.copy(), clients.count_done()
    wait_until("the shop sells on", lambda: clients.count_done() >= first + WARM_UP_S * PURCHASES_A_SECOND)
    carried, purchases = network.carried_bytes.copy() - before, clients.count_done() - first
    most_bytes = max(sum(carried[source, target] for source in PODS) for target in PODS)
    network.thin_rate = 2 * most_bytes / purchases * PURCHASES_A_SECOND
    network.thin_routes = {(source, pod) for source in PODS}


def catch_up(shop, pod):
    """Starts the pod, and waits until it is ready and has applied what it has missed."""
    missed = shop.shards((pod + 1) % len(PODS))
    assert missed, "a pod that runs gives no status"
    shop.start_pod(pod)

    def has_caught_up():
        shards = shop.shards(pod)
        has_applied = (shard in shards and shards[shard]["applied"] >= it["committed"] for shard, it in missed.items())
        return all(has_applied) and shop.is_ready(pod)

    wait_until(f"pod {pod} catches up", has_caught_up)


def orders_of(shop, pod):
    """Only a leader's records are read, so `pod` gets all shards. For that, the network becomes fast."""
    shop.network.round_trip_s, shop.network.thin_routes = lambda *_: 0, set()
    for other in set(PODS) - {pod}:
        shop.run("drain", f"--pod={other}", pod=other)
    wait_until(f"pod {pod} leads all shards", lambda: {it["leader"] for it in shop.shards(pod).values()} == {pod})
    shop.run("audit", pod=pod)
    return [json.loads(line)["id"] for line in shop.run("export", "orders", "--format=jsonl", pod=pod).splitlines()]


def drill(kassa, port, seed):
    rng = random.Random(seed)
    drawn = Conditions.draw(rng)
    print(f"seed {seed}: {drawn}", flush=True)
    _unread, blocked_log = full_pipe()
    with open_shop(kassa, port, drawn.round_trips(rng)) as shop:
        for pod in PODS:
            shop.start_pod(pod, blocked_log if pod == drawn.blocked_log else None)
        shop.wait_until_ready()
        shop.network.lookup_s = drawn.lookup_s
        shop.start_nginx(drawn.far_from_nginx())
        shop.stock(ITEMS)
        clients = Clients(shop)
        try:
            wait_until("the shop sells", clients.wait_for_begun)
            narrow_link(shop.network, clients, drawn.thin_link_to)
            time.sleep(WARM_UP_S)
            shop.wait_until_ready()

            peak_mib = shop.peak_mib(drawn.killed)
            shop.kill(drawn.killed)
            time.sleep(drawn.outage_s)
            # These purchases need most shards, and must succeed without the pod.
            clients.wait_for_begun()
            returned_at = time.monotonic()
            catch_up(shop, drawn.killed)
            catch_up_s = time.monotonic() - returned_at
            times, seconds, failures = zip(*clients.end(), strict=True)
        finally:
            clients.is_over.set()

        without_sale_s = max(later - earlier for earlier, later in itertools.pairwise(sorted(times)))
        assert without_sale_s <= WITHOUT_SALE_MAX_S, f"nothing was sold for {without_sale_s:.1f} s"
        assert max(seconds) <= PURCHASE_MAX_S, f"a purchase took {max(seconds):.1f} s"
        found = sorted(map(int, orders_of(shop, drawn.killed)))
        assert found == list(range(len(times))), f"{len(times)} orders were acknowledged, and the pod has {found}"
        peak_mib = max(peak_mib, *map(shop.peak_mib, PODS))
        assert peak_mib <= MEMORY_MIB, f"a pod has used {peak_mib:.0f} MiB"
    print(
        f"seed {seed}: all {len(times)} orders are there, after {sum(failures)} repeats and at most {without_sale_s:.1f} s "
        f"without a sale; the longest purchase took {max(seconds):.1f} s, and the catch-up {catch_up_s:.0f} s; the thin link had "
        f"{shop.network.thin_rate * 8 / 1e6:.1f} Mbit/s, and a pod has used up to {peak_mib:.0f} MiB"
    )


if sys.argv[1:2] == ["--in-namespace"]:
    drill(sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
else:
    program, first_port = sys.argv[1:] + ["target/release/kassa", "18000"][len(sys.argv) - 1 :]
    first = int(os.environ.get("SEED", random.randrange(1_000_000)))
    seeds = range(first, first + int(os.environ.get("DRAWS", "1")))
    if failed := [seed for seed in seeds if run_in_namespaces(program, first_port, seed) != 0]:
        sys.exit(f"these seeds have failed: {failed}")
