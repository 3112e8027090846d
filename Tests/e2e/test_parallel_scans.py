"""A node that scans with helper threads returns what a node without them does."""
import os
from pathlib import Path

import pytest

from rig import wire
from rig.plain import ask

COUNT = 60_000
GROUP = {"$group": {"_id": "$items.k", "sum": {"$sum": "$f"}, "first": {"$first": "$n"}, "last": {"$last": "$n"}}}


def has_helpers(node) -> bool:
    return any(name.read_text() == "nexa-scan\n" for name in Path(f"/proc/{node.pid}/task").glob("*/comm"))


def has_spare_core() -> bool:
    quotas = [path.read_text().split()[0] for pattern in ("cpu.max", "cpu.cfs_quota_us") for path in Path("/sys/fs/cgroup").rglob(pattern)]
    return len(os.sched_getaffinity(0)) > 1 and all(quota in ("max", "-1") for quota in quotas)


def test_results_do_not_depend_on_helpers(make_node, rng):
    documents = [
        {"_id": f"{n:06}", "n": n, "f": rng.uniform(-1, 1) * 10.0 ** rng.randrange(-9, 12), "items": [{"k": rng.randrange(50)} for _ in range(3)]}
        for n in range(COUNT)]
    results = []
    for workers in ("1", "0"):
        node = make_node(f"node{workers}", "--workers", workers).start()
        with node.wire(timeout=120) as link:
            link.connect(dialect="plain")
            for start in range(0, COUNT, 10_000):
                ask(link, wire.BATCH_WRITE, documents=documents[start:start + 10_000])
            results.append([
                ask(link, wire.COUNT, filters={"items.k": 7})["count"],
                ask(link, wire.QUERY, sort={"items.k": -1}, limit=20, projection=["n"]),
                ask(link, wire.AGGREGATE, pipeline=[{"$unwind": "$items"}, GROUP])])
            for _ in ("memtable", "tables"):
                newest = ask(link, wire.QUERY, filters={"items.k": 7}, sort={"_id": -1}, limit=COUNT, projection=["n"])
                assert [each["n"] for each in newest] == [each["n"] for each in reversed(documents) if {"k": 7} in each["items"]]
                ask(link, wire.COMPACT)
            ask(link, wire.CREATE_INDEX, keys={"items.k": 1}, name="k")
            results[-1].append(ask(link, wire.COUNT, filters={"items.k": 7}, hint="k")["count"])
        if workers == "1":
            assert not has_helpers(node)
        elif has_spare_core():
            assert has_helpers(node)
    assert results[0] == results[1]
    assert results[0][0] == results[0][3] == sum({"k": 7} in document["items"] for document in documents)


@pytest.mark.parametrize("has_large_value", [False, True])
def test_many_groups_get_their_rows_in_order(make_node, rng, has_large_value):
    """From 2,048 groups on, rows are looked up in batches, until one is too large for that."""
    documents = [{"_id": f"{n:06}", "k": rng.randrange(5000), "v": {"n": n}} for n in range(30_003)]
    for document in rng.sample(documents, 50):
        del document["k"]
    if has_large_value:
        documents[20_005]["v"]["n"] = "x" * 300
    expected = {}
    for document in documents:
        expected.setdefault(document.get("k"), []).append(document["v"]["n"])
    with make_node() as node, node.wire(timeout=120) as link:
        link.connect(dialect="plain")
        ask(link, wire.BATCH_WRITE, documents=documents)
        rows = ask(link, wire.AGGREGATE, pipeline=[{"$group": {"_id": "$k", "all": {"$push": "$v.n"}, "last": {"$last": "$v.n"}}}])
    assert rows == [{"_id": key, "all": values, "last": values[-1]} for key, values in expected.items()]
