"""One application with a database of its own: actor.py ADDRESSES REPOSITORY SEED KEY_COUNT.

Nobody else writes there, so the model predicts every response whatever fails in the cluster, and the
seed alone decides the steps. It prints each step's name, and ends after its standard input does.
"""
import collections
import logging
import math
import random
import select
import sys
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import nexadb

from ..archive import Repository, moment
from ..waiting import wait_until
from . import model
from .model import Collection, Key, Refusal, stored
from .streams import FilteredStream, LiveQuery, anywhere

UNREACHABLE = 5
NAMES = ("a", "b", "c")
CONSUMER = "copy"
#: Each step, and how often it occurs in a round.
STEPS = {"write": 60, "batch": 10, "transaction": 10, "contend": 2, "write_many": 8, "find": 30, "pages": 4, "group": 4, "search": 8,
         "expire": 1, "validate": 3, "rename": 2, "rebuild": 2, "merge": 3, "out": 1, "load": 2, "follow": 8, "scan": 2, "restore": 1,
         "backfill": 6, "acknowledge": 4}


def assert_same(found: Iterable[dict], expected: dict[Key, dict], context: object = "") -> None:
    documents = list(found)
    wrong = model.differences(documents, expected)
    assert not wrong and len(documents) == len(expected), f"{context}: {len(wrong)} differ; found and expected: {str(wrong[:2])[:2000]}"


def read_all(open_cursor: Callable[[], Iterable[dict]]) -> list[dict]:
    """Repeats a query whose cursor ends with its node. Until the first row, the client must retry."""
    while True:
        rows: list[dict] = []
        try:
            rows.extend(open_cursor())
            return rows
        except nexadb.NexaError as error:
            if not rows or not (isinstance(error, nexadb.errors.ConnectionError) or error.code == "SHUTTING_DOWN"):
                raise


