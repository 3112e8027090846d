"""No condition of a write is dropped: a guard in a batch is applied, and a request that cannot apply one is refused."""
import os
import threading

import pytest

from rig import wire
from rig.gateway import Http
from rig.plain import OWN

NODE_OPTIONS = ("--http-port", "0", "--threads", "2", "--durability", "os")
STORED = {"cup": {"stock": 1}, "mug": {"stock": 0}}
IN_STOCK = {"stock": {"$gte": 1}}


class Shop:
    def __init__(self, link, name):
        self.link, self.name = link, name
        link.connect(dialect="plain")

    def __call__(self, kind, **fields):
        return self.link.ask(kind, {"collection": self.name, **fields}).value

    def batch(self, *operations, **fields):
        return self(wire.BATCH_WRITE, operations=operations, **fields)

    def stored(self):
        return {each["_id"]: {name: value for name, value in each.items() if name not in OWN} for each in self(wire.QUERY)}


@pytest.fixture
def shop(node, name):
    with node.wire() as link:
        made = Shop(link, name)
        made(wire.BATCH_WRITE, documents=[{"_id": key, **document} for key, document in STORED.items()])
        yield made


def take(key, **fields):
    return {"op": "update", "key": key, "updates": {"$inc": {"stock": -1}}, **fields}


# Guards

def test_the_node_announces_guards(node):
    with node.wire() as link:
        assert link.connect(features=["guard"])["features"] == ["guard"]


@pytest.mark.parametrize("spelling", ["filters", "filter", "query"])
@pytest.mark.parametrize("operation, result", [
    ({"op": "update", "updates": {"$inc": {"stock": -1}}, "upsert": True}, {"cup": {"stock": 0}}),
    ({"op": "put", "data": {"sold": True}}, {"cup": {"sold": True}}),
    ({"op": "delete"}, {}),
], ids=["update", "put", "delete"])
def test_a_guard_decides(shop, spelling, operation, result):
    for key in ("mug", "missing"):
        failed = shop.batch({"op": "create", "data": {"_id": "order"}}, {**operation, "key": key, spelling: IN_STOCK})
        assert (failed["code"], failed["index"], failed["id"], failed["field"]) == ("CONFLICT", 1, key, "filters")
    assert shop.stored() == STORED
    assert shop.batch({**operation, "key": "cup", spelling: IN_STOCK})["ids"] == ["cup"]
    assert shop.stored() == {"mug": {"stock": 0}, **result}


def test_a_guard_sees_the_earlier_operations(shop):
    response = shop.batch(
        take("cup", filters=IN_STOCK), take("cup", filters=IN_STOCK), {"op": "put", "key": "mug", "data": {"stock": 5}},
        take("mug", filters={"stock": 5}), {"op": "delete", "key": "cup"}, {"op": "put", "key": "cup", "data": {}, "filters": {}},
        take("mug", filters=None), atomic=False, ordered=False)
    assert [(error["index"], error["code"]) for error in response["errors"]] == [(1, "CONFLICT"), (5, "CONFLICT")]
    assert shop.stored() == {"mug": {"stock": 3}}


def test_a_guard_holds_in_a_large_batch_of_new_keys(shop):
    puts = [{"op": "put", "key": f"z{number:03}", "data": {}} for number in range(100)]
    assert shop.batch(*puts, {"op": "put", "key": "zz", "data": {}, "filters": IN_STOCK})["index"] == 100
    assert shop.stored() == STORED


def test_a_guard_finds_the_element_for_a_dollar(shop):
    shop(wire.CREATE, data={"_id": "set", "parts": [{"size": "S", "n": 0}, {"size": "S", "n": 1}], "text": "x" * 300_000})
    operation = {"op": "update", "key": "set", "updates": {"$inc": {"parts.$.n": -1}},
                 "filters": {"parts": {"$elemMatch": {"size": {"$regex": "^S"}, "n": {"$gt": 0}}}}}
    assert shop.batch(operation)["count"] == 1 and shop.batch(operation)["code"] == "CONFLICT"
    assert shop.stored()["set"]["parts"] == [{"size": "S", "n": 0}, {"size": "S", "n": 0}]


