"""Splits rows and ids into requests that keep to kassa's limits."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar
from urllib.parse import urlencode

ROWS_MAX = 128
LINES_MAX = 8192
# A body may have 1 MiB, with the object around the rows.
BYTES_MAX = 2**20 - 32
# A URI may have 8 KiB, with its path.
IDS_BYTES_MAX = 7000

Row = TypeVar("Row")


def batches(rows: Iterable[Row], *limits: tuple[int, Callable[[Row], int]]) -> Iterator[list[Row]]:
    """Splits into batches of up to 128 rows, whose sizes add up to at most each limit. An oversized row goes alone."""
    batch: list[Row] = []
    sums = [0] * len(limits)
    for row in rows:
        sizes = [size_of(row) for _, size_of in limits]
        sums = [total + size for total, size in zip(sums, sizes)]
        if batch and (len(batch) == ROWS_MAX or any(total > most for total, (most, _) in zip(sums, limits))):
            yield batch
            batch, sums = [], sizes
        batch.append(row)
    if batch:
        yield batch


def batches_of_ids(ids: Iterable[str]) -> Iterator[list[str]]:
    """Splits the ids of a list, and leaves repeated ones out."""
    return batches(dict.fromkeys(ids), (IDS_BYTES_MAX, lambda id: len(urlencode({"id": id})) + len("&")))


def lines_of(row: Mapping[str, Any]) -> int:
    lines = row.get("lines")
    return len(lines) if isinstance(lines, list) else 0
