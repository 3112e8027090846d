"""The deliberate differences of pipelines from MongoDB. Each names its entry in docs/reference/mongodb.md.

Most are stated as a rewrite: a pipeline that means in MongoDB what the original means in NexaDB.
MongoDB runs that too, without its optimizer, and NexaDB must return exactly one of the outcomes.
The others are recognized by an error message.
"""
import math
import re
import sys
from itertools import takewhile

from . import Case, Exemption, compare
from .query_exemptions import SORT_RULES, disorders

DATE_PARTS = ["$year", "$month", "$dayOfMonth", "$dayOfWeek", "$dayOfYear", "$hour", "$minute", "$second", "$millisecond"]
DATE_OPERATORS = [*DATE_PARTS, "$dateTrunc", "$dateToString"]
WHITE_SPACE = "\0\t\n\v\f\r \x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))
ONE_TO_ONE = {"$set", "$addFields", "$project", "$unset", "$lookup", "$replaceRoot", "$replaceWith"}
OPTIMIZER = "errors in unused expressions"
EMPTY_ARRAY = "a faulty expression for a field within an empty array"


def rewritten(value, rule):
    """Applies `rule(operator, operand)` to every operator, innermost first; None keeps it."""
    if isinstance(value, list):
        return [rewritten(each, rule) for each in value]
    if not isinstance(value, dict) or "$literal" in value or "$match" in value:
        return value
    value = {name: rewritten(each, rule) for name, each in value.items()}
    return len(value) == 1 and rule(*next(iter(value.items()))) or value


def single(operand):
    return operand[0] if isinstance(operand, list) and len(operand) == 1 else operand


def let(value, body):
    return {"$let": {"vars": {"it": value}, "in": body}}


def converted(value, types: list[str], conversion: str):
    return let(value, {"$cond": [{"$in": [{"$type": "$$it"}, types]}, {conversion: "$$it"}, "$$it"]})


def is_null(value):
    return {"$lte": [value, None]}


def named(operand) -> dict:
    return operand if isinstance(operand, dict) and "date" in operand else {"date": single(operand)}


def more_dates(operator, operand):
    if operator in DATE_OPERATORS:
        return {operator: {**named(operand), "date": converted(named(operand)["date"], ["string"], "$toDate")}}
    return operator == "$toDate" and {operator: converted(single(operand), ["int"], "$toLong")}


def null_operands(operator, operand):
    if operator in ("$substrCP", "$slice", "$arrayElemAt") and isinstance(operand, list):
        decisive = operand[:1] if operator == "$substrCP" else operand
        return {"$cond": [{"$or": [is_null(each) for each in decisive]}, "" if operator == "$substrCP" else None, {operator: operand}]}
    if operator == "$dateToString":
        unless_null = {"$cond": [is_null(operand.get("timezone", "UTC")), None, {operator: operand}]}
        return {"$cond": [is_null(operand["date"]), operand.get("onNull"), unless_null]}
    if operator == "$dateTrunc":
        decisive = [operand[name] for name in ("date", "unit", "binSize") if name in operand]
        return {"$cond": [{"$or": [is_null(each) for each in decisive]}, None, {operator: operand}]}


def coerced_strings(operator, operand):
    if operator in ("$toLower", "$toUpper"):
        return {operator: converted(single(operand), ["double", "bool"], "$toString")}
    return operator == "$substrCP" and {operator: [converted(operand[0], ["double", "bool"], "$toString"), *operand[1:]]}


def integer_types(operator, operand):
    fits = {"$and": [{"$eq": [{"$type": "$$it"}, "long"]}, {"$gte": ["$$it", -2**31]}, {"$lt": ["$$it", 2**31]}]}
    return operator == "$type" and let(single(operand), {"$cond": [fits, "int", {"$type": "$$it"}]})


def white_space(operator, operand):
    return operator in ("$trim", "$ltrim", "$rtrim") and {operator: {"chars": WHITE_SPACE, **operand}}


def greenwich(operator, operand):
    if operator == "$dateToString" and "timezone" in operand:
        return {operator: {**operand, "timezone": let(operand["timezone"], {"$cond": [{"$eq": ["$$it", "GMT"]}, "UTC", "$$it"]})}}


def end_of_string(operator, operand):
    if operator == "$regexMatch" and operand["regex"].endswith("$") and "m" not in operand.get("options", ""):
        return {operator: {**operand, "regex": operand["regex"][:-1] + "\\z"}}


