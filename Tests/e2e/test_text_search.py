"""Text indexes and TEXT_SEARCH: rankings equal an exhaustive BM25, and every interface returns them."""
import json
import subprocess
import sys

import pytest

from rig import released, wire
from rig.gateway import Http
from rig.node import ROOT, environment, tool, tool_ok
from rig.plain import ask, connect
from rig.text_model import INDEX, Corpus, ids

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB")
WARES = [
    {"_id": "mug", "title": "🍵 Red mug", "body": "Keeps tea warm.", "stock": 3, "vector": [1, 0]},
    {"_id": "pot", "title": "Teapot", "body": "A blue pot that fills six mugs with tea.", "stock": 0, "vector": [0.8, 0.6]},
    {"_id": "cup", "title": "Café cup", "body": ["For espresso.", "不锈钢咖啡杯"], "stock": 9, "vector": [0, 1]},
]


@pytest.fixture(scope="module")
def node(node):
    """A node with the indexed collection `wares`."""
    with connect(node) as link:
        ask(link, wire.BATCH_WRITE, "wares", documents=WARES)
        ask(link, wire.CREATE_INDEX, "wares", keys=["title", "body"], text={"weights": {"title": 3}})
    return node


def test_rankings_survive_changes_and_a_crash(make_node, rng):
    node, corpus = make_node().start(), Corpus(rng, "c")
    with connect(node) as link:
        corpus.change(link, 400)
        assert ask(link, wire.CREATE_INDEX, "c", **INDEX)["state"] == "ready"
        for count in (1, 30, 300):
            corpus.change(link, count)
            corpus.check(link, rounds=2)
        corpus.change(link, 100)
    node.kill()
    with connect(node.start()) as link:
        corpus.check(link)
    assert node.stop() == 0
    tool_ok("check", str(node.data))


def test_followers_and_a_new_leader_rank_the_same(cluster, rng):
    nodes, corpus = cluster(), Corpus(rng, "c")
    with connect(nodes[0]) as leader, connect(nodes[1]) as follower:
        corpus.change(leader, 300)
        ask(leader, wire.CREATE_INDEX, "c", **INDEX)
        corpus.change(leader, 100)
        written = leader.ask(wire.CREATE, {"collection": "c", "data": {"_id": "new", "title": "zebra", "body": ""}}, flags=wire.TOKEN)
        corpus.documents["new"] = {"title": "zebra", "body": "", "n": None}
        assert ids(ask(follower, wire.TEXT_SEARCH, "c", text="zebra", after=written.position, wait_ms=30_000)) == ["new"]
        corpus.check(follower, rounds=2)
        assert follower.ask(wire.CREATE_INDEX, {"collection": "d", **INDEX}).code == "NOT_LEADER"
    nodes.wait_caught_up(*nodes.nodes[1:])
    nodes.failover()
    new = nodes.wait_leader()
    with connect(new) as leader:
        corpus.change(leader, 100)
    nodes.wait_caught_up(*(each for each in nodes.nodes if each is not new), leader=new)
    for each in nodes.nodes:
        with connect(each) as link:
            corpus.check(link, rounds=1)


@pytest.mark.parametrize(("fields", "expected"), [
    ({"text": "MUGS"}, ["mug", "pot"]), ({"text": "cafe"}, ["cup"]), ({"text": "咖啡"}, ["cup"]), ({"text": "espr*"}, ["cup"]),
    ({"text": "mug -blue"}, ["mug"]), ({"text": '"blue pot" red'}, ["pot"]), ({"text": 'tea -"red mug"'}, ["pot"]),
    ({"text": "mug six", "match": "all"}, ["pot"]), ({"text": "mug", "filters": {"stock": 0}}, ["pot"]),
    ({"text": "mug", "skip": 1}, ["pot"]), ({"text": "mug", "limit": 1}, ["mug"]), ({"text": "mug", "limit": 10**9}, ["mug", "pot"]),
    ({"text": "mug", "limit": 0}, []), ({"text": "mug", "min_score": 100}, []), ({"text": ""}, []), ({"text": "the"}, []),
    ({"text": "-mug"}, []), ({"text": "mug", "match": None, "highlight": None}, ["mug", "pot"]),
])
def test_syntax_and_options(link, fields, expected):
    assert ids(ask(link, wire.TEXT_SEARCH, "wares", **fields)) == expected


def test_highlights_cover_fields_that_the_projection_omits(link):
    hit, = ask(link, wire.TEXT_SEARCH, "wares", text="mugs warm", limit=1, highlight=True, projection=["stock"])
    assert hit["document"] == {"_id": "mug", "stock": 3}
    assert [(each["field"], each["text"][start:end]) for each in hit["highlights"] for start, end in each["ranges"]] == [
        ("title", "mug"), ("body", "warm")]
    hit, = ask(link, wire.TEXT_SEARCH, "wares", text="six", highlight={"length": 20})
    assert "six" in hit["highlights"][0]["text"] and len(hit["highlights"][0]["text"]) <= 20


