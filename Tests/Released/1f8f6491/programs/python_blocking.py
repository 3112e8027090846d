"""Search, types, validators and transactions on the blocking client: python_blocking.py PORT.

The node has no users. The program raises where a result is wrong.
"""
import re
import sys
from collections.abc import Callable
from decimal import Decimal
from uuid import UUID

from nexadb import DeleteMany, DuplicateKeyError, InsertOne, NexaClient, NexaError, ObjectId, UpdateOne


def raises(kind: type[NexaError], action: Callable[[], object]) -> NexaError:
    try:
        action()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def search(db: NexaClient) -> None:
    wares = db.collection("wares")
    wares.insert_many([{"_id": "mug", "title": "Red mug", "vector": [1, 0], "loc": [12.5, 41.9]},
                       {"_id": "pot", "title": "Teapot for mugs and cups", "vector": [0, 1], "loc": [14.5, 40.7]}])
    wares.create_index(["title"], text={"language": "english"})
    wares.create_index([("loc", "2dsphere")])
    hits = wares.text_search("mugs", highlight=True)
    assert [hit.id for hit in hits] == ["mug", "pot"]
    assert wares.hybrid_search("teapot", [0, 1], 1)[0].id == "pot"
    assert wares.count({"$text": {"$search": "mug -red"}}) == 1
    near = {"loc": {"$near": {"$geometry": {"type": "Point", "coordinates": [14, 41]}}}}
    assert [one["id"] for one in wares.find(near)] == ["pot", "mug"]


def collation(db: NexaClient) -> None:
    members, caseless = db.collection("members"), {"locale": "en", "strength": 2}
    members.create_index("email", unique=True, collation=caseless)
    db.create("members", {"email": "Ann@x"})
    raises(DuplicateKeyError, lambda: db.create("members", {"email": "ann@X"}))
    assert members.count({"email": "ANN@X"}, collation=caseless) == 1
    assert members.count({"email": "ANN@X"}) == 0


def types(db: NexaClient) -> None:
    typed, keys = db.collection("typed"), [7, "7", UUID(int=7), ObjectId("07" * 12)]
    typed.insert_many([{"_id": key, "price": Decimal("19.90"), "note": "Gift"} for key in keys])
    assert [one["_id"] for one in typed.find({"note": re.compile("^g", re.I)}, sort="_id")] == keys
    assert str(typed.update(7, {"$inc": {"price": Decimal("2.5")}})["price"]) == "22.40"
    assert typed.get("7")["price"] == Decimal("19.90")


def collections(db: NexaClient) -> None:
    db.create_collection("draft", validator={"$jsonSchema": {"required": ["n"]}})
    draft, final = db.collection("draft"), db.collection("final")
    assert raises(NexaError, lambda: db.create("draft", {})).details["rule"] == "required"
    result = draft.bulk_write([InsertOne({"n": 1}), InsertOne({"n": 2}),
                               UpdateOne({"n": 1}, [{"$set": {"n": {"$add": ["$n", 4]}}}]),
                               DeleteMany({"n": 2})])
    assert (result.inserted, result.modified, result.deleted) == (2, 1, 1)
    draft.create_index("at", expire_after=60)
    draft.alter_index("at_1", expire_after=90)
    draft.alter(validation_level="moderate")
    draft.rename("final")
    assert final.describe()["validation_level"] == "moderate"
    assert final.list_indexes()[0]["expire_after"] == 90
    assert final.materialize([{"$match": {"n": 5}}, {"$out": "copy"}]) == 1


def transactions(db: NexaClient) -> None:
    def order(tx: NexaClient) -> int:
        left = tx.update("stock", "tea", {"$inc": {"left": -1}})["left"]
        tx.create("orders", {"_id": "only"})
        return left

    db.create("stock", {"_id": "tea", "left": 5})
    assert db.transaction(order) == 4
    raises(DuplicateKeyError, lambda: db.transaction(order))
    assert db.get("stock", "tea")["left"] == 4


with NexaClient(host="127.0.0.1", port=int(sys.argv[1])) as client:
    for part in (search, collation, types, collections, transactions):
        part(client)
