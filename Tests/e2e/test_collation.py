"""Collations (docs/using/collation.md). The differential family `collation` compares results with MongoDB's."""
import json
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import manual, wire
from rig.archive import Repository
from rig.differential.mongodb import encode as bson
from rig.gateway import Http
from rig.node import ROOT, tool_ok
from rig.transaction_link import Link
from rig.transfer import load

NODE_OPTIONS = ("--http-port", "0", "--memory", "128MiB")
CHECKS_DATA = True
CASELESS = {"locale": "en", "strength": 2}
NAMES = ["bob", "Ann", "Émile", "ann", "Zoe", "emil", "BOB"]


@pytest.fixture
def link(node, name):
    with Link(node, database=name) as one:
        yield one


def fill(link, names=NAMES, collection="c"):
    link.ok(wire.BATCH_WRITE, collection=collection, documents=[{"_id": f"k{n:05}", "name": name, "n": n} for n, name in enumerate(names)])


def names(link, **fields):
    return [document["name"] for document in link.documents("c", **fields)]


def test_the_order_of_each_strength(link):
    fill(link, ["b", "Á", "á", "A", "a", "a10", "a2", "_", "1", "a\x01", "ß", "ss", "中", "я", "한"])
    assert names(link, sort="name", collation={"locale": "en"}) == [
        "_", "1", "a", "a\x01", "A", "á", "Á", "a10", "a2", "b", "ss", "ß", "я", "한", "中"]
    assert names(link, filters={"name": "a"}, collation=CASELESS) == ["A", "a", "a\x01"]
    assert names(link, filters={"name": "a"}, collation={"locale": "de", "strength": 1}) == ["Á", "á", "A", "a", "a\x01"]
    assert names(link, filters={"name": "a"}, collation={"locale": "simple"}) == ["a"]
    assert names(link, filters={"name": {"$gt": "a9", "$lt": "b"}}, collation={"locale": "en", "numeric_ordering": True}) == ["a10"]


def test_stored_keys_never_change(link):
    """Indexes on disk hold these bytes. If they change, existing indexes miss documents."""
    link.ok(wire.CREATE_INDEX, collection="c", keys="name", collation={"locale": "en", "numeric_ordering": True})
    plan = link.ok(wire.EXPLAIN, collection="c", filters={"name": "Äß_07й한中\ue000"}, hint="name_1",
                   collation={"locale": "en", "numeric_ordering": True})["plan"]
    levels = ["476b6b063c0304447a03d57a21687a21d47a22387b03521d7d03e5a9", "041805", "10050507050505050505050505"]
    assert plan["bounds"] == [{"name": {"$sortKey": "02".join(levels)}}]


def test_an_index_serves_strings_only_with_its_own_collation(link):
    fill(link, NAMES + [f"other {n}" for n in range(3000)])
    link.ok(wire.CREATE_INDEX, collection="c", keys="name", collation=CASELESS)
    link.ok(wire.CREATE_INDEX, collection="c", keys="n")

    def explained(**fields):
        report = link.ok(wire.EXPLAIN, collection="c", **fields)
        return report["plan"].get("index"), report["plan"]["sort"], report["documents_returned"]

    # Twice, since the second query of a shape may take a cached plan.
    for _ in range(2):
        assert names(link, filters={"name": "ANN"}, sort=None, limit=None, collation=CASELESS) == ["Ann", "ann"]
        assert names(link, filters={"name": "Ann"}, sort=None, limit=None) == ["Ann"]
    assert explained(filters={"name": "ANN"}, collation={"locale": "fr", "strength": 2}) == ("name_1", "none", 2)
    assert explained(filters={"name": "ann"}) == (None, "none", 1)
    assert explained(filters={"name": "EMILE"}, collation={"locale": "en", "strength": 1}) == (None, "none", 1)
    assert explained(sort="name", limit=3, collation=CASELESS) == ("name_1", "index", 3)
    assert explained(sort="name", limit=3) == (None, "memory", 3)
    assert explained(filters={"n": 4}, collation=CASELESS) == ("n_1", "none", 1)
    assert link.ok(wire.EXPLAIN, collection="c", collation=CASELESS)["plan"]["collation"] == CASELESS

    assert link.ask(wire.CREATE_INDEX, collection="c", keys="name").code == "CONFLICT"
    link.ok(wire.CREATE_INDEX, collection="c", keys="name", name="bytes", collation={"locale": "simple"})
    assert explained(filters={"name": "ann"}) == ("bytes", "none", 1)
    listed = link.ok(wire.LIST_INDEXES, collection="c")["indexes"]
    assert {index["name"]: index.get("collation") for index in listed} == {"name_1": CASELESS, "n_1": None, "bytes": None}


