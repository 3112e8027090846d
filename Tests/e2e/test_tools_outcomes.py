"""A tool exits with 0 only if it did all that was asked, and a failed run keeps the old data."""
import csv
import io
import json
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import msgpack
import pytest

from rig import wire, wire_format
from rig.backups import backup, content, fill, made
from rig.certificates import Authority, options
from rig.differential.mongodb import encode
from rig.node import BINARY, Node, environment, tool
from rig.plain import PlainClient
from rig.transfer import Running, dump, indexes, insert, load, summary, written
from rig.waiting import wait_until

OLD: list[dict] = [{"_id": "old"}]
# An import from a pipe waits for 64 KiB and for whole batches.
BATCH: str = "".join(json.dumps({"n": n, "pad": "x" * 150}) + "\n" for n in range(500))


def shell(node: Node, *statements: str, mode: str = "jsonl", env: dict | None = None) -> subprocess.CompletedProcess:
    return tool("shell", "--port", str(node.port), "--mode", mode, "-e", "\n".join(statements), env=env)


def staged(node: Node) -> list[str]:
    with PlainClient(node.port) as client:
        return [name for name in client.call(wire.LIST_COLLECTIONS, {})["collections"] if name.startswith("nexadb_importing_")]


def write_dump(directory: Path, documents: list[dict], index: dict) -> Path:
    (directory / "c.metadata.json").write_text(json.dumps({"indexes": [{"name": "i", **index}]}))
    return written(directory / "c.bson", b"".join(map(encode, documents)))


@pytest.fixture
def filled(node: Node, name: str) -> str:
    insert(node, name, OLD)
    return name


# Replacing a collection


@pytest.mark.parametrize("text, more, code", [
    ('{"vector": [1, 2]}\n{"vector": [1, 2, 3]}\n', [], 1),
    ('{"n": 1}\noops\n', ["--on-error", "continue"], 1),
    ('{"n": 1}\n', ["--write-concern", 3], 2),
], ids=["vector", "skipped record", "write concern"])
def test_a_failed_replacement_changes_nothing(node, filled, tmp_path, text, more, code):
    file = written(tmp_path / "in.jsonl", text.encode())
    result = summary(node, filled, file, "--drop-collection", *more, code=code)
    assert (result["state"], result["written"], result["resumable"]) == ("failed", 0, False)
    assert dump(node, filled) == OLD and staged(node) == [] and list(tmp_path.iterdir()) == [file]


def test_a_replacement_appears_with_its_indexes(node, filled, tmp_path):
    file = written(tmp_path / "in.jsonl", b'{"_id": "new", "n": 1}\n')
    result = summary(node, filled, file, "--drop-collection", "--index", "n")
    assert (result["state"], result["written"], result["resumable"]) == ("complete", 1, False)
    assert dump(node, filled) == [{"_id": "new", "n": 1}] and list(indexes(node, filled)) == ["n_1"]
    with node.wire() as link:
        assert link.ok(wire.LIST_CHANNELS, collection=filled)["channels"] == []
    assert staged(node) == [] and list(tmp_path.iterdir()) == [file]


def half_done(node: Node, name: str, *more: object) -> Running:
    """A replacement from a pipe that has written `BATCH`, and waits for more."""
    running = Running(node, name, "-", "--format", "jsonl", "--drop-collection", *more, stdin=subprocess.PIPE)
    running.process.stdin.write(BATCH)
    running.process.stdin.flush()
    wait_until(lambda: [len(dump(node, each)) for each in staged(node)] == [500], "the first batch")
    return running


@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGKILL], ids=["interrupted", "killed"])
def test_a_stopped_replacement_keeps_the_old_documents_and_resumes(node, filled, tmp_path, stop):
    state = ["--state", tmp_path / "state"]
    first = half_done(node, filled, *state)
    first.process.send_signal(stop)
    assert first.process.wait(60) != 0 and dump(node, filled) == OLD
    first.wait()

    def resume(*more: str) -> subprocess.CompletedProcess:
        return subprocess.run([BINARY, "import", "--port", str(node.port), filled, "-", "--format", "jsonl", *state, *more],
                              input=BATCH * 2, text=True, capture_output=True, timeout=60, env=environment())

    assert "--drop-collection is not what it was" in resume().stderr
    assert resume("--drop-collection").returncode == 0
    assert [each["n"] for each in dump(node, filled)] == [*range(500)] * 2 and staged(node) == []


