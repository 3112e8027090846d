"""Lost and restored clusters: nothing is deleted on an assumption, and `nexadb move --recover` ends every state."""
import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from rig import wire
from rig.changes import Watcher
from rig.directory import Directory
from rig.moves import Steps, address, move, phase, run_move
from rig.node import Node, tool_ok
from rig.waiting import wait_until

ORDERS = {"database": "shop", "collection": "orders"}
MakeNode = Callable[..., Node]
Pair = tuple[Node, Node]


def ask(node: Node, kind: int, /, **fields: object) -> wire.Answer:
    with node.wire() as link:
        return link.ask(kind, ORDERS | fields)


def insert(node: Node, key: str) -> None:
    response = ask(node, wire.CREATE, data={"_id": key})
    assert response.type == wire.SUCCESS, response.value


def keys(node: Node) -> list[str]:
    response = ask(node, wire.QUERY, sort={"_id": 1})
    assert response.type == wire.SUCCESS, response.value
    return [document["_id"] for document in response.value]


def redirect(node: Node) -> list[str] | None:
    response = ask(node, wire.CREATE, data={"_id": "probe"})
    return response.value["cluster"] if response.code == "MOVED" else None


def consumers(node: Node) -> list[str]:
    with node.wire() as link:
        return [each["name"] for each in link.ok(wire.LIST_CONSUMERS, database="shop")["consumers"]]


def state(node: Node, *arguments: str) -> dict:
    done = run_move(node, "--json", *arguments)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def refused(node: Node, *arguments: str, saying: str, code: int = 4) -> None:
    done = run_move(node, *arguments)
    assert (done.returncode, saying in done.stderr) == (code, True), done.stderr


def back_up(node: Node) -> Path:
    repository = node.data.with_name(f"{node.data.name}-backups")
    tool_ok("backup", "create", str(repository), "--name", "nightly", "--port", str(node.port))
    return repository


def restore(node: Node, repository: Path) -> None:
    node.kill()
    shutil.rmtree(node.data)
    tool_ok("backup", "restore", str(repository), "nightly", str(node.data))
    node.start()


def start(make_node: MakeNode, name: str) -> Node:
    node = make_node(name).start()
    node.options += ["--port", str(node.port)]
    return node


@pytest.fixture
def pair(make_node: MakeNode) -> Pair:
    source, target = start(make_node, "source"), start(make_node, "target")
    insert(source, "a")
    return source, target


# Each moment is reached by one more step of the move.
MOMENTS = ("before", "begun", "copied", "ready", "moved")


def back_up_during_move(source: Node, target: Node, victim: Node, moment: str) -> Path:
    """Moves the database. The source has `a` at first and `b` after the copy, and the target then takes `c`."""
    backups = {}

    def reach(name: str) -> None:
        if name == moment:
            backups[name] = back_up(victim)
    reach("before")
    steps = Steps(source, target)
    reach("begun")
    steps.copy()
    reach("copied")
    insert(source, "b")
    steps.fence().ready()
    reach("ready")
    # A backup may outlast the fence.
    move(source, target)
    reach("moved")
    insert(target, "c")
    return backups[moment]


@pytest.mark.parametrize("moment", MOMENTS)
def test_a_restored_target_leaves_one_owner_with_the_newest_data(pair: Pair, moment: str) -> None:
    source, target = pair
    restore(target, back_up_during_move(source, target, target, moment))
    owner, other = (target, source) if moment == "moved" else (source, target)
    if owner is source:
        refused(source, "--to", address(target), saying="--recover")
        refused(source, "--drop-copy", saying="last copy")
        refused(source, "--forget", "--force", saying="last copy")
    state(source, "--recover")
    assert (keys(owner), redirect(other)) == (["a", "b"], [address(owner)])
    insert(owner, "d")
    move(owner, other)
    assert keys(other) == ["a", "b", "d"]


