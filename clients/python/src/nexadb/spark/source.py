"""The entry point of Spark's Python data source API."""

from __future__ import annotations

from importlib.util import find_spec
from typing import Any

from ..errors import ConfigurationError
from .api import datasource
from .options import STREAM_READ_ONLY, ReadOptions, StreamReadOptions, StreamWriteOptions, WriteOptions
from .reader import PushingReader, Reader, sample_schema
from .stream_writer import StreamWriter
from .writer import Writer

#: Spark does not say whether it asks for the schema of a batch or of a stream.
_NEEDS_SCHEMA = "a streaming read needs a schema: the fields of the documents, and the column '_operation string'"


class NexaDataSource(datasource.DataSource):  # type: ignore[misc]
    """The format `nexadb`. Register it with `spark.dataSource.register(NexaDataSource)`."""

    options: dict[str, str]
    #: Spark calls `schema` only if the program gives none, and serializes this object afterwards.
    _is_inferred = False

    @classmethod
    def name(cls) -> str:
        return "nexadb"

    def schema(self) -> Any:
        if any(name in self.options for name in STREAM_READ_ONLY):
            raise ConfigurationError(_NEEDS_SCHEMA)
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

    def streamReader(self, schema: Any) -> Any:
        if find_spec("pyspark.sql.streaming.datasource") is None:
            raise ConfigurationError("a streaming read needs PySpark 4.2 or later, in which a source can limit its micro-batches")
        if self._is_inferred or "_operation" not in schema.names:
            raise ConfigurationError(_NEEDS_SCHEMA)
        from .stream_reader import StreamReader

        return StreamReader(StreamReadOptions.parse(self.options), schema)

    def streamWriter(self, schema: Any, overwrite: bool) -> StreamWriter:
        if overwrite:
            raise ConfigurationError(
                "the output mode 'complete' is not supported: use the mode 'append', and for running totals the option 'increment'"
            )
        return StreamWriter(StreamWriteOptions.parse(self.options), schema)
