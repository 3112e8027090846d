"""A real file system whose device refuses writes. Each job fails with the cause, succeeds when it is
repeated on the healed device, and is complete after a remount."""
import os
import subprocess

import pytest

from rig import wire
from rig.backups import backup, content, fill, made, restored
from rig.cluster import SMALL, Cluster
from rig.node import BINARY, environment, metric, tool, tool_ok
from rig.thin_volume import CAUSE, ThinVolume

# With a reserve, the node would free its ballast after an error and write there.
OPTIONS = (*SMALL, "--disk-reserve", "0")
COUNT, FILLER = 200, 30_000


@pytest.fixture
def volume(tmp_path):
    with ThinVolume(tmp_path).mounted() as mounted:
        yield mounted


@pytest.fixture
def on_volume(volume, make_node, tmp_path):
    """A node with its tables on the volume. Its WAL is elsewhere, or the first error would stop all writes."""
    one = make_node("volume/data", *OPTIONS, output=tmp_path / "data.log")
    move_wal(one, tmp_path)
    return one.start()


@pytest.fixture(scope="module")
def node(node):
    fill(node, COUNT, filler=FILLER)
    return node


def move_wal(node, directory):
    node.data.mkdir()
    (directory / "wal").mkdir()
    (node.data / "wal").symlink_to(directory / "wal")


def compact(node):
    return tool("compact", "--port", str(node.port))


def assert_names_the_cause(ran):
    assert ran.returncode != 0 and CAUSE.search(ran.stderr), ran


def assert_survives_a_remount(node, volume, expected):
    assert node.stop() == 0
    volume.remount()
    tool_ok("check", str(node.data))
    assert content(node.start(), "docs") == expected


def test_a_flush_is_reported_and_repeated(volume, on_volume):
    with volume.failing():
        written = 0
        while not on_volume.status()["engine"]["background_failure"]:
            assert on_volume.status()["engine"]["flushes"] == 0
            fill(on_volume, 20, start=written, filler=FILLER)
            written += 20
        on_volume.wait_until(lambda: "flush failed" in on_volume.output(), "the error in the log")
        assert CAUSE.search(on_volume.output()) and metric(on_volume, "nexadb_io_errors_total") > 0
    on_volume.wait_until(lambda: on_volume.status()["engine"]["flushes"], "the repeated flush")
    expected = content(on_volume, "docs")
    assert len(expected) == written
    assert_survives_a_remount(on_volume, volume, expected)


def test_a_compaction_keeps_its_input(volume, on_volume):
    fill(on_volume, COUNT, filler=FILLER)
    assert compact(on_volume).returncode == 0
    with on_volume.wire() as link:
        for key in ("k0000000", f"k{COUNT - 1:07}"):
            link.ok(wire.DELETE, {"collection": "docs", "key": key})
    expected = content(on_volume, "docs")
    with volume.failing():
        assert_names_the_cause(compact(on_volume))
    assert compact(on_volume).returncode == 0
    assert_survives_a_remount(on_volume, volume, expected)


def test_a_snapshot_is_fetched_again(volume, tmp_path):
    cluster = Cluster(tmp_path, 2, OPTIONS, with_members=False)
    leader, follower = cluster.nodes
    follower.data = volume.path / "data"
    move_wal(follower, tmp_path)
    try:
        fill(cluster.start()[0], COUNT, filler=FILLER)
        cluster.wait_caught_up(follower)
        with volume.failing():
            with subprocess.Popen([BINARY, "resync", follower.address], env=environment(), stdout=subprocess.DEVNULL) as resync:
                try:
                    cluster.wait(lambda: "receiving a snapshot failed" in follower.output(), "the error in the log")
                finally:
                    resync.kill()
            assert CAUSE.search(follower.output()) and "snapshot received" not in follower.output()
        cluster.wait(lambda: "snapshot received" in follower.output(), "the repeated transfer")
        expected = content(leader, "docs")
        assert follower.stop() == 0
        volume.remount()
        follower.start()
        cluster.wait_followers(follower)
        cluster.wait_caught_up(follower)
        assert content(follower, "docs") == expected
    finally:
        cluster.kill()


@pytest.mark.parametrize("is_encrypted", [False, True], ids=["plain", "encrypted"])
def test_a_backup_is_not_listed(volume, node, tmp_path, is_encrypted):
    repository = volume.path / "backups"
    (tmp_path / "key").write_text(os.urandom(32).hex())
    key = ("--key-file", tmp_path / "key") if is_encrypted else ()
    with volume.failing():
        assert_names_the_cause(backup("create", repository, "--port", node.port, *key))
    assert not [*repository.glob("backups/*")]
    made(repository, node, *key)
    volume.remount()
    assert backup("verify", repository, *key).returncode == 0


def test_a_restore_leaves_no_usable_directory(volume, node, make_node, tmp_path):
    made(tmp_path / "backups", node, "--name", "b")
    copy = make_node("volume/data", *OPTIONS, output=tmp_path / "data.log")
    with volume.failing():
        assert_names_the_cause(backup("restore", tmp_path / "backups", "b", copy.data))
    assert (copy.data / "RESTORING").exists()
    restored(tmp_path / "backups", "b", copy)
    volume.remount()
    assert content(copy.start(), "docs") == content(node, "docs")


@pytest.mark.parametrize("is_redirected", [False, True], ids=["file", "stdout"])
def test_an_export_is_not_called_complete(volume, node, is_redirected):
    path = volume.path / "docs.jsonl"

    def export():
        with open(path if is_redirected else os.devnull, "wb") as output:
            return subprocess.run([BINARY, "export", "docs", "-" if is_redirected else path, "--port", str(node.port)],
                                  stdout=output, stderr=subprocess.PIPE, text=True, env=environment())
    with volume.failing():
        assert_names_the_cause(export())
    assert [*volume.path.glob("docs*")] == [path] * is_redirected
    assert export().returncode == 0
    volume.remount()
    assert path.read_text() == tool_ok("export", "docs", "--port", str(node.port)).stdout


def test_check_finds_a_table_that_only_the_page_cache_holds(volume, on_volume):
    fill(on_volume, COUNT, filler=FILLER)
    assert compact(on_volume).returncode == 0 and on_volume.stop() == 0
    table = max((on_volume.data / "sst").iterdir(), key=lambda path: path.stat().st_size)

    def rewrite():
        with open(table.with_suffix(".copy"), "wb", buffering=0) as copy:
            copy.write(table.read_bytes())
            os.rename(copy.name, table)
            os.fsync(copy.fileno())
    with volume.failing(), pytest.raises(OSError):
        rewrite()
    checked = tool("check", str(on_volume.data))
    assert checked.returncode == 1 and f"{table} is damaged on disk" in checked.stdout
    rewrite()
    volume.remount()
    tool_ok("check", str(on_volume.data))
