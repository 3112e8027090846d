"""Reads beyond the node's `max-streams` wait for a free stream, or get an overflow connection."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from faces import FLAVOURS, client, finish
from rig.node import Node

from nexadb import ClosedError, NexaClient, OverloadedError
from nexadb._async import pool as async_pool
from nexadb._sync import pool as sync_pool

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


@pytest.fixture(autouse=True)
def one_overflow_connection(monkeypatch):
    for module in (async_pool, sync_pool):
        monkeypatch.setattr(module, "OVERFLOW_MAX", 1)


async def hold_all_streams(db, connections=2):
    cursors = [db.find("rows", batch_size=5) for _ in range(2 * connections)]
    for each in cursors:
        await each.next()
    return cursors


async def until_waiting(db, count):
    while len(db._runner.pool.stream_queue.places) < count:  # noqa: ASYNC110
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


def test_a_wait_at_the_limit_of_overflow_connections_ends_with_the_settings(run):
    async def scenario(db, start):
        cursors = await hold_all_streams(db)
        with pytest.raises(OverloadedError, match=r"timed out .* 2 streams \(max-streams\).* poolSize"):
            await db.collection("rows").with_options(timeout_ms=1500).find(batch_size=5).to_list()
        await cursors[0].close()
        assert await read(db) == COUNT

    run(scenario)


def test_a_transaction_is_retried_on_an_overflow_connection_and_other_requests_stay_in_the_pool(run):
    async def scenario(db, start):
        cursors = await hold_all_streams(db, connections=1)
        pooled = db._runner.pool.ready("primary")
        assert await db.transaction(read) == COUNT
        assert db._runner.pool.ready("primary") is pooled
        assert len(await cursors[0].to_list()) == COUNT - 1

    run(scenario)


def test_waiting_reads_outlive_their_connection_but_not_their_client(run):
    async def scenario(db, start):
        cursors = await hold_all_streams(db)
        reads = [start(read(db)) for _ in range(5)]
        await until_waiting(db, 5)
        db._runner.pool.ready("primary").close()
        assert await asyncio.gather(*reads) == [COUNT] * 5

        for each in cursors:
            await each.close()
        cursors += await hold_all_streams(db)
        reads = [start(read(db)) for _ in range(5)]
        await until_waiting(db, 5)
        await db.close()
        assert [type(each) for each in await asyncio.gather(*reads, return_exceptions=True)] == [ClosedError] * 5

    run(scenario)
