"""Every writing request of the request table, raced against a rename, swap and drop of its collection and database.

A race must end as one of the two serial orders does, or as if the request had failed at once: the request takes effect
wholly in one place, or not at all. A new writing request fails here until it has a case.
"""
import itertools
import math
import sys
import time

import pytest

from rig import wire
from rig.node import ROOT
from rig.scale import scaled
from rig.waiting import wait_until

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen import outputs  # noqa: E402
from requestgen.load import load  # noqa: E402

NODE_OPTIONS = ("--durability", "os", "--auth", "off")
#: The later steps of a move are checked against its placement, and test_move.py changes the catalog between them.
WRITES = sorted(request.name for request in load(ROOT / outputs.TABLE).requests
                if request.access == "write" and (not request.step or request.name.endswith("_BEGIN")))
#: Several batches of a write by filter, and long enough for a rival to arrive during a BATCH_WRITE.
COUNT = 600
PASSWORD = "correct horse"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def node(node):
    with node.wire() as link:
        link.ok(wire.CREATE_USER, username="root", password=PASSWORD, role="admin")
    return node


class Scene:
    """The databases `home` and `other`, with the same collections and different documents, and the unused name `free`."""

    def __init__(self, link):
        number = next(NUMBERS)
        self.link, self.user = link, f"user{number}"
        #: A consumer beyond this position has advanced.
        self.lsn = math.inf
        self.home, self.other, self.free = self.databases = [f"{name}{number}" for name in ("home", "other", "free")]
        for origin, database in enumerate((self.home, self.other)):
            for collection, count in (("c", COUNT), ("d", 2), ("spare", 1)):
                link.ok(wire.BATCH_WRITE, database=database, collection=collection, documents=[{"_id": n, "origin": origin} for n in range(count)])

    def ok(self, kind, **fields):
        return self.link.ok(kind, {"database": self.home, **fields})

    def c(self, **fields):
        return {"database": self.home, "collection": "c", **fields}

    def collection_state(self, database, name):
        def ask(kind, **fields):
            return self.link.ok(kind, database=database, collection=name, **fields)

        documents = ask(wire.QUERY, limit=10 * COUNT, projection={"origin": 1, "n": 1})
        # A dead letter has a generated id.
        state = {"documents": [(name == "rejects" or each["_id"], each.get("origin"), each.get("n")) for each in documents],
                 "indexes": [(each["name"], each.get("expire_after")) for each in ask(wire.LIST_INDEXES)["indexes"]],
                 "channels": [(each["name"], each["source_offset"]) for each in ask(wire.LIST_CHANNELS)["channels"]],
                 "validator": ask(wire.DESCRIBE_COLLECTION).get("validator")}
        return {name: value for name, value in state.items() if value}

    def state(self, with_databases):
        """A write creates a missing collection in a step of its own, so empty ones do not count."""
        state, existing = {}, self.link.ok(wire.LIST_DATABASES)["databases"]
        for place, database in enumerate(self.databases):
            state[place, "phase"] = self.link.ok(wire.MOVE_STATUS, database=database).get("placement", {}).get("phase")
            if database in existing and state[place, "phase"] != "importing":
                for name in self.link.ok(wire.LIST_COLLECTIONS, database=database)["collections"]:
                    state[place, name] = self.collection_state(database, name)
                state[place, "limits"] = self.link.ok(wire.GET_DATABASE_STATS, database=database).get("limits")
            state[place, "exists"] = with_databases and database in existing
            consumers = self.link.ask(wire.LIST_CONSUMERS, {"database": database}).value.get("consumers", [])
            state[place, "consumers"] = [(each["name"], each["lsn"] > self.lsn) for each in consumers]
        if user := self.link.ok(wire.LIST_USERS)["users"].get(self.user):
            state["user"] = (user["role"], {self.databases.index(name): role for name, role in user["database_permissions"].items()})
        return {name: value for name, value in state.items() if value}

    def remove(self):
        for database in self.databases:
            self.link.ask(wire.DROP_CONSUMER, {"database": database, "name": "reader"})
            self.link.ask(wire.DROP_DATABASE, {"database": database})
        self.link.ask(wire.DELETE_USER, {"username": self.user})


# A case prepares a scene and returns the payload to race.

def operations():
    return [{"op": "create", "collection": name, "data": {"_id": COUNT + n}} for name in ("c", "d", "new") for n in range(COUNT)]


