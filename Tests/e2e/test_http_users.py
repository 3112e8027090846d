"""Users over HTTP: changed whole or not at all, and nobody goes on with a password that is gone."""
import socket

import pytest

from rig.gateway import Http, basic

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os", "--auth", "auto", "--frame-timeout", "5s")

@pytest.fixture(scope="module")
def node(node):
    assert Http(node)("POST", "/users", {"username": "root", "password": "root-secret", "role": "admin"})[0] == 201
    return node


@pytest.fixture
def root(node):
    return Http(node, Authorization=basic("root", "root-secret"))


@pytest.fixture
def ann(node, root, name):
    """A user of the test's own: her name, and requests with a password on connections of their own, so that every event loop has its turn."""
    assert root("POST", "/users", {"username": name, "password": "first", "role": "read"})[0] == 201

    def ask(password, method="GET", path="/collections", body=None):
        return {Http(node, Authorization=basic(name, password))(method, path, body)[0] for _ in range(4)}

    return name, ask


def role(root, name):
    return root("GET", "/users")[1]["users"][name]["role"]


def test_a_change_is_whole_or_is_none(root, ann):
    name, ask = ann
    status, problem = root("PUT", f"/users/{name}", {"password": "second", "role": "king"})
    assert status == 400 and problem["field"] == "role"
    assert ask("first") == {200} and role(root, name) == "read", "nothing changed"
    status, changed = root("PUT", f"/users/{name}", {"password": "second", "role": "write", "new_api_key": True})
    assert status == 200 and changed["role"] == "write" and changed["api_key"]
    assert ask("first") == {401} and ask("second") == {200} and role(root, name) == "write"
    status, problem = root("PUT", f"/users/{name}", {"password": "", "role": "read"})
    assert status == 400 and problem["field"] == "new_password" and role(root, name) == "write"


def test_no_response_has_the_password(root, name):
    for path in ("/users", "/users/create"):
        status, made = root("POST", path, {"username": name, "password": "swordfish"})
        assert status == 201 and "swordfish" not in str(made) + str(root("PUT", f"/users/{name}", {"password": "swordfish"}))
        assert root("DELETE", f"/users/{name}")[0] == 200


def test_only_all_databases_lifts_a_restriction(root, ann):
    name, ask = ann
    assert root("PUT", f"/users/{name}", {"databases": {"shop": "read"}})[0] == 200
    for field in ("databases", "database_permissions"):
        assert root("PUT", f"/users/{name}", {field: {}})[0] == 400
        assert root("POST", "/users", {"username": f"{name}2", "password": "first", field: {}})[0] == 400
    assert ask("first") == {403}
    assert root("PUT", f"/users/{name}", {"password": "second", "all_databases": True})[0] == 200
    assert ask("second") == {200}


def test_beyond_loopback_an_unknown_host_needs_a_login(make_node):
    node = make_node("open", "--http-port", "0", "--http-host", "0.0.0.0", "--insecure").start()
    hosts = ("localhost", "10.0.0.7:6969", "[fd00::7]", "db.example")
    assert [Http(node)("GET", "/collections", Host=host)[0] for host in hosts] == [200, 200, 200, 421]
    assert Http(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})[0] == 201
    assert Http(node)("GET", "/collections", Host="db.example")[0] == 401
    assert Http(node, Authorization=basic("root", "secret"))("GET", "/collections", Host="db.example")[0] == 200


def test_one_changes_one_s_own_password_and_nothing_else(root, ann):
    name, ask = ann
    assert ask("first", "PUT", f"/users/{name}", {"role": "admin"}) == {403}
    assert ask("first", "PUT", f"/users/{name}", {"password": "second", "role": "admin"}) == {403}
    assert ask("first") == {200} and role(root, name) == "read"


def test_a_password_that_was_changed_is_worth_nothing(node, ann):
    name, ask = ann
    assert ask("first") == {200}
    own = Http(node, Authorization=basic(name, "first"))
    assert own("PUT", f"/users/{name}", {"password": "second"})[0] == 200
    assert ask("first") == {401} and own("GET", "/collections")[0] == 401
    assert ask("second") == {200}


def test_who_is_deleted_sees_no_figures_any_more(root, ann):
    name, ask = ann
    assert ask("first", path="/metrics") == {200}
    assert root("DELETE", f"/users/{name}")[0] == 200
    assert ask("first", path="/metrics") == {401}


def test_strangers_send_no_body(node):
    """Nothing of it is waited for: it would never come."""
    for path, extra in (("/collections/c", ""), ("/collections/c/bulk", "Content-Type: application/x-ndjson\r\n"), ("/users", "")):
        with socket.create_connection(("127.0.0.1", node.http_port), timeout=4) as peer:
            peer.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n{extra}\r\n{{".encode())
            assert peer.recv(1 << 16).startswith(b"HTTP/1.1 401 ")
    status, problem = Http(node)("POST", "/auth/login", {"username": "root", "password": "root-secret", "more": "x" * 20_000})
    assert (status, problem["code"], problem["limit"]) == (413, "TOO_LARGE", 16_384)
