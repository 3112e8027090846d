"""The audit log: what has a record, what a record holds, and a file that cannot be written."""
import contextlib
import json
import re
import resource
import sys
from datetime import datetime

import pytest

from rig import wire
from rig.audit import AuditLog
from rig.cluster import PATIENT, Cluster
from rig.gateway import Http, basic
from rig.node import ROOT, Node, StartFailed, metric, tool_ok
from rig.plain import connect
from rig.waiting import wait_until

sys.path.insert(0, str(ROOT / "Tests/scripts"))
from requestgen import outputs  # noqa: E402
from requestgen.load import load  # noqa: E402

TABLE = load(ROOT / outputs.TABLE)
PASSWORD = "correct horse"
FEATURES = ["compact", "transactions", "request_id"]


@pytest.fixture
def log(tmp_path):
    return AuditLog(tmp_path / "audit.jsonl")


def address(connection):
    return f"127.0.0.1:{connection.getsockname()[1]}"


def summary(records, *names):
    return [tuple(record.get(name) for name in names) for record in records]


# The request table against the manual

def manual(on_replication):
    """When each request is audited: the first cell of its row."""
    section = (ROOT / "docs/operating/audit.md").read_text().partition("## What is audited")[2].partition("\n## ")[0]
    rows = [(name, when) for when, names in re.findall(r"^\| (.*?) \| (.*) \|$", section, re.M)
            for name in re.findall(r"`([A-Z_]+)`", names) if ("replication connection" in when) == on_replication]
    assert len(dict(rows)) == len(rows), "a request is in two rows"
    return dict(rows)


def is_audited(when, has_collections):
    assert when.startswith(("always", "exempt")) or "`audit-collections`" in when, when
    return when.startswith("always") or (has_collections and not when.startswith("exempt"))


#: The table has no examples of these.
PAYLOADS = {
    "SNAPSHOT_BEGIN": {"slot": "backup"},
    "SNAPSHOT_GET": {"id": 1, "file": 0, "offset": 0, "length": 1},
    "SNAPSHOT_DONE": {"id": 1, "ok": True},
    "PROMOTE": {"force": False},
    "SWITCHOVER": {"target": 1, "timeout_us": 1_000_000},
    "CHANGE_MEMBERS": {"action": "remove", "name": "nobody"},
    "SLOT_ADMIN": {"action": "create", "name": "spare"},
}


@pytest.mark.parametrize("collections", ["off", "default/users,default/items,default/articles", "other/users"])
def test_each_request_is_audited_or_listed_as_exempt(make_node, log, collections):
    requests = [(each.name, each.byte, PAYLOADS.get(each.name) or json.loads(each.example)) for each in TABLE.requests]
    requests += [(each.name, each.byte, PAYLOADS.get(each.name, {})) for each in TABLE.snapshot_requests]
    rules = manual(on_replication=False)
    assert sorted(rules) == sorted(name for name, _, _ in requests)
    node = make_node("node", *log.options, "--audit-collections", collections, "--auth", "off", "--durability", "os").start()
    expected = {}
    # The connections stay open, so that an address belongs to one request.
    with contextlib.ExitStack() as links:
        admin = links.enter_context(connect(node))
        for name, byte, payload in requests:
            for collection in ("users", "items", "articles"):
                admin.ask(wire.CREATE, {"collection": collection, "data": {"_id": "ann", "name": "Ann", "vector": [1, 0]}})
            link = links.enter_context(node.wire())
            link.connect(dialect="plain", features=FEATURES)
            link.send(byte, payload)
            if name == "CURSOR_CREDIT":  # It has no response.
                link.send(wire.PING, {})
            result = link.recv().code or "ok"
            is_chosen = collections.startswith("default") or (collections != "off" and rules[name].startswith("if "))
            record = (name, result, payload.get("collection"))
            expected[name] = address(link.socket), [record] * is_audited(rules[name], is_chosen)
        records = log.take(admin)
    found = {name: (peer, summary([each for each in records if each["address"] == peer], "event", "result", "collection"))
             for name, (peer, _) in expected.items()}
    assert found == expected


