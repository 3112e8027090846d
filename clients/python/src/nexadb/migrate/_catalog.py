"""What MongoDB's collections, options and indexes become on the target. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from bson import Decimal128
from pymongo.errors import OperationFailure

from ..options import NAME
from ..pymongo._indexes import request_of
from ..types import Document
from ._report import BadUsage

#: Begins the names of the collections that the command uses for a moment.
SCRATCH = "_migrating_"
#: MongoDB's own bookkeeping, and what `$out`, a rename between databases and `convertToCapped` fill.
_INTERNAL = re.compile(r"system\.(views|profile|buckets\..*)|tmp\.agg_out\.[-0-9a-f]{36}|tmp\w{5}\.(renameCollection|convertToCapped\..*)")
#: These describe how MongoDB stores or builds an index. `nexadb import` ignores the same.
_WITHOUT_EFFECT = {"ns", "background", "dropDups", "storageEngine", "safe", "coarsestIndexedLevel", "finestIndexedLevel", "language_override"}
_HANDLED_OPTIONS = {"validator", "validationLevel", "validationAction", "changeStreamPreAndPostImages", "storageEngine", "indexOptionDefaults"}
_OPTION_LOSSES = {
    "capped": "a capped collection becomes an ordinary one, which grows without limit",
    "collation": "the default collation is left out: queries must name it, and ids compare by their bytes",
    "expireAfterSeconds": "the TTL of a clustered collection is left out",
}


class Selection:
    """The arguments `DATABASE` and `DATABASE.COLLECTION`."""

    def __init__(self, names: Iterable[str]):
        self.names = set(names)
        self.databases = sorted({name.partition(".")[0] for name in self.names})
        for name in self.names:
            database = name.partition(".")[0]
            if database in ("admin", "config", "local"):
                raise BadUsage(f"{database} is one of MongoDB's own databases, which cannot be migrated")
            if not NAME.fullmatch(database) or name.endswith("."):
                raise BadUsage(f"'{name}' is not DATABASE or DATABASE.COLLECTION; NexaDB's names match {NAME.pattern}")

    def has(self, database: str, name: str) -> bool:
        return (database in self.names or f"{database}.{name}" in self.names) and not _INTERNAL.fullmatch(name)

    def unmatched(self, collections: Iterable[tuple[str, str]]) -> list[str]:
        return sorted(self.names - {name for database, each in collections for name in (database, f"{database}.{each}")})


@dataclass
class Definition:
    """A collection as the target should have it in the end."""

    uuid: bytes
    database: str
    name: str
    #: The fields of CREATE_INDEX, by the name of the index.
    indexes: dict[str, Document] = field(default_factory=dict[str, Document])
    #: The fields of ALTER_COLLECTION.
    settings: Document = field(default_factory=dict[str, Any])

    @property
    def namespace(self) -> str:
        return f"{self.database}.{self.name}"


def definition_of(database: str, listed: Document, indexes: list[Document]) -> tuple[Definition | None, list[str]]:
    """For an entry of `listCollections`: what is carried over, and what is not."""
    name, options = listed["name"], listed.get("options", {})
    if listed["type"] != "collection":
        return None, [f"the {'time-series collection' if listed['type'] == 'timeseries' else listed['type']} is left out"]
    if name.startswith("system."):
        return None, ["the system collection is left out, because it has no change stream"]
    if not NAME.fullmatch(name) or name.startswith(SCRATCH):
        return None, [f"the collection is left out, because its name does not match {NAME.pattern}, or begins with {SCRATCH}"]
    definition, losses = Definition(bytes(listed["info"]["uuid"]), database, name), list[str]()
    for option, value in options.items():
        # The node stores every collection in the order of its ids, and the limits are part of `capped`.
        if value is not False and option not in _HANDLED_OPTIONS | {"clusteredIndex", "size", "max"}:
            losses.append(_OPTION_LOSSES.get(option, f"the option {option} is left out"))
    if options.get("validator"):
        level = options.get("validationLevel", "strict")
        if level == "off" or options.get("validationAction") == "warn":
            losses.append("the validator is left out, because it rejects nothing (validationLevel 'off' or validationAction 'warn')")
        else:
            definition.settings |= {"validator": options["validator"], "validation_level": level}
    if options.get("changeStreamPreAndPostImages", {}).get("enabled"):
        definition.settings["before_images"] = True
    for index in indexes:
        try:
            if (request := _index_request(index)) is not None:
                definition.indexes[index["name"]] = request
                losses += [f"the hidden index {index['name']} becomes an ordinary one"] if index.get("hidden") else []
        except OperationFailure as error:
            losses.append(f"the index {index['name']} is left out: {reason_of(error)}")
    return definition, losses


def reason_of(error: Exception) -> str:
    return str((error.details or {}).get("errmsg", error) if isinstance(error, OperationFailure) else error)


def _index_request(index: Document) -> Document | None:
    """MongoDB lists an index in another form than it takes one, and keeps numbers as they were given."""
    given = {name: value for name, value in index.items() if name not in _WITHOUT_EFFECT | {"hidden"}}
    keys = {path: kind if isinstance(kind, str) else -1 if _float(kind) < 0 else 1 for path, kind in index["key"].items()}
    if keys in ({"_id": 1}, {"_id": -1}):
        return None
    if "_fts" in keys:
        keys = {path: kind for path, kind in keys.items() if path not in ("_fts", "_ftsx")} | dict.fromkeys(index["weights"], "text")
        given.pop("sparse", None)
    if "expireAfterSeconds" in given:
        given["expireAfterSeconds"] = _float(given["expireAfterSeconds"]) // 1
    collation = given.pop("collation", {"locale": "simple"})
    # A TTL index takes none here. Unless it is unique or partial, that changes no result.
    is_needless = "expireAfterSeconds" in given and not given.get("unique") and "partialFilterExpression" not in given
    if collation["locale"] != "simple" and not is_needless:
        # `maxVariable` matters only with an `alternate` that is rejected anyway.
        given["collation"] = {name: value for name, value in collation.items() if name not in ("version", "maxVariable")}
    return request_of(given | {"key": keys})


def _float(number: Any) -> float:
    return float(number.to_decimal() if isinstance(number, Decimal128) else number)


def is_constraint(index: Document) -> bool:
    """Whether an index can reject a document."""
    return bool(index["unique"]) or any(kind == "2dsphere" for _, kind in index["keys"])


def renames(present: Mapping[bytes, tuple[str, str]], wanted: Mapping[bytes, Definition]) -> list[tuple[bytes, str]]:
    """The renames that give collections their wanted names, in order. One that is in the way of another steps aside first."""
    moving = [uuid for uuid, (_, name) in present.items() if name != wanted[uuid].name]
    needed = {(wanted[uuid].database, wanted[uuid].name) for uuid in moving}
    return [(uuid, SCRATCH + uuid.hex()) for uuid in moving if present[uuid] in needed] + [(uuid, wanted[uuid].name) for uuid in moving]
