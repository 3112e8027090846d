"""Keyless inserts and `$inc` operations on ingest channels give exact totals through kills of the
writers, zombie writers and failovers.

Each client's test program writes its own channel on one cluster. The quick size runs Python's and
the full size all six; NEXA_CHANNEL_CLIENTS=go,rust chooses others.
"""
import os
import random
import signal
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.channel_programs import TOOLCHAINS, command_of, why_unavailable
from rig.node import environment
from rig.plain import connect
from rig.scale import IS_SOAK, scaled
from rig.waiting import wait_until

CLIENTS = os.environ.get("NEXA_CHANNEL_CLIENTS", ",".join(TOOLCHAINS) if IS_SOAK else "python").split(",")
KILLS = scaled(10, 100, "NEXA_CHANNEL_KILLS")
FAILOVERS = scaled(2, 20, "NEXA_CHANNEL_FAILOVERS")
#: A writer ends this many records after the committed offset, which bounds the data.
STEP = 4000
#: Long enough for a writer that is stopped while the others start on a busy machine.
OPTIONS = "timeoutMS=120000&serverSelectionTimeoutMS=120000"


class Writer:
    """One run of a test program."""

    def __init__(self, command, count, log):
        self.count, self.log = count, log
        with open(log, "w") as output:
            self.process = subprocess.Popen([*command, str(count)], stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment())

    def lines(self):
        return self.log.read_text().split("\n")[:-1]

    def describe(self):
        return f"{self.log.name} (exit status {self.process.poll()}):\n{self.log.read_text()[-3000:]}"

    def until(self, condition, what):
        def check():
            has_failed = self.process.poll() not in (None, 0)
            assert not has_failed, self.describe()
            return condition()
        return wait_until(check, lambda: f"{what} of {self.describe()}", within=120, every=0.005)

    def opened(self):
        return int(self.until(lambda: [line for line in self.lines() if line.startswith("opened ")], "the offset")[0].split()[1])

    def is_writing(self):
        return self.process.poll() is None and "done" not in self.lines()

    def expect(self, status, word):
        wait_until(lambda: self.process.poll() is not None, self.describe, within=150)
        assert self.process.returncode == status and word in self.lines(), self.describe()

    def kill(self):
        """Returns whether it had not finished."""
        self.process.kill()
        assert self.process.wait() in (0, -signal.SIGKILL), self.describe()
        return "done" not in self.lines()


class Source:
    """The successive writers of one channel."""

    def __init__(self, name, uri, directory, seed):
        self.name, self.directory, self.rng = name, directory, random.Random(seed)
        self.command = [*command_of(name), "write", uri, name]
        self.writers = []
        #: The end of the last writer that finished.
        self.acknowledged = 0
        self.kills = self.failovers = 0

    def offset(self, link):
        channels = link.ok(wire.LIST_CHANNELS, collection="events")["channels"]
        return next((int(each["source_offset"] or 0) for each in channels if each["name"] == self.name), 0)

    def spawn(self, count):
        self.writers.append(Writer(self.command, count, self.directory / f"{self.name}-{len(self.writers)}.log"))
        return self.writers[-1]

    def start(self, leader, step=STEP):
        """Returns a writer that has committed a batch."""
        with connect(leader) as link:
            writer = self.spawn(self.offset(link) + step)
            opened = writer.opened()
            assert opened >= self.acknowledged, f"acknowledged batches were lost: {writer.describe()}"
            writer.until(lambda: self.offset(link) > opened, "progress")
        return writer

    def finish(self):
        self.writers[-1].expect(0, "done")
        self.acknowledged = self.writers[-1].count

    def kill_until(self, leader, kills):
        while self.kills < kills:
            writer = self.start(leader)
            time.sleep(self.rng.uniform(0, 0.03))
            self.kills += writer.kill()

    def make_zombie(self, leader):
        # It cannot finish before it is stopped, so it has batches left to send when it continues.
        zombie = self.start(leader, step=100 * STEP)
        zombie.process.send_signal(signal.SIGSTOP)
        self.start(leader)
        zombie.process.send_signal(signal.SIGCONT)
        zombie.expect(3, "fenced")
        self.finish()


def in_parallel(sources, work):
    with ThreadPoolExecutor(len(sources)) as pool:
        list(pool.map(work, sources))


