"""Streams and consumers belong to one database and one scope, and hold nothing at others' expense."""
import random

import pytest

from rig import wire
from rig.changes import CHANGE_EVENT
from rig.moves import move, run_move
from rig.node import Node
from rig.waiting import wait_until

PASSWORD = "correct horse battery"
SHOP = {"database": "shop"}
ORDERS = SHOP | {"collection": "orders"}
BILLING = SHOP | {"name": "billing"}


def login(node: Node, user: str) -> wire.Wire:
    link = node.wire()
    link.connect(username=user, password=PASSWORD, dialect="plain")
    return link


def guard(node: Node) -> wire.Wire:
    with node.wire() as link:
        link.ok(wire.CREATE_USER, username="root", password=PASSWORD, role="admin")
    return login(node, "root")


def grant(root: wire.Wire, user: str) -> None:
    root.ok(wire.CREATE_USER, username=user, password=PASSWORD, role="write", databases={"shop": "write"})


def put(link: wire.Wire, key: str, **names: str) -> None:
    link.ok(wire.CREATE, ORDERS | names, data={"_id": key})


def told(answer: wire.Answer) -> str:
    """The key of a document's event, the type of another event, or the code of an error."""
    if answer.type != CHANGE_EVENT:
        return answer.code
    return answer.value.get("documentKey", {}).get("_id", answer.value["operationType"])


def first(link: wire.Wire, count: int = 1, **fields: object) -> list[wire.Answer]:
    """The first events of a stream, or its refusal. Closes the connection."""
    with link:
        answer = link.ask(wire.SUBSCRIBE_CHANGES, fields)
        return [link.recv() for _ in range(count)] if answer.type == wire.SUCCESS else [answer]


def keys(link: wire.Wire, count: int = 1, **fields: object) -> list[str]:
    return [told(each) for each in first(link, count, **fields)]


def names(link: wire.Wire) -> list[str]:
    return [each["name"] for each in link.ok(wire.LIST_CONSUMERS, SHOP)["consumers"]]


def end_shop(root: wire.Wire, how: str) -> None:
    if how == "rename":
        root.ok(wire.RENAME_DATABASE, SHOP, to="archive")
    else:
        root.ok(wire.DROP_DATABASE, SHOP)
    if how == "rename onto":
        root.ok(wire.CREATE_COLLECTION, database="staging", collection="other")
        root.ok(wire.RENAME_DATABASE, database="staging", to="shop")


@pytest.mark.parametrize("version", ["1.1", "2.0"])
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("how", ["drop", "rename", "rename onto"])
def test_a_grant_does_not_reach_into_a_predecessors_history(make_node, how: str, restarts: bool, version: str) -> None:
    node = make_node("node", "--max-cluster-version", version).start()
    with guard(node) as root:
        created = root.ok(wire.CREATE_CONSUMER, BILLING)
        put(root, "secret")
        end_shop(root, how)
        grant(root, "ann")
        put(root, "own")
    for fields in (SHOP, ORDERS):
        if restarts:
            node.stop()
            node.start()
        [refusal] = first(login(node, "ann"), resume_after=created["resume_token"], **fields)
        assert refusal.code == "HISTORY_LOST"
        assert keys(login(node, "ann"), resume_after=refusal.value["resume_token"], **ORDERS) == ["own"]
    assert keys(login(node, "ann"), after=[0, 0], **ORDERS) == ["own"]
    assert keys(login(node, "ann"), 2, after=[0, 0], live=True, **ORDERS) == ["own", "ready"]
    assert keys(login(node, "root"), resume_after=created["resume_token"], **ORDERS) == ["secret"]
    with login(node, "ann") as ann:
        assert names(ann) == [] and ann.ok(wire.CREATE_CONSUMER, BILLING)["created"]


def test_a_swap_reveals_neither_the_history_nor_the_name_of_the_other_database(make_node) -> None:
    node = make_node().start()
    with guard(node) as root:
        root.ok(wire.CREATE_DATABASE, SHOP)
        grant(root, "ann")
        token = root.ok(wire.CREATE_CONSUMER, BILLING)["resume_token"]
        put(root, "secret", database="staging")
        root.ok(wire.RENAME_DATABASE, database="staging", to="shop", swap=True)
        put(root, "own")
    node.stop()
    with login(node.start(), "ann") as ann:
        assert names(ann) == ["billing"]
    events = first(login(node, "ann"), 2, resume_after=token, **SHOP)
    assert [told(each) for each in events] == ["renameCollection", "own"] and "staging" not in str(events[0].value)


