"""Extended JSON means its typed value in HTTP and the shell: in documents, keys and conditions."""
import json
import operator
from urllib.parse import quote

import pytest
from msgpack import ExtType, Timestamp

from rig import wire
from rig.gateway import Http
from rig.node import tool, tool_ok
from rig.plain import Refused, own
from rig.typed import decimal, object_id, regex, uuid

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
#: Ascending values of each type, as (Extended JSON, typed value, its string or double).
KINDS = {
    "oid": [({"$oid": text}, object_id(text), text) for text in (digit * 24 for digit in "19af")],
    "uuid": [({"$uuid": text}, uuid(text), text) for text in (f"{digit * 8}-0000-4000-8000-{digit * 12}" for digit in "19af")],
    "decimal": [({"$numberDecimal": text}, decimal(text), float(text)) for text in ("0.1", "2.5", "19.90", "20")],
}
OID, TYPED, TEXT = KINDS["oid"][1]
RANGES = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le}


def run(node, command, *arguments):
    return tool_ok(command, "--port", str(node.port), *map(str, arguments))


def shell(node, *statements):
    return run(node, "shell", *(part for each in statements for part in ("-e", each)))


def random_filter(rng, forms, depth=0):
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
        ({"v": {bound: one}}, lambda v, _: holds(v, rank)),
        ({"v": {"$gte": two[0], "$lt": two[1]}}, lambda v, _: ranks[0] <= v < ranks[1]),
        ({"v": {"$not": {bound: one}}}, lambda v, _: not holds(v, rank)),
        ({"list": {"$elemMatch": {bound: one}}}, lambda _, members: any(holds(each, rank) for each in members)),
        ({"list": {"$not": {"$elemMatch": {bound: one}}}}, lambda _, members: not any(holds(each, rank) for each in members)),
        ({"list": {"$elemMatch": {"$not": {bound: one}}}}, lambda _, members: not all(holds(each, rank) for each in members)),
        ({"$expr": {bound: ["$v", one]}}, lambda v, _: holds(v, rank)),
    ]
    if depth == 2 or rng.random() < 0.7:
        return rng.choice(choices)
    name, join = rng.choice([("$and", all), ("$or", any), ("$nor", lambda results: not any(results))])
    parts = [random_filter(rng, forms, depth + 1) for _ in range(2)]
    return {name: [part for part, _ in parts]}, lambda *document: join(test(*document) for _, test in parts)


@pytest.mark.parametrize("kind", KINDS)
def test_a_condition_matches_the_typed_value(node, db, name, rng, kind):
    values, api = KINDS[kind], Http(node)
    ranks = [(rng.randrange(4), rng.sample(range(4), rng.randint(1, 3))) for _ in range(40)]
    for key, (rank, members) in enumerate(ranks):
        first, *rest = (values[each][1] for each in [rank, *members])
        db.create(name, {"_id": key, "v": first, "in": {"v": first}, "list": rest})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}})
    cases = [random_filter(rng, [form for form, _, _ in values]) for _ in range(60)]
    expected = [[key for key, document in enumerate(ranks) if test(*document)] for _, test in cases]
    for (condition, _), keys in zip(cases, expected, strict=True):
        for method, path, body in [("POST", "/query", {"filter": condition}), ("GET", f"?filter={quote(json.dumps(condition))}", None),
                                   ("POST", "/aggregate", {"pipeline": [{"$match": condition}]})]:
            status, response = api(method, f"/collections/{name}{path}", body)
            assert status == 200 and sorted(each["_id"] for each in response["documents"]) == keys, (condition, response)
    counted = shell(node, *(f"db.{name}.count({json.dumps(condition)})" for condition, _ in cases))
    assert ([int(line) for line in counted.stdout.split()], counted.stderr) == ([len(keys) for keys in expected], "")
    exported = run(node, "export", name, "-", "--filter", json.dumps(cases[0][0])).stdout
    assert sorted(json.loads(line)["_id"] for line in exported.splitlines()) == expected[0]


