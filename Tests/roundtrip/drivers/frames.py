"""The driver of data frames and Parquet.

Importing pandas costs most of a run, so NEXA_ROUND_TRIP has two addresses: for pandas and for
Parquet. The steps are those of ../native.py except `read`: a frame has its own types, so what was
read shows in the conditions and in what is written back.
"""
import collections
import contextlib
import functools
import io
import os
import subprocess
import sys
import tempfile
from typing import Any
from unittest import mock
from urllib.parse import urlsplit

import nexadb
import nexadb.parquet
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
from python import BUILDERS, build, counts, document, main, moment, outcome


def pandas_moment(seconds: str, nanoseconds: str) -> Any:
    time = moment(seconds, nanoseconds)
    return pd.Timestamp(time, nanosecond=time.nanosecond) if isinstance(time, nexadb.PreciseDateTime) else time


def drive_pandas(db: nexadb.NexaClient, sample: dict) -> dict[str, str]:
    read = functools.cache(lambda: db.collection("stored").find({"_id": build(sample["key"])}).to_pandas())

    def operand() -> object:
        value = read()[sample["field"]][0]
        return None if value is pd.NA else value

    return {
        "write": outcome(lambda: db.collection("written").insert_frame(pd.DataFrame([document(sample)]))),
        **counts(db, sample, operand),
        "write back": outcome(lambda: db.collection("rewritten").put_frame(read())),
    }


class Parquet:
    """Converts a file for each sample. One import for each collection then takes them all."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.converted: dict[str, bytes] = collections.defaultdict(bytes)

    def convert(self, table: pa.Table, collection: str) -> str:
        """Runs `python -m nexadb.parquet` in this process, and returns its warnings and errors."""
        pq.write_table(table, self.path)
        output, errors = io.TextIOWrapper(io.BytesIO()), io.StringIO()
        with mock.patch.multiple(sys, argv=["parquet", self.path], stdout=output, stderr=errors):
            try:
                nexadb.parquet.main()
            except SystemExit as end:
                if end.code:
                    return str(end.code)
        self.converted[collection] += output.buffer.getvalue()
        return errors.getvalue()

    def drive(self, db: nexadb.NexaClient, sample: dict) -> dict[str, str]:
        """`write` is left out if pyarrow by itself makes no column with that value."""
        result, table = {}, None
        with contextlib.suppress(pa.ArrowException, OverflowError, TypeError):
            table = pa.Table.from_pylist([document(sample)])
        if table and table.to_pylist() == [document(sample)] and "struct<>" not in str(table.schema):
            result["write"] = self.convert(table, "written")
        try:
            result["write back"] = self.convert(db.collection("stored").find({"_id": build(sample["key"])}).to_arrow(), "rewritten")
        except (nexadb.NexaError, pa.ArrowException) as error:
            return result | {"write back": str(error)}
        return result | counts(db, sample, pq.ParquetFile(self.path).read(use_threads=False)[sample["field"]][0].as_py)

    def run(self, uri: str) -> None:
        main(uri, self.drive)
        address = urlsplit(uri)
        for name, content in self.converted.items():
            subprocess.run([os.environ["NEXADB_BIN"], "import", name, "-", "--format", "msgpack", "--mode", "replace",
                            "--port", str(address.port), "--database", address.path[1:]], input=content, check=True)


if __name__ == "__main__":
    BUILDERS["timestamp"] = pandas_moment
    uris = os.environ["NEXA_ROUND_TRIP"].split()
    main(uris[0], drive_pandas)
    with tempfile.TemporaryDirectory() as directory:
        Parquet(f"{directory}/a.parquet").run(uris[1])
