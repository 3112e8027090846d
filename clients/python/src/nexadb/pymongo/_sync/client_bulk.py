# Written by tools/make_sync.py from _async/client_bulk.py: change that file.
"""`bulkWrite`, the command of a client's `bulk_write`: each operation runs as a write command of its own."""

from __future__ import annotations

from ...types import Document
from .._commands import documents_in
from .._errors import BAD_VALUE, failure
from . import writes
from .context import Context
from .cursors import exhausted

_RENAMED = {"filter": "q", "updateMods": "u"}
_COUNTS = {"insert": "nInserted", "update": "nMatched", "delete": "nDeleted"}


def _command(operation: Document, namespaces: list[Document]) -> tuple[str, str, Document]:
    """The name, the namespace and the statements of the command for an operation."""
    name, index = next(iter(operation.items()), ("", None))
    if name not in _COUNTS or index not in range(len(namespaces)):
        raise failure(BAD_VALUE, "an operation of bulkWrite begins with insert, update or delete, and an index of nsInfo")
    statement = {_RENAMED.get(field, field): value for field, value in operation.items() if field != name}
    if name == "delete":
        statement["limit"] = 0 if statement.pop("multi", False) else 1
    statements = {"documents": [statement.get("document")]} if name == "insert" else {f"{name}s": [statement]}
    return name, str(namespaces[int(operation[name])].get("ns")), statements


def bulk_write(context: Context) -> Document:
    command = context.command
    namespaces = documents_in(command, "nsInfo")
    total: Document = dict.fromkeys(("nErrors", "nInserted", "nMatched", "nModified", "nUpserted", "nDeleted"), 0)
    results: list[Document] = []
    for index, (name, namespace, statements) in enumerate([_command(each, namespaces) for each in documents_in(command, "ops")]):
        context.database, _, context.collection = namespace.partition(".")
        context.command = statements
        response = writes.COMMANDS[name](context)
        # A failed change of many documents keeps its earlier batches.
        total["nUpserted" if "upserted" in response else _COUNTS[name]] += response["n"]
        total["nModified"] += response.get("nModified", 0)
        if "writeErrors" in response:
            total["nErrors"] += 1
            (error,) = response["writeErrors"]
            del error["index"]
            results.append({"ok": 0.0, "idx": index, "n": 0, **error})
            if command.get("ordered", True) or context.is_in_transaction:
                break
            continue
        result: Document = {"ok": 1.0, "idx": index, **response}
        if "upserted" in response:
            result["upserted"] = {"_id": response["upserted"][0]["_id"]}
        if not command.get("errorsOnly"):
            results.append(result)
    return exhausted("admin.$cmd.bulkWrite", results) | total


COMMANDS = {"bulkwrite": bulk_write}