@pytest.mark.parametrize("is_dropped", [False, True])
def test_a_former_owner_serves_the_history_only_of_the_same_database(make_node, tmp_path, is_dropped: bool) -> None:
    (tmp_path / "password").write_text(PASSWORD)
    admin = ("--user", "root", "--password-file", str(tmp_path / "password"))
    home, away = (make_node(name).start() for name in ("home", "away"))
    with guard(home) as root, guard(away) as other:
        root.ok(wire.CREATE_DATABASE, SHOP)
        token = root.ok(wire.CREATE_CONSUMER, BILLING)["resume_token"]
        put(root, "first")
        move(home, away, *admin)
        if is_dropped:
            other.ok(wire.DROP_DATABASE, SHOP)
            assert run_move(home, "--drop-copy", "--force", *admin).returncode == 0
        put(other, "second")
        grant(other, "ann")
        move(away, home, *admin)
    assert keys(login(home, "ann"), resume_after=token, **SHOP) == ["TOKEN_LOST" if is_dropped else "first"]


def test_a_follower_keeps_a_predecessors_history_too(cluster, tmp_path) -> None:
    (tmp_path / "password").write_text(PASSWORD)
    leader, follower = cluster(2, "--replication-user", "root", "--replication-password-file", str(tmp_path / "password"),
                               with_members=False).nodes
    with guard(leader) as root:
        put(root, "secret")
        root.ok(wire.DROP_DATABASE, SHOP)
        put(root, "own")
        root.ok(wire.CREATE_USER, username="ann", password=PASSWORD, role="read", databases={"shop": "read"})

    def knows_ann() -> bool:
        with follower.wire() as link:
            return link.ask(wire.CONNECT, {"username": "ann", "password": PASSWORD}).type == wire.SUCCESS

    wait_until(knows_ann, "the account on the follower")
    assert keys(login(follower, "ann"), after=[0, 0], **SHOP) == ["own"]


def test_a_grant_serves_a_stream_and_a_consumer_before_the_first_write(make_node) -> None:
    node = make_node().start()
    with guard(node) as root:
        root.ok(wire.CREATE_CONSUMER, BILLING)
        put(root, "secret")
        root.ok(wire.DROP_DATABASE, SHOP)
        grant(root, "ann")
    with login(node, "ann") as ann, login(node, "ann") as stream:
        assert names(ann) == []
        token = ann.ok(wire.CREATE_CONSUMER, BILLING)["resume_token"]
        stream.ok(wire.SUBSCRIBE_CHANGES, SHOP)
        put(ann, "own")
        assert (told(stream.recv()), names(ann)) == ("own", ["billing"])
    assert keys(login(node, "ann"), resume_after=token, **SHOP) == ["own"]


def test_an_open_stream_gets_the_drop_of_its_database_and_nothing_of_the_next(make_node) -> None:
    node = make_node().start()
    with guard(node) as root:
        root.ok(wire.CREATE_DATABASE, SHOP)
        grant(root, "ann")
        with login(node, "ann") as ann, login(node, "root") as unrestricted:
            for stream in (ann, unrestricted):
                stream.ok(wire.SUBSCRIBE_CHANGES, SHOP)
            put(root, "own")
            root.ok(wire.DROP_DATABASE, SHOP)
            put(root, "next")
            last = ["own", "dropCollection", "dropDatabase"]
            assert [told(ann.recv()) for _ in last] == last and ann.recv().value["reason"] == "forbidden"
            assert [told(unrestricted.recv()) for _ in range(4)] == [*last, "next"]


@pytest.mark.parametrize("how", ["drop", "rename"])
def test_an_ended_consumer_serves_the_last_events_until_the_name_is_used_again(make_node, how: str) -> None:
    node = make_node().start()
    with node.wire() as link:
        token = link.ok(wire.CREATE_CONSUMER, BILLING)["resume_token"]
        put(link, "old")
        end_shop(link, how)
        [listed] = link.ok(wire.LIST_CONSUMERS, SHOP)["consumers"]
        assert listed["resume_token"] == token and link.ok(wire.LIST_CONSUMERS, database="archive")["count"] == 0
        assert keys(node.wire(), 3, resume_after=token, **SHOP) == ["old", f"{how}Collection", "dropDatabase"]
        put(link, "before")
        assert names(link) == []
        wait_until(lambda: node.metric("nexadb_consumers ") == 0, "the end of the retention")
        assert link.ask(wire.ADVANCE_CONSUMER, BILLING | {"resume_after": token}).code == "BAD_REQUEST"
        created = link.ok(wire.CREATE_CONSUMER, BILLING)
        put(link, "after")
        assert created["created"] and keys(node.wire(), resume_after=created["resume_token"], **SHOP) == ["after"]


def test_a_consumer_that_is_opened_after_the_drop_misses_no_write_of_the_next_database(make_node) -> None:
    node = make_node().start()
    with node.wire() as link:
        link.ok(wire.CREATE_CONSUMER, BILLING)
        put(link, "old")
        link.ok(wire.DROP_DATABASE, SHOP)
        assert not link.ok(wire.CREATE_CONSUMER, BILLING)["created"]
        put(link, "new")
        assert names(link) == []
        assert keys(node.wire(), resume_after=link.ok(wire.CREATE_CONSUMER, BILLING)["resume_token"], **SHOP) == ["new"]