@pytest.mark.parametrize("moment", MOMENTS)
def test_a_restored_source_gives_way_and_keeps_its_copy(pair: Pair, moment: str) -> None:
    source, target = pair
    restore(source, back_up_during_move(source, target, source, moment))
    if moment != "moved":
        refused(source, "--to", address(target), saying="--recover")
    assert state(source, "--recover", "--to", address(target)) | {"peer": None} == {
        "database": "shop", "phase": "released", "peer": None, "generation": 1, "has_data": True, "pause_ms": None}
    assert (keys(target), redirect(source)) == (["a", "b", "c"], [address(target)])
    wait_until(lambda: source.metric("nexadb_consumers") == 0, "the end of the move's retention")
    if moment != "moved":
        refused(target, "--to", address(source), saying="--drop-copy --force")
        refused(source, "--drop-copy", saying="may lack")
        assert not state(source, "--drop-copy", "--force")["has_data"]
    move(target, source)
    assert keys(source) == ["a", "b", "c"]


def test_a_lost_target_is_replaced_by_the_kept_copy_and_gives_way_when_it_returns(pair: Pair) -> None:
    source, target = pair
    move(source, target)
    with Watcher(target, **ORDERS) as watcher:
        insert(target, "b")
        watcher.count(1)
        token = watcher.token
    revision = ask(target, wire.READ, key="a", rev=True).value["_rev"]
    refused(source, "--recover", "--lost", address(target), saying="not lost")
    target.kill()
    refused(source, "--drop-copy", saying="cannot connect", code=5)
    refused(source, "--drop-copy", saying="--recover --lost", code=5)
    refused(source, "--recover", saying=f"--lost {address(target)}", code=5)
    assert state(source, "--recover", "--lost", address(target))["generation"] == 2
    assert state(source, "--recover", "--lost", address(target))["generation"] == 2
    assert keys(source) == ["a"]
    assert ask(source, wire.READ, key="a", rev=True).value["_rev"] > revision
    assert ask(source, wire.SUBSCRIBE_CHANGES, resume_after=token).code == "TOKEN_LOST"
    insert(source, "c")
    target.start()
    assert state(target, "--recover")["has_data"]
    assert (keys(source), redirect(target)) == (["a", "c"], [address(source)])
    refused(target, "--drop-copy", saying="may lack")


def test_a_lost_target_of_an_unfinished_move_no_longer_retains_the_wal(pair: Pair) -> None:
    source, target = pair
    Steps(source, target).copy()
    target.kill()
    assert consumers(source) == ["nexadb.move"]
    assert state(source, "--recover", "--lost", address(target))["generation"] == 0
    assert (phase(source), consumers(source)) == ("owner", [])


@pytest.mark.parametrize("is_ready", [False, True])
def test_a_whole_import_replaces_its_lost_source(pair: Pair, is_ready: bool) -> None:
    source, target = pair
    steps = Steps(source, target).copy()
    if is_ready:
        steps.fence().ready()
    source.kill()
    refused(target, "--abort", "--force", saying="last copy")
    assert state(target, "--recover", "--lost", address(source))["phase"] == "owner"
    insert(target, "b")
    assert keys(target) == ["a", "b"]


@pytest.mark.parametrize("command", ["--abort", "--recover"])
def test_a_partial_import_of_a_lost_source_frees_its_name_by_force(pair: Pair, command: str) -> None:
    source, target = pair
    Steps(source, target).send_schema()
    source.kill()
    arguments = [command, "--lost", address(source)] if command == "--recover" else [command]
    refused(target, *arguments, saying="--force")
    assert state(target, *arguments, "--force")["phase"] is None
    insert(target, "new")
    assert keys(target) == ["new"]


def test_an_import_that_is_newer_than_its_restored_source_is_not_overwritten(pair: Pair) -> None:
    source, target = pair
    repository = back_up(source)
    insert(source, "b")
    Steps(source, target).copy().follow()
    restore(source, repository)
    refused(source, "--to", address(target), saying="--recover")
    refused(source, "--abort", "--to", address(target), saying="--recover")
    state(target, "--recover")
    assert (keys(target), redirect(source)) == (["a", "b"], [address(target)])


