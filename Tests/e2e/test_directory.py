"""Clusters that share a directory in etcd, and `nexadb directory`."""
import collections
import json
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import tenants, wire
from rig.cluster import Cluster
from rig.directory import ask, create_at, insert, names
from rig.gateway import Http
from rig.moves import address, move, run_move
from rig.node import ROOT, StartFailed
from rig.official import official_client
from rig.tenants import add_user, log_in, secure
from rig.thirdparty import PASSWORD
from rig.waiting import holds, wait_until

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen.load import load  # noqa: E402

#: They accept the field `database`, but concern the node or the connection.
OF_THE_NODE = {"ALTER_USER", "BIND", "CHANGE_PASSWORD", "COMMIT", "COMPACT", "CREATE_USER", "DELETE_USER", "DETACH_ACCOUNTS",
               "LEASE_SNAPSHOT", "LIST_DATABASES", "UNSUBSCRIBE_CHANGES"}


def client(node):
    return official_client().NexaClient(f"nexadb://{address(node)}")


def test_new_databases_are_spread_and_one_connection_string_reaches_them_all(directory):
    nodes, databases = directory.join("abc"), [f"tenant{number}" for number in range(9)]
    with client(nodes[0]) as db:
        for name in databases:
            db.collection("c", database=name).insert_one({"_id": 1, "of": name})
    assert [len(names(node)) for node in nodes] == [3, 3, 3]
    assert {place: set(held) for place, held in directory.holdings().items()} == {address(node): names(node) for node in nodes}
    with client(nodes[2]) as db:
        assert [db.collection("c", database=name).get(1)["of"] for name in databases] == databases


def test_a_name_that_all_clusters_create_at_once_exists_once(directory):
    nodes, databases = directory.join("abc"), [f"tenant{number}" for number in range(30)]

    def create(pair):
        number, node = pair
        with client(node) as db:
            for name in databases:
                db.collection("c", database=name).insert_one({"_id": number})
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(create, enumerate(nodes * 2)))
    assert collections.Counter(name for node in nodes for name in names(node)) == dict.fromkeys(databases, 1)
    with client(nodes[1]) as db:
        assert {db.collection("c", database=name).count() for name in databases} == {6}


def test_reads_and_deletes_claim_no_name_and_see_a_database_as_soon_as_it_exists(directory):
    a, b = directory.join("ab")
    for kind, fields in [(wire.READ, {"key": 1}), (wire.QUERY, {}), (wire.AGGREGATE, {"pipeline": []}), (wire.DELETE, {"key": 1}),
                         (wire.DELETE_BY_FILTER, {"filters": {"n": 1}}), (wire.DROP_COLLECTION, {}), (wire.LIST_COLLECTIONS, {})]:
        assert ask(a, kind, "shop", **fields).code not in ("MOVED", "OVERLOADED")
    assert directory.keys("databases") == {} and names(a) == set()
    create_at(b, "shop")
    response = ask(a, wire.READ, "shop", key=1)
    assert (response.code, response.value["cluster"], response.value["generation"]) == ("MOVED", [address(b)], 0)
    create_at(a, "blog")
    assert ask(a, wire.RENAME_COLLECTION, "blog", to="d", to_database="shop").code == "MOVED"
    with a.wire() as link:
        assert link.ask(wire.RENAME_DATABASE, {"database": "blog", "to": "shop"}).code == "MOVED"
        link.ok(wire.RENAME_DATABASE, database="blog", to="news")
    assert names(a) == {"news"} and directory.listed("news") == address(a)


