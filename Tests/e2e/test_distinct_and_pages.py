"""DISTINCT, and pages that go on where one ended: over the protocol in both dialects, HTTP, the shell, and on a follower."""
import json

import msgpack
import pytest

from rig import wire
from rig.gateway import Http
from rig.node import tool, tool_ok

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os")
CITIES = [
    {"_id": "a", "city": "Rome", "age": 30}, {"_id": "b", "city": "Oslo", "age": 25}, {"_id": "c", "city": ["Rome", "Bern"], "age": 25},
    {"_id": "d", "age": 41}, {"_id": "e", "city": None, "age": 30.0}, {"_id": "f", "city": "Oslo", "age": 19},
]


def fill(link, name, documents=CITIES):
    assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": documents}).type == wire.SUCCESS


def walk(link, name, *, change=lambda page: None, **query):
    """The keys of each page; `change` is called between two."""
    pages, token = [], True
    while token is not None:
        answer = link.ask(wire.QUERY, {"collection": name, "page": token, **query})
        assert answer.type == wire.SUCCESS, answer.value
        pages.append("".join(each["_id"] for each in answer.value["documents"]))
        token = answer.value["next"]
        query.pop("skip", None)
        change(pages[-1])
    return pages


def test_distinct_values_in_both_dialects(node, name):
    with node.wire() as plain, node.wire() as envelope, node.wire() as compact:
        fill(plain, name)
        assert plain.ask(wire.DISTINCT, {"collection": name, "field": "city"}).value == {"values": [None, "Bern", "Oslo", "Rome"], "count": 4}
        assert plain.ask(wire.DISTINCT, {"collection": name, "field": "age"}).value == {"values": [19, 25, 30, 41], "count": 4}
        young = {"collection": name, "field": "city", "filters": {"age": {"$lt": 30}}, "limit": 2}
        assert plain.ask(wire.DISTINCT, young).value == {"values": ["Bern", "Oslo"], "count": 2}
        envelope.connect()
        assert envelope.ask(wire.DISTINCT, young).value == {"database": "default", "collection": name, "values": ["Bern", "Oslo"], "count": 2}
        compact.connect(dialect="plain", features=["compact"])
        assert compact.ask(wire.DISTINCT, [name, "city", {"age": 19}]).value == {"values": ["Oslo"], "count": 1}
        assert plain.ask(wire.DISTINCT, {"collection": name + "_none", "field": "city"}).value == {"values": [], "count": 0}
        for request in ({"collection": name}, {"field": "city"}, {"collection": name, "field": ""}, {"collection": name, "field": 7},
                        {"collection": name, "field": "a..b"}, {"collection": name, "field": "a", "limit": -1}):
            assert plain.ask(wire.DISTINCT, request).code == "BAD_REQUEST", request
        assert plain.ask(wire.DISTINCT, {"collection": name, "field": "a", "filters": {"a": {"$frob": 1}}}).code == "BAD_FILTER"


def test_more_values_than_an_answer_holds(node, name):
    with node.wire() as link:
        for part in range(5):
            fill(link, name, [{"text": f"{part}{n:03}" + "x" * 4_000} for n in range(1_000)])
        answer = link.ask(wire.DISTINCT, {"collection": name, "field": "text"})
        assert answer.code == "RESULT_TOO_LARGE" and answer.value["limit"] == 16 << 20, answer
        few = link.ask(wire.DISTINCT, {"collection": name, "field": "text", "limit": 3}).value
        assert [each[:5] for each in few["values"]] == ["0000x", "0001x", "0002x"]


@pytest.mark.parametrize("query, pages", [
    ({"limit": 4}, ["abcd", "ef"]), ({"limit": 3}, ["abc", "def"]), ({"limit": 2, "skip": 3}, ["de", "f"]), ({}, ["abcdef"]),
    ({"limit": 2, "sort": "age"}, ["fb", "ca", "ed"]), ({"limit": 4, "sort": {"age": -1, "_id": -1}}, ["deac", "bf"]),
    ({"limit": 2, "sort": "city", "filters": {"age": {"$gt": 20}}}, ["de", "cb", "a"]), ({"limit": 1, "filters": {"age": 99}}, [""]),
])
def test_pages(node, name, query, pages):
    with node.wire() as link:
        fill(link, name)
        assert walk(link, name, **query) == pages


def test_pages_in_the_envelope_and_as_streams(node, name):
    with node.wire() as link:
        fill(link, name)
        link.connect(features=["stream"])
        first = link.ask(wire.QUERY, {"collection": name, "page": True, "limit": 5}).value
        assert list(first) == ["database", "collection", "documents", "count", "next"] and first["count"] == 5
        last = link.ask(wire.QUERY, {"collection": name, "page": first["next"], "limit": 5}).value
        assert last["count"] == 1 and last["next"] is None
        link.send(wire.QUERY, {"collection": name, "page": first["next"], "limit": 5, "stream": True})
        answers = [link.recv() for _ in range(3)]
        assert [each.type for each in answers] == [wire.STREAM_START, wire.STREAM_CHUNK, wire.STREAM_END]
        assert answers[2].value["count"] == 1 and answers[2].value["next"] is None
        empty = link.ask(wire.QUERY, {"collection": name + "_none", "page": True, "limit": 5}).value
        assert empty["documents"] == [] and empty["count"] == 0 and empty["next"] is None


