"""The tools and the node remove only what they created, and restore whatever the node has named."""
import os
import subprocess

import pytest

from rig import wire
from rig.archive import wait_restorable
from rig.backups import backup, fill, made
from rig.node import ROOT, tool, tool_ok
from rig.transaction_link import Link

STAGING = "nexadb_restoring_"


def plant(directory, *names):
    paths = [directory / name for name in names]
    for path in paths:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("mine")
    return paths


def missing(paths):
    return [path for path in paths if not path.exists()]


def test_a_drill_removes_only_scratch_directories(make_node, repository, tmp_path):
    source = make_node("data", *repository.settings()).start()
    fill(source, 1)
    wait_restorable(source)
    scratch = tmp_path / "scratch"
    renamed = "nexadb-restore.kept/nexadb-restore.Ab12Cd.scratch"
    kept = plant(scratch, "nexadb-restore.2027-01-03/LOCK", "nexadb-restore.Monday/data/notes", renamed)
    plant(scratch, "nexadb-restore.Ef34Gh/nexadb-restore.Ef34Gh.scratch", "nexadb-restore.Ef34Gh/data/LOCK")
    repository.ok("drill", "--port", source.port, "--scratch-dir", scratch)
    assert not missing(kept) and len([*scratch.iterdir()]) == len(kept)


def test_a_repeated_restore_refuses_files_that_are_not_its_own(node, tmp_path):
    made(tmp_path / "backups", node, "--name", "b")
    _, _, notes = plant(tmp_path / "data", "RESTORING", "sst/0000000000000007.sst", "nexadb.conf")
    refused = backup("restore", tmp_path / "backups", "b", tmp_path / "data")
    assert refused.returncode != 0 and str(notes) in refused.stderr
    notes.unlink()
    assert backup("restore", tmp_path / "backups", "b", tmp_path / "data").returncode == 0


def test_deleting_backups_leaves_other_files_in_the_repository(node, tmp_path):
    made(tmp_path, node, "--name", "b")
    kept = plant(tmp_path, "incoming/upload.part", "incoming/notes.json", "objects/ab/notes")
    [part] = plant(tmp_path, "incoming/00000000000000ab-9.sst.part")
    assert backup("delete", tmp_path, "b").returncode == 0
    assert not missing(kept) and not part.exists()


def test_a_start_removes_only_the_node_s_checkpoints(make_node):
    one = make_node()
    table = "sst/0000000000000007.sst"
    kept = plant(one.data / "checkpoints", "model/weights", f"before-upgrade/{table}", "s1/notes")
    [abandoned] = plant(one.data / "checkpoints", f"s2/{table}")
    one.start()
    assert not missing(kept) and not abandoned.parents[1].exists()


def test_a_snapshot_replaces_only_the_store(cluster):
    members = cluster(2, with_members=False)
    fill(members[0], 10)
    members.wait_caught_up(members[1])
    kept = plant(members[1].data, "wal/0000000000000001.wal.lost", "sst/lost+found/1", "incoming/upload.pdf")
    tool_ok("resync", members[1].address)
    members.wait(lambda: "snapshot received" in members[1].output(), "the snapshot")
    members.wait(lambda: not [*(members[1].data / "incoming").glob("[RC]*")], "the swap")
    assert not missing(kept)


def test_the_engine_benchmark_replaces_only_its_own_store(make_node, tmp_path):
    def bench(directory):
        return tool("bench", "engine", "fillseq", "--num", "10", "--directory", str(directory))
    kept = plant(tmp_path / "bench", "notes")
    assert bench(tmp_path / "bench").returncode == bench(tmp_path / "bench").returncode == 0
    one = make_node().start()
    assert one.stop() == 0
    kept += one.data.rglob("*")
    refused = bench(one.data)
    assert refused.returncode != 0 and "did not create" in refused.stderr
    assert not missing(kept)


def test_cleaning_a_local_cluster_leaves_other_files(tmp_path):
    kept = plant(tmp_path, "notes", "n2/notes")
    own = plant(tmp_path, "n1/LOCK", "n1.log")
    subprocess.run([ROOT / "cluster/local", "clean"], env={**os.environ, "CLUSTER_DATA": str(tmp_path)}, check=True)
    assert not missing(kept) and missing(own) == own


def test_every_collection_name_is_restored_and_exported(node, tmp_path):
    database = "a.b-" + "d" * 116
    names = {"_", "a.b", "A.B", "a..", "a-", "x.json", "default", "c" * 120, STAGING, STAGING + "notes"}
    with Link(node) as link:
        link.ok(wire.CREATE_DATABASE, database=database)
        for name in names:
            link.ok(wire.CREATE, database=database, collection=name, data={"_id": name})
        made(tmp_path, node, "--name", "b")
        link.ok(wire.CREATE_DATABASE, database="copy")
        link.ok(wire.CREATE, database="copy", collection=STAGING + "mine", data={})
        into = ("restore", tmp_path, "b", "--port", node.port, "--database", database, "--into", "copy")
        assert "exists" in backup(*into).stderr
        assert backup(*into, "--missing-only").returncode == 0
        assert set(link.ok(wire.LIST_COLLECTIONS, database="copy")["collections"]) == names | {STAGING + "mine"}
    for name in names:
        assert f'"{name}"' in tool_ok("export", name, "--database", "copy", "--port", str(node.port)).stdout


@pytest.mark.parametrize("kind", [{}, {"text": {}}, {"vector": {"dimensions": 2}}], ids=["ordinary", "text", "vector"])
def test_every_index_name_survives_a_restart_and_a_restore(make_node, tmp_path, kind):
    def names(collection):
        with Link(one) as link:
            return sorted(index["name"] for index in link.ok(wire.LIST_INDEXES, collection=collection)["indexes"])
    one = make_node().start()
    # The default name is cut within a character, or has a control character; the last is chosen.
    indexes = {"long": {"keys": "é" * 128}, "tab": {"keys": "a\tb"}, "named": {"keys": "a", "name": "../a, 'b' \"é\"" + "n" * 240}}
    with Link(one) as link:
        for collection, index in indexes.items():
            link.ok(wire.CREATE, collection=collection, data={})
            link.ok(wire.CREATE_INDEX, collection=collection, **index, **kind)
    expected = {collection: names(collection) for collection in indexes}
    made(tmp_path / "backups", one, "--name", "b")
    assert one.stop() == 0
    one.start()
    for collection in indexes:
        ran = backup("restore", tmp_path / "backups", "b", "--port", one.port, "--collection", collection, "--into", collection + "2")
        assert ran.returncode == 0, ran.stderr
        assert names(collection) == names(collection + "2") == expected[collection]
