"""AGGREGATE: each stage and operator by hand-written results, refusals, streams; random pipelines against a plain walk in Python."""
import decimal
import math

import msgpack
import pytest

from rig import aggregate_model, wire

NODE_OPTIONS = ("--memory", "64MiB", "--durability", "os")
ORDERS = [
    {"_id": "a", "item": "pen", "price": 2, "count": 10, "tags": ["blue", "office"], "to": {"city": "Oslo", "zip": 1}},
    {"_id": "b", "item": "ink", "price": 5.5, "count": 2, "tags": [], "to": {"city": "Rome"}},
    {"_id": "c", "item": "pen", "price": 3, "count": 4, "tags": ["red"], "to": {"city": "Oslo"}},
    {"_id": "d", "item": "cup", "price": None, "count": 1, "to": {"city": "Bern"}, "lines": [{"n": 1, "k": "x"}, {"n": 2}, 3]},
    {"_id": "e", "item": "cup", "count": 7, "tags": "green"},
]
CITIES = [{"_id": "o", "name": "Oslo", "land": "NO"}, {"_id": "r", "name": ["Rome", "Roma"], "land": "IT"}, {"_id": "x", "land": "?"}]
DATE = msgpack.Timestamp(1_700_000_000, 250_000_000)  # 2023-11-14T22:13:20.250Z, a Tuesday


@pytest.fixture(scope="module")
def node(node):
    with node.wire() as link:
        link.insert("orders", ORDERS)
        link.insert("cities", CITIES)
    return node


def run(link, *pipeline, collection="orders", **options):
    answer = link.ask(wire.AGGREGATE, {"collection": collection, "pipeline": list(pipeline), **options})
    assert answer.type == wire.SUCCESS, (pipeline, answer.value)
    return answer.value


def plain(rows):
    """Rows without the times that the server sets."""
    return [{name: value for name, value in row.items() if name not in ("_created_at", "_updated_at")} for row in rows]


