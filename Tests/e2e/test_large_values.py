"""Large values in many tables: merges release and reload their blocks, and memory stays bounded."""
import threading
from concurrent.futures import ThreadPoolExecutor

from rig import wire
from rig.stress import kinds, run


def test_versions_of_large_values_in_many_tables_are_merged_correctly(make_node, rng):
    """With this `memory` nearly every write becomes a table. Some values compress and some do not."""
    node = make_node("node", "--memory", "16MiB", "--durability", "os").start()
    model = {}

    def check(connection):
        found = connection.ask(wire.QUERY, {"collection": "c", "projection": {"n": 1}}).value
        assert [(each["_id"], each["n"]) for each in found] == [(key, model[key]["n"]) for key in sorted(model)]
        for key in rng.sample(sorted(model), min(3, len(model))):
            assert connection.ask(wire.READ, {"collection": "c", "key": key}).value["blob"] == model[key]["blob"]

    with node.wire(timeout=60) as connection:
        for n in range(120):
            key = f"{rng.randrange(16):02}"
            if rng.random() < 0.15:
                connection.ask(wire.DELETE, {"collection": "c", "key": key})
                model.pop(key, None)
            else:
                noise, zeros = rng.choice([(10, 0), (600_000, 0), (1_500_000, 0), (10, 1_500_000), (600_000, 900_000)])
                model[key] = {"n": n, "blob": rng.randbytes(noise) + bytes(zeros)}
                operations = [{"op": "put", "key": key, "data": model[key]}]
                assert connection.ask(wire.BATCH_WRITE, {"collection": "c", "operations": operations}).type == wire.SUCCESS
            if n % 10 == 9:
                check(connection)
    assert node.stop() == 0
    with node.start().wire(timeout=60) as connection:
        check(connection)


def test_rewriting_documents_of_a_whole_frame_stays_within_the_limit(make_node):
    """A compaction once held two copies of such a value for each of its tables."""
    node = make_node("node", "--memory", "256MiB").start()
    requests = [kinds.batch("huge", [kinds.put(kinds.blob(n, kinds.HUGE))]).data for n in range(3)]
    with node.wire(timeout=60) as connection:
        for n in range(18):
            connection.raw(requests[n % 3])
            assert connection.recv().type == wire.SUCCESS
            assert connection.ask(wire.COUNT, {"collection": "huge", "filters": {"n": {"$gte": 0}}}).value["count"] == min(n + 1, 3)
    assert run.peak_resident(node) < 320 << 20


def test_many_cores_reading_documents_of_a_whole_frame_stay_within_the_limit(make_node):
    node = make_node("node", "--memory", "256MiB", "--workers", "32", "--durability", "os").start()
    with node.wire(timeout=60) as connection:
        for n in range(16):
            connection.ok(wire.CREATE, {"collection": "huge", "data": kinds.blob(n, kinds.HUGE)})

    def read(client):
        with node.wire(timeout=60) as connection:
            for n in (client % 16, (client + 5) % 16):
                assert connection.ok(wire.READ, {"collection": "huge", "key": str(n)})["blob"] == kinds.blob(n, kinds.HUGE)["blob"]

    with ThreadPoolExecutor(32) as clients:
        list(clients.map(read, range(32)))
    assert run.peak_resident(node) < 320 << 20


def test_scans_that_release_their_iterators_between_slices_return_the_same(make_node):
    """Another client's writes cause flushes, after which paused scans release their iterators."""
    node = make_node("node", "--memory", "16MiB", "--durability", "os").start()
    count, stopping = 20_000, threading.Event()

    def write():
        request = kinds.batch("other", [kinds.put(kinds.blob(0))]).data
        with node.wire(timeout=60) as connection:
            while not stopping.is_set():
                connection.raw(request)
                connection.recv()

    with node.wire(timeout=60) as connection:
        def ask(message_type, **fields):
            return connection.ok(message_type, {"collection": "c", **fields})

        ask(wire.BATCH_WRITE, documents=[{"n": n, "rank": n * 7_919 % count, "pair": n // 2} for n in range(count)])
        for field in ("rank", "pair"):
            ask(wire.CREATE_INDEX, keys={field: 1}, name=field)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            for hint in ("none", "rank"):
                matching = {"filters": {"rank": {"$gte": 1}}, "hint": hint}
                assert ask(wire.COUNT, **matching)["count"] == count - 1
                for direction in (1, -1):
                    found = ask(wire.QUERY, sort={"rank": direction}, projection={"rank": 1}, **matching)
                    assert [each["rank"] for each in found] == [*range(1, count)][::direction]
                pipeline = [{"$match": matching["filters"]}, kinds.total("$n")]
                assert ask(wire.AGGREGATE, pipeline=pipeline, hint=hint)[0]["total"] == sum(range(count))
            assert ask(wire.DISTINCT, field="pair")["values"] == [*range(count // 2)]
        finally:
            stopping.set()
            writer.join()
