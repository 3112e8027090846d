"""The tools follow a database to another cluster."""
import json
import socketserver
import struct
import subprocess
import threading
from pathlib import Path

import msgpack
import pytest

from rig import wire
from rig.directory import names
from rig.moves import Steps, address, move
from rig.node import BINARY, environment, tool, tool_ok
from rig.waiting import wait_until

ORDERS = {"database": "shop", "collection": "orders"}
INCREMENT = "db.orders.update(1, {$inc: {n: 1}})"


class Running:
    """A tool for the database `shop` that reads a pipe and writes to files."""

    def __init__(self, folder: Path, node, *command: str):
        self.output, self.errors = folder / f"{command[0]}.out", folder / f"{command[0]}.err"
        with open(self.output, "w") as output, open(self.errors, "w") as errors:
            self.process = subprocess.Popen([str(BINARY), *command, *at(node)], stdin=subprocess.PIPE, stdout=output, stderr=errors,
                                            text=True, env=environment(None))

    def feed(self, text: str) -> None:
        self.process.stdin.write(text + "\n")
        self.process.stdin.flush()

    def values(self, count: int) -> list:
        """Waits for so many lines."""
        wait_until(lambda: self.output.read_text().count("\n") >= count, self.errors.read_text)
        return [json.loads(line) for line in self.output.read_text().splitlines()]

    def finish(self) -> int:
        self.process.stdin.close()
        return self.process.wait(60)


class Redirecting(socketserver.StreamRequestHandler):
    """A mock node that names itself as the owner of `shop`."""

    def handle(self) -> None:
        while header := self.rfile.read(12):
            self.rfile.read(struct.unpack(">I", header[8:])[0])
            kind, value = wire.SUCCESS, {"version": self.server.version, "features": ["import"]}
            if header[5] != wire.CONNECT:
                self.server.redirects += 1
                kind, value = wire.ERROR, {"code": "MOVED", "error": "elsewhere", "database": "shop", "cluster": [address(self.server)], "generation": 0}
            payload = msgpack.packb(value)
            self.wfile.write(header[:5] + struct.pack(">BHI", kind, 0, len(payload)) + payload)


@pytest.fixture
def circle():
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Redirecting) as server:
        server.port, server.redirects, server.version = server.server_address[1], 0, "1.1.0"
        threading.Thread(target=server.serve_forever).start()
        yield server
        server.shutdown()


@pytest.fixture
def start(tmp_path):
    started = []

    def run(node, *command: str) -> Running:
        started.append(Running(tmp_path, node, *command))
        return started[-1]
    yield run
    for each in started:
        each.process.kill()
        each.process.wait()


@pytest.fixture
def pair(make_node):
    source, target = make_node("source").start(), make_node("target").start()
    ask(source, wire.BATCH_WRITE, documents=[{"_id": number, "n": 0} for number in range(10)])
    return source, target


def at(node) -> tuple[str, ...]:
    return "--database", "shop", "--port", str(node.port)


def ask(node, kind: int, /, **fields):
    with node.wire() as link:
        return link.ok(kind, ORDERS | fields)


def count(node, **fields) -> int:
    return ask(node, wire.COUNT, **fields)["count"]


def shell(node, *statements: str) -> subprocess.CompletedProcess:
    return tool("shell", *at(node), *(word for statement in statements for word in ("-e", statement)))


def test_the_shell_follows_there_and_back_and_remembers_the_owner(pair, start):
    source, target = pair
    running = start(source, "shell")
    for number, (old, new) in enumerate([(source, target), (target, source), (source, target)], 1):
        move(old, new)
        running.feed(INCREMENT)
        running.values(number)
    source.kill()
    running.feed("db.orders.find({_id: 1})")
    assert running.values(4)[-1]["n"] == 3 and running.finish() == 0


def test_a_write_follows_to_the_leader_of_a_cluster(pair, cluster):
    source, nodes = pair[0], cluster(3)
    move(source, nodes.wait_leader())
    nodes.switchover()
    for statements in ([INCREMENT], ["begin", INCREMENT, "commit"]):
        done = shell(source, *statements)
        assert done.returncode == 0, done.stderr
    assert ask(nodes.wait_leader(), wire.READ, key=1)["n"] == 2


def test_a_redirect_of_generation_0_is_followed_and_remembered(pair, start):
    source, target = pair
    Steps(source, target).copy()
    with target.wire() as link:
        refusal = link.ask(wire.COUNT, ORDERS).value
    assert refusal["generation"] == 0 and "lsn" not in refusal
    watch, running = start(target, "watch", "--count", "2"), start(target, "shell")
    wait_until(lambda: source.status()["subscriptions"] == 1)
    running.feed(INCREMENT)
    running.values(1)
    target.kill()
    running.feed(INCREMENT)
    assert running.finish() == 0 and len(watch.values(2)) == 2
    assert ask(source, wire.READ, key=1)["n"] == 2


