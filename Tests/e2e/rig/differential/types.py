"""Decimals, UUIDs, ObjectIds and regular expressions in filters, sorts, indexes, updates and pipelines."""
import random
from decimal import Context, Decimal

from msgpack import Timestamp

from .. import typed
from ..typed import decimal, object_id, regex, uuid
from . import Case, Exemption, Group, compare, generate
from .queries import find, keyed
from .update_exemptions import modified_count, product_with_nothing

SAMPLE = 2000

MONEY = [decimal(text) for text in "0 0.00 1 1.0 1.00 2 2.5 -2.5 3.50 0.1 0.2 0.30 -1 19.99 1E+3 0.001 1234.5678 -0.125".split()]
EXTREMES = [decimal(text) for text in """-0 NaN Infinity -Infinity 1E+6000 -1E+6000 2E+308 1E+308 1E-6176 -1E-400 4E-324 5E-324 1E+22 1E+23
    9007199254740993 9007199254740992.5 9223372036854775807 9223372036854775808 -9223372036854775808 -9223372036854775809
    9999999999999999999999999999999999 0.3333333333333333333333333333333333 1.000000000000000000000000000000001 2147483648""".split()]
INTEGERS = [0, 1, 2, 3, -1, 1000]
DOUBLES = [0.0, 1.0, 2.5, -2.5, 0.1, 0.3, -0.125]
EDGES = [2**53 + 1, 2.0**53, 2**63 - 1, -2**63, 2.0**63, 1e22, 1e23, 1e308, 5e-324, float("nan"), float("inf"), float("-inf")]
UUIDS = [uuid(digit * 32) for digit in "01f"] + [uuid("c8edabc3-f738-4ca3-b68d-ab92a91478a3")]
OBJECT_IDS = [object_id(text) for text in ("0" * 24, "00" * 11 + "01", "57e193d7a9cc81b4027498b5", "57e193d7a9cc81b4027498b6")]
TEXTS = ["", "a", "ab", "Ab", "b", "a\nb", "1.50", "-1e3", "57e193d7a9cc81b4027498b5", "c8edabc3-f738-4ca3-b68d-ab92a91478a3"]
PATTERNS = [regex(*each) for each in [("^a",), ("^a", "i"), ("b$",), ("^b", "m"), ("a.b", "s"), ("a b", "x"), ("",), ("^ab", "u"), ("\\d",)]]
TYPES = ["decimal", "number", "double", "objectId", "binData", "regex", "string", 7, 11, 19]


def aggregate(*stages: dict) -> dict:
    return {"op": "aggregate", "pipeline": list(stages)}


def computed(expression: object) -> dict:
    return aggregate({"$project": {"v": expression}})


