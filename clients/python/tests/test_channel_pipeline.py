"""The channel writer against a scripted node: what it sends, and what it does with each response."""

import asyncio
import socket

import pytest
from faces import FLAVOURS, client, coming_true
from scripted_node import Scripted, answer

from nexadb import ChannelFencedError, ChannelGapError, ClosedError, TooLargeError, UnknownOutcomeError, ValidationError
from nexadb._core.messages import ERROR, Request

pytestmark = pytest.mark.parametrize("flavour", FLAVOURS)


def committed(batch):
    return {"sequence": batch["sequence"], "source_offset": batch["source_offset"], "written": batch["sequence"] * 10, "rejected": 0}


def error(code):
    return {"code": code, "error": code.lower()}


class ChannelNode(Scripted):
    """`respond(batch, count)` returns the response to the count-th CHANNEL_WRITE, None to hold it back, or "close"."""

    def __init__(self, respond=lambda batch, count: committed(batch), **greeting):
        super().__init__(None, self._other, **greeting)
        self.respond, self.batches, self.held = respond, [], []

    def _other(self, send, kind, request_id):
        if kind == Request.OPEN_CHANNEL:
            send(answer(request_id, {"owner": 7, "sequence": 0, "source_offset": "start", "written": 3, "rejected": 1}))
        elif kind == Request.CHANNEL_WRITE:
            batch = self.requests[-1][1]
            batch = {**batch[-1], "collection": batch[0]} if isinstance(batch, list) else batch
            self.batches.append({name: value for name, value in batch.items() if name != "timeout_ms"})
            response = self.respond(batch, len(self.batches))
            if response is None:
                self.held.append(lambda: send(answer(request_id, committed(batch))))
            elif response == "close":
                send.__self__.shutdown(socket.SHUT_RDWR)
            else:
                send(answer(request_id, response, ERROR) if "code" in response else answer(request_id, response))

    def column(self, name):
        return [each.get(name) for each in self.batches]


def run(flavour, node, body, timeout_ms=30_000, **options):
    async def with_channel():
        async with client(flavour, host="127.0.0.1", port=node.port, timeout_ms=timeout_ms) as db:
            async with await db.collection("c").channel("p", **{"batch_ms": 60_000, **options}) as channel:
                await body(channel)
            return channel

    with node:
        return asyncio.run(with_channel())


def records(count):
    async def body(channel):
        for n in range(1, count + 1):
            await channel.insert({"n": n})
            await channel.advance(str(n))

    return body


def test_inserts_are_documents_and_anything_else_operations_in_order(flavour):
    async def body(channel):
        assert (channel.offset, channel.written, channel.rejected) == ("start", 3, 1)
        await channel.insert({"n": 1})
        await channel.insert({"n": 2}, collection="c")
        await channel.reject(b"\xff", "not JSON")
        await channel.advance("a")
        await channel.flush()
        await channel.insert({"n": 3})
        await channel.update("k", {"$inc": {"n": 1}}, upsert=True, collection="totals")
        await channel.insert({"n": 4}, collection="other")
        await channel.put("k", {"n": 5}, if_match=2)
        await channel.delete("k", filters={"n": 5})
        await channel.advance("b")
        await channel.flush()
        await channel.advance("c")

    node = ChannelNode()
    channel = run(flavour, node, body, dead_letters="rejects")
    same = {"collection": "c", "name": "p", "owner": 7, "dead_letters": "rejects"}
    operations = [
        {"op": "create", "data": {"n": 3}},
        {"op": "update", "key": "k", "updates": {"$inc": {"n": 1}}, "upsert": True, "collection": "totals"},
        {"op": "create", "data": {"n": 4}, "collection": "other"},
        {"op": "put", "key": "k", "data": {"n": 5}, "if_match": 2},
        {"op": "delete", "key": "k", "filters": {"n": 5}},
    ]
    rejected = [{"record": b"\xff", "error": "not JSON"}]
    assert node.batches == [
        {**same, "sequence": 1, "source_offset": "a", "documents": [{"n": 1}, {"n": 2}], "rejected": rejected, "record_sizes": [2]},
        {**same, "sequence": 2, "source_offset": "b", "operations": operations, "record_sizes": [5]},
        {**same, "sequence": 3, "source_offset": "c"},
    ]
    assert (channel.offset, channel.written, channel.rejected) == ("c", 30, 0)


def test_batches_hold_whole_records_within_their_limits(flavour, rng):
    sizes = {str(n): [rng.randrange(1500) for _ in range(rng.randrange(6))] for n in range(300)}

    async def body(channel):
        for offset, lengths in sizes.items():
            for length in lengths:
                await channel.insert({"offset": offset, "text": "x" * length})
            await channel.advance(offset)

    node = ChannelNode()
    run(flavour, node, body, batch_size=7, batch_bytes=5000)
    first = 0
    for batch in node.batches:
        offsets = [str(n) for n in range(first, int(batch["source_offset"]) + 1)]
        expected = [(offset, length) for offset in offsets for length in sizes[offset]]
        assert [(each["offset"], len(each["text"])) for each in batch.get("documents", [])] == expected
        assert len(expected) - len(sizes[offsets[-1]]) < 7
        assert len(offsets) == 1 or sum(length for _, length in expected) <= 5000
        first += len(offsets)
    assert first == 300


