"""What cannot be carried over is reported, and needs `--allow-loss`. The result is then that of `nexadb import`."""

import re
import struct

import bson
import pytest
from bson import Code, Decimal128, MaxKey, MinKey, Timestamp, json_util
from bson.raw_bson import RawBSONDocument
from comparison import stored, typed
from rig.node import tool


def raw(number, *elements):
    """A document with elements that PyMongo cannot write."""
    body = b"\x10_id\0" + struct.pack("<i", number) + b"".join(elements)
    return RawBSONDocument(struct.pack("<i", len(body) + 5) + body + b"\0")


def nested(depth):
    return [nested(depth - 1)] if depth else 1


TEXT = b"\x04\0\0\0a.b\0"
#: A document, and what is said about it.
CHANGED = [
    ({"_id": 1, "v": [Timestamp(5, 6)]}, "a BSON timestamp becomes an object (_id 1)"),
    ({"_id": 2, "a": MinKey(), "b": MaxKey()}, "MinKey or MaxKey becomes an object (_id 2)"),
    ({"_id": 3, "a": Code("f"), "b": Code("g", {"x": 1})}, "JavaScript code becomes an object (_id 3)"),
    (raw(4, b"\x0es\0" + TEXT), "a symbol becomes a string (_id 4)"),
    (raw(5, b"\x06u\0"), "undefined becomes null (_id 5)"),
    (raw(6, b"\x0cp\0" + TEXT + bytes(12)), "a DBPointer becomes an object (_id 6)"),
    ({"_id": 7, "_updated_at": 1, "id": 2}, "the field _updated_at is left out, because the node sets it (_id 7)"),
    ({"_id": 8.0}, "as 7.0 becomes 7 (_id 8.0)"),
    ({"_id": {"a": Decimal128("2.50"), "b": [Decimal128("0.10"), -0.0]}}, 'as 7.0 becomes 7 (_id {"a"'),
]
LEFT_OUT = [
    ({"_id": None}, "its _id is null, NaN or empty (_id null)"),
    ({"_id": ""}, 'its _id is null, NaN or empty (_id "")'),
    ({"_id": "k" * 1025}, "its _id has more than 1,024 bytes"),
    ({"_id": MaxKey()}, "its _id has a type that NexaDB lacks"),
    (raw(20, b"\x08a\0\0", b"\x08a\0\1"), "two fields of an object have the same name (_id 20)"),
    (raw(21, b"\x02s\0\x02\0\0\0\xff\0"), "text that is not UTF-8, or another invalid value (_id 21)"),
    ({"_id": 22, "v": nested(110)}, "more than 97 levels (_id 22)"),
    ({"_id": 31, "vector": [1.0]}, "other dimensions than the collection's first (_id 31)"),
]
EXACT = [
    {"_id": 30, "vector": [0.1, 2]},
    {"_id": 32, "v": nested(96), "_rev": 1, "$x": 1, "": 2},
    {"_id": 33, "reference": {"$id": 1, "extra": 2, "$ref": "users"}},
    {"_id": 34, "$ref": "users", "$id": 1},
    {"_id": Decimal128("0.1")},
]


def test_documents_end_as_their_import_does(migrate, source, target, node, tmp_path):
    documents = EXACT + [each for each, _ in CHANGED + LEFT_OUT]
    source.odd.insert_many(documents)
    output = migrate().exits(3)
    assert [said for _, said in CHANGED + LEFT_OUT if said not in output] == []
    assert output.count("loss: ") == len(CHANGED + LEFT_OUT)
    assert source.name not in target.list_databases()

    # The second collection gets them by the change stream.
    source.create_collection("streamed")
    migrate("--allow-loss").says("^verified").kill()
    source.streamed.insert_many(documents)
    source.streamed.update_one({"_id": None}, {"$set": {"a": 1}})
    output = migrate("--allow-loss", "--finish").exits()
    assert output.count("left out: ") == 2 * len(LEFT_OUT)
    assert f"{2 * len(EXACT + CHANGED)} documents in 2 collections, {2 * len(LEFT_OUT)} left out" in output

    # An import refuses the `_updated_at` that is no time, which the migration leaves out.
    dumped = [{"_id": 7, "id": 2} if "_updated_at" in said else each for each, said in CHANGED]
    (tmp_path / "odd.bson").write_bytes(b"".join(map(bson.encode, EXACT + dumped)))
    flags = ["--keep-types", "--keep-subtypes", "--database", source.name, "--port", str(node.port)]
    imported = tool("import", "imported", str(tmp_path / "odd.bson"), *flags)
    assert imported.returncode == 0, imported.stderr
    expected = typed(list(stored(node, source.name, "imported")))
    assert typed(list(stored(node, source.name, "odd"))) == expected
    assert typed(list(stored(node, source.name, "streamed"))) == expected


@pytest.mark.parametrize("fields", [{"v": MinKey()}, {"vector": [1.0]}], ids=["type", "node"])
def test_a_later_loss_stops_it_until_the_document_is_corrected(migrate, source, target, fields):
    source.items.insert_one({"_id": 1, "vector": [1.0, 2.0]})
    follower = migrate().says("^verified")
    source.items.insert_many([{"_id": 2}, {"_id": 3, **fields}, {"_id": 4}])
    assert re.search(r"loss: .*\.items: .*\(_id 3", follower.exits(3))
    source.items.replace_one({"_id": 3}, {"v": 1})
    assert "loss" not in migrate("--finish").exits()
    assert list(target.collection("items").find({"_id": {"$gt": 1}})) == [{"_id": 2}, {"_id": 3, "v": 1}, {"_id": 4}]


