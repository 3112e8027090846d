"""Reads the administrative calls of calls.toml, and checks that a client has all of them."""

from __future__ import annotations

import re
from collections.abc import Mapping

from .model import Call, Fields, Request, Table, TableError, Type
from .section import Section, unknown

KEYS = ("request", "scope", "returns", "second_database")
#: The fields of a request that each scope provides.
SCOPES = {"cluster": (), "node": (), "database": ("database",), "collection": ("database", "collection")}
#: Fields of a response that only repeat the request.
ECHOES = ("database", "collection")


def load(file: Section, requests: tuple[Request, ...]) -> tuple[Call, ...]:
    by_name = {request.name: request for request in requests if not request.legacy and not request.step}
    entries = file.section("calls")
    calls = tuple(call(name, entries.section(name, KEYS), by_name) for name in entries.values)
    listed = [*file.array("others", str), *(each.request.name for each in calls)]
    file.unique("request", listed)
    for name in by_name:
        if name not in listed:
            file.fail(f"{name} is neither in 'calls' nor in 'others'")
    return calls


def call(name: str, section: Section, requests: Mapping[str, Request]) -> Call:
    request_name = section.get("request", str, name.upper())
    if request_name not in requests:
        section.fail(unknown("request", request_name, requests))
    request, scope = requests[request_name], section.choice("scope", SCOPES)
    arguments = tuple(field for field in request.fields if field.name not in (*SCOPES[scope], "op_id"))
    second = section.choice("second_database", [field.name for field in arguments]) if "second_database" in section.values else None
    return Call(name, request, scope, arguments, result(section, request), second)


def result(section: Section, request: Request) -> Type | Fields:
    response = request.response or ()
    if section.values.get("returns") == "*":
        return response if isinstance(response, Type) else tuple(field for field in response if field.name not in ECHOES)
    fields = {} if isinstance(response, Type) else {field.name: field for field in response}
    for name in section.array("returns", str):
        if name not in fields:
            section.fail(unknown("field of the response", name, fields))
    return tuple(fields[name] for name in section.array("returns", str))


def folded(text: str) -> str:
    """Makes `drop_target`, `dropTarget` and `DropTarget` equal."""
    return re.sub(r"milliseconds", "ms", text.replace("_", "").lower())


def check(table: Table, client: str, sources: Mapping[str, str]) -> None:
    """`sources` has the code of each call and of its options, by the name of the call."""
    for each in table.calls:
        if each.name not in sources:
            raise TableError(f"the {client} client lacks the call {each.name}")
        for field in each.arguments:
            if folded(field.name) not in folded(sources[each.name]):
                raise TableError(f"the {client} client lacks the field '{field.name}' of the call {each.name}")
