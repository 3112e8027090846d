"""The optional libraries of the data source, and the mapping between Spark and Arrow schemas."""

from __future__ import annotations

import inspect
from typing import Any

from .._frames import require
from ..errors import ConfigurationError

datasource = require("pyspark.sql.datasource", "spark")
pa = require("pyarrow", "spark")
types = require("pyspark.sql.types", "spark")
_conversion = require("pyspark.sql.pandas.types", "spark")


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


def spark_type(kind: Any) -> Any:
    """The Spark type for an inferred Arrow type. All fields are nullable."""
    if pa.types.is_struct(kind):
        return types.StructType([types.StructField(field.name, spark_type(field.type)) for field in kind])
    if pa.types.is_list(kind):
        return types.ArrayType(spark_type(kind.value_type))
    if pa.types.is_timestamp(kind):
        return types.TimestampType()
    return types.DecimalType(20, 0) if pa.types.is_uint64(kind) else _conversion.from_arrow_type(kind)
