"""Change streams, live queries and named consumers, each checked against what it must deliver."""
import collections
import random
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import nexadb

from ..changes import LiveCopy
from . import model, samples
from .application import Application, anywhere
from .keys import Key

PATIENCE_MS = 60_000
CONSUMER = "copy"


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
    """Keeps a copy of a random query's result. A named consumer saves it with each
    acknowledgement."""

    def __init__(self, rng: random.Random, collection: nexadb.Collection, consumer: str | None = None, after: tuple[int, int] | None = None) -> None:
        self.rng, self.collection, self.consumer = rng, collection, consumer
        self.filters, self.predicate = samples.live_condition(rng)
        self.copy, self.saved = LiveCopy(), LiveCopy()
        self.open(anywhere(rng, collection) if consumer or after else collection, after=after)

    def open(self, collection: nexadb.Collection, **start: object) -> None:
        self.stream = collection.watch(filters=self.filters, live=True, consumer=self.consumer, **start)
        self.stream.open()

    def restart(self) -> None:
        """Discards the events that are buffered, and a consumer also those that it has not
        acknowledged."""
        self.stream.close()
        if self.consumer:
            self.copy = self.saved.copy()
        self.open(anywhere(self.rng, self.collection), resume_after=None if self.consumer else self.stream.resume_token)

    def acknowledge(self) -> None:
        self.stream.ack()
        self.saved = self.copy.copy()

    def take(self, timeout_ms: int) -> bool:
        if change := self.stream.next(timeout_ms):
            self.copy.change(change.operation, Key(change.key), change.document, change.before)
        return bool(change)

    def take_initial(self, count_max: int) -> None:
        for _ in range(self.rng.randint(1, count_max)):
            assert self.copy.is_ready or self.take(PATIENCE_MS), f"no `ready` for {self.filters}"

    def catch_up(self, app: Application) -> None:
        """Reads until the copy equals the model. Expired documents may await their delete."""
        expected = app.model.get(self.collection.name, model.Collection()).where(self.predicate)
        while True:
            while self.take(0):
                pass
            wrong = model.differences((each for each in self.copy.documents.values() if not model.is_expired(each)), expected)
            if self.copy.is_ready and not wrong:
                return
            assert self.take(PATIENCE_MS), f"{self.collection.name} {self.filters}: found and expected: {str(wrong[:2])[:2000]}"


class Mirror:
    """The collections as the database's change stream describes them."""

    def __init__(self, app: Application, after: tuple[int, int] | None = None) -> None:
        self.collections: dict[str, dict[Key, dict]] = collections.defaultdict(dict)
        #: The contents of collections that are about to come from another database, which has no
        #: events here.
        self.arriving: dict[str, dict[Key, dict]] = {}
        self.stream = app.db.watch(read_preference="nearest", after=after)
        self.stream.open()

    def apply(self, change: nexadb.ChangeEvent) -> None:
        documents = self.collections[change.collection]
        if change.operation == "renameCollection":
            # The user cannot see the other database, so a collection from there is renamed to
            # itself.
            source, target = change.collection, change.to[1]
            del self.collections[source]
            assert not self.collections[target], change
            self.collections[target] = self.arriving.pop(target, {}) if source == target or source.startswith("tmp.swap.") else documents
        elif change.operation == "dropCollection":
            documents.clear()
        elif change.operation == "dropDatabase":
            assert not any(self.collections.values()), change
        else:
            old = documents.pop(Key(change.key), None)
            assert (old is None) == (change.operation == "insert") and (change.before == old or change.collection not in model.NAMES), (change, old)
            if change.operation != "delete":
                documents[Key(change.key)] = change.document


