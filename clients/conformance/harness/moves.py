"""Databases that move between real nodes while a client uses them."""

import itertools
import json
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from rig import wire
from rig.waiting import wait_until

from .driver import INCREMENT, READ, STEP_SECONDS, Client, Fields, call, transaction
from .scene import Scene, ask

COUNT: Fields = {"op": "count", "collection": "items"}


def has(result: Any, expected: Any) -> bool:
    """Whether the result is as expected, apart from further entries of its maps. Null expects anything."""
    if isinstance(expected, dict):
        return isinstance(result, dict) and all(has(result.get(name), each) for name, each in expected.items())
    if isinstance(expected, list):
        return isinstance(result, list) and len(result) == len(expected) and all(map(has, result, expected))
    return expected is None or result == expected


def increment_all(*databases: str, **options: Any) -> Fields:
    return transaction(*({**INCREMENT, "database": each} for each in databases), **options)


def rename_into(source: str, target: str, to: str = "taken") -> Fields:
    return call("rename_collection", {"to": to, "to_database": target}, database=source, collection="items")


def test_each_kind_of_operation_follows(scene: Scene) -> None:
    shop = scene.shop()
    notes = {"database": shop, "collection": "notes"}
    ask(scene.source, wire.CREATE, **notes, data={"_id": "a", "body": "red mug", "vector": [1.0, 0.0]})
    ask(scene.source, wire.CREATE_INDEX, **notes, keys=["body"], text={})
    scene.leave(shop)
    steps = json.loads((Path(__file__).parents[1] / "moves.json").read_text())
    keys = (f"new{n}" for n in itertools.count())
    for step in (step for step in steps if step["op"] not in scene.lacks):
        expected, shown = step.pop("expect", None), step.pop("shows", "")
        for client, named in ((scene.client(shop), {}), (scene.client(), {"database": shop})):
            # The first call is redirected, and the second is routed.
            for _ in range(2):
                own = json.loads(json.dumps(step).replace("$new", next(keys)))
                own |= {"steps": [each | named for each in own["steps"]]} if "steps" in own else named
                result = client.do(**own)
                assert has(result, expected) and shown in json.dumps(result), f"{own}: {result}"
            client.do(**transaction())
            assert shop not in json.dumps(client.do(**call("list_databases")))
            client.close()
            client.fails(**READ, **named)
    client = scene.client(shop)
    assert client.counter() == 8
    assert [client.do("count", collection=name) for name in ("created", "loaded", "fed")] == [4, 4, 4]
    assert ask(scene.target, wire.LIST_INDEXES, database=shop, collection="items")["count"] == 1
    for client, named in ((scene.client(shop), {}), (scene.client(), {"database": shop})):
        live = client.watch("notes", live=True, **named)
        assert [live.next()["key"], live.next()["operation"]] == ["a", "ready"]


def test_the_owner_is_remembered(scene: Scene) -> None:
    source = scene.node()
    shop = scene.shop(source)
    writer, reader = scene.client(shop, source.address), scene.client(shop, source.address)
    writer.do(**INCREMENT)
    scene.move(shop, source, scene.target)
    assert len(reader.do("find", collection="items", batchSize=2)) == 10
    writer.do(**INCREMENT)
    source.kill()
    assert [writer.counter(), reader.counter()] == [2, 2]