def test_a_large_batch_sort_group_and_join(link):
    words = [f"{'wW'[n % 2]}ord{n // 4:05}" for n in range(20_000)]
    link.ok(wire.CREATE_INDEX, collection="c", keys="name", collation=CASELESS)
    fill(link, words)

    def rows(*pipeline, **fields):
        return link.ok(wire.AGGREGATE, collection="c", pipeline=list(pipeline), collation=CASELESS, **fields)

    for hint in ("name_1", "none"):
        assert link.ok(wire.COUNT, collection="c", filters={"name": {"$lt": "WORD00100"}}, collation=CASELESS, hint=hint)["count"] == 400
        assert names(link, sort="-name", limit=6, collation=CASELESS, hint=hint) == words[-4:] + words[-8:-6]
    assert rows({"$group": {"_id": "$name", "n": {"$sum": 1}}}, {"$sortByCount": "$n"}) == [{"_id": 4, "count": 5000}]
    assert rows({"$limit": 100}, {"$lookup": {"from": "c", "localField": "name", "foreignField": "name", "as": "j"}},
                {"$sortByCount": {"$size": "$j"}}) == [{"_id": 4, "count": 100}]


def test_a_page_token_belongs_to_its_collation(link):
    fill(link)
    page = link.ok(wire.QUERY, collection="c", sort="name", limit=2, page=True, collation=CASELESS)
    assert link.ask(wire.QUERY, collection="c", sort="name", limit=2, page=page["next"]).value["field"] == "page"


def test_concurrent_upserts_of_equal_strings_make_one_document(node, link, name):
    link.ok(wire.CREATE_COLLECTION, collection="c")

    def upsert(spelling):
        with Link(node, database=name) as own:
            for n in range(100):
                own.ok(wire.UPDATE_BY_FILTER, collection="c", filters={"name": f"{spelling}{n}"}, updates={"$inc": {"n": 1}}, upsert=True,
                       collation=CASELESS, durability="os")

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(upsert, ["ann", "Ann", "ANN"]))
    assert [document["n"] for document in link.documents("c")] == [3] * 100


def test_a_transaction_conflicts_with_a_new_equal_string(link):
    fill(link, [f"other {n}" for n in range(100)])
    link.ok(wire.CREATE_INDEX, collection="c", keys="name", collation=CASELESS)
    transaction = link.begin()
    assert transaction.ids("c", filters={"name": "ann"}, collation=CASELESS) == []
    transaction.put("c", "mine", name="cy")
    link.put("c", "theirs", name="ANN")
    assert transaction.commit().code == "TRANSACTION_CONFLICT"


def test_merge_needs_a_unique_index_with_the_collation_of_its_pipeline(link):
    fill(link)
    link.ok(wire.CREATE_INDEX, collection="last", keys="name", unique=True, collation=CASELESS)
    pipeline = [{"$project": {"_id": 0, "name": 1, "n": 1}}, {"$merge": {"into": "last", "on": "name"}}]
    assert "collation" in link.ask(wire.MATERIALIZE, collection="c", pipeline=pipeline).value["error"]
    link.ok(wire.MATERIALIZE, collection="c", pipeline=pipeline, collation=CASELESS)
    assert sorted(document["n"] for document in link.documents("last")) == [2, 3, 4, 5, 6]