def test_each_request_on_a_replication_connection_is_audited_or_listed_as_exempt(make_node, log):
    requests = {each.name: each.byte for each in TABLE.peer_requests}
    requests |= {each.name: each.byte for each in TABLE.snapshot_requests if each.name == "SNAPSHOT_BEGIN"}
    rules = manual(on_replication=True)
    assert sorted(rules) == sorted(requests)
    node = make_node("node", *log.options, "--node-name", "n1").start()
    node.wait_until(node.takes_writes, "a leader")
    with connect(node) as admin:
        for name, byte in requests.items():
            with node.wire() as link:
                link.connect(purpose="replication")
                link.send(byte, PAYLOADS.get(name, {}))
                with contextlib.suppress(wire.Closed):
                    link.recv()
                peer = address(link.socket)
            if is_audited(rules[name], has_collections=False):
                log.wait(name)
            assert summary(log.take(admin), "event", "address") == [(name, peer)] * is_audited(rules[name], has_collections=False)


# Records

@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """A node with the admin root and the reader ann, which audits shop/payments and all of hr."""
    directory = tmp_path_factory.mktemp("site")
    log = AuditLog(directory / "audit.jsonl")
    with Node(directory / "node", *log.options, "--audit-collections", "shop/payments,hr/*", "--http-port", "0",
              "--max-subscriptions", "1") as node:
        with connect(node) as link:
            link.ok(wire.CREATE_USER, username="root", password=PASSWORD, role="admin")
            link.connect(username="root", password=PASSWORD, dialect="plain", database="shop")
            node.key = link.ok(wire.CREATE_USER, username="ann", password=PASSWORD, role="read")["api_key"]
            link.insert("payments", [{"_id": f"p{n}", "vector": [1, 0]} for n in range(100)])
            link.insert("orders", [{"_id": "o1"}, {"_id": "o2"}])
        node.log = log
        yield node


@pytest.fixture
def root(site):
    with site.wire() as link:
        link.connect(username="root", password=PASSWORD, dialect="plain", features=FEATURES)
        site.log.take(link)
        yield link


@pytest.fixture
def take(site, root):
    return lambda: site.log.take(root)


def test_a_record_says_who_did_what_and_when(site, root, take):
    before = root.ask(wire.PING, {}).value["timestamp"]
    root.ok(wire.CREATE_INDEX, database="shop", collection="orders", keys={"day": 1}, name="by_day")
    [record] = take()
    assert before - 0.001 <= datetime.fromisoformat(record.pop("time")).timestamp() <= root.ask(wire.PING, {}).value["timestamp"]
    assert record == {"node": root.ok(wire.STATUS)["node_id"], "event": "CREATE_INDEX", "user": "root", "address": address(root.socket),
                      "result": "ok", "database": "shop", "collection": "orders", "details": {"name": "by_day", "keys": {"day": 1}}}
    assert site.log.path.stat().st_mode & 0o777 == 0o600


def test_a_record_names_what_a_legacy_field_names(root, take):
    root.ok(wire.CREATE_DATABASE, name="blog")
    root.ok(wire.CREATE_COLLECTION, database="blog", name="posts")
    root.ok(wire.DROP_DATABASE, name="blog")
    assert summary(take(), "database", "collection") == [("blog", None), ("blog", "posts"), ("blog", None)]


