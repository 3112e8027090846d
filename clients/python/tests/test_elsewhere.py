"""Clients in another event loop or process, and copies of clients: they work, or immediately raise an error with the reason."""

import asyncio
import copy
import os
import pickle
import subprocess
import sys
import threading
import traceback

import pytest
import uvloop
from faces import FLAVOURS, client, coming_true

from nexadb import AsyncNexaClient, ClosedError, ConfigurationError, NexaClient, NexaError, errors
from nexadb._core import process
from nexadb._core.batching import BulkResult
from nexadb.events import ConnectionEvent

FORKS = pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")


def fork_without_hook():
    """Like a fork in C, as in uWSGI. A real one could inherit the GIL from pytest's other threads."""
    marker, process._marker = process._marker, [1]
    child = os.fork()
    process._marker = marker
    return child


@pytest.fixture(params=["hook", "no hook", "no hook or MADV_WIPEONFORK"])
def fork(request, monkeypatch):
    if "MADV_WIPEONFORK" in request.param:
        marker = process._PidMarker()
        marker[0] = 1
        monkeypatch.setattr(process, "_marker", marker)
    return os.fork if request.param == "hook" else fork_without_hook


def in_child(work, fork=os.fork) -> str:
    """The output of a forked process: the text that `work` returns, or its error."""
    reading, writing = os.pipe()
    child = fork()
    if child == 0:
        try:
            text = work()
        except BaseException:
            text = traceback.format_exc()
        os.write(writing, text.encode()[:60_000])
        os._exit(0)
    os.close(writing)
    with os.fdopen(reading, "rb") as pipe:
        text = pipe.read().decode()
    os.waitpid(child, 0)
    return text


# Event loops

LEFT = pytest.mark.usefixtures("leaves_sockets")


# uvloop warns when it closes the remaining connections. If the warning is raised as an error, it closes no others.
@LEFT
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("run", [asyncio.run, uvloop.run], ids=["asyncio", "uvloop"])
def test_one_event_loop_after_the_other(node, name, run):
    db = AsyncNexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000)

    async def write(number):
        await db.create(name, {"_id": str(number)})
        return [document["_id"] async for document in db.find(name, sort="_id", batch_size=1)]

    assert run(write(1)) == ["1"]
    assert run(write(2)) == ["1", "2"]
    run(db.disconnect())
    with pytest.raises(ClosedError):
        run(write(3))


@LEFT
def test_an_event_loop_that_was_interrupted_as_it_read_goes_on(node, name):
    def interrupted(data):
        raise KeyboardInterrupt

    loop = asyncio.new_event_loop()
    db = AsyncNexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000)
    loop.run_until_complete(db.create(name, {"_id": "k"}))
    db._runner._pool.current.link.receive = interrupted
    waiting = loop.create_task(db.get(name, "k"))
    with pytest.raises(KeyboardInterrupt):
        loop.run_until_complete(waiting)
    assert loop.run_until_complete(waiting)["_id"] == "k"
    loop.run_until_complete(db.disconnect())
    loop.close()


@LEFT
def test_a_cursor_and_a_writer_of_an_event_loop_that_has_ended(node, name):
    db = AsyncNexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000)
    collection = db.collection(name)

    async def begin():
        await db.batch_write(name, [{"n": n} for n in range(1000)])
        cursor, writer = collection.find(batch_size=1), collection.bulk_writer(batch_ms=100)
        assert await cursor.next() is not None
        await writer.insert({"_id": "first"})
        return cursor, writer

    async def go_on(cursor, writer):
        with pytest.raises(NexaError, match="event loop"):
            await cursor.to_list()
        await cursor.close()
        await writer.insert({"_id": "second"})
        await coming_true(lambda: writer.acknowledged == 2)
        assert writer.result.ids == ["first", "second"]
        await db.disconnect()

    asyncio.run(go_on(*asyncio.run(begin())))


def test_a_client_connects_when_no_thread_can_be_started(node, monkeypatch):
    def refuse(thread):
        raise RuntimeError("can't create new thread at interpreter shutdown")

    monkeypatch.setattr(threading.Thread, "start", refuse)
    with NexaClient(host="localhost", port=node.port) as db:
        assert db.get("c", "missing") is None


