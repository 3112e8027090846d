"""Restoring a moment: targets, damage, timelines, selections, and the manual's recipe."""
import shutil
import time

import pytest

from rig import manual, s3, wire
from rig.archive import Repository, moment, wait_restorable
from rig.node import StartFailed
from rig.transaction_link import Link


@pytest.fixture
def source(make_node, repository):
    node = make_node("data", *repository.settings(), "--http-port", "0").start()
    wait_restorable(node)
    return node


def write(node, *keys):
    """Writes each key into a segment of its own. Returns the moment after each."""
    moments = []
    with Link(node) as link:
        for key in keys:
            link.put("c", key)
            moments.append(moment())
            wait_restorable(node)
    return moments


@pytest.fixture
def restored(make_node, repository):
    """The ids of `c` after a restore with these arguments."""
    def restore(*arguments, of=repository):
        node = make_node("restored")
        shutil.rmtree(node.data, ignore_errors=True)
        of.ok("restore", node.data, *arguments)
        with node, Link(node) as link:
            return link.ids("c")
    return restore


def test_the_manuals_recipe_undoes_a_delete(source, tmp_path):
    with Link(source) as link:
        link.ok(wire.BATCH_WRITE, collection="orders", documents=[{"_id": key, "total": 5} for key in "abc"])
        before = link.ok(wire.QUERY, collection="orders")
        link.ok(wire.DELETE_BY_FILTER, collection="orders", filters={}, many=True)
        link.put("orders", "later")
        wait_restorable(source)
        blocks = manual.blocks("docs/operating/point-in-time-recovery.md")
        assert len(blocks) == 4
        for block in blocks:
            output = manual.run(block, source, tmp_path)
            assert block.output is None or manual.matches(block.output, output), output
        assert link.ids("orders") == ["a", "b", "c", "later"] and link.ids("orders_again") == ["a", "b", "c"]
        assert [document["_created_at"] for document in link.ok(wire.QUERY, collection="orders", limit=3)] == [
            document["_created_at"] for document in before]


def test_a_backup_and_the_nodes_own_wal_need_no_archive(make_node, repository, restored):
    node = make_node("data").start()
    with Link(node) as link:
        link.put("c", "a")
        repository.ok("create", "--port", node.port)
        link.put("c", "b")
        before = moment()
        link.ok(wire.DROP_COLLECTION, collection="c")
    assert "--log-from" in repository.fails(3, "restore", node.data.parent / "none", "--to", before)
    assert "--log-from" in repository.fails(3, "log")
    (drop,) = repository.ok("log", "--log-from", node.data, "--operation", "drop-collection")
    assert (drop["database"], drop["name"]) == ("default", "c")
    assert restored("--log-from", node.data, "--to", before) == restored("--log-from", node.data, "--before-lsn", drop["lsn"]) == ["a", "b"]
    other = make_node("other").start()
    with Link(other) as link:
        for key in "uvwxyz":
            link.put("c", key)
    assert "another history" in repository.fails(1, "restore", node.data.parent / "mixed", "--log-from", other.data, "--to", "latest")
    assert "another history" in repository.fails(1, "restore", node.data.parent / "mixed", "--log-from", other.data, "--to", before)


def test_targets_outside_the_window_are_refused(source, repository, tmp_path):
    write(source, "a")
    source.stop()
    target = tmp_path / "target"
    assert "before the oldest backup" in repository.fails(3, "restore", target, "--to", "1h ago")
    assert "complete only until" in repository.fails(3, "restore", target, "--to", moment())
    assert "ends at LSN 2" in repository.fails(3, "restore", target, "--to-lsn", 3)
    assert "in the future" in repository.fails(64, "restore", target, "--to", moment(time.time() + 7200))
    assert "no time zone" in repository.fails(64, "restore", target, "--to", "2026-01-02 10:00")
    assert "not a time" in repository.fails(64, "restore", target, "--to", "lastest")
    assert "only one of" in repository.fails(64, "restore", target, "--to", "latest", "--to-lsn", 1)
    assert not target.exists()


def flip(path, share):
    content = bytearray(path.read_bytes())
    content[int(share * (len(content) - 1))] ^= 1
    path.write_bytes(content)


DAMAGE = {
    "missing": lambda path, other: path.unlink(),
    "empty": lambda path, other: path.write_bytes(b""),
    "truncated": lambda path, other: path.write_bytes(path.read_bytes()[:-1]),
    "header": lambda path, other: flip(path, 0.2),
    "records": lambda path, other: flip(path, 1),
    "swapped": lambda path, other: shutil.copy(other, path),
}


