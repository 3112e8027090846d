"""One database as the unit of a backup and of a restore."""
import json
import os
import struct
from pathlib import Path

import pytest

from rig import archive, s3, wire
from rig.archive import wait_restorable
from rig.node import tool_ok
from rig.tenants import PASSWORD, add_user, limit, log_in, secure
from rig.waiting import wait_until

SECRET = "only-in-the-other-database"


class Repository(archive.Repository):
    """Waits while the node's own backup has the lock."""

    def run(self, command, *arguments):
        def attempt():
            ran = archive.Repository.run(self, command, *arguments)
            return None if "another command is using" in ran.stderr else ran
        return wait_until(attempt, "the repository's lock")


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path / "backups")


def state(link, database):
    """The documents with their revisions, and the definitions of indexes, by collection."""
    return {name: (link.ok(wire.QUERY, database=database, collection=name, rev=True, limit=20_000),
                   sorted((each["name"], each.get("unique")) for each in link.ok(wire.LIST_INDEXES, database=database, collection=name)["indexes"]))
            for name in link.ok(wire.LIST_COLLECTIONS, database=database)["collections"]}


def without_revisions(collections):
    return {name: ([{**each, "_rev": None} for each in documents], indexes) for name, (documents, indexes) in collections.items()}


def fill(link, database, collection, count, start=0, size=20):
    for first in range(start, start + count, 500):
        link.ok(wire.BATCH_WRITE, database=database, collection=collection,
                documents=[{"_id": n, "n": n, "pad": os.urandom(size)} for n in range(first, min(first + 500, start + count))])


def byte_count(directory):
    return sum(each.stat().st_size for each in Path(directory).rglob("*.sst"))


def bytes_read(node):
    return int(Path(f"/proc/{node.pid}/io").read_text().split()[1])


def lsn(node):
    return node.status()["engine"]["durable_lsn"]


def test_random_histories_restore_a_database_as_it_was_at_each_moment(make_node, repository, rng):
    node = make_node("data", *repository.settings()).start()
    databases, names, moments = ["a", "b", "c"], ["x", "y"], []
    wait_restorable(node)
    with node.wire() as link:
        for step in range(120):
            database, other = rng.sample(databases, 2)
            place = {"database": database, "collection": rng.choice(names)}
            kind, fields = rng.choice([
                *[(wire.BATCH_WRITE, {**place, "operations": [{"op": "put", "key": rng.randrange(50), "data": {"n": step}} for _ in range(20)]})] * 8,
                (wire.DELETE_BY_FILTER, {**place, "filters": {"_id": {"$lt": rng.randrange(50)}}, "many": True}),
                (wire.CREATE_INDEX, {**place, "keys": {"n": 1}}),
                (wire.MATERIALIZE, {**place, "pipeline": [{"$limit": 9}, {"$out": rng.choice(names)}]}),
                (wire.RENAME_COLLECTION, {**place, "to": rng.choice(names), "to_database": other, "drop_target": True}),
                (wire.RENAME_DATABASE, {"database": database, "to": other, "swap": rng.random() < 0.5}),
                rng.choice([(wire.DROP_COLLECTION, place), (wire.DROP_DATABASE, {"database": database})])])
            link.ask(kind, fields)
            if step in (30, 70):
                repository.ok("create", "--port", node.port, "--name", f"at{step}")
            if step % 20 == 19:
                link.ok(wire.CREATE_DATABASE if database not in link.ok(wire.LIST_DATABASES)["databases"] else wire.GET_DATABASE_STATS, database=database)
                moments.append((lsn(node), database, state(link, database)))
    wait_restorable(node)
    for position, database, expected in moments:
        copy = make_node(f"at{position}")
        repository.ok("restore", copy.data, "--to-lsn", position, "--database", database)
        tool_ok("check", str(copy.data))
        with copy, copy.wire() as link:
            assert link.ok(wire.LIST_DATABASES)["databases"] == [database, "default"]
            assert state(link, database) == expected
            assert [link.ok(wire.COUNT, database=database, collection=name)["count"] for name in expected] == [len(each[0]) for each in expected.values()]


