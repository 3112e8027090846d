"""Both clients while nodes fail and restart: every acknowledged write exists exactly once."""

import asyncio
import os
import time

import pytest
from faces import FLAVOURS, client
from rig import cluster as rig_cluster
from rig.node import Node, tool
from write_load import Load

from nexadb import NexaClient

RESTARTS = int(os.environ.get("NEXA_CLIENT_RESTARTS", "20"))


class LoneNode(Node):
    """A node that keeps its port after a restart."""

    def __init__(self, data):
        super().__init__(data, "--memory", "64MiB", "--threads", "1")
        self.fixed_port = rig_cluster.free_ports(1)[0]

    def command(self):
        command = super().command()
        command[command.index("--port") + 1] = str(self.fixed_port)
        return command


def test_a_node_that_is_killed_again_and_again_loses_no_write_and_does_none_twice(tmp_path):
    node = LoneNode(tmp_path / "node")
    node.start()
    try:
        with Load("made", host="127.0.0.1", port=node.fixed_port, timeout_ms=20_000, server_selection_timeout_ms=20_000) as load:
            for _ in range(RESTARTS):
                load.wait(20)
                node.kill()
                node.start()
                load.wait(1)
            load.wait(20)
        assert not load.failures, load.failures[:3]
        with NexaClient(host="127.0.0.1", port=node.fixed_port) as db:
            load.judge(db.find("made"))
    finally:
        node.kill()


def test_switchovers_under_load_fail_no_write(make_cluster):
    cluster = make_cluster()
    hosts = ",".join(node.address for node in cluster.nodes)
    with Load("made", f"nexadb://{hosts}/?w=majority&timeoutMS=20000&serverSelectionTimeoutMS=15000") as load:
        load.wait(30)
        for heir in ("n2", "n3", "n1"):
            leader = cluster.wait_leader()
            # A majority does not need all nodes, so the next leader may not have found the current one yet.
            cluster.wait_followers(*[node for node in cluster.nodes if node is not leader], leader=leader)
            answer = tool("switchover", leader.address, "--to", heir, timeout=40)
            assert answer.returncode == 0, answer.stderr
            load.wait(30)
    assert not load.failures, load.failures[:3]
    with NexaClient(f"nexadb://{hosts}/") as db:
        load.judge(db.find("made"))


@pytest.mark.parametrize("how", ["killed", "frozen"])
def test_the_election_of_a_leader_loses_no_majority_write_and_does_none_twice(make_cluster, how):
    cluster = make_cluster()
    hosts = ",".join(node.address for node in cluster.nodes)
    with Load("made", f"nexadb://{hosts}/?w=majority&timeoutMS=20000&serverSelectionTimeoutMS=15000") as load:
        load.wait(50)
        old = cluster.wait_leader()
        old.kill() if how == "killed" else old.freeze()
        # A frozen leader sends no responses, so the next leader acknowledges all writes from now on, except for some in flight.
        load.wait(50, within=60)
    if how == "frozen":
        old.thaw()
    assert not load.failures, load.failures[:3]
    with NexaClient("nexadb://" + ",".join(node.address for node in cluster.nodes if node is not old)) as db:
        load.judge(db.find("made"))


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_reads_on_followers_see_what_the_client_wrote(make_cluster, flavour):
    cluster = make_cluster()
    hosts = ",".join(node.address for node in cluster.nodes)

    async def run():
        async with client(flavour, f"nexadb://{hosts}/?readPreference=secondary&localThresholdMS=2000") as db:
            served = set()
            db.add_listener(lambda event: served.add(event.address) if getattr(event, "operation", "") == "read" else None)
            for number in range(60):
                written = await db.create("seen", {"n": number})
                assert (await db.get("seen", written["_id"]))["n"] == number
            assert await db.count("seen") == 60
            leader = cluster.wait_leader()
            assert served
            assert ("127.0.0.1", leader.fixed_port) not in served, "a secondary read went to the leader"
            assert len(served) == 2, "reads are not spread"

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_follower_alone_in_the_address_leads_to_the_leader(make_cluster, flavour):
    cluster = make_cluster()

    async def run():
        async with client(flavour, f"nexadb://{cluster[1].address}/") as db:
            await db.create("found", {"n": 1})
            assert await db.count("found") == 1

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_client_that_was_given_only_the_leader_finds_the_next_one(make_cluster, flavour):
    cluster = make_cluster()

    async def run():
        old = cluster.wait_leader()
        async with client(flavour, f"nexadb://{old.address}/?w=majority&timeoutMS=20000&serverSelectionTimeoutMS=15000") as db:
            await db.create("found", {"n": 1})
            servers = (db.inner if flavour == "sync" else db)._engine.topology.servers
            deadline = time.monotonic() + 20
            while len(servers) < 3:
                assert time.monotonic() < deadline, f"only {list(servers)} are known"
                await asyncio.sleep(0.01)
            old.kill()
            await db.create("found", {"n": 2})
            assert await db.count("found") == 2

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_position_makes_another_client_see_what_was_written(make_cluster, flavour):
    cluster = make_cluster()
    hosts = ",".join(node.address for node in cluster.nodes)

    async def run():
        async with client(flavour, f"nexadb://{hosts}/") as one, client(flavour, f"nexadb://{hosts}/?readPreference=secondary") as other:
            for number in range(20):
                written = await one.create("seen", {"n": number})
                target = other.inner if flavour == "sync" else other
                target.position = one.position
                assert await other.get("seen", written["_id"]) is not None

    asyncio.run(run())