def test_every_request_is_redirected_and_none_creates_a_database_without_its_entry(directory):
    a, b = directory.join("ab")
    create_at(b, "shop")
    requests = [each for each in load(ROOT / "Sources/Protocol/NexaWire/Table").requests if each.field("database") and each.permission != "none"
                and (not each.step or each.name == "MOVE_STATUS")]
    codes = {}
    for entry in requests:
        for database in ("shop", f"new{entry.byte}"):
            with a.wire() as link:
                link.connect(features=["compact", "transactions", "stream"], dialect="plain")
                codes[entry.name, database] = link.ask(entry.byte, json.loads(entry.example) | {"database": database}).code
    assert not {"INTERNAL", "OVERLOADED"} & set(codes.values())
    assert {name for (name, database), code in codes.items() if database == "shop" and code != "MOVED"} == OF_THE_NODE
    assert {directory.listed(name) for name in names(a)} == {address(a)}


def test_a_change_stream_that_precedes_its_database_gets_its_events(directory):
    a, b = directory.join("ab")
    create_at(a, "other")
    with client(a) as db, db.collection("c", database="shop").watch() as stream:
        assert insert(b, "shop").type == wire.SUCCESS
        assert next(stream).key == 1


def test_known_databases_work_while_etcd_is_down_and_none_is_created(directory):
    a, b = directory.join("ab")
    create_at(b, "shop")
    # `a` learns of it without a request for it, in at most two rounds.
    create_at(a, "blog")
    holds(lambda: a.metric("nexadb_directory_reachable") == 1, "a reachable directory", 2.5)
    directory.etcd.kill()
    wait_until(lambda: a.metric("nexadb_directory_reachable") == 0)
    with client(a) as db:
        for name in ("shop", "blog"):
            db.collection("c", database=name).insert_one({"_id": 2})
    for response in (insert(a, "new"), ask(a, wire.READ, "new", key=1)):
        assert (response.code, response.value["setting"]) == ("OVERLOADED", "directory") and "127.0.0.1" in response.value["error"]
    assert directory.run("list").returncode == 5
    move(b, a)
    assert a.stop() == 0
    assert ask(a.start(), wire.COUNT, "shop").value["count"] == 2 and names(a) == {"shop", "blog"}
    directory.etcd.start()
    wait_until(lambda: directory.listed("shop") == address(a), "the entry of the move")


def test_the_clusters_rebuild_a_directory_that_etcd_has_lost(directory):
    a, b = directory.join("ab")
    create_at(b, "shop")
    move(b, a)
    wait_until(lambda: directory.listed("shop") == address(a))
    before = directory.keys("databases")
    directory.etcd.call("kv/deleterange", key="AA==", range_end="AA==")
    wait_until(lambda: directory.keys("databases") == before, "the same entries")
    directory.wait_open(2)


def test_an_idle_directory_is_not_written(directory):
    directory.join("ab")
    revision = directory.etcd.call("maintenance/status")["header"]["revision"]
    holds(lambda: directory.etcd.call("maintenance/status")["header"]["revision"] == revision, "the same revision", 3, every=0.5)


def test_joining_clusters_publish_their_databases_and_report_shared_names(directory, make_node):
    nodes = [make_node(name).start() for name in "ab"]
    for node, databases in zip(nodes, (["shop", *(f"tenant{number}" for number in range(600))], ["shop"]), strict=True):
        with node.wire() as link:
            for name in databases:
                link.ok(wire.CREATE_DATABASE, database=name, durability="os")
        assert node.stop() == 0
        node.options += directory.flags
        node.start()
        directory.wait_open(nodes.index(node) + 1)
    a, b = nodes
    assert len(directory.keys("databases")) == 601 and directory.listed("shop") == address(a)
    assert b.metric("nexadb_directory_conflicts") == 1 and "databases=shop" in b.output()
    assert insert(b, "shop").type == wire.SUCCESS and insert(b, "tenant599").code == "MOVED"
    done = directory.run("list")
    assert done.returncode == 4 and "'shop' is on several clusters" in done.stderr
    with b.wire() as link:
        link.ok(wire.RENAME_DATABASE, database="shop", to="store")
    wait_until(lambda: b.metric("nexadb_directory_conflicts") == 0)
    assert directory.run("list").returncode == 0


