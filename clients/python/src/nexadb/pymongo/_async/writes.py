"""The commands that write documents. An error of one statement is part of the response, as in MongoDB."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, cast

from pymongo.errors import OperationFailure

from ..._core.by_filter import changed_before
from ..._core.calls import array_header
from ..._core.messages import Request
from ...errors import ServerError
from ...types import Document
from .._commands import any_order, check_fields, document_in, documents_in
from .._errors import BAD_VALUE, DUPLICATE_KEY, FAILED_TO_PARSE, WRITE_ERRORS, code_of, failure
from .._indexes import ID_INDEX
from .._values import Packed, pack
from .context import Context

#: Requests stay well below the frame size, unless one document is larger.
_REQUEST_BYTE_COUNT = 4 << 20
_UPDATE_FIELDS = frozenset({"q", "u", "multi", "upsert", "arrayFilters", "sort", "hint", "collation"})
_DELETE_FIELDS = frozenset({"q", "limit", "hint", "collation"})


async def write_error(context: Context, error: ServerError | OperationFailure, change: Document | None = None) -> Document:
    """The fields of a write error. An error that concerns the whole command is raised again."""
    code = code_of(error) if isinstance(error, ServerError) else error.code
    if code not in WRITE_ERRORS:
        raise error
    if isinstance(error, OperationFailure):
        return {"code": code, "errmsg": (error.details or {})["errmsg"]}
    if code != DUPLICATE_KEY:
        return {"code": code, "errmsg": str(error)}
    name = error.details.get("index") or ID_INDEX
    pattern = {"_id": 1} if name == ID_INDEX else await context.key_pattern(name)
    message = f"E11000 duplicate key error collection: {context.namespace} index: {name}: {error}"
    values = _key_value(pattern, change or {})
    return {"code": code, "errmsg": message, "keyPattern": pattern} | ({"keyValue": context.backend.decoder(pack(values))} if values else {})


def _key_value(pattern: Document, change: Document) -> Document | None:
    """The duplicate values, if the request spells them out. The node names only the document."""
    updates = change.get("updates")
    assigned = document_in(cast("Document", updates), "$set") if isinstance(updates, dict) else {}
    if "data" in change and ("_id" in change["data"] or "_id" not in pattern):
        values = {path: _value_at(change["data"], path) for path in pattern}
    elif assigned.keys() >= pattern.keys():
        values = {path: assigned[path] for path in pattern}
    else:
        return None
    return None if any(isinstance(each, list) for each in values.values()) else values


def _value_at(value: Any, path: str) -> Any:
    """Stops at an array, of which it is unknown which element conflicts."""
    for name in path.split("."):
        if not isinstance(value, list):
            value = cast("Document", value).get(name) if isinstance(value, dict) else None
    return cast("Any", value)


def _response(fields: Document, errors: list[Document]) -> Document:
    return {**fields, "writeErrors": errors} if errors else fields


def _parts(documents: list[Document]) -> Iterator[tuple[int, list[bytes] | OperationFailure]]:
    """The index of the first document of each request with its documents, or that of an invalid one with its error."""
    start, byte_count = 0, 0
    part: list[bytes] = []
    for index, document in enumerate(documents):
        try:
            packed: bytes | OperationFailure = pack(document)
        except OperationFailure as error:
            packed = error
        if part and (isinstance(packed, OperationFailure) or byte_count + len(packed) > _REQUEST_BYTE_COUNT):
            yield start, part
            start, part, byte_count = index, [], 0
        if isinstance(packed, OperationFailure):
            yield index, packed
            start = index + 1
        else:
            part.append(packed)
            byte_count += len(packed)
    if part:
        yield start, part


async def _insert(context: Context, part: list[bytes], is_ordered: bool) -> tuple[int, list[tuple[int, ServerError]]]:
    """The number of inserted documents, and the errors by their index."""
    if len(part) == 1:
        try:
            await context.run(context.call(Request.CREATE, {"data": Packed(part[0]), "return": "id"}))
        except ServerError as error:
            return 0, [(0, error)]
        return 1, []
    documents = Packed(array_header(len(part)) + b"".join(part))
    result = await context.ask(Request.BATCH_WRITE, documents=documents, atomic=False, ordered=is_ordered)
    errors = result.get("errors", ())
    return result["count"], [(each["index"], ServerError(each["code"], each["error"], {"index": each.get("index_name")})) for each in errors]


async def insert(context: Context) -> Document:
    is_ordered, total = bool(context.command.get("ordered", True)), 0
    errors: list[Document] = []
    documents = documents_in(context.command, "documents")
    for start, part in _parts(documents):
        count, failed = (0, [(0, part)]) if isinstance(part, OperationFailure) else await _insert(context, part, is_ordered)
        total += count
        for index, error in failed:
            errors.append({"index": start + index, **await write_error(context, error, {"data": documents[start + index]})})
        if errors and (is_ordered or context.is_in_transaction):
            break
    return _response({"n": total}, errors)


def change_of(update: Any, array_filters: object) -> Document:
    """The field of a request for update operators, a pipeline or a replacement."""
    is_pipeline = isinstance(update, list)
    document = {} if is_pipeline else document_in({"the update": update}, "the update")
    has_operators = next(iter(document), "").startswith("$")
    for name in document:
        # The node would set a plain field beside operators, and take `$arrayFilters` for one.
        if name.startswith("$") != has_operators or name == "$arrayFilters":
            raise failure(FAILED_TO_PARSE, f"an update has either operators or the fields of a replacement, and {name} does not fit")
    if array_filters and not has_operators:
        raise failure(BAD_VALUE, "arrayFilters need update operators")
    if has_operators:
        return {"updates": {**document, "$arrayFilters": array_filters} if array_filters else document}
    return {"updates": update} if is_pipeline else {"data": document}


def _add_counts(total: Document, matched: int, modified: int) -> None:
    total["n"] += matched
    if "nModified" in total:
        total["nModified"] += modified


async def _by_filter(context: Context, kind: Request, fields: Document, total: Document) -> object:
    """Adds the counts to `total`, and returns the key of an upserted document. A change of many documents may take several requests."""
    fields = fields | any_order(fields)
    while True:
        try:
            result = await context.run(context.call(kind, fields), decode=context.backend.decoder.progress)
        except ServerError as error:
            _add_counts(total, *changed_before(error))
            raise
        count = result.get("matched", 0) + result.get("deleted", 0)
        _add_counts(total, count, result.get("modified", 0))
        if result["done"]:
            return result.get("upserted_id")
        fields = {**fields, "start_after": result["next"], "upsert": None if count else fields.get("upsert")}


async def update(context: Context) -> Document:
    statements = documents_in(context.command, "updates")
    for statement in statements:
        check_fields(statement, _UPDATE_FIELDS, "update")
    total: Document = {"n": 0, "nModified": 0}
    errors: list[Document] = []
    for index, statement in enumerate(statements):
        fields: Document = {}
        try:
            fields = {"filters": statement.get("q"), **change_of(statement.get("u"), statement.get("arrayFilters"))}
            fields |= {"many": statement.get("multi") or None, "upsert": statement.get("upsert") or None, "sort": statement.get("sort")}
            key = await _by_filter(context, Request.UPDATE_BY_FILTER, fields | await context.planning(statement), total)
            if key is not None:
                total["n"] += 1
                total.setdefault("upserted", []).append({"index": index, "_id": key})
        except (ServerError, OperationFailure) as error:
            errors.append({"index": index, **await write_error(context, error, fields)})
            if context.command.get("ordered", True) or context.is_in_transaction:
                break
    return _response(total, errors)


async def delete(context: Context) -> Document:
    statements = documents_in(context.command, "deletes")
    for statement in statements:
        check_fields(statement, _DELETE_FIELDS, "delete")
        if statement.get("limit") not in (0, 1):
            raise failure(BAD_VALUE, "the limit of a delete must be 0 or 1")
    total: Document = {"n": 0}
    errors: list[Document] = []
    for index, statement in enumerate(statements):
        try:
            fields = {"filters": statement.get("q"), "many": statement["limit"] == 0 or None, **await context.planning(statement)}
            await _by_filter(context, Request.DELETE_BY_FILTER, fields, total)
        except (ServerError, OperationFailure) as error:
            errors.append({"index": index, **await write_error(context, error)})
            if context.command.get("ordered", True) or context.is_in_transaction:
                break
    return _response(total, errors)


async def find_and_modify(context: Context) -> Document:
    command = context.command
    fields = {"filters": document_in(command, "query"), "sort": command.get("sort") or None, "projection": command.get("fields") or None}
    fields |= {"return": "after" if command.get("new") else "before", "upsert": command.get("upsert") or None}
    if bool(command.get("remove")) == ("update" in command):
        raise failure(BAD_VALUE, "findAndModify takes either an update or remove")
    if "update" in command:
        fields |= change_of(command["update"], command.get("arrayFilters"))
    kind = Request.UPDATE_BY_FILTER if "update" in command else Request.DELETE_BY_FILTER
    try:
        fields |= await context.planning(command)
        result = await context.run(context.call(kind, fields | any_order(fields)))
    except ServerError as error:
        details = await write_error(context, error, fields)
        raise failure(details.pop("code"), details.pop("errmsg"), **details) from None
    outcome: Document = {"n": result["deleted"]} if "deleted" in result else {"n": result["matched"], "updatedExisting": result["matched"] > 0}
    if result.get("upserted_id") is not None:
        outcome |= {"n": 1, "upserted": result["upserted_id"]}
    return {"lastErrorObject": outcome, "value": result.get("document")}


COMMANDS = {"insert": insert, "update": update, "delete": delete, "findandmodify": find_and_modify}
