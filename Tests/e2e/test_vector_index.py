"""Vector indexes for those who use them: each client finds what a plain comparison of all vectors finds, also after a restart, on a follower and
after a kill in the middle of the build."""
import json
import math
import os
import struct
import subprocess
import sys
import time

import pytest

from rig import wire
from rig.gateway import Http
from rig.node import ROOT, Node, tool, tool_ok
from rig.waiting import wait_until

DIMENSIONS, COUNT = 16, 12_000


class Cloud:
    """Vectors around a few hundred points, as those of real things are, and their neighbours by a plain walk."""

    def __init__(self, rng, count=COUNT):
        points = [[rng.gauss(0, 1) for _ in range(DIMENSIONS)] for _ in range(300)]
        self.rows = [self.near(rng, rng.choice(points)) for _ in range(count)]
        self.queries = [self.near(rng, rng.choice(points)) for _ in range(100)]
        self.truths = [{key for _, key in self.nearest(query)} for query in self.queries]

    @staticmethod
    def near(rng, point):
        noisy = [number + rng.gauss(0, 0.5) for number in point]
        length = math.sqrt(sum(number * number for number in noisy))
        # As float32 has them, so that scores can be compared.
        return list(struct.unpack(f"<{DIMENSIONS}f", struct.pack(f"<{DIMENSIONS}f", *(number / length for number in noisy))))

    def nearest(self, query, limit=10, rows=None):
        """`[(score, id)]`, best first."""
        scored = ((sum(map(float.__mul__, query, row)), str(number)) for number, row in enumerate(rows or self.rows))
        return sorted(scored, reverse=True)[:limit]

    def write(self, file):
        file.write_bytes(b"".join(struct.pack(f"<i{DIMENSIONS}f", DIMENSIONS, *row) for row in self.rows))
        return file


@pytest.fixture(scope="module")
def cloud():
    import random

    from conftest import SEED
    return Cloud(random.Random(f"{SEED}/cloud"))


@pytest.fixture(scope="module")
def node(tmp_path_factory, cloud):
    """A node with the collection `c`, whose index has clusters."""
    folder = tmp_path_factory.mktemp("vectors")
    with Node(folder / "node", "--http-port", "0", "--memory", "64MiB") as one:
        tool_ok("import", "c", str(cloud.write(folder / "c.fvecs")), "--port", str(one.port), "--vector-index", "vector:cosine")
        yield one
        assert one.alive, one.output()[-3000:]


def recall(cloud, search):
    """The mean share of the ten nearest that `search(vector)` finds; each of its scores is checked."""
    shares = []
    for query, best in zip(cloud.queries, cloud.truths, strict=True):
        found = dict(search(query))
        for key, score in found.items():
            assert score == pytest.approx(sum(map(float.__mul__, query, cloud.rows[int(key)])) / math.sqrt(sum(x * x for x in query)), abs=1e-5)
        shares.append(len(best & found.keys()) / len(best))
    return sum(shares) / len(shares)


def searching(link, **fields):
    def search(vector):
        answer = link.ask(wire.VECTOR_SEARCH, {"collection": "c", "vector": vector, **fields})
        assert answer.type == wire.SUCCESS, answer
        return [(hit["id"], hit["score"]) for hit in answer.value]
    return search


def index_of(link, collection="c"):
    (index,) = link.ask(wire.LIST_INDEXES, {"collection": collection}).value["indexes"]
    return index


def test_an_import_makes_one_that_searches_use(node, cloud, report):
    with node.wire() as link:
        link.connect(dialect="plain")
        index = index_of(link)
        assert (index["name"], index["keys"], index["state"]) == ("vector_vector", [["vector", 1]], "ready")
        assert index["vector"] == {"metric": "cosine", "dimensions": DIMENSIONS, "precision": "int8"}
        assert index["clusters"] > 10 and index["vectors"] == COUNT, index
        found = {effort: recall(cloud, searching(link, effort=effort)) for effort in ("fast", "balanced", "thorough")}
        report(f"vector index: recall {found} of {COUNT} vectors with {index['clusters']} clusters")
        # The efforts aim at 0.90, 0.96 and 0.99. The bounds leave room for the chance of 100 queries.
        assert found["fast"] >= 0.8 and found["balanced"] >= 0.9 and found["thorough"] >= 0.95
        assert recall(cloud, searching(link, exact=True)) == 1
        # All codes are compared, but a code far off its vector can still hide one of the nearest.
        assert recall(cloud, searching(link, effort=100)) >= 0.97
        plan = link.ask(wire.EXPLAIN, {"collection": "c", "vector": cloud.queries[0], "check": True}).value
        assert (plan["plan"]["access"], plan["plan"]["index"]) == ("vector index", "vector_vector") and 0 <= plan["recall"] <= 1, plan
        assert index_of(link)["uses"] >= len(cloud.queries)
    labels = '{database="default",collection="c",index="vector_vector"}'
    metrics = node.http("/metrics")[1]
    assert f"nexadb_vector_index_clusters{labels} {index['clusters']}\n" in metrics and 'nexadb_vector_indexes{state="clustered"} 1\n' in metrics


