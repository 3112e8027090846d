"""The fields that each command may have, and their counterparts in requests. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, cast

from bson import ObjectId, Regex

from ..types import Document
from ._errors import BAD_VALUE, COMMAND_NOT_FOUND, failure, unsupported

#: `comment` only labels a command, and the stable API has a single version.
_COMMON = "$db $readPreference lsid txnNumber autocommit startTransaction readConcern writeConcern maxTimeMS comment apiVersion"
#: By the name of the command in lower case. Some have no effect on a node: it decides by itself
#: whether to use the disk, has no shards, and lists only what the user may read.
_FIELDS = {
    "aborttransaction": "",
    "aggregate": "pipeline cursor hint collation allowDiskUse",
    "buildinfo": "",
    "bulkwrite": "ops nsInfo errorsOnly ordered",
    "collmod": "validator validationLevel changeStreamPreAndPostImages index",
    "collstats": "",
    "committransaction": "",
    "count": "query hint collation skip limit",
    "create": "validator validationLevel changeStreamPreAndPostImages",
    "createindexes": "indexes",
    "dbstats": "",
    "delete": "deletes ordered",
    "distinct": "key query hint collation",
    "drop": "",
    "dropdatabase": "",
    "dropindexes": "index",
    "explain": "verbosity",
    "find": "filter sort projection skip limit hint collation batchSize singleBatch allowDiskUse allowPartialResults",
    "findandmodify": "query sort remove update new fields upsert hint collation arrayFilters",
    "getmore": "collection batchSize",
    "hello": "",
    "insert": "documents ordered",
    "ismaster": "",
    "killcursors": "cursors",
    "listcollections": "filter nameOnly authorizedCollections cursor",
    "listdatabases": "filter nameOnly authorizedDatabases",
    "listindexes": "cursor",
    "ping": "",
    "renamecollection": "to dropTarget",
    "update": "updates ordered",
}
_ACCEPTED = {name: frozenset(f"{_COMMON} {fields}".split()) for name, fields in _FIELDS.items()}
#: The values of unsupported options that ask for nothing, besides None and False.
_DEFAULTS: Document = {
    "validationAction": "error",
    "scale": 1,
    "caseFirst": "off",
    "alternate": "non-ignorable",
    "language_override": "language",
    "maxStalenessSeconds": -1,
    "tags": [{}],
}
_READ_CONCERNS = {"local": "local", "available": "local", "majority": "committed", "linearizable": "linearizable"}


def check_fields(fields: Mapping[str, Any], accepted: frozenset[str] | set[str], subject: str) -> None:
    """Refuses any option that would otherwise be ignored."""
    for name, value in fields.items():
        if name not in accepted and name != subject and value is not None and value is not False and value != _DEFAULTS.get(name):
            raise unsupported(f"the option {name} of {subject}")


def checked_name(command: Document) -> str:
    """The name of a supported command, in lower case."""
    name = next(iter(command))
    accepted = _ACCEPTED.get(name.lower())
    if accepted is None:
        raise unsupported(f"the command {name}", COMMAND_NOT_FOUND)
    check_fields(command, accepted, name)
    return name.lower()


def document_in(fields: Mapping[str, Any], name: str) -> Document:
    """A field that is a document; empty if it is missing."""
    value = fields.get(name)
    if value is not None and not isinstance(value, dict):
        raise failure(BAD_VALUE, f"{name} must be a document, not {type(value).__name__}")
    return cast("Document", value or {})


def documents_in(fields: Mapping[str, Any], name: str) -> list[Document]:
    values = fields.get(name)
    if not isinstance(values, list) or not all(isinstance(each, dict) for each in cast("list[object]", values)):
        raise failure(BAD_VALUE, f"{name} must be an array of documents")
    return cast("list[Document]", values)


def count_in(fields: Mapping[str, Any], name: str) -> int | None:
    value = fields.get(name)
    if value is not None and (not isinstance(value, (int, float)) or not 0 <= value < 2**63 or value % 1):
        raise failure(BAD_VALUE, f"{name} must be a non-negative integer, not {value!r}")
    return None if value is None else int(value)


def concerns(command: Document) -> Document:
    """The options of a request for the read and write concerns of a command."""
    options: Document = {}
    if "writeConcern" in command:
        concern = document_in(command, "writeConcern")
        check_fields(concern, {"w", "j", "fsync", "wtimeout"}, "writeConcern")
        # With `w: 0` the client still waits for the leader, and PyMongo drops the response.
        options["w"], options["wtimeout_ms"] = 1 if concern.get("w") == 0 else concern.get("w"), concern.get("wtimeout")
        options["durability"] = "disk" if concern.get("j") or concern.get("fsync") else None
    if "readConcern" in command and "autocommit" not in command:
        concern = document_in(command, "readConcern")
        check_fields(concern, {"level"}, "readConcern")
        if (level := concern.get("level")) is not None and level not in _READ_CONCERNS:
            raise unsupported(f"the read concern {level} outside a transaction")
        options["read_concern"] = None if level is None else _READ_CONCERNS[level]
    return options


def read_preference(command: Document) -> tuple[str, int | None]:
    """The mode, and the maximum staleness in milliseconds."""
    preference = document_in(command, "$readPreference")
    check_fields(preference, {"mode", "maxStalenessSeconds"}, "readPreference")
    return preference.get("mode", "primary"), preference.get("maxStalenessSeconds", 0) * 1000 or None


def collation_of(fields: Mapping[str, Any]) -> Document | None:
    if fields.get("collation") is None:
        return None
    given = document_in(fields, "collation")
    names = {"locale": "locale", "strength": "strength", "numericOrdering": "numeric_ordering"}
    check_fields(given, set(names), "collation")
    return {ours: given[theirs] for theirs, ours in names.items() if theirs in given}


def key_in(filters: Document) -> object:
    """The key if the filter is an equality with one, otherwise None."""
    key: object = filters.get("_id") if len(filters) == 1 else None
    return key if type(key) is ObjectId or type(key) is int or (type(key) is str and 0 < len(key) <= 256) else None


def any_order(fields: Document) -> Document:
    """The option `any_order` for a request with these fields, if MongoDB promises it no order.

    It is omitted for one `_id`, where it would only make the request longer, and for the hint that
    stands for the `$natural` order.
    """
    if fields.get("sort") is not None or fields.get("many") or fields.get("hint") == "none":
        return {}
    filters = fields.get("filters")
    is_point = isinstance(filters, dict) and not isinstance(cast("Document", filters).get("_id", {}), (dict, Regex))
    return {} if is_point else {"any_order": True}


def matches(filters: Document, row: Mapping[str, str], subject: str) -> bool:
    """Evaluates a filter on the strings in `row`, for listings, which the node does not filter, and the names of operations."""
    for name in filters.keys() - row.keys():
        raise unsupported(f"a filter on {name} in {subject}")
    return all([_satisfies(row[name], condition, subject) for name, condition in filters.items()])  # noqa: C419 - checks each condition


def _satisfies(text: str, condition: Any, subject: str) -> bool:
    if isinstance(condition, Regex):
        pattern = cast("Regex[str]", condition)
        try:
            return re.search(pattern.pattern, text, pattern.flags) is not None
        except (re.error, ValueError) as error:
            raise failure(BAD_VALUE, f"invalid regular expression in {subject}: {error}") from None
    if not isinstance(condition, dict):
        return bool(text == condition)
    operators = cast("Document", condition)
    results = [bool(operators)]
    for name, operand in operators.items():
        if name in ("$eq", "$ne"):
            results.append((text == operand) == (name == "$eq"))
        elif name in ("$in", "$nin") and isinstance(operand, list):
            results.append(any(_satisfies(text, each, subject) for each in cast("list[Any]", operand)) == (name == "$in"))
        elif name == "$not":
            results.append(not _satisfies(text, operand, subject))
        elif name == "$regex":
            results.append(_satisfies(text, Regex(operand, operators.get("$options", "")) if isinstance(operand, str) else operand, subject))
        elif name != "$options":
            raise unsupported(f"the operator {name} in {subject}")
    return all(results)