FIXED = [
    Case(keyed({"a": OBJECT_IDS[0]}, {"a": True}, {"a": UUIDS[0]}, {"a": Timestamp(0)}), find(sort={"a": 1}), [{"keys": {"a": 1}}]),
    Case(keyed({"a": UUIDS[1]}, {"a": b"a" * 17}), find(filter={"a": {"$gt": UUIDS[0]}}), [{"keys": {"a": 1}}]),
    Case(keyed({"a": PATTERNS[0]}, {"a": "a"}), find(filter={"a": PATTERNS[0]}), [{"keys": {"a": 1}}]),
    Case(keyed({"a": PATTERNS[0]}, {"a": "a"}), find(filter={"a": {"$eq": PATTERNS[0]}}), [{"keys": {"a": 1}}]),
    Case(keyed({"a": PATTERNS[0]}, {"a": "a"}), find(filter={"a": {"$type": "regex"}})),
    Case(keyed({"a": "a"}), find(filter={"a": {"$regex": PATTERNS[1], "$options": "m"}})),
    Case(keyed({"a": "A"}), find(filter={"a": {"$regex": PATTERNS[0], "$options": "i"}})),
    Case(keyed({}), find(filter={"_id": OBJECT_IDS[0]})),
    Case(keyed({"a": 0.1}), find(filter={"a": decimal("0.1000000000000000055511151231257827")})),
    Case(keyed({"a": decimal("1E+40")}), computed({"$floor": "$a"})),
    Case(keyed({"a": decimal("1.0")}), {"op": "update", "filter": {}, "update": {"$inc": {"a": decimal("0.00")}}}),
    Case(keyed({"a": decimal(2)}), computed({"$ln": "$a"})),
    *[Case(keyed({"a": "Ab"}), computed({name: {"input": "$a", "regex": pattern, **options}})) for name in ("$regexMatch", "$regexFind")
      for pattern, options in [(PATTERNS[1], {}), (PATTERNS[0], {"options": "i"}), (PATTERNS[1], {"options": "m"})]],
    Case(keyed({"a": TEXTS[8]}), computed([{"$convert": {"input": "$a", "to": to, "onError": 0}} for to in ("objectId", "decimal")])),
    Case(keyed({"a": [decimal("1.0"), 1, decimal("0.00"), decimal("2.5"), 2.5]}), computed(
        [{"$size": {"$setUnion": "$a"}}, {"$allElementsTrue": "$a"}, {"$isNumber": decimal(1)}, {"$range": [0, decimal("2.0")]}])),
    Case(keyed({"a": decimal(2)}), computed({"$pow": ["$a", 2]})),
    Case(keyed({"a": decimal("1.5")}), computed({"$round": ["$a", 40]})),
    Case(keyed({"a": Timestamp(0)}), computed([{"$add": ["$a", decimal(text)]} for text in ("0.5", "1.5", "-2.5")])),
    Case(keyed({"a": Timestamp(0)}), computed([{"$subtract": ["$a", decimal(text)]} for text in ("0.5", "1.5", "-2.5")])),
    Case(keyed({"a": OBJECT_IDS[2]}), computed({"$toDate": "$a"})),
    Case(keyed({}), computed([{"$toDecimal": each} for each in (True, Timestamp(1), 0.1, 1e23, 0.9999999999999999, 0.0, "0." + "6" * 40)])),
]


def number(rng: random.Random):
    return rng.choice(rng.choices([MONEY, EXTREMES, INTEGERS, DOUBLES, EDGES], [45, 17, 17, 11, 10])[0])


def scalar(rng: random.Random):
    return number(rng) if rng.random() < 0.55 else rng.choice(rng.choice([UUIDS, OBJECT_IDS, TEXTS, TEXTS, [None]]))


def document(rng: random.Random, key: str) -> dict:
    """`a` is any scalar, `n` a number, `p` a price, `l` an array, `m` a map."""
    fields = {"a": scalar(rng), "n": number(rng), "p": rng.choice(MONEY + INTEGERS),
              "l": [scalar(rng) for _ in range(rng.randrange(4))], "m": {"x": scalar(rng)}}
    return {"_id": key, **{name: each for name, each in fields.items() if rng.random() < 0.9}}


def condition(rng: random.Random, stored: list[dict], at: str):
    def operand(patterns: float = 0.02):
        if rng.random() < patterns:
            return rng.choice(PATTERNS)
        values = list(compare.walk(rng.choice(stored).get(at.split(".")[0])))
        return rng.choice(values) if rng.random() < 0.5 else scalar(rng)

    name = rng.choice([*generate.COMPARISONS, *generate.COMPARISONS, "", "", "$in", "$in", "$nin", "$all", "$not", "$type", "$mod", "$regex",
                       "$elemMatch", "$exists"])
    if name in generate.COMPARISONS:
        return {name: operand(), **({rng.choice(["$lt", "$gte"]): operand()} if rng.random() < 0.2 else {})}
    if name in ("$in", "$nin", "$all"):
        return {name: [operand(0.25) for _ in range(rng.randint(1, 3))]}
    return {"": operand(0.4), "$not": {name: rng.choice([*PATTERNS, {"$gt": operand()}])}, "$type": {name: rng.choice(TYPES)},
            "$mod": {name: [rng.choice([2, 3, decimal("2.5")]), rng.choice([0, 1, decimal(1)])]}, "$regex": {name: rng.choice(PATTERNS)},
            "$elemMatch": {name: {rng.choice(["$gt", "$lte", "$eq"]): operand()}}, "$exists": {name: rng.choice(MONEY[:4])}}[name]