def test_a_token_belongs_to_its_query(node, name):
    with node.wire() as link:
        fill(link, name)
        ask = {"collection": name, "limit": 2, "sort": "age"}
        token = link.ask(wire.QUERY, {**ask, "page": True}).value["next"]
        assert isinstance(token, bytes)
        wrong = [{"sort": "-age"}, {"sort": None}, {"filters": {"age": 1}}, {"page": b""}, {"page": token[:-1]}, {"page": "next"}, {"page": 7}]
        wrong += [{"page": msgpack.packb(each)} for each in (1, [], [1, "a"], [2**64 - 1, "a", [1]], {"a": 1})]
        for change in wrong:
            answer = link.ask(wire.QUERY, {**ask, "page": token, **change})
            assert answer.code == "BAD_REQUEST" and answer.value["field"] == "page", (change, answer.value)
        assert link.ask(wire.QUERY, {**ask, "page": token, "skip": 1}).value["field"] == "skip"
        assert link.ask(wire.QUERY, {**ask, "page": True, "limit": 0}).value["field"] == "limit"
        assert link.ask(wire.EXPLAIN, {"collection": name, "limit": 2, "page": True}).value["plan"]["access"] == "collection"
        behind = link.ask(wire.QUERY, {"collection": name, "limit": 2, "page": True}).value["next"]
        assert link.ask(wire.EXPLAIN, {"collection": name, "limit": 2, "page": behind}).value["plan"]["access"] == "key range"


def test_http_pages_go_on_under_any_sort(node, name):
    """What was read is deleted, and as much comes in front of it: neither moves the documents behind."""
    api = Http(node)
    with node.wire() as link:
        fill(link, name, [{"_id": key, "n": number // 2} for number, key in enumerate("abcdefghij")])
    seen, path = "", f"/collections/{name}?limit=3&sort=-n&fields=n"
    while path:
        status, page = api("GET", path)
        assert status == 200, page
        path = (api.last.headers["Link"] or "")[1:].partition(">")[0]
        assert bool(path) == bool(page["next_cursor"])
        keys = [each["_id"] for each in page["documents"]]
        seen += "".join(keys)
        for key in keys:
            assert api("DELETE", f"/collections/{name}/{key}")[0] == 200
        assert api("PUT", f"/collections/{name}/new{keys[0]}", {"n": 99})[0] == 201
    assert seen == "ijghefcdab"


def test_an_http_cursor_continues_only_its_own_query(node, name):
    api = Http(node)
    with node.wire() as link:
        fill(link, name)
    page = f"/collections/{name}?limit=2&sort=age"
    assert api("GET", page + "&cursor=bjI")[1]["parameter"] == "cursor"
    cursor = api("GET", page)[1]["next_cursor"]
    assert [each["_id"] for each in api("POST", f"/collections/{name}/query", {"sort": "age", "limit": 2, "cursor": cursor})[1]["documents"]] == ["c", "a"]
    for other in (f"/collections/{name}?sort=-age", f"/collections/{name}", f"/collections/{name}?sort=age&filter=%7B%22age%22%3A1%7D"):
        status, problem = api("GET", f"{other}{'&' if '?' in other else '?'}cursor={cursor}")
        assert (status, problem["parameter"]) == (400, "cursor"), problem


def test_distinct_over_http_and_in_the_shell(node, name):
    with node.wire() as link:
        fill(link, name)
    api = Http(node)
    status, answer = api("POST", f"/collections/{name}/distinct", {"field": "city", "filter": {"age": {"$gte": 25}}})
    assert (status, answer) == (200, {"status": "success", "database": "default", "collection": name, "values": [None, "Bern", "Oslo", "Rome"], "count": 4})
    assert api("POST", f"/databases/default/collections/{name}/distinct", {"field": "age", "limit": 1})[1]["values"] == [19]
    assert api("POST", f"/collections/{name}/distinct", {})[0] == 400
    ran = tool("shell", "--port", str(node.port), "--mode", "json", "-e", f'db.{name}.distinct("city", {{age: {{$lt: 30}}}})')
    assert ran.returncode == 0 and ran.stdout == '["Bern", "Oslo", "Rome"]\n', ran


def test_the_shell_shows_a_page_with_its_token(node, name):
    with node.wire() as link:
        fill(link, name)
    ran = tool_ok("shell", "--port", str(node.port), "-e", f'QUERY {{collection: "{name}", page: true, limit: 2}}')
    page = json.loads(ran.stdout)
    assert [each["_id"] for each in page["documents"]] == ["a", "b"] and page["next"]


def test_followers_answer_both(cluster):
    c = cluster(2)
    with c[0].wire() as leader, c[1].wire() as follower:
        leader.send(wire.BATCH_WRITE, {"collection": "t", "documents": CITIES}, flags=wire.TOKEN)
        after = {"after": list(leader.recv().position), "wait_ms": 10_000}
        assert follower.ask(wire.DISTINCT, {"collection": "t", "field": "age", **after}).value["values"] == [19, 25, 30, 41]
        assert follower.ask(wire.DISTINCT, {"collection": "t", "field": "age", "read_concern": "linearizable"}).value["count"] == 4
        # A page begins on one node and goes on at the other.
        first = leader.ask(wire.QUERY, {"collection": "t", "limit": 4, "sort": "age", "page": True}).value
        rest = follower.ask(wire.QUERY, {"collection": "t", "limit": 4, "sort": "age", "page": first["next"]}).value
        assert [each["_id"] for each in first["documents"] + rest["documents"]] == list("fbcaed")
