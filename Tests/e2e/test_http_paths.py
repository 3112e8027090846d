"""What a path may touch: a collection goes by its own path alone, whatever becomes of an id on the way, and any id comes back by the link
that was given for it."""
import json
import subprocess

import pytest

from rig.gateway import Http
from rig.node import Node

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os")
IDS = [
    "100%", "%2F", "a%20b", "a/b", "/", "a b", " ", "a\"b'c", "a+b", "?x=1", "#top", "a&b=c", "line\nbreak", "\t", "\x00", "é", "東京", "👩‍🚀",
    "e\u0301", "a;b", "a\\b", "<a>", "query", "bulk", "documents", "indexes", "stats", ".", "..", "...", ".hidden", "~", "x" * 1024,
]


def as_browsers_send(address: str) -> str:
    """The dot segments of a path are taken out, written as they may be (WHATWG URL, 4.4, path state)."""
    path, mark, query = address.partition("#")[0].partition("?")
    kept = []
    segments = path.split("/")[1:]
    for index, segment in enumerate(segments):
        plain = segment.lower().replace("%2e", ".")
        if plain == ".." and kept:
            kept.pop()
        if plain not in (".", ".."):
            kept.append(segment)
        elif index == len(segments) - 1:
            kept.append("")
    return "/" + "/".join(kept) + mark + query


def test_the_model_of_browsers():
    assert as_browsers_send("/a/b/..") == "/a/" and as_browsers_send("/a/b/%2E") == "/a/b/" and as_browsers_send("/a/../c?x=..#d") == "/c?x=.."
    assert as_browsers_send("/a/.%2e/...") == "/..."


def curl(node: Node, method: str, path: str, *options: str) -> int:
    command = ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "-X", method, f"http://127.0.0.1:{node.http_port}{path}", *options]
    return int(subprocess.run(command, capture_output=True, text=True, timeout=20, check=True).stdout)


def test_no_id_that_is_empty_or_dots_takes_more_than_itself(api, node, name):
    """The paths of a script whose `$id` or `$collection` is not set, or is `.` or `..`: as curl sends them, and as they are written."""
    own = f"own_{name}"
    documents = [{"_id": "a"}, {"_id": "b"}]
    assert api("POST", f"/databases/{own}/collections/{name}/bulk", documents)[0] == 201
    assert api("POST", f"/collections/{name}/bulk", documents)[0] == 201
    collections = (f"/collections/{name}", f"/databases/{own}/collections/{name}", f"/databases/{own}/collections/{name}/documents")
    ends = ("/", "//", "/.", "/..", "/%2e", "/%2E%2e", "/a/..", "/a/.", "/a/", "/#a", "/?id=a", "//a")
    paths = [base + end for base in collections for end in ends]
    paths += ["/collections/", f"/collections//{name}", "/databases/", f"/databases/{own}/", f"/databases/{own}/collections/",
              f"/databases/{own}/collections/.", f"/databases/{own}/collections/..", f"/databases/{own}/stats/..",
              f"/databases/{own}//{name}", f"/databases//collections/{name}"]
    for path in paths:
        assert curl(node, "DELETE", path) in (400, 404, 405), path
        assert api("DELETE", path)[0] in (400, 404, 405), path
        for method in ("DELETE", "PUT", "PATCH"):
            sent = as_browsers_send(path)
            assert api(method, sent, {"lost": True})[0] in (400, 404, 405), (method, sent)
    for base in (f"/collections/{name}", f"/databases/{own}/collections/{name}"):
        assert [each["_id"] for each in api("GET", base)[1]["documents"]] == ["a", "b"], base
    status, problem = api("DELETE", f"/collections/{name}/")
    assert (status, problem["code"]) == (400, "BAD_REQUEST") and "empty" in problem["detail"]
    status, problem = api("DELETE", f"/databases/{own}/collections/{name}/documents")
    assert status == 405 and api.last.headers["Allow"] == "GET, HEAD, POST, PUT, OPTIONS" and "/documents/ID" in problem["detail"]
    # The documented ones are as they were.
    assert api("DELETE", f"/collections/{name}")[0] == 200 and api("DELETE", f"/databases/{own}/collections/{name}")[0] == 200
    assert api("DELETE", f"/databases/{own}")[0] == 200 and api("DELETE", f"/databases/{own}")[0] == 404


def test_nothing_goes_as_a_whole_for_a_request_that_names_a_part(api, name):
    own = f"own_{name}"
    for base in (f"/collections/{name}", f"/databases/{own}/collections/{name}"):
        api("POST", base, {"_id": "a"})
    for path in (f"/collections/{name}", f"/databases/{own}/collections/{name}", f"/databases/{own}"):
        for query, body, headers in (
                ("?id=a", None, {}), ("?filter=%7B%22n%22%3A1%7D", None, {}), ("", {"filter": {"n": 1}}, {}), ("", {"_id": "a"}, {}),
                ("", b"id=a", {"Content-Type": "application/x-www-form-urlencoded"}), ("", None, {"If-Match": '"7"'})):
            status, problem = api("DELETE", path + query, body, **headers)
            assert status == (412 if headers.get("If-Match") else 400), (path, query, body, problem)
    assert api("DELETE", f"/databases/{own}?collection={name}")[0] == 400
    for method in ("DELETE", "PUT"):
        assert api(method, f"/collections/{name}?database=")[0] == 400, "not the default database"
    assert api("GET", f"/collections/{name}/a")[0] == api("GET", f"/databases/{own}/collections/{name}/documents/a")[0] == 200
    assert api("DELETE", f"/collections/{name}?database=default", {})[0] == 200, "an empty body says nothing"


