"""A query must have the same result however it is run, as in Pebble's metamorphic test.

Each workload is stored in three databases, which queries see with the same documents:

    plain      written once, without indexes
    stored     with older versions and deleted documents in two generations of tables and the memtable
    pending    the older versions; a transaction that is still open has made the changes

One node writes them, and a node for each setting of `--disable-optimizations` opens a copy. The
reference is a collection scan of `plain` without any optimization.
"""
import contextlib
import functools
import random
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import msgpack

from .. import wire
from ..differential import compare
from ..differential.nexadb import READS, cleaned
from ..node import Node, tool
from ..transactions import Requests, Session
from ..waiting import wait_until
from . import work
from .queries import Query
from .workloads import Workload

ALL_ON, ALL_OFF = "off", "all"
NODE_FLAGS = ("--durability", "os", "--request-timeout", "280s", "--transaction-timeout", "280s")
PAGE_COUNT_MAX = 4


@functools.cache
def optimizations() -> list[str]:
    refusal = tool("serve", "--disable-optimizations", "?").stderr
    assert (names := re.search(r"some of ([a-z,-]+)", refusal)), f"the node does not name its optimizations: {refusal}"
    return names[1].split(",")


# Storing

class History(NamedTuple):
    """The documents that a collection begins with, and the writes that lead to the final ones."""
    first: list[dict]
    changes: list[dict]


def neighbor(key: object) -> object:
    if isinstance(key, msgpack.ExtType):
        return key._replace(data=key.data[:-1] + bytes([key.data[-1] ^ 1]))
    if isinstance(key, str):
        return key + "~"
    return key ^ 1 << 20 if type(key) is int else {"near": key}


def history(rng: random.Random, documents: list[dict], indexes: list[dict]) -> History:
    """The writes of one key stay in order."""
    def older_version(key: object) -> dict:
        """The fields of any document. A unique index ends in a string, which is made distinct."""
        other = rng.choice(documents)
        return {**other, **{name: f"{other[name]}{key}" for name in unique if name in other}, "_id": key}

    unique = [list(index["keys"])[-1] for index in indexes if index.get("unique")]
    first, changes, keys = [], [], {repr(document["_id"]) for document in documents}
    share = min(0.6, 300 / (len(documents) or 1))
    for document in documents:
        key = document["_id"]
        older, delete = older_version(key), {"op": "delete", "key": key}
        start, writes = document, []
        if rng.random() < share:
            put, put_older = ({"op": "put", "key": key, "data": each} for each in (document, older))
            start, writes = rng.choice([(None, [put]), (older, [put]), (older, [delete, put]), (document, [put_older, put])])
        first += [start] if start else []
        if rng.random() < share / 2 and repr(doomed := neighbor(key)) not in keys:
            keys.add(repr(doomed))
            first.append(older_version(doomed))
            writes.append({"op": "delete", "key": doomed})
        changes += zip(sorted(rng.random() for _ in writes), writes, strict=True)
    return History(first, [write for _, write in sorted(changes, key=lambda each: each[0])])


