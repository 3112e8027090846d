#!/usr/bin/env python3
"""A node or a cluster that misbehaves in one way per run, for testing clients.

    hostile.py SCENARIO        listens on 127.0.0.1, prints `port N...` with the port of each seed,
                               then answers each line on stdin with a line of JSON:
                               {"accepted": connections so far, "open": connections now, "requests": requests so far}
    hostile.py SCENARIO DIR    the same with TLS, and DIR/node.pem and DIR/node.key, however weak

It answers CONNECT, BIND, STATUS and PING correctly and does not count them, unless the scenario is about CONNECT: clients send
them by themselves, before or after the request under test. Its reaction to other requests is described in SCENARIOS and
CLUSTERS. It ends at the end of its standard input. It needs only Python's standard library.
"""
import json
import os
import random
import socket
import ssl
import struct
import sys
import threading
import time

HEADER = struct.Struct(">4sBBHI")
CONNECT, CREATE, READ, QUERY, PING, BIND, CANCEL, STATUS, CURSOR_CREDIT = 0x01, 0x02, 0x03, 0x06, 0x09, 0x2E, 0x2B, 0x2C, 0x2D
BATCH_WRITE, SUBSCRIBE_CHANGES, DELETE_BY_FILTER, CHANGE_EVENT = 0x08, 0x30, 0x33, 0x90
SUCCESS, ERROR, STREAM_START, STREAM_CHUNK, PONG = 0x81, 0x82, 0x85, 0x86, 0x88
REQUEST_ID, TOKEN, COMPRESSED = 1, 2, 4
MAX_FRAME = 16 << 20
FEATURES = ["request_id", "token", "stream", "compact", "duplicate", "op_id", "guard", "traceparent", "transactions", "collation"]


def pack(value) -> bytes:
    """Encodes the values that this file sends as MessagePack: short texts and bytes, small lists and maps, integers, booleans, nil."""
    if value is None:
        return b"\xc0"
    if isinstance(value, bool):
        return b"\xc3" if value else b"\xc2"
    if isinstance(value, int):
        return struct.pack(">Bq", 0xD3, value)
    if isinstance(value, str):
        raw = value.encode()
        return struct.pack(">BH", 0xDA, len(raw)) + raw
    if isinstance(value, bytes):
        return struct.pack(">BH", 0xC5, len(value)) + value
    if isinstance(value, list):
        return struct.pack(">BH", 0xDC, len(value)) + b"".join(map(pack, value))
    return struct.pack(">BH", 0xDE, len(value)) + b"".join(pack(k) + pack(v) for k, v in value.items())


class Request:
    """A frame from a client; `id` is None if it has none."""

    def __init__(self, message_type, flags, body):
        self.type = message_type
        self.flags = flags
        self.body = body
        self.id = struct.unpack_from(">I", body)[0] if flags & REQUEST_ID else None

    def prefix(self):
        """The flags of a correct response, and the bytes before its payload."""
        flags, prefix = 0, b""
        if self.id is not None:
            flags, prefix = REQUEST_ID, struct.pack(">I", self.id)
        if self.flags & TOKEN:
            flags, prefix = flags | TOKEN, prefix + struct.pack(">QQ", 1, 7)
        return flags, prefix

    def answer(self, payload, message_type=SUCCESS, flags=0):
        """A correct frame with `payload`, which is encoded unless it is bytes."""
        payload = payload if isinstance(payload, bytes) else pack(payload)
        own, prefix = self.prefix()
        return HEADER.pack(b"NEXA", 1, message_type, own | flags, len(prefix) + len(payload)) + prefix + payload


