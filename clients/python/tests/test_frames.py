"""Data frames: what is written is read back exactly, and anything else is an error that names the value."""

import asyncio
import datetime as dt
import math
import subprocess
import sys
import uuid
from decimal import Decimal

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
from msgpack import ExtType, Timestamp

from nexadb import AsyncNexaClient, BulkWriteError, NexaClient, SchemaError, ServerError, ValidationError, Vector
from nexadb._frames import reading
from nexadb.arrow import OBJECT_ID

UTC = dt.timezone.utc
NOON = dt.datetime(2026, 3, 1, 12, 0, 0, 5, UTC)
POINT = pa.struct({"x": pa.int64(), "at": pa.timestamp("ns", "UTC"), "tags": pa.list_(pa.string())})

#: Types that inference restores.
INFERRED = {
    "int64": pa.array([-(2**63), None, 2**63 - 1, 2**53 + 1]),
    "uint64": pa.array([2**64 - 1, None, 0, 1], pa.uint64()),
    "double": pa.array([0.1, None, math.inf, 5e-324]),
    "bool": pa.array([True, None, False, True]),
    "string": pa.array(["Łódź", None, "", "\0"]),
    "binary": pa.array([b"\xff", None, b"", b"abcd"]),
    "us": pa.array([-(2**62), None, -1, 2**62], pa.timestamp("us", "UTC")),
    "ns": pa.array([1_772_366_400_000_000_001, None, -1, 0], pa.timestamp("ns", "UTC")),
    "null": pa.nulls(4),
    "lists": pa.array([[[2**62 + 1, None], None], None, [], [[]]]),
    "points": pa.array([[{"x": 1, "at": 1, "tags": ["a"]}, None], None, [], [{}]], pa.list_(POINT)),
}
#: Types that need a schema.
DECLARED = {
    "int8": pa.array([-128, None, 127, 0], pa.int8()),
    "float32": pa.array([0.1, None, -math.inf, 3.0], pa.float32()),
    "naive": pa.array([1, None, -1, 0], pa.timestamp("s")),
    "zoned": pa.array([1, None, -1, 0], pa.timestamp("ms", "Asia/Tokyo")),
    "date32": pa.array([dt.date(1, 1, 1), None, dt.date(1969, 12, 31), dt.date(9999, 12, 31)]),
    "date64": pa.array([dt.date(2026, 3, 1), None, dt.date(1969, 12, 31), dt.date(1970, 1, 1)], pa.date64()),
    "time32": pa.array([0, None, 86_399, 1], pa.time32("s")),
    "time64": pa.array([0, None, 86_399_999_999_999, 1], pa.time64("ns")),
    "duration": pa.array([100_000, None, -1, 86_400_000_001], pa.duration("us")),
    "decimal": pa.array([Decimal("1.10"), None, Decimal("-0.07"), Decimal(2**64 - 1)], pa.decimal128(38, 2)),
    "category": pa.array(["a", None, "b", "a"], pa.dictionary(pa.int8(), pa.string())),
    "large": pa.array([["a"], None, [], [None]], pa.large_list(pa.large_string())),
    "fixed": pa.array([[1, 2], None, [3, None], [5, 6]], pa.list_(pa.int16(), 2)),
    "bytes": pa.array([b"ab", None, b"cd", b"ef"], pa.binary(2)),
    "map": pa.array([[("a", 1), ("b", None)], None, [], [("c", 2)]], pa.map_(pa.string(), pa.int64())),
    "required": pa.array([{"x": 1}, None, {"x": 2}, {"x": 3}], pa.struct([pa.field("x", pa.int64(), nullable=False)])),
}


@pytest.fixture(scope="module")
def db(node):
    with NexaClient(host="127.0.0.1", port=node.port) as client:
        yield client


@pytest.fixture
def items(db, name):
    return db.collection(name)


def stored(collection):
    return [{name: value for name, value in each.items() if name not in ("_id", *reading.SERVER_TIMES)} for each in collection.find()]


