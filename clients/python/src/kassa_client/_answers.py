"""Tells kassa's answer to a request from a gateway's own answer, and from the answer to another request."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

import httpx

from ._stubs import are_objects, flaw_of_stub
from .types import Customer, Item, Order

Json = dict[str, Any]

# For each collection: the field of a bulk request that has the rows, and the fields that identify a row.
ROWS = {"items": ("rows", ("sku",)), "customers": ("rows", ("id",)), "orders": ("orders", ("customer", "id"))}
VALID_KEY = re.compile("[!-~]{1,255}")
# nginx and the pods refuse a long or malformed head without reading the request's key.
UNREAD_STATUSES = (414, 431)
UNREAD_CODES = ("bad_id", "bad_request")
NO_DATA = '"data" is no list of objects'
OTHER_ROWS = '"done" and "refused" are not the rows of the request'


@dataclass(frozen=True)
class Question:
    """What a request asks, with the query and the body in the types of JSON."""

    method: str
    path: str
    query: Json
    body: Json | None

    def route(self) -> list[str]:
        """The decoded segments after `/v1/`."""
        return [unquote(it) for it in self.path.partition("?")[0].removeprefix("/v1/").split("/")]

    def mismatch_of_result(self, result: Json, may_be_stub: bool = False) -> str | None:
        """Says why this is not the request's result, or `None` if it is.

        Checks only the ids and the outline, so that other fields may be left out. A stub may lack even the id.
        """
        match self.route():
            case ["items" | "customers" | "orders" as collection] if self.method == "POST":
                return None if self._fits_rows(collection, result) else OTHER_ROWS
            case ["items" | "customers" as collection] if "id" in self.query:
                asked, [field] = self.query["id"], ROWS[collection][1]
                ids = set(map(str, asked if isinstance(asked, list) else [asked]))
                return _mismatch_of_page(result, lambda it: str(it.get(field)) in ids)
            case ["items" | "customers" | "orders" | "events"] | ["items" | "customers", _, "entries"]:
                return _mismatch_of_page(result)
            case ["customers", customer, "orders"]:
                return _mismatch_of_page(result, lambda it: it.get("customer", customer) == customer)
            case ["reports", "sales"]:
                return None if are_objects(result.get("data")) else NO_DATA
            case ["items", sku]:
                return _mismatch_of_record(Item, {"sku": sku}, result, may_be_stub)
            case ["customers", customer]:
                return _mismatch_of_record(Customer, {"id": customer}, result, may_be_stub)
            case ["items" | "customers", owner, "adjustments", id]:
                if result.get("adjustment") != id:
                    return not_asked("adjustment")
                return None if _owner_of(result.get("account")) in (owner, None) else not_asked("account")
            case ["customers", customer, "orders", id, *_]:
                return _mismatch_of_record(Order, {"id": id, "customer": customer}, result, may_be_stub)
            case ["orders", ref, *_]:
                return _mismatch_of_record(Order, {"ref": ref}, result, may_be_stub)
        return None

    def fits_problem(self, problem: Json) -> bool:
        """A problem names no request. But if it names an item, the request must be about that item."""
        sku = problem.get("item_id")
        if sku is None:
            return True
        match self.route(), self.body:
            case ["items", asked, *_], _:
                return bool(sku == asked)
            case ["customers", _, "orders", _], {"lines": lines} if are_objects(lines):
                return any(line.get("sku") == sku for line in lines)
        return True

    def _fits_rows(self, collection: str, result: Json) -> bool:
        field, id_fields = ROWS[collection]
        asked, done, refused = (self.body or {}).get(field), result.get("done"), result.get("refused")
        if not all(map(are_objects, (asked, done, refused))):
            return False

        def ids_of(*lists: Any) -> list[list[str]]:
            return sorted([str(row.get(name)) for name in id_fields] for rows in lists for row in rows)

        return ids_of(asked) == ids_of(done, refused)


def sent_key(response: httpx.Response, own_key: str) -> str:
    """A hook of the caller's httpx client may have replaced the call's key."""
    try:
        key: str = response.request.headers.get("Idempotency-Key", "")
    except RuntimeError:
        # A stub in the place of httpx's `send` gives a response without its request.
        return own_key
    return key


def echoed_key(response: httpx.Response, sent: str, is_key_expected: bool) -> str | None:
    """The idempotency key of the request that kassa has answered, unless kassa may have made it up for this request."""
    key: str | None = response.headers.get("Idempotency-Key")
    code = (parse_object(response) or {}).get("code") if response.status_code == 400 else None
    if response.status_code in UNREAD_STATUSES or (code == "bad_key" and not VALID_KEY.fullmatch(sent)):
        return None
    # The request id takes the place of a key that kassa has not seen.
    is_made_up = key == response.headers.get("Kassa-Request-Id")
    return None if is_made_up and (code in UNREAD_CODES or not is_key_expected) else key


def parse_object(response: httpx.Response) -> Json | None:
    try:
        body = response.json()
    except ValueError:
        return None
    return body if isinstance(body, dict) else None


def not_asked(field: str) -> str:
    return f'"{field}" is not that of the request'


def _mismatch_of_record(record: type, ids: dict[str, str], result: Json, may_be_stub: bool) -> str | None:
    """Only the first of the `ids` is required."""
    for name, id in ids.items():
        if result.get(name, id) != id:
            return not_asked(name)
    required = next(iter(ids))
    if required in result:
        return None
    missing = f'"{required}" is missing'
    if not may_be_stub:
        return missing
    flaw = flaw_of_stub(record, result)
    return flaw and f"{missing}, and {flaw}"


def _mismatch_of_page(result: Json, is_asked: Callable[[Json], object] = lambda _: True) -> str | None:
    if not are_objects(result.get("data")):
        return NO_DATA
    if not all(map(is_asked, result["data"])):
        return '"data" has an element that the request does not ask for'
    if not isinstance(result.get("has_more"), bool):
        return '"has_more" is missing'
    # Without a cursor, the next page would be the first one again.
    return '"cursor" is missing' if result["has_more"] and not isinstance(result.get("cursor"), str) else None


def _owner_of(account: object) -> object:
    if not isinstance(account, Mapping):
        return None
    id = str(account.get("id"))
    return unquote(id.partition("/")[0]) if account.get("type") == "location" else id
