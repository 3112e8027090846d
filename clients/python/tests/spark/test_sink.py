"""Tasks and micro-batches that fail, repeat or race leave each row of a streaming write once."""

import itertools
import os
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from decimal import Decimal

import pytest
from driver import batches, content, read, restarts_nodes, shipped, sink, source, struct
from pyspark.sql import types as T
from stored_values import documents, exact

from nexadb import ChannelFencedError, ConfigurationError, DuplicateKeyError, NexaClient, NexaError, TooLargeError, ValidationError
from nexadb.spark.staging import COLLECTION, Staging

IS_SOAK = os.environ.get("NEXA_SOAK") == "1"
KEYLESS = struct(n=T.LongType())
KEYED = struct(_id=T.StringType(), n=T.LongType())


class Killed(BaseException):
    """Like the death of a process, it lets no code clean up."""


class Query:
    """Runs micro-batches as Spark does, with a new writer for each step."""

    def __init__(self, schema, **options):
        self.id, self.schema, self.options = str(uuid.uuid4()), schema, options
        self.channel = f"spark-{self.id}"

    def writer(self):
        return sink(self.schema, **self.options)

    def stage(self, number, *partitions):
        return [shipped(self.writer().stage(self.id, number, batches(each, self.schema))) for each in partitions]

    def run(self, number, *partitions):
        self.writer().commit(self.stage(number, *partitions), number)

    def commit_until(self, count, action, messages, number):
        """Calls `action` when the driver has sent `count` batches."""
        real = Staging.read

        def interrupted(*arguments):
            batches = real(*arguments)
            yield from itertools.islice(batches, count)
            patch.undo()
            action()
            yield from batches

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Staging, "read", interrupted)
            self.writer().commit(messages, number)

    def staged(self):
        with NexaClient(self.options["url"]) as db:
            return db.count(COLLECTION, {"_id": {"$gte": self.id, "$lt": self.id + "~"}})


def kill():
    raise Killed


def numbers(values):
    return [{"n": n} for n in values]


def stored(collection):
    return sorted(each["n"] for each in collection.find())


def repartitioned(rows, rng):
    parts = [[] for _ in range(rng.randint(1, 4))]
    for row in rng.sample(rows, len(rows)):
        rng.choice(parts).append(row)
    return parts


@pytest.mark.timeout(3600 if IS_SOAK else 120)
@pytest.mark.parametrize("increment", [False, True], ids=["keyless", "increments"])
def test_replays_with_other_partitions_and_orders_are_exact(items, target, rng, increment):
    query = Query(KEYED, batchSize=7, increment="n", **target) if increment else Query(KEYLESS, batchSize=7, **target)
    rows = []
    for number in range(150 if IS_SOAK else 5):
        new = [{"_id": f"k{rng.randrange(9)}", "n": rng.randrange(1, 5)} for _ in range(rng.choice((0, 60, 60, 100)))]
        rows += new
        for _ in range(rng.randint(1, 3)):
            parts = repartitioned(new, rng)
            query.stage(number, rng.choice(parts))  # A speculative attempt, which loses.
            messages = query.stage(number, *parts)
            with suppress(Killed):
                query.commit_until(rng.randrange(8), kill, messages, number)
            if rng.random() < 0.5:
                query.writer().abort(messages, number)
        query.run(number, *repartitioned(new, rng))
    if increment:
        assert {each["_id"]: each["n"] for each in items.find()} == Counter(each["_id"] for each in rows for _ in range(each["n"]))
    else:
        assert stored(items) == sorted(each["n"] for each in rows)
    assert query.staged() == 0


@pytest.mark.parametrize("keeps_first_run", [True, False], ids=["option", "dropped channel"])
def test_a_replay_with_another_number_of_rows_fails_until_one_run_is_chosen(items, target, keeps_first_run):
    query = Query(KEYLESS, batchSize=2, keepFirstRun=1, **target)

    def kill_when_written():
        while items.count() < 4:
            pass
        kill()

    with pytest.raises(Killed):
        query.commit_until(2, kill_when_written, query.stage(0, numbers(range(10))), 0)
    assert stored(items) == [0, 1, 2, 3]
    messages = query.stage(0, numbers([77, 78, 79]))
    with pytest.raises(NexaError, match=f"has 3 rows, but had 10.*keepFirstRun=0.*drop the channel '{query.channel}'"):
        query.writer().commit(messages, 0)
    query.writer().abort(messages, 0)
    assert stored(items) == [0, 1, 2, 3]
    if keeps_first_run:
        query.options["keepFirstRun"] = 0
    else:
        items.drop_channel(query.channel)
    query.run(0, numbers([77, 78, 79]))
    assert stored(items) == (list(range(10)) if keeps_first_run else [0, 1, 2, 3, 77, 78, 79])
    assert query.staged() == 0


