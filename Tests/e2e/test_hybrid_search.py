"""HYBRID_SEARCH, and pipelines that begin with a search."""
import random
import threading
from collections import Counter

import pytest

from rig import wire
from rig.gateway import Http
from rig.plain import ask, connect
from rig.text_model import INDEX, Corpus, ids

NODE_OPTIONS = ("--http-port", "0")
TEXT, VECTOR = "bap ben bor", [1, 0.5, 0, -1]


@pytest.fixture(scope="module")
def link(node):
    with connect(node) as connected:
        Corpus(random.Random(1), "c").change(connected, 400)
        ask(connected, wire.CREATE_INDEX, "c", **INDEX)
        yield connected


def hybrid(link, **fields):
    return ask(link, wire.HYBRID_SEARCH, "c", text=TEXT, vector=VECTOR, **fields)


@pytest.mark.parametrize("options", [{}, {"weights": {"text": 0.25}, "rank_constant": 5, "candidates": 30}, {"filters": {"n": {"$lt": 3}}}])
def test_it_fuses_the_two_searches(link, options):
    shared = {"limit": options.get("candidates", 100), "filters": options.get("filters")}
    searches = {"text": ask(link, wire.TEXT_SEARCH, "c", text=TEXT, **shared), "vector": ask(link, wire.VECTOR_SEARCH, "c", vector=VECTOR, **shared)}
    places = {name: {hit["id"]: {"rank": rank, "score": hit["score"]} for rank, hit in enumerate(hits, 1)} for name, hits in searches.items()}
    scores = Counter()
    for name, ranking in places.items():
        for key, place in ranking.items():
            scores[key] += options.get("weights", {}).get(name, 1) / (options.get("rank_constant", 60) + place["rank"])
    best = sorted(scores, key=lambda key: (-scores[key], key))[:25]
    assert [(hit["id"], hit["document"]["_id"], hit["score"], hit["text"], hit["vector"]) for hit in hybrid(link, limit=25, **options)] == [
        (key, key, scores[key], places["text"].get(key), places["vector"].get(key)) for key in best]


def test_pages_are_parts_of_one_ranking(link):
    assert [key for skip in range(0, 100, 20) for key in ids(hybrid(link, limit=20, skip=skip))] == ids(hybrid(link, limit=100))
    assert len(hybrid(link, limit=150)) == 150
    assert len(hybrid(link, limit=20, skip=100, candidates=120)) == 20


@pytest.mark.parametrize(("fields", "field"), [
    ({"skip": 95}, "candidates"), ({"candidates": 5}, "candidates"), ({"candidates": 10_001}, "candidates"),
    ({"weights": {"txt": 1}}, "weights.txt"), ({"weights": {"text": -1}}, "weights.text"), ({"weights": [1, 1]}, "weights"),
    ({"weights": {"vector": float("nan")}}, "weights.vector"), ({"weights": {"text": 0, "vector": 0}}, "weights"),
    ({"rank_constant": -1}, "rank_constant"), ({"min_score": 1}, "min_score"), ({"like": "k0001"}, "like"),
    ({"vector": None}, "vector"), ({"text": None}, "text"), ({"effort": "all"}, "effort"), ({"metric": "cos"}, "metric"),
    ({"field": "vectr"}, "field"), ({"field": "vectr", "filters": {"n": {"$lt": 3}}}, "field"),
])
def test_a_bad_field_is_named(link, fields, field):
    refusal = link.ask(wire.HYBRID_SEARCH, {"collection": "c", "text": TEXT, "vector": VECTOR, **fields}).value
    assert (refusal["code"], refusal["field"]) == ("BAD_REQUEST", field), refusal


def test_a_field_that_an_index_or_any_document_has_is_no_mistake(link, name):
    def found(**fields):
        return [(hit["id"], hit["vector"]) for hit in ask(link, wire.HYBRID_SEARCH, name, text="mug", vector=[1, 0], **fields)]

    ask(link, wire.CREATE_INDEX, name, keys="title", text={})
    assert found(field="embedding") == []
    ask(link, wire.CREATE, name, data={"_id": "plain", "title": "mug", "n": 1})
    assert found() == found(field="embedding", weights={"vector": 0}) == [("plain", None)]
    ask(link, wire.CREATE_INDEX, name, keys="indexed", vector={"dimensions": 2})
    assert found(field="indexed") == [("plain", None)]
    ask(link, wire.CREATE, name, data={"_id": "embedded", "embedding": [0, 1], "n": 2})
    assert found(field="embedding", filters={"n": 1}) == [("plain", None)]


def test_both_searches_read_one_snapshot(node, link, name):
    """One document moves from key to key in atomic batches, so both searches must find the same one."""
    data = {"title": "mug", "vector": [1, 0]}
    ask(link, wire.CREATE_INDEX, name, keys="title", text={})
    ask(link, wire.CREATE, name, data={"_id": "0", **data})

    def move():
        with connect(node) as writer:
            for number in range(300):
                operations = [{"op": "delete", "key": str(number)}, {"op": "put", "key": str(number + 1), "data": data}]
                ask(writer, wire.BATCH_WRITE, name, operations=operations, durability="os")

    mover = threading.Thread(target=move)
    mover.start()
    while True:
        is_last = not mover.is_alive()
        hit, = ask(link, wire.HYBRID_SEARCH, name, text="mug", vector=[1, 0])
        assert hit["text"]["rank"] == hit["vector"]["rank"] == 1
        if is_last:
            break
    assert hit["id"] == "300"


def test_explain_shows_both_searches(link):
    explained = ask(link, wire.EXPLAIN, "c", text=TEXT, vector=VECTOR, candidates=40)
    assert (explained["plan"]["access"], explained["documents_returned"]) == ("hybrid", 10)
    assert [(explained[name]["plan"]["access"], explained[name]["documents_returned"]) for name in ("text", "vector")] == [
        ("text index", 40), ("collection", 40)]


