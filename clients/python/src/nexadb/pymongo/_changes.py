"""The `$changeStream` stage as a subscription, and change events in MongoDB's form. Does no I/O."""

from __future__ import annotations

from bson import Timestamp

from ..types import Document
from ._commands import check_fields, document_in, matches
from ._errors import BAD_VALUE, failure, unsupported
from ._values import Decoder

_OPERATIONS = {"dropCollection": "drop", "renameCollection": "rename"}
_SUBJECT = "a change stream"


def token_of(token: bytes) -> Document:
    return {"_data": token.hex()}


class Subscription:
    def __init__(self, database: str, collection: str | None, pipeline: list[Document]):
        options = document_in(pipeline[0], "$changeStream")
        check_fields(options, {"fullDocument", "resumeAfter", "startAfter", "allChangesForCluster"}, _SUBJECT)
        mode = options.get("fullDocument", "default")
        if mode not in ("default", "updateLookup", "whenAvailable", "required"):
            raise failure(BAD_VALUE, f"{mode!r} is not a value of fullDocument")
        self._has_documents = mode != "default"
        self._database, self._collection = None if options.get("allChangesForCluster") else database, collection
        for stage in pipeline[1:]:
            for name in stage.keys() - {"$match"}:
                raise unsupported(f"the stage {name} in {_SUBJECT}")
        self._filters = [document_in(stage, "$match") for stage in pipeline[1:]]
        # Refuses an unsupported filter now, and not at the first event.
        self._matches("", {})
        self.fields: Document = {"database": self._database, "collection": collection, "resume_after": _position(options)}
        #: Whether the stream was invalidated.
        self.is_over = False

    def _matches(self, operation: str, namespace: Document) -> bool:
        row = {"operationType": operation, "ns.db": namespace.get("db", ""), "ns.coll": namespace.get("coll", "")}
        return all([matches(each, row, _SUBJECT) for each in self._filters])  # noqa: C419 - checks each filter

    def events(self, change: Document, decoder: Decoder) -> list[Document]:
        """The events for one of the node's."""
        operation: str = _OPERATIONS.get(change["operationType"]) or change["operationType"]
        if operation == "update" and "updateDescription" not in change:
            operation = "replace"
        seconds = change["timestamp"]
        wall_time = decoder.date(int(seconds), int(seconds % 1 * 1e9))
        head: Document = {"_id": token_of(change["resume_token"]), "operationType": operation}
        head |= {"clusterTime": Timestamp(int(seconds), change["lsn"] & 0xFFFF_FFFF), "wallTime": wall_time}
        event = head | {name: change[name] for name in ("ns", "to", "documentKey") if change.get(name) is not None}
        if operation in ("insert", "replace") or (operation == "update" and self._has_documents):
            if change.get("fullDocument") is None:
                raise unsupported("a change event that exceeds the frame size")
            event["fullDocument"] = change["fullDocument"]
        if operation == "update":
            event["updateDescription"] = {"updatedFields": {}, "removedFields": [], "truncatedArrays": []} | change["updateDescription"]
        events = [event] if self._matches(operation, change["ns"]) else []
        ends = ("drop", "rename", "dropDatabase") if self._collection else ("dropDatabase",) if self._database else ()
        if operation in ends:
            self.is_over = True
            events += [head | {"operationType": "invalidate"}] if self._matches("invalidate", {}) else []
        return events


def _position(options: Document) -> bytes | None:
    token = document_in(options, "resumeAfter") or document_in(options, "startAfter")
    try:
        return bytes.fromhex(token["_data"]) if token else None
    except (KeyError, TypeError, ValueError):
        raise failure(BAD_VALUE, f"{token!r} is not a resume token") from None