def channel_write(s):
    owner = s.ok(wire.OPEN_CHANNEL, collection="c", name="feed")["owner"]
    return s.c(name="feed", owner=owner, sequence=1, source_offset="1", operations=operations(), dead_letters="rejects",
               rejected=[{"record": "x", "error": "no number"}])


def commit(s):
    s.link.ok(wire.BEGIN, txn=1)
    s.ok(wire.BATCH_WRITE, txn=1, operations=operations())
    return {"txn": 1}


def move_in(s):
    source = s.link.ok(wire.MOVE_OUT_BEGIN, database=s.other, cluster=["127.0.0.1:1"])["placement"]
    s.link.ok(wire.MOVE_ABORT, database=s.other)
    return {"database": s.free, "source": source, "cluster": ["127.0.0.1:1"]}


def advance_consumer(s):
    s.ok(wire.CREATE_CONSUMER, name="reader")
    s.lsn = s.ok(wire.LIST_CONSUMERS)["consumers"][0]["lsn"]
    return {"database": s.home, "name": "reader", "to_end": True}


def after(kind, fields, payload):
    def case(s):
        s.ok(kind, **fields)
        return {"database": s.home, **payload}
    return case


def with_user(**fields):
    def case(s):
        s.link.ok(wire.CREATE_USER, username=s.user, password=PASSWORD, role="write", databases={s.home: "read"})
        return {"username": s.user, **fields}
    return case


TTL = {"collection": "c", "keys": {"at": 1}, "name": "ttl", "expire_after": 60}
VALIDATOR = {"$jsonSchema": {"required": ["origin"]}}
CASES = {
    "CREATE": [lambda s: s.c(data={"_id": COUNT})],
    "UPDATE": [lambda s: s.c(key=0, updates={"$inc": {"n": 1}}, upsert=True)],
    "DELETE": [lambda s: s.c(key=0)],
    "BATCH_WRITE": [lambda s: {"database": s.home, "operations": operations()},
                    lambda s: {"database": s.home, "operations": operations(), "atomic": False, "ordered": False},
                    lambda s: s.c(documents=[{"_id": COUNT + n} for n in range(COUNT)])],
    "UPDATE_BY_FILTER": [lambda s: s.c(filters={}, updates={"$inc": {"n": 1}}, many=True),
                         lambda s: s.c(filters={"_id": COUNT}, updates={"$inc": {"n": 1}}, upsert=True)],
    "DELETE_BY_FILTER": [lambda s: s.c(filters={"_id": {"$gt": 0}}, many=True)],
    "MATERIALIZE": [lambda s, stage=stage: s.c(pipeline=[{"$set": {"n": 1}}, stage]) for stage in ({"$out": "d"}, {"$merge": "d"}, {"$merge": "new"})],
    "IMPORT_TOON": [lambda s, replace=replace: s.c(toon_data=f"_id: {COUNT}", replace=replace) for replace in (False, True)],
    "COMMIT": [commit],
    "OPEN_CHANNEL": [lambda s: s.c(name="feed")],
    "CHANNEL_WRITE": [channel_write],
    "DROP_CHANNEL": [after(wire.OPEN_CHANNEL, {"collection": "c", "name": "feed"}, {"collection": "c", "name": "feed"})],
    "CREATE_INDEX": [lambda s: s.c(keys={"origin": 1})],
    "ALTER_INDEX": [after(wire.CREATE_INDEX, TTL, {"collection": "c", "name": "ttl", "expire_after": 90})],
    "DROP_INDEX": [after(wire.CREATE_INDEX, TTL, {"collection": "c", "name": "ttl"})],
    "CREATE_COLLECTION": [lambda s: {"database": s.home, "collection": "moved", "validator": VALIDATOR}],
    "ALTER_COLLECTION": [lambda s: s.c(validator=VALIDATOR)],
    "RENAME_COLLECTION": [lambda s: s.c(to="d", to_database=s.other, drop_target=True)],
    "DROP_COLLECTION": [lambda s: s.c()],
    "CREATE_DATABASE": [lambda s: {"database": s.free}],
    "ALTER_DATABASE": [lambda s: {"database": s.home, "limits": {"max_connections": 50}}],
    "RENAME_DATABASE": [lambda s: {"database": s.home, "to": s.other, "swap": True}],
    "DROP_DATABASE": [lambda s: {"database": s.home}],
    "CREATE_CONSUMER": [lambda s: {"database": s.home, "name": "reader"}],
    "ADVANCE_CONSUMER": [advance_consumer],
    "DROP_CONSUMER": [after(wire.CREATE_CONSUMER, {"name": "reader"}, {"name": "reader"})],
    "CREATE_USER": [lambda s: {"username": s.user, "password": PASSWORD, "databases": {s.home: "read"}}],
    "ALTER_USER": [with_user(role="read")],
    "CHANGE_PASSWORD": [with_user(new_password="battery staple")],
    "DELETE_USER": [with_user()],
    "DETACH_ACCOUNTS": [with_user()],
    "MOVE_OUT_BEGIN": [lambda s: {"database": s.home, "cluster": ["127.0.0.1:1"]}],
    "MOVE_IN_BEGIN": [move_in],
}
#: No request shows what these change. They rewrite the account, which must keep the grants that a rename moves.
UNSEEN = {"CHANGE_PASSWORD", "DETACH_ACCOUNTS"}
RIVALS = {
    "rename the collection": lambda s: (wire.RENAME_COLLECTION, s.c(to="moved")),
    "replace the collection": lambda s: (wire.RENAME_COLLECTION, s.c(collection="spare", to="c", drop_target=True)),
    "drop the collection": lambda s: (wire.DROP_COLLECTION, s.c()),
    "rename the database": lambda s: (wire.RENAME_DATABASE, {"database": s.home, "to": s.free, "move_grants": True}),
    "swap the database": lambda s: (wire.RENAME_DATABASE, {"database": s.other, "to": s.home, "swap": True}),
    "drop the database": lambda s: (wire.DROP_DATABASE, {"database": s.home}),
}


