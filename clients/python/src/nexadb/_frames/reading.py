"""Documents to Arrow: schema inference, and conversion one column at a time.

A value enters a column only if the column's type holds it exactly. Anything else is a SchemaError
that names the document and the field. pyarrow's own conversion is not that strict: it truncates 1.5
to an integer and a timestamp to a date, and takes a string for a list of characters.
"""

from __future__ import annotations

import bisect
import itertools
import reprlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from types import NoneType
from typing import Any
from uuid import UUID

from .._core.annotations import SERVER_TIMES
from .._core.codec import ExtType, Timestamp
from ..errors import SchemaError, invalid
from ..objectid import ObjectId
from ..types import Document
from ..vector import Vector
from . import require
from .object_columns import objects_of
from .scalars import SECOND, converter, native_type, pa, scale_of
from .shapes import ENTRY, SHAPE, entry_of, metadata_of, shapes_of
from .stored_type import StoredType
from .text_forms import FORMS

#: Objects whose field names are data would otherwise become a column for each distinct name.
INFERRED_FIELDS_MAX = 10_000
#: Not Arrow's own UUID, which Polars turns into plain bytes.
_INFERRED = {str: pa.string(), bytes: pa.binary(), bool: pa.bool_(), UUID: StoredType("uuid"), ObjectId: StoredType("objectid")}
#: The lower precision leaves room for arithmetic, whose results have at most 38 digits in Arrow.
_DECIMAL_PRECISIONS = (18, 38)
_MIXED = StoredType("mixed")


@dataclass(frozen=True)
class _Place:
    """The origin of a list of values, for errors."""

    path: str
    #: The document that contains the value with this index.
    owner: Callable[[int], Document]

    def field(self, name: str) -> _Place:
        return _Place(f"{self.path}.{name}" if self.path else name, self.owner)

    def elements(self, offsets: list[int]) -> _Place:
        return _Place(f"{self.path}[]", lambda index: self.owner(bisect.bisect_right(offsets, index) - 1))

    def error(self, index: int, problem: str) -> SchemaError:
        key = self.owner(index).get("_id")
        subject = "a row" if key is None else f"document {key!r}"
        return SchemaError(f"field '{self.path}' of {subject} {problem}", key, self.path)

    def mismatch(self, index: int, value: object, kind: Any) -> SchemaError:
        return self.error(index, f"is {reprlib.repr(value)}, which the type {kind} cannot hold exactly")


def checked_schema(schema: Any) -> Any:
    """Returns a `pyarrow.Schema`, or raises an error if documents cannot have one of its types."""
    try:
        schema = pa.schema(schema)
    except (TypeError, ValueError) as error:
        raise invalid(f"a schema must be a pyarrow.Schema, or a map of names to Arrow types: {error}", "schema") from error
    record_batch([], schema)
    # The schema of an earlier table has the shapes of that table's documents.
    return schema.with_metadata({name: each for name, each in metadata_of(schema).items() if name != ENTRY.encode()})


def table(chunks: Sequence[list[Document]], *, is_pipeline: bool = False) -> Any:
    """A table of all fields of these documents, with their shapes if they are stored documents."""
    documents = [document for chunk in chunks for document in chunk]
    schema = infer_schema(documents, is_pipeline=is_pipeline)
    result = joined([record_batch(chunk, schema) for chunk in chunks], schema)
    # The rows of a pipeline have an `_id` even if they are groups.
    if ("_created_at" if is_pipeline else "_id") not in schema.names:
        return result
    return result.replace_schema_metadata({ENTRY: entry_of(documents, schema)})


def joined(batches: list[Any], schema: Any) -> Any:
    return pa.Table.from_batches(batches, schema)


