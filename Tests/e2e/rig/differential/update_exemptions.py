"""The deliberate differences of updates, each an entry of docs/reference/mongodb.md.

A refusal is exempt by its words together with the shape of the operation that the row describes.
"""
import math
import re

from . import Case, Exemption, compare
from .compare import entries, walk

# The operators that create nothing in an existing document.
REMOVING = {"$unset", "$pull", "$pullAll", "$pop", "$setOnInsert"}
NEGATIONS = {"$ne", "$nin", "$not", "$nor"}


def changes(case: Case) -> list[tuple[str, list[str]]]:
    """The operator and the segments of each path that the update writes."""
    update = {operator: paths for operator, paths in case.operation.get("update", {}).items() if isinstance(paths, dict)}
    moved = [("$rename", new.split(".")) for new in update.get("$rename", {}).values() if isinstance(new, str)]
    return [(operator, path.split(".")) for operator, paths in update.items() for path in paths] + moved


def only_refusal(refusing: dict, other: dict, pattern: str) -> re.Match | None:
    return None if "error" in other else re.search(pattern, refusing.get("error", ""))


def at_path(value, path: list[str]):
    """None where the path does not exist."""
    for name in path:
        if isinstance(value, list):
            value = value[int(name)] if name.isdigit() and int(name) < len(value) else None
        else:
            value = value.get(name) if isinstance(value, dict) else None
    return value


def is_upserted(case: Case, outcome: dict) -> bool:
    return len(outcome["after"]) > len(case.documents)


def agree_apart_from(fields: set[str], mongodb: dict, nexadb: dict) -> bool:
    def rest(outcome):
        return [compare.sorted_fields({name: value for name, value in each.items() if name not in fields}) for each in outcome["after"]]

    return compare.unordered(rest(mongodb)) == compare.unordered(rest(nexadb))


# Results that differ in a detail

def new_fields_sorted(value, before):
    """The value with the fields that `before` lacks in alphabetical order, after the others."""
    if isinstance(value, list):
        return [new_fields_sorted(each, at_path(before, [str(at)])) for at, each in enumerate(value)]
    if not isinstance(value, dict):
        return value
    old = before if isinstance(before, dict) else {}
    names = [name for name in value if name in old] + sorted(name for name in value if name not in old)
    return {name: new_fields_sorted(value[name], old.get(name)) for name in names}


def order_of_new_fields(case: Case, mongodb: dict, nexadb: dict) -> bool:
    before = {document["_id"]: document for document in case.documents}

    def settled(value):
        return new_fields_sorted(value, before.get(value["_id"])) if isinstance(value, dict) and "_id" in value else value

    return "update" in case.operation and compare.same(case, compare.mapped(mongodb, settled), compare.mapped(nexadb, settled))


def product_with_nothing(case: Case, mongodb: dict, nexadb: dict) -> bool:
    def zeroed(outcome):
        return compare.mapped(outcome, lambda each: 0.0 if type(each) is float and (each == 0 or math.isnan(each)) else each)

    factors = case.operation.get("update", {}).get("$mul", {}).values()
    return (any(type(each) is float and repr(0 * each) != "0.0" for each in factors)
            and order_of_new_fields(case, zeroed(mongodb), zeroed(nexadb)))


