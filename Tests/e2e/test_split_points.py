"""SPLIT_POINTS divides a collection into ranges of similar size, wherever its documents are."""
import bisect
import itertools
import random

import pytest

from rig import wire
from rig.transaction_link import Link
from rig.waiting import wait_until

DOCUMENT_COUNT = 20_000
KEYS = {
    "random": lambda chance, n: f"{chance.getrandbits(96):024x}",
    "sequential": lambda chance, n: f"order-{n}",
    "long_common_prefix": lambda chance, n: "é" * 200 + f"{n:08}",
    "skewed": lambda chance, n: f"{'z' if n % 50 else chr(0x41 + n % 26)}/{n}",
}


def range_sizes(keys, points):
    bounds = [0, *(bisect.bisect_left(keys, point) for point in points), len(keys)]
    return [end - start for start, end in itertools.pairwise(bounds)]


@pytest.mark.parametrize("shape", KEYS)
def test_ranges_have_similar_sizes_in_the_memtable_and_in_tables(node, shape):
    chance = random.Random(1)
    keys = [KEYS[shape](chance, n) for n in range(DOCUMENT_COUNT)]
    with Link(node) as link:
        for name in ("before", shape, "after"):
            chosen = keys if name == shape else keys[:100]
            link.ok(wire.BATCH_WRITE, collection=name, documents=[{"_id": key, "pad": "x" * 100} for key in chosen])
        keys.sort()

        def check():
            for count in (1, 2, 7, 32):
                points = link.ok(wire.SPLIT_POINTS, collection=shape, count=count)["points"]
                assert points == sorted(set(points)) and set(points) <= set(keys[1:]) and len(points) < count
                assert max(range_sizes(keys, points)) <= 3 * DOCUMENT_COUNT / count
            points = link.ok(wire.SPLIT_POINTS, collection=shape, count=4096)["points"]
            assert max(range_sizes(keys, points)) <= DOCUMENT_COUNT / 32

        check()
        operation = link.ok(wire.COMPACT, collection=shape)["operation"]
        wait_until(lambda: link.ok(wire.COMPACT, operation=operation)["state"] == "done")
        check()


def test_small_and_missing_collections_and_bad_counts(node):
    with Link(node) as link:
        assert link.ok(wire.SPLIT_POINTS, collection="few", count=8)["points"] == []
        link.ok(wire.CREATE, collection="few", data={"_id": "a"})
        assert link.ok(wire.SPLIT_POINTS, collection="few", count=8)["points"] == []
        link.ok(wire.BATCH_WRITE, collection="few", documents=[{"_id": "aa"}, {"_id": "b"}])
        assert link.ok(wire.SPLIT_POINTS, collection="few", count=8)["points"] in ([], ["aa"], ["b"], ["aa", "b"])
        for count in (None, 0, -1, 4097, 2.5, "4", 2**64 - 1):
            response = link.ask(wire.SPLIT_POINTS, collection="few", count=count)
            assert response.code == "BAD_REQUEST", count
