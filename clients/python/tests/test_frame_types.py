"""Frames carry every stored type, and the shape of every document."""

import math
import uuid
from decimal import Decimal

import pandas as pd
import pyarrow as pa
import pytest
from msgpack import Timestamp
from stored_values import IRREGULAR, KEYS, VALUES, documents, exact, fields

from nexadb import NexaClient, ObjectId, SchemaError, ValidationError, arrow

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


@pytest.mark.parametrize("pipeline", [None, [{"$match": {}}]], ids=["find", "pipeline"])
@pytest.mark.parametrize("kind", FRAMES)
def test_missing_fields_nulls_integers_and_the_order_of_fields_are_written_back(items, kind, pipeline):
    items.insert_many(IRREGULAR)
    frame = FRAMES[kind](items.find(batch_size=2) if pipeline is None else items.aggregate(pipeline))
    items.put_frame(frame)
    assert fields(items) == repr(IRREGULAR)
    items.delete_many({})
    items.insert_frame(frame)
    assert fields(items) == repr(IRREGULAR)


def test_changes_to_a_frame_are_written_whatever_the_shapes(items):
    items.insert_many([{"_id": 1, "n": 1, "note": "a"}, {"_id": 2, "n": 0.5}, {"_id": 3, "n": 3}])
    frame = items.find().to_pandas()
    frame["n"] = [2.0, 1.0, 3.5]
    frame["note"] = [None, "b", None]
    items.put_frame(pd.concat([frame, pd.DataFrame({"_id": [4]})]))
    expected = [{"_id": 1, "n": 2, "note": None}, {"_id": 2, "n": 1.0, "note": "b"}, {"_id": 3, "n": 3.5}, {"_id": 4, "n": None, "note": None}]
    assert fields(items) == repr(expected)


COMBINED = {
    "concat": lambda cursors: pd.concat([each.to_pandas() for each in cursors], ignore_index=True),
    "concat_tables": lambda cursors: pa.concat_tables([each.to_arrow() for each in cursors], promote_options="permissive"),
    "no metadata": lambda cursors: COMBINED["concat_tables"](cursors).replace_schema_metadata(),
}


@pytest.mark.parametrize("parts", [[[1], [2], [3], [4]], [[1, 2], [3, 4]], [[1, 3], [2, 4]]], ids=str)
@pytest.mark.parametrize("kind", COMBINED)
def test_combined_frames_are_written_back_unchanged(items, kind, parts):
    stored = [{"_id": 1, "n": 1}, {"_id": 2, "note": "a", "n": 0.5}, {"_id": 3, "note": None}, {"_id": 4, "n": 2.0}]
    items.insert_many(stored)
    frame = COMBINED[kind]([items.find({"_id": {"$in": keys}}) for keys in parts])
    for _ in range(2):
        items.put_frame(frame)
        assert fields(items) == repr(stored)


@pytest.mark.parametrize("write", ["insert_frame", "put_frame"])
@pytest.mark.parametrize("kind", COMBINED)
def test_frames_of_two_collections_are_combined_and_copied_to_a_third(node, name, kind, write):
    stored = [{"_id": 1, "n": 1}, {"_id": 2, "note": "a", "n": 0.5}, {"_id": 3, "note": None}, {"_id": 4, "n": 2.0}]
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        first, second, dropped, copy = (db.collection(f"{name}_{each}") for each in "abcd")
        first.insert_many(stored[:2])
        second.insert_many(stored[2:])
        frame = COMBINED[kind]([first.find(), second.find()])
        dropped.insert_one({"_id": 1})
        dropped.find().to_arrow()
        dropped.drop()
        getattr(copy, write)(frame)
        assert fields(copy) == repr(stored)