class Line:
    """A connection of a client."""

    def __init__(self, peer, node):
        self.peer, self.node = peer, node
        self.held = []
        self.is_fresh = True

    def read(self, count):
        data = bytearray()
        while len(data) < count:
            part = self.peer.recv(count - len(data))
            if not part:
                raise ConnectionError
            data += part
        return bytes(data)

    def request(self):
        magic, version, message_type, flags, length = HEADER.unpack(self.read(HEADER.size))
        if magic != b"NEXA" or version != 1 or length > MAX_FRAME:
            raise ConnectionError
        return Request(message_type, flags, self.read(length))

    def is_first(self):
        """True when it is called for the first time."""
        was_fresh, self.is_fresh = self.is_fresh, False
        return was_fresh

    def send(self, data):
        self.peer.sendall(data)

    def reset(self):
        """Ends the connection with RST."""
        self.peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        raise ConnectionError

    def greet(self, request):
        node = self.node
        if request.type == CONNECT:
            time.sleep(node.delay)
            self.send(request.answer({
                "status": "connected", "server": "NexaDB", "version": "1.1.0", "authenticated": True, "username": "anonymous", "role": "admin",
                "node_id": node.address, "role_in_cluster": node.role, "cluster_id": node.cluster,
                "leader": node.address if node.role == "leader" else None, "epoch": node.epoch, "lsn": 7, "dialect": "plain",
                "features": FEATURES, "max_frame": MAX_FRAME, "durability": "disk", "op_id_window_s": 600, **node.greeting}))
        elif request.type == STATUS:
            self.send(request.answer(node.status()))
        elif request.type == PING:
            self.send(request.answer({"status": "ok"}, PONG))
        else:
            self.send(request.answer(pack(0)))

    def proper(self, request):
        """Sends the correct response to a request; documents have the fields of `DOCUMENT`."""
        if request.type not in (CANCEL, CURSOR_CREDIT):
            self.send(request.answer(document(request)))


def document(request):
    """A document with the id of its request, which shows whether a client assigns responses to the wrong requests."""
    return {"_id": "k", "id": "k", "answers": request.id if request.id is not None else -1}


def hold(line, request):
    """Sends nothing more until the client closes the connection."""
    while line.peer.recv(1 << 16):
        pass
    raise ConnectionError


def half(data, count):
    """Sends the first `count` bytes of the result of `data`, and then nothing more."""
    def act(line, request):
        line.send(data(request)[:count])
        hold(line, request)
    return act


def raw(data):
    """Sends the result of `data`, and then nothing more."""
    def act(line, request):
        line.send(data(request))
        hold(line, request)
    return act


def header(message_type=SUCCESS, magic=b"NEXA", version=1, length=0, flags=None):
    def make(request):
        own, prefix = request.prefix()
        return HEADER.pack(magic, version, message_type, own if flags is None else flags, length) + prefix
    return make


def payload(data, message_type=SUCCESS, flags=0):
    return raw(lambda request: request.answer(data, message_type, flags))


def close_in_answer(line, request):
    line.send(request.answer(document(request))[:20])
    raise ConnectionError


def reset_in_answer(line, request):
    line.send(request.answer(document(request))[:20])
    time.sleep(0.05)
    line.reset()


def close(line, request):
    raise ConnectionError


def noise(line, request):
    source = random.Random(int(os.environ.get("NEXA_TEST_SEED", "1")))
    for _ in range(64):
        line.send(source.randbytes(1024))
    hold(line, request)


def first_is_forgotten(line, request):
    """Never answers the first request for a document, but all others correctly."""
    if not line.is_first():
        line.proper(request)


def first_is_late(line, request):
    """Answers the first request for a document after the second."""
    # A slow client also cancels its own status polls.
    if request.type == CANCEL:
        return
    if line.is_first():
        line.held.append(request)
        return
    line.proper(request)
    while line.held:
        line.proper(line.held.pop())


def twice(line, request):
    """Sends every response twice."""
    line.proper(request)
    line.proper(request)


def stranger(line, request):
    """Sends a response to a request that does not exist, and then the correct one."""
    other = Request(request.type, request.flags, struct.pack(">I", (request.id or 0) + 1_000_000))
    line.send(other.answer(document(other)))
    line.proper(request)


def last_words(line, request):
    """Sends a correct response together with the end of the connection."""
    words = pack({"code": "SHUTTING_DOWN", "error": "The node is stopping"})
    line.send(request.answer(document(request)) + HEADER.pack(b"NEXA", 1, ERROR, 0, len(words)) + words)
    raise ConnectionError


def drip(line, request):
    """Sends a correct response, one byte at a time."""
    for byte in request.answer(document(request)):
        line.send(bytes([byte]))
        time.sleep(0.002)


def endless(line, request):
    """Sends a stream that never ends and ignores credit."""
    if request.type != QUERY:
        return
    line.send(request.answer({"stream": 1, "database": "default", "collection": "c"}, STREAM_START))
    documents = [{"_id": "k", "text": "x" * 1000}] * 64
    chunk = request.answer({"stream": 1, "documents": documents}, STREAM_CHUNK)
    while True:
        line.send(chunk)


def in_parts(line, request):
    """Deletes five documents in three requests, each of which has to continue after the previous one."""
    if request.type != DELETE_BY_FILTER:
        return line.proper(request)
    if b"\xabstart_after\xa2k4" in request.body:
        answer = {"deleted": 1, "done": True}
    elif b"\xabstart_after\xa2k2" in request.body:
        answer = {"deleted": 2, "done": False, "next": "k4"}
    else:
        answer = {"deleted": 2, "done": False, "next": "k2"}
    line.send(request.answer(answer))


