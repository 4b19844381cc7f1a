"""Writes the types and methods of the TypeScript client. The formatter lays the result out."""

import json
import re
import textwrap

from document import Document, Operation, Record, Type

SCALARS = {"integer": "number", "decimal": "Decimal", "date": "string", "date-time": "string"}
# Similar writes take these fields, so a caller may give them to a write that has no body.
FIELDS_OF_OTHER_WRITES = "adjustment if_version"
# A stub may answer with only some fields of these records.
STUBBED_RECORDS = ("Customer", "Item", "Order")


def files(document: Document) -> dict[str, str]:
    inputs = {it.input.name: it.input for it in document.operations if it.kind != "bulk" and it.input.fields}
    types = [
        comment('An exact decimal, such as "7.25".') + "export type Decimal = string;",
        comment("The codes with which the operations of this release answer.")
        + f"export type KnownCode = {' | '.join(map(json.dumps, sorted(document.codes)))};",
        comment("The kind of a problem. Later releases may add codes.")
        + "export type Code = KnownCode | (string & {});",
        *(declaration(record) for _, record in sorted({**document.records, **inputs}.items())),
    ]
    operations = [
        """import { sendRows } from "../bulk.js";
        import { path } from "../encoding.js";
        import { List } from "../lists.js";
        import { optionsOf, queryOf, type RequestOptions, writeOptions } from "../options.js";
        import type { BulkResult } from "../results.js";
        import { Transport } from "../transport.js";
        import type * as types from "./types.js";""",
        "export class Operations extends Transport {",
        *(method(it, document) for it in document.operations),
        "}",
    ]
    exact = [
        """import type { Kassa } from "../client.js";
        import type * as types from "../exact/types.js";
        import type { List } from "../lists.js";
        import type { RequestOptions } from "../options.js";
        import type { BulkResult } from "../results.js";""",
        "export interface ExactOperations extends Kassa {",
        *(f"{comment(it.summary)}{signature(it)};" for it in document.operations),
        "}",
    ]
    parts = {"types.ts": types, "operations.ts": operations, "exact.ts": exact, "fields.ts": fields_of_stubs(document)}
    return {name: "\n\n".join(code) for name, code in parts.items()}


def fields_of_stubs(document: Document) -> list[str]:
    records = {
        name: {it.name: [it.type.kind, *["null"] * it.type.is_nullable] for it in document.records[name].fields}
        for name in STUBBED_RECORDS
    }
    kinds = sorted({kind for fields in records.values() for kinds in fields.values() for kind in kinds})
    names = " | ".join(map(json.dumps, records))
    return [
        f"export type Kind = {' | '.join(map(json.dumps, kinds))};",
        comment("The kinds of value that each field of these answers may have.")
        + f"export const FIELDS: Record<{names}, Record<string, Kind[]>> = {json.dumps(records)};",
    ]


def comment(text: str) -> str:
    lines = textwrap.wrap(text.replace("*/", "*\\/"), 110)
    if len(lines) > 1:
        return "\n * ".join(["/**", *lines]) + "\n */\n"
    return f"/** {lines[0]} */\n" if lines else ""


def annotation(it: Type) -> str:
    if it.element:
        text = ("{}[]" if it.kind == "array" else "Record<string, {}>").format(annotation(it.element))
    else:
        text = " | ".join(map(json.dumps, it.values)) or SCALARS.get(it.kind, it.kind)
    return f"{text} | null" if it.is_nullable else text


def declaration(record: Record) -> str:
    fields = "".join(
        f"{comment(it.description)}{it.name}{'' if it.is_required else '?'}: {annotation(it.type)};\n"
        for it in record.fields
    )
    return f"{comment(record.description)}export type {record.name} = {{\n{fields}}};"


def name_of(operation: Operation) -> str:
    return re.sub("_(.)", lambda match: match[1].upper(), operation.name)


def input_of(operation: Operation) -> str:
    """The name of the parameter that follows the ids."""
    if operation.kind == "bulk":
        return operation.input.fields[0].name
    return "query" if operation.method == "GET" else "body"


def result_of(operation: Operation) -> str:
    form = {"list": "List<{}>", "bulk": "Promise<BulkResult<{}>>", "single": "Promise<{}>"}[operation.kind]
    return form.format(", ".join(f"types.{it}" for it in operation.results))


def signature(operation: Operation, options: str = "options?: RequestOptions") -> str:
    parameters, fields = [f"{it}: string" for it in operation.ids], operation.input.fields
    if operation.kind == "bulk":
        parameters.append(f"{input_of(operation)}: readonly types.{annotation(fields[0].type)}")
    elif fields:
        parameters.append(f"{input_of(operation)}{'' if fields[0].is_required else '?'}: types.{operation.input.name}")
    return f"{name_of(operation)}({', '.join([*parameters, options])}): {result_of(operation)}"


def optional_fields(operation: Operation, document: Document) -> str:
    """The fields that would be missed silently if a caller put them among the options."""
    fields = operation.input.fields
    if operation.kind == "bulk" and (row := fields[0].type.element):
        fields = document.records[row.kind].fields
    return json.dumps(" ".join(it.name for it in fields if not it.is_required))


def method(operation: Operation, document: Document) -> str:
    path = f"path`{operation.path.replace('{', '${')}`" if operation.ids else json.dumps(operation.path)
    argument, fields = input_of(operation), optional_fields(operation, document)
    request = f'this.request("{operation.method}", {path}, '
    head = f"async {signature(operation)}"
    # Without a body or a query, the options may also come after an empty one, as in the other methods.
    overloaded_head = f"{signature(operation)};\nasync {signature(operation, '...options: unknown[]')}"
    if operation.kind == "list":
        head = signature(operation)
        call = f"new List(this, {path}, queryOf(query, {fields}, options), optionsOf(options))"
    elif operation.kind == "bulk":
        head = overloaded_head
        call = f'sendRows(this, {path}, "{argument}", {argument}, writeOptions({{}}, {fields}, ...options))'
    elif not operation.input.fields:
        read = "optionsOf(" if argument == "query" else f'writeOptions({{}}, "{FIELDS_OF_OTHER_WRITES}", '
        head, call = overloaded_head, f"{request}{read}...options))"
    elif argument == "query":
        call = f"{request}{{ ...optionsOf(options), query: queryOf(query, {fields}, options) }})"
    else:
        call = f"{request}{{ ...writeOptions(body, {fields}, options), body }})"
    return f"{comment(operation.summary)}{head} {{ return {call}; }}"
