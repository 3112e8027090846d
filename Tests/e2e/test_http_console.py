"""What the gateway does for a browser: the console's files, origins and sessions."""
import http.client
import re
from urllib.parse import urljoin

import pytest

from rig.certificates import Authority
from rig.gateway import Http, basic
from rig.node import ROOT

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os")
ASSETS = ROOT / "Sources/Server/NexaConsole/Assets"
TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".svg": "image/svg+xml"}
POLICY = ("default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
          "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'")
PAGE = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"
ROOT_LOGIN = basic("root", "root-secret")


@pytest.fixture(scope="module")
def node(node):
    """Requires a login."""
    api = Http(node)
    assert api("GET", "/auth/session") == (
        200, {"status": "success", "username": None, "role": "admin", "databases": {}, "authentication": False})
    assert api("POST", "/users", {"username": "root", "password": "root-secret", "role": "admin"})[0] == 201
    return node


def test_every_file_is_served_without_a_login(node):
    api, tags = Http(node), {}
    for file in [ASSETS / "index.html", *(path for suffix in TYPES for path in ASSETS.rglob(f"[!.]*{suffix}"))]:
        path = f"/console/{file.relative_to(ASSETS)}"
        assert api("GET", path) == (200, file.read_bytes()), path
        headers = api.last.headers
        assert [headers[name] for name in ("Content-Type", "Content-Security-Policy", "X-Content-Type-Options", "Referrer-Policy", "Cache-Control")] == [
            TYPES[file.suffix], POLICY, "nosniff", "same-origin", "no-cache"]
        assert tags.setdefault(headers["ETag"], file.read_bytes()) == file.read_bytes()


def test_head_and_conditional_requests(node):
    api, page = Http(node), (ASSETS / "index.html").read_bytes()
    assert api("HEAD", "/console/") == (200, b"") and int(api.last.headers["Content-Length"]) == len(page)
    tag = api.last.headers["ETag"]
    # A proxy that compresses makes the tag weak.
    for sent in (tag, f'"1", W/{tag}'):
        assert api("GET", "/console/", If_None_Match=sent) == (304, b"") and api.last.headers["ETag"] == tag
    assert api("GET", "/console/?x=1", If_None_Match='"1"') == (200, page)
    assert api("GET", "/status")[0] == 200 and api.last.headers["Cache-Control"] == "no-store"


def test_a_browser_is_led_to_the_console_and_a_program_is_not(node):
    api = Http(node)
    for path in ("/", "/console"):
        assert api("GET", path, Accept=PAGE)[0] == 302
        assert urljoin("https://proxy.example/db" + path, api.last.headers["Location"]) == "https://proxy.example/db/console/"
    assert api("GET", "/favicon.ico") == (204, b"")
    for path in ("/", "/console/missing.js", "/console/../assets.c"):
        status, problem = api("GET", path, Accept="*/*")
        assert (status, problem["code"]) == (404, "NOT_FOUND")
    assert f", console on http://127.0.0.1:{node.http_port}/console/, " in node.output()


def test_a_setting_turns_it_off(make_node):
    node = make_node("node", "--http-port", "0", "--http-console", "off").start()
    assert [Http(node)("GET", path, Accept=PAGE)[0] for path in ("/", "/console", "/console/", "/status")] == [404, 404, 404, 200]
    assert "console on" not in node.output()


def test_only_the_own_origin_writes(node, name):
    api, own = Http(node, Authorization=ROOT_LOGIN), f"localhost:{node.http_port}"
    for headers in ({"Host": own, "Origin": f"http://{own}"}, {"Origin": "https://proxy.example", "Sec_Fetch_Site": "same-origin"}):
        assert [api(method, f"/collections/{name}{path}", body, **headers)[0] for method, path, body in [
            ("POST", "", {"_id": "a"}), ("PUT", "/a", {"n": 1}), ("PATCH", "/a", {"n": 2}), ("DELETE", "/a", None)]] == [201, 200, 200, 200]
    for headers in ({"Origin": "http://localhost:1"}, {"Origin": "http://localhost:1", "Sec_Fetch_Site": "same-site"},
                    {"Origin": f"https://{own}", "Sec_Fetch_Site": "cross-site"}):
        assert api("POST", f"/collections/{name}", {}, Host=own, **headers)[0] == 403


def test_it_works_over_tls(make_node, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.sign("node")
    node = make_node("node", "--http-port", "0", "--tls-cert", str(certificate), "--tls-key", str(key)).start()
    assert re.search(r"console on https://127\.0\.0\.1:\d+/console/,", node.output())
    api = Http(node)
    api.connection = http.client.HTTPSConnection("localhost", node.http_port, context=authority.context(), timeout=20)
    assert api("GET", "/console/")[0] == 200
    assert api("POST", "/collections/c", {}, Origin=f"https://localhost:{node.http_port}")[0] == 201


def test_the_session_names_the_user_and_its_rights(node, name):
    root = Http(node, Authorization=ROOT_LOGIN)
    assert root("GET", "/auth/session") == (
        200, {"status": "success", "username": "root", "role": "admin", "databases": {}, "authentication": True})
    key = root("POST", "/users", {"username": name, "password": "secret", "role": "write", "databases": {"shop": "read"}})[1]["api_key"]
    user = Http(node, X_API_Key=key)
    assert user("GET", "/auth/session")[1] == {
        "status": "success", "username": name, "role": "write", "databases": {"shop": "read"}, "authentication": True}
    assert root("DELETE", f"/users/{name}")[0] == 200
    assert user("GET", "/auth/session")[0] == 401


def test_a_page_gets_no_challenge_that_opens_a_dialog(node):
    api = Http(node)
    for login in ({}, {"Authorization": basic("root", "wrong")}):
        assert api("GET", "/auth/session", **login)[0] == 401 and api.last.headers["WWW-Authenticate"].startswith("Basic ")
        assert api("GET", "/auth/session", X_Requested_With="fetch", **login)[0] == 401
        assert api.last.headers["WWW-Authenticate"].startswith("Bearer ")
    assert api("GET", "/auth/session", Authorization=ROOT_LOGIN)[0] == 200