def test_logins_and_denials(site, take):
    with site.wire() as link:
        link.ask(wire.QUERY, {"collection": "orders"})
        link.ask(wire.CONNECT, {"username": "ann", "password": "wrong"})
        link.connect(username="ann", password=PASSWORD)
        link.ask(wire.DELETE, {"database": "shop", "collection": "orders", "key": "o1"})
        link.connect(api_key=site.key)
        link.ask(wire.LIST_USERS, {})
        records = take()
        assert {record["address"] for record in records} == {address(link.socket)}
    assert summary(records, "event", "user", "result") == [
        ("QUERY", None, "UNAUTHENTICATED"), ("LOGIN", None, "UNAUTHENTICATED"), ("LOGIN", "ann", "ok"), ("DELETE", "ann", "FORBIDDEN"),
        ("LOGIN", "ann", "ok"), ("LIST_USERS", "ann", "FORBIDDEN")]
    assert records[1]["details"] == {"method": "password", "claimed": "ann"} and records[4]["details"]["method"] == "api_key"
    assert (records[3]["database"], records[3]["collection"]) == ("shop", "orders")


def test_http_requests_have_the_address_of_their_own_client(site, take):
    ann = basic("ann", PASSWORD)
    for method, headers, status, last in [
            ("GET", {}, 401, (None, "UNAUTHENTICATED")),
            ("GET", {"Authorization": basic("ann", "wrong")}, 401, (None, "UNAUTHENTICATED")),
            ("DELETE", {"Authorization": ann}, 403, ("ann", "FORBIDDEN")),
            # The gateway reuses its logins.
            *[("GET", {"Authorization": ann}, 200, ("ann", "ok"))] * 4]:
        api = Http(site, **headers)
        api.connection.connect()
        peer = address(api.connection.sock)
        assert api(method, "/databases/shop/collections/payments/p1")[0] == status
        assert summary(take(), "user", "result", "address")[-1] == (*last, peer)


def test_no_record_holds_a_secret_or_a_document(site, root, take):
    payments = {"database": "shop", "collection": "payments"}
    keys = [root.ok(wire.CREATE_USER, username="bob", password="SECRET one")["api_key"],
            root.ok(wire.ALTER_USER, username="bob", new_password="SECRET two", new_api_key=True)["api_key"]]
    root.ok(wire.CHANGE_PASSWORD, username="bob", new_password="SECRET three")
    root.ok(wire.BATCH_WRITE, payments, operations=[{"op": "create", "data": {"from": "SECRET", "collection": "SECRET"}}])
    root.ok(wire.UPDATE, payments, key="p2", updates={"name": "SECRET"})
    root.ok(wire.QUERY, payments, filters={"name": "SECRET"})
    root.ok(wire.AGGREGATE, payments, pipeline=[{"$match": {"from": "SECRET"}}])
    for fields in ({"username": "bob", "password": "SECRET four"}, {"api_key": "SECRET five"}, *({"api_key": key} for key in keys)):
        with site.wire() as link:
            link.ask(wire.CONNECT, fields)
    records = take()
    assert len(records) == 11
    for secret in ("SECRET", *(key[15:] for key in keys)):
        assert [record for record in records if secret in json.dumps(record)] == []


@pytest.mark.parametrize("text", ['a\n{"event":"FORGED"}\r\n', "a\u2028b\u2029c\x85d\x0b\x0c\x1c", "\x1b[2J\x9b2J\x7f\x00", '\\"\\u000a é😀'])
def test_hostile_text_stays_text(site, root, take, text):
    root.ask(wire.CREATE_INDEX, {"database": text, "collection": text, "name": text, "keys": {text: 1}})
    with site.wire() as link:
        link.ask(wire.CONNECT, {"username": text, "password": "wrong", "client": text})
    index, login = take()
    assert (index["database"], index["collection"], index["details"]) == (text, text, {"name": text, "keys": {text: 1}})
    assert login["details"]["claimed"] == text
    assert not re.search("[\x00-\x09\x0b-\x1f\x7f-\x9f\u2028\u2029]", site.log.path.read_bytes().decode())


def test_a_record_is_small_whatever_is_sent(site, root, take):
    root.ask(wire.CREATE_INDEX, {"collection": "€" * 100_000, "name": "n" * 1_000_000, "keys": {"k" * 100_000: 1}})
    with site.wire() as link:
        link.ask(wire.CREATE_USER, {"username": "\x01" * 2000, "role": "\x01" * 2000})
    index, anonymous = take()
    assert len(json.dumps(index, ensure_ascii=False).encode()) < 3000 and len(json.dumps(anonymous)) < 1000


