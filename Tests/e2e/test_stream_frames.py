"""A stream returns every document that fits `max-frame`, whatever precedes it in its chunk."""
import json

import pytest

from rig import wire
from rig.gateway import Http
from rig.node import tool
from rig.plain import ask

LIMIT = 64 << 10
NODE_OPTIONS = ("--max-frame", "64KiB", "--http-port", "0", "--durability", "os")


def streamed(link, kind, frame_max=LIMIT, **fields):
    """Returns the rows and the last frame. Checks the size of each frame."""
    rows, frame = [], link.ask(kind, fields, flags=wire.TOKEN, request_id=1)
    while True:
        assert frame.byte_count - wire.HEADER.size <= frame_max
        if frame.type == wire.STREAM_CHUNK:
            rows += frame.value["documents"]
            link.send(wire.CURSOR_CREDIT, {"stream": frame.value["stream"], "credit": 1})
        elif frame.type != wire.STREAM_START:
            return frame.value if frame.type == wire.SUCCESS else rows, frame
        frame = link.recv()


def sizes_of(rows):
    return [len(row["text"]) for row in rows]


@pytest.fixture
def link(node):
    with node.wire() as link:
        link.connect(dialect="plain", features=["stream", "request_id", "token", "transactions"])
        yield link


def test_chunks_are_cut_to_the_frame_limit(link, name, rng):
    sizes = [rng.choice([10, 1_000, rng.randrange(LIMIT - 300), LIMIT - 300]) for _ in range(120)]
    link.insert(name, [{"_id": n, "n": n, "text": "x" * size} for n, size in enumerate(sizes)], batch=1)
    link.ok(wire.BEGIN, txn=1)
    for _ in range(60):
        count, order = rng.choice([2, 5, 120]), rng.choice([1, -1])
        kind, fields = rng.choice([(wire.QUERY, {"sort": {rng.choice(["_id", "n"]): order}, "limit": count}),
                                   (wire.AGGREGATE, {"pipeline": [{"$sort": {"n": order}}, {"$limit": count}]})])
        for option in ({"stream": True}, {"batch_size": 3}, {"txn": 1}):
            fields |= rng.choice([{}, option])
        rows, last = streamed(link, kind, collection=name, **fields)
        assert sizes_of(rows) == sizes[::order][:count], (fields, last)
        assert last.type == wire.SUCCESS or last.value["count"] == count


def test_a_result_becomes_a_stream_where_an_array_no_longer_fits(link, name):
    link.insert(name, [{"_id": 0, "text": "x" * 1_000}, {"_id": 1}])
    endings = set()
    for size in range(LIMIT - 1_400, LIMIT - 1_000):
        ask(link, wire.UPDATE, collection=name, key=1, updates={"text": "x" * size})
        rows, last = streamed(link, wire.QUERY, collection=name)
        assert sizes_of(rows) == [1_000, size]
        endings.add(last.type)
    assert endings == {wire.SUCCESS, wire.STREAM_END}


def test_a_short_index_lookup_becomes_a_stream_too(make_node):
    with make_node("node", "--max-frame", "4KiB").start().wire() as link:
        link.connect(dialect="plain", features=["stream", "request_id", "token"])
        link.insert("c", [{"n": n // 5, "text": "x" * 1_000} for n in range(50)], batch=1)
        ask(link, wire.CREATE_INDEX, keys={"n": 1})
        for n in range(10):
            assert sizes_of(streamed(link, wire.QUERY, 4 << 10, collection="c", filters={"n": n})[0]) == [1_000] * 5
        assert link.ask(wire.QUERY, {"collection": "c", "filters": {"n": 1}, "stream": False}).code == "RESULT_TOO_LARGE"


def test_a_document_beyond_the_limit_is_exported_and_refused_in_the_plain_dialect(node, link, name):
    link.insert(name, [{"_id": key, "text": "x" * 40_000} for key in "abc"], batch=1)
    ask(link, wire.UPDATE, collection=name, key="b", updates={"more": "y" * 40_000}, **{"return": "id"})
    rows, last = streamed(link, wire.QUERY, collection=name, stream=True)
    assert len(rows) == 1 and last.code == "RESULT_TOO_LARGE" and "max-frame" in last.value["error"]
    for lines in (tool("export", name, "-", "--format", "jsonl", "--port", str(node.port)).stdout,
                  Http(node)("GET", f"/collections/{name}", Accept="application/x-ndjson")[1]):
        assert [len(json.loads(line).get("more", "")) for line in lines.splitlines()] == [0, 40_000, 0]


def test_a_large_document_after_small_ones_with_default_settings(make_node):
    sizes = [100_000, 100_000, (16 << 20) - 1_000, 10]
    with make_node("node").start().wire() as link:
        link.connect(dialect="plain", features=["stream", "request_id", "token"])
        link.insert("c", [{"_id": n, "text": "x" * size} for n, size in enumerate(sizes)], batch=1)
        assert sizes_of(streamed(link, wire.QUERY, 16 << 20, collection="c")[0]) == sizes
