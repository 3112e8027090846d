"""Change streams over HTTP. The events themselves are those of the protocol, and tested with it."""
import contextlib
import http.client
import json
import socket
from urllib.parse import quote

import pytest

from rig import wire
from rig.gateway import Http
from rig.moves import move
from rig.node import Node, metric
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--memory", "256MiB", "--durability", "os")
ACME = quote(json.dumps({"tenant": "acme"}))


class Stream:
    MEDIA_TYPE = "application/x-ndjson"

    def __init__(self, node, query, **headers):
        self.connection = Http(node).connection
        self.connection.connect()
        # A fixed buffer, so that the kernel holds little for a reader that pauses.
        self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        self.connection.request("GET", f"/changes?{query}", headers=headers)
        self.response = self.connection.getresponse()
        assert (self.response.status, self.response.headers["Content-Type"]) == (200, self.MEDIA_TYPE)
        self.first = self.line()

    def line(self):
        return json.loads(self.response.readline())

    def event(self):
        return wait_until(lambda: (line := self.line()).get("operationType") != "heartbeat" and line, "an event", every=0)

    def keys(self, count):
        return [self.event()["documentKey"]["_id"] for _ in range(count)]

    def summary(self, count: int) -> list[tuple]:
        events = [self.event() for _ in range(count)]
        return [(event["operationType"], event.get("documentKey", {}).get("_id"), event.get("cause")) for event in events]

    def expect_break(self) -> None:
        with pytest.raises(http.client.IncompleteRead, match="0 bytes read"):
            self.response.read()

    def close(self):
        self.response.close()
        self.connection.close()


class EventStream(Stream):
    """Server-sent events. `fields` are those of the last one, and `line` returns its data."""

    MEDIA_TYPE = "text/event-stream"

    def __init__(self, node: Node, query: str, last_event_id: str | None = None) -> None:
        super().__init__(node, query, Accept=self.MEDIA_TYPE, **({} if last_event_id is None else {"Last-Event-ID": last_event_id}))

    def line(self) -> dict:
        self.fields = {}
        while (line := self.response.readline().decode()) != "\n":
            name, value = line.removesuffix("\n").split(": ", 1)
            # A carriage return also ends a line of this format.
            assert name not in self.fields and "\r" not in value, line
            self.fields[name] = value
        return json.loads(self.fields["data"])


@pytest.fixture
def follow(node):
    with contextlib.ExitStack() as streams:
        yield lambda query, kind=Stream, **more: streams.enter_context(contextlib.closing(kind(node, query, **more)))


@pytest.fixture
def orders(api, name):
    """The path of a collection with before-images."""
    assert api("PUT", f"/collections/{name}", {"before_images": True})[0] == 201
    return f"/collections/{name}"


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
    ("colection=c", "colection"), ("collection=", "collection"), ("database=", "database"), ("sort=n", "sort"),
    ("operations=upsert", "operations"), ("operations=", "operations"), ("resume_after=%25", "resume_after"),
    ("resume_after=AAAA", "resume_after"), ("resume_after=", "resume_after"), ("after=7", "after"), ("heartbeat_ms=0", "heartbeat_ms"),
    (f"heartbeat_ms={2**62}", "heartbeat_ms"), ("live=maybe", "live"), ("before_images=maybe", "before_images"),
    ("collection=c&live=true&operations=insert", "live"), ("consumer=c", "consumer"),
])
def test_a_bad_parameter_is_named(api, query, named):
    status, problem = api("GET", f"/changes?{query}")
    assert (status, problem.get("parameter") or problem["field"]) == (400, named)


@pytest.mark.parametrize("parameter", ["filter", "fields"])
def test_a_parameter_that_is_not_json_is_named(api, parameter):
    status, problem = api("GET", f"/changes?{parameter}={{")
    assert (status, problem["code"]) == (400, "BAD_PAYLOAD") and f"'{parameter}'" in problem["detail"]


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
    assert (error["code"], error["reason"]) == ("SUBSCRIPTION_LOST", "forbidden")
    stream.expect_break()


