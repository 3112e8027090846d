"""Powers, logarithms and trigonometry of decimals, `$linearFill` and the covariances."""
import math
import random

from msgpack import Timestamp

from .. import typed
from ..typed import decimal
from . import Case, Exemption, Group, compare, stages
from .expressions import FUNCTIONS
from .queries import keyed
from .types import DOUBLES, EXTREMES, INTEGERS, MONEY, POWERS, aggregate, computed

SAMPLE = 1000
DECIMALS = [*MONEY, *MONEY, *EXTREMES, decimal(10), decimal("0.9999999999999999999999999999999999")]


def row(rng: random.Random, key: str, place: int, is_plain: bool) -> dict:
    numbers = stages.NUMBERS if is_plain else [*stages.NUMBERS, decimal("1.5"), math.inf, math.nan, "a"]
    values = {name: rng.choice(numbers) if rng.random() < 0.6 else None for name in "yz" if rng.random() < 0.9}
    return {"_id": key, "g": rng.randrange(2), "i": place if is_plain else rng.choice([place, place, place / 4, decimal(place), 3, None]),
            "t": Timestamp(86400 * place), **values}


def window(rng: random.Random) -> dict:
    order = {rng.choice("iit"): rng.choice([1, 1, -1])}
    if rng.random() < 0.5:
        function = {"$linearFill": "$y"}
    else:
        frames = [{}, *({"window": {"documents": each}} for each in (["unbounded", 0], [-2, 0], [-1, 2], [1, "unbounded"]))]
        function = {rng.choice(["$covariancePop", "$covarianceSamp"]): rng.choice([["$y", "$z"], ["$y", "$z"], ["$i", "$y"], "$y"]), **rng.choice(frames)}
        order["_id"] = 1
    partition = rng.choice([{}, {"partitionBy": "$g"}])
    return aggregate({"$setWindowFields": {**partition, "sortBy": order, "output": {"r": function}}}, {"$project": {"r": 1}})


def expression(rng: random.Random) -> dict:
    if rng.random() < 0.55:
        return computed({rng.choice(FUNCTIONS): rng.choice(DECIMALS)})
    return computed({rng.choice(["$pow", "$log", "$atan2"]): rng.sample([rng.choice(DECIMALS), rng.choice([*DECIMALS, *INTEGERS, *DOUBLES, None])], 2)})


def group(rng: random.Random) -> Group:
    if rng.random() < 0.5:
        return Group(keyed({}), [expression(rng) for _ in range(20)])
    is_plain = rng.random() < 0.7
    places = rng.sample(range(-5, 30), rng.randint(1, 12))
    return Group([row(rng, key, place, is_plain) for key, place in zip("abcdefghijkl", places, strict=False)], [window(rng) for _ in range(10)])


FIXED = [
    *(stages.output(function, order) for function, order in (
        ({"$linearFill": "$i"}, None), ({"$linearFill": "$i"}, {"i": 1, "t": 1}), ({"$linearFill": "$t"}, {"i": 1}),
        ({"$linearFill": "$i", "window": {"documents": [0, 1]}}, {"i": 1}), ({"$covariancePop": ["$i"]}, None))),
    Case(keyed({}), computed({"$dateDiff": {"startDate": Timestamp(0), "endDate": Timestamp(1), "unit": "days", "timezone": None}})),
    Case(keyed({}), computed({"$pow": [decimal(0), decimal("-0")]})),
    Case(keyed({"i": 1, "y": 1}, {"i": Timestamp(0)}), stages.output({"$linearFill": "$y"}, {"i": 1}).operation),
]


def normalize(case: Case, outcome: dict) -> dict:
    """Covariances are compared to nine digits. The sign of a NaN is unspecified."""
    outcome = {name: each for name, each in outcome.items() if name in ("result", "error")}
    outcome = compare.mapped(outcome, lambda each: decimal("NaN") if typed.is_a(typed.DECIMAL, each) and typed.number(each).is_nan() else each)
    return stages.normalize(case, outcome) if is_covariance(case) else outcome


def is_covariance(case: Case) -> bool:
    return bool(compare.operators(case.operation) & {"$covariancePop", "$covarianceSamp"})


EXEMPTIONS = [
    POWERS,
    Exemption("covariance of a decimal, NaN or infinity", lambda case, mongodb, nexadb: is_covariance(case) and "result" in nexadb and any(
        typed.is_a(typed.DECIMAL, each) or type(each) is float and not math.isfinite(each) for each in compare.walk(case.documents))),
]
