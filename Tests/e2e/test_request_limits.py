"""Long requests end with their client, their deadline or a kill, and take turns for work memory."""
import collections
import socket

import pytest

from rig import wire
from rig.background import Background
from rig.certificates import Authority
from rig.transaction_link import Link
from rig.waiting import wait_until

LIST_OPERATIONS, KILL_OPERATION = 0x34, 0x35
# 1.8 billion rows, which outlasts every test.
ENDLESS = {"collection": "pairs", "pipeline": [{"$unwind": "$a"}, {"$unwind": "$b"}, {"$count": "n"}]}


def operations(link):
    return link.ok(LIST_OPERATIONS)["operations"]


def load_pairs(link):
    link.ok(wire.BATCH_WRITE, collection="pairs", documents=[{"a": list(range(3000)), "b": list(range(3000))}] * 200)


@pytest.mark.parametrize("transport", ["tcp", "tls"])
def test_a_closed_connection_ends_its_read_and_a_half_closed_one_gets_its_response(make_node, tmp_path, transport):
    if transport == "tls":
        authority = Authority(tmp_path)
        certificate, key = authority.sign("node")
        node, tls = make_node("node", "--tls-cert", str(certificate), "--tls-key", str(key)).start(), authority.context()
    else:
        node, tls = make_node("node").start(), None
    with node.wire(tls=tls) as watcher:
        load_pairs(watcher)
        with node.wire(tls=tls) as link:
            link.send(wire.AGGREGATE, ENDLESS)
            wait_until(lambda: operations(watcher))
        wait_until(lambda: not operations(watcher), within=10)
        with node.wire(tls=tls) as link:
            link.send(wire.AGGREGATE, ENDLESS)
            socket.socket.shutdown(link.socket, socket.SHUT_WR)
            (running,) = wait_until(lambda: [each for each in operations(watcher) if each["age_ms"] > 100])
            assert watcher.ok(KILL_OPERATION, operation=running["id"]) == {"killed": True}
            answer = link.recv()
            assert (answer.code, answer.value["error"]) == ("CANCELLED", "The request was killed (KILL_OPERATION)")


def test_request_timeout_ends_a_stream_that_produces_nothing_but_not_one_that_is_slow(make_node):
    with make_node("node") as node, node.wire() as link:
        load_pairs(link)
    with make_node("node", "--request-timeout", "1s").start().wire() as link:
        answer = link.ask(wire.AGGREGATE, {**ENDLESS, "stream": True})
        assert answer.code == "TIMEOUT" and "request-timeout" in answer.value["error"]
        # A row for every 3,000 examined, and a chunk that never fills: rows arrive for longer than the timeout.
        sparse = [{"$unwind": "$a"}, {"$unwind": "$b"}, {"$match": {"b": 0}}, {"$project": {"_id": 0, "none": 1}}]
        link.send(wire.AGGREGATE, {"collection": "pairs", "pipeline": sparse, "stream": True, "batch_size": 100_000})
        stream = link.recv().value["stream"]
        link.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 100})
        for _ in range(6):
            chunk = link.recv()
            assert chunk.type == wire.STREAM_CHUNK and chunk.value["documents"], chunk


def test_request_timeout_ends_a_stream_that_new_connections_keep_from_the_pool(make_node):
    with make_node("node") as node, node.wire() as link:
        load_pairs(link)
    node, others = make_node("node", "--request-timeout", "1s", "--workers", "1").start(), collections.deque()

    def flood():
        while not background.done.is_set():
            others.append(node.wire())
            others[-1].send(wire.AGGREGATE, ENDLESS)
            if len(others) > 200:
                others.popleft().close()
        for other in others:
            other.close()

    with node.wire() as link:
        sparse = [{"$unwind": "$a"}, {"$unwind": "$b"}, {"$match": {"b": 0}}, {"$project": {"_id": 0, "none": 1}}]
        link.send(wire.AGGREGATE, {"collection": "pairs", "pipeline": sparse, "stream": True, "batch_size": 100_000})
        stream = link.recv().value["stream"]
        with node.wire() as observer:
            wait_until(lambda: [each["state"] for each in operations(observer)] == ["idle"], "the end of its first credit")
        with (background := Background(flood)):
            wait_until(lambda: len(others) >= 200, "a long queue")
            link.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 10_000})
            while (response := link.recv()).type == wire.STREAM_CHUNK:
                pass
    assert response.code == "TIMEOUT", response