@pytest.mark.parametrize("omit_nulls", [False, True])
@pytest.mark.parametrize("start", [0, 1])
def test_every_type_round_trips_with_its_schema(items, omit_nulls, start):
    table = pa.table(INFERRED | DECLARED).slice(start)
    assert items.insert_frame(table, omit_nulls=omit_nulls) == len(table)
    read = items.find(batch_size=3).to_arrow(table.schema)
    read.validate(full=True)
    assert read.schema == table.schema
    assert [name for name in table.schema.names if read[name].cast(_plain(read[name].type)) != table[name].cast(_plain(table[name].type))] == []
    assert ("int64" in stored(items)[1 - start]) != omit_nulls


def _plain(kind):
    return kind.value_type if pa.types.is_dictionary(kind) else kind


def test_inference_restores_types_and_sees_all_chunks(items):
    table = pa.table(INFERRED)
    items.insert_frame(table)
    read = items.find(batch_size=1).to_arrow()
    assert read.select(table.schema.names) == table
    assert read["_created_at"][0].as_py() == dt.datetime.fromisoformat(items.find_one()["_created_at"].replace("Z", "+00:00"))


def test_a_copy_through_pandas_is_equal(db, items, name):
    items.insert_frame(pa.table({**INFERRED, "nan": [math.nan, None, 1.0, -0.0]}))
    copy = db.collection(f"{name}_copy")
    copy.insert_frame(items.find().to_pandas())
    first, second = (each.find().to_arrow().drop_columns(list(reading.SERVER_TIMES)) for each in (items, copy))
    assert first.drop_columns("nan") == second.drop_columns("nan")
    assert repr(second["nan"].to_pylist()) == "[nan, None, 1.0, -0.0]"
    copy.create_index("id", sparse=True, name="ids")
    assert [each["entries"] for each in copy.list_indexes() if each["name"] == "ids"] == [0]


def test_pandas_missing_values_integers_and_dates(items):
    frame = pd.DataFrame(
        {
            "n": pd.array([2**62 + 1, None], dtype="Int64"),
            "x": [0.5, np.nan],
            "flag": pd.array([True, None], dtype="boolean"),
            "text": ["a", None],
            "kind": pd.Categorical(["k", None]),
            "at": pd.to_datetime(["2026-03-01 13:00:00.000000001+01:00", None]),
        }
    )
    items.insert_frame(frame)
    assert stored(items)[1] == dict.fromkeys(frame.columns)
    read = items.find().to_pandas()
    assert read[frame.columns].iloc[0].tolist() == frame.iloc[0].tolist()
    assert read[frame.columns].iloc[1].isna().all()
    assert read["n"].dtype == pd.ArrowDtype(pa.int64())


def test_the_values_of_an_object_column_keep_their_types(items):
    key = uuid.UUID(int=1)
    pairs = [
        (NOON.date(), dt.datetime(2026, 3, 1, tzinfo=UTC)),
        (NOON.replace(tzinfo=None), NOON),
        (2**62 + 1, 2**62 + 1),
        (Decimal("1.10"), Decimal("1.10")),
        (dt.timedelta(milliseconds=-1500), -1.5),
        (key, key),
        (b"a", b"a"),
        (ExtType(1, b"a"), ExtType(1, b"a")),
        ({"a": (np.int64(1), pd.NaT)}, {"a": [1, None]}),
        (np.array([0.1, 0.2]), [0.1, 0.2]),
        (pd.NA, None),
        (np.nan, None),
    ]
    items.insert_frame(pd.DataFrame({"v": pd.Series([given for given, _ in pairs], dtype=object)}))
    assert [each["v"] for each in stored(items)] == [expected for _, expected in pairs]


def test_a_named_index_is_a_column(items):
    frame = pd.DataFrame({"sku": [7, 8, 9], "n": [1, 2, 3]})
    items.insert_frame(frame.set_index("sku").iloc[:1], key="sku")
    items.insert_frame(frame.set_index("sku", drop=False).iloc[1:2], key="sku")
    items.insert_frame(frame[frame.n == 3], key="sku")
    assert stored(items) == frame.to_dict("records")
    assert [each["_id"] for each in items.find()] == [7, 8, 9]