def test_a_transaction_runs_on_one_cluster(pair):
    source, target = pair
    ask(source, wire.CREATE, database="other", data={"_id": 1, "n": 0})
    move(source, target)
    assert shell(source, "begin", INCREMENT, INCREMENT, "commit").returncode == 0
    for first, second in (("shop", "other"), ("other", "shop")):
        refused = shell(source, "begin", f"use {first}", INCREMENT, f"use {second}", "db.orders.insert({})", "commit")
        assert refused.returncode == 1 and f"cannot span clusters: '{first}' and '{second}'" in refused.stderr
    move(source, target, database="other")
    assert shell(source, "begin", INCREMENT, "use other", INCREMENT, "commit").returncode == 0
    assert [ask(target, wire.READ, database=name, key=1)["n"] for name in ("shop", "other")] == [3, 1]


def test_a_rename_needs_both_databases_on_one_cluster(pair):
    source, target = pair
    ask(source, wire.CREATE, database="other", data={"_id": 1})
    move(source, target)
    swap = 'db.renameDatabase("other", {swap: true})'
    assert "cannot span clusters: 'shop' and 'other'" in shell(source, swap).stderr
    move(source, target, database="other")
    assert shell(source, swap).returncode == 0 and count(target, database="other") == 10


def test_a_transaction_that_a_move_interrupts_commits_nothing(pair, start):
    source, target = pair
    running = start(source, "shell")
    running.feed(f"begin\n{INCREMENT}")
    running.values(1)
    move(source, target)
    running.feed(f"{INCREMENT}\ncommit")
    assert running.finish() == 1 and "has moved to" in running.errors.read_text()
    assert ask(target, wire.READ, key=1)["n"] == 0


def test_watch_prints_every_event_once_and_resumes_from_an_old_token(pair, start):
    source, target = pair
    watch = start(source, "watch", "orders", "--count", "3")
    wait_until(lambda: source.status()["subscriptions"] == 1)
    ask(source, wire.CREATE, data={"_id": "a"})
    for key, old, new in (("b", source, target), ("c", target, source)):
        move(old, new)
        ask(new, wire.CREATE, data={"_id": key})
    events = watch.values(3)
    assert [event["documentKey"]["_id"] for event in events] == ["a", "b", "c"]
    resumed = tool_ok("watch", "orders", *at(target), "--count", "2", "--resume", events[0]["resume_token"])
    assert [json.loads(line)["documentKey"]["_id"] for line in resumed.stdout.splitlines()] == ["b", "c"]


@pytest.mark.parametrize("mode", ["insert", "upsert"])
def test_an_import_during_moves_writes_every_record_once(pair, start, mode):
    source, target = pair
    load, sent = start(source, "import", "loaded", "-", "--format", "jsonl", "--mode", mode), 0

    def feed() -> None:
        nonlocal sent
        # Only the importer's own ids keep a repeated insert from being stored twice.
        load.feed("\n".join(json.dumps({"n": n, "pad": "x" * 100} | ({"_id": n} if mode == "upsert" else {})) for n in range(sent, sent + 2000)))
        sent += 2000
    for old, new in ((source, target), (target, source), (source, target)):
        before = count(old, collection="loaded")
        feed()
        wait_until(lambda old=old, before=before: count(old, collection="loaded") > before, load.errors.read_text)
        mover = subprocess.Popen([str(BINARY), "move", "shop", "--host", address(old), "--to", address(new)], env=environment(None))
        for _ in range(10):
            feed()
        assert mover.wait(60) == 0
    feed()
    assert load.finish() == 0, load.errors.read_text()
    exported = tool_ok("export", "loaded", "-", "--format", "jsonl", *at(source)).stdout
    assert sorted(json.loads(line)["n"] for line in exported.splitlines()) == list(range(sent))


def test_an_import_replaces_a_moved_collection_and_builds_its_index(pair, tmp_path):
    source, target = pair
    move(source, target)
    (tmp_path / "new.jsonl").write_text('{"n": 1}\n{"n": 2}\n')
    tool_ok("import", "orders", str(tmp_path / "new.jsonl"), "--drop-collection", "--index", "n", "--retry-for", "0", *at(source))
    assert count(target) == 2 and [["n", 1]] in [index["keys"] for index in ask(target, wire.LIST_INDEXES)["indexes"]]


