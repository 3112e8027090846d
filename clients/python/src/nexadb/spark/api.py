"""The optional libraries of the data source, and the mapping between Spark and Arrow schemas."""

from __future__ import annotations

import inspect
from typing import Any

from .._frames import require
from .._frames.stored_type import StoredType
from .._frames.text_forms import FORMS
from ..errors import ConfigurationError

datasource = require("pyspark.sql.datasource", "spark")
pa = require("pyarrow", "spark")
types = require("pyspark.sql.types", "spark")
_conversion = require("pyspark.sql.pandas.types", "spark")

#: The key in a field's metadata that names the stored type of its values, or of their elements.
STORED_TYPE = "nexadb.type"


def arrow_schema(schema: Any) -> Any:
    """The Arrow schema in which Spark exchanges the rows of a StructType."""
    for field in schema:
        _check_type(field.name, field.dataType)
    # Early versions of Spark 4 have no such parameter, and use UTC.
    has_zone = "timezone" in inspect.signature(_conversion.to_arrow_schema).parameters
    return _conversion.to_arrow_schema(schema, **({"timezone": "UTC"} if has_zone else {}))


def _check_type(column: str, kind: Any) -> None:
    """Rejects the types whose Arrow form is an internal encoding instead of their value."""
    if isinstance(kind, types.StructType):
        for field in kind:
            _check_type(column, field.dataType)
    elif isinstance(kind, types.ArrayType | types.MapType):
        _check_type(column, getattr(kind, "elementType", None) or kind.valueType)
    elif kind.typeName() in ("variant", "geometry", "geography"):
        raise ConfigurationError(f"column '{column}' has the type {kind.typeName()}, which is not supported: cast it")


def stored_schema(schema: Any) -> Any:
    """Like `arrow_schema`, with extension types where the metadata names a stored type."""
    return pa.schema(_stored_type(pa.struct(arrow_schema(schema)), schema, None))


def _stored_type(kind: Any, declared: Any, field: Any) -> Any:
    if isinstance(declared, types.StructType):
        return pa.struct([each.with_type(_stored_type(each.type, own.dataType, own)) for each, own in zip(kind, declared, strict=True)])
    if isinstance(declared, types.ArrayType):
        return pa.list_(kind.value_field.with_type(_stored_type(kind.value_type, declared.elementType, field)))
    if isinstance(declared, types.MapType):
        return pa.map_(kind.key_field, kind.item_field.with_type(_stored_type(kind.item_type, declared.valueType, field)))
    name = field.metadata.get(STORED_TYPE)
    if name is None:
        return kind
    if name not in (FORMS if isinstance(declared, types.StringType) else ("decimal", "integer") if pa.types.is_decimal(kind) else ()):
        raise ConfigurationError(f"field '{field.name}' has the type {declared.simpleString()}, which cannot have the {STORED_TYPE} {name!r}")
    return StoredType(name, kind)


def retyped(batch: Any, schema: Any) -> Any:
    """Adds or removes the extension types of a batch."""
    columns = [column.cast(field.type) for column, field in zip(batch.columns, schema, strict=True)]
    return pa.RecordBatch.from_arrays(columns, schema=schema)


def spark_field(field: Any) -> Any:
    """The Spark field for an inferred Arrow field. All fields are nullable."""
    kind, name = _spark_type(field.type)
    return types.StructField(field.name, kind, metadata={STORED_TYPE: name} if name else None)


def _spark_type(kind: Any) -> tuple[Any, str | None]:
    """The Spark type, and the stored type of its values if it does not imply that."""
    if pa.types.is_struct(kind):
        return types.StructType(list(map(spark_field, kind))), None
    if pa.types.is_list(kind):
        element, name = _spark_type(kind.value_type)
        return types.ArrayType(element), name
    if pa.types.is_timestamp(kind):
        return (types.StringType(), "timestamp") if kind.unit == "ns" else (types.TimestampType(), None)
    if isinstance(kind, StoredType):
        return types.StringType(), kind.name
    if pa.types.is_uint64(kind):
        return types.DecimalType(20, 0), "integer"
    return _conversion.from_arrow_type(kind), "decimal" if pa.types.is_decimal(kind) else None
