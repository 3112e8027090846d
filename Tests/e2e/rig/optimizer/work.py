"""Compares the results and the work of NexaDB ($NEXADB_BIN) with those of MongoDB 7.0 ($MONGOD).

Work is keys plus documents examined, and ours may be twice MongoDB's plus 100. Exits with 1 if a
result differs, or if fewer than 99 % of the cases are within that bound. MongoDB's answers are
cached in .bench/work, and it starts only for cases that are not there.
"""
import argparse
import contextlib
import functools
import hashlib
import json
import lzma
import random
import signal
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

import msgpack

from .. import wire
from ..differential import compare, mongodb
from ..differential.nexadb import READS, fields_of
from ..node import ROOT, Node
from ..transactions import Requests, Session
from ..waiting import wait_until
from .datasets import Dataset
from .queries import Query, query

CASES_PER_DATASET = 100
SHARE_MIN = 0.99
SAMPLE_PATH = ROOT / "Tests/Fixtures/differential/work.msgpack.xz"
SAMPLE_SEED, SAMPLE_DATASETS = 0, 3


class Answer(NamedTuple):
    digest: int
    work: int
    plan: str = ""
    #: The node has no counter for a part of the work.
    is_lower_bound: bool = False


class Batch:
    """A dataset and the queries on it."""

    def __init__(self, seed: int, number: int):
        self.first, self.dataset = number * CASES_PER_DATASET, Dataset(f"{seed}/{number}")
        self.queries = [query(random.Random(f"{seed}/{self.first + at}"), self.dataset) for at in range(CASES_PER_DATASET)]
        #: Stored answers are valid only for the same data and queries.
        self.fingerprint = hashlib.sha256(msgpack.packb([self.dataset.collections(), self.queries])).hexdigest()[:16]


def digest(case: Query, result: object) -> int:
    """Of what is specified of a result. Whole documents are represented by their `_id`."""
    if case.operation["op"] == "update" and "return" in case.operation:
        result = result and result["_id"]
    elif case.operation["op"] == "find" and "projection" not in case.operation:
        result = [row["_id"] for row in result]
    elif case.operation["op"] == "distinct":
        # MongoDB's distinct scan returns the index key of an empty array.
        result = [value for value in result if value != "(undefined)"]
    elif case.operation["op"] in ("find", "aggregate"):
        result = list(map(canonical, result))
    kept = len(result) if case.specified == "count" else compare.unordered(result) if case.specified == "multiset" else result
    return int.from_bytes(hashlib.sha256(repr(kept).encode()).digest()[:4], "big")


def canonical(row: dict) -> list:
    """MongoDB's covered queries return the fields in the order of the index, and null for a missing
    one."""
    def nested(value: object) -> object:
        if type(value) is list:
            return [dict(sorted(each.items())) if type(each) is dict else each for each in value]
        return canonical(value) if type(value) is dict else value

    return sorted((name, nested(value)) for name, value in row.items() if value is not None)


# MongoDB

def examined(explained: object) -> int:
    """The cursor has its totals, and so has each `$lookup` that is not a part of its plan."""
    if isinstance(explained, dict) and "totalKeysExamined" in explained:
        return explained["totalKeysExamined"] + explained["totalDocsExamined"]
    return sum(map(examined, explained.values() if isinstance(explained, dict) else explained)) if isinstance(explained, dict | list) else 0


def summary(explained: dict) -> str:
    """The stages of the winning plan from the top, each once, and the indexes of joins."""
    plan = next(value for name, value in compare.entries(explained) if name == "winningPlan")
    stages = [" ".join(str(each[name]) for name in ("stage", "indexName", "strategy") if name in each)
              for each in compare.walk(plan) if isinstance(each, dict) and "stage" in each]
    return " < ".join(dict.fromkeys(stages)) + "".join(f"; $lookup {each['indexesUsed']}" for each in explained.get("stages", []) if "indexesUsed" in each)


def with_ties_by_id(operation: dict) -> dict:
    if operation["op"] == "aggregate":
        return {**operation, "pipeline": [{"$sort": with_ties_by_id({"op": "find", "sort": stage["$sort"]})["sort"]} if "$sort" in stage else stage
                                          for stage in operation["pipeline"]]}
    return {**operation, **mongodb.MongoDB.options(operation, "sort")}


def command(operation: dict, collection: str = "c") -> dict:
    """Its response has the whole result."""
    fields = fields_of(operation)
    match operation["op"]:
        case "find":
            return {"find": collection, **fields, "batchSize": 1 << 30}
        case "count":
            return {"count": collection, "query": fields["filter"]}
        case "distinct":
            return {"distinct": collection, "key": fields["field"], "query": fields["filter"]}
        case "aggregate":
            return {"aggregate": collection, **fields, "cursor": {"batchSize": 1 << 30}}
        case "update" if "return" in fields:
            return {"findAndModify": collection, "query": fields["filter"], "sort": fields["sort"], "update": fields["update"]}
    return {"update": collection, "updates": [{"q": fields["filter"], "u": fields["update"], "multi": fields.get("many", False)}]}


