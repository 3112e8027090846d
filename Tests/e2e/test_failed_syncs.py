"""A disk that fails now and then, under a node that is killed and started again as docs/operating/durability.md says: every round has a failed `fdatasync`,
two kills, a dropped page cache or none, and a power cut. What was answered, and what any reader saw, must be there ever after.

`NEXA_SYNC_ROUNDS=1000` has the long run (ten minutes); the seed of a run is printed.
"""
import contextlib
import itertools
import random
import shutil

import pytest

from rig import wire
from rig.changes import Watcher
from rig.node import StartFailed
from rig.pagecache import PageCache, build, needs_compiler
from rig.scale import scaled

ROUNDS = scaled(6, 12, "NEXA_SYNC_ROUNDS")
# A new store now and then: each start leaves a log segment behind.
ROUNDS_OF_A_STORE = 20


class Witness:
    """Writes to a node, reads it back, and remembers what can never be lost again."""

    def __init__(self, make_node, folder, library, rng: random.Random, **settings: str):
        self.node = make_node(folder.name + "/node", "--memory", "16MiB", "--threads", "1", "--workers", "1")
        folder.mkdir()
        self.cache, self.rng = PageCache(library, self.node.data, folder / "cache", **settings), rng
        self.certain: dict[str, dict[str, int]] = {}
        self.numbers = itertools.count()
        self.slowness = "none"
        self.answered = self.failed_starts = self.lost_pages = 0

    def start(self, fail_at: int = 0):
        """As a supervisor would: a start that meets the fault is repeated."""
        self.node.env = self.cache.environment(fail_at, self.rng.randrange(1 << 32)) | {"PAGECACHE_SLOW": self.slowness}
        try:
            self.node.start()
        except StartFailed as failure:
            if not fail_at or "Input/output error" not in failure.output:
                raise
            self.failed_starts += 1
            self.start()

    def read(self, recent: int | None = None):
        """Everything certain is there, in the last collections or in all; what else is there has been seen by a reader now."""
        with self.node.wire() as link:
            for name in list(self.certain)[-recent if recent else 0:]:
                answer = link.ask(wire.QUERY, {"collection": name})
                found = {d["_id"]: d["n"] for d in answer.value} if answer.type == wire.SUCCESS else {}
                missing = self.certain[name].items() - found.items()
                assert not missing, f"{len(missing)} of {len(self.certain[name])} documents of {name} are lost: {sorted(missing)[:3]}"
                self.certain[name] = found

    def write(self, name: str, groups: int):
        """Groups of creates until one is not answered."""
        certain = self.certain.setdefault(name, {})
        with contextlib.ExitStack() as stack:
            links = [stack.enter_context(self.node.wire()) for _ in range(3 if self.slowness == "all" else 1)]
            for _ in range(groups):
                # The commit delay sets in only while the groups keep their size.
                size = 4 if self.slowness == "all" else self.rng.choice([1, 4, 16])
                batches = [(link, [next(self.numbers) for _ in range(size)]) for link in links]
                pad = "x" * self.rng.choice([0, 100, 3000])
                try:
                    for link, batch in batches:
                        link.raw(b"".join(wire.request(wire.CREATE, {"collection": name, "data": {"_id": f"k{n}", "n": n, "pad": pad}})
                                          for n in batch))
                    for link, n in [(link, n) for link, batch in batches for n in batch]:
                        answer = link.recv()
                        if answer.type != wire.SUCCESS:
                            assert answer.code in ("STORAGE_FAILED", "READ_ONLY"), answer
                            return
                        certain[f"k{n}"] = n
                        self.answered += 1
                except (wire.Closed, OSError):
                    return

    def run_round(self, number: int):
        name = f"r{number}"
        # The sync fails on the event loop, on the log thread after its commit delay, or after a
        # takeover.
        self.slowness = ["none", "all", "failure"][number % 3]
        self.start(fail_at=self.rng.randint(1, 20) + (15 if self.slowness == "all" else 0))
        self.read(recent=2)
        self.write(name, groups=40)
        if self.rng.random() < 0.3:
            assert self.node.stop() == 0
        self.node.kill()
        if self.rng.random() < 0.4:
            self.lost_pages += self.cache.drop()
        self.start()
        self.read(recent=2)
        self.write(name, groups=3)
        self.node.kill()
        self.lost_pages += self.cache.cut_power(self.rng)


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    return build(tmp_path_factory.mktemp("pagecache"))


