"""Filtered streams, live queries and named consumers, each checked against what it must deliver."""
import random

import nexadb

from ..changes import LiveCopy
from . import model

PATIENCE_MS = 60_000


def anywhere(rng: random.Random, collection: nexadb.Collection) -> nexadb.Collection:
    return collection.with_options(read_preference=rng.choice(["primary", "secondaryPreferred"]))


class FilteredStream:
    """Must deliver exactly the events of the database's stream that match its filter."""

    def __init__(self, rng: random.Random, collection: nexadb.Collection, token: bytes) -> None:
        self.name, self.values = collection.name, rng.sample(range(40), 10)
        self.stream = anywhere(rng, collection).watch(filters={"n": {"$in": self.values}}, resume_after=token)

    def expect(self, change: nexadb.ChangeEvent) -> None:
        document = change.document or change.before
        if self.name in (change.collection, change.to and change.to[1]) and (not document or document["n"] in self.values):
            delivered = self.stream.next(PATIENCE_MS)
            assert delivered == change, f"filtered: {str(delivered)[:1000]} instead of {str(change)[:1000]}"


class LiveQuery:
    """Keeps a copy of a random query's result. A named consumer saves it with each acknowledgement."""

    def __init__(self, rng: random.Random, collection: nexadb.Collection, consumer: str | None = None, after: tuple[int, int] | None = None) -> None:
        self.rng, self.collection, self.consumer = rng, collection, consumer
        self.filters, self.predicate = model.live_condition(rng)
        self.copy, self.saved = LiveCopy(), LiveCopy()
        self.open(after=after)

    def open(self, **start: object) -> None:
        self.stream = anywhere(self.rng, self.collection).watch(filters=self.filters, live=True, consumer=self.consumer, **start)
        self.stream.open()

    def restart(self) -> None:
        """Discards the events that are buffered, and a consumer also those that it has not acknowledged."""
        self.stream.close()
        if self.consumer:
            self.copy = self.saved.copy()
        self.open(resume_after=None if self.consumer else self.stream.resume_token)

    def acknowledge(self) -> None:
        self.stream.ack()
        self.saved = self.copy.copy()

    def take(self, timeout_ms: int) -> bool:
        if change := self.stream.next(timeout_ms):
            self.copy.change(change.operation, change.key, change.document, change.before)
        return bool(change)

    def take_initial(self, count_max: int) -> None:
        for _ in range(self.rng.randint(1, count_max)):
            assert self.copy.is_ready or self.take(PATIENCE_MS), f"no `ready` for {self.filters}"

    def catch_up(self, target: model.Collection) -> None:
        """Reads until the copy equals the model. Expired documents may await their delete."""
        expected = target.where(self.predicate)
        while True:
            while self.take(0):
                pass
            wrong = model.differences((each for each in self.copy.documents.values() if not model.is_expired(each)), expected)
            if self.copy.is_ready and not wrong:
                return
            assert self.take(PATIENCE_MS), f"{self.collection.name} {self.filters}: found and expected: {str(wrong[:2])[:2000]}"
