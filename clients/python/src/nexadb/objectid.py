"""MongoDB's ObjectId, as a value of a document."""

from __future__ import annotations

import functools
import os
import re
import threading
import time
from datetime import datetime, timezone
from typing import Any

from ._core.bson_values import bson_name
from ._core.process import detect_fork, on_fork

_DIGITS = re.compile("[0-9a-fA-F]{24}")


class _Generator:
    """Makes ascending ids: 4 bytes of seconds, 5 random bytes for the process, and a counter of 3 bytes.

    The seconds never decrease, so a clock that is set back cannot reorder ids. When the counter
    wraps, they advance by one.
    """

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        # Reentrant, because a signal handler may make an id.
        self._lock = threading.RLock()
        self._process = os.urandom(5)
        #: The seconds and the counter of the last id, as one number.
        self._last = int.from_bytes(os.urandom(3), "big")

    def next(self) -> bytes:
        detect_fork()
        now = int(time.time()) << 24
        with self._lock:
            # No call separates the read from the write, so no signal handler runs in between.
            last = self._last + 1
            self._last = last = last if last >= now else now | last & 0xFF_FFFF
        packed = (last & (1 << 56) - 1).to_bytes(7, "big")
        return packed[:4] + self._process + packed[4:]


_generator = _Generator()
on_fork(_generator.reset)


def _binary_of(other: Any) -> bytes | None:
    """The bytes of an ObjectId of this package or of `bson`."""
    return other.binary if isinstance(other, ObjectId) or (hasattr(other, "binary") and bson_name(type(other)) == "ObjectId") else None


@functools.total_ordering
class ObjectId:
    """Twelve bytes that begin with the second of their creation.

    It is made from 24 hexadecimal digits, from 12 bytes, from another ObjectId, or new. The new ids
    of one process ascend. It equals the `bson.ObjectId` with the same bytes.
    """

    __slots__ = ("_binary",)

    def __init__(self, value: str | bytes | ObjectId | None = None) -> None:
        if value is None:
            value = _generator.next()
        elif isinstance(value, str) and _DIGITS.fullmatch(value):
            value = bytes.fromhex(value)
        elif not isinstance(value, bytes):
            value = _binary_of(value) or value
        if not isinstance(value, bytes) or len(value) != 12:
            raise ValueError(f"an ObjectId must be 24 hexadecimal digits or 12 bytes, not {value!r}")
        self._binary: bytes = value

    @property
    def binary(self) -> bytes:
        return self._binary

    @property
    def generation_time(self) -> datetime:
        return datetime.fromtimestamp(int.from_bytes(self._binary[:4], "big"), timezone.utc)

    def __str__(self) -> str:
        return self._binary.hex()

    def __repr__(self) -> str:
        return f"ObjectId('{self}')"

    def __eq__(self, other: object) -> bool:
        binary = other._binary if isinstance(other, ObjectId) else _binary_of(other)
        return NotImplemented if binary is None else self._binary == binary

    def __lt__(self, other: object) -> bool:
        binary = other._binary if isinstance(other, ObjectId) else _binary_of(other)
        return NotImplemented if binary is None else self._binary < binary

    def __hash__(self) -> int:
        return hash(self._binary)
