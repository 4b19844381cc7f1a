"""The two clients: the generated operations, and a reader of the feed."""

import time
from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass

import anyio

from ._errors import FeedGap
from ._generated.operations import AsyncOperations, Operations
from ._lists import Page
from ._settings import seconds_of
from .types import Event

FORKED = "kassa.history.forked"
# `has_more` stays true while a shard is down, so the next request waits a moment after an empty page.
EMPTY_PAGE_WAIT_SECONDS = 0.05


@dataclass(frozen=True)
class FeedPage(Page[Event]):
    cursor: str
    """Save the cursor in the same transaction as the work that you do for this page."""
    forked: bool
    """Whether the page has an event `kassa.history.forked`, which marks a restore or a recovery."""


class Kassa(Operations):
    """The blocking client for `/v1`, with a method for each operation. Threads and forks may share a client."""

    def follow(
        self,
        *,
        cursor: str | None = None,
        from_: str | None = None,
        type: Sequence[str] | None = None,
        part: str | None = None,
        limit: int | None = None,
        poll_seconds: float = 0.5,
        allow_gap: bool = False,
    ) -> Iterator[FeedPage]:
        """Reads the feed without end: from `cursor` if there is one, and otherwise from `from_`.

        Pages may be empty. Events of a fork pass any filter by `type`. `list_events` explains the other arguments.

        Args:
            poll_seconds: The wait for new events once all are read.
            allow_gap: Begin with the oldest event that is left if earlier ones are trimmed.

        Raises:
            CursorExpired, FeedGap: if going on would miss events.
        """
        types, poll_seconds = _with_forks(type), seconds_of("poll_seconds", poll_seconds)
        while True:
            events = self.list_events(cursor=cursor, from_=from_, type=types, part=part, limit=limit)
            for page in events.pages():
                yield _check(page, allow_gap)
                cursor = page.cursor
                time.sleep(_wait_after(page, poll_seconds))


class AsyncKassa(AsyncOperations):
    """The client for asyncio and trio, with the methods of `Kassa`. Event loops may share a client."""

    async def follow(
        self,
        *,
        cursor: str | None = None,
        from_: str | None = None,
        type: Sequence[str] | None = None,
        part: str | None = None,
        limit: int | None = None,
        poll_seconds: float = 0.5,
        allow_gap: bool = False,
    ) -> AsyncIterator[FeedPage]:
        """Like `Kassa.follow`, for `async for`."""
        types, poll_seconds = _with_forks(type), seconds_of("poll_seconds", poll_seconds)
        while True:
            events = self.list_events(cursor=cursor, from_=from_, type=types, part=part, limit=limit)
            async for page in events.pages():
                yield _check(page, allow_gap)
                cursor = page.cursor
                await anyio.sleep(_wait_after(page, poll_seconds))


def _with_forks(types: Sequence[str] | None) -> list[str] | None:
    wanted = [types] if isinstance(types, str) else list(types or [])
    return [*wanted, FORKED] if wanted else None


def _check(page: Page[Event], allow_gap: bool) -> FeedPage:
    if page.truncated and not allow_gap:
        raise FeedGap("the first events are trimmed from the ledger: begin at a later time, or set allow_gap")
    return FeedPage(**vars(page), forked=any(event.type == FORKED for event in page.data))


def _wait_after(page: Page[Event], poll_seconds: float) -> float:
    if not page.has_more:
        return max(poll_seconds, 0)
    return 0 if page.data else EMPTY_PAGE_WAIT_SECONDS
