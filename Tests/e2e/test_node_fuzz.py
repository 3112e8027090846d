"""Sends well-formed random requests to a node that has indexes of every kind.

Filtered change streams and live queries watch the same collections.
The test fails on a crash, a request without a response, an error that blames the node, a count by
an index that differs from a scan's, or a data directory that `nexadb check` rejects afterwards.
Each run starts the ids of collections and indexes, and the log position, just below a byte carry.
NEXA_FUZZ_REQUESTS sets the number of requests of each run.
"""
import collections
import sys

import msgpack
import pytest

from rig import wire
from rig.node import ROOT
from rig.scale import scaled
from rig.waiting import ticks

sys.path.insert(0, str(ROOT / "Tests/Fuzz"))
from node_requests import DIMENSIONS, KEYS, Requests  # noqa: E402

from rig.node import tool_ok

REQUEST_COUNT = scaled(1200, 2500, "NEXA_FUZZ_REQUESTS")
# Random drops and deletes empty the small collections, so they are recreated this often.
ROUND_REQUEST_COUNT = 400
# The change streams are read and replaced this often.
STREAM_REQUEST_COUNT = 50
RESPONSE_SECONDS = 120
NODE_FAULTS = {"INTERNAL", "CORRUPTION", "STORAGE_FAILED", "BAD_FRAME"}
INDEXES = [
    {"keys": {"tags": 1}}, {"keys": {"a": -1}}, {"keys": {"b": 1}}, {"keys": {"b": -1, "c": 1}}, {"keys": {"u": 1}, "unique": True, "sparse": True},
    {"keys": {"c": 1}, "filters": {"b": {"$gt": 0}}}, {"keys": {"e": 1}, "vector": {"dimensions": DIMENSIONS, "metric": "l2"}},
]


