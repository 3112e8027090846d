"""A migration under random writes and DDL, with kills of the command and a failover on each side."""

import os
import re
import time

import pytest
from comparison import assert_same, connect
from rig import wire
from rig.waiting import wait_until
from workload import CHOSEN, OTHER, Workload, load

IS_SOAK = os.environ.get("NEXA_SOAK") == "1"
COUNT, KILL_COUNT, PATIENCE = (1_000_000, 12, 900) if IS_SOAK else (12_000, 3, 120)
PROGRESS = r"^(\w+).* changes?, .* lag"


@pytest.mark.timeout(3 * PATIENCE)
def test_every_value_and_type_is_equal_after_kills_and_failovers(make_replica_set, make_cluster, start, rng):
    mongodb, cluster = make_replica_set(3), make_cluster(3, "--memory", "256MiB")
    load(mongodb.client, rng, COUNT)
    arguments = ["--from", mongodb.uri, "--to", "nexadb://" + ",".join(node.address for node in cluster.nodes), *CHOSEN]
    failovers = dict(zip(rng.sample([1, 2], 2), (mongodb.failover, cluster.failover), strict=True))
    states, peak = [], 0
    with Workload(mongodb.client, rng.random(), COUNT) as workload:
        for number in range(KILL_COUNT):
            tool = start(*arguments, *["--change-stream"] * (number % 3 == 0)).says(PROGRESS, PATIENCE)
            workload.begin_ddl()
            if number in failovers:
                failovers[number]()
                tool.says(PROGRESS, PATIENCE, after=len(tool.output))
            time.sleep(rng.uniform(0, 4 if IS_SOAK else 0.3))
            if IS_SOAK and number == KILL_COUNT - 1:
                tool.says("^verif", PATIENCE)
            assert tool.process.poll() is None, tool.output
            peak = max(peak, tool.peak_bytes())
            tool.kill()
            states.append(re.findall(PROGRESS, tool.output, re.MULTILINE)[-1])
        follower = start(*arguments).says("^verified", PATIENCE)
        wait_until(lambda: workload.kinds <= workload.done.keys(), lambda: f"{workload.kinds - workload.done.keys()}: {workload.failures}")
    mongodb.wait_healthy()
    # The workload may have dropped a database last, and --finish refuses a name that matches nothing.
    for name in CHOSEN:
        mongodb.client[name].last.insert_one({})
    assert "safe to switch" in start(*arguments, "--finish").exits(0, PATIENCE)
    follower.exits(5)

    print("\ncomparing", flush=True)
    leader = cluster.wait_leader()
    count = sum(assert_same(mongodb.client[name], leader) for name in CHOSEN)
    print(f"{count:,} equal documents; killed while {states}; at most {peak >> 20} MiB; {dict(workload.done)}")
    assert count > 0.98 * COUNT
    with connect(leader, "shop") as link:
        assert OTHER not in link.ok(wire.LIST_DATABASES)["databases"]
    assert not IS_SOAK or states.count("copying") > 1
    assert peak < 256 << 20
    mongodb.kill()