@pytest.mark.parametrize("kind", [wire.TEXT_SEARCH, wire.EXPLAIN])
@pytest.mark.parametrize(("fields", "field"), [
    ({"text": 7}, "text"), ({"limt": 1}, "limt"), ({"sort": {"stock": 1}}, "sort"), ({"candidates": 5}, "candidates"), ({"limit": -1}, "limit"),
    ({"skip": 10_001}, "skip"), ({"match": "most"}, "match"), ({"min_score": "1"}, "min_score"), ({"highlight": "yes"}, "highlight"),
    ({"highlight": {"size": 1}}, "highlight.size"), ({"highlight": {"passages": 0}}, "highlight.passages"),
    ({"filters": "mug"}, "filters"), ({"filters": {"a": 1}, "filter": {"b": 1}}, "filters"), ({"projection": 1}, "projection"),
])
def test_a_bad_field_is_named(link, kind, fields, field):
    refusal = link.ask(kind, {"collection": "wares", "text": "mug", **fields}).value
    assert (refusal["code"], refusal["field"]) == ("BAD_REQUEST", field), refusal


def test_oversized_queries_and_documents_are_refused(link, name):
    for text, limit in [("mug " * 100_000, "8192"), (" ".join(f"w{n}" for n in range(300)), "256"), (" ".join(f"w{n}*" for n in range(17)), "16")]:
        refusal = link.ask(wire.TEXT_SEARCH, {"collection": "wares", "text": text}).value
        assert (refusal["code"], refusal["field"]) == ("TOO_LARGE", "text") and limit in refusal["error"].replace(",", ""), refusal
    ask(link, wire.CREATE_INDEX, name, keys="body", text={"language": "none"})
    refusal = link.ask(wire.CREATE, {"collection": name, "data": {"body": " ".join(f"w{n}" for n in range(250_001))}}).value
    assert refusal["code"] == "TOO_LARGE" and "250000" in refusal["error"].replace(",", ""), refusal
    assert ask(link, wire.COUNT, name)["count"] == 0


def test_words_around_full_stops(link, name):
    texts = ["see invoice.pdf", "report.pdf is no invoice", "sales.team@example.com", "end of line.Next sentence", "3.14", "3 to 14",
             "john_smith@mail.org", "john__2026_x"]
    ask(link, wire.BATCH_WRITE, name, documents=[{"_id": number, "text": text} for number, text in enumerate(texts)])
    ask(link, wire.CREATE_INDEX, name, keys="text", text={})
    for query, expected in {
        "invoices": [0, 1], "invoice.pdf": [0], "invoice.p*": [0], "pdf -invoice.pdf": [1], '"see invoice.pdf"': [0], "team": [2],
        "exam*": [2], '"sales.team@example.com"': [2], '"end of line"': [3], '"line next sentence"': [3], "3.14": [4], "14": [5],
        "john": [6, 7], "smith": [6], "john_smith": [6], "2026": [7], "john_s*": [6],
    }.items():
        assert sorted(ids(ask(link, wire.TEXT_SEARCH, name, text=query))) == expected, query
        scan = {"$or": [{"$text": {"$search": query}}, {"absent": 1}]}
        assert [each["_id"] for each in ask(link, wire.QUERY, name, filters=scan)] == expected, query


def test_an_index_keeps_the_analyzer_of_its_release(make_node):
    node = make_node()
    released.unpack("1f8f6491/indexed", node.data)

    def found():
        return [len(ask(link, wire.TEXT_SEARCH, "notizen", text=text)) for text in ("rechnung", "rechnung.pdf")]

    with node, connect(node) as link:
        node.wait_until(lambda: "does not split words at full stops" in node.output(), "the notice")
        # It waits for the rebuild that other libraries cause.
        ask(link, wire.CREATE_INDEX, "notizen", name="german", keys=["text"], text={"language": "german"})
        ask(link, wire.CREATE, "notizen", data={"_id": 7, "text": "rechnung.pdf"})
        assert found() == [0, 1]
        ask(link, wire.DROP_INDEX, "notizen", name="german")
        ask(link, wire.CREATE_INDEX, "notizen", keys="text", text={})
        assert found() == [1, 1]


def test_text_in_filters(link):
    assert ask(link, wire.COUNT, "wares", filters={"$text": {"$search": "tea"}, "stock": {"$gt": 0}})["count"] == 1
    blue = {"$text": {"$search": "blue"}}
    assert ids(ask(link, wire.TEXT_SEARCH, "wares", text="mug", filters=blue)) == ["pot"]
    assert ids(ask(link, wire.HYBRID_SEARCH, "wares", text="mug", vector=[0, 1], filters=blue)) == ["pot"]


