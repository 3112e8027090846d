import asyncio
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.memory import InMemorySaver

from nexadb import NexaClient
from nexadb.langchain import NexaSaver, _records, _session

MIB = 1 << 20
EMPTY = empty_checkpoint()


@pytest.fixture
def saver(db, name):
    return NexaSaver(db, name)


def at(thread, namespace="", **more):
    return {"configurable": {"thread_id": thread, "checkpoint_ns": namespace, **more}}


def checkpoint(number, **values):
    return {**EMPTY, "id": f"{number:06}", "channel_values": values, "channel_versions": dict.fromkeys(values, number)}


def put(saver, config, number, metadata=None, **values):
    return saver.put(config, checkpoint(number, **values), metadata or {}, dict.fromkeys(values, number))


def values(saver, config):
    return saver.get_tuple(config).checkpoint["channel_values"]


def numbers(listing):
    return [int(each.checkpoint["id"]) for each in listing]


def chunk_count(db, name):
    return db.count(name, {"data": {"$exists": True}})


def test_names_cannot_collide(saver):
    names = ["", "a", "a/", "/a", "a/c/", 'a", "', "a\0", "é" * 2000, "$a.b"]
    places = [at(thread, namespace) for thread in names for namespace in names]
    for n, config in enumerate(places):
        saver.put_writes(put(saver, config, 1, **{"$a.b": n}), [("$a.b", n)], names[n % len(names)])
    saver.delete_thread("a")
    for n, config in enumerate(places):
        found = [(each.checkpoint["channel_values"], each.pending_writes) for each in saver.list(config)]
        assert found == ([] if config["configurable"]["thread_id"] == "a" else [({"$a.b": n}, [(names[n % len(names)], "$a.b", n)])])


def test_thread_ids_are_compared_as_strings(saver):
    thread = uuid.uuid4()
    put(saver, at(thread), 1, n=1)
    assert values(saver, at(str(thread))) == {"n": 1}
    saver.delete_thread(thread)
    assert saver.get_tuple(at(thread)) is None


def test_listings_agree_with_the_reference_saver(saver, rng):
    reference = InMemorySaver()
    entries = [1, 1.0, True, 0, -0.0, "1", None, [1], {"$gt": 0}, {"a": 1, "b": 2}, {"b": 2, "a": 1}]
    for n in range(1, 41):
        config, metadata = at(rng.choice("tu"), rng.choice(["", "sub"])), {rng.choice(["id", "$x", "a.b"]): rng.choice(entries)}
        for each in (saver, reference):
            put(each, config, n, metadata, n=n)
    for _ in range(80):
        config = rng.choice([None, at("t"), at("u", "sub"), {"configurable": {"thread_id": "t"}}, at("t", checkpoint_id="000007")])
        options = {
            "filter": rng.choice([None, {rng.choice(["id", "$x", "a.b"]): rng.choice(entries)}]),
            "before": rng.choice([None, at("t", checkpoint_id=f"{rng.randrange(40):06}")]),
        }
        limit = rng.choice([None, 0, 1, 3])
        expected = sorted(reference.list(config, **options), key=lambda each: each.checkpoint["id"], reverse=True)[:limit]
        assert list(saver.list(config, limit=limit, **options)) == expected


def test_pending_writes_agree_with_the_reference_saver(saver):
    found = []
    for each in (saver, InMemorySaver()):
        config = put(each, at("t"), 1)
        for attempt in ("first", "second"):
            each.put_writes(config, [("n", f"{attempt} {n}") for n in range(12)], "task-a", "path-b")
            each.put_writes(config, [("__interrupt__", attempt)], "task-a", "path-b")
            each.put_writes(config, [("n", {"$inc": attempt})], "task-b", "path-a")
        found.append(each.get_tuple(config).pending_writes)
    assert found[0] == found[1]


def test_a_long_thread_is_read_through_keys_and_indexes(db, saver, name):
    put(saver, at("t"), 0, {"run_id": "first"}, large=bytes(MIB))
    changes = [_records.checkpoint_change(saver.serde, at(thread), checkpoint(n, n=n), {}) for thread in "tu" for n in range(1, 2501)]
    db.batch_write(name, operations=[each.operations[0] for each in changes])
    assert values(saver, at("t")) == {"n": 2500}
    assert numbers(saver.list(at("t"), limit=120)) == list(range(2500, 2380, -1))
    assert numbers(saver.list(None, limit=120)) == [n for n in range(2500, 2440, -1) for _ in "tu"]
    configs, befores = [at("t"), at("t", "new"), {"configurable": {"thread_id": "t"}}, None], [None, at("t", checkpoint_id="001000")]
    queries = [_records.history_query(config, None, before) for config in configs for before in befores]
    for query, sort in [*queries, ({"run_id": {"$in": ["first"]}}, None), ({"blobs": "none"}, None)]:
        assert db.collection(name).explain(query, sort=sort, limit=1)["documents_examined"] <= 2, query


