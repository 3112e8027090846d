"""Index scans: their results beside a model in Python, and the work that they take."""
import itertools
import operator

import pytest

from rig import wire
from rig.plain import PlainClient
from rig.scale import scaled

COMPARISONS = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le, "$eq": operator.eq}
ROUND_COUNT = scaled(1, 100, "NEXA_PATH_ROUNDS")


def holds(values, name, operand):
    """The values are integers, null, or the integers of an array."""
    if name in ("$ne", "$nin", "$not"):
        positive = operand if name == "$not" else {"$eq" if name == "$ne" else "$in": operand}
        return not all(holds(values, *each) for each in positive.items())
    if name == "$in":
        return any(value in operand for value in values)
    return any(value == operand if None in (value, operand) else COMPARISONS[name](value, operand) for value in values)


def matches(document, filters):
    def meets(name, condition):
        if name in ("$or", "$nor"):
            return any(matches(document, branch) for branch in condition) == (name == "$or")
        value = document.get(name)
        return all(holds(value if isinstance(value, list) else [value], *each) for each in condition.items())
    return all(meets(*each) for each in filters.items())


def ordered(documents, sort):
    for name, direction in reversed([*sort.items(), ("_id", 1)]):
        documents = sorted(documents, key=lambda each: -1 if each.get(name) is None else each[name], reverse=direction < 0)
    return documents


class Shapes:
    """Few distinct values, so that groups of ties span batches and the bounds of all fields matter."""

    def __init__(self, rng):
        self.rng = rng
        self.sizes = {"a": rng.choice([2, 5]), "b": rng.choice([3, 40]), "c": rng.choice([6, 600]), "tags": 7, "_id": 900}
        self.documents = [self.document(key) for key in range(900)]
        self.indexes = [{name: rng.choice([1, -1]) for name in rng.sample(list(self.sizes), rng.randint(1, 3))} for _ in range(5)]
        self.indexes = [keys for place, keys in enumerate(self.indexes) if list(keys) != ["_id"] and keys not in self.indexes[:place]]

    def document(self, key):
        fields = {name: self.value(name) for name in "abc" if self.rng.random() < 0.97}
        return {"_id": key, **fields, "tags": [self.value("tags") for _ in range(self.rng.randint(1, 3))]}

    def value(self, name):
        return self.rng.randrange(self.sizes[name])

    def condition(self, name):
        rng, (low, high) = self.rng, sorted([self.value(name), self.value(name)])
        some = [self.value(name) for _ in range(rng.choice([2, 3, 30]))]
        return rng.choice([{"$eq": low}] * 3 + [{"$in": some}] * 2 + [
            {"$gte": low, "$lte": high}, {"$gt": low}, {"$lt": high}, {"$ne": low}, {"$nin": some[:3]}, {"$eq": None}, {"$ne": None},
            {"$not": {"$gt": low, "$lte": high}}])

    def conjunction(self, keys):
        return {name: self.condition(name) for name in keys if self.rng.random() < 0.55}

    def query(self):
        rng, keys = self.rng, self.rng.choice(self.indexes)
        filters = self.conjunction(keys)
        if rng.random() < 0.2:
            filters |= self.conjunction(rng.sample(list(self.sizes), 1))
        if rng.random() < 0.3:
            branches = [self.conjunction(rng.choice([keys, keys, *self.indexes, ["_id"]])) for _ in range(rng.randint(2, 4))]
            filters = {**rng.choice([{}, filters]), rng.choice(["$or", "$or", "$or", "$nor"]): branches}
        names = [name for name in [*keys, *rng.sample(list(self.sizes), 1)] if name != "tags" and rng.random() < 0.7]
        return filters, {name: rng.choice([1, -1]) for name in names or ["_id"]}