def summary(response):
    """None for a failure, else the counts."""
    if response.type != wire.SUCCESS:
        return None
    return {name: response.value[name] for name in ("count", "modified", "deleted", "written", "errors") if name in response.value}


class Race:
    def __init__(self, links, name, case, rival):
        self.link, self.rival_link = links
        self.name, self.case, self.rival = name, case, rival
        self.seconds = 0

    def run(self, order, delay=0):
        """`order` has `w` for sending the write and `W` for awaiting it, and `r` and `R` likewise for its rival."""
        scene = Scene(self.link)
        frame = wire.request(getattr(wire, self.name), self.case(scene))
        written = rivalled = None
        for step in order:
            if step == "w":
                began = time.monotonic()
                self.link.raw(frame)
            elif step == "W":
                written, self.seconds = summary(self.link.recv()), time.monotonic() - began
            elif step == "r":
                time.sleep(delay)
                self.rival_link.send(*self.rival(scene))
            else:
                rivalled = summary(self.rival_link.recv())
        self.link.ask(wire.ABORT, {"txn": 1})
        outcome = (written, rivalled, scene.state(with_databases=self.name.endswith("_DATABASE")))
        scene.remove()
        return outcome


def test_every_case_is_of_a_writing_request():
    assert sorted(CASES) == WRITES


@pytest.mark.parametrize("name", WRITES)
def test_a_write_takes_effect_in_one_place_or_not_at_all(node, rng, name):
    with node.wire() as link, node.wire() as rival_link:
        link.connect(dialect="plain", features=["transactions"])
        for case in CASES[name]:
            alone = Race((link, rival_link), name, case, None)
            (_, _, before), (written, _, changed) = alone.run(""), alone.run("wW")
            assert written is not None and (changed != before or name in UNSEEN)
            for title, rival in RIVALS.items():
                race = Race((link, rival_link), name, case, rival)
                serial = [race.run(order) for order in ("wWrR", "rRwW", "rR")]
                for _ in range(scaled(4, 40)):
                    outcome = race.run("wrWR", delay=rng.uniform(0, alone.seconds))
                    assert outcome in serial, f"{name} against '{title}'"


def test_an_unfinished_update_of_a_renamed_collection_does_not_invite_its_continuation(make_node):
    """After `done: false` a client sends the rest to whichever collection has the name by then."""
    node = make_node("node", "--durability", "os")
    node.start()
    slow = [{"$set": {"n": {"$size": {"$range": [0, 20_000]}}}}]
    with node.wire() as link, node.wire() as rival:
        link.insert("c", [{"_id": n} for n in range(200_000)], batch=20_000)
        link.send(wire.UPDATE_BY_FILTER, {"collection": "c", "filters": {}, "updates": slow, "many": True})
        wait_until(lambda: "n" in rival.ok(wire.READ, collection="c", key=0), "the first batch")
        rival.ok(wire.RENAME_COLLECTION, collection="c", to="moved")
        node.stop()
        response = link.recv()
        assert response.code == "CANCELLED" and 0 < response.value["modified"] < 200_000, response.value