def test_in_flight_bounds_the_pipelined_batches(flavour):
    def respond(batch, count):
        # The first response comes only after three batches, so a writer that waited for it would time out.
        if count >= 3:
            outstanding.append(len(node.held) + 1)
            node.held.pop(0)()
        if count == 8:
            node.held.pop(0)()
            return committed(batch)
        return None

    async def body(channel):
        for n in range(1, 9):
            await channel.advance(str(n))
            assert n <= 3 or int(channel.offset) >= n - 3

    outstanding = []
    node = ChannelNode(respond)
    assert run(flavour, node, body, batch_ms=0, in_flight=3, timeout_ms=5000).offset == "8"
    assert outstanding == [3] * 6


def test_an_idle_writer_commits_after_batch_ms_but_only_up_to_the_last_advance(flavour):
    async def body(channel):
        for offset in "ab":
            await channel.insert({"n": offset})
            await channel.advance(offset)
            await channel.insert({"n": "open"})
            await coming_true(lambda offset=offset: channel.offset == offset)

    node = ChannelNode()
    with pytest.raises(ValidationError, match=r"committed up to the last advance\(\).*not written: 1"):
        run(flavour, node, body, batch_ms=20)
    assert node.column("documents") == [[{"n": "a"}], [{"n": "open"}, {"n": "b"}]]


@pytest.mark.parametrize("fault", ["close", error("OVERLOADED")], ids=["lost", "overloaded"])
def test_a_failed_batch_and_those_behind_it_are_repeated_unchanged_and_in_order(flavour, fault):
    def respond(batch, count):
        if count == 2:
            return fault
        if batch["sequence"] > len(applied) + 1:
            return error("CHANNEL_GAP")
        applied.setdefault(batch["sequence"], batch["documents"])
        return committed(batch)

    applied = {}
    node = ChannelNode(respond)
    assert run(flavour, node, records(9), batch_size=1).offset == "9"
    assert list(applied.values()) == [[{"n": n}] for n in range(1, 10)]
    assert all(each == next(first for first in node.batches if first["sequence"] == each["sequence"]) for each in node.batches)


def test_a_gap_after_an_acknowledged_batch_is_a_rollback(flavour):
    node = ChannelNode(lambda batch, count: committed(batch) if count == 1 else error("CHANNEL_GAP"))
    with pytest.raises(ChannelGapError, match=r"failover rolled back acknowledged batches.*opened again"):
        run(flavour, node, records(2), batch_size=1, in_flight=1)
    assert node.column("sequence") == [1, 2]


def test_the_earliest_failure_ends_the_writer_and_later_batches_are_not_repeated(flavour):
    async def body(channel):
        with pytest.raises(ChannelFencedError) as first:
            await records(4)(channel)
            await channel.flush()
        for call in (lambda: channel.insert({}), lambda: channel.advance("x"), channel.flush):
            with pytest.raises(ChannelFencedError) as later:
                await call()
            assert later.value is first.value
        assert channel.offset == "1"

    node = ChannelNode(lambda batch, count: {1: committed(batch), 2: error("CHANNEL_FENCED")}.get(count, error("OVERLOADED")))
    with pytest.raises(ChannelFencedError):
        run(flavour, node, body, batch_size=1)
    assert node.column("sequence") == list(range(1, len(node.batches) + 1))


def test_the_offset_never_goes_back(flavour):
    node = ChannelNode(lambda batch, count: committed({"sequence": 2, "source_offset": "2"} if count == 1 else batch | {"sequence": 1}))
    assert run(flavour, node, records(2), batch_size=1).written == 20


def test_a_batch_without_a_response_has_an_unknown_outcome(flavour):
    with pytest.raises(UnknownOutcomeError, match="CHANNEL_WRITE timed out"):
        run(flavour, ChannelNode(lambda batch, count: None), records(1), timeout_ms=500)


def test_a_failure_in_the_background_is_logged_and_raised_by_the_next_call(flavour, caplog):
    async def body(channel):
        await channel.advance("1")
        await coming_true(lambda: "the channel 'p' failed" in caplog.text)

    with pytest.raises(ChannelFencedError):
        run(flavour, ChannelNode(lambda batch, count: error("CHANNEL_FENCED")), body, batch_ms=5)


def test_an_exception_ends_the_writer_without_another_batch(flavour):
    async def body(channel):
        writers.append(channel)
        await records(3)(channel)
        raise KeyError

    writers, node = [], ChannelNode()
    with pytest.raises(KeyError):
        run(flavour, node, body)
    with pytest.raises(ClosedError):
        asyncio.run(writers[0].advance("4"))
    assert node.batches == []


def test_a_rejected_argument_adds_nothing_and_the_writer_continues(flavour):
    async def body(channel):
        for call in (
            lambda: channel.insert({"x": object()}),
            lambda: channel.insert([1]),
            lambda: channel.insert({}, collection=""),
            lambda: channel.delete(None),
            lambda: channel.reject("record", "there is no collection for it"),
            lambda: channel.advance(1),
            lambda: channel.advance("é" * 2049),
            lambda: channel.advance("\ud800"),
        ):
            with pytest.raises(ValidationError):
                await call()
        await channel.insert({"text": "x" * 600_000})
        with pytest.raises(TooLargeError, match=r"since the last advance\(\)"):
            await channel.insert({"text": "y" * 600_000})
        await channel.advance("é" * 2048)

    node = ChannelNode()
    run(flavour, node, body)
    assert node.column("documents") == [[{"text": "x" * 600_000}]]


@pytest.mark.parametrize(
    "options", [{"batch_size": 0}, {"batch_size": 100_001}, {"batch_bytes": "1"}, {"batch_ms": -1}, {"in_flight": 0}, {"dead_letters": ""}]
)
def test_an_invalid_option_fences_nobody(flavour, options):
    node = ChannelNode()
    with pytest.raises(ValidationError, match=next(iter(options))):
        run(flavour, node, records(1), **options)
    assert node.requests == []
