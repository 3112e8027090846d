"""Reads and validates the request table. Every mistake is a `TableError`."""

from __future__ import annotations

import json
import re
from pathlib import Path

from . import calls
from .model import Content, Definition, Fields, HTTPResponse, Message, Request, Route, Rule, Statement, Table, Type
from .schema import Parser, example_value, mismatch
from .section import Section, unknown

PERMISSIONS = ("none", "login", "read", "write_data", "write", "admin")
PLACES = ("loop", "pool", "connection")
SHELL_TOPICS = ("catalog", "changes", "indexes", "operations", "queries", "text", "transactions", "vectors")
REQUEST_KEYS = (
    "byte", "permission", "runs", "access", "help", "fields", "compact", "variants", "legacy_fields", "tolerated",
    "requires", "excludes", "strict", "open", "legacy", "step", "response", "example", "returns", "shell", "http",
)
ROUTE_KEYS = (
    "route", "id", "tag", "help", "notes", "parameters", "body", "synonyms", "tolerated", "responses", "errors", "public", "probe",
)
#: The type bytes that each kind of message may have.
RANGES = {
    "requests": [range(0x01, 0x60), range(0x78, 0x80)],
    "responses": [range(0x81, 0xE0)],
    "snapshot_requests": [range(0x60, 0x78)],
    "peer_requests": [range(0x60, 0x78)],
    "peer_responses": [range(0xE0, 0x100)],
}
#: The server keeps one bit per indexed field in a word, and one byte per compact position in 32 bits.
INDEXED_MAX, COMPACT_MAX = 64, 4


def load(folder: Path) -> Table:
    return Loader(folder).table()