@pytest.mark.parametrize(("collation", "words"), [
    ("en", "an object"), ({"strength": 2}, "'locale'"), ({"locale": "sv"}, "'sv'"), ({"locale": "en", "strength": 4}, "'strength'"),
    ({"locale": "en", "strenght": 2}, "'strenght'"), ({"locale": "en", "caseFirst": "upper"}, "'caseFirst'"),
    ({"locale": "en", "numericOrdering": 1}, "numeric_ordering"), ({"locale": "simple", "strength": 2}, "simple")])
def test_a_bad_collation_is_refused_by_name(link, collation, words):
    for kind, fields in [(wire.QUERY, {}), (wire.COUNT, {}), (wire.DELETE_BY_FILTER, {"filters": {}}), (wire.CREATE_INDEX, {"keys": "a"})]:
        response = link.ask(kind, collection="missing", collation=collation, **fields)
        assert (response.code, response.value["field"]) == ("BAD_REQUEST", "collation") and words in response.value["error"]


def test_no_request_ignores_a_collation(link):
    link.put("c", "k", name="Ann", vector=[1.0, 0.0])
    link.ok(wire.CREATE_INDEX, collection="c", keys="name", collation=CASELESS)
    refused = [link.ask(kind, collection="c", collation=CASELESS, **fields) for kind, fields in [
        (wire.READ, {"key": "K"}), (wire.DELETE, {"key": "K"}), (wire.UPDATE, {"key": "k", "updates": {"$max": {"name": "b"}}}),
        (wire.CREATE_COLLECTION, {}), (wire.VECTOR_SEARCH, {"vector": [1, 0]}), (wire.EXPLAIN, {"vector": [1, 0]}),
        (wire.TEXT_SEARCH, {"text": "a"}), (wire.EXPLAIN, {"text": "a"}), (wire.AGGREGATE, {"pipeline": [{"$vectorSearch": {"vector": [1, 0]}}]}),
        (wire.CREATE_INDEX, {"keys": "at", "expire_after": 1}), (wire.CREATE_INDEX, {"keys": {"name": "text"}}),
        (wire.CREATE_INDEX, {"keys": "vector", "vector": {"dimensions": 2}})]]
    refused += [link.ask(wire.ALTER_INDEX, collection="c", name="name_1", expire_after=1),
                link.ask(wire.BATCH_WRITE, collection="c", operations=[{"op": "delete", "key": "k", "collation": CASELESS}])]
    assert [(response.code, response.value.get("field")) for response in refused] == [("BAD_REQUEST", "collation")] * len(refused)
    link.ok(wire.READ, collection="c", key="k", collation={"locale": "simple"})


def assert_unique(node):
    with Link(node) as link:
        assert link.ids("c", filters={"name": "ANN@X"}, collation=CASELESS, hint="name_1") == ["k00000"]
        assert link.ask(wire.CREATE, collection="c", data={"name": "ann@x"}).code == "DUPLICATE"
        link.ok(wire.CREATE, collection="c", data={"name": "änn@x"})


def test_a_unique_index_survives_a_restart_and_a_restore(make_node, tmp_path):
    node, repository = make_node("data").start(), Repository(tmp_path / "backups")
    with Link(node) as link:
        fill(link, ["Ann@x", "ann@X"])
        assert link.ask(wire.CREATE_INDEX, collection="c", keys="name", unique=True, collation=CASELESS).code == "DUPLICATE"
        link.ok(wire.DELETE, collection="c", key="k00001")
        link.ok(wire.CREATE_INDEX, collection="c", keys="name", unique=True, collation=CASELESS)
    repository.ok("create", "--port", node.port)
    node.kill()
    assert_unique(node.start())
    restored = make_node("restored")
    repository.ok("restore", restored.data, "--to", "latest")
    assert_unique(restored.start())


def test_a_new_leader_enforces_a_unique_index(cluster):
    nodes = cluster(3)
    with Link(nodes.wait_leader()) as link:
        link.ok(wire.CREATE_INDEX, collection="c", keys="name", unique=True, collation=CASELESS)
        fill(link, ["Ann@x"])
    nodes.switchover()
    assert_unique(nodes.wait_leader())


