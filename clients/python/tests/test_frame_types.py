"""Frames carry every stored type, and a write that changes a type says so."""

import uuid
from decimal import Decimal

import pandas as pd
import pyarrow as pa
import pytest
from msgpack import Timestamp
from stored_values import KEYS, VALUES, documents, exact, insert_ids

from nexadb import ConversionWarning, NexaClient, ObjectId, ValidationError, arrow

UUID, OID = uuid.UUID(int=1), ObjectId("57e193d7a9cc81b4027498b5")
FRAMES = {
    "arrow": lambda cursor: cursor.to_arrow(),
    "pandas": lambda cursor: cursor.to_pandas().iloc[::-1].copy(),
}


@pytest.fixture
def items(node, name):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        yield db.collection(name)


@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("kind", FRAMES)
def test_a_frame_that_was_read_is_written_back_unchanged(items, kind, key):
    items.insert_many(documents(key))
    before, frame = exact(items), FRAMES[kind](items.find(batch_size=1))
    items.put_frame(frame)
    assert exact(items) == before
    items.delete_many({})
    items.insert_frame(frame)
    assert exact(items) == before


def stored_ids(collection):
    """The keys of the documents that store `id`. A response has a computed one first."""
    return [each["_id"] for each in collection.find() if next(iter(each)) != "id"]


@pytest.mark.parametrize("projection", [None, ["id", "n"]], ids=["all", "projected"])
@pytest.mark.parametrize("keys", [[1, 2], ["a", "b"], [1, "a", OID]], ids=["stored", "computed", "both"])
@pytest.mark.parametrize("kind", FRAMES)
def test_writing_back_keeps_a_stored_id_and_stores_no_computed_one(items, kind, keys, projection):
    insert_ids(items, keys)
    items.put_frame(FRAMES[kind](items.find(projection=projection)))
    assert stored_ids(items) == [each for each in keys if type(each) is int]
    assert [each["id"] for each in items.find()] == keys


@pytest.mark.parametrize("method", ["insert_frame", "put_frame"])
@pytest.mark.parametrize(("keys", "expected"), [([1, 2], [1, 2]), (["a", "b"], []), ([1, "a"], [])], ids=str)
@pytest.mark.parametrize("kind", FRAMES)
def test_a_copy_stores_an_id_that_equals_the_key_if_none_was_computed(items, kind, keys, expected, method):
    insert_ids(items, keys)
    frame = FRAMES[kind](items.find())
    items.delete_many({})
    getattr(items, method)(frame)
    assert stored_ids(items) == expected


def test_a_copy_of_a_pipeline_stores_no_computed_id(items):
    items.insert_many([{"_id": "a"}, {"_id": "b", "id": 5}])
    table = items.aggregate([{"$sort": {"id": -1}}]).to_arrow()
    assert table["id"].to_pylist() == [None, 5]
    table = items.aggregate([{"$match": {"_id": "a"}}, {"$project": {"id": 1}}]).to_arrow()
    items.delete_many({})
    items.insert_frame(table)
    assert (table["id"].to_pylist(), stored_ids(items)) == (["a"], [])


@pytest.mark.parametrize("kind", FRAMES)
def test_stored_ids_of_several_types_are_written_back(items, kind):
    items.insert_many([{"_id": 1, "id": 1}, {"_id": 2, "id": "own"}, {"_id": 3}])
    before = exact(items)
    items.put_frame(FRAMES[kind](items.find()))
    assert exact(items) == before


@pytest.mark.parametrize(
    "values",
    [
        [each for pair in VALUES.values() for each in pair] + ["", "integer:1", True, False, -0.0, [], {}],
        ["a", float("nan")],
        ["a", {"b": [Decimal("1.10"), UUID, None]}],
    ],
    ids=["all", "nan", "nested"],
)
@pytest.mark.parametrize("kind", FRAMES)
def test_a_column_of_mixed_types_is_written_back_unchanged(items, kind, values):
    items.insert_many({"_id": n, "v": each} for n, each in enumerate(values))
    before = exact(items)
    items.put_frame(FRAMES[kind](items.find()))
    assert exact(items) == before


def test_the_values_and_the_text_of_a_mixed_column(items):
    items.insert_many([{"_id": "a", "price": Decimal("19.90")}, {"_id": OID, "price": 0}])
    table = items.find().to_arrow()
    assert [table[name].type for name in ("_id", "id", "price")] == [arrow.MIXED] * 3
    assert table["price"].cast(pa.string()).to_pylist() == ["decimal:19.90", "integer:0"]
    frame = items.find(projection=["price"]).to_pandas()
    assert (frame["_id"].tolist(), str(frame["price"].sum())) == (["a", OID], "19.90")