@pytest.mark.parametrize(("stage", "kind", "fields"), [
    ("$textSearch", wire.TEXT_SEARCH, {"text": TEXT, "highlight": True}), ("$vectorSearch", wire.VECTOR_SEARCH, {"vector": VECTOR}),
    ("$vectorSearch", wire.VECTOR_SEARCH, {"vector": VECTOR, "exact": True, "metric": "l2", "skip": 3}),
    ("$hybridSearch", wire.HYBRID_SEARCH, {"text": TEXT, "vector": VECTOR}),
])
def test_a_pipeline_gets_the_results_of_the_request(link, stage, kind, fields):
    fields = {**fields, "limit": 40, "filters": {"n": {"$ne": 0}}}
    hits = ask(link, kind, "c", **fields)
    rows = ask(link, wire.AGGREGATE, "c", pipeline=[{stage: fields}])
    assert [(row["_id"], row["body"], row["_score"], row.get("_highlights")) for row in rows] == [
        (hit["id"], hit["document"]["body"], hit["score"], hit.get("highlights")) for hit in hits]
    if kind == wire.HYBRID_SEARCH:
        assert [row["_rankings"] for row in rows] == [{"text": hit["text"], "vector": hit["vector"]} for hit in hits]
    later = [{"$match": {"n": {"$gt": 4}}}, {"$limit": 3}, {"$project": {"_id": 0, "key": "$_id", "score": "$_score"}}]
    assert ask(link, wire.AGGREGATE, "c", pipeline=[{stage: fields}, *later]) == [
        {"key": hit["id"], "score": hit["score"]} for hit in hits if hit["document"]["n"] > 4][:3]


def test_a_stored_score_is_replaced(link, name):
    ask(link, wire.CREATE, name, data={"_score": "stored", "vector": [1, 0]})
    pipeline = [{"$vectorSearch": {"vector": [1, 0]}}, {"$project": {"_id": 0, "_score": 1}}]
    assert ask(link, wire.AGGREGATE, name, pipeline=pipeline) == [{"_score": 1.0}]


@pytest.mark.parametrize(("pipeline", "words"), [
    ([{"$match": {}}, {"$textSearch": {"text": TEXT}}], "$textSearch must be the first stage"),
    ([{"$facet": {"a": [{"$vectorSearch": {"vector": VECTOR}}]}}], "$vectorSearch must be the first stage"),
    ([{"$textSearch": TEXT}], "needs an object"), ([{"$textSearch": {"text": TEXT, "collection": "d"}}], "'collection'"),
    ([{"$vectorSearch": {"queryVector": VECTOR}}], "'queryVector'"), ([{"$vectorSearch": {"vectors": [VECTOR]}}], "'vectors'"),
    ([{"$hybridSearch": {"text": TEXT}}], "'vector'"),
    ([{"$textSearch": {"text": TEXT}}, {"$set": {"s": {"$meta": "searchScore"}}}], "$_score"),
])
def test_a_bad_stage_is_named(link, pipeline, words):
    refusal = link.ask(wire.AGGREGATE, {"collection": "c", "pipeline": pipeline}).value
    assert refusal["code"] == "BAD_REQUEST" and words in refusal["error"] and "stage" in refusal, refusal


@pytest.mark.parametrize(("metrics", "best"), [
    ([], "parallel"), (["l2"], "near"), (["dot"], "long"), (["l2", "cosine"], "parallel"), (["l2", "dot"], None)], ids=str)
def test_a_search_without_a_metric_ranks_by_that_of_the_index(node, link, name, metrics, best):
    vectors = {"near": [1.0, 1.2], "parallel": [5.0, 5.0], "long": [100.0, 0.0]}
    ask(link, wire.BATCH_WRITE, name, documents=[{"_id": key, "body": "mug", "vector": vector} for key, vector in vectors.items()])
    ask(link, wire.CREATE_INDEX, name, **INDEX)
    ask(link, wire.CREATE_INDEX, name, keys="other", vector={"metric": "dot", "dimensions": 2})
    for metric in metrics:
        ask(link, wire.CREATE_INDEX, name, keys="vector", name=metric, vector={"metric": metric})
    search = {"vector": [1.0, 1.0], "limit": 1}
    fused = search | {"text": "mug", "weights": {"text": 0, "vector": 1}}
    for kind, fields in [(wire.VECTOR_SEARCH, search), (wire.VECTOR_SEARCH, search | {"exact": True}), (wire.HYBRID_SEARCH, fused),
                         (wire.AGGREGATE, {"pipeline": [{"$vectorSearch": search}]}), (wire.AGGREGATE, {"pipeline": [{"$hybridSearch": fused}]})]:
        response = link.ask(kind, {"collection": name, **fields})
        if best is None:
            assert response.code == "BAD_REQUEST" and "'metric' is missing" in response.value["error"], fields
        else:
            assert [hit.get("document", hit)["_id"] for hit in response.value] == [best], fields
    status, body = Http(node)("POST", f"/collections/{name}/vector_search", search)
    assert (status, [hit["document"]["_id"] for hit in body.get("results", [])]) == ((200, [best]) if best else (400, []))
    assert ids(ask(link, wire.VECTOR_SEARCH, name, **search, metric="cosine")) == ["parallel"]


def test_only_explain_takes_check(link):
    search = {"collection": "c", "vector": VECTOR, "check": True}
    assert link.ask(wire.EXPLAIN, search).value["recall"] == 1
    assert link.ask(wire.EXPLAIN, search | {"sort": "n"}).value["field"] == "sort"
    assert link.ask(wire.VECTOR_SEARCH, search).value["field"] == "check"
