"""Encodes the rows of a streaming write as the batches of an ingest channel."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Iterator
from typing import Any

from .._core.channels import Batch, ChannelBatcher, Operation, Rejected
from .._core.codec import encode_portably
from .._frames.writing import SLICE_ROW_COUNT, Row
from ..errors import ConfigurationError, TooLargeError, ValidationError, suggestion
from .api import pa
from .filters import is_path_segment
from .layout import SparkLayout
from .options import StreamWriteOptions

#: Larger batches delay the point writes of other clients.
_BATCH_BYTES_MAX = 1 << 20
#: A batch has to fit into a staged document of 16 MiB, even if it does not compress.
_ROW_BYTES_MAX = 15 << 20
_SHOWN_CHARACTERS_MAX = 10_000


class Items:
    """A row without a key is an insert. One with a key is a put, or an upsert if columns are increments."""

    def __init__(self, options: StreamWriteOptions, schema: Any):
        self.layout = SparkLayout(options.rows, schema)
        self._batch_size, self._increment = options.rows.batch_size, options.increment
        self._has_dead_letters = options.dead_letters is not None
        if options.increment:
            _check_increment(options.increment, self.layout)

    def batches(self, record_batches: Iterable[Any], max_frame: int) -> Iterator[Batch]:
        """The offset of each batch is the number of rows up to its end."""
        batcher = ChannelBatcher(self._batch_size, _BATCH_BYTES_MAX, math.inf, min(max_frame, _ROW_BYTES_MAX))
        numbers = itertools.count(1)
        for record_batch in record_batches:
            for start in range(0, record_batch.num_rows, SLICE_ROW_COUNT):
                part = record_batch.slice(start, SLICE_ROW_COUNT)
                for index, row in enumerate(self._rows(part)):
                    number = next(numbers)
                    try:
                        if isinstance(row, ValidationError):
                            raise row
                        batcher.add(self._item(row))
                    except (ValidationError, TooLargeError) as error:
                        batcher.add(self._rejected(part.slice(index, 1), error))
                    yield from batcher.advance(str(number), 0)
        yield from batcher.close()

    def _rows(self, part: Any) -> list[Row | ValidationError]:
        """Bisects a slice that cannot be converted, to find the rows at fault."""
        try:
            return [row for rows in self.layout.arrow_rows(part) for row in rows]
        except ValidationError as error:
            if part.num_rows == 1:
                return [error]
        half = part.num_rows // 2
        return self._rows(part.slice(0, half)) + self._rows(part.slice(half))

    def _item(self, row: Row) -> bytes:
        key, document = row
        if key is None:
            return encode_portably(document)
        if not self._increment:
            return Operation(encode_portably({"op": "put", "key": key, "data": document}))
        amounts = {name: document.pop(name, None) or 0 for name in self._increment}
        updates = {"$inc": amounts, "$set": document} if document else {"$inc": amounts}
        return Operation(encode_portably({"op": "update", "key": key, "updates": updates, "upsert": True}))

    def _rejected(self, row: Any, error: ValidationError | TooLargeError) -> Rejected:
        reason = f"the row exceeds {error.details.get('limit')} bytes" if isinstance(error, TooLargeError) else str(error)
        if not self._has_dead_letters:
            raise type(error)(error.code, f"{reason}. The option 'deadLetters' sets such rows aside", error.details) from None
        record = {name: _shown(column) for name, column in zip(row.schema.names, row.columns, strict=True)}
        return Rejected(encode_portably({"record": record, "error": reason[:_SHOWN_CHARACTERS_MAX]}))


def _shown(column: Any) -> str | None:
    """The value of a rejected row as text, because a document may be unable to hold it."""
    if column.null_count:
        return None
    try:
        return str(column[0].as_py())[:_SHOWN_CHARACTERS_MAX]
    except (ValueError, OverflowError):
        return str(column.to_string())[:_SHOWN_CHARACTERS_MAX]


def _check_increment(names: list[str], layout: SparkLayout) -> None:
    if layout.key is None:
        raise ConfigurationError("the option 'increment' needs a key: the option 'key', or a column '_id'")
    for name in names:
        if name not in layout.columns:
            raise ConfigurationError(f"the DataFrame has no column {name!r} to increment{suggestion(name, list(layout.columns))}")
        if name == layout.key:
            raise ConfigurationError(f"the key column '{name}' cannot be an increment")
        kind = layout.schema.field(name).type
        kind = getattr(kind, "storage_type", kind)
        if not (pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind)):
            raise ConfigurationError(f"column '{name}' has the type {kind}, and an increment must be a number")
    for name in layout.columns:
        if not is_path_segment(name):
            raise ConfigurationError(f"with the option 'increment', the node would take the column name {name!r} for a path: rename it")
