"""Reads beyond the node's `max-streams` wait for a free stream."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from faces import FLAVOURS, client, finish
from rig.node import Node

from nexadb import ClosedError, NexaClient, OverloadedError
from nexadb._async import connection as async_connection
from nexadb._core.stream_queue import StreamQueue
from nexadb._sync import connection as sync_connection

COUNT = 100


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("streams") / "node", "--memory", "64MiB", "--threads", "1", "--max-streams", "2")
    node.start()
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        db.collection("rows").insert_many({"n": n} for n in range(COUNT))
    yield node.port
    node.kill()


@pytest.fixture(params=FLAVOURS)
def run(request, port):
    """Runs a scenario with a client, and a function that starts a coroutine in a task or thread."""

    async def main(scenario):
        with ThreadPoolExecutor(20) as pool:

            def start(work):
                return asyncio.ensure_future(work) if request.param == "async" else asyncio.wrap_future(pool.submit(finish, work))

            async with client(request.param, host="127.0.0.1", port=port) as db:
                await scenario(db, start)

    return lambda scenario: asyncio.run(main(scenario))


async def read(db):
    return len(await db.find("rows", batch_size=5).to_list())


async def hold_all_streams(db):
    cursors = [db.find("rows", batch_size=5) for _ in range(2)]
    for each in cursors:
        await each.next()
    return cursors


async def until_waiting(db, count):
    queue = db._runner.pool.ready("primary").link.streams
    while len(queue.waiting) < count:  # noqa: ASYNC110
        await asyncio.sleep(0.002)


@pytest.mark.parametrize("ending", ["read", "closed", "dropped"])
def test_one_stream_that_ends_serves_all_waiting_reads(run, ending):
    async def scenario(db, start):
        cursors = await hold_all_streams(db)
        reads = [start(read(db)) for _ in range(10)]
        await until_waiting(db, 10)
        assert len(await db.find("rows", {"n": 7}).to_list()) == 1
        if ending == "dropped":
            cursors.pop()
        else:
            await (cursors[1].to_list() if ending == "read" else cursors[1].close())
        assert await asyncio.gather(*reads) == [COUNT] * 10
        assert len(await cursors[0].to_list()) == COUNT - 1

    run(scenario)


def test_a_wait_for_the_callers_own_cursors_is_logged_and_ends_at_the_time_limit(run, caplog, monkeypatch):
    for module in (async_connection, sync_connection):
        monkeypatch.setattr(module, "WARNING_SECONDS", 0.01)

    async def scenario(db, start):
        cursors = await hold_all_streams(db)
        with pytest.raises(OverloadedError, match=r"timed out .* 2 streams \(max-streams\)"):
            await db.collection("rows").with_options(timeout_ms=400).find(batch_size=5).to_list()
        await cursors[0].close()
        assert await read(db) == COUNT

    run(scenario)
    assert caplog.text.count("max-streams)") == 1


def test_a_transaction_waits_without_starting_again(run):
    async def scenario(db, start):
        cursors, attempts = await hold_all_streams(db), []

        async def body(tx):
            attempts.append(tx)
            return await read(tx)

        reading = start(db.transaction(body))
        await until_waiting(db, 1)
        await cursors[0].close()
        assert (await reading, len(attempts)) == (COUNT, 1)

    run(scenario)


def test_waiting_reads_outlive_their_connection_but_not_their_client(run):
    async def scenario(db, start):
        cursors = await hold_all_streams(db)
        reads = [start(read(db)) for _ in range(5)]
        await until_waiting(db, 5)
        db._runner.pool.ready("primary").close()
        assert await asyncio.gather(*reads) == [COUNT] * 5

        cursors += await hold_all_streams(db)
        reads = [start(read(db)) for _ in range(5)]
        await until_waiting(db, 5)
        await db.close()
        assert [type(each) for each in await asyncio.gather(*reads, return_exceptions=True)] == [ClosedError] * 5

    run(scenario)


def test_a_slot_is_passed_on_in_order_and_a_call_that_lost_it_keeps_its_place():
    pending = {1}
    queue = StreamQueue(pending)
    queue.started(1)
    for waiter in "abc":
        queue.join(waiter, 1, is_first=False)
    assert queue.admit() == []
    pending.clear()
    assert (queue.admit(), queue.admit()) == (["a"], [])
    queue.leave("a")
    assert queue.admit() == ["b"]
    pending.add(2)
    queue.started(2)
    queue.leave("b")
    queue.join("b", 1, is_first=True)
    pending.clear()
    assert queue.admit() == ["b"]
