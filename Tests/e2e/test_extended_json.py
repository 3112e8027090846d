"""Extended JSON without `keep_types`: a condition matches a value however it was stored, and a write that loses a type warns."""
import json
import operator
from decimal import Decimal
from urllib.parse import quote

import pytest
from msgpack import Timestamp

from rig import wire
from rig.gateway import Http
from rig.node import tool_ok
from rig.plain import Refused, own
from rig.typed import decimal, object_id, regex, uuid

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
#: Ascending values of each type, as (Extended JSON, typed value, conversion). The doubles of 0.1 and
#: 19.90 are above and below their decimals.
KINDS = {
    "oid": [({"$oid": text}, object_id(text), text) for text in (digit * 24 for digit in "19af")],
    "uuid": [({"$uuid": text}, uuid(text), text) for text in (f"{digit * 8}-0000-4000-8000-{digit * 12}" for digit in "19af")],
    "decimal": [({"$numberDecimal": text}, decimal(text), float(Decimal(text))) for text in ("0.1", "2.5", "19.90", "20")],
}
OID, TYPED, TEXT = KINDS["oid"][1]
RANGES = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le}
WARNING = "X-Nexa-Warning"


def run(node, command, *arguments):
    return tool_ok(command, "--port", str(node.port), *map(str, arguments))


def shell(node, *statements):
    return run(node, "shell", *(part for each in statements for part in ("-e", each)))


def random_filter(rng, forms, has_ranges, depth=0):
    """A filter, and a predicate on the ranks that a document has in `v` (also in `in.v`) and in `list`."""
    rank, ranks, bound = rng.randrange(4), rng.sample(range(4), 2), rng.choice(list(RANGES))
    one, two, holds = forms[rank], [forms[each] for each in ranks], RANGES[bound]
    choices = [
        ({"v": one}, lambda v, _: v == rank),
        ({"in.v": {"$eq": one}}, lambda v, _: v == rank),
        ({"in": {"v": one}}, lambda v, _: v == rank),
        ({"in": {"$ne": {"v": one}}}, lambda v, _: v != rank),
        ({"v": {"$ne": one, "$nin": two}}, lambda v, _: v not in [rank, *ranks]),
        ({"v": {"$in": two, "$eq": one}}, lambda v, _: v == rank and v in ranks),
        ({"v": {"$not": {"$in": two}}}, lambda v, _: v not in ranks),
        ({"list": one}, lambda _, members: rank in members),
        ({"list": {"$all": two}}, lambda _, members: set(ranks) <= set(members)),
        ({"list": {"$not": {"$all": two}}}, lambda _, members: not set(ranks) <= set(members)),
        ({"list": {"$elemMatch": {"$ne": one}}}, lambda _, members: set(members) != {rank}),
        ({"$expr": {"$ne": ["$in", {"v": one}]}}, lambda v, _: v != rank),
        ({"$expr": {"$eq": [one, "$v"]}}, lambda v, _: v == rank),
        ({"$expr": {"$ne": ["$v", {"$literal": one}]}}, lambda v, _: v != rank),
        ({"$expr": {"$in": ["$v", two]}}, lambda v, _: v in ranks),
        ({"$expr": {"$in": [one, "$list"]}}, lambda _, members: rank in members),
    ]
    if has_ranges:
        choices += [
            ({"v": {bound: one}}, lambda v, _: holds(v, rank)),
            ({"v": {"$gte": two[0], "$lt": two[1]}}, lambda v, _: ranks[0] <= v < ranks[1]),
            ({"v": {"$not": {bound: one}}}, lambda v, _: not holds(v, rank)),
            ({"list": {"$elemMatch": {bound: one}}}, lambda _, members: any(holds(each, rank) for each in members)),
            ({"list": {"$not": {"$elemMatch": {bound: one}}}}, lambda _, members: not any(holds(each, rank) for each in members)),
            ({"list": {"$elemMatch": {"$not": {bound: one}}}}, lambda _, members: not all(holds(each, rank) for each in members)),
            ({"$expr": {bound: ["$v", one]}}, lambda v, _: holds(v, rank)),
        ] * 2
    if depth == 2 or rng.random() < 0.7:
        return rng.choice(choices)
    name, join = rng.choice([("$and", all), ("$or", any), ("$nor", lambda results: not any(results))])
    parts = [random_filter(rng, forms, has_ranges, depth + 1) for _ in range(2)]
    return {name: [part for part, _ in parts]}, lambda *document: join(test(*document) for _, test in parts)


