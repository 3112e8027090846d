"""Three nodes with default settings, and an application whose client has no options, under faults.

No acknowledged write is lost, no error reaches the application while a quorum exists, and there is
one leader. Each node has a network namespace; the application (`rig/workload.py`) reaches all of
them unless a test says otherwise. NEXA_CHAOS_ROUNDS multiplies the ten rounds, one of each kind.
"""
import collections
import itertools
import os
import statistics
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import pytest

from rig import wire
from rig.cluster import Cluster, ClusterNode
from rig.scene import Scene, default_cluster
from rig.waiting import wait_until
from rig.workload import COLLECTION, Event, Workload

#: Each kind of fault, and how its victim is chosen.
KINDS: dict[str, tuple[Callable[[Scene, ClusterNode], None], Callable[[Scene], ClusterNode]]] = {
    "SIGKILL, leader": (Scene.kill, lambda scene: scene.leader),
    "SIGKILL, follower": (Scene.kill, Scene.follower),
    "SIGTERM, leader": (Scene.restart_with_other_flags, lambda scene: scene.leader),
    "SIGTERM, follower": (Scene.restart_with_other_flags, Scene.follower),
    "freeze, leader": (Scene.freeze, lambda scene: scene.leader),
    "partition, leader": (Scene.partition, lambda scene: scene.leader),
    "freeze or partition, follower": (lambda scene, node: scene.rng.choice([scene.freeze, scene.partition])(node), Scene.follower),
    "wiped disk, founder": (Scene.wipe, lambda scene: scene.cluster[0]),
    "wiped disk, other node": (Scene.wipe, lambda scene: scene.rng.choice(scene.cluster.nodes[1:])),
    "corrupt table, any node": (Scene.corrupt, lambda scene: scene.rng.choice(scene.cluster.nodes)),
}


class Round(NamedTuple):
    kind: str
    began: float
    ended: float


def acknowledged(events: list[Event]) -> list[Event]:
    return [event for event in events if event.operation == "write" and not event.error]


def lost_writes(cluster: Cluster, events: list[Event]) -> list[Event]:
    """The acknowledged writes that some node lacks. No node may have a write twice, or one never sent."""
    cluster.settle(cluster.wait_leader())
    on_all = {event.label for event in events}
    for node in cluster.nodes:
        with node.wire() as link:
            response = link.ask(wire.QUERY, {"collection": COLLECTION, "projection": {"label": 1}})
        assert response.type == wire.SUCCESS, response
        labels = collections.Counter(document["label"] for document in response.value)
        assert [label for label, count in labels.items() if count > 1] == [], f"applied twice on {node.name}"
        assert labels.keys() <= {event.label for event in events}, f"{node.name} has writes that nobody sent"
        on_all &= labels.keys()
    return [event for event in acknowledged(events) if event.label not in on_all]


def table(rounds: list[Round], events: list[Event], lost: list[Event]) -> Iterator[str]:
    """Writes resume after the longest time in a round during which none was acknowledged."""
    def within(some: list[Event], one: Round) -> list[float]:
        return sorted(event.ended for event in some if one.began <= event.ended < one.ended)

    written, errors = acknowledged(events), [event for event in events if event.error]
    yield f"{'default settings':<30} rounds  acknowledged  lost  errors  writes resume: median  maximum"
    for kind in KINDS:
        if played := [one for one in rounds if one.kind == kind]:
            pauses = [max(later - earlier for earlier, later in itertools.pairwise([one.began, *within(written, one), one.ended]))
                      for one in played]
            counts = [sum(len(within(some, one)) for one in played) for some in (written, lost, errors)]
            yield (f"{kind:<30} {len(played):>6}  {counts[0]:>12}  {counts[1]:>4}  {counts[2]:>6}  "
                   f"{statistics.median(pauses):>19.2f} s  {max(pauses):>5.2f} s")


@pytest.fixture
def plain(tmp_path, network):
    c = default_cluster(tmp_path, network)
    try:
        yield c.start()
    finally:
        c.kill()


@pytest.fixture
def scene(plain, network, rng, tmp_path):
    with Workload([node.address for node in plain.nodes], tmp_path / "events") as workload:
        yield Scene(plain, network, workload, rng)


@pytest.mark.timeout(300 * max(1, float(os.environ.get("NEXA_CHAOS_ROUNDS", "1"))))
def test_no_fault_loses_a_write_or_reaches_the_application(scene, rng, report, chaos_rounds):
    kinds = list(KINDS) * max(1, round(chaos_rounds))
    rng.shuffle(kinds)
    rounds = []
    for kind in kinds:
        fault, choose = KINDS[kind]
        victim, began = choose(scene), time.monotonic()
        print(f"{time.strftime('%H:%M:%S')} ({began:.2f}) {kind}: {victim.name}, while {scene.leader.name} leads")
        fault(scene, victim)
        scene.settle()
        rounds.append(Round(kind, began, time.monotonic()))
    events = scene.workload.finish()
    lost = lost_writes(scene.cluster, events)
    for line in table(rounds, events, lost):
        report(line)
    assert lost == []
    errors = [event for event in events if event.error]
    assert not errors, "\n".join(map(str, errors[:30]))
    scene.verify()


def test_a_corrupt_follower_is_repaired_although_the_other_one_follows_it(scene):
    """A restarted member returns to the node in its `--follow`, whoever leads."""
    founder = scene.cluster[0]
    scene.cluster.switchover()
    scene.settle()
    chained = next(node for node in scene.others(founder) if node is not scene.leader)

    def follows_founder_after_restart() -> bool:
        scene.kill(chained)
        scene.settle()
        return [peer["name"] for peer in founder.replication()["followers"] if peer["state"] == "streaming"] == [chained.name]

    # A restarted node sometimes goes on to the leader at once.
    wait_until(follows_founder_after_restart, f"{chained.name} to follow the founder", within=120)
    scene.corrupt(founder)
    events = scene.workload.finish()
    assert lost_writes(scene.cluster, events) == [] and [event for event in events if event.error] == []


def test_followers_that_restart_out_of_reach_of_the_leader_depose_it(scene):
    """Members that stopped cleanly can elect a leader like any others. Errors are allowed here:
    for a while there is no quorum."""
    old = scene.leader
    followers = scene.others(old)
    for node in followers:
        assert node.stop() == 0
    scene.network.split([old.host], [node.host for node in followers])
    for node in followers:
        node.start()
    scene.wait_leader_besides(old)
    assert old.http("/leader")[0] == 503
    scene.wait_progress()
    assert [node.takes_writes() for node in scene.cluster.nodes].count(True) == 1
    scene.network.heal()
    scene.settle()
    assert lost_writes(scene.cluster, scene.workload.finish()) == []


def test_an_isolated_leader_acknowledges_nothing_to_the_application_beside_it(plain, network, rng, tmp_path):
    """The application runs on the leader's host, so it reaches no quorum and may get errors."""
    old = plain[0]
    with Workload([node.address for node in plain.nodes], tmp_path / "events", old.host.prefix) as workload:
        scene = Scene(plain, network, workload, rng)
        assert scene.leader is old
        network.split([old.host], [node.host for node in scene.others(old)])
        isolated = time.monotonic()
        scene.wait_leader_besides(old)
        plain.wait(lambda: old.replication()["role"] != "leader", "leader that steps down")
        healed = time.monotonic()
        network.heal()
        scene.settle()
        events = workload.finish()
    assert [event for event in acknowledged(events) if isolated < event.began and event.ended < healed] == []
    assert lost_writes(plain, events) == []
