"""The entry point of Spark's Python data source API."""

from __future__ import annotations

from typing import Any

from ..errors import ConfigurationError
from .api import datasource
from .options import ReadOptions, WriteOptions
from .reader import PushingReader, Reader, sample_schema
from .writer import Writer


class NexaDataSource(datasource.DataSource):  # type: ignore[misc]
    """The format `nexadb`. Register it with `spark.dataSource.register(NexaDataSource)`."""

    options: dict[str, str]
    #: Spark calls `schema` only if the program gives none, and serializes this object afterwards.
    _is_inferred = False

    @classmethod
    def name(cls) -> str:
        return "nexadb"

    def schema(self) -> Any:
        self._is_inferred = True
        return sample_schema(ReadOptions.parse(self.options))

    def reader(self, schema: Any) -> Reader:
        options = ReadOptions.parse(self.options)
        return (PushingReader if options.push_filters else Reader)(options, schema, self._is_inferred)

    def writer(self, schema: Any, overwrite: bool) -> Writer:
        if overwrite:
            # Spark has no step that could replace a collection atomically, and the job may be reading it.
            raise ConfigurationError("the mode 'overwrite' is not supported: empty the collection, then use the mode 'append'")
        return Writer(WriteOptions.parse(self.options), schema)
