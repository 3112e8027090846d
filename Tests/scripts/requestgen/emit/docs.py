"""The request reference, and the generated blocks of the hand-written pages."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import groupby

from ..model import Content, Definition, Fields, Message, Request, Route, Table, Type
from ..text import NOTICE, markdown_table, summary, wrap
from .openapi import JSON

INTRODUCTION = """\
The fields and the response of each request of the [NEXA protocol](protocol.md). `?` marks an optional
field. Responses are the payload of SUCCESS in the [plain dialect](protocol.md#two-dialects). Examples
are in JSON, `>` a request and `<` its response, with the metadata of documents omitted.

## Permissions

`none` is served before login and `login` to every user. `read`, `write` and `admin` need at least that
[role](../operating/security.md). Only a leader accepts a write."""
PRIMITIVES = """\
`bool`, `int`, `uint`, `float`, `string`, `bytes` and `null` are the MessagePack types; numbers have 64
bits. A `key` is a string, the `_id` of a document. `document`, `filter` and `object` are maps with
string keys. `array<T>` and `map<T>` have values of type T."""
#: The members that most HTTP responses have; the route table omits them.
ENVELOPE = ("status", "database", "collection")
#: The schemas that the route table describes in words.
BODIES = {"NewDocument": "a document", "ExplainQuery": "that of a query or search"}
PLACEHOLDERS = {"{collection}": "C", "{database}": "D", "{id}": "ID", "{name}": "NAME"}


def files(table: Table) -> dict[str, str]:
    parts = [f"<!-- {NOTICE} -->\n# Requests", INTRODUCTION, permissions(table), "## Common fields"]
    for access, fields in table.access.items():
        parts += [f"### {access.capitalize()} fields", field_table("field", fields)]
    for title, requests in groupby(table.requests, lambda request: request.group):
        parts += [f"## {title}", *map(section, requests)]
    parts += ["## Types", PRIMITIVES, *map(definition, table.types.values())]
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


def link(request: Request, page: str = "") -> str:
    return f"[{request.name}]({page}#{request.name.lower()})"


def type_text(type: Type) -> str:
    """The type in code font, with a link to each definition."""
    names = dict.fromkeys(re.findall(r"\b[A-Z]\w*", str(type)))
    links = [f"[{name}](#{name.lower()})" for name in names]
    return links[0] if type.name in names else f"`{type}`" + (f" ({', '.join(links)})" if links else "")


def field_table(title: str, fields: Fields) -> str:
    rows = [(f"`{field.name}{'?' * field.optional}`", type_text(field.type), field.help) for field in fields]
    return markdown_table((title, "type", "description"), rows)


def permissions(table: Table) -> str:
    rows = [(link(each), each.permission, "yes" if each.is_write else "", summary(each.help)) for each in table.requests]
    rows += [(each.name, "admin or replication", "", "Used by [backups](../operating/backup.md).") for each in table.snapshot_requests]
    return markdown_table(("request", "permission", "write", "summary"), rows)


def section(request: Request) -> str:
    facts = f"Type `{request.byte:02X}`, permission `{request.permission}`."
    if request.access:
        facts += f" Also takes the [{request.access} fields](#{request.access}-fields)."
    parts = [f"### {request.name}", wrap(request.help), facts]
    if request.fields:
        parts.append(field_table("field", request.fields))
    if request.tolerated:
        groups = groupby(request.tolerated, request.tolerated.__getitem__)
        rows = [(", ".join(f"`{name}`" for name in names), help) for help, names in groups]
        parts.append(markdown_table(("also accepted", "description"), rows))
    if rules := [rule for rule in request.rules if not {rule.field, rule.other} & {*request.legacy_fields}]:
        parts.append(" ".join(f"`{rule.field}` is refused {'without' if rule.is_required else 'with'} `{rule.other}`." for rule in rules))
    if isinstance(request.response, Type):
        parts.append(f"Response: {type_text(request.response)}.")
    elif request.response:
        parts.append(field_table("response", request.response))
    returns = f"< {request.returns}\n" if request.returns else ""
    return "\n\n".join([*parts, f"```\n> {request.example}\n{returns}```"])


def definition(type: Definition) -> str:
    if type.fields:
        return f"### {type.name}\n\n{wrap(type.help)}\n\n{field_table('field', type.fields)}"
    shape = f"Type: {type_text(type.alias)}" if type.alias else "One of " + ", ".join(f"`{value}`" for value in type.values)
    return f"### {type.name}\n\n{wrap(type.help)}\n{shape}."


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