def update(rng: random.Random) -> dict:
    name = rng.choice(["$inc", "$inc", "$mul", "$mul", "$min", "$max", "$addToSet", "$pull", "$pull", "$push"])
    if name in ("$inc", "$mul"):
        return {name: {rng.choice("nnpa"): rng.choice(MONEY + EXTREMES)} if rng.random() < 0.7 else {"p": rng.choice(INTEGERS + DOUBLES[1:])}}
    if name == "$pull":
        return {name: {"l": rng.choice([scalar(rng), rng.choice(PATTERNS), {"$gte": scalar(rng)}, {"$in": [rng.choice(PATTERNS), number(rng)]}])}}
    return {name: {"l" if name in ("$addToSet", "$push") else rng.choice("an"): scalar(rng)}}


def expression(rng: random.Random):
    def operand():
        return rng.choice(["$n", "$p", "$p", rng.choice(MONEY), number(rng)])

    roll = rng.random()
    if roll < 0.4:
        pair = rng.sample([{"$toDecimal": operand()}, operand()], 2)
        return {rng.choice(["$add", "$subtract", "$multiply", "$divide", "$mod", "$cmp", "$max"]): pair}
    if roll < 0.55:
        return {rng.choice(["$round", "$trunc"]): [{"$toDecimal": "$p"}, rng.choice([0, 1, 2, 5, -1, decimal("2.0")])]}
    if roll < 0.65:
        return {rng.choice(["$abs", "$floor", "$ceil", "$sqrt"]): {"$toDecimal": operand()}}
    if roll < 0.72:
        return {rng.choice(["$sum", "$avg"]): ["$p", rng.choice(MONEY + EXTREMES), rng.choice(INTEGERS + UUIDS)]}
    name = rng.choice(["$toDecimal", "$toString", "$toString", "$toDouble", "$toInt", "$toLong", "$toObjectId", "$toUUID", "$type", "$not"])
    return {name: [rng.choice(["$a", "$n", {"$literal": scalar(rng)}]) if name not in ("$toDouble", "$toInt", "$toLong") else "$n"]}


def operation(rng: random.Random, stored: list[dict], paths: list[str]) -> dict:
    def path() -> str:
        return rng.choice([*paths, *paths, "a", "n", "l", "m.x"])

    roll, conditions = rng.random(), {at: condition(rng, stored, at) for at in [path() for _ in range(rng.choice([1, 1, 1, 2]))]}
    one = {"_id": rng.choice(stored)["_id"]}
    if roll < 0.35:
        return find(filter=conditions) if roll < 0.28 else {"op": "count", "filter": conditions}
    if roll < 0.47:
        return find(filter=conditions if rng.random() < 0.3 else {}, sort={path(): rng.choice([1, -1])})
    if roll < 0.52:
        return {"op": "distinct", "field": path(), "filter": {}}
    if roll < 0.65:
        return {"op": "update", "filter": one, "update": update(rng)}
    if roll < 0.67:
        return {"op": "update", "filter": {"_id": "new", "a": rng.choice(PATTERNS + MONEY)}, "update": {"$inc": {"n": number(rng)}}, "upsert": True}
    if roll < 0.76:
        name = rng.choice(["$sum", "$sum", "$avg", "$min", "$max"])
        return aggregate({"$group": {"_id": rng.choice([None, "$a", "$n", "$m"]), "v": {name: "$p"}, "c": {"$sum": 1}}})
    return aggregate({"$match": one}, {"$project": {"v": expression(rng)}})


def group(rng: random.Random) -> Group:
    stored = [document(rng, f"{place:02}") for place in range(rng.choice([3, 8, 8, 30]))]
    keys = [{at: rng.choice([1, -1]) for at in rng.sample(["a", "n", "p", "l", "m", "m.x"], rng.choice([1, 1, 2]))} for _ in range(2)]
    indexes = list({repr(each): {"keys": each} for each in keys}.values())
    if rng.random() < 0.3:
        unique = [{"keys": {rng.choice(["a", "n", "m"]): 1}, "unique": True}]
        return Group(stored[:8], [{"op": kind, "indexes": unique} for kind in ("insert", "createIndex")])
    return Group(stored, [operation(rng, stored, generate.indexed_paths(indexes)) for _ in range(50)], indexes)


def exact(value):
    """Equal numbers of all types become the same."""
    if type(value) in (int, float) or typed.is_a(typed.DECIMAL, value):
        number = typed.number(value) if isinstance(value, tuple) else Decimal(value)
        return "{:x}/{:x}".format(*number.as_integer_ratio()) if number.is_finite() else str(number)
    return value


