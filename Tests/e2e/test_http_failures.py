"""A failure over HTTP shows in the status or in the transfer, which is all that `curl -f` checks."""
import json

import pytest

from rig.gateway import Http, broken_lines, raw

NODE_OPTIONS = ("--http-port", "0", "--durability", "os", "--max-frame", "1MiB")
NDJSON = "application/x-ndjson"


def lines(documents: list[dict]) -> str:
    return "".join(json.dumps(each) + "\n" for each in documents)


def load(api: Http, name: str, documents: list[dict], query: str = "") -> None:
    assert api("POST", f"/collections/{name}/bulk{query}", lines(documents), Content_Type=NDJSON)[0] == 201


def count(api: Http, name: str, condition: dict | None = None) -> int:
    return api("POST", f"/collections/{name}/count", {"filter": condition or {}})[1]["count"]


def over_http_1_0(node, line: str, body: str = "", kind: str = "application/json") -> tuple[bytes, bytes]:
    head = f"{line} HTTP/1.0\r\nHost: localhost\r\nAccept: {NDJSON}\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
    response_head, response_body = raw(node, (head + body).encode()).split(b"\r\n\r\n", 1)
    return response_head, response_body


def test_an_upload_that_stores_nothing_fails(api, name):
    api("PUT", f"/collections/{name}", {"validator": {"$jsonSchema": {"required": ["host"]}}})
    status, problem = api("POST", f"/collections/{name}/bulk", lines([{"hostname": "a"}] * 1500), Content_Type=NDJSON)
    assert (status, problem["code"], problem["count"], problem["error_count"], len(problem["errors"])) == (422, "DOCUMENTS_REJECTED", 0, 1500, 1000)


@pytest.mark.parametrize("ordered, stored", [("true", [1]), ("false", [1, 2])])
def test_an_array_that_is_stored_in_part_fails_with_its_ids(api, name, ordered, stored):
    status, problem = api("POST", f"/collections/{name}/bulk?atomic=false&ordered={ordered}", [{"_id": 1}, {"_id": 1}, {"_id": 2}])
    assert (status, problem["count"], problem["document_ids"], [each["index"] for each in problem["errors"]]) == (422, len(stored), stored, [1])
    assert api.last.headers["X-Nexa-Token"] and count(api, name) == len(stored)


def test_the_first_line_of_a_key_is_the_stored_one(api, name):
    documents = [{"_id": n % 700, "line": n} for n in range(3500)]
    status, problem = api("POST", f"/collections/{name}/bulk", lines(documents), Content_Type=NDJSON)
    assert (status, problem["count"], problem["error_count"], count(api, name, {"line": {"$lt": 700}})) == (422, 700, 2800, 700)


def test_an_upload_that_is_stopped_reports_the_lines_rejected_before(node, name):
    body = "{oops\n" + lines([{}] * 999) + "x" * (1 << 20) + "x" * (100 << 10)
    status, problem = Http(node)("POST", f"/collections/{name}/bulk", body, Content_Type=NDJSON)
    assert (status, problem["count"], problem["error_count"]) == (413, 999, 1)


def test_a_result_that_fails_midway_breaks_the_transfer(api, name):
    load(api, name, [{"_id": n, "d": int(n != 4000)} for n in range(5000)])
    request = ("POST", f"/collections/{name}/aggregate", {"pipeline": [{"$set": {"q": {"$divide": [1, "$d"]}}}]})
    *rows, last = broken_lines(api, *request)
    assert 0 < len(rows) <= 4000 and "divide" in last["error"]["detail"]
    # The console reads the last line, which its browser might discard.
    assert b"divide" in api(*request, Accept=NDJSON, X_Requested_With="nexadb-console")[1].splitlines()[-1]


def test_a_change_stream_that_the_node_ends_breaks_the_transfer(api, name):
    api("PUT", f"/collections/{name}", {"before_images": True})
    api("PUT", f"/collections/{name}/large", {"text": "x" * 600_000})
    after = api.last.headers["X-Nexa-Token"]
    api("PATCH", f"/collections/{name}/large", {"n": 1})
    api("PUT", f"/collections/{name}/next", {})
    error = broken_lines(api, "GET", f"/changes?collection={name}&after={after}")[-1]["error"]
    assert (error["code"], error["id"]) == ("RESULT_TOO_LARGE", "large")
    api.connection.request("GET", f"/changes?collection={name}&resume_after={error['skip_token']}")
    with api.connection.getresponse() as response:
        assert [json.loads(response.readline()).get("documentKey") for _ in range(2)] == [None, {"_id": "next"}]