def test_an_import_builds_the_collated_indexes_of_a_dump(node, link, name, tmp_path):
    dumped = {"locale": "en", "caseLevel": False, "caseFirst": "off", "strength": {"$numberInt": "2"}, "numericOrdering": False,
              "alternate": "non-ignorable", "maxVariable": "punct", "normalization": False, "backwards": False, "version": "57.1"}
    (tmp_path / "c.bson").write_bytes(bson({"_id": "k", "name": "Ann"}))
    (tmp_path / "c.metadata.json").write_text(json.dumps({"options": {"collation": dumped}, "indexes": [
        {"key": {"name": 1}, "name": "name", "unique": True, "collation": dumped},
        {"key": {"at": 1}, "name": "ttl", "expireAfterSeconds": 60, "collation": dumped},
        {"key": {"city": 1}, "name": "shifted", "collation": dumped | {"alternate": "shifted"}}]}))
    omitted = json.loads(load(node, "c", tmp_path / "c.bson", "--database", name, "--json", code=1).stdout)["not_restored"]
    assert [line.split("'")[1] for line in omitted] == ["collation", "shifted"] and "'alternate'" in omitted[1]
    listed = link.ok(wire.LIST_INDEXES, collection="c")["indexes"]
    assert {index["name"]: index.get("collation") for index in listed} == {"name": CASELESS, "ttl": None}


def test_http(node, name):
    http, path = Http(node), f"/collections/{name}"

    def post(route, **body):
        status, value = http("POST", f"{path}/{route}", body | {"collation": CASELESS})
        assert status in (200, 201), value
        return value

    assert post("indexes", keys={"name": 1})["collation"] == CASELESS
    for key in NAMES:
        http("POST", path, {"_id": key, "name": key})
    for sort, expected in [("", sorted(NAMES)), ("&sort=_id", ["Ann", "ann", "BOB", "bob", "emil", "Émile", "Zoe"])]:
        found, cursor = [], ""
        while cursor is not None:
            _, page = http("GET", f"{path}?limit=1{sort}&collation={urllib.parse.quote(json.dumps(CASELESS))}{cursor and '&cursor=' + cursor}")
            found, cursor = found + [document["_id"] for document in page["documents"]], page["next_cursor"]
        assert found == expected
    assert post("query", filter={"name": "ANN"})["count"] == post("count", filter={"name": "ANN"})["count"] == 2
    assert post("explain", filter={"name": "ANN"})["plan"]["collation"] == CASELESS
    assert post("distinct", field="name")["count"] == post("aggregate", pipeline=[{"$group": {"_id": "$name"}}])["count"] == 5
    assert post("materialize", pipeline=[{"$match": {"name": "zoe"}}, {"$out": f"{name}_copy"}])["count"] == 1
    assert post("update", filter={"name": "Bob"}, update={"n": 1}, many=True)["modified"] == 2
    assert post("delete", filter={"name": "Bob"}, many=True)["deleted"] == 2
    assert http("POST", f"{path}/vector_search", {"vector": [1], "collation": CASELESS})[1]["field"] == "collation"
    assert http("POST", f"{path}/count", {"colation": CASELESS})[1]["suggestion"] == "collation"


