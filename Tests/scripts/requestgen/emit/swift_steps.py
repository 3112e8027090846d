"""The Swift structs of the steps of a move, which the mover sends and the nodes receive."""

from __future__ import annotations

import textwrap

from ..model import Fields, Request, Table, TableError, Type
from ..text import SWIFT_HEADER, pascal, plain, summary, swift_name, wrap

PRIMITIVES = {"bool": "Bool", "uint": "UInt64", "string": "String", "bytes": "[UInt8]"}


def files(table: Table) -> dict[str, str]:
    imports = "import NexaDocumentModel\nimport NexaWire\n"
    structs = "\n".join(step(request) for request in table.requests if request.step)
    return {"Sources/Documents/NexaDocuments/Placement/MoveSteps.swift": f"{SWIFT_HEADER}\n{imports}\n{structs}"}


def swift_type(type: Type) -> str:
    """A named type is the `MoveValue` of that name."""
    if type.name == "array":
        return f"[{swift_type(type.arguments[0])}]"
    if type.name not in PRIMITIVES and not type.name[0].isupper():
        raise TableError(f"a step cannot have a field of the type '{type}': give it a name in types.toml")
    return PRIMITIVES.get(type.name, type.name)


def members(fields: Fields) -> str:
    """The properties, the initializers and the encoding. An absent `bool` is false."""
    properties, parameters, assignments, reads, entries = [], [], [], [], []
    for field in fields:
        name, type, default = swift_name(field.name), swift_type(field.type), ""
        read = f'fields.bytes("{field.name}")' if type == "[UInt8]" else f'fields.value("{field.name}")'
        value = f"{name}.moveValue"
        if field.optional and type == "Bool":
            default, read = " = false", f'fields.has("{field.name}") ? {read} : false'
        elif field.optional:
            read = f'fields.has("{field.name}") ? {read} as {type} : nil'
            type, default, value = f"{type}?", " = nil", f"{name}?.moveValue ?? .null"
        properties.append(f"{wrap(plain(field.help), 92, '/// ')}\npackage var {name}: {type}\n")
        parameters.append(f"{name}: {type}{default}")
        assignments.append(f"    self.{name} = {name}\n")
        reads.append(f"    {name} = try {read}\n")
        entries.append(f'        .init("{field.name}", {value}),\n')
    return (
        f"{''.join(properties)}\npackage init({', '.join(parameters)}) {{\n{''.join(assignments)}}}\n\n"
        f"package init(_ fields: MoveFields) throws(DocumentError) {{\n{''.join(reads)}}}\n\n"
        f"package var value: MessagePackValue {{\n    MessagePackValue(present: [\n{''.join(entries)}    ])\n}}\n"
    )


def step(request: Request) -> str:
    if not isinstance(request.response, tuple) or "lsn" not in [field.name for field in request.response]:
        raise TableError(f"{request.name}: the response of a step has fields, among them 'lsn'")
    response = f"package struct Response: MoveResponse {{\n{textwrap.indent(members(request.response), '    ')}}}\n"
    own = members(tuple(field for field in request.fields if field.name != "database"))
    body = f"package static var type: MessageType {{ .{swift_name(request.name)} }}\n\n{own}\n{response}"
    return f"{wrap(summary(request.help), indent='/// ')}\npackage struct {pascal(request.name)}: MoveRequest {{\n{textwrap.indent(body, '    ')}}}\n"