@pytest.mark.parametrize("place", ["directory", "s3"])
def test_reads_and_space_do_not_grow_with_the_other_databases(make_node, tmp_path, place):
    with s3.Server() as server:
        repository = Repository(f"s3://{server.bucket().name}/b", s3.environment(server, tmp_path)) if place == "s3" else Repository(tmp_path / "b")
        node = make_node("data", *repository.settings(), "--durability", "os", env=repository.env).start()
        wait_restorable(node)
        with node.wire() as link:
            fill(link, "before", "c", 4_000, size=4_000)
            fill(link, "small", "c", 10)
            fill(link, "after", "c", 4_000, size=4_000)
            whole = repository.ok("create", "--port", node.port, "--name", "whole")
            fill(link, "after", "c", 1_000, start=4_000, size=4_000)
            fill(link, "small", "c", 10, start=10)
            wait_restorable(node)
            before = bytes_read(node)
            own = repository.ok("create", "--port", node.port, "--database", "small")
            # Each manifest is preallocated to 1 MiB.
            assert whole["bytes"] > 30 << 20 and own["bytes"] < 1.1 * 2**20
            assert own["fetched_bytes"] < 3 << 20 and bytes_read(node) - before < 4 << 20

            restored = repository.ok("restore", tmp_path / "small", "--to", "latest", "--database", "small")
            assert restored["name"] == "whole" and restored["read_bytes"] < 3 << 20 and byte_count(tmp_path / "small") < 20_000
            assert repository.ok("restore", "--to", "latest", "--database", "small", "--into", "copy", "--port", node.port)["read_bytes"] < 3 << 20
            assert without_revisions(state(link, "copy")) == without_revisions(state(link, "small"))


@pytest.fixture
def shop(make_node, repository, tmp_path):
    """A node with users and an archive, and the arguments by which a tool reaches it."""
    node = make_node("data", *repository.settings()).start()
    wait_restorable(node)
    (tmp_path / "password").write_text(PASSWORD)
    with secure(node) as admin:
        add_user(admin, "app", databases={"shop": "write"})
        admin.ok(wire.CREATE, database=SECRET, collection=SECRET, data={"text": SECRET}, op_id=os.urandom(24))
        fill(admin, "shop", "orders", 100)
        yield node, admin, ("--port", node.port, "--user", "root", "--password-file", tmp_path / "password")


def test_a_restore_fails_if_the_limits_are_refused(shop, tmp_path):
    node, admin, reach = shop
    limit(admin, max_connections=9)
    own = Repository(tmp_path / "own")
    name = own.ok("create", *reach, "--database", "shop")["name"]
    admin.ok(wire.CREATE_USER, username="writer", password=(tmp_path / "password").read_text().strip(), role="write")
    said = own.fails(4, "restore", name, "--into", "copy", "--port", node.port, "--user", "writer", "--password-file", tmp_path / "password")
    assert "the limits of the database were not restored" in said


def test_the_backup_of_a_database_has_its_indexes_channels_and_limits_and_nothing_else(shop, make_node, tmp_path, rng):
    _, admin, reach = shop
    vectors = [struct.pack("<8f", *(rng.gauss(0, 1) for _ in range(8))) for _ in range(10_500)]
    admin.insert("items", [{"_id": n, "sku": n, "body": f"word{n % 21}", "vector": each} for n, each in enumerate(vectors)], batch=2_000)
    for index in ({"keys": {"sku": 1}, "unique": True}, {"keys": {"body": 1}, "text": {}}, {"keys": "vector", "vector": {"dimensions": 8}}):
        admin.ok(wire.CREATE_INDEX, collection="items", **index)
    wait_until(lambda: any(each.get("clusters") for each in admin.ok(wire.LIST_INDEXES, collection="items")["indexes"]), "the training")
    owner = admin.ok(wire.OPEN_CHANNEL, collection="orders", name="feed")["owner"]
    admin.ok(wire.CHANNEL_WRITE, collection="orders", name="feed", owner=owner, sequence=1, source_offset="17")
    limit(admin, max_connections=9)

    def view(link, database):
        place = {"database": database, "collection": "items"}
        return (without_revisions(state(link, database)), link.ok(wire.GET_DATABASE_STATS, database=database)["limits"],
                link.ok(wire.OPEN_CHANNEL, database=database, collection="orders", name="feed")["source_offset"],
                len(link.ok(wire.TEXT_SEARCH, **place, text="word3", limit=1_000)),
                json.dumps(link.ok(wire.VECTOR_SEARCH, **place, vector=vectors[5], limit=1), default=str).count('"sku": 5,'),
                link.ask(wire.CREATE, {**place, "data": {"sku": 1}}).type)

    own = Repository(tmp_path / "own")
    name = own.ok("create", *reach, "--database", "shop")["name"]
    assert name.endswith("Z-shop") and own.ok("verify")["damage"] == [] and not list(tmp_path.glob("own/incoming/*"))
    for table in tmp_path.glob("own/objects/*/*.sst"):
        assert SECRET not in tool_ok("dump", "sst", str(table)).stdout and SECRET.encode() not in table.read_bytes()
    expected = view(admin, "shop")
    assert expected[1:] == ({"max_connections": 9}, "17", 500, 1, wire.DUPLICATE)
    copy = make_node("copy")
    assert "no users" in own.run("restore", name, copy.data).stderr
    tool_ok("check", str(copy.data))
    with copy, copy.wire() as link:
        link.connect(dialect="plain")
        assert link.ok(wire.LIST_DATABASES)["databases"] == ["default", "shop"] and view(link, "shop") == expected
        assert "another store" in own.fails(4, "create", "--port", copy.port)
    own.ok("restore", name, "--into", "again", *reach)
    assert view(admin, "again") == expected


