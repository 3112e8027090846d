"""A change of an account applies on every cluster that shares one of its databases, or it fails."""
import contextlib
import shutil
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from rig import wire
from rig.moves import Steps, address, move, run_move
from rig.node import Node, tool, tool_ok
from rig.ports import free_ports
from rig.tenants import PASSWORD, add_user, log_in, secure

ORDERS = {"database": "shop", "collection": "orders"}
ROOT = {"env": {"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD}}
Sites = Callable[..., list[Node]]


@pytest.fixture
def sites(make_node) -> Sites:
    """Starts nodes with the admin `root`. The first has `shop`, and `bob` with a grant in it."""
    def start(count: int = 2, *options: str) -> list[Node]:
        nodes = [make_node(f"n{port}", "--port", str(port), *options).start() for port in free_ports(count)]
        for node in nodes:
            secure(node).close()
        admin(nodes[0], wire.CREATE, **ORDERS, data={})
        admin(nodes[0], wire.CREATE_USER, username="bob", password=PASSWORD, role="write", databases={"shop": "write"})
        return nodes
    return start


def ask(node: Node, kind: int, **fields: object) -> wire.Answer:
    with log_in(node, "root") as link:
        return link.ask(kind, fields)


def admin(node: Node, kind: int, **fields: object) -> dict:
    response = ask(node, kind, **fields)
    assert response.type == wire.SUCCESS, response.value
    return response.value


def users(node: Node) -> dict:
    return {name: each["database_permissions"] for name, each in admin(node, wire.LIST_USERS)["users"].items() if name != "root"}


def accepts(node: Node, **credentials: str) -> bool:
    with node.wire() as link:
        return link.ask(wire.CONNECT, credentials).code is None


def detach(node: Node, *arguments: str) -> int:
    return tool("user", "detach", *arguments, "--host", address(node), **ROOT).returncode


@pytest.mark.parametrize("place", [0, 1, 2])
def test_a_change_on_any_cluster_of_a_chain_applies_on_all(sites: Sites, place: int) -> None:
    nodes = a, b, c = sites(3)
    first = admin(a, wire.ALTER_USER, username="bob", new_api_key=True)["api_key"]
    move(a, b, **ROOT)
    move(b, c, **ROOT)
    here = nodes[place]
    second = admin(here, wire.ALTER_USER, username="bob", new_api_key=True)["api_key"]
    with log_in(here, "bob") as bob:
        bob.ok(wire.CHANGE_PASSWORD, username="bob", new_password="another")
        assert bob.ask(wire.STATUS, {}).code is None
    for node in nodes:
        assert [accepts(node, api_key=key) for key in (second, first)] == [True, False]
        assert [accepts(node, username="bob", password=each) for each in ("another", PASSWORD)] == [True, False]
    with log_in(c, "bob", password="another") as bob:
        admin(here, wire.ALTER_USER, username="bob", role="read", limits={"max_streams": 3})
        assert bob.ask(wire.CREATE, ORDERS | {"data": {}}).code == "FORBIDDEN"
        assert admin(c, wire.LIST_USERS)["users"]["bob"]["limits"] == {"max_streams": 3}
        admin(here, wire.ALTER_USER, username="bob", databases={"shop/other": "read"})
        assert bob.ask(wire.COUNT, ORDERS).code == "FORBIDDEN"
        assert [users(node) for node in nodes] == [{"bob": {"shop/other": "read"}}] * 3
        admin(here, wire.DELETE_USER, username="bob")
        assert bob.ask(wire.COUNT, ORDERS).code == "UNAUTHENTICATED"
    move(c, a, **ROOT)
    assert [users(node) for node in nodes] == [{}] * 3


def test_a_change_reaches_the_clusters_of_the_accounts_other_databases(sites: Sites) -> None:
    a, b, c = sites(3)
    admin(a, wire.CREATE_DATABASE, database="depot")
    admin(a, wire.ALTER_USER, username="bob", databases={"shop": "write", "depot": "read", "home": "read"})
    move(a, b, **ROOT)
    move(a, c, database="depot", **ROOT)
    admin(b, wire.ALTER_USER, username="bob", new_password="another", databases={"shop": "read"})
    assert accepts(c, username="bob", password="another")
    assert [users(node)["bob"] for node in (a, c)] == [{"shop": "read", "depot": "read", "home": "read"}, {"depot": "read"}]
    admin(b, wire.DELETE_USER, username="bob")
    assert [users(node) for node in (a, b, c)] == [{}] * 3


def test_a_new_grant_in_a_moved_database_brings_the_account_there(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    many = {f"shop/{number:0>4}".replace("/", "/" + "c" * 100): "read" for number in range(100)}
    key = admin(a, wire.CREATE_USER, username="carol", password=PASSWORD, databases=many | {"home": "read"})["api_key"]
    assert accepts(b, api_key=key) and users(b)["carol"] == many
    admin(a, wire.ALTER_USER, username="carol", databases={"home": "read"})
    assert "carol" not in users(b)
    admin(b, wire.CREATE_USER, username="carol", password="hers", databases={"depot": "read"})
    refused = ask(a, wire.ALTER_USER, username="carol", databases={"shop": "read"})
    assert refused.code == "CONFLICT" and "another account" in refused.value["error"]
    admin(a, wire.DELETE_USER, username="carol")
    assert users(b)["carol"] == {"depot": "read"} and accepts(b, username="carol", password="hers")


def test_a_first_grant_does_not_take_over_an_account_of_the_same_name(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    admin(a, wire.CREATE_USER, username="carol", password="of a", databases={"home": "read"})
    admin(b, wire.CREATE_USER, username="carol", password="of b", databases={"shop": "read", "depot": "read"})
    altered = ask(a, wire.ALTER_USER, username="carol", databases={"home": "read", "shop": "read"})
    admin(a, wire.DELETE_USER, username="carol")
    created = ask(a, wire.CREATE_USER, username="carol", password="of a", databases={"shop": "read"})
    assert [accepts(b, username="carol", password=each) for each in ("of b", "of a")] == [True, False]
    assert all(each.code == "CONFLICT" and "another account" in each.value["error"] for each in (altered, created))


@pytest.mark.parametrize("databases", [{"shop": "read"}, {"shop": "read", "depot": "read"}])
def test_a_creation_does_not_replace_a_namesake_with_only_moved_databases(sites: Sites, databases: dict) -> None:
    a, b = sites()
    admin(a, wire.CREATE_DATABASE, database="depot")
    for database in ("shop", "depot"):
        move(a, b, database=database, **ROOT)
    admin(a, wire.CREATE_USER, username="carol", password="of a", databases={"home": "read"})
    admin(b, wire.CREATE_USER, username="carol", password="of b", databases=databases)
    admin(a, wire.DELETE_USER, username="carol")
    refused = ask(a, wire.CREATE_USER, username="carol", password="of a", databases={"shop": "read"})
    assert refused.code == "CONFLICT" and "another account" in refused.value["error"]
    assert users(b)["carol"] == databases and accepts(b, username="carol", password="of b")


def test_a_repeated_creation_replaces_all_that_the_failed_one_has_left(sites: Sites) -> None:
    a, b, c = sites(3)
    for database, owner in (("depot", b), ("shop", b), ("yard", c)):
        if database != "shop":
            admin(a, wire.CREATE_DATABASE, database=database)
        move(a, owner, database=database, **ROOT)
    c.stop()
    grants = {"shop": "read", "yard": "read"}
    assert ask(a, wire.CREATE_USER, username="carol", password="first", databases=grants | {"depot": "read"}).code == "CONFLICT"
    assert users(b)["carol"] == {"depot": "read", "shop": "read"}
    c.start()
    admin(a, wire.CREATE_USER, username="carol", password="second", databases=grants)
    assert users(b)["carol"] == {"shop": "read"} and accepts(b, username="carol", password="second")


def test_two_accounts_of_one_name_are_not_merged_by_their_grants(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    admin(b, wire.CREATE_USER, username="ann", password="of b", role="read")
    admin(b, wire.CHANGE_PASSWORD, username="ann", new_password="of b")
    admin(a, wire.CREATE_USER, username="ann", password="of a", databases={"shop": "read", "home": "read"})
    restriction = {"username": "ann", "databases": {"shop": "read", "depot": "read"}}
    assert ask(b, wire.ALTER_USER, **restriction).code == "CONFLICT"
    assert detach(b, "ann") == 0
    admin(b, wire.ALTER_USER, **restriction)
    with log_in(a, "ann", password="of a") as ann:
        assert ann.ask(wire.CHANGE_PASSWORD, {"username": "ann", "new_password": "taken"}).code == "CONFLICT"
    assert accepts(b, username="ann", password="of b")


@pytest.mark.parametrize("change", [{"role": "admin"}, {"all_databases": True}])
def test_an_account_with_copies_gets_no_rights_in_all_databases(sites: Sites, change: dict) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    assert ask(b, wire.ALTER_USER, username="bob", **change).code == "CONFLICT"
    assert detach(b, "bob") == 0
    assert address(a) in admin(b, wire.ALTER_USER, username="bob", **change)["message"]
    assert (users(a), users(b)) == ({"bob": {"shop": "write"}}, {"bob": {}})


def test_a_change_fails_while_a_cluster_is_down_and_can_be_repeated(sites: Sites) -> None:
    a, b, c = sites(3)
    move(a, b, **ROOT)
    move(b, c, **ROOT)
    c.stop()
    failed = tool("user", "remove", "bob", "--host", address(a), **ROOT)
    assert failed.returncode == 4 and f"user detach --cluster {address(c)}" in failed.stderr
    assert "bob" in users(a) and "bob" in users(b)
    c.start()
    admin(a, wire.DELETE_USER, username="bob")
    assert users(c) == {}


def test_a_cluster_that_hangs_delays_only_the_change(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    b.freeze()
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(log_in(a, "root")) for _ in range(12)]
        for link in links:
            link.send(wire.DELETE_USER, {"username": "bob"})
        admin(a, wire.CREATE_USER, username="eve", password=PASSWORD, databases={"home": "read"})
        assert [link.recv().value["cluster"] for link in links] == [[address(b)]] * 12
    b.thaw()


def test_a_cluster_that_is_gone_is_detached_and_revives_nothing_if_it_returns(sites: Sites) -> None:
    a, b = sites()
    admin(a, wire.CREATE_USER, username="eve", password=PASSWORD, databases={"shop": "read"})
    move(a, b, **ROOT)
    b.stop()
    offline = tool("user", "remove", "bob", "--data-dir", str(b.data))
    assert offline.returncode == 1 and address(a) in offline.stderr
    assert [detach(a, "--cluster", each) for each in ("127.0.0.1:1", address(b))] == [4, 0]
    admin(a, wire.DELETE_USER, username="bob")
    admin(a, wire.CHANGE_PASSWORD, username="eve", new_password="another")
    b.start()
    for name, repair, fields in (("bob", wire.DELETE_USER, {}), ("eve", wire.CHANGE_PASSWORD, {"new_password": "another"})):
        refused = run_move(b, "--to", address(a), "--skip-user-check", **ROOT)
        assert refused.returncode == 4 and f"'{name}'" in refused.stderr
        admin(b, repair, username=name, **fields)
    move(b, a, **ROOT)
    assert list(users(a)) == ["eve"] and accepts(a, username="eve", password="another")


def test_the_secret_of_a_former_owner_ends_when_it_is_detached(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    assert detach(b, "--cluster", address(a)) == 0
    assert ask(a, wire.CREATE_USER, username="eve", password=PASSWORD, databases={"shop": "read"}).code == "CONFLICT"
    assert list(users(b)) == ["bob"]


def test_an_account_without_grants_is_changed_on_the_owner_first(sites: Sites) -> None:
    a, b = sites()
    for node in (a, b):
        admin(node, wire.CREATE_USER, username="all", password=PASSWORD, role="write")
    move(a, b, **ROOT)
    for kind, fields in ((wire.CHANGE_PASSWORD, {"new_password": "another"}), (wire.ALTER_USER, {"role": "read"}), (wire.DELETE_USER, {})):
        refused = ask(a, kind, username="all", **fields)
        assert refused.code == "CONFLICT" and address(b) in refused.value["error"]
        for node in (b, a):
            admin(node, kind, username="all", **fields)


def test_an_account_without_grants_changes_no_restricted_namesake(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    admin(a, wire.CREATE_USER, username="ann", password=PASSWORD, role="read")
    admin(b, wire.CREATE_USER, username="ann", password="of b", role="write", databases={"shop": "write", "depot": "write"})
    with log_in(a, "ann") as ann:
        assert ann.ask(wire.CHANGE_PASSWORD, {"username": "ann", "new_password": "of a"}).code == "CONFLICT"
    for databases in ({"shop": "read"}, {"home": "read"}):
        assert ask(a, wire.ALTER_USER, username="ann", databases=databases).code == "CONFLICT"
    assert ask(a, wire.DELETE_USER, username="ann").code == "CONFLICT"
    assert users(b)["ann"] == {"shop": "write", "depot": "write"} and accepts(b, username="ann", password="of b")
    for node in (b, a):
        admin(node, wire.DELETE_USER, username="ann")


def test_a_forgotten_redirect_ends_the_grants_and_keeps_the_account_linked(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    assert run_move(a, "--drop-copy", "--forget", **ROOT).returncode == 0
    admin(a, wire.CREATE, **ORDERS, data={})
    with log_in(a, "bob") as bob:
        assert bob.ask(wire.COUNT, ORDERS).code == "FORBIDDEN"
    admin(b, wire.CHANGE_PASSWORD, username="bob", new_password="another")
    assert accepts(a, username="bob", password="another")
    admin(a, wire.DELETE_USER, username="bob")
    assert users(b) == {}


def test_an_account_stays_linked_when_its_grants_follow_a_rename(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    admin(b, wire.RENAME_DATABASE, database="shop", to="store", move_grants=True)
    admin(a, wire.DELETE_USER, username="bob")
    assert users(b) == {}


def test_an_account_stays_linked_when_its_database_is_dropped(sites: Sites) -> None:
    a, b = sites()
    admin(a, wire.ALTER_USER, username="bob", databases={"shop": "write", "home": "write"})
    move(a, b, **ROOT)
    admin(b, wire.DROP_DATABASE, database="shop")
    admin(b, wire.CHANGE_PASSWORD, username="bob", new_password="another")
    assert accepts(a, username="bob", password="another")
    admin(b, wire.DELETE_USER, username="bob")
    assert users(a) == {}


def test_a_former_owners_grant_in_a_dropped_database_does_not_open_its_successor(sites: Sites) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    admin(b, wire.DROP_DATABASE, database="shop")
    assert ask(a, wire.ALTER_USER, username="bob", databases={"shop": "write", "home": "read"}).code == "CONFLICT"
    assert users(b) == {"bob": {}}
    admin(b, wire.ALTER_USER, username="bob", databases={"shop": "read"})
    admin(a, wire.ALTER_USER, username="bob", databases={"shop": "write", "home": "read"})
    assert users(b) == {"bob": {"shop": "write"}}


@pytest.mark.parametrize("ending", ["release", "abort"])
def test_an_account_that_is_removed_during_the_cutover_does_not_arrive(sites: Sites, ending: str) -> None:
    a, b = sites(2, "--auth", "off")
    admin(a, wire.CREATE_USER, username="eve", password=PASSWORD, databases={"shop": "read"})
    steps = Steps(a, b).copy().fence().ready()
    assert sorted(users(b)) == ["bob", "eve"]
    admin(a, wire.DELETE_USER, username="bob")
    assert steps.try_release().code == "CONFLICT"
    if ending == "release":
        move(a, b, **ROOT)
    else:
        assert run_move(a, "--abort", **ROOT).returncode == 0
    assert list(users(b)) == (["eve"] if ending == "release" else [])


@pytest.mark.parametrize(("ending", "place"), [(None, 2), ("drop", 0), ("drop", 1), ("rename", 2)])
def test_a_former_owner_keeps_its_history_from_the_users_of_a_successor(sites: Sites, ending: str | None, place: int) -> None:
    nodes = a, b, c = sites(3)
    token = admin(a, wire.SUBSCRIBE_CHANGES, database="shop")["resume_token"]
    admin(a, wire.CREATE, **ORDERS, data={"secret": 1})
    move(a, b, **ROOT)
    if ending == "drop":
        admin(b, wire.DROP_DATABASE, database="shop")
    elif ending == "rename":
        admin(b, wire.RENAME_DATABASE, database="shop", to="store")
    admin(b, wire.CREATE, **ORDERS, data={})
    move(b, c, **ROOT)
    admin(nodes[place], wire.CREATE_USER, username="eve", password=PASSWORD, databases={"shop": "read"})
    with log_in(a, "eve") as eve:
        assert eve.ask(wire.SUBSCRIBE_CHANGES, {"database": "shop", "resume_after": token}).code == ("TOKEN_LOST" if ending else None)
        assert ending or eve.recv().value["fullDocument"]["secret"] == 1
    assert ask(a, wire.SUBSCRIBE_CHANGES, database="shop", resume_after=token).code is None


@pytest.mark.parametrize("returns", [False, True])
def test_a_database_that_is_replaced_during_a_move_keeps_its_history_from_the_successor(sites: Sites, returns: bool) -> None:
    a, b, c = sites(3, "--auth", "transitional")
    token = admin(a, wire.SUBSCRIBE_CHANGES, database="shop")["resume_token"]
    admin(a, wire.CREATE, **ORDERS, data={"secret": 1})
    move(a, b, **ROOT)
    steps = Steps(b, a if returns else c).copy()
    admin(b, wire.DROP_DATABASE, database="shop")
    admin(b, wire.CREATE, **ORDERS, data={})
    if not returns:
        steps.copy().fence().ready().release().adopt()
        assert admin(c, wire.COUNT, **ORDERS)["count"] == 1
        assert admin(c, wire.MOVE_STATUS, database="shop")["placement"]["first_generation"] == 1
    admin(b if returns else c, wire.CREATE_USER, username="eve", password=PASSWORD, databases={"shop": "read"})
    with log_in(a, "eve") as eve:
        assert eve.ask(wire.SUBSCRIBE_CHANGES, {"database": "shop", "resume_after": token}).code == "TOKEN_LOST"


def replace_tenant(owner: Node) -> None:
    admin(owner, wire.DROP_DATABASE, database="shop")
    admin(owner, wire.CREATE, **ORDERS, data={})
    admin(owner, wire.CREATE_USER, username="eve", password=PASSWORD, role="write", databases={"shop": "write"})


def may_read(node: Node, name: str) -> bool:
    with log_in(node, name) as link:
        code = link.ask(wire.COUNT, ORDERS).code
    assert code in (None, "FORBIDDEN")
    return code is None


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_kept_copy_is_reinstated_only_with_its_own_grants(sites: Sites, is_replaced: bool) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    if is_replaced:
        replace_tenant(b)
    recover = ("--recover", "--lost", address(b))
    b.kill()
    done = run_move(a, *recover, **ROOT)
    if is_replaced:
        assert (done.returncode, "dropped or renamed" in done.stderr) == (4, True), done.stderr
        assert ask(a, wire.COUNT, **ORDERS).code == "MOVED"
        done = run_move(a, *recover, "--force", **ROOT)
        assert not may_read(a, "eve")
    assert done.returncode == 0, done.stderr
    assert (admin(a, wire.COUNT, **ORDERS)["count"], may_read(a, "bob")) == (1, not is_replaced)
    admin(a, wire.ALTER_USER, username="bob", databases={"shop": "read"})
    assert run_move(a, *recover, **ROOT).returncode == 0
    assert may_read(a, "bob")


@pytest.mark.parametrize("is_ready", [False, True])
def test_a_reinstated_import_is_closed_to_the_users_of_another_database(sites: Sites, is_ready: bool) -> None:
    a, b = sites(2, "--auth", "transitional")
    move(a, b, **ROOT)
    replace_tenant(b)
    assert run_move(a, "--drop-copy", "--force", **ROOT).returncode == 0
    steps = Steps(b, a).copy()
    if is_ready:
        steps.fence().ready()
    b.kill()
    done = run_move(a, "--recover", "--lost", address(b), **ROOT)
    assert done.returncode == 0, done.stderr
    assert ("shop" in users(a).get("bob", {}), may_read(a, "eve")) == (False, is_ready)


def restore_from_before(node: Node, repository: Path, events: Callable[[], object]) -> None:
    tool_ok("backup", "create", str(repository), "--name", "nightly", "--port", str(node.port), **ROOT)
    events()
    node.kill()
    shutil.rmtree(node.data)
    tool_ok("backup", "restore", str(repository), "nightly", str(node.data))
    node.start()


def test_the_grants_of_a_restored_source_do_not_open_a_successor_that_moves_there(sites: Sites, tmp_path: Path) -> None:
    a, b = sites()
    restore_from_before(a, tmp_path / "backups", lambda: (move(a, b, **ROOT), replace_tenant(b)))
    for arguments in (("--recover", "--to", address(b)), ("--drop-copy", "--force")):
        assert run_move(a, *arguments, **ROOT).returncode == 0
    move(b, a, **ROOT)
    assert (may_read(a, "eve"), "shop" in users(a).get("bob", {})) == (True, False)


def test_an_owner_that_is_restored_from_before_a_drop_takes_no_grant_of_the_successor(sites: Sites, tmp_path: Path) -> None:
    a, b = sites()
    move(a, b, **ROOT)
    restore_from_before(b, tmp_path / "backups", lambda: replace_tenant(b))
    done = run_move(a, "--recover", **ROOT)
    assert (done.returncode, "before it was dropped" in done.stderr) == (0, True), done.stderr
    assert ask(a, wire.ALTER_USER, username="eve", databases={"shop": "write", "other": "read"}).code == "CONFLICT"
    assert list(users(b)) == ["bob"]


def test_changes_on_both_clusters_at_once_leave_one_password(sites: Sites) -> None:
    nodes = sites()
    move(*nodes, **ROOT)
    with ThreadPoolExecutor(2) as pool:
        for turn in range(8):
            passwords = [f"{turn} {node.port}" for node in nodes]
            codes = list(pool.map(lambda node, new: ask(node, wire.CHANGE_PASSWORD, username="bob", new_password=new).code, nodes, passwords))
            assert None in codes and set(codes) <= {None, "CONFLICT"}
            assert len({admin(node, wire.LIST_USERS)["users"]["bob"]["password_changed_at"] for node in nodes}) == 1


def test_a_change_finds_the_leader_of_a_cluster(make_node, cluster) -> None:
    source, members = make_node("source", "--auth", "off").start(), cluster(3, "--auth", "off")
    secure(source).close()
    secure(members[0]).close()
    with log_in(source, "root") as link:
        link.ok(wire.CREATE, ORDERS, data={})
        add_user(link, "bob", databases={"shop": "write"})
    move(source, members[0])
    members[0].kill()
    leader = members.promote(members[1], members[2])
    admin(source, wire.DELETE_USER, username="bob")
    assert users(leader) == {}
