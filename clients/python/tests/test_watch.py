"""Change streams: every change once and in order, even if connections fail."""

import asyncio
import dataclasses
import random
import time

import faces
import pytest
from faces import FLAVOURS, client
from hostile_node import Hostile
from scripted_node import Scripted, answer

from nexadb import ClosedError, HistoryLostError, StaleReadError, TimeoutError, ValidationError
from nexadb._core.messages import CHANGE_EVENT, ERROR, Request


async def taken(stream, count, within_ms=10_000):
    events = []
    while len(events) < count:
        event = await stream.next(within_ms)
        assert event is not None, f"{len(events)} of {count} events came"
        events.append(event)
    return events


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_changes_come_once_and_in_order(node, name, flavour):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            users = db.collection(name)
            async with users.watch() as stream:
                await users.insert_one({"_id": "a", "n": 1})
                await users.update("a", {"n": 2})
                await users.delete("a")
                await users.insert_many([{"_id": f"b{n}"} for n in range(200)])
                events = await taken(stream, 203)
        assert [event.operation for event in events[:3]] == ["insert", "update", "delete"]
        assert [event.key for event in events] == ["a"] * 3 + [f"b{n}" for n in range(200)]
        assert events[0].document["n"] == 1
        assert events[1].updated_fields["n"] == 2
        assert {event.collection for event in events} == {name}
        assert [event.position for event in events] == sorted(event.position for event in events)

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_stream_begins_behind_the_event_whose_token_it_is_given(node, name, flavour):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            users = db.collection(name)
            async with users.watch() as stream:
                await users.insert_many([{"_id": str(n)} for n in range(10)])
                events = await taken(stream, 4)
            async with users.watch(resume_after=events[-1].resume_token) as stream:
                rest = await taken(stream, 6)
        assert [event.key for event in events + rest] == [str(n) for n in range(10)]

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_only_the_operations_that_were_asked_for_come(node, name, flavour):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            users = db.collection(name)
            async with users.watch(["delete"]) as stream:
                await users.insert_one({"_id": "a"})
                await users.delete("a")
                (event,) = await taken(stream, 1)
                assert (event.operation, event.document) == ("delete", None)
                assert await stream.next(50) is None

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_stream_goes_on_where_it_stood_when_its_node_was_killed(make_node, flavour):
    node = make_node()
    node.start()
    port = node.port
    node.command = lambda original=node.command: [
        str(port) if part == "0" and before == "--port" else part for before, part in zip(["", *original()], original(), strict=False)
    ]

    async def run():
        async with client(flavour, host="127.0.0.1", port=port) as db:
            users = db.collection("users")
            async with users.watch(heartbeat_ms=500) as stream:
                seen = []
                for round_ in range(4):
                    await users.insert_many([{"_id": f"{round_}-{n}"} for n in range(20)])
                    seen += [event.key for event in await taken(stream, 10 if round_ < 3 else 50)]
                    if round_ < 3:
                        node.kill()
                        node.start()
                assert seen == [f"{round_}-{n}" for round_ in range(4) for n in range(20)]

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_token_of_another_history_is_refused_by_name(node, name, flavour):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            stream = db.collection(name).watch(after=(1, 1 << 50))
            with pytest.raises((HistoryLostError, StaleReadError)):
                await stream.next(20_000)
            await stream.close()
            with pytest.raises(ClosedError):
                await stream.next(10)

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_stream_of_a_follower_that_dies_goes_on_at_another_node(make_cluster, flavour):
    cluster = make_cluster()
    hosts = ",".join(node.address for node in cluster.nodes)

    async def run():
        async with client(flavour, f"nexadb://{hosts}/?w=majority&readPreference=secondaryPreferred") as db:
            users = db.collection("users")
            async with users.watch(heartbeat_ms=500) as stream:
                await users.insert_many([{"_id": f"a{n}"} for n in range(20)])
                seen = [event.key for event in await taken(stream, 15)]
                follower = cluster[1 + random.randrange(2)]
                follower.kill()
                await users.insert_many([{"_id": f"b{n}"} for n in range(20)])
                seen += [event.key for event in await taken(stream, 25, 20_000)]
                assert seen == [f"{round_}{n}" for round_ in "ab" for n in range(20)]

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_step_without_time_returns_an_event_that_has_arrived(node, name, flavour):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db, db.collection(name).watch() as stream:
            assert await stream.next(0) is None
            await db.collection(name).insert_many([{"_id": str(n)} for n in range(3)])
            found, deadline = [], time.monotonic() + 20
            while len(found) < 3:
                assert time.monotonic() < deadline, f"{found} of 3 events came"
                event = await stream.next(0)
                found += [event.key] if event is not None else []
        assert found == ["0", "1", "2"]

    asyncio.run(run())


