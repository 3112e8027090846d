"""Decimals, UUIDs, ObjectIds and regular expressions: order, indexes, sums, and their forms in JSON, the shell and files.

`rig/differential/types.py` compares the operators with MongoDB.
"""
import decimal as decimals
import json
import math
import struct
import time
from decimal import Decimal
from urllib.parse import quote

import pytest
from msgpack import ExtType, Timestamp

from rig import typed, wire
from rig.gateway import Http
from rig.node import ROOT
from rig.plain import Refused, own
from rig.terminal import Terminal
from rig.transfer import run
from rig.typed import OID, UID, decimal, object_id, regex, uuid

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
VALUES = {"price": decimal("12.50"), "ref": object_id(OID), "key": uuid(UID), "pattern": regex("^a/", "im")}
FORMS = {"price": {"$numberDecimal": "12.50"}, "ref": {"$oid": OID}, "key": {"$uuid": UID},
         "pattern": {"$regularExpression": {"pattern": "^a/", "options": "im"}}}
DUMP = ROOT / "Tests/Fixtures/mongodb-types"


def insert(db, name, documents):
    db.batch(name, operations=[{"op": "create", "data": {"_id": f"{place:05}", **each}} for place, each in enumerate(documents)])


def keys(db, name, filters=None, **more) -> list[int]:
    return [int(each["_id"]) for each in db.call(wire.QUERY, {"collection": name, "filters": filters or {}, "limit": 10**5, **more})]


def rows(db, name, *pipeline) -> list[dict]:
    return db.call(wire.AGGREGATE, {"collection": name, "pipeline": list(pipeline)})


def neighbors(rng) -> list:
    """Integers and doubles, the decimals next to each, and decimals beyond both."""
    context = decimals.Context(prec=34, Emin=-6143, Emax=6144, clamp=1)
    seeds = [1, 10, 0.1, 2.5, 2**53 + 1, 2**63 - 1, 2.0**64, 1e22, 1e23, 5e-324, 2.0**-1022, 1.7976931348623157e308]
    seeds += [struct.unpack("<d", struct.pack("<Q", rng.randrange(1, 0x7FF << 52)))[0] for _ in range(60)]
    seeds += [rng.randrange(1, 2**rng.randint(1, 63)) / rng.choice([1, 2**20, 100]) for _ in range(60)]
    far = [Decimal(2**1024), context.divide(Decimal(5e-324), 2), Decimal("1E-6176"), Decimal("9E+6143"), Decimal("1E-360"), Decimal("1E+310")]
    far += [Decimal(f"{rng.randrange(1, 10**rng.randint(1, 34))}E{rng.randint(-limit, limit)}") for limit in [400, 6000] * 40]
    near = [step(context.plus(Decimal(each))) for each in seeds + far for step in (context.next_minus, context.normalize, context.plus, context.next_plus)]
    return [*seeds, *near, *(-each for each in seeds), *(each.copy_negate() for each in near), 0, 2**64 - 1, Decimal(2**64 - 1), math.inf, Decimal("Inf")]


@pytest.mark.parametrize("direction", [1, -1])
def test_numbers_of_all_types_have_one_exact_order(node, db, name, rng, direction):
    numbers = neighbors(rng)
    rng.shuffle(numbers)
    stored = [decimal(each) if isinstance(each, Decimal) else each for each in numbers]
    exact = [Decimal(each) for each in numbers]
    insert(db, name, [{"n": each, "k": 1} for each in stored])
    db.call(wire.CREATE_INDEX, {"collection": name, "name": "n", "keys": {"n": direction, "k": 1}})
    for hint in ("none", "n"):
        assert [exact[key] for key in keys(db, name, sort={"n": direction}, hint=hint)] == sorted(exact, reverse=direction < 0)
        for place in rng.sample(range(len(numbers)), 25):
            for operator, test in [("$eq", Decimal.__eq__), ("$gt", Decimal.__gt__), ("$lte", Decimal.__le__)]:
                expected = [key for key, each in enumerate(exact) if test(each, exact[place])]
                assert sorted(keys(db, name, {"n": {operator: stored[place]}}, hint=hint)) == expected, (operator, numbers[place], hint)
        assert len(db.call(wire.DISTINCT, {"collection": name, "field": "n", "hint": hint})["values"]) == len(set(exact))
    assert rows(db, name, {"$group": {"_id": "$n"}}, {"$count": "n"}) == [{"n": len(set(exact))}]


def test_a_sum_of_prices_is_exact(db, name, rng):
    prices = [Decimal(rng.randrange(10**20)).scaleb(-2) for _ in range(3000)]
    insert(db, name, [{"price": decimal(each), "shop": place % 3} for place, each in enumerate(prices)] + [{"price": 7, "shop": 0}])
    sums = rows(db, name, {"$group": {"_id": "$shop", "sum": {"$sum": "$price"}}}, {"$sort": {"_id": 1}})
    assert [row["sum"] for row in sums] == [decimal(sum(prices[shop::3]) + (7 if shop == 0 else 0)) for shop in range(3)]
    for _ in range(10):
        db.update(name, "03000", {"$inc": {"price": decimal("0.10")}})
    assert db.get(name, "03000")["price"] == decimal("8.00")


