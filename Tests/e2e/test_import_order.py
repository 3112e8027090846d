"""`nexadb import` with repeated ids and lost responses, and what it leaves unchanged when it fails."""
import contextlib
import gzip
import json
import socket
import subprocess
import threading
from collections import Counter
from pathlib import Path

import msgpack
import pytest

from rig import wire
from rig.node import BINARY, environment
from rig.plain import PlainClient
from rig.transfer import channels, dump, load, summary


def versions(file, ids, count, **more):
    file.write_text("".join(json.dumps({"_id": f"k{n}", "v": v, **more}) + "\n" for v in range(count) for n in range(ids)))
    return file


LOSE: str = "lose"


class Proxy:
    """Forwards to a node. `hook(request)` sees each CHANNEL_WRITE. True has it refused, and LOSE loses its response."""

    def __init__(self, node, hook):
        self.node, self.hook = node, hook
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.forward, args=(self.listener.accept()[0],), daemon=True).start()

    def forward(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.node.port)) as far:
            requests, responses = near.makefile("rb"), far.makefile("rb")
            while len(head := requests.read(12)) == 12:
                payload = requests.read(int.from_bytes(head[8:], "big"))
                verdict = head[5] == wire.CHANNEL_WRITE and self.hook(msgpack.unpackb(payload))
                if verdict is True:
                    near.sendall(wire.request(wire.ERROR, {"code": "OVERLOADED", "error": "busy"}))
                    continue
                far.sendall(head + payload)
                head = responses.read(12)
                if verdict == LOSE:
                    return near.shutdown(socket.SHUT_RDWR)
                near.sendall(head + responses.read(int.from_bytes(head[8:], "big")))


@contextlib.contextmanager
def proxy(node, hook):
    way = Proxy(node, hook)
    with way.listener:
        yield way


def is_first(request: dict) -> bool:
    return request["name"].endswith(".0") and request["sequence"] == 1


def refusing_first_part_once():
    attempts = []

    def hook(request):
        attempts.append(is_first(request))
        return is_first(request) and attempts.count(True) == 1
    return hook


@pytest.mark.parametrize("mode, winner, rejected", [("upsert", 9, 0), ("replace", 9, 0), ("insert", 0, 450)])
def test_records_with_one_id_are_written_in_order_although_the_first_is_resent(node, name, tmp_path, mode, winner, rejected):
    file = versions(tmp_path / "in.jsonl", 50, 10)
    with proxy(node, refusing_first_part_once()) as way:
        result = summary(way, name, file, "--mode", mode, "--batch-size", 30, "--on-error", "continue", code=min(rejected, 1))
    assert (result["written"], result["rejected"]) == (500 - rejected, rejected)
    assert [d["v"] for d in dump(node, name)] == [winner] * 50


def test_the_parts_of_a_large_batch_keep_their_order(node, name, tmp_path):
    file = versions(tmp_path / "in.jsonl", 1, 2, text="x" * 1_200_000)
    with proxy(node, refusing_first_part_once()) as way:
        load(way, name, file, "--mode", "replace", "--batch-bytes", 8 << 20)
    assert [d["v"] for d in dump(node, name)] == [1]


def test_batches_without_a_common_id_do_not_wait_for_each_other(node, name, tmp_path):
    file, seen = versions(tmp_path / "in.jsonl", 100, 1), set()

    def refuse_first_until_last_came(request):
        seen.add(request["name"])
        return is_first(request) and len(seen) < 4

    with proxy(node, refuse_first_until_last_came) as way:
        assert summary(way, name, file, "--mode", "upsert", "--batch-size", 10, "--retry-for", 20)["written"] == 100


def test_lost_responses_change_neither_the_counts_nor_the_rejects(node, name, tmp_path):
    file, rejects, attempts = tmp_path / "in.jsonl", tmp_path / "bad.jsonl", Counter()
    lines = [json.dumps({"_id": 0, "n": n} if n % 7 == 0 else {"n": n}) for n in range(100)]
    file.write_text("\n".join(lines))

    def lose_each_first_response(request):
        key = request["name"], request["sequence"], len(request["documents"])
        attempts[key] += 1
        return attempts[key] == 1 and LOSE

    with proxy(node, lose_each_first_response) as way:
        result = summary(way, name, file, "--batch-size", 10, "--rejects", rejects, code=1)
    assert (result["state"], result["written"], result["rejected"]) == ("complete", 86, 14)
    assert rejects.read_text().splitlines() == lines[7::7]
    assert sorted(d["n"] for d in dump(node, name)) == [n for n in range(100) if n % 7 or n == 0]
    assert channels(node, name) == []


def cut_off(node, file: Path, *options: object) -> None:
    """Imports an array without an end. The checkpoint is as a kill leaves it: the last one before the last batch."""
    state, saved = Path(f"{file}.import-state"), []
    with proxy(node, lambda _: saved.append(state.read_text())) as way:
        load(way, *options, code=2)
    state.write_text(saved[-1])


def unfinished(file: Path, records: list) -> Path:
    file.write_text("[" + ",\n".join(map(json.dumps, records)) + " oops")
    return file


