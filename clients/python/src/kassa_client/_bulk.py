"""Sends any number of rows in order, in as many requests as they need."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from typing import Any, Generic, TypeVar

from ._answers import ROWS, Json
from ._batches import BYTES_MAX, LINES_MAX, batches, lines_of
from ._call import checked_key
from ._codec import decode, encode, to_bytes
from ._errors import KassaError, OutcomeUnknown, Refused
from ._transport import AsyncTransport, Transport
from .types import Problem

# An idempotency key may have 255 characters, with the rank before it.
RANKED_KEY_LENGTH_MAX = 240

Done = TypeVar("Done")
Refusal = TypeVar("Refusal")


@dataclass(frozen=True)
class BulkResult(Generic[Done, Refusal]):
    """Each row is either done or refused. Both lists keep the order of the rows."""

    done: list[Done]
    refused: list[Refusal]


class BulkInterrupted(KassaError):
    """A bulk call has failed after some of its requests were answered. `__cause__` is the next request's error."""

    def __init__(self, message: str, result: BulkResult[Any, Any], remaining: list[Any]) -> None:
        super().__init__(message, result, remaining)
        self.result = result
        """The outcomes of the first rows."""
        self.remaining = remaining
        """The rows of the failed request, and those that were never sent."""


class Bulk(Generic[Done, Refusal]):
    def __init__(
        self, done: type[Done], refused: type[Refusal], path: str, field: str, rows: Iterable[object], key: str | None
    ) -> None:
        self.done_type, self.refused_type, self.path = done, refused, path
        self.rows = encode(rows, f"/{field}")
        if not isinstance(self.rows, list) or not all(isinstance(row, dict) for row in self.rows):
            raise TypeError(f"{field} must be a list of dictionaries")
        self.key = checked_key(key)
        self.requests = [
            ({field: batch}, f"{rank}~{self.key[-RANKED_KEY_LENGTH_MAX:]}" if rank else self.key)
            for rank, run in _runs(self.rows, path.removeprefix("/v1/"))
            for batch in batches(run, (LINES_MAX, lines_of), (BYTES_MAX, _bytes_of))
        ]
        self.result: BulkResult[Done, Refusal] = BulkResult([], [])
        self.offset = 0

    def send(self, transport: Transport) -> BulkResult[Done, Refusal]:
        with self._reporting_progress():
            for body, key in self.requests:
                self._add(transport.request("POST", self.path, body=body, idempotency_key=key))
        return self.result

    async def send_async(self, transport: AsyncTransport) -> BulkResult[Done, Refusal]:
        with self._reporting_progress():
            for body, key in self.requests:
                self._add(await transport.request("POST", self.path, body=body, idempotency_key=key))
        return self.result

    def _add(self, answer: Mapping[str, Any]) -> None:
        self.result.done.extend(decode(self.done_type, row) for row in answer["done"])
        for row in answer["refused"]:
            self.result.refused.append(decode(self.refused_type, {**row, "problem": self._renumber(row["problem"])}))
        self.offset = len(self.result.done) + len(self.result.refused)

    @contextmanager
    def _reporting_progress(self) -> Iterator[None]:
        try:
            yield
        except (KassaError, RuntimeError) as error:
            if isinstance(error, OutcomeUnknown):
                # A repeat derives the keys of its requests from the call's key again.
                error.idempotency_key, error.args = self.key, (str(error), self.key, error.status)
            if self.offset == 0:
                raise
            cause, remaining = error, self.rows[self.offset :]
            if isinstance(error, Refused):
                cause = Refused(decode(Problem, self._renumber(asdict(error.problem))), error.request_id)
            message = f"the last {len(remaining)} rows have no result, but earlier rows do: {cause}"
            raise BulkInterrupted(message, self.result, remaining) from cause

    def _renumber(self, problem: dict[str, Any]) -> dict[str, Any]:
        """Makes a pointer such as `/rows/3/price` count the caller's rows, and not those of one request."""
        if problem.get("pointer"):
            for name in ("pointer", "detail"):
                problem[name] = re.sub(r"^(/\w+/)(\d+)", lambda it: f"{it[1]}{int(it[2]) + self.offset}", problem[name])
        return problem


def _runs(rows: list[Json], collection: str) -> Iterator[tuple[int, list[Json]]]:
    """Splits into runs of rows that may share a request, whose rows kassa works on at the same time, and their ranks.

    An item's row has no id of its own: kassa skips a row that it has seen under the same key. So a row's key depends on
    its rank, which is the number of later rows with its SKU. Counted from the end, ranks stay the same in `remaining`.
    """
    _, id_fields = ROWS[collection]
    later = Counter(str(row.get("sku")) for row in rows)
    run: list[Json] = []
    run_ids: set[tuple[str, ...]] = set()
    run_rank = 0
    for row in rows:
        ids = {tuple(str(row.get(name)) for name in id_fields)}
        if replaced := row.get("replaces"):
            ids.add((str(row.get("customer")), str(replaced)))
        sku = str(row.get("sku"))
        later[sku] -= 1
        rank = later[sku] if collection == "items" else 0
        if run and (rank != run_rank or ids & run_ids):
            yield run_rank, run
            run, run_ids = [], set()
        run.append(row)
        run_ids |= ids
        run_rank = rank
    yield run_rank, run


def _bytes_of(row: object) -> int:
    return len(to_bytes(row)) + len(",")
