"""Ranges, schemas, filters and failures of a read."""

import datetime as dt
import math
import operator
import uuid
from decimal import Decimal

import pytest
from driver import Task, read, reader, source, struct
from msgpack import ExtType, Timestamp
from pyspark.sql import datasource as ds
from pyspark.sql import types as T

from nexadb import ConfigurationError, NexaClient, NotFoundError, ObjectId, SchemaError, ServerSelectionError, ValidationError
from nexadb.spark import retry
from nexadb.spark.filters import translate
from nexadb.spark.reader import Reader

UTC = dt.timezone.utc
NUMBERS = struct(n=T.LongType())


def load(collection, count):
    for start in range(0, count, 5000):
        collection.insert_many({"_id": f"k{n:06}", "n": n, "text": "x" * 50} for n in range(start, min(count, start + 5000)))


def test_ranges_cover_every_document_once_in_bounded_batches(items, target):
    load(items, 5000)
    planned, _ = reader(NUMBERS, partitions=4, batchSize=300, **target)
    ranges = planned.partitions()
    items.insert_many([{"_id": "\0", "n": -1}, {"_id": "\U0010ffff", "n": 5000}])
    batches = [batch for each in ranges for batch in planned.read_in(Task(), each)]
    assert 2 <= len(ranges) <= 4
    assert max(map(len, batches)) <= 300
    assert [n for batch in batches for n in batch["n"].to_pylist()] == list(range(-1, 5001))


def test_ranges_cover_keys_of_all_types(items, target):
    each = range(500)
    keys = [-math.inf, *(n + part for n in range(-250, 250) for part in (0, Decimal("0.1"), 0.5)), math.inf, *(f"k{n:04}" for n in each)]
    keys += [{}, *({"at": Timestamp(0, n), "x": math.nan} for n in each), b"", *(n.to_bytes(2, "big") for n in each), False, True]
    keys += [Timestamp(-(2**63)), *(Timestamp(0, n) for n in each), *(uuid.UUID(int=n) for n in each)]
    keys += [ObjectId(n.to_bytes(12, "big")) for n in each]
    keys += [ExtType(100, bytes([subtype]) + n.to_bytes(length, "big")) for subtype, length in ((3, 16), (128, 2)) for n in each]
    items.insert_many({"_id": key, "n": n} for n, key in enumerate(keys))
    for count in (1, 7, 40):
        assert read(NUMBERS, partitions=count, batchSize=300, **target)["n"].to_pylist() == list(range(len(keys)))


@pytest.mark.parametrize("late", [{"a": 2}, {"b": 2, "a": 2}])
def test_a_key_that_the_inferred_struct_would_change_is_an_error(items, target, late):
    items.insert_one({"_id": {"a": 1, "b": 1}})
    planned, _ = reader(**target)
    items.insert_one({"_id": late})
    with pytest.raises(SchemaError, match=r"field '_id' .* cannot hold exactly.*sampleSize"):
        list(planned.read_in(Task(), planned.partitions()[0]))


def test_a_missing_collection_is_an_error_and_an_empty_one_has_no_schema(items, target):
    with pytest.raises(NotFoundError, match=items.name):
        read(NUMBERS, **target)
    items.delete(items.insert_one({})["_id"])
    assert len(read(NUMBERS, **target)) == 0
    with pytest.raises(ConfigurationError, match="no matching document"):
        read(**target)


def test_inference(items, target):
    at = dt.datetime(2026, 3, 1, 12, tzinfo=UTC)
    fields = {"n": 2**62 + 1, "huge": 2**64 - 1, "x": 1, "at": at, "tags": [{"a": True}], "raw": b"\0", "none": None, "a.b": "c"}
    items.insert_many([{"_id": "a", **fields}, {"_id": "b", "x": 0.5}])
    schema = source(target).schema()
    assert {field.name: field.dataType.simpleString() for field in schema} == {
        "_id": "string",
        "_nexadb_shape": "string",
        "_created_at": "timestamp",
        "_updated_at": "timestamp",
        "a.b": "string",
        "n": "bigint",
        "huge": "decimal(20,0)",
        "x": "double",
        "at": "timestamp",
        "raw": "binary",
        "none": "void",
        "tags": "array<struct<a:boolean>>",
    }
    for table in (read(**target), read(schema, **target)):
        assert table.select(list(fields)).to_pylist() == [{**fields, "huge": Decimal(2**64 - 1)}, {**dict.fromkeys(fields), "x": 0.5}]