def test_collections_and_indexes_end_as_their_import_does(migrate, source, target, node, tmp_path):
    good = source.good
    good.insert_one({"_id": 1, "place": {"type": "Point", "coordinates": [1, 2]}})
    good.create_index([("title", "text"), ("body", "text")], weights={"title": 5}, default_language="german")
    good.create_index([("a", 1), ("b", -1)], unique=True, partialFilterExpression={"a": {"$gt": 5}}, name="partial")
    good.create_index("name", collation={"locale": "en", "strength": 2}, sparse=True)
    good.create_index("at", expireAfterSeconds=60.0)
    good.create_index([("place", "2dsphere")])
    source.create_collection("clustered", clusteredIndex={"key": {"_id": 1}, "unique": True}).insert_one({"_id": 1})
    assert "loss" not in migrate("--dry-run").exits()

    source.bad.insert_one({"_id": 1, "at": "2001-01-01", "area": {"type": "LineString", "coordinates": [[1, 2], [3, 4]]}})
    for keys, options in [
        ([("h", "hashed")], {}),
        ("$**", {}),
        ([("k", 1), ("t", "text")], {}),
        ("c", {"collation": {"locale": "en", "strength": 5}}),
        ("at", {"expireAfterSeconds": 1}),
        ([("area", "2dsphere")], {}),
        ("hid", {"hidden": True}),
    ]:
        source.bad.create_index(keys, **options)
    source.command("collMod", "bad", validator={"n": {"$gt": 1}})
    source.create_collection("warns", validator={"$jsonSchema": {"required": ["a"]}}, validationAction="warn")
    source.create_collection("capped", capped=True, size=4096)
    source.create_collection("collated", collation={"locale": "en", "strength": 2}).insert_many([{"_id": each} for each in "aBc"])
    source.create_collection("view", viewOn="good")
    source.create_collection("series", timeseries={"timeField": "t"})
    source.create_collection("1 name")
    said = [
        "bad: the index h_hashed is left out",
        "bad: the index $**_1 is left out",
        "bad: the index k_1_t_text is left out",
        "bad: the index c_1 is left out",
        "bad: the TTL of the index at_1 is left out",
        "bad: the index area_2dsphere is left out",
        "bad: the hidden index hid_1",
        "bad: the validator is left out",
        "warns: the validator is left out",
        "capped: a capped collection",
        "collated: the default collation",
        "view: the view is left out",
        "series: the time-series collection is left out",
        "1 name: the collection is left out",
    ]
    output = migrate("--dry-run").exits(3)
    assert [each for each in said if f"loss: {source.name}.{each}" not in output] == []
    assert output.count("loss: ") == len(said)
    assert target.list_collections() == []

    assert "safe to switch: 6 documents in 6 collections" in migrate("--allow-loss", "--finish").exits()
    assert [(each["name"], each.get("expire_after")) for each in target.collection("bad").list_indexes()] == [("at_1", None), ("hid_1", None)]
    (tmp_path / "good.bson").write_bytes(bson.encode(good.find_one()))
    (tmp_path / "good.metadata.json").write_text(json_util.dumps({"indexes": list(good.list_indexes())}))
    imported = tool("import", "imported", str(tmp_path / "good.bson"), "--keep-types", "--database", source.name, "--port", str(node.port))
    assert imported.returncode == 0, imported.stderr

    def indexes(collection):
        fields = ["keys", "unique", "sparse", "filters", "expire_after", "collation", "text", "state"]
        return {each["name"]: [each.get(name) for name in fields] for each in target.collection(collection).list_indexes()}

    assert len(indexes("good")) == 5
    assert indexes("good") == indexes("imported")


def test_a_unique_index_that_only_mongodb_can_build_is_not_safe(migrate, source):
    source.items.insert_many([{"a": [1]}, {"a": [[1]]}])
    source.items.create_index("a", unique=True)
    assert "the index a_1 is left out" in migrate("--finish").exits(3)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["--from", "{mongodb}", "--to", "{nexadb}", "typo"], "the source has no typo"),
        (["--from", "{mongodb}", "--to", "{nexadb}/other", "shop"], "databases keep their names"),
        (["--from", "{mongodb}", "--to", "{nexadb}", "admin"], "one of MongoDB's own databases"),
        (["--from", "{mongodb}", "--to", "{nexadb}?tls=true&tlsCertificateKeyFile=/missing.pem", "shop"], "cannot be used (/missing.pem"),
        (["--from", "{mongodb}&colour=red", "--to", "{nexadb}", "shop"], "Unknown option"),
        (["--from", "mongodb://ann:secret/secret@127.0.0.1:1", "--to", "{nexadb}", "shop"], "escape the user and password"),
        (["--from", "{mongodb}", "--to", "{nexadb}", "mongodb://ann:secret@127.0.0.1:1"], "mongodb://***@127"),
    ],
)
def test_wrong_arguments_are_named_without_passwords(start, replica_set, node, arguments, said):
    output = start(*(each.format(mongodb=replica_set.uri, nexadb=f"nexadb://127.0.0.1:{node.port}") for each in arguments)).exits(2)
    assert said in output
    assert "secret" not in output