class Streams:
    def __init__(self, app: Application, mirror: Mirror) -> None:
        #: Its use depends on when events arrive, so it must not decide the steps.
        self.rng = random.Random(app.rng.random())
        self.open(app, mirror, model.NAMES[0])

    def open(self, app: Application, mirror: Mirror, name: str) -> None:
        self.mirror, first = mirror, app.db.collection(name)
        self.filtered = FilteredStream(self.rng, first, mirror.stream.resume_token)
        self.consumer = LiveQuery(self.rng, first, consumer=CONSUMER)
        self.live = self.live_query(app, first.name)
        #: Read a little at a time, so that writes and faults occur before it is ready.
        self.starting = self.live_query(app, first.name)

    def live_query(self, app: Application, name: str) -> LiveQuery:
        """A follower may not have the collection yet. During a move a position may be the wrong
        cluster's, so it asks the leader."""
        return LiveQuery(self.rng, app.db.collection(name), after=None if app.is_moving else app.db.position)

    def backfill(self, app: Application, name: str) -> None:
        """Continues the newer live query on any node. Once it is ready, it replaces the older
        one."""
        if self.rng.random() < 0.7:
            self.starting.restart()
        self.starting.take_initial(app.key_count // 5)
        if self.starting.copy.is_ready:
            self.live.stream.close()
            self.live = self.starting
            self.starting = self.live_query(app, name)

    def acknowledge(self, app: Application, name: str) -> None:
        """The consumer restarts from its stored position, which may be before `ready`."""
        self.consumer.take_initial(app.key_count // 5)
        self.consumer.acknowledge()
        self.consumer.catch_up(app)
        if self.rng.random() < 0.3:
            self.consumer.stream.close()
            assert {each["name"] for each in app.db.list_consumers()} - {"nexadb.move"} == {CONSUMER}
            app.db.drop_consumer(CONSUMER)
            self.consumer = LiveQuery(self.rng, app.db.collection(name), consumer=CONSUMER)
            return
        if self.rng.random() < 0.6:
            self.consumer.acknowledge()
        self.consumer.restart()

    def reopen(self, app: Application, name: str, contents: dict[str, dict[Key, dict]]) -> None:
        """A rename of the database has ended the consumer and the tokens. `contents` is the state
        at the application's last write."""
        for each in (self.mirror, self.filtered, self.consumer, self.live, self.starting):
            each.stream.close()
        assert CONSUMER not in {each["name"] for each in app.db.list_consumers()}
        mirror = Mirror(app, after=app.db.position)
        mirror.collections.update(contents)
        self.open(app, mirror, name)

    def follow(self, app: Application, _: str = "") -> None:
        """The change stream, up to a marker, yields the model. Expired documents may await their
        delete."""
        app.db.collection("marker").put(0, {"value": (value := app.rng.random())})
        self.consume(lambda: self.mirror.collections["marker"].get(Key(0), {}).get("value") == value)
        for name in model.NAMES:
            documents = (each for each in self.mirror.collections[name].values() if not model.is_expired(each))
            model.assert_same(documents, app.model.get(name, model.Collection()).documents, name)
        self.live.catch_up(app)

    def expire(self, app: Application, name: str) -> None:
        """A document is deleted when its time has come, in whichever zone that is written, and so
        are all that expired before."""
        time = datetime.now(UTC) + timedelta(milliseconds=100)
        new = samples.valid_document(app.rng, key := app.key()) | {"expires": app.rng.choice([time, samples.in_any_zone(app.rng, time)])}
        app.db.collection(name).put(key.argument, new)
        app.model[name].documents.pop(key, None)
        self.follow(app)
        self.consume(lambda: key not in self.mirror.collections[name])
        assert datetime.now(UTC) >= time
        for other in model.NAMES:
            for expired in [key for key, each in self.mirror.collections[other].items() if model.is_expired(each)]:
                self.consume(lambda: expired not in self.mirror.collections[other])

    def consume(self, is_done: Callable[[], bool]) -> None:
        while not is_done():
            change = self.mirror.stream.next(PATIENCE_MS)
            assert change, "no change event in a minute"
            self.filtered.expect(change)
            self.mirror.apply(change)
