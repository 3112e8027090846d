"""MongoDB's ObjectId, as a value of a document."""

from __future__ import annotations

import functools
import os
import re
import time
from datetime import datetime, timezone

_DIGITS = re.compile("[0-9a-fA-F]{24}")


@functools.total_ordering
class ObjectId:
    """Twelve bytes that begin with the second of their creation.

    It is made from 24 hexadecimal digits, from 12 bytes, or new.
    """

    __slots__ = ("_binary",)

    def __init__(self, value: str | bytes | None = None) -> None:
        if value is None:
            value = (int(time.time()) & 0xFFFF_FFFF).to_bytes(4, "big") + os.urandom(8)
        elif isinstance(value, str) and _DIGITS.fullmatch(value):
            value = bytes.fromhex(value)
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
        return self._binary == other._binary if isinstance(other, ObjectId) else NotImplemented

    def __lt__(self, other: object) -> bool:
        return self._binary < other._binary if isinstance(other, ObjectId) else NotImplemented

    def __hash__(self) -> int:
        return hash(self._binary)
