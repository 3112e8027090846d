"""`$sample` as the first stage draws documents at random positions instead of scanning."""
import collections
import math

import pytest

from rig import wire
from rig.transaction_link import Link
from rig.waiting import wait_until

COUNT = 2000


@pytest.fixture
def link(node):
    with Link(node) as made:
        yield made


def sample(link, name, size):
    rows = link.ok(wire.AGGREGATE, collection=name, pipeline=[{"$sample": {"size": size}}, {"$project": {"v": 1}}])
    found = {row["_id"]: row["v"] for row in rows}
    assert len(found) == len(rows)
    return found


def test_a_small_sample_is_uniform_and_reads_only_what_it_returns(make_node, rng):
    """Small and large documents, overwritten and deleted, in a table and the memtable."""
    with make_node() as node, Link(node) as link:
        stored = {}
        for version, keys in enumerate([range(COUNT), rng.sample(range(COUNT), 600), range(0, COUNT // 4)]):
            documents = [{"_id": key**3, "v": version, "p": "x" * (1500 if key < COUNT // 5 else 0)} for key in keys]
            link.ok(wire.BATCH_WRITE, collection="c", operations=[{"op": "put", "key": each["_id"], "data": each} for each in documents])
            stored |= {each["_id"]: version for each in documents}
            deleted = rng.sample(sorted(stored), 150)
            link.ok(wire.DELETE_BY_FILTER, collection="c", filters={"_id": {"$in": deleted}}, many=True)
            stored = {key: value for key, value in stored.items() if key not in deleted}
            if version < 2:
                link.ok(wire.COMPACT)

        def examined():
            return link.ok(wire.COLLECTION_LOAD)["collections"][0]["documents_examined"]

        before, rounds, size, counts = examined(), 100, 50, collections.Counter()
        for _ in range(rounds):
            found = sample(link, "c", size)
            assert len(found) == size and found.items() <= stored.items()
            counts.update(list(found))
        wait_until(lambda: examined() >= before + rounds * size, "the samples to be counted")
        assert examined() < before + 2 * rounds * size

    # Pearson's test on 20 key ranges. By Laurent and Massart's bound, chance exceeds the limit less than once in e^25 runs.
    keys = sorted(stored)
    bins = [keys[len(keys) * n // 20:len(keys) * (n + 1) // 20] for n in range(20)]
    pairs = [(sum(counts[key] for key in each), rounds * size * len(each) / len(keys)) for each in bins]
    assert sum((seen - expected) ** 2 / expected for seen, expected in pairs) < 19 + 2 * math.sqrt(19 * 25) + 2 * 25


@pytest.mark.parametrize("live_count", [3, COUNT // 2])
def test_expired_documents_are_left_out(link, name, live_count):
    """With three live documents the draws are given up, unless the sweep has been quicker."""
    link.ok(wire.CREATE_INDEX, collection=name, keys="at", expire_after=0)
    documents = [{"_id": n, "v": 1} if n < live_count else {"_id": n, "v": 0, "at": "2001-01-01T00:00:00Z"} for n in range(COUNT)]
    link.ok(wire.BATCH_WRITE, collection=name, documents=documents)
    assert list(sample(link, name, 20).values()) == [1] * min(20, live_count)


def test_a_transaction_samples_its_own_writes(link, name):
    link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": n, "v": 0} for n in range(300)])
    transaction = link.begin()
    transaction.ok(wire.UPDATE_BY_FILTER, collection=name, filters={}, updates={"v": 1}, many=True)
    assert list(sample(transaction, name, 5).values()) == [1] * 5
    assert list(sample(link, name, 5).values()) == [0] * 5
