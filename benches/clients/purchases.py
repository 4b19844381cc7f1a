"""Keeps 256 calls of `place_order` going in one process, and prints the purchases a second as one line of JSON."""

import argparse
import asyncio
import itertools
import json
import time
from uuid import uuid4

from kassa_client import AsyncKassa, KassaError

CALLS = 256
ITEMS = 1000
CUSTOMERS = 1000
# Enough units and money for a run of any length.
PLENTY = 10**9


async def stock(kassa: AsyncKassa, run: str) -> None:
    items = await kassa.put_items(
        {"sku": f"{run}-{n}", "price": "1", "adjustment": {"id": "first", "count": PLENTY, "reason": "benchmark"}}
        for n in range(ITEMS)
    )
    customers = await kassa.put_customers(
        {"id": f"{run}-{n}", "adjustment": {"id": "first", "delta": str(PLENTY), "reason": "benchmark"}}
        for n in range(CUSTOMERS)
    )
    if items.refused or customers.refused:
        raise SystemExit(f"cannot stock the shop: {[*items.refused, *customers.refused][0]}")


async def measure(kassa: AsyncKassa, run: str, seconds: float) -> dict[str, int]:
    numbers = itertools.count()
    paid = failed = 0
    start = time.monotonic()

    async def buy() -> None:
        nonlocal paid, failed
        while time.monotonic() - start < seconds:
            n = next(numbers)
            customer, sku = f"{run}-{n % CUSTOMERS}", f"{run}-{n % ITEMS}"
            try:
                await kassa.place_order(customer, str(n), lines=[{"sku": sku, "quantity": 1}], payment="wallet")
                paid += 1
            except KassaError:
                failed += 1

    await asyncio.gather(*(buy() for _ in range(CALLS)))
    return {"per_second": round(paid / (time.monotonic() - start)), "failed": failed}


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url")
    parser.add_argument("seconds", type=float)
    parser.add_argument("--merge", action="store_true")
    arguments = parser.parse_args()
    run = uuid4().hex[:8]
    async with AsyncKassa(arguments.url, merge=arguments.merge) as kassa:
        await stock(kassa, run)
        print(json.dumps(await measure(kassa, run, arguments.seconds)))


if __name__ == "__main__":
    asyncio.run(main())
