"""`begin`, `commit` and `abort` in the shell, and the examples of the manual's page on transactions."""
import itertools
import json
import socket
import threading

import pytest

from rig import wire
from rig.manual import blocks, matches, run
from rig.node import tool
from rig.ports import free_ports
from rig.terminal import Terminal
from rig.transaction_link import Link

IDLE, OPEN, ABORTED = "default> ", r"default \(transaction\)> ", r"default \(aborted\)> "


@pytest.fixture
def link(node, name):
    with Link(node) as made:
        made.put(name, "a", n=1)
        yield made


@pytest.fixture
def prompt():
    """Opens shells at a terminal."""
    opened = []

    def open_one(port: int) -> Terminal:
        opened.append(Terminal(port, columns=400))
        opened[-1].read_until(IDLE)
        return opened[-1]

    yield open_one
    for each in opened:
        each.child.close(force=True)


def script(port: int, name: str, text: str):
    return tool("shell", "--port", str(port), "-e", text.replace("db.c.", f"db.{name}.").replace('"c"', f'"{name}"'))


@pytest.mark.parametrize("text, code, message, ids", [
    ('begin; db.c.insert({_id: "b"}); db.c.deleteMany({n: 1}); commit {durability: "os"}', 0, "", ["b"]),
    ('.read_concern committed\n.max_staleness 1000\nbegin; db.c.findOne(); db.c.put("b", {}); commit', 0, "", ["a", "b"]),
    (".read_concern committed\n.max_staleness 1000\nbegin read only; db.c.count(); commit", 0, "", ["a"]),
    (".read_concern linearizable\nbegin read only; db.c.count(); commit", 2, "linearizable", ["a"]),
    ('BEGIN {txn: 7}; DELETE {collection: "c", key: "a", txn: 7}; db.c.put("b", {}); COMMIT {txn: 7}', 0, "", ["b"]),
    ('begin; DELETE {collection: "c", key: "a"}; show collections; ping; abort; db.c.put("b", {})', 0, "", ["a", "b"]),
    ('begin; db.c.delete("a")', 1, "nothing is committed", ["a"]),
    ('begin; db.c.delete("a"); exit; commit', 1, "nothing is committed", ["a"]),
    ('begin; db.c.put("b", {}); db.c.insert({_id: "a"}); commit', 4, "nothing is committed", ["a"]),
    ('begin; db.c.put("b", {}); CREATE {collection: "c", data: {_id: "a"}}; commit', 4, "nothing is committed", ["a"]),
    ('begin; db.c.put("b", {}); db.c.get("x"); commit', 3, "nothing is committed", ["a"]),
    ("begin; db.c.drop(); commit", 1, "DROP_COLLECTION", ["a"]),
    ('begin; db.c.delete("a", {w: 1}); commit', 2, "'w'", ["a"]),
    ('begin read only; db.c.delete("a"); commit', 2, "read-only", ["a"]),
    ('begin; db.c.delete("a"); begin; commit', 2, "already begun", ["a"]),
    ('begin; DELETE {collection: "c", key: "a", txn: 7}; commit', 2, "the number 1", ["a"]),
    ('DELETE {collection: "c", key: "a", txn: 1}', 2, "no transaction", ["a"]),
    ("commit", 2, "no transaction", ["a"]),
    ('db.c.delete("a"); begin readonly', 2, "begin read only", ["a"]),
    ('begin; db.c.delete("a"); commit {durabilty: "os"}', 2, "did you mean durability", ["a"]),
], ids=itertools.count())
def test_a_script(node, link, name, text, code, message, ids):
    ran = script(node.port, name, text)
    assert (ran.returncode, link.ids(name)) == (code, ids) and message in ran.stderr, ran


def test_every_kind_of_read_sees_the_writes(node, link, name):
    reads = 'db.c.count(); db.c.distinct("n"); db.c.aggregate([{$count: "n"}]); db.c.find({n: 2}); db.c.findOne({n: 2}); db.c.get("b")'
    ran = script(node.port, name, f'begin; db.c.put("b", {{n: 2}}); {reads}; QUERY {{collection: "c", skip: 1}}; commit')
    _, count, values, row, *documents, result = map(json.loads, ran.stdout.splitlines())
    assert (count, values, row["n"], [each["_id"] for each in documents], result) == (2, [1, 2], 2, ["b"] * 4, {"written": 1})


