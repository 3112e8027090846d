#!/usr/bin/env python3
"""Runs each operator on N and on 10 N documents, on a node with little memory. Flags an operator that fails, takes more than 13 times the
processor time, or raises the node's resident memory above `memory`; the exit code is then 1. Results go to .bench/scaling.md and
.bench/scaling.json.

usage: scaling.py [--quick] [--scale 1.0] [--only sort,distinct] [--memory MIB] [--runs N]
"""
import argparse
import json
import pathlib
import random
import re
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "Tests/e2e"))
from rig import node as rig_node  # noqa: E402
from rig import wire  # noqa: E402

DOCUMENT_COUNT, FACTOR, RATIO_MAX = 40_000, 10, 13
# A shorter time at N counts as this long: below it, the ratio measures the processor's caches and the node's timers.
SECONDS_MIN = 0.005
Request = tuple[int, dict[str, Any]]


class Operator(NamedTuple):
    name: str
    # The measured requests, for a number of documents.
    requests: Callable[[int], list[Request]]
    # Requests before them, which are not measured.
    setup: Callable[[int], list[Request]] = lambda count: []
    # It changes the data, so it runs once.
    writes: bool = False


class Measurement(NamedTuple):
    seconds: float
    resident_bytes: int
    spilled_bytes: int
    error: str | None


def batches(collection: str, documents: list[dict]) -> list[Request]:
    return [(wire.BATCH_WRITE, {"collection": collection, "documents": documents[start:start + 2_000]}) for start in range(0, len(documents), 2_000)]


def items(count: int) -> list[Request]:
    """`k` and `ref` are unique and in random order; `few` has 16 values."""
    keys = random.Random(count).sample(range(count), count)
    return batches("items", [{"_id": f"{number:08}", "k": key, "ref": keys[key], "few": key % 16, "tags": [key % 7, key % 11, key % 13],
                              "text": f"{key * 2_654_435_761:020}" * 5} for number, key in enumerate(keys)])


