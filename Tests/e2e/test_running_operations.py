"""Operations are listed and killed through the protocol, HTTP, `nexadb ops` and the shell; what is killed or times out is not sent again."""
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.gateway import Http
from rig.node import BINARY, environment, metric, tool
from rig.operations import AGGREGATE, ENDLESS, fill, listed, running
from rig.terminal import INTERRUPT, Terminal
from rig.waiting import wait_until

NODE_OPTIONS = ("--http-port", "0", "--durability", "os")
STATEMENT = f"db.pairs.aggregate({json.dumps(ENDLESS)})"
MANY = 20_000
#: No document matches the conditions before the last, so that a change of all documents takes long.
SLOW_FILTER = {"$or": [*({"list": {"$lt": -n}} for n in range(1, 450)), {"list": 0}]}


@pytest.fixture(scope="module")
def node(node):
    with node.wire() as link:
        fill(link)
        fill(link, "many", ({"_id": f"{n:06}", "list": list(range(100))} for n in range(MANY)))
    return node


@pytest.fixture
def observer(node):
    with node.wire() as link:
        yield link
        wait_until(lambda: not listed(link), "no operation is left")


def kill(link, entry) -> bool:
    return link.ask(wire.KILL_OPERATION, {"operation": entry["id"]}).value["killed"]