def test_of_two_replacements_the_overtaken_one_fails(node, filled, tmp_path):
    first = half_done(node, filled)
    load(node, filled, written(tmp_path / "in.jsonl", b'{"_id": "second"}\n'), "--drop-collection")
    assert staged(node) == []
    first.process.stdin.write(BATCH)
    code, _, said = first.wait()
    assert code == 1 and "has written 1000 documents, but the collection has 500" in said
    assert dump(node, filled) == [{"_id": "second"}] and staged(node) == []


@pytest.mark.parametrize("mode", ["upsert", "replace"])
def test_an_overtaken_replacement_fails_although_its_first_keys_recur(node, filled, tmp_path, mode):
    first = Running(node, filled, "-", "--format", "jsonl", "--drop-collection", "--mode", mode, "--connections", 1, stdin=subprocess.PIPE)
    rows = [json.dumps({"_id": n, "pad": "x" * 150}) + "\n" for n in range(1_000)]
    first.process.stdin.write("".join(rows))
    first.process.stdin.flush()
    wait_until(lambda: [len(dump(node, each)) for each in staged(node)] == [1_000], "the first batches")
    summary(node, filled, written(tmp_path / "in.jsonl", b"oops\n"), "--drop-collection", code=1)
    first.process.stdin.write("".join(rows[:500]))
    code, _, said = first.wait()
    assert code == 1 and "dropped or renamed meanwhile" in said
    assert dump(node, filled) == OLD and staged(node) == []


# Options


@pytest.mark.parametrize("arguments, option", [
    (("ping", "--count", "1", "--count=2"), "--count"), (("ping", "--count", "1", "-qc", "2"), "-c"),
    (("shell", "--mode", "csv", "--format", "json", "-e", "status"), "--format"),
    (("export", "c", "--filter", "{a: 1}", "--filter", "{b: 1}"), "--filter"),
    (("ops", "--timeout", "5", "kill", "1", "--timeout", "6"), "--timeout"), (("bench", "--mix", "ping", "--mix", "get"), "--mix")],
    ids=["attached", "short", "alias", "filter", "nested command", "default command"])
def test_an_option_with_two_values_is_refused(node, arguments, option):
    ran = tool(*arguments, "--port", str(node.port))
    assert ran.returncode == 64 and f"{option} is given more than once" in ran.stderr and ran.stdout == "", ran


def test_options_that_may_repeat(node, filled):
    port = ("--port", str(node.port))
    assert tool("shell", *port, *port, "-e", "status", "-e", f"db.{filled}.count()").returncode == 0
    assert tool("export", filled, *port, "--sort", "-pp").returncode == 0
    printed = tool("serve", "--max-connections", "100", "--max-connections", "200", "--print-config").stdout
    assert [line.split()[-1] for line in printed.splitlines() if line.split()[:1] == ["max-connections"]] == ["200"]


# Dumps

UNIQUE: dict = {"key": {"mail": 1}, "unique": True}
TTL: dict = {"key": {"at": 1}, "expireAfterSeconds": 3600}


@pytest.mark.parametrize("documents, index, code", [
    ([{"mail": "a"}], UNIQUE | {"collation": {"locale": "sv", "strength": 2}}, 1),
    ([{"mail": "a"}, {"mail": "a"}], UNIQUE, 4),
    ([{"at": "2020-01-01T00:00:00Z"}], TTL, 1),
    ([{"at": ["soon", "2999-01-01"]}], TTL, 1),
    ([{"at": "2020-01-01", "kind": 1}], TTL | {"partialFilterExpression": {"kind": 1}}, 1),
], ids=["collation", "duplicates", "expired text", "text in an array", "partial"])
def test_a_dump_that_loses_an_index_fails(node, filled, tmp_path, documents, index, code):
    file = write_dump(tmp_path, documents, index)
    assert "index 'i'" in load(node, filled, file, "--drop-collection", code=code).stderr
    assert dump(node, filled) == OLD and staged(node) == []
    assert summary(node, filled, file, code=code)["not_restored"][0].startswith("index 'i'")
    assert len(dump(node, filled)) == len(documents) + 1 and indexes(node, filled) == {}