@pytest.mark.parametrize("kind", KINDS)
def test_a_form_matches_neither_its_conversion_nor_its_object(node, db, name, kind):
    form, typed, converted = KINDS[kind][0]
    db.batch(name, documents=[{"_id": key, "v": value} for key, value in enumerate([typed, converted, form])])
    escaped = json.dumps({"v": {"$eq": "?"}}).replace('"?"', json.dumps(form).replace("$", "\\u0024"))
    cases = [(json.dumps({"v": form}), [0]), (json.dumps({"v": {"$nin": [form]}}), [1, 2]), (json.dumps({"v": converted}), [1]), (escaped, [2])]
    for condition, keys in cases:
        response = Http(node)("GET", f"/collections/{name}?filter={quote(condition)}")[1]
        assert [each["_id"] for each in response["documents"]] == keys, condition
        assert [json.loads(line)["_id"] for line in shell(node, f"db.{name}.find({condition})").stdout.splitlines()] == keys
    with pytest.raises(Refused, match="not known"):
        db.query(name, {"v": {"$_anyOf": [[{"$eq": 1}]]}})


def test_a_delete_by_a_form_that_a_client_sends_as_an_object_spares_the_value(db, name):
    spared, other = "57e193d7a9cc81b4027498b0", "57e193d7a9cc81b4027498b1"
    db.batch(name, documents=[{"_id": object_id(spared)}, {"_id": object_id(other)}])
    db.call(wire.DELETE_BY_FILTER, {"collection": name, "filters": {"_id": {"$ne": {"$oid": spared}}}, "many": True})
    assert [each["_id"] for each in db.query(name)] == [object_id(spared)]


#: Forms of both modes of the Extended JSON specification, their values, and how those are written.
READ = [
    (OID, TYPED, OID), ({"$numberDecimal": "19.90"}, decimal("19.90"), {"$numberDecimal": "19.90"}),
    ({"$numberLong": "9007199254740993"}, 9007199254740993, 9007199254740993), ({"$numberInt": "-7"}, -7, -7),
    ({"$numberDouble": "1.5"}, 1.5, 1.5), ({"$numberDouble": "Infinity"}, float("inf"), {"$double": "Infinity"}),
    ({"$date": {"$numberLong": "5000"}}, Timestamp(5), {"$date": "1970-01-01T00:00:05Z"}),
    ({"$binary": {"base64": "AQI=", "subType": "00"}}, b"\1\2", {"$binary": "AQI="}),
    ({"$binary": "AQI=", "$type": "80"}, ExtType(100, b"\x80\1\2"), {"$binary": {"base64": "AQI=", "subType": "80"}}),
    ({"$ext": {"type": 97, "data": "mZmZmZmZmZmZmZmZ"}}, TYPED, OID),
]


def test_every_write_stores_the_type_and_every_read_shows_it(node, db, name):
    given, stored, shown = (list(column) for column in zip(*READ, strict=True))
    api, path, body = Http(node), f"/collections/{name}", {"v": given}
    lines = {"Content_Type": "application/x-ndjson"}
    writes = [
        ("POST", path, body, {}), ("PUT", f"{path}/put", body, {}), ("PATCH", f"{path}/fields?upsert=true", body, {}),
        ("PATCH", f"{path}/merged?upsert=true", body, {"Content_Type": "application/merge-patch+json"}),
        ("PATCH", f"{path}/set?upsert=true", {"$set": body}, {"Content_Type": "application/vnd.nexadb.update+json"}),
        ("POST", f"{path}/bulk", [body], {}), ("POST", f"{path}/bulk", json.dumps(body), lines),
        ("POST", f"{path}/bulk?channel={name}", json.dumps(body) + "\n", lines),
        ("POST", f"{path}/update", {"filter": {"_id": "filtered"}, "update": {"$set": body}, "upsert": True}, {}),
        ("POST", "/batch", {"operations": [{"op": "put", "collection": name, "key": OID, "data": body}]}, {}),
    ]
    for method, url, content, headers in writes:
        assert api(method, url, content, **headers)[0] in (200, 201) and "X-Nexa-Warning" not in api.last.headers, url
    assert shell(node, f"db.{name}.insertOne({json.dumps(body)})").stderr == ""
    count = len(writes) + 1
    assert [each["v"] for each in db.query(name)] == [stored] * count and db.get(name, TYPED)
    assert [each["v"] for each in api("GET", path)[1]["documents"]] == [shown] * count
    assert [json.loads(line)["v"] for line in shell(node, f"db.{name}.find()").stdout.splitlines()] == [shown] * count
    status, problem = api("POST", path, {"_id": OID})
    assert status == 409 and json.dumps(OID) in json.dumps(problem), problem