def test_a_search_needs_a_text_and_an_index(link, name):
    assert link.ask(wire.TEXT_SEARCH, {"collection": "wares", "query": "mug"}).value["field"] == "text"
    assert link.ask(wire.TEXT_SEARCH, {"collection": name, "text": "mug"}).code == "NO_SUCH_COLLECTION"
    ask(link, wire.CREATE, name, data={"title": "mug"})
    assert link.ask(wire.TEXT_SEARCH, {"collection": name, "text": "mug"}).code == "NO_SUCH_INDEX"
    assert ask(link, wire.CREATE_INDEX, name, keys={"title": "text"})["name"] == "title_text"
    assert len(ask(link, wire.TEXT_SEARCH, name, text="mug")) == 1
    ask(link, wire.DROP_INDEX, name, name="title_text")
    assert link.ask(wire.TEXT_SEARCH, {"collection": name, "text": "mug"}).code == "NO_SUCH_INDEX"


def test_a_bad_index_is_refused_and_leaves_no_collection(link, name):
    for fields, word in [
        ({"text": {}}, "keys"), ({"keys": [], "text": {}}, "fields"), ({"keys": "a", "text": 3}, "text"),
        ({"keys": "a", "text": {"language": "klingon"}}, "klingon"), ({"keys": "a", "text": {"langauge": "en"}}, "language"),
        ({"keys": "a", "text": {"weights": {"b": 2}}}, "weights"), ({"keys": "a", "text": {"weights": {"a": 0}}}, "weight"),
        ({"keys": "a", "text": {}, "unique": True}, "unique"), ({"keys": "a", "text": {}, "vector": {}}, "vector"),
        ({"keys": {"a": "text"}, "weights": {"a": 2}}, "weights"), ({"keys": {"a": "text", "b": 1}}, "text"),
    ]:
        refusal = link.ask(wire.CREATE_INDEX, {"collection": name, **fields}).value
        assert refusal.get("code") == "BAD_REQUEST" and word in refusal["error"], (fields, refusal)
    assert name not in link.ask(wire.LIST_COLLECTIONS, {}).value["collections"]
    assert link.ask(wire.CREATE_INDEX, {"collection": "wares", "keys": "other", "text": {}}).code == "CONFLICT"


def test_the_listed_index_can_be_created_again(node, link):
    ask(link, wire.TEXT_SEARCH, "wares", text="mug")
    index, = ask(link, wire.LIST_INDEXES, "wares")["indexes"]
    definition = {"name": "title_text_body_text", "keys": [["title", 1], ["body", 1]],
                  "text": {"language": "english", "weights": {"title": 3, "body": 1}}}
    assert {key: index[key] for key in definition} == definition and index["state"] == "ready" and index["uses"] > 0
    assert ask(link, wire.CREATE_INDEX, "wares", **definition)["name"] == index["name"]
    labels = '{database="default",collection="wares",index="title_text_body_text"}'
    assert f"nexadb_text_index_uses_total{labels} {index['uses']}\n" in node.http("/metrics")[1]


def test_the_order_of_its_fields_does_not_make_another_index(link):
    same = {"name": "title_text_body_text", "keys": ["body", "title"], "text": {"weights": {"title": 3}}}
    assert ask(link, wire.CREATE_INDEX, "wares", **same)["name"] == same["name"]
    for other in ({"text": {"weights": {"body": 3}}}, {"keys": ["title"]}, {"text": same["text"] | {"language": "german"}}):
        assert link.ask(wire.CREATE_INDEX, {"collection": "wares"} | same | other).code == "CONFLICT"


def test_an_export_prints_a_statement_that_recreates_the_index(node, tmp_path):
    exported = tool("export", "wares", str(tmp_path / "wares.jsonl"), "--port", str(node.port))
    statement, = [line.strip() for line in exported.stderr.splitlines() if line.strip().startswith("CREATE_INDEX")]
    ran = tool("shell", "--port", str(node.port), "--mode", "jsonl", "-e", statement.replace('"wares"', '"copy"'))
    assert json.loads(ran.stdout)["text"] == {"language": "english", "weights": {"title": 3, "body": 1}}


def test_a_response_beyond_the_frame_limit_is_refused(make_node):
    with connect(make_node("node", "--max-frame", "1MiB").start()) as link:
        ask(link, wire.CREATE_INDEX, "c", keys="title", text={})
        for _ in range(3):
            ask(link, wire.CREATE, "c", data={"title": "mug", "picture": b"x" * 400_000})
        assert link.ask(wire.TEXT_SEARCH, {"collection": "c", "text": "mug"}).code == "RESULT_TOO_LARGE"
        assert len(ask(link, wire.TEXT_SEARCH, "c", text="mug", limit=2)) == 2