def refuse(code, text, **details):
    """Answers every request with the same error."""
    def act(line, request):
        if request.type not in (CANCEL, CURSOR_CREDIT):
            line.send(request.answer({"code": code, "error": text, **{k: v(line) for k, v in details.items()}}, ERROR))
    return act


def part_then_error(line, request):
    """Deletes two documents, and refuses to continue."""
    if request.type == DELETE_BY_FILTER and b"start_after" not in request.body:
        return line.send(request.answer({"deleted": 2, "done": False, "next": "k2"}))
    refuse("INTERNAL", "The rest has failed")(line, request)


def unfinished(**position):
    """Deletes two documents in each request, and is never done."""
    def act(line, request):
        if request.type == DELETE_BY_FILTER:
            line.send(request.answer({"deleted": 2, "done": False, **position}))
    return act


def first_batch_refused(line, request):
    """Refuses the put of "first" once, and fails the put of "second" if it overtakes the retry."""
    if request.type != BATCH_WRITE:
        return line.proper(request)
    attempts = line.node.attempts
    if b"\xa5first" in request.body:
        attempts.append(request)
        if len(attempts) == 1:
            return refuse("OVERLOADED", "Too much at once")(line, request)
    elif len(attempts) < 2:
        return refuse("BAD_REQUEST", "The second write of a key overtook the first")(line, request)
    count = request.body.count(b"\xa3put")
    line.send(request.answer({"ids": ["k"] * count, "count": count}))


def gone(line, request):
    """Sends one correct response, and from then on closes every connection."""
    line.node.act, line.node.greets = close, False
    line.proper(request)


def read_concern(expected):
    """Answers only a request that has this `read_concern`, or None, correctly."""
    def act(line, request):
        _, is_named, rest = request.body.partition(b"\xacread_concern")
        sent = rest[1:1 + rest[0] - 0xA0].decode() if is_named else None
        (Line.proper if sent == expected else refuse("BAD_REQUEST", f"read_concern is {sent}"))(line, request)
    return act


def refuse_greeting(line, request):
    line.send(request.answer({"code": "UNAUTHENTICATED", "error": "Invalid username or password"}, ERROR))
    raise ConnectionError


# The reaction to each request; if the name starts with "greeting:", also to CONNECT.
SCENARIOS = {
    "good": Line.proper,
    "wrong magic": raw(header(magic=b"HTTP")),
    "wrong version": raw(header(version=9)),
    "length of 4 GiB": raw(header(length=0xFFFFFFFF)),
    "length above max_frame": raw(header(length=MAX_FRAME + 1)),
    "length below its prefixes": raw(lambda request: HEADER.pack(b"NEXA", 1, SUCCESS, REQUEST_ID | TOKEN, 3) + b"\0\0\0"),
    "flags that were not negotiated": payload(pack({}), flags=COMPRESSED),
    "flags that nobody knows": payload(pack({}), flags=0x8000),
    "type of a request": payload(pack({}), message_type=READ),
    "type that nobody knows": payload(pack({}), message_type=0xDF),
    "half a header": half(header(length=100), 5),
    "half a payload": half(lambda request: request.answer(document(request)), 25),
    "half a payload, then close": close_in_answer,
    "half a payload, then reset": reset_in_answer,
    "close": close,
    "silence": hold,
    "first is forgotten": first_is_forgotten,
    "first is late": first_is_late,
    "every answer twice": twice,
    "answer to a stranger": stranger,
    "last words behind the answer": last_words,
    "a byte at a time": drip,
    "noise": noise,
    "payload that is none": payload(b"\xc1"),
    "payload that is cut": payload(b"\x82\xa1a"),
    "payload with bytes behind it": payload(pack({"_id": "k"}) + b"\x01"),
    "payload of nothing": payload(b""),
    "list of 4,294,967,295": payload(b"\xdd\xff\xff\xff\xff"),
    "text of 4,294,967,295": payload(b"\xdb\xff\xff\xff\xff"),
    "map of 4,294,967,295": payload(b"\xdf\xff\xff\xff\xff"),
    "nesting of 100,000": payload(b"\x91" * 100_000 + b"\xc0"),
    "text that is not UTF-8": payload(b"\x81\xa1a\xa2\xff\xfe"),
    "key that is no text": payload(b"\x81\x01\x02"),
    "endless stream": endless,
    "not leader, for ever": refuse("NOT_LEADER", "This node is not the leader", leader=lambda line: line.node.address),
    "not leader, nobody is": refuse("NOT_LEADER", "This node is not the leader", leader=lambda line: None),
    "overloaded, for ever": refuse("OVERLOADED", "Too much at once"),
    "many documents in parts": in_parts,
    "a part, then an error": part_then_error,
    "a part without a position": unfinished(),
    "parts without end": unfinished(next="k2"),
    "first batch is refused once": first_batch_refused,
    "gone after one response": gone,
    "no read concern": read_concern(None),
    "read concern local": read_concern("local"),
    "error without a code": payload({"error": "something"}, message_type=ERROR),
    "error of no map": payload(pack(5), message_type=ERROR),
    "greeting: close": close,
    "greeting: silence": hold,
    "greeting: noise": noise,
    "greeting: wrong magic": raw(header(magic=b"HTTP")),
    "greeting: no map": payload(pack("hello")),
    "greeting: log-in refused": refuse_greeting,
}


