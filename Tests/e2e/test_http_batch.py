"""POST /batch: guarded writes to several collections."""
import pytest

from rig.gateway import Http

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB")
TAKE = {"op": "update", "collection": "stock", "key": "tea", "filters": {"left": {"$gte": 2}}, "updates": {"$inc": {"left": -2}}}
ORDER = {"op": "create", "collection": "orders", "data": {"item": "tea"}}


@pytest.fixture
def api(node, name):
    """A client of a database of its own, with three teas in stock."""
    client = Http(node, X_Nexa_Database=name[-60:])
    assert client("PUT", "/collections/stock/tea", {"left": 3})[0] == 201
    return client


def state(api) -> tuple[int, int]:
    return api("GET", "/collections/stock/tea")[1]["document"]["left"], api("POST", "/collections/orders/count", {})[1]["count"]


def test_a_failed_guard_undoes_the_batch_and_names_the_operation(api):
    status, done = api("POST", "/batch", {"operations": [ORDER, TAKE]})
    assert (status, done) == (200, {"status": "success", "document_ids": [done["document_ids"][0], "tea"], "count": 2})
    assert api.last.headers["X-Nexa-Token"]
    status, problem = api("POST", "/batch", {"operations": [ORDER, TAKE]})
    assert (status, problem["code"], problem["index"], problem["field"]) == (409, "CONFLICT", 1, "filters")
    assert state(api) == (1, 1)


def test_every_kind_of_operation_and_if_match(api, name):
    revision = api("GET", "/collections/stock/tea?rev=true")[1]["document"]["_rev"]
    operations = [
        {"op": "put", "collection": "orders", "key": "o", "data": {"n": 1}},
        {"op": "update", "collection": "orders", "key": "p", "updates": {"n": 2}, "upsert": True},
        {"op": "delete", "collection": "orders", "key": "o", "filter": {"n": 1}},
        {"op": "put", "collection": "stock", "key": "tea", "data": {"left": 9}, "if_match": revision},
    ]
    # The path takes precedence over the header.
    path = f"/databases/{name[-60:]}/batch"
    assert api("POST", path, {"operations": operations}, X_Nexa_Database="other")[1]["document_ids"] == ["o", "p", "o", "tea"]
    status, problem = api("POST", path, {"operations": operations})
    assert (status, problem["index"], state(api)) == (409, 3, (9, 1))


@pytest.mark.parametrize("operation, status, code", [
    ({"op": "delete", "collection": "stock", "key": "missing"}, 409, "CONFLICT"),
    ({"op": "delete", "collection": "missing", "key": "tea"}, 409, "CONFLICT"),
    ({"op": "create", "collection": "stock", "data": {"_id": "tea"}}, 409, "DUPLICATE"),
    ({"op": "create", "collection": "stock", "data": {"left": 3}}, 409, "DUPLICATE"),
    (TAKE | {"filters": {"left": {"$bad": 1}}}, 400, "BAD_FILTER"),
    (TAKE | {"op": "merge"}, 400, "BAD_REQUEST"),
    (TAKE | {"collection": ""}, 400, "BAD_REQUEST"),
])
def test_errors_of_the_node_name_the_operation(api, operation, status, code):
    assert api("POST", "/collections/stock/indexes", {"keys": {"left": 1}, "unique": True})[0] == 201
    actual, problem = api("POST", "/batch", {"operations": [ORDER, operation]})
    assert (actual, problem["code"], problem["index"], state(api)) == (status, code, 1, (3, 0)), problem


def test_a_batch_that_is_not_atomic_lists_its_failures(api):
    for ordered, expected in [(True, (1, 0)), (False, (1, 1))]:
        status, done = api("POST", "/batch", {"operations": [TAKE, TAKE, ORDER], "atomic": False, "ordered": ordered})
        assert (status, done["code"], done["errors"][-1]["index"], state(api)) == (422, "DOCUMENTS_REJECTED", 1, expected)


def test_an_idempotency_key_applies_the_batch_once(api):
    first, second = (api("POST", "/batch", {"operations": [ORDER, TAKE]}, Idempotency_Key="k") for _ in range(2))
    assert first == second and first[0] == 200 and state(api) == (1, 1)
    assert api("POST", "/batch", {"operations": [ORDER]}, Idempotency_Key="k")[0] == 400


@pytest.mark.parametrize("body, field, index", [
    ({}, "operations", None), ({"operations": TAKE}, "operations", None), ({"operations": [TAKE], "atomc": False}, "atomc", None),
    ({"operations": [TAKE], "atomic": "no"}, "atomic", None), ({"operations": [TAKE], "txn": 1}, "txn", None),
    ({"operations": [ORDER, 7]}, "op", 1), ({"operations": [ORDER, TAKE | {"ifMatch": 1}]}, "ifMatch", 1),
    ({"operations": [TAKE | {"where": {}}]}, "where", 0), ({"operations": [ORDER, TAKE | {"filters": None}]}, "filters", 1),
    ({"operations": [TAKE | {"data": {}}]}, "data", 0), ({"operations": [ORDER | {"updates": {}}]}, "updates", 0),
    ({"operations": [TAKE, ORDER | {"if_match": 1}]}, "if_match", 1),
])
def test_a_field_that_would_be_ignored_is_rejected(api, body, field, index):
    status, problem = api("POST", "/batch", body)
    assert (status, problem["field"], problem.get("index"), state(api)) == (400, field, index, (3, 0)), problem


def test_conditions_outside_the_body_are_rejected(api):
    body = {"operations": [TAKE]}
    assert api("POST", "/batch?atomic=false", body)[0] == api("POST", "/batch?database=", body)[0] == 400
    assert api("POST", "/batch", body, If_Match='"1"')[0] == 412
    assert api("GET", "/batch")[0] == 405
    assert state(api) == (3, 0)
