"""Runs each operator on N and 10 N documents in ample memory, on 10 N in little memory and, if it
spills there, on 40 N. Flags an operator that fails, raises the node's resident memory above
`memory`, or takes over 1.3 times the processor time per document of the smaller size in the same
mode; the exit code is then 1.
"""

import random
import statistics
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import options
from options import Option
from report import table
from runner import Bench, progress
from systems import Nexa
from systems.server import Link

from rig import wire
from rig.node import metric

DOCUMENT_COUNT, FACTOR, SPILLED_FACTOR, GROWTH_MAX = 40_000, 10, 4, 1.3
AMPLE_MEBIBYTES = 4096
# An operator that is flagged for its time counts the median of this many passes, on new nodes.
PASS_COUNT = 3
# A shorter time at N counts as this long: below it, the ratio measures the processor's caches and
# the node's timers.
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


def single(name: str, kind: int, fields: Callable[[int], dict], **settings: Any) -> Operator:
    return Operator(name, lambda count: [(kind, {"collection": "items", **fields(count)})], **settings)


def pipeline(name: str, stages: Callable[[int], list[dict]], **settings: Any) -> Operator:
    # Before a `$count` the optimizer would remove the sorts and joins that are measured.
    count_rows = {"$group": {"_id": {"$type": "$$ROOT"}, "rows": {"$sum": 1}}}
    return single(name, wire.AGGREGATE, lambda count: {"pipeline": [*stages(count), count_rows]}, **settings)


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
OPTIONS = [
    Option("--scale", 1.0, f"N is {DOCUMENT_COUNT:,} times this", quick=0.005),
    options.subset("--only", [each.name for each in OPERATORS], "the operators to run"),
    Option("--memory", 256, "the memory in which operators spill", metavar="MIB"),
    Option("--runs", 3, "of an operator that only reads; the median counts", quick=1),
]


def send(link: Link, requests: list[Request]) -> str | None:
    """Returns the first error."""
    for kind, fields in requests:
        try:
            response = link.ask(wire.request(kind, fields))
        except OSError as error:
            return str(error)
        if isinstance(response, dict) and (response.get("done") is False or response.get("state", "ready") != "ready"):
            return "not finished within the request's timeout"
    return None


def measure(node: Nexa, link: Link, requests: list[Request]) -> Measurement:
    # Waits for flushes and compactions, which would be charged to the operator.
    for _ in range(100):
        before = node.cpu_seconds()
        time.sleep(0.05)
        if node.cpu_seconds() - before < 0.002:
            break
    spilled = metric(node.node, "nexadb_spilled_bytes_total")
    # Resets the peak of resident memory.
    Path(f"/proc/{node.pid}/clear_refs").write_text("5")
    before = node.cpu_seconds()
    error = send(link, requests)
    seconds, status = node.cpu_seconds() - before, node.counters("status")
    return Measurement(seconds, status["VmHWM"] - status["RssFile"], int(metric(node.node, "nexadb_spilled_bytes_total") - spilled), error)


class Subject:
    """A node that holds `count` items."""

    def __init__(self, bench: Bench, count: int, mebibytes: int) -> None:
        self.count = count
        self.node = Nexa(bench, "--durability", "os", "--request-timeout", "60s", mebibytes=mebibytes, name=f"{count}-in-{mebibytes}")
        self.link = bench.cleanup.enter_context(Link(self.node))
        self.prepare(items(count))
        # Otherwise N would be read from a memtable, and 10 N from tables.
        self.node.tool("compact")

    def prepare(self, requests: list[Request]) -> None:
        if error := send(self.link, requests):
            raise OSError(f"preparing {self.count:,} documents: {error}")