def test_a_ttl_index_is_restored_where_it_expires_what_mongodb_does(node, filled, tmp_path):
    old = msgpack.Timestamp.from_datetime(datetime(2020, 1, 1, tzinfo=UTC))
    documents = [{"_id": "date", "at": old, "kind": 1}, {"_id": "other", "at": "2020-01-01", "kind": 2},
                 {"_id": "word", "at": "never", "kind": 1}]
    load(node, filled, write_dump(tmp_path, documents, TTL | {"partialFilterExpression": {"kind": 1}}), "--drop-collection")
    assert dump(node, filled) == documents[1:] and indexes(node, filled)["i"]["expire_after"] == 3600


def test_a_dry_run_fails_for_an_index_that_would_be_lost(node, name, tmp_path):
    load(node, name, write_dump(tmp_path, [{"a": 1}], {"key": {"a": "hashed"}}), "--dry-run", code=1)


# The shell


@pytest.mark.parametrize("mode", ["csv", "csv-raw", "markdown", "box", "line", "json", "jsonl", "export"])
def test_a_field_that_first_occurs_late_is_shown(node, name, mode):
    insert(node, name, [{"_id": n} for n in range(350)] + [{"_id": 350, "late": "found"}])
    ran = tool("export", "--port", str(node.port), name, "--format", "csv") if mode == "export" else shell(node, f"db.{name}.find()", mode=mode)
    assert ran.returncode == 0 and "late" in ran.stdout and "found" in ran.stdout
    if mode in ("csv", "csv-raw", "export"):
        rows = [(row["_id"], row["late"]) for row in csv.DictReader(io.StringIO(ran.stdout))]
        assert rows == [(str(n), "") for n in range(350)] + [("350", "found")]


def test_a_table_that_cannot_be_spooled_fails(node, name, tmp_path):
    insert(node, name, [{"_id": n} for n in range(101)])
    missing = {"TMPDIR": str(tmp_path / "missing")}
    ran = shell(node, f"db.{name}.find()", mode="csv", env=missing)
    assert (ran.returncode, ran.stdout) == (1, "") and "TMPDIR" in ran.stderr
    assert shell(node, f"db.{name}.find().limit(100)", mode="csv", env=missing).returncode == 0


@pytest.mark.parametrize("statement, code", [
    ('db.NAME.insertMany([{_id: "old"}], {atomic: false})', 4),
    ('BATCH_WRITE {collection: "NAME", documents: [{_id: "old"}], atomic: false, ordered: false}', 4),
    ('CREATE {collection: "NAME", data: {_id: "old"}}', 4),
    ('UPDATE {collection: "NAME", key: "missing", updates: {n: 1}}', 3),
    ('DELETE {collection: "NAME", key: "missing"}', 3),
    (".output /dev/full\n.mode line\nshow collections", 1),
], ids=["insertMany", "BATCH_WRITE", "CREATE", "UPDATE", "DELETE", "output"])
def test_a_statement_that_did_not_take_effect_ends_the_script(node, filled, statement, code):
    ran = shell(node, statement.replace("NAME", filled), f'db.{filled}.delete("old")')
    assert ran.returncode == code and dump(node, filled) == OLD, ran


