"""List-append histories of the Python client have no anomaly, and those with a planted bug have one.

`make test-all` injects each fault once. `make soak` repeats them until 100,000 transactions have
committed, not counting plain writes.
"""
import collections
import contextlib
import itertools
import socket
import threading
import time

import pytest

from rig import append_workload, wire
from rig.append_workload import INDEX_KEYS, INDEXED, NO_RANGE_VALIDATION, NO_RETRY_PROTECTION, ROLES, Attempt
from rig.list_append import COMMITTED, Transaction, check
from rig.scale import IS_SOAK, scaled
from rig.scene import Scene, default_cluster
from rig.transactions import Session
from rig.workload import Workload


class AppendWorkload(Workload):
    program, event = append_workload.__file__, Attempt

    def has_progressed(self, since):
        assert self.process.poll() is None, "the workload has ended"
        recent = itertools.takewhile(lambda attempt: attempt.ended > since, reversed(self.events()))
        return len({attempt.client for attempt in recent if attempt.began > since and attempt.outcome == COMMITTED}) == len(ROLES)

    def committed(self):
        return sum(attempt.outcome == COMMITTED and attempt.role != "plain" for attempt in self.events())


def create_index(node):
    with Session(node) as session:
        session.ask(wire.CREATE_INDEX, collection=INDEXED, keys=INDEX_KEYS, name=INDEXED)


def lists_of(node):
    with Session(node) as session:
        return {document["_id"]: document["values"] for name in session.ask(wire.LIST_COLLECTIONS)["collections"]
                for document in session.ask(wire.QUERY, collection=name, projection={"values": 1})}


def anomalies_of(attempts, final):
    return check([Transaction(each.operations, each.began, each.ended, each.outcome, each.role != "follower read") for each in attempts], final)


def errors_of(attempts):
    return [attempt for attempt in attempts if attempt.error]


FAULTS = {"kill the leader": lambda scene: scene.kill(scene.leader), "partition the leader": lambda scene: scene.partition(scene.leader)}
if IS_SOAK:
    FAULTS |= {
        "switchover": lambda scene: scene.cluster.switchover(),
        "freeze the leader": lambda scene: scene.freeze(scene.leader),
        "stop the leader": lambda scene: scene.restart_with_other_flags(scene.leader),
        "kill a follower": lambda scene: scene.kill(scene.follower()),
        "partition a follower": lambda scene: scene.partition(scene.follower()),
    }


@pytest.mark.timeout(scaled(300, 3600))
def test_no_anomaly_through_kills_partitions_and_failovers(tmp_path, network, rng, report):
    cluster, faults, wanted = default_cluster(tmp_path, network), collections.Counter(), scaled(100, 100_000, "NEXA_TRANSACTIONS")
    try:
        create_index(cluster.start()[0])
        with AppendWorkload([node.address for node in cluster.nodes], tmp_path / "history", arguments=(str(rng.random()), "concurrent")) as workload:
            scene = Scene(cluster, network, workload, rng)
            while not faults or workload.committed() < wanted:
                for name in rng.sample(list(FAULTS), len(FAULTS)):
                    due = workload.committed() + wanted // 50
                    cluster.wait(lambda: workload.committed() >= due, "transactions between two faults", 120, every=0.1)
                    print(f"{time.monotonic():.4f} {name}, while {scene.leader.name} leads")
                    FAULTS[name](scene)
                    scene.settle()
                    faults[name] += 1
            attempts = workload.finish()
        cluster.settle(cluster.wait_leader())
        final, *others = map(lists_of, cluster.nodes)
    finally:
        cluster.kill()
    began = time.monotonic()
    anomalies = anomalies_of(attempts, final)
    committed = collections.Counter(attempt.role for attempt in attempts if attempt.outcome == COMMITTED)
    report(f"list-append: committed {dict(committed)}, {len(attempts) - committed.total()} other attempts, {faults.total()} faults, "
           f"{len(anomalies)} anomalies, checked in {time.monotonic() - began:.1f} s")
    assert not anomalies, "\n".join(f"{kind}: {evidence}" for kind, evidence in anomalies[:10])
    assert all(other == final for other in others)
    assert errors_of(attempts)[:10] == []


@contextlib.contextmanager
def losing_commit_responses(node):
    """Yields the address of a relay that closes the connection instead of returning the response to
    every fifth COMMIT, and a list of the responses lost."""
    commits, lost = itertools.count(1), []

    def relay(client):
        """One request at a time, which suffices since none of them streams."""
        with client, client.makefile("rb") as requests, node.wire() as upstream, contextlib.suppress(OSError, wire.Closed):
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while header := requests.read(wire.HEADER.size):
                _, _, kind, _, length = wire.HEADER.unpack(header)
                upstream.raw(header + requests.read(length))
                response = upstream.exactly(wire.HEADER.size)
                response += upstream.exactly(wire.HEADER.unpack(response)[4])
                if kind == wire.COMMIT and next(commits) % 5 == 0:
                    return lost.append(response)
                client.sendall(response)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield f"127.0.0.1:{listener.getsockname()[1]}", lost
        finally:
            listener.shutdown(socket.SHUT_RDWR)


def kinds_of_anomalies(node, address, *arguments):
    """Of a run with a fixed seed, which is therefore the same every time."""
    create_index(node)
    with AppendWorkload([address], node.data.parent / "history", arguments=("1", *arguments)) as workload:
        attempts = workload.finish()
    assert errors_of(attempts) == []
    return {anomaly.kind for anomaly in anomalies_of(attempts, lists_of(node))}


@pytest.mark.parametrize("bug, expected", [("", set()), (NO_RANGE_VALIDATION, {"G2"})])
def test_missing_range_validation_is_caught(make_node, bug, expected):
    node = make_node().start()
    assert kinds_of_anomalies(node, f"127.0.0.1:{node.port}", "interleaved", "100", bug) == expected


@pytest.mark.parametrize("bug, expected", [("", set()), (NO_RETRY_PROTECTION, {"G1a"})])
def test_missing_retry_protection_is_caught(make_node, bug, expected):
    node = make_node().start()
    with losing_commit_responses(node) as (address, lost):
        assert kinds_of_anomalies(node, address, "sequential", "15", bug) == expected
    assert len(lost) >= 3