def mongodb_result(response: dict) -> object:
    if "cursor" in response:
        assert not response["cursor"]["id"], "the result exceeds one batch"
        return response["cursor"]["firstBatch"]
    if "nModified" in response:
        return [response["n"], response["nModified"], False]
    return next(response[name] for name in ("value", "values", "n") if name in response)


def ask_mongodb(server: mongodb.MongoDB, batch: Batch) -> list[Answer]:
    """The work is that of the query as written. For the result, its sorts break ties by `_id`."""
    server.database = "work"
    server.command({"dropDatabase": 1})
    for name, (documents, indexes) in batch.dataset.collections().items():
        if indexes:
            server.create_indexes(indexes, name)
        server.command({"insert": name, "documents": documents})
    answers = []
    for case in batch.queries:
        operation = case.operation
        explained = server.command({"explain": command(operation), "verbosity": "executionStats"})
        if operation["op"] == "find":
            operation = {"projection": {"_id": 1}, **operation}
        result = mongodb_result(server.command(command(with_ties_by_id(operation))))
        answers.append(Answer(digest(case, result), examined(explained), summary(explained)))
    return answers


def cached(directory: Path, batch: Batch, server: Callable[[], mongodb.MongoDB]) -> list[Answer]:
    path = directory / f"{batch.fingerprint}.json"
    if not path.exists():
        directory.mkdir(parents=True, exist_ok=True)
        path.with_suffix(".new").write_text(json.dumps(ask_mongodb(server(), batch)))
        path.with_suffix(".new").replace(path)
    return [Answer(*each) for each in json.loads(path.read_text())]


# NexaDB

def load(session: Requests, collections: dict[str, tuple[list[dict], list[dict]]]) -> None:
    for name, (documents, indexes) in collections.items():
        session.link.ask(wire.DROP_COLLECTION, {"collection": name})
        session.ask(wire.BATCH_WRITE, collection=name, documents=documents)
        for number, index in enumerate(indexes):
            assert session.ask(wire.CREATE_INDEX, collection=name, name=f"i{number}", **index)["state"] == "ready"


def request(operation: dict) -> tuple[int, dict]:
    fields = fields_of(operation)
    if operation["op"] == "update":
        fields["updates"] = fields.pop("update")
        return wire.UPDATE_BY_FILTER, fields
    return wire.DELETE_BY_FILTER if operation["op"] == "delete" else READS[operation["op"]][0], fields


def nexadb_result(operation: dict, response: dict | list) -> object:
    if operation["op"] == "update":
        return response["document"] if "return" in operation else [response["matched"], response["modified"], False]
    return response if isinstance(response, list) else response[READS[operation["op"]][1]]


def run(session: Requests, operation: dict) -> object:
    kind, fields = request(operation)
    return nexadb_result(operation, session.ask(kind, **fields))


def counters(session: Requests) -> Counter:
    totals = Counter()
    for each in session.link.ask(wire.COLLECTION_LOAD, {}).value["collections"]:
        totals.update({name: value for name, value in each.items() if isinstance(value, int)})
    return totals


