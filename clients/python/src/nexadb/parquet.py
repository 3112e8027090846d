"""Writes the rows of Parquet files to standard output as MessagePack, for `nexadb import`:

python -m nexadb.parquet articles.parquet --vector embedding | nexadb import articles - --format msgpack --id-field id
"""

import argparse
import sys
from collections.abc import Sequence

#: A byte that MessagePack never uses. It ends output that is not complete, so that the import behind a pipe fails, too.
_BROKEN = b"\xc1"


def _convert(paths: Sequence[str], vectors: Sequence[str]) -> str | None:
    """Returns why the output is incomplete."""
    try:
        from ._frames.parquet_rows import records
        from ._frames.scalars import pa
    except ImportError:
        return "Parquet needs pyarrow: pip install pyarrow"

    for path in paths:
        try:
            sys.stdout.buffer.writelines(records(path, vectors))
        except BrokenPipeError:
            raise
        except (OSError, ValueError, OverflowError, pa.ArrowException) as error:
            return f"{path}: {error}"
    return None


def main() -> None:
    parser = argparse.ArgumentParser("python -m nexadb.parquet", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("files", nargs="+", metavar="FILE")
    parser.add_argument("--vector", action="append", default=[], metavar="COLUMN", help="a column of lists to store as float32")
    parser.add_argument("--keep-types", action="store_true", help="keep the types of decimals and UUIDs (the default)")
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