@pytest.mark.parametrize("pipeline, expected", [
    ([], ORDERS),
    ([{"$match": {"item": "pen"}}, {"$match": {"count": {"$gt": 4}}}], ORDERS[:1]),
    ([{"$group": {"_id": "$item", "n": {"$sum": "$count"}, "rows": {"$sum": 1}}}],
     [{"_id": "pen", "n": 14, "rows": 2}, {"_id": "ink", "n": 2, "rows": 1}, {"_id": "cup", "n": 8, "rows": 2}]),
    ([{"$group": {"_id": None, "avg": {"$avg": "$price"}, "min": {"$min": "$price"}, "max": {"$max": "$count"}, "sum": {"$sum": "$price"},
                  "first": {"$first": "$item"}, "last": {"$last": "$price"}, "n": {"$count": {}}}}],
     [{"_id": None, "avg": 3.5, "min": 2, "max": 10, "sum": 10.5, "first": "pen", "last": None, "n": 5}]),
    ([{"$group": {"_id": {"city": "$to.city"}, "ids": {"$push": "$_id"}, "items": {"$addToSet": "$item"}}}, {"$sort": {"_id": 1}}],
     [{"_id": {"city": None}, "ids": ["e"], "items": ["cup"]}, {"_id": {"city": "Bern"}, "ids": ["d"], "items": ["cup"]},
      {"_id": {"city": "Oslo"}, "ids": ["a", "c"], "items": ["pen"]}, {"_id": {"city": "Rome"}, "ids": ["b"], "items": ["ink"]}]),
    ([{"$group": {"_id": None, "d": {"$stdDevPop": "$count"}, "p": {"$percentile": {"input": "$count", "p": [0, 0.5, 0.9], "method": "approximate"}}}},
      {"$project": {"_id": 0, "d": {"$round": ["$d", 4]}, "p": 1}}], [{"p": [1, 4, 10], "d": 3.3106}]),
    ([{"$sort": {"count": -1}}, {"$skip": 1}, {"$limit": 2}, {"$project": {"count": 1}}], [{"_id": "e", "count": 7}, {"_id": "c", "count": 4}]),
    ([{"$project": {"_id": 0, "to.city": 1, "total": {"$multiply": ["$price", "$count"]}}}, {"$limit": 3}],
     [{"to": {"city": "Oslo"}, "total": 20}, {"to": {"city": "Rome"}, "total": 11.0}, {"to": {"city": "Oslo"}, "total": 12}]),
    ([{"$match": {"_id": "a"}}, {"$project": {"tags": 0, "to.zip": 0, "_created_at": 0, "_updated_at": 0, "_id": 0}}],
     [{"item": "pen", "price": 2, "count": 10, "to": {"city": "Oslo"}}]),
    ([{"$match": {"_id": "d"}}, {"$addFields": {"count": "$nothing", "to.land": "CH", "lines.m": 0, "new": {"a": "$item"}}}, {"$unset": ["item", "price"]}],
     [{"_id": "d", "to": {"city": "Bern", "land": "CH"}, "lines": [{"n": 1, "k": "x", "m": 0}, {"n": 2, "m": 0}, {"m": 0}], "new": {"a": "cup"}}]),
    ([{"$unwind": "$tags"}, {"$project": {"tags": 1}}],
     [{"_id": "a", "tags": "blue"}, {"_id": "a", "tags": "office"}, {"_id": "c", "tags": "red"}, {"_id": "e", "tags": "green"}]),
    ([{"$unwind": {"path": "$tags", "includeArrayIndex": "i", "preserveNullAndEmptyArrays": True}}, {"$project": {"tags": 1, "i": 1}}, {"$skip": 1}],
     [{"_id": "a", "tags": "office", "i": 1}, {"_id": "b", "i": None}, {"_id": "c", "tags": "red", "i": 0}, {"_id": "d", "i": None},
      {"_id": "e", "tags": "green", "i": None}]),
    ([{"$match": {"count": {"$gt": 3}}}, {"$count": "many"}], [{"many": 3}]),
    ([{"$match": {"count": 99}}, {"$count": "many"}], []),
    ([{"$sortByCount": "$item"}, {"$limit": 2}], [{"_id": "pen", "count": 2}, {"_id": "cup", "count": 2}]),
    ([{"$bucket": {"groupBy": "$count", "boundaries": [0, 3, 8], "default": "more", "output": {"ids": {"$push": "$_id"}}}}],
     [{"_id": 0, "ids": ["b", "d"]}, {"_id": 3, "ids": ["c", "e"]}, {"_id": "more", "ids": ["a"]}]),
    ([{"$facet": {"n": [{"$count": "n"}], "top": [{"$sort": {"count": -1}}, {"$limit": 1}, {"$project": {"count": 1}}], "none": [{"$match": {"x": 1}}]}}],
     [{"n": [{"n": 5}], "top": [{"_id": "a", "count": 10}], "none": []}]),
    ([{"$match": {"to": {"$exists": True}}}, {"$lookup": {"from": "cities", "localField": "to.city", "foreignField": "name", "as": "in"}},
      {"$project": {"_id": 0, "lands": "$in.land"}}], [{"lands": ["NO"]}, {"lands": ["IT"]}, {"lands": ["NO"]}, {"lands": []}]),
    ([{"$limit": 1}, {"$addFields": {"keys": ["x", "o", "o"]}}, {"$lookup": {"from": "cities", "localField": "keys", "foreignField": "_id", "as": "in"}},
      {"$project": {"_id": 0, "k": "$in._id"}}], [{"k": ["o", "x"]}]),
    ([{"$match": {"_id": "e"}}, {"$lookup": {"from": "cities", "localField": "to.city", "foreignField": "name", "as": "in"}}, {"$project": {"k": "$in._id"}}],
     [{"_id": "e", "k": ["x"]}]),
    ([{"$limit": 1}, {"$lookup": {"from": "nowhere", "localField": "a", "foreignField": "b", "as": "in"}}, {"$project": {"in": 1}}], [{"_id": "a", "in": []}]),
    ([{"$match": {"_id": "a"}}, {"$replaceRoot": {"newRoot": "$to"}}], [{"city": "Oslo", "zip": 1}]),
    ([{"$match": {"_id": "a"}}, {"$replaceWith": {"$mergeObjects": ["$to", {"zip": 2, "x": "$item"}]}}], [{"city": "Oslo", "zip": 2, "x": "pen"}]),
    ([{"$sample": {"size": 3}}, {"$count": "n"}], [{"n": 3}]),
    ([{"$sample": {"size": 99}}, {"$sort": {"_id": 1}}], ORDERS),
])
def test_stages(node, pipeline, expected):
    with node.wire() as link:
        assert plain(run(link, *pipeline)) == expected


