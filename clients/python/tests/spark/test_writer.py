"""Attempts of a task that fail, repeat or race leave each row in the collection once."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timezone
from decimal import Decimal

import pytest
from driver import batches, read, source, struct, writer
from pyspark.sql import types as T
from stored_values import IRREGULAR, KEYS, documents, exact, fields

from nexadb import ConfigurationError, DuplicateKeyError, NexaClient, NexaError, ValidationError, Vector

KEYED = struct(_id=T.StringType(), n=T.LongType())
KEYLESS = struct(n=T.LongType())


def failing(record_batches):
    yield from record_batches
    raise InterruptedError


@pytest.mark.parametrize("schema", [KEYED, KEYLESS], ids=["keyed", "keyless"])
def test_attempts_that_see_the_rows_in_different_orders(items, target, rng, schema):
    rows = [{"_id": f"k{n}", "n": n % 150} for n in range(400)]
    planned = writer(schema, batchSize=30, **target)

    def shuffled():
        return batches(rng.sample(rows, len(rows)), schema)

    with pytest.raises(InterruptedError):
        planned.write_partition(0, failing(shuffled()[:3]))
    assert 0 < items.count() < len(rows)
    with ThreadPoolExecutor() as pool:
        winner, _ = pool.map(planned.write_partition, [0, 0], [shuffled(), shuffled()])
    planned.commit([winner])
    with pytest.raises(InterruptedError):
        planned.write_partition(0, failing(shuffled()[:2]))
    assert Counter(each["n"] for each in items.find()) == Counter(each["n"] for each in rows)


@pytest.mark.parametrize("schema", [KEYED, KEYLESS], ids=["keyed", "keyless"])
def test_a_repeated_batch_is_not_executed_again(items, target, schema):
    rows = batches([{"_id": f"k{n}", "n": n} for n in range(100)], schema)
    planned = writer(schema, batchSize=30, **target)
    planned.write_partition(0, rows)
    items.update_many({}, {"n": -1})
    planned.write_partition(0, rows)
    assert (items.count(), items.distinct("n")) == (100, [-1])


def test_equal_rows_of_other_partitions_and_writes_are_kept(items, target):
    for _ in range(2):
        planned = writer(KEYLESS, **target)
        planned.commit([planned.write_partition(each, batches([{"n": 1}] * 2, KEYLESS)) for each in (1, 10, 11)])
    assert items.count() == 12


def test_a_new_write_replaces_documents_and_the_last_row_of_a_key_wins(items, target):
    for numbers in ([1], [2], [1, 2, 1]):
        writer(KEYED, batchSize=1, **target).write_partition(0, batches([{"_id": "k", "n": n} for n in numbers], KEYED))
        assert items.get("k")["n"] == numbers[-1]


def test_attempts_with_different_rows_fail_the_commit_and_the_abort_removes_only_them(items, target):
    writer(KEYLESS, **target).write_partition(0, batches([{"n": 0}], KEYLESS))
    planned = writer(KEYLESS, **target)
    messages = [planned.write_partition(0, batches([{"n": n}], KEYLESS)) for n in (1, 2)]
    with pytest.raises(NexaError, match="1 rows of partition 0 became 2 documents"):
        planned.commit(messages[1:])
    planned.abort([None])
    assert [each["n"] for each in items.find()] == [0]


@pytest.mark.parametrize("key", KEYS)
def test_rows_that_were_read_are_written_back_with_their_types(items, target, key):
    items.insert_many(documents(key))
    before, schema = exact(items), source(target).schema()
    table = read(**target)
    items.delete_many({})
    writer(schema, **target).write_partition(0, table.slice(1).to_batches() + table.slice(0, 1).to_batches())
    assert exact(items) == before


def test_writing_back_keeps_the_shapes_of_documents(items, target):
    items.insert_many(IRREGULAR)
    writer(source(target).schema(), **target).write_partition(0, read(**target).to_batches())
    assert fields(items) == repr(IRREGULAR)


@pytest.mark.parametrize("options", [{}, {"keepTypes": True}], ids=str)
def test_a_write_keeps_decimals_and_integer_keys(items, target, options):
    schema = struct(n=T.LongType(), price=T.DecimalType(5, 2))
    items.insert_one({"_id": "1"})
    writer(schema, key="n", **options, **target).write_partition(0, batches([{"n": 1, "price": Decimal("1.10")}], schema))
    assert fields(items) == repr([{"_id": 1, "n": 1, "price": Decimal("1.10")}, {"_id": "1"}])


@pytest.mark.parametrize(
    ("kind", "value", "key"),
    [
        (T.DateType(), date(2026, 3, 1), datetime(2026, 3, 1, tzinfo=timezone.utc)),
        (T.BinaryType(), b"", b""),
        (T.DoubleType(), 1.5, 1.5),
        (T.BooleanType(), False, False),
        (struct(b=T.LongType(), a=T.StringType()), {"b": 1, "a": None}, {"b": 1, "a": None}),
    ],
    ids=repr,
)
def test_a_key_column_of_another_type(items, target, kind, value, key):
    schema = struct(k=kind, n=T.LongType())
    for n in (1, 2):
        writer(schema, key="k", omitNulls=True, **target).write_partition(0, batches([{"k": value, "n": n}], schema))
    assert repr([(each["_id"], each["n"]) for each in items.find()]) == repr([(key, 2)])


@pytest.mark.parametrize("keys", [[{"a": 1, "b": None}, {"a": 2, "b": "x"}], [{"a": 1}, {"b": 1}], [0.5, 1], [b"a", True, {}]], ids=repr)
def test_rows_that_were_read_replace_their_own_documents(items, target, keys):
    items.insert_many({"_id": key, "n": 1} for key in keys)
    before, table = repr(exact(items)), read(**target)
    items.update_many({}, {"n": 2})
    writer(source(target).schema(), **target).write_partition(0, table.to_batches())
    assert repr(exact(items)) == before


def test_key_vectors_and_nulls(items, target):
    schema = struct(id=T.LongType(), v=T.ArrayType(T.FloatType()), note=T.StringType())
    planned = writer(schema, key="id", vectors="v", omitNulls=True, **target)
    planned.write_partition(0, batches([{"id": 7, "v": [1, 0.5]}], schema))
    planned.abort([None])
    document = items.get(7)
    assert (document["id"], document["v"], "note" in document) == (7, Vector([1, 0.5]).data, False)


@pytest.mark.parametrize("key", [None, "n"])
def test_a_column_named_id_is_not_the_key(items, target, key):
    schema = struct(id=T.StringType(), n=T.LongType())
    rows = [{"id": "same", "n": 1}, {"id": "same", "n": 2}]
    writer(schema, **target, **({"key": key} if key else {})).write_partition(0, batches(rows, schema))
    assert items.find(sort="n").to_arrow().select(schema.names).to_pylist() == rows


@pytest.mark.parametrize("schema", [KEYED, KEYLESS], ids=["keyed", "keyless"])
def test_a_write_without_rows_leaves_a_collection_that_can_be_read(target, schema):
    for _ in range(2):
        planned = writer(schema, **target)
        planned.commit([planned.write_partition(0, [])])
        assert len(read(schema, **target)) == 0


def test_the_type_of_an_empty_array_literal_is_accepted(items, target):
    """Spark declares the elements of `array()` as void and not nullable, which is no Arrow field."""
    writer(struct(tags=T.ArrayType(T.NullType(), False)), **target).write_partition(
        0, batches([{"tags": []}], struct(tags=T.ArrayType(T.NullType())))
    )
    assert items.find_one()["tags"] == []


def test_large_rows_are_split_by_bytes(items, target):
    schema = struct(text=T.StringType())
    writer(schema, **target).write_partition(0, batches([{"text": "x" * 600_000}] * 30, schema))
    assert items.count() == 30


@pytest.mark.parametrize("position", [0, 99])
def test_a_rejected_batch_fails_the_task(items, target, position):
    items.create_index("n", unique=True)
    items.insert_one({"n": position})
    with pytest.raises(DuplicateKeyError):
        writer(KEYLESS, batchSize=10, **target).write_partition(0, batches([{"n": n} for n in range(100)], KEYLESS))


def test_bad_writes_fail_before_any_task(target):
    with pytest.raises(ConfigurationError, match="overwrite"):
        source(target).writer(KEYED, overwrite=True)
    with pytest.raises(ConfigurationError, match="not an option of a write"):
        writer(KEYED, filter="{}", **target)
    with pytest.raises(ConfigurationError, match=r"field 'n' .* cannot have the nexadb.type 'uuid'"):
        writer(T.StructType().add("n", T.LongType(), metadata={"nexadb.type": "uuid"}), **target)
    with pytest.raises(ConfigurationError, match="keepTypes=false"):
        writer(KEYED, keepTypes=False, **target)
    with pytest.raises(ConfigurationError, match="no columns"):
        writer(struct(), **target)
    with pytest.raises(ValidationError, match="no column 'k'"):
        writer(KEYLESS, key="k", **target)
    with pytest.raises(ValidationError, match="column 'm'"):
        writer(struct(m=T.MapType(T.LongType(), T.LongType())), **target)
    with pytest.raises(ConfigurationError, match="column 'v' has the type variant"):
        writer(struct(v=T.ArrayType(struct(w=T.VariantType()))), **target)


def test_a_task_continues_when_the_leader_dies(make_cluster):
    cluster = make_cluster()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)

    def rows():
        for number, batch in enumerate(batches([{"n": n // 2} for n in range(700)], KEYLESS)):
            if number == 5:
                cluster[0].kill()
            yield batch

    planned = writer(KEYLESS, url=url, collection="c", batchSize=20)
    planned.commit([planned.write_partition(0, rows())])
    with NexaClient(url) as db:
        assert sorted(each["n"] for each in db.find("c")) == [n // 2 for n in range(700)]