def test_other_extensions_with_the_same_codes_stay_opaque(node, db, name):
    """An application may have used the codes before they had a meaning."""
    others = [ExtType(96, b"x"), ExtType(97, bytes(16)), ExtType(98, decimal(1).data[4:]), ExtType(98, bytes(20)), ExtType(99, b"a")]
    insert(db, name, [{"v": each} for each in [True, *others]])
    db.call(wire.CREATE_INDEX, {"collection": name, "name": "v", "keys": {"v": 1}})
    for hint in ("none", "v"):
        assert keys(db, name, sort={"v": 1}, hint=hint) == [0, 1, 2, 4, 3, 5]
        assert [keys(db, name, {"v": each}, hint=hint) for each in others] == [[1], [2], [3], [4], [5]]
    assert keys(db, name, {"v": {"$type": ["number", "uuid", "objectId", "regex"]}}) == []
    assert run(node, "export", name, "-", "--extended-json").count('"$ext"') == len(others)


def test_a_validator_knows_them(db, name):
    rules = {"price": {"bsonType": "decimal", "minimum": 0, "multipleOf": decimal("0.05")}, "ref": {"bsonType": "objectId"}, "key": {"bsonType": "binData"}}
    db.call(wire.CREATE_COLLECTION, {"collection": name, "validator": {"$jsonSchema": {"properties": rules}}})
    db.create(name, VALUES)
    for field, value, rule in [("price", 12.5, "type"), ("price", decimal("-0.05"), "minimum"), ("price", decimal("NaN"), "minimum|multiple"),
                               ("price", decimal("0.051"), "multiple"), ("ref", OID, "type"), ("key", object_id(OID), "type")]:
        with pytest.raises(Refused, match=f"{field}.*({rule})"):
            db.create(name, {**VALUES, field: value})


def test_a_join_compares_a_stored_pattern_and_converts_an_objectid(db, name):
    insert(db, name, [{"a": regex("^x"), "ref": object_id(OID)}, {"a": "x"}])
    db.create(name, {"_id": OID})
    first = {"$match": {"_id": "00000"}}
    [row] = rows(db, name, first, {"$lookup": {"from": name, "localField": "a", "foreignField": "a", "as": "same"}},
                 {"$set": {"ref": {"$toString": "$ref"}}}, {"$lookup": {"from": name, "localField": "ref", "foreignField": "_id", "as": "named"}})
    assert [[each["_id"] for each in row[field]] for field in ("same", "named")] == [["00000"], [OID]]


def test_http_reads_and_writes_extended_json(node, db, name):
    api, path = Http(node), f"/collections/{name}"
    assert api("POST", f"{path}", {"_id": "a", **FORMS})[0] == 201
    assert api("PUT", f"{path}/b", FORMS)[0] == 201
    assert api("POST", f"{path}/bulk", [{"_id": "c", **FORMS}])[0] == 201
    assert api("POST", f"{path}/bulk", json.dumps({"_id": "d", **FORMS}), Content_Type="application/x-ndjson")[0] < 300
    plain = own(api("GET", f"{path}/a?bare=true")[1])
    assert plain == FORMS and api("PUT", f"{path}/e", plain)[0] == 201
    assert [own(db.get(name, key)) for key in "abcde"] == [VALUES] * 5
    assert api("POST", f"{path}/update", {"filter": {"_id": "a"}, "update": {"$inc": {"price": {"$numberDecimal": "0.005"}}}})[0] == 200
    filters = {"price": {"$gt": FORMS["price"]}, "ref": FORMS["ref"], "_id": {"$regularExpression": {"pattern": "A", "options": "i"}},
               "key": {"$binary": {"base64": "yO2rw/c4TKO2jauSqRR4ow==", "subType": "04"}}}
    for _, response in [api("POST", f"{path}/query", {"filter": filters}), api("GET", f"{path}?filter={quote(json.dumps(filters))}")]:
        assert [own(each) for each in response["documents"]] == [{**FORMS, "price": {"$numberDecimal": "12.505"}}]
    for wrong in ({"$oid": "57"}, {"$uuid": 5}, {"$numberDecimal": "1" * 35}, {"$numberDecimal": "1,5"}, {"$regularExpression": "a"}):
        status, response = api("POST", f"{path}", {"v": wrong})
        assert status == 400 and f"{next(iter(wrong))} needs" in json.dumps(response)


