"""Headers as the RFCs have them: conditions, repeats, lists, what an answer may say of itself."""
import gzip
import json
import socket

import pytest

from rig.gateway import raw

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os")


def test_a_put_has_no_tag_but_tells_the_revision(api, name):
    """RFC 9110, 9.3.4: what is stored has more fields than what was sent."""
    path = f"/collections/{name}/x"
    for query, expected in (("", 201), ("", 200), ("?merge=true", 200)):
        assert api("PUT", path + query, {"n": 1})[0] == expected
        assert api.last.headers["ETag"] is None, query
    revision = api("PUT", path, {"n": 2})[1]["_rev"]
    assert api("GET", path)[0] == 200 and api.last.headers["ETag"] == f'"{revision}"'
    assert api("PATCH", path, {"n": 3}, If_Match=f'"{revision}"')[0] == 200 and api.last.headers["ETag"]
    assert api("POST", f"/collections/{name}", {"n": 1})[0] == 201 and api.last.headers["ETag"]


def test_tags_with_commas_and_empty_elements_are_a_list(api, name):
    path = f"/collections/{name}/x"
    api("PUT", path, {"n": 1})
    for method, body in (("PUT", {"n": 2}), ("PATCH", {"n": 3}), ("DELETE", None)):
        api("GET", path)
        tag = api.last.headers["ETag"]
        assert api(method, path, body, If_Match='"a,b", , "c"')[0] == 412, method
        assert api(method, path, body, If_Match=f', "a,b",, {tag} ,')[0] == 200, method
    assert api("PUT", path, {}, If_Match=",")[0] == 400 and api("PUT", path, {}, If_Match='"1')[0] == 400


def test_conditions_on_what_is_not_there(api, name):
    """RFC 9110, 13.1.1: without a document no condition of If-Match holds."""
    path = f"/collections/{name}/none"
    for condition in ("*", '"7"', '"7", "8"', '"other"'):
        for method, body in (("DELETE", None), ("PATCH", {"n": 1}), ("PUT", {"n": 1})):
            status, problem = api(method, path, body, If_Match=condition)
            assert (status, problem["code"]) == (412, "PRECONDITION_FAILED"), (method, condition)
        assert api("GET", path, If_Match=condition)[0] == 404
    assert api("DELETE", path)[0] == 404


def test_conditions_on_what_has_no_tag(api, name):
    assert api("PUT", f"/collections/{name}", None, If_None_Match="*")[0] == 201
    assert api("PUT", f"/collections/{name}", None, If_None_Match="*")[0] == 412
    assert api("PUT", f"/collections/{name}")[0] == 200
    for method in ("PUT", "DELETE"):
        assert api(method, f"/collections/{name}", None, If_Match='"7"')[0] == 412
    assert api("DELETE", f"/collections/{name}", None, If_Match="*")[0] == 200


@pytest.mark.parametrize("method", ["PUT", "PATCH", "DELETE"])
@pytest.mark.parametrize("condition", ["none", "any", "one", "several", "last of several"])
def test_a_repeat_has_the_first_answer_whatever_became_of_the_document(api, name, method, condition):
    for after in ("left alone", "changed", "deleted"):
        path, body = f"/collections/{name}/{after.replace(' ', '')}", None if method == "DELETE" else {"n": 1}
        api("PUT", path, {"n": 0})
        api("GET", path)
        tag = api.last.headers["ETag"]
        headers = {"Idempotency-Key": f"{name}-{after}"}
        if condition != "none":
            headers["If-Match"] = {"any": "*", "one": tag, "several": f'{tag}, "1"', "last of several": f'"1", "2", {tag}'}[condition]
        first = api(method, path, body, **headers)
        assert first[0] == 200
        token = api.last.headers["X-Nexa-Token"]
        if after == "changed":
            assert api("PUT", path, {"n": 5})[0] in (200, 201)
        if after == "deleted":
            api("DELETE", path)
        repeated = api(method, path, body, **headers)
        assert repeated[0] == 200 and api.last.headers["X-Nexa-Token"] == token, (after, repeated)
        if method != "PATCH":
            assert repeated == first
        status, read = api("GET", path + "?bare=true")
        assert (status, read.get("n")) == {"left alone": (404, None) if method == "DELETE" else (200, 1), "changed": (200, 5),
                                           "deleted": (404, None)}[after]
        # Another request under the same key is not taken for it.
        if method == "PUT":
            assert api(method, path, {"n": 9}, **headers)[0] == 400


def test_a_put_that_creates_says_so_again(api, name):
    path = f"/collections/{name}/x"
    first = api("PUT", path, {"n": 1}, Idempotency_Key=name)
    assert first[0] == 201 and api("PUT", path, {"n": 1}, Idempotency_Key=name) == first
    api("DELETE", path)
    assert api("PUT", path, {"n": 1}, Idempotency_Key=name) == first and api("GET", path)[0] == 404
    assert api("PUT", path, {"n": 2}, Idempotency_Key=name + "2", If_None_Match="*")[0] == 201
    assert api("PUT", path, {"n": 2}, Idempotency_Key=name + "2", If_None_Match="*")[0] == 201
    assert api("PUT", path, {"n": 2}, If_None_Match="*")[0] == 412


