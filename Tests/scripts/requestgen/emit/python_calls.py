"""The administrative methods of the Python clients, and the types of their arguments and results."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path

from ..model import GRANTS, Call, Field, Fields, Table, Type
from ..text import NOTICE, comma_lines, pascal, plain, wrap

PACKAGE = "clients/python/src/nexadb"
HEADER = f"# {NOTICE}\n# fmt: off\n"
#: The calls of the scope `node` add the node's address to their results, and are written by hand here.
NODES = f"{PACKAGE}/_async/nodes.py"
SCALARS = {"null": "None", "bool": "bool", "int": "int", "uint": "int", "float": "float", "string": "str", "bytes": "bytes", "key": "Any", "any": "Any"}
#: The methods of a collection. Its other calls are methods of the client.
ON_COLLECTION = {
    "describe_collection": "describe", "alter_collection": "alter", "rename_collection": "rename", "drop_collection": "drop",
    "collection_stats": "stats", "split_points": "split_points", "alter_index": "alter_index", "drop_index": "drop_index",
    "list_indexes": "list_indexes", "drop_channel": "drop_channel", "list_channels": "list_channels",
}
#: Those that the client has too.
ON_BOTH = ("drop_collection", "collection_stats", "list_channels")
#: The client's methods whose first parameter, `name`, is their database or collection.
NAMED = ("create_database", "alter_database", "rename_database", "drop_database", "database_stats", "create_collection", "drop_collection", "collection_stats")
#: Options that may be positional, with their defaults.
POSITIONAL = {("create_user", "role"): '"read"'}
#: Boolean options for which False is not the default.
THREE_VALUED = {("alter_collection", "before_images"), ("database_stats", "scan"), ("collection_stats", "scan")}
#: Methods that return only this field of the call's result.
ONLY = {"create_consumer": "created"}


@dataclass(frozen=True)
class Owner:
    """The class of a method."""

    is_collection: bool
    is_async: bool


def files(table: Table) -> dict[str, str]:
    methods = {f"{PACKAGE}/{folder}/administration.py": module(table, folder == "_async") for folder in ("_async", "_sync")}
    return methods | {f"{PACKAGE}/administration.py": types(table)}


def sources(table: Table, root: Path) -> dict[str, str]:
    return {
        call.name: (root / NODES).read_text() if call.scope == "node" else method(call, Owner(not is_on_client(call), True))
        for call in table.calls
    }


def is_on_client(call: Call) -> bool:
    return call.name not in ON_COLLECTION or call.name in ON_BOTH


def annotation(type: Type, is_argument: bool = False, prefix: str = "") -> str:
    parts = [annotation(each, is_argument, prefix) for each in type.arguments]
    sequence, mapping = ("Sequence", "Mapping") if is_argument else ("list", "dict")
    if parts:
        return {"union": " | ".join(parts), "array": f"{sequence}[{parts[0]}]", "map": f"{mapping}[str, {parts[0]}]"}[type.name]
    return prefix + type.name if type.name[0].isupper() else SCALARS.get(type.name, f"{mapping}[str, Any]")


def result_field(call: Call) -> Field | None:
    if isinstance(call.result, Type):
        return None
    return call.result[0] if len(call.result) == 1 else next((each for each in call.result if each.name == ONLY.get(call.name)), None)


def record_name(call: Call) -> str | None:
    """The name of the TypedDict of a method that returns the whole response."""
    if call.scope == "node" or isinstance(call.result, Type) or not call.result or result_field(call):
        return None
    return pascal(call.name) + ("" if call.name.endswith("stats") else "Result")


def typed_dict(name: str, help: str, fields: Fields) -> str:
    lines = [f"class {name}(TypedDict):", f'    """{plain(help)}"""\n']
    for field in fields:
        type = annotation(field.type)
        lines += [wrap(plain(field.help), indent="    #: "), f"    {field.name}: {f'NotRequired[{type}]' if field.optional else type}"]
    return "\n".join(lines)


def types(table: Table) -> str:
    enumerations = [
        f"#: {plain(each.help)}\n{each.name} = Literal[{', '.join(map(quoted, each.values))}]" for each in table.call_types if each.values
    ]
    records = [typed_dict(each.name, each.help, each.fields) for each in table.call_types if each.fields]
    for call in table.calls:
        if (name := record_name(call)) and isinstance(call.request.response, tuple):
            records.append(typed_dict(name, f"The result of the request {call.request.name}.", call.request.response))
    head = f'''{HEADER}"""The types of the arguments and results of administrative calls. At run time they are strings and dicts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, TypedDict

if TYPE_CHECKING:
    from typing_extensions import NotRequired

