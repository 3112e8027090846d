"""Ingest channels on real nodes. Tests/e2e/test_channel_kills.py kills writers."""

import asyncio
import os
import tracemalloc
from contextlib import suppress
from dataclasses import dataclass
from datetime import date

import pytest
from faces import FLAVOURS, client, run

from nexadb import ChannelFencedError, ClosedError, CommandEvent, DuplicateKeyError, NexaClient, ServerError, TooLargeError

both = pytest.mark.parametrize("flavour", FLAVOURS)


@both
def test_a_reopened_channel_continues_after_its_offset(flavour, node, name):
    async def body(db):
        events, totals = db.collection(name), db.collection(f"{name}_totals")
        for previous, end in ((None, 250), ("250", 600), ("600", 600)):
            async with await events.channel("p", batch_size=64) as channel:
                assert channel.offset == previous
                for n in range(int(channel.offset or 0) + 1, end + 1):
                    await channel.insert({"n": n})
                    await channel.update("sum", {"$inc": {"n": n}}, upsert=True, collection=f"{name}_totals")
                    await channel.advance(str(n))
            assert (channel.offset, channel.written, channel.rejected) == (str(end), 2 * end, 0)
        assert [each["n"] for each in await events.find(sort="n").to_list()] == list(range(1, 601))
        assert (await totals.get("sum"))["n"] == 600 * 601 // 2

    run(flavour, node, body)


@both
def test_opening_and_dropping_fence_the_writer_and_listing_does_not(flavour, node, name):
    async def write(channel, offset):
        await channel.insert({"offset": offset})
        await channel.advance(offset)
        await channel.flush()

    async def body(db):
        events = db.collection(name)
        first = await events.channel("p")
        await write(first, "a")
        assert [(each["name"], each["source_offset"], each["written"]) for each in await events.list_channels()] == [("p", "a", 1)]
        await write(first, "b")
        second = await events.channel("p")
        with pytest.raises(ChannelFencedError):
            await write(first, "zombie")
        await write(second, "c")
        assert [await events.drop_channel("p"), await events.drop_channel("p"), await events.list_channels()] == [True, False, []]
        with pytest.raises(ChannelFencedError):
            await write(second, "dropped")
        assert (await events.channel("p")).offset is None
        assert sorted(each["offset"] for each in await events.find().to_list()) == ["a", "b", "c"]

    run(flavour, node, body)


@both
def test_rejected_items_become_dead_letters_or_fail_their_batch(flavour, node, name):
    async def body(db):
        events = db.collection(name)
        async with await events.channel("p", dead_letters=f"{name}_rejects") as channel:
            await channel.insert({"_id": 1})
            await channel.reject(b"\xff", "not JSON")
            await channel.delete("missing")
            await channel.advance("written")
            await channel.insert({"_id": "rejected with its record"})
            await channel.insert({"_id": 1, "is_copy": True})
            await channel.advance("duplicate")
            await channel.put(1, {"n": 1}, filters={"n": 0})
            await channel.advance("a")
        assert (channel.written, channel.rejected) == (2, 3)
        letters = await db.collection(f"{name}_rejects").find().to_list()
        assert {"DUPLICATE", "CONFLICT"} < {each["code"] for each in letters}
        assert [each["record"] for each in letters if each["error"] == "not JSON"] == [b"\xff"]

        with pytest.raises(DuplicateKeyError) as failure:
            async with await events.channel("p") as channel:
                await channel.insert({"_id": 2})
                await channel.insert({"_id": 1})
                await channel.advance("b")
        assert failure.value.details["index"] == 1
        assert [(await events.channel("p")).offset, await events.count()] == ["a", 1]

    run(flavour, node, body)


@dataclass
class Visit:
    day: date
    pages: set[str]
    _id: str | None = None


def test_a_typed_collection_writes_its_type_and_others_get_plain_documents(db, name):
    visits = db.collection(name, Visit)
    with visits.channel("p") as channel:
        channel.insert(Visit(date(2026, 1, 1), {"a"}, _id="first"))
        channel.put("second", Visit(date(2026, 1, 2), {"b"}))
        channel.update("second", {"$set": {"pages": {"c"}}}, filters={"day": date(2026, 1, 2)})
        channel.put("day", {"visits": 2}, collection=f"{name}_totals")
        channel.advance("1")
    assert visits.find(sort="_id").to_list() == [Visit(date(2026, 1, 1), {"a"}, "first"), Visit(date(2026, 1, 2), {"c"}, "second")]
    assert db.collection(f"{name}_totals").get("day")["visits"] == 2


