"""Keys for rows that have none, such that every attempt of a task produces the same documents.

A row number would not do: after a shuffle, two attempts see the rows of a partition in different
orders, and would overwrite each other's documents. A key therefore consists of

    <prefix of the write>-<partition>-<hash of the document>-<number of equal rows before it>

which makes the set of documents a function of the multiset of rows. Equal rows stay separate
documents.
"""

from __future__ import annotations

import hashlib
import sqlite3

from ..types import Document


def keys_of(prefix: str, partition: int | None = None) -> Document:
    """The filter for the keys of a write, or of one partition. The dot follows the hyphen in ASCII."""
    start = prefix if partition is None else f"{prefix}-{partition}"
    return {"_id": {"$gte": f"{start}-", "$lt": f"{start}."}}


class ContentKeys:
    """The keys of one attempt. Its counts spill to a temporary file, about 25 bytes for each row."""

    def __init__(self, prefix: str, partition: int):
        self._prefix = f"{prefix}-{partition}"
        self._counts = sqlite3.connect("")
        self._counts.executescript(
            "PRAGMA journal_mode = OFF; PRAGMA cache_size = -32768;CREATE TABLE seen (hash BLOB PRIMARY KEY, repeats INTEGER) WITHOUT ROWID"
        )

    def next(self, document: bytes) -> str:
        digest, repeats = hashlib.blake2b(document, digest_size=12).digest(), 0
        if not self._counts.execute("INSERT OR IGNORE INTO seen VALUES (?, 0)", (digest,)).rowcount:
            self._counts.execute("UPDATE seen SET repeats = repeats + 1 WHERE hash = ?", (digest,))
            (repeats,) = self._counts.execute("SELECT repeats FROM seen WHERE hash = ?", (digest,)).fetchone()
        return f"{self._prefix}-{digest.hex()}-{repeats}"

    def close(self) -> None:
        self._counts.close()
