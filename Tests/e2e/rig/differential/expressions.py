"""Random calls of the operators on variables, sets, objects, patterns and calendars, and of the accumulators with `n`.

Each case has one operator, whose operands are fields or constants: `pipelines` covers nesting. MongoDB does not
specify which of two equal values a set or an `n` operator keeps, so their elements are equal only if they are the same.
"""
import math
import re

from msgpack import Timestamp

from . import Case, Exemption, Group, compare
from .pipeline_differences import OPTIMIZER, accepted, alternative, normalize, results
from .pipelines import DATE_STRINGS, DATES, NUMBERS, UNITS, ZONES, computed, constant, fixed, instant, value

__all__ = ["EXEMPTIONS", "FIXED", "SAMPLE", "group", "normalize", "ordered"]

SAMPLE = 1800

MEMBERS = [0, 1, 2, 3, -1, 2.5, "a", "b", "", None, True, False, [], [1], [1, 2], {}, {"x": 1}, {"x": 2}, DATES[0]]
TEXTS = ["", "a", "b", "ab", "aab", "abab", "Ab", "aüb", "ü", "日本語 ab", "a-1, b-22", "_", "a\nb"]
PATTERNS = ["a", "", "a*", "^a", "(a)|(b)", "(x)?(b+)", "(\\w)-(\\d+)", "(?P<n>ü)(.)", "A", "a.b", "^b", "\\b", "a b", "a+?", "("]
FORMATS = ["%Y-%m-%d", "%d.%m.%Y %H:%M", "%Y%m%d%H%M%S", "%b %d %Y", "%d %B %Y %H", "%Y-%m-%dT%H:%M:%S.%LZ", "%Y %j", "%G-W%V-%u", "%G",
           "%Y-%m-%d %H:%M %z", "%Y-%m-%d %Z%%", "%Y-%m", "%Y %V"]
FREE_DATES = [*DATE_STRINGS, "03/10/2024", "3/1/2024 7:05", "2024/03/10 01:02:03", "2024-3-1", "March 10, 2024", "mar 10 2024 12:30",
              "10 Mar 2024 12:00:00 GMT", "Sun, 10 Mar 2024 12:00:00 +0100", "2024-02-30", "2024-03-10T12:00:00.123987",
              "2024-03-10T02:30", "2024-11-03T01:30", "2024-03-31T02:30", "2024-10-27T02:30", "2024-04-07T01:45", ""]
FUNCTIONS = ["$exp", "$ln", "$log10", "$sin", "$cos", "$tan", "$asin", "$acos", "$atan", "$sinh", "$cosh", "$tanh", "$asinh", "$acosh",
             "$atanh", "$degreesToRadians", "$radiansToDegrees"]
FIELDS = {"set": "ab", "text": "su", "number": "n", "count": "i", "date": "tw", "records": "l", "map": "d", "member": "v"}


def ordered(_) -> bool:
    return True


def sample(rng, kind: str):
    def several(of: str) -> list:
        return [sample(rng, of) for _ in range(rng.randint(0, 5))]
    return {
        "member": lambda: rng.choice(MEMBERS[:rng.choice([4, len(MEMBERS)])]),
        "set": lambda: several("member"),
        "text": lambda: rng.choice(TEXTS),
        "number": lambda: rng.choice([rng.choice(NUMBERS), round(rng.uniform(-2, 2), 2)]),
        "count": lambda: rng.choice([1, 1, 2, 2, 3, 4, 7, 2.0, 0, -1, -3]),
        "date": lambda: value(rng, "date"),
        "map": lambda: {name: sample(rng, "member") for name in rng.sample("xyz", rng.randint(0, 3))},
        "records": lambda: several("map"),
    }[kind]()


def document(rng, key: str) -> dict:
    made = {name: sample(rng, kind) for kind, names in FIELDS.items() for name in names}
    return {"_id": key, **{name: each if rng.random() < 0.98 else None for name, each in made.items() if rng.random() < 0.98}}


