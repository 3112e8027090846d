"""Random `$jsonSchema` validators: which of the documents each accepts, or that it is refused."""
import math
import random

from msgpack import Timestamp

from . import Case, Exemption, Group
from .compare import entries, walk

SAMPLE = 500
NAMES = ["a", "b", "c", "ab"]
NUMBERS = [0, 1, 2, 3, 5, 6, -1, -4, 10, 1.0, 2.5, 0.1, 0.3, 19.99, -0.0, 1e20, 1e-30, 2**31, 2**53 + 1, -2**63, math.inf, -math.inf, math.nan]
STRINGS = ["", "a", "ab", "abc", "b", "é", "éé", "😀", "A1", "10"]
BSON_TYPES = ["int", "double", "number", "string", "object", "array", "bool", "null", "date", "binData"] * 3 + ["long"]
JSON_TYPES = ["number", "string", "object", "array", "boolean", "null"]
PATTERNS = ["^a", "b$", "^.$", "[0-9]", "é", "^[ab]+$", "i"]
MISTAKES = [{"format": "email"}, {"default": 1}, {"$ref": "#"}, {"const": 1}, {"type": "integer"}, {"bsonType": "text"}, {"bsonType": []},
            {"required": []}, {"required": ["a", "a"]}, {"required": "a"}, {"enum": []}, {"enum": [1, 1.0]}, {"minimum": "1"},
            {"exclusiveMinimum": True}, {"maximum": 1, "exclusiveMaximum": 1}, {"multipleOf": 0}, {"multipleOf": -2}, {"minLength": -1},
            {"maxItems": 1.5}, {"pattern": "("}, {"pattern": 1}, {"items": 1}, {"additionalItems": 1}, {"uniqueItems": 1}, {"anyOf": []},
            {"not": []}, {"properties": {"a": 1}}, {"properties": []}, {"dependencies": {"a": []}}, {"title": 1},
            {"type": "string", "bsonType": "string"}, {"bsonType": ["int", "int"]}]


def some(rng: random.Random, choices: list, most: int = 3) -> list:
    return list(dict.fromkeys(rng.sample(choices, rng.randint(1, most))))


def value(rng: random.Random, depth: int = 2):
    kind = rng.choices(["number", "string", "other", "array", "map"], [5, 3, 1, 3 * (depth > 0), 3 * (depth > 0)])[0]
    if kind == "array":
        if rng.random() < 0.1:
            return [*range(20, 40), value(rng, 1), value(rng, 1)]
        return [value(rng, depth - 1) for _ in range(rng.randint(0, 3))]
    if kind == "map":
        return fields(rng, depth - 1)
    return rng.choice({"number": NUMBERS, "string": STRINGS, "other": [None, True, False, b"a", Timestamp(5)]}[kind])


def fields(rng: random.Random, depth: int) -> dict:
    return {name: value(rng, depth) for name in rng.sample(NAMES, rng.randint(0, 4))}


def schema(rng: random.Random, depth: int, is_root: bool = False) -> dict:
    def inner(is_root=False):
        return schema(rng, depth - 1, is_root)

    def limit(name):
        flag = {f"exclusive{name.title()}": rng.random() < 0.7} if rng.random() < 0.4 else {}
        return {name: rng.choice(NUMBERS[:-1]), **flag}

    def size(name):
        return {rng.choice(["min", "max"]) + name: rng.choice([0, 1, 2, 3, 2.0])}

    of_objects = [lambda: {"required": some(rng, NAMES, 2)}, lambda: size("Properties"), lambda: {"additionalProperties": rng.random() < 0.2},
                  lambda: {"dependencies": {rng.choice(NAMES): some(rng, NAMES, 2)}}]
    of_values = [lambda: {"bsonType": rng.choice([rng.choice(BSON_TYPES), some(rng, BSON_TYPES, 4)])}, lambda: {"type": some(rng, JSON_TYPES)},
                 lambda: {"enum": [value(rng, 1) for _ in range(rng.randint(1, 4))]}, lambda: limit("minimum"), lambda: limit("maximum"),
                 lambda: {"multipleOf": rng.choice([1, 2, 3, 0.5, 0.1, 0.01, 2.5, 1e10])}, lambda: size("Length"), lambda: size("Items"),
                 lambda: {"pattern": rng.choice(PATTERNS)}, lambda: {"uniqueItems": rng.random() < 0.9}]
    if depth > 0:
        of_objects += [lambda: {"properties": {name: inner() for name in some(rng, NAMES)}}] * (8 if is_root else 2)
        of_objects += [lambda: {"patternProperties": {text: inner() for text in some(rng, PATTERNS, 2)}}, lambda: {"additionalProperties": inner()},
                       lambda: {"dependencies": {rng.choice(NAMES): inner(is_root)}}, lambda: {"not": inner(is_root)},
                       lambda: {rng.choice(["allOf", "anyOf", "oneOf"]): [inner(is_root) for _ in range(rng.randint(1, 3))]}]
        of_values += [lambda: {"items": inner()},
                      lambda: {"items": [inner() for _ in range(rng.randint(0, 2))], "additionalItems": rng.choice([True, False, inner()])}]
    made = {}
    for _ in range(rng.randint(1, 3)):
        made |= rng.choice(of_objects if is_root or rng.random() < 0.3 else of_values)()
    if is_root and "additionalProperties" in made and rng.random() < 0.95:
        made["properties"] = {**made.get("properties", {}), "_id": {}}
    return made | (rng.choice(MISTAKES) if rng.random() < 0.005 else {})