def test_work_is_exact_while_the_database_moves_there_and_back(scene: Scene) -> None:
    shop = scene.shop()
    # Few of the stock match, so that a change is long, and writes less than a move can follow.
    stock = [{"n": int(n % 100 == 0)} for n in range(2000)]
    for name, documents in (("stock", stock), ("accounts", [{"_id": "a", "n": 0}, {"_id": "b", "n": 0}])):
        ask(scene.source, wire.BATCH_WRITE, database=shop, collection=name, documents=documents)
    client = scene.client(shop)
    consumer, live = client.watch("items", consumer="audit"), scene.client(shop).watch("fed", live=True)
    assert live.next()["operation"] == "ready"
    transfer = [{"op": "update", "collection": "accounts", "key": key, "updates": {"$inc": {"n": n}}} for key, n in (("a", -1), ("b", 1))]
    works: dict[str, Callable[[int, bool], object]] = {
        "increments": lambda n, _: client.do(**INCREMENT),
        "transfers": lambda n, _: client.do(**transaction(*transfer)),
        "fed": lambda n, last: client.do("feed", collection="fed", key=str(n), last=last),
        "loaded": lambda n, last: client.do("load", collection="loaded", key=str(n), last=last),
        "changes": lambda n, _: client.do("updateMany", collection="stock", filters={"n": {"$gt": 0}}, updates=INCREMENT["updates"]),
    }
    done, is_over, seen = dict.fromkeys(works, 0), threading.Event(), []

    def work(name: str) -> None:
        is_last = False
        while not is_last:
            is_last = is_over.is_set()
            result = works[name](done[name], is_last)
            done[name] += 1
            assert name != "increments" or has(result, {"n": done[name]}), result

    def consume() -> None:
        seen.extend(consumer.next()["document"]["n"] for _ in range(done["increments"] - len(seen)))
        consumer.ack()

    with ThreadPoolExecutor(len(works)) as threads:
        workers = [threads.submit(work, name) for name in works]
        try:
            for go in (scene.leave, scene.come_back, lambda _: None):
                goals = {name: count + 12 for name, count in done.items()}
                wait_until(lambda: all(done[name] >= goals[name] for name in done) or any(each.done() for each in workers), "progress", STEP_SECONDS)
                consume()
                go(shop)
        finally:
            is_over.set()
            for each in workers:
                each.result()
    consume()
    assert seen == list(range(1, done["increments"] + 1)) and client.counter() == done["increments"]
    assert [client.do("get", collection="accounts", key=key)["n"] for key in "ab"] == [-done["transfers"], done["transfers"]]
    assert [client.do("count", collection=name) for name in ("fed", "loaded")] == [done["fed"], done["loaded"]]
    assert ask(scene.source, wire.LIST_CHANNELS, database=shop)["channels"][0]["written"] == done["fed"]
    assert client.do("count", collection="stock", filters={"n": 1 + done["changes"]}) == 20
    assert live.keys(done["fed"]) == [str(n) for n in range(done["fed"])]


def test_a_stream_and_a_lagging_consumer_get_each_event_once(scene: Scene) -> None:
    source = scene.node()
    shop, relay = scene.shop(source), scene.relay(source)
    client = scene.client(shop, relay.address)
    for name in ("mailer", "indexer", "auditor"):
        ask(source, wire.CREATE_CONSUMER, database=shop, name=name)
    running, elsewhere = client.watch("items"), None
    for key, way in (("a", (source, scene.target)), ("b", (scene.target, source)), ("c", (source, scene.target)), ("d", None)):
        client.do("create", collection="items", data={"_id": key})
        assert running.keys(1) == [key]
        if key == "b":
            # This client has never known the cluster that has the consumer's first event.
            elsewhere = scene.client(shop, scene.target.address).watch("items", consumer="auditor")
            assert elsewhere.keys(1) == ["a"]
            elsewhere.ack()
        if way:
            scene.move(shop, *way)
    assert elsewhere and elsewhere.keys(3) == list("bcd")
    assert client.watch("items", consumer="auditor").keys(3) == list("bcd")
    whole = client.watch("items", consumer="mailer")
    for key in "abcd":
        # Each of these streams starts at the acknowledged event.
        single = client.watch("items", consumer="indexer")
        for stream in (whole, single):
            assert stream.keys(1) == [key]
            stream.ack()
        single.close()
    # Reading the history has not replaced the owner.
    assert not relay.sent(wire.CREATE_CONSUMER) + relay.sent(wire.ADVANCE_CONSUMER)
    source.kill()
    assert client.do(**COUNT) == 14


def test_a_write_in_doubt_stays_with_its_cluster(scene: Scene) -> None:
    for (type, write), is_executed in itertools.product(((wire.UPDATE, INCREMENT), (wire.COMMIT, transaction(INCREMENT))), (True, False)):
        shop, relay = scene.shop(), scene.relay(scene.source)
        client, hold = scene.client(shop, relay.address), relay.hold(type, is_executed)
        outcome = client.start(**write)
        hold.wait()
        scene.leave(shop)
        # The client learns of the move before it retries.
        assert client.counter() == int(is_executed) and not outcome.done()
        hold.lose()
        outcome.result(STEP_SECONDS)
        assert (client.counter(), len(relay.sent(type))) == (1, 2), (write, is_executed)


def test_a_transaction_that_a_move_interrupts_uses_up_no_attempt(scene: Scene) -> None:
    shop, relay = scene.shop(), scene.relay(scene.source)
    client, hold = scene.client(shop, relay.address), relay.hold(wire.UPDATE)
    outcome = client.start(**transaction(READ, INCREMENT, maxAttempts=1))
    hold.wait()
    scene.leave(shop)
    hold.forward()
    outcome.result(STEP_SECONDS)
    assert client.counter() == 1


