"""All features together on a cluster under faults, against a model: see rig/features."""
import collections
import itertools
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from rig.archive import wait_restorable
from rig.node import BINARY, environment, tool_ok
from rig.scene import Scene, default_cluster
from rig.workload import SOURCES

SECONDS = int(os.environ.get("NEXA_FEATURES_SECONDS", "60"))
#: Of each application. The last is enough to train a vector index.
KEY_COUNTS = (60, 600, 11_000)


class Applications:
    """Processes, because the tests' environment has a published client of the same name as ours."""

    def __init__(self, cluster, repository, rng, directory):
        self.processes = {}
        for count in KEY_COUNTS:
            arguments = [",".join(node.address for node in cluster.nodes), repository.location, str(rng.getrandbits(32)), str(count)]
            with open(path := directory / f"application-{count}.log", "w") as log:
                self.processes[path] = subprocess.Popen(
                    [sys.executable, "-m", "rig.features.actor", *arguments], stdin=subprocess.PIPE, stdout=log, stderr=log, cwd=Path(__file__).parent,
                    env=environment({"PYTHONPATH": str(SOURCES), "NEXADB_BIN": str(BINARY.resolve())}))

    def output(self):
        return "".join(path.read_text() for path in self.processes)

    def have_ended(self):
        for path, process in self.processes.items():
            assert not process.poll(), f"{path}:\n{path.read_text()[-6000:]}"
        return all(process.returncode == 0 for process in self.processes.values())

    def has_progressed(self, since):
        """Whether each has reported progress a second or more after that monotonic time."""
        assert not self.have_ended()
        return all(time.time() - path.stat().st_mtime < time.monotonic() - since - 1 for path in self.processes)


@pytest.mark.timeout(SECONDS + 300)
def test_every_response_is_that_of_the_model(tmp_path, network, repository, rng, report, request):
    cluster = default_cluster(tmp_path, network)
    request.addfinalizer(cluster.kill)
    for node in cluster.nodes:
        # Little memory, so that flushes and compactions take part.
        node.env |= {"NEXADB_MEMORY": "128MiB", "NEXADB_BACKUP_REPOSITORY": repository.location, "NEXADB_ARCHIVE_INTERVAL": "500ms",
                     "NEXADB_BACKUP_INTERVAL": "1m"}
    wait_restorable(cluster.start()[0])
    end, applications = time.monotonic() + SECONDS, Applications(cluster, repository, rng, tmp_path)
    for process in applications.processes.values():
        request.addfinalizer(process.kill)
    scene, fault_count = Scene(cluster, network, applications, rng), 0
    faults = [scene.kill, scene.freeze, scene.partition, scene.restart_with_other_flags, scene.wipe]
    for fault in itertools.takewhile(lambda _: time.monotonic() < end, itertools.cycle(rng.sample(faults, len(faults)))):
        victim = rng.choice([scene.leader, scene.leader, scene.follower()])
        print(f"{time.strftime('%H:%M:%S')} {fault.__name__}: {victim.name}, while {scene.leader.name} leads")
        fault(victim)
        scene.settle()
        fault_count += 1
    cluster.wait(lambda: applications.have_ended() or "end of round" in applications.output(), "every kind of step", 200, every=0.2)
    for process in applications.processes.values():
        process.stdin.close()
    cluster.wait(applications.have_ended, "the final checks", 200)
    scene.verify()
    for node in cluster.nodes:
        assert node.stop() == 0
        tool_ok("check", str(node.data))
    steps = collections.Counter(line.split()[0] for line in applications.output().splitlines() if not line.startswith("loaded"))
    report(f"all features: {steps.total():,} steps, of which {steps['restore']} restores, through {fault_count} faults")
