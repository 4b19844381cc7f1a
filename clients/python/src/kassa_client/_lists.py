"""Reads lists page by page. A page of kassa may be short or empty, and still not be the last."""

from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from ._batches import batches_of_ids
from ._codec import decode, encode_fields
from ._transport import AsyncTransport, Transport

LIMIT_DEFAULT = 100

T = TypeVar("T")
Sender = TypeVar("Sender")


@dataclass(frozen=True)
class Page(Generic[T]):
    data: list[T]
    cursor: str | None
    """Where the next page begins."""
    has_more: bool
    truncated: bool
    """Whether older elements are missing, because they are trimmed or not yet indexed."""


class BaseList(Generic[Sender, T]):
    def __init__(self, transport: Sender, model: type[T], path: str, query: Mapping[str, object]) -> None:
        self._transport, self._model, self._path = transport, model, path
        self._query = encode_fields(query)
        self._limit: int = self._query.get("limit", LIMIT_DEFAULT)
        self.truncated = False
        """Whether any page that was read so far was `truncated`."""

    def _queries(self, previous: Page[T] | None, limit: int) -> list[dict[str, Any]]:
        query = {**self._query, "limit": limit}
        if previous:
            query["cursor"] = previous.cursor
        if "cursor" in query and self._path == "/v1/events":
            query["from"] = None
        if not isinstance(query.get("id"), list):
            return [query]
        return [{**query, "id": ids} for ids in batches_of_ids(query["id"])]

    def _page_of(self, answers: list[dict[str, Any]]) -> Page[T]:
        if not answers:
            return Page([], None, has_more=False, truncated=False)
        data, last = [decode(self._model, it) for answer in answers for it in answer["data"]], answers[-1]
        self.truncated |= last["truncated"]
        return Page(data, last["cursor"], last["has_more"], last["truncated"])

    def _join(self, first: Page[T], second: Page[T]) -> Page[T]:
        return Page(first.data + second.data, second.cursor, second.has_more, self.truncated)


class List(BaseList[Transport, T]):
    """A list that is read while you iterate over its elements."""

    def __iter__(self) -> Iterator[T]:
        for page in self.pages():
            yield from page.data

    def pages(self) -> Iterator[Page[T]]:
        """The pages as kassa sends them."""
        page = None
        while page is None or page.has_more:
            page = self._read(page, self._limit)
            yield page

    def page(self) -> Page[T]:
        """The first `limit` elements, for a view with a link to the next page."""
        page = self._read(None, self._limit)
        while page.has_more and len(page.data) < self._limit:
            page = self._join(page, self._read(page, self._limit - len(page.data)))
        return page

    def _read(self, previous: Page[T] | None, limit: int) -> Page[T]:
        queries = self._queries(previous, limit)
        return self._page_of([self._transport.request("GET", self._path, query=it) for it in queries])


class AsyncList(BaseList[AsyncTransport, T]):
    """Like `List`, for `async for`."""

    async def __aiter__(self) -> AsyncIterator[T]:
        async for page in self.pages():
            for element in page.data:
                yield element

    async def pages(self) -> AsyncIterator[Page[T]]:
        page = None
        while page is None or page.has_more:
            page = await self._read(page, self._limit)
            yield page

    async def page(self) -> Page[T]:
        page = await self._read(None, self._limit)
        while page.has_more and len(page.data) < self._limit:
            page = self._join(page, await self._read(page, self._limit - len(page.data)))
        return page

    async def _read(self, previous: Page[T] | None, limit: int) -> Page[T]:
        queries = self._queries(previous, limit)
        return self._page_of([await self._transport.request("GET", self._path, query=it) for it in queries])