class Node:
    """A listening socket, and what it reports about itself. With `act=None` it never responds."""

    def __init__(self, act, role="leader", cluster=None, epoch=1, delay=0, greets=True):
        self.act, self.role, self.cluster, self.epoch, self.delay, self.greets = act, role, cluster, epoch, delay, greets
        self.is_seed, self.members, self.replicas = True, [], []
        self.greeting = {}
        self.polls, self.attempts = threading.Semaphore(0), []
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.port = self.listener.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def status(self):
        def listed(nodes):
            return [{"name": f"n{each.port}", "address": each.address} for each in nodes]
        self.polls.release()
        replication = {
            "cluster_id": self.cluster or "0" * 32, "epoch": self.epoch, "members": listed(self.members), "replicas": listed(self.replicas)}
        return {"node_id": self.address, "role_in_cluster": self.role, "replication": None if self.role == "single" else replication}


OURS, OTHER = "a" * 32, "b" * 32
wrong_node = refuse("BAD_REQUEST", "The client used a node that it must not use")


def replaced():
    """After one response, the address leads to the leader of another cluster."""
    def answer(line, request):
        line.node.act = vanish
        line.proper(request)

    def vanish(line, request):
        line.node.act, line.node.cluster, line.node.epoch = wrong_node, OTHER, 9
        raise ConnectionError
    return [Node(answer, cluster=OURS)]


def remembering():
    """The response to the first write is lost. Only a retry with its `op_id` gets it."""
    def act(line, request):
        node.attempts.append(request.body.partition(b"\xa5op_id")[2][:26])
        if len(node.attempts) == 1:
            raise ConnectionError
        is_retry = node.attempts[0] and node.attempts[-1] == node.attempts[0]
        (Line.proper if is_retry else refuse("BAD_REQUEST", "The request is no retry of the first"))(line, request)
    node = Node(act)
    return [node]


def of_version(version, act):
    node = Node(act)
    node.greeting = {"version": version}
    return [node]


def replicas():
    """The leader lists a silent read replica and a good one, until the good one gets a request."""
    def leave(line, request):
        leader.replicas, line.node.act = [silent], wrong_node
        # The second poll from now shows that the client has seen the new list.
        leader.polls = polls = threading.Semaphore(0)
        polls.acquire()
        polls.acquire()
        line.proper(request)
    leader, silent, good = Node(wrong_node, cluster=OURS), Node(None), Node(leave, "follower", OURS)
    leader.members, leader.replicas = [leader], [silent, good]
    good.members, good.replicas = leader.members, leader.replicas
    silent.is_seed = good.is_seed = False
    return [leader, silent, good]


def subscribed(then, token=b"token"):
    """Confirms a subscription, and sends the result of `then`."""
    def act(line, request):
        if request.type != SUBSCRIBE_CHANGES:
            return line.proper(request)
        position = {"subscription": 1, "resume_token": token, "epoch": 1, "lsn": 7}
        fields, message_type = then(request)
        line.send(request.answer({"subscribed": True, **position}) + request.answer({**fields, **position}, message_type))
    return act


def end(reason):
    return lambda _: ({"code": "SUBSCRIPTION_LOST", "error": "The subscription has ended", "reason": reason, "retryable": True}, ERROR)


def change(request):
    return {"operationType": "insert", "ns": {"db": "default", "coll": "c"}, "documentKey": {"_id": "k"},
            "fullDocument": document(request), "timestamp": 1}, CHANGE_EVENT


history_lost = refuse("HISTORY_LOST", "The position is no longer in the log", resume_token=lambda line: b"oldest")