def test_no_transaction_spans_clusters(scene: Scene) -> None:
    shop, follows, stays = scene.shop(), scene.shop(), scene.shop()
    scene.leave(shop)
    scene.leave(follows)
    for names in ((shop, stays), (stays, shop)):
        client = scene.client(shop)
        for _ in range(2):
            error = client.fails(**increment_all(*names))
            assert error.code == "UNSUPPORTED" and all(word in error.message for word in (*names, "span clusters")), error
    assert stays not in ask(scene.target, wire.LIST_DATABASES)["databases"]
    # This client has yet to learn that the second database is on the same cluster.
    scene.client(shop).do(**increment_all(shop, follows, maxAttempts=1))
    scene.leave(stays)
    client.do(**increment_all(shop, stays, maxAttempts=1))
    assert [client.counter(database=each) for each in (shop, follows, stays)] == [2, 1, 1]


def test_no_rename_spans_clusters(scene: Scene) -> None:
    shop, stays, new = scene.shop(), scene.shop(), scene.name()
    scene.leave(shop)
    error = scene.client(stays).fails(**rename_into(stays, shop))
    assert error.code == "MOVED" and shop in error.message, error
    client = scene.client(shop)
    for rename in (rename_into(shop, stays), call("rename_database", {"to": new}, database=shop)):
        error = client.fails(**rename)
        assert error.code == "MOVED" or error.code == "UNSUPPORTED" and "span clusters" in error.message, error
    assert {stays, new}.isdisjoint(ask(scene.target, wire.LIST_DATABASES)["databases"])
    assert [client.do(**COUNT, database=each) for each in (shop, stays)] == [10, 10]
    scene.leave(stays)
    for each, to in ((client, "taken"), (scene.client(shop), "also")):
        each.do(**rename_into(shop, stays, to))
        assert each.do("count", database=stays, collection=to) > 0
        each.do("create", collection="items", data={})


def test_a_rename_does_not_follow_a_move_that_overtakes_it(scene: Scene) -> None:
    shop, stays, relay = scene.shop(), scene.shop(), scene.relay(scene.source)
    client, hold = scene.client(shop, relay.address), relay.hold(wire.RENAME_COLLECTION)
    outcome = client.start(**rename_into(shop, stays))
    hold.wait()
    scene.leave(shop)
    hold.forward()
    assert getattr(outcome.exception(STEP_SECONDS), "code", None) in ("MOVED", "UNSUPPORTED")
    assert client.do(**COUNT) == 10


def test_a_cluster_may_have_two_names(scene: Scene) -> None:
    shop, stays = scene.shop(), scene.shop()
    # The redirect back names the configured node by another address.
    client = scene.client(shop, f"localhost:{scene.source.port}")
    for go in (scene.leave, scene.come_back):
        go(shop)
        assert client.counter() == 0
    for names in ((shop, stays), (stays, shop)):
        client.do(**increment_all(*names, maxAttempts=1))
    assert [client.counter(database=each) for each in (shop, stays)] == [2, 2]
    client.do(**rename_into(shop, stays))


def test_an_unreachable_cluster_is_forgotten(scene: Scene) -> None:
    shop, stranded, third = scene.shop(), scene.shop(), scene.node()
    for each in (shop, stranded):
        scene.move(each, scene.source, third)
    firsts: list[Callable[[Client], object]] = [Client.counter, lambda it: it.do(**transaction(READ)), lambda it: it.watch("items")]
    clients = [scene.client(shop, serverSelectionTimeoutMS=1000) for _ in firsts]
    for client in clients:
        wait_until(lambda: not client.start(**READ).exception(STEP_SECONDS), "a read from the third node")
    scene.move(shop, third, scene.source)
    third.kill()
    for count, (client, first) in enumerate(zip(clients, firsts, strict=True), 1):
        first(client)
        assert client.do(**INCREMENT)["n"] == count
    assert third.address in clients[0].fails(**READ, database=stranded).message


def test_followers_of_the_target_have_the_earlier_writes(scene: Scene) -> None:
    shop, cluster = scene.shop(), scene.cluster()
    client = scene.client(shop, readPreference="secondary", w=1)
    # The source's position gets ahead of the target's, where it would make a read wait.
    for _ in range(100):
        client.do("create", database="default", collection="filler", data={})
    client.do(**INCREMENT)
    scene.move(shop, scene.source, cluster[0])
    for n in range(1, 20):
        assert client.counter() == n
        client.do(**INCREMENT)
        assert client.do(**transaction(READ, readOnly=True))[0]["n"] == n + 1
    [load] = (each for each in ask(cluster[1], wire.COLLECTION_LOAD)["collections"] if each["database"] == shop)
    assert load["reads"] >= 2 * 19, "the leader has served reads"
    assert client.do("count", database="default", collection="filler") >= 100