def data_frame(source: Any) -> Any:
    """A table as a pandas DataFrame."""
    pandas = require("pandas", "pandas")
    frame = source.to_pandas(types_mapper=pandas.ArrowDtype)
    entry = metadata_of(source.schema).get(ENTRY.encode())
    for index, column in enumerate(source.columns):
        if (values := objects_of(column, is_written_back=entry is not None)) is not None:
            frame.isetitem(index, pandas.Series(values, dtype=object))
    if entry:
        frame.attrs[ENTRY] = entry.decode()
    return frame


def infer_schema(documents: list[Document], *, is_pipeline: bool = False) -> Any:
    """The schema of all fields, in the order of their first appearance."""
    top = _Place("", documents.__getitem__)
    fields: list[Any] = []
    for name in _names(documents, top):
        values = [each.get(name) for each in documents]
        if name == SHAPE:
            problem = "has the name of the column of shapes: exclude or rename it"
            raise top.field(name).error(next(index for index, each in enumerate(documents) if name in each), problem)
        if name in SERVER_TIMES:
            values = server_times(values)
        kind = _infer(values, top.field(name))
        is_lossy = name == "_id" and not is_pipeline and not all(_has_fields_of(kind, each) for each in values)
        fields.append(pa.field(name, _MIXED if is_lossy else kind))
    return pa.schema(fields)


def _has_fields_of(kind: Any, value: Any) -> bool:
    """Whether the objects in a value have the fields of their structs, in order. Only then does a struct hold the same key."""
    if value.__class__ is dict and pa.types.is_struct(kind):
        return list(value) == [each.name for each in kind] and all(_has_fields_of(each.type, value[each.name]) for each in kind)
    return value.__class__ is not list or not pa.types.is_list(kind) or all(_has_fields_of(kind.value_type, each) for each in value)


def record_batch(
    documents: list[Document], schema: Any, *, is_given: bool = False, checks_fields: bool = False, checks_nested_fields: bool = False
) -> Any:
    """Converts documents. Fields outside the schema are ignored, or an error if they are checked.

    In a schema that `is_given` by the program, a name with dots is a path unless the document has a
    field of that name.
    """
    top = _Place("", documents.__getitem__)
    if checks_fields:
        _check_names(documents, [each for each in schema if each.name != SHAPE], top)
    columns: list[Any] = []
    for field in schema:
        name = field.name
        if name == SHAPE:
            continue
        values = _at_path(documents, name, top.field(name)) if is_given and "." in name else [each.get(name) for each in documents]
        if name in SERVER_TIMES and pa.types.is_timestamp(field.type):
            values = server_times(values)
        if name == "_id" and checks_nested_fields:
            _check_keys(values, field.type, top.field(name))
        columns.append(_column(values, documents, field, top.field(name), checks_nested_fields))
    if SHAPE in schema.names:
        shapes = _column(shapes_of(documents, schema), documents, schema.field(SHAPE), top.field(SHAPE), checks_fields=False)
        columns.insert(schema.names.index(SHAPE), shapes)
    batch = pa.RecordBatch.from_struct_array(pa.Array.from_buffers(pa.struct(schema), len(documents), [None], children=columns))
    return batch.replace_schema_metadata(schema.metadata)


def _at_path(documents: list[Document], path: str, place: _Place) -> list[Any]:
    values: list[Any] = []
    for index, document in enumerate(documents):
        value: Any = document
        for name in [path] if path in document else path.split("."):
            if value.__class__ is list:
                raise place.error(index, "is within an array: give the array a column of lists")
            value = value.get(name) if value.__class__ is dict else None
        values.append(value)
    return values


def _check_keys(keys: list[Any], kind: Any, place: _Place) -> None:
    for index, each in enumerate(keys if pa.types.is_struct(kind) else ()):
        if not _has_fields_of(kind, each):
            raise place.mismatch(index, each, kind)