'''
    return head + "\n\n\n".join(["\n".join(enumerations), *records]) + "\n"


def quoted(text: str) -> str:
    return f'"{text}"'


def is_flag(call: Call, field: Field) -> bool:
    return field.optional and field.type.name == "bool" and (call.name, field.name) not in THREE_VALUED


def parameters(call: Call, owner: Owner) -> list[str]:
    positional, keywords = ["self"], []
    is_named = call.name in NAMED and not owner.is_collection
    if is_named:
        positional.append("name: str" if call.request.is_write or call.scope == "collection" else "name: str | None = None")
    for field in call.arguments:
        declared = f"{field.name}: {annotation(field.type, True, 'types.')}"
        if not field.optional:
            positional.append(declared)
        elif default := POSITIONAL.get((call.name, field.name)):
            positional.append(f"{declared} = {default}")
        else:
            keywords.append(f"{declared} = False" if is_flag(call, field) else f"{declared} | None = None")
    if not owner.is_collection and (call.scope == "collection" or (call.scope == "database" and not is_named)):
        keywords.append("database: str | None = None")
    return positional + (["*", *keywords] if keywords else [])


def value(call: Call, field: Field) -> str:
    if field.name in ("name", "username"):
        return f'named("{field.name if field.name == "username" else call.name.partition("_")[2]}", {field.name})'
    if field.type == GRANTS:
        return f"checked_grants({field.name})"
    return f"{field.name} or None" if is_flag(call, field) else field.name


def docstring(call: Call) -> str:
    text = plain(call.request.help)
    paragraphs = [wrap('"""' + text.partition(" `name` is a synonym")[0], indent=" " * 8)]
    notes = [f"`{field.name}`: {plain(field.help)}" for field in call.arguments if field.name not in ("name", "username")]
    if (field := result_field(call)) and field.type.name == "bool":
        notes.append(f"Returns {field.help}" if field.help.startswith("False") else f"Returns: {plain(field.help)}")
    if notes:
        paragraphs.append("\n".join(wrap(note, indent=" " * 8) for note in notes))
    whole = "\n\n".join(paragraphs)
    return whole + ('\n        """' if "\n" in whole else '"""')


def request_lines(call: Call, owner: Owner) -> tuple[list[str], str]:
    """The statements that prepare the request, and the expression that sends it."""
    entries = [f'"{field.name}": {value(call, field)}' for field in call.arguments]
    fields = "{" + ", ".join(entries) + "}" if entries else ""
    if len(fields) > 70:
        fields = "{\n" + comma_lines(entries, " " * 12) + ",\n        }"
    lines = [f"message = requests.{call.request.name.lower()}({fields})"]
    is_subject = call.scope == "database" and call.name in NAMED
    database = "self.database" if owner.is_collection else "name" if is_subject else "database"
    if call.request.is_write and call.scope != "cluster":
        lines.append(f'{"named" if is_subject else "check_optional_name"}("database", {database})')
    if owner.is_collection:
        lines += ['named("collection", self.name)', "call = self._call(message)"]
    if second := call.second_database:
        check = f"await self._runner.check_rename({database}, {second}, {'self._timeout_ms' if owner.is_collection else 'None'})"
        lines += [check] if second in (field.name for field in call.required) else [f"if {second}:", f"    {check}"]
    if owner.is_collection:
        return lines, "document_of(await self._result(call))"
    scope = {"cluster": "", "database": f", database={database}", "collection": ', collection=named("collection", name), database=database'}
    return lines, f"await self._map(message{scope[call.scope]})"


def method(call: Call, owner: Owner) -> str:
    if owner.is_collection:
        call = replace(call, arguments=tuple(field for field in call.arguments if field.name != "all_databases"))
    elif call.scope == "collection" and call.name not in NAMED:
        call = replace(call, scope="database")
    lines, send = request_lines(call, owner)
    if field := result_field(call):
        result = annotation(field.type, prefix="types.")
        lines.append(f'return cast("{result}", field_of({send}, "{field.name}"))')
    elif name := record_name(call):
        result = f"types.{name}"
        lines.append(f'return cast("{result}", {send})')
    else:
        result = annotation(call.result) if isinstance(call.result, Type) else "None"
        lines.append(send if result == "None" else f"return {send}")
    declared = parameters(call, owner)
    listed = ", ".join(declared) if len(", ".join(declared)) < 80 else f"\n{comma_lines(declared, ' ' * 8)},\n    "
    head = f"    async def {ON_COLLECTION[call.name] if owner.is_collection else call.name}({listed}) -> {result}:"
    body = "\n".join(" " * 8 + line for line in lines)
    if not owner.is_async:
        head, body = head.replace("async ", ""), body.replace("await ", "")
    return f"{head}\n{docstring(call)}\n{body}"


def module(table: Table, is_async: bool) -> str:
    prefix, calls = "Async" if is_async else "", [call for call in table.calls if call.scope != "node"]
    on_client = (method(call, Owner(False, is_async)) for call in calls if is_on_client(call))
    on_collection = (method(call, Owner(True, is_async)) for call in calls if call.name in ON_COLLECTION)
    client, collection = "\n\n".join(on_client), "\n\n".join(on_collection)
    return f'''{HEADER}"""The administrative methods of a client and of a collection."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from .. import administration as types
from .._core import requests
from .._core.arguments import check_optional_name, checked_grants, document_of, field_of, named
from .collection_base import {prefix}CollectionBase
from .nodes import {prefix}Nodes

T = TypeVar("T")


class {prefix}Administration({prefix}Nodes):
{client}


class {prefix}CollectionAdministration({prefix}CollectionBase[T]):
{collection}
'''
