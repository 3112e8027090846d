"""What a move costs: its requests do not grow with each collection, and a source that outruns it is throttled."""
import concurrent.futures
import itertools
import threading

import pytest

from rig import wire
from rig.moves import Steps, address, image, move, run_move
from rig.node import metric
from rig.waiting import wait_until

ORDERS = {"database": "shop", "collection": "orders"}


@pytest.fixture
def pair(make_node):
    source, target = make_node("source", "--durability", "os").start(), make_node("target").start()
    with source.wire() as link:
        link.ok(wire.CREATE, ORDERS, data={"_id": 0})
    return source, target


def fill(node, count: int, is_indexed: bool = False) -> None:
    with node.wire() as link:
        for number in range(count):
            names = {"database": "shop", "collection": f"c{number}"}
            if is_indexed:
                link.ok(wire.CREATE_INDEX, names, keys={"n": 1}, unique=True)
            link.ok(wire.CREATE, names, data={"_id": number, "n": number})


def requests(node, name: str) -> float:
    return metric(node, f'nexadb_requests_total{{type="{name}"}}')


def assert_same(source_image: dict, target) -> None:
    with target.wire() as link:
        assert image(link) == source_image


@pytest.mark.parametrize("is_indexed", [False, True])
def test_small_collections_share_their_steps(pair, is_indexed):
    source, target = pair
    fill(source, 1_200, is_indexed)
    move(source, target)
    # A chunk has up to 1,000 collections, and is read once to copy it and once to verify it. One more has the receipts.
    assert [requests(source, name) for name in ("MOVE_OUT_SCHEMA", "MOVE_OUT_SCAN")] == [1, 5]
    assert [requests(target, name) for name in ("MOVE_IN_SCHEMA", "MOVE_IN_HASH")] == [1, 2]
    with target.wire() as link:
        for number in range(1_200):
            found = link.ok(wire.QUERY, database="shop", collection=f"c{number}", filters={"n": number}, hint="n_1" if is_indexed else "none")
            assert [each["_id"] for each in found] == [number]


def test_a_schema_that_exceeds_the_frames_of_the_target_arrives_in_pages(make_node):
    source, target = make_node("source", "--durability", "os").start(), make_node("target", "--max-frame", "1MiB").start()
    with source.wire() as link:
        for number in range(150):
            link.ok(wire.CREATE_COLLECTION, database="shop", collection=f"c{number}", validator={"$jsonSchema": {"description": f"{number:10000}"}})
        before = image(link)
    move(source, target)
    assert requests(target, "MOVE_IN_SCHEMA") > 1
    assert_same(before, target)


def test_a_copy_resumes_inside_a_collection_and_takes_up_new_ones(pair):
    source, target = pair
    with source.wire() as link:
        link.ok(wire.BATCH_WRITE, ORDERS, documents=[{"_id": number, "pad": "x" * 100_000} for number in range(1, 50)])
        steps = Steps(source, target).send_schema()
        chunk = steps.ok(wire.MOVE_OUT_SCAN, places=[1], after_key=b"")
        assert chunk["finished"] == 0
        steps.progress["copying"]["key"] = chunk["last_key"]
        steps.write(chunk["entries"])
        link.ok(wire.CREATE, database="shop", collection="a_first_by_name", data={})
        before = image(link)
    move(source, target)
    assert_same(before, target)


def test_a_scan_leaves_out_what_the_wal_brings(pair):
    source, target = pair
    steps = Steps(source, target).send_schema()
    through = steps.ok(wire.MOVE_STATUS)["lsn"]
    with source.wire() as link:
        link.ok(wire.CREATE, ORDERS, data={"_id": 1})
    assert [steps.ok(wire.MOVE_OUT_SCAN, places=[1], after_key=b"", through=each)["count"] for each in (through, None)] == [1, 2]


def test_a_catalog_change_in_another_database_leaves_the_schema_valid(pair):
    source, target = pair
    steps = Steps(source, target).copy()
    with source.wire() as link:
        link.ok(wire.CREATE_INDEX, database="other", collection="orders", keys={"n": 1})
    steps.fence().ready().release().adopt()


@pytest.mark.parametrize(("kind", "change"), [
    (wire.ALTER_COLLECTION, {"before_images": True}), (wire.ALTER_COLLECTION, {"validator": {"$jsonSchema": {"required": ["n"]}}}), (wire.RENAME_COLLECTION, {"to": "sales"}),
    (wire.ALTER_INDEX, {"name": "ends_1", "expire_after": 9}), (wire.CREATE, {"data": {"vector": [1.0, 0.0]}}),
    (wire.ALTER_DATABASE, {"collection": None, "limits": {"max_streams": 1}})])