def test_a_damaged_segment_is_named_and_nothing_is_restored_past_it(source, repository, restored, make_node):
    moments = write(source, "a", "b", "c", "d")
    source.stop()
    *_, first, middle, _, last = repository.segments()
    for path in (middle, last):
        content = path.read_bytes()
        for damage in DAMAGE.values():
            damage(path, first)
            assert path.name in repository.fails(1, "verify")
            node = make_node("partly")
            for target in (("--to", "latest"), ("--to", moments[-1]), ("--to-lsn", 5)):
                assert path.name in repository.fails(1, "restore", node.data, *target)
            path.write_bytes(content)
    with pytest.raises(StartFailed, match="restore"):
        node.start()
    middle.unlink()
    assert middle.name in repository.fails(1, "log")
    assert restored("--to-lsn", 2) == ["a"]
    assert restored("--to", "latest", "--log-from", source.data) == ["a", "b", "c", "d"]


def test_a_missing_or_damaged_object_in_s3_is_named(make_node, restored, tmp_path):
    with s3.start(tmp_path) as server:
        bucket = server.bucket()
        repository = Repository(bucket.url("shop"), s3.environment(server, tmp_path))
        node = make_node("data", *repository.settings(), env=repository.env).start()
        wait_restorable(node)
        write(node, "a", "b", "c")
        assert node.stop() == 0
        key = sorted(key for key in bucket.sizes("shop/log/") if key.endswith(".wal"))[-2]
        content = bucket.get(key)
        for damage in (lambda: bucket.put(key, content[:-1] + bytes([content[-1] ^ 1])), lambda: bucket.delete(key)):
            damage()
            assert key in repository.fails(1, "verify") and key in repository.fails(1, "restore", tmp_path / "partly", "--to", "latest")
        bucket.put(key, content)
        assert restored("--to", "latest", of=repository) == ["a", "b", "c"]


def test_a_restored_node_starts_a_timeline_and_the_old_one_stays(source, repository, restored, make_node):
    after_a, after_b = write(source, "a", "b")
    second = make_node("second", *repository.settings())
    epoch = repository.ok("restore", second.data, "--to", after_a)["new_epoch"]
    (after_x,) = write(second.start(), "x")
    write(source, "c")
    assert f"--epoch {epoch}" in repository.fails(4, "restore", second.data.parent / "none", "--to", after_x)
    source.stop()
    write(second, "y")
    (after_z,) = write(second, "z")
    assert restored("--to", after_b) == ["a", "b"]
    assert restored("--to", after_x, "--epoch", epoch) == ["a", "x"]
    assert restored("--to", after_z) == ["a", "x", "y", "z"]
    ran = repository.run("restore", second.data.parent / "named", "--to", after_z)
    assert f"the timeline of epoch {epoch}; others: --epoch 1" in ran.stderr
    assert restored("--to", "latest", "--epoch", 1) == ["a", "b", "c"]
    assert [window["epoch"] for window in repository.ok("list", "--windows")] == [1, epoch]
    assert repository.ok("verify")["ok"]


@pytest.mark.parametrize("is_concurrent", [False, True])
def test_a_timeline_begins_with_its_first_write_however_late_that_is_archived(source, repository, restored, make_node, is_concurrent):
    after_a, _ = write(source, "a", "b")
    second = make_node("second")
    epoch = repository.ok("restore", second.data, "--to", after_a)["new_epoch"]
    if not is_concurrent:
        source.stop()
    with second, Link(second) as link:
        link.put("c", "x")
        after_x = moment()
    if is_concurrent:
        write(source, "c")
        source.stop()
    write(make_node("second", *repository.settings()).start(), "y")
    if is_concurrent:
        for target in (after_x, "latest"):
            assert f"--epoch {epoch}" in repository.fails(4, "restore", second.data.parent / "none", "--to", target)
    assert restored("--to", after_x, *["--epoch", epoch] * is_concurrent) == ["a", "x"]


INDEXES = [
    {"keys": {"n": -1, "tag": 1}, "unique": True, "name": "pair"},
    {"keys": {"at": 1}, "expire_after": 10**9, "sparse": True},
    {"keys": {"tag": 1}, "filters": {"n": {"$gt": 3}}},
    {"keys": {"title": "text"}, "text": {"language": "german", "weights": {"title": 3}}},
    {"keys": "embedding", "vector": {"metric": "l2", "dimensions": 2}},
]


def definitions(link, collection):
    fields = ("name", "keys", "unique", "sparse", "filters", "expire_after", "text", "vector")
    indexes = link.ok(wire.LIST_INDEXES, collection=collection)["indexes"]
    return sorted(([index.get(field) for field in fields] for index in indexes), key=str)