DOCUMENT = {"_id": "1", "i": 7, "f": 2.5, "neg": -7, "t": " Grüße, Welt ", "none": None, "list": [3, 1, 2], "maps": [{"a": 1}, {"b": 2}, {"a": 3}, 4],
            "at": DATE, "text_at": "2024-02-29T12:30:45.123456", "m": {"x": {"y": 1}}, "yes": True}


@pytest.mark.parametrize("expression, expected", [
    # Paths, variables, literals.
    ("$i", 7), ("$m.x.y", 1), ("$maps.a", [1, 3]), ("$$ROOT.f", 2.5), ({"$literal": "$i"}, "$i"), (["$i", "$missing"], [7, None]), ({"a": "$i", "b": "$missing"}, {"a": 7}),
    # Numbers.
    ({"$add": ["$i", 1, "$f"]}, 10.5), ({"$add": ["$i", "$none"]}, None), ({"$subtract": [1, "$i"]}, -6), ({"$multiply": ["$i", "$neg"]}, -49), ({"$divide": ["$i", 2]}, 3.5),
    ({"$mod": ["$neg", 4]}, -3), ({"$abs": "$neg"}, 7), ({"$round": "$f"}, 2.0), ({"$round": [3.5]}, 4.0), ({"$round": [1234.567, 1]}, 1234.6), ({"$round": [1250, -2]}, 1200),
    ({"$trunc": [-2.7]}, -2.0), ({"$trunc": [-1299, -2]}, -1200), ({"$floor": -2.5}, -3.0), ({"$ceil": "$f"}, 3.0), ({"$pow": [2, 62]}, 2**62), ({"$pow": [2, -1]}, 0.5), ({"$sqrt": 9}, 3.0),
    ({"$sum": "$list"}, 6), ({"$avg": ["$i", 8]}, 7.5), ({"$max": "$list"}, 3), ({"$min": ["$i", "$f", "$none"]}, 2.5),
    # Conditions.
    ({"$eq": ["$i", 7.0]}, True), ({"$ne": ["$i", 7]}, False), ({"$gt": ["$t", "$i"]}, True), ({"$lt": ["$missing", None]}, True), ({"$gte": [1, 1]}, True),
    ({"$lte": [2, 1]}, False), ({"$cmp": [1, 2]}, -1), ({"$and": ["$yes", "$i", {"$not": ["$none"]}]}, True), ({"$or": [0, None, "$missing"]}, False),
    ({"$cond": ["$yes", "a", "b"]}, "a"), ({"$cond": {"if": {"$gt": ["$i", 9]}, "then": 1, "else": "$f"}}, 2.5), ({"$ifNull": ["$none", "$missing", 3]}, 3),
    ({"$switch": {"branches": [{"case": {"$lt": ["$i", 5]}, "then": "few"}, {"case": "$yes", "then": "some"}], "default": "many"}}, "some"),
    ({"$switch": {"branches": [{"case": False, "then": 1}], "default": "many"}}, "many"),
    # Texts.
    ({"$concat": ["a", "$t", "b"]}, "a Grüße, Welt b"), ({"$concat": ["a", "$none"]}, None), ({"$toUpper": "$t"}, " GRüßE, WELT "), ({"$toLower": "$none"}, ""),
    ({"$substrCP": ["$t", 3, 3]}, "üße"), ({"$strLenCP": "$t"}, 13), ({"$split": ["a,b,,c", ","]}, ["a", "b", "", "c"]), ({"$trim": {"input": "$t"}}, "Grüße, Welt"),
    ({"$ltrim": {"input": "xxay", "chars": "xy"}}, "ay"), ({"$rtrim": {"input": "xay ", "chars": " y"}}, "xa"), ({"$regexMatch": {"input": "$t", "regex": "welt", "options": "i"}}, True),
    # Arrays.
    ({"$size": "$list"}, 3), ({"$arrayElemAt": ["$list", -1]}, 2), ({"$arrayElemAt": ["$list", 0]}, 3), ({"$in": [2, "$list"]}, True), ({"$in": ["$i", [1, 2]]}, False),
    ({"$slice": ["$list", 2]}, [3, 1]), ({"$slice": ["$list", -2]}, [1, 2]), ({"$slice": ["$list", 1, 5]}, [1, 2]), ({"$slice": ["$list", -2, 1]}, [1]),
    ({"$filter": {"input": "$list", "cond": {"$gt": ["$$this", 1]}}}, [3, 2]), ({"$filter": {"input": "$list", "as": "n", "cond": {"$gt": ["$$n", 0]}, "limit": 2}}, [3, 1]),
    ({"$map": {"input": "$maps", "as": "m", "in": {"$ifNull": ["$$m.a", "-"]}}}, [1, "-", 3, "-"]), ({"$concatArrays": ["$list", [4]]}, [3, 1, 2, 4]),
    ({"$map": {"input": "$list", "as": "x", "in": {"$map": {"input": "$list", "as": "y", "in": {"$multiply": ["$$x", "$$y"]}}}}}, [[9, 3, 6], [3, 1, 2], [6, 2, 4]]),
    ({"$first": "$list"}, 3), ({"$last": "$list"}, 2), ({"$isArray": "$i"}, False),
    # Dates.
    ({"$year": "$at"}, 2023), ({"$month": "$at"}, 11), ({"$dayOfMonth": "$at"}, 14), ({"$hour": "$at"}, 22), ({"$minute": "$at"}, 13), ({"$second": "$at"}, 20), ({"$millisecond": "$at"}, 250),
    ({"$dayOfWeek": "$at"}, 3), ({"$dayOfMonth": {"date": "$at", "timezone": "+02:00"}}, 15), ({"$month": "$text_at"}, 2), ({"$dayOfYear": "$text_at"}, 60), ({"$year": "$none"}, None),
    ({"$dateTrunc": {"date": "$at", "unit": "hour"}}, msgpack.Timestamp(1_699_999_200)), ({"$dateTrunc": {"date": "$text_at", "unit": "month"}}, msgpack.Timestamp(1_706_745_600)),
    ({"$dateTrunc": {"date": "$at", "unit": "week", "startOfWeek": "monday"}}, msgpack.Timestamp(1_699_833_600)),
    ({"$dateTrunc": {"date": "$at", "unit": "minute", "binSize": 15}}, msgpack.Timestamp(1_699_999_200)), ({"$dateTrunc": {"date": "$at", "unit": "quarter"}}, msgpack.Timestamp(1_696_118_400)),
    ({"$dateToString": {"date": "$at", "timezone": "+02:00"}}, "2023-11-15T00:13:20.250"),
    ({"$dateToString": {"date": "$at", "timezone": "UTC"}}, "2023-11-14T22:13:20.250Z"),
    ({"$dateToString": {"date": "$at"}}, "2023-11-14T22:13:20.250Z"), ({"$dateToString": {"date": "$text_at", "format": "%d.%m.%Y %j %u %V %%"}}, "29.02.2024 060 4 09 %"),
    ({"$subtract": ["$at", {"$dateTrunc": {"date": "$at", "unit": "second"}}]}, 250), ({"$add": ["$at", 750]}, msgpack.Timestamp(1_700_000_001)),
    # Types.
    ({"$type": "$i"}, "int"), ({"$type": "$missing"}, "missing"), ({"$type": "$at"}, "date"), ({"$type": "$m"}, "object"), ({"$type": 2**40}, "long"),
    ({"$toString": "$f"}, "2.5"), ({"$toString": "$at"}, "2023-11-14T22:13:20.250Z"), ({"$toInt": -2.9}, -2), ({"$toInt": "12"}, 12), ({"$toDouble": "1.5"}, 1.5), ({"$toInt": "$yes"}, 1),
    ({"$toLong": 2**31}, 2**31), ({"$toLong": "$at"}, 1_700_000_000_250), ({"$toDate": 1.9}, msgpack.Timestamp(0, 1_000_000)),
    ({"$toString": msgpack.Timestamp(0)}, "1970-01-01T00:00:00.000Z"), ({"$toString": msgpack.Timestamp(0, 1000)}, "1970-01-01T00:00:00.000001Z"),
    ({"$toDate": "2023-11-14"}, msgpack.Timestamp(1_699_920_000)),
])
def test_expressions(node, name, expression, expected):
    with node.wire() as link:
        link.ask(wire.CREATE, {"collection": "one", "data": DOCUMENT})
        row, = run(link, {"$project": {"_id": 0, "r": {"$ifNull": [expression, None]}}}, collection="one")
        assert row == {"r": expected} and type(row["r"]) is type(expected)