def test_each_change_in_place_changes_the_digest(pair, kind, change):
    source, target = pair
    with source.wire() as link:
        link.ok(wire.CREATE_INDEX, ORDERS, keys={"ends": 1}, expire_after=60)
        steps = Steps(source, target).copy()
        link.ok(kind, ORDERS | change)
    assert steps.ask(wire.MOVE_OUT_FENCE).value["reason"] == "schema"


def throttle(steps: Steps, link: wire.Wire) -> None:
    """Uses up the turns of the next two seconds."""
    steps.follow(write_rate=1)
    link.ok(wire.CREATE, ORDERS, data={})


def test_a_throttle_holds_back_only_the_writes_of_its_database_and_ends_without_its_mover(pair):
    source, target = pair
    steps = Steps(source, target).copy()
    with source.wire() as link:
        throttle(steps, link)
        refusal = link.ask(wire.CREATE, ORDERS | {"data": {}, "timeout_ms": 20}).value
        assert (refusal["code"], refusal["retryable"]) == ("OVERLOADED", True)
        assert link.ok(wire.COUNT, ORDERS, timeout_ms=1_000)["count"] == 2
        link.ok(wire.CREATE, database="other", collection="orders", data={}, timeout_ms=1_000)
        assert metric(source, 'nexadb_move_throttle_bytes_per_second{database="shop"}') == 1
        link.ok(wire.UPDATE_BY_FILTER, ORDERS, filters={}, updates={"n": 1}, many=True)
        assert metric(source, "nexadb_move_throttled_writes_total") >= 1
        wait_until(lambda: "nexadb_move_throttle_bytes_per_second{" not in source.http("/metrics")[1], "the end of the throttle")
        for _ in range(3):
            link.ok(wire.CREATE, ORDERS, data={}, timeout_ms=1_000)


def test_an_abort_ends_the_throttle(pair):
    source, target = pair
    steps = Steps(source, target).copy()
    with source.wire() as link:
        throttle(steps, link)
        steps.ok(wire.MOVE_ABORT)
        link.ok(wire.CREATE, ORDERS, data={}, timeout_ms=1_000)


def test_a_move_ends_under_writers_that_never_pause(pair):
    source, target = pair
    is_over = threading.Event()

    def write(writer: int) -> int:
        """Returns the number of documents that the source has acknowledged."""
        with source.wire(timeout=60) as link:
            for count in itertools.count(0, 500):
                documents = [{"_id": f"{writer}-{count + number}", "n": number} for number in range(500)]
                if is_over.is_set() or (code := link.ask(wire.BATCH_WRITE, ORDERS | {"documents": documents}).code) == "MOVED":
                    return count
                assert code is None

    with source.wire() as link:
        link.ok(wire.CREATE_INDEX, ORDERS, keys={"n": 1})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, number) for number in range(4)]
        try:
            move(source, target, timeout=100)
        finally:
            is_over.set()
    with target.wire() as link:
        assert link.ok(wire.COUNT, ORDERS)["count"] == 1 + sum(each.result() for each in writers)


def test_metrics_follow_a_move(pair):
    source, target = pair

    def phases(node) -> list[str]:
        return [name for name in ("moving", "fenced", "importing", "ready") if metric(node, f'nexadb_moves{{phase="{name}"}}')]

    def of_shop(name: str) -> float:
        return metric(source, f'nexadb_move_{name}{{database="shop"}}')

    steps = Steps(source, target).copy()
    assert (phases(source), phases(target)) == (["moving"], ["importing"])
    with source.wire() as link:
        for _ in range(20):
            link.ok(wire.CREATE, ORDERS, data={}, durability="disk")
    assert of_shop("lag_records") >= 20 and of_shop("retained_bytes") > 0
    assert 0 < of_shop("idle_seconds") < 600 and 0 < of_shop("age_seconds") < 600
    steps.follow().follow(retains=True)
    wait_until(lambda: of_shop("lag_records") < 20, "the mover's position")
    steps.fence().ready()
    assert phases(target) == ["ready"]
    steps.release().adopt()
    assert phases(source) == phases(target) == []
    assert [metric(source, f"nexadb_move_{name}") for name in ("kept_copies", "unconfirmed_releases")] == [1, 0]
    assert run_move(source, "--drop-copy").returncode == 0
    assert metric(source, "nexadb_move_kept_copies") == 0


@pytest.mark.parametrize("side", ["source", "target"])
def test_a_move_below_cluster_version_2_is_refused_before_anything_changes(make_node, side):
    nodes = {name: make_node(name, *(("--max-cluster-version", "1.1") if name == side else ())).start() for name in ("source", "target")}
    with nodes["source"].wire() as link:
        link.ok(wire.CREATE, ORDERS, data={})
    refused = run_move(nodes["source"], "--to", address(nodes["target"]))
    assert refused.returncode != 0 and f"the {side}" in refused.stderr and "cluster version 2.0" in refused.stderr
    for node in nodes.values():
        with node.wire() as link:
            assert "placement" not in link.ok(wire.MOVE_STATUS, database="shop")