@functools.cache
def counts_joins(link: wire.Wire) -> bool:
    """Whether EXPLAIN's totals include the keys and documents that a `$lookup` reads."""
    load(Requests(link), {"probe": ([{"_id": n, "a": n // 10} for n in range(1000)], [{"keys": {"a": 1}}])})
    stages = [{"$match": {"_id": 0}}, {"$lookup": {"from": "probe", "localField": "a", "foreignField": "a", "as": "joined"}}]
    explained = Requests(link).ask(wire.EXPLAIN, collection="probe", pipeline=stages)
    return min(explained["documents_examined"], explained.get("keys_examined", 0)) >= 10


def ask_nexadb(session: Requests, case: Query) -> Answer:
    """The work comes from EXPLAIN, where a count is a find with the limit 0; else from the collections' counters."""
    operation, fields = case.operation, fields_of(case.operation)
    if operation["op"] == "count" and fields["filter"]:
        fields["limit"] = 0
    if operation["op"] in ("find", "aggregate") or "limit" in fields:
        explained = session.link.ask(wire.EXPLAIN, {**session.defaults, **fields}).value
        if "documents_examined" in explained:
            work = explained["documents_examined"] + explained.get("keys_examined", 0)
            plan = {name: value for name, value in explained.items() if name in ("plan", "stages", "keys_examined", "documents_examined")}
            return Answer(digest(case, run(session, operation)), work, str(plan),
                          "$lookup" in compare.operators(fields.get("pipeline")) and not counts_joins(session.link))
    before, result = counters(session), run(session, operation)

    def counted() -> Counter | None:
        now = counters(session)
        return now if any(now[name] > before[name] for name in ("reads", "writes", "queries")) else None

    after = wait_until(counted, "the request to be counted")
    work = sum(after[name] - before[name] for name in ("documents_examined", "keys_examined"))
    return Answer(digest(case, result), work, "", "keys_examined" not in after and operation["op"] != "count")


# The comparison

class Outcome(NamedTuple):
    number: int
    case: Query
    indexes: list[dict]
    theirs: Answer
    ours: Answer

    @property
    def is_within_bound(self) -> bool:
        return self.ours.work <= 2 * self.theirs.work + 100

    def describe(self, width: int | None = 600) -> str:
        indexes = "; ".join(f"i{number} {' '.join(map(str, index.values()))}" for number, index in enumerate(self.indexes))
        lines = [f"case {self.number}: {self.case.operation}", f"  indexes: {indexes}",
                 f"  MongoDB {self.theirs.work}: {self.theirs.plan}", f"  NexaDB {self.ours.work}: {self.ours.plan}"]
        return "\n".join(f"    {line[:width]}" for line in lines)


def outcomes(session: Requests, batch: Batch, answers: list[Answer], chosen: Callable[[int, Query], bool] = lambda *_: True) -> list[Outcome]:
    load(session, batch.dataset.collections())
    return [Outcome(number, case, batch.dataset.indexes, theirs, ask_nexadb(session, case))
            for number, (case, theirs) in enumerate(zip(batch.queries, answers, strict=True), batch.first) if chosen(number, case)]


def differing(results: list[Outcome]) -> list[Outcome]:
    return [each for each in results if each.ours.digest != each.theirs.digest]


def share(results: list[Outcome]) -> float:
    return sum(each.is_within_bound for each in results) / len(results)


def report(results: list[Outcome], example_count: int = 1) -> str:
    """The failures by shape, the most frequent first, each with its shortest examples."""
    totals, lines = Counter(each.case.shape for each in results), []
    for title, failures in (("above the bound", [each for each in results if not each.is_within_bound]), ("WITH ANOTHER RESULT", differing(results))):
        shapes = defaultdict(list)
        for each in failures:
            shapes[each.case.shape].append(each)
        for shape, members in sorted(shapes.items(), key=lambda item: -len(item[1])):
            lines.append(f"{len(members):5} of {totals[shape]:5} {title}: {shape}")
            lines += [each.describe() for each in sorted(members, key=lambda each: len(repr(each.case.operation)))[:example_count]]
    if partial := sum(each.ours.is_lower_bound and each.is_within_bound for each in results):
        lines.append(f"{partial} cases within the bound have only a lower bound of their work: the node does not count their keys or joins")
    return "\n".join([*lines, f"{len(results)} cases: {share(results):.2%} within the bound, {len(differing(results))} with another result"])


def connect(node: Node) -> Session:
    return Session(node, collection="c")


def recorded() -> Iterable[tuple[Batch, list[Answer]]]:
    """The sample is xz of MessagePack [[fingerprint, [[digest, work]]]]."""
    for number, (fingerprint, answers) in enumerate(msgpack.unpackb(lzma.decompress(SAMPLE_PATH.read_bytes()))):
        batch = Batch(SAMPLE_SEED, number)
        assert batch.fingerprint == fingerprint, "the generator has changed: python -m rig.optimizer.work --record"
        yield batch, [Answer(*each) for each in answers]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m rig.optimizer.work", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=20_000, help="cases (default 20000)")
    parser.add_argument("--case", type=int, help="runs only the case with this number, and prints it in full")
    parser.add_argument("--shape", default="", help="runs only the cases whose shape contains this text")
    parser.add_argument("--examples", type=int, default=1, help="printed for each shape that fails (default 1)")
    parser.add_argument("--cache", type=Path, default=ROOT / ".bench/work", help="the directory of MongoDB's answers")
    parser.add_argument("--record", action="store_true", help="records the sample that `make test` replays")
    options = parser.parse_args()
    numbers = range(options.count) if options.case is None else range(options.case, options.case + 1)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm" if Path("/dev/shm").is_dir() else None)))

        @functools.cache
        def server() -> mongodb.MongoDB:
            started = stack.enter_context(contextlib.closing(mongodb.MongoDB(directory / "mongodb", mongodb.RELEASE_PACKAGE)))
            return started if started.version.startswith("7.0.") else sys.exit(f"MongoDB {started.version} is not 7.0: unset MONGOD")

        if options.record:
            batches = [Batch(SAMPLE_SEED, number) for number in range(SAMPLE_DATASETS)]
            SAMPLE_PATH.write_bytes(lzma.compress(msgpack.packb(
                [[batch.fingerprint, [each[:2] for each in ask_mongodb(server(), batch)]] for batch in batches])))
            return 0
        session = stack.enter_context(connect(stack.enter_context(Node(directory / "nexadb"))))
        results = []
        for batch in (Batch(options.seed, number) for number in sorted({each // CASES_PER_DATASET for each in numbers})):
            results += outcomes(session, batch, cached(options.cache, batch, server),
                                lambda number, case: number in numbers and options.shape in case.shape)
    if not results:
        sys.exit("no case is selected")
    print(report(results, options.examples) if options.case is None else f"{results[0].describe(None)}\n{report(results, 0)}")
    return 0 if share(results) >= SHARE_MIN and not differing(results) else 1


if __name__ == "__main__":
    sys.exit(main())
