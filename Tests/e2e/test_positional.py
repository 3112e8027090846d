"""`$` in a path of an update by filter: the first element that meets what the filter asks of the array. Expected values are written from
docs/using/updates.md."""
import pytest

from rig import wire
from rig.plain import OWN

ITEMS = {"items": [{"sku": "a", "n": 1}, {"sku": "b", "n": 1}, {"sku": "b", "n": 5}]}


@pytest.fixture
def changed(node, name):
    """`changed(document, filters, updates)`: the document behind the update, or the code and the path of its refusal."""
    with node.wire() as link:
        link.connect(dialect="plain")

        def change(document, filters, updates):
            link.ask(wire.BATCH_WRITE, {"collection": name, "operations": [{"op": "put", "key": "k", "data": document}]})
            answer = link.ask(wire.UPDATE_BY_FILTER, {"collection": name, "filters": filters, "updates": updates})
            stored = link.ask(wire.READ, {"collection": name, "key": "k"}).value
            after = {field: value for field, value in stored.items() if field not in OWN}
            if answer.type == wire.SUCCESS:
                assert answer.value["matched"] == 1
                return after
            assert after == document
            return answer.code, answer.value["path"]

        yield change


@pytest.mark.parametrize("filters, updates, items", [
    ({"items.sku": "b"}, {"$inc": {"items.$.n": 1}}, [{"sku": "a", "n": 1}, {"sku": "b", "n": 2}, {"sku": "b", "n": 5}]),
    ({"items": {"$elemMatch": {"sku": "b", "n": {"$gt": 1}}}}, {"$set": {"items.$": 0}}, [{"sku": "a", "n": 1}, {"sku": "b", "n": 1}, 0]),
    ({"$and": [{"items.sku": "b"}, {"items.n": 5}]}, {"$unset": {"items.$.sku": 1}}, [{"sku": "a", "n": 1}, {"sku": "b", "n": 1}, {"n": 5}]),
    ({"items.sku": {"$regex": "^b"}}, {"$set": {"items.$.n": 0, "items.$.new": 1}}, [{"sku": "a", "n": 1}, {"sku": "b", "n": 0, "new": 1}, {"sku": "b", "n": 5}]),
    ({"items.sku": "b"}, {"$set": {"items.$.n": 0, "items.0.n": 7}}, [{"sku": "a", "n": 7}, {"sku": "b", "n": 0}, {"sku": "b", "n": 5}]),
    ({"items.sku": "b"}, {"$set": {"items.$.x": 1, "items.$[].n": 0}}, [{"sku": "a", "n": 0}, {"sku": "b", "n": 0, "x": 1}, {"sku": "b", "n": 0}]),
])
def test_elements_that_are_maps(changed, filters, updates, items):
    assert changed(ITEMS, filters, updates) == {"items": items}


@pytest.mark.parametrize("filters, updates, result", [
    ({"a.marks": 5}, {"$mul": {"a.marks.$": 2}}, [3, 10, 7, 5]),
    ({"a.marks": {"$gt": 5}}, {"$set": {"a.marks.$": 0}}, [3, 5, 0, 5]),
    ({"a.marks": {"$elemMatch": {"$gte": 5, "$lt": 7}}}, {"$unset": {"a.marks.$": 1}}, [3, None, 7, 5]),
])
def test_elements_that_are_values(changed, filters, updates, result):
    assert changed({"a": {"marks": [3, 5, 7, 5]}}, filters, updates) == {"a": {"marks": result}}


@pytest.mark.parametrize("filters, path", [
    ({}, "items.$.n"),
    ({"$or": [{"items.sku": "b"}]}, "items.$.n"),
    ({"items.sku": "a", "items.n": 5}, "items.$.n"),
    ({"items.sku": "b"}, "items.$.n.$"),
    ({"items.sku": "b"}, "items.$[].n.$"),
    ({"items.sku": "b"}, "$.n"),
])
def test_a_dollar_without_its_element_is_refused(changed, filters, path):
    assert changed(ITEMS, filters, {"$set": {path: 1}}) == ("BAD_UPDATE", path)
