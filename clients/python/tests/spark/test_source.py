"""Offsets, replays, rows and failures of a streaming read."""

import datetime as dt
import json
import os
from contextlib import ExitStack

import pytest
from driver import read, restarts_nodes, shipped, source, stream, struct
from pyspark.sql import types as T
from pyspark.sql.streaming.datasource import ReadAllAvailable
from rig.moves import address, move

from nexadb import (
    ConfigurationError,
    HistoryLostError,
    MovedError,
    NexaClient,
    NotFoundError,
    SchemaError,
    ServerError,
    TimeoutError,
    ValidationError,
)
from nexadb.spark import changes, stream_reader

EVENTS = struct(_operation=T.StringType(), _id=T.StringType(), n=T.LongType())
NUMBERED = struct(_operation=T.StringType(), n=T.LongType(), _sequence=T.LongType(), _lsn=T.LongType(), _timestamp=T.TimestampType())


class Run:
    """One run of a query. Offsets pass through JSON, and tasks have their own reader."""

    def __init__(self, schema, offset, options):
        self.schema, self.options, self.reader = schema, options, stream(schema, **options)
        with ExitStack() as on_failure:
            on_failure.callback(self.reader.stop)
            self.offset = offset or json.loads(json.dumps(self.reader.initialOffset()))
            on_failure.pop_all()

    def plan(self, limit=None):
        start = self.offset
        self.offset = json.loads(json.dumps(self.reader.latestOffset(start, limit or self.reader.getDefaultReadLimit())))
        return start, self.offset

    def rows(self, start, end):
        task = shipped(stream(self.schema, **self.options))
        return [row for each in self.reader.partitions(start, end) for batch in task.read(shipped(each)) for row in batch.to_pylist()]

    def next(self, limit=None):
        return self.rows(*self.plan(limit))


@pytest.fixture
def run(db, name):
    db.create_collection(name)
    with ExitStack() as stack:

        def start(schema=EVENTS, offset=None, **options):
            started = Run(schema, offset, options)
            stack.callback(started.reader.stop)
            return started

        yield start


def values(rows, name="n"):
    return [each[name] for each in rows]


def test_every_kind_of_change_is_a_row(db, items, target, run):
    items.alter(before_images=True)
    items.insert_one({"_id": "earlier"})
    query = run(T.StructType([*EVENTS, *struct(_before=struct(m=T.LongType()), _renamed_to=T.StringType())]), **target)
    items.insert_one({"_id": "a", "n": 1, "m": 10})
    items.update("a", {"n": 2, "m": 20})
    items.delete("a")
    db.drop_collection(items.name)
    items.insert_one({"_id": "b"})
    items.rename(f"{items.name}_new")
    assert [tuple(each.values()) for each in query.next()] == [
        ("insert", "a", 1, None, None),
        ("update", "a", 2, {"m": 10}, None),
        ("delete", "a", None, {"m": 20}, None),
        ("dropCollection", None, None, None, None),
        ("insert", "b", None, None, None),
        ("renameCollection", None, None, None, f"default.{items.name}_new"),
    ]


def test_micro_batches_are_bounded_and_a_restart_replays_the_same_rows(items, target, run):
    query = run(NUMBERED, maxEventsPerTrigger=40, partitions=3, batchSize=5, **target)
    # Micro-batches and tasks end within these log records.
    items.insert_many({"_id": f"k{n:03}", "n": n} for n in range(99))
    items.delete_many({"n": {"$lt": 2}})
    ranges = [query.plan() for _ in range(4)]
    first = [query.rows(*each) for each in ranges]
    assert list(map(len, first)) == [40, 40, 21, 0]
    assert [len(query.reader.partitions(*each)) for each in ranges] == [3, 3, 2, 0]
    rows = [row for each in first for row in each]
    assert (values(rows), values(rows, "_sequence")) == ([*range(99), None, None], list(range(1, 102)))
    assert rows[0]["_lsn"] == rows[98]["_lsn"] < rows[99]["_lsn"]
    assert all(abs(each - dt.datetime.now(dt.timezone.utc)) < dt.timedelta(minutes=5) for each in values(rows, "_timestamp"))

    items.insert_one({"n": 99})
    restarted = run(NUMBERED, maxEventsPerTrigger=7, **target)
    # Spark asks again for the start of the first micro-batch, which is now a later position.
    assert [restarted.rows(*each) for each in [(restarted.offset, ranges[0][1]), *ranges[1:]]] == first
    assert values(run(NUMBERED, ranges[1][1], maxEventsPerTrigger=7, **target).next(ReadAllAvailable()), "_sequence") == list(range(81, 103))


