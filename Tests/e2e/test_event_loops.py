"""No connection waits for another one's sync, patterns, pipeline or handshake."""
import contextlib
import os
import random
import select
import signal
import socket
import struct
import time

import pytest

from rig import wire
from rig.certificates import Authority
from rig.faults import without_system_call
from rig.gateway import Http
from rig.gray import STALL_SECONDS, gray_box
from rig.node import metric, take_stalls
from rig.pagecache import needs_compiler
from rig.plain import ask
from rig.waiting import wait_until

COSTLY_PATTERN = "a[ab]{900}c"


def reset(link):
    link.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    link.close()


def has_response(link):
    return bool(select.select([link.socket], [], [], 0)[0])


@needs_compiler
def test_a_sync_that_stalls_on_the_event_loop_blocks_no_reader(make_node, tmp_path):
    env, knobs = gray_box(tmp_path, "node")
    node = make_node("node", "--threads", "1", "--http-port", "0", env=env).start()
    with node.wire() as writer, node.wire() as reader:
        ask(writer, wire.CREATE, data={"_id": "a", "n": 0})
        count = 0

        def increment():
            nonlocal count
            writer.send(wire.UPDATE, {"collection": "c", "key": "a", "updates": {"$inc": {"n": 1}}})
            count += 1

        def syncs_inline():
            before = metric(node, "nexadb_inline_syncs_total")
            for _ in range(50):
                increment()
                assert writer.recv().type == wire.SUCCESS
            return metric(node, "nexadb_inline_syncs_total") == before + 50

        # Twice, so that each of the loop's threads takes over once.
        for _ in range(2):
            if not any(syncs_inline() for _ in range(100)):
                pytest.skip("this disk is too slow for syncs on an event loop")
            knobs[0] = STALL_SECONDS * 1000
            received = metric(node, "nexadb_bytes_received_total")
            increment()
            wait_until(lambda: metric(node, "nexadb_bytes_received_total") > received)  # noqa: B023
            assert ask(reader, wire.READ, key="a")["n"] == count - 1
            assert not has_response(writer)
            knobs[0] = 0
            assert writer.recv().type == wire.SUCCESS
            assert ask(reader, wire.READ, key="a")["n"] == count
    assert metric(node, "nexadb_inline_sync_takeovers_total") > 0
    assert node.stop() == 0


@needs_compiler
def test_a_sync_that_stalls_on_an_http_loop_blocks_no_reader_and_no_probe(make_node, tmp_path):
    env, knobs = gray_box(tmp_path, "node")
    node = make_node("node", "--threads", "1", "--http-port", "0", env=env).start()
    writer = Http(node)

    def syncs_inline():
        before = metric(node, "nexadb_inline_syncs_total")
        assert all(writer("POST", "/collections/c", {})[0] == 201 for _ in range(50))
        return metric(node, "nexadb_inline_syncs_total") == before + 50

    # Twice, so that each of the loop's threads takes over once.
    for key in "ab":
        if not any(syncs_inline() for _ in range(100)):
            pytest.skip("this disk is too slow for syncs on an event loop")
        knobs[0] = STALL_SECONDS * 1000
        applied = node.status()["engine"]["applied_lsn"]
        writer.connection.request("PUT", f"/collections/c/{key}", "{}")
        wait_until(lambda: node.status()["engine"]["applied_lsn"] > applied)  # noqa: B023
        assert Http(node)("GET", f"/collections/c/{key}")[0] == 404
        assert metric(node, "nexadb_http_connections") > 0
        assert not select.select([writer.connection.sock], [], [], 0)[0]
        knobs[0] = 0
        response = writer.connection.getresponse()
        assert response.status == 201 and response.read()
    assert metric(node, "nexadb_inline_sync_takeovers_total") > 0
    assert node.stop() == 0


@needs_compiler
def test_a_slow_disk_is_synced_by_the_log_thread(make_node, tmp_path):
    env, knobs = gray_box(tmp_path, "node")
    node = make_node("node", env=env).start()
    knobs[0] = 5
    with node.wire() as link:
        for number in range(40):
            ask(link, wire.CREATE, data={"n": number})
    assert metric(node, "nexadb_inline_syncs_total") <= 3


@pytest.mark.parametrize("schema", [{"pattern": COSTLY_PATTERN}, {"patternProperties": {COSTLY_PATTERN: {}}, "required": ["x"]}])
def test_a_costly_validator_leaves_the_event_loop_and_times_out(node, name, schema):
    text = "".join(random.Random(1).choices("ab", k=15_000))
    with node.wire() as writer, node.wire() as other:
        ask(writer, wire.CREATE_COLLECTION, collection=name,
            validator={"$jsonSchema": {"properties": {"a": {"allOf": [{"not": {"allOf": [schema]}}] * 100}}}})
        value = text if "pattern" in schema else {text: 1, "x": 1}
        if "pattern" not in schema:
            ask(writer, wire.ALTER_COLLECTION, collection=name, validator={"$jsonSchema": {"properties": {"a": {"allOf": [schema] * 100}}}})
        writer.send(wire.CREATE, {"collection": name, "data": {"a": value}, "timeout_ms": 100})
        assert other.ask(wire.PING, {}).type == wire.PONG
        assert writer.recv().code == "TIMEOUT"
        if "pattern" in schema:
            refused = writer.ask(wire.CREATE, {"collection": name, "data": {"a": "a" * (3 << 20)}})
            assert refused.code == "TOO_LARGE" and "validator" in refused.value["error"]


