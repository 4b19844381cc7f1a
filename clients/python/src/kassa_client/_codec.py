"""Converts between Python's values and kassa's paths and JSON."""

import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import is_dataclass
from datetime import date, datetime
from decimal import Decimal
from functools import cache
from types import UnionType
from typing import Any, TypeVar, Union, cast, get_args, get_origin, get_type_hints
from urllib.parse import quote

T = TypeVar("T")
Parser = Callable[[Any], object]

PARSERS: dict[type, Parser] = {
    Decimal: Decimal,
    date: date.fromisoformat,
    # Python 3.10 does not read the Z.
    datetime: lambda text: datetime.fromisoformat(text.replace("Z", "+00:00")),
}


def path(template: str, *ids: str) -> str:
    """Encodes each id as one segment of the path."""
    for id in ids:
        if not isinstance(id, str):
            raise TypeError(f"an id must be a string, but is {id!r}")
        # httpx resolves `.` and `..`, and the request would reach another route.
        if id in ("", ".", ".."):
            raise ValueError(f'an id must be a string other than "", "." and "..", but is {id!r}')
    return template.format(*(quote(id, safe="") for id in ids))


def encode_fields(fields: Mapping[str, object]) -> dict[str, Any]:
    """Leaves out the arguments that were not given."""
    return {name: encode(value, f"/{name}") for name, value in fields.items() if value is not None}


def encode(value: object, pointer: str) -> Any:
    """Converts to the types of JSON. `pointer` names the value in an error."""
    match value:
        case None | bool():
            return value
        # `str()` of an enum's member gives its name, and not the value that JSON carries.
        case str():
            return str.__str__(value)
        case int():
            return int(value)
        case float():
            raise TypeError(f"{pointer} is the float {value}: pass money as a str or a Decimal, and units as an int")
        case Decimal():
            return f"{value:f}"
        case datetime() if value.utcoffset() is None:
            raise ValueError(f"{pointer} is a datetime without a time zone")
        case date():
            return value.isoformat()
        case Mapping():
            return {key: encode(element, f"{pointer}/{key}") for key, element in value.items()}
        case Iterable() if not isinstance(value, bytes | bytearray | memoryview):
            return [encode(element, f"{pointer}/{index}") for index, element in enumerate(value)]
    raise TypeError(f"{pointer} is a {type(value).__name__}, which JSON cannot carry")


def to_bytes(encoded: object) -> bytes:
    return json.dumps(encoded, ensure_ascii=False, separators=(",", ":")).encode()


def decode(model: type[T], value: object) -> T:
    """Ignores the fields of later releases. A field that an earlier release lacks becomes `None`."""
    parse = _parser_of(model)
    return cast(T, parse(value) if parse else value)


def _make_parser(hint: Any) -> Parser | None:
    """Returns `None` for a type that JSON has too."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin in (UnionType, Union):
        return _parser_of(arguments[0])
    if origin is list:
        parse = _parser_of(arguments[0])
        return (lambda values: [parse(it) for it in values]) if parse else list
    if origin is dict:
        parse_value = _parser_of(arguments[1])
        return (lambda values: {key: parse_value(it) for key, it in values.items()}) if parse_value else dict
    return _record_parser(hint) if is_dataclass(origin or hint) else PARSERS.get(hint)


_parser_of: Callable[[Any], Parser | None] = cache(_make_parser)


def _record_parser(hint: Any) -> Parser:
    model = get_origin(hint) or hint
    if getattr(hint, "__parameters__", ()):
        raise TypeError(f"{model.__name__} needs the types of its elements, as in Page[Order]")
    # A record such as `Page[Order]`, or its subclass, says what the type variables in its fields stand for.
    generics = [it for it in (hint, *getattr(model, "__orig_bases__", ())) if is_dataclass(get_origin(it))]
    bound = {name: type_ for it in generics for name, type_ in zip(get_origin(it).__parameters__, get_args(it))}
    parsers = {}
    for name, field in get_type_hints(model).items():
        if variables := getattr(field, "__parameters__", ()):
            field = field[tuple(bound[it] for it in variables)]
        parsers[name] = _parser_of(field)

    def parse_record(value: Mapping[str, Any]) -> object:
        # The constructor of a frozen dataclass is slow: it calls `object.__setattr__` for each field.
        record = object.__new__(model)
        fields = vars(record)
        for name, parse in parsers.items():
            element = value.get(name)
            fields[name] = element if parse is None or element is None else parse(element)
        return record

    return parse_record
