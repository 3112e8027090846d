"""Indexes, operators and aggregation on the blocking Python client: python_blocking.py PORT.

The node has no users. The program raises where a result is wrong.
"""
import datetime
import sys

from nexadb import ConflictError, DuplicateKeyError, NexaClient, NexaError, Vector


def raises(kind: type[BaseException], action, *arguments, **options) -> BaseException:
    try:
        action(*arguments, **options)
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def indexes(db: NexaClient):
    people = db.collection("people")
    people.insert_many([{"_id": f"p{n:02}", "n": n, "group": n % 4, "tags": [n % 3, 10]} for n in range(40)])
    assert people.create_index("n", unique=True)["state"] == "ready"
    assert people.create_index({"group": 1, "n": -1})["name"] == "group_1_n_-1"
    db.create_index("people", "tags", name="tags", filters={"group": 1})
    people.create_index("badge", unique=True, sparse=True)
    assert raises(DuplicateKeyError, db.create, "people", {"n": 3}).code == "DUPLICATE"
    raises(ConflictError, people.create_index, "group", name="tags")
    assert [one["n"] for one in people.find({"group": 1}, sort="-n", limit=2, hint="group_1_n_-1")] == [37, 33]
    assert people.explain({"n": 7})["plan"]["index"] == "n_1"
    assert people.distinct("tags") == [0, 1, 2, 10]
    first = people.page({"group": 0}, size=6, sort="n")
    second = people.page({"group": 0}, size=6, sort="n", token=first.next)
    assert [one["n"] for one in second.documents] == [24, 28, 32, 36] and second.next is None
    assert [len(page.documents) for page in people.pages(size=25)] == [25, 15]
    people.drop_index("tags")
    assert {one["name"] for one in db.list_indexes("people")} == {"n_1", "group_1_n_-1", "badge_1"}


def expiry(db: NexaClient):
    now = datetime.datetime.now(datetime.UTC)
    db.create_index("sessions", "seen", expire_after=3600)
    db.batch_write("sessions", [{"_id": "new", "seen": now}, {"_id": "old", "seen": now - datetime.timedelta(hours=2)}])
    assert db.get("sessions", "old") is None and db.get("sessions", "new")["id"] == "new"


def operators(db: NexaClient):
    jobs = db.collection("jobs")
    jobs.insert_many([{"_id": f"j{n}", "state": "new", "rank": n} for n in range(5)])
    changed = jobs.update("j0", {"$inc": {"rank": -2}, "$push": {"log": "a"}, "$set": {"by.name": "ann"}})
    assert (changed["rank"], changed["log"], changed["by"]) == (-2, ["a"], {"name": "ann"})
    assert raises(NexaError, jobs.update, "j0", {"$inc": {"state": 1}}).code == "BAD_UPDATE"
    job = jobs.find_one_and_update({"state": "new"}, {"state": "taken"}, sort="-rank", return_document="after")
    assert (job["id"], job["state"]) == ("j4", "taken")
    result = jobs.update_many({"state": "new"}, {"$max": {"rank": 2}})
    assert (result.matched, result.modified) == (4, 2)
    assert jobs.update_one({"_id": "total"}, {"$setOnInsert": {"n": 1}}, upsert=True).upserted_id == "total"
    assert jobs.replace_one({"_id": "total"}, {"m": 2}).modified == 1
    assert jobs.find_one_and_delete({"m": 2})["id"] == "total"
    assert jobs.delete_one({"state": "taken"}) is True and jobs.delete_many({}) == 4


def aggregation(db: NexaClient):
    db.batch_write("groups", [{"_id": "g", "number": 3, "name": "three"}])
    rows = list(db.aggregate("people", [
        {"$match": {"n": {"$lt": 8}}}, {"$group": {"_id": "$group", "sum": {"$sum": {"$multiply": ["$n", 2]}}}},
        {"$sort": {"sum": -1}}, {"$limit": 2},
        {"$lookup": {"from": "groups", "localField": "_id", "foreignField": "number", "as": "found"}},
        {"$project": {"sum": 1, "names": "$found.name"}}]))
    assert rows == [{"_id": 3, "sum": 20, "names": ["three"]}, {"_id": 2, "sum": 16, "names": []}], rows


def vectors(db: NexaClient):
    points = db.collection("points")
    points.insert_many([{"_id": key, "at": Vector(at)} for key, at in (("x", [1, 0]), ("y", [0, 1]), ("z", [3, 4]))])
    made = points.create_index("at", vector={"metric": "cosine", "dimensions": 2})
    assert (made["name"], made["vector"]["precision"]) == ("at_vector", "int8")
    assert [hit.id for hit in points.vector_search([1, 0], 5, field="at", effort="fast", min_score=0.5)] == ["x", "z"]
    assert [hit.id for hit in points.vector_search(like="y", limit=1, field="at", exact=True)] == ["z"]
    assert [hits[0].id for hits in points.vector_search_many([[0, 2], [2, 0]], 1, field="at")] == ["y", "x"]
    assert points.explain_vector_search([1, 0], field="at", check=True)["recall"] == 1


with NexaClient(host="127.0.0.1", port=int(sys.argv[1])) as client:
    for part in (indexes, expiry, operators, aggregation, vectors):
        part(client)