@pytest.mark.parametrize("round_number", range(ROUND_COUNT))
def test_every_plan_returns_the_matches_in_order(db, name, rng, round_number):
    shapes = Shapes(rng)
    db.batch(name, documents=shapes.documents)
    for number, keys in enumerate(shapes.indexes):
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": keys, "name": str(number)})
    for _ in range(30):
        filters, sort = shapes.query()
        found = ordered([each for each in shapes.documents if matches(each, filters)], sort)
        expected = [each["_id"] for each in found]
        for hint in [{}, *({"hint": str(number)} for number in range(len(shapes.indexes)))]:
            request = {"collection": name, "filters": filters, **hint}
            where = f"{request} by {sort} with {shapes.indexes}"
            assert db.call(wire.COUNT, request)["count"] == len(expected), where
            field = rng.choice("abc")
            assert set(db.call(wire.DISTINCT, {**request, "field": field})["values"]) == {each[field] for each in found if field in each}, (field, where)
            assert set(db.call(wire.DISTINCT, {**request, "field": "tags"})["values"]) == {tag for each in found for tag in each["tags"]}, where
            request |= {"sort": sort, "projection": ["_id"]}
            size, skip = rng.choice([1, 4, 50, 200, 2000]), rng.choice([0, 0, 3, 300])
            keys, page = [], True
            for number in range(4):
                response = db.call(wire.QUERY, {**request, "limit": size, "page": page, "skip": 0 if number else skip})
                keys += [each["_id"] for each in response["documents"]]
                if not (page := response.get("next")):
                    break
            assert keys == expected[skip:skip + 4 * size], (size, skip, where)
            assert [each["_id"] for each in db.call(wire.QUERY, {**request, "skip": skip})] == expected[skip:], (skip, where)
            stages = [{"$match": filters}, {"$sort": sort}, {"$skip": skip}, *[{"$limit": size}] * (size < 2000)]
            rows = db.call(wire.AGGREGATE, {"collection": name, "pipeline": stages, **hint})
            assert [row["_id"] for row in rows] == expected[skip:skip + size], (size, skip, where)
            if (group := next(iter(sort))) != "_id":
                accumulator = rng.choice(["$first", "$last"])
                stages = [{"$match": filters}, {"$sort": sort}, {"$group": {"_id": f"${group}", "key": {accumulator: "$_id"}}}]
                rows = db.call(wire.AGGREGATE, {"collection": name, "pipeline": stages, **hint})
                kept = {each.get(group): each["_id"] for each in (reversed(found) if accumulator == "$first" else found)}
                assert {row["_id"]: row["key"] for row in rows} == kept, (accumulator, where)


@pytest.fixture(scope="module")
def events(node):
    """Rare values and late matches lie at the end of every order."""
    with PlainClient(node.port) as client:
        client.batch("events", documents=[
            {"_id": n, "tenant": n % 3, "at": n, "sku": n // 2, "tags": [0, 100 + n], "state": "done" if n % 1000 else "open", "late": int(n == 1 or n >= 5800),
             **({"email": f"{n}@example.com"} if n % 500 == 0 else {})} for n in range(6000)])
        for keys in [["tenant", "at"], ["sku"], ["tags", "at"], ["state"], ["late"]]:
            client.call(wire.CREATE_INDEX, {"collection": "events", "keys": keys})
        client.call(wire.CREATE_INDEX, {"collection": "events", "keys": "email", "sparse": True})
        yield client