@pytest.mark.parametrize("form", [{"$oid": "own"}, {"$numberLong": "1.5"}, {"$numberDouble": 1}, {"$date": None}, {**OID, "more": 1},
                                  {"$binary": {"base64": "AQI="}}], ids=json.dumps)
def test_a_malformed_form_is_an_error(node, db, name, form):
    api, key, text = Http(node), next(iter(form)), json.dumps({"v": form})
    for status, problem in [api("POST", f"/collections/{name}", {"v": form}), api("GET", f"/collections/{name}?filter={quote(text)}")]:
        assert status == 400 and key in problem["detail"]
    ran = tool("shell", "--port", str(node.port), "-e", f"db.{name}.insertOne({text})")
    assert ran.returncode == 2 and key in ran.stderr and db.query(name) == []


def test_the_option_names_the_default_and_cannot_be_turned_off(node, db, name):
    api = Http(node)
    assert api("POST", f"/collections/{name}?keep_types=true", {"v": OID})[0] == 201
    assert api("POST", f"/collections/{name}?keep_types=false", {"v": OID})[1]["parameter"] == "keep_types"
    run(node, "shell", "--keep-types", "-e", f"db.{name}.insertOne({json.dumps({'v': OID})})")
    assert [each["v"] for each in db.query(name)] == [TYPED] * 2


@pytest.mark.parametrize("value", ["a", "other", 7, None, {"n": 1}])
def test_id_is_an_ordinary_field(node, db, name, value):
    api, path, fields = Http(node), f"/collections/{name}", {"id": value, "_collection_init": True}
    inserted = json.loads(shell(node, f"db.{name}.insertOne({json.dumps(fields)})").stdout)
    created = api("POST", path, fields, Prefer="return=representation")[1]["document"]
    shell(node, f"db.{name}.put('a', {json.dumps(fields)})")
    assert api("PUT", f"{path}/a", api("GET", f"{path}/a?bare=true")[1])[0] == 200
    documents = [inserted, created, *api("GET", path)[1]["documents"]]
    assert len({each["_id"] for each in documents}) == 3
    assert [list(each.items())[3:] for each in documents] == [list(fields.items())] * 5
    assert list(json.loads(shell(node, f"db.{name}.insertOne({{n: 1}})").stdout)) == ["_id", "_created_at", "_updated_at", "n"]


def test_ne_from_a_client_excludes_the_value_that_its_object_spells(node, db, name):
    """A program parses what HTTP printed, and passes it on."""
    values = [TYPED, decimal("19.90"), b"bytes", Timestamp(5, 1000), OID]
    for key, value in enumerate(values):
        db.create(name, {"_id": key, "v": value})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"v": 1}})
    for each in Http(node)("GET", f"/collections/{name}")[1]["documents"]:
        spared = {0, 4} if each["v"] == OID else {each["_id"]}
        assert {found["_id"] for found in db.query(name, {"v": {"$ne": each["v"]}})} == set(range(5)) - spared, each
    with pytest.raises(Refused, match="cannot hold operators"):
        db.query(name, {"v": {"$nin": [TYPED, OID]}})
    assert [each["_id"] for each in db.query(name, {"v": {"$eq": OID}})] == [4]


def test_a_printed_regular_expression_is_compared_or_applied(node, db, name):
    form = {"$regularExpression": {"pattern": "^a", "options": "i"}}
    for key, value in enumerate([regex("^a", "i"), form, "Abc", "b"]):
        db.create(name, {"_id": key, "v": value})
    for condition, keys in [({"$eq": form}, [0]), ({"$not": {"$eq": form}}, [1, 2, 3]), ({"$regex": form}, [2]), ({"$not": form}, [0, 1, 3])]:
        response = Http(node)("POST", f"/collections/{name}/query", {"filter": {"v": condition}})[1]
        assert [each["_id"] for each in response["documents"]] == keys, (condition, response)


