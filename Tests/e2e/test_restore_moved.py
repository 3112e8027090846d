"""A restore says so if a database was on another cluster at its moment."""
import re
from collections.abc import Callable
from pathlib import Path

from rig import wire
from rig.archive import Repository, wait_restorable
from rig.moves import Steps, address, move, run_move
from rig.node import Node


def insert(node: Node, database: str = "shop") -> None:
    with node.wire() as link:
        link.ok(wire.CREATE, database=database, collection="orders", data={})


def count(node: Node, database: str) -> int:
    with node.wire() as link:
        return link.ok(wire.COUNT, database=database, collection="orders")["count"]


def test_a_restore_after_the_move_names_the_cluster_and_the_last_moment(make_node: Callable[..., Node], tmp_path: Path) -> None:
    repository = Repository(tmp_path / "backups")
    source, target = make_node("source", *repository.settings()).start(), make_node("target").start()
    wait_restorable(source)
    insert(source)
    move(source, target)
    insert(target)
    insert(source, "stays")
    wait_restorable(source)

    def into(name: str) -> tuple[object, ...]:
        return "--database", "shop", "--into", name, "--port", target.port

    refusal = repository.fails(3, "restore", "--to", "latest", *into("refused"))
    lsn, time = re.search(rf"had moved to the cluster {address(target)}; it was last here at LSN (\d+) \((\S+)\)", refusal).groups()
    assert "--kept-copy" in refusal and count(target, "refused") == 0
    assert "had moved" in repository.fails(3, "restore", "--to", "latest", tmp_path / "one", "--database", "shop", "--collection", "orders")
    assert "had moved" in repository.fails(3, "restore", "--to-lsn", int(lsn) + 1, *into("refused"))
    for name, moment in (("by_lsn", ("--to-lsn", lsn)), ("by_time", ("--to", time))):
        assert repository.ok("restore", *moment, *into(name))["elsewhere"] == [] and count(target, name) == 1

    absent = [{"database": "shop", "cluster": [address(target)], "last_lsn": int(lsn), "last_time": time}]
    assert repository.ok("restore", "--to", "latest", "--kept-copy", *into("kept"))["elsewhere"] == absent
    assert count(target, "kept") == 1
    assert repository.ok("restore", "--to", "latest", tmp_path / "other", "--database", "stays")["elsewhere"] == []
    assert repository.ok("restore", "--to", "latest", tmp_path / "whole")["elsewhere"] == absent
    assert "the database shop had moved" in repository.fails(0, "restore", "--to", "latest", tmp_path / "again")
    assert "--kept-copy needs" in repository.run("restore", "--to", "latest", tmp_path / "no", "--kept-copy").stderr

    assert run_move(source, "--drop-copy").returncode == 0
    wait_restorable(source)
    refusal = repository.fails(3, "restore", "--to", "latest", "--kept-copy", *into("refused"))
    assert f"--to-lsn {lsn}" in refusal and "--kept-copy" not in refusal


def test_an_unfinished_import_is_never_restored(make_node: Callable[..., Node], tmp_path: Path) -> None:
    repository = Repository(tmp_path / "backups")
    source, target = make_node("source").start(), make_node("target").start()
    insert(source)
    Steps(source, target).copy()
    name = repository.ok("create", "--port", target.port)["name"]
    refusal = repository.fails(3, "restore", name, tmp_path / "one", "--database", "shop", "--kept-copy")
    assert f"was still being moved here from the cluster {address(source)}" in refusal
    assert repository.ok("restore", name, tmp_path / "whole")["elsewhere"] == [
        {"database": "shop", "cluster": [address(source)], "last_lsn": None, "last_time": None}]
