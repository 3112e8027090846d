"""Interrupts each kind of call at every point in turn. The client must work afterwards."""

import asyncio
import gc
import itertools
import logging
import sys

import pytest

from nexadb import AsyncNexaClient, ClosedError, NexaClient

pytestmark = [
    pytest.mark.usefixtures("leaves_sockets"),
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
    pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning"),
    pytest.mark.timeout(300),
]
DOCUMENTS = [{"_id": str(n), "n": n} for n in range(4)]


class Interrupt(BaseException):
    pass


class Sweep:
    """Raises where CPython runs signal handlers: when a function starts, and after a call into C.

    Each run raises at the first such point that no earlier run has reached.
    """

    def __init__(self):
        self.seen, self.point = set(), None

    def _profile(self, frame, event, _):
        if event in ("call", "c_return") and frame.f_code.co_filename != __file__:
            point = (event, frame.f_code, frame.f_lasti, frame.f_back.f_code, frame.f_back.f_lasti)
            if point not in self.seen and not any(is_exempt(each.f_code) for each in stack(frame)):
                self.seen.add(point)
                self.point = f"{event} at {frame.f_code.co_filename}:{frame.f_lineno}"
                raise Interrupt

    def interrupts(self, call):
        """Returns False once the call has run to its end."""
        self.point = None
        # CPython 3.11 uses a freed profiler if that has raised inside a collection.
        gc.disable()
        sys.setprofile(self._profile)
        try:
            call()
        except Interrupt:
            pass
        finally:
            sys.setprofile(None)
            gc.enable()
        return self.point is not None


def is_exempt(code):
    """Python ignores exceptions in finalizers, and `logging` would keep a lock for good."""
    return code.co_name in ("__del__", "_remove") or code.co_filename == logging.__file__


def stack(frame):
    while frame is not None:
        yield frame
        frame = frame.f_back


def connect(address, kind=NexaClient):
    return kind(f"nexadb://{address}?durability=os&timeoutMS=20000&serverSelectionTimeoutMS=20000")


@pytest.fixture
def c(node, name):
    with connect(f"127.0.0.1:{node.port}") as db:
        db.batch_write(name, DOCUMENTS)
        yield db.collection(name)


def assert_usable(c, point):
    try:
        assert c.get("1")["n"] == 1
        assert c._runner.engine.in_flight == 0
    except Exception as error:
        raise AssertionError(f"after an interrupt of the {point}") from error


def subscribe(c):
    with c.watch():
        pass


CALLS = {
    "get": lambda c: c.get("2"),
    "put": lambda c: c.put("k", {"n": -1}),
    "find": lambda c: c.find(batch_size=1).to_list(),
    "watch": subscribe,
}


@pytest.mark.parametrize("call", CALLS)
def test_a_call(c, call):
    sweep = Sweep()
    while sweep.interrupts(lambda: CALLS[call](c)):
        assert_usable(c, sweep.point)
    assert len(sweep.seen) > 10


def test_the_first_call_in_a_cluster(make_cluster):
    cluster, sweep, is_interrupted = make_cluster(), Sweep(), True
    address = ",".join(each.address for each in cluster.nodes)
    with connect(address) as db:
        db.batch_write("c", DOCUMENTS)
    while is_interrupted:
        with connect(address) as db:
            is_interrupted = sweep.interrupts(lambda: db.get("c", "2"))
            assert_usable(db.collection("c"), sweep.point)


def test_a_call_that_finds_its_connection_lost(c):
    sweep, is_interrupted = Sweep(), True
    while is_interrupted:
        c._runner.pool.ready("primary")._channel.shut()
        is_interrupted = sweep.interrupts(lambda: c.get("2"))
        assert_usable(c, sweep.point)