def test_the_inferred_types_and_their_values(items):
    items.insert_many(documents("uuid"))
    table = items.find().to_arrow()
    expected = {
        "_id": arrow.UUID,
        "price": pa.decimal128(18, 2),
        "long": pa.decimal128(38, 4),
        "scales": arrow.DECIMAL,
        "objectid": arrow.OBJECT_ID,
        "regex": arrow.REGEX,
        "ext": arrow.EXT,
        "nanoseconds": pa.timestamp("ns", "UTC"),
        "distant": arrow.TIMESTAMP,
    }
    assert {name: table[name].type for name in expected} == expected
    assert table["objectid"].to_pylist() == [None, OID]
    assert table["regex"].cast(pa.string()).to_pylist() == ["/^é/\n/iu", "/\\pL/"]
    assert items.find().to_arrow({"uuid": pa.uuid()})["uuid"].to_pylist() == [uuid.UUID(int=5), None]
    frame = items.find().to_pandas()
    assert "19.90" in frame.to_string()
    assert [str(frame[name].sum()) for name in ("price", "scales")] == ["19.90", "25.40"]
    assert frame[frame["objectid"] == OID]["_id"].tolist() == KEYS["uuid"][1:]


def test_a_timestamp_as_text_is_iso_8601(items):
    items.insert_many({"at": each} for each in (Timestamp(951_782_400, 1), Timestamp(-62_167_219_201), Timestamp(253_402_300_800)))
    texts = items.find().to_arrow()["at"].cast(pa.string()).to_pylist()
    assert texts == ["2000-02-29T00:00:00.000000001Z", "-000001-12-31T23:59:59.000000000Z", "+010000-01-01T00:00:00.000000000Z"]


@pytest.mark.parametrize("name", ["DECIMAL", "EXT", "MIXED", "OBJECT_ID", "REGEX", "TIMESTAMP", "UUID"])
def test_invalid_text_in_a_typed_column_is_refused(items, name):
    with pytest.raises(ValidationError, match=r"column 'v' .* 'x' is not a valid"):
        items.insert_frame(pa.table({"v": pa.ExtensionArray.from_storage(getattr(arrow, name), pa.array(["x"]))}))


def test_a_stored_id_stands_beside_keys_of_another_type(items):
    items.insert_many([{"_id": ObjectId(bytes(12)), "id": "own"}, {"_id": OID}])
    assert items.find().to_arrow()["id"].to_pylist() == ["own", None]


def test_a_schema_keeps_decimals_unless_it_also_converted_doubles(items):
    schema = {"_id": pa.int64(), "v": pa.decimal128(5, 2)}
    items.insert_many([{"_id": 1, "v": Decimal("1.1")}, {"_id": 2}])
    items.put_frame(items.find(batch_size=1).to_arrow(schema))
    assert repr(items.get(1)["v"]) == "Decimal('1.10')"
    items.insert_one({"_id": 0, "v": 0.1})
    with pytest.warns(ConversionWarning, match="decimals"):
        items.put_frame(items.find(batch_size=1).to_arrow(schema))
    assert repr(items.get(0)["v"]) == "0.1"


@pytest.mark.parametrize("make", [pa.table, pd.DataFrame])
def test_a_write_warns_once_about_what_keep_types_would_keep(items, make):
    frame = make({"n": list(range(1001)), "price": [Decimal("1.10")] * 1001, "ref": [UUID] * 1001})
    with pytest.warns(ConversionWarning) as caught:
        items.insert_frame(frame, key="n")
    changes = "integer keys as strings in column 'n'; decimals as integers or doubles in column 'price'; UUIDs as strings in column 'ref'"
    assert [(str(each.message), each.filename) for each in caught] == [(f"storing {changes}. keep_types=True keeps their types", __file__)]
    items.insert_frame(frame, key="n", keep_types=True)
    assert [repr((each["price"], each["ref"])) for each in items.get_many(["7", 7])] == [repr((1.1, str(UUID))), repr((Decimal("1.10"), UUID))]


@pytest.mark.parametrize(
    ("existing", "column", "given", "keep_types"),
    [
        (UUID, "_id", UUID, False),
        (str(UUID), "_id", UUID, True),
        (UUID, "_id", str(UUID), False),
        (OID, "_id", str(OID), False),
        (str(OID), "_id", OID, False),
        (7, "k", 7, False),
        ("7", "k", 7, True),
        ("7", "k", Decimal("7.0"), True),
    ],
)
def test_a_put_finds_a_key_of_the_other_type(items, existing, column, given, keep_types):
    items.insert_one({"_id": existing})
    with pytest.warns(ConversionWarning) as caught:
        items.put_frame(pd.DataFrame({column: [given], "n": [1]}), key=column, keep_types=keep_types)
    assert f"exists as {existing!r}" in str(caught[-1].message)
    assert [(each["_id"], each["n"]) for each in items.find()] == [(existing, 1)]


def test_a_put_prefers_its_own_key_and_keeps_integer_ids_apart_from_strings(items):
    items.insert_many({"_id": each} for each in ("7", str(UUID), UUID))
    items.put_frame(pd.DataFrame({"_id": [7, UUID], "n": [1, 2]}), keep_types=True)
    assert {each["_id"]: each.get("n") for each in items.find()} == {7: 1, "7": None, str(UUID): None, UUID: 2}