def test_a_consumer_serves_the_scope_of_its_first_acknowledgement(make_node) -> None:
    node = make_node("node", "--max-cluster-version", "1.1").start()
    with node.wire() as link:
        token = link.ok(wire.CREATE_CONSUMER, BILLING)["resume_token"]
        for key, collection in (("o1", "orders"), ("r1", "refunds"), ("o2", "orders")):
            put(link, key, collection=collection)
        [event] = first(node.wire(), resume_after=token, **ORDERS)
        # Release 1.1.0 reads only such tokens, and a consumer's entry is one.
        assert len(link.ok(wire.ADVANCE_CONSUMER, BILLING, resume_after=event.value["resume_token"])["resume_token"]) == 33
    node.stop()
    node = Node(node.data)
    with node, node.wire() as link:
        wait_until(lambda: node.status()["cluster_version"] == "2.0", "the cluster version")
        [listed] = link.ok(wire.LIST_CONSUMERS, SHOP)["consumers"]
        assert listed["scope"] is None
        [order], [refund] = (first(node.wire(), resume_after=listed["resume_token"], **SHOP, collection=each) for each in ("orders", "refunds"))
        assert (told(order), told(refund)) == ("o2", "r1")
        link.ok(wire.ADVANCE_CONSUMER, BILLING, resume_after=order.value["resume_token"])
        assert link.ask(wire.ADVANCE_CONSUMER, BILLING | {"resume_after": refund.value["resume_token"]}).code == "CONFLICT"
        token = link.ok(wire.ADVANCE_CONSUMER, BILLING, to_end=True)["resume_token"]
        assert link.ok(wire.LIST_CONSUMERS, SHOP)["consumers"][0]["scope"] == "orders"
        put(link, "o3")
        others = [SHOP, SHOP | {"collection": "refunds"}, {}]
        assert [keys(node.wire(), resume_after=token, **each) for each in (ORDERS, *others)] == [["o3"]] + [["CONFLICT"]] * 3


def test_retained_log_is_reported_for_the_database_of_its_consumer(make_node) -> None:
    node = make_node().start()
    with node.wire() as link:
        link.ok(wire.CREATE_CONSUMER, BILLING)
        put(link, "own")
        link.ok(wire.CREATE, database="other", collection="c", data={"bytes": random.randbytes(1 << 20)})
        shop, other = (link.ok(wire.GET_DATABASE_STATS, database=each) for each in ("shop", "other"))
    assert shop["consumers"] == 1 and shop["retained_log_bytes"] > 1 << 20 and "retained_log_bytes" not in other
    assert node.metric('nexadb_database_retained_log_bytes{database="shop"}') > 1 << 20


def test_a_database_gets_consumers_when_another_has_filled_the_cluster(make_node) -> None:
    with make_node("node", "--durability", "os").start().wire(timeout=120) as link:
        for database in ("shop", "greedy"):
            link.ok(wire.CREATE_DATABASE, database=database)
        for number in range(10_000):
            link.ok(wire.CREATE_CONSUMER, database="greedy", name=f"c{number}")
        assert link.ask(wire.CREATE_CONSUMER, {"database": "greedy", "name": "more"}).code == "TOO_LARGE"
        assert [link.ask(wire.CREATE_CONSUMER, SHOP | {"name": f"c{number}"}).code for number in range(101)] == [None] * 100 + ["TOO_LARGE"]


def test_live_queries_with_slow_clients_give_up_their_memory_and_still_send_every_match(make_node) -> None:
    node = make_node("node", "--memory", "256MiB", "--durability", "os").start()
    with node.wire(timeout=60) as link:
        link.ok(wire.CREATE_COLLECTION, collection="c", before_images=True)
        link.ok(wire.CREATE_INDEX, collection="c", keys={"n": 1})
        matches = [{"_id": f"k{number:04}", "n": number % 18, "text": "x" * 10_000} for number in range(2_400)]
        link.insert("c", matches, batch=400)
        link.insert("c", [{"n": 50}] * 48_000, batch=4_000)
        readers = [node.wire(timeout=60, receive_buffer=64 << 10) for _ in range(2)]
        for reader in readers:
            reader.ok(wire.SUBSCRIBE_CHANGES, collection="c", filters={"n": {"$lt": 18}}, live=True)
            assert told(reader.recv()) == "k0000"
        assert link.ok(wire.LIST_OPERATIONS)["memory"]["granted_bytes"] > 40 << 20
        # The result and its copy need 30 MiB, which the two sorts do not leave. Without relief they last ten seconds.
        assert len(link.ok(wire.QUERY, collection="c", filters={"text": {"$exists": True}}, limit=1_500, stream=False, timeout_ms=8_000)) == 1_500
        for reader in readers:
            with reader:
                assert [told(reader.recv()) for _ in matches] == [each["_id"] for each in matches[1:]] + ["ready"]
