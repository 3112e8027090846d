"""The slow-query log and the load counters, through the protocol, HTTP, `nexadb slow` and `nexadb top`."""
import json
import subprocess
import time

import pytest

from rig import pagecache, wire
from rig.cluster import PATIENT
from rig.gateway import Http
from rig.node import BINARY, environment, metric, tool
from rig.operations import AGGREGATE, fill, running
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--durability", "os", "--slow-query-threshold", "1ms")
COUNT = 2_000
#: Matches nothing, at a cost of 100 x 100 comparisons for each document.
COSTLY = [{"list": {"$lt": -n}} for n in range(1, 101)]
PHASES = ("queue_ms", "execute_ms", "disk_ms", "replication_ms")
PASSWORD = "a long password"


def selective(city: str) -> dict:
    """Matches 2 % of the documents, and is slow on all of them."""
    return {"$or": [*COSTLY, {"list": 99, "city": city}], "$and": [{"$nor": COSTLY}, {"city": city}]}


def people(link, collection: str):
    fill(link, collection, ({"_id": f"{n:05}", "city": f"secret{n % 50}", "age": n % 90, "list": list(range(100))} for n in range(COUNT)))


def logged(link, **wanted) -> dict:
    found = []
    wait_until(lambda: found.extend(entry for entry in link.ok(wire.SLOW_QUERIES, limit=1000)["queries"]
                                    if wanted.items() <= entry.items()) or found, f"an entry with {wanted}")
    assert sum(found[0][phase] for phase in PHASES) == pytest.approx(found[0]["duration_ms"], abs=0.01)
    return found[0]


@pytest.fixture(scope="module")
def node(node):
    with node.wire() as link:
        fill(link)
    return node


def test_a_slow_query_is_logged_without_values_and_its_suggested_index_helps(node, name):
    with node.wire() as link:
        people(link, name)
        begin = time.time()
        for city in ("secret1", "secret2"):
            assert len(link.ok(wire.QUERY, collection=name, filters=selective(city), sort={"age": -1}, limit=7)) == 7
        entry = logged(link, type="QUERY", collection=name)
        assert begin <= entry["time"] <= time.time() and entry["duration_ms"] <= (time.time() - begin) * 1000
        assert entry["client"] == "{}:{}".format(*link.socket.getsockname())
        assert (entry["plan"], entry["documents_examined"], entry["documents_returned"]) == ("collection scan, sort", COUNT, 7)
        assert entry["shape"] == ('{"filter": {"$and": [{"$nor": [{"list": {"$lt": ?}}]}, {"city": ?}], '
                                  '"$or": [{"list": {"$lt": ?}}, {"city": ?, "list": ?}]}, "sort": {"age": -1}, "limit": ?}')
        assert list(entry["suggested_index"].items()) == [("city", 1), ("age", -1)]
        assert (entry["user"], entry["error"], entry["request"], entry["replication_ms"]) == (None, None, None, 0)

        def shape() -> dict:
            return next(one for one in Http(node)("GET", "/slow-queries")[1]["shapes"] if one["shape_id"] == entry["shape_id"])

        assert (shape()["count"], shape()["documents_examined"], shape()["suggested_index"]) == (2, 2 * COUNT, entry["suggested_index"])
        printed = tool("slow", "--port", str(node.port)).stdout
        statement = f'use "default"; db.getCollection("{name}").createIndex({{"city": 1, "age": -1}})'
        assert entry["shape"] in printed and f"suggested index: {statement}" in printed
        assert entry["client"] in tool("slow", "--recent", "--port", str(node.port)).stdout
        assert any("slow query" in line and entry["client"] in line and "duration_ms=" in line for line in node.output().splitlines())
        assert "secret" not in printed + node.output() + str(link.ok(wire.SLOW_QUERIES, limit=1000))
        assert metric(node, "nexadb_slow_queries_total") >= 2

        explain = {"collection": name, "filters": {"city": "secret1"}, "sort": {"age": -1}, "limit": 7}
        assert link.ok(wire.EXPLAIN, **explain)["suggested_index"] == entry["suggested_index"]
        assert link.ok(wire.EXPLAIN, collection=name, filters={"age": {"$gt": 5}})["suggested_index"] is None
        assert tool("shell", "--port", str(node.port), "-e", statement).returncode == 0
        after = link.ok(wire.EXPLAIN, **explain)
        assert (after["documents_examined"], after["suggested_index"], shape()["suggested_index"]) == (7, None, None)