def test_an_export_that_a_move_overtakes_is_complete(pair):
    source, target = pair
    for first in range(10, 20_010, 1000):
        ask(source, wire.BATCH_WRITE, documents=[{"_id": number, "pad": "x" * 300} for number in range(first, first + 1000)])
    with subprocess.Popen([str(BINARY), "export", "orders", "-", "--format", "jsonl", *at(source)], stdout=subprocess.PIPE,
                          env=environment(None)) as export:
        # The full pipe holds the export in the middle of its stream.
        lines = [export.stdout.readline()]
        move(source, target)
        lines += export.stdout.readlines()
    assert export.returncode == 0 and [json.loads(line)["_id"] for line in lines] == list(range(20_010))


def test_backup_and_restore_of_one_database_use_its_owner(pair, tmp_path):
    source, target = pair
    move(source, target)
    ask(target, wire.CREATE, data={"_id": "new"})
    name = json.loads(tool_ok("backup", "create", str(tmp_path / "backups"), "--json", *at(source)).stdout)["name"]
    tool_ok("backup", "restore", str(tmp_path / "backups"), name, "--collection", "orders", "--into", "again", *at(source))
    assert count(target, collection="again") == 11


def test_an_owner_that_cannot_be_reached_is_named(pair):
    source, target = pair
    move(source, target)
    target.kill()
    for command in (("shell", "-e", INCREMENT), ("export", "orders", "-", "--format", "jsonl"), ("watch",)):
        failed = tool(*command, *at(source))
        assert failed.returncode == 5 and f"cannot connect to {address(target)}" in failed.stderr


@pytest.mark.parametrize("command", [("shell", "-e", INCREMENT, "--timeout", "1"), ("watch", "--timeout", "6"),
                                     ("import", "orders", "one.jsonl", "--retry-for", "1", "--connections", "1")], ids=lambda command: command[0])
def test_a_circle_of_redirects_ends_with_moved_at_the_time_limit(circle, command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("one.jsonl").write_text('{"n": 1}\n')
    failed = tool(*command, *at(circle))
    assert failed.returncode == 1 and "MOVED" in failed.stderr and 2 <= circle.redirects <= 40


def test_the_tools_create_and_find_databases_on_any_cluster(directory, tmp_path):
    first, second = directory.join("ab")
    records, backups = tmp_path / "records.jsonl", str(tmp_path / "backups")
    records.write_text('{"_id": 1}\n')

    def run(database: str, *command: str) -> str:
        done = tool(*command, "--database", database, "--port", str(first.port))
        assert done.returncode == 0, done.stderr
        return done.stdout
    # New databases alternate, so one of each two is redirected.
    for name in ("typed1", "typed2"):
        run(name, "shell", "-e", "begin", "-e", "db.c.insert({_id: 1})", "-e", "commit")
    for name in ("loaded1", "loaded2"):
        run(name, "import", "c", str(records))
    # A restore goes to the cluster of its original, whichever has fewer databases, and can be swapped in.
    for name in ("loaded1", "loaded2"):
        run(name, "backup", "create", backups + name, "--name", "only")
    for name in ("loaded2", "loaded1"):
        run(name, "backup", "restore", backups + name, "only", "--into", copy := name.replace("loaded", "restored"))
        run(copy, "shell", "-e", f'db.renameDatabase("{name}", {{swap: true}})')
    assert [sorted(name[:-1] for name in names(node)) for node in (first, second)] == [["loaded", "restored", "typed"]] * 2
    for name in names(second):
        assert json.loads(run(name, "export", "c", "-", "--format", "jsonl"))["_id"] == 1


def test_the_shell_creates_a_new_second_database_beside_the_first(directory):
    first, second = directory.join("ab")
    for node, name in ((first, "far"), (second, "shop")):
        ask(node, wire.CREATE, database="default", data={"_id": 1, "n": 0})
        ask(node, wire.RENAME_COLLECTION, database="default", to="orders", to_database=name)

    def write_both(other: str) -> subprocess.CompletedProcess:
        return shell(first, "begin", INCREMENT, f"use {other}", "db.orders.insert({})", "commit")
    assert "cannot span clusters: 'shop' and 'far'" in write_both("far").stderr
    assert "MOVED" in shell(first, 'db.renameDatabase("far", {swap: true})').stderr
    assert write_both("ledger").returncode == 0
    assert shell(first, 'db.renameDatabase("store")').returncode == 0
    assert (names(first), names(second)) == ({"far"}, {"ledger", "store"})


def test_a_node_before_the_oldest_release_gets_no_request(circle):
    circle.version = "1.0.0"
    ran = tool("shell", *at(circle), "-e", "db.items.count()")
    assert ran.returncode != 0 and "has version 1.0.0, and this client needs 1.1.0" in ran.stderr, ran
    assert circle.redirects == 0
