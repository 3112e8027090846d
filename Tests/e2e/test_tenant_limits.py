"""The limits of databases and users, and what idle and filtered tenants cost."""
import base64
import http.client
import json
import time

import msgpack
import pytest

from rig import wire
from rig.node import tool, tool_ok
from rig.tenants import PASSWORD, add_user, limit, log_in, secure
from rig.waiting import wait_until

LOGIN = {"NEXADB_USER": "root", "NEXADB_PASSWORD": PASSWORD}


@pytest.fixture
def shop(make_node):
    node = make_node("node", "--durability", "os", "--http-port", "0").start()
    with secure(node) as admin:
        admin.insert("items", [{"_id": n, "text": "x" * 1000} for n in range(50)])
        add_user(admin, "app", databases={"shop": "write", "other": "write"})
        yield node, admin


def is_full(link):
    """Asks without adding anything."""
    return link.ask(wire.UPDATE, {"collection": "items", "key": "missing", "updates": {"$set": {"a": 1}}}).code == "QUOTA_EXCEEDED"


def named(response):
    return response.code, response.value.get("setting"), response.value.get("database"), response.value.get("user")


def test_inserts_stop_at_the_storage_limit_and_deletes_and_drops_make_room(shop):
    node, admin = shop
    limit(admin, max_stored_bytes=1)
    with log_in(node, "app") as app:
        wait_until(lambda: is_full(app), "the first measurement")
        limit(admin, max_stored_bytes=100_000)
        while (response := app.ask(wire.CREATE, {"collection": "items", "data": {"text": "x" * 1000}})).type == wire.SUCCESS:
            pass
        assert named(response) == ("QUOTA_EXCEEDED", "max_stored_bytes", "shop", None)
        assert 100_000 <= admin.ok(wire.GET_DATABASE_STATS)["storage_bytes"] < 101_200
        app.ok(wire.CREATE, database="other", collection="big", data={})
        moved = app.ask(wire.RENAME_COLLECTION, {"database": "other", "collection": "big", "to": "big", "to_database": "shop"})
        assert moved.code == "QUOTA_EXCEEDED"
        app.ok(wire.BATCH_WRITE, collection="items", operations=[{"op": "delete", "key": n} for n in range(10)])
        wait_until(lambda: not is_full(app), "room after the deletes")
        app.ok(wire.UPDATE, collection="items", key=20, updates={"$set": {"more": "x" * 20_000}})
        wait_until(lambda: is_full(app), "the growth by an update")
        app.ok(wire.DROP_COLLECTION, collection="items")
        assert not is_full(app)
        app.ok(wire.CREATE, database="other", collection="huge", data={"text": "x" * 100_000})
        moves = [{"database": "other", "collection": name, "to": name, "to_database": "shop"} for name in ("huge", "big")]
        assert [app.ask(wire.RENAME_COLLECTION, each).code for each in moves] == ["QUOTA_EXCEEDED", None]


def test_a_pipeline_stops_writing_at_the_storage_limit(shop):
    _, admin = shop
    limit(admin, max_stored_bytes=1_000_000)
    pipeline = [{"$set": {"n": {"$range": [0, 4000]}}}, {"$unwind": "$n"}, {"$unset": "_id"}, {"$merge": "copies"}]
    assert admin.ask(wire.MATERIALIZE, {"collection": "items", "pipeline": pipeline}).code == "QUOTA_EXCEEDED"
    assert admin.ok(wire.GET_DATABASE_STATS)["storage_bytes"] <= 1_000_000 + 65_536


def test_connections_count_for_their_user_at_login_and_for_a_database_once_they_may_use_it(shop):
    node, admin = shop
    admin.ok(wire.ALTER_USER, username="app", limits={"max_connections": 2})
    add_user(admin, "stranger", databases={"other": "read"})
    limit(admin, max_connections=1)
    with log_in(node, "stranger") as stranger, log_in(node, "app") as first, log_in(node, "app") as second, node.wire() as third:
        assert stranger.ask(wire.COUNT, {"collection": "items"}).code == "FORBIDDEN"
        login = {"username": "app", "password": PASSWORD}
        assert named(third.ask(wire.CONNECT, login)) == ("QUOTA_EXCEEDED", "max_connections", None, "app")
        first.connect(**login, database="shop")
        first.ok(wire.COUNT, collection="items")
        admin.ok(wire.COUNT, collection="items")
        assert named(second.ask(wire.COUNT, {"collection": "items"})) == ("QUOTA_EXCEEDED", "max_connections", "shop", None)
        second.ok(wire.COUNT, database="other", collection="items")
        first.close()
        wait_until(lambda: second.ask(wire.COUNT, {"collection": "items"}).code is None, "the free place")
        third.connect(**login)