def test_two_event_loops_at_once_are_refused(node, name):
    async def run():
        async with AsyncNexaClient(host="127.0.0.1", port=node.port) as db:
            await db.ping()

            def elsewhere():
                with pytest.raises(ConfigurationError, match="another event loop"):
                    asyncio.run(db.get(name, "k"))

            await asyncio.to_thread(elsewhere)
            assert await db.get(name, "k") is None

    asyncio.run(run())


GREENLETS = """
from gevent import monkey
monkey.patch_all()
import gevent, sys
from nexadb import NexaClient

port, name = int(sys.argv[1]), sys.argv[2]
with NexaClient(host="127.0.0.1", port=port, timeout_ms=10_000) as db, gevent.Timeout(20):
    db.batch_write(name, [{"_id": str(n), "n": n} for n in range(100)])
    gevent.sleep(0.3)
    assert db.get(name, "5")["n"] == 5, "after a pause"

    def read(start):
        return [db.get(name, str((start + n) % 100))["n"] for n in range(50)]

    found = [each.get() for each in [gevent.spawn(read, start) for start in range(20)]]
    assert found == [[(start + n) % 100 for n in range(50)] for start in range(20)]
    assert len(db.find(name, batch_size=7).to_list()) == 100
"""


def test_greenlets_share_a_blocking_client(node, name):
    ran = subprocess.run([sys.executable, "-c", GREENLETS, str(node.port), name], capture_output=True, text=True, timeout=50)
    assert ran.returncode == 0, ran.stderr[-3000:]


# Processes

FORGETFUL = {
    "sync": """
import sys
from nexadb import NexaClient

writer = NexaClient(host="127.0.0.1", port=int(sys.argv[1])).collection(sys.argv[2]).bulk_writer(batch_ms=60_000)
for n in range(1500):
    writer.insert({"n": n})
""",
    "async": """
import asyncio, sys
from nexadb import AsyncNexaClient

async def main():
    writer = AsyncNexaClient(host="127.0.0.1", port=int(sys.argv[1])).collection(sys.argv[2]).bulk_writer(batch_ms=60_000)
    for n in range(1500):
        await writer.insert({"n": n})

asyncio.run(main())
""",
}


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_program_that_ends_without_a_flush_loses_nothing(node, name, flavour):
    ran = subprocess.run([sys.executable, "-c", FORGETFUL[flavour], str(node.port), name], capture_output=True, text=True, timeout=50)
    assert ran.returncode == 0, ran.stderr[-3000:]
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        assert db.count(name) == 1500


@FORKS
def test_a_child_of_an_event_loop_has_connections_of_its_own(node, name):
    db = AsyncNexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000)

    async def create(key):
        return (await db.create(name, {"_id": key}))["_id"]

    async def run():
        await create("parent")
        cursor = db.find(name, batch_size=1)
        await cursor.next()
        assert await asyncio.to_thread(in_child, lambda: asyncio.run(create("child"))) == "child"
        assert await create("parent again") == "parent again"
        assert len(await db.query(name)) == 3
        await cursor.close()
        await db.disconnect()

    asyncio.run(run())


@FORKS
@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("is_connected", [False, True])
@LEFT
def test_each_child_has_its_own_operation_ids_and_connections(node, name, fork, flavour, is_connected):
    db = client(flavour, host="127.0.0.1", port=node.port, timeout_ms=10_000)

    def increment():
        return str(asyncio.run(db.update(name, "k", {"$inc": {"n": 1}}, upsert=True))["n"])

    if is_connected:
        asyncio.run(db.ping())
    assert [in_child(increment, fork), in_child(increment, fork), increment()] == ["1", "2", "3"]
    asyncio.run(db.disconnect())