class Actor:
    def __init__(self, addresses: str, repository: str, seed: str, key_count: str) -> None:
        self.database, self.key_count, self.rng = f"d{seed}", int(key_count), random.Random(seed)
        self.addresses, self.repository = addresses, Repository(repository)
        self.db = nexadb.NexaClient(f"nexadb://{addresses}/{self.database}")
        self.model: dict[str, Collection] = {}
        #: The collections as the change stream describes them.
        self.mirror: dict[str, dict[Key, dict]] = collections.defaultdict(dict)
        self.stream = self.db.watch(read_preference="nearest")
        self.stream.open()
        self.load(NAMES[0])
        #: Its use depends on when events arrive, so it must not decide the steps.
        self.stream_rng, first = random.Random(f"streams {seed}"), self.db.collection(NAMES[0])
        self.filtered = FilteredStream(self.stream_rng, first, self.stream.resume_token)
        self.consumer = LiveQuery(self.stream_rng, first, consumer=CONSUMER)
        self.live = self.live_query(NAMES[0])
        #: Read a little at a time, so that writes and faults occur before it is ready.
        self.starting = self.live_query(NAMES[0])
        self.saved = moment(), NAMES[0], self.model[NAMES[0]].copy()

    def run(self) -> None:
        steps: list[str] = []
        while not select.select([sys.stdin], [], [], 0)[0]:
            steps = steps or self.rng.sample(list(STEPS), sum(STEPS.values()), counts=STEPS.values())
            step, name = steps.pop(), self.rng.choice(sorted(self.model))
            print(step if steps else f"{step} (end of round)", name, moment(), flush=True)
            getattr(self, step)(name)
        for name in self.model:
            self.scan(name)
        self.follow("")
        for query in (self.consumer, self.starting):
            self.catch_up(query)

    def key(self) -> Key:
        return model.key_of(self.rng.randrange(self.rng.choice([24, self.key_count])))

    def other(self, name: str) -> str:
        return self.rng.choice([each for each in NAMES if each != name])

    def reader(self, name: str) -> nexadb.Collection:
        return anywhere(self.rng, self.db.collection(name))

    def created(self, name: str) -> Collection:
        if name not in self.model:
            self.db.create_collection(name, before_images=True)
            for index, definition in (model.CONSTRAINTS | model.INDEXES).items():
                self.db.collection(name).create_index(name=index, **definition)
        return self.model.setdefault(name, Collection())

    # Writes

    def atomically(self, names: list[str], send: Callable[[list[tuple[str, dict]], dict[str, Collection]], object], is_batch: bool = False) -> None:
        """Plans a write to each name, up to the first that must be refused. All apply, or none."""
        after, plan, codes = {name: self.model[name].copy() for name in set(names)}, [], ()
        try:
            for name in names:
                key, target = self.key(), after[name]
                kind = self.rng.choice(["create", "put"] + ["put", "update", "update", "update", "delete"] * (key in target.documents))
                new = model.valid_document(self.rng, key)
                if kind == "delete":
                    plan.append((name, {"op": kind, "key": key}))
                    del target.documents[key]
                elif kind == "update":
                    old, changed = target.documents[key], self.rng.choice(list(new)[1:])
                    fields = {changed: new[changed]} | model.any_fields(self.rng)
                    plan.append((name, {"op": kind, "key": key, "updates": {"$set": fields, "$inc": {"count": 1}}}))
                    target.put(old | fields | {"count": old.get("count", 0) + 1})
                else:
                    new |= model.any_fields(self.rng)
                    plan.append((name, {"op": kind, "key": key, "data": new}))
                    target.put(new, must_be_new=kind == "create")
                if not is_batch:
                    target.expire(key)
            for name, write in plan:
                after[name].expire(write["key"])
        except Refusal as refusal:
            codes = refusal.args
        try:
            send(plan, after)
        except nexadb.ServerError as error:
            assert error.code in codes, (codes, plan)
        else:
            assert not codes, (codes, plan)
            self.model |= after

    @staticmethod
    def send(target: nexadb.Collection, write: dict) -> None:
        match write["op"]:
            case "create":
                target.insert_one(write["data"])
            case "put":
                target.put(write["key"], write["data"])
            case "update":
                assert target.update(write["key"], write["updates"])
            case "delete":
                assert target.delete(write["key"])

    def write(self, name: str) -> None:
        self.atomically([name], lambda plan, _: self.send(self.db.collection(name), plan[0][1]))

    def batch(self, name: str) -> None:
        self.atomically([name] * 4, lambda plan, _: self.db.batch_write(name, operations=[write for _, write in plan], atomic=True), is_batch=True)

    def transaction(self, name: str) -> None:
        filters, predicate, options = model.condition(self.rng, self.key())

        def body(tx: nexadb.Transaction, plan: list[tuple[str, dict]], after: dict[str, Collection]) -> None:
            for target, write in plan:
                self.send(tx.collection(target), write)
            assert_same(tx.collection(name).find(filters, **options), after[name].where(predicate), (filters, plan))
        self.atomically([name, *self.rng.choices(sorted(self.model), k=3)], lambda *planned: self.db.transaction(lambda tx: body(tx, *planned)))

    def contend(self, name: str) -> None:
        """Concurrent read-modify-write transactions lose no update."""
        new = model.valid_document(self.rng, key := self.key())
        self.db.collection(name).put(key, new | {"count": 0})
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(self.db.transaction, [lambda tx: tx.update(name, key, {"count": tx.get(name, key)["count"] + 1})] * 9))
        self.model[name].put(new | {"count": 9})

    def write_many(self, name: str) -> None:
        filters, predicate, options = model.condition(self.rng, self.key())
        documents, matches = self.model[name].documents, self.model[name].where(lambda d: predicate(d) and d["n"] >= 0)
        filters = {"$and": [filters, {"n": {"$gte": 0}}]}
        if self.rng.random() < 0.2:
            count = self.db.collection(name).delete_many(filters, **options)
            for key in matches:
                del documents[key]
        else:
            count = self.db.collection(name).update_many(filters, {"$inc": {"n": 1, "price": 1}}, **options).modified
            documents |= {key: old | {"n": old["n"] + 1, "price": old["price"] + 1} for key, old in matches.items()}
        assert count == len(matches), (filters, count, len(matches))

    def load(self, name: str) -> None:
        target = self.created(name)
        with self.db.collection(name).bulk_writer() as writer:
            for key in map(model.key_of, range(self.key_count)):
                if key not in target.documents:
                    target.put(new := model.valid_document(self.rng, key))
                    writer.insert(new)
                    if len(target.documents) % 2000 == 0:
                        writer.flush()
                        print("loaded", len(target.documents), moment(), flush=True)

    def expire(self, name: str) -> None:
        new = model.valid_document(self.rng, key := self.key()) | {"expires": datetime.now(UTC) + timedelta(milliseconds=100)}
        self.db.collection(name).put(key, new)
        self.model[name].documents.pop(key, None)
        self.follow(name)
        self.consume(lambda: key not in self.mirror[name])
        assert datetime.now(UTC) >= new["expires"]

    # The catalog

    def validate(self, name: str) -> None:
        self.model[name].is_validated ^= True
        self.db.collection(name).alter(validator=model.VALIDATOR if self.model[name].is_validated else {})

    def rename(self, name: str) -> str:
        self.db.collection(name).rename(target := self.other(name), drop_target=True)
        self.model[target] = self.model.pop(name)
        return target

    def rebuild(self, name: str) -> None:
        """Writes and a rename run beside the build."""
        index = self.rng.choice(list(model.INDEXES))
        self.db.drop_index(name, index)
        self.db.create_index(name, name=index, wait=False, **model.INDEXES[index])
        if self.rng.random() < 0.3:
            name = self.rename(name)
        for _ in range(10):
            self.batch(name)
        self.db.create_index(name, name=index, **model.INDEXES[index])

    def materialize(self, name: str, last: dict) -> dict[Key, dict]:
        """Returns the rows. Clients do not retry this request, so the manual has the program do it."""
        n = self.rng.randrange(36)

        def attempt() -> bool:
            try:
                self.db.collection(name).materialize([{"$match": {"n": {"$gte": n, "$lt": n + 4}}}, {"$unset": "login"}, last])
            except (nexadb.UnknownOutcomeError, nexadb.CancelledError, nexadb.WriteConcernError) as error:
                assert not isinstance(error, nexadb.WriteConcernError) or "leadership changed" in str(error)
                return False
            return True
        wait_until(attempt, last)
        rows = self.model[name].where(lambda d: n <= d["n"] < n + 4)
        return {key: {field: value for field, value in row.items() if field != "login"} for key, row in rows.items()}

    def merge(self, name: str) -> None:
        target, mode = self.other(name), self.rng.choice(["merge", "replace", "keepExisting"])
        documents = self.created(target).documents
        for key, row in self.materialize(name, {"$merge": {"into": target, "whenMatched": mode}}).items():
            documents[key] = {"merge": documents.get(key, {}) | row, "replace": row, "keepExisting": documents.get(key, row)}[mode]

    def out(self, name: str) -> None:
        """The target keeps its indexes, but must have none for search."""
        self.created(target := self.other(name))
        for index in ("text", "vector"):
            self.db.drop_index(target, index)
        self.model[target].documents = self.materialize(name, {"$out": target})
        for index in ("text", "vector"):
            self.db.create_index(target, name=index, **model.INDEXES[index])

    def restore(self, name: str) -> None:
        """Restores a collection as it was at the previous such step. Later steps use the result."""
        (time, source, then), self.saved = self.saved, (moment(), name, self.model[name].copy())
        flags, code = [], 0
        if self.rng.random() < 0.5:
            self.db.drop_collection(name)
            self.model[name] = then
        else:
            target, flags = self.model[name], ["--missing-only"]
            missing = then.where(lambda d: d["_id"] not in target.documents)
            accepted = {key: each for key, each in missing.items() if not target.is_duplicate(each)}
            target.documents |= accepted
            code = 0 if accepted == missing else 4

        def is_archived() -> bool:
            end = self.db.status()["backup"]["restorable_to"]
            return bool(end) and datetime.fromisoformat(end) > datetime.fromisoformat(time)
        wait_until(is_archived, f"an archive up to {time}", every=0.1)
        # The command takes one address, whose node may be down.
        for host, port in [address.split(":") for address in self.addresses.split(",")] * 2:
            ran = self.repository.run("restore", "--to", time, "--database", self.database, "--collection", source, "--into", name,
                                      "--host", host, "--port", port, *flags)
            if ran.returncode != UNREACHABLE:
                break
        assert ran.returncode == code, ran
        self.follow(name)

    # Reads

    def scan(self, name: str) -> None:
        assert_same(read_all(lambda: self.reader(name).find({})), self.model[name].documents)
        indexes = self.db.list_indexes(name)
        # A vector index is also building while it is first trained.
        usable = {each["name"] for each in indexes if each["state"] == "ready" or (each["name"], each["state"]) == ("vector", "building")}
        assert usable == {*model.INDEXES, *model.CONSTRAINTS}, indexes

    def find(self, name: str) -> None:
        filters, predicate, options = model.condition(self.rng, key := self.key())
        reader, expected = self.reader(name), self.model[name].where(predicate)
        assert_same(read_all(lambda: reader.find(filters, **options)), expected, filters)
        assert reader.count(filters, **options) == len(expected), filters
        assert stored(reader.get(key) or {}) == self.model[name].documents.get(key, {}), key

    def pages(self, name: str) -> None:
        filters, predicate, options = model.condition(self.rng, self.key())
        pages = self.reader(name).pages(filters, sort="-price", size=2 + self.key_count // 100, **options)
        found = [each for page in pages for each in page.documents]
        assert_same(found, self.model[name].where(predicate), filters)
        assert found == sorted(found, key=lambda each: -each["price"]), filters

    def group(self, name: str) -> None:
        joined, tag, expected = self.rng.choice(sorted(self.model)), self.rng.randrange(30), collections.Counter()
        for key, each in self.model[name].where(lambda d: tag in d["tags"] and d["_id"] in self.model[joined].documents).items():
            expected[each["n"]] += self.model[joined].documents[key]["price"]
        rows = self.reader(name).aggregate([
            {"$match": {"tags": tag}}, {"$lookup": {"from": joined, "localField": "_id", "foreignField": "_id", "as": "twin"}},
            {"$unwind": "$twin"}, {"$group": {"_id": "$n", "total": {"$sum": "$twin.price"}}}])
        assert {row["_id"]: row["total"] for row in rows} == dict(expected), (joined, tag)

    def search(self, name: str) -> None:
        reader, word, n = self.reader(name), self.rng.choice(model.WORDS), self.rng.randrange(8)
        expected = self.model[name].where(lambda d: word in d["body"].split() and d["n"] <= n)
        assert_same((hit.document for hit in reader.text_search(word, 1000, filters={"n": {"$lte": n}})), expected, word)
        documents = self.model[name].documents
        like = documents.get(self.key())
        vector = like["embedding"] if like else [50.0] * 8
        nearest = sorted(math.dist(vector, each["embedding"]) for each in documents.values())[:5]
        for is_exact in (True, False):
            hits = reader.vector_search(vector, 5, field="embedding", metric="l2", exact=is_exact)
            found = [math.dist(vector, documents[hit.id]["embedding"]) for hit in hits]
            # An approximate search must at least find a stored vector itself.
            certain = 5 if is_exact else int(like is not None)
            assert len({hit.id for hit in hits}) == len(nearest) and found[:certain] == nearest[:certain], (vector, found, nearest)

    # Change streams

    def catch_up(self, query: LiveQuery) -> None:
        query.catch_up(self.model.get(query.collection.name, Collection()))

    def live_query(self, name: str) -> LiveQuery:
        """Starts after the last write, because a follower may not have the collection yet."""
        return LiveQuery(self.stream_rng, self.db.collection(name), after=self.db.position)

    def backfill(self, name: str) -> None:
        """Continues the newer live query on any node. Once it is ready, it replaces the older one."""
        if self.stream_rng.random() < 0.7:
            self.starting.restart()
        self.starting.take_initial(self.key_count // 5)
        if self.starting.copy.is_ready:
            self.live.stream.close()
            self.live = self.starting
            self.starting = self.live_query(name)

    def acknowledge(self, name: str) -> None:
        """The consumer restarts from its stored position, which may be before `ready`."""
        self.consumer.take_initial(self.key_count // 5)
        self.consumer.acknowledge()
        self.catch_up(self.consumer)
        if self.stream_rng.random() < 0.3:
            self.consumer.stream.close()
            self.db.drop_consumer(CONSUMER)
            self.consumer = LiveQuery(self.stream_rng, self.db.collection(name), consumer=CONSUMER)
            return
        if self.stream_rng.random() < 0.6:
            self.consumer.acknowledge()
        self.consumer.restart()

    def follow(self, _: str) -> None:
        """The change stream, up to a marker, yields the model. Expired documents may await their delete."""
        self.db.collection("marker").put(0, {"value": (value := self.rng.random())})
        self.consume(lambda: self.mirror["marker"].get(0, {}).get("value") == value)
        for name in NAMES:
            assert_same((each for each in self.mirror[name].values() if not model.is_expired(each)), self.model.get(name, Collection()).documents, name)
        self.catch_up(self.live)

    def consume(self, is_done: Callable[[], bool]) -> None:
        while not is_done():
            change = self.stream.next(60_000)
            assert change, "no change event in a minute"
            self.filtered.expect(change)
            documents = self.mirror[change.collection]
            if change.operation == "renameCollection":
                self.mirror[change.to[1]] = self.mirror.pop(change.collection)
            elif change.operation == "dropCollection":
                documents.clear()
            else:
                old = documents.pop(change.key, None)
                assert (old is None) == (change.operation == "insert") and (change.before == old or change.collection not in NAMES), change
                if change.operation != "delete":
                    documents[change.key] = change.document


if __name__ == "__main__":
    logging.disable(logging.WARNING)
    Actor(*sys.argv[1:]).run()
