"""Redirects that a relay makes up: those of a directory, and those that real nodes send only for a moment."""

import itertools

from rig import wire

from .driver import INCREMENT, READ, STEP_SECONDS, Fields, call, transaction
from .scene import Scene, ask

CREATE: Fields = {"op": "create", "collection": "items", "data": {}}
WATCH: Fields = {"op": "openStream", "stream": 0, "collection": "items"}


def test_a_redirect_from_a_directory_is_remembered(scene: Scene) -> None:
    """A directory knows where a database is without having had it, so it has no position."""
    for generations, first in itertools.product(([0], [3], [2, 0]), (CREATE, transaction(CREATE), call("create_database"), WATCH)):
        shop = scene.shop(scene.target) if first is WATCH else scene.name()
        directories = [scene.relay(scene.source, has_directory=True) for _ in generations]
        for directory, owner, generation in zip(directories, [*directories[1:], scene.target], generations, strict=True):
            directory.redirect(shop, owner.address, generation=generation)
        client = scene.client(shop, directories[0].address)
        if first is WATCH:
            client.watch("items")
        else:
            client.do(**first, **({"database": shop} if first["op"] == "call" else {}))
        client.do("create", collection="items", data={"_id": "later", "n": 1})
        assert client.do("get", collection="items", key="later")["n"] == 1
        assert ask(scene.target, wire.READ, database=shop, collection="items", key="later")
        assert [len(each.redirected) for each in directories] == [1] * len(generations), (generations, first)
        client.close()


def test_a_cluster_with_a_directory_gets_a_second_database_unchecked(scene: Scene) -> None:
    shop, far = scene.shop(scene.target), scene.name()
    home, owner = scene.relay(scene.source, has_directory=True), scene.relay(scene.target, has_directory=True)
    home.redirect(shop, owner.address)
    owner.redirect(far, home.address)

    def both(second: str) -> Fields:
        return transaction(*({"op": "count", "collection": "items", "database": each} for each in (shop, second)))

    def rename(second: str) -> Fields:
        return call("rename_collection", {"to": "items", "to_database": second}, database=shop, collection="items")

    client, other, beside, renamed = scene.client(shop, home.address), scene.client(shop, home.address), scene.name(), scene.name()
    other.do(**transaction(CREATE, {**CREATE, "database": beside}))
    client.do(**rename(renamed))
    client.do(**CREATE)
    assert client.do(**both(renamed)) == [1, 11]
    assert client.fails(**rename(far)).code == "MOVED"
    assert client.fails(**call("rename_database", {"to": far}, database=shop)).code == "MOVED"
    error = client.fails(**both(far))
    assert error.code == "UNSUPPORTED" and shop in error.message and far in error.message, error
    client.do(**call("rename_database", {"to": scene.name()}, database=shop))
    assert (len(home.redirected), len(owner.redirected)) == (2, 3)
    assert not [each for each in home.requests if each.fields["database"] in (far, beside, renamed)]


def test_a_lost_commit_is_resolved_on_the_cluster_that_got_it(scene: Scene) -> None:
    shop, home, owner = scene.shop(scene.target), scene.relay(scene.source), scene.relay(scene.target)
    home.redirect(shop, owner.address)
    client, hold = scene.client(shop, home.address), owner.hold(wire.COMMIT, is_executed=True)
    outcome = client.start(**transaction(INCREMENT))
    hold.lose()
    outcome.result(STEP_SECONDS)
    assert [len(owner.sent(type)) for type in (wire.BEGIN, wire.UPDATE, wire.COMMIT)] == [1, 1, 2]
    assert (client.counter(), len(home.redirected)) == (1, 1)


def test_redirects_in_a_circle_back_off_until_the_time_limit(scene: Scene) -> None:
    shop = scene.shop()
    for step in (CREATE, {"op": "find", "collection": "items"}, transaction(INCREMENT), WATCH):
        first, second = scene.relay(scene.source), scene.relay(scene.target)
        first.redirect(shop, second.address, generation=1)
        second.redirect(shop, first.address)
        client = scene.client(shop, first.address, timeoutMS=1000)
        # If the time ends within an attempt, the error is a timeout.
        for _ in range(10):
            first.redirected.clear()
            second.redirected.clear()
            if (error := client.fails(**step)).code == "MOVED" and first.redirected and second.redirected:
                break
        requests = first.redirected + second.redirected
        assert error.code == "MOVED" and 2 <= len(requests) < 20, (error, len(requests))
        if step is CREATE:
            [op_id] = {each.fields["op_id"] for each in requests}
            assert len(op_id) == 24


def test_a_circle_of_redirects_ends_with_the_adoption(scene: Scene) -> None:
    shop, source, target = scene.shop(scene.target), scene.relay(scene.source), scene.relay(scene.target)
    source.redirect(shop, target.address, generation=1)
    back = {"database": shop, "cluster": [source.address], "generation": 0}
    target.redirection = lambda _: back if len(target.redirected) < 2 else None
    assert scene.client(shop, source.address).do(**INCREMENT)["n"] == 1


def test_a_redirect_without_a_usable_address_fails(scene: Scene) -> None:
    shop, relay = scene.shop(), scene.relay(scene.source)
    relay.redirect(shop, "no address")
    scene.client(shop, relay.address).fails(**READ)
    assert len(relay.redirected) == 1