def test_a_retry_does_not_fail_its_own_guard(shop):
    op_id = os.urandom(24)
    assert shop.batch(take("cup", filters=IN_STOCK), op_id=op_id)["ids"] == shop.batch(take("cup", filters=IN_STOCK), op_id=op_id)["ids"]
    assert shop.stored()["cup"] == {"stock": 0}


def test_concurrent_buyers_get_exactly_the_stock(node, shop, name):
    shop(wire.UPDATE, key="cup", updates={"stock": 100})

    def buy():
        with node.wire() as link:
            own = Shop(link, name)
            for _ in range(50):
                own.batch({"op": "create", "data": {"order": True}}, take("cup", filters=IN_STOCK))

    buyers = [threading.Thread(target=buy, daemon=True) for _ in range(4)]
    [each.start() for each in buyers]
    [each.join(60) for each in buyers]
    assert shop.stored()["cup"] == {"stock": 0} and shop(wire.COUNT, filters={"order": True})["count"] == 100


def test_upsert_of_a_batch_is_the_default_of_its_operations(shop):
    assert shop.batch({"op": "put", "key": "new", "data": {}}, upsert=False)["code"] == "CONFLICT"
    assert shop.batch(take("new", upsert=False), upsert=True)["code"] == "CONFLICT"
    assert shop.batch(take("new"), upsert=True)["ids"] == ["new"]


# Refusals

def test_an_operation_refuses_what_it_cannot_apply(shop):
    for operation, code, field in [
            ({"op": "create", "data": {}, "filters": IN_STOCK}, "BAD_REQUEST", "filters"),
            ({"op": "create", "data": {}, "if_match": 1}, "BAD_REQUEST", "if_match"),
            ({"op": "create", "data": {}, "upsert": True}, "BAD_REQUEST", "upsert"),
            (take("cup", filters=[IN_STOCK]), "BAD_REQUEST", "filters"),
            (take("cup", filters=IN_STOCK, query={"stock": 7}), "BAD_REQUEST", "filters"),
            (take("cup", filters={"stock": {"$gtee": 1}}), "BAD_FILTER", None),
            (take("missing", filters={"stock": {"$gtee": 1}}), "BAD_FILTER", None)]:
        refusal = shop.batch(operation)
        assert (refusal["code"], refusal.get("field")) == (code, field), operation
    assert shop.stored() == STORED


def test_a_request_refuses_a_condition_that_it_does_not_apply(shop):
    guards, selectors = {"filters": IN_STOCK, "if_match": 1}, {"key": "cup", "keys": ["cup"]}
    by_filter = {"if_match": 1, "skip": 1, "limit": 1, "atomic": True, **selectors}
    for kind, fields, conditions in [
            (wire.CREATE, {"data": {}}, {**guards, "upsert": True}),
            (wire.READ, {"key": "mug"}, guards),
            (wire.MULTI_READ, {"keys": ["mug"]}, guards),
            (wire.AGGREGATE, {"pipeline": []}, guards),
            (wire.UPDATE, {"key": "mug", "updates": {"stock": -1}}, {"filters": IN_STOCK}),
            (wire.DELETE, {"key": "mug"}, {"filters": IN_STOCK, "upsert": True}),
            (wire.BATCH_WRITE, {"operations": [take("mug")]}, guards),
            (wire.BATCH_WRITE, {"documents": [{}]}, {**guards, "upsert": True, "operations": [take("mug")]}),
            (wire.UPDATE_BY_FILTER, {"filters": {}, "many": True, "updates": {"stock": -1}}, by_filter),
            (wire.DELETE_BY_FILTER, {"filters": {}, "many": True}, by_filter),
            (wire.DROP_COLLECTION, {}, {**guards, **selectors}),
            (wire.DROP_DATABASE, {"database": "default", "collection": None}, {**guards, **selectors, "collection": "other"})]:
        for field, value in conditions.items():
            refusal = shop(kind, **{**fields, field: value})
            assert (refusal["code"], refusal["field"]) == ("BAD_REQUEST", field), (kind, field)
    assert shop(wire.DELETE_BY_FILTER, filters={}, query=IN_STOCK, many=True)["field"] == "filters"
    assert shop.stored() == STORED