def test_http(node):
    api = Http(node)
    status, found = api("POST", "/collections/wares/text_search", {"text": "mugs", "filter": {"stock": 3}, "highlight": True})
    assert (status, found["count"], ids(found["results"])) == (200, 1, ["mug"]) and found["results"][0]["highlights"]
    status, fused = api("POST", "/collections/wares/hybrid_search", {"text": "mugs", "vector": [1, 0]})
    assert (status, ids(fused["results"])) == (200, ["mug", "pot", "cup"])
    for body, access in [({"text": "mugs"}, "text index"), ({"text": "mugs", "vector": [1, 0]}, "hybrid")]:
        assert api("POST", "/collections/wares/explain", body)[1]["plan"]["access"] == access
    for body, field in [({"query": "mugs"}, "query"), ({"text": "mugs", "vector": [1, 0]}, "vector"), ({"text": ["mugs"]}, "text")]:
        status, problem = api("POST", "/collections/wares/text_search", body)
        assert (status, problem["field"]) == (400, field)
    status, made = api("POST", "/collections/http/indexes", {"keys": ["a"], "text": {"language": "german"}})
    assert (status, made["text"]["language"]) == (201, "german")


def test_the_shell(node):
    ran = tool_ok("shell", "--port", str(node.port), "--mode", "jsonl", "-e", """
        db.s.createIndex({a: "text", b: "text"}, {weights: {a: 2}, default_language: "french"})
        db.s.dropIndex({a: "text", b: "text"})
        db.wares.textSearch("mugs").explain()
        db.wares.textSearch("mugs", {limit: 1})
        db.wares.hybridSearch("mugs", [0, 1], {weights: {text: 0}, limit: 1})""")
    made, dropped, plan, found, fused = map(json.loads, ran.stdout.splitlines())
    assert made["text"] == {"language": "french", "weights": {"a": 2, "b": 1}} and dropped["name"] == made["name"]
    assert (plan["plan"]["index"], plan["documents_returned"]) == ("title_text_body_text", 2)
    assert ids([found, fused]) == ["mug", "cup"]


PYTHON = """
import asyncio, json, sys
from nexadb import AsyncNexaClient, NexaClient

async def hybrid():
    async with AsyncNexaClient(sys.argv[1]) as db:
        return await db.collection("wares").hybrid_search("mugs", [0, 1], weights={"vector": 0.5})

with NexaClient(sys.argv[1]) as db:
    wares = db.collection("wares")
    hit, = wares.text_search("red", highlight=True)
    print(json.dumps([
        db.create_index("python", ["a", "b"], text=True)["name"],
        [each.text[start:end] for each in hit.highlights for start, end in each.ranges],
        [[each.id, each.text and each.text.rank, each.vector.rank] for each in asyncio.run(hybrid())],
        [wares.explain_text_search("red")["plan"]["access"], wares.explain_hybrid_search("red", [0, 1])["plan"]["access"]]]))
"""
JAVASCRIPT = """
const { NexaClient } = require('./clients/javascript');
(async () => {
  const db = new NexaClient(process.argv[1]);
  const wares = db.collection('wares');
  const [hit] = await wares.textSearch('red', { highlight: true });
  const fused = await wares.hybridSearch('mugs', [0, 1], { weights: { vector: 0.5 } });
  console.log(JSON.stringify([
    (await db.createIndex('javascript', ['a', 'b'], { text: true })).name,
    hit.highlights.flatMap(({ text, ranges }) => ranges.map((range) => text.slice(...range))),
    fused.map(({ id, text, vector }) => [id, text && text.rank, vector.rank]),
    [(await wares.explainTextSearch('red')).plan.access, (await wares.explainHybridSearch('red', [0, 1])).plan.access]]));
  await db.close();
})();
"""


@pytest.mark.parametrize("command", [[sys.executable, "-c", PYTHON], ["node", "-e", JAVASCRIPT]], ids=["python", "javascript"])
def test_the_clients(node, command):
    ran = subprocess.run([*command, f"nexadb://127.0.0.1:{node.port}"], capture_output=True, text=True, timeout=60, cwd=ROOT,
                         env=environment({"PYTHONPATH": str(ROOT / "clients/python/src")}))
    assert ran.returncode == 0, ran.stderr
    assert json.loads(ran.stdout) == [
        "a_text_b_text", ["Red"], [["mug", 1, 3], ["pot", 2, 2], ["cup", None, 1]], ["text index", "hybrid"]]