def test_a_shutdown_ends_it_with_a_token_for_the_next_start(make_node):
    node = make_node("node", "--http-port", "0", "--shutdown-timeout", "10m").start()
    stream = Stream(node, "collection=c")
    Http(node)("PUT", "/collections/c/before", {})
    assert stream.keys(1) == ["before"]
    assert node.stop() == 0
    error = stream.event()["error"]
    assert (error["code"], error["reason"], error["retryable"]) == ("SUBSCRIPTION_LOST", "shutting down", True)
    stream.expect_break()
    Http(node.start())("PUT", "/collections/c/after", {})
    assert Stream(node, f"collection=c&resume_after={error['resume_token']}").keys(1) == ["after"]


def test_a_filter_and_fields_select_events_and_their_content(api, follow, name, orders):
    streams = [follow(f"collection={name}&filter={ACME}&fields={fields}") for fields in ("total", quote('{"total": 1}'))]
    for key, tenant in (("other", "other"), ("own", "acme")):
        api("PUT", f"{orders}/{key}", {"tenant": tenant, "total": 1, "note": "a"})
        api("PATCH", f"{orders}/{key}", {"total": 2, "note": "b"})
        api("DELETE", f"{orders}/{key}")
    for stream in streams:
        insert, update, delete = events = [stream.event() for _ in range(3)]
        assert [(event["operationType"], event["documentKey"]["_id"]) for event in events] == [("insert", "own"), ("update", "own"), ("delete", "own")]
        documents = (insert["fullDocument"], update["updateDescription"]["updatedFields"], delete["fullDocumentBeforeChange"])
        assert [(each["total"], {"tenant", "note"} & set(each)) for each in documents] == [(1, set()), (2, set()), (2, set())]


def test_a_filter_needs_before_images_to_select_deletes(api, follow, name):
    query = f"collection={name}&filter={ACME}"
    api("PUT", f"/collections/{name}")
    status, problem = api("GET", f"/changes?{query}")
    assert status == 400 and "before_images" in problem["detail"]
    stream = follow(f"{query}&operations=insert")
    api("POST", f"/collections/{name}/bulk", [{"_id": "other"}, {"_id": "own", "tenant": "acme"}])
    assert stream.keys(1) == ["own"]
    assert api("POST", f"/collections/{name}/alter", {"before_images": True})[0] == 200
    stream = follow(f"{query}&after={api.last.headers['X-Nexa-Token']}")
    for key in ("other", "own"):
        api("DELETE", f"/collections/{name}/{key}")
    assert stream.summary(1) == [("delete", "own", None)]


def test_before_images_are_sent_unless_declined(api, follow, name, orders):
    api("PUT", f"{orders}/a", {"n": 1})
    query = f"collection={name}&after={api.last.headers['X-Nexa-Token']}"
    shown, omitted = follow(query), follow(f"{query}&before_images=false")
    api("PATCH", f"{orders}/a", {"n": 2})
    api("DELETE", f"{orders}/a")
    assert [shown.event()["fullDocumentBeforeChange"]["n"] for _ in range(2)] == [1, 2]
    assert ["fullDocumentBeforeChange" in omitted.event() for _ in range(2)] == [False, False]


def test_a_live_query_sends_its_matches_and_resumes_among_them(api, follow, name, orders):
    api("POST", f"{orders}/bulk", [{"_id": "a", "tenant": "acme"}, {"_id": "b", "tenant": "other"}, {"_id": "c", "tenant": "acme"}])
    query = f"collection={name}&live=true&filter={ACME}"
    stream = follow(query)
    first = stream.event()
    assert (first["documentKey"]["_id"], first["cause"]) == ("a", "initial")
    streams = (stream, follow(f"{query}&resume_after={first['resume_token']}"))
    for each in streams:
        assert each.summary(2) == [("insert", "c", "initial"), ("ready", None, None)]
    for key, change in (("b", {"tenant": "acme"}), ("c", {"n": 1}), ("a", {"tenant": "other"})):
        api("PATCH", f"{orders}/{key}", change)
    for each in streams:
        assert each.summary(3) == [("insert", "b", "update"), ("update", "c", None), ("delete", "a", "update")]