@pytest.mark.parametrize("message_type, fields, suggested", [
    (wire.COUNT, {"filters": selective("secret1")}, {"city": 1}),
    (wire.DISTINCT, {"field": "age", "filters": selective("secret1")}, {"city": 1}),
    (wire.UPDATE_BY_FILTER, {"filters": selective("secret1"), "updates": {"note": "secret"}, "many": True}, {"city": 1}),
    (wire.AGGREGATE, {"pipeline": [{"$match": selective("secret1")}, {"$count": "n"}]}, {"city": 1}),
    # Few rows are returned, but every document is needed.
    (wire.AGGREGATE, {"pipeline": [{"$match": {"age": {"$gte": 0}, "$nor": COSTLY}}, {"$count": "n"}]}, None),
    (wire.DISTINCT, {"field": "city", "filters": {"age": {"$gte": 0}, "$nor": COSTLY}}, None),
], ids=["count", "distinct", "update", "pipeline", "unselective-pipeline", "unselective-distinct"])
def test_an_index_is_suggested_only_where_it_would_help(node, name, message_type, fields, suggested):
    with node.wire() as link:
        people(link, name)
        link.ok(message_type, collection=name, **fields)
        entry = logged(link, collection=name, plan="collection scan")
        assert (entry["documents_examined"], entry["suggested_index"]) == (COUNT, suggested)
        assert "secret" not in str(entry)


def test_a_query_is_logged_when_it_times_out_or_its_client_leaves(node):
    with node.wire() as observer:
        assert observer.ask(wire.AGGREGATE, {**AGGREGATE, "timeout_ms": 50}).code == "TIMEOUT"
        assert logged(observer, collection="pairs", error="TIMEOUT")["duration_ms"] >= 50
        with node.wire() as link:
            client = "{}:{}".format(*link.socket.getsockname())
            link.send(wire.AGGREGATE, AGGREGATE)
            running(observer, lambda entry: entry["age_ms"] > 5)
        assert logged(observer, client=client, error="CANCELLED")["shape"].startswith('{"pipeline": [{"$match": {"k": ?}}')


def test_the_time_that_a_stream_waits_for_its_client_does_not_count(node, name):
    with node.wire() as link, node.wire() as observer:
        people(link, name)
        link.connect(features=["stream"])
        begin = time.monotonic()
        link.send(wire.QUERY, {"collection": name, "filters": {"$nor": COSTLY}, "stream": True, "batch_size": 400})
        stream = link.recv().value["stream"]
        link.recv(), link.recv()
        idle_since = running(observer, lambda entry: entry["state"] == "idle")["age_ms"]
        running(observer, lambda entry: entry["age_ms"] > idle_since + 200)
        link.send(wire.CURSOR_CREDIT, {"stream": stream, "credit": 100})
        while link.recv().type != wire.STREAM_END:
            pass
        elapsed_ms = (time.monotonic() - begin) * 1000
        entry = logged(observer, type="QUERY", collection=name)
        assert entry["documents_returned"] == COUNT and entry["duration_ms"] < elapsed_ms - 150


@pagecache.needs_compiler
def test_a_wait_for_the_disk_is_named(slow):
    node, disk = slow
    disk[2] = 120_000
    with node.wire() as link:
        link.ok(wire.READ, collection="c", key="k03000")
        entry = logged(link, type="READ", collection="c")
        assert link.ok(wire.SLOW_QUERIES)["threshold_ms"] == 100
    assert entry["disk_ms"] >= 120 and "k03000" not in str(entry)


def test_a_wait_for_followers_is_named(cluster):
    c = cluster(3, *PATIENT)
    with c[0].wire() as link:
        link.ok(wire.CREATE, collection="c", data={}, wtimeout_ms=15_000)
        for follower in c.nodes[1:]:
            follower.freeze()
        assert link.ask(wire.CREATE, {"collection": "c", "data": {}, "wtimeout_ms": 1000}).code == "WRITE_CONCERN_TIMEOUT"
        entry = logged(link, type="CREATE", collection="c", error="WRITE_CONCERN_TIMEOUT")
        assert metric(c[0], 'nexadb_errors_total{code="WRITE_CONCERN_TIMEOUT"}') == 1
        assert entry["duration_ms"] >= 1000 and max(PHASES, key=entry.get) == "replication_ms"
    c[1].thaw()
    with c[1].wire() as link:
        after = [c[0].replication()["epoch"], 1 << 40]
        assert link.ask(wire.READ, {"collection": "c", "key": "a", "after": after, "wait_ms": 300}).code == "STALE_READ"
        assert logged(link, type="READ", error="STALE_READ")["replication_ms"] >= 200