@pytest.mark.parametrize("form", ["plain", "parameter", "header", "path"])
def test_every_id_comes_back_by_its_link_and_touches_no_other(api, name, form):
    base = f"/databases/own/collections/{name}" if form == "path" else f"/collections/{name}" + ("?database=own" if form == "parameter" else "")
    headers = {"X-Nexa-Database": "own"} if form == "header" else {}
    count = f"/databases/{'default' if form == 'plain' else 'own'}/collections/{name}/count"
    links = {}
    for key in IDS:
        assert api("POST", base, {"_id": key, "n": 1}, **headers)[0] == 201, key
        links[key] = as_browsers_send(api.last.headers["Location"])
        assert all(0x21 <= ord(character) <= 0x7E for character in links[key]), links[key]
    # Links stand for themselves, without the header.
    for key in IDS:
        status, read = api("GET", links[key])
        assert status == 200 and read["document"]["_id"] == key and read["document"]["n"] == 1, (key, links[key], read)
        assert api("PATCH", links[key], {"n": 2})[0] == 200
        assert api("PUT", links[key], {"n": 3})[0] == 200
    listed = [each["_id"] for each in api("GET", base + ("&" if "?" in base else "?") + "fields=n", **headers)[1]["documents"]]
    assert listed == sorted(IDS, key=str.encode)
    for index, key in enumerate(IDS):
        assert api("DELETE", links[key])[0] == 200 and api("GET", links[key])[0] == 404
        assert api("POST", count, {})[1]["count"] == len(IDS) - index - 1
        assert api("PUT", links[key], {"n": 4})[0] == 201 and as_browsers_send(api.last.headers["Location"]) == links[key]
        assert api("DELETE", links[key])[0] == 200


def test_every_id_goes_through_bulk_pages_and_queries(api, name):
    assert api("POST", f"/collections/{name}/bulk", [{"_id": key} for key in IDS])[1]["document_ids"] == IDS
    lines = "".join(json.dumps({"_id": key}) + "\n" for key in IDS)
    told = api("POST", f"/collections/{name}_lines/bulk", lines, Content_Type="application/x-ndjson", Accept="application/x-ndjson")[1]
    assert [json.loads(line)["id"] for line in told.splitlines()] == IDS
    expected = sorted(IDS, key=str.encode)
    for options in ("", "&sort=_id", "&sort=-_id", "&filter=%7B%22_id%22%3A%7B%22%24gte%22%3A%22%22%7D%7D"):
        link, seen = f"/collections/{name}?limit=1{options}", []
        while link:
            page = api("GET", link)[1]
            seen += [each["_id"] for each in page["documents"]]
            link = (api.last.headers["Link"] or "")[1:].partition(">")[0]
        assert seen == (expected[::-1] if "-_id" in options else expected), options
    for key in IDS:
        found = api("POST", f"/collections/{name}/query", {"filter": {"_id": key}})[1]["documents"]
        assert [each["_id"] for each in found] == [key]


def test_a_document_is_named_by_parameters_too(api, node, name):
    """As docs/using/http.md tells somebody whose id holds anything."""
    options = ("-G", "--data-urlencode", "id=50% off / today?", "-d", f"collection={name}")
    api("POST", f"/collections/{name}", {"_id": "50% off / today?"})
    assert curl(node, "GET", "/document", *options) == 200 and curl(node, "DELETE", "/document", *options) == 200
    assert curl(node, "GET", "/document", *options) == 404
    for query in ("", "?id=a", f"?collection={name}", f"?collection={name}&id=", "?collection=&id=a"):
        status, problem = api("DELETE", "/document" + query)
        assert (status, problem["code"]) == (400, "BAD_REQUEST") and "missing or empty" in problem["detail"]


def test_what_is_created_tells_where_it_is(make_node, name):
    api = Http(make_node("node", "--http-port", "0").start())
    for method, path, body, headers, location in [
            ("POST", "/databases", {"name": f"d_{name}"}, {}, f"/databases/d_{name}"),
            ("POST", f"/databases/d_{name}/collections", {"name": "c"}, {}, f"/databases/d_{name}/collections/c"),
            ("PUT", f"/collections/{name}", None, {}, f"/collections/{name}"),
            ("PUT", f"/collections/{name}", None, {"X-Nexa-Database": f"d_{name}"}, f"/collections/{name}?database=d_{name}"),
            ("POST", "/users", {"username": "a@b", "password": "a long password", "role": "admin"}, {}, "/users/a%40b")]:
        assert api(method, path, body, **headers)[0] == 201 and api.last.headers["Location"] == location


@pytest.mark.parametrize("called", ["a b", "a/b", "..", "100%", "a?b", "#", "a\nb", "é", "😀", "a'b", "1st", "x" * 121])
def test_names_that_nothing_can_have_are_refused_and_touch_nothing(api, called):
    """Collections and databases have names of letters, digits and `_.-`, so that no name can become another one on its way."""
    path, before = "".join(f"%{byte:02X}" for byte in called.encode()), (api("GET", "/databases"), api("GET", "/collections"))
    for place in (f"/collections/{path}", f"/databases/default/collections/{path}", f"/databases/{path}/collections/x"):
        for method, body in (("GET", None), ("PUT", None), ("POST", {"n": 1})):
            status, problem = api(method, place, body)
            assert (status, problem["code"]) == (400, "BAD_REQUEST") and "name must be 1 to 120 bytes" in problem["detail"], (method, place, problem)
        assert api("DELETE", place)[0] == 404
    assert api("DELETE", f"/databases/{path}")[0] == 404
    assert (api("GET", "/databases"), api("GET", "/collections")) == before
