"""Writes the rows of Parquet files to standard output as MessagePack, for `nexadb import`:

python -m nexadb.parquet articles.parquet --vector embedding | nexadb import articles - --format msgpack --id-field id
"""

import argparse
import datetime
import decimal
import importlib
import math
import struct
import sys
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

from ._core.codec import timestamp

_msgpack: Any = importlib.import_module("msgpack")
#: A byte that MessagePack never uses. It ends output that is not complete, so that the import behind a pipe fails, too.
_BROKEN = b"\xc1"


def _plain(value: object) -> object:
    """What stands for a value that MessagePack lacks."""
    if isinstance(value, datetime.datetime):
        if getattr(value, "nanosecond", 0):
            raise ValueError(f"{value} has nanoseconds")
        return timestamp(value if value.tzinfo else value.replace(tzinfo=datetime.timezone.utc))
    if isinstance(value, datetime.date):
        return _plain(datetime.datetime.combine(value, datetime.time()))
    if isinstance(value, datetime.time | uuid.UUID):
        return str(value)
    if isinstance(value, datetime.timedelta):
        return value.total_seconds()
    if isinstance(value, decimal.Decimal):
        if value == int(value) and -(1 << 63) <= value < 1 << 63:
            return int(value)
        if decimal.Decimal(repr(float(value))) == value:
            return float(value)
        raise ValueError(f"no double has the digits of {value}")
    raise ValueError(f"a document cannot hold a {type(value).__name__}")


def _vector(name: str, numbers: Any) -> bytes:
    try:
        if isinstance(numbers, bytes | str) or not all(map(math.isfinite, numbers)):
            raise TypeError
        return struct.pack(f"<{len(numbers)}f", *numbers)
    except (TypeError, OverflowError):
        raise ValueError(f"'{name}' is no list of finite float32 numbers") from None


def _records(parquet: Any, path: str, vectors: Sequence[str]) -> Iterator[bytes]:
    packer = _msgpack.Packer(default=_plain)
    with parquet.ParquetFile(path) as file:
        names: list[str] = file.schema_arrow.names
        for name in [*vectors, *names]:
            if names.count(name) != 1:
                raise ValueError(f"{names.count(name)} columns are named '{name}'; it has {', '.join(names)}")
        rows = (row for batch in file.iter_batches(batch_size=1024) for row in batch.to_pylist())
        for number, row in enumerate(rows, 1):
            try:
                row.update({name: _vector(name, row[name]) for name in vectors if row[name] is not None})
                yield packer.pack(row)
            except ValueError as error:
                raise ValueError(f"row {number}: {error}") from None


def _convert(paths: Sequence[str], vectors: Sequence[str]) -> str | None:
    """Answers why the output is not complete."""
    try:
        arrow, parquet = importlib.import_module("pyarrow"), importlib.import_module("pyarrow.parquet")
    except ImportError:
        return "Parquet needs pyarrow: pip install pyarrow"
    for path in paths:
        try:
            sys.stdout.buffer.writelines(_records(parquet, path, vectors))
        except BrokenPipeError:
            raise
        except (OSError, ValueError, OverflowError, arrow.ArrowException) as error:
            return f"{path}: {error}"
    return None


def main() -> None:
    parser = argparse.ArgumentParser("python -m nexadb.parquet", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("files", nargs="+", metavar="FILE")
    parser.add_argument("--vector", action="append", default=[], metavar="COLUMN", help="a column of lists to store as float32")
    options = parser.parse_args()
    try:
        if problem := _convert(options.files, options.vector):
            sys.stdout.buffer.write(_BROKEN)
        sys.stdout.buffer.flush()
    except BrokenPipeError:
        problem = "the import has ended before the last row"
    sys.exit(problem)


if __name__ == "__main__":
    main()