def date_string(rng) -> dict:
    if rng.random() < 0.4:
        return {"dateString": rng.choice([*FREE_DATES, None, 1])}
    form = rng.choice(FORMATS)
    fields = {"Y": ["2024", "2023", "1969", "0987"], "m": ["02", "03", "11", "3", "13"], "d": ["03", "10", "29", "31", "1"], "H": ["01", "02", "23", "24"],
              "M": ["00", "30", "59"], "S": ["00", "07", "59"], "L": ["5", "05", "123"], "b": ["Jan", "sep", "DEC"], "B": ["March", "november", "Mai"],
              "j": ["0", "059", "365"], "G": ["2020", "2024"], "V": ["01", "9", "53", "54"], "u": ["1", "7", "0"], "%": ["%"],
              "z": ["+0200", "-03:30", "+09", "Z"], "Z": ["+90", "-300"]}
    text = re.sub("%(.)", lambda found: rng.choice(fields[found[1]]), form) + rng.choice([""] * 20 + ["x"])
    return {"dateString": text, "format": rng.choice([form] * 30 + [None, "%q", 1])}


def expression(rng) -> dict:
    def of(kind: str):
        if (chance := rng.random()) < 0.04:
            return rng.choice([None, "$nothing", constant(sample(rng, rng.choice(["count", "set", "map"])))])
        return "$" + rng.choice(FIELDS[kind]) if chance < 0.6 else constant(sample(rng, kind))

    def several(kind: str, least: int = 0) -> list:
        return [of(kind) for _ in range(rng.randint(least, 3))]

    def maybe(**operands) -> dict:
        return {name: each for name, each in operands.items() if rng.random() < 0.5}

    def one(*names: str) -> str:
        return rng.choice(names)

    def zone() -> dict:
        return maybe(timezone=rng.choice(ZONES * 3 + [None, "Nowhere"]))

    def pairs() -> list:
        make = rng.choice([lambda name, each: [name, each], lambda name, each: {"k": name, "v": each}])
        made = [make(rng.choice(["x", "y", "a.b", "", "ü"]), sample(rng, "member")) for _ in range(rng.randint(0, 4))]
        return made + rng.choice([[]] * 20 + [[["x"]], [[1, 1]], [{"k": "x"}], [["x", 1]], [{"v": 1, "k": "x"}], [["\0", 1]]])

    def parts() -> dict:
        year, period, day = rng.choice([("year", "month", "day"), ("year", "month", "day"), ("isoWeekYear", "isoWeek", "isoDayOfWeek")])
        return {year: rng.choice([2024] * 12 + [2018, 1969, 1, 9999, 0, None, 2024.0]), **zone(), **maybe(**{
            period: rng.choice([1, 3, 10, 11, 14, 53, of("count")]), day: rng.choice([3, 10, 27, 31, 400, 40000, of("count")]),
            "hour": rng.choice([1, 2, 25, of("count")]), "minute": rng.choice([30, -90, of("count")]),
            "second": rng.choice([59, 100_000, of("count")]), "millisecond": rng.choice([999, 86_400_001, 1.5, of("count")])})}

    unit = rng.choice(UNITS * 5 + [None, "days"])
    order = rng.choice([1, -1, {"x": 1}, {"x": -1, "y": 1}, {"y.x": 1, "z": -1}, {"x.0": -1}])
    count = rng.randint(1, 3)
    return rng.choice([
        lambda: {"$let": {"vars": {"p": of("member"), "q": of("map")}, "in": rng.choice([
            ["$$p", "$$q.x"], "$$p", {"$let": {"vars": {"p": "$$q", "r": "$$p"}, "in": ["$$p", "$$r"]}}, "$$r"])}},
        lambda: {"$reduce": {"input": of("set"), "initialValue": of("set"), **rng.choice([
            {"in": {"$concatArrays": [["$$this"], "$$value"]}}, {"in": ["$$value", "$$IDX"]}, {"in": "$$this.x"},
            {"as": "e", "valueAs": "sum", "arrayIndexAs": "at", "in": {"e": "$$e", "at": "$$at", "sum": "$$sum"}},
            {"in": {"$reduce": {"input": "$b", "initialValue": "$$value", "in": {"$setUnion": ["$$value", ["$$this"]]}}}}])}},
        lambda: {"$map": {"input": of("set"), **rng.choice([{"in": ["$$IDX", "$$this"]}, {"arrayIndexAs": "at", "in": one("$$at", "$$IDX")}])}},
        lambda: {"$filter": {"input": of("set"), "cond": {"$mod": ["$$IDX", 2]}}},
        lambda: {"$range": [of("count"), rng.choice([of("count"), 200, -40, 1.5, 2**31]), *several("count")[:1]]},
        *[lambda: {one("$setUnion", "$setIntersection", "$setEquals"): several("set")}] * 2,
        lambda: {one("$setDifference", "$setIsSubset"): [of("set"), of("set")]},
        lambda: {one("$anyElementTrue", "$allElementsTrue", "$reverseArray"): [of("set")]},
        lambda: {"$objectToArray": of("map")},
        lambda: {"$arrayToObject": rng.choice([constant(pairs())] * 4 + [{"$objectToArray": of("map")}, of("set")])},
        lambda: {"$sortArray": {"input": of(one("set", "records", "records")), "sortBy": order}},
        lambda: {one("$firstN", "$lastN", "$minN", "$maxN"): {"input": of("set"), "n": of("count")}},
        lambda: {one("$topN", "$bottomN"): {"input": of("set"), "n": of("count"), "sortBy": rng.choice([1, -1])}},
        lambda: {one("$top", "$bottom"): {"input": of("set"), "sortBy": rng.choice([1, -1])}},
        lambda: {"$zip": {"inputs": [of("set") for _ in range(count)], **maybe(useLongestLength=rng.random() < 0.8),
                          **rng.choice([{}, {}, {"defaults": ["none", None, 0][:count]}])}},
        lambda: {"$indexOfArray": [of("set"), of("member"), *several("count")[:2]]},
        lambda: {one("$indexOfCP", "$indexOfBytes"): [of("text"), one("a", "b", "ab", "", of("text")), *several("count")[:2]]},
        lambda: {"$getField": rng.choice([one("n", "a.b"), {"field": one("x", "y", of("text")), "input": of(one("map", "member"))}])},
        lambda: {"$setField": {"field": one("x", "a.b", {"$literal": "$p"}), "input": of("map"), "value": one(of("member"), "$$REMOVE")}},
        lambda: {"$unsetField": {"field": one("x", "y"), "input": of("map")}},
        lambda: {one("$replaceOne", "$replaceAll"): {"input": of("text"), "find": one("a", "ab", "ü", "aa", None, 1), "replacement": of("text")}},
        lambda: {"$strcasecmp": [of("text"), of("text")]},
        lambda: {one("$substr", "$substrBytes"): [of("text"), of("count"), of("count")]},
        lambda: {"$strLenBytes": [of("text")]},
        *[lambda: {one("$regexFind", "$regexFindAll"): {"input": of("text"), "regex": rng.choice(PATTERNS), **maybe(options=one(*"imsx", "q"))}}] * 2,
        lambda: {one(*FUNCTIONS): [of("number")]},
        lambda: {one("$log", "$atan2"): [of("number"), of(one("number", "count"))]},
        lambda: rng.choice([{one("$bitAnd", "$bitOr", "$bitXor"): several("count")}, {"$bitNot": [of("number")]}]),
        lambda: {one("$stdDevPop", "$stdDevSamp"): rng.choice([of("set"), several("count")])},
        lambda: rng.choice([{"$median": {"input": of("set"), "method": "approximate"}},
                            {"$percentile": {"input": of(one("set", "count")), "p": [0.9, 0.25], "method": "approximate"}}]),
        lambda: {one("$toBool", "$isNumber"): [of(one("member", "number"))]},
        *[lambda: {"$convert": {"input": rng.choice([of("member"), of("number"), "12", "1.5", "2024-03-10", "March 10, 2024"]),
                                "to": one(*["double", "string", "bool", "int", "long"] * 3, 1, 2, 16, {"type": "long"}, None, "text"),
                                **maybe(onError=one("failed", "$nothing"), onNull=of("member"))}}] * 2,
        lambda: {"$convert": {"input": rng.choice([*FREE_DATES[11:], 1.5, True, of("date")]), "to": one("date", 9), **maybe(onError="failed")}},
        lambda: {one("$week", "$isoWeek", "$isoWeekYear", "$isoDayOfWeek"): rng.choice([of("date"), {"date": of("date"), **zone()}])},
        lambda: {"$dateToParts": {"date": of("date"), **zone(), **maybe(iso8601=one(True, True, True, False, None, 1))}},
        *[lambda: {"$dateFromParts": parts()}] * 2,
        *[lambda: {"$dateFromString": {**date_string(rng), **zone(), **maybe(onError="failed", onNull="none")}}] * 3,
        *[lambda: {one("$dateAdd", "$dateSubtract"): {"startDate": of("date"), "unit": unit, **zone(),
                                                      "amount": rng.choice([1, 1, -1, 12, 1000, 1.5, of("count")])}}] * 3,
        *[lambda: {"$dateDiff": {"startDate": of("date"), "endDate": of("date"), "unit": unit, **zone(),
                                 **maybe(startOfWeek=one("monday", "Sat", "SUNDAY", "thu", None))}}] * 3,
    ])()