def fail_over(members, sources, rng, kills_writers):
    """Kills the leader while every source writes. The writers have to finish, or their successors,
    which start during the election."""
    old = members.wait_leader()
    # Each is stopped after its first batches, or fast programs would finish before slow ones start.
    in_parallel(sources, lambda source: source.start(old).process.send_signal(signal.SIGSTOP))
    for source in sources:
        source.writers[-1].process.send_signal(signal.SIGCONT)
    time.sleep(rng.uniform(0, 0.03))
    old.kill()
    for source in sources:
        source.failovers += source.writers[-1].is_writing()
    if kills_writers:
        for source in sources:
            source.writers[-1].kill()
            source.spawn(source.writers[-1].count)
    new = members.wait_leader()
    old.start()
    for source in sources:
        source.finish()
    members.wait_followers(*[node for node in members.nodes if node is not new], leader=new)


def scan(link, collection):
    page = True
    while page:
        response = link.ok(wire.QUERY, collection=collection, limit=10_000, page=page)
        yield from response["documents"]
        page = response.get("next")


def assert_exact(node, counts):
    """Every 50th record has an item that fails, so none of its items may be written."""
    with connect(node) as link:
        seen = {name: Counter() for name in counts}
        for event in scan(link, "events"):
            seen[event["channel"]][event["n"]] += 1
        for name, count in counts.items():
            wrong = [(n, seen[name][n]) for n in range(1, count + 1) if seen[name][n] != (1 if n % 50 else 0)]
            assert not wrong, f"{len(wrong)} events of {name} have the wrong number of copies on {node.name}; the first: {wrong[:10]}"
            assert len(seen[name]) == count - count // 50

        totals = {f"{name}-{rest}": sum(n for n in range(rest, count + 1, 7) if n % 50) for name, count in counts.items() for rest in range(7)}
        assert {each["_id"]: each["sum"] for each in scan(link, "totals")} == totals

        letters = list(scan(link, "rejects"))
        assert Counter(each["channel"] for each in letters) == {name: count // 50 for name, count in counts.items()}
        assert {each["record"][each["index"]]["key"] for each in letters} == {"absent"}
        for name, count in counts.items():
            assert sorted(each["record"][0]["data"]["n"] for each in letters if each["channel"] == name) == list(range(50, count + 1, 50))

        channels = link.ok(wire.LIST_CHANNELS, collection="events")["channels"]
        assert {each["name"]: (each["source_offset"], each["written"], each["rejected"]) for each in channels} == \
            {name: (str(count), 2 * (count - count // 50), count // 50) for name, count in counts.items()}


@pytest.mark.timeout(scaled(300, 1650))
def test_totals_are_exact_through_kills_zombies_and_failovers(cluster, tmp_path, rng, report):
    missing = {name: reason for name in CLIENTS if (reason := why_unavailable(name))}
    if len(missing) == len(CLIENTS):
        pytest.skip("; ".join(missing.values()))
    for name, reason in missing.items():
        report(f"channel kills: skipped {name}, because {reason}")
    members = cluster(3)
    with connect(members[0]) as link:
        link.ok(wire.CREATE_COLLECTION, collection="events")
    uri = f"nexadb://{','.join(node.address for node in members.nodes)}/?{OPTIONS}"
    sources = [Source(name, uri, tmp_path, rng.random()) for name in CLIENTS if name not in missing]

    zombie_round, rounds = rng.randrange(FAILOVERS), 0
    try:
        # A failover counts only for the writers that it interrupts.
        while min(source.failovers for source in sources) < FAILOVERS:
            leader = members.wait_leader()
            in_parallel(sources, lambda source: source.kill_until(leader, min(KILLS, KILLS * (rounds + 1) // FAILOVERS)))
            if rounds == zombie_round:
                in_parallel(sources, lambda source: source.make_zombie(leader))
            fail_over(members, sources, rng, kills_writers=rounds % 4 == 1)
            rounds += 1
    finally:
        for writer in (writer for source in sources for writer in source.writers):
            writer.process.kill()
            writer.process.wait()

    members.settle(members.wait_leader())
    for node in members.nodes:
        assert_exact(node, {source.name: source.acknowledged for source in sources})
    for source in sources:
        report(f"channel kills: {source.name} ingested {source.acknowledged:,} records exactly once through {source.kills} kills, "
               f"a zombie and {source.failovers} failovers")