@pytest.mark.parametrize(
    ("late", "path"), [({"extra": 1}, "extra"), ({"o": {"extra": 1}}, "o.extra"), ({"n": 1.5}, "n"), ({"d": Decimal("1.5")}, "d")]
)
def test_what_the_sample_missed_is_an_error(items, target, late, path):
    items.insert_one({"_id": "a", "n": 1, "o": {"x": 1}, "d": Decimal("1.50")})
    planned, _ = reader(**target)
    items.insert_one({"_id": "b", **late})
    with pytest.raises(SchemaError, match=f"field '{path}' of document 'b'.*sampleSize"):
        list(planned.read_in(Task(), planned.partitions()[0]))


def test_a_sample_has_its_full_size_if_the_matches_are_in_few_ranges(items, target):
    load(items, 5000)
    assert len(items.split_points(10)) > 1
    items.update("k000099", {"late": True})
    options = {"filter": '{"n": {"$lt": 200}}', **target}
    assert "late" in source({"sampleSize": 100, **options}).schema().names
    assert "late" not in source({"sampleSize": 99, **options}).schema().names


def test_a_time_in_the_option_filter_keeps_its_nanoseconds(items, target):
    items.insert_many({"n": n, "at": Timestamp(0, n)} for n in (0, 500, 500_000_000))
    for text, n in (("00:00:00.000000500Z", 500), ("01:00:00.5+01:00", 500_000_000), ("00:00:00", 0)):
        assert read(NUMBERS, filter=f'{{"at": {{"$date": "1970-01-01T{text}"}}}}', **target)["n"].to_pylist() == [n]


def test_typed_values_in_the_option_filter_and_in_columns(items, target):
    typed = {"ref": ObjectId(bytes(12)), "key": uuid.UUID(int=1), "price": Decimal("19.90")}
    items.insert_many([{"n": 1, "name": "Mug", **typed}, {"n": 2}])
    row = {"ref": "0" * 24, "key": "00000000-0000-0000-0000-000000000001", "price": Decimal("19.90")}
    for name, form in (("ref", "$oid"), ("key", "$uuid"), ("price", "$numberDecimal")):
        assert read(NUMBERS, filter=f'{{"{name}": {{"$ne": {{"{form}": "{row[name]}"}}}}}}', **target)["n"].to_pylist() == [2]
    assert read(filter='{"name": {"$regularExpression": {"pattern": "^m", "options": "i"}}}', **target).select(list(row)).to_pylist() == [row]
    assert translate([ds.EqualTo(("ref",), row["ref"])], source(target).schema()) == []


def test_a_schema_or_columns_select_fields_on_the_node(items, target, monkeypatch):
    items.insert_one({"n": 1, "o": {"x": 2, "y": 3}, "large": "x"})
    received, convert = set(), Reader._batch
    monkeypatch.setattr(Reader, "_batch", lambda self, documents: received.update(*documents) or convert(self, documents))
    assert read(struct(o=struct(x=T.ByteType()), absent=T.StringType()), **target).to_pylist() == [{"o": {"x": 2}, "absent": None}]
    assert read(columns="o, n", **target).to_pylist() == [{"o": {"x": 2, "y": 3}, "n": 1}]
    assert received - {"_id"} == {"n", "o"}
    with pytest.raises(ConfigurationError, match="no sampled document has the field 'm'"):
        read(columns="m", **target)
    with pytest.raises(SchemaError, match="field 'n'"):
        read(struct(n=T.StringType()), **target)


