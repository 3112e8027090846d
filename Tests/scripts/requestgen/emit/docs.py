"""The request reference, and the generated blocks of the hand-written pages."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, replace
from itertools import groupby

from ..model import Content, Definition, Field, Fields, Message, Request, Route, Table, Type
from ..text import NOTICE, markdown_table, wrap
from .openapi import JSON

INTRODUCTION = """\
This page describes each request of the [NEXA protocol](protocol.md#types). `?` marks an optional
field, and a field without a type is a [common field](#common-fields). Responses are the payload of
SUCCESS in the [plain dialect](protocol.md#two-dialects). Examples show a request (`>`) and its
response (`<`) in JSON, without the metadata of documents.

## Permissions

`none` is served before login and `login` to every user. `read`, `write` and `admin` need at least
that [role](../operating/security.md). Only a leader accepts a request that has the write fields."""
PRIMITIVES = """\
`bool`, `int`, `uint`, `float`, `string`, `bytes` and `null` are the MessagePack types; numbers have
64 bits. A `key` is the [`_id`](../using/documents.md#ids) of a document. `document`, `filter` and
`object` are maps with string keys. `array<T>` and `map<T>` have values of type T."""
#: The members that most HTTP responses have; the route table omits them.
ENVELOPE = ("status", "database", "collection")
#: The schemas that the route table describes in words.
BODIES = {"NewDocument": "a document", "ExplainQuery": "that of a query or search"}
PLACEHOLDERS = {"{collection}": "C", "{database}": "D", "{id}": "ID", "{name}": "NAME"}


def files(table: Table) -> dict[str, str]:
    objects = [type for type in table.types.values() if type.fields]
    inputs = [request.fields + request.common for request in table.requests]
    outputs = [request.response for request in table.requests if isinstance(request.response, tuple)] + [type.fields for type in objects]
    in_requests = repeated(inputs)
    in_responses = {name: field for name, field in repeated(outputs).items() if name not in in_requests}
    layout = Layout(table.types, in_requests | in_responses)

    parts = [f"<!-- {NOTICE} -->\n# Requests", INTRODUCTION, "## Common fields"]
    parts += [wrap(f"The **{access} fields** are {', '.join(map(label, fields))}.") for access, fields in table.access.items()]
    parts += ["These fields occur in several requests:", layout.field_list(in_requests.values())]
    parts += ["These occur in several responses:", layout.field_list(in_responses.values())]
    for title, requests in groupby(table.requests, lambda request: request.group):
        parts += [f"## {title}", *map(layout.section, requests)]
    aliases = [item(f"`{type.name}` (`{type.alias}`): {type.help}") for type in table.types.values() if type.alias]
    parts += ["## Types", PRIMITIVES, "\n".join(aliases), *map(layout.definition, objects)]
    return {"docs/reference/requests.md": "\n\n".join(parts) + "\n"}


def blocks(table: Table, openapi: JSON) -> dict[tuple[str, str], str]:
    """The text of each block, by its page and name."""
    forms = [(link(request, "requests.md"), f"`[{', '.join(request.compact)}, options?]`") for request in table.requests if request.compact]
    statements = [
        (f"`{statement.usage}`", statement.help.replace("../using/", ""), link(request, "../reference/requests.md"))
        for request in table.requests
        for statement in request.shell
    ]
    routes = sorted(table.routes, key=lambda route: route.path)
    return {
        ("docs/reference/protocol.md", "types"): message_types(table),
        ("docs/reference/protocol.md", "compact form"): markdown_table(("request", "array"), forms),
        ("docs/using/http.md", "routes"): markdown_table(("route", "body", "response", "description"), (route_row(each, openapi) for each in routes)),
        ("docs/using/tools.md", "statements"): markdown_table(("statement", "description", "request"), statements),
    }


def link(request: Request, page: str) -> str:
    return f"[{request.name}]({page}#{request.name.lower()})"


def label(field: Field) -> str:
    return f"`{field.name}{'?' * field.optional}`"


def item(text: str) -> str:
    return "-" + wrap(text, indent="  ")[1:]


def repeated(groups: Iterable[Fields]) -> dict[str, Field]:
    """The most frequent definition of each name, if it occurs more than once, in alphabetical order."""
    counts = Counter(replace(field, optional=False) for fields in groups for field in fields)
    return dict(sorted({field.name: field for field, count in reversed(counts.most_common()) if count > 1}.items()))


def restates_name(field: Field) -> bool:
    """Whether the description adds nothing, as in "The plan." for `plan`."""
    return set(re.findall(r"\w+", field.help.lower())) <= {*field.name.split("_"), "the", "its", "of", "whether", "it", "is"}


@dataclass(frozen=True)
class Layout:
    """Formats the entries of the request reference, which only name the `common` fields."""

    types: dict[str, Definition]
    common: dict[str, Field]

    def type_text(self, type: Type) -> str:
        """The type in code font, with enumerations spelled out and a link to its definition."""
        text, anchor = str(type), None
        for named in (self.types[name] for name in re.findall(r"\b[A-Z]\w*", text)):
            if named.values:
                text = text.replace(named.name, "|".join(f'"{value}"' for value in named.values))
            else:
                anchor = named.name.lower() if named.fields else "types"
        text = f"`{text.replace(' | ', '|')}`"
        return f"[{text}](#{anchor})" if anchor else text

    def is_common(self, field: Field) -> bool:
        return self.common.get(field.name) == replace(field, optional=False)

    def field_list(self, fields: Iterable[Field]) -> str:
        return "\n".join(item(f"{label(each)} ({self.type_text(each.type)})" + f": {each.help}" * (not restates_name(each))) for each in fields)

    def members(self, lead: str, fields: Fields) -> str:
        """The names of the common fields after `lead`, and then a list of the others."""
        names = ", ".join(label(field) for field in fields if self.is_common(field))
        others = self.field_list(field for field in fields if not self.is_common(field))
        if names:
            lead += f" {names}" + (", and:" if others else ".")
        return f"{wrap(lead)}\n\n{others}".strip()

    def section(self, request: Request) -> str:
        names = [label(field) for field in request.fields if self.is_common(field)]
        if request.access:
            names.append(f"[{request.access} fields](#common-fields)")
        rows = [(label(field), self.type_text(field.type), field.help) for field in request.fields if not self.is_common(field)]
        facts = f"Type `{request.byte:02X}`, permission `{request.permission}`."
        if names:
            facts += f" Fields: {', '.join(names)}" + (", and:" if rows else ".")
        parts = [f"### {request.name}", wrap(request.help), wrap(facts)]
        if rows:
            parts.append(markdown_table(("field", "type", "description"), rows))
        parts.append(exceptions(request))
        if isinstance(request.response, Type):
            parts.append(f"Response: {self.type_text(request.response)}.")
        elif request.response:
            parts.append(self.members("Response:", request.response))
        if request.response and request.fields:
            returns = f"< {request.returns}\n" if request.returns else ""
            parts.append(f"```\n> {request.example}\n{returns}```")
        return "\n\n".join(filter(None, parts))

    def definition(self, type: Definition) -> str:
        return f"### {type.name}\n\n" + self.members(f"{type.help} Fields:", type.fields)


def exceptions(request: Request) -> str:
    """The fields that a request tolerates, and the combinations that it refuses."""
    groups = groupby(request.tolerated, request.tolerated.__getitem__)
    tolerated = [", ".join(f"`{name}`" for name in names) + f" ({help[0].lower()}{help[1:].removesuffix('.')})" for help, names in groups]
    sentences = [f"Also accepted: {'; '.join(tolerated)}."] if tolerated else []
    rules = [rule for rule in request.rules if not {rule.field, rule.other} & {*request.legacy_fields}]
    sentences += [f"`{rule.field}` is refused {'without' if rule.is_required else 'with'} `{rule.other}`." for rule in rules]
    return wrap(" ".join(sentences))


def message_types(table: Table) -> str:
    def names(messages: Iterable[Message]) -> str:
        ordered = sorted(messages, key=lambda message: message.byte)
        return ", ".join(f"`{each.byte:02X}` {link(each, 'requests.md') if isinstance(each, Request) else each.name}" for each in ordered)

    rows = [(title, names(requests)) for title, requests in groupby(table.requests, lambda request: request.group)]
    rows += [
        ("Responses", names(table.responses)),
        ("Snapshot requests", names(table.snapshot_requests)),
        ("Replication requests", names(table.peer_requests)),
        ("Replication responses", names(table.peer_responses)),
    ]
    return markdown_table(("group", "type bytes (hexadecimal)"), rows)


def shape(content: Content, openapi: JSON, omitted: tuple[str, ...] = ()) -> str:
    """The members of the first JSON schema, as in `{name, unique?}`."""
    names = content.get("application/json", ())
    schemas = openapi["components"]["schemas"]
    if not names or names[0] not in schemas:
        return ""
    if names[0] in BODIES:
        return BODIES[names[0]]
    parts = [schemas[part["$ref"].rsplit("/")[-1]] for part in schemas[names[0]].get("allOf", [])] or [schemas[names[0]]]
    properties = [(name, part) for part in parts for name in part.get("properties", ()) if name not in omitted]
    members = [name + "?" * (name not in part.get("required", ())) for name, part in properties]
    return f"`{{{', '.join(members)}}}`" if members else ""


def route_row(route: Route, openapi: JSON) -> tuple[str, ...]:
    path = "/".join(PLACEHOLDERS.get(part, part) for part in route.path.split("/"))
    last = [response for status, response in route.responses.items() if status < "300"][-1]
    response = f"{', '.join(route.responses)} {shape(last.content, openapi, ENVELOPE)}".strip()
    description = " ".join(filter(None, (route.help, route.notes, "Needs no login." * route.public)))
    return f"`{route.method} {path}`", shape(route.body, openapi), response, description