@pytest.mark.parametrize("has_ranges", [False, True], ids=["objects", "ranges"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_condition_matches_a_value_however_it_is_stored(node, db, name, rng, kind, has_ranges):
    """Objects have no order among values, so a collection with them gets no ranges."""
    values, api = KINDS[kind], Http(node)
    ranks = [(rng.randrange(4), rng.sample(range(4), rng.randint(1, 3))) for _ in range(40)]
    for key, (rank, members) in enumerate(ranks):
        first, *rest = (values[each][rng.randrange(has_ranges, 3)] for each in [rank, *members])
        db.create(name, {"_id": key, "v": first, "in": {"v": first}, "list": rest})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}})
    cases = [random_filter(rng, [form for form, _, _ in values], has_ranges) for _ in range(60)]
    expected = [[key for key, document in enumerate(ranks) if test(*document)] for _, test in cases]
    for (condition, _), keys in zip(cases, expected, strict=True):
        for method, path, body in [("POST", "/query", {"filter": condition}), ("GET", f"?filter={quote(json.dumps(condition))}", None),
                                   ("POST", "/aggregate", {"pipeline": [{"$match": condition}]})]:
            status, response = api(method, f"/collections/{name}{path}", body)
            assert status == 200 and sorted(each["_id"] for each in response["documents"]) == keys, (condition, response)
            assert WARNING not in api.last.headers, condition
    counted = shell(node, *(f"db.{name}.count({json.dumps(condition)})" for condition, _ in cases))
    assert ([int(line) for line in counted.stdout.split()], counted.stderr) == ([len(keys) for keys in expected], "")
    exported = run(node, "export", name, "-", "--filter", json.dumps(cases[0][0])).stdout
    assert sorted(json.loads(line)["_id"] for line in exported.splitlines()) == expected[0]


@pytest.mark.parametrize("kind", ["oid", "uuid"])
def test_a_range_of_ids_matches_no_other_string(node, db, name, kind):
    (_, low, low_text), (form, middle, _), _, (_, high, high_text) = KINDS[kind]
    others = ["0", "zebra", low_text[:-1] + "g", high_text + "0", KINDS["uuid" if kind == "oid" else "oid"][0][2]]
    for key in [low, low_text, middle, high, high_text, 7, *others]:
        db.create(name, {"_id": key, "v": key, "list": [key, "zebra", "0"]})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}})
    api, path = Http(node), f"/collections/{name}"
    for field in ("_id", "v", "list"):
        for condition, count in [({"$lt": form}, 2), ({"$gte": form}, 3), ({"$not": {"$gt": form}}, 9)]:
            assert api("POST", f"{path}/count", {"filter": {field: condition}})[1]["count"] == count, (field, condition)
    # In an expression, numbers and all other strings are below the ids of either type.
    assert api("POST", f"{path}/count", {"filter": {"$expr": {"$gt": ["$_id", form]}}})[1]["count"] == 2
    shell(node, f"db.{name}.deleteMany({json.dumps({'_id': {'$lte': form}})})")
    assert {each["_id"] for each in db.query(name)} == {high, high_text, 7, *others}


@pytest.mark.parametrize("text", ["0.1", "19.90"])
def test_a_decimal_bound_is_exact_for_decimals(node, db, name, text):
    """Each bound has its nearest double on another side, and a stored decimal in between."""
    exact = [Decimal(text) + step * Decimal("1e-19") for step in (-1, 0, 1)]
    db.batch(name, documents=[{"v": decimal(str(each))} for each in exact] + [{"v": float(text)}])
    for _ in ("scan", "index"):
        for bound, holds in RANGES.items():
            expected = sum(holds(each, Decimal(text)) for each in [*exact, Decimal(text)])
            condition = {"v": {bound: {"$numberDecimal": text}}}
            assert Http(node)("POST", f"/collections/{name}/count", {"filter": condition})[1]["count"] == expected, bound
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}})


