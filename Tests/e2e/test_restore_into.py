"""`backup restore --into` and `backup drill`, and the tools that read a node during a failover."""
import json
import os
import subprocess

import msgpack
import pytest

from rig import typed, wire
from rig.archive import Repository, moment, wait_restorable
from rig.node import BINARY, environment
from rig.transaction_link import FEATURES, Link
from rig.waiting import wait_until


@pytest.fixture
def repository(tmp_path):
    (tmp_path / "scratch").mkdir()
    return Repository(tmp_path / "backups", {"TMPDIR": str(tmp_path / "scratch")})


@pytest.fixture
def source(make_node, repository):
    node = make_node("data", *repository.settings()).start()
    wait_restorable(node)
    return node


def hashes(node):
    """Of each key space, in the order of creation."""
    with Link(node) as link:
        return [digest for _, digest in link.ok(wire.SNAPSHOT_HASH)["hashes"]]


def exported(node, collection):
    ran = subprocess.run([BINARY, "export", collection, "-", "--format", "msgpack", "--port", str(node.port)], capture_output=True, env=environment())
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def nested(depth):
    return [nested(depth - 1)] if depth else 0


def started(*arguments, env=None):
    return subprocess.Popen([BINARY, *map(str, arguments)], env=environment(env), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def test_any_stored_document_comes_back_byte_for_byte(source, repository, make_node):
    with Link(source) as link:
        for key in (7, -2**63, "é" * 512, typed.uuid("1" * 32), typed.object_id("2" * 24)):
            link.ok(wire.CREATE, collection="c", data={"_id": key, "amount": typed.decimal("1.50"), "id": "own", "_rev": 3})
        link.ok(wire.CREATE, collection="c", data={"_id": "deep", "a": nested(98)})
        link.link.raw(wire.frame(wire.CREATE, msgpack.packb({"collection": "c", "data": {"_id": "single", "x": 0.1}}, use_single_float=True)))
        assert link.link.recv().type == wire.SUCCESS
        link.ok(wire.UPDATE, collection="c", key="marker", updates={"$set": {"_collection_init": True}}, upsert=True)
        link.ok(wire.CREATE, collection="c", data={"_id": "largest", "a": os.urandom(15 << 20)}, **{"return": "id"})
        for size in range((1 << 20) - 90, 0, -1):
            if link.ask(wire.BATCH_WRITE, collection="c", operations=[{"op": "update", "key": "largest", "updates": {"b": bytes(size)}}]).type == wire.SUCCESS:
                break
        assert size < (1 << 20) - 90
        link.ok(wire.ALTER_COLLECTION, collection="c", validator={"$jsonSchema": {"required": ["absent"]}})
        before = moment()
        link.ok(wire.DELETE_BY_FILTER, collection="c", filters={}, many=True)
        emptied = moment()
        wait_restorable(source)
        into = ("restore", "--to", before, "--collection", "c", "--into")
        for name, more in (("copy", ()), ("c", ("--missing-only",))):
            assert repository.ok(*into, name, *more, "--port", source.port)["documents"] == 9
            assert "fails validation" in link.ask(wire.CREATE, collection=name, data={}).value["error"]

    whole = make_node("whole")
    repository.ok("restore", whole.data, "--to", before)
    assert exported(source, "copy") == exported(source, "c") == exported(whole.start(), "c")

    # The copies are dated by the restore, not by their timestamps.
    wait_restorable(source)
    assert repository.ok("restore", "--to", emptied, "--collection", "c", "--into", "empty", "--port", source.port)["documents"] == 0
    small = make_node("small", "--max-frame", "1MiB").start()
    ran = repository.run(*into, "c", "--port", small.port, "--json")
    assert ran.returncode == 4 and "1 document was not restored" in ran.stderr, ran.stderr
    assert [(row["id"], "max-frame" in row["reason"]) for row in json.loads(ran.stdout)["skipped"]] == [("largest", True)]


def test_stored_documents_need_the_feature_and_the_stored_layout(node, name):
    time = "2001-02-03T04:05:06.000007"
    good = {"_id": "a", "_created_at": time, "_updated_at": time}

    def create(link, stored, **fields):
        return link.ask(wire.BATCH_WRITE, collection=name, operations=[{"op": "create", "stored": stored} | fields])

    with Link(node) as plain, Link(node, [*FEATURES, "restore"]) as link:
        packed = msgpack.packb(good)
        malformed = [{"_id": "a"}, good | {"_updated_at": "x" * 26}, good | {"_id": [1]}, good | {"_id": None}, good | {"a": nested(130)}, [good]]
        for response in [create(plain, packed), create(link.begin(), packed), create(link, packed, op="put"), create(link, good),
                         create(link, packed[:-1]), create(link, packed + b"\0"), *(create(link, msgpack.packb(each)) for each in malformed)]:
            assert response.code == "BAD_REQUEST", response.value
        assert create(link, packed).type == wire.SUCCESS
        assert link.ok(wire.QUERY, collection=name) == [good | dict.fromkeys(("_created_at", "_updated_at"), time + "Z")]


def test_a_killed_restore_shows_no_collection_and_can_be_repeated(source, repository, tmp_path):
    with Link(source) as link:
        for name in "ab":
            for start in range(0, 60_000, 20_000):
                link.ok(wire.BATCH_WRITE, collection=name, documents=[{"n": n} for n in range(start, start + 20_000)])
            link.ok(wire.CREATE_INDEX, collection=name, keys="n", unique=True)
        before = moment()
        link.put("a", "later", n=-1)
        wait_restorable(source)
        link.fields = {"database": "copy"}

        def names():
            return set(link.ask(wire.LIST_COLLECTIONS).value.get("collections", ()))

        into = ("--database", "default", "--into", "copy", "--port", source.port)
        for target in ("latest", before):
            known = names()
            with started("backup", "restore", repository.location, "--to", target, *into, env=repository.env) as process:
                wait_until(lambda: len(names() - known) == 2, "the staging collections", every=0.001)
                process.kill()
            assert all(name.startswith("nexadb_restoring_") for name in names()) and not names() & known
            assert len([*(tmp_path / "scratch").iterdir()]) == 1
        link.put("b", "foreign")
        assert "copy.b exists" in repository.fails(4, "restore", "--to", before, *into)
        link.ok(wire.DROP_COLLECTION, collection="b")
        result = repository.ok("restore", "--to", before, *into)
        assert (result["documents"], result["indexes"], names()) == (120_000, 2, {"a", "b"})
        assert link.ok(wire.COUNT, collection="a", filters={"n": {"$lt": 10}}, hint="n_1")["count"] == 10
    assert not [*(tmp_path / "scratch").iterdir()]


@pytest.mark.parametrize("is_idle", [True, False])
def test_a_trial_restore_does_not_change_what_production_gets(source, repository, make_node, is_idle):
    with Link(source) as link:
        link.put("c", "a")
        wait_restorable(source)
        trial = make_node("trial", *repository.settings())
        epoch = repository.ok("restore", trial.data, "--to", "latest")["new_epoch"]
        with trial, Link(trial) as other:
            for key in "xyz":
                other.put("c", key)
            wait_restorable(trial)
        if not is_idle:
            link.put("c", "b")
        wait_restorable(source)
        for command in (("log",), ("restore", trial.data.parent / "none", "--to", "latest")):
            output = repository.fails(4, *command)
            assert "--epoch 1 " in output and f"--epoch {epoch} " in output
        into = ("restore", "--collection", "c", "--port", source.port, "--into")
        assert f"others: --epoch {epoch}" in repository.run(*into, "own", "--to", "latest").stderr
        assert link.ids("own") == link.ids("c")
        assert "--epoch" in repository.fails(4, "restore", trial.data.parent / "none", "--to-lsn", 3)
        repository.ok(*into, "chosen", "--to", "latest", "--epoch", epoch)
        assert link.ids("chosen") == ["a", "x", "y", "z"]


def test_keep_spares_the_last_backup_of_a_timeline_in_use(source, repository, make_node):
    with Link(source) as link:
        link.put("c", "a")
    (own,), trial = repository.ok("list"), make_node("trial")
    repository.ok("create", "--port", source.port, "--name", "shared")
    repository.ok("restore", "shared", trial.data)
    repository.ok("create", "--port", trial.start().port, "--name", "trial")
    with Link(source) as link:
        link.put("c", "b")
    wait_restorable(source)
    assert repository.ok("delete", "--keep", 1)["removed"] == [own["name"]] and repository.ok("verify")["ok"]
    repository.ok("delete", "shared")
    assert "has no backup" in repository.fails(1, "verify")


def test_a_copy_is_acknowledged_by_a_majority_whatever_the_default(source, repository, cluster):
    with Link(source) as link:
        link.put("c", "a")
    wait_restorable(source)
    nodes = cluster(2, "--failover", "off", "--default-write-concern", "1")
    nodes[1].kill()
    into = ("restore", "--to", "latest", "--collection", "c", "--into", "c", "--port", nodes[0].port)
    repository.fails(5, *into, "--timeout", 1)
    assert repository.ok(*into, "--write-concern", 1)["documents"] == 1


def test_a_lagging_follower_does_not_decide_whether_the_target_exists(source, repository, proxied):
    with Link(source) as link:
        link.put("c", "restored")
    wait_restorable(source)
    nodes = proxied(3)
    leader, _, lagging = nodes.nodes
    with Link(leader) as link:
        link.put("c", "dropped")
        nodes.settle(leader)
        nodes.proxy.hold(*nodes.proxy.between(leader.name, lagging.name))
        link.ok(wire.DROP_COLLECTION, collection="c")
    assert repository.ok("restore", "--to", "latest", "--collection", "c", "--into", "c", "--port", lagging.port)["documents"] == 1


def test_a_drill_compares_a_restore_with_the_node(source, repository, make_node, tmp_path):
    with Link(source) as link:
        link.ok(wire.BATCH_WRITE, collection="c", documents=[{"n": n, "text": f"word {n}"} for n in range(30_000)])
        link.ok(wire.CREATE_INDEX, collection="c", keys={"text": "text"})
    result = repository.ok("drill", "--port", source.port)
    assert (result["equal"], result["documents"]) == (True, 30_000) and 0 < result["restore_seconds"] < result["seconds"]
    assert "history of that node" in repository.fails(4, "drill", "--port", make_node("stranger").start().port)

    # A copy of the directory has the same store and epoch, but other writes.
    source.stop()
    subprocess.run(["cp", "-r", source.data, tmp_path / "twin"], check=True)
    with Link(source.start()) as link:
        link.put("c", "original")
    wait_restorable(source)
    with make_node("twin") as twin, Link(twin) as link:
        link.put("c", "twin")
        assert "NOT EQUAL (default.c" in repository.fails(1, "drill", "--port", twin.port)
        link.ok(wire.BATCH_WRITE, collection="d", documents=[{}])
        assert "does the node archive here" in repository.fails(3, "drill", "--port", twin.port, "--wait", 0.2)
    repository.segments()[-1].write_bytes(b"")
    assert repository.segments()[-1].name in repository.fails(1, "drill", "--port", source.port)
    assert not [*(tmp_path / "scratch").iterdir()]


def test_backup_create_and_export_follow_a_failover(cluster, repository, make_node, tmp_path):
    nodes = cluster(3)
    leader = nodes[0]
    with Link(leader) as link:
        for start in range(0, 200_000, 20_000):
            link.ok(wire.BATCH_WRITE, collection="c", documents=[{"_id": n, "pad": os.urandom(20)} for n in range(start, start + 20_000)], w=3)
    file, at = tmp_path / "c.jsonl", ("--port", leader.port)
    with (started("backup", "create", repository.location, *at, "--rate", 4, "--name", "b", "--json") as backup,
          started("export", "c", "-", *at) as piped):
        assert piped.stdout.readline()
        wait_until(lambda: [*(tmp_path / "backups").glob("incoming/*")], "the transfer", every=0.001)
        with started("export", "c", file, *at) as export:
            wait_until(lambda: any(path.stat().st_size for path in tmp_path.glob("*.partial")), "the export", every=0.001)
            leader.kill()
            assert "the leader is" in export.communicate()[1] and export.returncode == 0
        assert "only an export to a file" in piped.communicate()[1] and piped.returncode == 5
        output, notes = backup.communicate()
        assert backup.returncode == 0 and json.loads(output)["source"] == nodes.wait_leader().address, notes
    assert [json.loads(line)["_id"] for line in file.open()] == [*range(200_000)] and not [*tmp_path.glob("*.partial")]
    copy = make_node("copy")
    repository.ok("restore", "b", copy.data)
    assert hashes(copy.start())[1:] == hashes(nodes.wait_leader())[1:]


def test_a_document_that_had_expired_but_awaited_its_delete_is_not_restored(source, repository):
    with Link(source) as link:
        link.put("c", "live")
        link.ok(wire.CREATE_INDEX, collection="c", keys="at", expire_after=0)
        link.ok(wire.CREATE, collection="c", data={"at": msgpack.Timestamp(0)})
    wait_restorable(source)
    lsn = repository.ok("log", "--records", "--operation", "insert")[-1]["lsn"]
    into = ["restore", "--to-lsn", lsn, "--collection", "c", "--port", source.port, "--into"]
    assert repository.ok(*into, "visible")["documents"] == 1
    assert repository.ok(*into, "all", "--no-ttl")["documents"] == 2