JOIN = {"localField": "_id", "foreignField": "_id", "as": "joined"}
DECOYS = {"$match": {"$nor": [{"from": f"a{n}"} for n in range(40)]}}


@pytest.mark.parametrize("stages", [
    lambda name: [{"$lookup": {"from": name, **JOIN}}],
    lambda name: [{"$unionWith": name}],
    lambda name: [DECOYS, {"$unionWith": {"coll": name}}],
    lambda name: [{"$graphLookup": {"from": name, "startWith": "p1", "connectFromField": "_id", "connectToField": "_id", "as": "all"}}],
    lambda name: [{"$facet": {"inner": [{"$lookup": {"from": "orders", "as": "a", "pipeline": [{"$unionWith": name}]}}]}}],
], ids=["lookup", "union", "decoys", "graph", "nested"])
def test_a_pipeline_counts_for_the_collections_that_it_joins(root, take, stages):
    for name in ("orders", "payments"):
        root.ok(wire.AGGREGATE, database="shop", collection="orders", pipeline=stages(name))
    [record] = take()
    assert record["collection"] == "orders" and "payments" in record["details"]["collections"]


def test_a_write_names_the_keys_that_it_gives(root, take):
    payments = {"database": "hr", "collection": "keys"}
    root.ok(wire.CREATE_COLLECTION, payments)
    root.ok(wire.CREATE, payments, data={"_id": "a"})
    root.ok(wire.BATCH_WRITE, payments, operations=[{"op": "put", "key": "b", "data": {}}, {"op": "delete", "key": "a"},
                                                    {"op": "create", "data": {"_id": 7}}, {"op": "create", "data": {}}])
    root.ok(wire.BATCH_WRITE, payments, documents=[{"_id": f"{n:031}"} for n in range(1000)])
    assert [record["details"] for record in take()[1:]] == [
        {"key": "a"}, {"create": 2, "put": 1, "delete": 1, "keys": ["b", "a", 7]}, {"create": 1000, "keys": [f"{n:031}" for n in range(64)]}]


def test_batches_handles_and_transactions_count(root, take):
    create = {"op": "create", "data": {}}
    root.ok(wire.BATCH_WRITE, database="shop", collection="orders", operations=[create, create | {"collection": "payments"}])
    for name in ("orders", "payments"):
        handle = root.ok(wire.BIND, database="shop", collection=name)
        root.ask(wire.READ, [handle, "p1"])
    root.ok(wire.BEGIN, txn=7)
    root.ok(wire.UPDATE, database="shop", collection="payments", key="p3", updates={"n": 1}, txn=7)
    root.ok(wire.COMMIT, txn=7)
    assert summary(take(), "event", "collection", "details") == [
        ("BATCH_WRITE", "orders", {"create": 2, "collections": ["payments"]}), ("READ", "payments", {"key": "p1"}),
        ("UPDATE", "payments", {"key": "p3", "txn": 7}), ("COMMIT", None, {"txn": 7})]


@pytest.mark.parametrize("kind, fields, count", [
    (wire.SUBSCRIBE_CHANGES, {}, 1),
    (wire.SUBSCRIBE_CHANGES, {"database": ""}, 1),
    (wire.SUBSCRIBE_CHANGES, {"database": None, "collection": ""}, 1),
    (wire.SUBSCRIBE_CHANGES, {"database": "shop"}, 1),
    (wire.SUBSCRIBE_CHANGES, {"database": "hr", "collection": "any"}, 1),
    (wire.SUBSCRIBE_CHANGES, {"database": "shop", "collection": "orders"}, 0),
    (wire.SUBSCRIBE_CHANGES, {"database": "other"}, 0),
    (wire.GET_VECTORS, {"database": "shop"}, 1)])
def test_a_request_for_many_collections_counts_for_each(root, take, kind, fields, count):
    root.ok(kind, fields)
    assert len(take()) == count


