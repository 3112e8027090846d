"""Random writes, transactions and DDL on MongoDB. Its final state is the expected result, so a failed write does not matter."""

import collections
import random
import threading

from bson import Binary, DatetimeMS, DBRef, Decimal128, Int64, ObjectId, Regex
from pymongo.errors import PyMongoError

CHOSEN, OTHER = ("shop", "crm"), "elsewhere"
SMALL = [(database, name) for database in (*CHOSEN, OTHER) for name in "abc"]
#: The large collection is renamed among these.
LARGE = ("large", "huge", "vast")
SEAT_COUNT = 20


def value(rng, depth=0):
    kind = rng.randrange(14 if depth < 2 else 12)
    if kind == 12:
        return [value(rng, depth + 1) for _ in range(rng.randrange(4))]
    if kind == 13:
        return {name: value(rng, depth + 1) for name in rng.sample(["x", "0", "1", "a.b", "id", "é"], rng.randrange(4))}
    return [
        lambda: rng.choice([None, True, False, "", b"", 0.0, -0.0, float("nan"), float("inf"), 2**63 - 1, -(2**63)]),
        lambda: rng.randrange(-1000, 1000),
        lambda: Int64(rng.getrandbits(rng.choice([5, 62]))),
        lambda: float(rng.randrange(10)),
        lambda: rng.random(),
        lambda: Decimal128(rng.choice([f"{rng.randrange(1000)}.50", "NaN", "-0", "1E+6000", "7"])),
        lambda: "tëxt\0" * rng.randrange(8),
        lambda: DatetimeMS(rng.choice([rng.getrandbits(41), -rng.getrandbits(41), rng.getrandbits(62)])),
        lambda: ObjectId(rng.randbytes(12)),
        lambda: Binary(rng.randbytes(16), rng.choice([0, 2, 3, 4, 5, 128])),
        lambda: Regex("^a.*", rng.choice(["", "i", "imsx"])),
        lambda: DBRef("users", rng.randrange(9)),
    ][kind]()


def key(n):
    """The nth id, of one of eight types."""
    data = n.to_bytes(16, "big")
    return [n, f"key-{n}", ObjectId(data[4:]), Binary(data, 4), {"day": n, "page": "a"}, n + 0.5, DatetimeMS(n), data][n % 8]


def document(rng, n):
    return {"_id": key(n), "n": n % 1000, "v": value(rng), "list": [1, {"x": value(rng, 2)}, "c"], "map": {"0": 1, "a.b": 2}}


def load(client, rng, count):
    for start in range(0, count, 5000):
        client.shop.large.insert_many([document(rng, n) for n in range(start, min(start + 5000, count))])
    client.shop.large.create_index("n")
    client.shop.seats.insert_many([{"_id": n, "seat": n} for n in range(SEAT_COUNT)])
    client.shop.seats.create_index("seat", unique=True)
    for database, name in SMALL:
        client[database][name].insert_many([document(rng, n) for n in range(100)])


