import asyncio
import math
import threading
from concurrent.futures import ThreadPoolExecutor

import numpy
import pytest
from langchain_core.documents import Document
from langchain_core.embeddings import DeterministicFakeEmbedding, Embeddings
from langchain_core.indexing import InMemoryRecordManager, index
from langchain_core.vectorstores.utils import maximal_marginal_relevance

from nexadb import AsyncNexaClient, ConfigurationError, ConflictError, NexaClient, NotFoundError, TooLargeError, ValidationError
from nexadb.langchain import NexaVectorStore

FAKE = DeterministicFakeEmbedding(size=8)


class Written(Embeddings):
    """A text begins with its vector: `1,0 red mug`."""

    def embed_query(self, text):
        return [float(each) for each in text.split(" ", 1)[0].split(",")]

    def embed_documents(self, texts):
        return [self.embed_query(text) for text in texts]


@pytest.fixture(params=["sync", "async"])
def call(request):
    """Calls a method or its async twin."""

    def call(target, method, *arguments, **options):
        if request.param == "sync":
            return getattr(target, method)(*arguments, **options)
        return asyncio.run(getattr(target, f"a{method}")(*arguments, **options))

    return call


@pytest.fixture
def store(db, name):
    return NexaVectorStore(db, Written(), name)


def ids(documents):
    return [each.id for each in documents]


METADATA = {
    "a": {"id": 1, "_id": "x", "$x": 1, "a.b": 1, "": 1, "text": "t", "year": 2020, "tags": ["red", "big"]},
    "b": {"id": 2, "a": {"b": 1}, "year": 2021, "tags": ["red"], "end.": 1},
    "c": {"id": 3, "a": {"b": 1}, "a.b": 2, "$x": {"$gt": 0}, "year": 2022, "vector": [1, 2, 3]},
    "d": {},
}
FILTERS = [
    ({}, "abcd"),
    ({"id": 2}, "b"),
    ({"_id": "x"}, "a"),
    ({"_id": "a"}, ""),
    ({"text": "t"}, "a"),
    ({"$x": 1}, "a"),
    ({"$x": {"$eq": {"$gt": 0}}}, "c"),
    ({"": 1}, "a"),
    ({"end.": 1}, "b"),
    ({"a.b": 1}, "ab"),
    ({"a.b": {"$ne": 1}}, "cd"),
    ({"a.b": {"$exists": False}}, "d"),
    ({"tags": "red", "year": {"$gt": 2020}}, "b"),
    ({"$or": [{"id": {"$in": [1]}}, {"$and": [{"year": 2022}, {"a.b": 2}]}]}, "ac"),
    ({"$nor": [{"tags": "red"}]}, "cd"),
    ({"$text": {"$search": "wordc"}}, "c"),
]


def test_metadata_round_trips_and_filters_every_search(store, call):
    documents = [Document(f"1,{n} word{key}", id=key, metadata=each) for n, (key, each) in enumerate(METADATA.items())]
    call(store, "add_documents", documents)
    assert call(store, "get_by_ids", ["d", "missing", "", "c", "b", "a"]) == documents[::-1]
    for condition, expected in FILTERS:
        for method in ("similarity_search", "max_marginal_relevance_search", "hybrid_search"):
            assert sorted(ids(call(store, method, "1,0", filter=condition))) == list(expected), (method, condition)
        for method in ("similarity_search_by_vector", "max_marginal_relevance_search_by_vector"):
            assert sorted(ids(call(store, method, [1, 0], filter=condition))) == list(expected), (method, condition)


def test_delete_by_filter_and_ids(store, call):
    store.add_texts(["1,0"] * 4, [{"n": n} for n in range(4)], ids=list("abcd"))
    call(store, "delete", [])
    call(store, "delete", ["a", "c"], filter={"n": {"$gte": 2}})
    assert ids(store.get_by_ids(list("abcd"))) == ["a", "b", "d"]
    call(store, "delete", filter={"n": 1})
    assert ids(store.get_by_ids(list("abcd"))) == ["a", "d"]
    call(store, "delete", filter={})
    assert store.get_by_ids(list("abcd")) == []


