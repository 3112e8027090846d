"""Catalogs of many collections, and the work memory of index builds, vector trainings and vector searches."""
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

from rig import wire
from rig.waiting import wait_until

MIB = 1 << 20


def ask_all(link, kind, requests):
    for start in range(0, len(requests), 100):
        link.raw(b"".join(wire.request(kind, request) for request in requests[start:start + 100]))
        for _ in requests[start:start + 100]:
            answer = link.recv()
            assert answer.type == wire.SUCCESS, answer


def vector(rng, dimensions):
    return struct.pack(f"<{dimensions}f", *(rng.random() - 0.5 for _ in range(dimensions)))


def is_idle(link):
    listed = link.ok(wire.LIST_OPERATIONS)
    return listed["memory"]["granted_bytes"] == 0 and not [each for each in listed["operations"] if each.get("collection")]


def indexes(link, collection):
    return {index["name"]: index["state"] for index in link.ok(wire.LIST_INDEXES, collection=collection)["indexes"]}


def test_a_large_catalog_is_the_same_on_a_follower_and_after_a_restart(cluster):
    nodes = cluster(2, "--durability", "os")
    leader = nodes.wait_leader()
    follower = nodes[1] if leader is nodes[0] else nodes[0]
    names = [f"c{number}" for number in range(900)]
    kept = [name for number, name in enumerate(names) if number % 3]
    with leader.wire() as link:
        ask_all(link, wire.CREATE, [{"collection": name, "data": {"a": 1}} for name in names])
        ask_all(link, wire.CREATE_INDEX, [{"collection": name, "name": "a", "keys": {"a": 1}, "wait": False} for name in names])
        ask_all(link, wire.DROP_COLLECTION, [{"collection": name} for name in names[::3]])
        ask_all(link, wire.DROP_INDEX, [{"collection": name, "name": "a"} for name in kept[::2]])
        wait_until(lambda: all(indexes(link, name) == {"a": "ready"} for name in kept[1::2]), "built indexes")
    nodes.wait_caught_up(follower, leader=leader)

    def is_right(node):
        with node.wire() as link:
            return link.ok(wire.LIST_COLLECTIONS)["collections"] == sorted(kept) and all(
                indexes(link, name) == ({"a": "ready"} if number % 2 else {}) for number, name in enumerate(kept))

    assert is_right(leader)
    wait_until(lambda: is_right(follower), "catalog on the follower")
    follower.stop()
    follower.start()
    nodes.wait_caught_up(follower, leader=leader)
    wait_until(lambda: is_right(follower), "catalog after the restart")


def test_indexes_are_built_in_little_memory_beside_heavy_groups(make_node, rng):
    node = make_node("node", "--memory", "256MiB", "--durability", "os").start()
    link = node.wire(timeout=120)
    documents = [{"_id": str(number), "vector": vector(rng, 16), "text": f"{number:0400}"} for number in range(12_000)]
    link.insert("c", documents, batch=1000)
    pipeline = [{"$group": {"_id": "$text", "all": {"$push": "$text"}}}, {"$count": "n"}]
    done, results = threading.Event(), []

    def group():
        with node.wire(timeout=120) as own:
            while True:
                results.append(own.ask(wire.AGGREGATE, {"collection": "c", "pipeline": pipeline}).value)
                if done.is_set():
                    return

    threads = [threading.Thread(target=group) for _ in range(8)]
    for thread in threads:
        thread.start()
    try:
        built = link.ok(wire.CREATE_INDEX, collection="c", keys={"vector": 1}, vector={"metric": "cosine"})
        plain = link.ok(wire.CREATE_INDEX, collection="c", keys={"text": 1})
    finally:
        done.set()
        for thread in threads:
            thread.join()
    assert (built["state"], built["vectors"], plain["state"], plain["entries"]) == ("ready", 12_000, "ready", 12_000)
    assert len(results) >= 8 and all(result == [{"n": 12_000}] for result in results), results
    assert link.ok(wire.VECTOR_SEARCH, collection="c", vector=documents[7]["vector"], limit=1)[0]["id"] == "7"
    wait_until(lambda: is_idle(link), "release of all work memory")
    assert node.peak_bytes() < 320 * MIB


def test_many_large_vector_searches_share_the_work_memory(make_node, rng):
    node = make_node("node", "--memory", "256MiB", "--durability", "os").start()
    link = node.wire(timeout=120)
    link.insert("c", [{"_id": str(number), "vector": vector(rng, 4), "text": "x" * 50_000} for number in range(200)], batch=1000)
    targets = [vector(rng, 4) for _ in range(30)]

    def search(_):
        with node.wire(timeout=120) as own:
            return [len(results) for results in own.ok(wire.VECTOR_SEARCH, collection="c", vectors=targets[:12], skip=19, limit=1)]

    # Each holds 12 MB of documents.
    with ThreadPoolExecutor(24) as pool:
        assert list(pool.map(search, range(24))) == [[1] * 12] * 24
    assert [len(results) for results in link.ok(wire.VECTOR_SEARCH, collection="c", vectors=targets[:12], limit=20)] == [20] * 12
    refused = link.ask(wire.VECTOR_SEARCH, {"collection": "c", "vectors": targets, "limit": 20})
    assert refused.code == "RESULT_TOO_LARGE" and "16 MiB" in refused.value["error"], refused
    checked = link.ok(wire.EXPLAIN, collection="c", vectors=targets[:4], limit=20, check=True)
    assert (checked["recall"], checked["documents_returned"]) == (1, 80)
    wait_until(lambda: is_idle(link), "release of all work memory")
    assert node.peak_bytes() < 256 * MIB
