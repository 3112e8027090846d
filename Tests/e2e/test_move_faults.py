"""A database moves back and forth between two clusters of a directory under load, with a fault at a step of each move.

`make test-all` makes one move for each kind of fault. `make soak` makes 280: every fault before and
after every step, in rounds on new clusters, since the workload keeps adding collections.
"""
import base64
import collections
import contextlib
import itertools
import json
import os
import signal
import subprocess
import time
from pathlib import Path

import pytest

from rig import append_workload, move_workload, pagecache, wire
from rig.append_workload import INDEX_KEYS, INDEXED, Attempt
from rig.list_append import COMMITTED, Transaction, check
from rig.move_workload import ACCOUNTS, BALANCE, COUNTERS, ROLES, Step
from rig.moves import image
from rig.node import BINARY, DIRECT, environment
from rig.scale import IS_SOAK
from rig.scene import default_cluster
from rig.thirdparty import ETCD, EtcdMember
from rig.workload import Workload

CUTOVER = ("MOVE_OUT_FENCE", "MOVE_IN_READY", "MOVE_OUT_RELEASE", "ADOPT_DATABASE")
STEPS = ("MOVE_OUT_BEGIN", "MOVE_IN_BEGIN", "MOVE_OUT_SCHEMA", "MOVE_IN_SCHEMA", "MOVE_OUT_SCAN", "MOVE_OUT_LOG", "MOVE_IN_WRITE",
         "MOVE_IN_INDEXES", "MOVE_IN_HASH", *CUTOVER, "MOVE_CONFIRM")
FAULTS = ["kill the mover", "kill the mover and abort", "outrun the mover", "partition the mover",
          "kill the source", "kill the target", "partition the source", "partition the target", "kill etcd", "partition etcd"]
MOMENTS = list(itertools.product(STEPS, (False, True)))


class Appends(Workload):
    program, event = append_workload.__file__, Attempt


class Others(Workload):
    program, event = move_workload.__file__, Step

    def has_progressed(self, since):
        assert self.process.poll() is None, "the workload has ended"
        recent = list(itertools.takewhile(lambda step: step.ended > since, reversed(self.events())))
        assert not [step for step in recent if step.error]
        return len({step.role for step in recent if step.began > since}) == len(ROLES)


