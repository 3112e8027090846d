"""The channel of one collection on the target, and the checkpoint that is its offset.

Collections are written in parallel, each with one batch in flight while the next is prepared.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable
from concurrent.futures import Executor, Future
from dataclasses import dataclass
from typing import Any, Literal

from .._core.messages import Request
from ..errors import NotFoundError, TooLargeError, ValidationError
from ..pymongo._values import pack
from ._catalog import SCRATCH, Selection
from ._documents import key_of
from ._target import Target, packed_array

#: An encoded operation, and the `_id` of its document in MongoDB.
Write = tuple[bytes, Any]
Phase = Literal["copy", "verify", "verified", "finished"]

PUT = b"\x82" + pack("op") + pack("put") + pack("data")
DELETE = b"\x82" + pack("op") + pack("delete") + pack("key")
_PREFIX = "mongodb-"
#: With offsets of the largest size, these fit one response.
_LISTED_COUNT_MAX = 3000
_BATCH_BYTE_COUNT = 2 << 20
#: An offset has at most 4,096 bytes.
_AFTER_BYTE_COUNT_MAX = 2048


@dataclass(frozen=True)
class Checkpoint:
    #: The name of the replica set.
    source: str
    #: Where the change stream resumes.
    position: int
    phase: Phase = "copy"
    #: The `only_id` of the last document that the phase has dealt with, and how many those are.
    after: bytes | None = None
    count: int = 0

    def offset(self) -> str:
        """Without an `after` that fits, the phase starts again."""
        after = base64.b64encode(self.after).decode() if self.after and len(self.after) <= _AFTER_BYTE_COUNT_MAX else None
        time = divmod(self.position, 1 << 32)
        return json.dumps({"source": self.source, "time": time, "phase": self.phase, "after": after, "count": self.count if after else 0})

    @staticmethod
    def of(offset: str) -> Checkpoint:
        fields = json.loads(offset)
        after = fields["after"] and base64.b64decode(fields["after"])
        return Checkpoint(fields["source"], fields["time"][0] << 32 | fields["time"][1], fields["phase"], after, fields["count"])


def list_channels(target: Target, selection: Selection) -> dict[tuple[str, str], dict[bytes, Checkpoint | None]]:
    """The migration's channels by UUID, for each collection of the target that has a chosen name. Fences none."""
    found: dict[tuple[str, str], dict[bytes, Checkpoint | None]] = {}
    for database in selection.databases:
        for name in target.collections(database):
            if not (selection.has(database, name) or name.startswith(SCRATCH)):
                continue
            try:
                channels = target.ask(Request.LIST_CHANNELS, database, name)["channels"]
            except NotFoundError:
                continue
            found[database, name] = {
                bytes.fromhex(each["name"].removeprefix(_PREFIX)): each["source_offset"] and Checkpoint.of(each["source_offset"])
                for each in channels
                if each["name"].startswith(_PREFIX)
            }
    return found


def unfinished(target: Target) -> list[str]:
    """The collections of any database that still have the channel of a migration."""
    channels = target.ask(Request.LIST_CHANNELS, "default", all_databases=True, limit=_LISTED_COUNT_MAX)["channels"]
    return sorted({f"{each['database']}.{each['collection']}" for each in channels if each["name"].startswith(_PREFIX)})


class Channel:
    """Opening it creates the collection if necessary, and fences any other run."""

    def __init__(self, target: Target, senders: Executor, database: str, name: str, uuid: bytes):
        self.database, self.name, self.uuid = database, name, uuid
        self._target, self._senders = target, senders
        opened = self.ask(Request.OPEN_CHANNEL, name=_PREFIX + uuid.hex())
        self.opened_at = opened["source_offset"] and Checkpoint.of(opened["source_offset"])
        self._owner, self._sequence = opened["owner"], 0
        self._sending: Future[None] | None = None

    def ask(self, kind: Request, **fields: Any) -> Any:
        return self._target.ask(kind, self.database, self.name, **fields)

    def read(self, keys: list[bytes]) -> list[bytes | None]:
        self.wait()
        return self._target.read(self.database, self.name, keys)

    def write(self, writes: list[Write], before: Checkpoint, after: Checkpoint, on_rejection: Callable[[Write, str], None]) -> Future[None]:
        """Commits `after` with the last of the writes. Unless `on_rejection` raises, a rejected document is deleted."""
        self.wait()
        self._sending = self._senders.submit(self._send, writes, before.offset(), after.offset(), on_rejection)
        return self._sending

    def wait(self) -> None:
        if self._sending is not None:
            self._sending.result()

    def rename(self, name: str) -> None:
        self.ask(Request.RENAME_COLLECTION, to=name)
        self.name = name

    def release(self) -> None:
        self.ask(Request.DROP_CHANNEL, name=_PREFIX + self.uuid.hex())

    def _send(self, writes: list[Write], before: str, after: str, on_rejection: Callable[[Write, str], None]) -> None:
        """Halves a batch that is large or rejected. Dead letters would commit past a document, and keep its old version."""
        operations = [operation for operation, _ in writes]
        if len(writes) < 2 or sum(map(len, operations)) <= _BATCH_BYTE_COUNT:
            fields = {"owner": self._owner, "sequence": self._sequence + 1, "operations": packed_array(operations) if writes else None}
            try:
                self.ask(Request.CHANNEL_WRITE, name=_PREFIX + self.uuid.hex(), source_offset=after, **fields)
                self._sequence += 1
                return
            except (TooLargeError, ValidationError) as error:
                if not writes:
                    raise
                if len(writes) == 1:
                    self._send(_instead(writes[0], str(error).partition(" (in the batch")[0], on_rejection), before, after, on_rejection)
                    return
        self._send(writes[: len(writes) // 2], before, before, on_rejection)
        self._send(writes[len(writes) // 2 :], before, after, on_rejection)


def _instead(write: Write, reason: str, on_rejection: Callable[[Write, str], None]) -> list[Write]:
    """A delete is rejected only for its key, which no stored document can have then."""
    if write[0].startswith(DELETE):
        return []
    on_rejection(write, reason)
    key = key_of({"_id": write[1]})
    return [] if key is None else [(DELETE + key, write[1])]