def test_a_consumer_is_created_advanced_listed_and_dropped(api, follow, name):
    path, documents = f"/consumers/billing?database={name}", f"/databases/{name}/collections/c"
    api("PUT", f"{documents}/before", {})
    status, created = api("PUT", path)
    assert (status, created["created"], created["database"]) == (201, True, name) and api.last.headers["X-Nexa-Token"]
    api("POST", f"{documents}/bulk", [{"_id": key} for key in "abc"])
    assert api("PUT", path) == (200, {**created, "created": False})

    event = follow(f"database={name}&resume_after={created['resume_token']}").event()
    assert event["documentKey"] == {"_id": "a"}
    for token, moves in ((event["resume_token"], True), (created["resume_token"], False)):
        status, advanced = api("PATCH", path, {"resume_after": token})
        assert (status, advanced["advanced"], advanced["resume_token"]) == (200, moves, event["resume_token"])
    (listed,) = api("GET", f"/consumers?database={name}")[1]["consumers"]
    assert (listed["name"], listed["lost"]) == ("billing", False) and listed["lag_records"] > 0 and 0 < listed["retention_used"] < 1
    assert follow(f"database={name}&resume_after={listed['resume_token']}").keys(2) == ["b", "c"]
    assert "billing" not in [each["name"] for each in api("GET", "/consumers")[1]["consumers"]]

    end = api("PATCH", path, {"to_end": True})[1]["resume_token"]
    api("PUT", f"{documents}/d", {})
    assert follow(f"database={name}&resume_after={end}").keys(1) == ["d"]
    assert [api("DELETE", path)[1]["dropped"] for _ in range(2)] == [True, False]
    assert api("GET", f"/consumers?database={name}")[1]["consumers"] == []


def test_a_new_consumer_starts_at_a_token_or_before_the_matches_of_a_live_query(api, follow, name):
    start = follow(f"collection={name}").first["resume_token"]
    api("PUT", f"/collections/{name}/a", {})
    assert api("PUT", "/consumers/earlier", {"resume_after": start})[1]["resume_token"] == start
    token = api("PUT", "/consumers/copy", {"live": True})[1]["resume_token"]
    assert follow(f"collection={name}&live=true&resume_after={token}").summary(2) == [("insert", "a", "initial"), ("ready", None, None)]


@pytest.mark.parametrize(("method", "consumer", "body", "named"), [
    ("PUT", "new", {"resume_after": "%"}, "resume_after"), ("PUT", "new", {"resume_after": "AAAA"}, "resume_after"),
    ("PUT", "new", {"live": "maybe"}, "live"), ("PUT", "new", {"to_end": True}, "to_end"), ("PATCH", "known", {}, "resume_after"),
    ("PATCH", "known", {"live": True}, "live"), ("PATCH", "new", {"to_end": True}, "name"),
])
def test_a_bad_field_of_a_consumer_is_named(api, name, method, consumer, body, named):
    api("PUT", f"/consumers/known?database={name}")
    status, problem = api(method, f"/consumers/{consumer}?database={name}", body)
    assert (status, problem["field"]) == (400, named)
    assert [each["name"] for each in api("GET", f"/consumers?database={name}")[1]["consumers"]] == ["known"]


def test_a_reader_lists_only_the_consumers_of_their_databases_and_changes_none(make_node):
    node = make_node("node", "--http-port", "0", "--durability", "os").start()
    root = Http(node, X_API_Key=Http(node)("POST", "/users", {"username": "root", "password": "secret", "role": "admin"})[1]["api_key"])
    key = root("POST", "/users", {"username": "ann", "password": "secret", "role": "read", "databases": {"shop": "read"}})[1]["api_key"]
    ann = Http(node, X_API_Key=key)
    assert (root("PUT", "/consumers/payroll")[0], root("PUT", "/consumers/billing?database=shop")[0]) == (201, 201)
    assert (ann("GET", "/consumers?database=shop")[1]["count"], ann("GET", "/consumers")[0]) == (1, 403)
    for method, body in (("PUT", {}), ("PATCH", {"to_end": True}), ("DELETE", None)):
        assert ann(method, "/consumers/billing?database=shop", body)[0] == 403, method
    assert ann("GET", "/stats")[1]["stats"]["consumers"]["count"] == 1
    metrics = ann("GET", "/metrics")[1]
    assert (b"billing" in metrics, b"payroll" in metrics) == (True, False)


