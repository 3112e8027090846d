"""Typed ids in URLs, explained pipelines and estimated counts over HTTP: http_json.py HTTP_PORT.

The node has no users. The program raises where a result is wrong.
"""
import json
import sys
import urllib.error
import urllib.request

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
WARES = "/collections/wares"


def expect(status: int, method: str, path: str, body: object = None) -> dict:
    request = urllib.request.Request(f"http://127.0.0.1:{sys.argv[1]}{path}", method=method,
                                     data=None if body is None else json.dumps(body).encode(),
                                     headers={"Content-Type": "application/json"})
    try:
        response = DIRECT.open(request, timeout=20)
    except urllib.error.HTTPError as error:
        response = error
    value = json.load(response)
    assert response.status == status, f"{method} {path}: {response.status} {value}"
    return value


KEY = "57e193d7a9cc81b4027498b5"
expect(201, "POST", f"{WARES}/bulk?keep_types=true", [
    {"_id": 7, "stock": 1}, {"_id": "8", "stock": 2}, {"_id": {"$oid": KEY}, "stock": 3}])
assert [expect(200, "GET", f"{WARES}/{key}?bare=true&_=1")["stock"] for key in (7, 8, KEY)] == [1, 2, 3]
expect(404, "GET", f"{WARES}/7?id_type=string")
assert expect(200, "POST", f"{WARES}/count", {"filter": {"_id": {"$ne": {"$oid": KEY}}}})["count"] == 2
assert expect(400, "POST", f"{WARES}/count", {"fitler": {}})["code"] == "BAD_REQUEST"

expect(201, "POST", f"{WARES}/indexes", {"keys": {"stock": 1}})
pipeline = [{"$match": {"stock": {"$gt": 1}}}, {"$group": {"_id": None, "total": {"$sum": "$stock"}}}]
explained = expect(200, "POST", f"{WARES}/explain", {"pipeline": pipeline, "hint": "stock_1"})
assert (explained["plan"]["covered"], explained["documents_examined"]) == (True, 0)
assert explained["stages"][-1]["rows"] == 1
stats = expect(200, "GET", "/databases/default/stats?collection=wares&scan=false")
assert (stats["estimated_count"], stats["count_is_exact"]) == (3, True)