@pytest.mark.parametrize(("request_fields", "first", "work_max"), [
    pytest.param({"filters": {"$or": [{"_id": 5}, {"sku": 7}]}, "sort": "_id"}, [5, 14, 15], 10, id="$or with _id"),
    pytest.param({"filters": {"$or": [{"_id": {"$lt": 2}}, {"_id": {"$gt": 5998}}]}, "sort": "-_id"}, [5999, 1, 0], 10, id="$or on _id"),
    pytest.param({"filters": {"$or": [{"tenant": n % 3, "at": n} for n in range(300)]}, "sort": "_id"}, [0, 1, 2], 700, id="300 branches"),
    pytest.param({"filters": {"$or": [{"tenant": 1, "at": {"$lt": 5}}, {"tenant": 1, "at": {"$gt": 5996}}]}, "sort": "at"}, [1, 4, 5998], 6, id="a common conjunct"),
    pytest.param({"filters": {"tenant": {"$in": [0, 1]}}, "sort": "-at", "limit": 10}, [5998, 5997, 5995], 30, id="merge of $in"),
    pytest.param({"filters": {"tags": {"$all": [0, 105]}}}, [5], 4, id="the narrowest condition on an array"),
    pytest.param({"filters": {"tags": 0, "at": {"$gte": 50, "$lt": 90}}, "sort": "-at", "limit": 5}, [89, 88, 87], 12, id="order in a multikey index"),
    pytest.param({"filters": {"$or": [{"sku": {"$lt": 900}}, {"sku": 900, "_id": {"$lt": 1801}}]}, "sort": {"sku": -1, "_id": -1}, "limit": 5},
                 [1800, 1799, 1798], 15, id="keyset pagination"),
    pytest.param({"filters": {"state": {"$ne": "done"}}}, [0, 1000, 2000], 15, id="$ne"),
    pytest.param({"filters": {"$nor": [{"state": "done"}, {"tenant": 0}]}}, [1000, 2000, 4000], 15, id="$nor"),
    pytest.param({"filters": {"email": {"$exists": True}}, "sort": "_id"}, [0, 500, 1000], 30, id="$exists in a sparse index"),
    pytest.param({"filters": {"at": 77}}, [77], 30, id="skip scan"),
    pytest.param({"sort": {"sku": -1, "at": -1}, "limit": 5}, [5999, 5998, 5997], 15, id="incremental sort"),
    pytest.param({"filters": {"sku": {"$lt": 30}}, "sort": "-_id", "limit": 3}, [59, 58, 57], 70, id="sort of entries"),
    pytest.param({"sort": "-tenant", "limit": 5}, [2, 5, 8], 100, id="many ties"),
    pytest.param({"filters": {"sku": {"$mod": [2, 1]}}, "sort": "-tenant", "limit": 5}, [2, 11, 14], 200, id="many ties and a filter"),
    pytest.param({"sort": "sku", "skip": 1000, "limit": 3}, [1000, 1001, 1002], 1010, id="skip without fetching"),
])
def test_a_query_examines_little_more_than_it_returns(events, request_fields, first, work_max):
    request = {"collection": "events", **request_fields}
    assert [each["_id"] for each in events.call(wire.QUERY, request)[:3]] == first
    explained = events.call(wire.EXPLAIN, request)
    assert explained["documents_examined"] + explained.get("keys_examined", 0) <= work_max, explained


@pytest.mark.parametrize("sort", ["_id", "sku"])
def test_a_plan_that_finds_its_matches_late_is_replaced(events, sort):
    """The ordered scan returns the early matches, and its replacement must not repeat them."""
    request = {"collection": "events", "sort": sort, "limit": 2, "filters": {"late": {"$gt": 0}, "_id": {"$mod": [2, 1]}}}
    explained = events.call(wire.EXPLAIN, request)
    assert "replaced" in explained["plan"], explained
    assert explained["documents_examined"] < 1500, explained
    pages, page = [], True
    for _ in range(2):
        response = events.call(wire.QUERY, {**request, "page": page})
        pages.append([each["_id"] for each in response["documents"]])
        page = response["next"]
    assert list(itertools.chain(*pages)) == [1, *range(5801, 5807, 2)]


def test_pages_of_an_index_that_ends_in_id_follow_the_keys(db, name):
    """A string that begins with U+0000 sorts above the integers in the index, and below them as a key."""
    keys = ["\0a", 1, 2, 3, "z"]
    db.batch(name, documents=[{"_id": key, "a": 1} for key in keys])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": ["a", "_id"], "name": "a"})
    for size in (1, 2, 4):
        found, page = [], True
        while page:
            response = db.call(wire.QUERY, {"collection": name, "filters": {"a": 1}, "hint": "a", "limit": size, "page": page})
            found, page = found + [each["_id"] for each in response["documents"]], response.get("next")
        assert found == keys, size


