#!/usr/bin/env python3
"""Replays real invoices twice while pods are killed, and checks every total, wallet and stock. Needs nginx.

The files are days of "Online Retail" (Daqing Chen, UCI Machine Learning Repository, doi:10.24432/C5BW33), as CSV.
Example:
  benches/retail.py target/release/kassa retail/*.csv
"""

import argparse
import csv
import itertools
import threading
import time
import zlib
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from decimal import Decimal

from cluster import Cluster, Json, path, start

CLIENTS = 16
OPENING_STOCK = 100_000
OPENING_BALANCE = Decimal(100_000)
# Postage, fees, discounts and samples have no stock.
FEES = {"AMAZONFEE", "BANK CHARGES", "C2", "CRUK", "D", "DOT", "M", "POST", "S"}
PAYMENTS = ["wallet", "hold", "external"]


@dataclass
class Line:
    sku: str
    quantity: int
    price: Decimal
    returned: int = 0


@dataclass
class Invoice:
    path: str
    payment: str
    lines: list[Line]
    refunded: Decimal = Decimal(0)

    def total(self) -> Decimal:
        return sum((line.quantity * line.price for line in self.lines), Decimal(0))


@dataclass
class Plan:
    """The requests of each customer in their order, and what they must lead to."""

    requests: dict[str, list[tuple[str, str, Json | None]]] = field(default_factory=lambda: defaultdict(list))
    invoices: dict[str, list[Invoice]] = field(default_factory=lambda: defaultdict(list))
    prices: dict[str, Decimal] = field(default_factory=dict)
    stock: dict[str, int] = field(default_factory=lambda: defaultdict(lambda: OPENING_STOCK))
    wallets: dict[str, Decimal] = field(default_factory=dict)
    counts: Counter[str] = field(default_factory=Counter)

    def add(self, number: str, customer: str, lines: list[Line]) -> None:
        self.wallets.setdefault(customer, OPENING_BALANCE)
        is_correction = lines[0].quantity < 0 and not number.startswith("C")
        for line in lines:
            if line.sku not in FEES:
                self.prices.setdefault(line.sku, line.price)
                self.stock[line.sku] += line.quantity if is_correction else -line.quantity
        if number.startswith("C"):
            self.counts["credit notes"] += 1
            for index, line in enumerate(lines):
                self.credit(f"{number}-{index}", customer, line)
        elif is_correction:
            self.counts["corrections of stock"] += 1
            for index, line in enumerate(lines):
                self.adjust(customer, ("items", line.sku), f"{number}-{index}", line.quantity)
        else:
            self.counts["invoices"] += 1
            self.sell(number, customer, lines)

    def sell(self, number: str, customer: str, lines: list[Line]) -> None:
        payment = PAYMENTS[int(number) % len(PAYMENTS)]
        invoice = Invoice(path("customers", customer, "orders", number), payment, lines)
        self.invoices[customer].append(invoice)
        body: Json = {
            "lines": [
                {"sku": it.sku, "quantity": it.quantity, "unit_price": str(it.price), "stock": it.sku not in FEES}
                for it in lines
            ],
            "payment": "wallet" if payment == "wallet" else "external",
            "expected_total": str(invoice.total()),
            "hold_seconds": 3_600 if payment == "hold" else None,
        }
        self.requests[customer].append(("PUT", invoice.path, body))
        if payment == "hold":
            self.requests[customer].append(("POST", f"{invoice.path}/capture", {"reference": f"card {number}"}))
        elif payment == "wallet":
            self.wallets[customer] -= invoice.total()

    def credit(self, name: str, customer: str, credited: Line) -> None:
        """Refunds the newest sale that covers the line. What was sold before the first day is adjusted instead."""
        quantity = -credited.quantity
        amount = quantity * credited.price
        for invoice in reversed(self.invoices[customer]):
            for index, line in enumerate(invoice.lines):
                fits = quantity <= line.quantity - line.returned and amount <= invoice.total() - invoice.refunded
                if line.sku == credited.sku and fits:
                    line.returned += quantity
                    invoice.refunded += amount
                    self.wallets[customer] += amount if invoice.payment == "wallet" else 0
                    lines = [{"line": index, "quantity": quantity, "restock": True}]
                    body = {"lines": lines, "amount": str(amount), "reason": "credit note"}
                    self.requests[customer].append(("PUT", f"{invoice.path}/refunds/{name}", body))
                    self.counts["refunded lines"] += 1
                    return
        self.counts["lines credited for earlier sales"] += 1
        self.wallets[customer] += amount
        self.adjust(customer, ("customers", customer), name, str(amount))
        if credited.sku not in FEES:
            self.adjust(customer, ("items", credited.sku), name, quantity)

    def adjust(self, customer: str, account: tuple[str, str], name: str, delta: int | str) -> None:
        body = {"delta": delta, "reason": "as the books say"}
        self.requests[customer].append(("PUT", path(*account, "adjustments", name), body))