@pytest.mark.parametrize("zone, date, local", [
    # Clocks go forward on 29 March 2026 and back on 25 October, at 01:00 UTC.
    ("Europe/Berlin", "2026-03-29T00:59:59Z", "2026-03-29 01:59:59 +0100"), ("Europe/Berlin", "2026-03-29T01:00:00Z", "2026-03-29 03:00:00 +0200"),
    ("Europe/Berlin", "2026-10-25T00:59:59Z", "2026-10-25 02:59:59 +0200"), ("Europe/Berlin", "2026-10-25T01:00:00Z", "2026-10-25 02:00:00 +0100"),
    # Behind the years that the files list, by the last Sundays of March and October.
    ("Europe/Berlin", "2050-03-27T00:59:59Z", "2050-03-27 01:59:59 +0100"), ("Europe/Berlin", "2050-03-27T01:00:00Z", "2050-03-27 03:00:00 +0200"),
    ("Europe/Berlin", "2050-10-30T01:00:00Z", "2050-10-30 02:00:00 +0100"), ("Europe/Dublin", "2050-07-01T12:00:00Z", "2050-07-01 13:00:00 +0100"),
    ("Europe/Dublin", "2050-01-01T12:00:00Z", "2050-01-01 12:00:00 +0000"),
    ("America/New_York", "2026-03-08T06:59:59Z", "2026-03-08 01:59:59 -0500"), ("America/New_York", "2026-03-08T07:00:00Z", "2026-03-08 03:00:00 -0400"),
    ("America/New_York", "2026-11-01T06:00:00Z", "2026-11-01 01:00:00 -0500"),
    # South of the equator it is summer at New Year; half an hour is a distance, too.
    ("Australia/Sydney", "2060-01-01T00:00:00Z", "2060-01-01 11:00:00 +1100"), ("Australia/Sydney", "2060-07-01T00:00:00Z", "2060-07-01 10:00:00 +1000"),
    ("Asia/Kolkata", "2026-12-31T18:30:00Z", "2027-01-01 00:00:00 +0530"), ("Etc/GMT+5", "2026-01-01T05:00:00Z", "2026-01-01 00:00:00 -0500"),
    ("UTC", "2026-01-01T05:00:00Z", "2026-01-01 05:00:00 +0000"), ("-0330", "2026-01-01T05:00:00Z", "2026-01-01 01:30:00 -0330"),
])
def test_time_zones(node, zone, date, local):
    with node.wire() as link:
        text = {"$dateToString": {"date": date, "format": "%Y-%m-%d %H:%M:%S %z", "timezone": zone}}
        row, = run(link, {"$limit": 1}, {"$project": {"_id": 0, "text": text, "hour": {"$hour": {"date": date, "timezone": zone}}}})
        assert row == {"text": local, "hour": int(local[11:13])}