@pytest.mark.parametrize("branches", [[{"a": 1}, {"t": {"$size": 2}}], [{"a": 1, "b": {"$type": "string"}}, {"a": 1, "b": 5}]])
def test_a_query_that_implies_one_branch_uses_a_partial_index(db, name, branches):
    db.batch(name, documents=[{"_id": 1, "a": 1, "b": 5, "z": 1}])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "z", "filters": {"$or": branches}})
    assert db.call(wire.COUNT, {"collection": name, "filters": {"a": 1, "b": 5, "z": 1}, "hint": "z_1"})["count"] == 1


@pytest.mark.parametrize("sizes", [[10], [10, 10, 10, 10, 3000], [40_000]])
def test_neighboring_documents_are_read_in_reverse(db, name, sizes):
    documents = [{"_id": n, "at": n, "all": 1, "other": n, "text": "x" * sizes[n % len(sizes)]} for n in range(300)]
    db.batch(name, documents=documents)
    for field in ("at", "all"):
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": field})
    for hint, sort, limit in [("at_1", "-at", 300), ("all_1", "-other", 10)]:
        request = {"collection": name, "filters": {"all": 1}, "hint": hint, "sort": sort, "limit": limit, "projection": ["other"]}
        assert [each["other"] for each in db.call(wire.QUERY, request)] == list(range(299, 299 - limit, -1))


