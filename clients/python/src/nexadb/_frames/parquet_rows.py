"""The rows of a Parquet file as MessagePack, for `python -m nexadb.parquet`."""

from __future__ import annotations

import functools
import math
import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .._core.codec import encode_portably
from ..errors import ValidationError
from . import require
from .scalars import pa
from .shapes import ENTRY, metadata_of, recorded
from .values import Conversion, documents


class _Conversion(Conversion):
    """Differs from a frame's in times, durations and maps, and takes any type that pyarrow converts."""

    def values(self, array: Any) -> list[Any]:
        if pa.types.is_time(array.type):
            return [each and _trimmed(each) for each in super().values(array)]
        if pa.types.is_duration(array.type):
            return [None if each is None else each.total_seconds() for each in array.to_pylist()]
        return self.entries(array) if pa.types.is_map(array.type) else super().values(array)

    def other(self, array: Any) -> list[Any]:
        return list(array.to_pylist())


def _trimmed(time: str) -> str:
    """A time with no, six or nine fractional digits: the fewest that hold it."""
    seconds, _, fraction = time.partition(".")
    fraction = fraction.rstrip("0")
    return f"{seconds}.{fraction.ljust(6 if len(fraction) <= 6 else 9, '0')}" if fraction else seconds


def records(path: str, vectors: Sequence[str]) -> Iterator[bytes]:
    """Raises ValueError, OSError or ArrowException."""
    with require("pyarrow.parquet", "parquet").ParquetFile(path) as file:
        names: list[str] = file.schema_arrow.names
        for name in [*vectors, *names]:
            if names.count(name) != 1:
                raise ValueError(f"{names.count(name)} columns are named '{name}'; it has {', '.join(names)}")
        encode = functools.partial(_encoded, vectors, recorded(metadata_of(file.schema_arrow).get(ENTRY.encode())))
        count = 0
        for batch in file.iter_batches(batch_size=1024):
            yield from _located(batch, encode, count)
            count += len(batch)


def _located(batch: Any, encode: Callable[[Any], list[bytes]], start: int) -> list[bytes]:
    """Columns are converted as a whole, so the row of an error is found by bisection."""
    try:
        return encode(batch)
    except (ValueError, OverflowError, ValidationError) as error:
        if len(batch) <= 1:
            raise ValueError(f"row {start + 1}: {error}") from None
    half = len(batch) // 2
    return _located(batch[:half], encode, start) + _located(batch[half:], encode, start + half)


def _encoded(vectors: Sequence[str], shapes: dict[str, Any], batch: Any) -> list[bytes]:
    conversion = _Conversion(omit_nulls=False)
    values = {name: conversion.values(batch.column(name)) for name in batch.schema.names}
    for name in dict.fromkeys(vectors):
        values[name] = [None if each is None else _vector(name, each) for each in values[name]]
    return list(map(encode_portably, documents(values, len(batch), omit_nulls=False, shapes=shapes)))


def _vector(name: str, numbers: Any) -> bytes:
    try:
        if isinstance(numbers, bytes | str) or not all(map(math.isfinite, numbers)):
            raise TypeError
        return struct.pack(f"<{len(numbers)}f", *numbers)
    except (TypeError, OverflowError):
        raise ValueError(f"'{name}' is not a list of finite float32 numbers") from None
