"""What a filter means, by a plain walk over Python values: the oracle for QUERY. Rules as MongoDB's, for the operators that the node knows.

A dotted path leads to leaves: through maps by name, through arrays by index and through the maps in them. Where a map lacks the name, or
a scalar stands in the way, the leaf is missing, which counts as null; scalars within arrays are passed over. A leaf that is an array also offers its elements, unless the
path's last step took it out of an array by its index.
"""
import math
import re

MISSING = object()


def leaves(value, parts, by_index=False):
    """Every leaf that the path leads to, MISSING among them, each with whether an index was the last step.

    Without parts it is the value itself, which does not offer its elements."""
    if not parts:
        yield value, by_index
    elif isinstance(value, dict):
        if parts[0] in value:
            yield from leaves(value[parts[0]], parts[1:])
        else:
            yield MISSING, False
    elif isinstance(value, list):
        head = parts[0]
        if head.isdigit() and (head == "0" or head[0] != "0") and int(head) < len(value):
            if len(parts) == 1 or isinstance(value[int(head)], (dict, list)):
                yield from leaves(value[int(head)], parts[1:], True)
        for element in value:
            if isinstance(element, dict):
                yield from leaves(element, parts)
    else:
        yield MISSING, False


def parts_of(path):
    return [] if path is None else path.split(".")


def offered(document, path):
    for leaf, by_index in leaves(document, parts_of(path), path is None):
        yield leaf
        if isinstance(leaf, list) and not by_index:
            yield from leaf


def kind(value):
    if value is None or value is MISSING:
        return "null"
    return "bool" if isinstance(value, bool) else "number" if isinstance(value, (int, float)) else type(value).__name__


def equal(a, b):
    if kind(a) != kind(b):
        return False
    if kind(a) == "null":
        return True
    if isinstance(a, list):
        return len(a) == len(b) and all(map(equal, a, b))
    if isinstance(a, dict):
        return [*a] == [*b] and all(equal(a[k], b[k]) for k in a)
    return a == b


ORDER = {"$gt": lambda a, b: a > b, "$gte": lambda a, b: a >= b, "$lt": lambda a, b: a < b, "$lte": lambda a, b: a <= b}


def holds(document, path, operator, operand):
    if operator == "$eq":
        return any(equal(v, operand) for v in offered(document, path))
    if operator in ORDER:
        return any(kind(v) == kind(operand) and ORDER[operator](v, operand) for v in offered(document, path))
    if operator == "$in":
        return any(holds(document, path, "$eq", o) for o in operand)
    if operator == "$exists":
        return bool(operand) == any(leaf is not MISSING for leaf, _ in leaves(document, parts_of(path)))
    if operator == "$size":
        return any(isinstance(leaf, list) and len(leaf) == operand for leaf, _ in leaves(document, parts_of(path)))
    if operator == "$all":
        return operand != [] and all(holds(document, path, "$elemMatch", o["$elemMatch"]) if isinstance(o, dict) and "$elemMatch" in o
                                     else holds(document, path, "$eq", o) for o in operand)
    if operator == "$elemMatch":
        return any(isinstance(leaf, list) and any(element_holds(e, operand) for e in leaf) for leaf, _ in leaves(document, parts_of(path)))
    if operator == "$type":
        return any(operand in type_names(v) for v in offered(document, path))
    if operator == "$mod":
        return any(kind(v) == "number" and math.fmod(math.trunc(v), operand[0]) == operand[1] for v in offered(document, path))
    if operator == "$regex":
        return any(isinstance(v, str) and re.search(operand, v) for v in offered(document, path))
    if operator == "$not":
        return not all(holds(document, path, o, v) for o, v in operand.items())
    return not holds(document, path, {"$ne": "$eq", "$nin": "$in"}[operator], operand)


def element_holds(element, condition):
    """Operators look at the element itself; a filter at its fields, which those of an array are by their index."""
    if next(iter(condition), "$and") not in ("$and", "$or", "$nor") and next(iter(condition)).startswith("$"):
        return all(holds(element, None, o, v) for o, v in condition.items())
    if isinstance(element, list):
        element = {str(n): e for n, e in enumerate(element)}
    return isinstance(element, dict) and matches(element, condition)


