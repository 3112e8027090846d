"""The request builders of the Swift client: a static function of `Request` for each request."""

from __future__ import annotations

from pathlib import Path

from ..model import Field, Request, Table
from ..text import SWIFT_HEADER, comma_lines, summary, swift_name, wrap
from . import swift_calls

#: `Request` stores these unencoded, and its initializer takes them in this order.
STORED = ("database", "collection", "key")
SCALARS = {"bool": "Bool", "int": "Int", "uint": "Int", "float": "Double", "string": "String", "bytes": "[UInt8]"}


def files(table: Table) -> dict[str, str]:
    builders = "\n\n".join(builder(table, request) for request in table.client_requests)
    text = f"{SWIFT_HEADER}\nimport NexaWire\n\n// A nil argument omits its field.\nextension Request {{\n{builders}\n}}\n"
    return {"Sources/Client/NexaClient/Operation/Request+Builders.swift": text} | swift_calls.files(table)


def call_sources(table: Table, root: Path) -> dict[str, str]:
    return {call.name: swift_calls.method(call) for call in table.calls}


def parameter(table: Table, field: Field) -> tuple[str, str]:
    """The declaration of a field's parameter, and the statement that adds it to the request."""
    name, kind = swift_name(field.name), field.type.name
    if kind == "filter":
        default, required = (" = [:]", "") if field.optional else ("", ", isRequired: true")
        return f"{name}: Document{default}", f'request.add("{field.name}", filter: {name}{required})'
    if kind == "Pipeline":
        return f"{name}: [Document]", f"request.add(pipeline: {name})"
    if kind in table.types and table.types[kind].values:
        kind = "string"
    if kind in SCALARS:
        type, label = SCALARS[kind], "scalar: "
    elif table.has_document(field.type):
        type, label = "EncodedValue", "encoded: "
    else:
        type, label = "DocumentValue", ""
    return f"{name}: {type}{'? = nil' if field.optional else ''}", f'request.add("{field.name}", {label}{name})'


def builder(table: Table, request: Request) -> str:
    stored = [field for name in STORED if (field := request.field(name))]
    # The client adds `op_id` and the common fields to each attempt.
    encoded = [field for field in request.fields if field.name not in (*STORED, "op_id")]
    declarations = [parameter(table, field)[0] for field in stored + encoded]
    arguments = [f".{swift_name(request.name)}", *["isWrite: true"] * request.is_write, *(f"{field.name}: {field.name}" for field in stored)]
    body = [f"Request({', '.join(arguments)})"]
    if encoded:
        body = [f"var request = {body[0]}", *(parameter(table, field)[1] for field in encoded), "return request"]
    parameters = ", ".join(declarations)
    if len(parameters) > 70:
        parameters = f"\n{comma_lines(declarations, ' ' * 8)}\n    "
    head = f"    static func {swift_name(request.name)}({parameters}) -> Request {{"
    return "\n".join([wrap(summary(request.help), indent="    /// "), head, *(" " * 8 + line for line in body), "    }"])