def test_server_sent_events_have_their_token_as_id_and_only_changes_are_messages(api, follow, name):
    stream = follow(f"collection={name}&heartbeat_ms=50", EventStream)
    assert stream.response.headers["Cache-Control"] == "no-store"
    assert (stream.fields["event"], stream.fields["id"], stream.fields["retry"]) == ("heartbeat", stream.first["resume_token"], "1000")
    heartbeat = stream.line()
    assert (stream.fields["event"], stream.fields["id"]) == ("heartbeat", heartbeat["resume_token"])
    api("PUT", f"/collections/{name}/a", {"n": 1})
    event = stream.event()
    assert (set(stream.fields), stream.fields["id"]) == ({"id", "data"}, event["resume_token"])
    assert event == follow(f"collection={name}&resume_after={stream.first['resume_token']}").event()


def test_last_event_id_overrides_the_position_in_the_url(api, follow, name):
    stream = follow(f"collection={name}", EventStream)
    api("POST", f"/collections/{name}/bulk", [{"_id": key} for key in "abc"])
    assert stream.keys(1) == ["a"]
    api("PUT", f"/collections/{name}/d", {})
    start, end = f"resume_after={stream.first['resume_token']}", f"after={api.last.headers['X-Nexa-Token']}"
    for position in (start, end):
        assert follow(f"collection={name}&{position}", EventStream, last_event_id=stream.fields["id"]).keys(3) == ["b", "c", "d"]
    assert follow(f"collection={name}&{start}", EventStream, last_event_id="").keys(1) == ["a"]


@pytest.mark.parametrize("last_event_id", ["not a token", "AAAA"])
def test_a_bad_last_event_id_is_refused_despite_a_good_position(api, last_event_id):
    status, problem = api("GET", "/changes?after=0:0", Accept="text/event-stream", Last_Event_ID=last_event_id)
    assert (status, problem["code"]) == (400, "BAD_REQUEST")


def test_text_with_line_breaks_stays_one_event(api, follow, name):
    stream = follow(f"collection={name}", EventStream)
    text = "one\n\nevent: end\rdata: two\r\n\r\nid: three\u2028\n"
    assert api("POST", f"/collections/{name}/bulk", [{"_id": text, text: text}, {"_id": "next"}])[0] == 201
    event = stream.event()
    assert (event["documentKey"]["_id"], event["fullDocument"][text], set(stream.fields)) == (text, text, {"id", "data"})
    assert stream.keys(1) == ["next"]


def test_a_shutdown_ends_server_sent_events_with_the_type_end(make_node):
    node = make_node("node", "--http-port", "0").start()
    stream = EventStream(node, "collection=c")
    assert node.stop() == 0
    error = stream.event()["error"]
    assert (stream.fields["event"], error["code"], stream.response.read()) == ("end", "SUBSCRIPTION_LOST", b"")


def test_an_event_source_is_redirected_when_it_reconnects_after_a_move(make_node) -> None:
    source, target = (make_node(name, "--http-port", "0").start() for name in ("source", "target"))
    query = "database=shop&collection=orders"
    Http(source)("PUT", "/databases/shop/collections/orders/before", {})
    stream = EventStream(source, query)
    move(source, target)
    Http(target)("PUT", "/databases/shop/collections/orders/after", {})
    assert (stream.event()["error"]["code"], stream.fields["event"]) == ("MOVED", "end")
    status, problem = Http(source)("GET", f"/changes?{query}", Accept="text/event-stream", Last_Event_ID=stream.fields["id"])
    assert status != 200 and problem["code"] == "MOVED"
    assert EventStream(target, query, last_event_id=stream.fields["id"]).keys(1) == ["after"]


def test_an_event_source_is_refused_after_an_error_that_resuming_would_repeat(api, link, follow, name) -> None:
    api("PUT", f"/collections/{name}/a", {"tenant": "acme"})
    start = api.last.headers["X-Nexa-Token"]
    api("DELETE", f"/collections/{name}/a")
    link.ok(wire.ALTER_COLLECTION, collection=name, before_images=True)
    query = f"collection={name}&filter={ACME}&after={start}"
    stream = follow(query, EventStream)
    assert (stream.event()["error"]["code"], stream.fields["event"]) == ("BAD_REQUEST", "end")
    assert api("GET", f"/changes?{query}", Accept="text/event-stream", Last_Event_ID=stream.fields["id"])[0] == 400
