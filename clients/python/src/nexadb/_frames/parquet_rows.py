"""The rows of a Parquet file as MessagePack, for `python -m nexadb.parquet`."""

from __future__ import annotations

import math
import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .._core.codec import encode_portably
from ..errors import ValidationError
from . import require
from .scalars import pa
from .stored_type import is_marked
from .values import Conversion, describe_changes, objects

_OPTION = "--keep-types"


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


def records(path: str, vectors: Sequence[str], keep_types: bool, warn: Callable[[str], None]) -> Iterator[bytes]:
    """Raises ValueError, OSError or ArrowException."""
    with require("pyarrow.parquet", "parquet").ParquetFile(path) as file:
        names: list[str] = file.schema_arrow.names
        for name in [*vectors, *names]:
            if names.count(name) != 1:
                raise ValueError(f"{names.count(name)} columns are named '{name}'; it has {', '.join(names)}")
        keep_types = keep_types or is_marked(file.schema_arrow)
        columns = {name: _Conversion(omit_nulls=False, keep_types=keep_types or name in vectors, option=_OPTION) for name in names}
        count = 0
        for batch in file.iter_batches(batch_size=1024):
            yield from _located(batch, columns, vectors, count)
            if count == 0 and (changes := [(name, change) for name in names for change in sorted(columns[name].changes)]):
                warn(describe_changes(changes, _OPTION))
            count += len(batch)


def _located(batch: Any, columns: dict[str, _Conversion], vectors: Sequence[str], start: int) -> list[bytes]:
    """Columns are converted as a whole, so the row of an error is found by bisection."""
    try:
        return _encoded(batch, columns, vectors)
    except (ValueError, OverflowError, ValidationError) as error:
        if len(batch) <= 1:
            raise ValueError(f"row {start + 1}: {error}") from None
    half = len(batch) // 2
    return _located(batch[:half], columns, vectors, start) + _located(batch[half:], columns, vectors, start + half)


def _encoded(batch: Any, columns: dict[str, _Conversion], vectors: Sequence[str]) -> list[bytes]:
    values = {name: conversion.values(batch.column(name)) for name, conversion in columns.items()}
    for name in dict.fromkeys(vectors):
        values[name] = [None if each is None else _vector(name, each) for each in values[name]]
    rows = objects(values, len(batch), omit_nulls=False)
    if {"_id", "id", "_created_at"} <= values.keys():
        # The file was read from a collection, which shows `_id` as the `id` of a document that has none.
        for row in rows:
            if row["id"] == row["_id"]:
                del row["id"]
    return list(map(encode_portably, rows))


def _vector(name: str, numbers: Any) -> bytes:
    try:
        if isinstance(numbers, bytes | str) or not all(map(math.isfinite, numbers)):
            raise TypeError
        return struct.pack(f"<{len(numbers)}f", *numbers)
    except (TypeError, OverflowError):
        raise ValueError(f"'{name}' is no list of finite float32 numbers") from None