def read_invoices(files: list[str]) -> dict[tuple[str, str], list[Line]]:
    """The lines of each invoice, by the invoice's number and customer."""
    invoices: dict[tuple[str, str], list[Line]] = defaultdict(list)
    for name in sorted(files):
        with open(name, newline="", encoding="utf-8") as file:
            for row in csv.DictReader(file):
                customer = row["CustomerID"].removesuffix(".0") or f"guest {row['InvoiceNo']}"
                line = Line(row["StockCode"], int(row["Quantity"]), Decimal(row["UnitPrice"]))
                invoices[row["InvoiceNo"], customer].append(line)
    return invoices


def read(files: list[str]) -> Plan:
    plan = Plan()
    for (number, customer), lines in read_invoices(files).items():
        plan.add(number, customer, lines)
    return plan


def open_accounts(cluster: Cluster, plan: Plan) -> None:
    items: list[tuple[object, ...]] = [
        ("sku", "price", "stock"),
        *((sku, price, OPENING_STOCK) for sku, price in plan.prices.items()),
    ]
    customers: list[tuple[object, ...]] = [
        ("customer", "balance"),
        *((customer, OPENING_BALANCE) for customer in plan.wallets),
    ]
    for rows in (items, customers):
        cluster.import_rows(rows, "--id", "opening")


def replay(cluster: Cluster, plan: Plan, pause_s: float) -> None:
    is_over, began = threading.Event(), time.monotonic()

    def client(number: int) -> None:
        for customer, requests in plan.requests.items():
            for request in requests if zlib.crc32(customer.encode()) % CLIENTS == number else []:
                cluster.do(*request)
                time.sleep(pause_s)

    with ThreadPoolExecutor(CLIENTS + 1) as threads:
        killer = threads.submit(cluster.kill_in_turn, is_over)
        try:
            list(threads.map(client, range(CLIENTS)))
        finally:
            is_over.set()
        kills = killer.result()
    print(f"{sum(map(len, plan.requests.values()))} requests in {time.monotonic() - began:.0f} s, {kills} pods killed")


def differences(cluster: Cluster, plan: Plan) -> list[str]:
    expected: list[tuple[str, str, Decimal | int]] = []
    for invoice in itertools.chain(*plan.invoices.values()):
        expected += [(invoice.path, "total", invoice.total()), (invoice.path, "refunded", invoice.refunded)]
    expected += [
        (path("items", sku), name, units) for sku, units in plan.stock.items() for name in ("available", "on_hand")
    ]
    expected += [(path("customers", customer), "balance", amount) for customer, amount in plan.wallets.items()]
    targets = list({target for target, _, _ in expected})
    with ThreadPoolExecutor(CLIENTS) as threads:
        found = dict(zip(targets, threads.map(lambda target: cluster.do("GET", target), targets), strict=True))
    return [
        f"{it}: {name} is {found[it][name]}, not {value}"
        for it, name, value in expected
        if Decimal(found[it][name]) != value
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kassa")
    parser.add_argument("files", nargs="+")
    parser.add_argument("--port", type=int, default=18_000)
    parser.add_argument(
        "--pause", type=float, default=0.15, help="seconds after each request, which leave time for kills"
    )
    args = parser.parse_args()
    plan = read(args.files)
    print(
        f"{len(plan.prices)} items, {len(plan.wallets)} customers,",
        ", ".join(f"{n} {what}" for what, n in plan.counts.items()),
    )
    with start(args.kassa, args.port) as cluster:
        ledgers = []
        for _ in range(2):
            open_accounts(cluster, plan)
            replay(cluster, plan, args.pause)
            print(cluster.run("audit"), end="")
            if wrong := differences(cluster, plan):
                raise SystemExit("\n".join(wrong))
            ledgers.append(sorted(cluster.run("export", "entries").splitlines()))
        if ledgers[0] != ledgers[1]:
            raise SystemExit("the second replay has changed the ledger")
    print("every total, wallet and stock is exact, and the second replay has changed nothing")


if __name__ == "__main__":
    main()