@pytest.mark.parametrize("tenant", [("shop", None), (None, "app")])
def test_cursors_and_change_streams_share_one_limit_across_connections(shop, tenant):
    node, admin = shop
    admin.ok(*((wire.ALTER_DATABASE, {"database": "shop"}) if tenant[0] else (wire.ALTER_USER, {"username": "app"})), limits={"max_streams": 2})
    query = {"collection": "items", "stream": True, "batch_size": 1}
    features = ["stream", "request_id"]
    with log_in(node, "app", features=features) as one, log_in(node, "app", features=features) as two:
        subscription = one.ask(wire.SUBSCRIBE_CHANGES, {"collection": "items"}, request_id=1).value["subscription"]
        one.send(wire.QUERY, query, request_id=2)
        assert [one.recv().type for _ in range(3)] == [wire.STREAM_START, wire.STREAM_CHUNK, wire.STREAM_CHUNK]
        for kind, request in ((wire.QUERY, query), (wire.SUBSCRIBE_CHANGES, {"collection": "items"})):
            assert named(two.ask(kind, request, request_id=1)) == ("QUOTA_EXCEEDED", "max_streams", *tenant)
        one.ok(wire.UNSUBSCRIBE_CHANGES, subscription=subscription)
        assert two.ask(wire.SUBSCRIBE_CHANGES, {"collection": "items"}, request_id=1).code is None
        one.close()
        wait_until(lambda: two.ask(wire.QUERY, query, request_id=2).type == wire.STREAM_START, "the place of the closed cursor")


def test_the_shortest_time_limit_ends_a_request_and_is_named(shop):
    node, admin = shop
    endless = [{"$set": {"n": {"$range": [0, 10_000]}}}, {"$unwind": "$n"}] * 3 + [{"$count": "n"}]
    limit(admin, max_request_ms=40)
    with log_in(node, "app") as app:
        def run(**fields):
            return named(app.ask(wire.AGGREGATE, {"collection": "items", "pipeline": endless, **fields}))

        assert run() == run(timeout_ms=600_000) == ("TIMEOUT", "max_request_ms", "shop", None)
        assert run(timeout_ms=10)[1] != "max_request_ms"
        admin.ok(wire.ALTER_USER, username="app", limits={"max_request_ms": 20})
        assert run() == ("TIMEOUT", "max_request_ms", None, "app")


def test_limits_are_replicated_survive_a_restart_and_go_with_their_database(cluster):
    cluster = cluster(3)
    with cluster.leader_wire() as link:
        link.ok(wire.CREATE, database="shop", collection="items", data={"text": "x" * 100})
        limit(link, max_stored_bytes=50, max_streams=3)
    for _ in range(2):
        cluster.failover()
        with cluster.leader_wire() as link:
            link.connect(database="shop", dialect="plain")
            assert link.ok(wire.GET_DATABASE_STATS)["limits"] == {"max_stored_bytes": 50, "max_streams": 3}
            wait_until(lambda link=link: is_full(link), "the limit on the new leader")
    with cluster.leader_wire() as link:
        link.ok(wire.DROP_DATABASE, database="shop")
        link.ok(wire.CREATE, database="shop", collection="items", data={})
        assert "limits" not in link.ok(wire.GET_DATABASE_STATS, database="shop")


def test_the_command_line_and_http_set_limits_and_mistakes_are_refused(shop):
    node, admin = shop
    port = ("--port", str(node.port))
    tool_ok("limits", "database", "shop", "--stored-bytes", "1KiB", "--streams", "5", *port, env=LOGIN)
    shown = tool_ok("limits", "database", "shop", "--streams", "off", "--request-time", "2s", *port, env=LOGIN).stdout
    assert shown.split() == ["max_stored_bytes", "1024", "max_connections", "off", "max_streams", "off", "max_request_ms", "2000"]
    tool_ok("limits", "user", "app", "--connections", "9", *port, env=LOGIN)
    assert admin.ok(wire.LIST_USERS)["users"]["app"]["limits"] == {"max_connections": 9}
    for arguments, code in ((("database", "shpo"), 3), (("user", "nobody"), 3), (("user", "root", "--streams", "1"), 2),
                            (("user", "app", "--stored-bytes", "1g"), 2), (("database", "shop", "--streams", "0"), 64)):
        assert tool("limits", *arguments, *port, env=LOGIN).returncode == code, arguments
    for limits in ({"max_bytes": 1}, {"max_streams": 0}, {"max_streams": "1"}, {"max_request_ms": 2**62}, [], None):
        assert admin.ask(wire.ALTER_DATABASE, {"database": "shop", "limits": limits}).code == "BAD_REQUEST"

    def web(method, path, body):
        connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=15)
        credentials = base64.b64encode(f"root:{PASSWORD}".encode()).decode()
        connection.request(method, path, json.dumps(body), {"Authorization": f"Basic {credentials}", "Content-Type": "application/json"})
        status = connection.getresponse().status
        connection.close()
        return status

    wait_until(lambda: is_full(admin), "the limit")
    assert web("POST", "/databases/shop/collections/items", {}) == 507
    assert [web("PUT", f"/databases/{name}/limits", {}) for name in ("shop", "shpo")] == [200, 404]
    assert not is_full(admin)


