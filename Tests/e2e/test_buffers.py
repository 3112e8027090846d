"""`max-buffers` bounds the requests and responses of all connections: large ones wait their turn, and stalled clients are evicted."""
import json
import re
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from rig import lz4block, wire
from rig.certificates import Authority
from rig.node import Node
from rig.waiting import wait_until

MiB = 1 << 20
# More than the socket buffers of a client that does not read can take.
SIZE = 6 * MiB
TEXT = "A" * SIZE
BUFFERS = 8 * MiB
READ = wire.request(wire.READ, {"collection": "large", "key": "0"})


class Server:
    """A node with two large documents, and its clients on one transport."""

    def __init__(self, node, tls):
        self.node, self.tls, self.clients = node, tls, ExitStack()

    def wire(self, **options):
        return self.clients.enter_context(self.node.wire(tls=self.tls, timeout=60, **options))

    def http(self, **options):
        return self.clients.enter_context(wire.Wire(self.node.http_port, tls=self.tls, timeout=60, **options))

    def metric(self, name):
        return int(re.search(rf"(?m)^nexadb_{name} (-?\d+)", self.node.http("/metrics")[1])[1])

    def wait_for(self, name, condition):
        wait_until(lambda: condition(self.metric(name)), name, within=60)

    def peak(self):
        return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{self.node.pid}/status").read_text())[1]) << 10

    def reset_peak(self):
        Path(f"/proc/{self.node.pid}/clear_refs").write_text("5")
        return self.peak()


@pytest.fixture(scope="module", params=["plain", "tls"])
def started(request, tmp_path_factory):
    options, tls = [], None
    if request.param == "tls":
        authority = Authority(tmp_path_factory.mktemp("authority"))
        certificate, key = authority.sign("node")[:2]
        options, tls = ["--tls-cert", str(certificate), "--tls-key", str(key)], authority.context()
    with Node(tmp_path_factory.mktemp("buffers") / "node", "--http-port", "0", "--memory", "256MiB", "--max-buffers", "8MiB",
              "--durability", "os", *options) as node:
        with node.wire(tls=tls) as client:
            for key in "01":
                assert client.ask(wire.CREATE, {"collection": "large", "data": {"_id": key, "text": TEXT}}).type == wire.SUCCESS
            small = [{"_id": str(n), "n": n} for n in range(3000)]
            assert client.ask(wire.BATCH_WRITE, {"collection": "small", "documents": small}).type == wire.SUCCESS
        yield node, tls
        assert node.stop() == 0, node.output()[-3000:]


@pytest.fixture
def server(started):
    one = Server(*started)
    with one.clients:
        yield one
    one.wait_for("buffered_bytes", lambda count: count == 0)
    assert one.metric("buffer_waiters") == 0


def together(*calls):
    with ThreadPoolExecutor(len(calls)) as pool:
        return [result.result() for result in [pool.submit(call) for call in calls]]


def count_frame(**options):
    """A large request that stores nothing."""
    return wire.request(wire.COUNT, {"collection": "large", "filters": {"_id": "0"}, "comment": TEXT}, **options)