def normalize(case: Case, outcome: dict) -> dict:
    """Which of several equal numbers stands for them is unspecified, as are the sign and the payload of a NaN."""
    outcome = {name: each for name, each in outcome.items() if name in ("result", "error", "after")}
    outcome = compare.mapped(outcome, lambda each: decimal("NaN") if typed.is_a(typed.DECIMAL, each) and typed.number(each).is_nan() else each)
    operation = case.operation
    if operation["op"] == "distinct" or (operation["op"] == "aggregate" and compare.operators(operation) & {"$min", "$max"}):
        return compare.mapped(outcome, exact)
    if "$group" in compare.operators(operation) and "result" in outcome:
        return {"result": [{**row, "_id": compare.mapped(row["_id"], exact)} for row in outcome["result"]]}
    return outcome


def holds(value, test) -> bool:
    return any(test(each) for each in compare.walk(value))


def is_decimal_nan(value) -> bool:
    return typed.is_a(typed.DECIMAL, value) and typed.number(value).is_nan()


def last_digit(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """A sum of more than 34 digits depends on the order of the additions."""
    def rounded(outcome):
        return compare.mapped(outcome, lambda each: Context(prec=32).plus(typed.number(each)) if typed.is_a(typed.DECIMAL, each) else each)

    def is_full(value):
        return typed.is_a(typed.DECIMAL, value) and len(typed.number(value).as_tuple().digits) == 34

    return (bool(compare.operators(case.operation) & {"$sum", "$avg"}) and holds([case.operation, case.documents, mongodb], is_full)
            and rounded(mongodb) == rounded(nexadb))


def same_power(case: Case, mongodb: dict, nexadb: dict) -> bool:
    def rounded(outcome: dict) -> dict:
        return compare.mapped(outcome, lambda each: Context(prec=24).plus(typed.number(each)) if typed.is_a(typed.DECIMAL, each) else each)

    def values(outcome: dict) -> list:
        return [row.get("v") for row in rounded(outcome).get("result", [])]

    match rounded({"operands": dict(compare.entries(case.operation)).get("$pow")})["operands"]:
        case [10, 0]:
            return values(nexadb) == [1]
        case [Decimal() | int() | float() as base, Decimal() | int() | float() as exponent] if values(mongodb) == [Decimal("inf")]:
            # MongoDB drops the sign on overflow, so Python's decimal128 arithmetic decides.
            return values(nexadb) == [Context(prec=34, Emax=6144, traps=[]).power(Decimal(base), Decimal(exponent))]
    return bool(compare.operators(case.operation) & {"$pow", "$log"}) and rounded(mongodb) == rounded(nexadb)


POWERS = Exemption("`$pow` and `$log` of a decimal", same_power)
EXEMPTIONS = [
    POWERS,
    Exemption("order of UUIDs and ObjectIds", lambda case, *_: holds(case.documents, lambda each: isinstance(each, bool | bytes | Timestamp))
              and holds(case.documents, lambda each: typed.is_a(typed.UUID, each))),
    Exemption("a stored regular expression", lambda case, mongodb, nexadb: "result" in nexadb
              and typed.is_a(typed.REGEX, case.operation.get("filter", {}).get("a"))
              and holds(case.documents, lambda each: typed.is_a(typed.REGEX, each))),
    Exemption("`$floor` and `$ceil` of a decimal from 10^34 on", lambda case, mongodb, nexadb: "result" in nexadb
              and bool(compare.operators(case.operation) & {"$floor", "$ceil"}) and holds(mongodb, is_decimal_nan)),
    Exemption("`$mod` of a number from 2^63 on", lambda case, mongodb, nexadb: "result" in nexadb and "result" in mongodb
              and "$mod" in compare.operators(case.operation.get("filter"))
              and holds(case.documents, lambda each: each in (2.0**63, decimal(2**63)))),
    Exemption("`$mul` of a missing field", product_with_nothing),
    Exemption("the number of modified documents", modified_count),
    Exemption("conversions", lambda case, mongodb, nexadb: "$toUUID needs" in nexadb.get("error", "")
              and holds(mongodb, lambda each: typed.is_a(typed.UUID, each) and len(each.data) < 16)),
    Exemption("last digits of `$sum` and `$avg`", last_digit),
]