def test_a_column_named_id_is_an_ordinary_column(items):
    table = pa.table({"id": [5, 5, None]})
    items.insert_frame(table, omit_nulls=True)
    assert items.find().to_arrow().select(["id"]) == table
    items.put_frame(pa.table({"k": ["a"], "id": [6]}), key="k")
    assert items.get("a")["id"] == 6


@pytest.mark.parametrize("method", ["insert_frame", "put_frame"])
@pytest.mark.parametrize(("ids", "key"), [(["x", "x"], "k"), (["2", "1"], "k"), ([7, None], "k"), (["1", "2"], "id"), ([1, 2], "id")], ids=str)
def test_a_column_named_id_is_the_key_only_on_request(items, method, ids, key):
    table = pa.table({"k": [1, 2], "id": ids})
    getattr(items, method)(table, key=key)
    items.put_frame(items.find().to_pandas())
    assert items.find().to_arrow().select(["_id", "k", "id"]) == table.add_column(0, "_id", table[key])


def test_numpy_values_in_an_object_column(items):
    """pyarrow and `read_parquet` return lists as numpy arrays."""
    table = pa.table(
        {"at": pa.array([[1, None], []], pa.list_(pa.timestamp("ns", "UTC"))), "for": pa.array([[1], None], pa.list_(pa.duration("ms")))}
    )
    frame = table.to_pandas()
    frame["day"] = pd.Series([np.datetime64("2026-03-01"), np.datetime64("NaT", "s")], dtype=object)
    frame["x"] = pd.Series([np.float32("nan"), np.float32(0.5)], dtype=object)
    items.insert_frame(frame)
    table = table.append_column("day", [[dt.date(2026, 3, 1), None]]).append_column("x", [[None, 0.5]])
    assert items.find().to_arrow(table.schema) == table