def test_batches_fit_the_frame_limit_of_the_node(make_node):
    node = make_node("small", "--max-frame", "64KiB").start()
    with NexaClient(host="127.0.0.1", port=node.port) as db, db.collection("c").channel("p") as channel:
        for n in range(3000):
            channel.insert({"text": "x" * (n % 200)})
            channel.delete("missing")
            channel.advance(f"{n:04096}")
        with pytest.raises(TooLargeError, match="advance"):
            channel.insert({"text": "x" * 65_536})
        channel.flush()
        assert db.collection("c").count() == 3000


def test_a_pool_of_connections_repeats_no_batch_and_listeners_see_each(node, name):
    events = []
    with NexaClient(host="127.0.0.1", port=node.port, pool_size=4) as db:
        db.add_listener(events.append)
        with db.collection(name).channel("p", batch_size=1, batch_ms=60_000, in_flight=200) as channel:
            for n in range(500):
                channel.insert({"n": n})
                channel.advance(str(n))
    writes = [each for each in events if isinstance(each, CommandEvent) and each.operation == "channel_write"]
    assert [(each.attempts, each.error) for each in writes] == [(1, None)] * 500


def test_memory_does_not_grow_with_the_records(db, name):
    with db.collection(name).channel("p", batch_size=100) as channel:
        tracemalloc.start()
        try:
            for n in range(30_000):
                channel.insert({"n": n})
                channel.advance(str(n))
            channel.flush()
            kept = tracemalloc.get_traced_memory()[0]
        finally:
            tracemalloc.stop()
    assert kept < 100_000


def test_a_transaction_refuses_channels(db, name):
    with pytest.raises(ServerError, match="OPEN_CHANNEL cannot be part of a transaction"):
        db.transaction(lambda tx: tx.collection(name).channel("p"))


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_child_process_cannot_send_the_items_of_its_parent(db, name):
    with db.collection(name).channel("p") as channel:
        channel.insert({"n": 1})
        if (child := os.fork()) == 0:
            try:
                channel.advance("child")
            except ClosedError:
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        channel.advance("parent")
    assert (channel.offset, channel.written) == ("parent", 1)


async def add_up(channel, end):
    for n in range(int(channel.offset or 0) + 1, end + 1):
        await channel.insert({"n": n})
        await channel.update("sum", {"$inc": {"sum": n}}, upsert=True)
        await channel.advance(str(n))


async def assert_added_up(collection, end):
    assert [await collection.count(), (await collection.get("sum"))["sum"]] == [end + 1, end * (end + 1) // 2]


@both
def test_a_writer_continues_on_the_next_leader(flavour, make_cluster):
    cluster = make_cluster()

    async def body():
        async with client(flavour, "nexadb://" + ",".join(each.address for each in cluster.nodes)) as db:
            async with await db.collection("c").channel("p", batch_size=20, batch_ms=60_000) as channel:
                await add_up(channel, 500)
                await channel.flush()
                # Three batches are in flight when the leader dies.
                cluster[0].freeze()
                await add_up(channel, 530)
                cluster[0].kill()
                await channel.flush()
                await add_up(channel, 1000)
            await assert_added_up(db.collection("c"), 1000)

    asyncio.run(body())


def test_a_writer_can_be_cancelled_anywhere(node, name, rng):
    async def write(collection):
        async with await collection.channel("p", batch_size=10, batch_ms=1) as channel:
            asyncio.get_running_loop().call_later(rng.uniform(0, 0.02), asyncio.current_task().cancel)
            await add_up(channel, 10**6)

    async def body(db):
        for _ in range(40):
            with suppress(asyncio.CancelledError):
                await asyncio.create_task(write(db.collection(name)))
        await assert_added_up(db.collection(name), int((await db.collection(name).channel("p")).offset))

    run("async", node, body)