def test_a_write_is_not_retried_once_the_nodes_may_have_forgotten_it(cluster):
    c = cluster(3, "--op-id-window", "1s")
    c.settle(c[0])
    with subprocess.Popen([BINARY, "shell", "--port", str(c[0].port), "--timeout", "120"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, env=environment()) as running:
        running.stdin.write('db.c.insert({_id: "first"})\n')
        running.stdin.flush()
        assert "first" in running.stdout.readline()
        # The shell gives up on a silent leader after more than a second.
        c[0].freeze()
        _, said = running.communicate('db.c.update("first", {$inc: {n: 1}})\n', timeout=150)
    assert running.returncode == 5, said


# Streams


def test_watch_gives_up_on_a_node_that_does_not_open_the_stream():
    def serve(listener: socket.socket) -> None:
        with listener.accept()[0] as peer:
            peer.recv(65536)
            peer.sendall(wire_format.frame(wire.SUCCESS, {"status": "connected", "version": "1.1.0"}))
            while peer.recv(65536):
                pass

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(60)
        pool.submit(serve, listener)
        ran = tool("watch", "--port", str(listener.getsockname()[1]), "--timeout", "6", timeout=25)
    assert ran.returncode == 5 and "timed out" in ran.stderr, ran


# TLS


def test_a_ca_file_alone_turns_tls_on(node, make_node, authority: Authority):
    secured = make_node("secured", *options(authority.sign("node"))).start()
    variable = {"NEXADB_TLS_AUTHORITY": str(authority.ca)}
    for target, code in ((secured, 0), (node, 5)):
        address = f"nexadb://127.0.0.1:{target.port}"
        assert tool("ping", "--port", str(target.port), env=variable).returncode == code
        assert tool("ping", "--port", str(target.port), "--tls-ca", str(authority.ca)).returncode == code
        assert tool("shell", address, "-e", "ping", env=variable).returncode == code
        assert tool("shell", f"{address}?tlsCAFile={authority.ca}", "-e", "ping").returncode == code
    assert "TLS" in tool("promote", f"127.0.0.1:{node.port}", env=variable).stderr


def test_tls_together_with_no_tls_is_an_error(node, authority: Authority):
    address, port, variable = f"nexadb://127.0.0.1:{node.port}", ["--port", str(node.port)], {"NEXADB_TLS_AUTHORITY": str(authority.ca)}
    for arguments, env, code in [
        (["ping", *port], {"NEXADB_TLS": "0"}, 0),
        (["ping", *port], {"NEXADB_TLS": "yes"}, 64),
        (["ping", *port], {"NEXADB_TLS": "0"} | variable, 64),
        (["ping", *port, "--tls-insecure"], {"NEXADB_TLS": "false"}, 64),
        (["promote", f"127.0.0.1:{node.port}"], {"NEXADB_TLS": "0"} | variable, 2),
        (["shell", f"{address}?tls=true"], {"NEXADB_TLS": "0"}, 64),
        (["shell", f"{address}?tls=false"], variable, 64),
        (["shell", f"{address}?tls=false", "--tls"], {}, 64),
    ]:
        assert tool(*arguments, env=env).returncode == code, (arguments, env)


# Backups


def flip(file: Path) -> None:
    data = bytearray(file.read_bytes())
    data[len(data) // 2] ^= 1
    file.write_bytes(data)


def test_damage_in_a_repository_fails_a_backup_and_keeps_the_older_ones(make_node, tmp_path):
    node, repository = make_node().start(), tmp_path / "repository"
    made(repository, node, "--name", "empty")
    fill(node, 500)
    expected = content(node, "docs")
    assert tool("compact", "--port", str(node.port)).returncode == 0
    made(repository, node, "--name", "full")
    flip(max(repository.glob("objects/*/*.sst"), key=lambda path: path.stat().st_size))

    removal = backup("delete", repository, "--keep", 1)
    assert removal.returncode == 1 and "nothing was removed" in removal.stderr
    assert backup("create", repository, "--port", node.port, "--name", "reusing").returncode == 1
    assert sorted(path.stem for path in repository.glob("backups/*")) == ["empty", "full"]

    made(repository, node, "--name", "repaired")
    assert backup("delete", repository, "--keep", 1).returncode == 0
    copy = make_node("copy")
    assert backup("restore", repository, "repaired", copy.data).returncode == 0 and content(copy.start(), "docs") == expected