def test_clusters_are_balanced_drained_and_removed_under_one_connection_string(directory):
    [a], databases = directory.join("a"), [f"tenant{number}" for number in range(6)]
    with client(a) as db:
        for name in databases:
            db.collection("c", database=name).insert_one({"_id": 0})
        b, c = directory.join("bc")
        assert len(directory.json("balance")["moves"]) == 4 and len(names(a)) == 6
        directory.json("balance", "--run")
        assert [len(held) for held in directory.holdings().values()] == [2, 2, 2] and directory.json("balance") == {"moves": []}
        for name in databases:
            db.collection("c", database=name).insert_one({"_id": 1})
        assert len(directory.json("drain", address(b), "--run", "--drop-copies")["moves"]) == 2 and names(b) == set()
        db.collection("c", database="new").insert_one({"_id": 0})
        assert names(b) == set() and directory.run("remove", address(b)).returncode == 4
        assert b.stop() == 0
        directory.wait_open(2)
        assert directory.json("remove", address(b))["freed"] == 0
        # This client, and `a`'s own log, still send two of them to `b`.
        assert {db.collection("c", database=name).count() for name in databases} == {2}
    assert address(b) not in {each for name in databases for each in ask(a, wire.SUBSCRIBE_CHANGES, name).value.get("cluster", [])}
    assert sorted(directory.holdings()) == sorted(map(address, (a, c)))


def test_the_names_of_a_lost_cluster_are_freed_only_by_force(directory):
    a, b = directory.join("ab")
    create_at(b, "shop")
    for name in ("dropped", "kept"):
        create_at(a, name)
        move(a, b, database=name)
    assert run_move(a, "--drop-copy", database="dropped").returncode == 0
    with b.wire() as link:
        link.ok(wire.DROP_DATABASE, database="dropped")
    wait_until(lambda: directory.listed("dropped") == directory.listed("kept") == address(b))
    b.kill()
    assert directory.run("list").returncode == 5 and directory.run("balance").returncode == 5
    directory.wait_open(1)
    assert insert(a, "new").type == wire.SUCCESS and insert(a, "shop").code == "MOVED"
    done = directory.run("remove", address(b))
    assert done.returncode == 4 and "shop" in done.stderr
    done = directory.run("remove", address(b), "--force")
    assert done.returncode == 0 and "3 freed" in done.stdout and "copy of 'kept'" in done.stderr
    assert json.loads(run_move(a, "--json", database="kept").stdout)["has_data"]
    assert run_move(a, "--recover", "--lost", address(b), database="kept").returncode == 0
    assert ask(a, wire.COUNT, "kept").value["count"] == 1
    wait_until(lambda: {insert(a, name, 2).code for name in ("shop", "dropped", "kept")} <= {None, "DUPLICATE"}, "free names")


def test_a_copy_of_a_data_directory_gets_no_clients_until_an_operator_says_so(directory, make_node):
    [a] = directory.join("a")
    create_at(a, "shop")
    assert a.stop() == 0
    shutil.copytree(a.data, a.data.with_name("copy"))
    copy = make_node("copy", *directory.flags).start()
    wait_until(lambda: "--keep-names" in copy.output(), "a warning")
    directory.wait_open(0)
    assert directory.listed("shop") == address(a) and copy.metric("nexadb_directory_leased") == 0
    directory.json("remove", address(a), "--keep-names")
    directory.wait_open(1)
    assert directory.listed("shop") == address(copy)


def test_the_commands_refuse_an_operators_mistakes(directory, tmp_path):
    assert directory.run("list").returncode == 3
    a, b = directory.join("ab")
    create_at(a, "shop")
    assert "2 different clusters" in run_move(a, "--to", f"{address(a)},{address(b)}").stderr
    assert "names the source" in run_move(a, "--to", address(a)).stderr
    assert f"is on the cluster {address(a)}" in run_move(b, "--to", address(a)).stderr
    assert insert(b, "default").type == wire.SUCCESS
    done = directory.run("drain", address(b), "--run")
    assert done.returncode == 4 and "'default' has collections" in done.stderr
    c = Cluster(tmp_path)
    c[0].options += directory.flags
    try:
        c.start()
        directory.wait_open(3)
        done = directory.run("list")
        assert done.returncode == 4 and done.stderr.rstrip().endswith(f"clusters: {c[1].address}, {c[2].address}")
    finally:
        c.kill()