class Loader:
    def __init__(self, folder: Path):
        self.folder = folder
        fields = Section.read(folder, "fields.toml", ("shared", "access", "tolerated", "index"))
        types = Section.read(folder, "types.toml")
        self.parser = Parser(types.values, fields)
        self.types = {name: self.definition(name, types.section(name, ("help", "values", "type", "fields"))) for name in types.values}
        access = fields.section("access", ("read", "write"))
        self.access = {name: self.parser.fields(access, name) for name in access.values}
        self.indexed = self.index(fields.section("index", ("fields", "synonyms")))
        self.http = Section.read(folder, "http.toml", ("parameter_sets", "synonyms", "tolerated", "path_parameters", "routes"))
        self.tolerated = lists(fields.section("tolerated", ("always", "defaults")))
        self.tolerated |= lists(self.http.section("tolerated", ("parameters", "body")))
        self.messages = Section.read(folder, "messages.toml", {"reserved", *RANGES} - {"requests"})
        #: The owner of each type byte.
        self.bytes = dict.fromkeys(self.messages.array("reserved", int), "an older server")

    def table(self) -> Table:
        files = [Section.read(self.folder, f"requests/{path.name}") for path in sorted((self.folder / "requests").glob("*.toml"))]
        requests = tuple(
            self.request(name, file.get("title", str), file.section(name, REQUEST_KEYS))
            for file in sorted(files, key=lambda file: file.get("order", int))
            for name in file.values
            if name not in ("title", "order")
        )
        paths = self.http.section("path_parameters")
        administration = Section.read(self.folder, "calls.toml", ("oldest_node", "others", "calls"))
        if not re.fullmatch(r"\d+\.\d+\.\d+", oldest_node := administration.get("oldest_node", str)):
            administration.fail("'oldest_node' must be MAJOR.MINOR.PATCH")
        table = Table(
            requests=requests,
            calls=calls.load(administration, requests),
            oldest_node=tuple(map(int, oldest_node.split("."))),
            responses=self.plain_messages("responses"),
            snapshot_requests=self.plain_messages("snapshot_requests"),
            peer_requests=self.plain_messages("peer_requests"),
            peer_responses=self.plain_messages("peer_responses"),
            types=self.types,
            access=self.access,
            indexed=self.indexed,
            tolerated=self.tolerated,
            http_synonyms=lists(self.http.section("synonyms")),
            other_routes=self.routes(self.http, "routes"),
            path_parameters={key: paths.get(key, str) for key in paths.values},
        )
        Section("the table", {}).unique("route", [f"{route.method} {route.path}" for route in table.routes])
        return table

    def definition(self, name: str, section: Section) -> Definition:
        if not re.fullmatch(r"[A-Z][A-Za-z0-9]*", name):
            section.fail("the name of a type is in PascalCase")
        if sum(bool(section.values.get(key)) for key in ("values", "type", "fields")) != 1:
            section.fail("a type has exactly one of 'values', 'type' and 'fields'")
        alias = self.parser.type(section, section.get("type", str)) if "type" in section.values else None
        return Definition(name, section.get("help", str), section.array("values", str), alias, self.parser.fields(section, "fields"))

    def index(self, section: Section) -> dict[str, tuple[str, ...]]:
        names = section.array("fields", str)
        if len(names) > INDEXED_MAX:
            section.fail(f"the server indexes at most {INDEXED_MAX} fields, not {len(names)}")
        synonyms = section.section("synonyms", names)
        section.unique("name", [*names, *(synonym for name in synonyms.values for synonym in synonyms.array(name, str))])
        return {name: synonyms.array(name, str) for name in names}

    def claim(self, section: Section, kind: str, name: str, byte: int) -> int:
        """Checks that the name and the type byte of a message are valid and unused."""
        if not re.fullmatch(r"[A-Z]+(_[A-Z]+)*", name):
            section.fail(f"the message name '{name}' is not in UPPER_CASE")
        if name in self.bytes.values():
            section.fail(f"duplicate message '{name}'")
        if byte in self.bytes:
            section.fail(f"duplicate byte 0x{byte:02X}: it is used by {self.bytes[byte]}")
        if not any(byte in each for each in RANGES[kind]):
            ranges = " and ".join(f"0x{each[0]:02X} to 0x{each[-1]:02X}" for each in RANGES[kind])
            section.fail(f"the byte 0x{byte:02X} is outside {ranges}")
        self.bytes[byte] = name
        return byte

    def plain_messages(self, kind: str) -> tuple[Message, ...]:
        section = self.messages.section(kind)
        return tuple(Message(name, self.claim(section, kind, name, section.get(name, int))) for name in section.values)

    def request(self, name: str, group: str, section: Section) -> Request:
        access = section.choice("access", self.access) if "access" in section.values else None
        fields = self.parser.fields(section, "fields")
        own = {field.name for field in fields}
        tolerated = section.section("tolerated")
        response: Type | Fields | None = None
        if isinstance(section.values.get("response"), str):
            response = self.parser.type(section, section.get("response", str))
        elif "response" in section.values:
            response = self.parser.fields(section, "response")
        request = Request(
            name=name,
            byte=self.claim(section, "requests", name, section.get("byte", int)),
            group=group,
            permission=section.choice("permission", PERMISSIONS),
            runs=section.choice("runs", PLACES),
            access=access,
            help=" ".join(section.get("help", str).split()),
            fields=fields,
            common=tuple(field for field in self.access.get(access or "", ()) if field.name not in own),
            compact=section.array("compact", str),
            variants=lists(section.section("variants")),
            legacy_fields=section.array("legacy_fields", str),
            tolerated={key: tolerated.get(key, str) for key in tolerated.values},
            rules=tuple(
                Rule(field, section.section(key).get(field, str), key == "requires")
                for key in ("requires", "excludes") for field in section.section(key).values
            ),
            strict=section.get("strict", bool, False),
            open=section.get("open", bool, False),
            legacy=section.get("legacy", bool, False),
            step=section.get("step", bool, False),
            response=response,
            example=section.get("example", str),
            returns=section.get("returns", str, "") or None,
            shell=tuple(Statement(*section.triple(entry, "[topic, usage, help]")) for entry in section.get("shell", list, [])),
            routes=self.routes(section, "http"),
        )
        self.check(request, section)
        return request

    def check(self, request: Request, section: Section) -> None:
        """Checks that the parts of a request agree."""
        own = [field.name for field in request.fields]
        for name in (*request.compact, *(name for names in request.variants.values() for name in names)):
            if name not in own:
                section.fail(unknown("positional field", name, own))
        accepted = [*own, *request.legacy_fields, *request.tolerated]
        in_rules = tuple(name for rule in request.rules for name in (rule.field, rule.other))
        for name in in_rules:
            if name not in accepted:
                section.fail(unknown("field", name, accepted))
        for name in request.compact + request.legacy_fields + in_rules:
            if name not in self.indexed:
                section.fail(f"'{name}' must be in the index of fields.toml")
        section.unique("field", accepted)
        if request.compact and (request.compact[0] != "collection" or len(request.compact) > COMPACT_MAX):
            section.fail(f"'compact' starts with collection and has at most {COMPACT_MAX} fields")
        if "op_id" in own and not request.is_write:
            section.fail("only a write takes 'op_id'")
        if request.is_write and request.permission in ("none", "read"):
            section.fail(f"a write cannot have the permission '{request.permission}'")
        for statement in request.shell:
            if statement.topic not in SHELL_TOPICS:
                section.fail(unknown("shell topic", statement.topic, SHELL_TOPICS))
        self.check_example(section, "example", request.fields + request.common)
        if request.returns:
            self.check_example(section, "returns", request.response or ())

    def check_example(self, section: Section, key: str, expected: Type | Fields) -> None:
        try:
            value = example_value(section.get(key, str))
        except json.JSONDecodeError as error:
            section.fail(f"'{key}' is not JSON: {error}")
        if problem := mismatch(value, expected, self.types, key):
            section.fail(problem)

    def routes(self, parent: Section, key: str) -> tuple[Route, ...]:
        return tuple(self.route(Section(f"{parent.where}: {key}", entry, ROUTE_KEYS)) for entry in parent.get(key, list, []))

    def route(self, section: Section) -> Route:
        match = re.fullmatch(r"(GET|POST|PUT|PATCH|DELETE) (/\S+)", section.get("route", str))
        if not match:
            section.fail("'route' must be a method and a path, as in 'GET /users'")
        sets = self.http.section("parameter_sets")
        parameters: list[str] = []
        for name in section.array("parameters", str):
            if name.startswith("@") and name[1:] not in sets.values:
                section.fail(unknown("parameter set", name[1:], sets.values))
            parameters += sets.array(name[1:], str) if name.startswith("@") else [name]
        responses = section.get("responses", dict)
        body = section.values.get("body")
        return Route(
            method=match[1],
            path=match[2],
            id=section.get("id", str),
            tag=section.get("tag", str),
            help=section.get("help", str),
            notes=section.get("notes", str, ""),
            parameters=tuple(parameters),
            body=content(section, body),
            body_required=not (isinstance(body, str) and body.endswith("?")),
            synonyms=lists(section.section("synonyms")),
            tolerated=section.array("tolerated", str),
            responses={status: http_response(section, status, entry) for status, entry in responses.items()},
            errors=section.array("errors", int, (404, 409)),
            public=section.get("public", bool, False),
            probe=section.get("probe", bool, False),
        )


def lists(section: Section) -> dict[str, tuple[str, ...]]:
    return {key: section.array(key, str) for key in section.values}


def http_response(section: Section, status: str, entry: object) -> HTTPResponse:
    if not re.fullmatch(r"[1-5]\d\d", status) or not isinstance(entry, list) or not 1 <= len(entry) <= 3:
        section.fail(f"expected responses.STATUS = [help, headers, schema], not responses.{status} = {entry!r}")
    parts = Section(f"{section.where}: responses.{status}", dict(zip(("help", "headers", "schema"), entry, strict=False)))
    return HTTPResponse(parts.get("help", str), parts.array("headers", str), content(parts, parts.values.get("schema")))


def content(section: Section, value: object) -> Content:
    if value is None:
        return {}
    media = Section(section.where, {"application/json": value} if isinstance(value, str) else value)
    return {kind: tuple(media.get(kind, str).removesuffix("?").split(" | ")) for kind in media.values}
