"""How the rows of a DataFrame become documents, for batch and streaming writes alike."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from .._frames.writing import Layout, Row
from ..errors import ConfigurationError
from .api import arrow_schema, retyped, stored_schema
from .options import WriteOptions


class SparkLayout(Layout):
    def __init__(self, options: WriteOptions, schema: Any):
        if not schema.names:
            # Spark passes no rows of such a DataFrame to a Python data source.
            raise ConfigurationError("a DataFrame with no columns cannot be written")
        super().__init__(schema.names, options.key, options.vectors, options.omit_nulls)
        # The elements of `array()` are void but not nullable, which Arrow does not allow.
        self.schema = stored_schema(schema.toNullable())
        self._has_stored_types = self.schema != arrow_schema(schema.toNullable())
        self.check_types(self.schema)

    def arrow_rows(self, batch: Any) -> Iterator[list[Row]]:
        return super().arrow_rows(retyped(batch, self.schema) if self._has_stored_types else batch)
