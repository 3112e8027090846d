"""Host names that resolve slowly or move. A mock resolver answers, so no query leaves the machine."""

import asyncio
import collections
import socket
import threading
import time

import pytest
from faces import FLAVOURS, client, until

from nexadb import ServerSelectionError

pytestmark = pytest.mark.parametrize("flavour", FLAVOURS)


class Names:
    """The lookup of a name under `.test` hangs while it is not in `addresses`."""

    def __init__(self):
        self.addresses, self.lookups = {}, collections.Counter()
        self.real, self.is_over = socket.getaddrinfo, threading.Event()

    def getaddrinfo(self, host, *arguments, **options):
        if not host.endswith(".test"):
            return self.real(host, *arguments, **options)
        self.lookups[host] += 1
        while host not in self.addresses:
            if self.is_over.wait(0.005):
                raise socket.gaierror(socket.EAI_AGAIN, "no response")
        return [each for address in self.addresses[host] for each in self.real(address, *arguments, **options)]


@pytest.fixture
def names(monkeypatch):
    mock = Names()
    monkeypatch.setattr(socket, "getaddrinfo", mock.getaddrinfo)
    yield mock
    mock.is_over.set()
    until(lambda: all(each.name != "nexadb-resolve" for each in threading.enumerate()))


def test_a_lookup_that_hangs_outlasts_no_timeout_and_is_not_repeated(node, names, flavour):
    async def run():
        async with client(flavour, f"nexadb://stuck.test:{node.port}?connectTimeoutMS=50&serverSelectionTimeoutMS=500") as db:
            with pytest.raises(ServerSelectionError, match=r"stuck\.test"):
                await db.ping()

    asyncio.run(run())
    assert names.lookups == {"stuck.test": 1}


def test_a_name_is_followed_to_its_new_address(node, names, flavour):
    async def run():
        async with client(flavour, f"nexadb://db.test:{node.port}?serverSelectionTimeoutMS=20000") as db:
            names.addresses["db.test"] = ["127.0.0.2"]
            with pytest.raises(ServerSelectionError):
                await db.count("c", timeout_ms=300)
            names.addresses["db.test"] = ["127.0.0.2", "127.0.0.1"]
            await db.ping()

    asyncio.run(run())


def test_a_lookup_that_hangs_delays_neither_reads_nor_a_failover(make_cluster, names, flavour):
    cluster = make_cluster(3, "--failover-timeout", "1s")
    names.addresses["db.test"] = ["127.0.0.1"]
    port = cluster[0].port

    async def run():
        async with client(flavour, f"nexadb://stuck.test:{port},db.test:{port}?connectTimeoutMS=0&serverSelectionTimeoutMS=30000") as db:
            await db.create("c", {"_id": "k"})
            started = time.monotonic()
            for _ in range(20):
                await db.get("c", "k", read_preference="secondary")
            assert time.monotonic() - started < 15, "each read waited for the name"
            del names.addresses["db.test"]
            cluster[0].kill()
            await db.create("c", {"_id": "after"})

    asyncio.run(run())


def test_a_member_is_found_after_a_seed_has_stopped_leading_to_it(make_cluster, names, flavour):
    """At first the seed and the leader's own address lead to the same node."""
    cluster = make_cluster()
    leader = cluster[0]
    names.addresses["db.test"] = ["127.0.0.1"]

    async def run():
        async with client(flavour, f"nexadb://db.test:{leader.port}?serverSelectionTimeoutMS=20000") as db:
            for each in cluster.nodes:
                await db.get("c", "k", read_preference="secondary")
                await db.list_operations(node=each.address)
            names.addresses["db.test"] = ["127.0.0.2"]
            for connection in list(db._runner.pool._made):
                connection.close()
            await db.create("c", {"_id": "k"})

    asyncio.run(run())
