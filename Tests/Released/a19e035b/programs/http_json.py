"""Indexes, operators and aggregation over HTTP: http_json.py HTTP_PORT.

The node has no users. The program raises where a result is wrong.
"""
import json
import sys
import urllib.error
import urllib.request

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def expect(status: int, method: str, path: str, body=None) -> dict:
    request = urllib.request.Request(f"http://127.0.0.1:{sys.argv[1]}/collections/{path}", method=method,
                                     data=None if body is None else json.dumps(body).encode(),
                                     headers={"Content-Type": "application/json"})
    try:
        response = DIRECT.open(request, timeout=20)
    except urllib.error.HTTPError as error:
        response = error
    value = json.load(response)
    assert response.status == status, f"{method} {path}: {response.status} {value}"
    return value


expect(201, "POST", "people/bulk", [{"_id": f"p{n}", "n": n, "group": n % 2, "vector": [n, 1]} for n in range(10)])
assert expect(201, "POST", "people/indexes", {"keys": {"n": 1}, "unique": True})["name"] == "n_1"
expect(201, "POST", "people/indexes", {"keys": "seen", "name": "expiry", "expire_after": 0})
expect(201, "POST", "people/indexes", {"keys": "vector", "vector": {"metric": "l2"}})
assert {one["name"] for one in expect(200, "GET", "people/indexes")["indexes"]} == {"n_1", "expiry", "vector_vector"}
assert expect(409, "POST", "people", {"n": 3})["code"] == "DUPLICATE"
assert expect(200, "POST", "people/explain", {"filter": {"n": 3}, "hint": "n_1"})["plan"]["index"] == "n_1"
expect(201, "POST", "people", {"_id": "expired", "n": -1, "seen": "2001-01-01T00:00:00Z"})
expect(404, "GET", "people/expired")
expect(200, "DELETE", "people/indexes/n_1")
expect(404, "DELETE", "people/indexes/n_1")

near = expect(200, "POST", "people/vector_search", {"like": "p0", "limit": 2, "metric": "l2", "effort": "fast"})
assert [hit["document_id"] for hit in near["results"]] == ["p1", "p2"]
changed = expect(200, "POST", "people/update", {"filter": {"group": 1}, "update": {"$inc": {"group": 4}}, "many": True})
assert (changed["matched"], changed["modified"], changed["done"]) == (5, 5, True)
assert expect(200, "POST", "people/distinct", {"field": "group"})["values"] == [0, 5]
pipeline = [{"$group": {"_id": "$group", "sum": {"$sum": "$n"}}}, {"$sort": {"_id": 1}}]
assert expect(200, "POST", "people/aggregate", {"pipeline": pipeline})["documents"] == [{"_id": 0, "sum": 20}, {"_id": 5, "sum": 25}]
assert expect(200, "POST", "people/delete", {"filter": {"n": {"$gte": 7}}, "many": True})["deleted"] == 3
