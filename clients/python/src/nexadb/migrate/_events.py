"""Groups oplog entries by collection. A change stream's events are projected to the same fields.

Decoding the fields around a document would cost more than the document, so it is only cut out.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Literal

from ._bson import fields
from ._report import Stop

#: What an event asks for: to store its document, to read the one with its key, or to delete that.
Action = Literal["put", "read", "delete"]

_ACTIONS: dict[bytes, Action] = {
    b"i": "put",
    b"u": "read",
    b"d": "delete",
    b"insert": "put",
    b"replace": "put",
    b"update": "read",
    b"delete": "delete",
}
_LENGTH = struct.Struct("<i").unpack_from


@dataclass
class Changes:
    """The events of one collection, in order."""

    actions: list[Action] = field(default_factory=list[Action])
    #: The BSON of each event's document, or else of its key.
    documents: list[bytes] = field(default_factory=list[bytes])


class Events:
    def __init__(self, databases: list[str]):
        self._prefixes = tuple(f"{each}.".encode() for each in databases)
        #: By the UUID of the collection.
        self._changes: dict[bytes, Changes] = {}
        self._has_ddl = False
        #: For the bytes from `op` up to the value of `o`: the action, where the event goes, and whether its key is `o2`.
        self._heads: dict[bytes, tuple[Action, Changes, bool]] = {}

    def take(self) -> tuple[dict[bytes, Changes], bool]:
        """The changes that were added since the last call, and whether there was DDL."""
        taken, self._changes, self._has_ddl = (self._changes, self._has_ddl), {}, False
        self._heads.clear()
        return taken

    def add(self, array: bytes) -> Iterator[dict[bytes, bytes]]:
        """Adds the entries of a BSON array. Yields each that commits a transaction, for the caller to add its operations."""
        index, find, known = array.index, array.find, self._heads.get
        end = 4
        while array[end]:
            start = index(0, end) + 1
            end = start + _LENGTH(array, start)[0]
            at = find(b"\x03o\0", start, end) + 3
            if head := known(array[index(b"\x02op\0", start + 4) : at]):
                action, changes, has_o2 = head
                stop = at + _LENGTH(array, at)[0]
                if has_o2 and array.startswith(b"\x03o2\0", stop):
                    at, has_o2 = stop + 4, False
                    stop = at + _LENGTH(array, at)[0]
                if not has_o2:
                    changes.actions.append(action)
                    changes.documents.append(array[at:stop])
                    continue
            if commit := self._add_entry(array[start:end]):
                yield commit

    def _add_entry(self, encoded: bytes) -> dict[bytes, bytes] | None:
        entry = fields(encoded)
        op, namespace = entry[b"op"][4:-1], entry.get(b"ns", b"")[4:-1]
        if op == b"c" and fields(entry[b"o"]).keys() & {b"applyOps", b"commitTransaction"}:
            return entry
        if op == b"n" or (b"ns" in entry and not namespace.startswith(self._prefixes)):
            return None
        if op == b"c" or namespace.partition(b".")[2] == b"system.views" or (b"ns" not in entry and op not in _ACTIONS):
            self._has_ddl = True
            return None
        if op not in _ACTIONS or b"ui" not in entry:
            raise Stop(f"the oplog has an entry of an unknown format for {namespace.decode()}: pass --change-stream")
        changes = self._changes.setdefault(entry[b"ui"][5:], Changes())
        changes.actions.append(_ACTIONS[op])
        changes.documents.append(entry[b"o2" if op == b"u" else b"o"])
        # A head identifies its events only if it has all fields that decide about them.
        head = encoded[encoded.index(b"\x02op\0", 4) : encoded.index(b"\x03o\0" + entry[b"o"]) + 3]
        if entry[b"ui"] in head:
            self._heads[head] = _ACTIONS[op], changes, op == b"u"
        return None