def store(node: Node, session: Requests, workloads: list[Workload], histories: list[History]) -> None:
    def write(database: str, collection: str = "c", **parts: list) -> None:
        if any(parts.values()):
            session.ask(wire.BATCH_WRITE, database=database, collection=collection, **parts)

    for number, (workload, past) in enumerate(zip(workloads, histories, strict=True)):
        for variant in ("plain", "stored", "pending"):
            for name, (documents, indexes) in workload.collections.items():
                place = {"database": f"{variant}{number}", "collection": name}
                session.ask(wire.CREATE_COLLECTION, **place)
                for at, index in enumerate(indexes if variant != "plain" else []):
                    # The families also generate definitions that are refused; a hint for one is then refused too.
                    session.link.ask(wire.CREATE_INDEX, {**place, "name": f"i{at}", **index})
                write(**place, documents=past.first if name == "c" and variant != "plain" else documents)
    compaction = session.ask(wire.COMPACT)["operation"]
    wait_until(lambda: session.ask(wire.COMPACT, operation=compaction)["state"] == "done", "the compaction")
    for number, past in enumerate(histories):
        write(f"stored{number}", operations=past.changes[:len(past.changes) // 2])
    # A backup flushes the memtable without a compaction, so the new tables keep their tombstones.
    backup = tool("backup", "create", str(node.data.with_name("backup")), "--port", str(node.port))
    assert backup.returncode == 0, backup.stderr
    for number, past in enumerate(histories):
        write(f"stored{number}", operations=past.changes[len(past.changes) // 2:])


@contextlib.contextmanager
def configurations(directory: Path, workloads: list[Workload], histories: list[History]) -> Iterator[dict[str, Session]]:
    """A connection for each setting. The writer is killed, so that its memtable is recovered from the WAL."""
    with Node(directory / "writer", *NODE_FLAGS) as writer, Session(writer) as session:
        store(writer, session, workloads, histories)
    nodes = {setting: Node(directory / setting, *NODE_FLAGS, "--disable-optimizations", setting) for setting in (ALL_ON, ALL_OFF, *optimizations())}

    def start(node: Node) -> None:
        subprocess.run(["cp", "-a", "--sparse=always", writer.data, node.data], check=True)
        node.start()

    with contextlib.ExitStack() as stack:
        for node in nodes.values():
            stack.callback(node.kill)
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(start, nodes.values()))
        try:
            yield {setting: stack.enter_context(Session(node)) for setting, node in nodes.items()}
        except (wire.Closed, ConnectionError) as error:
            raise AssertionError([f"{setting}: {node.output()[-2000:]}" for setting, node in nodes.items() if not node.answers_ping()]) from error


# Running

class Way(NamedTuple):
    """`fields` are added to the request: its database, and perhaps a transaction and a hint."""
    setting: str
    fields: dict

    def hinted(self, hint: str) -> "Way":
        return Way(self.setting, {**self.fields, "hint": hint})

    def __str__(self) -> str:
        return f"--disable-optimizations {self.setting}, {self.fields}"


def unlimited(operation: dict) -> dict:
    """The operation whose result has every row that this one may choose."""
    if operation["op"] == "aggregate":
        return {**operation, "pipeline": [stage for stage in operation["pipeline"] if "$sample" not in stage]}
    return {name: value for name, value in operation.items() if name not in ("skip", "limit")}


def has_scan_order(operation: dict) -> bool:
    """After a collection scan, the manual specifies the order of a pipeline's rows even without a sort."""
    return operation["op"] == "aggregate" and not compare.operators(operation) & {"$sample", "$lookup", "$graphLookup", "$unionWith"}


class Run:
    """The queries of one workload. `counts` has the comparisons by kind, and `failures` describes those that failed."""

    def __init__(self, rng: random.Random, sessions: dict[str, Session], number: int, workload: Workload, past: History, counts: Counter):
        self.rng, self.sessions, self.workload, self.counts, self.failures = rng, sessions, workload, counts, []
        self.documents, self.indexes = workload.collections["c"]
        self.hints = ["none", *(f"i{at}" for at in range(len(self.indexes)))]
        self.reference = Way(ALL_OFF, {"database": f"plain{number}", "hint": "none"})
        self.stored = [Way(setting, {"database": f"stored{number}"}) for setting in sessions]
        self.pending = [Way(setting, {"database": f"pending{number}", **sessions[setting].begin().defaults})
                        for setting in (ALL_ON, ALL_OFF, *rng.sample(optimizations(), 2))]
        for way in self.pending if past.changes else []:
            sessions[way.setting].ask(wire.BATCH_WRITE, collection="c", **way.fields, operations=past.changes)

    def close(self) -> None:
        for way in self.pending:
            self.sessions[way.setting].ask(wire.ABORT, txn=way.fields["txn"])

    def responses(self, operation: dict, ways: list[Way]) -> list[tuple[int, bytes]]:
        """Undecoded, since most are the same bytes. The nodes work at the same time."""
        kind, fields = work.request(operation)
        links = [self.sessions[way.setting].link for way in ways]
        for link, way in zip(links, ways, strict=True):
            link.send(kind, {"collection": "c", **fields, **way.fields})
        headers = ((link, wire.HEADER.unpack(link.exactly(wire.HEADER.size))) for link in links)
        return [(header[2], link.exactly(header[4])) for link, header in headers]

    def outcome(self, operation: dict, response: tuple[int, bytes]) -> dict:
        value = msgpack.unpackb(response[1])
        if response[0] != wire.SUCCESS:
            return {"error": value}
        return {"result": cleaned(work.nexadb_result(operation, value) if operation["op"] in READS and "page" not in operation else value)}

    def ask(self, operation: dict, way: Way) -> dict:
        return self.outcome(operation, self.responses(operation, [way])[0])

    def judge(self, case: Query, way: object, expected: dict, actual: dict, choices: Counter | None = None) -> None:
        """An optimization may spare a row that fails, but must not add an error."""
        if actual.get("error", {}).get("field") == "hint" or "error" in expected:
            self.counts["errors" if "error" in expected else "unusable hints"] += 1
            return
        self.counts["compared"] += 1
        if "error" not in actual:
            first, second = (self.workload.normalize(case.operation, each)["result"] for each in (expected, actual))
            if {"sequence": lambda: repr(first) == repr(second), "multiset": lambda: compare.unordered(first) == compare.unordered(second),
                    "count": lambda: len(first) == len(second) and Counter(map(repr, actual["result"])) <= choices}[case.specified]():
                return
        self.failures.append("\n  ".join(line[:1500] for line in (
            f"{case.shape}, as a {case.specified}: {case.operation}", f"with {way}", f"indexes: {self.indexes}", f"expected: {expected}",
            f"returned: {actual}", f"documents: {self.documents[:12]}")))

    def read(self, case: Query, ways: list[Way], reference: Way) -> None:
        operation, expected, seen = case.operation, self.ask(case.operation, reference), set()
        choices = Counter(map(repr, self.ask(unlimited(operation), reference).get("result", []))) if case.specified == "count" else None
        for way, response in zip(ways, self.responses(operation, ways), strict=True):
            strict = case._replace(specified="sequence") if way.fields.get("hint") == "none" and has_scan_order(operation) else case
            self.counts["requests"] += 1
            if (strict.specified, response) not in seen:
                seen.add((strict.specified, response))
                self.judge(strict, way, expected, self.outcome(operation, response), choices)

    def pages(self, case: Query, ways: list[Way], reference: Way) -> None:
        """Each page comes from another configuration. Without a sort, pages are ordered by `_id`."""
        operation = unlimited(case.operation)
        # A collation would change an explicit sort by `_id`, but not the order of the reference's scan.
        expected = self.ask(operation if "collation" in operation else {"sort": {"_id": 1}, **operation}, reference)
        if "error" in expected:
            return
        size = self.rng.randint(1, len(expected["result"]) // self.rng.choice([2, 3, 50]) + 1)
        rows, token, used = [], True, []
        while token and len(used) < PAGE_COUNT_MAX:
            way = self.rng.choice(ways)
            page = self.ask({**operation, "limit": size, "page": token}, way)
            if page.get("error", {}).get("field") == "hint" and "hint" in way.fields:
                continue
            used.append(str(way))
            if "error" in page:
                return self.judge(case, f"pages of {size} from {used}", expected, page)
            rows, token = rows + page["result"]["documents"], page["result"]["next"]
        self.counts["page tokens"] += len(used) - 1
        expected = {"result": expected["result"][:PAGE_COUNT_MAX * size if token else None]}
        self.judge(Query(case.shape, operation, "sequence"), f"pages of {size} from {used}", expected, {"result": rows})

    def written(self, operation: dict, way: Way) -> dict:
        """In a transaction that is then aborted. The outcome includes the documents of a small collection."""
        transaction = self.sessions[way.setting].begin()
        way = Way(way.setting, {**way.fields, **transaction.defaults})
        outcome = self.ask(operation, way)
        if "result" in outcome and len(self.documents) <= 100:
            outcome["result"] = [outcome["result"], self.ask({"op": "find", "sort": {"_id": 1}}, way.hinted("none"))]
        transaction.abort()
        return outcome

    def check(self, case: Query) -> None:
        def with_hints(ways: list[Way]) -> list[Way]:
            return [*ways, *(way.hinted(hint) for hint in self.hints for way in (ways[0], self.rng.choice(ways[1:])))]

        if case.operation["op"] not in READS:
            expected = self.written(case.operation, self.reference)
            for way in with_hints(self.stored):
                self.counts["writes"] += 1
                self.judge(case, way, expected, self.written(case.operation, way))
            return
        stored, pending = with_hints(self.stored), [*self.pending, *map(self.pending[0].hinted, self.hints)]
        # A revision depends on the history, so each database is its own reference.
        is_revised = "_rev" in repr(case.operation)
        references = [ways[1].hinted("none") if is_revised else self.reference for ways in (stored, pending)]
        for ways, reference in zip((stored, pending), references, strict=True) if is_revised else [(stored + pending, self.reference)]:
            self.read(case, ways, reference)
        if case.operation["op"] == "find":
            self.pages(case, *self.rng.choice([(stored, references[0]), (pending, references[1])]))


def run(rng: random.Random, directory: Path, workloads: list[Workload]) -> tuple[Counter, list[str]]:
    """Returns what was compared, and the first failure of each query."""
    histories = [history(rng, *workload.collections["c"]) for workload in workloads]
    counts, failures = Counter(), []
    with configurations(directory, workloads, histories) as sessions:
        for number, (workload, past) in enumerate(zip(workloads, histories, strict=True)):
            with contextlib.closing(Run(rng, sessions, number, workload, past, counts)) as current:
                for case in workload.queries:
                    try:
                        current.check(case)
                    except wire.Closed as error:
                        raise wire.Closed(f"during {case.operation} with the indexes {current.indexes}") from error
                    counts["queries"] += 1
                    failures, current.failures = failures + current.failures[:1], []
    return counts, failures