def start(node, *command: str) -> subprocess.Popen:
    return subprocess.Popen([BINARY, *command, "--port", str(node.port)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment())


def test_a_request_is_listed_and_killed(node, observer):
    with node.wire() as link:
        link.send(wire.AGGREGATE, {**AGGREGATE, "timeout_ms": 20_000})
        entry = running(observer)
        assert (entry["type"], entry["user"], entry["database"], entry["collection"]) == ("AGGREGATE", None, "default", "pairs")
        assert entry["client"] == "{}:{}".format(*link.socket.getsockname())
        assert 0 < entry["timeout_ms"] <= 20_000
        assert "secret" not in str(listed(observer))
        status = observer.ask(wire.STATUS, {}).value
        assert status["operations"] == metric(node, "nexadb_operations") == 1
        assert status["work_memory"]["limit_bytes"] == metric(node, "nexadb_work_memory_limit_bytes") > 0
        assert kill(observer, entry)
        response = link.recv()
        assert response.code == "CANCELLED" and "killed" in response.value["error"]
        assert not kill(observer, entry)
        assert link.ask(wire.COUNT, {"collection": "pairs"}).type == wire.SUCCESS
    wait_until(lambda: re.search(f"operation killed.*{entry['id']}|{entry['id']}.*operation killed", node.output()), "the log line")


@pytest.mark.parametrize("payload", [{}, {"operation": -1}, {"operation": "1"}, {"operation": None}, {"id": 1}])
def test_a_kill_without_an_id_is_refused(observer, payload):
    response = observer.ask(wire.KILL_OPERATION, payload)
    assert (response.code, response.value["field"]) == ("BAD_REQUEST", next(iter(payload), "operation"))


def test_users_see_their_own_operations_and_admins_all(make_node):
    node = make_node("node", "--auth", "auto").start()
    password = "a long password"
    with node.wire() as root, node.wire() as ann, node.wire() as ann_again, node.wire() as bob:
        assert root.ask(wire.CREATE_USER, {"username": "root", "password": password, "role": "admin"}).type == wire.SUCCESS
        root.connect(username="root", password=password)
        fill(root)
        for name in ("ann", "bob"):
            user = {"username": name, "password": password, "role": "write", "databases": {"default" if name == "ann" else "shop": "read"}}
            assert root.ask(wire.CREATE_USER, user).type == wire.SUCCESS
        assert bob.ask(wire.LIST_OPERATIONS, {}).code == "UNAUTHENTICATED"
        for link, name in ((ann, "ann"), (ann_again, "ann"), (bob, "bob")):
            link.connect(username=name, password=password)
        for killer in (ann_again, root):
            ann.send(wire.AGGREGATE, AGGREGATE)
            entry = running(killer)
            assert entry["user"] == "ann"
            assert listed(bob) == [] and not kill(bob, entry)
            assert kill(killer, entry) and ann.recv().code == "CANCELLED"


def test_http_lists_each_request_with_its_own_client(node, observer):
    api = Http(node)
    with ThreadPoolExecutor(1) as pool:
        # Later clients reuse the gateway's connections to the node.
        for _ in range(4):
            client = Http(node)
            client.connection.connect()
            address = "{}:{}".format(*client.connection.sock.getsockname())
            pending = pool.submit(client, "POST", "/collections/pairs/aggregate", {"pipeline": ENDLESS})
            running(observer)
            (entry,) = api("GET", "/operations")[1]["operations"]
            assert api("DELETE", f"/operations/{entry['id']}") == (200, {"status": "success", "killed": True})
            assert entry["client"] == address
            status, problem = pending.result()
            assert (status, problem["code"], client.last.headers["Retry-After"]) == (409, "CANCELLED", None)
    assert api("DELETE", f"/operations/{entry['id']}")[0] == 404
    assert api("DELETE", "/operations/all")[0] == 400
    assert api("DELETE", "/operations")[0] == 405


def test_the_shell_lists_and_kills(node, observer):
    with start(node, "shell", "-e", STATEMENT) as victim:
        entry = running(observer)
        for statement in ("show operations", "db.currentOp()"):
            assert json.loads(tool("shell", "--port", str(node.port), "-e", statement).stdout)["id"] == entry["id"]
        arguments = ("shell", "--port", str(node.port), "-e", f"db.killOp({entry['id']})")
        assert json.loads(tool(*arguments).stdout) == {"killed": True}
        assert "was killed" in victim.communicate(timeout=20)[1] and victim.returncode == 1
    assert tool(*arguments).returncode == 3


def test_a_killed_update_of_many_is_not_continued(node, observer):
    with start(node, "shell", "-e", f"db.many.updateMany({json.dumps(SLOW_FILTER)}, {{$set: {{killed: true}}}})") as victim:
        assert kill(observer, running(observer, lambda entry: entry["documents_returned"]))
        errors = victim.communicate(timeout=20)[1]
    modified = int(re.search(r"killed .* after it had modified (\d+) documents", errors)[1])
    assert observer.ask(wire.COUNT, {"collection": "many", "filters": {"killed": True}}).value["count"] == modified < MANY


def test_ctrl_c_ends_an_update_of_many(node, observer, tmp_path):
    (tmp_path / "update.nexa").write_text(f"db.many.updateMany({json.dumps(SLOW_FILTER)}, {{$set: {{interrupted: true}}}})\n")
    shell = Terminal(node.port)
    try:
        shell.read_until("default> ")
        shell.type(f".read {tmp_path}/update.nexa\r")
        running(observer, lambda entry: entry["documents_returned"])
        shell.type(INTERRUPT)
        modified = int(re.search(r'"modified": (\d+)', shell.read_until("cancelled(.|\n)*?default> "))[1])
    finally:
        shell.child.close(force=True)
    assert observer.ask(wire.COUNT, {"collection": "many", "filters": {"interrupted": True}}).value["count"] == modified < MANY


def test_a_killed_export_fails(node, observer):
    # Nobody reads the pipe, so the stream waits for credit.
    with start(node, "export", "many") as export:
        entry = running(observer, lambda entry: entry["type"] == "QUERY" and entry["state"] == "idle")
        assert kill(observer, entry)
        output, errors = export.communicate(timeout=20)
    assert export.returncode == 1 and "was killed" in errors and output.count("\n") < MANY


def test_in_a_cluster_ops_addresses_one_node_and_a_timed_out_read_is_sent_once(cluster):
    c = cluster(2)
    with c.leader_wire() as link:
        fill(link)
    leader, follower = c[0], c[1]
    c.wait_caught_up(follower)
    at_leader, at_follower = ("--port", str(leader.port)), ("--port", str(follower.port))
    with follower.wire() as link, follower.wire() as observer:
        link.send(wire.AGGREGATE, AGGREGATE)
        number = str(running(observer)["id"])
        assert re.search(rf"(?m)^{number} +AGGREGATE +- +127.0.0.1:\d+ +default.pairs ", tool("ops", *at_follower).stdout)
        assert json.loads(tool("ops", "--json", *at_leader).stdout)["operations"] == []
        assert tool("ops", "kill", number, *at_leader).returncode == 3
        ran = tool("ops", "kill", "1", number, *at_follower)
        assert (ran.returncode, ran.stdout) == (3, f"killed {number}\n") and "no operation 1 " in ran.stderr
        assert link.recv().code == "CANCELLED"
    shell = Terminal(leader.port, "--timeout", "1")
    try:
        shell.read_until("default> ")
        shell.type(STATEMENT + "\r")
        shell.read_until("timed out while(.|\n)*?default> ")
        with leader.wire() as observer:
            wait_until(lambda: not listed(observer), "the end of the request while the shell stays open")
    finally:
        shell.child.close(force=True)
    assert sum(metric(each, 'nexadb_requests_total{type="AGGREGATE"}') for each in c.nodes) == 2


def test_the_shell_shows_slow_queries_and_load(make_node):
    node = make_node("node", "--slow-query-threshold", "1ms").start()
    with node.wire() as link:
        link.ask(wire.BATCH_WRITE, {"collection": "pairs", "documents": [{"k": 1}] * 50})
        join = [{"$lookup": {"from": "pairs", "localField": "k", "foreignField": "k", "as": "other"}}, {"$unwind": "$other"}]
        assert link.ask(wire.AGGREGATE, {"collection": "pairs", "pipeline": [*join, *join, {"$count": "n"}]}).value == [{"n": 50**3}]
    shell = ("shell", "--port", str(node.port), "-e")
    shapes = [json.loads(line) for line in tool(*shell, "show slow queries").stdout.splitlines()]
    assert [shape["count"] for shape in shapes if shape["type"] == "AGGREGATE"] == [1]
    assert json.loads(tool(*shell, "show load").stdout).items() >= {"collection": "pairs", "writes": 1, "queries": 1}.items()
    assert "expected 'show slow queries'" in tool(*shell, "show slow").stderr