@FORKS
@pytest.mark.parametrize("first", ["db", "cursor", "changes"])
def test_a_child_closes_nothing_of_its_parent(node, name, fork, first):
    events = []
    with NexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000) as db, db.collection(name).watch() as changes:
        db.batch_write(name, [{"n": n} for n in range(20)])
        db.add_listener(events.append)
        cursor = db.find(name, batch_size=1)
        cursor.next()
        inherited = {"db": db, "cursor": cursor, "changes": changes}
        assert in_child(lambda: repr(inherited[first].close()), fork) == "None"
        assert len(cursor.to_list()) == 19
        db.create(name, {"n": 20})
        assert [next(changes).document["n"] for _ in range(21)] == list(range(21))
        assert not [each for each in events if isinstance(each, ConnectionEvent)]


@FORKS
def test_a_child_neither_commits_nor_aborts_the_transaction_of_its_parent(node, name, fork):
    parent, statuses = os.getpid(), []

    def increment(tx):
        tx.update(name, "k", {"$inc": {"n": 1}}, upsert=True)
        if os.getpid() == parent and (child := fork()):
            statuses.append(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))

    with NexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000) as db:
        is_refused = False
        try:
            db.transaction(increment)
        except ClosedError as error:
            is_refused = "parent process" in str(error)
        finally:
            if os.getpid() != parent:
                os._exit(0 if is_refused else 1)
        assert (statuses, db.get(name, "k")["n"]) == ([0], 1)


@FORKS
def test_what_a_child_inherits_is_the_parents(node, name, fork):
    with NexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000) as db, db.collection(name).bulk_writer(batch_ms=60_000) as writer:
        db.batch_write(name, [{"_id": f"{n:04}"} for n in range(1000)])
        cursor = db.find(name, sort="_id", batch_size=10)
        assert cursor.next()["_id"] == "0000"
        writer.insert({"_id": "new"})

        def child():
            with pytest.raises(NexaError, match="parent process"):
                cursor.to_list()
            with pytest.raises(ClosedError, match="parent process"):
                writer.flush()
            cursor.close()
            db.disconnect()
            return "done"

        assert in_child(child, fork) == "done"
        assert len(cursor.to_list()) == 999
        assert writer.flush().ids == ["new"]


@FORKS
def test_a_child_of_a_busy_process_does_not_wait_for_its_parents_threads(node, name):
    is_over = threading.Event()
    with NexaClient(host="127.0.0.1", port=node.port, timeout_ms=10_000) as db:
        db.create(name, {"_id": "k"})

        def work():
            while not is_over.is_set():
                db.get(name, "k")

        threads = [threading.Thread(target=work) for _ in range(4)]
        [thread.start() for thread in threads]
        try:
            for _ in range(20):
                assert in_child(lambda: db.get(name, "k")["_id"]) == "k"
        finally:
            is_over.set()
            [thread.join(20) for thread in threads]


# Copies


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_client_that_is_pickled_or_copied_says_what_to_do(flavour):
    db = (NexaClient if flavour == "sync" else AsyncNexaClient)()
    for each in (db, db.collection("c"), db.find("c"), db.collection("c").bulk_writer()):
        with pytest.raises(TypeError, match="one in each process"):
            pickle.dumps(each)
        with pytest.raises(TypeError, match="one in each process"):
            copy.deepcopy(each)


@pytest.mark.parametrize(
    "error",
    [
        errors.DuplicateKeyError("DUPLICATE", "there is one", {"id": "k"}),
        errors.ValidationError("BAD_REQUEST", "no", {"field": "key"}),
        errors.ServerSelectionError("nobody", {"h:1": "refused"}),
        errors.UnknownOutcomeError("perhaps", timeout=True),
        errors.TimeoutError("late"),
        errors.PermissionError("FORBIDDEN", "no"),
        errors.BulkWriteError("some failed", BulkResult(ids=["a", None])),
    ],
    ids=lambda error: type(error).__name__,
)
def test_an_error_crosses_to_another_process_whole(error):
    """If an error cannot be unpickled, a multiprocessing.Pool waits forever."""
    again = pickle.loads(pickle.dumps(error))
    assert (type(again), str(again), again.code, again.__dict__) == (type(error), str(error), error.code, error.__dict__)
