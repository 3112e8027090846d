"""A time, and a value in extended JSON, means the same wherever it is written."""
import json

import msgpack
import pytest

from rig import wire
from rig.gateway import Http
from rig.node import tool_ok
from rig.plain import Refused
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
#: Each is 2020-01-01T10:00:00Z.
SECONDS = 1577872800
FORMS = [
    "2020-01-01T10:00:00Z", "2020-01-01t10:00:00z", "2020-01-01T10:00:00+00:00", "2020-01-01T10:00:00+0000",
    "2020-01-01T03:00:00.000-0700", "2020-01-01T12:00:00+02", "2020-01-01T10:00Z", "2020-01-01T10:00", "2020-01-01T10",
    "2020-01-01 10:00:00", "2020-01-01 15:30:00 +05:30", "2020-01-01 10:00:00.000000 UTC", "2020-01-01T10:00:00,0Z",
    "20200101T100000Z", "20200101T1100+0100", "+002020-01-01T10:00:00.0000000000Z", "2020-01-01T09:59:60Z",
    "2020-01-01T11:00:00+01:00[Europe/Paris]",
]
NO_TIMES = [
    "", "2020", "2020-01", "20200101", "2020-02-30", "2020-1-1", "2020-01-01T", "2020-01-01 10", "2020-01-01T24:00",
    "2020-01-01T10:0", "2020-01-01T10:00:00.", "2020-01-01T10:00:00+2", "2020-01-01T10:00:00+24:00", "2020-01-01Z",
    "2020-01-01T10:00:00 CET", "2020-01-01T10:00:00Z and later", "2020-01-01T10:00:61Z",
]


def run(node, *arguments):
    result = tool_ok(arguments[0], "--port", str(node.port), *arguments[1:])
    return result.stdout


def test_every_reader_takes_every_form(node, db, name, tmp_path):
    dates = [{"$date": form} for form in [*FORMS, SECONDS * 1000, {"$numberLong": str(SECONDS * 1000)}]]
    lines = [json.dumps({"at": date}) for date in dates]
    assert Http(node)("POST", f"/collections/{name}/bulk", [{"at": date} for date in dates])[0] == 201
    run(node, "shell", "-e", f"db.{name}.insertMany([{', '.join(lines)}])")
    (tmp_path / "in.jsonl").write_text("\n".join(lines))
    run(node, "import", name, str(tmp_path / "in.jsonl"))
    (tmp_path / "in.csv").write_text("at,n\n" + "".join(f'"{form}",1\n' for form in FORMS))
    run(node, "import", name, str(tmp_path / "in.csv"), "--types", "at=date")
    assert [one["at"] for one in db.query(name)] == [msgpack.Timestamp(SECONDS)] * (3 * len(dates) + len(FORMS))

    converted = db.call(wire.AGGREGATE, {"collection": name, "pipeline": [
        {"$limit": 1}, {"$project": {"all": [{"$toDate": form} for form in FORMS]}}]})
    assert converted[0]["all"] == [msgpack.Timestamp(SECONDS)] * len(FORMS)


def test_ttl_expires_every_form_and_nothing_else(node, db, name):
    db.batch(name, documents=[{"at": text} for text in FORMS + NO_TIMES])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": "at", "expire_after": 1})
    assert sorted(one["at"] for one in db.query(name)) == sorted(NO_TIMES)
    wait_until(lambda: db.call(wire.EXPLAIN, {"collection": name})["documents_examined"] == len(NO_TIMES), "the sweep")


def test_what_is_no_time_is_refused(node, name):
    for text in NO_TIMES:
        status, response = Http(node)("POST", f"/collections/{name}", {"at": {"$date": text}})
        assert status == 400 and "ISO 8601" in json.dumps(response), text


