"""The tasks of an action read one snapshot, or fail."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from accounts import open_accounts, transactions_of, transfer
from driver import Task, reader, restarts_nodes, shipped, struct
from pyspark.sql import types as T

from nexadb import NexaClient, SnapshotLostError
from nexadb._core import requests
from nexadb.spark import retry
from nexadb.spark.snapshot import Action

COUNT = 3000


class Read:
    """A loaded DataFrame, which Spark plans once."""

    def __init__(self, url, partitions=4, **options):
        self.reader, _ = reader(struct(balance=T.LongType()), url=url, collection="accounts", partitions=partitions, **options)
        self.ranges = self.reader.partitions()
        assert len(self.ranges) >= min(partitions, 2)

    def batches(self, task, keys):
        return shipped(self.reader).read_in(task, shipped(keys))

    def total(self, task, ranges=None):
        return sum(total(self.batches(task, each)) for each in ranges or self.ranges)


def total(batches):
    return sum(balance for each in batches for balance in each["balance"].to_pylist())


def outdate(db):
    """After a change of the catalog, no node can lease an earlier snapshot again."""
    db.create_collection("later")


def leases(db, node=None):
    return [each for each in db.list_operations(node)["operations"] if "SNAPSHOT_LEASE" in each.values()]


@pytest.fixture
def bank(make_node):
    """Starts a node with the accounts, and returns it with its URL and a client."""
    clients = []

    def start(*options):
        node = make_node("bank", *options).start()
        clients.append(NexaClient(url := f"nexadb://127.0.0.1:{node.port}"))
        open_accounts(clients[-1], COUNT)
        return node, url, clients[-1]

    yield start
    for each in clients:
        each.close()


def test_tasks_on_all_replicas_share_a_snapshot_and_survive_a_node(make_cluster, rng):
    cluster = make_cluster()
    url = f"nexadb://{cluster[0].address}"
    with NexaClient(url) as db:
        open_accounts(db, COUNT)

        def total_during_transfers(read, task):
            result = read.total(task, read.ranges[:1])
            for each in read.ranges[1:]:
                transfer(db, 0, COUNT - 1, 5)
                result += read.total(task, [each])
            return result

        assert total_during_transfers(Read(url, snapshot=False), Task()) > 100 * COUNT
        read = Read(url)

        def have_all_followers_served():
            assert total_during_transfers(read, Task()) == 100 * COUNT
            return all(map(transactions_of, cluster.nodes[1:]))

        cluster.wait(have_all_followers_served, "reads on both followers")

        # Tasks that start at once race for the snapshot.
        for _ in range(3):
            with ThreadPoolExecutor() as pool:
                parts = [pool.submit(read.total, task, [each]) for task in [Task()] for each in read.ranges]
                while not all(each.done() for each in parts):
                    transfer(db, *rng.sample(range(COUNT), 2), rng.randrange(1, 1000))
            assert sum(each.result() for each in parts) == 100 * COUNT

        read, task = Read(f"{url}/?readPreference=primary", batchSize=10), Task()
        batches = read.batches(task, read.ranges[0])
        begun = total([next(batches)])
        transfer(db, 0, COUNT - 1, 5)
        outdate(db)
        cluster[0].kill()
        assert begun + total(batches) + read.total(task, read.ranges[1:]) == 100 * COUNT
        assert read.total(Task()) == 100 * COUNT


def test_each_action_has_a_new_snapshot_and_leaves_one_lease(bank):
    _, url, db = bank()
    read = Read(url)
    for added in range(3):
        with ThreadPoolExecutor() as pool:
            task = Task()
            assert sum(pool.map(read.total, [task] * 4, ([each] for each in read.ranges))) == 100 * COUNT + added
        db.collection("accounts").insert_one({"balance": 1})
    assert len(leases(db)) == 3


def test_a_slow_task_outlasts_its_transactions_and_its_lease(bank):
    node, url, db = bank("--transaction-timeout", "700ms")
    read = Read(url, partitions=1, batchSize=10, snapshotLeaseSeconds=2)
    batches = read.batches(Task(), read.ranges[0])
    begun = total([next(batches)])
    db.collection("accounts").delete(COUNT - 1)
    outdate(db)
    # A lease that nobody renews shows when the task's own would have expired.
    db._map(requests.lease_snapshot({"lease_ms": 2100}))
    node.wait_until(lambda: len(leases(db)) < 2, "an expired lease")
    assert node.metric("nexadb_transactions_open ") == 0
    assert begun + total(batches) == 100 * COUNT


def test_a_lease_that_expires_between_tasks_fails_the_action_but_not_the_next(bank):
    node, url, db = bank()
    read, task = Read(url, snapshotLeaseSeconds=1), Task()
    read.total(task, read.ranges[:1])
    node.wait_until(lambda: not leases(db), "an expired lease")
    transfer(db, 0, COUNT - 1, 5)
    outdate(db)
    with pytest.raises(SnapshotLostError, match=r"no node holds.*'snapshotLeaseSeconds' \(1\).*'snapshot'"):
        read.total(task, read.ranges[1:])
    assert read.total(Task()) == 100 * COUNT


@restarts_nodes
def test_a_restart_of_every_node_fails_the_action_but_not_the_next(make_cluster, monkeypatch):
    monkeypatch.setattr(retry, "FAILURES_MAX", 3)
    cluster = make_cluster(1)
    with NexaClient(url := f"nexadb://{cluster[0].address}") as db:
        open_accounts(db, COUNT)
    read, task = Read(url), Task()
    read.total(task, read.ranges[:1])
    cluster.kill()
    cluster.start()
    with pytest.raises(SnapshotLostError, match="every node has restarted"):
        read.total(task, read.ranges[1:])
    assert read.total(Task()) == 100 * COUNT


def test_a_read_replica_holds_the_snapshot_too(make_cluster, make_node):
    (leader,) = make_cluster(1).nodes
    replica = make_node("replica", "--node-name", "r1", "--follow", leader.address).start()
    with NexaClient(url := f"nexadb://{leader.address}") as db:
        open_accounts(db, COUNT)
        leader.wait_until(lambda: db.status()["replication"]["replicas"], "a replica")
        read, task = Read(f"{url}/?readPreference=secondary"), Task()
        begun = read.total(task, read.ranges[:1])
        transfer(db, 0, COUNT - 1, 5)
        assert begun + read.total(task, read.ranges[1:]) == 100 * COUNT
        assert transactions_of(replica) > 0


def test_the_role_read_suffices(bank):
    _, url, db = bank()
    db.create_user("root", "correct-horse", role="admin")
    with NexaClient(url.replace("//", "//root:correct-horse@")) as root:
        root.create_user("ann", "battery-staple", databases={"default": "read"})
        assert Read(url.replace("//", "//ann:battery-staple@")).total(Task()) == 100 * COUNT
        assert len(leases(root)) == 1


def test_actions_without_a_query_id_are_told_apart():
    def name(read, stage, execution):
        task = Task()
        task.properties, task.stageId = {"spark.sql.execution.id": execution}, lambda: stage
        return Action.of(task, "nexadb://db", read, time.time()).name

    assert name("a", 1, "7") == name("a", 2, "7")
    assert len({name("a", 1, "7"), name("b", 1, "7"), name("a", 1, "8"), name("a", 7, None), name("a", 8, None)}) == 5