def test_use_is_shown_by_database_in_a_bounded_number_of_series(shop):
    node, admin = shop
    for n in range(120):
        admin.ok(wire.CREATE, database=f"d{n}", collection="c", data={})
    for name in ("a", "b", "b"):
        admin.ok(wire.CREATE, database="other", collection=name, data={})
    with log_in(node, "app") as app:
        assert {each["database"]: each["writes"] for each in app.ok(wire.COLLECTION_LOAD)["databases"]} == {"shop": 1, "other": 3}
    assert node.http("/metrics")[1].count("\nnexadb_database_requests_total{") == 100
    shown = tool_ok("top", "--by-database", "--count", "1", "--interval", "0.1", "--json", "--port", str(node.port), env=LOGIN)
    assert json.loads(shown.stdout)["databases"] == []


@pytest.mark.parametrize("direction", [1, -1])
@pytest.mark.parametrize("form", ["timestamp", "string"])
def test_a_sleeping_ttl_index_wakes_for_its_deadline_for_writes_and_for_a_new_ttl(make_node, direction, form):
    def at(seconds):
        moment = int(time.time()) + seconds
        return msgpack.Timestamp(moment) if form == "timestamp" else time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment))

    with make_node("node", "--durability", "os").start().wire() as link:
        def wait_for(count):
            wait_until(lambda: link.ok(wire.LIST_INDEXES, collection="c")["indexes"][0]["entries"] == count, f"{count} entries", within=30)

        link.ok(wire.CREATE_INDEX, collection="c", name="ttl", keys={"at": direction}, expire_after=1000)
        link.insert("c", [{"at": at(-500)} for _ in range(200)] + [{"at": at(-998)}])
        wait_for(200)
        link.insert("c", [{"at": at(-2000)} for _ in range(2000)])
        wait_for(200)
        link.ok(wire.ALTER_INDEX, collection="c", name="ttl", expire_after=10)
        wait_for(0)


def test_a_text_search_within_a_filter_scores_only_its_documents(make_node, rng):
    """The expected results are those of the search without a filter."""
    with make_node("node", "--durability", "os").start().wire() as link:
        link.connect(dialect="plain")
        link.ok(wire.CREATE_INDEX, collection="c", keys={"tenant": 1})
        words = ["red", "green", "blue", "mug", "plate", "rare"]
        link.insert("c", [{"_id": f"{n % 90:02}/{n}", "tenant": n % 90, "body": " ".join(rng.choices(words, [9, 9, 9, 9, 9, 1], k=rng.randint(3, 9)))}
                          for n in range(9000)], batch=1000)
        link.ok(wire.CREATE_INDEX, collection="c", keys={"body": 1}, text={})
        link.ok(wire.DELETE_BY_FILTER, collection="c", filters={"body": {"$regex": "^mug mug"}})
        link.insert("c", [{"_id": "07/new", "tenant": 7, "body": "red mug"}])
        filters = [({"tenant": 7}, {7}), ({"tenant": {"$in": [50, 7]}}, {7, 50}), ({"_id": {"$gte": "07/", "$lt": "08/"}}, {7})]
        for text in ("red mug", "red green -plate", '"red mug" blue', "bl* mug plate", "rare"):
            def search(kind=wire.TEXT_SEARCH, text=text, **fields):
                return link.ok(kind, collection="c", text=text, **fields)

            everything = [(each["document"]["_id"], each["score"]) for each in search(limit=10_000)]
            for condition, tenants in filters:
                found = [(each["document"]["_id"], each["score"]) for each in search(filters=condition, limit=30, skip=2)]
                assert found == [each for each in everything if int(each[0][:2]) in tenants][2:32], (text, condition)
        plan = search(wire.EXPLAIN, "red mug", filters={"tenant": 7})
        assert plan["postings_scored"] <= 2 * 101 < plan["plan"]["postings"] / 40