def test_a_refused_change_stream_is_not_ok(root, take):
    results = [root.ask(wire.SUBSCRIBE_CHANGES, {"database": "hr"}, request_id=number).code or "ok" for number in (1, 2)]
    assert [record["result"] for record in take()] == results == ["ok", "OVERLOADED"]


def test_a_stream_has_its_record_while_it_is_open(site, take):
    with site.wire() as link:
        link.connect(username="ann", password=PASSWORD, dialect="plain", features=FEATURES)
        link.send(wire.QUERY, {"database": "shop", "collection": "payments", "stream": True, "batch_size": 1}, request_id=1)
        assert [link.recv().type, link.recv().type] == [wire.STREAM_START, wire.STREAM_CHUNK]
        assert summary(take(), "event", "user") == [("LOGIN", "ann"), ("QUERY", "ann")]


def test_only_the_write_that_creates_a_collection_has_a_record(root, take):
    for _ in range(3):
        root.ok(wire.CREATE, database="fresh", collection="notes", data={})
    assert summary(take(), "event", "database", "collection", "details") == [("CREATE", "fresh", "notes", {"catalog_changed": True})]


def test_a_materialized_collection_is_named(root, take):
    root.ok(wire.MATERIALIZE, database="shop", collection="orders", pipeline=[{"$out": "copy"}])
    assert summary(take(), "event", "collection", "details") == [("MATERIALIZE", "orders", {"collections": ["copy"]})]


def test_long_work_has_the_result_of_its_end(root, take):
    assert root.ask(wire.CREATE_INDEX, {"database": "shop", "collection": "orders", "keys": "absent", "unique": True}).code == "DUPLICATE"
    assert summary(take(), "event", "result") == [("CREATE_INDEX", "DUPLICATE")]


def test_changes_of_members(tmp_path, log, request):
    cluster = Cluster(tmp_path, 3, PATIENT)
    request.addfinalizer(cluster.kill)
    cluster[0].options += log.options
    leader = cluster.start()[0]
    for action, more in (("remove", ()), ("add", ("--address", cluster[2].address))):
        tool_ok("cluster", action, leader.address, "--name", "n3", *more)
        wait_until(lambda action=action: [record for record in log.find("CHANGE_MEMBERS", result="ok", node="n1")
                                          if {"action": action, "name": "n3"}.items() <= record["details"]["request"].items()], action)
    tool_ok("switchover", leader.address, "--to", "n2")
    log.wait("SWITCHOVER", result="ok", to="n2")


def test_backups(make_node, log, repository, tmp_path):
    node = make_node("node", *log.options, *repository.settings()).start()
    scheduled = log.wait("BACKUP", user=None, address=None, result="ok")
    assert scheduled["details"]["name"] in repository.run("list").stdout
    with connect(node) as link:
        link.ok(wire.CREATE, collection="c", data={})
    at = ("--port", str(node.port))
    tool_ok("backup", "create", str(tmp_path / "manual"), "--name", "one", *at)
    log.wait("SNAPSHOT_BEGIN", result="ok")
    tool_ok("backup", "restore", str(tmp_path / "manual"), "one", "--collection", "c", "--into", "d", "--scratch-dir", str(tmp_path), *at)
    log.wait("CONNECT", restore=True)


# The file

def kill_operations(link, numbers):
    """Audited requests that write nothing else to the disk."""
    for number in numbers:
        link.ask(wire.KILL_OPERATION, {"operation": number})


def operations(log):
    return [record["details"]["operation"] for record in log.find("KILL_OPERATION")]