@pytest.mark.parametrize(
    ("metric", "scores", "relevances"),
    [("cosine", [1, 0.6, -1], [1, 0.6, 0]), ("dot", [1, 0.3, -1], [1, 0.3, 0]), ("l2", [0, -math.sqrt(0.65), -2], [1, 0.55364, 1 / 3])],
)
def test_scores(db, name, call, metric, scores, relevances):
    texts = ["1,0", "0.3,0.4", "-1,0"]
    store = call(NexaVectorStore, "from_texts", texts, Written(), ids=list("abc"), client=db, collection=name, metric=metric)
    assert [score for _, score in call(store, "similarity_search_with_score", "1,0")] == pytest.approx(scores, abs=1e-4)
    assert [score for _, score in call(store, "similarity_search_with_relevance_scores", "1,0")] == pytest.approx(relevances, abs=1e-4)
    retriever = store.as_retriever(search_type="similarity_score_threshold", search_kwargs={"score_threshold": 0.9})
    assert ids(call(retriever, "invoke", "1,0")) == ["a"]
    assert [each["vector"]["metric"] for each in db.list_indexes(name) if "vector" in each] == [metric]


@pytest.mark.parametrize("lambda_mult", [0, 0.3, 0.5, 1])
def test_mmr_agrees_with_langchain(db, name, lambda_mult):
    texts = [f"text {n}" for n in range(30)]
    store = NexaVectorStore.from_texts(texts, FAKE, client=db, collection=name)
    expected = maximal_marginal_relevance(numpy.array(FAKE.embed_query("q")), FAKE.embed_documents(texts), lambda_mult, 8)
    retriever = store.as_retriever(search_type="mmr", search_kwargs={"k": 8, "fetch_k": 30, "lambda_mult": lambda_mult})
    assert [each.page_content for each in retriever.invoke("q")] == [texts[position] for position in expected]


def test_hybrid_search_fuses_both_rankings(store, call):
    assert call(store, "hybrid_search", "9,0 espresso") == []
    store.add_texts(["1,0 mug", "1,1 pot", "-1,1 espressos"], ids=["mug", "pot", "cup"])
    found = call(store, "hybrid_search_with_score", "9,8e-9 espresso")
    assert [(each.id, score) for each, score in found] == [
        ("cup", pytest.approx(1 / 61 + 1 / 63)),
        ("mug", pytest.approx(1 / 61)),
        ("pot", pytest.approx(1 / 62)),
    ]
    retriever = store.as_retriever(search_type="hybrid", search_kwargs={"k": 1})
    assert ids(call(retriever, "invoke", "9,8e-9 espresso")) == ["cup"]
    assert ids(call(retriever, "invoke", "9,8e-9 espresso", weights={"text": 0.001})) == ["mug"]


def test_text_index_follows_language(db, name):
    plain = NexaVectorStore.from_texts(["1,0"], Written(), client=db, collection=name, language=None)
    with pytest.raises(NotFoundError, match="no text index"):
        plain.hybrid_search("1,0")
    NexaVectorStore(db, Written(), name, language="de").add_texts(["1,0", "1,0"], batch_size=1)
    with pytest.raises(ConflictError, match="text index"):
        NexaVectorStore(db, Written(), name).add_texts(["1,0"])


def test_indexes_return_after_a_drop(db, store, name):
    store.add_texts(["1,0 mug"])
    db.collection(name).drop()
    store.add_texts(["1,0,0 mug"], ids=["new"])
    assert ids(store.hybrid_search("1,0,0 mug")) == ["new"]


def test_wrong_dimensions_are_refused(db, store, name, call):
    store.add_texts(["1,0"])
    for method, argument in [("add_texts", ["1,0,0"]), ("similarity_search", "1,0,0"), ("hybrid_search", "1,0,0")]:
        with pytest.raises(ValidationError, match="dimension"):
            call(store, method, argument)
    with pytest.raises(ValueError, match=r"\[2, 3\] dimensions"):
        call(store, "add_texts", ["1,0", "1,0,0"])
    with pytest.raises(ValidationError, match="dimension"):
        call(NexaVectorStore(db, Written(), name, metric="l2"), "add_texts", ["1,0,0"])
    assert db.count(name) == 1
    store.add_texts(["0,1"])