def accumulator(rng) -> tuple[str, dict]:
    n = rng.choice([1, 2, 2, 3, 3, 100, 2.0, {"$add": [1, 1]}, {"$cond": [{"$eq": ["$k", True]}, 1, 3]}, rng.choice([0, 1.5, "$i", None])])
    order = {**{path: rng.choice([1, -1]) for path in rng.sample(["v", "a", "n", "d.x", "s"], rng.randint(0, 2))}, "_id": rng.choice([1, -1])}
    ranked = {"output": rng.choice(["$_id", ["$_id", "$v"], "$d.x", {"key": "$_id"}]), "sortBy": order}
    return rng.choice([
        *[("r", {name: {"input": rng.choice(["$v", "$d.x", "$a", "$s"]), "n": n}}) for name in ("$firstN", "$lastN", "$minN", "$maxN")],
        *[("r", {name: ranked}) for name in ("$top", "$bottom")],
        *[("r", {name: {**ranked, "n": n}}) for name in ("$topN", "$bottomN")],
        ("r", {"$mergeObjects": rng.choice(["$d", "$d", "$d", "$v", ["$d"]])}),
        ("r", {"$concatArrays": rng.choice(["$a", "$l.x", "$nothing"])}),
        ("set", {"$setUnion": rng.choice(["$a", "$l.x", "$nothing"])}),
        ("r", {"$stdDevSamp": rng.choice(["$i", "$v"])}),
        ("r", {"$median": {"input": rng.choice(["$i", "$v"]), "method": "approximate"}})])


