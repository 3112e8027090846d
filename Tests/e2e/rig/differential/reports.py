"""Reports over documents that are many and wide enough to be read in batches, with sums of integer
arithmetic among values of other types.

Doubles are multiples of a quarter, so their sums are exact in any order. Large integers are rare
enough that most pipelines do not overflow.
"""
import random

from . import Case, Group, generate
from .pipeline_differences import EXEMPTIONS, ordered

__all__ = ["EXEMPTIONS", "FIXED", "SAMPLE", "group", "ordered"]

SAMPLE = 300
MEASURES = ["p", "q", "r", "d.x"]
KEYS = ["k", "s", "d.y"]
#: Some are too long for a fixstr, and some look like a field that is read.
FILLERS = [*(f"f{number}" for number in range(24)), "pp", "kk", "x" * 31, "y" * 32, "é"]


def document(rng: random.Random, key: int, layout: list[str], noise: float) -> dict:
    def measure() -> object:
        if rng.random() < noise:
            return rng.choice([None, 2.5, -0.25, 7.5])
        return rng.choice([rng.randrange(-40, 300), rng.randrange(70_000), -rng.randrange(70_000)])

    def label() -> object:
        return rng.choice([None, [], [1, "a"], {"x": 1}, 1.5, True]) if rng.random() < noise else rng.choice(["a", "b", "ab" * 20, 1, 300])

    values = {"p": measure(), "q": measure(), "r": measure(), "d": {"x": measure(), "y": label()}, "k": label(), "s": label(),
              "v": rng.choice(["7", [3], {"x": 1}]) if rng.random() < noise / 4 else rng.randrange(9),
              "big": rng.choice([2**62, -2**62, 2**31]) if rng.random() < 0.05 else rng.randrange(3),
              "l": [rng.randrange(4) for _ in range(rng.randrange(3))]}
    names = rng.sample(layout, len(layout)) if rng.random() < noise else layout
    filler = [0, 0, 0, 200, "", "", "z" * 40, "z" * 300, {"p": 1}, [1, "a"], None]
    fields = {name: values.get(name, filler[(key + at) % len(filler)]) for at, name in enumerate(names) if rng.random() >= noise / 4}
    return {"_id": key, **fields, **({"large": "w" * 5000} if rng.random() < 0.03 else {})}


def arithmetic(rng: random.Random, depth: int, may_multiply: bool = True) -> object:
    """At most two fields are factors of each other, unless one is `big`."""
    if depth == 0:
        return rng.choice([f"${rng.choice(MEASURES)}"] * 3 + [rng.randint(-9, 100)])
    operator = rng.choice(["$add", "$subtract", *["$multiply"] * may_multiply])
    count = rng.choice([1, 2, 2, 3]) if operator == "$add" else 2
    return {operator: [arithmetic(rng, rng.randrange(depth), may_multiply and operator != "$multiply") for _ in range(count)]}


def accumulator(rng: random.Random) -> dict:
    return rng.choice([
        *[{rng.choice(["$sum", "$sum", "$avg"]): arithmetic(rng, 3)}] * 12,
        {"$sum": {"$add": ["$v", 1]}}, {"$sum": {"$multiply": ["$big", rng.choice([0, 1, 2])]}}, {"$sum": {"$add": ["$p", 0.5]}},
        {"$sum": 1}, {"$sum": "$v"}, {"$max": arithmetic(rng, 1)}, {"$min": "$k"}, {"$sum": {"$size": {"$ifNull": ["$l", []]}}}])


def condition(rng: random.Random, documents: list[dict]) -> dict:
    path = rng.choice([*MEASURES, *KEYS, "l", "absent", "y" * 32])
    return rng.choice([
        *[{path: {rng.choice(generate.COMPARISONS): generate.operand(rng, documents, path) if path in KEYS else rng.choice([0, 2, 200, None])}}] * 4,
        {path: {"$exists": rng.random() < 0.7}}, {"l": {"$elemMatch": {"$gt": 1}}}, {"s": {"$regex": rng.choice(["b", "ba", "^a"])}},
        {"$expr": {"$lt": ["$p", "$d.x"]}}, {"$or": [{"k": "a"}, {"q": {"$lt": 0}}]}])


def operation(rng: random.Random, documents: list[dict]) -> dict:
    conditions = condition(rng, documents) if rng.random() < 0.5 else {}
    if rng.random() < 0.2:
        return rng.choice([
            {"op": "count", "filter": conditions}, {"op": "distinct", "field": rng.choice(["k", "l", "d.y"]), "filter": conditions, "ordered": False},
            {"op": "find", "filter": conditions, "sort": {"_id": rng.choice([1, -1])}, "projection": dict.fromkeys(rng.sample([*KEYS, "p"], 2), 1)}])
    between = rng.choice([[], [], [], [{"$unwind": "$l"}], [{"$set": {"p": {"$add": ["$q", 1]}}}]])
    key = rng.choice([None, "$_id", f"${rng.choice(KEYS)}", {"k": {"$ifNull": ["$k", 0]}, "s": {"$ifNull": ["$s", 0]}}])
    totals = {f"t{number}": accumulator(rng) for number in range(rng.randint(1, 4))}
    return {"op": "aggregate", "ordered": False, "pipeline": [*[{"$match": conditions}] * bool(conditions), *between, {"$group": {"_id": key, **totals}}]}


def group(rng: random.Random) -> Group:
    layout = [*FILLERS, "p", "q", "r", "d", "k", "s", "v", "big", "l"]
    rng.shuffle(layout)
    noise = rng.choice([0, 0.02, 0.3])
    documents = [document(rng, key, layout, noise) for key in range(rng.randint(100, 170))]
    return Group(documents, [operation(rng, documents) for _ in range(60)])


def summed(argument: dict, last: object) -> Case:
    """The last value of `p` comes after a full batch of rows."""
    documents = [{"_id": key, **dict.fromkeys(FILLERS, 0), "p": last if key == 99 else key} for key in range(100)]
    return Case(documents, {"op": "aggregate", "pipeline": [{"$group": {"_id": None, "total": {"$sum": argument}}}]})


FIXED = [summed(argument, last) for argument in ({"$add": ["$p", -100]}, {"$multiply": ["$p", -1]}, {"$subtract": [0, "$p"]})
         for last in (2**63 - 1, -2**63 + 5000, -2**63, 0.5, None, "text", [1])]
