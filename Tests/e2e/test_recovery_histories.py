"""Random histories on a cluster that is killed and fails over while it archives, restored to random moments."""
import contextlib
import copy
import random
import shutil
import threading
import time
from typing import NamedTuple

import pytest

from rig import s3, wire
from rig.archive import Repository, moment, wait_restorable
from rig.cluster import Cluster
from rig.node import tool
from rig.scale import scaled
from rig.transaction_link import Link, new_op_id
from rig.waiting import wait_until

COLLECTIONS = ("a", "b")
RETRIED = {"NOT_LEADER", "WRITE_CONCERN_TIMEOUT", "OVERLOADED", "SHUTTING_DOWN", "LEADERSHIP_LOST", "READ_ONLY", "CANCELLED", "TIMEOUT"}


class Moment(NamedTuple):
    time: float
    lsn: int | None
    documents: dict[str, dict[str, dict]]
    indexes: dict[str, set[str]]


class Client:
    """Repeats each write with its op_id until a majority has it."""

    def __init__(self, cluster):
        self.cluster, self.link = cluster, None

    def write(self, kind, **fields):
        fields |= {"op_id": new_op_id(), "w": "majority"}

        def attempt():
            try:
                self.link = self.link or Link(self.cluster.wait_leader())
                response = self.link.link.ask(kind, fields, flags=wire.TOKEN)
                if response.type == wire.SUCCESS:
                    return response
                assert response.code in RETRIED, (kind, fields, response.value)
                self.link.link.close()
            except (OSError, wire.Closed):
                pass
            self.link = None
        return wait_until(attempt, f"the write {fields}")


class History:
    """One client's writes, with the state after each."""

    def __init__(self, cluster, rng):
        self.client, self.rng, self.documents, self.indexes, self.moments = Client(cluster), rng, {}, {}, []

    def step(self):
        rng, write = self.rng, self.client.write
        name, choice, lsn = rng.choice(COLLECTIONS), rng.random(), None
        documents = self.documents.get(name)
        if documents is None or choice < 0.7:
            documents = self.documents.setdefault(name, {})
            self.indexes.setdefault(name, set())
            operations = []
            for key in map(str, rng.sample(range(60), rng.randint(1, 8))):
                if key in documents and rng.random() < 0.3:
                    operations.append({"op": "delete", "key": key})
                    del documents[key]
                else:
                    documents[key] = {"_id": key, "n": rng.randrange(10), "m": rng.randrange(10), "pad": "x" * rng.randrange(2000)}
                    operations.append({"op": "put", "key": key, "data": dict(documents[key])})
            lsn = write(wire.BATCH_WRITE, collection=name, operations=operations).position[1]
        elif choice < 0.8:
            bound = rng.randrange(10)
            write(wire.UPDATE_BY_FILTER, collection=name, filters={"n": {"$gt": bound}}, updates={"$inc": {"m": 1}}, many=True)
            for document in documents.values():
                document["m"] += document["n"] > bound
        elif choice < 0.87:
            value = rng.randrange(10)
            write(wire.DELETE_BY_FILTER, collection=name, filters={"n": value}, many=True)
            self.documents[name] = {key: document for key, document in documents.items() if document["n"] != value}
        elif choice < 0.98:
            field = rng.choice("nm")
            if field in self.indexes[name]:
                write(wire.DROP_INDEX, collection=name, name=field)
            else:
                write(wire.CREATE_INDEX, collection=name, keys={field: 1}, name=field)
            self.indexes[name] ^= {field}
        else:
            write(wire.DROP_COLLECTION, collection=name)
            del self.documents[name], self.indexes[name]
        self.moments.append(Moment(time.time(), lsn, copy.deepcopy(self.documents), copy.deepcopy(self.indexes)))


class Ticker:
    """A second client, whose writes are in flight at the first one's moments."""

    def __init__(self, cluster):
        self.client, self.periods = Client(cluster), []

    def step(self):
        begin = time.time()
        self.client.write(wire.CREATE, collection="ticks", data={"_id": f"{len(self.periods):08}"})
        self.periods.append((begin, time.time()))