def test_http_finds_the_same(node, cloud):
    api = Http(node)

    def search(vector):
        status, answer = api("POST", "/collections/c/vector_search", {"vector": vector, "limit": 10, "effort": "thorough"})
        assert status == 200, answer
        return [(hit["document_id"], hit["similarity"]) for hit in answer["results"]]

    assert recall(cloud, search) >= 0.95
    status, like = api("POST", "/collections/c/vector_search", {"like": "17", "limit": 1, "exact": True})
    assert status == 200 and like["count"] == 1, like
    status, several = api("POST", "/collections/c/vector_search", {"vectors": cloud.queries[:3], "limit": 2})
    assert status == 200 and [len(results) for results in several["results"]] == [2, 2, 2]
    status, plan = api("POST", "/collections/c/explain", {"vector": cloud.queries[0], "check": True})
    assert status == 200 and plan["plan"]["access"] == "vector index" and "recall" in plan, plan
    status, listed = api("GET", "/collections/c/indexes")
    assert listed["indexes"][0]["vector"]["metric"] == "cosine"
    status, made = api("POST", "/collections/http/indexes", {"keys": {"embedding": 1}, "vector": {"dimensions": 4, "metric": "l2"}})
    assert (status, made["name"], made["state"], made["clusters"]) == (201, "embedding_vector", "ready", 0), made
    assert api("DELETE", "/collections/http/indexes/embedding_vector")[0] == 200


def test_the_shell_finds_the_same(node, cloud):
    def shell(*statements):
        ran = tool_ok("shell", "--port", str(node.port), "--mode", "jsonl", *(part for statement in statements for part in ("-e", statement)))
        return [json.loads(line) for line in ran.stdout.splitlines()]

    query = cloud.queries[0]
    (found,) = shell(f"db.c.vectorSearch({query}, {{limit: 5, exact: true, include_vector: false}})")
    hits = found if isinstance(found, list) else found["results"]
    assert [hit.get("id", hit.get("document_id")) for hit in hits] == [key for _, key in cloud.nearest(query, 5)]
    (plan,) = shell(f"db.c.vectorSearch({query}, {{check: true}}).explain()")
    assert plan["plan"]["access"] == "vector index" and 0 <= plan["recall"] <= 1
    made, listed, dropped = shell(
        "db.s.createIndex({embedding: 'vector'}, {metric: 'dot', dimensions: 3})", "db.s.getIndexes()", "db.s.dropIndex({embedding: 'vector'})")
    assert made["vector"] == {"metric": "dot", "dimensions": 3, "precision": "int8"} and listed["name"] == "embedding_vector"
    assert dropped["message"] == "Index dropped"


PYTHON = """
import json, sys
from nexadb import NexaClient
with NexaClient(host="127.0.0.1", port=int(sys.argv[1])) as db:
    c = db.collection("c")
    queries = json.load(sys.stdin)
    many = c.vector_search_many(queries, 10, effort="thorough")
    assert [[hit.id for hit in c.vector_search(query, 10, effort="thorough")] for query in queries] == [[hit.id for hit in hits] for hits in many]
    assert c.vector_search(like="5", limit=3, exact=True) and c.explain_vector_search(queries[0])["plan"]["access"] == "vector index"
    assert db.create_index("python", "vector", vector={"dimensions": 2})["clusters"] == 0
    print(json.dumps([[[hit.id, hit.score] for hit in hits] for hits in many]))
"""
JAVASCRIPT = """
const { NexaClient } = require(process.argv[2]);
(async () => {
  const db = new NexaClient({ host: '127.0.0.1', port: Number(process.argv[3]) });
  const queries = JSON.parse(require('fs').readFileSync(0, 'utf8'));
  const many = await db.vectorSearchMany('c', queries, { limit: 10, effort: 'thorough' });
  await db.vectorSearch('c', null, { like: '5' });
  const made = await db.createIndex('javascript', 'vector', { vector: { dimensions: 2 } });
  if (made.clusters !== 0) throw new Error(JSON.stringify(made));
  console.log(JSON.stringify(many.map((hits) => hits.map(({ id, score }) => [id, score]))));
  await db.close();
})().catch((error) => { console.error(error); process.exit(1); });
"""


