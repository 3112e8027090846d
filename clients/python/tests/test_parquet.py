"""Parquet files through `python -m nexadb.parquet` and `nexadb import`."""

import datetime
import decimal
import re
import struct
import subprocess
import sys
import uuid

import msgpack
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from rig import manual
from rig.node import BINARY, Node
from stored_values import IRREGULAR, documents, exact, fields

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
    assert converted.stderr == b""
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        assert db.count(name) == 3000
        expected = {**same, "day": moment.replace(hour=0, minute=0, second=0), "embedding": struct.pack("<2f", 1250.5, 1)}
        assert {field: db.get(name, 2501)[field] for field in expected} == expected
        assert [hit.id for hit in db.collection(name).vector_search([3.4, 1], 2, field="embedding", metric="l2")] == [7, 6]


def test_the_example_of_the_manual(tmp_path):
    for key in ("a", "b"):
        pq.write_table(pa.table({"id": [key], "embedding": [[1.0, 2.0]]}), tmp_path / f"articles-{key}.parquet")
    source = manual.commands("docs/using/file-formats.md", "nexadb.parquet").replace("python", sys.executable)
    with Node(tmp_path / "node", "--http-port", "0") as node, NexaClient(host="127.0.0.1", port=node.port) as db:
        manual.run(manual.Block("sh", source, None), node, tmp_path)
        assert [db.get("articles", key)["embedding"] for key in ("a", "b")] == [struct.pack("<2f", 1, 2)] * 2


@pytest.mark.parametrize(
    ("columns", "cause"),
    [
        ({"v": [[1.0], [float("nan")]]}, "row 2: 'v' is not a list of finite"),
        ({"v": [[1.0], [None]]}, "row 2: 'v' is not a list of finite"),
        ({"w": [1, 2]}, "0 columns are named 'v'; it has key, w"),
        ({"v": [[1.0], [2.0]], "d": [None, decimal.Decimal("0." + "1" * 35)]}, "row 2: .*34 digits"),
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
    assert re.search(cause, converted.stderr.decode())
    assert loaded.returncode != 0


@pytest.mark.parametrize("options", [[], ["--keep-types"]], ids=str)
def test_the_stored_forms_of_arrow_types(tmp_path, options):
    row = {"price": decimal.Decimal("1.10"), "key": uuid.UUID(int=1), "at": datetime.time(8, 30), "for": datetime.timedelta(seconds=2)}
    table = pa.Table.from_pylist([row]).append_column(
        "map", pa.array([[(1, datetime.time(0, 0, 0, 500_000))]], pa.map_(pa.int8(), pa.time32("ms")))
    )
    pq.write_table(table, tmp_path / "a")
    converted = subprocess.run([sys.executable, "-m", "nexadb.parquet", tmp_path / "a", *options], capture_output=True)
    price, key = msgpack.ExtType(98, b"d128" + bytes([110, *[0] * 13, 0x3C, 0x30])), msgpack.ExtType(96, bytes(15) + b"\1")
    expected = {"price": price, "key": key, "at": "08:30:00", "for": 2.0, "map": [[1, "00:00:00.500000"]]}
    assert (converted.stdout, converted.stderr) == (msgpack.packb(expected), b"")


def test_a_file_that_was_read_from_a_collection_imports_with_all_its_types(node, name, tmp_path):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        original, copy = db.collection(name), db.collection(f"{name}_copy")
        original.insert_many(documents("objectid"))
        pq.write_table(original.find().to_arrow(), tmp_path / "a")
        converted = subprocess.run([sys.executable, "-m", "nexadb.parquet", tmp_path / "a"], capture_output=True, check=True)
        assert converted.stderr == b""
        subprocess.run([BINARY, "import", copy.name, "-", "--format", "msgpack", "--port", str(node.port)], input=converted.stdout, check=True)
        assert exact(copy) == exact(original)


def test_an_import_restores_the_shapes_and_times_of_documents(node, name, tmp_path):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        items = db.collection(name)
        items.insert_many(IRREGULAR)
        before = items.find().to_list()
        pq.write_table(items.find().to_arrow(), tmp_path / "a")
        items.delete_many({})
        converted = subprocess.run([sys.executable, "-m", "nexadb.parquet", tmp_path / "a"], capture_output=True, check=True)
        subprocess.run([BINARY, "import", name, "-", "--format", "msgpack", "--port", str(node.port)], input=converted.stdout, check=True)
        assert (fields(items), items.find().to_list()) == (repr(IRREGULAR), before)


def test_timestamps_are_exact_before_1970_and_at_the_end_of_9999(node, name, tmp_path):
    utc = datetime.timezone.utc
    moments = [datetime.datetime(1969, 7, 20, 20, 17, 40, 500_000, utc), datetime.datetime.max.replace(tzinfo=utc)]
    pq.write_table(pa.table({"key": [0, 1], "at": pa.array(moments, pa.timestamp("us"))}), tmp_path / "a")
    converted, loaded = imported(node, name, tmp_path / "a")
    assert (converted.returncode, loaded.returncode) == (0, 0), converted.stderr + loaded.stderr
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        assert [db.get(name, key)["at"] for key in (0, 1)] == moments
