"""Descending orders that a backward scan provides: of `_id`, and of an index."""
import pytest

from rig import wire
from rig.transaction_link import Link
from rig.typed import object_id


def pages(db, request, size):
    found, page = [], True
    while page:
        response = db.call(wire.QUERY, {**request, "limit": size, "page": page})
        found += [each["_id"] for each in response["documents"]]
        page = response.get("next")
    return found


def test_the_newest_documents_cost_no_scan(db, name):
    keys = [*range(300), *(f"{n:04}" for n in range(300)), *(object_id(f"{n:024x}") for n in range(300))]
    db.batch(name, documents=[{"_id": key, "n": n % 3} for n, key in enumerate(keys)])
    for condition, expected in [({}, keys), ({"n": 1}, keys[1::3]), ({"_id": {"$gte": 10, "$lt": 200}}, keys[10:200])]:
        request = {"collection": name, "filters": condition, "sort": "-_id"}
        assert pages(db, request, 70) == expected[::-1], condition
        assert db.call(wire.EXPLAIN, {**request, "limit": 10})["documents_examined"] <= 30, condition
    stages = [{"$sort": {"_id": -1}}, {"$limit": 3}]
    assert [each["_id"] for each in db.call(wire.AGGREGATE, {"collection": name, "pipeline": stages})] == keys[:-4:-1]


def test_a_write_by_filter_takes_the_newest_document_without_a_scan(node, db, name):
    """A transaction conflicts with what it has scanned."""
    db.batch(name, documents=[{"_id": n, "n": n % 3} for n in range(300)])
    request = {"collection": name, "filters": {"n": 1}, "sort": "-_id", "return": "before"}
    with Link(node) as link:
        transaction = link.begin()
        assert [transaction.ok(wire.DELETE_BY_FILTER, **request)["document"]["_id"] for _ in range(3)] == [298, 295, 292]
        db.update(name, 280, {"n": 5})
        assert transaction.committed() == 3


@pytest.mark.parametrize("value_count", [2, 9, 150, 5000])
def test_a_backward_index_scan_orders_ties_by_id(db, name, rng, value_count):
    """Groups of equal values are longer than a batch, cut by its end, and within it."""
    values = {key: rng.randrange(value_count) for key in range(700)}
    db.batch(name, documents=[{"_id": key, "v": value} for key, value in values.items()])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}, "name": "v"})
    chosen = rng.sample(sorted(set(values.values())), 2)
    for condition, holds in [({"$gte": 0}, lambda _: True), ({"$lt": max(chosen)}, lambda v: v < max(chosen)), ({"$in": chosen}, chosen.__contains__)]:
        expected = sorted((key for key, value in values.items() if holds(value)), key=lambda key: (-values[key], key))
        request = {"collection": name, "filters": {"v": condition}, "sort": "-v", "hint": "v"}
        for size in (3, 128, 1000):
            assert pages(db, request, size) == expected, (condition, size)