def test_available_now_ends_at_the_position_of_its_start(items, target, run):
    query = run(maxEventsPerTrigger=3, **target)
    items.insert_many({"n": n} for n in range(5))
    query.reader.prepareForTriggerAvailableNow()
    items.insert_one({"n": 5})
    assert [values(query.next()) for _ in range(2)] == [[0, 1, 2], [3, 4]]
    start, end = query.plan()
    assert start == end
    assert values(run(offset=end, **target).next()) == [5]


def test_writes_to_other_collections_move_the_offset_only_now_and_then(db, target, run, monkeypatch):
    query = run(**target)
    query.plan()
    query.reader._moved_at = stream_reader.clock()
    db.collection("other").insert_one({})
    start, end = query.plan()
    assert start == end
    monkeypatch.setattr(stream_reader, "IDLE_ADVANCE_SECONDS", 0)
    start, end = query.plan()
    assert start != end
    assert query.rows(start, end) == []


def test_filters_and_operations(items, target, run):
    with pytest.raises(ValidationError, match="before_images"):
        run(filter='{"n": 1}', **target).next()
    query = run(filter='{"n": {"$gte": 2}}', operations="insert", **target)
    items.insert_many({"_id": f"k{n}", "n": n} for n in range(4))
    items.update("k0", {"n": 9})
    start, end = query.plan()
    assert values(query.rows(start, end)) == [2, 3]
    changed = run(offset=end, **target)
    with pytest.raises(ConfigurationError, match="unfinished micro-batch"):
        changed.rows(start, end)
    items.delete("k1")
    assert values(changed.next(), "_id") == ["k1"]


def test_starting_positions(items, target, run):
    with items.watch() as watched:
        items.insert_many({"n": n} for n in range(3))
        token = next(watched).resume_token
    assert values(run(startingPosition="earliest", **target).next()) == [0, 1, 2]
    assert values(run(startingPosition=token.hex(), **target).next()) == [1, 2]
    assert run(**target).next() == []
    with pytest.raises(NotFoundError, match="misspelled"):
        run(**target | {"collection": "misspelled"})


def test_a_value_that_its_column_cannot_hold_is_an_error(items, target, run):
    query = run(**target)
    items.insert_one({"_id": "a", "n": 1.5})
    with pytest.raises(SchemaError, match="field 'n' of document 'a'"):
        query.next()


def test_a_consumer_advances_on_commit(db, items, target, run, name):
    query = run(consumer=name, maxEventsPerTrigger=2, **target)
    items.insert_many({"n": n} for n in range(5))
    (_, first), (_, second) = query.plan(), query.plan()
    assert values(run(consumer=name, **target).next()) == [0, 1, 2, 3, 4]
    query.reader.commit(first)
    assert values(run(consumer=name, **target).next()) == [2, 3, 4]
    db.drop_consumer(name)
    run(offset=second, consumer=name, **target).reader.commit(second)
    assert values(run(consumer=name, **target).next()) == [4]
    db.drop_consumer(name)