def compressed_count_frame():
    """The same in a few kilobytes: the start as literals, and the rest as one match."""
    payload = count_frame()[wire.HEADER.size:]
    head = payload[:len(payload) - SIZE + 1]
    rest = SIZE - 1 - 5 - 4 - 15
    block = b"\xff" + lz4block.literals(head)[1:] + b"\x01\x00" + b"\xff" * (rest // 255) + bytes([rest % 255]) + b"\x50AAAAA"
    return wire.frame(wire.COUNT, struct.pack(">I", len(payload)) + block, flags=wire.COMPRESSED)


def http_request(method, path, body=b"", headers=""):
    return f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {len(body)}\r\n\r\n".encode() + body


def http_response(client):
    status, headers = int(client.input.readline().split()[1]), {}
    while line := client.input.readline().strip():
        name, _, value = line.decode().partition(": ")
        headers[name.lower()] = value
    if "content-length" in headers:
        return status, client.exactly(int(headers["content-length"]))
    body = b""
    while count := int(client.input.readline(), 16):
        body += client.exactly(count + 2)[:-2]
    return status, body


def test_clients_that_behave_are_served_in_turn(server):
    def ask(frame, **connect):
        client = server.wire()
        if connect:
            client.connect(**connect)
        client.raw(frame)
        return client.recv().value

    def stream():
        client, texts = server.wire(), []
        number = client.ask(wire.QUERY, {"collection": "large", "stream": True}).value["stream"]
        while (answer := client.recv()).type == wire.STREAM_CHUNK:
            texts += [document["text"] for document in answer.value["documents"]]
            client.send(wire.CURSOR_CREDIT, {"stream": number, "credit": 1})
        return answer.type == wire.STREAM_END and texts == [TEXT] * 2

    def http(*request):
        client = server.http()
        client.raw(http_request(*request))
        return http_response(client)

    padded = b" " * SIZE + b'{"filter": {"_id": "0"}}'
    lines = b'{"n": 1}\n' + b" " * MiB + b'{"n": 2}\n{"n": 3}\n'
    assert all(together(*2 * [
        lambda: ask(READ)["text"] == TEXT,
        lambda: [one["text"] for one in ask(wire.request(wire.MULTI_READ, {"collection": "large", "keys": ["0", "1"]}))] == [TEXT] * 2,
        lambda: [one["text"] for one in ask(wire.request(wire.QUERY, {"collection": "large"}))] == [TEXT] * 2,
        lambda: ask(count_frame())["count"] == 1,
        lambda: ask(compressed_count_frame(), features=["lz4"])["count"] == 1,
        stream,
        lambda: json.loads(http("GET", "/collections/large/0?bare=true")[1])["text"] == TEXT,
        lambda: http("GET", "/collections/large", b"", "Accept: application/x-ndjson\r\n")[1].count(b"\n") == 2,
        lambda: json.loads(http("POST", "/collections/large/count", padded)[1])["count"] == 1,
        lambda: json.loads(http("POST", "/collections/lines/bulk", lines, "Content-Type: application/x-ndjson\r\n")[1])["count"] == 3,
    ]))


def test_responses_that_nobody_reads_are_not_made(server):
    before, count = server.reset_peak(), 30
    for _ in range(count):
        server.wire(receive_buffer=4096).raw(READ)
    server.wait_for("buffer_waiters", lambda waiters: waiters >= count - 5)
    assert server.metric("buffered_bytes") <= BUFFERS + SIZE + MiB
    assert server.wire().ask(wire.READ, {"collection": "small", "key": "7"}).value["n"] == 7
    # Each pool thread may hold one response for a moment. All of them would be 180 MiB.
    assert server.peak() - before < 80 * MiB


def test_streams_that_have_waited_for_memory_release_their_room_on_disconnect(server):
    clients = [server.wire(receive_buffer=4096) for _ in range(12)]
    for client in clients:
        client.send(wire.QUERY, {"collection": "large", "stream": True, "timeout_ms": 600_000})
    server.wait_for("buffer_waiters", lambda waiters: waiters > 0)
    for client in clients:
        client.close()
    server.wait_for("buffered_bytes", lambda count: count == 0)


def test_stalled_clients_are_evicted_for_those_that_wait(server):
    evicted = server.metric("connections_evicted_total")
    # The two kinds of connection swap roles on the two transports.
    if server.tls:
        sender, reader = server.wire(), server.http(receive_buffer=4096)
        half, read = count_frame()[:SIZE // 2], http_request("GET", "/collections/large/0")
    else:
        sender, reader = server.http(), server.wire(receive_buffer=4096)
        half, read = http_request("POST", "/collections/large/count", b" " * SIZE)[:SIZE // 2], READ
    sender.raw(half)
    reader.raw(read)
    reader.exactly(1)

    def ask(frame):
        client = server.wire()
        client.raw(frame)
        return client.recv().type

    assert together(*3 * [lambda: ask(READ), lambda: ask(count_frame())]) == [wire.SUCCESS] * 6
    assert server.metric("connections_evicted_total") >= evicted + 2
    assert "connection evicted" in server.node.output()
    if server.tls:
        error = sender.recv()
        assert (error.code, error.value["setting"]) == ("OVERLOADED", "max-buffers")
    else:
        status, body = http_response(sender)
        assert status == 429 and b"max-buffers" in body


def test_a_request_that_waits_for_room_can_end(server):
    holder = server.wire(receive_buffer=4096)
    holder.raw(READ)
    holder.exactly(1)
    client = server.wire()
    client.send(wire.READ, {"collection": "large", "key": "0"}, request_id=1)
    server.wait_for("buffer_waiters", lambda waiters: waiters == 1)
    assert client.ask(wire.CANCEL, {"request_id": 1}).value == {"cancelled": True}
    assert client.recv().code == "CANCELLED"
    assert client.ask(wire.QUERY, {"collection": "large", "timeout_ms": 100}).code == "TIMEOUT"
    client.raw(READ)
    server.wait_for("buffer_waiters", lambda waiters: waiters == 1)
    client.close()
    server.wait_for("buffer_waiters", lambda waiters: waiters == 0)
    assert server.metric("buffered_bytes") > MiB, "the holder has not been evicted for it"


def test_subscribers_receive_large_events_in_turn(server):
    subscribers = [server.wire() for _ in range(4)]
    for subscriber in subscribers:
        assert subscriber.ask(wire.SUBSCRIBE_CHANGES, {"collection": "events"}).type == wire.SUCCESS
    documents = [{"_id": "a"}, {"_id": "b", "text": TEXT}, {"_id": "c"}, {"_id": "d", "text": TEXT[:MiB]}]

    def write():
        return server.wire().ask(wire.BATCH_WRITE, {"collection": "events", "documents": documents}).type

    def events(subscriber):
        found = [subscriber.recv().value["fullDocument"] for _ in documents]
        return [(one["_id"], len(one.get("text", ""))) for one in found]

    written, *received = together(write, *[lambda one=one: events(one) for one in subscribers])
    assert written == wire.SUCCESS
    assert received == [[("a", 0), ("b", SIZE), ("c", 0), ("d", MiB)]] * 4


@pytest.mark.parametrize("pipelined", [80 << 10, 64 * MiB], ids=["FIN arrives", "FIN is stuck"])
def test_a_disconnect_is_noticed_while_the_connection_is_not_read(server, pipelined):
    def operations():
        return [one for one in observer.ask(wire.LIST_OPERATIONS, {}).value["operations"] if one["type"] == "AGGREGATE"]

    observer, client = server.wire(), server.wire()
    spread = [{"$set": {"a": list(range(1000))}}, {"$unwind": "$a"}]
    client.send(wire.AGGREGATE, {"collection": "small", "pipeline": [*spread * 3, {"$count": "n"}], "timeout_ms": 600_000})
    wait_until(operations, "the aggregation runs")
    client.socket.settimeout(0.1)
    pings = wire.request(wire.PING, {}) * 800
    try:
        for _ in range(pipelined // len(pings)):
            client.raw(pings)
    except TimeoutError:
        pass
    client.close()
    wait_until(lambda: not operations(), "the aggregation ends", within=10)


def test_a_request_waits_for_room_until_the_request_timeout(make_node):
    # Loaded without the short timeout, which one slow sync would exceed.
    with make_node("node") as node, node.wire() as client:
        pairs = [{"a": list(range(3000)), "b": list(range(3000))}] * 200
        assert client.ask(wire.BATCH_WRITE, {"collection": "pairs", "documents": pairs}).type == wire.SUCCESS
    node = make_node("node", "--http-port", "0", "--max-buffers", "8MiB", "--request-timeout", "1s").start()
    # Each holds all room for input until it times out, so most of them cannot get their turn.
    pipeline = [{"$match": {"pad": {"$ne": TEXT}}}, {"$unwind": "$a"}, {"$unwind": "$b"}, {"$count": "n"}]

    def ask(port, data):
        with wire.Wire(port, timeout=60) as client:
            with suppress(BrokenPipeError, ConnectionResetError):
                client.raw(data)
            return client.socket.recv(4096)

    binary = wire.request(wire.AGGREGATE, {"collection": "pairs", "pipeline": pipeline})
    responses = together(*5 * [lambda: ask(node.port, binary)])
    assert all(b"TIMEOUT" in each or b"OVERLOADED" in each for each in responses), responses
    assert any(b"OVERLOADED" in each and b"max-buffers" in each for each in responses)
    text = http_request("POST", "/collections/pairs/aggregate", json.dumps({"pipeline": pipeline}).encode())
    assert b"HTTP/1.1 429" in [each[:12] for each in together(*5 * [lambda: ask(node.http_port, text)])]