def test_a_short_query_passes_many_endless_ones(make_node):
    node = make_node().start()
    with node.wire() as other:
        load_pairs(other)
        links = [node.wire() for _ in range(8)]
        for link in links:
            link.connect(features=["request_id"])
            for number in range(8):
                link.send(wire.AGGREGATE, ENDLESS, request_id=number + 1)
        wait_until(lambda: len(operations(other)) == 64)
        assert other.ok(wire.COUNT, collection="pairs", filters={"a": 0})["count"] == 200
        assert len(operations(other)) == 64
        for link in links:
            link.close()
        wait_until(lambda: not operations(other), within=10)


def test_an_update_that_waits_for_memory_reports_its_progress_at_its_deadline(make_node):
    node = make_node("node", "--memory", "256MiB", "--durability", "os", "--transaction-timeout", "10m").start()
    with node.wire() as link, Link(node) as holder:
        link.ok(wire.BATCH_WRITE, collection="c", documents=[{"_id": f"a{n:03}"} for n in range(256)])
        link.ok(wire.CREATE, collection="c", data={"_id": "z", "text": "x" * (15 << 20)})
        # Open transactions leave less work memory than the last document needs.
        while link.ok(LIST_OPERATIONS)["memory"]["granted_bytes"] < 58 << 20:
            holder.begin().put("c", "held", text="x" * (1 << 20))
        update = {"collection": "c", "filters": {}, "updates": {"$inc": {"n": 1}}, "many": True}
        progress = link.ok(wire.UPDATE_BY_FILTER, **update, timeout_ms=1_000)
        assert not progress["done"] and progress["next"] == f"a{progress['modified'] - 1:03}"
        assert len(link.ok(wire.QUERY, collection="c", filters={"n": 1}, limit=1_000)) == progress["modified"]


def test_idle_streams_are_spooled_when_a_request_waits_for_their_memory(make_node):
    node = make_node("node", "--memory", "256MiB", "--durability", "os").start()
    count = 2_400
    with node.wire(timeout=60) as link:
        for start in range(0, count, 400):
            link.ok(wire.BATCH_WRITE, collection="c", documents=[{"n": n, "text": "x" * 10_000} for n in range(start, start + 400)])
        streams = []
        for _ in range(2):
            reader = node.wire(timeout=60)
            reader.send(wire.QUERY, {"collection": "c", "sort": {"n": -1}, "stream": True, "batch_size": 10})
            streams.append((reader, reader.recv().value["stream"]))
        held = wait_until(lambda: (now := operations(link)) and all(each["state"] == "idle" for each in now) and now)
        assert [each["memory_bytes"] > 20 << 20 for each in held] == [True, True]
        # The result and its copy need 30 MiB, which the two sorts do not leave.
        assert len(link.ok(wire.QUERY, collection="c", limit=1_500, stream=False)) == 1_500
        wait_until(lambda: any(each["temporary_bytes"] > 20 << 20 and each["memory_bytes"] < 2 << 20 for each in operations(link)))
        for reader, stream in streams:
            reader.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 10_000})
            numbers = []
            while (answer := reader.recv()).type == wire.STREAM_CHUNK:
                assert len(answer.value["documents"]) <= 10
                numbers += [document["n"] for document in answer.value["documents"]]
            assert (answer.type, answer.value["count"]) == (wire.STREAM_END, count)
            assert numbers == list(reversed(range(count)))
            reader.close()
        wait_until(lambda: not any(link.ok(LIST_OPERATIONS)["memory"][name] for name in ("granted_bytes", "temporary_bytes")))