def test_a_lost_history_is_an_error_and_a_consumer_prevents_it(make_node, items, target, run):
    node = make_node("short", "--change-log-bytes", "1MiB").start()
    options = {"url": f"nexadb://127.0.0.1:{node.port}", "collection": "c"}
    with NexaClient(options["url"]) as db:
        db.create_collection("c")
        lost = run(**options).offset

        def fill():
            db.collection("filler").insert_many({"raw": os.urandom(1 << 20)} for _ in range(4))
            db.compact()

        def is_lost():
            fill()
            try:
                with db.watch(resume_after=bytes.fromhex(lost["token"])):
                    return False
            except HistoryLostError:
                return True

        def check_loss():
            """Returns how much it had to write."""
            count = next(count for count in range(1, 100) if is_lost())
            with pytest.raises(HistoryLostError, match=r"new checkpoint.*'consumer'"):
                run(offset=lost, **options).next()
            return count

        count = check_loss()
        lost, kept = run(**options).offset, run(consumer="kept", **options).offset
        db.collection("c").insert_one({"n": 1})
        for _ in range(2 * count):
            fill()
        assert values(run(offset=kept, consumer="kept", **options).next()) == [1]
        assert values(run(startingPosition="earliest", **options).next()) == [1]
        db.drop_consumer("kept")
        check_loss()


def test_a_checkpoint_of_another_cluster_is_an_error(make_node, items, target, run):
    items.insert_one({})
    offset, url = run(**target).offset, f"nexadb://127.0.0.1:{make_node().start().port}"
    with pytest.raises(ServerError, match="another cluster"):
        run(offset=offset, **target | {"url": url}).next()


@restarts_nodes
def test_a_query_continues_through_a_failover_and_fails_without_nodes(make_cluster, run, monkeypatch):
    cluster = make_cluster()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)
    with NexaClient(url) as db:
        db.create_collection("c")
        query = run(NUMBERED, url=f"{url}/?readPreference=primary", collection="c", consumer="c", maxEventsPerTrigger=30)
        db.collection("c").insert_many({"n": n} for n in range(50))
        planned = query.plan()
        rows = query.rows(*planned)
        cluster.failover()
        db.collection("c").insert_many({"n": n} for n in range(50, 70))
    assert query.rows(*planned) == rows
    query.reader.commit(planned[1])
    assert values(rows + query.next() + query.next()) == list(range(70))

    impatient = run(url=f"{url}/?serverSelectionTimeoutMS=300", collection="c")
    impatient.reader.prepareForTriggerAvailableNow()
    impatient.plan()
    impatient.reader._final_lsn += 1
    cluster.kill()
    monkeypatch.setattr(changes, "OUTAGE_SECONDS", 0.2)
    with pytest.raises(TimeoutError, match="no node has served"):
        impatient.plan()


@pytest.mark.parametrize(
    ("schema", "options", "message"),
    [
        (struct(n=T.LongType()), {}, "_operation string"),
        (struct(_operation=T.StringType(), _lsn=T.StringType()), {}, "'_lsn' must have the type long"),
        (EVENTS, {"operations": "insert,drop"}, "takes insert, update and delete"),
        (EVENTS, {"startingPosition": "now"}, "latest, earliest or a resume token"),
        (EVENTS, {"maxEventsPerTrigger": 0}, "an integer"),
        (EVENTS, {"sampleSize": 5}, "not an option of a streaming read"),
    ],
)
def test_bad_options_fail_before_any_task(target, schema, options, message):
    with pytest.raises(ConfigurationError, match=message):
        stream(schema, **target | options)


def test_a_schema_is_not_inferred(target):
    with pytest.raises(ConfigurationError, match="needs a schema"):
        source(target | {"consumer": "c"}).schema()


def test_new_reads_follow_a_move_and_an_earlier_checkpoint_is_refused(make_node, run) -> None:
    old, new = make_node("old").start(), make_node("new").start()
    options = {"url": f"nexadb://{address(old)}/shop", "collection": "orders"}
    with NexaClient(options["url"]) as db:
        db.create("orders", {"n": 0})
        running = run(**options)
        db.create("orders", {"n": 1})
        assert values(running.next()) == [1]
        move(old, new)
        later = run(**options)
        db.create("orders", {"n": 2})
    assert values(later.next()) == [2]
    assert sorted(read(struct(n=T.LongType()), **options)["n"].to_pylist()) == [0, 1, 2]
    for query in (running, run(offset=running.offset, **options)):
        with pytest.raises(MovedError, match="new checkpoint"):
            query.next()