@pytest.mark.parametrize("zone, unit, date, start", [
    # A day has 23 hours, or 25.
    ("Europe/Berlin", "day", "2026-03-29T20:00:00Z", "2026-03-28T23:00:00Z"), ("Europe/Berlin", "day", "2026-10-25T22:59:59Z", "2026-10-24T22:00:00Z"),
    ("Europe/Berlin", "month", "2026-03-31T10:00:00Z", "2026-02-28T23:00:00Z"), ("Europe/Berlin", "year", "2026-07-01T00:00:00Z", "2025-12-31T23:00:00Z"),
    # Each of the two hours that are both called 2 o'clock.
    ("Europe/Berlin", "hour", "2026-10-25T00:30:00Z", "2026-10-25T00:00:00Z"), ("Europe/Berlin", "hour", "2026-10-25T01:30:00Z", "2026-10-25T01:00:00Z"),
    # The zone's offset was a whole number of hours in the year 2000, where bins are counted from.
    ("Asia/Colombo", "hour", "2026-01-01T00:10:00Z", "2025-12-31T23:30:00Z"),
    # Midnight is passed over, and comes twice.
    ("America/Sao_Paulo", "day", "2018-11-04T15:00:00Z", "2018-11-04T03:00:00Z"), ("America/Havana", "day", "2025-11-02T15:00:00Z", "2025-11-02T04:00:00Z"),
    ("America/Havana", "day", "2025-11-02T04:30:00Z", "2025-11-02T04:00:00Z"),
])
def test_parts_of_time_begin_by_the_clocks_of_a_zone(node, zone, unit, date, start):
    with node.wire() as link:
        begin = {"$dateToString": {"date": {"$dateTrunc": {"date": date, "unit": unit, "timezone": zone}}, "format": "%Y-%m-%dT%H:%M:%SZ"}}
        assert run(link, {"$limit": 1}, {"$project": {"_id": 0, "begin": begin}}) == [{"begin": start}]


