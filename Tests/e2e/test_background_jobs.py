"""Background jobs share their threads in time slices, and are listed as operations."""
from rig import wire
from rig.waiting import wait_until

#: More than there are threads, and more than may pin a snapshot at once.
LARGE_BUILDS = 6


def indexes(link, collection):
    return {index["name"]: index for index in link.ok(wire.LIST_INDEXES, collection=collection)["indexes"]}


def jobs(link):
    return [each for each in link.ok(wire.LIST_OPERATIONS)["operations"] if each["client"] is None]


def test_small_builds_and_ttl_deletes_proceed_during_large_builds(make_node, rng):
    with make_node("node", "--durability", "os").start().wire() as link:
        tags = [rng.sample(range(10_000), 60) for _ in range(100)]
        link.insert("large", [{"n": number, "tags": tags[number % 100]} for number in range(100_000)], batch=2_000)
        link.insert("small", [{"n": number, "text": "word", "v": [1, number]} for number in range(10)])
        link.ok(wire.CREATE_INDEX, collection="sessions", name="ttl", keys={"until": 1}, expire_after=0)
        for number in range(LARGE_BUILDS):
            link.ok(wire.CREATE_INDEX, collection="large", keys={"tags": 1, f"other{number}": 1}, wait=False)
        wait_until(lambda: sorted(job["state"] for job in jobs(link) if job["type"] == "index build")
                   == ["queued"] * 2 + ["running"] * 4, "four builds that run", within=60)

        for definition in ({"keys": {"n": 1}}, {"keys": {"text": "text"}}, {"keys": "v", "vector": {"dimensions": 2}}):
            assert link.ok(wire.CREATE_INDEX, collection="small", **definition)["state"] == "ready"
        link.insert("sessions", [{"until": "2001-01-01T00:00:00Z"} for _ in range(1_000)])
        wait_until(lambda: indexes(link, "sessions")["ttl"]["entries"] == 0, "deletion of the expired documents")

        assert [index["state"] for index in indexes(link, "large").values()] == ["building"] * LARGE_BUILDS
        link.ok(wire.DROP_COLLECTION, collection="large")
        wait_until(lambda: not [job for job in jobs(link) if job["collection"]], "the end of the builds")
        assert link.ok(wire.LIST_OPERATIONS)["memory"]["granted_bytes"] == 0


def test_a_small_vector_training_passes_large_ones(make_node, rng):
    with make_node("node", "--durability", "os").start().wire() as link:
        vectors = [[rng.random() for _ in range(32)] for _ in range(20_000)]
        link.insert("large", [dict.fromkeys("vw", vectors[number % 20_000]) for number in range(100_000)], batch=2_000)
        link.insert("small", [{"v": vector[:4]} for vector in vectors[:12_000]], batch=2_000)
        for field in "vw":
            link.ok(wire.CREATE_INDEX, collection="large", keys=field, vector={"dimensions": 32}, wait=False)
        wait_until(lambda: sorted(job["state"] for job in jobs(link) if job["type"] == "vector training")
                   == ["queued", "running"], "one training that waits for another")

        assert link.ok(wire.CREATE_INDEX, collection="small", keys="v", vector={"dimensions": 4})["state"] == "ready"
        assert [index["clusters"] > 0 for index in indexes(link, "small").values()] == [True]
        assert [index["state"] for index in indexes(link, "large").values()] == ["building"] * 2


def test_a_ttl_backlog_is_listed_and_does_not_hold_up_another_collection(make_node):
    with make_node("node", "--durability", "os").start().wire() as link:
        expired = {"until": "2001-01-01T00:00:00Z"}
        link.insert("backlog", [expired] * 200_000, batch=10_000)
        for collection in ("backlog", "sessions"):
            link.ok(wire.CREATE_INDEX, collection=collection, name="ttl", keys={"until": 1}, expire_after=0)
        (purge,) = wait_until(lambda: [job for job in jobs(link) if job["type"] == "TTL purge"], "the purge")
        assert purge["collection"] == "backlog" and purge["documents_examined"] > 0
        assert link.ask(wire.KILL_OPERATION, {"operation": purge["id"]}).code == "BAD_REQUEST"

        link.insert("sessions", [expired] * 10)
        wait_until(lambda: indexes(link, "sessions")["ttl"]["entries"] == 0, "deletion of the expired documents")
        assert indexes(link, "backlog")["ttl"]["entries"] > 0


def test_a_long_scrub_is_listed(make_node, rng):
    node = make_node("node", "--scrub-rate", "64KiB").start()
    with node.wire() as link:
        link.insert("c", [{"bytes": rng.randbytes(10_000)} for _ in range(200)])
        started = link.ok(wire.COMPACT)["operation"]
        wait_until(lambda: link.ok(wire.COMPACT, operation=started)["state"] == "done", "a table")
    node.stop()
    node.start()
    with node.wire() as link:
        wait_until(lambda: [job["type"] for job in jobs(link)] == ["scrub"], "the scrub")