def server_times(values: list[Any]) -> list[Any]:
    """Parses the node's times. A pipeline can put other values in these fields, which are kept."""
    try:
        texts = pa.array([each.removesuffix("Z") if type(each) is str else each for each in values], pa.string())
        ticks = texts.cast(pa.timestamp("us")).cast(pa.int64()).to_pylist()
    except pa.ArrowException:
        return values
    return [None if each is None else Timestamp(each // 10**6, each % 10**6 * 1000) for each in ticks]


def _names(objects: list[Any], place: _Place) -> list[str]:
    names: dict[str, Any] = {}
    for index, each in enumerate(objects):
        names.update(each or ())
        if len(names) > INFERRED_FIELDS_MAX:
            problem = f"is beyond the {INFERRED_FIELDS_MAX} fields that are inferred for one object; give a schema"
            raise place.field(next(reversed(names))).error(index, problem)
    return list(names)


def _infer(values: list[Any], place: _Place) -> Any:
    present = [each for each in values if each is not None]
    kinds: set[type] = set(map(type, present))
    if not kinds:
        return pa.null()
    if kinds == {int}:
        return pa.int64() if max(present) < 1 << 63 else pa.uint64() if min(present) >= 0 else _MIXED
    if kinds <= {int, float}:
        return pa.float64() if int not in kinds or all(float(each) == each for each in present if type(each) is int) else _MIXED
    if kinds == {Timestamp}:
        return _timestamp_type(present)
    if kinds == {Decimal}:
        return _decimal_type(present)
    if kinds == {ExtType}:
        return StoredType("regex" if all(map(FORMS["regex"].holds, present)) else "ext")
    if kinds == {dict}:
        return pa.struct([(name, _infer(_members(values, name), place.field(name))) for name in _names(values, place)])
    if kinds == {list}:
        return pa.list_(_infer([element for each in present for element in each], place.elements(_offsets(values))))
    return _INFERRED[kinds.pop()] if len(kinds) == 1 else _MIXED


def _timestamp_type(values: list[Any]) -> Any:
    unit, tick = ("ns", 1) if any(each.nanoseconds % 1000 for each in values) else ("us", 1000)
    fits = all(-(1 << 63) <= (each.seconds * SECOND + each.nanoseconds) // tick < 1 << 63 for each in values)
    return pa.timestamp(unit, "UTC") if fits else StoredType("timestamp")


def _decimal_type(values: list[Decimal]) -> Any:
    """An Arrow decimal has one scale for all values, and would change the trailing zeros of others."""
    scale, *others = set(map(scale_of, values))
    if not others and scale is not None and scale >= 0:
        digits = max(scale, max(each.adjusted() for each in values) + 1 + scale)
        for precision in _DECIMAL_PRECISIONS:
            if digits <= precision:
                return pa.decimal128(precision, scale)
    return StoredType("decimal")


def _members(objects: list[Any], name: str) -> list[Any]:
    return [None if each is None else each.get(name) for each in objects]


def _offsets(containers: list[Any]) -> list[int]:
    return [0, *itertools.accumulate(0 if each is None else len(each) for each in containers)]


def _check_names(objects: list[Any], fields: Any, place: _Place) -> None:
    known = {each.name for each in fields}
    for index, each in enumerate(objects):
        if each and not known.issuperset(each):
            raise place.field(next(name for name in each if name not in known)).error(index, "is not in the schema")


def _check_type(values: list[Any], expected: type, kind: Any, place: _Place) -> None:
    for index, each in enumerate(values):
        if each is not None and type(each) is not expected:
            raise place.mismatch(index, each, kind)


def _column(values: list[Any], parents: list[Any] | None, field: Any, place: _Place, checks_fields: bool) -> Any:
    """The array of a field. Even if it is not nullable, it has no value where its parent is null."""
    array = _array(values, field.type, place, checks_fields)
    if field.nullable or not array.null_count:
        return array
    for index, each in enumerate(values):
        if each is None and (parents is None or parents[index] is not None):
            raise place.error(index, "is null or missing, but is not nullable in the schema")
    return _padded(array, [None if each is None else index for index, each in enumerate(values)], field)


def _padded(array: Any, slots: list[int | None], field: Any) -> Any:
    """Takes the values at `slots`. None is a slot below a null parent, which gets an empty value."""
    empty = pa.array([None], pa.struct([field])).field(0)
    return pa.concat_arrays([array, empty]).take(pa.array([len(array) if each is None else each for each in slots], pa.int64()))


def _array(values: list[Any], kind: Any, place: _Place, checks_fields: bool) -> Any:
    types = pa.types
    if types.is_dictionary(kind):
        encoded = _array(values, kind.value_type, place, checks_fields).dictionary_encode()
        capacity = 1 << kind.index_type.bit_width - types.is_signed_integer(kind.index_type)
        if len(encoded.dictionary) > capacity:
            raise place.error(encoded.indices.to_pylist().index(capacity), f"exceeds the {capacity} distinct values of the type {kind}")
        return encoded.cast(kind)
    if types.is_struct(kind):
        _check_type(values, dict, kind, place)
        if checks_fields:
            _check_names(values, kind, place)
        children = [_column(_members(values, each.name), values, each, place.field(each.name), checks_fields) for each in kind]
        return _nested(values, kind, None, children)
    if types.is_map(kind) and native_type(kind.key_type) is str:
        _check_type(values, dict, kind, place)
        offsets, objects = _offsets(values), [each for each in values if each]
        names = pa.array([name for each in objects for name in each], kind.key_type)
        items = _column([item for each in objects for item in each.values()], None, kind.item_field, place.elements(offsets), checks_fields)
        return _nested(values, kind, offsets, [pa.StructArray.from_arrays([names, items], fields=[kind.key_field, kind.item_field])])
    if types.is_list(kind) or types.is_large_list(kind) or types.is_fixed_size_list(kind):
        return _lists(values, kind, place, checks_fields)
    return _scalars(values, kind, place)


def _lists(values: list[Any], kind: Any, place: _Place, checks_fields: bool) -> Any:
    if pa.types.is_floating(kind.value_type):
        values = [Vector(each).tolist() if type(each) is bytes and len(each) % 4 == 0 else each for each in values]
    _check_type(values, list, kind, place)
    offsets = _offsets(values)
    elements = [element for each in values if each for element in each]
    child = _column(elements, None, kind.value_field, place.elements(offsets), checks_fields)
    if not pa.types.is_fixed_size_list(kind):
        return _nested(values, kind, offsets, [child])
    for index, each in enumerate(values):
        if each is not None and len(each) != kind.list_size:
            raise place.mismatch(index, each, kind)
    if None in values:
        # A null occupies as many elements as any other list.
        slots = [None if each is None else start + n for each, start in zip(values, offsets, strict=False) for n in range(kind.list_size)]
        child = _padded(child, slots, kind.value_field)
    return _nested(values, kind, None, [child])


def _nested(values: list[Any], kind: Any, offsets: list[int] | None, children: list[Any]) -> Any:
    buffers = [pa.array([each is not None for each in values], pa.bool_()).buffers()[1]]
    if offsets is not None:
        buffers.append(pa.array(offsets, pa.int64() if pa.types.is_large_list(kind) else pa.int32()).buffers()[1])
    return pa.Array.from_buffers(kind, len(values), buffers, children=children)


def _scalars(values: list[Any], kind: Any, place: _Place) -> Any:
    if {native_type(kind), NoneType}.issuperset(map(type, values)) and native_type(kind) is not None:
        try:
            return pa.array(values, kind)
        except (OverflowError, pa.ArrowInvalid):
            pass  # An integer is out of range. The loop below finds it.
    convert = converter(kind)
    if convert is None:
        raise invalid(f"field '{place.path}' has the type {kind}, which cannot be read from a document", "schema")
    converted = [None if each is None else convert(each) for each in values]
    for index, each in enumerate(converted):
        if each is None and values[index] is not None:
            raise place.mismatch(index, values[index], kind)
    if isinstance(kind, pa.BaseExtensionType):
        return pa.ExtensionArray.from_storage(kind, pa.array(converted, kind.storage_type))
    return pa.array(converted, kind)