def test_a_transaction_commits_all_or_nothing(node, name, c):
    def transfer(tx):
        for key in "ab":
            tx.update(name, key, {"$inc": {"n": 1}}, upsert=True)

    sweep = Sweep()
    with connect(f"127.0.0.1:{node.port}") as db:
        db.transaction(transfer)
        while sweep.interrupts(lambda: db.transaction(transfer)):
            assert_usable(db.collection(name), sweep.point)
    first, second = c.get_many(["a", "b"])
    assert first["n"] == second["n"]


def test_a_channel_writer_commits_exactly_up_to_its_offset(c):
    def write(channel):
        with channel:
            for n in range(int(channel.offset or 0), int(channel.offset or 0) + 7):
                channel.update("sum", {"$inc": {"sum": 1}}, upsert=True)
                channel.update("sum", {"$inc": {"sum": 1}})
                channel.advance(str(n + 1))

    sweep, is_interrupted = Sweep(), True
    write(c.channel("p"))
    while is_interrupted:
        channel = c.channel("p", batch_size=4, in_flight=2, batch_ms=60_000)
        assert c.get("sum")["sum"] == 2 * int(channel.offset), sweep.point
        is_interrupted = sweep.interrupts(lambda channel=channel: write(channel))
        assert_usable(c, sweep.point)
    assert len(sweep.seen) > 100


def test_a_bulk_writer_drops_no_item_silently(c):
    sweep = Sweep()
    for number in itertools.count():
        writer = c.bulk_writer(batch_ms=60_000)
        writer.insert({"_id": f"item{number}"})
        is_interrupted = sweep.interrupts(writer.flush)
        try:
            with writer:
                pass
        except ClosedError:
            assert is_interrupted
        else:
            assert writer.result.ids == [f"item{number}"], sweep.point
        if not is_interrupted:
            break


def test_a_list_that_was_interrupted_is_not_continued_with_a_gap(c):
    sweep, is_interrupted = Sweep(), True
    while is_interrupted:
        cursor = c.find(batch_size=10)
        cursor.next()
        is_interrupted = sweep.interrupts(cursor.to_list)
        try:
            assert not is_interrupted or len(cursor.to_list()) == 3, sweep.point
        except ClosedError:
            pass


def test_a_change_stream_skips_no_event(c):
    sweep = Sweep()
    with c.watch() as changes:
        for number in itertools.count():
            c.put("k", {"n": number})
            if not sweep.interrupts(changes.__next__):
                break
            assert changes.next(20_000).document["n"] == number, sweep.point


async def in_a_transaction(db, name):
    await db.transaction(lambda tx: tx.update(name, "k", {"$inc": {"n": 1}}, upsert=True))


async def in_a_bulk_writer(db, name):
    async with db.collection(name).bulk_writer() as writer:
        await writer.put("k", {"n": 1})


async def in_a_change_stream(db, name):
    async with db.collection(name).watch():
        pass


@pytest.mark.parametrize("cancels_all", [False, True], ids=["its task", "all tasks"])
@pytest.mark.parametrize(
    "call",
    [
        pytest.param(lambda db, name: db.get(name, "2"), id="get"),
        pytest.param(lambda db, name: db.find(name, batch_size=1).to_list(), id="find"),
        in_a_transaction,
        in_a_bulk_writer,
        in_a_change_stream,
    ],
)
def test_a_task_that_is_cancelled_in_any_turn_of_the_loop(node, name, c, call, cancels_all):
    async def finishes(turns):
        async with connect(f"127.0.0.1:{node.port}", AsyncNexaClient) as db:
            task = asyncio.ensure_future(call(db, name))
            for turn in range(turns):
                # The pause gives the node time to respond, so that few turns are idle.
                await asyncio.sleep(0.001 if turn % 4 == 3 else 0)
            for each in asyncio.all_tasks() - {asyncio.current_task()} if cancels_all else [task]:
                each.cancel()
            await asyncio.wait([task])
            assert (await db.get(name, "1"))["n"] == 1
            assert db._engine.in_flight == 0
            assert task.cancelled() or task.exception() is None
            return not task.cancelled()

    async def run():
        for turns in itertools.count():
            if await finishes(turns):
                return

    asyncio.run(run())
