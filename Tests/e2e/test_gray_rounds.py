"""Rounds of one or two faults at a time, with default settings and an official client.

Every round leaves a healthy majority. So nothing may be lost, writes have to resume, and read
replicas have to follow a new leader, within the bounds of docs/operating/failover.md; a leader
without a fault has to stay. NEXA_GRAY_ROUNDS sets the number of rounds.
"""
import collections
import contextlib
import random
import statistics
import threading
import time

import pytest

from rig import wire
from rig.cluster import create, ids
from rig.faults import fill_up
from rig.gray import STALL_SECONDS, GrayCluster, Writer, count
from rig.pagecache import needs_compiler
from rig.proxy import Proxy
from rig.scale import scaled
from rig.waiting import ticks

ROUNDS = scaled(10, 100, "NEXA_GRAY_ROUNDS")
WRITES_RESUME_SECONDS, REPLICAS_FOLLOW_SECONDS = 10, 2
#: Longer than every timeout that could cause an election.
ROUND_SECONDS = 6
DAY = 86_400


@contextlib.contextmanager
def killed(c, node):
    node.kill()
    yield
    node.start()


@contextlib.contextmanager
def frozen(c, node):
    node.freeze()
    yield
    node.thaw()


@contextlib.contextmanager
def isolated(c, node):
    ways = c.ways(node, c.proxy.rng.choice(["both", "in", "out"]))
    c.proxy.hold(*ways)
    yield
    c.proxy.free(*ways)


@contextlib.contextmanager
def delayed_syncs(c, nodes, seconds):
    for node in nodes:
        c.delay_syncs(node, seconds)
    yield
    for node in nodes:
        c.delay_syncs(node, 0)


def stalled_disk(c, node):
    return delayed_syncs(c, [node], STALL_SECONDS)


def slow_disk(c, node):
    return delayed_syncs(c, [node], c.proxy.rng.choice([0.3, 0.6, 1.5]))


def equally_slow_disks(c, _):
    return delayed_syncs(c, c.members, 0.15)


@contextlib.contextmanager
def full_disk(c, node):
    """Another program takes all space, and then whatever the node frees, until the node says so."""
    fillers = []

    def stays_full():
        fillers.append(node.data.parent / f"filler{len(fillers)}")
        fill_up(fillers[-1], leaving=0)
        return all("the disk is full" in node.http("/health")[1] for _ in ticks(1.5, every=0.5))

    c.wait(stays_full, "a full disk", every=0.5)
    yield
    for filler in fillers:
        filler.unlink()


@contextlib.contextmanager
def wrong_clock(c, node):
    c.skew_clock(node, c.proxy.rng.choice([3 * DAY, -3 * DAY]))
    yield
    c.skew_clock(node, 0)


@contextlib.contextmanager
def slow_link(c, node):
    """One record takes longer than any timeout to reach the node."""
    ways = c.ways(node, "in")
    for way in ways:
        way.bytes_per_second = 500_000
    with c.leader_wire() as link:
        create(link, "scratch", str(time.time_ns()), pad=random.Random(1).randbytes(3_000_000), options={"w": 1})
    yield
    for way in ways:
        way.bytes_per_second = None


@contextlib.contextmanager
def crowded(c, node):
    """Idle clients hold every connection that the node accepts."""
    with contextlib.ExitStack() as held:
        with contextlib.suppress(OSError, wire.Closed):
            while held.enter_context(node.wire(timeout=2)).ask(wire.PING, {}).type == wire.PONG:
                pass
        yield


@contextlib.contextmanager
def bulk_ingest(c, _):
    """As fast as the first leader takes it, and for at most as much as the disks hold."""
    is_over = threading.Event()
    documents = [{"n": n, "pad": random.randbytes(100)} for n in range(2000)]

    def ingest(link):
        with contextlib.suppress(OSError, wire.Closed), link:
            for _ in range(300):
                if is_over.is_set() or link.ask(wire.BATCH_WRITE, {"collection": "scratch", "documents": documents}).type != wire.SUCCESS:
                    break

    threads = [threading.Thread(target=ingest, args=(c.leader_wire(timeout=5),)) for _ in range(2)]
    for thread in threads:
        thread.start()
    yield
    is_over.set()
    for thread in threads:
        thread.join()


#: These make a member unhealthy, so there is at most one in a round.
FAILURES = [killed, frozen, isolated, stalled_disk, slow_disk, full_disk]
NUISANCES = [wrong_clock, slow_link, crowded, bulk_ingest, equally_slow_disks]