def test_a_restored_database_takes_the_place_of_the_damaged_one(shop, repository):
    node, admin, reach = shop
    name = repository.ok("create", *reach, "--database", "shop")["name"]
    fill(admin, "shop", "later", 5)
    expected, position = without_revisions(state(admin, "shop")), admin.ok(wire.STATUS)["engine"]["durable_lsn"]
    admin.ok(wire.DELETE_BY_FILTER, collection="orders", filters={"n": {"$gt": 5}}, many=True)
    admin.ok(wire.RENAME_COLLECTION, database=SECRET, collection=SECRET, to="moved", to_database="shop")
    wait_until(lambda: repository.ok("log", "--operation", "rename-to"), "the archive")
    assert "shop.moved was in another database" in repository.fails(3, "restore", name, "--to", "latest", "--into", "x", *reach)
    repository.ok("restore", name, "--to-lsn", position, "--into", "restored", *reach)
    with log_in(node, "app") as app:
        admin.ok(wire.RENAME_DATABASE, database="restored", to="shop", swap=True)
        assert without_revisions(state(app, "shop")) == expected
    assert admin.ok(wire.COUNT, database="restored", collection="orders")["count"] == 6


def test_the_backup_of_a_database_never_stands_in_for_one_of_the_store(shop, repository, make_node, tmp_path):
    _, admin, reach = shop
    repository.ok("create", *reach, "--name", "whole")
    for name in ("one", "two"):
        fill(admin, "shop", name, 1)
        repository.ok("create", *reach, "--database", "shop", "--name", name)
    repository.ok("create", *reach, "--database", SECRET, "--name", "other")
    repository.ok("delete", "--keep", 1)
    assert [(each["name"], each["database"]) for each in repository.ok("list")] == [("whole", None), ("two", "shop"), ("other", SECRET)]
    assert repository.ok("restore", tmp_path / "all", "--to", "latest")["name"] == "whole"
    assert "cannot seed a follower" in repository.fails(2, "restore", "two", tmp_path / "follower", "--as-follower")
    assert "only the database shop" in repository.fails(3, "restore", "two", tmp_path / "none", "--database", SECRET)
    assert "there were: default" in repository.fails(3, "create", *reach, "--database", "typo")
    own = Repository(tmp_path / "own")
    own.ok("create", *reach, "--database", "shop")
    assert "only of single databases" in own.fails(3, "restore", tmp_path / "none", "--to", "latest")
    own.ok("restore", tmp_path / "shop", "--to", "latest", "--database", "shop")


def test_damage_matters_only_where_the_database_is(make_node, repository, tmp_path):
    node = make_node("data").start()
    with node.wire() as link:
        fill(link, "small", "c", 10)
        fill(link, "large", "c", 1_000, size=1_000)
    repository.ok("create", "--port", node.port, "--name", "whole")
    table = max(tmp_path.glob("backups/objects/*/*.sst"), key=lambda each: each.stat().st_size)
    with table.open("r+b") as file:
        file.seek(500_000)
        file.write(b"damage")
    repository.ok("restore", "whole", tmp_path / "small", "--database", "small")
    assert f"{table} is damaged" in repository.fails(1, "restore", "whole", tmp_path / "large", "--database", "large")
    table.unlink()
    assert f"{table} is missing" in repository.fails(1, "restore", "whole", tmp_path / "large", "--database", "large")
