#!/usr/bin/env python3
"""Replays real invoices in pounds from two locations, while pods are killed and shelves are counted. Needs nginx.

The files are those of retail.py. The script adds what they lack: locations, tax, discounts, shipments in parts and
cancellations. It keeps its own account in pence, and checks every order, wallet and location against that account.
Examples:
  benches/warehouses.py target/release/kassa retail/*.csv
  benches/warehouses.py target/release/kassa retail/2010-12-01.csv --running --port 8000
"""

import argparse
import contextlib
import itertools
import random
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from decimal import Decimal
from pathlib import Path

from cluster import PATIENCE_S, PODS, Cluster, Json, path, start
from retail import CLIENTS, FEES, PAYMENTS, Line, read_invoices

LOCATIONS = ("london", "leeds")
OPENING_PENCE = 10_000_000
# A shelf opens with the units that the invoices take from it, and up to this many more.
SPARE_UNITS_MAX = 40

# A SKU and a location.
Shelf = tuple[str, str]


def pounds(pence: int) -> str:
    """Formats an amount as kassa does, without trailing zeros."""
    return f"{(Decimal(pence) / 100).normalize():f}"


@dataclass
class Sold:
    """A line of an order. Amounts are in pence, and a fee has no shelf."""

    sku: str
    shelf: Shelf | None
    quantity: int
    price: int
    total: int = 0
    shipped: int = 0
    cancelled: int = 0
    refunded: int = 0

    def tax(self) -> int:
        """The prices include a tax of 17.5 %."""
        return self.total * 7 // 47

    def committed(self) -> int:
        return self.quantity - self.shipped - self.cancelled if self.shelf else 0

    def body(self) -> Json:
        place: Json = {"location": self.shelf[1]} if self.shelf else {"stock": False}
        amounts = {"unit_price": pounds(self.price), "tax": pounds(self.tax())}
        return {"sku": self.sku, "quantity": self.quantity, **amounts, **place}

    def expected(self) -> Json:
        units = {"location": self.shelf[1], "shipped": self.shipped, "cancelled": self.cancelled} if self.shelf else {}
        return {"total": pounds(self.total), "tax": pounds(self.tax()), **units}