@pytest.mark.parametrize(
    ("method", "argument"),
    [
        ("add_texts", ["1,0"]),
        ("add_documents", [Document("1,0")]),
        ("delete", ["a"]),
        ("similarity_search", "1,0"),
        ("similarity_search_with_score", "1,0"),
        ("similarity_search_with_relevance_scores", "1,0"),
        ("similarity_search_by_vector", [1, 0]),
        ("max_marginal_relevance_search", "1,0"),
        ("max_marginal_relevance_search_by_vector", [1, 0]),
        ("hybrid_search", "1,0"),
    ],
)
def test_unknown_keywords_are_refused(store, call, method, argument):
    with pytest.raises(TypeError, match="pre_filter"):
        call(store, method, argument, pre_filter={"tenant": 1})


def test_invalid_arguments_are_refused(db, store, name, call):
    for error, message, method, arguments, options in [
        (ValueError, "1 ids for 2", "add_texts", [["1,0", "0,1"]], {"ids": ["a"]}),
        (ValueError, "1 metadatas for 2", "add_texts", [["1,0", "0,1"], [{}]], {}),
        (ValueError, "batch_size", "add_texts", [["1,0"]], {"batch_size": -1}),
        (TypeError, "not one string", "add_texts", ["1,0"], {}),
        (TypeError, "not int", "add_texts", [["1,0"]], {"ids": [7]}),
        (TypeError, "not one string", "delete", ["ab"], {}),
        (ValueError, "ids or filter", "delete", [], {}),
        (ValueError, "k must", "similarity_search", ["1,0", 10_001], {}),
        (ValueError, "lambda_mult", "max_marginal_relevance_search", ["1,0"], {"lambda_mult": 2}),
        (TypeError, "not function", "similarity_search", ["1,0"], {"filter": lambda document: True}),
        (ValueError, r"\$not", "similarity_search", ["1,0"], {"filter": {"$not": {"a": 1}}}),
        (ValueError, r"\$adn", "similarity_search", ["1,0"], {"filter": {"$adn": [{"a": 1}]}}),
        (ValidationError, r"\$between", "similarity_search", ["1,0"], {"filter": {"a": {"$between": [1, 2]}}}),
    ]:
        with pytest.raises(error, match=message):
            call(store, method, *arguments, **options)
    with pytest.raises(TypeError, match="'k'"):
        store.as_retriever(k=1)
    with pytest.raises(TypeError, match="index_name"):
        call(NexaVectorStore, "from_texts", ["1,0"], Written(), client=db, collection=name, index_name="x")
    assert db.count(name) == 0


def test_a_url_is_not_a_client():
    with pytest.raises(TypeError, match="not str"):
        NexaVectorStore("nexadb://127.0.0.1", FAKE)


async def test_sync_methods_refuse_the_async_client(node):
    async with AsyncNexaClient(host="127.0.0.1", port=node.port) as client:
        with pytest.raises(ConfigurationError, match="pass a NexaClient"):
            NexaVectorStore(client, FAKE).similarity_search("q")


def test_more_documents_than_one_request_takes(db, store, name):
    keys = store.add_texts([f"1,{n}" for n in range(12_000)])
    assert ids(store.get_by_ids(keys)) == keys
    assert ids(store.similarity_search("1,0", 1, exact=True)) == keys[:1]
    store.delete(keys[1:])
    assert db.count(name) == 1


def test_a_batch_beyond_a_frame_is_split(make_node):
    node = make_node("node", "--max-frame", "1MiB")
    node.start()
    with NexaClient(host="127.0.0.1", port=node.port) as db:
        store = NexaVectorStore(db, Written(), language=None)
        texts = [f"1,{n} " + "x" * 200_000 for n in range(20)]
        assert [each.page_content for each in store.get_by_ids(store.add_texts(texts))] == texts
        with pytest.raises(TooLargeError):
            store.add_texts(["1,0 " + "x" * 2_000_000])


def test_event_loops_share_a_store_from_its_first_write(db, store, name):
    barrier = threading.Barrier(4)

    async def use(n):
        barrier.wait(60)
        await store.aadd_texts([f"1,{n}"], [{"n": n}], ids=[str(n)])
        return ids(await store.ahybrid_search("1,0", filter={"n": n}))

    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda n: asyncio.run(use(n)), range(4))) == [["0"], ["1"], ["2"], ["3"]]


def test_the_indexing_api_replaces_changed_documents(db, name):
    store, records = NexaVectorStore(db, FAKE, name), InMemoryRecordManager("test")
    for texts in (["one", "two"], ["two", "three"]):
        index([Document(text) for text in texts], records, store, cleanup="full", key_encoder="sha256")
    assert sorted(each.page_content for each in store.similarity_search("one")) == ["three", "two"]