def test_a_dictionary_with_too_many_values_names_the_first_that_does_not_fit():
    documents = [{"_id": f"k{n}", "v": str(n // 2)} for n in range(300)]
    schema = pa.schema({"v": pa.dictionary(pa.int8(), pa.string())})
    assert len(reading.record_batch(documents[:256], schema)) == 256
    with pytest.raises(SchemaError, match="field 'v' of document 'k256'"):
        reading.record_batch(documents, schema)


def test_insert_stops_at_an_existing_key_and_put_replaces(items):
    items.insert_one({"_id": "b", "old": True})
    table = pa.table({"_id": ["a", "b", "c"], "n": [1, 2, 3]})
    with pytest.raises(BulkWriteError, match="item 1"):
        items.insert_frame(table)
    assert stored(items) == [{"n": 1}, {"old": True}]
    assert items.put_frame(table) == 3
    assert stored(items) == [{"n": 1}, {"n": 2}, {"n": 3}]
    with pytest.raises(ValidationError, match="no column '_id'"):
        items.put_frame(table.select(["n"]))


def test_vectors_are_searchable_and_read_as_lists(items):
    table = pa.table({"_id": ["a", "b", "c"], "vector": pa.array([[1, 0], [0, 0.5], None], pa.list_(pa.float32(), 2))})
    items.insert_frame(table, vectors=["vector"])
    assert items.get("b")["vector"] == Vector([0, 0.5]).data
    assert items.vector_search([0, 1], 1)[0].id == "b"
    assert items.find().to_arrow(table.schema) == table


def test_the_async_client_streams_batches_in_the_order_of_the_rows(node, name):
    table = pa.table({"n": range(2500)})

    async def run():
        async with AsyncNexaClient(host="127.0.0.1", port=node.port) as db:
            items = db.collection(name)
            assert await items.insert_frame(table.to_reader(max_chunksize=1100)) == 2500
            assert (await items.find().to_pandas())["n"].tolist() == list(range(2500))
            points = await items.split_points(4)
            assert 1 <= len(points) <= 3
            assert points == sorted(set(points))
            return [batch async for batch in items.find(batch_size=1000).arrow_batches({"n": pa.int64()})]

    batches = asyncio.run(run())
    assert max(map(len, batches)) <= 1000
    assert pa.Table.from_batches(batches) == table


def test_empty_results_and_frames(items):
    assert items.insert_frame(pd.DataFrame()) == 0
    assert items.split_points(4) == []
    assert items.find().to_pandas().shape == (0, 0)
    assert items.find().to_arrow({"n": pa.int8()}) == pa.table({"n": pa.array([], pa.int8())})
    assert items.insert_frame(pa.table({"_id": ["a", "b"]})) == 2
    assert items.find().to_arrow({}).num_rows == 2


def test_a_cursor_that_was_read_is_refused(items):
    items.insert_many([{}, {}])
    cursor = items.find()
    next(cursor)
    with pytest.raises(ValidationError, match="has not been read"):
        cursor.to_arrow()


def test_a_transaction_reads_frames_but_does_not_write_them(db, items, name):
    items.insert_one({"n": 1})
    assert db.transaction(lambda tx: tx.find(name).to_arrow())["n"].to_pylist() == [1]
    with pytest.raises(ServerError, match="bulk writer"):
        db.transaction(lambda tx: tx.collection(name).insert_frame(pa.table({"n": [2]})))


@pytest.mark.parametrize(
    ("value", "kind", "path"),
    [
        (1.5, pa.int64(), "v"),
        (math.nan, pa.int64(), "v"),
        (True, pa.int64(), "v"),
        ("1", pa.int64(), "v"),
        (128, pa.int8(), "v"),
        (-1, pa.uint64(), "v"),
        (2**63, pa.int64(), "v"),
        (2**53 + 1, pa.float64(), "v"),
        (True, pa.float64(), "v"),
        (0.1, pa.float32(), "v"),
        (1e300, pa.float32(), "v"),
        (1, pa.bool_(), "v"),
        (b"a", pa.string(), "v"),
        ("a", pa.binary(), "v"),
        (b"abc", pa.binary(2), "v"),
        (0, pa.null(), "v"),
        (1, pa.timestamp("us"), "v"),
        (Timestamp(0, 1), pa.timestamp("us"), "v"),
        (Timestamp(2**40), pa.timestamp("ns"), "v"),
        (Timestamp(43_200), pa.date32(), "v"),
        (Timestamp(43_200), pa.date64(), "v"),
        ("08:30:00.5", pa.time32("s"), "v"),
        (0.5, pa.duration("s"), "v"),
        (1.005, pa.decimal128(5, 2), "v"),
        (1000, pa.decimal128(5, 2), "v"),
        (Decimal("1.005"), pa.decimal128(5, 2), "v"),
        (Decimal("NaN"), pa.decimal128(5, 2), "v"),
        (Decimal("0.1"), pa.float64(), "v"),
        ("0" * 32, pa.uuid(), "v"),
        ("0" * 24, OBJECT_ID, "v"),
        ("ab", pa.list_(pa.string()), "v"),
        ([1], pa.list_(pa.int8(), 2), "v"),
        ([1], pa.struct({"x": pa.int64()}), "v"),
        ([1], pa.map_(pa.string(), pa.int64()), "v"),
        ({"a": "1"}, pa.map_(pa.string(), pa.int64()), "v[]"),
        ([{"x": 1}, {"x": 1.5}], pa.list_(POINT), "v[].x"),
        ({}, DECLARED["required"].type, "v.x"),
    ],
    ids=str,
)
def test_a_value_that_does_not_fit_names_its_document_and_field(value, kind, path):
    with pytest.raises(SchemaError) as caught:
        reading.record_batch([{"_id": "before"}, {"_id": "bad", "v": value}, {"_id": "after"}], pa.schema({"v": kind}))
    assert (caught.value.key, caught.value.path) == ("bad", path)
    assert f"field '{path}' of document 'bad'" in str(caught.value)


def test_numbers_fit_by_value():
    batch = reading.record_batch([{"a": 2.0, "b": 2**53, "c": 0.5}], pa.schema({"a": pa.int8(), "b": pa.float64(), "c": pa.float32()}))
    assert repr(batch.to_pylist()) == repr([{"a": 2, "b": 2.0**53, "c": 0.5}])


@pytest.mark.parametrize(
    ("first", "second"),
    [(1, "1"), (1, True), (0.5, 2**53 + 1), (2**63, -1), ([1], [{}]), ({"a": 1}, {"a": []}), (1, Decimal(1)), ("a", b"a")],
    ids=str,
)
def test_inference_does_not_coerce_mixed_types(first, second):
    assert repr(reading.table([[{"v": first}], [{"v": second}]])["v"].to_pylist()) == repr([first, second])


def test_inference_bounds_the_number_of_fields():
    with pytest.raises(SchemaError, match="give a schema"):
        reading.infer_schema([{"counts": {str(n): 1}} for n in range(reading.INFERRED_FIELDS_MAX + 1)])


@pytest.mark.parametrize("schema", ["n long", {"n": pa.map_(pa.int8(), pa.int8())}, {"n": pa.list_(pa.month_day_nano_interval())}], ids=str)
def test_an_unusable_schema_is_refused_even_without_documents(items, schema):
    with pytest.raises(ValidationError):
        items.find().to_arrow(schema)


@pytest.mark.parametrize(
    ("frame", "options", "message"),
    [
        ([{"n": 1}], {}, "not a list"),
        (pd.Series([1]), {}, "not a Series"),
        (pd.DataFrame([[1]]), {}, "a column name must be a string, not 0"),
        (pd.DataFrame([[1, 2]], columns=["a", "a"]), {}, "2 columns are named 'a'"),
        (pd.DataFrame({"n": [1]}, index=pd.Index([2], name="n")), {}, "2 columns are named 'n'"),
        (pd.DataFrame({"n": [1]}, index=["x"]), {}, "the index has no name"),
        (pd.DataFrame({"n": [1j]}), {}, "column 'n'"),
        (pd.DataFrame({"n": pd.period_range("2026-01", periods=1, freq="M")}), {}, "column 'n'"),
        (pd.DataFrame({"n": [2**64]}), {}, "'n'"),
        (pd.DataFrame({"n": [{1}]}), {}, "'n'"),
        (pa.table({"n": [Decimal("0." + "1" * 35)]}), {}, "'n'.*34 digits"),
        (pa.table({"n": [1]}), {"keep_types": False}, "keep_types=False"),
        (pa.table({"n": pa.array([[(1, 1)]], pa.map_(pa.int8(), pa.int8()))}), {}, "column 'n'.*map"),
        (pa.table({"n": pa.array([[("a", 1), ("a", 2)]], pa.map_(pa.string(), pa.int8()))}), {}, "repeats a key"),
        (pa.table({"_id": [float("nan")]}), {}, "contains nan"),
        (pa.table({"_id": ["a", None]}), {}, "contains None"),
        (pa.table({"k": [[1]]}), {"key": "k"}, r"contains \[1\]"),
        (pa.table({"name": ["a"]}), {"key": "nmae"}, "did you mean name"),
        (pa.table({"_id": ["a"], "k": ["b"]}), {"key": "k"}, "also has the column '_id'"),
        (pa.table({"v": [[1.0, None]]}), {"vectors": ["v"]}, "column 'v'"),
        (pa.table({"v": [""]}), {"vectors": ["v"]}, "column 'v'"),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_a_frame_that_cannot_be_stored_exactly_is_refused(items, frame, options, message):
    with pytest.raises(ValidationError, match=message):
        items.insert_frame(frame, **options)
    assert items.count() == 0


def test_a_missing_library_names_its_extra(node):
    script = f"""
import sys
sys.modules.update(pandas=None, pyarrow=None, pyspark=None)
import nexadb
items = nexadb.NexaClient(host="127.0.0.1", port={node.port}).collection("c")
for use in (items.find().to_arrow, items.find().to_pandas, lambda: items.insert_frame(None), lambda: __import__("nexadb.spark")):
    try:
        use()
    except ImportError as error:
        print(str(error).rpartition("extra ")[2])
"""
    ran = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True)
    assert ran.stdout.split() == ["'arrow'", "'pandas'", "'arrow'", "'spark'"], ran.stderr