def test_the_shell_has_the_constructors_of_mongosh(node, db, name, tmp_path):
    before = int(time.time())
    (tmp_path / "script").write_text(f"""
        db.{name}.insertOne({{_id: "a", price: NumberDecimal("12.50"), ref: ObjectId("{OID}"), key: UUID('{UID}'), pattern: RegExp("^a/", "mi")}})
        db.{name}.insertOne({{_id: "b", day: ISODate("2020-01-01"), at: new Date(1500), now: new Date(), ref: new ObjectId(), key: UUID(),
                              long: NumberLong("9007199254740993"), text: "It's #1 (a/b",
                              more: [Long("-9007199254740993"), Int32(7), Double(7), BinData(0, "AAEC")],
                              same: BinData(4, "yO2rw/c4TKO2jauSqRR4ow==")}})""")
    run(node, "shell", tmp_path / "script")
    assert own(db.get(name, "a")) == VALUES
    made = db.get(name, "b")
    assert (made["day"], made["at"], made["long"]) == (Timestamp(1577836800), Timestamp(1, 500_000_000), 2**53 + 1)
    assert repr(made["more"]) == repr([-(2**53) - 1, 7, 7.0, b"\0\1\2"]) and made["same"] == VALUES["key"]
    assert before <= made["now"].seconds <= int.from_bytes(made["ref"].data[:4], "big") <= time.time()
    assert typed.is_a(typed.UUID, made["key"]) and made["key"].data[6] >> 4 == 4

    def found(statement, *options):
        return [json.loads(line) for line in run(node, "shell", *options, "-e", f"db.{name}.{statement}").splitlines()]

    assert [own(each) for each in found(f"find({{ref: ObjectId('{OID}')}}).toArray()")] == [FORMS]
    assert found(r"aggregate([{$match: {text: /^it's #\d [(]a[/]b/i}}, {$count: 'n'}]).toArray()") == [{"n": 1}]
    assert [len(found(f"find({json.dumps({'ref': FORMS['ref']})})", *options)) for options in ([], ["--keep-types"])] == [1, 1]
    for wrong, message in [("ObjectId('57')", "24 hexadecimal"), ("NumberDecimal(0.1)", "in quotes"), ("ISODate('today')", "ISO 8601"),
                           ("NumberInt(2147483648)", "32 bits"), ("new Map()", "after new"), ("/a", "/pattern/")]:
        assert message in run(node, "shell", "-e", f"db.{name}.find({{a: {wrong}}})", code=2)


def test_a_mongodump_is_exported_as_mongoexport_writes_it(node, name):
    """Both files were written by MongoDB's tools, from one collection."""
    run(node, "import", name, DUMP / "things.bson", "--keep-types")
    exported = [json.loads(line) for line in run(node, "export", name, "-", "--extended-json").splitlines()]
    original = [json.loads(line) for line in (DUMP / "things.jsonl").read_text().splitlines()]
    assert [each["_id"] for each in exported] == [each["_id"] for each in original]
    assert [repr(own(each)) for each in exported] == [repr(own(each)) for each in original]


@pytest.mark.parametrize(("written", "read"), [([], []), (["--extended-json"], ["--keep-types"])])
def test_an_export_is_imported_without_loss(node, db, name, tmp_path, written, read):
    document = {**VALUES, "map": {"$oid": OID}, "bytes": b"\0", "early": Timestamp(-5), "infinite": math.inf}
    db.create(name, {"_id": "a", **document})
    run(node, "export", name, tmp_path / "out.jsonl", *written)
    run(node, "import", f"{name}_copy", tmp_path / "out.jsonl", *read)
    assert own(db.get(f"{name}_copy", "a")) == document
    assert run(node, "export", name, "-", "--format", "csv", "--fields", ",".join(VALUES)).splitlines()[1] == f"12.50,{OID},{UID},/^a//im"


def test_column_types_restore_them_from_csv(node, db, name, tmp_path):
    (tmp_path / "in.csv").write_text(f'_id;price;key\n{OID};"1.012,50";{UID}\n')
    types = ["--types", "_id=objectId,price=decimal,key=uuid"]
    run(node, "import", name, tmp_path / "in.csv", *types)
    assert own(db.get(name, object_id(OID))) == {"price": decimal("1012.50"), "key": uuid(UID)}
    for row, column in [(f"57,1,{UID}", "objectId"), (f"{OID},1.5x,{UID}", "decimal"), (f"{OID},1,{OID}", "uuid")]:
        (tmp_path / f"{column}.csv").write_text(f"_id,price,key\n{row}\n")
        assert f"is no {column}" in run(node, "import", name, tmp_path / f"{column}.csv", *types, code=1)


def test_a_terminal_shows_them_as_they_are_typed(node, db, name):
    db.create(name, {"_id": "a", **VALUES})
    shell = Terminal(node.port, term="dumb")
    try:
        shell.read_until("default> ")
        shown = shell.run(f"db.{name}.get('a')")
    finally:
        shell.child.close(force=True)
    assert all(text in shown for text in ('NumberDecimal("12.50")', f'ObjectId("{OID}")', f'UUID("{UID}")', 'RegExp("^a/", "im")')), shown