@pytest.mark.parametrize("zone", ["", "Europe", "Europe/Nowhere", "europe/berlin", "../../../etc/passwd", "Europe/../UTC", "/etc/passwd", "zone.tab", "+2", "+1:2:3", "right/UTC", "x" * 300,
                                  "localtime", "posixrules", "+99:99", "+24:00", "-01:60", "+1:2"])
def test_zones_that_do_not_exist_are_refused(node, zone):
    with node.wire() as link:
        answer = link.ask(wire.AGGREGATE, {"collection": "orders", "pipeline": [{"$project": {"h": {"$hour": {"date": "2026-01-01", "timezone": zone}}}}]})
        assert answer.code == "BAD_REQUEST" and "'Europe/Berlin'" in answer.value["error"] and len(answer.value["error"]) < 250, answer.value


def test_doubles_are_rounded_by_their_exact_value(node, rng):
    """Ties as written, their neighbours, and magnitudes at which the place is near the last digit."""
    pairs = []
    for _ in range(2000):
        place = rng.choice([rng.randint(-3, 6), rng.randint(-20, 100)])
        written = f"{rng.choice('+-')}{rng.randrange(10 ** rng.randint(1, 18))}.{rng.choice(['0', '5', rng.randrange(1000)])}e{-place}"
        pairs.append({"x": rng.choice([float(written), math.nextafter(float(written), 0)]), "place": place})
    with node.wire() as link:
        for operator, rule in ("$round", decimal.ROUND_HALF_EVEN), ("$trunc", decimal.ROUND_DOWN):
            rounded = {"$map": {"input": pairs, "in": {operator: ["$$this.x", "$$this.place"]}}}
            row, = run(link, {"$limit": 1}, {"$project": {"r": rounded}})
            for pair, got in zip(pairs, row["r"], strict=True):
                exact = decimal.Decimal(pair["x"]).quantize(decimal.Decimal(1).scaleb(-pair["place"]), rule)
                assert repr(got) == repr(float(exact)), (operator, pair)


def test_a_hint_names_the_index_that_a_pipeline_reads(node, name):
    with node.wire() as link:
        link.insert(name, [{"_id": f"{n:03}", "a": n % 10, "b": n % 7} for n in range(200)])
        for field in ("a", "b"):
            assert link.ask(wire.CREATE_INDEX, {"collection": name, "keys": {field: 1}}).value["state"] == "ready"

        def uses() -> dict[str, int]:
            return {index["name"]: index["uses"] for index in link.ask(wire.LIST_INDEXES, {"collection": name}).value["indexes"]}
        pipeline = [{"$match": {"a": 3, "b": 2}}, {"$group": {"_id": None, "n": {"$sum": 1}}}]
        # The numbers below 200 that are 23 modulo 70.
        for hint, used in (("a_1", {"a_1": 1, "b_1": 0}), ("b_1", {"a_1": 1, "b_1": 1}), ("none", {"a_1": 1, "b_1": 1})):
            assert run(link, *pipeline, collection=name, hint=hint) == [{"_id": None, "n": 3}]
            assert uses() == used, hint
        refused = link.ask(wire.AGGREGATE, {"collection": name, "pipeline": pipeline, "hint": "nobody"})
        assert refused.code == "BAD_REQUEST" and "'nobody'" in refused.value["error"], refused.value