def draw(rng, c, leader):
    """The faults of a round with their nodes, the failure last."""
    followers = [node for node in c.members if node is not leader]
    failure, nuisance = rng.choice(FAILURES), rng.choice(NUISANCES)
    victim = leader if rng.random() < 0.7 else rng.choice(followers)
    # A slow link belongs to the failed follower or to a replica, or the majority would not be healthy.
    target = {slow_link: c.replicas[0] if victim is leader else victim, crowded: c.replicas[1] if victim is leader else victim}
    faults = [(nuisance, target.get(nuisance, rng.choice(c.members))), (failure, victim)]
    if nuisance is equally_slow_disks and failure in (slow_disk, stalled_disk):
        return faults[1:]
    if rng.random() < 0.5:
        return faults
    return faults[1:] if rng.random() < 0.6 else [(nuisance, rng.choice(followers if nuisance in target else c.members))]


def play(c, writer, faults, leader):
    """Returns the longest gap between writes, and how long each replica took to follow a new leader."""
    failed = [node for fault, node in faults if fault in FAILURES]
    healthy = [node for node in c.members if node not in failed]
    replicas = [node for node in c.replicas if (slow_link, node) not in faults and (crowded, node) not in faults]
    epoch, elected, new, followed = leader.replication()["epoch"], None, None, {}
    with contextlib.ExitStack() as injected:
        for fault, node in faults:
            began = time.monotonic()
            injected.enter_context(fault(c, node))
        for _ in ticks(3 * WRITES_RESUME_SECONDS, every=0.05):
            if leader in failed and not new and (new := c.leader_among(healthy)):
                elected = time.monotonic()
            for replica in replicas if new else ():
                with contextlib.suppress(OSError, wire.Closed):
                    state = replica.replication()
                    if state["streaming"] and state["epoch"] > epoch:
                        followed.setdefault(replica.name, time.monotonic() - elected)
            is_replaced = new and len(followed) == len(replicas) and writer.count_since(elected) > 1
            if is_replaced if leader in failed else time.monotonic() > began + ROUND_SECONDS:
                break
        else:
            raise AssertionError("\n".join(["the failed leader was not replaced", *c.tails()]))
        gap = writer.longest_gap(began)
        if leader not in failed:
            assert leader.replication()["promised_epoch"] == epoch and leader.takes_writes(), "\n".join(["a false election", *c.tails()])
    return gap, list(followed.values())


@pytest.mark.soak
@pytest.mark.exclusive
@pytest.mark.timeout(60 * ROUNDS + 120)
@needs_compiler
def test_rounds_of_gray_failures(tmp_path, make_disk, rng, report):
    c = GrayCluster(tmp_path, Proxy(rng))
    for node in c.nodes:
        node.data = make_disk(f"{node.name}-disk", 2048) / "data"
        # `crowded` reaches this limit; the default of max-connections needs more descriptors than a test has.
        node.descriptor_limit = 512
    gaps, lags = [], []
    try:
        with c.start().leader_wire() as link:
            create(link, "sessions", "live")
            index = {"collection": "sessions", "keys": "_created_at", "expire_after": DAY}
            assert link.ask(wire.CREATE_INDEX, index).type == wire.SUCCESS
        with Writer(c.uri) as writer:
            c.wait(lambda: writer.acknowledged, "a first write")
            for number in range(ROUNDS):
                leader = c.wait_leader()
                faults = draw(rng, c, leader)
                name = f"round {number}, {leader.name} leads: " + " and ".join(f"{f.__name__} {node.name}" for f, node in faults)
                print(name, end=": ", flush=True)
                gap, followed = play(c, writer, faults, leader)
                print(f"gap {gap:.1f} s, replicas {[round(lag, 2) for lag in followed]}", flush=True)
                assert gap < WRITES_RESUME_SECONDS and all(lag < REPLICAS_FOLLOW_SECONDS for lag in followed), "\n".join([name, *c.tails()])
                gaps.append(gap)
                lags += followed
                c.wait(lambda: all(node.http("/health")[0] == 200 for node in c.nodes), "health", within=120)
                with c.wait(c.leader_wire, "a leader") as link:
                    link.ask(wire.DROP_COLLECTION, {"collection": "scratch"})
                c.settle(c.wait_leader())
        c.settle(c.wait_leader())
        for node in c.nodes:
            assert set(ids(node, "numbers")) >= {key for key, _ in writer.acknowledged}, f"{node.name} has lost a write"
            assert count(node, "sessions") == 1
    finally:
        c.kill()
        c.proxy.close()
    errors = dict(collections.Counter(writer.errors))
    report(f"{ROUNDS} rounds: {len(writer.acknowledged)} writes, errors {errors}; longest gap {max(gaps):.1f} s "
           f"(median {statistics.median(gaps):.1f}); replicas followed within {max(lags, default=0):.2f} s")