def clock_hours(operator, operand):
    if operator != "$dateTrunc" or operand.get("unit") not in ("hour", "minute") or "timezone" not in operand:
        return None
    zone = {"timezone": operand["timezone"]}
    parts = {"$millisecond": 1, "$second": 1000, **({"$minute": 60_000} if operand["unit"] == "hour" else {})}
    start = {"$subtract": ["$$it", {"$add": [{"$multiply": [{part: {"date": "$$it", **zone}}, length]} for part, length in parts.items()]}]}
    offsets = [{"$dateToString": {"date": date, "format": "%z", **zone}} for date in ("$$it", start)]
    fields = {"year": "$year", "month": "$month", "day": "$dayOfMonth", "hour": "$hour"}
    if operand["unit"] == "minute":
        fields["minute"] = "$minute"
    by_clock = {"$dateFromParts": {**{name: {part: {"date": "$$it", **zone}} for name, part in fields.items()}, **zone}}
    hour = let(operand["date"], {"$cond": [{"$eq": offsets}, start, by_clock]})
    return {"$cond": [{"$eq": [operand.get("binSize", 1), 1]}, hour, {operator: operand}]}


def first_midnight(operator, operand):
    if operator == "$dateTrunc" and operand["unit"] in ("day", "week", "month", "quarter", "year") and "timezone" in operand:
        earlier = {"$subtract": ["$$it", 3_600_000]}
        is_midnight = {"$eq": [{"$hour": {"date": earlier, "timezone": operand["timezone"]}}, 0]}
        return let({operator: operand}, {"$cond": [is_midnight, earlier, "$$it"]})


def array_operands(operator, operand):
    def wrapped(fields: dict) -> dict:
        return {name: field if name == "_id" else {
            its: let(0, each) if its in ("$push", "$addToSet", "$first", "$last") and isinstance(each, list) else each
            for its, each in field.items()} for name, field in fields.items()}
    if operator == "$bucket" and "output" in operand:
        return {operator: {**operand, "output": wrapped(operand["output"])}}
    return operator == "$group" and {operator: wrapped(operand)}


def more_stages(operator, operand):
    def flat(fields: dict, prefix: str = "") -> list:
        return [entry for name, each in fields.items()
                for entry in (flat(each, f"{prefix}{name}.") if is_fields(each) else [(prefix + name, each)])]

    def is_fields(value) -> bool:
        return isinstance(value, dict) and bool(value) and not next(iter(value)).startswith("$")

    if operator in ("$project", "$addFields", "$set") and len(dict(flat(operand))) == len(flat(operand)):
        return {operator: {path: {"$literal": {}} if each == {} else each for path, each in flat(operand)}}
    if operator == "$bucket":
        return {operator: {**operand, "groupBy": let(0, operand["groupBy"])}}
    if operator == "$sortByCount" and is_fields(operand):
        operator, operand = "$group", {"_id": operand, "count": {"$sum": 1}}
    if operator == "$group" and is_fields(operand["_id"]):
        key = {name: {"$literal": each} if isinstance(each, int | float) else each for name, each in operand["_id"].items()}
        return {operator: {**operand, "_id": key}}


# An earlier rewrite's output is input to the later ones.
REWRITES = {
    "forms of stages": more_stages,
    "an array as the operand of an accumulator": array_operands,
    "`$` in a pattern": end_of_string,
    "`$type`": integer_types,
    "operands of date operators": more_dates,
    "`$toLower`, `$toUpper`, `$substrCP` of a double or Boolean": coerced_strings,
    "white space of `$trim`": white_space,
    "`$dateToString` in `GMT`": greenwich,
    "a null operand beside an invalid one": null_operands,
    "`$dateTrunc` to one hour or minute": clock_hours,
    "`$dateTrunc` to a midnight that occurs twice": first_midnight,
}


def filtered_roots(pipeline: list) -> list:
    """A `$match` that moves before `$replaceRoot` spares it the rows whose field is not a map."""
    stages = []
    for at, stage in enumerate(pipeline):
        root = stage.get("$replaceWith") or stage.get("$replaceRoot", {}).get("newRoot")
        if isinstance(root, str) and any("$match" in later for later in pipeline[at:]):
            stages.append({"$match": {"$expr": {"$eq": [{"$type": root}, "object"]}}})
        stages.append(stage)
    return stages


def filtered_early(pipeline: list) -> list:
    """A stage is spared the rows removed by a `$skip`, `$limit` or condition that moves before it."""
    stages = []
    for stage in reversed(pipeline):
        fields = stage.get("$set") or stage.get("$addFields")
        later = stages[0].get("$match") if stages else None
        slices = [*takewhile(lambda each: "$skip" in each or "$limit" in each, stages)] if ONE_TO_ONE & {*stage} else []
        stages.insert(len(slices), stage)
        if isinstance(fields, dict) and isinstance(later, dict):
            roots = {path.split(".")[0] for path in fields}
            stages.insert(0, {"$match": {path: condition for path, condition in later.items()
                                         if not path.startswith("$") and path.split(".")[0] not in roots}})
    return stages


