"""Exhaustive BM25 over lowercase ASCII words, and a corpus to rank with it."""
import math
import random
from collections import Counter
from typing import Any

import pytest

from . import wire

WEIGHTS = {"title": 3, "body": 1}
INDEX = {"keys": list(WEIGHTS), "text": {"language": "none", "weights": WEIGHTS}}
WORDS = [first + second + third for first in "bdk" for second in "aeiou" for third in "lmnprst"]
ZIPF = [1 / rank for rank in range(1, len(WORDS) + 1)]
K1, B = 1.2, 0.75

Document = dict[str, Any]


def words(rng: random.Random, count: int) -> list[str]:
    return rng.choices(WORDS, ZIPF, k=count)


class Corpus:
    """The documents of a collection, changed together with it."""

    def __init__(self, rng: random.Random, collection: str):
        self.rng, self.collection = rng, collection
        self.documents: dict[str, Document] = {}

    def change(self, link: wire.Wire, count: int, key_count: int = 600) -> None:
        """Inserts, replaces, updates and deletes `count` random documents."""
        rng = self.rng
        operations: list[Document] = []
        for key in (f"k{number:04}" for number in rng.sample(range(key_count), count)):
            body = " ".join(words(rng, rng.randint(1, 40)))
            action = rng.choice(["put", "update", "delete"]) if key in self.documents else "put"
            if action == "delete":
                del self.documents[key]
                operations.append({"op": action, "key": key})
            elif action == "update":
                self.documents[key]["body"] = body
                operations.append({"op": action, "key": key, "updates": {"body": body}})
            else:
                vector = [rng.gauss(0, 1) for _ in range(4)]
                self.documents[key] = {"title": " ".join(words(rng, 3)), "body": body, "n": rng.randrange(10), "vector": vector}
                operations.append({"op": action, "key": key, "data": self.documents[key]})
        link.ok(wire.BATCH_WRITE, {"collection": self.collection, "operations": operations})

    def scores(self, terms: list[str]) -> dict[str, float]:
        """The score of each document that has one of the terms."""
        counts = {key: Counter(word for field, weight in WEIGHTS.items() for word in document[field].split() * weight)
                  for key, document in self.documents.items()}
        mean = sum(each.total() for each in counts.values()) / len(counts)
        scores: dict[str, float] = {}
        for term in sorted(set(terms)):
            having = {key: each for key, each in counts.items() if term in each}
            idf = math.log(1 + (len(counts) - len(having) + 0.5) / (len(having) + 0.5))
            for key, each in having.items():
                norm = K1 * (1 - B + B * each.total() / mean)
                scores[key] = scores.get(key, 0) + idf * each[term] * (K1 + 1) / (each[term] + norm)
        return scores

    def check(self, link: wire.Wire, rounds: int = 4) -> None:
        """Compares random searches of every kind with the model."""
        for _ in range(rounds):
            a, b, c = self.rng.sample(WORDS[:30], 3)
            has = {key: {word for field in WEIGHTS for word in each[field].split()} for key, each in self.documents.items()}
            phrase = {key for key, each in self.documents.items() if any(f" {a} {b} " in f" {each[field]} " for field in WEIGHTS)}
            searches: list[tuple[Document, list[str], set[str]]] = [
                ({"text": f"{a} {b} {c}"}, [a, b, c], set(has)),
                ({"text": f"{a} {b}", "match": "all"}, [a, b], {key for key in has if {a, b} <= has[key]}),
                ({"text": f"{a} {b} -{c}"}, [a, b], {key for key in has if c not in has[key]}),
                ({"text": f'"{a} {b}" {c}'}, [a, b, c], phrase),
                ({"text": f"{a} {b}", "filters": {"n": 3}}, [a, b], {key for key in has if self.documents[key]["n"] == 3}),
            ]
            for fields, terms, allowed in searches:
                response = link.ask(wire.TEXT_SEARCH, {"collection": self.collection, **fields})
                assert response.type == wire.SUCCESS, response.value
                expected = {key: score for key, score in self.scores(terms).items() if key in allowed}
                found = [(-hit["score"], hit["id"]) for hit in response.value]
                assert found == sorted(set(found)), fields
                # Scores that differ only by rounding may be in either order.
                assert [-score for score, _ in found] == pytest.approx(sorted(expected.values(), reverse=True)[:10], rel=1e-5), fields
                for hit in response.value:
                    assert hit["score"] == pytest.approx(expected[hit["id"]], rel=1e-5), fields
                    assert hit["document"]["body"] == self.documents[hit["id"]]["body"]


def ids(hits):
    return [hit["id"] for hit in hits]