@pytest.mark.parametrize("stops", [False, True])
def test_a_flood_of_strangers_is_counted_and_hides_no_login(make_node, log, stops):
    node, sent = make_node("node", *log.options).start(), 3000
    with connect(node) as admin, node.wire() as link, node.wire() as guesser:
        admin.ok(wire.CREATE_USER, username="root", password=PASSWORD, role="admin")
        link.raw(wire.request(wire.LIST_USERS, {}) * sent)
        assert {link.recv().code for _ in range(sent)} == {"UNAUTHENTICATED"}
        assert guesser.ask(wire.CONNECT, {"username": "root", "password": "guess"}).code == "UNAUTHENTICATED"
    if stops:
        node.stop()

    def suppressed():
        return sum(record["details"]["requests"] for record in log.find("RECORDS_SUPPRESSED"))

    wait_until(lambda: len(log.find("LIST_USERS")) + suppressed() == sent)
    assert suppressed() > 0
    log.wait("LOGIN", result="UNAUTHENTICATED", claimed="root")


def record_each(link, log, numbers):
    for number in numbers:
        kill_operations(link, [number])
        wait_until(lambda number=number: number in operations(log))


def rotated(log):
    """`FILE.1`, `FILE.2` and so on, the oldest first."""
    count = len(list(log.path.parent.glob(f"{log.path.name}.*")))
    return [AuditLog(log.path.with_suffix(f".jsonl.{age}")) for age in range(count, 0, -1)]


def test_rotation_by_size_replaces_no_file(make_node, log):
    with connect(make_node("node", *log.options, "--audit-log-bytes", "1KiB").start()) as link:
        record_each(link, log, range(1000, 1020))
    assert [number for each in (*rotated(log), log) for number in operations(each)] == list(range(1000, 1020))
    assert log.path.stat().st_size <= 1024 and all(512 < each.path.stat().st_size <= 1024 for each in rotated(log))


@pytest.mark.parametrize("method", ["copytruncate", "create"])
def test_the_file_of_another_rotator_is_kept(make_node, log, method):
    """As logrotate does it, but without SIGHUP. A file has room for five or six records."""
    node, older = make_node("node", *log.options, "--audit-log-bytes", "1KiB").start(), AuditLog(log.path.with_suffix(".jsonl.1"))
    with connect(node) as link:
        record_each(link, log, range(1000, 1004))
        if method == "copytruncate":
            older.path.write_bytes(log.path.read_bytes())
        else:
            log.path.rename(older.path)
        log.path.write_bytes(b"")
        for number in range(1004, 1008):
            kill_operations(link, [number])
            wait_until(lambda number=number: number in operations(older) + operations(log))
    assert node.stop() == 0
    assert len(rotated(log)) == 1 and operations(older) + operations(log) == list(range(1000, 1008))


def test_rotation_by_sighup_and_a_restart_lose_nothing(make_node, log):
    node, older = make_node("node", *log.options, "--audit-log-bytes", "0").start(), AuditLog(log.path.with_suffix(".old"))
    with connect(node) as link:
        kill_operations(link, range(1000, 1010))
        log.wait("KILL_OPERATION")
        log.path.rename(older.path)
        node.hang_up()
        kill_operations(link, range(1010, 1020))
        wait_until(log.path.exists, "the new file")
        kill_operations(link, range(1020, 1030))
    assert node.stop() == 0
    with connect(node.start()) as link:
        kill_operations(link, [1030])
    assert node.stop() == 0
    assert operations(older) + operations(log) == list(range(1000, 1031)) and 1020 in operations(log)


def test_a_deleted_file_is_created_again(make_node, log):
    node = make_node("node", *log.options).start()
    log.path.unlink()
    with connect(node) as link:
        kill_operations(link, [7])
    wait_until(lambda: log.path.exists() and operations(log) == [7])
    assert "the audit log was deleted" in node.output()


def test_half_a_line_from_a_crash_does_not_spoil_the_next_record(make_node, log):
    log.path.write_text('{"time":')
    node = make_node("node", *log.options).start()
    with connect(node) as link:
        kill_operations(link, [1000])
    assert node.stop() == 0
    half, whole = log.path.read_text().splitlines()
    assert half == '{"time":' and json.loads(whole)["event"] == "KILL_OPERATION"


