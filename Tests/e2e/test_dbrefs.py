"""A DBRef is a value, although the names of its fields begin with `$`."""
import pytest

from rig import wire
from rig.plain import ask, own

ANN, BOB = ({"$ref": "users", "$id": name} for name in ("ann", "bob"))
EVE = {"$ref": "users", "$id": 7, "$db": "other", "_cls": "Admin"}
POSTS = [{"_id": 1, "author": ANN, "readers": [BOB, EVE]}, {"_id": 2, "author": BOB, "readers": [ANN]}, {"_id": 3, "author": EVE}]


@pytest.mark.parametrize("is_indexed", [False, True])
def test_filters(link, name, is_indexed):
    link.insert(name, POSTS)
    for path in ("author", "author.$id", "readers") if is_indexed else ():
        ask(link, wire.CREATE_INDEX, name, keys={path: 1})
    for condition, ids in [
        ({"author": ANN}, [1]), ({"author": EVE}, [3]), ({"author": {"$ne": ANN}}, [2, 3]), ({"readers": EVE}, [1]),
        ({"author": {"$in": [ANN, EVE]}}, [1, 3]), ({"author": {"$nin": [ANN]}}, [2, 3]), ({"readers": {"$all": [BOB, EVE]}}, [1]),
        ({"author.$id": "bob"}, [2]), ({"readers": {"$elemMatch": {"$id": "ann"}}}, [2]), ({"readers": {"$elemMatch": BOB}}, [1]),
    ]:
        assert sorted(post["_id"] for post in ask(link, wire.QUERY, name, filters=condition)) == ids, condition
        moved = [{"$set": {"x": 1}}, {"$match": condition}, {"$sort": {"_id": 1}}]
        assert [row["_id"] for row in ask(link, wire.AGGREGATE, name, pipeline=moved)] == ids, condition


@pytest.mark.parametrize(("update", "readers"), [
    ({"$push": {"readers": ANN}}, [BOB, EVE, ANN]),
    ({"$push": {"readers": {"$each": [ANN], "$position": 0}}}, [ANN, BOB, EVE]),
    ({"$addToSet": {"readers": BOB}}, [BOB, EVE]),
    ({"$pull": {"readers": BOB}}, [EVE]),
    ({"$pull": {"readers": {"$id": 7}}}, [BOB]),
    ({"$pull": {"readers": {"$in": [EVE]}}}, [BOB]),
    ({"$pullAll": {"readers": [BOB]}}, [EVE]),
    ({"$set": {"readers.$": ANN}}, [ANN, EVE]),
    ({"$set": {"readers.0.$id": "ann"}}, [ANN, EVE]),
])
def test_updates(link, name, update, readers):
    link.insert(name, POSTS)
    assert ask(link, wire.UPDATE_BY_FILTER, name, filters={"readers": BOB}, updates=update)["matched"] == 1
    assert ask(link, wire.READ, name, key=1)["readers"] == readers


def test_an_upsert_takes_a_dbref_from_its_filter(link, name):
    for _ in range(2):
        ask(link, wire.UPDATE_BY_FILTER, name, filters={"author": ANN}, updates={"$inc": {"n": 1}}, upsert=True)
    assert [own(post) for post in ask(link, wire.QUERY, name)] == [{"author": ANN, "n": 2}]


def test_an_operator_beside_its_fields_is_refused(link, name):
    link.insert(name, POSTS)
    assert link.ask(wire.QUERY, {"collection": name, "filters": {"author": ANN | {"$gt": 1}}}).code == "BAD_FILTER"
