"""The query parameters and body fields that the gateway accepts on each route."""

from __future__ import annotations

from dataclasses import dataclass

from ..model import Route, Table, TableError
from ..text import SWIFT_HEADER
from .openapi import JSON

#: The schema of a body that is user data.
DOCUMENT = "NewDocument"


@dataclass(frozen=True)
class Names:
    """The names that one part of a request may have."""

    #: Those that take effect, each with its synonyms.
    applied: dict[str, tuple[str, ...]]
    tolerated: tuple[str, ...]


def names(applied: list[str], synonyms: dict[str, tuple[str, ...]], tolerated: tuple[str, ...]) -> Names:
    return Names({name: synonyms.get(name, ()) for name in applied}, tuple(name for name in tolerated if name not in applied))


def parameters(table: Table, openapi: JSON, route: Route) -> Names:
    path = openapi["paths"][route.path]
    references = path.get("parameters", []) + path[route.method.lower()].get("parameters", [])
    found = [openapi["components"]["parameters"][each["$ref"].rsplit("/")[-1]] for each in references]
    tolerated = route.tolerated + table.tolerated["parameters"]
    return names([each["name"] for each in found if each["in"] == "query"], table.http_synonyms, tolerated)


def properties(schema: JSON, schemas: JSON) -> list[str]:
    if "$ref" in schema:
        return properties(schemas[schema["$ref"].rsplit("/")[-1]], schemas)
    return [*schema.get("properties", ()), *(name for part in schema.get("allOf", ()) for name in properties(part, schemas))]


def body(table: Table, openapi: JSON, route: Route) -> Names | None:
    """None if the body is a document."""
    own = route.body.get("application/json", ())
    if DOCUMENT in own:
        return None
    schemas = openapi["components"]["schemas"]
    applied = [name for each in own for name in properties(schemas[each], schemas)]
    return names(applied, table.http_synonyms | route.synonyms, route.tolerated + table.tolerated["body"])


def literal(names: Names) -> str:
    applied = " ".join("|".join((name, *synonyms)) for name, synonyms in names.applied.items())
    return f'FieldNames("{applied}", tolerated: "{" ".join(names.tolerated)}")'


def row(table: Table, openapi: JSON, route: Route) -> str:
    if route.probe and route.method != "GET":
        raise TableError(f"{route.method} {route.path}: only a GET can be a probe")
    arguments = [f'.{route.method.lower()}, "{route.path}"' + ", isProbe: true" * route.probe]
    arguments.append(f"parameters: {literal(parameters(table, openapi, route))}")
    if fields := body(table, openapi, route):
        arguments.append(f"body: {literal(fields)}")
    return "        RouteFields(\n" + ",\n".join(" " * 12 + each for each in arguments) + "),"


def files(table: Table, openapi: JSON) -> dict[str, str]:
    rows = "\n".join(row(table, openapi, route) for route in table.routes)
    text = f"""{SWIFT_HEADER}
import HTTPTypes

extension RouteFields {{
    static let all: [RouteFields] = [
{rows}
    ]
}}
"""
    return {"Sources/Server/NexaGateway/Request/RouteRows.swift": text}
