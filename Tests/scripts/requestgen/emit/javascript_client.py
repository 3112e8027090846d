"""The constants and request builders of the JavaScript client."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from ..model import Field, Request, Table
from ..text import NOTICE, camel, comma_lines, pascal, summary
from . import javascript_calls

HEADER = f"// {NOTICE}\n// deno-fmt-ignore-file\n'use strict';\n"
#: The client writes these for every request.
IMPLICIT = ("database", "collection", "op_id")


def files(table: Table) -> dict[str, str]:
    return {
        "clients/javascript/src/wire/messages.js": constants(table),
        "clients/javascript/src/wire/builders.js": builders(table),
        "clients/javascript/src/administration.js": HEADER + javascript_calls.methods(table),
        "clients/javascript/types/administration.d.ts": f"// {NOTICE}\n\n{javascript_calls.declarations(table)}",
    }


def call_sources(table: Table, root: Path) -> dict[str, str]:
    return {call.name: javascript_calls.method(call) for call in table.calls}


def constants(table: Table) -> str:
    def subset(name: str, comment: str, test: Callable[[Request], object]) -> str:
        members = comma_lines((f"Type.{request.name}" for request in table.client_requests if test(request)), "  ")
        return f"/** {comment} */\nconst {name} = new Set([\n{members}\n]);\n"

    def lacks_collection(request: Request) -> bool:
        field = request.field("collection")
        return field is None or field.optional

    of_cluster = {"PING", *(call.request.name for call in table.calls if call.scope == "cluster")}
    messages = sorted([*table.client_requests, *table.responses], key=lambda message: message.byte)
    lines = [
        HEADER,
        "const Type = Object.freeze({",
        *(f"  {message.name}: 0x{message.byte:02x}," for message in messages),
        "});\n",
        subset("REPEATABLE", "Writes that take an `op_id`.", lambda request: request.field("op_id")),
        subset("WITHOUT_COLLECTION", "Requests that need no collection.", lacks_collection),
        subset("WITHOUT_DATABASE", "Requests that concern no single database.", lambda request: request.name in of_cluster),
        subset("STRICT", "Requests in which the server rejects unknown fields.", lambda request: request.strict),
        "/** The oldest release of a node that this client connects to. */",
        f"const OLDEST_NODE = Object.freeze({{ major: {table.oldest_node[0]}, minor: {table.oldest_node[1]} }});\n",
        "module.exports = { Type, REPEATABLE, WITHOUT_COLLECTION, WITHOUT_DATABASE, STRICT, OLDEST_NODE };\n",
    ]
    return "\n".join(lines)


def methods(table: Table, field: Field) -> list[str]:
    if field.type.name == "filter":
        call = "filter(value)"
    elif field.type.name == "key":
        call = f"key('{field.name}', value)"
    elif field.type.name == "string" and not field.optional:
        call = f"text('{field.name}', value)"
    else:
        call = f"value('{field.name}', value)"
    lines = [f"  {camel(field.name)}(value) {{ this.writer.{call}; return this; }}"]
    if field.type.name == "array" and (table.has_document(field.type) or field.name == "rejected"):
        lines.append(f"  encoded{pascal(field.name)}(elements) {{ this.writer.encodedList('{field.name}', elements); return this; }}")
    return lines


def builders(table: Table) -> str:
    classes, entries = [], []
    for request in table.client_requests:
        lines = [line for field in request.fields if field.name not in IMPLICIT for line in methods(table, field)]
        name = f"{pascal(request.name)}Builder" if lines else "Builder"
        entries.append(f"  [Type.{request.name}]: {name},")
        if lines:
            classes.append("\n".join([f"/** {summary(request.help)} */", f"class {name} extends Builder {{", *lines, "}"]))
    body, index = "\n\n".join(classes), "\n".join(entries)
    return f"""{HEADER}
const {{ Type }} = require('./messages');

/** Writes the fields of one type of request to a `RequestWriter`, in the order of the calls. */
class Builder {{
  constructor(writer) {{ this.writer = writer; }}
  get ignoreUndefined() {{ return this.writer.ignoreUndefined; }}
}}

{body}

const BUILDERS = {{
{index}
}};

module.exports = {{ BUILDERS }};
"""