def test_comments_and_conditions_without_effect_are_accepted(shop):
    assert shop(wire.DELETE, key="mug", filters={}, upsert=False, comment="sold out")["deleted"]
    assert shop(wire.DELETE_BY_FILTER, filters={}, limit=1, skip=0, if_match=None)["deleted"] == 1


def test_http_refuses_what_it_would_ignore(node, shop, name):
    api, base, everything = Http(node), f"/collections/{name}", {"filter": {}, "many": True}
    condition, lines, tag = "filter=%7B%22stock%22%3A1%7D", {"Content-Type": "application/x-ndjson"}, {"If-Match": '"1"'}
    for method, path, body, headers, status, culprit in [
            ("DELETE", "?fliter=1", None, {}, 400, "fliter"),
            ("DELETE", "", {"where": {"stock": 0}}, {}, 400, "where"),
            ("DELETE", "", None, {"If-None-Match": "*"}, 400, None),
            ("DELETE", f"/mug?{condition}", None, {}, 400, "filter"),
            ("DELETE", "/mug?databse=other", None, {}, 400, "databse"),
            ("DELETE", "/mug?rev=1", None, {}, 400, "rev"),
            ("DELETE", "/mug", {"filter": IN_STOCK}, {}, 400, "filter"),
            ("PATCH", "/mug?if_match=1", {"stock": -1}, {}, 400, "if_match"),
            ("PUT", f"/mug?{condition}", {}, {}, 400, "filter"),
            ("PUT", "/mug?merg=true", {}, {}, 400, "merg"),
            ("PUT", "/new?upsert=false", {}, {}, 412, None),
            ("GET", f"/mug?{condition}", None, {}, 400, "filter"),
            ("POST", "?upsert=true", {}, {}, 400, "upsert"),
            ("POST", "", {}, tag, 412, None),
            ("POST", f"/delete?{condition}", everything, {}, 400, "filter"),
            ("POST", "/delete?database=", everything, {}, 400, "database"),
            ("POST", "/delete", everything, tag, 412, None),
            ("POST", "/delete", {**everything, "limit": 1}, {}, 400, "limit"),
            ("POST", "/delete", {**everything, "database": "other"}, {}, 400, "database"),
            ("POST", "/delete", {**everything, "query": IN_STOCK}, {}, 400, "query"),
            ("POST", "/update", {**everything, "update": {"stock": -1}, "if_match": 1}, {}, 400, "if_match"),
            ("POST", "/bulk", {"documents": [{}], "upsert": True}, {}, 400, "upsert"),
            ("POST", "/bulk?atomic=true", "{}\n", lines, 400, "atomic"),
            ("POST", "/aggregate", {"pipeline": [], "filter": IN_STOCK}, {}, 400, "filter"),
            ("POST", f"/distinct?{condition}", {"field": "stock"}, {}, 400, "filter")]:
        got, problem = api(method, base + path, body, **headers)
        assert (got, problem.get("parameter", problem.get("field"))) == (status, culprit), (method, path, body, problem)
    status, problem = api("POST", "/users", {"username": "ann", "password": "a long password", "database": {"shop": "read"}})
    assert (status, problem["field"]) == (400, "database")
    assert shop.stored() == STORED
    assert api("PUT", f"{base}/mug?upsert=false&database=default", {"stock": 2})[0] == 200
    assert api("GET", f"{base}/mug?_=17")[0] == api("DELETE", f"{base}/mug", {})[0] == 200