def test_the_option_filter(items, target):
    items.insert_many({"_id": f"k{n}", "n": n, "at": dt.datetime(2026, 3, n, tzinfo=UTC)} for n in range(1, 6))
    items.create_index("at")
    given = '{"at": {"$gte": {"$date": "2026-03-02T00:00:00Z"}}, "_id": {"$lt": "k4"}}'
    assert read(NUMBERS, filter=given, **target)["n"].to_pylist() == [2, 3]
    assert read(NUMBERS, [ds.GreaterThan(("n",), 2)], filter=given, pushFilters=True, **target)["n"].to_pylist() == [3]
    with pytest.raises(ValidationError, match="nope"):
        read(NUMBERS, filter='{"n": {"$nope": 1}}', **target)


def test_filters_are_pushed_only_on_request(target):
    assert type(reader(NUMBERS, **target)[0]).pushFilters is ds.DataSourceReader.pushFilters


COLUMNS = {
    "n": (T.LongType(), [-1, 0, 2**53, 2**53 + 1]),
    "x": (T.DoubleType(), [-math.inf, -0.0, 0.0, 1.5, math.inf, math.nan]),
    "flag": (T.BooleanType(), [False, True]),
    "text": (T.StringType(), ["a", "a.", "ab", "b", "\ud7ff", "\uffff", "\U00010000", "\U0010ffff"]),
    "at": (T.TimestampType(), [dt.datetime(1969, 1, 1, tzinfo=UTC), dt.datetime(2026, 3, 1, 0, 0, 0, 1, UTC)]),
    "day": (T.DateType(), [dt.date(1969, 12, 31), dt.date(2026, 3, 1)]),
}
COMPARISONS = {
    ds.EqualTo: operator.eq,
    ds.GreaterThan: operator.gt,
    ds.GreaterThanOrEqual: operator.ge,
    ds.LessThan: operator.lt,
    ds.LessThanOrEqual: operator.le,
}


def rank(value):
    """Spark's order: NaN equals itself and is greater than any number."""
    return (1, 0) if value != value else (0, value)


def evaluate(given, value):
    """SQL's three-valued logic."""
    if isinstance(given, ds.Not):
        inner = evaluate(given.child, value)
        return None if inner is None else not inner
    if isinstance(given, ds.IsNull | ds.IsNotNull):
        return (value is None) == isinstance(given, ds.IsNull)
    if value is None:
        return False if isinstance(given, ds.EqualNullSafe) else None
    if isinstance(given, ds.In):
        return rank(value) in map(rank, given.value)
    if isinstance(given, ds.StringStartsWith):
        return value.startswith(given.value)
    return COMPARISONS.get(type(given), operator.eq)(rank(value), rank(given.value))


@pytest.mark.parametrize("column", COLUMNS)
def test_a_pushed_filter_keeps_every_row_that_spark_accepts(items, column):
    kind, values = COLUMNS[column]
    path, schema = ("o", column), struct(o=struct(**{column: kind}))
    stored = [dt.datetime.combine(each, dt.time(), UTC) if column == "day" else each for each in values]
    documents = [{"o": {column: each}} for each in [*stored, None]] + [{"o": {}}, {"o": None}, {}]
    rows = dict(zip(items.insert_many(documents), [*values, None, None, None, None], strict=True))
    makers = [*COMPARISONS, ds.EqualNullSafe, *([ds.StringStartsWith] if column == "text" else [])]
    filters = [ds.IsNull(path), ds.IsNotNull(path), ds.In(path, values[:2]), *(make(path, each) for make in makers for each in values)]
    for given in [*filters, *map(ds.Not, filters)]:
        conditions = translate([given], schema)
        assert conditions or isinstance(given, ds.Not) or given.value != given.value, given
        if conditions:
            found = {each["_id"] for each in items.find(conditions[0])}
            assert {key for key, value in rows.items() if evaluate(given, value)} <= found, given
            assert not any(evaluate(given, rows[key]) is False for key in found), given


