"""Runs the cases of a family, live or from the recorded sample, and shrinks those that differ."""
import lzma
import random
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import msgpack

from ..node import ROOT
from . import Case, Group, compare


class Difference(NamedTuple):
    case: Case
    way: str
    mongodb: dict
    nexadb: dict

    @property
    def symptom(self) -> str:
        return compare.symptom(self.mongodb, self.nexadb) + ("" if self.way == "scan" else " with an index")

    @property
    def kind(self) -> str:
        operation = self.case.operation
        parts = sorted(compare.operators(operation)) + [name for name in ("sort", "projection", "upsert") if operation.get(name)]
        return f"{operation['op']} {self.symptom}: {' '.join(parts)}"

    def __str__(self):
        return "\n".join([self.kind, f"    {self.case!r}", f"    MongoDB: {self.mongodb}", f"    NexaDB ({self.way}): {self.nexadb}"])


def judge(family, case: Case, expected: dict, outcomes: dict[str, dict]) -> Difference | str | None:
    """The first undocumented difference, else the row of an exemption that was needed, else None."""
    normalize = getattr(family, "normalize", lambda _, outcome: outcome)
    ordered = family.ordered(case.operation) if hasattr(family, "ordered") else bool(case.operation.get("sort"))
    expected, exemption = normalize(case, expected), None
    for way, actual in outcomes.items():
        if "crash" in actual:
            return Difference(case, way, expected, actual)
        actual = normalize(case, actual)
        if not compare.same(case, expected, actual, ordered):
            exemption = next((each for each in family.EXEMPTIONS if each.applies(case, expected, actual)), None)
            if exemption is None:
                return Difference(case, way, expected, actual)
    if exemption and not exemption.depends_on_plan:
        scanned = normalize(case, outcomes["scan"])
        for way, actual in outcomes.items():
            if not compare.same(case, scanned, normalize(case, actual), ordered):
                return Difference(case, f"{way}, unlike the scan", expected, actual)
    return exemption and exemption.row


class Tally:
    def __init__(self):
        self.cases, self.refused, self.exempt, self.differences = 0, 0, Counter(), []

    def add(self, family, case: Case, expected: dict, outcomes: dict[str, dict]):
        self.cases += 1
        verdict = judge(family, case, expected, outcomes)
        if isinstance(verdict, Difference):
            self.differences.append(verdict)
        elif verdict:
            self.exempt[verdict] += 1
        elif "error" in expected:
            self.refused += 1

    def __str__(self):
        lines = [f"{self.cases} cases, {len(self.differences)} undocumented differences, {self.refused} refused by both"]
        return "\n".join(lines + [f"  {count / self.cases:7.3%} exempt: {row}" for row, count in self.exempt.most_common()])


def groups(family, seed: int, count: int) -> Iterator[Group]:
    """The fixed cases, then `count` random ones."""
    for case in family.FIXED:
        yield Group(case.documents, [case.operation], case.indexes)
    rng = random.Random(f"{family.__name__}/{seed}")
    while count > 0:
        group = family.group(rng)
        yield group._replace(operations=group.operations[:count])
        count -= len(group.operations)


# The recorded sample: xz of MessagePack [MongoDB's version, [[documents, operations, indexes, outcomes]]].

def sample_path(name: str) -> Path:
    return ROOT / f"Tests/Fixtures/differential/{name}.msgpack.xz"


def record(name: str, family, mongodb):
    recorded = [[*group, [mongodb.run(case) for case in group.cases()]] for group in groups(family, 0, family.SAMPLE)]
    sample_path(name).write_bytes(lzma.compress(msgpack.packb([mongodb.version, recorded])))


def recorded(name: str) -> Iterator[tuple[Case, dict]]:
    for *group, outcomes in msgpack.unpackb(lzma.decompress(sample_path(name).read_bytes()))[1]:
        yield from zip(Group(*group).cases(), outcomes, strict=True)


def replay(name: str, family, nexadb) -> Tally:
    tally = Tally()
    for case, expected in recorded(name):
        tally.add(family, case, expected, nexadb.run(case))
    return tally


# Shrinking

def smaller(value, keep=()) -> Iterator:
    """The value with one part removed or replaced by a part of it, large steps first."""
    if isinstance(value, list):
        if len(value) > 3:
            yield from (value[:len(value) // 2], value[len(value) // 2:])
        yield from (value[:at] + value[at + 1:] for at in range(len(value)))
        for at, each in enumerate(value):
            yield from ([*value[:at], part, *value[at + 1:]] for part in simpler(each))
    elif isinstance(value, dict):
        yield from ({name: each for name, each in value.items() if name != gone} for gone in value if gone not in keep)
        for name, each in value.items():
            yield from ({**value, name: part} for part in simpler(each))


def simpler(value) -> Iterator:
    if isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield part
            if isinstance(part, list):
                yield from part
        yield from smaller(value)


def smaller_cases(case: Case) -> Iterator[Case]:
    documents, operation, indexes = case
    if len(indexes) > 1:
        yield from (case._replace(indexes=[index]) for index in indexes)
    if indexes:
        yield case._replace(indexes=[])
    if len(documents) > 1:
        yield from (case._replace(documents=[document]) for document in documents)
        yield from (case._replace(documents=documents[:at] + documents[at + 1:]) for at in range(len(documents)))
    for candidate in smaller(operation, keep=("op", "filter", "field", "pipeline", "update", "replacement", "indexes")):
        if well_formed(candidate, operation):
            yield case._replace(operation=candidate)
    for at, document in enumerate(documents):
        yield from (case._replace(documents=[*documents[:at], each, *documents[at + 1:]]) for each in smaller(document, keep=("_id",)))


def well_formed(candidate: dict, original: dict) -> bool:
    """Whether both servers still get the same request, with a specified result."""
    if any(type(value) is not type(original[name]) for name, value in candidate.items()):
        return False
    if original["op"] == "bulk":
        return candidate.keys() == original.keys() and bool(candidate["writes"]) and all(each in original["writes"] for each in candidate["writes"])
    if isinstance(candidate.get("update"), dict) and not (candidate["update"] and all(name.startswith("$") for name in candidate["update"])):
        return False
    if any(not isinstance(each, dict) for name in ("pipeline", "indexes") for each in candidate.get(name, [])):
        return False
    if "indexes" in candidate and not (candidate["indexes"] and all(isinstance(each.get("keys"), dict) for each in candidate["indexes"])):
        return False
    if candidate["op"] in ("update", "delete") and "return" in original and "return" not in candidate:
        return not candidate.keys() & {"sort", "projection"}
    return bool(candidate.get("sort")) or not candidate.keys() & {"skip", "limit"}


def shrink(family, difference: Difference, mongodb, nexadb, attempts: int = 400) -> Difference:
    """Greedy. After a success it continues at the same position, since the steps before it have just failed."""
    start = 0
    while attempts > 0:
        candidates = list(smaller_cases(difference.case))
        for at in [*range(start, len(candidates)), *range(min(start, len(candidates)))][:attempts]:
            attempts -= 1
            case = candidates[at]
            try:
                verdict = judge(family, case, mongodb.run(case), nexadb.run(case))
            except (KeyError, TypeError, AttributeError, IndexError, ValueError):
                continue  # A family's predicates need only understand what its generators make.
            if isinstance(verdict, Difference) and verdict.symptom == difference.symptom:
                difference, start = verdict, at
                break
        else:
            break
    return difference