def test_the_prompt_shows_the_state_and_a_conflict_names_the_document(node, link, name, prompt):
    link.put(name, "teapot", n=1)
    shell = prompt(node.port)
    shell.run("begin read only", r"default \(read only\)> ")
    shell.run("abort")
    shell.run("begin", OPEN)
    shell.run(f'db.{name}.get("missing")', OPEN)
    shell.run(f'db.{name}.update("teapot", {{$inc: {{n: 1}}}})', OPEN)
    link.put(name, "teapot", n=5)
    shown = shell.run("commit")
    assert "TRANSACTION_CONFLICT" in shown and "teapot" in shown and name in shown
    shell.run(f'begin; db.{name}.delete("a")', OPEN)
    assert shell.close() == 0 and "nothing is committed" in shell.text
    assert link.ids(name) == ["a", "teapot"]


@pytest.mark.parametrize("statements", [["begin", "db.c.insert({n: })"], ["begin", "db.c.find({$bad: 1})"], ["begin {bad: 1}"],
                                        ["begin", 'db.c.get("missing"); db.c.insert({})']])
def test_the_rest_of_a_pasted_block_does_not_run_after_a_failure(node, link, name, prompt, statements):
    shell = prompt(node.port)
    for statement in statements:
        shell.run(statement, ABORTED if statement == statements[-1] else OPEN)
    assert "until you type abort" in shell.run(f'db.{name}.delete("a")', ABORTED)
    assert "nothing is committed" in shell.run("commit")
    assert link.ids(name) == ["a"]


def test_a_statement_is_not_sent_again_after_a_restart(make_node, prompt):
    port, = free_ports(1)
    node = make_node("node", "--port", str(port)).start()
    shell = prompt(port)
    shell.run('begin; db.c.put("a", {})', OPEN)
    node.kill()
    node.start()
    assert "connection lost" in shell.run('db.c.put("b", {})', ABORTED)
    shell.run("ping", ABORTED)
    shell.run('db.c.put("c", {})', ABORTED)
    shell.run('abort; db.c.put("d", {})')
    with Link(node) as link:
        assert link.ids("c") == ["d"]


def test_begin_finds_the_leader_and_statements_do_not_follow_it(cluster, prompt):
    nodes = cluster(3, "--transaction-timeout", "10m")
    shell = prompt(nodes[1].port)
    shell.run('begin; db.c.put("a", {})', OPEN, within=60)
    nodes.switchover()
    shell.run('db.c.put("b", {}); commit', f"{IDLE}|{ABORTED}", within=60)
    shell.run("abort")
    shell.run('begin; db.c.put("c", {}); commit', within=60)
    with Link(nodes.wait_leader()) as link:
        assert link.ids("c") == ["c"]


def relay_until_commit(listener: socket.socket, node, forwards_commit: bool):
    """Relays two connections. The first breaks at COMMIT, before or after the node has executed it."""
    for breaks in (True, False):
        client, _ = listener.accept()
        with client, client.makefile("rb") as requests, node.wire() as server:
            while header := requests.read(wire.HEADER.size):
                _, _, kind, _, length = wire.HEADER.unpack(header)
                request = header + requests.read(length)
                is_last = breaks and kind == wire.COMMIT
                if forwards_commit or not is_last:
                    server.raw(request)
                    header = server.exactly(wire.HEADER.size)
                    response = header + server.exactly(wire.HEADER.unpack(header)[4])
                if is_last:
                    break
                client.sendall(response)


@pytest.mark.parametrize("forwards_commit, code, n", [(True, 0, 2), (False, 5, 1)])
def test_a_commit_without_a_response_is_resolved(node, link, name, forwards_commit, code, n):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=relay_until_commit, args=(listener, node, forwards_commit), daemon=True).start()
        ran = script(listener.getsockname()[1], name, 'begin; db.c.update("a", {$inc: {n: 1}}); commit')
    assert (ran.returncode, link.get(name, "a")["n"]) == (code, n), ran
    assert ran.stdout.endswith('{"written": 1}\n') if forwards_commit else "TRANSACTION_LOST" in ran.stderr


def test_the_manual_prints_what_it_shows(make_node, tmp_path):
    node = make_node("node", "--http-port", "0").start()
    examples = blocks("docs/using/transactions.md")
    assert {block.language for block in examples if block.output} == {"python", "js", "sh"}
    for block in examples:
        shown = run(block, node, tmp_path)
        assert matches(block.output, shown), shown