def vectors(count: int) -> list[Request]:
    rng = random.Random(count)
    return batches("vectors", [{"vector": [rng.random() for _ in range(16)]} for _ in range(count // 4)])


def single(name: str, kind: int, fields: Callable[[int], dict], **options: Any) -> Operator:
    return Operator(name, lambda count: [(kind, {"collection": "items", **fields(count)})], **options)


def pipeline(name: str, stages: Callable[[int], list[dict]], **options: Any) -> Operator:
    # Before a `$count` the optimizer would remove the sorts and joins that are measured.
    count_rows = {"$group": {"_id": {"$type": "$$ROOT"}, "rows": {"$sum": 1}}}
    return single(name, wire.AGGREGATE, lambda count: {"pipeline": [*stages(count), count_rows]}, **options)


def lookup(_: int) -> list[dict]:
    return [{"$lookup": {"from": "items", "localField": "k", "foreignField": "ref", "as": "found"}}, {"$unwind": "$found"}]


# EXPLAIN executes a query and discards its documents, so the client's speed plays no part.
OPERATORS = [
    single("scan", wire.EXPLAIN, lambda count: {"filters": {"few": {"$gte": 1}}}),
    single("count", wire.COUNT, lambda count: {"filters": {"few": 3}}),
    single("sort", wire.EXPLAIN, lambda count: {"sort": "k"}),
    single("sort with skip", wire.QUERY, lambda count: {"sort": "k", "skip": count * 9 // 10, "limit": 10}),
    single("top-k", wire.QUERY, lambda count: {"sort": "-k", "limit": 100}),
    single("distinct", wire.DISTINCT, lambda count: {"field": "k"}),
    pipeline("$group few keys", lambda count: [{"$group": {"_id": "$few", "n": {"$sum": "$k"}}}]),
    pipeline("$group many keys", lambda count: [{"$group": {"_id": "$text", "n": {"$sum": "$k"}}}]),
    pipeline("$group with $push", lambda count: [{"$group": {"_id": {"$mod": ["$k", 1_000]}, "all": {"$push": "$text"}}}]),
    pipeline("$sort", lambda count: [{"$sort": {"k": -1}}]),
    pipeline("$facet", lambda count: [{"$facet": {f"by_{field}": [{"$group": {"_id": f"${field}"}}, {"$count": "n"}] for field in ("k", "few", "text")}}]),
    pipeline("$unwind", lambda count: [{"$unwind": "$tags"}]),
    pipeline("$sample", lambda count: [{"$sample": {"size": count // 2}}]),
    pipeline("$bucket", lambda count: [{"$bucket": {"groupBy": "$k", "boundaries": [count * part // 20 for part in range(21)]}}]),
    pipeline("$bucketAuto", lambda count: [{"$bucketAuto": {"groupBy": "$k", "buckets": 20}}]),
    pipeline("$setWindowFields", lambda count: [{"$setWindowFields": {"sortBy": {"k": 1}, "output": {
        name: {f"${name}": "$ref", "window": {"documents": [-count // 10, 0]}} for name in ("avg", "max")}}}]),
    pipeline("$unionWith", lambda count: [{"$unionWith": "items"}]),
    pipeline("$lookup without index", lookup),
    pipeline("$lookup with a pipeline", lambda count: [{"$lookup": {"from": "items", "let": {"k": "$k"}, "as": "found", "pipeline": [
        {"$match": {"$expr": {"$eq": ["$ref", "$$k"]}}}, {"$count": "n"}]}}]),
    pipeline("$graphLookup", lambda count: [{"$graphLookup": {"from": "items", "startWith": "$ref", "connectFromField": "ref", "connectToField": "k",
                                                              "maxDepth": 2, "as": "found"}}]),
    single("update by filter", wire.UPDATE_BY_FILTER, lambda count: {"filters": {"few": {"$lt": 4}}, "updates": {"$inc": {"n": 1}}, "many": True}, writes=True),
    single("index build", wire.CREATE_INDEX, lambda count: {"keys": "ref"}, writes=True),
    pipeline("$lookup with index", lookup, setup=lambda count: [(wire.CREATE_INDEX, {"collection": "items", "keys": "ref"})]),
    single("delete by filter", wire.DELETE_BY_FILTER, lambda count: {"filters": {"few": {"$lt": 4}}, "many": True}, writes=True),
    single("batch on one document", wire.BATCH_WRITE,
           lambda count: {"collection": "one", "operations": [{"op": "update", "key": "a", "updates": {"$push": {"list": n}}} for n in range(count // 20)]},
           setup=lambda count: batches("one", [{"_id": "a", "text": "x" * 200_000, "list": []}]), writes=True),
    single("vector index build", wire.CREATE_INDEX, lambda count: {"collection": "vectors", "keys": "vector", "vector": {}}, setup=vectors, writes=True),
    Operator("create collections", lambda count: [(wire.CREATE_COLLECTION, {"collection": f"c{n}"}) for n in range(count // 40)], writes=True),
]


class Subject:
    """A running node, observed through /proc."""

    def __init__(self, node: rig_node.Node, link: wire.Wire):
        self.node, self.link, self.process = node, link, pathlib.Path(f"/proc/{node.pid}")

    def send(self, requests: list[Request]) -> str | None:
        """Returns the first error."""
        for kind, fields in requests:
            answer = self.link.ask(kind, fields)
            if answer.type != wire.SUCCESS:
                return f"{answer.code}: {answer.value.get('error')}"
            if isinstance(answer.value, dict) and (answer.value.get("done") is False or answer.value.get("state", "ready") != "ready"):
                return "not finished within the request's timeout"
        return None

    def seconds(self) -> float:
        """Processor time of all threads. The clock's id is that of clock_getcpuclockid(3); /proc/PID/stat counts in steps of 10 ms."""
        return time.clock_gettime(~self.node.pid << 3 | 2)

    def spilled_bytes(self) -> int:
        return int(float(re.search(r"^nexadb_spilled_bytes_total (\S+)", self.node.http("/metrics")[1], re.MULTILINE)[1]))

    def settle(self) -> None:
        """Waits for flushes and compactions, which would be charged to the next operator."""
        for _ in range(100):
            before = self.seconds()
            time.sleep(0.05)
            if self.seconds() - before < 0.002:
                return

    def measure(self, requests: list[Request]) -> Measurement:
        self.settle()
        spilled = self.spilled_bytes()
        # Resets the peak of resident memory.
        (self.process / "clear_refs").write_text("5")
        before = self.seconds()
        error = self.send(requests)
        seconds = self.seconds() - before
        status = {name: int(size) << 10 for name, size in re.findall(r"(\w+):\s+(\d+) kB", (self.process / "status").read_text())}
        return Measurement(seconds, status["VmHWM"] - status["RssFile"], self.spilled_bytes() - spilled, error)


def run(options: argparse.Namespace, count: int) -> Iterator[Measurement]:
    flags = ("--memory", f"{options.memory}MiB", "--durability", "os", "--request-timeout", "60s")
    with tempfile.TemporaryDirectory(dir=options.output) as directory, rig_node.Node(pathlib.Path(directory) / "data", *flags) as node:
        with node.wire(timeout=120) as link:
            subject = Subject(node, link)
            if error := subject.send(items(count)):
                sys.exit(f"loading {count:,} documents: {error}")
            for operator in options.operators:
                print(f"{count:,} documents: {operator.name} ...", file=sys.stderr, flush=True)
                if error := subject.send(operator.setup(count)):
                    sys.exit(f"preparing {operator.name}: {error}")
                requests = operator.requests(count)
                runs = [subject.measure(requests)]
                # Slow operators scatter little.
                while not operator.writes and len(runs) < options.runs and runs[-1].seconds < 2 and not runs[-1].error:
                    runs.append(subject.measure(requests))
                yield runs[-1]._replace(seconds=min(each.seconds for each in runs), resident_bytes=max(each.resident_bytes for each in runs))


def judge(name: str, small: Measurement, large: Measurement, memory_bytes: int) -> dict[str, Any]:
    ratio = large.seconds / max(small.seconds, SECONDS_MIN)
    flags = [each.error for each in (small, large) if each.error]
    if ratio > RATIO_MAX:
        flags.append("time")
    if max(small.resident_bytes, large.resident_bytes) > memory_bytes:
        flags.append("memory")
    return {"operator": name, "small": small._asdict(), "large": large._asdict(), "ratio": ratio, "flags": flags}


def table(results: list[dict[str, Any]], count: int) -> str:
    lines = [f"| operator | {count:,} documents, ms | {count * FACTOR:,} documents, ms | ratio | resident MiB | spilled MiB | flagged |",
             "|---|--:|--:|--:|--:|--:|---|"]
    for each in results:
        small, large = each["small"], each["large"]
        lines.append(f"| {each['operator']} | {small['seconds'] * 1e3:,.1f} | {large['seconds'] * 1e3:,.1f} | {each['ratio']:.1f} "
                     f"| {large['resident_bytes'] >> 20} | {large['spilled_bytes'] >> 20} | {', '.join(each['flags'])} |")
    return "\n".join(lines) + "\n"


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("--quick", action="store_true", help="a smoke run: shows that it works, measures nothing")
    parser.add_argument("--scale", type=float, default=1, help=f"N is {DOCUMENT_COUNT:,} times this (1)")
    parser.add_argument("--only", help=f"operators, with commas between them: {', '.join(each.name for each in OPERATORS)}")
    parser.add_argument("--memory", type=int, default=256, help="the node's memory in MiB (256)")
    parser.add_argument("--runs", type=int, default=3, help="of an operator that only reads; the fastest counts (3)")
    parser.add_argument("--nexadb", type=pathlib.Path, default=rig_node.BINARY)
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / ".bench", help="for results and scratch data; on a real disk")
    options = parser.parse_args()
    if options.quick:
        options.scale, options.runs = 0.005, 1
    options.count = int(DOCUMENT_COUNT * options.scale)
    if options.count < 100:
        parser.error("--scale leaves fewer than 100 documents")
    names = [each.strip() for each in options.only.split(",")] if options.only else [each.name for each in OPERATORS]
    if unknown := set(names) - {each.name for each in OPERATORS}:
        parser.error(f"no such operator: {', '.join(sorted(unknown))}")
    options.operators = [each for each in OPERATORS if each.name in names]
    return options


def main() -> None:
    options = arguments()
    rig_node.BINARY = options.nexadb
    options.output.mkdir(parents=True, exist_ok=True)
    small, large = list(run(options, options.count)), list(run(options, options.count * FACTOR))
    results = [judge(operator.name, *pair, options.memory << 20) for operator, *pair in zip(options.operators, small, large, strict=True)]
    text = table(results, options.count)
    (options.output / "scaling.md").write_text(text)
    (options.output / "scaling.json").write_text(json.dumps({"documents": options.count, "memory_mib": options.memory, "results": results}, indent=1))
    print(text, end="")
    # A smoke run is too short for its ratios to mean anything.
    sys.exit(any(flag != "time" or not options.quick for each in results for flag in each["flags"]))


if __name__ == "__main__":
    main()