@pytest.fixture(scope="module")
def readings(node):
    """The index has one field more than the sorts. Times come in pairs, but the 3,000 oldest are equal."""
    documents = [{"_id": n, "device": n // 2 % 2, "at": max(0, n - 3000) // 2, "value": -n} for n in range(9000)]
    with PlainClient(node.port) as client:
        client.batch("readings", documents=documents)
        client.call(wire.CREATE_INDEX, {"collection": "readings", "keys": {"device": 1, "at": -1, "value": 1}, "name": "i"})
        yield client, documents


@pytest.mark.parametrize("filters", [{}, {"value": {"$mod": [3, 0]}}])
@pytest.mark.parametrize("skip", [0, 2000, 4000])
def test_a_sort_takes_over_from_an_index_at_many_ties(readings, filters, skip):
    client, documents = readings
    found = [each["_id"] for each in ordered(documents, {"at": -1}) if each["device"] == 0 and not (filters and each["value"] % 3)]
    request = {"collection": "readings", "filters": {"device": 0, **filters}, "sort": "-at", "hint": "i", "projection": ["at"]}
    assert [each["_id"] for each in client.call(wire.QUERY, {**request, "skip": skip})] == found[skip:]
    token = client.call(wire.QUERY, {**request, "limit": skip // 4 + 1, "page": True})["next"]
    assert [each["_id"] for each in client.call(wire.QUERY, {**request, "limit": 20_000, "page": token})["documents"]] == found[skip // 4 + 1:]


@pytest.mark.parametrize(("stages", "keys"), [
    ([{"$match": {"device": 1}}, {"$sort": {"at": -1}}, {"$unwind": "$value"}, {"$limit": 3}], [8998, 8999, 8994]),
    ([{"$sort": {"device": 1, "at": -1}}, {"$group": {"_id": "$device", "key": {"$first": "$_id"}}}, {"$set": {"_id": "$key"}}], [8996, 8998]),
], ids=["a limit that does not reach the sort", "the first of each group"])
def test_a_prefix_of_an_index_spares_a_pipeline_its_sort(readings, stages, keys):
    request = {"collection": "readings", "pipeline": stages, "hint": "i"}
    assert [row["_id"] for row in readings[0].call(wire.AGGREGATE, request)] == keys
    assert readings[0].call(wire.EXPLAIN, request)["keys_examined"] <= 10


def test_a_pipeline_skips_entries_without_their_documents(events):
    request = {"collection": "events", "pipeline": [{"$sort": {"sku": 1}}, {"$project": {"at": 1}}, {"$skip": 1000}, {"$limit": 2}]}
    assert [row["_id"] for row in events.call(wire.AGGREGATE, request)] == [1000, 1001]
    assert events.call(wire.EXPLAIN, request)["documents_examined"] <= 3


@pytest.mark.parametrize("filters", [{}, {"n": {"$mod": [2, 0]}}])
@pytest.mark.parametrize("direction", [1, -1])
def test_ties_are_in_order_wherever_they_lie_among_the_keys(db, name, filters, direction):
    """A scan in key order finds three of the ties, and gives up before the others. A smaller group precedes them."""
    def kind(n):
        return 0 if n % 90 == 7 else 1 if n in (10, 20, 30) or n >= 6000 else 2
    documents = [{"_id": direction * n, "kind": kind(n), "n": n, "tags": [-n, n % 7]} for n in range(9000)]
    db.batch(name, documents=documents)
    expected = [each["_id"] for each in sorted(documents, key=lambda each: each["kind"]) if not (filters and each["n"] % 2)]
    for last in ("n", "tags"):
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"kind": 1, last: -1}, "name": last})
        request = {"collection": name, "filters": filters, "sort": {"kind": 1, "_id": direction}, "hint": last}
        for skip, limit in [(0, 150), (98, 20), (101, 5)]:
            first = db.call(wire.QUERY, {**request, "skip": skip, "limit": limit, "page": True})
            second = db.call(wire.QUERY, {**request, "limit": limit, "page": first["next"]})
            assert [each["_id"] for each in first["documents"] + second["documents"]] == expected[skip:skip + 2 * limit], (last, skip)


@pytest.mark.parametrize(("stride", "index"), [(1, "at_1"), (7919, "status_1")], ids=["clustered", "scattered"])
def test_the_clustering_of_an_index_decides_a_close_call(db, name, stride, index):
    for first in range(0, 40_000, 10_000):
        db.batch(name, documents=[{"_id": n, "at": n * stride % 40_000, "status": int(n % 10 == 0)} for n in range(first, first + 10_000)])
    for keys in ("at", "status"):
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": keys})
    request = {"collection": name, "filters": {"status": 1}, "sort": "-at", "limit": 430}
    assert db.call(wire.EXPLAIN, request)["plan"]["index"] == index


@pytest.mark.parametrize(("kind", "fields"), [
    (wire.QUERY, {}), (wire.COUNT, {}), (wire.DISTINCT, {"field": "at"}), (wire.AGGREGATE, {})], ids=["query", "count", "distinct", "aggregate"])
@pytest.mark.parametrize("count", [2, 1000], ids=["on the event loop", "in the work pool"])
def test_a_read_is_counted_once_wherever_it_runs(events, kind, fields, count):
    def counters():
        (load,) = (each for each in events.wire.ask(wire.COLLECTION_LOAD, {}).value["collections"] if each["collection"] == "events")
        (index,) = (each for each in events.wire.ask(wire.LIST_INDEXES, {"collection": "events"}).value["indexes"] if each["name"] == "sku_1")
        return load["keys_examined"], index["uses"]
    filters, (keys, uses) = {"sku": {"$lt": count // 2}}, counters()
    fields = {"pipeline": [{"$match": filters}]} if kind == wire.AGGREGATE else {"filters": filters, **fields}
    events.call(kind, {"collection": "events", "hint": "sku_1", **fields})
    assert counters() == (keys + count, uses + 1)


def test_the_first_of_a_group_ignores_index_fields_before_a_constant_of_the_sort(db, name):
    db.batch(name, documents=[{"_id": n, "c": n % 2, "b": -n, "a": 0} for n in range(400)])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": ["c", "b", "a"], "name": "i"})
    stages = [{"$match": {"a": 0}}, {"$sort": {"c": 1, "a": 1}}, {"$group": {"_id": "$c", "key": {"$first": "$_id"}}}]
    assert db.call(wire.AGGREGATE, {"collection": name, "pipeline": stages, "hint": "i"}) == [{"_id": 0, "key": 0}, {"_id": 1, "key": 1}]