def evaluated_once(pipeline: list) -> list:
    """Evaluates the expression of each dotted path also for rows in which the path meets an empty array."""
    stages = []
    for stage in pipeline:
        fields = stage.get("$set") or stage.get("$addFields") or stage.get("$project")
        nested = [each for path, each in fields.items() if "." in path and isinstance(each, dict)] if isinstance(fields, dict) else []
        stages += [*({"$match": {"$expr": {"$type": [each]}}} for each in nested), stage]
    return stages


def alternatives(pipeline: list, outcome: dict, run) -> dict[str, dict]:
    """MongoDB's other outcomes, by the row that explains each."""
    def rows(outcome: dict) -> list[str] | None:
        return compare.unordered(normalize(None, outcome)["result"]) if "result" in outcome else None

    def essence(outcome: dict) -> str:
        return repr(outcome["result"]) if "result" in outcome else outcome["error"].split("caused by :: ")[-1]

    plain = run(pipeline)
    found = {} if essence(plain) == essence(outcome) else {OPTIMIZER: plain}
    steps = {}
    if "must evaluate to an object" in plain.get("error", ""):
        pipeline = steps[OPTIMIZER] = filtered_roots(pipeline)
    for row, rule in REWRITES.items():
        try:
            changed = rewritten(pipeline, rule)
        except (KeyError, TypeError, AttributeError, IndexError):
            continue  # Shrinking makes malformed operators.
        if repr(changed) != repr(pipeline):
            pipeline = steps[row] = changed
    if steps and repr(final := run(pipeline)) != repr(plain):
        found[next((row for row, step in steps.items() if rows(run(step)) == rows(final)), [*steps][-1])] = final
    early = filtered_early(pipeline)
    if repr(early) != repr(pipeline) and OPTIMIZER not in found and "error" in run(pipeline) and "result" in (spared := run(early)):
        found[OPTIMIZER] = spared
    eager = evaluated_once(pipeline)
    if len(eager) > len(pipeline) and "error" in (failed := run(eager)) and "result" in run(pipeline):
        found[EMPTY_ARRAY] = failed
    return found


def sort_causes(pipeline: list, run, before: tuple = ()) -> set[str]:
    """The rows of SORT_RULES that apply to a row that enters a `$sort`."""
    found = set()
    for at, stage in enumerate(pipeline):
        prefix = (*before, *pipeline[:at])
        if isinstance(keys := stage.get("$sort"), dict) and any("." in path for path in keys):
            rows = run(list(prefix)).get("result", [])
            found |= {row for row, rule in SORT_RULES.items() if any(rule(keys, each) for each in rows)}
        if isinstance(branches := stage.get("$facet"), dict):
            found = found.union(*(sort_causes(branch, run, prefix) for branch in branches.values() if isinstance(branch, list)))
    return found


def explanations(pipeline: list, outcome: dict, run) -> dict:
    """What the exemptions need from MongoDB besides its outcome. `run` does not optimize."""
    found = {"alternatives": alternatives(pipeline, outcome, run), "sorts": sorted(sort_causes(pipeline, run))}
    return {name: each for name, each in found.items() if each}


def normalize(_, outcome: dict) -> dict:
    if "result" not in outcome:
        return outcome
    rows = [{**row, "set": sorted(row["set"], key=repr)} if isinstance(row.get("set"), list) else row for row in outcome["result"]]
    return {**outcome, "result": rows}


def ordered(operation: dict) -> bool:
    return operation.get("ordered", True)


def outcomes(mongodb: dict) -> list[dict]:
    return [mongodb, *mongodb.get("alternatives", {}).values()]