def validate(rules: dict) -> dict:
    return {"op": "validate", "schema": rules}


def group(rng: random.Random) -> Group:
    documents = [{"_id": f"k{number:02}", **fields(rng, 2)} for number in range(20)]
    return Group(documents, [validate(schema(rng, 3, is_root=True)) for _ in range(50)])


def of_field(rules: dict, values: list) -> Case:
    return Case([{"_id": f"k{number:02}", "a": each} for number, each in enumerate(values)], validate({"properties": {"a": rules}}))


REORDERED = [{"a": 1, "b": [{"a": 1, "b": 2}]}, {"b": [{"b": 2.0, "a": 1}], "a": 1}]
FIXED = [
    *(of_field(mistake, [1]) for mistake in MISTAKES),
    *(of_field({"multipleOf": divisor}, [*NUMBERS, 0.1 + 0.2, 1.1 * 3, 1e15 + 2, 1e300]) for divisor in (1, 3, 0.1, 0.01, 1e-30, 1e10)),
    of_field({"enum": REORDERED[:1]}, REORDERED),
    of_field({"uniqueItems": True}, [REORDERED, [*REORDERED, *range(30)], [*range(30), 7.0], list(range(30)), [1, [1]], [math.nan] * 2]),
    of_field({"bsonType": "long"}, [1, 2**31, 1.0]),
    Case([{"_id": "k", "a": 1}], validate({"properties": {"a": {}}, "additionalProperties": False})),
    *(Case([{"_id": "k", "a": 1}], validate(rules)) for rules in [{}, {"pattern": "("}, {"bsonType": "object"}, {"bsonType": "string"}, {"minimum": 1},
                                                                {"required": ["a.b"]}, {"enum": [{"_id": "k", "a": 1}]}]),
]


def at_root(rules: dict):
    """The schemas that apply to the whole document."""
    yield rules
    parts = [rules.get("not"), *(rules["dependencies"].values() if isinstance(rules.get("dependencies"), dict) else [])]
    parts += [each for name in ("allOf", "anyOf", "oneOf") if isinstance(rules.get(name), list) for each in rules[name]]
    for part in parts:
        if isinstance(part, dict):
            yield from at_root(part)


def both_accept_the_schema(mongodb: dict, nexadb: dict) -> bool:
    return "result" in mongodb and "result" in nexadb


def demands_long(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return both_accept_the_schema(mongodb, nexadb) and any(
        name == "bsonType" and "long" in walk(types) and "int" not in walk(types) for name, types in entries(case.operation))


def leaves_id_out(case: Case, mongodb: dict, nexadb: dict) -> bool:
    return both_accept_the_schema(mongodb, nexadb) and any(
        rules.get("additionalProperties", True) is not True and "_id" not in rules.get("properties", {}) for rules in at_root(case.operation["schema"]))


EXEMPTIONS = [
    Exemption("`int` and `long` in a condition", demands_long),
    Exemption("`_id` and `additionalProperties`", leaves_id_out),
    Exemption("a name with a dot in a schema", lambda _, __, nexadb: "does not support the name" in nexadb.get("error", "")),
    Exemption("an invalid `pattern` for the whole document", lambda case, _, nexadb: "has a bad pattern" in nexadb.get("error", "") and any(
        rules.get("pattern") == "(" for rules in at_root(case.operation["schema"]))),
    Exemption("`enum` of whole documents", lambda _, __, nexadb: "for a whole document" in nexadb.get("error", "")),
]
