"""One collection on its way: its copy, its changes and its verification."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass, replace
from typing import Any

from .._core.messages import Request
from ._bson import array_of, documents_in, only_id
from ._catalog import Definition, is_constraint
from ._channel import DELETE, PUT, Channel, Checkpoint, Write
from ._documents import convert, key_of
from ._events import Changes
from ._indexes import set_indexes, set_settings
from ._report import Different, Losses, counted, say, shown
from ._source import Gone, Source

#: How many compared chunks may wait for the change stream.
_COMPARISON_COUNT_MAX = 8


@dataclass
class _Comparison:
    """A chunk that was read at `time` and compared with the target."""

    time: int
    #: The `only_id` of its last document, or None for the end of the collection.
    last: bytes | None
    count: int
    #: For each key that differed, the write that would correct it. Its next event acquits it.
    suspects: dict[bytes, Write]


def _identity(document: Any) -> bytes | str:
    """An id that cannot be a key has its text in place of one."""
    return key_of(document) or repr(document["_id"])


class Mirror:
    def __init__(self, source: Source, losses: Losses, track: Callable[[Future[None]], None], channel: Channel, definition: Definition):
        self.channel, self.definition = channel, definition
        self._source, self._losses, self._track = source, losses, track
        self.checkpoint = channel.opened_at or Checkpoint(source.name, 0)
        self.estimated_count = 0
        self._comparisons: deque[_Comparison] = deque()
        self._schema: str | None = None

    def write(self, writes: list[Write], **progress: Any) -> None:
        """Commits the writes with these changes to the checkpoint."""
        before, self.checkpoint = self.checkpoint, replace(self.checkpoint, **progress)
        self._track(self.channel.write(writes, before, self.checkpoint, self._rejected))

    def flush(self) -> None:
        """Raises `Fenced` if another run has taken over."""
        self.write([])
        self.channel.wait()

    # Copy and changes

    def copy_chunk(self) -> None:
        chunk = self._source.chunk(self.definition, self.checkpoint.after)
        if chunk:
            self.write(self._writes(chunk), after=only_id(chunk[-1]), count=self.checkpoint.count + len(chunk))
        else:
            self.write([], phase="verify", after=None, count=0)
            self.set_schema()

    def apply(self, changes: Changes, position: int) -> None:
        writes: list[Write] = []
        #: The documents to read, by the BSON of their event, which is the same for all updates of one.
        stale: dict[bytes, Any] = {}
        documents = documents_in(array_of(changes.documents))
        for action, encoded, document in zip(changes.actions, changes.documents, documents, strict=True):
            if action == "read":
                stale[encoded] = document
            elif action == "delete":
                writes += [(DELETE + key, None)] if (key := key_of(document)) else []
            else:
                packed, problems = convert(document)
                if packed is not None and not problems:
                    writes.append((PUT + packed, document["_id"]))
                else:
                    # A loss counts only if it is still there, or correcting the document would not help.
                    stale[encoded] = document
        if any(each.suspects for each in self._comparisons):
            changed = set(map(key_of, documents))
            for each in self._comparisons:
                each.suspects = {key: write for key, write in each.suspects.items() if key not in changed}
        for number, current in enumerate(self._current(list(stale.values()))):
            if number:
                self.write(writes)
            writes = current if number else writes + current
        self.write(writes, position=position)

    def _current(self, stale: list[Any]) -> Iterator[list[Write]]:
        """Reads these documents again. Only a response without any of them proves that they are missing: another may be cut at 16 MiB."""
        while stale:
            count = len(stale)
            found = self._source.find(self.definition, {"_id": {"$in": [each["_id"] for each in stale]}}, count)
            if len(found) == count:
                stale = []
            else:
                present = set(map(_identity, found))
                stale = [each for each in stale if _identity(each) not in present]
            if len(stale) == count:
                yield [(DELETE + key, None) for each in stale if (key := key_of(each))]
                return
            yield self._writes(found)

    def _writes(self, documents: list[Any]) -> list[Write]:
        writes: list[Write] = []
        for document in documents:
            packed, problems = convert(document)
            if problems:
                self._losses.in_document(self.definition.namespace, document["_id"], problems)
                self._losses.stop_unless_allowed()
            if packed is not None:
                writes.append((PUT + packed, document["_id"]))
            elif key := key_of(document):
                writes.append((DELETE + key, None))
        return writes

    def _rejected(self, write: Write, reason: str) -> None:
        """Runs on a sender's thread. A version that the source no longer has is no loss."""
        try:
            current = self._source.find(self.definition, {"_id": {"$in": [write[1]]}}, 1)
        except Gone:
            return
        if current and PUT + (convert(current[0])[0] or b"") == write[0]:
            if "dimensions" in reason:
                reason += "; if all vectors of the collection have changed, pass --restart"
            self._losses.in_document(self.definition.namespace, write[1], ["a document is left out, because the node rejects it"], reason)
            self._losses.stop_unless_allowed()

    # Verification

    @property
    def can_compare(self) -> bool:
        is_at_end = bool(self._comparisons) and self._comparisons[-1].last is None
        return self.checkpoint.phase == "verify" and not is_at_end and len(self._comparisons) < _COMPARISON_COUNT_MAX

    def restart_verification(self) -> None:
        if self.checkpoint.phase in ("verify", "verified"):
            self._comparisons.clear()
            self.checkpoint = replace(self.checkpoint, phase="verify", after=None, count=0)

    def compare_chunk(self) -> None:
        chunk = self._source.chunk(self.definition, self._comparisons[-1].last if self._comparisons else self.checkpoint.after)
        self._comparisons.append(_Comparison(self._source.time, only_id(chunk[-1]) if chunk else None, len(chunk), self._differences(chunk)))

    def settle(self, complete: int) -> None:
        """With all events up to `complete` applied, a difference from an earlier read that none of them explains is real."""
        while self._comparisons and self._comparisons[0].time <= complete:
            comparison = self._comparisons.popleft()
            self._correct(comparison.suspects)
            phase = "verify" if comparison.last else "verified"
            self.write([], phase=phase, after=comparison.last, count=self.checkpoint.count + comparison.count)

    def _differences(self, chunk: list[Any]) -> dict[bytes, Write]:
        """Equal bytes are equal values and types, in the same order."""
        keyed = [(key, document) for document in chunk if (key := key_of(document))]
        differences: dict[bytes, Write] = {}
        for (key, document), stored in zip(keyed, self.channel.read([key for key, _ in keyed]) if keyed else [], strict=True):
            if (packed := convert(document)[0]) != stored:
                differences[key] = (DELETE + key if packed is None else PUT + packed, document["_id"])
        return differences

    def _correct(self, differences: dict[bytes, Write]) -> None:
        """A document that is missing both before and after its write is one that the node rejects, which `_rejected` reports."""
        if not differences:
            return
        keys = list(differences)
        before = self.channel.read(keys)
        self.write(list(differences.values()))
        corrected = [key for key, old, new in zip(keys, before, self.channel.read(keys), strict=True) if old or new]
        if corrected:
            ids = ", ".join(shown(differences[key][1]) for key in corrected[:10])
            raise Different(
                f"{self.definition.namespace}: {counted(len(corrected), 'document')} differed from the source (_id {ids}), now copied again. "
                "If MongoDB was restored from a backup, pass --restart. Otherwise make sure that nothing else writes to the target, "
                "and run the command again"
            )

    def final_count(self) -> tuple[int, int]:
        """For a source without writes: the documents on the target, and those that are left out."""
        self.channel.wait()
        count, left_out = self._source.count(self.definition), 0
        if count != self._stored_count():
            for chunk in self._source.chunks(self.definition):
                self._correct(self._differences(chunk))
                keys = [key_of(document) for document in chunk]
                stored = iter(self.channel.read([key for key in keys if key]) if any(keys) else [])
                for document in [document for document, key in zip(chunk, keys, strict=True) if not key or next(stored) is None]:
                    say(f"left out: {self.definition.namespace} _id {shown(document['_id'])}")
                    left_out += 1
        if (stored_count := self._stored_count()) != count - left_out:
            extra = counted(stored_count - count + left_out, "document")
            raise Different(
                f"{self.definition.namespace}: the target has {extra} more than the source: delete what was added, or pass --restart"
            )
        return stored_count, left_out

    def _stored_count(self) -> int:
        return int(self.channel.ask(Request.COUNT, filters={})["count"])

    # Indexes and validator

    def set_schema(self, *, is_final: bool = False) -> list[str]:
        """Builds indexes after the copy, and constraints only at the end. Returns what the node rejects."""
        wanted = self.definition.indexes if self.checkpoint.phase != "copy" else {}
        indexes = {name: each | {"expire_after": None} for name, each in wanted.items() if is_final or not is_constraint(each)}
        settings = self.definition.settings if is_final else {}
        schema = repr((indexes, settings, is_final))
        if schema == self._schema:
            return []
        # A run that has been fenced must not take the constraints from its successor.
        self.flush()
        self._schema = None
        failures = {f"index {name}": reason for name, reason in set_indexes(self.channel.ask, indexes, waits=is_final).items()}
        if (rejection := set_settings(self.channel.ask, settings)) is not None:
            failures["validator"] = rejection
        self._schema = schema
        return [f"{self.definition.namespace}: the {what} is left out: {reason}" for what, reason in failures.items()]

    def start_expiry(self) -> None:
        built = {each["name"] for each in self.channel.ask(Request.LIST_INDEXES)["indexes"]}
        for name, index in self.definition.indexes.items():
            if index["expire_after"] is not None and name in built:
                self.channel.ask(Request.ALTER_INDEX, name=name, expire_after=index["expire_after"])
