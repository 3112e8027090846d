"""How the rows of a DataFrame become documents, for batch and streaming writes alike."""

from __future__ import annotations

import functools
import warnings
from collections.abc import Iterator
from typing import Any

from .._frames.keys import ALIAS_WARNING
from .._frames.writing import Layout, Row
from .._sync.collection import Collection
from ..errors import ConfigurationError, ConversionWarning
from ..types import Document, Key
from .api import arrow_schema, retyped, stored_schema
from .options import WriteOptions
from .retry import retried


class SparkLayout(Layout):
    def __init__(self, options: WriteOptions, schema: Any):
        if not schema.names:
            # Spark passes no rows of such a DataFrame to a Python data source.
            raise ConfigurationError("a DataFrame with no columns cannot be written")
        super().__init__(schema.names, options.key, options.vectors, options.omit_nulls, options.keep_types, option="keepTypes=true")
        # The elements of `array()` are void but not nullable, which Arrow does not allow.
        self.schema = stored_schema(schema.toNullable())
        self._has_stored_types = self.schema != arrow_schema(schema.toNullable())
        self._has_aliases = False
        self.check_types(self.schema)

    def arrow_rows(self, batch: Any) -> Iterator[list[Row]]:
        return super().arrow_rows(retyped(batch, self.schema) if self._has_stored_types else batch)

    def aliases(self, collection: Collection[Document], rows: list[Row]) -> dict[Key, Key]:
        """The keys under which these rows exist with another type. Warns about the first."""
        aliases = retried(functools.partial(collection._existing_aliases, rows, self.key))
        if aliases and not self._has_aliases:
            self._has_aliases = True
            warnings.warn(ALIAS_WARNING.format(*next(iter(aliases.items()))), ConversionWarning, stacklevel=1)
        return aliases