@needs_compiler
@pytest.mark.timeout(300 + 3 * ROUNDS)
def test_nothing_answered_or_seen_is_lost_by_a_disk_that_failed(make_node, tmp_path, library, rng, report):
    """How many pages a round loses is random, so rounds are added until the run has lost enough."""
    rounds = answered = failed_starts = lost_pages = 0
    while rounds < ROUNDS or lost_pages <= ROUNDS:
        assert rounds < 100 + 5 * ROUNDS, "too little was lost on the way for the run to say anything"
        first = rounds
        rounds += min(ROUNDS_OF_A_STORE, ROUNDS - rounds if rounds < ROUNDS else ROUNDS)
        witness = Witness(make_node, tmp_path / f"store-{first}", library, rng)
        for number in range(first, rounds):
            witness.run_round(number)
        witness.start()
        witness.read()
        witness.node.kill()
        answered += witness.answered
        failed_starts += witness.failed_starts
        lost_pages += witness.lost_pages
        shutil.rmtree(tmp_path / f"store-{first}")
    report(f"failed syncs: {rounds} rounds with a failed sync, two kills and a power cut each; {answered} answered writes, 0 lost; "
           f"{lost_pages} pages gone that no sync had written, {failed_starts} starts that met the fault and were repeated")


@needs_compiler
def test_a_node_that_only_syncs_again_is_caught(make_node, tmp_path, library, rng):
    """The test of the test above: bytes that are written again stay as they are, as if recovery had left them to the next sync."""
    witness = Witness(make_node, tmp_path / "store", library, rng, PAGECACHE_LAZY="1")
    with pytest.raises((AssertionError, StartFailed), match="are lost|is damaged"):
        for number in range(200):
            witness.run_round(number)


CHANGES = {
    "insert": (wire.CREATE, {"collection": "c", "data": {"n": 2}}),
    "new collection": (wire.CREATE, {"collection": "new", "data": {}}),
    "drop": (wire.DROP_COLLECTION, {"collection": "other"}),
    "rename": (wire.RENAME_COLLECTION, {"collection": "other", "to": "renamed"}),
    "index": (wire.CREATE_INDEX, {"collection": "other", "keys": {"n": 1}}),
}
JOIN = {"$lookup": {"from": "other", "localField": "n", "foreignField": "n", "as": "joined"}}
READS = [
    (wire.READ, {"key": "a"}), (wire.MULTI_READ, {"keys": ["a"]}), (wire.QUERY, {"filters": {"n": 1}}), (wire.COUNT, {}),
    (wire.DISTINCT, {"field": "n"}), (wire.AGGREGATE, {"pipeline": [JOIN]}), (wire.LIST_INDEXES, {}),
    (wire.COLLECTION_STATS, {}), (wire.DESCRIBE_COLLECTION, {}), (wire.LIST_CHANNELS, {}),
]


@needs_compiler
@pytest.mark.parametrize("change", CHANGES)
def test_no_read_waits_for_a_log_that_has_failed(make_node, tmp_path, library, change):
    node = make_node()
    cache = PageCache(library, node.data, tmp_path / "cache")
    node.env = cache.environment(0, 1)
    with node.start().wire() as link:
        for collection in ("c", "other"):
            assert link.ask(wire.CREATE, {"collection": collection, "data": {"_id": "a", "n": 1}}).type == wire.SUCCESS
        cache.arm("log-sync")
        assert link.ask(*CHANGES[change]).code == "STORAGE_FAILED"
    allowed = {None} if change == "insert" else {None, "STORAGE_FAILED", "NO_SUCH_COLLECTION"}
    requests = [(kind, fields | {"collection": name}) for kind, fields in READS for name in ("c", "other")]
    requests += [(kind, {}) for kind in (wire.LIST_COLLECTIONS, wire.LIST_DATABASES, wire.GET_DATABASE_STATS,
                                         wire.LIST_CONSUMERS, wire.LIST_USERS, wire.STATUS)]
    for kind, fields in requests:
        with node.wire() as link:
            assert link.ask(kind, fields).code in allowed, (kind, fields)
    with node.wire() as link:
        assert link.ask(wire.READ, {"collection": "c", "key": "a"}).type == wire.SUCCESS
    with Watcher(node, collection="c", live=True) as watcher:
        if change == "insert":
            assert [event["operationType"] for event in watcher.count(2)] == ["insert", "ready"]
        else:
            assert watcher.wait_end().code == "STORAGE_FAILED"