def test_ne_from_a_client_excludes_the_value_that_its_object_spells(node, db, name):
    """A program parses what HTTP printed, and passes it on."""
    values = [TYPED, decimal("19.90"), b"bytes", Timestamp(5, 1000), OID]
    for key, value in enumerate(values):
        db.create(name, {"_id": key, "v": value})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}})
    for query in ("", "?keep_types=true"):
        for each in Http(node)("GET", f"/collections/{name}{query}")[1]["documents"]:
            spared = {0, 4} if each["v"] == OID else {each["_id"]}
            assert {found["_id"] for found in db.query(name, {"v": {"$ne": each["v"]}})} == set(range(5)) - spared, each
    assert [each["_id"] for each in db.query(name, {"v": {"$eq": OID}})] == [4]


def test_a_printed_regular_expression_is_compared_or_applied(node, db, name):
    form = {"$regularExpression": {"pattern": "^a", "options": "i"}}
    for key, value in enumerate([regex("^a", "i"), form, "Abc", "b"]):
        db.create(name, {"_id": key, "v": value})
    for condition, keys in [({"$eq": form}, [0, 1]), ({"$ne": form}, [2, 3]), ({"$regex": form}, [2]), ({"$not": form}, [0, 1, 3])]:
        response = Http(node)("POST", f"/collections/{name}/query", {"filter": {"v": condition}})[1]
        assert [each["_id"] for each in response["documents"]] == keys, (condition, response)


@pytest.mark.parametrize(("make", "other"), [(str, object_id), (object_id, str)], ids=["converted", "typed"])
def test_indexes_serve_a_form_as_they_serve_its_value(node, db, name, make, other):
    db.batch(name, documents=[{"_id": make(f"{n:024x}"), "ref": make(f"{n % 50:024x}"), "n": n} for n in range(500)])
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"ref": 1, "n": 1}})
    api, form = Http(node), {"$oid": f"{7:024x}"}
    for query in [{"filter": {"_id": form}}, {"filter": {"ref": form}, "sort": {"n": -1}, "limit": 2},
                  {"filter": {"_id": {"$gt": {"$oid": f"{498:024x}"}}}}, {"filter": {"ref": {"$gt": {"$oid": f"{48:024x}"}}}},
                  {"filter": {"_id": {"$gte": form, "$lt": {"$oid": f"{9:024x}"}}}}, {"filter": {"_id": {"$lt": form}}},
                  {"filter": {"$expr": {"$eq": ["$_id", form]}}}, {"filter": {"$expr": {"$eq": [form, "$ref"]}}},
                  {"filter": {"ref": {"$gt": form}}, "sort": {"ref": 1, "n": 1}, "limit": 2}]:
        plan = api("POST", f"/collections/{name}/explain", query)[1]
        assert 1 <= plan["documents_returned"] <= plan["documents_examined"] <= plan["documents_returned"] + 1, (query, plan)
    db.create(name, {"_id": "typed", "ref": other(form["$oid"]), "n": 450})
    newest = api("POST", f"/collections/{name}/query", {"filter": {"ref": form}, "sort": {"n": -1}, "limit": 3})[1]["documents"]
    assert [each["n"] for each in newest] == [457, 450, 407]


def test_a_form_counts_as_one_value_and_nests_in_linear_time(node, db, name):
    api, form = Http(node), {"$oid": f"{7:024x}"}
    document, condition, expression = {"a": object_id(form["$oid"])}, {"a": {"$gte": form}}, 1
    for _ in range(8):
        document, condition = {"a": [document]}, {"a": {"$elemMatch": condition}}
    for _ in range(18):
        expression = {"$cmp": [expression, {"$numberDecimal": "-1"}]}
    db.create(name, {"_id": object_id(form["$oid"]), **document})
    assert api("POST", f"/collections/{name}/count", {"filter": {**condition, "$expr": expression}})[1]["count"] == 1
    many = [{"$oid": f"{n:024x}"} for n in range(50_001)]
    assert api("POST", f"/collections/{name}/count", {"filter": {"_id": {"$in": many[1:]}}})[1]["count"] == 1
    assert "more than 50000 values" in api("POST", f"/collections/{name}/count", {"filter": {"_id": {"$in": many}}})[1]["detail"]
    with pytest.raises(Refused, match="cannot hold operators"):
        db.query(name, {"_id": {"$nin": [form]}})