def test_costly_validators_do_not_occupy_the_threads_of_large_writes(make_node):
    node = make_node("node", "--workers", "1").start()
    text = "".join(random.Random(1).choices("ab", k=15_000))
    with node.wire() as costly, node.wire() as other:
        ask(costly, wire.CREATE_COLLECTION, collection="v",
            validator={"$jsonSchema": {"properties": {"a": {"allOf": [{"not": {"pattern": COSTLY_PATTERN}}] * 500}}}})
        jobs = metric(node, "nexadb_pool_jobs_total")
        costly.send(wire.BATCH_WRITE, {"collection": "v", "documents": [{"a": text}] * 20})
        wait_until(lambda: metric(node, "nexadb_pool_jobs_total") > jobs)
        assert ask(other, wire.BATCH_WRITE, documents=[{"n": 1}] * 5_000)["count"] == 5_000
        assert not has_response(costly)
        reset(costly)
        # A write that starts again is applied once.
        ask(other, wire.CREATE_COLLECTION, collection="w", validator={"$jsonSchema": {"properties": {"a": {"pattern": "^(x{40})*$"}}}})
        assert ask(other, wire.BATCH_WRITE, collection="w", documents=[{"a": ""}] * 99 + [{"a": "x" * 400_000}])["count"] == 100
        assert ask(other, wire.COUNT, collection="w")["count"] == 100


@needs_compiler
def test_a_transaction_does_not_wait_for_the_sync_of_another_on_its_connection(make_node, tmp_path):
    env, knobs = gray_box(tmp_path, "node")
    node = make_node("node", env=env).start()
    with node.wire() as link:
        link.connect(dialect="plain", features=["transactions", "request_id"])
        ask(link, wire.CREATE, data={"_id": "a", "n": 0})
        knobs[0] = STALL_SECONDS * 1000
        update = {"collection": "c", "key": "a", "updates": {"$inc": {"n": 1}}}
        requests = [(wire.BEGIN, {"txn": 1}), (wire.UPDATE, {**update, "txn": 1}), (wire.COMMIT, {"txn": 1}),
                    (wire.READ, {"collection": "c", "key": "a"}), (wire.BEGIN, {"txn": 2, "read_only": True}),
                    (wire.BEGIN, {"txn": 3}), (wire.READ, {"collection": "c", "key": "a", "txn": 3})]
        link.raw(b"".join(wire.request(*request, request_id=number) for number, request in enumerate(requests)))
        early = {response.request_id: response for response in (link.recv() for _ in range(4))}
        assert set(early) == {0, 1, 5, 6} and early[6].value["n"] == 1
        assert not has_response(link)
        knobs[0] = 0
        assert [(response.request_id, response.type) for response in (link.recv() for _ in range(3))] == [(n, wire.SUCCESS) for n in (2, 3, 4)]


def test_a_pipeline_of_costly_requests_yields_and_keeps_its_order(node, name):
    """The bound on a loop's CPU time (conftest.py) fails this test if the pipeline runs in one turn."""
    with node.wire(timeout=60) as link:
        ask(link, wire.CREATE, collection=name, data={"_id": "a", "n": 0, "list": list(range(10_000))})
        update = {"collection": name, "key": "a", "updates": {"$inc": {"n": 1}, "$pull": {"list": -1}}, "return": "id"}
        link.raw(wire.request(wire.UPDATE, update) * 700 + wire.request(wire.READ, {"collection": name, "key": "a"}))
        link.socket.shutdown(socket.SHUT_WR)
        assert [link.recv().type for _ in range(700)] == [wire.SUCCESS] * 700
        assert link.recv().value["n"] == 700


def test_a_stall_is_counted_and_logged_with_its_cpu_time(make_node):
    node = make_node("node").start()
    with node.wire(timeout=60) as link:
        ask(link, wire.CREATE, data={"_id": "a", "list": list(range(10_000))})
        update = wire.request(wire.UPDATE, {"collection": "c", "key": "a", "updates": {"$pull": {"list": -1}}, "return": "id"})

        def stall():
            link.raw(update * 300)
            link.recv()
            node.freeze()
            time.sleep(0.12)  # the fault, not a wait
            node.thaw()
            assert all(link.recv().type == wire.SUCCESS for _ in range(299))
            return metric(node, "nexadb_event_loop_stalls_total") > 0

        wait_until(stall)
    assert any("event loop stalled" in line for line in take_stalls(-1))