@dataclass
class Order:
    customer: str
    path: str
    payment: str
    lines: list[Sold]
    # The amount and the tax of each refund.
    refunds: list[tuple[int, int]] = field(default_factory=list)

    def total(self) -> int:
        return sum(line.total for line in self.lines)

    def refunded(self) -> tuple[int, int]:
        """The amount and the tax that all refunded units are worth."""
        return (
            sum(line.total * line.refunded // line.quantity for line in self.lines),
            sum(line.tax() * line.refunded // line.quantity for line in self.lines),
        )

    def committed(self) -> dict[int, int]:
        return {index: line.committed() for index, line in enumerate(self.lines) if line.committed()}

    def fulfilment(self) -> str:
        has_shipped = any(line.shipped for line in self.lines)
        if self.committed():
            return "partial" if has_shipped else "open"
        return "cancelled" if not has_shipped and any(line.shelf for line in self.lines) else "shipped"

    def expected(self) -> Json:
        return {
            "state": "paid",
            "currency": "GBP",
            "fulfilment": self.fulfilment(),
            "total": pounds(self.total()),
            "tax": pounds(sum(line.tax() for line in self.lines)),
            "refunded": pounds(self.refunded()[0]),
            "lines": [line.expected() for line in self.lines],
            "refunds": [{"amount": pounds(amount), "tax": pounds(tax)} for amount, tax in self.refunds],
        }


@dataclass
class Step:
    method: str
    path: str
    body: Json
    # The units that come onto shelves, or leave them. A sale and a cancellation move none.
    moves: Counter[Shelf] = field(default_factory=Counter)
    # A shelf to count after the request.
    then_count: Shelf | None = None


class Plan:
    """The requests of each customer in their order, and what they must lead to."""

    def __init__(self, files: list[str]) -> None:
        self.random = random.Random(0)
        self.steps: dict[str, list[Step]] = defaultdict(list)
        self.orders: dict[str, list[Order]] = defaultdict(list)
        self.prices: dict[str, int] = {}
        self.opening: dict[Shelf, int] = {}
        self.wallets: dict[str, int] = {}
        self.counts: Counter[str] = Counter()
        for (number, customer), lines in read_invoices(files).items():
            self.wallets.setdefault(customer, OPENING_PENCE)
            sold = [self.place(line) for line in lines]
            if lines[0].quantity > 0:
                self.fulfil(self.sell(number, customer, sold))
                continue
            for index, line in enumerate(sold):
                if number.startswith("C"):
                    self.credit(f"{number}-{index}", customer, line)
                else:
                    self.adjust(f"{number}-{index}", customer, line.shelf, -line.quantity)

    def place(self, line: Line) -> Sold:
        """Chooses the line's location, and adds the line's units to the opening stock there."""
        sold = Sold(line.sku, None, abs(line.quantity), round(line.price * 100))
        if line.sku not in FEES:
            self.prices.setdefault(line.sku, sold.price)
            for location in LOCATIONS:
                self.opening.setdefault((line.sku, location), self.random.randint(1, SPARE_UNITS_MAX))
            sold.shelf = (line.sku, self.random.choice(LOCATIONS))
            self.opening[sold.shelf] += sold.quantity
        return sold

    def sell(self, number: str, customer: str, lines: list[Sold]) -> Order:
        order = Order(customer, path("customers", customer, "orders", number), self.random.choice(PAYMENTS), lines)
        sums = [0, *itertools.accumulate(line.quantity * line.price for line in lines)]
        discount = sums[-1] * self.random.choice([0, 0, 0, 7]) // 100
        for line, (before, after) in zip(lines, itertools.pairwise(sums), strict=True):
            share = discount * after // sums[-1] - discount * before // sums[-1] if discount else 0
            line.total = after - before - share
        body: Json = {
            "currency": "GBP",
            "tax_included": True,
            "ship": True,
            "lines": [line.body() for line in lines],
            "discount": pounds(discount),
            "payment": "wallet" if order.payment == "wallet" else "external",
            "hold_seconds": 3_600 if order.payment == "hold" else None,
        }
        self.steps[customer].append(Step("PUT", order.path, body, then_count=self.random.choice(lines).shelf))
        if order.payment == "hold":
            self.steps[customer].append(Step("POST", f"{order.path}/capture", {"reference": f"card {number}"}))
        self.wallets[customer] -= order.total() if order.payment == "wallet" else 0
        self.orders[customer].append(order)
        self.counts["orders"] += 1
        return order

    def fulfil(self, order: Order) -> None:
        """Ships and cancels parts of the order, and then the rest. Some orders stay open."""
        actions = [(self.ship, False, 0.6), (self.cancel, False, 0.15), (self.ship, False, 0.3)]
        actions += [(self.cancel, True, 0.1), (self.ship, True, 0.85)]
        for number, (act, takes_rest, chance) in enumerate(actions):
            left = order.committed()
            if left and self.random.random() < chance:
                chosen = self.random.sample(sorted(left), (len(left) + 1) // 2)
                act(order, str(number), {} if takes_rest else {it: self.random.randint(1, left[it]) for it in chosen})

    def ship(self, order: Order, name: str, units: dict[int, int]) -> None:
        """Without `units`, ships all that remain."""
        body = {"lines": [{"line": index, "quantity": count} for index, count in units.items()]} if units else {}
        step = Step("PUT", f"{order.path}/shipments/{name}", body)
        for index, count in (units or order.committed()).items():
            line = order.lines[index]
            assert line.shelf
            line.shipped += count
            step.moves[line.shelf] -= count
            step.then_count = line.shelf
        self.steps[order.customer].append(step)
        self.counts["shipments"] += 1

    def cancel(self, order: Order, name: str, units: dict[int, int]) -> None:
        """Without `units`, cancels all that remain, and the fees if nothing has been shipped."""
        body: Json = {"unshipped": True, "reason": "cancelled"}
        if units:
            body["lines"] = [{"line": index, "quantity": count} for index, count in units.items()]
        else:
            fees = {index: line.quantity for index, line in enumerate(order.lines) if not line.shelf}
            units = order.committed() | (fees if order.fulfilment() == "open" else {})
        for index, count in units.items():
            order.lines[index].cancelled += count
        self.refund(order, units, Step("PUT", f"{order.path}/refunds/{name}", body))
        self.counts["cancellations"] += 1

    def refund(self, order: Order, units: dict[int, int], step: Step) -> None:
        amount_before, tax_before = order.refunded()
        for index, count in units.items():
            order.lines[index].refunded += count
            step.then_count = order.lines[index].shelf
        amount, tax = order.refunded()
        order.refunds.append((amount - amount_before, tax - tax_before))
        self.wallets[order.customer] += amount - amount_before if order.payment == "wallet" else 0
        self.steps[order.customer].append(step)

    def credit(self, name: str, customer: str, credited: Sold) -> None:
        """Returns units of the newest order that has shipped enough. Without one, adjusts the wallet and the shelf."""
        count = credited.quantity
        for order in reversed(self.orders[customer]):
            for index, line in enumerate(order.lines):
                if line.sku == credited.sku and count <= line.quantity - line.committed() - line.refunded:
                    body = {"lines": [{"line": index, "quantity": count, "restock": True}], "reason": "credit note"}
                    moves = Counter({line.shelf: count} if line.shelf else {})
                    self.refund(order, {index: count}, Step("PUT", f"{order.path}/refunds/{name}", body, moves))
                    self.counts["returns"] += 1
                    return
        self.wallets[customer] += count * credited.price
        deposit = {"delta": pounds(count * credited.price), "currency": "GBP", "reason": "credit note"}
        self.steps[customer].append(Step("PUT", path("customers", customer, "adjustments", name), deposit))
        self.adjust(name, customer, credited.shelf, count)

    def adjust(self, name: str, customer: str, shelf: Shelf | None, delta: int) -> None:
        if shelf:
            body = {"delta": delta, "location": shelf[1], "reason": "correction"}
            target = path("items", shelf[0], "adjustments", name)
            self.steps[customer].append(Step("PUT", target, body, Counter({shelf: delta})))


class Warehouses:
    """The units that are really on the shelves. Nobody packs from a shelf while it is counted, but sales go on."""

    def __init__(self, cluster: Cluster, opening: dict[Shelf, int]) -> None:
        self.cluster = cluster
        self.units = dict(opening)
        self.locks = {shelf: threading.Lock() for shelf in opening}
        self.times_counted = dict.fromkeys(opening, 0)

    def do(self, step: Step) -> None:
        with contextlib.ExitStack() as locked:
            for shelf in sorted(step.moves):
                locked.enter_context(self.locks[shelf])
                self.units[shelf] += step.moves[shelf]
            self.cluster.do(step.method, step.path, step.body)
        if step.then_count:
            with self.locks[step.then_count]:
                self.count(step.then_count)

    def count(self, shelf: Shelf) -> None:
        """A shelf's second count finds one unit missing. A count that corrects anything else would hide an error."""
        self.times_counted[shelf] += 1
        delta = -1 if self.times_counted[shelf] == 2 else 0
        self.units[shelf] += delta
        target = path("items", shelf[0], "adjustments", f"count-{shelf[1]}-{self.times_counted[shelf]}")
        body = {"count": self.units[shelf], "location": shelf[1], "reason": "stocktake"}
        deadline = time.monotonic() + PATIENCE_S
        while (entry := self.cluster.send("PUT", target, body)).get("code") == "item_busy":
            if time.monotonic() > deadline:
                break
        if entry.get("delta") != str(delta):
            raise SystemExit(f"{target} should change the stock by {delta}, but answers {entry}")


def open_accounts(cluster: Cluster, plan: Plan) -> None:
    items = [(sku, pounds(plan.prices[sku]), location, units) for (sku, location), units in plan.opening.items()]
    customers = [(customer, pounds(OPENING_PENCE)) for customer in plan.wallets]
    flags = ["--id", "opening", "--currency", "GBP"]
    cluster.import_rows([("sku", "price", "location", "stock"), *items], *flags)
    cluster.import_rows([("customer", "balance"), *customers], *flags)


def replay(cluster: Cluster, plan: Plan, pause_s: float, *, kills_pods: bool) -> Warehouses:
    open_accounts(cluster, plan)
    warehouses, is_over, began = Warehouses(cluster, plan.opening), threading.Event(), time.monotonic()

    def serve(steps: list[Step]) -> None:
        for step in steps:
            warehouses.do(step)
            time.sleep(pause_s)

    with ThreadPoolExecutor(CLIENTS + 1) as threads:
        killer = threads.submit(cluster.kill_in_turn, is_over) if kills_pods else None
        try:
            list(threads.map(serve, plan.steps.values()))
        finally:
            is_over.set()
    print(
        f"{sum(map(len, plan.steps.values()))} requests and {sum(warehouses.times_counted.values())} counts",
        f"in {time.monotonic() - began:.0f} s, {killer.result() if killer else 0} pods killed",
    )
    return warehouses


def expected_answers(plan: Plan, on_hand: dict[Shelf, int]) -> dict[str, Json]:
    orders = list(itertools.chain(*plan.orders.values()))
    committed: Counter[Shelf | None] = Counter()
    for line in itertools.chain(*(order.lines for order in orders)):
        committed[line.shelf] += line.committed()

    def units(shelf: Shelf) -> Json:
        total, sold = on_hand[shelf], committed[shelf]
        return {"on_hand": total, "committed": sold, "available": total - sold, "held": 0, "reserved": 0}

    answers = {order.path: order.expected() for order in orders}
    for sku, price in plan.prices.items():
        locations = {location: units((sku, location)) for location in LOCATIONS}
        answers[path("items", sku)] = {"on_hand": 0, "prices": {"GBP": pounds(price)}, "locations": locations}
    for customer, pence in plan.wallets.items():
        answers[path("customers", customer)] = {"balance": "0", "balances": {"GBP": pounds(pence)}}
    return answers


def differences(where: str, found: object, expected: object) -> Iterator[str]:
    """Compares the fields that `expected` has."""
    if isinstance(found, dict) and isinstance(expected, dict):
        for name, value in expected.items():
            yield from differences(f"{where} {name}", found.get(name), value)
    elif isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        yield from differences(where, dict(enumerate(found)), dict(enumerate(expected)))
    elif found != expected:
        yield f"{where} is {found}, not {expected}"


def check(cluster: Cluster, answers: dict[str, Json]) -> None:
    with ThreadPoolExecutor(CLIENTS) as threads:
        found = dict(zip(answers, threads.map(lambda target: cluster.do("GET", target), answers), strict=True))
    if wrong := list(differences("GET", found, answers)):
        raise SystemExit("\n".join(wrong))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa")
    parser.add_argument("files", nargs="+")
    parser.add_argument("--port", type=int, default=18_000, help="the --http-port of `kassa up`; nginx is 100 below")
    parser.add_argument("--pause", type=float, default=0.15, help="seconds after each request, to leave time for kills")
    parser.add_argument("--running", action="store_true", help="only fill the cluster that runs at --port, once")
    args = parser.parse_args()
    plan = Plan(args.files)
    counts = {"items": len(plan.prices), "customers": len(plan.wallets), **plan.counts}
    print(", ".join(f"{count} {what}" for what, count in counts.items()))
    if args.running:
        replay(Cluster(args.kassa, Path(), args.port), plan, 0, kills_pods=False)
        return
    with start(args.kassa, args.port) as cluster:
        warehouses = replay(cluster, plan, args.pause, kills_pods=True)
        # A repeated import must undo no sale.
        open_accounts(cluster, plan)
        check(cluster, expected_answers(plan, warehouses.units))
        print("every total, tax, refund, wallet and location is exact")
        print(cluster.run("audit"), end="")
        peak_kib = max(cluster.killed_peak_kib, *map(cluster.peak_kib, range(PODS)))
        print(f"a pod's peak memory was {peak_kib / 1024:.0f} MiB")


if __name__ == "__main__":
    main()