class Scene:
    def __init__(self, directory, network, clusters, etcd, workload):
        self.etcd = etcd
        self.network, self.workload, self.host = network, workload, network.add_host()
        self.source, self.target = clusters
        self.library, self.movers = directory / "stepstop.so", []
        subprocess.run([pagecache.COMPILER, "-shared", "-fPIC", "-Wall", "-Werror", "-o", self.library,
                        Path(pagecache.__file__).with_name("stepstop.c")], check=True)

    def start(self, *arguments, **env):
        source, target = self.source.wait_leader(), ",".join(node.address for node in self.target.nodes)
        self.movers.append(subprocess.Popen(
            [*self.host.prefix, BINARY, "move", "shop", "--host", source.address, "--to", target, "--timeout", "5", *arguments],
            env=environment(env), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        return self.movers[-1]

    def finish(self, mover, *codes):
        output = mover.communicate(timeout=120)[0]
        print(output, end="")
        assert mover.returncode in (codes or (0,)), output
        return mover.returncode

    def wait_progress(self):
        since = time.monotonic()
        self.source.wait(lambda: self.workload.has_progressed(since), "progress of the workload")

    def move(self, fault, step, is_after):
        mover = self.start(LD_PRELOAD=str(self.library), STOP_TYPE=str(getattr(wire, step)), **({"STOP_AFTER": "1"} if is_after else {}))
        assert os.waitid(os.P_PID, mover.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT).si_code == os.CLD_STOPPED, mover.communicate()[0]
        if "mover" in fault:
            self.disturb_mover(fault, mover)
        elif "etcd" in fault:
            self.disturb_etcd(fault, mover)
        else:
            self.disturb_leader(fault, mover)
        for cluster in (self.source, self.target):
            cluster.wait(lambda: (leader := cluster.leader()) and all(node is leader or node.votes() for node in cluster.nodes), "a whole cluster")
            cluster.settle(cluster.wait_leader())
        self.source, self.target = self.target, self.source
        self.wait_progress()
        self.source.wait(lambda: self.listed_cluster() == self.source.wait_leader().replication()["cluster_id"], "the owner's entry in etcd")

    def listed_cluster(self):
        body = json.dumps({"key": base64.b64encode(b"/nexadb/default/directory/databases/shop").decode()}).encode()
        with contextlib.suppress(OSError), DIRECT.open(f"http://{self.etcd.ip}:2379/v3/kv/range", body, timeout=5) as response:
            return json.loads(base64.b64decode(json.load(response)["kvs"][0]["value"]))["cluster"]

    def disturb_etcd(self, fault, mover):
        """The move completes without it, and the application continues."""
        if "kill" in fault:
            self.etcd.kill()
        else:
            self.network.split([self.etcd.host], [self.host, *(node.host for node in self.source.nodes + self.target.nodes)])
        mover.send_signal(signal.SIGCONT)
        self.finish(mover)
        self.wait_progress()
        self.network.heal()
        if not self.etcd.alive:
            self.etcd.spawn()

    def disturb_mover(self, fault, mover):
        """The database must get an owner without it."""
        if fault == "partition the mover":
            self.network.split([self.host], [node.host for node in self.source.nodes + self.target.nodes])
            mover.send_signal(signal.SIGCONT)
            self.wait_progress()
            self.network.heal()
            self.finish(mover)
        elif fault == "outrun the mover":
            self.finish(self.start())
            mover.send_signal(signal.SIGCONT)
            self.finish(mover, 0, 4)
        else:
            mover.kill()
            mover.communicate()
            self.wait_progress()
            if "abort" in fault:
                self.finish(self.start("--abort"), 0, 4)
            self.finish(self.start())

    def disturb_leader(self, fault, mover):
        """The same mover must complete the move."""
        cluster = self.source if "source" in fault else self.target
        leader = cluster.wait_leader()
        if "kill" in fault:
            leader.kill()
        else:
            self.network.split([leader.host], [self.host, self.etcd.host, *(node.host for node in self.source.nodes + self.target.nodes if node is not leader)])
        mover.send_signal(signal.SIGCONT)
        self.finish(mover)
        self.network.heal()
        if not leader.alive:
            leader.start()


def populate(link):
    link.connect(database="shop", dialect="plain")
    link.insert("accounts", [{"_id": number, "balance": BALANCE} for number in range(ACCOUNTS)])
    link.insert("counters", [{"_id": number, "n": 0, "pad": os.urandom(1_000)} for number in range(COUNTERS)])
    link.ok(wire.CREATE_INDEX, collection=INDEXED, keys=INDEX_KEYS, name=INDEXED)
    link.ok(wire.CREATE_INDEX, collection="feed", keys={"n": 1}, unique=True)
    link.ok(wire.CREATE_CONSUMER, name="reader")


def plan(number, rng):
    """Each fault once. The rounds of a soak form a Latin rectangle, so each fault meets each moment."""
    moments = MOMENTS if IS_SOAK else rng.sample([each for each in MOMENTS if each[0] in CUTOVER], 2 * len(CUTOVER))
    return rng.sample([(fault, *moments[(number + 3 * place) % len(moments)]) for place, fault in enumerate(FAULTS)], len(FAULTS))


@pytest.mark.skipif(not ETCD, reason="no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
@pytest.mark.parametrize("number", range(len(MOMENTS) if IS_SOAK else 1))
@pytest.mark.timeout(600)
@pytest.mark.exclusive
def test_nothing_is_lost_or_applied_twice_and_no_error_reaches_the_program(tmp_path, network, rng, report, number):
    for name in "ab":
        (tmp_path / name).mkdir()
    clusters, scene = [default_cluster(tmp_path / name, network) for name in "ab"], None
    host = network.add_host()
    etcd = EtcdMember(tmp_path / "etcd", host, [host])
    for node in clusters[0].nodes + clusters[1].nodes:
        node.options += ["--directory", f"etcd://{etcd.ip}:2379"]
    try:
        etcd.spawn()
        clusters[0].start().wait(lambda: clusters[0][0].metric("nexadb_directory_leased"), "a lease in the directory")
        with clusters[0][0].wire() as link:
            populate(link)
        clusters[1].start()
        addresses = [node.address for node in clusters[0].nodes]
        addresses[-1] += "/shop"
        with (Appends(addresses, tmp_path / "history", arguments=(str(rng.random()), "concurrent")) as appends,
              Others(addresses, tmp_path / "steps") as others):
            scene, cases = Scene(tmp_path, network, clusters, etcd, others), plan(number, rng)
            for fault, step, is_after in cases:
                print(f"{time.monotonic():.3f} {fault} {'after' if is_after else 'before'} {step}")
                scene.move(fault, step, is_after)
            attempts, steps = appends.finish(), others.finish()
        with scene.source.leader_wire() as link:
            final = {name: collection["documents"] for name, collection in image(link).items()}
    finally:
        for mover in scene.movers if scene else ():
            mover.kill()
            mover.wait()
        for each in (*clusters, etcd):
            each.kill()
    lists = {document["_id"]: document["values"] for documents in final.values() for document in documents if "values" in document}
    anomalies = check([Transaction(each.operations, each.began, each.ended, each.outcome, each.role != "follower read") for each in attempts], lists)
    values = collections.defaultdict(list)
    for step in steps:
        values[step.role].append(step.value)
    report(f"{len(cases)} moves: {sum(each.outcome == COMMITTED for each in attempts)} list-append transactions, {len(anomalies)} anomalies, "
           + ", ".join(f"{len(values[role])} rounds of {role}" for role in ROLES))
    assert not anomalies, "\n".join(f"{kind}: {evidence}" for kind, evidence in anomalies[:10])
    assert [each for each in (*attempts, *steps) if each.error][:10] == []
    assert {*values["transfer"], sum(account["balance"] for account in final["accounts"])} == {ACCOUNTS * BALANCE}
    assert final["totals"][0]["n"] == len(values["transfer"])
    assert values["consumer"] == values["channel"] == sorted(each["n"] for each in final["feed"] if each["n"] != "end")
    assert (set(values["by filter"]), {each["n"] for each in final["counters"]}) == ({COUNTERS}, {len(values["by filter"])})