def test_filters_take_the_extended_json_that_import_takes(node, db, name, tmp_path):
    key, other = "57e193d7a9cc81b4027498b0", "57e193d7a9cc81b4027498b1"
    (tmp_path / "in.jsonl").write_text("".join(json.dumps({"_id": {"$oid": one}, "n": n}) + "\n" for n, one in enumerate([key, other])))
    run(node, "import", name, str(tmp_path / "in.jsonl"))
    api = Http(node)
    for filters in [{"_id": {"$ne": {"$oid": other}}}, {"n": {"$lt": {"$numberLong": "1"}}}]:
        text = json.dumps(filters)
        assert [one["_id"] for one in api("POST", f"/collections/{name}/query", {"filter": filters})[1]["documents"]] == [{"$oid": key}]
        for output in [run(node, "shell", "-e", f"db.{name}.find({text})"), run(node, "export", name, "-", "--filter", text)]:
            assert [json.loads(line)["_id"] for line in output.splitlines()] == [{"$oid": key}]


def day(number):
    return msgpack.Timestamp(SECONDS + number * 86_400)


def shown(number):
    return f"2020-01-{number + 1:02}T10:00:00.000000Z"


def aggregate(db, name, *stages):
    return db.call(wire.AGGREGATE, {"collection": name, "pipeline": list(stages)})


def ids(rows):
    return [row["_id"] for row in rows]


def fill(db, name, count=4):
    """Document n was created on day n, and has that day as the timestamp `at`."""
    db.batch(name, documents=[{"_id": n, "_created_at": day(n), "at": day(n)} for n in range(count)])


@pytest.mark.parametrize("indexed", [False, True])
@pytest.mark.parametrize("padding", [0, 1, 40])
def test_in_finds_a_server_time_in_every_form(db, name, indexed, padding):
    fill(db, name, 100)
    for field in ["_created_at", "at"] * indexed:
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": field})
    others = [day(-n - 1) for n in range(padding)]
    for form in [day(0), shown(0), shown(0)[:-1], *FORMS]:
        assert ids(db.query(name, {"$expr": {"$in": ["$_created_at", [form, *others]]}})) == [0], form
    assert ids(db.query(name, {"$expr": {"$in": ["$at", [shown(0), *others]]}})) == [0]
    spared = {"$in": ["$_created_at", [day(2), *others]]}
    db.call(wire.DELETE_BY_FILTER, {"collection": name, "filters": {"$expr": {"$not": spared}}, "many": True})
    assert ids(db.query(name)) == [2]


def test_every_operator_compares_a_server_time_as_an_instant(db, name):
    db.create(name, {"_created_at": day(1)})
    time = "$_created_at"
    for expression, expected in [
        ({"$min": [time, day(0)]}, day(0)), ({"$max": [time, day(0)]}, shown(1)),
        ({"$indexOfArray": [[day(0), day(1)], time]}, 1),
        ({"$sortArray": {"input": [day(2), time, day(0)], "sortBy": 1}}, [day(0), shown(1), day(2)]),
        ({"$maxN": {"input": [day(0), time], "n": 1}}, [shown(1)]),
        ({"$setEquals": [[time], [day(1)]]}, True), ({"$setIsSubset": [[time], [FORMS[0], day(1)]]}, True),
        ({"$setDifference": [[time, "text"], [day(1)]]}, ["text"]), ({"$setIntersection": [[time], [day(1)]]}, [shown(1)]),
        ({"$substrCP": [time, 0, 7]}, "2020-01"), ({"$gt": [time, "2020"]}, True),
    ]:
        assert aggregate(db, name, {"$project": {"value": expression}})[0]["value"] == expected, expression