@pytest.mark.parametrize("pipeline, stage, operator, part", [
    ([{"$frob": 1}], 1, "$frob", "not known"), ([{"$match": {}}, {"$match": {"a": {"$frob": 1}}}], 2, "$frob", "$frob"),
    ([{"$limit": 3}, {"$project": {"a": {"$frob": 1}}}], 2, "$frob", "not known"), ([{"$limit": 0}], 1, "$limit", "positive"), ([{"$skip": -1}], 1, "$skip", "non-negative"),
    ([{"$group": {"n": {"$sum": 1}}}], 1, "$group", "_id"), ([{"$group": {"_id": 1, "n": {"$frob": 1}}}], 1, "$frob", "accumulator"),
    ([{"$project": {"a": 1, "b": 0}}], 1, "$project", "exclusion"), ([{"$project": {"a": 1, "a.b": 1}}], 1, "$project", "twice"), ([{"$unwind": "tags"}], 1, "$unwind", "path"),
    ([{"$project": {"a": {"$add": ["$item", 1]}}}], 1, "$add", "string"), ([{"$project": {"a": {"$divide": [1, 0]}}}], 1, "$divide", "by 0"),
    ([{"$project": {"a": {"$add": [2**63 - 1, "$count"]}}}], 1, "$add", "64-bit"), ([{"$group": {"_id": None, "n": {"$sum": {"$add": [2**64 - 1, 0]}}}}], 1, "$sum", "64-bit"),
    ([{"$project": {"a": "$$nobody"}}], 1, "$$nobody", "variable"), ([{"$project": {"a": {"$size": "$count"}}}], 1, "$size", "array"), ([{"$sort": {"a": 2}}], 1, None, "sort"),
    ([{"$project": {"a": {"$substrCP": ["$item"]}}}], 1, "$substrCP", "3 operands"), ([{"$lookup": {"from": "a"}}], 1, "$lookup", "localField"),
    ([{"a": 1, "b": 2}], 1, "a stage", "one operator"), ([{"$project": {"a": {"$filter": {"input": [], "cond": 1, "x": 1}}}}], 1, "$filter", "'x'"),
    ([{"$bucket": {"groupBy": "$count", "boundaries": [0, 3]}}], 1, "$bucket", "default"), ([{"$replaceRoot": {"newRoot": "$item"}}], 1, "$replaceRoot", "an object"),
    ([{"$project": {"a": {"$toInt": 2**31}}}], 1, "$toInt", "$toLong"), ([{"$project": {"a": {"$toInt": DATE}}}], 1, "$toInt", "$toLong"),
    ([{"$group": {"_id": None, "n": {"$sum": ["$price", "$count"]}}}], 1, "$sum", "not an array"),
    ([{"$project": {"a": {"$toString": [[msgpack.ExtType(5, b"x")]]}}}], 1, "$toString", "ext"),
    ([{"$project": {"a": {"$subtract": [msgpack.Timestamp(-9 * 10**15), msgpack.Timestamp(9 * 10**15)]}}}], 1, "$subtract", "64-bit"),
])
def test_what_makes_no_sense_is_refused_by_name(node, pipeline, stage, operator, part):
    with node.wire() as link:
        answer = link.ask(wire.AGGREGATE, {"collection": "orders", "pipeline": pipeline, "stream": False})
        assert answer.code in ("BAD_REQUEST", "BAD_FILTER"), answer
        assert answer.value["stage"] == stage and part in answer.value["error"], answer.value
        assert operator is None or answer.value["operator"] == operator, answer.value