def type_names(value) -> set[str]:
    names = {"null": "null", "bool": "bool", "str": "string", "list": "array", "dict": "object"}
    if value is MISSING:
        return set()
    if isinstance(value, float):
        return {"number", "double"}
    if kind(value) == "number":
        return {"number", "long", "int"} if -2**31 <= value < 2**31 else {"number", "long"}
    return {names[kind(value)]}


def matches(document, filters) -> bool:
    for key, condition in filters.items():
        if key in ("$and", "$or", "$nor"):
            results = [matches(document, f) for f in condition]
            if not {"$and": all, "$or": any, "$nor": lambda r: not any(r)}[key](results):
                return False
        elif isinstance(condition, dict) and condition and next(iter(condition)).startswith("$"):
            if not all(holds(document, key, o, v) for o, v in condition.items()):
                return False
        elif not holds(document, key, "$eq", condition):
            return False
    return True


def random_value(rng, depth=0):
    """Values from a small set, so that filters often hit."""
    draw = rng.random()
    if depth < 2 and draw < 0.18:
        return [random_value(rng, depth + 1) for _ in range(rng.randrange(4))]
    if depth < 2 and draw < 0.36:
        return {k: random_value(rng, depth + 1) for k in rng.sample("bcd", rng.randrange(3))}
    return rng.choice([None, True, False, 0, 1, 1.0, 2, 2.5, -1, 2**53, "", "a", "b", "ab", "é", 7, -0.5])


def random_document(rng):
    return {k: random_value(rng) for k in rng.sample("abcd", rng.randrange(2, 5))}


def random_filter(rng, depth=0):
    if depth < 2 and rng.random() < 0.35:
        return {rng.choice(["$and", "$or", "$nor"]): [random_filter(rng, depth + 1) for _ in range(rng.randrange(1, 4))]}
    paths = ["a", "b", "c", "d", "a", "b", "c", "d", "a.b", "b.c", "c.d", "a.0", "d.b.c", "e", "b.1.c"]
    return {path: random_condition(rng) for path in rng.sample(paths, rng.choice([1, 1, 1, 2]))}


OPERATORS = ["$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin", "$exists", "$not", "$size", "$all", "$elemMatch", "$type", "$mod",
             "$regex"]


def random_condition(rng):
    if rng.random() < 0.2:
        value = random_value(rng)
        return value if value != {} else {"b": 1}
    return {operator: random_operand(rng, operator) for operator in rng.sample(OPERATORS, rng.choice([1, 1, 2]))}


def random_operand(rng, operator):
    if operator in ORDER:
        return rng.choice([0, 1, 2, 2.5, -1, "a", "b", "", True, False])
    if operator in ("$in", "$nin"):
        return [random_value(rng) for _ in range(rng.randrange(7))]
    if operator == "$exists":
        return rng.choice([True, False, 1, 0])
    if operator == "$size":
        return rng.randrange(4)
    if operator == "$all":
        return [random_value(rng) for _ in range(rng.choice([0, 1, 1, 1, 2]))]
    if operator == "$elemMatch":
        if rng.random() < 0.5:
            return {path: rng.choice([None, 1, "a", {"$gt": 0}, {"$ne": 1}]) for path in rng.sample(["b", "c", "d", "0"], rng.choice([1, 1, 2]))}
        return {o: random_operand(rng, o) for o in rng.sample(["$eq", "$ne", "$gt", "$lt", "$in", "$type"], rng.choice([1, 2]))}
    if operator == "$type":
        return rng.choice(["null", "bool", "int", "double", "number", "string", "array", "object"])
    if operator == "$mod":
        return [rng.choice([2, 3, -2]), rng.choice([0, 1, -1])]
    if operator == "$regex":
        return rng.choice(["^a", "b$", "", "é", "^(a|b)$"])
    if operator == "$not":
        return {o: random_operand(rng, o) for o in rng.sample(["$eq", "$gt", "$lte", "$in", "$exists", "$size", "$regex", "$elemMatch"], 1)}
    return random_value(rng)