def test_joins_and_copies_compare_a_server_time_as_an_instant(db, name):
    fill(db, name)
    for join in [
        {"$lookup": {"from": name, "localField": "_created_at", "foreignField": "at", "as": "to"}},
        {"$lookup": {"from": name, "let": {"time": "$_created_at"}, "as": "to",
                     "pipeline": [{"$match": {"$expr": {"$in": ["$at", ["$$time"]]}}}]}},
        {"$graphLookup": {"from": name, "startWith": "$_created_at", "connectFromField": "none", "connectToField": "at", "as": "to"}},
    ]:
        assert [ids(row["to"]) for row in aggregate(db, name, join)] == [[0], [1], [2], [3]], join
    join = {"$lookup": {"from": name, "localField": "_id", "foreignField": "_id", "as": "to"}}
    for condition, expected in [(day(1), [1]), ({"$in": [day(1)]}, [1]), ({"$gt": day(1)}, [2, 3]), ({"$lte": FORMS[4]}, [0])]:
        for stages in [
            [join, {"$match": {"to": {"$elemMatch": {"_created_at": condition}}}}],
            [{"$project": {"o": {"c": "$_created_at"}}}, {"$match": {"o.c": condition}}],
            [{"$replaceWith": {"_id": "$_id", "c": "$_created_at"}}, {"$match": {"c": condition}}],
            [{"$set": {"c": {"$ifNull": ["$none", "$_created_at"]}}}, {"$match": {"c": condition}}],
            [{"$set": {"c": {"$getField": "_created_at"}}}, {"$match": {"c": condition}}],
            [{"$set": {"c": {"$getField": {"field": "_created_at", "input": "$$ROOT"}}}}, {"$match": {"c": condition}}],
        ]:
            assert ids(aggregate(db, name, *stages)) == expected, stages


def test_a_key_that_mixes_server_times_with_dates_is_refused(db, name):
    db.batch(name, documents=[{"_id": 0, "at": day(0), "text": "2020-01-01"}, {"_id": 1, "_created_at": day(1)},
                              {"_id": 2, "at": day(2), "text": "2020-01-03"}])
    key = {"$ifNull": ["$at", "$_created_at"]}
    mixed = {"$set": {"key": key}}
    for stages in [
        [mixed, {"$sort": {"key": 1}}, {"$limit": 1}], [{"$group": {"_id": key}}], [{"$group": {"_id": {"key": key}}}],
        [{"$sortByCount": key}], [{"$bucketAuto": {"groupBy": key, "buckets": 2}}],
        [{"$group": {"_id": None, "all": {"$addToSet": key}}}],
        [mixed, {"$setWindowFields": {"sortBy": {"key": 1}, "output": {"rank": {"$rank": {}}}}}],
        [{"$set": {"at": "$_created_at"}}, {"$unionWith": name}, {"$sort": {"at": 1}}],
    ]:
        with pytest.raises(Refused, match="toDate"):
            aggregate(db, name, *stages)
    assert ids(aggregate(db, name, {"$set": {"key": {"$toDate": key}}}, {"$sort": {"key": -1}})) == [2, 1, 0]
    assert ids(aggregate(db, name, mixed, {"$match": {"key": {"$gte": day(1)}}})) == [1, 2]
    assert aggregate(db, name, {"$group": {"_id": None, "first": {"$min": key}}})[0]["first"] == day(0)
    # Strings in UTC have one order, and a bound applies to them as it is written.
    texts = {"$set": {"key": {"$ifNull": ["$text", "$_created_at"]}}}
    assert ids(aggregate(db, name, texts, {"$sort": {"key": -1}})) == [2, 1, 0]
    assert ids(aggregate(db, name, texts, {"$match": {"key": {"$gte": "2020-01-01", "$lt": "2020-01-03"}}})) == [0, 1]


def test_a_limit_bounds_the_sort_by_a_key_that_may_mix_times(db, name):
    fill(db, name)
    stages = [{"$set": {"key": {"$ifNull": ["$none", "$_created_at"]}}}, {"$sort": {"key": -1}}, {"$limit": 2}]
    assert ids(aggregate(db, name, *stages)) == [3, 2]
    explained = db.call(wire.EXPLAIN, {"collection": name, "pipeline": stages})["stages"]
    assert [one.get("limit") for one in explained if "$sort" in one["stage"]] == [2]


def test_a_scan_continues_after_an_id_in_the_format_of_a_server_time(db, name):
    db.batch(name, documents=[{"_id": shown(1)}, {"_id": day(0)}])
    assert ids(db.query(name, {"$expr": {"$gt": ["$_id", shown(1)]}})) == [day(0)]


def test_out_keeps_a_creation_time_in_the_future(db, name):
    db.create(name, {"_id": "k", "_created_at": "2999-01-01"})
    db.call(wire.MATERIALIZE, {"collection": name, "pipeline": [{"$out": f"{name}_out"}]})
    assert db.get(f"{name}_out", "k")["_created_at"] == "2999-01-01T00:00:00.000000Z"
