"""All features together on two clusters under faults, against a model: see rig/features."""
import collections
import contextlib
import os
import time

import pytest

from rig.archive import moment
from rig.features import audit_trail
from rig.features.applications import Applications
from rig.features.deployment import Deployment
from rig.features.faults import Faults
from rig.features.site import CLUSTERS, OUTCOMES
from rig.network import Network
from rig.node import tool_ok
from rig.thirdparty import ETCD

SECONDS = int(os.environ.get("NEXA_FEATURES_SECONDS", "60"))
#: A shorter run has time for only some kinds of fault.
IS_FULL = SECONDS >= 300
WANTS_DIRECTORY = bool(ETCD) and os.environ.get("NEXA_FEATURES_DIRECTORY") != "0"


@pytest.fixture
def deployment(tmp_path):
    """Without the right to create network namespaces it runs on loopback, with neither partitions
    nor a directory."""
    with contextlib.ExitStack() as stack:
        network = None
        with contextlib.suppress(pytest.skip.Exception):
            network = stack.enter_context(Network())
        made = Deployment(tmp_path, network, has_directory=bool(network) and WANTS_DIRECTORY)
        stack.callback(made.kill)
        made.start()
        yield made


def listed(counts):
    return ", ".join(f"{count:,} {name}" for name, count in sorted(counts.items()))


@pytest.mark.timeout(SECONDS + 480)
def test_every_response_is_that_of_the_model(deployment, rng, report, request):
    end, applications = time.monotonic() + SECONDS, Applications(deployment.site, rng)
    request.addfinalizer(applications.kill)
    scenes = {name: Faults(deployment, name, applications, rng) for name in CLUSTERS}
    kinds, pending, faults = [fault.__name__ for fault in scenes[CLUSTERS[0]].kinds()], [], []

    def disturbed_moves():
        """Those during which a fault began."""
        moves = zip(applications.notes("moving"), applications.notes("moved"), strict=True)
        return sum(any(began["time"] < each < ended["time"] for _, each in faults) for began, ended in moves)

    def counted(kind):
        return collections.Counter(each["name"] for each in applications.notes(kind))

    while time.monotonic() < end or (IS_FULL and (len(faults) < len(kinds) or set(OUTCOMES) - set(counted("outcome")))):
        pending = pending or rng.sample(kinds, len(kinds))
        name, kind = rng.choice(CLUSTERS), pending.pop()
        leader = scenes[name].leader = scenes[name].cluster.wait_leader()
        victim = rng.choice([leader, leader, scenes[name].follower()])
        faults.append((kind, moment()))
        print(f"{moment()} {kind}: {victim.name} of {name}, while {leader.name} leads")
        scenes[name].inject(kind, victim)
    wait = scenes[CLUSTERS[0]].cluster.wait
    wait(lambda: applications.have_ended() or any(applications.notes("round")), "every kind of step", 200, every=0.2)
    applications.stop()
    wait(applications.have_ended, "the final checks", 200)
    for scene in scenes.values():
        scene.verify()
    for node in deployment.nodes:
        assert node.stop() == 0
        tool_ok("check", str(node.data))

    record_count = audit_trail.check(deployment, applications)
    steps, outcomes, injected = counted("step"), counted("outcome"), collections.Counter(kind for kind, _ in faults)
    report(f"all features, {'with' if deployment.etcd else 'without'} a directory: {steps.total():,} steps ({listed(steps)}) "
           f"through {len(faults)} faults ({listed(injected)}); {disturbed_moves()} moves met a fault; {record_count:,} audit records; "
           f"outcomes: {listed(outcomes)}")
    assert set(steps) == set(next(applications.notes("steps"))["names"]) and record_count
    assert {each["source"] for each in applications.notes("moved")} == set(CLUSTERS)
    if IS_FULL:
        assert set(injected) == set(kinds) and set(outcomes) == set(OUTCOMES) and "pymongo" in steps and disturbed_moves()
