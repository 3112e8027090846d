"""Parquet files through `python -m nexadb.parquet` and `nexadb import`."""

import datetime
import decimal
import struct
import subprocess
import sys

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from rig.node import BINARY

from nexadb import NexaClient


def imported(node, name, *arguments):
    converted = subprocess.run([sys.executable, "-m", "nexadb.parquet", *arguments], capture_output=True)
    command = [BINARY, "import", name, "-", "--format", "msgpack", "--id-field", "key", "--port", str(node.port)]
    return converted, subprocess.run(command, input=converted.stdout, capture_output=True)


def test_rows_become_documents_with_vectors(node, name, tmp_path):
    moment = datetime.datetime(2026, 3, 4, 5, 6, 7, tzinfo=datetime.timezone.utc)
    same = {"at": moment, "day": moment.date(), "price": decimal.Decimal("1.10"), "place": {"city": "Łódź"}}
    rows = [{"key": n, "embedding": [n / 2, 1.0] if n else None, **same} for n in range(3000)]
    pq.write_table(pa.Table.from_pylist(rows[:2000]), tmp_path / "a", row_group_size=700)
    pq.write_table(pa.Table.from_pylist(rows[2000:]), tmp_path / "b", compression="zstd")
    converted, loaded = imported(node, name, tmp_path / "a", tmp_path / "b", "--vector", "embedding")
    assert (converted.returncode, loaded.returncode) == (0, 0), converted.stderr + loaded.stderr
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        assert db.count(name) == 3000
        expected = {**same, "day": moment.replace(hour=0, minute=0, second=0), "price": 1.1, "embedding": struct.pack("<2f", 1250.5, 1)}
        assert {field: db.get(name, "2501")[field] for field in expected} == expected
        assert [hit.id for hit in db.collection(name).vector_search([3.4, 1], 2, field="embedding", metric="l2")] == ["7", "6"]


@pytest.mark.parametrize(
    ("columns", "cause"),
    [
        ({"v": [[1.0], [float("nan")]]}, "row 2: 'v' is no list of finite"),
        ({"v": [[1.0], [None]]}, "row 2: 'v' is no list of finite"),
        ({"w": [1, 2]}, "0 columns are named 'v'; it has key, w"),
        ({"v": [[1.0], [2.0]], "d": [None, decimal.Decimal("0.12345678901234567891")]}, "row 2: no double has the digits"),
        (None, "Parquet"),
    ],
)
def test_a_fault_is_named_and_fails_the_import_too(node, name, tmp_path, columns, cause):
    if columns:
        pq.write_table(pa.table({"key": [1, 2], **columns}), tmp_path / "a")
    else:
        (tmp_path / "a").write_text("key,v\n1,2\n")
    converted, loaded = imported(node, name, tmp_path / "a", "--vector", "v")
    assert converted.returncode == 1
    assert cause in converted.stderr.decode()
    assert loaded.returncode != 0


def test_timestamps_are_exact_before_1970_and_at_the_end_of_9999(node, name, tmp_path):
    utc = datetime.timezone.utc
    moments = [datetime.datetime(1969, 7, 20, 20, 17, 40, 500_000, utc), datetime.datetime.max.replace(tzinfo=utc)]
    pq.write_table(pa.table({"key": [0, 1], "at": pa.array(moments, pa.timestamp("us"))}), tmp_path / "a")
    converted, loaded = imported(node, name, tmp_path / "a")
    assert (converted.returncode, loaded.returncode) == (0, 0), converted.stderr + loaded.stderr
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        assert [db.get(name, key)["at"] for key in "01"] == moments
