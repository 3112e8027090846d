"""The shell's help for requests: the statements of each topic, and the fields of each request."""

from __future__ import annotations

import textwrap

from ..load import SHELL_TOPICS
from ..model import Request, Statement, Table
from ..text import SWIFT_HEADER, plain, wrap

#: Help fits every terminal.
WIDTH = 78


def prose(markdown: str, indent: str = "") -> str:
    return wrap(plain(markdown).replace("`", ""), WIDTH, indent)


def entry(statement: Statement) -> str:
    return f"{wrap(statement.usage, WIDTH)}\n{prose(statement.help, '    ')}"


def description(request: Request) -> str:
    lines = [wrap(f"{request.name} {request.example}", WIDTH), prose(request.help, "    ")]
    for field in request.fields:
        lines += [f"{field.name}{'?' * field.optional}: {field.type}", prose(field.help, "    ")]
    if request.common:
        lines.append(prose(f"Also: {', '.join(field.name for field in request.common)}."))
    return "\n".join([*lines, f"Permission: {request.permission}."])


def literal(text: str, indent: int) -> str:
    return textwrap.indent(f'#"""\n{text}\n"""#', " " * indent)


def files(table: Table) -> dict[str, str]:
    statements = [statement for request in table.requests for statement in request.shell]
    topics = []
    for topic in SHELL_TOPICS:
        entries = "\n".join(entry(statement) for statement in statements if statement.topic == topic)
        topics.append(f"    static let {topic} =\n{literal(entries, 8)}\n")
    cases = [f'        case "{request.name}":\n{literal(description(request), 12)}' for request in table.requests]
    lines = [
        SWIFT_HEADER,
        "/// The statements of each help topic, and the description of each request.",
        "enum RequestHelp {",
        *topics,
        "    static func text(request name: String) -> String? {",
        "        switch name {",
        *cases,
        "        default: nil\n        }\n    }\n}\n",
    ]
    return {"Sources/Tools/NexaShell/Help/RequestHelp.swift": "\n".join(lines)}