def operation(rng, document_count: int) -> dict:
    if document_count <= 2:
        return {"op": "aggregate", "pipeline": [{"$project": {"r": expression(rng)}}]}
    fields = dict([accumulator(rng)])
    stage = rng.choice([{"$group": {"_id": None, **fields}}, {"$group": {"_id": {"k": {"$gt": ["$i", 1]}}, **fields}},
                        {"$bucket": {"groupBy": "$i", "boundaries": [0, 2, 9], "default": -1, "output": fields}}])
    return {"op": "aggregate", "pipeline": [stage, {"$sort": {"_id": 1}}]}


def group(rng) -> Group:
    count = rng.choice([1, 1, 1, 1, 2, 2, rng.randint(3, 9)])
    return Group([document(rng, key) for key in "abcdefghi"[:count]], [operation(rng, count) for _ in range(30)])


def in_new_york(unit: str, amount: int, *starts: str) -> Case:
    return computed({"$dateAdd": {"startDate": "$v", "unit": unit, "amount": amount, "timezone": "America/New_York"}}, *map(instant, starts))


FIXED = [
    in_new_york("day", 1, "2024-03-09T07:30", "2024-11-02T05:30"),
    in_new_york("day", -1, "2024-03-11T06:30", "2024-11-04T06:30"),
    in_new_york("month", 1, "2024-01-31T02:00", "2024-02-01T02:00", "2023-01-31T12:00"),
    *(computed({"$dateFromString": {"dateString": "$v", "timezone": zone, "onError": "failed"}}, *FREE_DATES[11:])
      for zone in ("UTC", "America/New_York", "Europe/Berlin")),
    computed({"$dateFromParts": {"year": 2024, "month": 11, "day": 3, "hour": "$v", "minute": 30, "timezone": "America/New_York"}}, 0, 1, 2),
    computed({"$sortArray": {"input": "$v", "sortBy": {"a": -1}}}, [{"a": [3, 0]}, {"a": 2}, 5, {"a": None}, {}, {"a": []}, [{"a": 1}]]),
    computed({"$sortArray": {"input": "$v", "sortBy": -1}}, [1.0, 1, 0, 1.0, math.nan]),
    computed({"$setUnion": ["$v", [2, 1.0]]}, [3, 1, 1.0, "a"]),
    computed({"$arrayToObject": "$v"}, [[f"f{n % 40}", n] for n in range(50)]),
    computed({"$replaceAll": {"input": "$v", "find": "", "replacement": "-"}}, "", "ab"),
    computed({"$range": ["$v", -2**31, -2**30]}, 2**31 - 1),
    computed({"$lt": [{"$rand": {}}, "$v"]}, 0, 1),
    fixed([{"v": [3, 1]}, {"v": 2}, {}, {"v": []}], {"$group": {"_id": None, "r": {"$topN": {"output": "$_id", "sortBy": {"v": 1}, "n": 3}}}}),
]