def test_a_second_driver_fences_the_first(items, target):
    query, rows = Query(KEYLESS, batchSize=2, **target), numbers(range(20))
    with pytest.raises(ChannelFencedError, match="another run of this query"):
        query.commit_until(3, lambda: query.run(0, rows[::-1]), query.stage(0, rows), 0)
    assert stored(items) == list(range(20))


def test_a_failed_micro_batch_leaves_nothing(items, target):
    query = Query(KEYLESS, batchSize=2, **target)

    def failing():
        yield from batches(numbers(range(5000)), KEYLESS)
        raise InterruptedError

    with pytest.raises(InterruptedError):
        query.writer().stage(query.id, 0, failing())
    messages = query.stage(0, numbers(range(10)))
    assert query.staged() == 5
    query.writer().abort([*messages, None], 0)
    assert (query.staged(), items.count()) == (0, 0)


def test_queries_share_a_collection(items, target):
    def run(query):
        for number in range(3):
            query.run(number, numbers([number] * 5))

    with ThreadPoolExecutor() as pool:
        list(pool.map(run, [Query(KEYLESS, checkpointLocation=each, **target) for each in "ab"]))
    assert stored(items) == [0] * 10 + [1] * 10 + [2] * 10


@pytest.mark.parametrize("option", ["checkpointLocation", "queryName"])
def test_a_deleted_checkpoint_is_an_error_unless_rows_replace_documents(items, target, option):
    old, new = (Query(KEYLESS, **target, **{option: "clicks"}) for _ in range(2))
    old.run(0, numbers([1]))
    with pytest.raises(NexaError, match=f"new checkpoint.*drop the channel '{old.channel}'"):
        new.run(0, numbers([1]))
    Query(KEYED, **target, **{option: "puts"}).run(0, [{"_id": "k", "n": 2}])
    Query(KEYED, **target, **{option: "puts"}).run(0, [{"_id": "k", "n": 3}])
    assert stored(items) == [1, 3]
    items.drop_channel(old.channel)
    new.run(0, numbers([1]))
    assert stored(items) == [1, 1, 3]


def test_a_checkpoint_that_is_behind_or_ahead_of_the_channel_is_an_error(items, target):
    query = Query(KEYLESS, **target)
    for number in (4, 5):
        query.run(number, numbers([number]))
    with pytest.raises(NexaError, match="restored from an older copy"):
        query.run(4, numbers([4]))
    with pytest.raises(NexaError, match="has lost rows"):
        query.run(7, numbers([7]))
    assert stored(items) == [4, 5]


def test_deleted_staged_rows_are_an_error(db, items, target):
    query = Query(KEYLESS, batchSize=1, **target)
    messages = query.stage(0, numbers(range(40)))

    def delete_one():
        db.collection(COLLECTION).delete(f"{query.id}/{0:012}/{messages[0].attempt.name}/{30:010}")

    delete_one()
    with pytest.raises(NexaError, match="removed staged rows"):
        query.writer().commit(messages, 0)
    assert items.count() == 0
    messages = query.stage(0, numbers(range(40)))
    with pytest.raises(NexaError, match="partly written"):
        query.commit_until(2, delete_one, messages, 0)


def test_puts_keep_the_order_of_rows_and_partitions(items, target):
    Query(KEYED, batchSize=2, **target).run(0, *([{"_id": "k", "n": n} for n in part] for part in ([9, 1, 8], [7, 2, 5])))
    assert stored(items) == [5]


def test_a_column_id_is_no_key(items, target):
    Query(struct(id=T.LongType()), **target).run(0, [{"id": 1}] * 2, [{"id": 1}])
    assert [each["id"] for each in items.find()] == [1, 1, 1]


def test_puts_keep_every_stored_type(db, items, target):
    items.insert_many(documents("objectid"))
    schema = source(target).schema()
    writer = sink(schema, **target | {"collection": f"{items.name}_copy"})
    writer.commit([writer.stage("types", 0, read(**target).to_batches())], 0)
    assert exact(db.collection(f"{items.name}_copy")) == exact(items)


@pytest.mark.parametrize("key", ["user", "id"])
def test_increments_add_and_other_columns_are_set(items, target, key):
    schema = struct(**{key: T.StringType()}, n=T.LongType(), paid=T.DecimalType(9, 2), city=T.StringType())
    items.insert_one({"_id": "a", "n": 10, "kept": True})
    rows = [("a", 1, Decimal("0.10"), "Oslo"), ("a", None, Decimal("0.20"), "Rome"), ("b", None, None, None)]
    Query(schema, key=key, increment="n, paid", **target).run(0, [dict(zip(schema.names, each, strict=True)) for each in rows])
    assert [content(each) for each in items.find()] == [
        {"_id": "a", key: "a", "n": 11, "paid": Decimal("0.30"), "city": "Rome", "kept": True},
        {"_id": "b", key: "b", "n": 0, "paid": 0, "city": None},
    ]


