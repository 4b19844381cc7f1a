"""Tells the stub of a shop's test, which has only the fields that the shop reads, from a gateway's own JSON."""

import json
import re
from collections.abc import Mapping
from datetime import datetime
from decimal import Decimal
from types import UnionType
from typing import get_args, get_origin, get_type_hints

from ._codec import PARSERS

# The status page of any service may have these.
COMMON_FIELDS = {"name", "version"}
VALUES = {
    "state": ("held", "paid", "released", "expired"),
    "fulfilment": ("open", "partial", "shipped", "cancelled", None),
    "payment": ("wallet", "external", None),
}


def flaw_of_stub(record: type, answer: Mapping[str, object]) -> str | None:
    """Says why `answer` is no part of such a record, or `None` if it could be one."""
    hints = get_type_hints(record)
    for name, value in answer.items():
        if name not in hints:
            return f"{json.dumps(name[:40])} is no field of {record.__name__}"
        if not (value in VALUES[name] if name in VALUES else _has_type(value, hints[name])):
            return f'"{name}" has a value that kassa never gives'
    return None if answer.keys() - COMMON_FIELDS else f"no field is peculiar to {record.__name__}"


def are_objects(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(it, dict) for it in value)


def _has_type(value: object, hint: object) -> bool:
    origin = get_origin(hint) or hint
    if origin is UnionType:
        return any(_has_type(value, it) for it in get_args(hint))
    if origin is Decimal:
        return isinstance(value, str) and bool(re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", value))
    if origin is datetime:
        return isinstance(value, str) and _is_time(value)
    return are_objects(value) if origin is list else type(value) is origin


def _is_time(text: str) -> bool:
    try:
        PARSERS[datetime](text)
    except ValueError:
        return False
    return "T" in text