def test_users_see_their_own_queries_and_the_load_of_their_databases(make_node):
    node = make_node("node", "--auth", "auto", "--slow-query-threshold", "1ms", "--slow-query-values").start()
    with node.wire() as root, node.wire() as ann, node.wire() as bob:
        root.ok(wire.CREATE_USER, username="root", password=PASSWORD, role="admin")
        root.connect(username="root", password=PASSWORD)
        people(root, "people")
        assert [ann.ask(one, {}).code for one in (wire.SLOW_QUERIES, wire.COLLECTION_LOAD)] == ["UNAUTHENTICATED"] * 2
        for link, user, database in ((ann, "ann", "default"), (bob, "bob", "shop")):
            root.ok(wire.CREATE_USER, username=user, password=PASSWORD, role="read", databases={database: "read"})
            link.connect(username=user, password=PASSWORD)
        ann.ok(wire.COUNT, collection="people", filters={"city": {"$ne": "Rome"}, "$nor": COSTLY})
        for link in (ann, root):
            assert logged(link, type="COUNT", user="ann")["request"].startswith('{"filter": {"city": {"$ne": "Rome"}')
            assert [row["collection"] for row in link.ok(wire.COLLECTION_LOAD)["collections"]] == ["people"]
        assert {entry["user"] for entry in ann.ok(wire.SLOW_QUERIES)["queries"]} == {"ann"}
        assert "people" not in str(bob.ok(wire.SLOW_QUERIES)) + str(bob.ok(wire.COLLECTION_LOAD))
        assert logged(root, type="CREATE_USER") and PASSWORD not in str(root.ok(wire.SLOW_QUERIES)) + node.output()


def test_the_log_can_be_turned_off(make_node):
    node = make_node("node", "--slow-query-threshold", "off").start()
    with node.wire() as link:
        fill(link)
        assert link.ask(wire.AGGREGATE, {**AGGREGATE, "timeout_ms": 120}).code == "TIMEOUT"
        assert link.ok(wire.SLOW_QUERIES) == {"threshold_ms": None, "total": 0, "queries": [], "shapes": []}
    assert "is off" in tool("slow", "--port", str(node.port)).stdout


def test_requests_are_counted_for_their_collections(node, name):
    """More collections than a thread has slots for."""
    names = [f"{name}_{n}" for n in range(300)]
    with node.wire() as link:
        requests = [(wire.CREATE, {"collection": one, "data": {"_id": str(n)}}) for n in range(3) for one in names]
        requests += [(wire.READ, {"collection": one, "key": "0"}) for one in names for _ in range(2)]
        requests += [(wire.QUERY, {"collection": one}) for one in names] + [(wire.LIST_INDEXES, {"collection": names[0]})]
        for message_type, fields in requests:
            link.ok(message_type, **fields)
        link.ok(wire.DROP_COLLECTION, collection=names.pop())
    rows = {row["collection"]: row for row in Http(node)("GET", "/load")[1]["collections"] if row["collection"].startswith(name)}
    assert rows.keys() == set(names)
    assert {(row["writes"], row["reads"], row["queries"], row["documents_examined"]) for row in rows.values()} == {(3, 2, 1, 3)}
    assert all(row["busy_ms"] > 0 for row in rows.values())


@pytest.mark.parametrize("options", [["--json"], []], ids=["json", "table"])
def test_top_shows_the_collections_that_are_in_use(node, name, options):
    with node.wire() as link:
        fill(link, name, [{"_id": "a"}])
        command = [BINARY, "top", "--port", str(node.port), "--interval", "0.2", "--count", "3", *options]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment()) as top:
            while top.poll() is None:
                link.ok(wire.READ, collection=name, key="a")
            lines = top.stdout.read().splitlines()
    assert top.returncode == 0
    if options:
        rows = [row for line in lines for row in json.loads(line)["collections"]]
        assert len(lines) == 3 and {row["collection"] for row in rows} == {name}
        assert all(row["writes_per_second"] == 0 for row in rows) and any(row["reads_per_second"] > 0 for row in rows)
    else:
        assert {line.split()[0] for line in lines if line.startswith("default.")} == {f"default.{name}"}
        assert "COLLECTION READS/S WRITES/S QUERIES/S EXAMINED/S BUSY" in [" ".join(line.split()) for line in lines]
