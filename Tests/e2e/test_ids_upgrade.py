"""Ids of types that an older node would misread never reach one."""
import os
import subprocess

import pytest

from rig import wire
from rig.ids import LEGACY_UUID, VALUE_IDS, fill, found
from rig.node import StartFailed
from rig.plain import PlainClient, Refused
from rig.proxy import hide
from rig.transaction_link import Link
from rig.transfer import run

RELEASED = os.environ.get("NEXA_RELEASED_BIN")


@pytest.mark.parametrize(("feature", "known", "keys"), [(b"typed-ids", "a", [7]), (b"value-ids", 7, [*VALUE_IDS.values(), LEGACY_UUID])],
                         ids=["typed-ids", "value-ids"])
def test_a_cluster_refuses_them_until_all_members_know_them(proxied, monkeypatch, rng, feature, known, keys):
    hide(monkeypatch, feature)
    nodes = proxied(2)
    with PlainClient(nodes[0].port) as db, Link(nodes[0]) as link:
        db.create("c", {"_id": known})

        def in_transaction():
            transaction = link.begin()
            if (response := transaction.ask(wire.CREATE, collection="c", data={"_id": key})).type == wire.SUCCESS:
                response = transaction.commit()
            raise Refused(response)

        for key in keys:
            rows = {"$group": {"_id": {"$literal": key}}}
            for write in (lambda: db.create("c", {"_id": key}), lambda: db.update("c", key, {"n": 1}, upsert=True), in_transaction,
                          lambda: db.batch("c", documents=[*({"_id": str(n)} for n in range(100)), {"_id": key}]),
                          lambda: db.call(wire.UPDATE_BY_FILTER, {"collection": "c", "filters": {"_id": key}, "updates": {"n": 1}, "upsert": True}),
                          lambda: db.call(wire.MATERIALIZE, {"collection": "c", "pipeline": [rows, {"$merge": "c"}]}),
                          lambda: db.call(wire.MATERIALIZE, {"collection": "c", "pipeline": [rows, {"$out": "c"}]})):
                with pytest.raises(Refused, match="newer version on the node 'n2'") as refusal:
                    write()
                assert refusal.value.code == ("CANCELLED" if "$merge" in str(refusal.value) else "UNSUPPORTED")
            assert db.get("c", key) is None
        assert found(db, "c") == [known]
        nodes[1].stop()
        monkeypatch.undo()
        nodes[1].start()
        nodes.wait_followers(nodes[1])
        ids = fill(db, "d", rng)
    nodes.wait_caught_up(nodes[1])
    with PlainClient(nodes[1].port) as follower:
        assert found(follower, "d") == ids


def test_a_follower_without_the_feature_is_refused_after_the_first_such_id(proxied, monkeypatch):
    nodes = proxied(2)

    def downgrade(follower):
        follower.stop()
        monkeypatch.undo()
        hide(monkeypatch, b"value-ids")
        follower.start()

    with PlainClient(nodes[0].port) as db:
        db.create("c", {"_id": {"a": 1}})
    nodes.wait_caught_up(nodes[1])
    downgrade(nodes[1])
    nodes.wait(lambda: "upgrade this node" in nodes[1].output(), "the refusal")

    # The catalog has it, so a restart does not forget it.
    nodes[1].stop()
    nodes[0].stop()
    nodes[0].start()
    downgrade(nodes[1])
    nodes.wait(lambda: "upgrade this node" in nodes[1].output(), "the refusal after a restart")


@pytest.mark.skipif(not RELEASED or "nexadb 1.0." not in subprocess.check_output([RELEASED, "--version"], text=True),
                    reason="NEXA_RELEASED_BIN is not the binary of 1.0")
@pytest.mark.parametrize("is_compacted", [False, True])
def test_release_1_opens_the_directory_only_until_the_first_such_id(make_node, is_compacted):
    new, old = make_node(), make_node(binary=RELEASED)
    with new, PlainClient(new.port) as db:
        db.create("c", {"_id": 7.0})
        assert db.get("c", 1.5) is None and db.delete("c", {"a": 1}) is None
    with old, PlainClient(old.port) as db:
        assert found(db, "c") == [7]
    with new, PlainClient(new.port) as db:
        db.create("c", {"_id": 1.5})
        if is_compacted:
            run(new, "compact")
    with pytest.raises(StartFailed, match="an entry of unknown kind"):
        old.start()
    with new, PlainClient(new.port) as db:
        assert found(db, "c") == [1.5, 7]