@pytest.mark.parametrize("stored", [TYPED, TEXT], ids=["typed", "converted"])
def test_a_write_by_id_reaches_the_stored_document(node, db, name, stored):
    db.create(name, {"_id": stored, "n": 0})
    api, form = Http(node), json.dumps(OID)
    assert api("POST", f"/collections/{name}/update", {"filter": {"_id": OID}, "update": {"$inc": {"n": 1}}, "upsert": True})[1]["matched"] == 1
    shell(node, f"db.{name}.put({form}, {{n: 2}})", f"db.{name}.replaceOne({{_id: {form}}}, {{_id: {form}, n: 3}}, {{upsert: true}})",
          f"BATCH_WRITE {{collection: '{name}', operations: [{{op: 'put', key: {form}, data: {{_id: {form}, n: 3}}}}]}}",
          f"db.{name}.updateMany({{}}, {{$inc: {{n: 100}}}}, {{start_after: {form}}})",
          f"db.{name}.updateOne({{_id: {form}}}, {{$inc: {{n: 1}}}}, {{upsert: true}})", f"db.{name}.update({form}, {{$inc: {{n: 1}}}})",
          f"db.{name}.bulkWrite([{{updateOne: {{filter: {{_id: {form}}}, update: {{$inc: {{n: 1}}}}, upsert: true}}}}])",
          f"db.{name}.deleteMany({{_id: {{$ne: {form}}}}})")
    assert [(each["_id"], each["n"]) for each in db.query(name)] == [(stored, 6)]
    db.update(name, stored, {"list": [TYPED, "other"]})
    shell(node, f"db.{name}.updateOne({{_id: {form}}}, {{$pull: {{list: {{$ne: {form}}}}}}})")
    assert db.get(name, stored)["list"] == [TYPED]
    assert json.loads(shell(node, f"db.{name}.get({form})").stdout)["n"] == 6
    assert shell(node, f"db.{name}.deleteOne({{_id: {form}}})").stderr == "" and db.query(name) == []


@pytest.mark.parametrize("stored", [TYPED, TEXT], ids=["typed", "converted"])
def test_the_shell_writes_back_and_searches_by_a_printed_id(node, db, name, stored):
    db.create(name, {"_id": stored, "vector": [1.0, 0.0]})
    db.create(name, {"_id": "other", "vector": [1.0, 1.0]})
    form, before = json.dumps(OID), db.get(name, stored)
    printed = json.dumps({**json.loads(shell(node, f"db.{name}.get({form})").stdout), "id": OID, "_id": OID})
    for write in (f"put({form}, {printed})", f"replaceOne({{_id: {form}}}, {printed})", f"update({form}, {printed})",
                  f"updateMany({{_id: {form}}}, {{$set: {printed}}})"):
        shell(node, f"db.{name}.{write}")
        # A stored `id` would follow the times, and the computed one precedes them.
        assert list({**db.get(name, stored), "_updated_at": before["_updated_at"]}.items()) == list(before.items()), write
    found = shell(node, f"db.{name}.vectorSearch({{like: {form}}})")
    assert [hit["id"] for hit in json.loads(found.stdout)] == ["other"] and found.stderr == ""


def test_a_write_that_loses_a_type_warns(node, db, name):
    api, form, path = Http(node), json.dumps(OID), f"/collections/{name}"
    assert api("POST", f"{path}/update", {"filter": {"_id": {"$in": [OID, OID]}, "in": {"ref": OID}}, "update": {"$set": {"n": 1}}, "upsert": True})[0] == 200
    assert "keep_types" in api.last.headers[WARNING] and own(db.get(name, TEXT)) == {"in": {"ref": TEXT}, "n": 1}
    for value, warns in [(OID, True), ({"$numberLong": "5"}, True), ({"$date": {"$numberLong": "5"}}, False), ({"$oid": "own"}, False)]:
        for route, body in [(path, {"v": value}), (f"{path}/bulk", [{"v": value}]),
                            ("/batch", {"operations": [{"op": "update", "collection": name, "key": TEXT, "updates": {"v": value}}]})]:
            assert api("POST", route, body)[0] < 300 and (WARNING in api.last.headers) == warns, (route, body)
    assert api("POST", f"{path}?keep_types=true", {"v": OID})[0] == 201 and WARNING not in api.last.headers
    written = shell(node, f"db.{name}.insert({{_id: 1, v: {form}}})", f"db.{name}.update(1, {{w: {form}}})")
    assert written.stderr.count("--keep-types") == 1 and own(db.get(name, 1)) == {"v": TEXT, "w": TEXT}
    assert "--keep-types" in shell(node, f"db.{name}.put({json.dumps(KINDS['oid'][0][0])}, {{}})").stderr


