"""A data directory that was copied, that belongs to somebody else, or that cannot be written: the node starts and works, or says at once what is in
the way and what helps. `nexadb check` reads it all the same."""
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from rig.node import BINARY, StartFailed, tool
from rig.plain import PlainClient

# Root may write everywhere, so the node runs as somebody else.
AS_NOBODY = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"] if os.geteuid() == 0 else []


@pytest.fixture
def folder():
    """A directory that every user reaches."""
    place = Path(tempfile.mkdtemp(prefix="nexadb-folder-"))
    place.chmod(0o755)
    if subprocess.run([*AS_NOBODY, str(BINARY), "--version"], capture_output=True).returncode:
        shutil.rmtree(place)
        pytest.skip("another user cannot run the binary where it lies")
    yield place
    subprocess.run(["chmod", "-R", "u+rwX", str(place)], check=True)
    shutil.rmtree(place)


@pytest.fixture
def filled(make_node, folder):
    """A stopped node's directory with a document in it."""
    node = make_node("first")
    node.data = folder / "data"
    node.start()
    with PlainClient(node.port) as c:
        c.create("c", {"_id": "kept"})
    assert node.stop() == 0
    return node.data


def refusal(make_node, data: Path) -> str:
    node = make_node("refused", wrapper=AS_NOBODY)
    node.data = data
    with pytest.raises(StartFailed) as failed:
        node.start()
    assert failed.value.code == 1
    last = failed.value.output.strip().splitlines()[-1]
    assert last.startswith("nexadb: "), failed.value.output
    return last


def test_a_copy_of_a_stopped_node_works(make_node, filled, folder):
    shutil.copytree(filled, folder / "copy")
    if AS_NOBODY:
        subprocess.run(["chown", "-R", "65534", str(folder / "copy")], check=True)
    copy = make_node("copy", wrapper=AS_NOBODY)
    copy.data = folder / "copy"
    copy.start()
    with PlainClient(copy.port) as c:
        assert c.get("c", "kept") is not None and c.create("c", {"_id": "new"})
    assert copy.process.poll() is None


@pytest.mark.skipif(not AS_NOBODY, reason="only root can give files to somebody else")
def test_files_of_another_user_are_refused_with_the_remedy(make_node, filled):
    text = refusal(make_node, filled)
    assert "it belongs to root" in text and f"chown -R nobody {filled}" in text, text


@pytest.mark.parametrize("what", [".", "wal", "LOCK", "wal/0000000000000001.wal"])
def test_files_without_permissions_are_refused_with_the_remedy(make_node, filled, what):
    if AS_NOBODY:
        subprocess.run(["chown", "-R", "65534", str(filled)], check=True)
    subprocess.run(["chmod", "u-w", str(filled / what)], check=True)
    text = refusal(make_node, filled)
    assert str(filled / what) in text and f"chmod -R u+rwX {filled}" in text, text
    checked = subprocess.run([*AS_NOBODY, str(BINARY), "check", str(filled)], capture_output=True, text=True)
    assert checked.returncode == 0, checked


def test_read_only_media_are_refused_and_can_be_checked(make_node, filled, folder):
    media = folder / "media"
    media.mkdir()
    mounted = subprocess.run(["mount", "--bind", str(filled), str(media)], capture_output=True, text=True)
    if mounted.returncode:
        pytest.skip(f"nothing can be mounted here: {mounted.stderr.strip()}")
    try:
        subprocess.run(["mount", "-o", "remount,bind,ro", str(media)], check=True)
        node = make_node("root")
        node.data = media
        with pytest.raises(StartFailed) as failed:
            node.start()
        text = failed.value.output.strip().splitlines()[-1]
        assert f"{media} cannot be written: its file system is mounted read-only" in text, text
        assert tool("check", str(media)).returncode == 0
        running = make_node("running")
        running.data = filled
        running.start()
        assert tool("check", str(media)).returncode == 2, "the node that has the store writes to it"
    finally:
        subprocess.run(["umount", "-l", str(media)], check=True)


def test_a_file_is_no_directory(make_node, folder):
    (folder / "file").write_text("")
    assert "is a file" in refusal(make_node, folder / "file")


@pytest.mark.skipif(not AS_NOBODY, reason="needs root")
def test_a_backup_by_root_leaves_the_repository_to_its_owner(make_node, folder):
    def backup(user, command, *more):
        return subprocess.run([*user, BINARY, "backup", command, folder / "backups", *more], capture_output=True, text=True, timeout=60)

    os.chown(folder, 65534, 65534)
    node = make_node().start()
    for name, user in [("first", AS_NOBODY), ("manual", []), ("next", AS_NOBODY)]:
        with PlainClient(node.port) as c:
            c.create("c", {"_id": name})
        ran = backup(user, "create", "--name", name, "--port", str(node.port))
        assert ran.returncode == 0, ran
    assert {path.stat().st_uid for path in folder.rglob("*")} == {65534}
    assert backup(AS_NOBODY, "verify").returncode == 0

    os.chown(folder / "backups/backups/manual.json", 0, 0)
    ran = backup(AS_NOBODY, "create", "--port", str(node.port))
    assert ran.returncode != 0 and "Permission denied (errno 13). Make that backup readable" in ran.stderr
