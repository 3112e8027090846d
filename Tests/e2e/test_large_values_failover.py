"""Values of up to a whole frame, written through failovers, a lost disk and slow syncs."""
import contextlib
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.cluster import Cluster
from rig.gray import gray_box
from rig.node import tool_ok
from rig.pagecache import needs_compiler
from rig.stress import kinds
from rig.waiting import ticks

WRITERS, KEYS = 4, 8
#: Incompressible and compressible bytes of a value.
SHAPES = [(kinds.HUGE, 0), (10, kinds.HUGE), (3 << 20, 5 << 20), (1 << 20, 0)]


def document(writer, version):
    noise, zeros = SHAPES[(writer + version) % len(SHAPES)]
    offset = writer * 1000 + version
    return {"_id": f"{writer}-{version % KEYS}", "n": version, "blob": kinds.noise()[offset:offset + noise] + bytes(zeros)}


@pytest.mark.soak
@pytest.mark.timeout(900)
@needs_compiler
@pytest.mark.parametrize(("options", "sync_milliseconds"), [((), 0), (("--memory", "256MiB"), 100)], ids=["defaults", "small-and-slow"])
def test_acknowledged_large_values_survive_failovers(tmp_path, options, sync_milliseconds):
    cluster = Cluster(tmp_path)
    for node in cluster.nodes:
        node.options = [*options, *node.options[node.options.index("--members"):]]
        node.env, knobs = gray_box(tmp_path, node.name)
        knobs[0] = sync_milliseconds
    acknowledged, stopping = [0] * WRITERS, threading.Event()

    def write(writer):
        for _ in ticks(900, every=0.05):
            if stopping.is_set():
                return
            with contextlib.suppress(OSError, wire.Closed), cluster.leader_wire(timeout=60) as connection:
                operations = [kinds.put(document(writer, acknowledged[writer]))]
                if connection.ask(wire.BATCH_WRITE, {"collection": "c", "operations": operations}).type == wire.SUCCESS:
                    acknowledged[writer] += 1

    def wait_for_writes():
        goals = [count + 6 for count in acknowledged]
        cluster.wait(lambda: all(count >= goal for count, goal in zip(acknowledged, goals, strict=True)), "writes", 200)

    def fail_over(loses_disk):
        wait_for_writes()
        failed = cluster.wait_leader()
        failed.kill()
        wait_for_writes()
        if loses_disk:
            shutil.rmtree(failed.data)
        failed.start()
        cluster.wait(failed.votes, "the former leader to vote", 200)
        cluster.wait_caught_up(failed, leader=cluster.wait_leader(), within=200)

    try:
        cluster.start()
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(write, writer) for writer in range(WRITERS)]
            try:
                for loses_disk in (False, True, False):
                    fail_over(loses_disk)
            finally:
                stopping.set()
            for writer in writers:
                writer.result()
        cluster.settle(cluster.wait_leader(), 200)
        for node in cluster.nodes:
            with node.wire(timeout=60) as connection:
                for writer, count in enumerate(acknowledged):
                    # The remaining key may hold a write whose outcome is unknown.
                    for version in range(count - KEYS + 1, count):
                        expected = document(writer, version)
                        found = connection.ok(wire.READ, {"collection": "c", "key": expected["_id"]})
                        assert (found["n"], found["blob"] == expected["blob"]) == (version, True)
        for node in cluster.nodes:
            assert node.stop(60) == 0
            tool_ok("check", str(node.data))
    finally:
        cluster.kill()