def test_conditions_of_updates_match_each_stored_form(node, db, name):
    forms, api = [TYPED, TEXT, OID, "other"], Http(node)
    items = [{"ref": each} for each in forms]
    db.create(name, {"_id": "a", "ref": TYPED, "pull": forms, "all": forms, "items": items, "marked": items, "first": items[::-1]})
    update = {"$pull": {"pull": OID, "items": {"ref": OID}}, "$pullAll": {"all": [OID]},
              "$set": {"marked.$[m].ref": 1}, "$arrayFilters": [{"m.ref": OID}]}
    operations = [{"op": "update", "collection": name, "key": "a", "filter": {"ref": OID}, "updates": update}]
    assert api("POST", "/batch", {"operations": operations})[1].get("status") == "success"
    assert api("POST", f"/collections/{name}/update", {"filter": {"first.ref": {"$lte": OID}}, "update": {"$set": {"first.$.ref": 1}}})[0] == 200
    assert own(db.get(name, "a")) == {"ref": TYPED, "pull": ["other"], "all": ["other"], "items": items[3:], "marked": [{"ref": 1}] * 3 + items[3:],
                                      "first": [items[3], items[2], {"ref": 1}, items[0]]}


@pytest.mark.parametrize("tool_name", ["http", "shell"])
def test_index_filters_and_validators_cover_the_typed_value(node, db, name, tool_name):
    def create_index(collection):
        if tool_name == "shell":
            return shell(node, f"db.{collection}.createIndex({{n: 1}}, {{unique: true, partialFilterExpression: {json.dumps({'owner': OID})}}})")
        assert Http(node)("POST", f"/collections/{collection}/indexes", {"keys": {"n": 1}, "unique": True, "filter": {"owner": OID}})[0] == 201

    price = KINDS["decimal"][0]
    schema = {"$jsonSchema": {"properties": {"owner": {"enum": [OID]}, "price": {"minimum": price[0], "maximum": price[0]}}}}
    if tool_name == "shell":
        shell(node, f"db.createCollection('{name}', {{validator: {json.dumps(schema)}}})")
    else:
        assert Http(node)("PUT", f"/collections/{name}", {"validator": schema})[0] == 201
    create_index(name)
    db.create(name, {"owner": TYPED, "n": 1, "price": price[1]})
    db.create(name, {"owner": TEXT, "n": 2, "price": price[2]})
    for document, error in [({"owner": TYPED, "n": 2}, "DUPLICATE"), ({"owner": "x"}, "enum"), ({"price": decimal("0.11")}, "maximum")]:
        with pytest.raises(Refused, match=error):
            db.create(name, document)
    # A script that has created the index with the conversion runs again.
    db.call(wire.CREATE_INDEX, {"collection": f"{name}_old", "keys": {"n": 1}, "unique": True, "filters": {"owner": TEXT}})
    create_index(f"{name}_old")


def test_printed_statements_and_floats_are_read_back(node, db, name, tmp_path):
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"n": 1}, "filters": {"owner": TYPED}})
    (statement,) = [line for line in run(node, "export", name, tmp_path / "out.jsonl").stderr.splitlines() if "CREATE_INDEX" in line]
    shell(node, f"db.{name}.drop()", statement)
    assert db.call(wire.LIST_INDEXES, {"collection": name})["indexes"][0]["filters"] == {"owner": TYPED}
    (tmp_path / "in.msgpack").write_bytes(b"\x81\xa1v\xca\x3d\xcc\xcc\xcd")
    run(node, "import", name, tmp_path / "in.msgpack")
    printed = json.loads(shell(node, f"db.{name}.findOne({{}})").stdout)["v"]
    assert shell(node, f"db.{name}.count({{v: {printed}}})").stdout == "1\n"


def test_an_object_id_in_the_csv_of_mongoexport_is_read(node, db, name, tmp_path):
    (tmp_path / "in.csv").write_text(f"_id,ref\nObjectId({TEXT}),{TEXT}\n")
    run(node, "import", name, tmp_path / "in.csv", "--types", "_id=objectId,ref=objectId")
    assert own(db.get(name, TYPED)) == {"ref": TYPED}
