"""Large values in many tables: merges release and reload their blocks, and memory stays bounded."""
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
