"""The columns of a DataFrame that hold Python objects instead of an Arrow array.

When `concat` joins columns of different types, pandas casts them to objects through NumPy. A column
that this cast would change holds objects from the start, and those pandas leaves alone.
"""

from __future__ import annotations

import math
from typing import Any

from .._core.codec import decode, encode
from .scalars import pa
from .values import Conversion

_EXACT_INTEGER_MAX = 1 << 53


class StoredNaN(float):
    """A NaN that was read from a document. Any other NaN among objects is pandas' missing value."""


def is_nan(value: object) -> bool:
    return isinstance(value, float) and math.isnan(value)


def objects_of(column: Any, *, is_written_back: bool) -> list[Any] | None:
    """The values of a column, or None if it keeps its Arrow type."""
    # Arrow cannot compare or group extension types.
    if isinstance(column.type, pa.BaseExtensionType):
        return [StoredNaN(each) if is_nan(each) else each for each in column.to_pylist()]
    if is_written_back and pa.types.is_nested(column.type) and _cast_changes(array := column.combine_chunks()):
        return [decode(encode(each)) for each in Conversion(omit_nulls=False).values(array)]
    return None


def _cast_changes(array: Any) -> bool:
    """Whether NumPy changes a value within arrays and objects in a way that no shape undoes."""
    kind, types = array.type, pa.types
    if types.is_struct(kind):
        return any(map(_cast_changes, array.flatten()))
    if types.is_list(kind):
        elements = array.flatten()
        # A null among numbers becomes NaN.
        is_numeric = types.is_integer(elements.type) or types.is_floating(elements.type)
        return (is_numeric and elements.null_count > 0) or _cast_changes(elements)
    if types.is_integer(kind):
        # Integers beside a null become doubles.
        return array.null_count > 0 and any(abs(each) > _EXACT_INTEGER_MAX for each in array.drop_null().to_pylist())
    # An extension type becomes its text, and a timestamp with nanoseconds an integer.
    return isinstance(kind, pa.BaseExtensionType) or (types.is_timestamp(kind) and kind.unit == "ns")