def test_a_redirect_is_forgotten_only_if_the_directory_has_the_new_owner(directory, make_node):
    (a, b), outside = directory.join("ab"), make_node("outside").start()
    for name, target in (("shop", b), ("blog", outside)):
        create_at(a, name)
        move(a, target, database=name)
    wait_until(lambda: run_move(a, "--forget").returncode == 0, "the new entry")
    assert insert(a, "shop").value["cluster"] == [address(b)]
    assert "must keep redirecting" in run_move(a, "--forget", database="blog").stderr


def test_a_database_is_created_where_its_users_are(directory):
    a, b = directory.join("ab")
    create_at(a, "other")
    with secure(a) as admin:
        add_user(admin, "tenant", databases={"shop": "write"})
    with log_in(a, "tenant") as link:
        link.ok(wire.CREATE, collection="c", data={})
        assert link.ask(wire.CREATE, {"database": "blog", "collection": "c", "data": {}}).code == "FORBIDDEN"
    assert set(directory.keys("databases")) == {"other", "shop"} and names(b) == set()


def test_a_new_second_database_is_created_beside_the_first(directory):
    a, b = directory.join("ab")
    create_at(a, "elsewhere")
    for name in ("shop", "blog", "wiki"):
        create_at(b, name)
    with client(a) as db:
        def write_both(second):
            def work(transaction):
                for name in ("shop", second):
                    transaction.collection("d", database=name).insert_one({})
            db.transaction(work)
        write_both("ledger")
        with pytest.raises(official_client().ServerError, match="cannot span clusters"):
            write_both("elsewhere")
        db.rename_database("blog", "news")
        db.collection("c", database="wiki").rename("c", to_database="pages")
        assert db.collection("d", database="shop").count() == 1
    assert names(b) == {"shop", "ledger", "news", "wiki", "pages"}


def test_a_change_of_a_moved_account_names_the_other_cluster(directory):
    a, b = directory.join("ab")
    create_at(a, "shop")
    with secure(a) as admin, secure(b) as other:
        add_user(admin, "tenant", databases={"shop": "write"})
        move(a, b, env={"NEXADB_USER": "root", "NEXADB_PASSWORD": tenants.PASSWORD})
        assert address(b) in admin.ok(wire.CHANGE_PASSWORD, username="tenant", new_password="another one")["message"]
        assert address(a) in other.ok(wire.ALTER_USER, username="tenant", role="write")["message"]
        assert address(b) in admin.ok(wire.DELETE_USER, username="tenant")["message"]
        assert "tenant" not in other.ok(wire.LIST_USERS)["users"]


def test_http_is_redirected_to_the_gateway_of_the_owner(directory):
    a, b = directory.join("ab", "--http-port", "0")
    create_at(b, "shop")
    http, path = Http(a), "/collections/c/a%2Fb?database=shop"
    assert http("PUT", path, {"n": 1})[0] == 307 and http.last.headers["Location"] == f"http://127.0.0.1:{b.http_port}{path}"
    assert Http(b)("PUT", path, {"n": 1})[0] == 201
    http = Http(b)
    create_at(a, "blog")
    wait_until(lambda: http("GET", "/collections/c/k?database=blog")[0] == 307, "the source to know the target's gateway")
    move(b, a)
    assert http("GET", path)[0] == 307 and http.last.headers["Location"] == f"http://127.0.0.1:{a.http_port}{path}"