class Workload:
    def __init__(self, client, seed, count):
        self.client, self.count, self.large = client, count, "large"
        self.done, self.stopped, self.error = collections.Counter(), threading.Event(), None
        #: The last failure of each kind.
        self.failures = {}
        writes = [self.insert, self.replace, self.update, self.update, self.update_many, self.delete, self.transaction, self.swap_seats]
        ddl = [self.drop, self.rename, self.rename, self.rename_large, self.exchange, self.drop_database, self.index, self.validator, self.out]
        self.kinds = {each.__name__ for each in writes + ddl}
        plans = [(writes, 0.002), (writes, 0.002), (ddl, 0.25)]
        self.threads = [threading.Thread(target=self._run, args=(random.Random(f"{seed}/{n}"), *plan)) for n, plan in enumerate(plans)]

    def __enter__(self):
        for thread in self.threads[:-1]:
            thread.start()
        return self

    def begin_ddl(self):
        """Not before a migration has begun, because a new one refuses the name of a dropped database."""
        if self.threads[-1].ident is None:
            self.threads[-1].start()

    def __exit__(self, *_):
        self.begin_ddl()
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        assert self.error is None

    def _run(self, rng, operations, pause):
        while not self.stopped.wait(pause):
            operation = rng.choice(operations)
            try:
                operation(rng)
                self.done[operation.__name__] += 1
            except PyMongoError as error:
                self.done["failed"] += 1
                self.failures[operation.__name__] = str(error)[:200]
            except Exception as error:
                self.error = error

    def _small(self, rng):
        database, name = rng.choice(SMALL)
        return self.client[database][name]

    def _pick(self, rng):
        """A collection and the number of a document. Some of the large collection's are written often."""
        if rng.random() < 0.5:
            return self.client.shop[self.large], rng.randrange(rng.choice([50, self.count + 1000]))
        return self._small(rng), rng.randrange(150)

    def insert(self, rng, session=None):
        collection, _ = self._pick(rng)
        collection.insert_many([document(rng, rng.getrandbits(40)) for _ in range(rng.randint(1, 5))], session=session)

    def replace(self, rng, session=None):
        collection, n = self._pick(rng)
        collection.replace_one({"_id": key(n)}, document(rng, n), upsert=True, session=session)

    def update(self, rng, session=None):
        collection, n = self._pick(rng)
        updates = [
            {"$inc": {"n": rng.choice([1, 0.5, Decimal128("1.0")])}},
            {"$set": {"z": value(rng), "b": value(rng), "map.0": value(rng), "list.5": 1}},
            {"$unset": {rng.choice(["v", "z", "list.0", "map.0"]): 1}},
            {"$push": {"list": {"$each": [value(rng)], "$position": 0, "$slice": 6}}},
            {"$rename": {"v": "w"}},
            [{"$set": {"list": {"$slice": ["$list", 2]}}}],
            [{"$set": {"map": {"$setField": {"field": "a.b", "input": "$map", "value": rng.random()}}}}],
        ]
        collection.update_one({"_id": key(n)}, rng.choice(updates), session=session)

    def update_many(self, rng):
        self._small(rng).update_many({"n": {"$lt": rng.randrange(50)}}, {"$inc": {"m": 1}})

    def delete(self, rng, session=None):
        collection, n = self._pick(rng)
        collection.delete_one({"_id": key(n)}, session=session)

    def transaction(self, rng):
        with self.client.start_session() as session, session.start_transaction():
            for _ in range(rng.randint(2, 6)):
                rng.choice([self.insert, self.replace, self.update, self.delete])(rng, session)
            if rng.random() < 0.2:
                session.abort_transaction()

    def swap_seats(self, rng):
        """Documents of different ages violate the unique index."""
        seats = self.client.shop.seats
        with self.client.start_session() as session, session.start_transaction():
            one, other = (seats.find_one({"_id": n}, session=session) for n in rng.sample(range(SEAT_COUNT), 2))
            for seated, seat in ((one, -1), (other, one["seat"]), (one, other["seat"])):
                seats.update_one({"_id": seated["_id"]}, {"$set": {"seat": seat}}, session=session)

    def _rename(self, old, new, drops=True):
        self.client.admin.command("renameCollection", old, to=new, dropTarget=drops)

    def drop(self, rng):
        self._small(rng).drop()

    def drop_database(self, rng):
        self.client.drop_database("crm")

    def rename(self, rng):
        self._rename(*(".".join(each) for each in rng.sample(SMALL, 2)))

    def exchange(self, rng):
        for name in "ab":
            self.client.shop[name].insert_one(document(rng, rng.getrandbits(40)))
        for old, new in ("at", "ba", "tb"):
            self._rename(f"shop.{old}", f"shop.{new}")

    def rename_large(self, rng):
        """A late write creates the old name again. Only the large collection has an index, also if a rename's outcome was unknown."""
        self.large = next(name for name in LARGE if "n_1" in self.client.shop[name].index_information())
        name = rng.choice([each for each in LARGE if each != self.large])
        self._rename(f"shop.{self.large}", f"shop.{name}")
        self.large = name

    def index(self, rng):
        collection = self._small(rng)
        if "i" in collection.index_information():
            collection.drop_index("i")
        options = rng.choice([{}, {"expireAfterSeconds": rng.randrange(10**6, 10**7)}, {"unique": True, "sparse": True}])
        collection.create_index([(rng.choice(["p", "q"]), rng.choice([1, -1]))], name="i", **options)

    def validator(self, rng):
        collection = self._small(rng)
        validator = rng.choice([{}, {"$jsonSchema": {"required": [rng.choice(["n", "v"])]}}])
        collection.database.command("collMod", collection.name, validator=validator)

    def out(self, rng):
        self._small(rng).aggregate([{"$limit": 50}, {"$out": rng.choice("abc")}])