def rebuilt(role, other_role):
    """The seed loses a stream's position. Of the members that it names, one is broken and one has
    the position. That one ends its first subscription, so the client has to find it twice."""
    def begin(line, request):
        # Repeats until the client has asked for the members.
        if seed.polls.acquire(blocking=False):
            seed.act = history_lost
        subscribed(end("history changed"), b"position")(line, request)

    def resume(line, request):
        if request.type != SUBSCRIBE_CHANGES:
            return line.proper(request)
        if b"position" not in request.body:
            return wrong_node(line, request)
        subscribed(next(endings, change), b"position")(line, request)
    endings = iter([end("slow")])
    seed, broken, keeper = Node(begin, role, OURS), Node(close, greets=False), Node(resume, other_role, OURS)
    seed.members = keeper.members = [seed, broken, keeper]
    broken.is_seed = keeper.is_seed = False
    return seed.members


# Scenarios with several nodes. The wrong node is the first seed, the fastest, and of the newest epoch.
CLUSTERS = {
    "a seed of another cluster": lambda: [
        Node(wrong_node, cluster=OTHER, epoch=9), Node(Line.proper, cluster=OURS, delay=0.05), Node(wrong_node, "follower", OURS, delay=0.05)],
    "a standalone seed": lambda: [Node(wrong_node, "single", epoch=9), Node(Line.proper, cluster=OURS, delay=0.05)],
    "seeds of two clusters": lambda: [Node(wrong_node, cluster=OTHER), Node(wrong_node, cluster=OURS, delay=0.05)],
    "a silent seed": lambda: [Node(None), Node(Line.proper, cluster=OURS)],
    "a seed without data": lambda: [Node(refuse("STALE_READ", "No data yet"), "follower", epoch=0), Node(Line.proper, cluster=OURS)],
    "replaced by another cluster": replaced,
    "first response is lost": remembering,
    "release 1.0.0": lambda: of_version("1.0.0", wrong_node),
    "release 1.10.0": lambda: of_version("1.10.0-rc.1", Line.proper),
    "read replicas": replicas,
    "a stale follower": lambda: [Node(subscribed(end("stale")), "follower", OURS), Node(subscribed(change), cluster=OURS)],
    "a rebuilt leader": lambda: rebuilt("leader", "follower"),
    "a rebuilt follower": lambda: rebuilt("follower", "leader"),
    "history lost everywhere": lambda: [Node(history_lost, cluster=OURS), Node(None), Node(history_lost, "follower", OURS)],
    "history lost on a single node": lambda: [Node(history_lost, "single")],
}


def tls_context(directory):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(f"{directory}/node.pem", f"{directory}/node.key")
    return context


class Server:
    def __init__(self, tls):
        self.tls = tls
        self.lock = threading.Lock()
        self.accepted = self.open = self.requests = 0

    def accept(self, node):
        while True:
            peer, _ = node.listener.accept()
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.lock:
                self.accepted += 1
                self.open += 1
            threading.Thread(target=self.serve, args=(peer, node), daemon=True).start()

    def serve(self, peer, node):
        try:
            if self.tls is not None:
                peer = self.tls.wrap_socket(peer, server_side=True)
            line = Line(peer, node)
            while True:
                request = line.request()
                if node.greets and request.type in (CONNECT, BIND, STATUS, PING):
                    line.greet(request)
                    continue
                with self.lock:
                    self.requests += 1
                node.act(line, request)
        except OSError:
            pass
        finally:
            peer.close()
            with self.lock:
                self.open -= 1

    def stats(self):
        with self.lock:
            return {"accepted": self.accepted, "open": self.open, "requests": self.requests}


def main():
    if len(sys.argv) not in (2, 3) or sys.argv[1] not in {**SCENARIOS, **CLUSTERS}:
        sys.exit("usage: hostile.py SCENARIO [DIR], with one of: " + "; ".join([*SCENARIOS, *CLUSTERS]))
    name, server = sys.argv[1], Server(tls_context(sys.argv[2]) if len(sys.argv) == 3 else None)
    nodes = CLUSTERS[name]() if name in CLUSTERS else [Node(SCENARIOS[name], greets=not name.startswith("greeting:"))]
    for node in nodes:
        if node.act is not None:
            threading.Thread(target=server.accept, args=(node,), daemon=True).start()
    print("port", *(node.port for node in nodes if node.is_seed), flush=True)
    for _ in sys.stdin:
        print(json.dumps(server.stats()), flush=True)


if __name__ == "__main__":
    main()
