"""The fast path for reads of an asyncio client. Unusual responses must have the same result as on the normal path."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from scripted_node import ODD_ANSWERS, Scripted, answer

from nexadb import AsyncNexaClient, ConnectionError, QueueFullError, ServerError, TimeoutError
from nexadb._async import runner_base
from nexadb._core.messages import ERROR, NOT_FOUND


@pytest.fixture
def sent(monkeypatch):
    """Records whether each attempt to use the fast path sent something, to make sure that a test really uses it."""
    gone = []
    submit_read = runner_base.submit_read

    def counting(*arguments):
        future = submit_read(*arguments)
        gone.append(future is not None)
        return future

    monkeypatch.setattr(runner_base, "submit_read", counting)
    return gone


@asynccontextmanager
async def client(script, **options):
    """A client that has already read once, so that its connection has the collection's handle and the fast path can be used."""
    with Scripted(script) as node:
        async with AsyncNexaClient(host="127.0.0.1", port=node.port, **options) as db:
            assert await db.get("c", "k") == {"_id": "first"}
            yield node, db


def run(test):
    asyncio.run(asyncio.wait_for(test(), 30))


def test_what_is_sent(sent):
    async def test():
        async with client(lambda send, ids: send(answer(ids[-1], {"_id": "k"})), timeout_ms=5000) as (node, db):
            assert await db.get("c", "k") == {"_id": "k"}
            assert await db.collection("c").get("k" * 40) == {"_id": "k"}
            assert await db.get("c", "k", timeout_ms=7000) == {"_id": "k"}
            assert sent == [True, True]
            assert node.payloads == [[1, "k", {"timeout_ms": 5000}], [1, "k" * 40, {"timeout_ms": 5000}], [1, "k", {"timeout_ms": 7000}]]

    run(test)


@pytest.mark.parametrize("script", ODD_ANSWERS)
def test_an_answer_that_is_not_simply_there_is_found_all_the_same(script, sent):
    async def test():
        async with client(script) as (node, db):
            assert await db.get("c", "k") == {"_id": "k"}
            assert (sent, node.reads) == ([True], 1)

    run(test)


def test_nothing_found_is_none_and_an_error_is_raised(sent):
    def script(send, ids):
        send(answer(ids[-1], {}, NOT_FOUND) if len(ids) == 1 else answer(ids[-1], {"code": "FORBIDDEN", "error": "no"}, ERROR))

    async def test():
        async with client(script) as (_, db):
            assert await db.get("c", "k") is None
            with pytest.raises(ServerError, match="no"):
                await db.get("c", "k")
            assert sent == [True, True]

    run(test)


def test_many_reads_at_once_get_their_own_answers_in_whatever_order():
    def script(send, ids):
        if len(ids) == 20:
            send(b"".join(answer(each, {"_id": str(each - ids[0])}) for each in reversed(ids)))

    async def test():
        async with client(script) as (_, db):
            found = await asyncio.gather(*(db.get("c", str(n)) for n in range(20)))
            assert [each["_id"] for each in found] == [str(n) for n in range(20)]

    run(test)


def test_a_lost_connection_costs_one_more_attempt_and_not_two(sent):
    async def test():
        async with client(lambda send, ids: "close") as (node, db):
            assert await db.get("c", "k") == {"_id": "first"}, "the first read of a new connection is answered"
            assert (sent, node.reads) == ([True], 1)
        async with client(lambda send, ids: "close", retry_reads=False) as (node, db):
            with pytest.raises(ConnectionError):
                await db.get("c", "k")
            assert node.reads == 1

    run(test)


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_read_that_is_given_up_shifts_no_answer(is_cancelled, sent):
    def script(send, ids):
        if len(ids) == 2:
            send(answer(ids[0], {"_id": "late"}) + answer(ids[1], {"_id": "k"}))

    async def test():
        async with client(script, timeout_ms=1100) as (_, db):
            read = asyncio.ensure_future(db.get("c", "k"))
            await asyncio.sleep(0)
            if is_cancelled:
                read.cancel()
            with pytest.raises(asyncio.CancelledError if is_cancelled else TimeoutError):
                await read
            assert await db.get("c", "k") == {"_id": "k"}
            assert sent == [True, True]

    run(test)


def test_reads_on_the_short_way_count_among_those_that_wait():
    async def test():
        async with client(lambda send, ids: None, max_queue=2) as (_, db):
            waiting = [asyncio.ensure_future(db.get("c", "k")) for _ in range(2)]
            await asyncio.sleep(0)
            with pytest.raises(QueueFullError):
                await db.get("c", "k")
            for each in waiting:
                each.cancel()
            await asyncio.wait(waiting)

    run(test)
