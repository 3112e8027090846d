"""Change streams over HTTP. The events themselves are those of the protocol, and tested with it."""
import contextlib
import json
import socket

import pytest

from rig.gateway import Http
from rig.node import metric
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--memory", "256MiB", "--durability", "os")

class Stream:
    def __init__(self, node, query, **headers):
        self.connection = Http(node).connection
        self.connection.connect()
        # A fixed buffer, so that the kernel holds little for a reader that pauses.
        self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        self.connection.request("GET", f"/changes?{query}", headers=headers)
        self.response = self.connection.getresponse()
        assert (self.response.status, self.response.headers["Content-Type"]) == (200, "application/x-ndjson")
        self.first = self.line()

    def line(self):
        return json.loads(self.response.readline())

    def event(self):
        while (line := self.line()).get("operationType") == "heartbeat":
            pass
        return line

    def keys(self, count):
        return [self.event()["documentKey"]["_id"] for _ in range(count)]

    def close(self):
        self.response.close()
        self.connection.close()


@pytest.fixture
def follow(node):
    with contextlib.ExitStack() as streams:
        yield lambda query: streams.enter_context(contextlib.closing(Stream(node, query)))


def test_each_write_is_a_line(api, follow, name):
    stream = follow(f"collection={name}&bigints=string&include_vector=false")
    assert set(stream.first) == {"operationType", "timestamp", "resume_token", "epoch", "lsn"}
    api("POST", f"/collections/{name}_other", {"_id": "other"})
    api("POST", f"/collections/{name}", {"_id": "a", "big": 2**63, "vector": [1, 0]})
    api("PATCH", f"/collections/{name}/a", {"n": 2})
    api("DELETE", f"/collections/{name}/a")
    api("DELETE", f"/collections/{name}")
    insert, update, delete, drop = events = [stream.event() for _ in range(4)]
    assert [event["operationType"] for event in events] == ["insert", "update", "delete", "dropCollection"]
    assert set(insert) == set(stream.first) | {"ns", "documentKey", "fullDocument"}
    assert insert["fullDocument"]["big"] == "9223372036854775808" and "vector" not in insert["fullDocument"]
    assert update["updateDescription"]["updatedFields"]["n"] == 2
    assert (delete["documentKey"], drop["ns"]) == ({"_id": "a"}, {"db": "default", "coll": name})


def test_a_database_and_operations_select_the_events(api, follow, name):
    stream = follow(f"database={name}&operations=delete")
    for database, collection in (("default", name), (name, "a"), (name, "b")):
        path = f"/databases/{database}/collections/{collection}/{collection}"
        assert (api("PUT", path, {})[0], api("DELETE", path)[0]) == (201, 200)
    assert stream.keys(2) == ["a", "b"]


def test_every_line_and_every_write_is_a_place_to_resume(api, follow, name):
    stream = follow(f"collection={name}&heartbeat_ms=50")
    heartbeat = stream.line()
    assert heartbeat["operationType"] == "heartbeat" and set(heartbeat) == set(stream.first)
    api("POST", f"/collections/{name}/bulk", [{"_id": key} for key in "abc"])
    position = api.last.headers["X-Nexa-Token"]
    api("POST", f"/collections/{name}", {"_id": "d"})
    for line, rest in ((stream.first, "abcd"), (heartbeat, "abcd"), (stream.event(), "bcd")):
        assert follow(f"collection={name}&resume_after={line['resume_token']}").keys(len(rest)) == list(rest)
    assert follow(f"collection={name}&after={position}").keys(1) == ["d"]


@pytest.mark.parametrize(("query", "named"), [
    ("colection=c", "colection"), ("collection=", "collection"), ("database=", "database"), ("filter={}", "filter"),
    ("operations=upsert", "operations"), ("operations=", "operations"), ("resume_after=%25", "resume_after"),
    ("resume_after=AAAA", "resume_after"), ("resume_after=", "resume_after"), ("after=7", "after"), ("heartbeat_ms=0", "heartbeat_ms"),
    (f"heartbeat_ms={2**62}", "heartbeat_ms"),
])
def test_a_bad_parameter_is_named(api, query, named):
    status, problem = api("GET", f"/changes?{query}")
    assert (status, problem.get("parameter") or problem["field"]) == (400, named)


def test_a_position_of_another_history_is_refused(api):
    status, problem = api("GET", "/changes?after=1:999999999")
    assert (status, problem["code"]) == (409, "TOKEN_LOST")


def test_a_disconnect_ends_the_subscription(node, name):
    wait_until(lambda: metric(node, "nexadb_subscriptions") == 0, "earlier streams to end")
    stream = Stream(node, f"collection={name}&heartbeat_ms=3600000")
    assert metric(node, "nexadb_subscriptions") == 1
    stream.close()
    wait_until(lambda: metric(node, "nexadb_subscriptions") == 0, "the stream to end")


def test_a_slow_reader_holds_back_its_events_and_loses_none(node, api, follow, name):
    slow, fast = follow(f"collection={name}"), follow(f"collection={name}")
    before, keys, size = metric(node, "nexadb_change_bytes_total"), [f"k{number:03}" for number in range(160)], 100_000
    for key in keys:
        assert api("PUT", f"/collections/{name}/{key}", {"text": "x" * size})[0] == 201
    assert fast.keys(len(keys)) == keys
    # The kernel buffers up to 4 MiB of the 16 MB.
    assert metric(node, "nexadb_change_bytes_total") - before - len(keys) * size < 8 << 20
    assert slow.keys(len(keys)) == keys


def test_rights_apply_at_the_start_and_during_the_stream(make_node):
    node = make_node("node", "--http-port", "0", "--durability", "os").start()
    root = Http(node, X_API_Key=Http(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})[1]["api_key"])
    key = root("POST", "/users", {"username": "ann", "password": "secret", "role": "read", "databases": {"shop": "read"}})[1]["api_key"]
    assert (Http(node)("GET", "/changes")[0], Http(node, X_API_Key=key)("GET", "/changes")[0]) == (401, 403)
    stream = Stream(node, "database=shop", **{"X-API-Key": key})
    root("PUT", "/collections/c/hidden", {})
    root("PUT", "/databases/shop/collections/c/shown", {})
    assert stream.keys(1) == ["shown"]
    root("PUT", "/users/ann", {"databases": {"other": "read"}})
    error = stream.event()["error"]
    assert (error["code"], error["reason"], stream.response.read()) == ("SUBSCRIPTION_LOST", "forbidden", b"")


def test_a_shutdown_ends_it_with_a_token_for_the_next_start(make_node):
    node = make_node("node", "--http-port", "0", "--shutdown-timeout", "10m").start()
    stream = Stream(node, "collection=c")
    Http(node)("PUT", "/collections/c/before", {})
    assert stream.keys(1) == ["before"]
    assert node.stop() == 0
    error = stream.event()["error"]
    assert (error["code"], error["reason"], error["retryable"], stream.response.read()) == ("SUBSCRIPTION_LOST", "shutting down", True, b"")
    Http(node.start())("PUT", "/collections/c/after", {})
    assert Stream(node, f"collection=c&resume_after={error['resume_token']}").keys(1) == ["after"]