def last_digits(case: Case, mongodb: dict, nexadb: dict) -> bool:
    def rounded(outcome: dict) -> dict:
        return compare.mapped(outcome, lambda each: float(f"{each:.13g}") if isinstance(each, float) else each)
    return bool(compare.operators(case.operation) & {*FUNCTIONS, "$log", "$atan2"}) and compare.same(case, rounded(mongodb), rounded(nexadb), True)


def whole_milliseconds(case: Case, mongodb: dict, nexadb: dict) -> bool:
    truncated = compare.mapped(nexadb, lambda each: Timestamp(each.seconds, each.nanoseconds // 10**6 * 10**6) if isinstance(each, Timestamp) else each)
    return "$convert" in compare.operators(case.operation) and compare.same(case, mongodb, truncated, True)


def two_zones(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """A string with a zone, beside the `timezone` GMT."""
    operands = dict(compare.entries(case.operation)).get("$dateFromString", {})
    is_refused = "together with a timezone" in mongodb.get("error", "") or "failed" in compare.walk(mongodb)
    return operands.get("timezone") == "GMT" and is_refused and any(isinstance(each, Timestamp) for each in compare.walk(nexadb)) and bool(
        re.search(r"(Z|GMT|[+-]\d\d:?\d*%?)$", operands["dateString"]))


EXEMPTIONS = [
    alternative(OPTIMIZER),
    accepted("sort by several arrays", "cannot sort with keys that are parallel arrays"),
    results("last digits of logarithms and trigonometry", last_digits),
    results("fractions of a millisecond", whole_milliseconds),
    Exemption("date strings", two_zones),
]