class Fuzzer:
    def __init__(self, node, rng):
        self.node, self.rng, self.requests = node, rng, Requests(rng)
        self.links = [node.wire(timeout=RESPONSE_SECONDS) for _ in range(3)]
        self.links[1].connect(dialect="envelope", features=["op_id", "stream"])
        self.links[2].connect(features=["op_id", "verbatim"])
        self.watcher = node.wire(timeout=RESPONSE_SECONDS)
        self.recent = collections.deque(maxlen=3)
        self.outcomes = collections.Counter()

    def fail(self, problem):
        requests = "\n".join(f"{name} {repr(payload)[:3000]}" for name, payload in self.recent)
        log = "\n".join(line for line in self.node.output().splitlines() if " NOTICE " not in line)[-2000:]
        raise pytest.fail.Exception(f"{problem}\nlast requests:\n{requests}\nlog:\n{log}", pytrace=False) from None

    def send(self, name, payload, link=None):
        """Returns the response, or the last frame of a stream."""
        link = link or self.links[0]
        self.recent.append((name, payload))
        try:
            response = link.ask(getattr(wire, name), payload)
            if response.type == wire.STREAM_START:
                link.send(wire.CURSOR_CREDIT, {"stream": response.value["stream"], "credit": self.rng.choice([2**20, 2**32, 2**63 - 1])})
                while response.type in (wire.STREAM_START, wire.STREAM_CHUNK):
                    response = link.recv()
        except TimeoutError:
            self.fail(f"no response within {RESPONSE_SECONDS} s")
        except (wire.Closed, ConnectionError):
            self.fail("the node closed the connection")
        except ValueError as error:
            self.fail(f"the response is not valid MessagePack: {error!r}")
        if response.type == wire.ERROR and response.code in NODE_FAULTS:
            self.fail(response.value)
        if response.type == wire.SUCCESS and name.endswith(("_CHANNEL", "CHANNEL_WRITE", "_CONSUMER", "_SNAPSHOT")):
            self.requests.issued |= {field: response.value[field] for field in self.requests.issued if field in response.value}
        return response

    def ask_watcher(self, name, payload):
        """Reads the events that precede the response. Each must be valid MessagePack."""
        self.recent.append((name, payload))
        self.watcher.send(getattr(wire, name), payload, request_id=1)
        while True:
            try:
                frame = self.watcher.recv()
            except (TimeoutError, wire.Closed, ValueError) as error:
                self.fail(f"the connection of the change streams has failed: {error!r}")
            if frame.code in NODE_FAULTS:
                self.fail(frame.value)
            if frame.request_id == 1 and frame.type in (wire.SUCCESS, wire.ERROR):
                return
            self.outcomes["events"] += 1

    def resubscribe(self):
        self.ask_watcher("UNSUBSCRIBE_CHANGES", {})
        for _ in range(6):
            self.ask_watcher("SUBSCRIBE_CHANGES", self.requests.subscription())

    def require(self, name, /, **payload):
        response = self.send(name, payload)
        if response.type != wire.SUCCESS:
            self.fail(response.value)
        return response.value

    def create_large(self):
        """A collection whose vector index has clusters."""
        documents = [{"vector": self.requests.vector(odd=0), "b": number % 50, "tags": [number % 7, number % 3]} for number in range(10_200)]
        for document, key in zip(documents, KEYS, strict=False):
            document["_id"] = key
        self.require("BATCH_WRITE", collection="large", documents=documents)
        self.require("CREATE_INDEX", collection="large", name="i0", keys={"tags": 1})
        self.require("CREATE_INDEX", collection="large", name="i1", keys={"b": -1})
        # Under a sanitizer the build can outlast the request's timeout, and a repeat waits again.
        for _ in ticks(RESPONSE_SECONDS):
            index = self.require("CREATE_INDEX", collection="large", keys="vector", vector={})
            if index["state"] != "building":
                break
        assert index["clusters"] > 0, index

    def advance_log(self, lsn):
        link = self.links[0]
        write = wire.request(wire.UPDATE, {"collection": "padding", "key": "k", "updates": {"$inc": {"n": 1}}, "upsert": True, "return": "id"})
        while (missing := lsn - link.ask(wire.COUNT, {"collection": "large"}, flags=wire.TOKEN).position[1]) > 0:
            link.raw(write * min(missing, 1000))
            assert all(link.recv().type == wire.SUCCESS for _ in range(min(missing, 1000)))

    def recreate_small(self):
        for collection, more in ("one", []), ("two", [{"keys": {"at": self.rng.choice([1, -1])}, "expire_after": 3_155_760_000}]):
            self.send("DROP_COLLECTION", {"collection": collection})
            self.require("CREATE_COLLECTION", collection=collection, before_images=collection == "one")
            documents = [{"_id": key, **self.requests.document()} for key in KEYS]
            for document in documents:
                document.pop("u", None)
            self.send("BATCH_WRITE", {"collection": collection, "documents": documents, "atomic": False, "ordered": False})
            for number, index in enumerate(self.rng.sample(INDEXES + more, len(INDEXES + more))):
                payload = {"collection": collection, "name": f"i{number}", **index}
                self.require("CREATE_INDEX", **payload)
                self.scan_whole(payload)
            self.require("CREATE_INDEX", collection=collection, name="i9", keys=["a", "c.a", "tags"], text={"weights": {"a": 2}})
        self.require("OPEN_CHANNEL", collection="one", name="c")

    def scan_whole(self, index):
        """Reads a new index from end to end, in both directions: its bounds depend on its id alone."""
        common = {"collection": index["collection"], "hint": index["name"], "filters": index.get("filters", {})}
        self.compare_count(common)
        for sign in 1, -1:
            self.follow_pages({**common, "sort": {path: sign * order for path, order in index["keys"].items()}, "limit": 20, "page": True})

    def compare_count(self, payload):
        # Documents can expire between the requests, so a scan comes before and after.
        scan = {**payload, "hint": "none"}
        responses = [self.send("COUNT", each) for each in (scan, payload, scan)]
        if all(response.type == wire.SUCCESS for response in responses):
            before, indexed, after = (response.value["count"] for response in responses)
            if not before >= indexed >= after:
                self.fail(f"the index counts {indexed} documents, and a scan {before}")

    def follow_pages(self, payload):
        for _ in range(3):
            response = self.send("QUERY", payload)
            if response.type not in (wire.SUCCESS, wire.STREAM_END) or not isinstance(response.value, dict) or not response.value.get("next"):
                return
            token = response.value["next"]
            if self.requests.chance(0.3):
                fingerprint, _, *values = msgpack.unpackb(token)
                key = self.rng.choice([self.requests.key(), self.requests.string(), "x" * 70_000])
                token = wire.pack([fingerprint, key, *(self.requests.several(self.requests.value, 1, 0) for _ in values)])
            payload = {**payload, "page": token, "skip": None}

    def step(self):
        name, payload = self.requests.request()
        response = self.send(name, payload, self.rng.choice(self.links))
        self.outcomes[response.code if response.type == wire.ERROR else "executed"] += 1
        if response.type == wire.ERROR:
            return
        if name == "QUERY" and payload.get("page"):
            self.follow_pages(payload)
        elif name == "COUNT":
            self.compare_count(payload)
        elif payload.get("op_id"):
            self.send(name, payload)


@pytest.mark.parametrize("carry", [0xFF, 0xFFFF], ids=hex)
def test_random_requests_do_not_break_the_node(make_node, rng, report, carry):
    first_id = carry - rng.randrange(8, 40)
    node = make_node("node", "--durability", "os", "--memory", "64MiB", env={"NEXA_TEST_FIRST_ID": str(first_id)}).start()
    fuzzer = Fuzzer(node, rng)
    fuzzer.create_large()
    fuzzer.advance_log(carry - rng.randrange(100))
    for number in range(REQUEST_COUNT):
        if number % ROUND_REQUEST_COUNT == 0:
            fuzzer.recreate_small()
        if number % STREAM_REQUEST_COUNT == 0:
            fuzzer.resubscribe()
        fuzzer.step()
    assert node.stop() == 0, node.output()[-3000:]
    tool_ok("check", str(node.data))
    report(f"node fuzzing from id {first_id:#x}: {dict(fuzzer.outcomes.most_common())}")
    assert fuzzer.outcomes["executed"] > REQUEST_COUNT / 2, "most requests have to get past validation"
