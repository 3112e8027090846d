"""The `$changeStream` stage as a subscription, and change events in MongoDB's form. Does no I/O."""

from __future__ import annotations

from bson import Timestamp

from ..types import Document
from ._commands import check_fields, document_in
from ._errors import BAD_VALUE, HISTORY_LOST, NO_MATCHING_DOCUMENT, failure, unsupported
from ._event_filter import BEFORE, OPERATIONS, SUBJECT, EventFilter
from ._event_projection import EventProjection
from ._values import Decoder, pack


def token_of(token: bytes) -> Document:
    return {"_data": token.hex()}


class Subscription:
    def __init__(self, database: str, collection: str | None, pipeline: list[Document]):
        options = document_in(pipeline[0], "$changeStream")
        check_fields(options, {"fullDocument", BEFORE, "resumeAfter", "startAfter", "allChangesForCluster"}, SUBJECT)
        self._has_documents = _mode(options, "fullDocument", "default", "updateLookup") != "default"
        self._before_mode = _mode(options, BEFORE, "off")
        has_before = self._before_mode != "off"
        self._database, self._collection = None if options.get("allChangesForCluster") else database, collection
        filters, self._projections = _stages(pipeline[1:])
        #: The encoded options by which the node selects events and fields.
        self.selection: dict[str, bytes] = {}
        self._shows_invalidate = True
        if filters:
            event_filters, self._shows_invalidate = EventFilter(self._has_documents, has_before).translate({"$and": filters})
            self.selection["event_filters"] = pack(event_filters)
        if self._projections and (projection := self._projections[0].pushed_down(has_before)):
            self.selection["projection"] = pack(projection)
        self.fields: Document = {"database": self._database, "collection": collection, "resume_after": _position(options)}
        self.fields["before_images"] = has_before
        #: Whether the stream was invalidated.
        self.is_over = False

    def events(self, change: Document, decoder: Decoder) -> list[Document]:
        """The events for one of the node's."""
        operation: str = OPERATIONS.get(change["operationType"]) or change["operationType"]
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
        if operation in ("update", "replace", "delete") and self._before_mode != "off":
            event[BEFORE] = change.get(BEFORE)
            if event[BEFORE] is None and self._before_mode == "required":
                raise failure(NO_MATCHING_DOCUMENT, "an event lacks the required pre-image: enable changeStreamPreAndPostImages")
        events = [] if change.get("excluded") else [event]
        ends = ("drop", "rename", "dropDatabase") if self._collection else ("dropDatabase",) if self._database else ()
        if operation in ends:
            self.is_over = True
            events += [head | {"operationType": "invalidate"}] if self._shows_invalidate else []
        for projection in self._projections:
            events = [projection.apply(each) for each in events]
        return events


def _mode(options: Document, name: str, default: str, *others: str) -> str:
    mode: str = options.get(name, default)
    if mode not in (default, *others, "whenAvailable", "required"):
        raise failure(BAD_VALUE, f"{mode!r} is not a value of {name}")
    return mode


def _stages(pipeline: list[Document]) -> tuple[list[Document], list[EventProjection]]:
    """The filters of `$match`, without empty ones, and the `$project` stages after them."""
    filters: list[Document] = []
    projections: list[EventProjection] = []
    for stage in pipeline:
        if len(stage) != 1:
            raise failure(BAD_VALUE, "a stage of a pipeline must have exactly one field")
        (name,) = stage
        if name == "$project":
            projections.append(EventProjection(document_in(stage, name)))
        elif name != "$match":
            raise unsupported(f"the stage {name} in {SUBJECT}")
        elif projections:
            raise unsupported(f"$match after $project in {SUBJECT}")
        elif conditions := document_in(stage, name):
            filters.append(conditions)
    return filters, projections


def _position(options: Document) -> bytes | None:
    token = document_in(options, "resumeAfter") or document_in(options, "startAfter")
    try:
        position = bytes.fromhex(token["_data"]) if token else None
    except (KeyError, TypeError, ValueError):
        raise failure(BAD_VALUE, f"{token!r} is not a resume token") from None
    # MongoDB's tokens begin with its tag for a timestamp, and NexaDB's with a small version number.
    if position and position[0] == 0x82:
        raise failure(HISTORY_LOST, "the resume token is from MongoDB, whose history was not migrated: start a new stream without it")
    return position
