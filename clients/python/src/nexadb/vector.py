"""Vectors are sent as float32 in little-endian order: four bytes per dimension instead of nine."""

from __future__ import annotations

import array
import math
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Protocol, TypeGuard, Union, cast, runtime_checkable

_INFINITY = re.compile(rb"\x00\x00\x80[\x7f\xff]")


@runtime_checkable
class SupportsArray(Protocol):
    """The part of a numpy array's interface that this module needs."""

    @property
    def ndim(self) -> int: ...

    def astype(self, dtype: str) -> SupportsArray: ...

    def tobytes(self) -> bytes: ...


def is_array(value: object) -> TypeGuard[SupportsArray]:
    """The same as `isinstance(value, SupportsArray)`, which takes over 10 microseconds in Python 3.11."""
    return hasattr(value, "astype") and hasattr(value, "tobytes") and hasattr(value, "ndim")


VectorLike = Union["Vector", "array.array[float]", SupportsArray, bytes, Iterable[float]]


class Vector:
    """A float32 vector, created from numbers, an `array.array`, a numpy array, or the bytes in a document.

    >>> Vector([1, 0.5]).tolist()
    [1.0, 0.5]
    """

    __slots__ = ("data",)

    def __init__(self, values: VectorLike):
        self.data: bytes = float32_bytes(values)
        if len(self.data) % 4:
            raise ValueError(f"a float32 vector must have a multiple of 4 bytes, not {len(self.data)}")

    def tolist(self) -> list[float]:
        numbers = array.array("f", self.data)
        if sys.byteorder == "big":
            numbers.byteswap()
        return numbers.tolist()

    def __len__(self) -> int:
        return len(self.data) // 4

    def __iter__(self) -> Iterator[float]:
        return iter(self.tolist())

    def __bytes__(self) -> bytes:
        return self.data

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Vector) and self.data == other.data

    def __hash__(self) -> int:
        return hash(self.data)

    def __repr__(self) -> str:
        return f"Vector({len(self)} dimensions)"


def float32_bytes(values: VectorLike) -> bytes:
    """The encoded bytes of a vector of any supported type."""
    if isinstance(values, Vector):
        return values.data
    if isinstance(values, bytes):
        return values
    if is_array(values):
        if values.ndim != 1:
            raise ValueError(f"a vector must have one dimension, not {values.ndim}")
        dtype = getattr(values, "dtype", None)
        if getattr(dtype, "kind", "f") in "cmM":
            raise ValueError(f"a vector must hold real numbers, not {dtype}")
        data = values.astype("<f4").tobytes()
        # Searching for the bytes of an infinity is much faster than looking at each number.
        if getattr(dtype, "itemsize", 4) > 4 and _INFINITY.search(data) and any(map(math.isinf, Vector(data))):
            raise ValueError("an element of the vector does not fit float32")
        return data
    numbers = values if isinstance(values, array.array) and values.typecode == "f" else array.array("f", cast("Iterable[float]", values))
    if any(map(math.isinf, numbers)):
        raise ValueError("an element of the vector does not fit float32")
    if sys.byteorder == "big":
        numbers = array.array("f", numbers)
        numbers.byteswap()
    return numbers.tobytes()
