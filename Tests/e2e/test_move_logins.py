"""A move that would lock out an application is refused before it starts."""
from pathlib import Path

import pytest

from rig import wire
from rig.certificates import Authority
from rig.moves import address, move, run_move
from rig.mutual_tls import Files, reach
from rig.node import Node
from rig.tenants import PASSWORD, add_user, log_in, secure

ROOT = {"env": {"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD}}
SHOP = {"databases": {"shop": "write"}}


@pytest.fixture
def pair(make_node) -> tuple[Node, Node]:
    source, target = make_node("source").start(), make_node("target").start()
    secure(target).close()
    with secure(source) as link:
        link.ok(wire.CREATE, collection="orders", data={})
    return source, target


def create(node: Node, **fields: object) -> str:
    """Creates the account `app`, and returns its API key."""
    with log_in(node, "root") as link:
        return link.ok(wire.CREATE_USER, {"username": "app", "password": PASSWORD, "role": "write"} | fields)["api_key"]


def assert_refused(source: Node, target: Node, words: str, *arguments: str, env: dict = ROOT["env"]) -> None:
    refused = run_move(source, "--to", address(target), *arguments, env=env)
    assert refused.returncode == 4 and words in refused.stderr, refused.stderr
    for node in (source, target):
        with log_in(node, "root") as link:
            assert "placement" not in link.ok(wire.MOVE_STATUS, database="shop")


@pytest.mark.parametrize("here, there, words", [
    ({}, {"password": "another"}, "'app' has another password"),
    ({}, {"role": "write_data"}, "'app' lacks the role write"),
    ({}, {"databases": {"depot": "write"}}, "'app' lacks the role write"),
    ({}, {"databases": {"shop/orders": "write"}}, "'app' lacks the role write"),
    ({"limits": {"max_connections": 9}}, {"limits": {"max_connections": 8}}, "'app' has a lower max_connections"),
    (SHOP, {"password": "another", "databases": {"depot": "read"}}, "'app' has another password"),
    (SHOP, {"role": "read", "databases": {"depot": "read"}}, "'app' lacks the role write")])
def test_a_namesake_on_the_target_must_do_all_that_the_account_does(pair: tuple[Node, Node], here: dict, there: dict, words: str) -> None:
    create(pair[0], **here)
    create(pair[1], **there)
    assert_refused(*pair, words, "--merge-users")
    move(*pair, "--merge-users", "--skip-user-check", **ROOT)


def test_another_account_of_the_name_is_refused_before_the_copy(pair: tuple[Node, Node]) -> None:
    for node in pair:
        create(node, **SHOP)
    assert_refused(*pair, "--merge-users", "--skip-user-check")
    move(*pair, "--merge-users", **ROOT)


def test_a_password_that_the_target_has_not_seen_is_not_taken_for_the_same(pair: tuple[Node, Node]) -> None:
    source, target = pair
    for node in pair:
        create(node)
        node.stop()
        node.start()
    log_in(source, "app").close()
    assert_refused(source, target, "log in to its leader")
    log_in(target, "app").close()
    move(source, target, **ROOT)


def test_an_api_key_in_use_must_move(pair: tuple[Node, Node]) -> None:
    source, target = pair
    key = create(source)
    create(target)
    with source.wire() as link:
        link.connect(api_key=key)
    assert_refused(source, target, "'app' logs in with an API key")
    with log_in(source, "root") as link:
        link.ok(wire.ALTER_USER, username="app", **SHOP)
    with log_in(target, "root") as link:
        link.ok(wire.DELETE_USER, username="app")
    move(source, target, **ROOT)
    with target.wire() as link:
        link.connect(api_key=key)


def test_an_admin_counts_if_it_uses_the_database(pair: tuple[Node, Node]) -> None:
    source, target = pair
    with log_in(source, "root") as link:
        for name in ("app", "operator"):
            add_user(link, name, "admin")
    log_in(source, "app").close()
    log_in(source, "operator", database="default").close()
    assert_refused(source, target, "may use the database: app.")


@pytest.mark.parametrize("here, there, words", [
    (["--tls-login"], [], "'app' logs in by certificate"),
    (["--tls-login", "--tls-mode", "allow"], ["--tls-login"], "Only the target requires TLS")])
def test_the_target_must_accept_the_clients_tls_settings(make_node, tmp_path: Path, here: list, there: list, words: str) -> None:
    authority = Authority(tmp_path)
    own, app = (Files(tmp_path / name, authority.sign(name), authority) for name in ("node", "app"))
    source, target = (reach(make_node(name, *own.options, *more), own).start() for name, more in (("source", here), ("target", there)))
    secure(target).close()
    with secure(source) as link:
        link.ok(wire.CREATE, collection="orders", data={})
    create(source, **SHOP)
    with wire.Wire(source.port, tls=app.context()) as link:
        assert link.connect()["username"] == "app"
    assert_refused(source, target, words, env=ROOT["env"] | own.variables)