def test_preferences_in_their_list(api, name):
    status, body = api("POST", f"/collections/{name}", {"n": 1}, Prefer='respond-async, Return="minimal"; x=1')
    assert (status, body) == (201, b"") and api.last.headers["Preference-Applied"] == "return=minimal" and api.last.headers["Location"]
    status, body = api("POST", f"/collections/{name}", {"n": 1}, Prefer="return=representation, return=minimal")
    assert (status, body["document"]["n"]) == (201, 1) and api.last.headers["Preference-Applied"] == "return=representation"


def test_targets_may_name_the_host(api, node, name):
    """RFC 9112, 3.2.2: a server takes the absolute form. Both ports do."""
    api("PUT", f"/collections/{name}/a%2Fb", {"n": 1})
    for port, path in ((node.http_port, f"/collections/{name}/a%2Fb?bare=true"), (node.admin_port, "/health"), (node.admin_port, "/replica?lag=1s")):
        for target in (path, f"http://127.0.0.1:{port}{path}", f"HTTP://LocalHost{path}"):
            with socket.create_connection(("127.0.0.1", port), timeout=10) as peer:
                peer.sendall(f"GET {target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
                answer = peer.makefile("rb").read()
            assert answer.split()[1] == (b"503" if "replica" in path else b"200"), (target, answer)


def test_what_may_be_asked_is_told(api, node, name):
    for path, methods in ((f"/collections/{name}", "GET, HEAD, POST, PUT, DELETE, OPTIONS"), (f"/collections/{name}/x", "GET, HEAD, PUT, PATCH, DELETE, OPTIONS"),
                          ("/health", "GET, HEAD, OPTIONS"), ("/auth/login", "POST, OPTIONS"), ("/users/x", "PUT, DELETE, OPTIONS")):
        assert api("OPTIONS", path) == (204, b"") and api.last.headers["Allow"] == methods and not api.last.headers["Access-Control-Allow-Origin"]
        assert api("TRACE", path)[0] == 405 and api.last.headers["Allow"] == methods
    assert raw(node, b"OPTIONS * HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").startswith(b"HTTP/1.1 204 ")
    with socket.create_connection(("127.0.0.1", node.admin_port), timeout=10) as peer:
        peer.sendall(b"DELETE /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        answer = peer.makefile("rb").read().lower()
    assert answer.startswith(b"http/1.1 405 ") and b"\r\nallow: get, head\r\n" in answer


def test_head_is_get_without_its_body(api, name):
    api("PUT", f"/collections/{name}/x", {"n": 1})
    for path in (f"/collections/{name}/x", f"/collections/{name}", "/collections", "/databases", "/databases/default/stats", "/status", "/openapi.json",
                 "/consumers", "/channels", f"/collections/{name}/none", "/nothing"):
        status = api("GET", path)[0]
        names = ("ETag", "Content-Type", "Content-Length")
        told = [api.last.headers[each] for each in names]
        assert api("HEAD", path) == (status, b""), path
        if path != "/databases/default/stats":
            assert [api.last.headers[each] for each in names][:2] == told[:2] and api.last.headers["Content-Length"], path


def test_bodies_as_people_send_them(api, name):
    path, document = f"/collections/{name}", b'{"n": 1}'
    for body in (document, b" \r\n\t" + document + b"\n\n", b"\xef\xbb\xbf" + document):
        for kind in ("application/json", "Application/JSON; Charset=UTF-8", 'application/json;charset="utf-8"', "application/vnd.api+json"):
            assert api("POST", path, body, Content_Type=kind)[0] == 201, (body, kind)
    lines = b"\xef\xbb\xbf" + document + b"\r\n" + document
    assert api("POST", path + "/bulk", lines, Content_Type="application/x-ndjson; charset=utf-8")[1]["count"] == 2
    assert api("POST", path, document, Content_Encoding="identity")[0] == 201
    for coding in ("gzip", "GZIP", "x-gzip", "identity, gzip"):
        assert api("POST", path, gzip.compress(document), Content_Encoding=coding)[0] == 201
    for coding in ("br", "gzip, br"):
        status, problem = api("POST", path, gzip.compress(document), Content_Encoding=coding)
        assert (status, problem["code"]) == (415, "UNSUPPORTED_MEDIA_TYPE") and coding in problem["detail"]
        assert api.last.headers["Accept-Encoding"] == "gzip, zstd, identity"
    assert api("POST", path, document, Content_Type="")[0] == 201
    assert api("PATCH", path + "/x", b'[{"op": "remove", "path": "/n"}]', Content_Type="application/json-patch+json")[0] == 415
    assert api.last.headers["Accept-Patch"] == "application/json, application/merge-patch+json, application/vnd.nexadb.update+json"
    for body in (json.dumps({"n": "é"}).encode("utf-16"), '{"n": "é"}'.encode("latin-1")):
        assert api("POST", path, body)[0] == 400