async def test_values_beyond_a_document_and_a_transaction(either_client, db, name, rng):
    saver, large = NexaSaver(either_client, name), rng.randbytes(17 * MIB)
    config = await saver.aput(at("t"), checkpoint(1, large=large, n=1), {}, {"large": 1, "n": 1})
    await saver.aput_writes(config, [("large", large)], "task")
    await saver.aput(config, checkpoint(2, large=large, n=2), {}, {"n": 2})
    assert chunk_count(db, name) == 17
    await saver.acopy_thread("t", "copy")
    await saver.adelete_thread("t")
    found = await saver.aget_tuple(at("copy", checkpoint_id="000001"))
    assert (found.checkpoint["channel_values"], found.pending_writes) == ({"large": large, "n": 1}, [("task", "large", large)])
    await saver.adelete_thread("copy")
    assert db.count(name) == 0


def test_many_small_values_beyond_a_document(saver, rng):
    many = {f"channel{n}": rng.randbytes(30_000) for n in range(600)}
    put(saver, at("t"), 1, **many)
    assert values(saver, at("t")) == many


def test_deleting_frees_only_unused_values(db, saver, name):
    kept, dropped, written = (bytes([n]) * 100_000 for n in range(3))
    first = put(saver, at("t"), 1, {"run_id": "one"}, kept=kept, dropped=dropped)
    second = put(saver, first, 2, {"run_id": "two"}, kept=kept)
    saver.put_writes(second, [("n", written)], "task")
    put(saver, second, 3, kept=kept)
    saver.delete_for_runs(["one"])
    assert (numbers(saver.list(at("t"))), chunk_count(db, name)) == ([3, 2], 2)
    saver.prune(["t"])
    assert (values(saver, at("t")), chunk_count(db, name)) == ({"kept": kept}, 1)


def between_requests(monkeypatch, number, action):
    """Runs `action` before the checkpointer's write with this number, counted from 1."""
    original, calls = _session.Session.write, []

    async def write(session, operations):
        calls.append(None)
        if len(calls) == number:
            action()
        await original(session, operations)

    monkeypatch.setattr(_session.Session, "write", write)


@pytest.mark.parametrize("number", [2, 3])
def test_an_interrupted_put_is_invisible(db, saver, name, monkeypatch, number):
    def fail():
        raise ConnectionError

    first = put(saver, at("t"), 1, n=1)
    between_requests(monkeypatch, number, fail)
    with pytest.raises(ConnectionError):
        put(saver, first, 2, n=2, large=bytes(6 * MIB))
    assert values(saver, at("t")) == {"n": 1}
    assert chunk_count(db, name) > 0
    saver.prune(["t"])
    assert db.count(name) == 1


@pytest.mark.parametrize("number", [2, 3])
def test_a_put_survives_a_prune_that_takes_its_chunks(saver, monkeypatch, rng, number):
    large, first = rng.randbytes(6 * MIB), put(saver, at("t"), 1, n=1)
    between_requests(monkeypatch, number, lambda: saver.prune(["t"]))
    put(saver, first, 2, large=large)
    assert values(saver, at("t")) == {"large": large}


def test_two_writers_fork_a_thread_without_mixing_values(node, name, saver):
    parent, barrier = put(saver, at("t"), 0, n=0), threading.Barrier(2)

    def write(writer):
        with NexaClient(host="127.0.0.1", port=node.port) as client:
            own = NexaSaver(client, name)
            barrier.wait(60)
            for step in range(1, 11):
                state = {"writer": writer, "shared": bytes([step]) * 50_000}
                config = own.put(parent, checkpoint(2 * step + writer) | {"channel_values": state}, {}, {"writer": 1, "shared": 1})
                assert values(own, config) == state

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(write, range(2)))
    assert [each.checkpoint["channel_values"].get("writer") for each in saver.list(at("t"))] == [1, 0] * 10 + [None]


def test_event_loops_share_a_saver_from_its_first_write(saver):
    barrier = threading.Barrier(4)

    async def use(n):
        barrier.wait(60)
        await saver.aput(at(n), checkpoint(1, n=n), {}, {"n": 1})
        return (await saver.aget(at(n)))["channel_values"]["n"]

    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda n: asyncio.run(use(n)), range(4))) == [0, 1, 2, 3]


def test_a_copy_can_be_repeated_but_does_not_mix_histories(saver):
    first = put(saver, at("t"), 1)
    saver.copy_thread("t", "copy")
    put(saver, first, 2)
    saver.copy_thread("t", "copy")
    put(saver, at("copy"), 3)
    with pytest.raises(ValueError, match="checkpoints of its own"):
        saver.copy_thread("t", "copy")
    assert numbers(saver.list(at("copy"))) == [3, 2, 1]


def test_invalid_arguments_are_refused(saver):
    put(saver, at("t"), 1)
    for error, message, action in [
        (ValueError, "strategy", lambda: saver.prune(["t"], strategy="all")),
        (TypeError, "not one string", lambda: saver.prune("t", strategy="delete")),
        (TypeError, "not one string", lambda: saver.delete_for_runs("run")),
        (ValueError, "thread_id", lambda: saver.get_tuple({"configurable": {}})),
        (ValueError, "thread_id", lambda: list(saver.list(at(None)))),
        (ValueError, "thread_id", lambda: list(saver.list({"configurable": {}}))),
        (ValueError, "checkpoint_id", lambda: saver.put_writes(at("t"), [("n", 1)], "task")),
        (ValueError, "checkpoint_id", lambda: list(saver.list(at("t"), before=at("t")))),
        (ValueError, "limit", lambda: list(saver.list(at("t"), limit=-1))),
    ]:
        with pytest.raises(error, match=message):
            action()
    assert numbers(saver.list(at("t"))) == [1]