def test_a_change_of_the_catalog_or_a_user_has_its_record_before_its_response(make_node, log):
    node = make_node("node", *log.options).start()
    with connect(node) as link:
        for number in range(20):
            link.ok(wire.CREATE_DATABASE, database=f"shop{number}")
            assert log.find("CREATE_DATABASE", database=f"shop{number}", result="ok")
        link.ok(wire.CREATE_USER, username="ada", password=PASSWORD, role="admin")
        node.kill()
    assert len(log.find("CREATE_DATABASE")) == 20 and len(log.find("CREATE_USER", account="ada", result="ok")) == 1


def test_standard_output(make_node):
    node = make_node("node", "--audit-log", "stdout").start()
    with connect(node) as link:
        link.ok(wire.CREATE_DATABASE, database="shop")
    line = node.wait_until(lambda: re.search(r'^\{.*"CREATE_DATABASE".*\n', node.output(), re.M), "the record")
    assert json.loads(line[0])["database"] == "shop"


@pytest.mark.parametrize("options, cause", [
    (["--audit-log", "{}/missing/audit.jsonl"], "cannot be opened"),
    (["--audit-log", "on"], "a file or stdout"),
    (["--audit-collections", "shop/*"], "needs audit-log"),
    (["--audit-log", "stdout", "--audit-collections", "payments"], "DATABASE/COLLECTION")])
def test_bad_settings_are_refused(make_node, tmp_path, options, cause):
    with pytest.raises(StartFailed, match=cause):
        make_node("node", *(option.format(tmp_path) for option in options)).start()


@contextlib.contextmanager
def unwritable(node, log):
    """Limits the size of the node's files to ten bytes more than the log has, so a write ends within a line."""
    limits = resource.prlimit(node.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(node.pid, resource.RLIMIT_FSIZE, (log.path.stat().st_size + 10, limits[1]))
    with connect(node) as link:
        kill_operations(link, [1000])
        node.wait_until(lambda: metric(node, "nexadb_audit_log_failing") == 1, "the failure")
        yield link
    resource.prlimit(node.pid, resource.RLIMIT_FSIZE, limits)
    node.wait_until(lambda: metric(node, "nexadb_audit_log_failing") == 0, "the recovery")


@pytest.fixture
def long_log(log):
    """Longer than any other file of the node, which a limit on the size therefore spares."""
    log.path.write_text('{"event":"FILLER"' + " " * (4 << 20) + "}\n")
    return log


def test_records_that_do_not_fit_are_counted(make_node, long_log):
    node = make_node("node", *long_log.options, "--audit-collections", "*/*", env={"NEXADB_AUDIT_REQUIRED": "false"}).start()
    # JSON makes six bytes of each of these.
    request, sent = wire.request(wire.READ, {"collection": "c", "key": "\x01" * 2000}), 0
    with unwritable(node, long_log) as link:
        while metric(node, "nexadb_audit_records_lost_total") == 0:
            assert sent < 2000, "the queue has no bound"
            link.raw(request * 100)
            assert all(link.recv().code != "OVERLOADED" for _ in range(100))
            sent += 100
    lost = long_log.wait("RECORDS_LOST")["details"]["count"]
    assert lost == metric(node, "nexadb_audit_records_lost_total") == sent - len(long_log.find("READ"))
    assert operations(long_log) == [1000] and "the audit log cannot be written" in node.output()


def test_audit_required_refuses_only_audited_requests(make_node, long_log):
    node = make_node("node", *long_log.options, "--audit-collections", "default/payments").start()
    with unwritable(node, long_log) as link:
        assert link.ask(wire.CREATE_DATABASE, {"database": "shop"}).code == "OVERLOADED"
        assert link.ask(wire.QUERY, {"collection": "payments"}).code == "OVERLOADED"
        assert link.ok(wire.QUERY, collection="orders") == []
    with connect(node) as link:
        assert "shop" not in str(link.ok(wire.LIST_DATABASES))
        link.ok(wire.CREATE_DATABASE, database="shop")
    long_log.wait("CREATE_DATABASE", result="ok")