def stored(link, collection):
    return link.ok(wire.QUERY, collection=collection, limit=10_000)


def test_a_database_or_a_collection_is_restored_with_its_indexes(source, repository, make_node, cluster):
    with Link(source) as shop, Link(source) as default:
        shop.fields = {"database": "shop"}
        shop.ok(wire.BATCH_WRITE, collection="items", documents=[
            {"_id": f"k{n}", "id": n, "n": n, "tag": "t", "title": f"Häuser {n}", "embedding": [n, 0.5], "raw": bytes([n % 256])}
            for n in range(2500)])
        shop.ok(wire.CREATE_COLLECTION, collection="empty", dimensions=3)
        default.put("other", "a")
        for index in INDEXES:
            shop.ok(wire.CREATE_INDEX, collection="items", **index)
        expected, before = (stored(shop, "items"), definitions(shop, "items")), moment()
        default.ok(wire.DROP_DATABASE, database="shop")
    wait_restorable(source)
    rows = repository.ok("log", "--database", "shop", "--operation", "insert", "--operation", "drop-database")
    assert [(row["operation"], row["name"], row["count"]) for row in rows] == [("insert", "items", 2500), ("drop-database", None, 1)]

    alone = make_node("alone")
    repository.ok("restore", alone.data, "--to", before, "--database", "shop", "--collection", "items")
    with alone, Link(alone) as link:
        assert link.ok(wire.LIST_COLLECTIONS)["collections"] == []
        link.fields = {"database": "shop"}
        assert link.ok(wire.LIST_COLLECTIONS)["collections"] == ["items"]
        assert (stored(link, "items"), definitions(link, "items")) == expected

    running = cluster(2)
    into = ("--to", before, "--port", running[1].port, "--database", "shop")
    assert repository.ok("restore", *into, "--into", "copy")["collections"] == 2
    assert "exists" in repository.fails(4, "restore", *into, "--into", "copy")
    assert "items" in repository.fails(3, "restore", *into, "--collection", "itmes", "--into", "x")
    with Link(running[0]) as link:
        link.fields = {"database": "copy"}
        assert (stored(link, "items"), definitions(link, "items")) == expected
        link.ok(wire.BATCH_WRITE, collection="items", operations=[
            {"op": "delete", "key": "k1"}, {"op": "delete", "key": "k2"}, {"op": "put", "key": "new", "data": {"n": 2, "tag": "t"}}])
        output = repository.fails(4, "restore", *into, "--collection", "items", "--into", "items", "--into-database", "copy", "--missing-only")
        assert "1 document, 2,498 were present" in output and "a unique index rejected 1" in output


def test_created_at_is_only_for_creates_and_is_stored_as_supplied(node, name):
    with Link(node) as link:
        def create(key, created_at, op="create"):
            return link.ask(wire.BATCH_WRITE, collection=name, operations=[{"op": op, "data": {"_id": key}, "created_at": created_at}])
        past = "2001-02-03T04:05:06.000007"
        assert create("past", past).type == create("future", "2999-01-01T00:00:00.000000").type == wire.SUCCESS
        for response in (create("a", past, "put"), create("a", "2001-02-30"), create("a", 7), create("a", past.replace(".0", ".Z"))):
            assert response.code == "BAD_REQUEST" and "created_at" in response.value["error"]
        future, old = link.ok(wire.QUERY, collection=name)
        assert future["_created_at"] == future["_updated_at"] == "2999-01-01T00:00:00.000000Z"
        assert old["_created_at"] == past + "Z" < old["_updated_at"]


def test_what_a_restore_leaves_out_or_undoes_is_reported(source, repository):
    with Link(source) as link:
        link.put("c", "a")
        link.ok(wire.CREATE_INDEX, collection="c", name="expiry", keys="at", expire_after=60)
        link.put("existing", "b")
    wait_restorable(source)
    into = ["restore", "--to", "latest", "--collection", "c", "--port", source.port, "--into"]
    assert "TTL index copy.expiry" in repository.run(*into, "copy").stderr
    assert repository.ok(*into, "kept", "--no-ttl")["indexes"] == 0
    assert "index existing.expiry existed" in repository.run(*into, "existing", "--missing-only").stderr
    notes = repository.run(*into, "copy", "--missing-only", "--no-ttl").stderr
    assert "existed" not in notes and "existing TTL index copy.expiry" in notes
    assert "--database" in repository.run("log", "--collection", "default.c").stderr
    assert "name a data directory" in repository.fails(2, "restore", repository.ok("list")[0]["name"], "--to", "latest")