def test_a_copy_takes_no_shape_from_a_later_version(node, name):
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        source, copy = db.collection(name), db.collection(f"{name}_copy")
        source.insert_one({"_id": 1, "n": 2.0, "note": None})
        frame = source.find().to_arrow()
        source.put({"_id": 1}, {"n": 3})
        copy.insert_frame(frame)
        assert fields(copy) == repr([{"_id": 1, "n": 2.0, "note": None}])


@pytest.mark.parametrize(
    "values",
    [
        [math.nan, None],
        ["a", math.nan],
        [[1, None], [2**60 + 1]],
        [[0.5, None], [math.nan]],
        [["a", math.nan], []],
        [[OID], None],
        [{"ref": UUID}, {}],
        [{"n": 2**60 + 1}, {"n": None}],
        [[{"at": Timestamp(1, 1)}], [None]],
    ],
    ids=str,
)
def test_columns_that_concat_casts_to_objects_are_written_back_unchanged(items, values):
    items.insert_many([{"_id": 0}, {"_id": 1, "v": values[0]}, {"_id": 2, "v": values[1]}, {"_id": 3, "v": True}])
    before = exact(items)
    missing, given, other = (items.find({"_id": {"$in": keys}}).to_pandas() for keys in ([0], [1, 2], [3]))
    for frame in given, pd.concat([given, other]), pd.concat([pd.concat([missing, given]), other]):
        items.put_frame(frame)
        assert exact(items) == before


def test_a_nan_among_objects_is_missing_unless_the_original_has_it(items):
    items.insert_many([{"_id": 1, "v": math.nan}, {"_id": 2, "v": math.nan}, {"_id": 3, "v": "a"}, {"_id": 4}])
    frame = pd.concat([items.find({"_id": key}).to_pandas() for key in (1, 2, 3, 4)], ignore_index=True)
    frame["v"] = pd.Series([math.nan, None, math.nan, math.nan], dtype=object)
    items.put_frame(frame)
    assert fields(items) == repr([{"_id": 1, "v": math.nan}, {"_id": 2, "v": None}, {"_id": 3, "v": None}, {"_id": 4}])


@pytest.mark.parametrize("origin", ["none", "another document", "a later version"])
def test_a_row_takes_no_shape_from_a_document_that_is_not_its_original(items, origin):
    items.insert_one({"_id": 1, "n": 1})
    frame = pd.DataFrame({"_id": [1], "n": [1.0], "note": [None]})
    created = pd.Timestamp(items.get(1)["_created_at"]).tz_localize(None)
    if origin != "none":
        frame["_created_at"] = created - pd.Timedelta(days=int(origin == "another document"))
        frame["_updated_at"] = created + pd.Timedelta(microseconds=int(origin == "a later version"))
    items.put_frame(frame)
    assert fields(items) == repr([{"_id": 1, "n": 1.0, "note": None}])


def test_a_cast_of_a_column_converts_its_values(items):
    items.insert_one({"_id": 1, "n": 1})
    items.put_frame(items.find().to_pandas().astype({"n": float}))
    assert fields(items) == repr([{"_id": 1, "n": 1.0}])


def test_the_schema_of_a_table_passes_on_no_shapes(items):
    items.insert_many([{"_id": 1, "n": 1}, {"_id": 2}])
    schema = items.find().to_arrow().schema
    items.update(2, {"n": None})
    items.put_frame(items.find().to_arrow(schema))
    assert fields(items) == repr([{"_id": 1, "n": 1}, {"_id": 2, "n": None}])


def test_only_a_schema_that_names_it_gets_the_column_of_shapes(items):
    items.insert_many([{"_id": 1, "n": 1}, {"_id": 2, "n": None}, {"_id": 3}, {"_id": 4, "n": 0.5}])
    assert items.find().to_arrow().column_names == list(items.find().to_pandas()) == ["_id", "_created_at", "_updated_at", "n"]
    assert items.find(projection={"_id": 0, "n": 1}).to_arrow().column_names == ["n"]
    assert items.aggregate([{"$group": {"_id": "$_id", "n": {"$sum": "$n"}}}]).to_arrow().column_names == ["_id", "n"]
    shapes = ['{"_id":null,"n":"integer"}', "", '{"_id":null}', ""]
    schema = {"_id": pa.int64(), "_nexadb_shape": pa.string(), "n": pa.float64()}
    assert items.find(projection=["n"]).to_arrow(schema)["_nexadb_shape"].to_pylist() == shapes


