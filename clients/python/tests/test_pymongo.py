"""`nexadb.pymongo` with a node. test-odms.sh runs PyMongo's own tests; these cover what they leave out."""

import asyncio
import gc
import importlib
import re
import socket
import subprocess
import sys
import uuid
import warnings
from datetime import datetime, timedelta, timezone

import bson
import gridfs
import msgpack
import pytest
from bson import SON, Binary, CodecOptions, DatetimeConversion, DatetimeMS, DBRef, Decimal128, Int64, MinKey, ObjectId, Regex, Timestamp
from bson.raw_bson import RawBSONDocument
from pymongo.errors import (
    BulkWriteError,
    ConfigurationError,
    DuplicateKeyError,
    InvalidOperation,
    OperationFailure,
    ServerSelectionTimeoutError,
    WriteError,
)
from pymongo.monitoring import ServerListener
from rig.node import Node, tool_ok

from nexadb import ConversionWarning, NexaClient, pymongo
from nexadb._core import notices
from nexadb.pymongo import InsertOne, MongoClient, ReturnDocument, UpdateOne, _values

KEY = uuid.UUID("c8edabc3-f738-4ca3-b68d-ab92a91478a3")
VALUES = {
    "_id": ObjectId("57e193d7a9cc81b4027498b5"),
    "id": "ordinary",
    "dates": [datetime(2026, 1, 2, 3, 4, 5, 678901, timezone(timedelta(hours=2))), datetime(1901, 1, 1, 0, 0, 0, 1000, timezone.utc)],
    "second": datetime(2026, 1, 2, tzinfo=timezone.utc),
    "numbers": [1, -(2**63), Int64(2**40), 1.0, Decimal128("19.90"), True, None],
    "binary": [b"\x00\xff", Binary(b"abc", 128), Binary(KEY.bytes, 3), Binary(KEY.bytes, 4)],
    "pattern": Regex("^a", "im"),
    "nested": {"empty": {}, "text": "é\U0001f600"},
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """Not the shared one, because these tests create a database and large documents."""
    own = Node(tmp_path_factory.mktemp("pymongo") / "node", "--memory", "256MiB", "--threads", "1")
    own.start()
    yield own
    own.kill()


@pytest.fixture
def client(node):
    with MongoClient(f"nexadb://127.0.0.1:{node.port}/shop?durability=os") as connected:
        yield connected


@pytest.fixture
def items(client, name):
    return client.get_default_database()[name]


@pytest.mark.parametrize("decoder", ["ormsgpack", "msgpack"])
@pytest.mark.parametrize("extra", [{}, {"owner": DBRef("users", 7, "shop", note="x")}], ids=["plain", "reference"])
def test_values_are_read_as_bson_decodes_them(node, items, decoder, extra, monkeypatch):
    if decoder == "msgpack":
        monkeypatch.setattr(_values, "ormsgpack", None)
    items.insert_one(VALUES | extra)
    encoded = bson.encode(VALUES | extra)
    local = CodecOptions(tz_aware=True, tzinfo=timezone(timedelta(hours=-5)))
    others = [local, CodecOptions(SON), CodecOptions(uuid_representation=4), CodecOptions(datetime_conversion=DatetimeConversion.DATETIME_MS)]
    for settings in ({}, {"tz_aware": True}, {"uuidRepresentation": "standard"}, {"uuidRepresentation": "javaLegacy"}):
        with MongoClient("127.0.0.1", node.port, **settings) as reader:
            for options in (reader.codec_options, *others):
                collection = reader.shop.get_collection(items.name, codec_options=options)
                expected = bson.decode(encoded, options)
                assert repr(collection.find_one(VALUES["_id"])) == repr(next(collection.find())) == repr(expected)
    assert items.with_options(codec_options=CodecOptions(RawBSONDocument)).find_one().raw == encoded
    for field, value in (VALUES | extra).items():
        assert items.count_documents({field: {"$eq": value}}) == 1, field


def test_a_date_beyond_datetime_is_kept(items):
    items.insert_one({"_id": 1, "at": DatetimeMS(2**60 // 1000)})
    assert items.find_one(1)["at"] == DatetimeMS(2**60 // 1000)


def test_a_document_near_the_size_limit(items):
    document = {"_id": 1, "data": bytes((16 << 20) - 300)}
    items.insert_one(document)
    assert items.find_one() == items.find_one(1) == next(items.find()) == document


def test_generated_keys_are_object_ids_and_id_is_ordinary(items):
    keys = [
        items.insert_one({"id": 1}).inserted_id,
        items.replace_one({"id": 2}, {"id": 2}, upsert=True).upserted_id,
        items.update_one({"id": 3}, {"$setOnInsert": {"id": 3}}, upsert=True).upserted_id,
        items.find_one_and_update({"id": 4}, [{"$set": {"id": 4}}], upsert=True, return_document=ReturnDocument.AFTER)["_id"],
    ]
    assert {type(key) for key in keys} == {ObjectId}
    assert list(items.find(sort=[("id", 1)], limit=0)) == [{"_id": key, "id": number} for number, key in enumerate(keys, 1)]


@pytest.mark.parametrize(("ordered", "kept", "failed"), [(True, [1], [1]), (False, [1, 2, 3], [1, 3, 4])])
def test_insert_many_keeps_what_precedes_an_error(items, ordered, kept, failed):
    documents = [{"_id": 1}, {"_id": 1}, {"_id": 2}, {"_id": 9, "bad": MinKey()}, {"_id": [1]}, {"_id": 3}]
    with pytest.raises(BulkWriteError) as raised:
        items.insert_many(documents, ordered=ordered)
    details = raised.value.details
    assert ([each["index"] for each in details["writeErrors"]], details["nInserted"]) == (failed, len(kept))
    assert details["writeErrors"][0]["keyValue"] == {"_id": 1}
    assert items.distinct("_id") == kept


def test_errors_have_the_codes_of_mongodb(items):
    items.database.create_collection(items.name, validator={"$jsonSchema": {"required": ["email"]}})
    items.create_index("email", unique=True)
    items.insert_many([{"_id": 1, "email": "a"}, {"_id": 2, "email": "b"}])
    for write in (
        lambda: items.insert_one({"email": "a"}),
        lambda: items.update_one({"_id": 2}, {"$set": {"email": "a"}}),
        lambda: items.find_one_and_replace({"_id": 2}, {"email": "a"}),
    ):
        with pytest.raises(DuplicateKeyError, match=r"^E11000 duplicate key error .* index: email_1") as duplicate:
            write()
        assert duplicate.value.details["keyPattern"] == {"email": 1}
    with pytest.raises(BulkWriteError) as several:
        items.insert_many([{"email": "b"}, {}], ordered=False)
    assert [(each["code"], each.get("keyValue")) for each in several.value.details["writeErrors"]] == [(11000, {"email": "b"}), (121, None)]
    for code, write in [
        (121, lambda: items.insert_one({})),
        (66, lambda: items.update_one({"email": "a"}, {"$set": {"_id": 5}})),
        (66, lambda: items.replace_one({"email": "a"}, {"_id": 5, "email": "a"})),
        (9, lambda: items.update_one({}, {"$set": {"a": 1}, "b": 2})),
        (48, lambda: items.database.create_collection(items.name, check_exists=False)),
        (27, lambda: items.drop_index("missing")),
        (85, lambda: items.create_index("email", name="email_1")),
    ]:
        with pytest.raises(OperationFailure) as raised:
            write()
        assert raised.value.code == code, raised.value


REFUSED = {
    "capped": lambda items: items.database.create_collection("log", capped=True),
    "hashed": lambda items: items.create_index([("a", pymongo.HASHED)]),
    "hidden": lambda items: items.create_index("a", hidden=True),
    "let": lambda items: items.delete_many({}, let={"a": 1}),
    "tailable": lambda items: list(items.find(cursor_type=pymongo.CursorType.TAILABLE)),
    "exhaust": lambda items: list(items.find(cursor_type=pymongo.CursorType.EXHAUST)),
    "bypassDocumentValidation": lambda items: items.insert_one({}, bypass_document_validation=True),
    "caseLevel": lambda items: items.find_one({}, collation={"locale": "en", "caseLevel": True}),
    "tags": lambda items: items.with_options(read_preference=pymongo.read_preferences.Nearest([{"dc": "a"}])).find_one(),
    "snapshot": lambda items: items.with_options(read_concern=pymongo.read_concern.ReadConcern("snapshot")).find_one(),
    "Timestamp": lambda items: items.insert_one({"at": Timestamp(1, 1)}),
    "_id": lambda items: items.insert_one({"_id": None}),
    "_created_at": lambda items: items.insert_one({"_created_at": 1}),
    "MinKey": lambda items: items.with_options(write_concern=pymongo.WriteConcern(w=0)).insert_one({"a": MinKey()}),
    "mapReduce": lambda items: items.database.command("mapReduce", items.name),
    "$addFields": lambda items: items.watch([{"$addFields": {"a": 1}}]),
    "clusterTime": lambda items: items.watch([{"$match": {"$or": [{"clusterTime": {"$gt": Timestamp(1, 1)}}]}}]),
    "$expr": lambda items: items.watch([{"$match": {"$expr": True}}]),
    "$match after $project": lambda items: items.watch([{"$project": {"ns": 1}}, {"$match": {"ns.db": "shop"}}]),
    "expression at key": lambda items: items.watch([{"$project": {"key": "$documentKey._id"}}]),
}


@pytest.mark.parametrize("feature", REFUSED)
def test_what_is_unsupported_is_refused_by_name(items, feature):
    items.insert_one({"_id": 1})
    with pytest.raises(OperationFailure, match=re.escape(feature)):
        REFUSED[feature](items)
    assert list(items.find()) == [{"_id": 1}]


def test_options_of_the_client_take_effect_or_are_reported():
    address = "nexadbs://ann:p%40ss@a,b:7/shop?durability=os&appName=till&readConcern=committed&tz_aware=true&verbatim=true"
    with MongoClient(address, serverSelectionTimeoutMS=1500, poolSize=2, localThresholdMS=20) as client:
        options = client._backend.engine.options
        assert (options.hosts, options.username, options.password, options.tls) == ((("a", 6970), ("b", 7)), "ann", "p@ss", True)
        assert (options.durability, options.app_name, options.server_selection_timeout_ms, options.pool_size) == ("os", "till", 1500, 2)
        assert (client.read_concern.level, client.codec_options.tz_aware) == ("majority", True)
    tuning = "maxPoolSize=4&minPoolSize=3&maxIdleTimeMS=9&maxConnecting=1&waitQueueTimeoutMS=9&heartbeatFrequencyMS=900&authSource=admin"
    for more, expected in [("", (1, "none")), ("&poolSize=8&compressors=zlib&zlibCompressionLevel=1", (4, "lz4"))]:
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            with MongoClient(f"nexadb://a?{tuning}{more}") as client:
                assert (client._backend.engine.options.pool_size, client._backend.engine.options.compress) == expected
    with pytest.raises(ConfigurationError, match="ServerListener would get no events"):
        MongoClient(event_listeners=[ServerListener()])
    for address, cause in [
        ("nexadb://a/?loadBalanced=true", "loadBalanced"),
        ("nexadb://a/?replicaSet=rs0", "remove the option replicaSet"),
        ("nexadb://a/?authSource=$external", "external"),
        ("mongodb+srv://a.b.c", "srv.*nexadb://"),
        ("http://a", "must begin with nexadb://, nexadbs:// or mongodb://, or"),
        ("a/shop", "must begin with nexadb://"),
        ("nexadb://a?durability=x", "durab"),
        ("nexadb://a?tls=yes", "tls"),
        ("nexadb://a?readPreference=Secondary", "Secondary"),
        ("nexadb://a?wtimeoutSM=5", "wtimeoutSM.*Unknown option"),
        ("nexadb://a?verbatim=false", "always verbatim"),
        ("nexadb://a?tlsCAFiel=ca.pem", "Unknown option.*tlscafile"),
        ("nexadb://a?tls=false&tlsCertFile=c.pem&tlsKeyFile=k.pem", "contradict"),
    ]:
        with pytest.raises(ConfigurationError, match=f"(?i){cause}"):
            MongoClient(address)


def test_a_direct_connection_uses_only_its_node(make_cluster):
    cluster = make_cluster()
    leader = cluster.wait_leader()
    follower = next(each for each in cluster.nodes if each is not leader)
    with MongoClient("127.0.0.1", leader.port, directConnection=True, w=3) as client:
        client.shop.items.insert_one({"_id": 1})
    with MongoClient("127.0.0.1", follower.port, directConnection=True, readConcernLevel="linearizable") as client:
        assert list(client.shop.items.find()) == [{"_id": 1}]
        with pytest.raises(ServerSelectionTimeoutError), pymongo.timeout(0.5):
            client.shop.items.insert_one({"_id": 2})
        assert list(client._backend.engine.topology.servers) == [("127.0.0.1", follower.port)]


def test_an_unreachable_node_and_a_closed_client():
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        with MongoClient(*refusing.getsockname(), serverSelectionTimeoutMS=50) as client, pytest.raises(ServerSelectionTimeoutError):
            client.admin.command("ping")
    with pytest.raises(InvalidOperation, match="after close"):
        client.shop.items.find_one()


def test_cursors_are_read_in_batches_and_released(client, items):
    items.insert_many({"_id": number} for number in range(5000))
    assert [each["_id"] for each in items.find(batch_size=333)] == list(range(5000))
    assert [each["_id"] for each in items.aggregate([{"$sort": {"_id": -1}}])] == list(range(4999, -1, -1))
    # More than a connection may have streams.
    cursors = [items.find() for _ in range(20)]
    assert [next(each) for each in cursors] == [{"_id": 0}] * 20
    cursors.pop().close()
    assert len(client._backend.cursors) == 19
    del cursors
    gc.collect()
    assert items.update_many({}, {"$set": {"a": 1}}).modified_count == 5000
    assert not client._backend.cursors


def test_indexes_are_listed_and_hinted(items):
    assert items.index_information() == {}
    items.create_index([("a", 1), ("b", -1)], unique=True, partialFilterExpression={"a": {"$gt": 1}})
    items.create_index("at", expireAfterSeconds=60, sparse=True)
    items.create_index([("title", pymongo.TEXT)], weights={"title": 3})
    listed = items.index_information()
    assert listed["_id_"] == {"v": 2, "key": [("_id", 1)]}
    assert listed["a_1_b_-1"] == {"v": 2, "key": [("a", 1), ("b", -1)], "unique": True, "partialFilterExpression": {"a": {"$gt": 1}}}
    assert listed["at_1"] == {"v": 2, "key": [("at", 1)], "sparse": True, "expireAfterSeconds": 60}
    assert (listed["title_text"]["key"], listed["title_text"]["weights"]) == ([("_fts", "text"), ("_ftsx", 1)], {"title": 3})
    assert items.find({"at": 1}).hint([("at", 1)]).explain()["queryPlanner"]["winningPlan"]["indexName"] == "at_1"
    items.drop_indexes()
    assert list(items.index_information()) == ["_id_"]
    items.drop()
    items.drop()
    assert items.name not in items.database.list_collection_names()


def test_a_transaction_commits_or_leaves_nothing(client, items):
    with client.start_session() as session:
        with session.start_transaction():
            items.bulk_write([InsertOne({"_id": 1}), UpdateOne({"_id": 1}, {"$set": {"a": 1}})], session=session)
            assert (list(items.find(session=session)), items.find_one()) == ([{"_id": 1, "a": 1}], None)
        session.commit_transaction()
        session.start_transaction()
        items.delete_many({}, session=session)
        session.abort_transaction()
        for failing in (lambda: items.insert_one({"_id": 1}, session=session), lambda: items.insert_one({"a": MinKey()}, session=session)):
            session.start_transaction()
            items.insert_one({"_id": 2}, session=session)
            with pytest.raises(WriteError):
                failing()
            with pytest.raises(OperationFailure) as raised:
                session.commit_transaction()
            assert raised.value.code == 251
    assert list(items.find()) == [{"_id": 1, "a": 1}]


def test_sessions_that_are_dropped_leave_no_transactions(make_node):
    node = make_node("node", "--max-transactions", "3")
    node.start()
    with MongoClient("127.0.0.1", node.port) as client:
        for number in range(6):
            session = client.start_session()
            session.start_transaction()
            client.shop.items.insert_one({"_id": number}, session=session)
            del session
            gc.collect()
        assert client.shop.items.count_documents({}) == 0


def test_with_transaction_runs_again_after_a_conflict(client, items):
    items.insert_one({"_id": 1, "n": 1})
    seen = []

    def double(session):
        seen.append(items.find_one(1, session=session)["n"])
        if len(seen) == 1:
            items.update_one({"_id": 1}, {"$set": {"n": 5}})
        items.update_one({"_id": 1}, {"$set": {"n": seen[-1] * 2}}, session=session)

    with client.start_session() as session:
        session.with_transaction(double)
    assert (seen, items.find_one()["n"]) == ([1, 5], 10)


def test_watch_reports_and_resumes(items):
    with items.watch() as stream, items.watch([{"$match": {"operationType": {"$in": ["update"]}}}], "updateLookup") as updates:
        items.insert_one({"_id": 1, "a": 1, "b": 1})
        items.update_one({"_id": 1}, {"$set": {"a": 2}, "$unset": {"b": 1}})
        items.replace_one({"_id": 1}, {"c": 3})
        items.delete_one({"_id": 1})
        items.drop()
        events = list(stream)
        assert [each["fullDocument"] for each in updates] == [{"_id": 1, "a": 2}]
    assert [each["operationType"] for each in events] == ["insert", "update", "replace", "delete", "drop", "invalidate"]
    assert [each.get("fullDocument") for each in events[:4]] == [{"_id": 1, "a": 1, "b": 1}, None, {"_id": 1, "c": 3}, None]
    assert events[1]["updateDescription"] == {"updatedFields": {"a": 2}, "removedFields": ["b"], "truncatedArrays": []}
    assert (events[3]["ns"], events[3]["documentKey"]) == ({"db": "shop", "coll": items.name}, {"_id": 1})
    with items.watch(resume_after=events[1]["_id"]) as resumed:
        assert list(resumed) == events[2:]


def test_time_limits(node, name):
    with MongoClient("127.0.0.1", node.port, timeoutMS=60_000) as client:
        client.shop[name].insert_one({"_id": 1})
    # It accepts connections and never responds.
    with socket.create_server(("127.0.0.1", 0)) as silent, MongoClient(*silent.getsockname()) as client:
        for operation in (client.shop.items.find_one, client.shop.items.insert_one):
            with pytest.raises(pymongo.errors.PyMongoError) as raised, pymongo.timeout(0.05):
                operation({})
            assert raised.value.timeout


def test_gridfs(items, rng):
    bucket, data = gridfs.GridFSBucket(items.database, items.name), rng.randbytes(700_000)
    key = bucket.upload_from_stream("photo", data)
    assert bucket.open_download_stream(key).read() == data


#: In key order, as PyMongo returns them.
KEYS = [
    Decimal128("0.1"),
    1.5,
    {"to": DBRef("users", 1)},
    {"day": datetime.fromisoformat("2026-01-02"), "ref": KEY},
    b"",
    False,
    True,
    datetime.fromisoformat("1969-12-31T23:59:59.999"),
    KEY,
]


@pytest.fixture
def uuid_items(node, name):
    with MongoClient(f"nexadb://127.0.0.1:{node.port}/shop?durability=os", uuidRepresentation="standard") as connected:
        yield connected.shop[name]


def test_keys_of_all_types(uuid_items):
    items = uuid_items
    with items.watch() as stream:
        result = items.bulk_write([UpdateOne({"_id": key}, {"$set": {"n": n}}, upsert=True) for n, key in enumerate(KEYS)])
        assert repr([stream.next()["documentKey"]["_id"] for _ in KEYS]) == repr(KEYS)
    assert repr(list(result.upserted_ids.values())) == repr([each["_id"] for each in items.find()]) == repr(KEYS)
    for n, key in enumerate(KEYS):
        with pytest.raises(DuplicateKeyError) as duplicate:
            items.insert_one({"_id": key})
        assert repr(duplicate.value.details["keyValue"]) == repr({"_id": key})
        assert items.find_one_and_delete({"_id": key})["n"] == n
        assert repr(items.replace_one({"_id": key}, {"n": 0}, upsert=True).upserted_id) == repr(key)


@pytest.mark.parametrize(
    "position", [msgpack.Timestamp(1, 1), msgpack.ExtType(96, KEY.bytes), {"b": msgpack.Timestamp(-1, 0), "a": 0.5}, False], ids=repr
)
def test_a_change_of_many_continues_at_the_exact_key(position):
    decoder = _values.Decoder(CodecOptions(uuid_representation=bson.binary.UuidRepresentation.STANDARD))
    result = decoder.progress(msgpack.packb({"deleted": 1, "done": False, "next": position}))
    assert _values.pack(result["next"]) == msgpack.packb(position)


@pytest.mark.parametrize("key", KEYS)
def test_the_id_of_a_file_has_any_type(uuid_items, key):
    bucket = gridfs.GridFSBucket(uuid_items.database, uuid_items.name, chunk_size_bytes=2)
    bucket.upload_from_stream_with_id(key, "note", b"hello")
    with pytest.raises(gridfs.errors.FileExists):
        bucket.upload_from_stream_with_id(key, "again", b"hello")
    assert bucket.open_download_stream(key).read() == b"hello"
    bucket.delete(key)
    assert (uuid_items.files.count_documents({}), uuid_items.chunks.count_documents({})) == (0, 0)


@pytest.mark.parametrize("representation", ["pythonLegacy", "javaLegacy", "csharpLegacy"])
def test_a_legacy_uuid_is_an_id(node, name, representation):
    with MongoClient("127.0.0.1", node.port, uuidRepresentation=representation) as client:
        items = client.shop[name]
        items.insert_many([{"_id": KEY}, {"_id": KEY.bytes}, {"_id": Binary(KEY.bytes, 5)}])
        with pytest.raises(DuplicateKeyError):
            items.insert_one({"_id": KEY})
        assert items.update_one({"_id": KEY}, {"$set": {"n": 1}}).modified_count == 1
        assert items.find_one_and_delete({"_id": KEY}) == {"_id": KEY, "n": 1}
        assert items.replace_one({"_id": KEY}, {}, upsert=True).upserted_id == KEY
        assert items.distinct("_id") == [KEY.bytes, KEY, Binary(KEY.bytes, 5)]


def test_the_legacy_uuids_of_an_imported_dump_are_found(node, name, tmp_path):
    legacy, dump = Binary(KEY.bytes, 3), tmp_path / "items.bson"
    dump.write_bytes(bson.encode({"_id": legacy, "ref": legacy}) + bson.encode({"_id": {"u": legacy}}))
    tool_ok("import", name, str(dump), "--keep-types", "--keep-subtypes", "--port", str(node.port))
    with MongoClient("127.0.0.1", node.port, uuidRepresentation="pythonLegacy") as client:
        items = client["default"][name]
        assert items.find_one({"_id": KEY}) == items.find_one({"ref": KEY}) == {"_id": KEY, "ref": KEY}
        assert items.find_one({"_id": {"u": KEY}}) == {"_id": {"u": KEY}}


@pytest.mark.parametrize("decoder", ["ormsgpack", "msgpack"])
@pytest.mark.parametrize("seconds", [-1, 1])
def test_reading_a_timestamp_without_its_last_digits_causes_a_warning(node, items, decoder, seconds, monkeypatch):
    if decoder == "msgpack":
        monkeypatch.setattr(_values, "ormsgpack", None)
    monkeypatch.setattr(notices, "_shown", set())
    with NexaClient(host="127.0.0.1", port=node.port, database="shop") as db:
        db.collection(items.name).insert_many({"_id": {"t": msgpack.Timestamp(seconds, 123_000_000 + n)}, "n": n} for n in (0, 456_000))
    whole = items.find_one({"n": 0})["_id"]
    assert not notices._shown
    with pytest.warns(ConversionWarning, match="beyond milliseconds.*does not match its document"):
        assert items.find_one({"n": 456_000})["_id"] == whole


def test_the_async_client(node, name):
    async def main():
        async with pymongo.AsyncMongoClient(f"nexadb://127.0.0.1:{node.port}") as client:
            items = client.shop[name]
            async with await items.watch() as stream, client.start_session() as session:
                await session.with_transaction(lambda session: items.insert_many([{"_id": n} for n in range(300)], session=session))
                assert (await stream.next())["documentKey"] == {"_id": 0}
            assert await asyncio.gather(*(items.find_one(n) for n in range(50))) == [{"_id": n} for n in range(50)]
            assert len(await items.find().to_list()) == 300
            assert await client.address == ("127.0.0.1", node.port)

    asyncio.run(main())


def test_a_client_follows_the_leader(make_cluster):
    cluster = make_cluster()
    with MongoClient([each.address for each in cluster.nodes], w="majority") as client:
        items = client.shop.items
        items.insert_one({"_id": 1})
        leader = next(each for each in cluster.nodes if each.port == client.primary[1])
        leader.kill()
        items.insert_one({"_id": 2})
        assert items.with_options(read_preference=pymongo.ReadPreference.SECONDARY_PREFERRED).count_documents({}) == 2
        assert client.primary[1] != leader.port


def test_nexadb_imports_without_pymongo():
    script = "import sys; sys.modules['pymongo'] = None; import nexadb; print('imported'); import nexadb.pymongo"
    ran = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True)
    assert ran.stdout == "imported\n"
    assert "pip install 'nexadb[pymongo]'" in ran.stderr


def test_the_submodules_are_those_of_pymongo():
    assert importlib.import_module("nexadb.pymongo.errors").WriteError is WriteError


def test_a_client_certificate_turns_tls_on():
    with MongoClient("nexadb://a?tlsCertFile=c.pem&tlsKeyFile=k.pem") as client:
        assert client._backend.engine.options.tls is True


def test_a_failed_update_of_many_counts_the_documents_that_it_changed(client, items):
    items.insert_many([*({"_id": number, "n": 0} for number in range(600)), {"_id": 600, "n": "text"}])
    with pytest.raises(BulkWriteError) as raised:
        items.bulk_write([pymongo.UpdateMany({}, {"$inc": {"n": 1}})])
    assert raised.value.details["nModified"] == items.count_documents({"n": 1}) > 0
    with pytest.raises(pymongo.errors.ClientBulkWriteException) as several:
        client.bulk_write([pymongo.UpdateMany({}, {"$inc": {"n": 1}}, namespace=items.full_name)])
    assert several.value.details["nModified"] == items.count_documents({"n": 2}) > 0
