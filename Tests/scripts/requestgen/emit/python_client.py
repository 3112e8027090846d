"""The constants and request builders of the Python client."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path

from ..model import Field, Request, Table, Type
from ..text import NOTICE, comma_lines, pascal, summary
from . import python_calls

HEADER = f"# {NOTICE}\n# fmt: off\n"
SCALARS = {
    "null": "None", "bool": "bool", "int": "int", "uint": "int", "float": "float", "string": "str", "key": "Key", "bytes": "bytes",
    "any": "Any", "document": "object",
}


def files(table: Table) -> dict[str, str]:
    folder = "clients/python/src/nexadb/_core"
    return {f"{folder}/messages.py": constants(table), f"{folder}/requests.py": builders(table)} | python_calls.files(table)


def call_sources(table: Table, root: Path) -> dict[str, str]:
    return python_calls.sources(table, root)


def names_tuple(names: tuple[str, ...], quote: str = '"') -> str:
    return "(" + ", ".join(quote + name + quote for name in names) + ("," if len(names) == 1 else "") + ")"


def constants(table: Table) -> str:
    requests = sorted(table.client_requests, key=lambda request: request.byte)

    def subset(name: str, comment: str, test: Callable[[Request], object]) -> str:
        members = comma_lines((f"Request.{request.name}" for request in requests if test(request)), "    ")
        return f"#: {comment}\n{name} = frozenset({{\n{members}\n}})"

    lines = [
        f'{HEADER}"""The message types of the NEXA protocol and their properties."""\n',
        "from enum import IntEnum\n",
        f"#: The oldest release that this client connects to.\nOLDEST_NODE = {table.oldest_node}\n\n",
        "class Request(IntEnum):",
        *(f"    {request.name} = 0x{request.byte:02X}" for request in requests),
        "\n",
        *(f"{response.name} = 0x{response.byte:02X}" for response in table.responses),
        f"RESPONSES = frozenset({{\n{comma_lines((response.name for response in table.responses), '    ')}\n}})\n",
        subset("READS", "Requests that take the read options.", lambda request: request.access == "read"),
        subset("WRITES", "Writes that take an `op_id`.", lambda request: request.field("op_id")),
        subset("UNRETRYABLE_WRITES", "Writes without an `op_id`.", lambda request: request.is_write and not request.field("op_id")),
        subset("STRICT", "Requests in which the server rejects unknown fields.", lambda request: request.strict),
        "\n#: The fields of the compact form, after the collection.\nNAMES: dict[int, tuple[str, ...]] = {",
        *(f"    Request.{request.name}: {names_tuple(request.compact[1:])}," for request in requests if request.compact),
        "}\n",
    ]
    return "\n".join(lines)


def annotation(table: Table, type: Type) -> str:
    parts = [annotation(table, argument) for argument in type.arguments]
    if type.name == "union":
        return " | ".join(dict.fromkeys(parts))
    if parts:
        return f"Sequence[{parts[0]}]" if type.name == "array" else f"Mapping[str, {parts[0]}]"
    definition = table.types.get(type.name)
    if definition and not definition.fields:
        return annotation(table, definition.alias or Type("string"))
    return SCALARS.get(type.name, "Mapping[str, Any]")


def option_fields(request: Request) -> list[Field]:
    """The fields that are neither positional nor added by `Engine`."""
    apart = {*request.compact, "op_id"} | {field.name for field in request.fields if field.name == "collection" and not field.optional}
    fields = [field for field in request.fields + request.common if field.name not in apart]
    return [field for field in fields if field.name not in ("database", "timeout_ms")]


def typed_dict(table: Table, name: str, fields: Iterable[Field]) -> str:
    lines = [f'    {name} = TypedDict("{name}", {{']
    for field in fields:
        type = annotation(table, field.type)
        lines.append(f'        "{field.name}": {f"{type} | None" if field.optional else f"Required[{type}]"},')
    return "\n".join([*lines, "    }, total=False)"])


def builder(request: Request, name: str, positional: tuple[str, ...], names: str) -> str:
    fields = option_fields(request)
    parameters = [f"{each}: bytes" for each in positional]
    if fields:
        default = " | None = None" if all(field.optional for field in fields) else ""
        parameters.append(f"options: {pascal(request.name)}Options{default}")
    return f'''def {name}({", ".join(parameters)}) -> Message:
    """{summary(request.help)}"""
    return Request.{request.name}, {names_tuple(positional, "")}, {"options" if fields else "None"}, {names}
'''


def builders(table: Table) -> str:
    options, functions = [], []
    for request in table.client_requests:
        if fields := option_fields(request):
            options.append(typed_dict(table, f"{pascal(request.name)}Options", fields))
        functions.append(builder(request, request.name.lower(), request.compact[1:], "None" if request.compact else "()"))
        functions += [builder(request, f"{request.name.lower()}_{key}", names, names_tuple(names)) for key, names in request.variants.items()]
    types, body = "\n\n".join(options), "\n\n".join(functions)
    return f'''{HEADER}# ruff: noqa: UP013
"""A builder for each request; `Engine.call` takes the result.

Positional arguments are encoded values. An option that is None is omitted. The option types exist
only for type checkers.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ..types import Key
from .messages import Request

#: The type, the encoded values, the options, and the names of the values (None: the compact form).
Message = tuple[Request, tuple[bytes, ...], Mapping[str, Any] | None, tuple[str, ...] | None]

if TYPE_CHECKING:
    from typing_extensions import Required, TypedDict

{types}


{body}'''
