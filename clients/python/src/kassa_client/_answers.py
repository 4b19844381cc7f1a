"""Tells kassa's answer to a request from a gateway's own answer, and from the answer to another request."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

import httpx

Json = dict[str, Any]

# For each collection: the field of a bulk request that has the rows, and the fields that identify a row.
ROWS = {"items": ("rows", ("sku",)), "customers": ("rows", ("id",)), "orders": ("orders", ("customer", "id"))}
VALID_KEY = re.compile("[!-~]{1,255}")
# nginx and the pods refuse a long or malformed head without reading the request's key.
UNREAD_STATUSES = (414, 431)
UNREAD_CODES = ("bad_id", "bad_request")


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

    def fits_result(self, result: Json) -> bool:
        """Checks only the ids and the outline, so that the stub of a test may leave other fields out."""
        match self.route():
            case ["items" | "customers" | "orders" as collection] if self.method == "POST":
                return self._fits_rows(collection, result)
            case ["items" | "customers" as collection] if "id" in self.query:
                asked, [field] = self.query["id"], ROWS[collection][1]
                ids = set(map(str, asked if isinstance(asked, list) else [asked]))
                return _is_page(result) and all(str(it.get(field)) in ids for it in result["data"])
            case ["items" | "customers" | "orders" | "events"] | ["items" | "customers", _, "entries"]:
                return _is_page(result)
            case ["customers", customer, "orders"]:
                return _is_page(result) and all(it.get("customer", customer) == customer for it in result["data"])
            case ["reports", "sales"]:
                return _are_objects(result.get("data"))
            case ["items", sku]:
                return result.get("sku") == sku
            case ["customers", customer]:
                return result.get("id") == customer
            case ["items" | "customers", owner, "adjustments", id]:
                return result.get("adjustment") == id and _owner_of(result.get("account")) in (owner, None)
            case ["customers", customer, "orders", id, *_]:
                return result.get("id") == id and result.get("customer", customer) == customer
            case ["orders", ref, *_]:
                return result.get("ref") == ref
        return True

    def fits_problem(self, problem: Json) -> bool:
        """A problem names no request. But if it names an item, the request must be about that item."""
        sku = problem.get("item_id")
        if sku is None:
            return True
        match self.route(), self.body:
            case ["items", asked, *_], _:
                return bool(sku == asked)
            case ["customers", _, "orders", _], {"lines": lines} if _are_objects(lines):
                return any(line.get("sku") == sku for line in lines)
        return True

    def _fits_rows(self, collection: str, result: Json) -> bool:
        field, id_fields = ROWS[collection]
        asked, done, refused = (self.body or {}).get(field), result.get("done"), result.get("refused")
        if not all(map(_are_objects, (asked, done, refused))):
            return False

        def ids_of(*lists: Any) -> list[list[str]]:
            return sorted([str(row.get(name)) for name in id_fields] for rows in lists for row in rows)

        return ids_of(asked) == ids_of(done, refused)


def sent_key(response: httpx.Response) -> str:
    """A hook of the caller's httpx client may have replaced the call's key."""
    key: str = response.request.headers.get("Idempotency-Key", "")
    return key


def echoed_key(response: httpx.Response, is_key_expected: bool) -> str | None:
    """The idempotency key of the request that kassa has answered, unless kassa may have made it up for this request."""
    key: str | None = response.headers.get("Idempotency-Key")
    code = (parse_object(response) or {}).get("code") if response.status_code == 400 else None
    if response.status_code in UNREAD_STATUSES or (code == "bad_key" and not VALID_KEY.fullmatch(sent_key(response))):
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


def _is_page(result: Json) -> bool:
    # Without a cursor, the next page would be the first one again.
    has_more, has_cursor = result.get("has_more"), isinstance(result.get("cursor"), str)
    return _are_objects(result.get("data")) and (has_more is False or (has_more is True and has_cursor))


def _are_objects(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(it, dict) for it in value)


def _owner_of(account: object) -> object:
    if not isinstance(account, Mapping):
        return None
    id = str(account.get("id"))
    return unquote(id.partition("/")[0]) if account.get("type") == "location" else id