@pytest.mark.parametrize("language", ["python", "javascript"])
def test_the_clients_find_the_same(node, cloud, tmp_path, language):
    if language == "python":
        command = [sys.executable, "-c", PYTHON, str(node.port)]
    else:
        (tmp_path / "search.js").write_text(JAVASCRIPT)
        command = ["node", str(tmp_path / "search.js"), str(ROOT / "clients/javascript"), str(node.port)]
    ran = subprocess.run(command, input=json.dumps(cloud.queries), capture_output=True, text=True, timeout=60,
                         env={**os.environ, "PYTHONPATH": str(ROOT / "clients/python/src")})
    assert ran.returncode == 0, ran.stderr
    found = dict(zip(map(tuple, cloud.queries), json.loads(ran.stdout), strict=True))
    assert recall(cloud, lambda query: found[tuple(query)]) >= 0.95


def test_what_is_wrong_is_said(node):
    with node.wire() as link:
        link.connect(dialect="plain")
        for fields, field in [
            ({"keys": {"a": 1, "b": 1}, "vector": {}}, "keys"), ({"keys": "a", "vector": 3}, "vector"), ({"keys": "a", "vector": {}}, "dimensions"),
            ({"keys": "vector", "vector": {}}, "dimensions"), ({"keys": "a", "vector": {"dimensions": 0}}, "dimensions"),
            ({"keys": "a", "vector": {"dimensions": 70_000}}, "dimensions"), ({"keys": "a", "vector": {"dimensions": 3, "metric": "cos"}}, "metric"),
            ({"keys": "a", "vector": {"dimensions": 3, "precision": 1}}, "precision"), ({"keys": "a", "vector": {"dimension": 3}}, "dimension"),
            ({"keys": "a", "vector": {"dimensions": 3}, "unique": True}, "unique"), ({"vector": {"dimensions": 3}}, "keys"),
        ]:
            answer = link.ask(wire.CREATE_INDEX, {"collection": "wrong", **fields}).value
            assert (answer.get("code"), answer.get("field")) == ("BAD_REQUEST", field), (fields, answer)
        assert "wrong" not in link.ask(wire.LIST_COLLECTIONS, {}).value["collections"], "a refused request leaves no collection behind"
        one = {"collection": "wrong", "keys": "a", "vector": {"dimensions": 3}}
        assert link.ask(wire.CREATE_INDEX, one).value["name"] == link.ask(wire.CREATE_INDEX, one).value["name"] == "a_vector"
        assert link.ask(wire.CREATE_INDEX, {**one, "vector": {"dimensions": 4}}).code == "CONFLICT"


def test_the_request_of_existing_clients_counts_and_makes_none(node):
    with node.wire() as link:
        link.connect(dialect="plain")
        link.ask(wire.BATCH_WRITE, {"collection": "old", "documents": [{"vector": [1.0, 2.0]}, {"n": 1}]})
        answer = link.ask(wire.BUILD_HNSW_INDEX, {"collection": "old", "M": 16}).value
        assert (answer["status"], answer["num_vectors"]) == ("success", 1)
        assert link.ask(wire.LIST_INDEXES, {"collection": "old"}).value["indexes"] == []


def test_a_kill_in_the_middle_of_the_build_costs_nothing_but_time(make_node, cloud, rng, tmp_path):
    node = make_node("node", "--memory", "64MiB", "--durability", "os").start()
    assert tool("import", "c", str(cloud.write(tmp_path / "c.fvecs")), "--port", str(node.port)).returncode == 0
    with node.wire() as link:
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "vector", "vector": {}, "wait": False}).type == wire.SUCCESS
    for _ in range(4):
        time.sleep(rng.uniform(0, 0.3))
        node.kill()
        node.start()
    with node.wire(timeout=60) as link:
        link.connect(dialect="plain")
        made = link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "vector", "vector": {}}).value
        assert made["state"] == "ready" and made["clusters"] > 10 and made["vectors"] == COUNT, made
        assert recall(cloud, searching(link, effort="thorough")) >= 0.95
        before = [searching(link)(query) for query in cloud.queries]
    assert node.stop() == 0
    tool_ok("check", str(node.data))
    node.start()
    with node.wire() as link:
        link.connect(dialect="plain")
        assert [searching(link)(query) for query in cloud.queries] == before, "a restart changes no answer"