def agrees(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return compare.same(case, normalize(case, mongodb), nexadb, ordered(case.operation))


def alternative(row: str) -> Exemption:
    return Exemption(row, lambda case, mongodb, nexadb: row in mongodb.get("alternatives", {}) and agrees(case, mongodb["alternatives"][row], nexadb))


def accepted(row: str, message: str) -> Exemption:
    return Exemption(row, lambda _, mongodb, nexadb: "result" in nexadb and any(re.search(message, each.get("error", "")) for each in outcomes(mongodb)))


def refused(row: str, message: str, when=lambda _: True) -> Exemption:
    return Exemption(row, lambda case, _, nexadb: bool(re.search(message, nexadb.get("error", ""))) and when(case))


def results(row: str, agree) -> Exemption:
    """`agree(case, mongodb, nexadb)` gets two outcomes that have results."""
    return Exemption(row, lambda case, mongodb, nexadb: "result" in nexadb and any(
        agree(case, normalize(case, each), nexadb) for each in outcomes(mongodb) if "result" in each))


def sort_order(row: str) -> Exemption:
    """The same rows in another order, unless a stage depends on the order."""
    def agree(case: Case, mongodb: dict, nexadb: dict) -> bool:
        return bool(compare.operators(case.operation) & {"$skip", "$limit", "$group", "$bucket", "$sortByCount", "$facet"}) or compare.same(case, mongodb, nexadb)
    return Exemption(row, lambda case, mongodb, nexadb: row in mongodb.get("sorts", ()) and results(row, agree).applies(case, mongodb, nexadb))


def has_huge_number(case: Case) -> bool:
    values = (int(each) if type(each) is str and re.fullmatch("-?[0-9]{19}", each) else each
              for each in compare.walk([case.documents, case.operation]))
    return any(type(each) in (int, float) and abs(each) >= 9e18 for each in values)


def unsigned_integers(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return agrees(case, mongodb, compare.mapped(nexadb, lambda each: float(each) if type(each) is int and each >= 2**63 else each))


def segments(case: Case) -> list[str]:
    """The parts of all names and strings in the pipeline."""
    texts = [each for each in compare.walk(case.operation["pipeline"]) if isinstance(each, str)]
    return [part for text in texts + [name for name, _ in compare.entries(case.operation["pipeline"])] for part in text.lstrip("$").split(".")]


def field_order(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """Only fields that the pipeline names twice, to remove and to set them, may be elsewhere."""
    names = segments(case)

    def moved_last(outcome: dict) -> dict:
        return normalize(case, compare.mapped(outcome, lambda each: dict(
            sorted(each.items(), key=lambda entry: entry[0] if names.count(entry[0]) > 1 else "")) if isinstance(each, dict) else each))
    return agrees(case, moved_last(mongodb), moved_last(nexadb))


def values_read(case: Case) -> list:
    """The constants of the pipeline, and the values within the fields that it names."""
    names = segments(case)
    return [*compare.walk([case.operation, *(each for document in case.documents for name, each in document.items() if name in names)])]


def binary_order(case: Case, *_) -> bool:
    binaries = [each for each in values_read(case) if isinstance(each, bytes)]
    orders = compare.operators(case.operation) & {"$sort", "$min", "$max", "$cmp", "$gt", "$gte", "$lt", "$lte"}
    return bool(orders) and any(disorders(first, second) for first in binaries for second in binaries)


def last_digits(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """Where a number and its negative cancel, MongoDB keeps a rounding error of that number's size."""
    numbers = {float(each) for each in values_read(case) if type(each) in (int, float) and abs(each) <= 2**63}
    error = math.ulp(max((each for each in numbers if -each in numbers), default=0))
    ours = [each for each in compare.walk(nexadb) if isinstance(each, float)]

    def snapped(value: float) -> float:
        return min((each for each in ours if abs(each - value) < error), default=value)

    def rounded(outcome: dict) -> dict:
        return compare.mapped(outcome, lambda each: float(f"{snapped(each):.12g}") if isinstance(each, float) else each)
    return bool(compare.operators(case.operation) & {"$sum", "$avg"}) and agrees(case, rounded(mongodb), rounded(nexadb))


def percentile_bug(case: Case, mongodb: dict, _) -> bool:
    return "$percentile" in compare.operators(case.operation) and any(
        each in (sys.float_info.min, sys.float_info.max) for each in compare.walk(mongodb["result"]))


EXEMPTIONS = [
    *map(alternative, [OPTIMIZER, EMPTY_ARRAY, *REWRITES]),
    *map(sort_order, SORT_RULES),
    accepted("forms of stages", "'boundaries' option to \\$bucket must have the same type|count field cannot be '_id'"),
    accepted("sort by several arrays", "cannot sort with keys that are parallel arrays"),
    accepted("a field named like an array index", "Ambiguous field name found in array"),
    accepted("conversions", "Illegal hexadecimal input"),
    refused("conversions", "\\$to(Int|Long|Double) needs .* not a value of type binData"),
    accepted("positions and counts beyond 32 bits", "(representable as|represented as) a 32-bit integ"),
    accepted("range of dates", "outside the supported range of 0-9999"),
    refused("range of dates", "overflows the date range$", has_huge_number),
    refused("integer overflow in a pipeline", "overflows a 64-bit integer"),
    accepted("integer overflow in a pipeline", "can't take \\$abs of long long min|invalid conversion from Decimal128 result in \\$round"),
    results("integer overflow in a pipeline", unsigned_integers),
    refused("pattern of `$regexMatch`", "\\$regexMatch needs string literals|has a bad pattern: missing \\)"),
    results("a field that is removed and set again", field_order),
    results("order of binary values", binary_order),
    results("last digits of `$sum` and `$avg`", last_digits),
    results("`$percentile` 0 and 1", percentile_bug),
]