def test_a_chain_of_moves_is_followed_and_mended(pair: Pair, make_node: MakeNode) -> None:
    (first, second), third = pair, start(make_node, "third")
    move(first, second)
    move(second, third)
    assert not state(first, "--drop-copy")["has_data"]
    second.kill()
    refused(first, "--forget", saying="cannot connect", code=5)
    state(first, "--recover", "--lost", address(second), "--to", address(third))
    assert (redirect(first), state(third)["generation"]) == ([address(third)], 2)


def test_another_address_of_the_same_cluster_is_no_rival(pair: Pair) -> None:
    source, target = pair
    move(source, target)
    assert state(source, "--recover", "--to", f"localhost:{target.port}")["generation"] == 1
    assert keys(target) == ["a"]


def test_the_copy_of_a_database_that_its_owner_has_dropped_is_deleted_only_by_force(pair: Pair) -> None:
    source, target = pair
    move(source, target)
    with target.wire() as link:
        link.ok(wire.DROP_DATABASE, database="shop")
    insert(target, "successor")
    refused(source, "--drop-copy", saying="has dropped")
    refused(target, "--to", address(source), saying="--drop-copy --force")
    assert not state(source, "--drop-copy", "--force")["has_data"]


def test_a_database_under_the_name_of_a_restored_target_is_left_alone(pair: Pair) -> None:
    source, target = pair
    repository = back_up(target)
    move(source, target)
    restore(target, repository)
    insert(target, "stray")
    refused(source, "--drop-copy", saying="last copy")
    refused(source, "--recover", saying="another database")
    assert (keys(target), state(source)["has_data"]) == (["stray"], True)


def test_a_copy_stays_until_its_consumers_have_left(pair: Pair) -> None:
    source, target = pair
    with source.wire() as link:
        token = link.ok(wire.CREATE_CONSUMER, database="shop", name="billing")["resume_token"]
    insert(source, "unread")
    move(source, target)
    # A move back that is aborted must not end the retention either.
    Steps(target, source).copy()
    state(target, "--abort")
    refused(source, "--drop-copy", "--retry-for", "0.1", saying="billing")
    assert source.metric("nexadb_consumers") == 1
    with Watcher(source, **ORDERS, resume_after=token) as watcher:
        end = watcher.wait_end()
        assert [event["documentKey"]["_id"] for event in watcher.events] == ["unread"]
    with target.wire() as link:
        link.ok(wire.ADVANCE_CONSUMER, database="shop", name="billing", resume_after=end.value["resume_token"])
    state(source, "--drop-copy")
    assert source.metric("nexadb_consumers") == 0


@pytest.mark.parametrize("returns", [False, True])
def test_a_copy_stays_for_a_consumer_that_has_yet_to_arrive(pair: Pair, make_node: MakeNode, returns: bool) -> None:
    first, middle = pair
    last = first if returns else start(make_node, "third")
    with first.wire() as link:
        link.ok(wire.CREATE_CONSUMER, database="shop", name="billing")
    move(first, middle)
    insert(middle, "unread")
    move(middle, last)
    for action in ("--drop-copy", "--forget"):
        refused(middle, action, "--retry-for", "0.1", saying="billing")
    with last.wire() as link:
        link.ok(wire.DROP_CONSUMER, database="shop", name="billing")
    assert not state(middle, "--drop-copy")["has_data"]


def test_a_recovery_takes_a_generation_above_that_of_the_directory(directory: Directory) -> None:
    [source] = directory.join("a")
    insert(source, "a")
    [target] = directory.join("b")
    repository = back_up(source)
    move(source, target)
    insert(target, "b")
    move(target, source)
    wait_until(lambda: directory.keys("databases")["shop"]["generation"] == 2, "the entry")
    restore(source, repository)
    state(source, "--recover", "--to", address(target))
    wait_until(lambda: directory.listed("shop") == address(target), "the new entry")
    assert directory.keys("databases")["shop"]["generation"] > 2
    assert (keys(target), redirect(source)) == (["a", "b"], [address(target)])


@pytest.mark.parametrize("arguments", [("--lost", "db1"), ("--force",), ("--recover", "--abort"), ("--recover", "--lost", "a/b")])
def test_options_that_do_not_apply_are_refused(pair: Pair, arguments: tuple[str, ...]) -> None:
    assert run_move(pair[0], *arguments).returncode == 64