@pytest.mark.parametrize("connections", [1, 3, 4])
def test_a_resumed_import_writes_no_committed_batch_again(node, name, tmp_path, connections):
    file = unfinished(tmp_path / "in.json", [{"_id": "a", "v": 0}, {"_id": "a", "v": 1}, {"_id": "b", "v": 0}])
    options = [name, file, "--mode", "replace", "--batch-size", 1]
    cut_off(node, file, *options)
    with PlainClient(node.port) as client:
        client.update(name, "b", {"v": 7})
    assert summary(node, *options, "--connections", connections, code=2)["written"] == 3
    assert dump(node, name) == [{"_id": "a", "v": 1}, {"_id": "b", "v": 7}]


def test_a_resumed_import_reports_what_was_rejected_in_committed_batches(node, name, tmp_path):
    file, rejects = unfinished(tmp_path / "in.json", [{"_id": "a"}, 5, {"_id": "a", "n": 1}, {"_id": "b"}]), tmp_path / "bad.json"
    options = [name, file, "--rejects", rejects]
    cut_off(node, file, *options)
    result = summary(node, *options, code=2)
    assert (result["written"], result["rejected"]) == (2, 2)
    assert rejects.read_text() == '5\n{"_id": "a", "n": 1}\n' and dump(node, name) == [{"_id": "a"}, {"_id": "b"}]


def test_the_last_record_wins_when_an_import_stops_between_records_with_one_id(node, name, tmp_path):
    options = [name, versions(tmp_path / "in.jsonl", 1, 3), "--mode", "upsert", "--batch-size", 1]
    with proxy(node, lambda request: request["source_offset"] == "4") as way:
        assert summary(way, *options, "--retry-for", 0, code=5)["written"] == 2
    assert summary(node, *options, "--connections", 2)["written"] == 3
    assert dump(node, name) == [{"_id": "k0", "v": 2}] and channels(node, name) == []


def test_a_refused_record_does_not_stop_the_waiting_batches_before_it(node, name, tmp_path):
    file = versions(tmp_path / "in.jsonl", 1, 20)
    file.write_text(file.read_text() + "oops\n")
    assert summary(node, name, file, "--mode", "upsert", "--batch-size", 1, code=1)["written"] == 20
    assert dump(node, name) == [{"_id": "k0", "v": 19}]


# Checks before the first change

GOOD = b"".join(b'{"n": %d}\n' % n for n in range(700))
OLD = [{"_id": "old"}]


@pytest.fixture
def filled(node, name):
    with PlainClient(node.port) as client:
        client.create(name, OLD[0])
    return name


@pytest.mark.parametrize("content, options, code, cause", [
    (GOOD + b"oops\n", [], 1, "record 701"),
    (b"oops\n", ["--on-error", "continue"], 1, "without rejected records"),
    (b"", [], 2, "has no records"),
    (gzip.compress(GOOD * 20)[:-4], [], 2, "truncated"),
    (GOOD, ["--id-field", "typo"], 1, "'typo'"),
    (GOOD, ["--index", "n,n"], 2, "names a field twice"),
    (GOOD, ["--vector-index", "v:cosinus:3"], 2, "'metric'"),
    (GOOD, ["--vector-index", "v"], 2, "'dimensions' is missing"),
], ids=["late fault", "all refused", "empty", "truncated", "id field", "index", "metric", "dimensions"])
def test_a_collection_is_not_dropped_for_unusable_input(node, filled, tmp_path, content, options, code, cause):
    file = tmp_path / "in.jsonl"
    file.write_bytes(content)
    assert cause in load(node, filled, file, "--drop-collection", *options, code=code).stderr
    assert dump(node, filled) == OLD and list(tmp_path.iterdir()) == [file]


def test_a_pipe_replaces_a_collection_only_if_it_is_valid(node, filled, tmp_path):
    def pipe(content):
        return subprocess.run(
            [str(BINARY), "import", "--port", str(node.port), filled, "-", "--format", "jsonl", "--drop-collection"],
            input=content, capture_output=True, timeout=60, env=environment({"TMPDIR": str(tmp_path)}))

    # More than is read before the import begins.
    content = b"".join(b'{"n": %d, "text": "%s"}\n' % (n, b"x" * 1000) for n in range(1200))
    refused = pipe(content + b"oops\n")
    assert refused.returncode == 1 and b"was not replaced" in refused.stderr and dump(node, filled) == OLD
    assert pipe(content).returncode == 0
    assert [d["n"] for d in dump(node, filled)] == list(range(1200)) and not list(tmp_path.iterdir())


def test_an_empty_input_is_accepted_where_no_document_is_lost(node, name, tmp_path):
    (tmp_path / "in.jsonl").touch()
    assert summary(node, name, tmp_path / "in.jsonl", "--drop-collection")["state"] == "complete"


def test_a_restart_that_writes_nothing_keeps_the_earlier_position(node, name, tmp_path):
    file, state = tmp_path / "in.jsonl", tmp_path / "in.jsonl.import-state"
    file.write_bytes(GOOD + b"oops\n")
    load(node, name, file, code=1)
    before = state.read_text()
    load(node, name, file, "--restart", "--id-field", "typo", code=1)
    assert state.read_text() == before
