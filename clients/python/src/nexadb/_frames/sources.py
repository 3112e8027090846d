"""The rows of a pandas DataFrame, or of any object with Arrow's stream interface.

A pandas column of Python objects does not go through Arrow, whose inference would coerce its values
to one type: a datetime after a date would lose its time.
"""

from __future__ import annotations

import datetime
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, cast

from .._core.codec import ExtType, timestamp
from ..errors import invalid
from ..types import Document
from . import require
from .object_columns import StoredNaN, is_nan
from .scalars import pa, seconds
from .shapes import ENTRY, SHAPE, metadata_of
from .values import Conversion
from .writing import SLICE_ROW_COUNT, Layout, Row, new_key_prefix

_MICROSECOND = datetime.timedelta(microseconds=1)


class Slice(NamedTuple):
    rows: list[Row]
    #: By the index of a row, the columns in which a NaN was taken for a missing value.
    nans: dict[int, list[str]]


def open_frame(frame: Any, key: str | None, vectors: Sequence[str], omit_nulls: bool) -> tuple[Iterator[Slice], bool]:
    """The rows of a frame, a slice at a time, and whether they are known to have their shapes."""
    pandas: Any = sys.modules.get("pandas")
    if pandas is not None and isinstance(frame, pandas.DataFrame):
        columns = _with_index(frame)
        layout = Layout(list(columns.columns), key, vectors, omit_nulls, frame.attrs.get(ENTRY))
        # pandas drops the entry when it combines frames. Arrow keeps that of the first table.
        return _pandas_slices(columns, layout), ENTRY in frame.attrs or SHAPE in layout.columns
    try:
        reader = pa.RecordBatchReader.from_stream(frame)
    except (TypeError, pa.ArrowInvalid) as error:
        raise invalid(f"a frame must be a pandas DataFrame or an Arrow table or stream, not a {type(frame).__name__}", "frame") from error
    layout = Layout(reader.schema.names, key, vectors, omit_nulls, metadata_of(reader.schema).get(ENTRY.encode()))
    layout.check_types(reader.schema)
    return (Slice(rows, {}) for batch in reader for rows in layout.arrow_rows(batch)), SHAPE in layout.columns


def with_keys(slices: Iterator[Slice]) -> Iterator[tuple[list[Document], dict[int, list[str]]]]:
    """The documents and `nans` of each slice. Generates the missing keys, which ascend in the order of the rows."""
    prefix, count = new_key_prefix(), 0
    for rows, nans in slices:
        yield [{"_id": f"{prefix}-{n:010x}" if key is None else key, **fields} for n, (key, fields) in enumerate(rows, count)], nans
        count += len(rows)


def _with_index(frame: Any) -> Any:
    """Moves the named levels of the index to columns. Unnamed integers are row numbers."""
    named: list[int] = []
    for level, name in enumerate(frame.index.names):
        if name is not None:
            values = frame.index.get_level_values(level)
            # `set_index(name, drop=False)` leaves the same values in a column.
            if not (list(frame.columns).count(name) == 1 and values.equals(require("pandas", "pandas").Index(frame[name]))):
                named.append(level)
        elif len(frame) and frame.index.get_level_values(level).dtype.kind not in "iu":
            raise invalid("the index has no name: name it with rename_axis, or drop it with reset_index(drop=True)", "frame")
    return frame.reset_index(named, allow_duplicates=True) if named else frame


def _pandas_slices(frame: Any, layout: Layout) -> Iterator[Slice]:
    for start in range(0, len(frame), SLICE_ROW_COUNT):
        part = frame.iloc[start : start + SLICE_ROW_COUNT]
        columns = {name: _series(name, part[name], layout) for name in layout.columns}
        nans: dict[int, list[str]] = {}
        for name, values in columns.items():
            if (series := part[name]).dtype in (object, float):
                for index, (given, value) in enumerate(zip(series.to_numpy(), values, strict=True)):
                    if value is None and is_nan(given):
                        nans.setdefault(index, []).append(name)
        yield Slice(layout.rows(columns, len(part)), nans)


def _series(name: str, series: Any, layout: Layout) -> list[Any]:
    pandas = require("pandas", "pandas")
    try:
        if series.dtype == object:
            values = (_stored(each, pandas, layout.columns[name]) for each in series)
            return [float(each) if type(each) is StoredNaN else None if is_nan(each) else each for each in values]
        array = pa.array(series, from_pandas=True)
    except (TypeError, ValueError, RecursionError, pa.ArrowException) as error:
        raise invalid(f"column '{name}' cannot be stored: {error}", name) from error
    return layout.values(name, array.combine_chunks() if isinstance(array, pa.ChunkedArray) else array)


def _stored(value: Any, pandas: Any, conversion: Conversion) -> Any:
    """Converts a Python object as its Arrow type is converted. The codec handles other objects."""
    if value is None or value is pandas.NA or value is pandas.NaT:
        return None
    if isinstance(value, str | bytes | int | float) or type(value) is ExtType:
        return value
    if isinstance(value, Mapping):
        return {name: _stored(each, pandas, conversion) for name, each in cast("Mapping[Any, Any]", value).items()}
    if isinstance(value, list | tuple):
        return [_stored(each, pandas, conversion) for each in cast("Sequence[Any]", value)]
    if isinstance(value, datetime.datetime):
        return timestamp(value if value.tzinfo else value.replace(tzinfo=datetime.timezone.utc))
    if isinstance(value, datetime.date):
        return timestamp(datetime.datetime.combine(value, datetime.time(), datetime.timezone.utc))
    if isinstance(value, datetime.timedelta):
        return seconds(value // _MICROSECOND * 1000 + getattr(value, "nanoseconds", 0))
    if isinstance(value, datetime.time):
        return str(value)
    kind = getattr(getattr(value, "dtype", None), "kind", None)
    if kind in ("M", "m") and value.ndim <= 1:
        moments = conversion.values(pa.array(value.reshape(-1), from_pandas=True))
        return moments if value.ndim else moments[0]
    # pyarrow returns lists as arrays, so only a column in `vectors` has vectors.
    if kind in ("f", "i", "u", "O"):
        if value.dtype.itemsize > 8:
            raise ValueError(f"a document cannot hold the numpy type {value.dtype}")
        return _stored(value.tolist(), pandas, conversion)
    return value