def test_lines_over_http_1_0_have_a_length_or_fail(node, api, name):
    load(api, name, [{"_id": n, "pad": "x" * 400} for n in range(3000)])
    pipeline = json.dumps({"pipeline": [{"$limit": 1500}]})
    for head, body in (over_http_1_0(node, f"GET /collections/{name}?limit=1500"), over_http_1_0(node, f"POST /collections/{name}/aggregate", pipeline)):
        assert b"\r\nContent-Length: %d\r\n" % len(body) in head and [json.loads(line)["_id"] for line in body.splitlines()] == list(range(1500))
    head, body = over_http_1_0(node, f"GET /collections/{name}")
    assert head.startswith(b"HTTP/1.0 413 ") and b"proxy_http_version" in body
    head, body = over_http_1_0(node, f"POST /collections/{name}/bulk", "{}\n", NDJSON)
    assert head.startswith(b"HTTP/1.0 406 ") and count(api, name) == 3000


def test_a_chunked_request_of_http_1_0_is_the_last_of_its_connection(node, name):
    first = (f"POST /collections/{name} HTTP/1.0\r\nHost: localhost\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n"
             "2\r\n{}\r\n0\r\n\r\n")
    assert raw(node, (first + "GET /status HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").encode()).count(b"HTTP/1.") == 1


@pytest.mark.parametrize("action, counted", [("update", "modified"), ("delete", "deleted")])
def test_an_interrupted_change_by_filter_fails_and_can_be_resumed(api, name, action, counted):
    load(api, name, [{"_id": {"$oid": f"{n:024x}"}, "n": 0} for n in range(20_000)])
    path = f"/collections/{name}/{action}"
    body = {"filter": {}, "many": True} | ({"update": {"$inc": {"n": 1}}} if action == "update" else {})
    status, problem = api("POST", path, body, X_Nexa_Timeout_Ms="2")
    # The time may be over before the change has begun.
    while status == 504:
        status, problem = api("POST", path, body, X_Nexa_Timeout_Ms="2")
    assert (status, problem["code"], problem["done"]) == (409, "INCOMPLETE", False)
    assert problem[counted] == 20_000 - count(api, name, {"n": 0}) and list(problem["next"]) == ["$oid"]
    status, rest = api("POST", path, body | {"start_after": problem["next"]})
    assert (status, problem[counted] + rest[counted], count(api, name, {"n": {"$ne": 1}})) == (200, 20_000, 0)


def test_a_resumed_update_does_not_upsert(api, name):
    load(api, name, [{"_id": 1, "a": 1}])
    body = {"filter": {"a": 1}, "update": {"b": 1}, "many": True, "upsert": True, "start_after": 1}
    assert (api("POST", f"/collections/{name}/update", body)[0], count(api, name)) == (400, 1)


def test_a_unique_index_that_is_not_built_yet_is_no_success(api, name):
    load(api, name, [{"n": n % 49_999} for n in range(50_000)])
    status, problem = api("POST", f"/collections/{name}/indexes", {"keys": {"n": 1}, "unique": True}, X_Nexa_Timeout_Ms="2")
    assert (status, problem["code"]) == (504, "TIMEOUT")
    assert api("POST", f"/collections/{name}/indexes", {"keys": {"m": 1}, "wait": False})[0] == 201


@pytest.mark.parametrize("fields", [{"$inc": {"n": 1}}, {"a": 1, "$inc": {"n": 1}}, {"$unset": {"n": ""}}, {"n": {"$inc": 1}}])
@pytest.mark.parametrize("way", ["fields", "merge patch", "merge parameter", "$set by filter", "$set in a batch"])
def test_fields_to_set_never_act_as_operators(api, name, way, fields):
    path = f"/collections/{name}"
    api("PUT", f"{path}/k", {"n": 5})
    status, _ = {
        "fields": lambda: api("PATCH", f"{path}/k", fields),
        "merge patch": lambda: api("PATCH", f"{path}/k", fields, Content_Type="application/merge-patch+json"),
        "merge parameter": lambda: api("PUT", f"{path}/k?merge=true", fields),
        "$set by filter": lambda: api("POST", f"{path}/update", {"filter": {}, "update": {"$set": fields}}),
        "$set in a batch": lambda: api("POST", "/batch", {"operations": [{"op": "update", "collection": name, "key": "k", "updates": {"$set": fields}}]}),
    }[way]()
    document = api("GET", f"{path}/k")[1]["document"]
    assert status in (200, 400) and {key: value for key, value in document.items() if key[0] != "_"} == {"n": 5} | (fields if status == 200 else {})
