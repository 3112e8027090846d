"""Steps that read, on the leader or on a follower."""
import collections
import math

from .. import typed, wire
from . import model, samples, writes
from .application import Application, ask, ok, persist, read_all
from .keys import Key, id_order, raw
from .model import assert_same, stored


def scan(app: Application, name: str) -> None:
    assert_same(read_all(lambda: app.reader(name).find({})), app.model[name].documents)
    indexes = app.db.list_indexes(name)
    # A vector index is also building while it is first trained.
    usable = {each["name"] for each in indexes if each["state"] == "ready" or (each["name"], each["state"]) == ("vector", "building")}
    assert usable == {*model.INDEXES, *model.CONSTRAINTS}, indexes


def find(app: Application, name: str) -> None:
    filters, predicate, options = samples.condition(app.rng, key := app.key())
    reader, expected = app.reader(name), app.model[name].where(predicate)
    assert_same(read_all(lambda: reader.find(filters, **options)), expected, filters)
    assert reader.count(filters, **options) == len(expected), filters
    assert stored(reader.get(key.argument) or {}) == app.model[name].documents.get(key, {}), key


def top(app: Application, name: str) -> None:
    """A sort by an index that has unusual documents. An array counts by its first element in that
    order."""
    direction, documents = app.rng.choice([1, -1]), app.model[name].documents

    def rank(document: dict) -> tuple:
        return sorted(map(typed.id_order, samples.elements(document["rank"])))[::direction][0]
    found = read_all(lambda: app.reader(name).find({}, sort={"rank": direction}, limit=20))
    expected = sorted(sorted(documents.values(), key=id_order), key=rank, reverse=direction < 0)[:20]
    assert [stored(each) for each in found] == expected, (direction, [[(each["_id"], str(each["rank"])[-9:]) for each in rows] for rows in (found, expected)])


def pages(app: Application, name: str) -> None:
    """Each page may come from another node, and has the filter in another order."""
    filters, predicate, options = samples.condition(app.rng, app.key())
    found, token = [], None
    while True:
        page = app.reader(name).page(filters, sort="-price", size=2 + app.key_count // 100, token=token, **options)
        found += page.documents
        filters, token = samples.reordered(filters), page.next
        if not token:
            break
    assert_same(found, app.model[name].where(predicate), filters)
    assert found == sorted(found, key=lambda each: (-each["price"], id_order(each))), filters


def group(app: Application, name: str) -> None:
    joined, tag, expected = app.rng.choice(sorted(app.model)), app.rng.randrange(30), collections.Counter()
    for key, each in app.model[name].where(lambda d: tag in d["tags"]).items():
        if twin := app.model[joined].documents.get(key):
            expected[each["n"]] += twin["price"]
    rows = app.reader(name).aggregate([
        {"$match": {"tags": tag}}, {"$lookup": {"from": joined, "localField": "_id", "foreignField": "_id", "as": "twin"}},
        {"$unwind": "$twin"}, {"$group": {"_id": "$n", "total": {"$sum": "$twin.price"}}}], any_order=app.rng.random() < 0.5)
    assert {row["_id"]: row["total"] for row in rows} == dict(expected), (joined, tag)


def hash_join(app: Application, name: str) -> None:
    """Joins on a field without an index, and sums one that only wide documents have."""
    joined, tag, wide = app.rng.choice(sorted(app.model)), app.rng.randrange(30), f"w{app.rng.randrange(samples.WIDTH)}"
    shelves, expected = collections.defaultdict(list), collections.defaultdict(list)
    for each in app.model[joined].documents.values():
        shelves[each["shelf"]].append(each.get(wide, 0))
    for each in app.model[name].where(lambda d: tag in d["tags"] and d["shelf"] in shelves).values():
        expected[each["n"]] += shelves[each["shelf"]]
    rows = app.reader(name).aggregate([
        {"$match": {"tags": tag}}, {"$lookup": {"from": joined, "localField": "shelf", "foreignField": "shelf", "as": "near"}},
        {"$unwind": "$near"}, {"$group": {"_id": "$n", "count": {"$sum": 1}, "total": {"$sum": f"$near.{wide}"}}}], any_order=app.rng.random() < 0.5)
    assert {row["_id"]: (row["count"], row["total"]) for row in rows} == {n: (len(each), sum(each)) for n, each in expected.items()}, (joined, tag, wide)


def text_search(app: Application, name: str) -> None:
    """With a wide filter, and with two that select few keys."""
    word, n, keys = app.rng.choice(samples.WORDS), app.rng.randrange(8), {app.key() for _ in range(40)}
    matches = app.model[name].where(lambda d: word in d["body"].split())
    for filters, predicate in (({"n": {"$lte": n}}, lambda d: d["n"] <= n), ({"n": n}, lambda d: d["n"] == n),
                               ({"_id": {"$in": [key.id for key in sorted(keys)]}}, lambda d: Key(d["_id"]) in keys)):
        hits = app.reader(name).text_search(word, 1000, filters=filters)
        assert_same((hit.document for hit in hits), {key: each for key, each in matches.items() if predicate(each)}, (word, filters))


def vector_search(app: Application, name: str) -> None:
    reader, documents = app.reader(name), app.model[name].documents
    like, projection = documents.get(app.key()), app.rng.choice([None, ["_id"], ["n", "owner"]])
    vector = like["embedding"] if like else [50.0] * 8
    nearest = sorted(math.dist(vector, each["embedding"]) for each in documents.values())[:5]
    for is_exact in (True, False):
        hits = reader.vector_search(vector, 5, field="embedding", metric="l2", exact=is_exact, projection=projection)
        expected = {Key(hit.id): documents[Key(hit.id)] for hit in hits}
        found = [math.dist(vector, each["embedding"]) for each in expected.values()]
        # An approximate search must at least find a stored vector itself.
        certain = 5 if is_exact else int(like is not None)
        assert len(expected) == len(nearest) and found[:certain] == nearest[:certain], (vector, found, nearest)
        projected = {key: {field: each[field] for field in ("_id", *(projection or each))} for key, each in expected.items()}
        assert_same((hit.document for hit in hits), projected, projection)


def lease(app: Application, name: str) -> None:
    """Another connection reads a leased snapshot after further writes. Only the end of its node may
    lose it."""
    def attempt() -> bool:
        then = sorted(app.model[name].documents.values(), key=id_order)
        with app.member() as holder:
            address = "{}:{}".format(*holder.socket.getpeername())
            token = ok(holder, wire.LEASE_SNAPSHOT, after=app.db.position)["snapshot"]
            for _ in range(5):
                writes.batch(app, name)
            writes.write_many(app, name)
            with app.site.wire(address, app.database) as link:
                app.log_in(link, features=["transactions"])
                begun = ask(link, wire.BEGIN, txn=1, read_only=True, snapshot=token)
                ask(holder, wire.PING)
                assert begun.type == wire.SUCCESS, begun.value
                found = ok(link, wire.QUERY, txn=1, collection=name, sort={"_id": 1}, projection=["n", "body"], limit=10**5)
            ok(holder, wire.LEASE_SNAPSHOT, snapshot=token, lease_ms=0)
        assert [(each["_id"], each["n"], each["body"]) for each in found] == [(raw(each["_id"]), each["n"], each["body"]) for each in then], address
        return True
    persist(attempt, "a read of a leased snapshot")