def test_rejected_rows_become_dead_letters_once(db, items, target, name):
    items.create_index("n", unique=True)
    rows = [{"_id": "a", "n": 1}, {"_id": None, "n": 2}, {"_id": "c", "n": 1}, {"_id": "d", "n": 4}]
    with pytest.raises(ValidationError, match=r"key column '_id' contains None.*deadLetters"):
        Query(KEYED, **target).run(0, rows)
    query = Query(KEYED, deadLetters=f"{name}_dead", **target)
    for _ in range(2):
        query.run(0, rows)
    assert stored(items) == [1, 4]
    letters = [each["record"] for each in db.find(f"{name}_dead")]
    assert len(letters) == 2
    assert {"_id": None, "n": "2"} in letters
    assert "c" in [each.get("key") for each in letters]


def test_a_rejected_row_stops_the_query_until_it_has_dead_letters(db, items, target, name):
    items.create_index("n", unique=True)
    query, rows = Query(KEYLESS, batchSize=2, **target), numbers([1, 2, 3, 1, 4])
    messages = query.stage(0, rows)
    with pytest.raises(DuplicateKeyError, match=r"micro-batch 0 was rejected.*deadLetters"):
        query.writer().commit(messages, 0)
    query.writer().abort(messages, 0)
    assert stored(items) == [1, 2]
    query.options["deadLetters"] = f"{name}_dead"
    query.run(0, rows[::-1])
    assert (stored(items), db.count(f"{name}_dead")) == ([1, 2, 3, 4], 1)


def test_the_role_write_suffices(make_node):
    address = f"127.0.0.1:{make_node().start().port}"
    with NexaClient(f"nexadb://{address}") as db:
        db.create_user("root", "correct-horse", role="admin")
    with NexaClient(f"nexadb://root:correct-horse@{address}/shop") as db:
        key = db.create_user("ann", "battery-staple", "write", databases={"shop": "write"})["api_key"]
        query = Query(KEYLESS, url=f"nexadb://{address}", apiKey=key, database="shop", collection="c", checkpointLocation="here")
        query.run(0, [])
        query.run(1, numbers([1]))
        assert (stored(db.collection("c")), db.count(COLLECTION)) == ([1], 0)


def test_large_rows(make_node, rng):
    url = f"nexadb://127.0.0.1:{make_node('large', '--memory', '512MiB').start().port}"
    schema, rows = struct(raw=T.BinaryType()), [{"raw": rng.randbytes(size)} for size in (1, 14 << 20, 17 << 20)]
    with pytest.raises(TooLargeError, match="the row exceeds"):
        Query(schema, url=url, collection="c").run(0, rows[2:])
    Query(schema, url=url, collection="c", deadLetters="dead").run(0, rows)
    with NexaClient(url) as db:
        assert (sorted((each["raw"] for each in db.find("c")), key=len), db.count("dead")) == ([each["raw"] for each in rows[:2]], 1)


@pytest.mark.timeout(3600 if IS_SOAK else 120)
@restarts_nodes
def test_a_commit_continues_through_failovers(make_cluster):
    cluster = make_cluster()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)
    query, count = Query(KEYLESS, url=url, collection="c", batchSize=5), 20 if IS_SOAK else 1
    for number in range(count):
        query.commit_until(9, cluster.failover, query.stage(number, numbers(range(100)), numbers(range(100))), number)
    with NexaClient(url) as db:
        assert Counter(stored(db.collection("c"))) == dict.fromkeys(range(100), 2 * count)


@pytest.mark.parametrize(
    ("schema", "options", "message"),
    [
        (KEYLESS, {"increment": "n"}, "needs a key"),
        (KEYED, {"increment": "m"}, "no column 'm'"),
        (KEYED, {"increment": "_id"}, "key column"),
        (struct(_id=T.StringType(), n=T.StringType()), {"increment": "n"}, "must be a number"),
        (struct(_id=T.StringType(), n=T.LongType(), **{"a.b": T.LongType()}), {"increment": "n"}, "for a path"),
        (KEYED, {"deadLetter": "d"}, "did you mean deadLetters"),
        (KEYED, {"deadLetters": COLLECTION}, "reserved"),
    ],
)
def test_bad_options_fail_before_any_task(target, schema, options, message):
    with pytest.raises(ConfigurationError, match=message):
        sink(schema, **target | options)


def test_the_output_mode_complete_is_refused(target):
    with pytest.raises(ConfigurationError, match=r"'complete' is not supported.*increment"):
        source(target).streamWriter(KEYED, overwrite=True)