def test_the_shell(node, name):
    def rows(*statements):
        text = "\n".join(statements).replace("db.c.", f"db.{name}.").replace("CASELESS", '{locale: "en", strength: 2}')
        ran = tool_ok("shell", "--port", str(node.port), "--mode", "jsonl", "-e", text)
        return [json.loads(line) for line in ran.stdout.splitlines()]

    rows(f"db.c.insertMany({json.dumps([{'_id': each, 'name': each} for each in NAMES])})", "db.c.createIndex({name: 1}, {collation: CASELESS})")
    assert rows("db.c.getIndexes()")[0]["collation"] == CASELESS
    assert [row["name"] for row in rows('db.c.find({name: "ANN"}).collation(CASELESS)')] == ["Ann", "ann"]
    assert rows('db.c.findOne({name: "zoe"}, {}, {collation: CASELESS})')[0]["name"] == "Zoe"
    assert rows('db.c.countDocuments({name: "Bob"}, {collation: CASELESS})', 'db.c.find({name: "Bob"}).collation(CASELESS).count()') == [2, 2]
    assert rows('db.c.distinct("name", {name: "ZOE"}, {collation: CASELESS})') == [["Zoe"]]
    assert rows('db.c.aggregate([{$group: {_id: "$name"}}, {$count: "n"}], {collation: CASELESS})') == [{"n": 5}]
    rows('db.c.deleteOne({_id: "ZOE"}, {collation: CASELESS})', 'db.c.updateOne({_id: "EMIL"}, {$set: {n: 1}}, {collation: CASELESS})',
         'db.c.bulkWrite([{deleteMany: {filter: {name: "Bob"}, collation: CASELESS}}])')
    assert rows("db.c.count()", "db.c.count({n: 1})") == [4, 1]


PYTHON = '''
from nexadb import DeleteMany, NexaClient, NexaError
caseless = {"locale": "en", "strength": 2}
with NexaClient("nexadb://localhost/python") as db:
    c = db.collection("c")
    try:
        c.create_index("name", collation=caseless)
    except NexaError as error:
        print(error.code)
        raise SystemExit from None
    c.insert_many([{"_id": name, "name": name} for name in ["b", "A", "a", "B", "c"]])
    print(c.list_indexes()[0]["collation"]["strength"], c.count({"name": "a"}, collation=caseless), len(c.distinct("name", collation=caseless)))
    print(*[each["_id"] for each in c.find(sort="name", collation=caseless)], c.find_one({"_id": "C"}, collation=caseless)["_id"])
    print(len(list(c.aggregate([{"$group": {"_id": "$name"}}], collation=caseless))))
    print(c.update_one({"_id": "C"}, {"n": 1}, collation=caseless).matched, c.update_many({"name": "b"}, {"n": 1}, collation=caseless).matched)
    print(c.bulk_write([DeleteMany({"name": "a"}, collation=caseless)]).deleted, int(c.delete_one({"_id": "C"}, collation=caseless)))
'''
JAVASCRIPT = '''
const { NexaClient } = require("CLIENT");
const db = new NexaClient("nexadb://localhost/javascript");
const [c, collation] = [db.collection("c"), { locale: "en", strength: 2 }];
(async () => {
  await c.createIndex("name", { collation });
  await c.insertMany(["b", "A", "a", "B", "c"].map((name) => ({ _id: name, name })));
  console.log((await c.listIndexes())[0].collation.strength, await c.countDocuments({ name: "a" }, { collation }),
    (await c.distinct("name", {}, { collation })).length);
  console.log(...(await c.find().sort("name").collation(collation).toArray()).map(({ _id }) => _id),
    (await c.findOne({ _id: "C" }, { collation }))._id);
  console.log((await c.aggregate([{ $group: { _id: "$name" } }], { collation }).toArray()).length);
  console.log((await c.updateOne({ _id: "C" }, { n: 1 }, { collation })).matchedCount,
    (await c.updateMany({ name: "b" }, { n: 1 }, { collation })).matchedCount);
  console.log((await c.bulkWrite([{ deleteMany: { filter: { name: "a" }, collation } }])).deletedCount,
    (await c.deleteOne({ _id: "C" }, { collation })).deletedCount);
})().catch((error) => console.log(error.code)).finally(() => db.close());
'''.replace("CLIENT", str(ROOT / "clients/javascript"))
PROGRAMS = {"python": manual.Block("python", PYTHON, None), "javascript": manual.Block("sh", f"node -e '{JAVASCRIPT}'", None)}


@pytest.mark.parametrize("client", PROGRAMS)
def test_a_client(node, tmp_path, client):
    assert manual.run(PROGRAMS[client], node, tmp_path).splitlines() == ["2 2 3", "A a B b c c", "3", "1 2", "2 1"]