def test_other_values_under_the_name_of_the_shapes_are_refused(items):
    with pytest.raises(ValidationError, match="'_nexadb_shape' contains 'round'"):
        items.insert_frame(pa.table({"_nexadb_shape": ["round"]}))
    with pytest.raises(ValidationError, match="does not hold the shapes"):
        items.insert_frame(pa.table({"n": [1]}, metadata={"nexadb.shapes": "[]"}))
    items.insert_one({"_id": 1, "_nexadb_shape": "round"})
    with pytest.raises(SchemaError, match="field '_nexadb_shape' of document 1"):
        items.find().to_arrow()


@pytest.mark.parametrize("kind", FRAMES)
def test_a_copy_keeps_both_times_and_writing_back_advances_one(items, kind):
    times = {"_created_at": "2019-03-01T08:00:00.000001Z", "_updated_at": "2020-03-01T08:00:00.000000Z"}
    items.insert_one({"_id": 1, **times, "n": 1})
    frame = FRAMES[kind](items.find())
    items.delete(1)
    items.insert_frame(frame)
    assert items.get(1) == {"_id": 1, **times, "n": 1}
    items.update(1, {"n": 2})
    updated_at = items.get(1)["_updated_at"]
    items.put_frame(frame)
    assert items.get(1)["_created_at"] == times["_created_at"]
    assert items.get(1)["_updated_at"] >= updated_at > times["_updated_at"]


def test_a_name_with_dots_is_a_path_only_in_a_given_schema(items):
    items.insert_many([{"_id": 1, "user": {"country": "DE"}}, {"_id": 2, "user.country": "BR"}, {"_id": 3}])
    schema = {"user.country": pa.string()}
    assert items.find().to_arrow(schema)["user.country"].to_pylist() == ["DE", "BR", None]
    assert items.find().to_arrow()["user.country"].to_pylist() == [None, "BR", None]
    items.insert_one({"_id": 4, "user": [{"country": "FR"}]})
    with pytest.raises(SchemaError, match="of document 4 is within an array"):
        items.find().to_arrow(schema)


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
    assert [table[name].type for name in ("_id", "price")] == [arrow.MIXED] * 2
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


def test_a_schema_converts_on_request(items):
    items.insert_many([{"_id": 1, "v": Decimal("1.1")}, {"_id": 2, "v": 0.1}])
    items.put_frame(items.find(batch_size=1).to_arrow({"_id": pa.int64(), "v": pa.decimal128(5, 2)}))
    assert repr([each["v"] for each in items.find()]) == "[Decimal('1.10'), Decimal('0.10')]"


@pytest.mark.parametrize("options", [{}, {"keep_types": True}], ids=str)
@pytest.mark.parametrize("make", [pa.table, pd.DataFrame])
def test_a_write_keeps_decimals_uuids_and_integer_keys(items, make, options):
    items.insert_frame(make({"n": [7], "price": [Decimal("1.10")], "ref": [UUID]}), key="n", **options)
    assert fields(items) == repr([{"_id": 7, "n": 7, "price": Decimal("1.10"), "ref": UUID}])


def test_a_put_replaces_only_a_key_of_its_own_type(items):
    items.insert_many({"_id": each} for each in ("7", str(UUID), OID))
    items.put_frame(pd.DataFrame({"k": [7, UUID, str(OID)]}), key="k")
    assert {each["_id"]: "k" in each for each in items.find()} == {
        7: True,
        "7": False,
        UUID: True,
        str(UUID): False,
        str(OID): True,
        OID: False,
    }