def test_a_follower_answers_as_its_leader(cluster, cloud, rng, tmp_path):
    nodes = cluster(2)
    leader, follower = nodes[0], nodes[1]
    assert tool("import", "c", str(cloud.write(tmp_path / "c.fvecs")), "--port", str(leader.port), "--vector-index", "vector").returncode == 0
    with leader.wire(timeout=60) as link:
        link.connect(dialect="plain")
        for number in rng.sample(range(COUNT), 300):
            operation = rng.choice([(wire.DELETE, {}), (wire.UPDATE, {"updates": {"vector": rng.choice(cloud.rows)}})])
            assert link.ask(operation[0], {"collection": "c", "key": str(number), **operation[1]}).type == wire.SUCCESS
        nodes.wait_caught_up(follower)
        with follower.wire(timeout=60) as other:
            other.connect(dialect="plain")
            wait_until(lambda: index_of(other)["clusters"] == index_of(link)["clusters"] > 10, "follower with the clusters of its leader")
            for query in cloud.queries:
                assert searching(other)(query) == searching(link)(query)
            assert other.ask(wire.EXPLAIN, {"collection": "c", "vector": cloud.queries[0]}).value["plan"]["access"] == "vector index"


def test_a_follower_with_a_cached_filter_answers_as_its_leader(cluster, cloud, rng):
    nodes = cluster(2)
    with nodes[0].wire(timeout=60) as link, nodes[1].wire(timeout=60) as other:
        for each in (link, other):
            each.connect(dialect="plain")
        documents = [{"_id": str(number), "part": number % 10, "vector": row} for number, row in enumerate(cloud.rows)]
        assert link.ask(wire.BATCH_WRITE, {"collection": "c", "documents": documents}).type == wire.SUCCESS
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "vector", "vector": {}}).value["state"] == "ready"
        assert link.ask(wire.CREATE_INDEX, {"collection": "c", "keys": "part"}).value["state"] == "ready"
        nodes.wait_caught_up(nodes[1])

        def is_cached(where):
            return where.ask(wire.EXPLAIN, {"collection": "c", "vector": cloud.queries[0], "filters": {"part": 3}}).value.get("filter_cached")

        wait_until(lambda: all([is_cached(other) for _ in range(20)]), "follower that has summarised the filter's index")
        assert not is_cached(link)
        for query in cloud.queries[:5]:
            key = str(rng.randrange(COUNT))
            assert link.ask(wire.UPDATE, {"collection": "c", "key": key, "updates": {"vector": query, "part": 3}}).type == wire.SUCCESS
            nodes.wait_caught_up(nodes[1])
            found = searching(other, filters={"part": 3})(query)
            assert found == searching(link, filters={"part": 3})(query) and found[0][0] == key
        assert is_cached(other)
    assert 'nexadb_vector_cache_bytes{kind="filters"} 0\n' not in nodes[1].http("/metrics")[1]


def test_searches_answer_the_same_alone_and_among_others(node, cloud):
    """One that comes alone runs on the event loop, several vectors in the work pool."""
    with node.wire() as link:
        link.connect(dialect="plain")
        several = link.ask(wire.VECTOR_SEARCH, {"collection": "c", "vectors": cloud.queries}).value
        assert [link.ask(wire.VECTOR_SEARCH, {"collection": "c", "vector": query}).value for query in cloud.queries] == several


def test_the_index_follows_vectors_that_are_replaced_by_others(make_node, cloud, rng, tmp_path):
    node = make_node("node", "--memory", "64MiB", "--durability", "os").start()
    assert tool("import", "c", str(cloud.write(tmp_path / "c.fvecs")), "--port", str(node.port), "--vector-index", "vector").returncode == 0
    other = Cloud(rng)
    assert tool("import", "c", str(other.write(tmp_path / "other.fvecs")), "--port", str(node.port), "--mode", "replace").returncode == 0
    wait_until(lambda: node.output().count("vector index built") >= 2, "new clusters")
    with node.wire(timeout=60) as link:
        link.connect(dialect="plain")
        assert recall(other, searching(link, effort="thorough")) >= 0.95


def test_a_restored_backup_answers_the_same(node, cloud, tmp_path, make_node):
    made = tool("backup", "create", str(tmp_path / "copies"), "--port", str(node.port), "--json")
    other = make_node("other", "--memory", "64MiB")
    tool_ok("backup", "restore", str(tmp_path / "copies"), json.loads(made.stdout)["name"], str(other.data))
    with node.wire() as link, other.start().wire() as copy:
        link.connect(dialect="plain")
        copy.connect(dialect="plain")
        assert [searching(copy, effort="fast")(query) for query in cloud.queries] == [searching(link, effort="fast")(query) for query in cloud.queries]
