"""Reads the operations and types of `/v1` from the OpenAPI document, in a form that suits both languages.

A general generator would keep the document's names, and take the fields of answers that may be null for optional. Such a
generator would also know neither lists nor bulk calls.
"""

from dataclasses import dataclass, field, replace
from typing import Any

Json = dict[str, Any]

# In the document, `Order` and `Item` belong to the routes for carts.
NAMES = {"PlacedOrder": "Order", "ItemAccount": "Item", "ProblemDetails": "Problem", "NewPrice": "ItemSettings"}


@dataclass(frozen=True)
class Type:
    # A type of JSON, `decimal`, `date`, `date-time`, `map`, `enum`, or the name of a record.
    kind: str
    element: "Type | None" = None
    values: tuple[str, ...] = ()
    is_nullable: bool = False


@dataclass
class Field:
    name: str
    type: Type
    is_required: bool
    description: str


@dataclass
class Record:
    name: str
    description: str
    fields: list[Field]
    is_answer: bool


@dataclass
class Operation:
    name: str
    summary: str
    method: str
    path: str
    ids: list[str]
    # The body or the query.
    input: Record
    # `single`, `list` or `bulk`.
    kind: str = "single"
    # The answer, the element of a list, or a bulk call's done and refused row.
    results: list[str] = field(default_factory=list)


class Document:
    def __init__(self, document: Json) -> None:
        self.schemas: Json = document["components"]["schemas"]
        self.records: dict[str, Record] = {}
        self.codes: set[str] = set()
        self.operations = [
            self.operation(method.upper(), path, operation)
            for path, methods in document["paths"].items()
            if path.startswith("/v1/")
            for method, operation in methods.items()
        ]
        self.records = dict(sorted(self.records.items()))

    def operation(self, method: str, path: str, operation: Json) -> Operation:
        name, parameters = operation["operationId"], operation["parameters"]
        for response in operation["responses"].values():
            self.codes.update(response["content"].get("application/problem+json", {}).get("examples", {}))
        if "requestBody" in operation:
            takes = self.record(operation["requestBody"]["content"]["application/json"]["schema"], is_answer=False)
        else:
            fields = [
                Field(
                    it["name"], replace(self.type(it["schema"], "", False), is_nullable=True), False, it["description"]
                )
                for it in parameters
                if it["in"] == "query"
            ]
            takes = Record(name.title().replace("_", "") + "Query", "", fields, is_answer=False)
        ids = [it["name"] for it in parameters if it["in"] == "path"]
        result = Operation(name, operation["summary"], method, path, ids, takes)

        answers = [operation["responses"]["200"]["content"]["application/json"]["schema"]]
        properties = self.resolve(answers[0])["properties"]
        if "has_more" in properties:
            result.kind, answers = "list", [properties["data"]["items"]]
        elif "refused" in properties:
            result.kind, answers = "bulk", [properties[it]["items"] for it in ("done", "refused")]
            result.summary = result.summary.replace("up to 128", "any number of")
        result.results = [self.type(it, "", is_answer=True).kind for it in answers]
        return result

    def resolve(self, reference: Json) -> Json:
        schema: Json = self.schemas[reference["$ref"].split("/")[-1]]
        return schema

    def record(self, reference: Json, is_answer: bool) -> Record:
        schema, name = self.resolve(reference), reference["$ref"].split("/")[-1]
        has_all_fields = is_answer and name != "ProblemDetails"
        required = schema.get("required", [])
        fields = [
            Field(key, self.type(value, key, is_answer), has_all_fields or key in required, description_of(value))
            for key, value in schema.get("properties", {}).items()
        ]
        fields.sort(key=lambda it: not it.is_required)
        return Record(NAMES.get(name, name), description_of(schema), fields, is_answer)

    def type(self, schema: Json, field_name: str, is_answer: bool) -> Type:
        if "$ref" in schema:
            if "properties" not in self.resolve(schema):
                return self.type(self.resolve(schema), field_name, is_answer)
            record = self.record(schema, is_answer)
            self.records[record.name] = record
            return Type(record.name)
        if "oneOf" in schema:
            [other] = [it for it in schema["oneOf"] if it.get("type") != "null"]
            return replace(self.type(other, field_name, is_answer), is_nullable=True)
        match schema["type"]:
            case [kind, "null"]:
                return replace(self.type({**schema, "type": kind}, field_name, is_answer), is_nullable=True)
            case "array":
                return Type("array", self.type(schema["items"], field_name, is_answer))
            case "object":
                return Type("map", self.type(schema["additionalProperties"], field_name, is_answer))
            # A later release may answer with more values.
            case "string" if "enum" in schema and not is_answer:
                return Type("enum", values=tuple(filter(None, schema["enum"])))
            case "string" if schema.get("format") == "money":
                return Type("decimal")
            case "string" if schema.get("format") in ("date", "date-time"):
                return Type(schema["format"])
            case "string" | "integer" | "boolean":
                return Type(schema["type"])
        raise ValueError(f"the generator does not know the schema of `{field_name}`: {schema}")


def description_of(schema: Json) -> str:
    texts = (it.get("description", "") for it in [schema, *schema.get("oneOf", [])])
    return " ".join(next(filter(None, texts), "").split())