def test_a_write_by_id_reaches_the_stored_document(node, db, name):
    db.create(name, {"_id": TYPED, "n": 0})
    api, form = Http(node), json.dumps(OID)
    assert api("POST", f"/collections/{name}/update", {"filter": {"_id": OID}, "update": {"$inc": {"n": 1}}, "upsert": True})[1]["matched"] == 1
    shell(node, f"db.{name}.put({form}, {{n: 2}})", f"db.{name}.replaceOne({{_id: {form}}}, {{_id: {form}, n: 3}}, {{upsert: true}})",
          f"BATCH_WRITE {{collection: '{name}', operations: [{{op: 'put', key: {form}, data: {{_id: {form}, n: 3}}}}]}}",
          f"db.{name}.updateMany({{}}, {{$inc: {{n: 100}}}}, {{start_after: {form}}})",
          f"db.{name}.updateOne({{_id: {form}}}, {{$inc: {{n: 1}}}}, {{upsert: true}})", f"db.{name}.update({form}, {{$inc: {{n: 1}}}})",
          f"db.{name}.bulkWrite([{{updateOne: {{filter: {{_id: {form}}}, update: {{$inc: {{n: 1}}}}, upsert: true}}}}])",
          f"db.{name}.deleteMany({{_id: {{$ne: {form}}}}})")
    assert [(each["_id"], each["n"]) for each in db.query(name)] == [(TYPED, 6)]
    db.update(name, TYPED, {"list": [TYPED, "other"]})
    shell(node, f"db.{name}.updateOne({{_id: {form}}}, {{$pull: {{list: {{$ne: {form}}}}}}})")
    assert db.get(name, TYPED)["list"] == [TYPED]
    assert json.loads(shell(node, f"db.{name}.get({form})").stdout)["n"] == 6
    assert shell(node, f"db.{name}.deleteOne({{_id: {form}}})").stderr == "" and db.query(name) == []


def test_the_shell_writes_back_and_searches_by_a_printed_id(node, db, name):
    db.create(name, {"_id": TYPED, "vector": [1.0, 0.0]})
    db.create(name, {"_id": "other", "vector": [1.0, 1.0]})
    form, before = json.dumps(OID), db.get(name, TYPED)
    printed = shell(node, f"db.{name}.get({form})").stdout
    for write in (f"put({form}, {printed})", f"replaceOne({{_id: {form}}}, {printed})", f"update({form}, {printed})",
                  f"updateMany({{_id: {form}}}, {{$set: {printed}}})"):
        shell(node, f"db.{name}.{write}")
        assert list({**db.get(name, TYPED), "_updated_at": before["_updated_at"]}.items()) == list(before.items()), write
    found = shell(node, f"db.{name}.vectorSearch({{like: {form}}})")
    assert [hit["id"] for hit in json.loads(found.stdout)] == ["other"] and found.stderr == ""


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
    for document, error in [({"owner": TYPED, "n": 1}, "DUPLICATE"), ({"owner": TEXT}, "enum"), ({"price": decimal("0.11")}, "maximum")]:
        with pytest.raises(Refused, match=error):
            db.create(name, document)


def test_an_index_and_a_validator_with_each_representation_keep_working(node, db, name):
    """As release 1.1.0 stored them for the form of an ObjectId."""
    db.call(wire.CREATE_COLLECTION, {"collection": name, "validator": {"$jsonSchema": {"properties": {"owner": {"enum": [TEXT, TYPED, OID]}}}}})
    db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"n": 1}, "unique": True, "filters": {"owner": {"$in": [TEXT, TYPED]}}})
    db.batch(name, documents=[{"owner": TEXT, "n": 1}, {"owner": OID, "n": 1}])
    api = Http(node)
    assert [api("POST", f"/collections/{name}", {"owner": OID, "n": n})[0] for n in (1, 2)] == [409, 201]
    assert api("POST", f"/collections/{name}/count", {"filter": {"owner": OID, "n": 2}, "hint": "n_1"})[1]["count"] == 1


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
