"""Disk space: it returns unprompted and with `nexadb compact`, and statistics and metrics report it."""
import random
import re

import pytest

from rig import wire
from rig.node import tool
from rig.waiting import wait_until

DOCUMENTS, BODY_BYTES = 6000, 1000


def fill(link, collection: str, count: int = DOCUMENTS, **fields) -> None:
    """The bodies do not compress, so the size on disk is known."""
    noise = random.Random(collection)
    for start in range(0, count, 500):
        batch = [{"_id": f"{n:06}", "m": n % 10, "body": noise.randbytes(BODY_BYTES)} for n in range(start, start + 500)]
        link.ok(wire.BATCH_WRITE, collection=collection, documents=batch, **fields)


def compact(node, *arguments: str):
    return tool("compact", "--port", str(node.port), *arguments)


def file_bytes(node) -> int:
    """Of the table files; one that is removed meanwhile counts as 0."""
    total = 0
    for path in (node.data / "sst").glob("*.sst"):
        try:
            total += path.stat().st_size
        except FileNotFoundError:
            continue
    return total


def metric(node, series: str) -> float | None:
    found = re.search(rf"^{re.escape(series)} (\S+)$", node.http("/metrics")[1], re.MULTILINE)
    return float(found[1]) if found else None


def is_about(byte_count: int | float | None, documents: int) -> bool:
    return byte_count is not None and documents * BODY_BYTES <= byte_count <= 1.3 * documents * BODY_BYTES


def test_space_returns_unprompted_after_deletes_and_drops(make_node):
    with make_node() as node, node.wire() as link:
        fill(link, "events")
        fill(link, "dropped")
        assert compact(node).returncode == 0
        wait_until(lambda: is_about(file_bytes(node), 2 * DOCUMENTS), "both collections are in tables")
        link.ok(wire.DROP_COLLECTION, collection="dropped")
        assert link.ok(wire.DELETE_BY_FILTER, collection="events", filters={"m": {"$gt": 0}}, many=True)["done"]
        wait_until(lambda: is_about(file_bytes(node), DOCUMENTS // 10), "only the survivors are on disk", within=60)
        assert link.ok(wire.COUNT, collection="events", filters={"m": 0})["count"] == DOCUMENTS // 10


def test_compact_and_the_sizes_of_collections_and_indexes(make_node):
    with make_node() as node, node.wire() as link:
        fill(link, "orders", database="shop")
        fill(link, "orders", DOCUMENTS // 2)
        link.ok(wire.CREATE_INDEX, database="shop", collection="orders", keys={"m": 1}, name="by_m")
        ran = compact(node, "--progress")
        assert ran.returncode == 0 and ran.stdout.startswith("compacted ") and "compacting 100 %" in ran.stderr, ran.stderr

        statistics = link.ok(wire.COLLECTION_STATS, database="shop", collection="orders", scan=False)
        (index,) = link.ok(wire.LIST_INDEXES, database="shop", collection="orders")["indexes"]
        assert is_about(statistics["disk_bytes"], DOCUMENTS) and "documents_count" not in statistics
        assert (statistics["estimated_count"], statistics["count_is_exact"]) == (DOCUMENTS, True)
        assert 0 < index["disk_bytes"] == statistics["index_disk_bytes"] < 40 * DOCUMENTS
        assert link.ok(wire.GET_DATABASE_STATS, database="shop")["largest_collections"][0]["name"] == "orders"
        series = 'nexadb_collection_disk_bytes{database="default",collection="orders"}'
        wait_until(lambda: is_about(metric(node, series), DOCUMENTS // 2), "the size of the collection in /metrics")
        wait_until(lambda: metric(node, "nexadb_engine_table_bytes") == file_bytes(node), "no obsolete file is left")

        link.ok(wire.DELETE_BY_FILTER, database="shop", collection="orders", filters={"m": {"$gt": 4}}, many=True)
        assert compact(node, "orders", "--database", "shop").returncode == 0
        assert is_about(link.ok(wire.COLLECTION_STATS, database="shop", collection="orders")["disk_bytes"], DOCUMENTS // 2)
        assert compact(node, "--database", "shop").returncode == 0
        assert link.ok(wire.COUNT, database="shop", collection="orders", filters={"m": 4}, hint="by_m")["count"] == DOCUMENTS // 10


@pytest.mark.parametrize(("arguments", "code", "cause"), [
    (["ordrs"], 3, "ordrs"), (["--database", "shp"], 3, "shp"), ([""], 64, "cannot be empty")])
def test_a_wrong_name_is_refused(node, arguments, code, cause):
    ran = compact(node, *arguments)
    assert ran.returncode == code and cause in ran.stderr, ran.stderr


@pytest.mark.parametrize("payload", [
    {"operation": 1}, {"operation": "1"}, {"collection": 7}, {"collection": ""}, {"database": []}, {"colection": "c"}, {"name": "c"}])
def test_a_bad_request_starts_nothing(node, payload):
    with node.wire() as link:
        response = link.ask(wire.COMPACT, payload)
        assert (response.code, response.value["field"]) == ("BAD_REQUEST", next(iter(payload)))


def test_one_compaction_at_a_time_is_listed_and_killed(make_node):
    with make_node("node", "--durability", "os") as node, node.wire() as link:
        fill(link, "events", 5 * DOCUMENTS)

        def is_caught_running() -> bool:
            """A compaction may end before the requests that follow; then another one is tried."""
            job = link.ok(wire.COMPACT)["operation"]
            same, other = link.ok(wire.COMPACT), link.ask(wire.COMPACT, {"collection": "events"})
            listed = link.ok(wire.LIST_OPERATIONS)["operations"]
            was_killed = link.ok(wire.KILL_OPERATION, operation=job)["killed"]
            wait_until(lambda: not link.ok(wire.LIST_OPERATIONS)["operations"], "the end of the compaction")
            wait_until(lambda: link.ok(wire.COMPACT, operation=job)["state"] != "running", "its final state")
            if not was_killed or link.ok(wire.COMPACT, operation=job)["state"] != "cancelled":
                return False
            assert same["operation"] == job and (other.code, other.value["operation"]) == ("CONFLICT", job)
            assert (job, "compaction") in [(entry["id"], entry["type"]) for entry in listed]
            return True
        wait_until(is_caught_running, "a compaction that is killed")
        # The node stops although one is running, and has lost nothing.
        link.ok(wire.COMPACT)
        assert node.stop() == 0
        with node.start().wire() as again:
            assert again.ok(wire.COUNT, collection="events", filters={"m": {"$gte": 0}})["count"] == 5 * DOCUMENTS


def test_a_follower_compacts_its_own_tables(cluster):
    c = cluster(3)
    with c[0].wire() as link:
        fill(link, "events")
    with c[1].wire() as link:
        wait_until(lambda: link.ask(wire.COUNT, {"collection": "events"}).value.get("count") == DOCUMENTS, "the follower has all")
        assert compact(c[1], "events").returncode == 0
        assert is_about(link.ok(wire.COLLECTION_STATS, collection="events")["disk_bytes"], DOCUMENTS)