def sign_of_zero(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """The documents are compared; the counts follow from whether the sign changed."""
    def unsigned(outcome):
        return compare.mapped({**outcome, "result": None}, lambda each: 0.0 if type(each) is float and each == 0 else each)

    return any(operator in ("$inc", "$mul") and any(type(each) is float and each == 0 for each in walk(document.get(path[0])))
               for operator, path in changes(case) for document in case.documents) and (
        repr(mongodb.get("after")) != repr(nexadb.get("after")) and order_of_new_fields(case, unsigned(mongodb), unsigned(nexadb)))


def modified_count(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """NexaDB's count must be that of the documents that differ afterwards."""
    if "error" in mongodb or "error" in nexadb or "return" in case.operation or "update" not in case.operation:
        return False
    changed = len(set(map(repr, case.documents)) - set(map(repr, nexadb["after"])))
    matched, modified, upserted = mongodb["result"]
    return modified > changed and order_of_new_fields(case, {**mongodb, "result": [matched, changed, upserted]}, nexadb)


# Paths

def nothing_to_remove(case: Case, mongodb: dict, nexadb: dict) -> bool:
    if only_refusal(mongodb, nexadb, r"[Cc]annot use the part .* to traverse the element"):
        return True  # Only $pull, $pullAll, $pop and $rename fail with these words.
    if only_refusal(mongodb, nexadb, "positional operator did not find"):
        stored = nexadb["after"]
        return all(operator in REMOVING and not all(isinstance(at_path(each, path[:path.index("$")]), list) for each in stored)
                   for operator, path in changes(case) if "$" in path)
    found = only_refusal(mongodb, nexadb, r"The path '(?:.*\.)?(\w+)' must exist|array updates to non-array element (\w+):")
    name = found and (found[1] or found[2])
    return any(operator in REMOVING for operator, path in changes(case) for segment, following in zip(path, path[1:], strict=False)
               if name and following.startswith("$[") and (segment == name or name.isdigit() and segment.startswith("$")))


def pattern_beside_index(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """Two paths part at an array, one by `$[]` or `$[name]` and the other by an index, a name or `$`."""
    found = only_refusal(mongodb, nexadb, r"would create a conflict at '(.*)'")
    front = found[1].split(".") if found else []
    below = [path[len(front):] for _, path in changes(case) if path[:len(front)] == front]
    return bool(found) and all(below) and {rest[0].startswith("$[") for rest in below} == {True, False}


def rename_in_array(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """An upsert avoids the refusal by leaving out an implied array."""
    renamed = {path[0] for operator, path in changes(case) if operator == "$rename" and len(path) > 1}
    implied = {path[0] for path, is_implied in equalities(case.operation["filter"]) if is_implied}
    if renamed & implied and "result" in mongodb and "result" in nexadb and is_upserted(case, mongodb) and is_upserted(case, nexadb):
        return agree_apart_from(implied, mongodb, nexadb)
    return bool(only_refusal(nexadb, mongodb, r"\$rename of .* cannot traverse arrays"))


def other_id(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return (bool(only_refusal(nexadb, mongodb, "'_id' is immutable")) and mongodb["result"] in (None, [0, 0, False])
            and any(name == "_id" for name, _ in entries(case.operation["filter"])) and not is_upserted(case, mongodb))


def dollar_name(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return bool(only_refusal(nexadb, mongodb, r"a name in a path must not begin with \$|modifiers need \$each"))


def leading_zero(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return any(re.fullmatch(r"0\d+", segment) for _, path in changes(case) for segment in path)


# The positional $

def conjuncts(conditions: dict):
    """Each (path, operator, operand) that has to hold. `$or` and `$nor` have no path."""
    for name, condition in conditions.items():
        if name == "$and":
            yield from (each for part in condition for each in conjuncts(part))
        elif name.startswith("$"):
            yield "", name, condition
        elif isinstance(condition, dict) and next(iter(condition), "").startswith("$"):
            for operator, operand in condition.items():
                if operator == "$all":
                    yield from ((name, operator, each) for each in operand)
                elif operator != "$options":
                    yield name, operator, operand
        else:
            yield name, "$eq", condition


def positional_arrays(case: Case) -> list[list[str]]:
    return [path[:path.index("$")] for _, path in changes(case) if "$" in path]


def without_element_condition(case: Case, mongodb: dict, nexadb: dict) -> bool:
    found = only_refusal(nexadb, mongodb, r"needs a condition on the elements of '(.*)' in")
    return bool(found) and not any(operator != "$size" and re.fullmatch(re.escape(found[1]) + r"(\.\D.*)?", path)
                                   for path, operator, _ in conjuncts(case.operation["filter"]))


def agree_outside(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """Whether the two differ only in the fields that have a `$`, or only in which of them finds an element."""
    fields = {array[0] for array in positional_arrays(case) if array}
    return bool(fields) and ("error" in mongodb or "error" in nexadb or agree_apart_from(fields, mongodb, nexadb))


def several_conditions(case: Case, mongodb: dict, nexadb: dict) -> bool:
    on_arrays = [path for path, _, _ in conjuncts(case.operation["filter"]) if path not in ("_id", "b")]
    return (len(on_arrays) > 1 or on_arrays == [""]) and agree_outside(case, mongodb, nexadb)


def negated_condition(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return (any(operator in NEGATIONS or operator == "$exists" and not operand for _, operator, operand in conjuncts(case.operation["filter"]))
            and bool(only_refusal(mongodb, nexadb, "positional operator did not find")))


def other_array(case: Case, mongodb: dict, nexadb: dict) -> bool:
    if only_refusal(nexadb, mongodb, r"of '[^']*\.\$(\.[^']*)?': the field holds an object, not an array"):
        return True
    return any(isinstance(at_path(document, array[:length]), list) for array in positional_arrays(case) for length in range(1, len(array))
               for document in case.documents) and agree_outside(case, mongodb, nexadb)


# Upserts

def equalities(conditions: dict, implied: bool = False):
    """The segments of each path for which the filter requires a value, and whether only `$in`, `$all` or `$or` implies it."""
    for path, operator, operand in conjuncts(conditions):
        if operator in ("$in", "$or") and len(set(map(repr, compare.by_value(operand)))) != 1:
            continue
        if operator == "$or":
            yield from equalities(operand[0], True)
        elif operator in ("$eq", "$in", "$all"):
            yield path.split("."), implied or operator != "$eq"


def unusable_equality(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """An implied equality overlaps another equality, or a path that the update or the replacement writes."""
    if not only_refusal(mongodb, nexadb, "^Plan executor error") or not is_upserted(case, nexadb):
        return False
    required = list(equalities(case.operation["filter"]))
    written = [path for _, path in changes(case)] + [["_id"]] * ("_id" in case.operation.get("replacement", ()))
    return any(all(own == name or name.startswith("$") for own, name in zip(path, other, strict=False))
               for at, (path, implied) in enumerate(required) if implied
               for other in written + [each for each, _ in required[:at] + required[at + 1:]])


def repeated_equality(case: Case, mongodb: dict, nexadb: dict) -> bool:
    found = only_refusal(mongodb, nexadb, "path '(.*)' is matched twice")
    values = [repr(compare.by_value(operand)) for path, operator, operand in conjuncts(case.operation["filter"])
              if found and path == found[1] and operator == "$eq"]
    return len(values) > 1 and len(set(values)) == 1


def equality_in_every_branch(case: Case, mongodb: dict, nexadb: dict) -> bool:
    """The new documents differ only in fields for which every branch of an `$or` has an equality."""
    fields = {name for _, operator, branches in conjuncts(case.operation["filter"]) if operator == "$or" and len(branches) > 1
              for name in set.intersection(*({path[0] for path, _ in equalities(branch)} for branch in branches))}
    return bool(fields) and is_upserted(case, mongodb) and is_upserted(case, nexadb) and agree_apart_from(fields, mongodb, nexadb)


def matches_nothing(conditions) -> bool:
    return any(name in ("$in", "$all") and operand == [] or name == "$not" and operand == {"$nin": []}
               for name, operand in entries(conditions))


def impossible_filter(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return bool(case.operation.get("upsert")) and matches_nothing(case.operation["filter"]) and (
        is_upserted(case, mongodb) or is_upserted(case, nexadb))


# Conditions on elements

def conditions_on_elements(case: Case, mongodb: dict, nexadb: dict) -> bool:
    if only_refusal(mongodb, nexadb, "without a top-level field name in arrayFilters"):
        return matches_nothing(case.operation["arrayFilters"])
    return bool(only_refusal(mongodb, nexadb, r"unknown top level operator: \$not")) and any(
        isinstance(each, dict) and next(iter(each), "") == "$not" for each in walk(case.operation["update"].get("$pull")))


def short_long(operation, document: dict) -> bool:
    lists = [[*walk(types)] for name, types in entries(operation) if name == "$type"]
    return (any(("long" in each or 18 in each) and not ("int" in each or 16 in each or "number" in each) for each in lists)
            and any(type(each) is int and -2**31 <= each < 2**31 for each in walk(document)))


EXEMPTIONS = [
    Exemption("order of new fields", order_of_new_fields),
    Exemption("`int` and `long` in a condition", lambda case, *_: any(short_long(case.operation, each) for each in case.documents)),
    Exemption("`$mul` of a missing field", product_with_nothing),
    Exemption("the sign of zero", sign_of_zero),
    Exemption("the number of modified documents", modified_count),
    Exemption("removal along a path that does not exist", nothing_to_remove),
    Exemption("`$[]` beside an index", pattern_beside_index),
    Exemption("`$rename` within an array", rename_in_array),
    Exemption("`$set` of another `_id` than the filter's", other_id),
    Exemption("a name that begins with `$` in an update", dollar_name),
    Exemption("an array index with a leading zero in an update", leading_zero),
    Exemption("`$` without a condition on the elements", without_element_condition),
    Exemption("`$` after a negation", negated_condition),
    Exemption("`$` after several conditions", several_conditions),
    Exemption("`$` after a path through another array", other_array),
    Exemption("upsert with a value that it cannot use", unusable_equality),
    Exemption("upsert with the same equality twice", repeated_equality),
    Exemption("upsert with an `$or` of different branches", equality_in_every_branch),
    Exemption("upsert with a filter that can never match", impossible_filter),
    Exemption("`$not` in `$pull`, `$all: []` in an array filter", conditions_on_elements),
]