@dataclasses.dataclass
class Task:
    _id: str
    owner: str


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_events_have_a_typed_before_image_and_the_new_name(node, name, flavour):
    async def body(db):
        tasks = db.collection(name, Task)
        await tasks.insert_one(Task("a", "ann"))
        await tasks.alter(before_images=True)
        async with tasks.watch() as stream, tasks.watch(before_images=False) as lean:
            await tasks.update("a", {"owner": "bob"})
            await tasks.rename(f"{name}_new")
            update, rename = await taken(stream, 2)
            assert (update.before, update.document, update.renamed_to) == (Task("a", "ann"), Task("a", "bob"), None)
            assert rename.renamed_to == ("default", f"{name}_new")
            assert (await anext(lean)).before is None

    faces.run(flavour, node, body)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_stream_keeps_the_filter_that_it_was_given(node, name, flavour):
    async def body(db):
        filters = {"owner": "ann"}
        unopened = db.watch(["insert"], filters=filters, projection=["n"])
        filters["owner"] = "bob"
        async with unopened as stream:
            await db.collection(name).insert_many([{"_id": "b", "owner": "bob"}, {"_id": "a", "owner": "ann", "n": 1}])
            event = await anext(stream)
        assert (event.key, event.document["n"], "owner" in event.document) == ("a", 1, False)

    faces.run(flavour, node, body)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_live_query_resumes_among_its_first_matches(node, name, flavour):
    keys = [letter * 200 for letter in "abc"]

    async def body(db):
        await db.collection(name).insert_many([{"_id": key} for key in keys])
        async with db.collection(name).watch(filters={}, live=True) as stream:
            first = await anext(stream)
        async with db.collection(name).watch(live=True, resume_after=first.resume_token) as stream:
            assert [event.key for event in (first, *await taken(stream, 3))] == [*keys, None]

    faces.run(flavour, node, body)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_invalid_options_of_a_stream_are_refused(node, name, flavour):
    async def body(db):
        tasks = db.collection(name)
        for options in ({"resume_after": b"a"}, {"after": (1, 1)}, {"consumer": ""}, {"filters": []}, {"filters": {"$or": [Task("a", "b")]}}):
            with pytest.raises(ValidationError, match=r"consumer|filter"):
                tasks.watch(**{"consumer": name, **options})
        with pytest.raises(ValidationError, match="consumer"):
            await tasks.watch().ack()

    faces.run(flavour, node, body)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_heartbeats_advance_a_consumer_only_while_all_events_are_acknowledged(node, name, flavour):
    async def body(db):
        async def position():
            return next(each["lsn"] for each in await db.list_consumers() if each["name"] == name)

        assert [await db.create_consumer(name), await db.create_consumer(name)] == [True, False]
        async with db.collection(name).watch(consumer=name, heartbeat_ms=500) as stream:
            start = await position()
            await db.collection(name).insert_one({"_id": "a"})
            event = await anext(stream)
            await db.collection(f"{name}_other").insert_one({"_id": "b"})
            while stream.resume_token == event.resume_token:
                assert await stream.next(50) is None
            assert await position() == start
            await stream.ack()
            assert await position() == event.position[1]
            while await position() == event.position[1]:
                assert await stream.next(50) is None
        assert await db.drop_consumer(name)

    faces.run(flavour, node, body)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_failure_to_advance_by_heartbeat_does_not_end_the_stream(flavour, caplog):
    subscriptions = []

    def respond(send, kind, request_id):
        if kind == Request.ADVANCE_CONSUMER:
            send(answer(request_id, {"code": "FORBIDDEN", "error": "no longer a writer"}, ERROR))
            subscriptions[0]({"operationType": "insert", "resume_token": b"event"})
            return
        send(answer(request_id, {"resume_token": b"start"}))
        if kind == Request.SUBSCRIBE_CHANGES:
            subscriptions.append(lambda event: send(answer(request_id, event, CHANGE_EVENT)))
            subscriptions[0]({"operationType": "heartbeat", "resume_token": b"heartbeat"})

    async def body(db):
        async with db.collection("c").watch(consumer="billing") as stream:
            assert (await anext(stream)).operation == "insert"

    with Scripted(None, respond) as scripted:
        faces.run(flavour, scripted, body)
    assert [fields.get("resume_after") for _, fields in scripted.requests] == [None, b"start", b"heartbeat"]
    assert "no longer a writer" in caplog.text


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_the_write_of_a_consumer_is_repeated_after_a_lost_connection(flavour):
    def respond(send, kind, request_id):
        if len(scripted.requests) == 1:
            raise ConnectionResetError
        send(answer(request_id, {"created": True}))

    with Scripted(None, respond) as scripted:
        assert faces.run(flavour, scripted, lambda db: db.create_consumer("billing"))
    assert [(kind, "op_id" in fields) for kind, fields in scripted.requests] == [(Request.CREATE_CONSUMER, False)] * 2


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_opening_obeys_the_time_limit_of_the_collection(flavour):
    async def go(port):
        async with client(flavour, host="127.0.0.1", port=port, timeout_ms=0) as db:
            await db.collection("c").with_options(timeout_ms=300).watch().open()

    with Hostile("silence") as node, pytest.raises(TimeoutError):
        asyncio.run(go(node.port))