def test_answers_of_both_dialects_and_of_nothing(node):
    with node.wire() as link:
        for request in ({}, {"collection": "orders"}, {"pipeline": []}, {"collection": "orders", "pipeline": {}}, {"collection": "orders", "pipeline": 7}):
            assert link.ask(wire.AGGREGATE, request).code == "BAD_REQUEST", request
        assert run(link, {"$count": "n"}, collection="nowhere") == []
        assert run(link, {"$facet": {"n": [{"$count": "n"}]}}, collection="nowhere") == [{"n": []}]
        assert link.ask(wire.AGGREGATE, {"collection": "nowhere", "pipeline": [{"$frob": 1}]}).code == "BAD_REQUEST"
        link.connect()
        assert run(link, {"$count": "n"}) == {"database": "default", "collection": "orders", "documents": [{"n": 5}], "count": 1}


def test_rows_come_as_a_stream(node, name):
    with node.wire() as link:
        link.connect(dialect="plain", features=["stream"])
        link.insert(name, [{"_id": f"{n:05}", "list": list(range(20))} for n in range(500)])
        for stages, count in ([{"$unwind": "$list"}], 10_000), ([{"$unwind": "$list"}, {"$group": {"_id": {"k": "$_id", "l": "$list"}}}], 10_000):
            link.send(wire.AGGREGATE, {"collection": name, "pipeline": stages, "batch_size": 3_000, "stream": True})
            begin = link.recv()
            assert begin.type == wire.STREAM_START
            rows = []
            while (answer := link.recv()).type == wire.STREAM_CHUNK:
                assert len(answer.value["documents"]) <= 3_000
                rows += answer.value["documents"]
                link.send(wire.CURSOR_CREDIT, {"stream": begin.value["stream"], "credit": 1})
            assert answer.type == wire.STREAM_END and answer.value["count"] == len(rows) == count
            assert len({msgpack.packb(row) for row in rows}) == count


def test_long_work_ends_at_its_time_limit(node, name):
    with node.wire() as link:
        link.ask(wire.CREATE, {"collection": name, "data": {"list": list(range(3_000))}})
        inner = {"$map": {"input": "$list", "as": "b", "in": {"$size": {"$filter": {"input": "$list", "cond": {"$eq": ["$$this", "$$b"]}}}}}}
        pipelines = ([{"$project": {"n": {"$map": {"input": "$list", "as": "a", "in": {"$max": inner}}}}}],
                     [{"$unwind": "$list"}, {"$addFields": {"again": list(range(3_000))}}, {"$unwind": "$again"}, {"$addFields": {"more": list(range(3_000))}},
                      {"$unwind": "$more"}, {"$count": "n"}])
        for pipeline in pipelines:
            assert link.ask(wire.AGGREGATE, {"collection": name, "pipeline": pipeline, "timeout_ms": 300}).code == "TIMEOUT"


def test_random_pipelines_against_a_plain_walk(node, rng, report, name):
    documents = [{"_id": f"{n:04}", **aggregate_model.random_document(rng)} for n in range(100)]
    wrong = []
    with node.wire() as link:
        link.insert(name, documents)
        for _ in range(250):
            pipeline = aggregate_model.random_pipeline(rng)
            expected = aggregate_model.run(documents, pipeline)
            answer = link.ask(wire.AGGREGATE, {"collection": name, "pipeline": [{"$unset": ["_created_at", "_updated_at"]}, *pipeline]})
            if answer.type != wire.SUCCESS or not aggregate_model.agree(answer.value, expected):
                wrong.append(f"{pipeline}\n  answered {str(answer.value)[:600]}\n  expected {str(expected)[:600]}")
    report(f"aggregation: 250 random pipelines over {len(documents)} random documents, {len(wrong)} differ from the plain walk")
    assert wrong == [], "\n".join(wrong[:3])


def test_ties_are_in_key_order_after_a_filter_that_stays_outside_the_scan(link):
    link.insert("ties", [{"_id": key, "a": -key} for key in range(5)])
    assert link.ask(wire.CREATE_INDEX, {"collection": "ties", "name": "a", "keys": {"a": 1}}).type == wire.SUCCESS
    pipeline = [{"$match": {"a": {"$lte": 0}}}, {"$match": {"_rev": {"$gt": 0}}}, {"$sort": {"b": 1}}, {"$limit": 3}]
    assert [row["_id"] for row in run(link, *pipeline, collection="ties", hint="a")] == [0, 1, 2]
