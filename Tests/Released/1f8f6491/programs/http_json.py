"""Search, types, validators and guarded batches over HTTP: http_json.py HTTP_PORT.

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


expect(201, "POST", f"{WARES}/bulk?keep_types=true", [
    {"_id": "mug", "title": "Red mug", "vector": [1, 0], "loc": [12.5, 41.9], "left": 1},
    {"_id": 7, "title": "Teapot", "vector": [0, 1], "price": {"$numberDecimal": "19.90"}}])
expect(201, "POST", f"{WARES}/indexes", {"keys": ["title"], "text": {}})
expect(201, "POST", f"{WARES}/indexes", {"keys": {"loc": "2dsphere"}})
assert [hit["id"] for hit in expect(200, "POST", f"{WARES}/text_search", {"text": "mugs"})["results"]] == ["mug"]
fused = expect(200, "POST", f"{WARES}/hybrid_search?keep_types=true", {"text": "teapot", "vector": [0, 1]})
assert fused["results"][0]["id"] == 7
assert fused["results"][0]["document"]["price"] == {"$numberDecimal": "19.90"}
for query in ({"filter": {"loc": {"$geoWithin": {"$centerSphere": [[12, 42], 0.1]}}}},
              {"filter": {"title": "RED MUG"}, "collation": {"locale": "en", "strength": 2}}):
    assert expect(200, "POST", f"{WARES}/count", query)["count"] == 1

sale = {"operations": [
    {"op": "update", "collection": "wares", "key": "mug", "filters": {"left": {"$gte": 1}},
     "updates": {"$inc": {"left": -1}}},
    {"op": "create", "collection": "orders", "data": {"item": "mug"}}]}
expect(200, "POST", "/batch", sale)
assert expect(409, "POST", "/batch", sale)["code"] == "CONFLICT"
assert expect(200, "POST", "/collections/orders/materialize", {"pipeline": [{"$out": "copy"}]})["count"] == 1

expect(200, "POST", f"{WARES}/alter", {"validator": {"$jsonSchema": {"required": ["title"]}}})
expect(200, "POST", f"{WARES}/rename", {"to": "goods"})
assert expect(400, "POST", "/collections/goods", {"n": 1})["rule"] == "required"
assert expect(200, "POST", "/collections/goods/describe", {})["validation_level"] == "strict"
