"""Text indexes with segments, deletions and deltas, against the BM25 of text-search.md."""
import math
import random
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

import node as nodes
import wire

from . import Probed, between

#: Each word is its own stem, and the stem of its plural.
WORDS = "anchor basin cedar delta fjord harbor inlet knoll lagoon ridge summit tarn".split()
WEIGHTS = {"title": 3, "body": 1}
LANGUAGES = {"articles": "english", "notizen": "german"}


def article(number: int) -> dict:
    draw = random.Random(number)
    body = [draw.choice(["", "the "]) + word + draw.choice(["", "s"])
            for word in draw.choices(WORDS, k=draw.randrange(2, 9))]
    return {"_id": f"a{number:03}", "title": draw.choice(WORDS).title(), "body": " ".join(body)}


def terms(document: dict) -> list[str]:
    """Each term as often as it counts."""
    return [word.removesuffix("s") for field, weight in WEIGHTS.items()
            for word in document[field].lower().split() * weight if word != "the"]


def probe_ranking(store: Probed, articles: dict[str, dict], query: str) -> None:
    analyzed = {key: terms(one) for key, one in articles.items()}
    mean = sum(map(len, analyzed.values())) / len(analyzed)
    scores: dict[str, float] = {}
    for term in terms({"title": "", "body": query}):
        matches = {key: found for key, found in analyzed.items() if term in found}
        idf = math.log(1 + (len(analyzed) - len(matches) + 0.5) / (len(matches) + 0.5))
        for key, found in matches.items():
            tf, norm = found.count(term), 1.2 * (0.25 + 0.75 * len(found) / mean)
            scores[key] = scores.get(key, 0) + idf * tf * 2.2 / (tf + norm)
    best = sorted(scores, key=lambda key: (-round(scores[key], 9), key))[:8]
    results = [{"id": key, "score": between(scores[key] - 1e-6, scores[key] + 1e-6)} for key in best]
    search = {"text": query, "limit": 8}
    store.probe(f"ranking of {query}", wire.TEXT_SEARCH, "articles", search, {"results": results})
    store.probe(f"plan of {query}", wire.EXPLAIN, "articles", search,
                {"plan": {"index": "english"}, "documents_examined": between(0, 8)})


def fill(store: Probed) -> Iterator[None]:
    articles: dict[str, dict] = {}

    def put(documents: list[dict]) -> None:
        operations = [{"op": "put", "key": one["_id"], "data": one} for one in documents]
        store.ask(wire.BATCH_WRITE, "articles", operations=operations)
        articles.update((one["_id"], one) for one in documents)

    def change(first: int) -> None:
        """Adds ten articles, replaces one and deletes one; too few to rewrite a segment."""
        put([*map(article, range(first, first + 10)), {**article(-first - 500), "_id": f"a0{first // 10}"}])
        store.ask(wire.DELETE, "articles", key=articles.pop(f"a1{first // 10}")["_id"])

    put([article(number) for number in range(200)])
    store.ask(wire.CREATE_INDEX, "articles", name="english", keys=[*WEIGHTS],
              text={"weights": WEIGHTS})
    store.ask(wire.CREATE_INDEX, "notizen", name="german", keys=["text"],
              text={"language": "german"})
    store.ask(wire.BATCH_WRITE, "notizen", documents=[
        {"_id": "de", "text": "Die H\u00e4user von M\u00fcller"}, {"_id": "ja", "text": "\u6771\u4eac\u90fd"},
        {"_id": "parts", "text": "rechnung_mai.pdf"}])
    change(200)
    unfolded = re.compile(r"^nexadb_text_index_backlog_bytes\S* [1-9]", re.MULTILINE)
    nodes.wait(lambda: not unfolded.search(store.node.http("/metrics")[1]), "folded deltas")
    yield
    change(210)
    store.probe("text index", wire.LIST_INDEXES, "articles", {}, {"indexes": [
        {"state": "ready", "text": {"language": "english", "weights": {"title": 3}}}]})
    for query in ("anchors", "the tarn ridges", " ".join(WORDS)):
        probe_ranking(store, articles, query)
    for query, pattern in (("lag*", "lagoon"), ('"cedar basin"', "cedars? basin")):
        count = sum(bool(re.search(pattern, f"{one['title']}|{one['body']}".lower()))
                    for one in articles.values())
        assert count, query
        store.probe(f"$text {query}", wire.COUNT, "articles",
                    {"filters": {"$text": {"$search": query}}}, {"count": count})
    for query, key in (("haus", "de"), ("mueller", "de"), ("\u6771\u4eac", "ja"),
                       ("rechnung", "parts"), ("pdf", "parts")):  # parts need version 2 of the analyzer
        store.probe(f"search for {query}", wire.TEXT_SEARCH, "notizen", {"text": query},
                    {"results": [{"id": key}]})
    # The later version supersedes a stored posting, and restores it so that probes can be repeated.
    for title in ("Zebra", articles["a007"]["title"]):
        store.probe("update of indexed text", wire.UPDATE, "articles",
                    {"key": "a007", "updates": {"title": title}}, {"document_id": "a007"})
        articles["a007"]["title"] = title
        probe_ranking(store, articles, f"zebra {article(7)['title']}")


def fingerprints(binary: str, folder: Path) -> list[str]:
    """The analyzer fingerprints of a binary on this machine, which only its log shows.

    They are given as for version 1, because an index keeps its version: the upper half of a
    fingerprint grows with that.
    """
    data = Path(tempfile.mkdtemp(dir=folder), "data")
    with nodes.Node(binary, data) as running, wire.Wire(running.port, client="released") as link:
        for collection, language in LANGUAGES.items():
            link.ask(wire.CREATE_INDEX,
                     {"collection": collection, "keys": ["text"], "text": {"language": language}})
    with min(data.glob("wal/*.wal")).open("rb") as log:
        records = log.read(1 << 16)
    found = re.findall(rb"\xa8analyzer[\xcf\xd3](.{8})", records, re.DOTALL)
    version = max(re.findall(rb"\xb0analyzer_version(.)", records, re.DOTALL), default=b"\1")[0]
    assert len({*found}) == len(LANGUAGES), f"fingerprints in the log: {found}"
    return sorted({f"{(int.from_bytes(one) - (version - 1 << 32)) % 2**64:016x}" for one in found})