def test_an_http_retry_passes_the_owner_that_has_applied_it(directory):
    a, b, c = directory.join("abc", "--http-port", "0")
    create_at(a, "shop")
    move(a, b)
    first, between = Http(a), Http(b)
    # All but the last read before they write. The id 7 may be a number or a string.
    writes: list[tuple[str, str, dict, str]] = [
        ("PUT", "/collections/h/k?database=shop", {"n": 0}, "application/json"),
        ("PUT", "/collections/h/7?database=shop", {"n": 0}, "application/json"),
        ("PATCH", "/collections/h/k?database=shop", {"n": 1}, "application/merge-patch+json"),
        ("PATCH", "/collections/h/7?database=shop", {"$inc": {"n": 1}}, "application/vnd.nexadb.update+json"),
    ]

    def send(http: Http, key: str) -> list[int]:
        return [http(method, path, body, Content_Type=kind, Idempotency_Key=key)[0] for method, path, body, kind in writes]

    assert send(between, "once") == [201, 201, 200, 200]
    move(b, c)
    wait_until(lambda: first("GET", writes[0][1])[1]["generation"] == 2, "the first cluster to know the newest owner")
    assert send(first, "once") == [307] * 4 and first.last.headers["Location"].startswith(f"http://127.0.0.1:{b.http_port}/")
    assert send(between, "once") == [201, 201, 200, 200]
    wait_until(lambda: send(between, "new") == [307] * 4, "redirects of new writes")


def test_an_http_retry_is_not_applied_by_a_later_owner(directory):
    a, b, c = directory.join("abc", "--http-port", "0")
    create_at(a, "shop")
    move(a, b)
    paths: list[str] = ["/collections/h/k?database=shop", "/databases/shop/collections/h/documents/k"]
    assert Http(b)("PUT", paths[0], {"n": 0})[0] == 201

    def increment(node, path: str, key: str) -> tuple:
        return Http(node)("PATCH", path, {"$inc": {"n": 1}}, Content_Type="application/vnd.nexadb.update+json", Idempotency_Key=key)

    assert [increment(b, path, "once")[0] for path in paths] == [200, 200]
    # Back to the first cluster, and on to one that has never met the cluster with the records.
    for source, target in ((b, a), (a, c)):
        move(source, target)
        for path in paths:
            response: tuple = increment(target, path, "once")
            assert (response[0], response[1]["applied"]) == (410, True)
    assert increment(c, paths[0], "new")[0] == 200
    with c.wire() as link:
        assert link.ok(wire.COUNT, database="shop", collection="h", filters={"n": 3})["count"] == 1


def test_a_cluster_keeps_its_place_through_a_failover_with_a_login_in_etcd(directory, tmp_path):
    [a], password = directory.join("a"), tmp_path / "password"
    password.write_text(PASSWORD)
    assert a.stop() == 0
    directory.etcd.secure("nodes")
    directory.flags += ("--coordination-user", "nodes", "--coordination-password-file", str(password))
    a.options = [*directory.flags, "--port", str(a.port)]
    a.start()
    c = Cluster(tmp_path, options=directory.flags)
    try:
        c.start()
        wait_until(lambda: [each["state"] for each in directory.json("list")["clusters"]] == ["open"] * 2, "both clusters")
        create_at(c[0], "shop")
        c[0].kill()
        with client(a) as db:
            db.collection("c", database="shop").insert_one({"_id": 2})
            for number in range(3):
                db.collection("c", database=f"tenant{number}").insert_one({})
        assert sorted(len(held) for held in directory.holdings().values()) == [2, 2]
    finally:
        c.kill()


@pytest.mark.parametrize(("options", "cause"), [
    (("--directory", "witness://127.0.0.1:1"), "etcd://"),
    (("--directory", "etcd://127.0.0.1:1", "--leave-directory"), "cannot be combined"),
    (("--directory", "etcd://127.0.0.1:1", "--host", "0.0.0.0", "--insecure"), "set advertise"),
    (("--directory", "etcd://127.0.0.1:1", "--coordination-user", "me"), "coordination-password-file")])
def test_wrong_settings_are_refused(make_node, options, cause):
    with pytest.raises(StartFailed, match=cause):
        make_node("node", *options).start()
