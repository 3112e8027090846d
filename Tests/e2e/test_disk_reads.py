"""Reads beyond memory: how many are in flight on a node with two workers, and what executes them."""
import contextlib
import shutil

import pytest

from rig import pagecache, wire
from rig.faults import without_system_call
from rig.node import metric
from rig.slow_disk import COUNT, KEYS, SPILL_READ, SPILL_WRITE
from rig.waiting import wait_until


def release_at(disk, count: int):
    try:
        wait_until(lambda: disk[1] >= count, f"{count} reads in flight")
    finally:
        disk[0] = 0


@pagecache.needs_compiler
@pytest.mark.parametrize("message, fields", [
    (wire.READ, lambda key: {"key": key}),
    (wire.UPDATE, lambda key: {"key": key, "updates": {"seen": True}}),
    (wire.QUERY, lambda key: {"filters": {"_id": key}})], ids=["read", "update", "query"])
def test_each_of_64_clients_has_a_read_in_flight(slow, message, fields):
    node, disk = slow
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(node.wire()) for _ in KEYS]
        disk[0] = 1
        for link, key in zip(links, KEYS, strict=True):
            link.send(message, {"collection": "c", **fields(key)})
        # Updates whose keys share a latch wait for each other, and keep their workers meanwhile.
        release_at(disk, 8 if message == wire.UPDATE else len(KEYS))
        for link, key in zip(links, KEYS, strict=True):
            answer = link.recv()
            assert answer.type == wire.SUCCESS and key in str(answer.value)
    assert node.stop() == 0


@pagecache.needs_compiler
@pytest.mark.parametrize("has_ids", [False, True])
def test_pipelined_reads_are_in_flight_together(slow, has_ids):
    node, disk = slow
    with node.wire() as link:
        disk[0] = 1
        link.raw(b"".join(wire.request(wire.READ, {"collection": "c", "key": key}, request_id=n + 1 if has_ids else None)
                          for n, key in enumerate(KEYS)))
        release_at(disk, 32)
        found = [link.recv().value["_id"] for _ in KEYS]
        assert (sorted(found) if has_ids else found) == KEYS


@pagecache.needs_compiler
@pytest.mark.parametrize("held", [SPILL_READ, SPILL_WRITE], ids=["read", "write"])
def test_a_scan_runs_while_every_worker_waits_for_a_temporary_file(slow, held):
    node, disk = slow
    # 1,800 groups of 100 kB exceed the 160 MiB that one request gets before it spills.
    pipeline = [{"$limit": 1_800}, {"$group": {"_id": "$n", "text": {"$last": "x" * 100_000}}}, {"$count": "n"}]
    with node.wire(timeout=60) as first, node.wire(timeout=60) as second, node.wire() as scanner:
        disk[0] = held
        try:
            for link in (first, second):
                link.send(wire.AGGREGATE, {"collection": "c", "pipeline": pipeline})
            wait_until(lambda: disk[1] >= 2, "both requests wait for the disk")
            counting = [{"$match": {"n": {"$gte": 0}}}, {"$count": "n"}]
            assert scanner.ok(wire.AGGREGATE, collection="c", pipeline=counting) == [{"n": COUNT}]
        finally:
            disk[0] = 0
        assert first.recv().value == second.recv().value == [{"n": 1_800}]


@pytest.mark.parametrize("denied", [None, "io_uring_setup", "io_uring_enter"])
def test_a_node_names_its_read_method_and_falls_back_to_threads(loaded, make_node, tmp_path, denied):
    shutil.copytree(loaded, tmp_path / "node")
    node = make_node("node", wrapper=without_system_call(denied) if denied else None).start()
    with node.wire() as link:
        # A table that is not open yet takes the request off the event loop, as a miss does.
        found = link.ask(wire.MULTI_READ, {"collection": "c", "keys": KEYS}).value
    assert [document["_id"] for document in found] == KEYS
    assert metric(node, "nexadb_engine_read_batch_blocks_total") >= len(KEYS) // 2
    assert metric(node, "nexadb_engine_read_batch_failures_total") == 0
    method = "threads" if metric(node, 'nexadb_engine_read_method{method="threads"}') else "io_uring"
    assert f"disk_reads={method}" in node.output()
    assert method == "threads" or not denied
    assert node.stop() == 0
