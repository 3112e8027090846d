"""Every kind of thing that a database owns, through every operation on a database, against the list of them."""
import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest

from rig import wire
from rig.archive import Repository
from rig.moves import Steps, address, move, run_move
from rig.node import Node
from rig.owned_kinds import PROBES, ROOT, Place, listed_fates
from rig.tenants import secure
from rig.waiting import wait_until

FATES = listed_fates()
# Only a database that is being imported has it, and that takes other requests than one in use.
PROGRESS = "move progress"


@dataclass
class Scene:
    """A database, and what an operation on it needs. Each operation returns where the documents have gone."""
    old: Place
    target: Node
    repository: Repository
    make_node: Callable[..., Node]
    is_requested: bool

    @property
    def beside(self) -> Place:
        return Place(self.old.node, self.old.name + "_new")

    def drop(self) -> None:
        self.old.ok(wire.DROP_DATABASE)
        self.old.fill("successor")

    def rename(self) -> Place:
        self.old.ok(wire.RENAME_DATABASE, to=self.beside.name, move_grants=self.is_requested)
        self.old.fill("successor")
        return self.beside

    def swap(self) -> Place:
        self.beside.fill("other")
        self.old.ok(wire.RENAME_DATABASE, to=self.beside.name, swap=True)
        return self.beside

    def move(self) -> Place:
        move(self.old.node, self.target, database=self.old.name, env=ROOT)
        return Place(self.target, self.old.name)

    def backup(self) -> Place:
        copy: Node = self.make_node("copy")
        name: str = self.repository.ok("create", "--port", self.old.node.port, "--database", self.old.name)["name"]
        self.repository.ok("restore", name, copy.data)
        with secure(copy.start()) as admin:
            assert list(admin.ok(wire.LIST_USERS)["users"]) == ["root"]
        return Place(copy, self.old.name)

    def restore(self) -> Place:
        name: str = self.repository.ok("create", "--port", self.old.node.port)["name"]
        self.repository.ok("restore", name, "--database", self.old.name, "--into", self.beside.name, "--port", self.old.node.port)
        return self.beside


@pytest.fixture(scope="module")
def clusters(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    folder: Path = tmp_path_factory.mktemp("clusters")
    with ExitStack() as stack:
        nodes: list[Node] = [stack.enter_context(Node(folder / name)) for name in ("origin", "source", "target")]
        for node in nodes:
            secure(node).close()
        yield nodes


def cases() -> Iterator[tuple[str, str, bool, str]]:
    for (kind, operation), fate in FATES.items():
        if fate == "on request":
            yield from [(kind, operation, True, "follows"), (kind, operation, False, "stays")]
        elif kind != PROGRESS:
            yield kind, operation, False, fate


def test_every_listed_kind_has_a_probe_and_every_probe_a_kind() -> None:
    assert {kind for kind, _ in FATES} == {*PROBES, PROGRESS}


@pytest.mark.parametrize(("kind", "operation", "is_requested", "fate"), list(cases()))
def test_an_operation_does_what_the_list_says(
        clusters: list[Node], make_node: Callable[..., Node], tmp_path: Path, kind: str, operation: str, is_requested: bool, fate: str) -> None:
    origin, source, target = clusters
    old = Place(source, "d" + os.urandom(4).hex())
    with ExitStack() as held:
        probe = PROBES[kind](old, origin, held)
        wait_until(lambda: probe.is_at(old), "the probe to find what it has made", within=10)
        new: Place | None = getattr(Scene(old, target, Repository(tmp_path / "backups", ROOT), make_node, is_requested), operation)()
        # What follows is copied by a backup or a restore, and otherwise leaves.
        expected = (fate == "follows", fate == "stays" or (fate == "follows" and operation in ("backup", "restore")))
        found: list[tuple[bool | None, bool | None]] = []

        def is_as_listed() -> bool:
            at_old = probe.is_at(old)
            found.append((bool(new) and probe.is_at(new), at_old))
            return found[-1] == expected or (operation == "move" and found[-1] == (expected[0], None))
        # Sweeps and closed connections take a moment.
        wait_until(is_as_listed, lambda: f"(at the new place, at the old one) to be {expected}, not {found[-1]}", within=5, every=0.2)


@pytest.mark.parametrize("operation", [operation for kind, operation in FATES if kind == PROGRESS])
def test_an_operation_does_with_the_progress_of_an_import_what_the_list_says(
        make_node: Callable[..., Node], tmp_path: Path, operation: str) -> None:
    source, target = make_node("source").start(), make_node("target").start()
    repository = Repository(tmp_path / "backups")
    with source.wire() as origin, target.wire() as link:
        def has_progress() -> bool:
            return link.ok(wire.MOVE_INSPECT, database="shop")["holding"]["imported"] is not None

        origin.ok(wire.CREATE, database="shop", collection="orders", data={})
        link.ok(wire.CREATE_DATABASE, database="spare")
        Steps(source, target).copy()
        assert has_progress()
        if operation == "drop":
            assert run_move(source, "--abort", "--to", address(target)).returncode == 0
        elif operation == "move":
            move(source, target)
        elif operation in ("rename", "swap"):
            fields = {"to": "spare", "swap": True} if operation == "swap" else {"to": "store"}
            assert link.ask(wire.RENAME_DATABASE, {"database": "shop", **fields}).code == "MOVED"
        elif operation == "backup":
            assert f"is on {address(source)}" in repository.run("create", "--port", target.port, "--database", "shop").stderr
        else:
            assert operation == "restore"
            name: str = repository.ok("create", "--port", target.port)["name"]
            repository.fails(3, "restore", name, "--database", "shop", "--into", "store", "--port", target.port)
        assert FATES[PROGRESS, operation] == ("stays" if has_progress() else "ends")