def measure_in_turns(operator: Operator, subjects: list[Subject], rounds: int) -> list[Measurement | None]:
    """The median of each subject. They take turns, because the machine's speed drifts by more than
    `GROWTH_MAX` within minutes. The last one runs only if the one before it spills."""
    runs: list[list[Measurement]] = [[] for _ in subjects]
    for _ in range(1 if operator.writes else rounds):
        for subject, own in zip(subjects, runs, strict=True):
            if subject is subjects[-1] and not runs[-2][0].spilled_bytes:
                continue
            if not own:
                subject.prepare(operator.setup(subject.count))
            # Slow runs scatter little.
            if not own or (own[-1].seconds < 5 and not own[-1].error):
                own.append(measure(subject.node, subject.link, operator.requests(subject.count)))
    return [own[-1]._replace(seconds=statistics.median(each.seconds for each in own), resident_bytes=max(each.resident_bytes for each in own))
            if own else None for own in runs]


def judge(name: str, small: Measurement, large: Measurement, tight: Measurement, huge: Measurement | None, memory_bytes: int) -> dict[str, Any]:
    """`tight` and `huge` ran in `memory_bytes`."""
    ratio, spilled_ratio = large.seconds / max(small.seconds, SECONDS_MIN), huge and huge.seconds / tight.seconds
    flags = [each.error for each in (small, large, tight, huge) if each and each.error]
    if ratio > FACTOR * GROWTH_MAX or (spilled_ratio or 0) > SPILLED_FACTOR * GROWTH_MAX:
        flags.append("time")
    resident_bytes = max(each.resident_bytes for each in (tight, huge) if each)
    if resident_bytes > memory_bytes:
        flags.append("memory")
    return {"operator": name, "small": small._asdict(), "large": large._asdict(), "ratio": ratio, "step": huge and tight.seconds / large.seconds,
            "spilled_ratio": spilled_ratio, "resident_bytes": resident_bytes, "flags": flags}


def growth(result: dict[str, Any]) -> float:
    """The larger factor by which the time per document has grown."""
    return max(result["ratio"] / FACTOR, (result["spilled_ratio"] or 0) / SPILLED_FACTOR)


def run(bench: Bench) -> bool:
    if (count := int(DOCUMENT_COUNT * bench.options.scale)) < 100:
        bench.options.error("--scale leaves fewer than 100 documents")
    memory, rows = bench.options.memory, []
    sizes = ((1, AMPLE_MEBIBYTES), (FACTOR, AMPLE_MEBIBYTES), (FACTOR, memory), (FACTOR * SPILLED_FACTOR, memory))
    operators = [each for each in OPERATORS if each.name in bench.options.only]
    passes: dict[str, list[dict[str, Any]]] = {each.name: [] for each in operators}
    for _ in range(1 if bench.quick else PASS_COUNT):
        with bench.scope():
            subjects = [Subject(bench, count * factor, mebibytes) for factor, mebibytes in sizes if operators]
            for operator in operators:
                progress(f"{operator.name} ...")
                passes[operator.name].append(judge(operator.name, *measure_in_turns(operator, subjects, bench.options.runs), memory << 20))
        operators = [each for each in operators if passes[each.name][0]["flags"] == ["time"]]
    for name, results in passes.items():
        failed = (each for each in results if set(each["flags"]) - {"time"})
        bench.results.append(result := next(failed, sorted(results, key=growth)[len(results) // 2]))
        rows.append([name, *(f"{result[size]['seconds'] * 1e3:,.1f}" for size in ("small", "large")),
                     *(f"{result[field]:.1f}" if result[field] else "" for field in ("ratio", "step", "spilled_ratio")),
                     result["resident_bytes"] >> 20, ", ".join(result["flags"])])
    bench.write(table(["operator", f"N = {count:,}, ms", "10 N, ms", "ratio", "10 N spilled against in memory", "40 N against 10 N, spilled",
                       "resident MiB", "flagged"], rows))
    # A smoke run is too short for its ratios to mean anything.
    return any(flag != "time" or not bench.quick for each in bench.results for flag in each["flags"])
