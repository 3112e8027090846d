"""COMPACT through the HTTP gateway and the shell."""
import json
import time

import pytest

from rig.gateway import Http
from rig.node import Node, tool


@pytest.fixture
def node(tmp_path):
    with Node(tmp_path / "node", "--http-port", "0", "--memory", "64MiB") as one:
        assert Http(one)("POST", "/collections/users", {"n": 1})[0] == 201
        yield one


def final_state(http, path):
    deadline = time.monotonic() + 30
    while (progress := http("GET", path)[1])["state"] == "running":
        assert time.monotonic() < deadline, progress
    return progress["state"]


def test_http_starts_and_polls_a_compaction(node):
    http = Http(node)
    for scope in (None, {"database": "default"}, {"collection": "users"}):
        status, started = http("POST", "/compactions", scope)
        assert status == 202 and http.last.headers["Location"] == f"/compactions/{started['operation']}"
        assert final_state(http, http.last.headers["Location"]) == "done"


def test_http_never_widens_the_scope(node):
    http = Http(node)
    assert http("POST", "/compactions", {"colection": "users"})[1]["field"] == "colection"
    assert http("POST", "/compactions?collection=users")[1]["parameter"] == "collection"
    assert http("POST", "/compactions?database=missing")[1]["code"] == "NO_SUCH_DATABASE"
    assert http("POST", "/compactions", {"collection": "missing"})[1]["code"] == "NO_SUCH_COLLECTION"
    assert [http("GET", f"/compactions/{name}")[0] for name in ("7", "x")] == [400, 400]


def test_the_shell_compacts_a_collection_or_the_current_database(node):
    def shell(statement):
        return tool("shell", "--port", str(node.port), "-e", statement)

    for statement in ("db.users.compact()", "db.compact()"):
        assert final_state(Http(node), f"/compactions/{json.loads(shell(statement).stdout)['operation']}") == "done"
    assert [shell(each).returncode for each in ("db.missing.compact()", "use missing; db.compact()", 'db.compact("users")')] == [3, 3, 2]