@pytest.mark.parametrize(
    ("name", "kind", "given"),
    [
        ("a.b", T.LongType(), 1),
        ("$a", T.LongType(), 1),
        ("_nexadb_shape", T.StringType(), "x"),
        ("_rev", T.LongType(), 1),
        ("_created_at", T.StringType(), "x"),
        ("a", T.StringType("UTF8_LCASE"), "x"),
        ("a", T.ArrayType(T.LongType()), [1]),
        ("a", T.DecimalType(5, 2), Decimal("1.10")),
    ],
    ids=str,
)
def test_filters_that_mean_something_else_on_the_node_are_not_pushed(name, kind, given):
    assert translate([ds.EqualTo((name,), given), ds.IsNotNull((name,))], struct(**{name: kind})) == []


def test_pushed_filters_stay_within_the_limits_of_the_node(items, target):
    items.insert_one({"n": 1})
    filters = [ds.In(("n",), list(range(60_000))), *(ds.In(("n",), list(range(1000))) for _ in range(60))]
    assert len(read(NUMBERS, filters, pushFilters=True, **target)) == 1


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"partitons": 2}, "did you mean partitions"),
        ({"key": "n"}, "not an option of a read"),
        ({"partitions": 0}, "from 1 to 4096"),
        ({"batchSize": "many"}, "an integer"),
        ({"pushFilters": "yes"}, "true or false"),
        ({"snapshotLeaseSeconds": 3601}, "from 1 to 3600"),
        ({"snapshot": False, "snapshotLeaseSeconds": 5}, "has no effect"),
        ({"filter": ""}, "is empty"),
        ({"filter": "null"}, "a JSON object"),
        ({"filter": "n > 1"}, "not valid"),
        ({"filter": '{"n": {"$gt": 1}, "n": {"$lt": 5}}'}, "repeats a name"),
        ({"filter": '{"at": {"$date": "noon"}}'}, "not valid"),
        ({"filter": '{"at": {"$date": "2026-03-01T08:00:00.0000000001"}}'}, "not valid"),
        ({"filter": '{"n": {"$oid": "57"}}'}, "not a valid objectid"),
        ({"path": "other"}, "name one collection"),
        ({"columns": "n"}, "cannot be combined with a schema"),
        ({"url": "http://ann:secret@127.0.0.1"}, "scheme"),
    ],
    ids=str,
)
def test_bad_options_fail_before_any_task(target, options, message):
    with pytest.raises(ConfigurationError, match=message) as caught:
        reader(NUMBERS, **target | options)
    assert "secret" not in str(caught.value)


def test_the_connection_string_overrides_the_defaults_and_is_not_shown(target):
    planned, _ = reader(NUMBERS, **target | {"url": target["url"].replace("//", "//ann:secret@") + "/?readConcern=local"})
    with planned._options.target.client() as client:
        assert (client.options.read_preference, client.options.read_concern) == ("secondaryPreferred", "local")
    assert "secret" not in repr(planned._options)


@pytest.mark.parametrize("snapshot", [True, False])
def test_a_task_reads_from_a_follower_and_resumes_when_nodes_die(make_cluster, monkeypatch, snapshot):
    cluster = make_cluster()
    url = f"nexadb://{cluster[0].address}"
    with NexaClient(url) as db:
        load(db.collection("c"), 2000)
    planned, _ = reader(NUMBERS, url=url, collection="c", batchSize=50, snapshot=snapshot)
    (everything,) = planned.partitions()

    def start_on_a_follower():
        """A task falls back to the leader if the followers take more than a second to respond."""
        batches = planned.read_in(Task(), everything)
        numbers = next(batches)["n"].to_pylist()
        return next(((node, batches, numbers) for node in cluster.nodes[1:] if node.metric("nexadb_streams ")), None)

    serving, batches, numbers = cluster.wait(start_on_a_follower, "a stream on a follower")
    serving.kill()
    assert numbers + [n for batch in batches for n in batch["n"].to_pylist()] == list(range(2000))

    impatient, _ = reader(NUMBERS, url=f"{url}/?serverSelectionTimeoutMS=1", collection="c")
    monkeypatch.setattr(retry, "FAILURES_MAX", 2)
    cluster.kill()
    with pytest.raises(ServerSelectionError):
        list(impatient.read_in(Task(), everything))