@contextlib.contextmanager
def running(*clients):
    stop, failures = threading.Event(), []

    def loop(client):
        try:
            while not stop.wait(0.01):
                client.step()
        except BaseException as error:
            failures.append(error)
    threads = [threading.Thread(target=loop, args=(client,)) for client in clients]
    for thread in threads:
        thread.start()
    try:
        yield failures
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert not failures, failures


def restart_a_follower(cluster):
    follower = next(node for node in cluster.nodes if node is not cluster.wait_leader())
    follower.kill()
    follower.start()
    cluster.settle(cluster.wait_leader())


def kill_all(cluster):
    cluster.kill()
    for node in cluster.nodes:
        node.start()
    cluster.settle(cluster.wait_leader())


def check(node, expected, ticker, is_by_time):
    with node, Link(node) as link:
        names = set(link.ok(wire.LIST_COLLECTIONS)["collections"])
        assert names - {"ticks"} == set(expected.documents)
        for name, documents in expected.documents.items():
            assert {document["_id"]: document for document in link.documents(name)} == documents
            indexes = link.ok(wire.LIST_INDEXES, collection=name)["indexes"]
            assert {index["name"]: index["state"] for index in indexes} == dict.fromkeys(expected.indexes[name], "ready")
            for field in expected.indexes[name]:
                found = link.ids(name, filters={field: {"$gte": 5}}, hint=field)
                assert found == sorted(key for key, document in documents.items() if document[field] >= 5)
        ticks = link.ids("ticks") if "ticks" in names else []
        assert ticks == [f"{number:08}" for number in range(len(ticks))]
        if is_by_time:
            acknowledged = sum(end < expected.time for _, end in ticker.periods)
            assert acknowledged <= len(ticks) <= sum(begin <= expected.time for begin, _ in ticker.periods)
        assert node.stop() == 0
    checked = tool("check", str(node.data))
    assert checked.returncode == 0, checked.stdout


@pytest.fixture(params=["directory", "s3"])
def repository(request, tmp_path, rng):
    if request.param == "directory":
        yield Repository(tmp_path / "repository")
        return
    with s3.start(tmp_path) as server, s3.FaultProxy(server, seed=rng.getrandbits(32), rate=0.04, page_size=7) as proxy:
        yield Repository(server.bucket().url("shop"), s3.environment(proxy, tmp_path))
        assert proxy.injected


def test_random_moments_of_a_history_with_faults(repository, make_node, tmp_path, rng, report):
    cluster = Cluster(tmp_path, 3, (*repository.settings("300ms"), "--backup-interval", "3s"))
    for node in cluster.nodes:
        node.env = repository.env
    history, ticker = History(cluster, random.Random(rng.random())), Ticker(cluster)
    faults = [Cluster.failover, kill_all, Cluster.switchover, restart_a_follower]
    try:
        wait_restorable(cluster.start()[0])
        with running(history, ticker) as failures:
            for fault in [*faults[:2], *rng.choices(faults, k=scaled(0, 18)), None]:
                count = len(history.moments) + rng.randint(20, 80)
                wait_until(lambda: failures or len(history.moments) > count, "writes")
                if fault:
                    fault(cluster)
        assert wait_restorable(cluster.wait_leader())["archive_gaps"] == 0
        cluster.assert_nobody_crashed()
    finally:
        cluster.kill()
    assert repository.ok("verify")["segments"] > 0
    assert len(repository.ok("list", "--windows")) == 1
    chosen = rng.sample(history.moments, scaled(5, 200))
    for expected in chosen:
        node = make_node("restored", "--memory", "64MiB")
        is_by_time = expected.lsn is None or rng.random() < 0.7
        repository.ok("restore", node.data, *(("--to", moment(expected.time)) if is_by_time else ("--to-lsn", expected.lsn)))
        check(node, expected, ticker, is_by_time)
        shutil.rmtree(node.data)
    report(f"recovery: {len(chosen)} of {len(history.moments)} moments restored from {len(repository.ok('list'))} backups")
