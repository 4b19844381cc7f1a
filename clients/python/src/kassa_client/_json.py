"""Turns answers into JSON and back, for a cache, a session, a task queue or a page."""

import json
from dataclasses import fields, is_dataclass
from datetime import date, datetime
from decimal import Decimal
from typing import Any, TypeVar

from ._codec import decode

T = TypeVar("T")


def to_json(answer: object) -> Any:
    """Converts an answer, or a list or a page of answers, to what `json.dumps` takes. Money becomes exact text."""
    match answer:
        case Decimal():
            return f"{answer:f}"
        case datetime():
            digits = "microseconds" if answer.microsecond % 1000 else "milliseconds"
            return answer.isoformat(timespec=digits).replace("+00:00", "Z")
        case date():
            return answer.isoformat()
        case list() | tuple():
            return [to_json(it) for it in answer]
        case dict():
            return {key: to_json(it) for key, it in answer.items()}
        case None | str() | int() | float():
            return answer
    if not is_dataclass(answer):
        raise TypeError(f"a {type(answer).__name__} is no answer: pass an answer, a page, or a list of answers")
    return {it.name: to_json(getattr(answer, it.name)) for it in fields(answer)}


def from_json(model: type[T], value: object) -> T:
    """Reads what `to_json` has made, parsed or as text. `model` is a type such as `Order` or `Page[Order]`."""
    return decode(model, json.loads(value) if isinstance(value, str | bytes) else value)
