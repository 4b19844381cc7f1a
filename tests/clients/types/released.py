"""Prints a program that uses every public signature and field of the `kassa_client` that this script imports.

Run with a release on PYTHONPATH, the script gives a program of that release, which mypy must accept with today's client.
"""

import dataclasses
import inspect
import re
import typing

import kassa_client
import kassa_client.testing
from typing_extensions import is_typeddict


def function(name, parameters, result, expression):
    return f"async def {name}({', '.join(parameters)}) -> {inspect.formatannotation(result)}:\n    return {expression}"


def call_of(name, callee, target, first=(), result=None):
    """Two calls of `callee`: one with all arguments, and one with only those that it needs."""
    hints = typing.get_type_hints(callee)
    parameters = [it for it in inspect.signature(callee).parameters.values() if it.name != "self"]
    declared = [*first, *(f"{it.name}: {inspect.formatannotation(hints[it.name])}" for it in parameters)]
    wait = "await " if inspect.iscoroutinefunction(callee) else ""
    for suffix, passed in ("all", parameters), ("needed", [it for it in parameters if it.default is it.empty]):
        arguments = ", ".join(f"{it.name}={it.name}" if it.kind is it.KEYWORD_ONLY else it.name for it in passed)
        yield function(f"{name}_{suffix}", declared, result or hints["return"], f"{wait}{target}({arguments})")


def uses_of(cls):
    name, path = cls.__name__, inspect.formatannotation(cls)
    fields = typing.get_type_hints(cls) if is_typeddict(cls) or dataclasses.is_dataclass(cls) else {}
    if is_typeddict(cls):
        parameters = [f"{key}_: {inspect.formatannotation(hint)}" for key, hint in fields.items()]
        yield function(f"make_{name}", parameters, cls, "{" + ", ".join(f'"{key}": {key}_' for key in fields) + "}")
        return
    for key, hint in fields.items():
        yield function(f"read_{name}_{key}", [f"it: {path}"], hint, f"it.{key}")
    for key, method in inspect.getmembers(cls, inspect.isfunction):
        if not key.startswith("_"):
            yield from call_of(f"call_{name}_{key}", method, f"it.{key}", first=[f"it: {path}"])
        # Only the client makes lists and clusters.
        elif key == "__init__" and name not in ("List", "AsyncList", "Cluster"):
            yield from call_of(f"make_{name}", method, path, result=cls)


exports = [
    it for module in (kassa_client, kassa_client.types) for name, it in vars(module).items() if not name.startswith("_")
]
classes = [it for it in [*exports, kassa_client.testing.Cluster] if inspect.isclass(it)]
uses = [use for cls in classes if cls.__module__.startswith("kassa_client") for use in uses_of(cls)]
for name, callee in inspect.getmembers(kassa_client, inspect.isfunction):
    uses += call_of(f"call_{name}", callee, f"kassa_client.{name}")
program = "\n".join(uses).replace("._generated.types.", ".types.").replace("NoneType", "None")
program = re.sub(r"\bellipsis\b", "types.EllipsisType", program)
# Private modules may move, and a type variable stands for any type.
program = re.sub(r"~\w+", "Any", re.sub(r"kassa_client\._\w+\.", "kassa_client.", program))
print("import collections.abc, datetime, decimal, httpx, kassa_client.testing, kassa_client.types, types, typing")
print(f"from typing import *\n{program}")