def test_tls_clients_are_served_by_the_epoll_loops(make_node, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.sign("node")
    node = make_node("node", "--tls-cert", str(certificate), "--tls-key", str(key)).start()
    big = "x" * (6 << 20)
    with node.wire(tls=authority.context(), receive_buffer=4096) as slow, node.wire(tls=authority.context()) as other:
        ask(other, wire.CREATE, data={"_id": "big", "text": big})
        slow.raw(wire.request(wire.READ, {"collection": "c", "key": "big"}) * 2 + wire.request(wire.DISCONNECT, {}))
        assert other.ask(wire.PING, {}).type == wire.PONG
        assert [slow.recv().value["text"] == big for _ in range(2)] == [True, True]
    assert metric(node, "nexadb_tls_handshakes_total") == 2


@pytest.mark.parametrize("case", ["plaintext", "tls", "io_uring_setup", "io_uring_enter", "threads"])
def test_sockets_that_are_ready_together_get_every_response_in_order(make_node, tmp_path, case):
    """The node is frozen while requests arrive, so that one turn reads them all."""
    authority = Authority(tmp_path)
    certificate, key = authority.sign("node")
    flags = {"tls": ["--tls-cert", str(certificate), "--tls-key", str(key)], "threads": ["--disk-reads", "threads"]}.get(case, [])
    node = make_node("node", "--threads", "1", *flags, wrapper=without_system_call(case) if "uring" in case else None).start()
    tls = authority.context() if case == "tls" else None
    text = "x" * 3_500
    with contextlib.ExitStack() as stack:
        probe, *links = (stack.enter_context(node.wire(tls=tls, receive_buffer=4096)) for _ in range(41))

        def at_once(links, request):
            os.kill(node.pid, signal.SIGSTOP)
            for number, link in enumerate(links):
                link.raw(request(number))
            node.thaw()

        # More sockets than a batch has, one reset, and more input than a share of the buffer.
        at_once(links, lambda n: wire.request(wire.CREATE, {"collection": "c", "data": {"_id": str(n), "text": text}, "return": "id"}))
        reset(links.pop(7))
        assert [link.recv().type for link in links] == [wire.SUCCESS] * 39
        at_once(links, lambda n: wire.request(wire.CREATE, {"collection": "c", "data": {"_id": f"big{n}", "text": f"{n:5}" * 8_000}}))
        assert [link.recv().value["text"] for link in links] == [f"{n:5}" * 8_000 for n in range(39)]

        # Clients that reset their connections while a write and a request behind it are pending.
        update = wire.request(wire.UPDATE, {"collection": "c", "key": "0", "updates": {"$inc": {"n": 1}}})
        for _ in range(20):
            leaving = [node.wire(tls=tls) for _ in range(8)]
            at_once(leaving, lambda _: update + wire.request(wire.PING, {}) * 2_000)
            for link in leaving:
                reset(link)

        # Clients that read nothing until their sockets are full, and then disconnect.
        slow, count, sent = links[:5], 1_500, metric(node, "nexadb_bytes_sent_total")
        for turn in range(count):
            at_once(slow, lambda n: wire.request(wire.READ, {"collection": "c", "key": str((n + turn) % 7)}))  # noqa: B023
            assert probe.ask(wire.PING, {}).type == wire.PONG
        at_once(slow, lambda _: wire.request(wire.DISCONNECT, {}))
        assert metric(node, "nexadb_bytes_sent_total") - sent < len(slow) * count * len(text)
        for n, link in enumerate(slow):
            assert [link.recv().value["_id"] for _ in range(count)] == [str((n + turn) % 7) for turn in range(count)]
    assert (metric(node, "nexadb_socket_batches_total") > 0) == ("disk_reads=io_uring" in node.output())
    assert node.stop() == 0


def test_a_limit_without_an_index_returns_the_ends_of_a_collection(make_node):
    """The event loop tries these, and leaves cold blocks, large documents and long runs of tombstones to the pool."""
    node = make_node("node").start()
    documents = [{"_id": number, "pad": "p" * (100_000 if number % 20_000 == 10_003 else 10)} for number in range(40_000)]

    def check(link, present):
        for direction, skip in ((1, 0), (-1, 0), (1, 7), (-1, 7)):
            found = ask(link, wire.QUERY, sort={"_id": direction}, skip=skip, limit=20)
            assert [(each["_id"], each["pad"]) for each in found] == [(each["_id"], each["pad"]) for each in present[::direction][skip:skip + 20]]

    with node.wire() as link:
        for start in range(0, len(documents), 1000):
            ask(link, wire.BATCH_WRITE, documents=documents[start:start + 1000])
        check(link, documents)
        ask(link, wire.DELETE_BY_FILTER, filters={"$or": [{"_id": {"$lt": 10_000}}, {"_id": {"$gt": 30_010}}]}, many=True)
        check(link, documents[10_000:30_011])
    node.stop()
    with node.start().wire() as link:
        check(link, documents[10_000:30_011])
