"""The OpenAPI document: paths from the table, components from the hand-written JSON parts."""

from __future__ import annotations

import json
from itertools import pairwise
from typing import Any

from ..model import Content, Route, Table, TableError
from ..section import Section, unknown
from ..text import SWIFT_HEADER

JSON = dict[str, Any]
PARTS = ("general", "schemas", "parameters", "responses")
COLLECTION = "/collections/{collection}"
IN_DATABASE = "/databases/{database}"


def aliases(route: Route) -> dict[str, str]:
    """The other paths that serve a route, each with the suffix of its operationId."""
    if route.path == COLLECTION:
        own, documents = ("In", "Here") if route.tag == "collections" else ("Here", "In")
        # Only the collection's own path drops it.
        return {IN_DATABASE + COLLECTION: own} | ({} if route.method == "DELETE" else {f"{IN_DATABASE}{COLLECTION}/documents": documents})
    if route.path == COLLECTION + "/{id}":
        return {"/document": "Named", f"{IN_DATABASE}{COLLECTION}/documents/{{id}}": "In"}
    return {IN_DATABASE + route.path: "In"} if route.path.startswith((COLLECTION, "/batch")) else {}


class RouteWriter:
    """Translates one route, and checks that the components it names exist."""

    def __init__(self, table: Table, components: JSON, route: Route):
        self.table, self.components, self.route = table, components, route

    def error(self, message: str) -> TableError:
        return TableError(f"{self.route.method} {self.route.path}: {message}")

    def reference(self, kind: str, name: str) -> JSON:
        if name not in self.components[kind]:
            raise self.error(unknown(kind.removesuffix("s"), name, self.components[kind]))
        return {"$ref": f"#/components/{kind}/{name}"}

    def content(self, content: Content) -> JSON:
        result = {}
        for media, names in content.items():
            schemas = [{"type": name} if name in ("string", "object") else self.reference("schemas", name) for name in names]
            result[media] = {"schema": schemas[0] if len(schemas) == 1 else {"anyOf": schemas}}
        return result

    def path_parameters(self, path: str) -> list[JSON]:
        names = ["database", "databaseHeader"] if path.split("/")[1] in ("collections", "vector", "document") else []
        if path == "/document":
            names += ["collectionNamed", "idNamed"]
        for pair in ("/".join(pair) for pair in pairwise(path.split("/")) if pair[1].startswith("{")):
            if pair not in self.table.path_parameters:
                raise self.error(f"'{pair}' is missing from path_parameters in http.toml")
            names.append(self.table.path_parameters[pair])
        if "id" in names or "idNamed" in names:
            names.append("idType")
        return [self.reference("parameters", name) for name in names]

    def operation(self, suffix: str) -> JSON:
        route = self.route
        result: JSON = {"operationId": route.id + suffix, "summary": route.help.removesuffix("."), "tags": [route.tag]}
        if route.parameters:
            result["parameters"] = [self.reference("parameters", name) for name in route.parameters]
        if route.body:
            result["requestBody"] = {"required": route.body_required, "content": self.content(route.body)}
        if route.public:
            result["security"] = []
        result["responses"] = {}
        for status, response in route.responses.items():
            headers = {name: self.reference("headers", name) for name in response.headers}
            parts = {"description": response.help, "headers": headers, "content": self.content(response.content)}
            result["responses"][status] = {key: value for key, value in parts.items() if value}
        errors = {str(status): f"Problem{status}" for status in route.errors} | {"4XX": "Problem", "5XX": "Unavailable"}
        result["responses"] |= {status: self.reference("responses", name) for status, name in errors.items()}
        return result


def document(table: Table, parts: dict[str, JSON]) -> JSON:
    components = parts["schemas"] | parts["parameters"] | parts["responses"]
    tags = [tag["name"] for tag in parts["general"]["tags"]]
    paths: JSON = {}
    ids = []
    for route in table.routes:
        writer = RouteWriter(table, components, route)
        if route.tag not in tags:
            raise writer.error(unknown("tag", route.tag, tags))
        for path, suffix in ({route.path: ""} | aliases(route)).items():
            parameters = writer.path_parameters(path)
            item = paths.setdefault(path, {"parameters": parameters} if parameters else {})
            item[route.method.lower()] = writer.operation(suffix)
            ids.append(route.id + suffix)
    Section("the table", {}).unique("operationId", ids)
    return parts["general"] | {"paths": paths, "components": components}


def lines(value: object, depth: int) -> str:
    """Compact JSON with a line for each member down to `depth`, so that diffs stay small."""
    if depth == 0 or not isinstance(value, dict):
        return json.dumps(value, separators=(",", ":"))
    return "{\n" + ",\n".join(f"{json.dumps(key)}:{lines(member, depth - 1)}" for key, member in value.items()) + "}"


def files(document: JSON) -> dict[str, str]:
    body = "\n".join(" " * 8 + line for line in lines(document, 3).splitlines())
    text = f'''{SWIFT_HEADER}
/// The document that `/openapi.json` serves. Its components come from the files in `Parts`.
package enum OpenAPIDocument {{
    package static let text = ##"""
{body}
        """##
}}
'''
    return {"Sources/Server/NexaGateway/OpenAPI/OpenAPIDocument.swift": text}
