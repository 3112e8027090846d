"""The deliberate differences of queries, each an entry of docs/reference/mongodb.md.

Most affect single documents. A rule says which, and the exemption holds only if the two results
agree on all other documents.
"""
from collections.abc import Callable
from itertools import product

from msgpack import Timestamp

from .. import filter_model
from . import Case, Exemption, compare
from .compare import entries, walk
from .update_exemptions import conjuncts, short_long

RANGES = ("$gt", "$gte", "$lt", "$lte")


def arrays(value, names: list[str], above: tuple = ()):
    """Each array that a path meets, as (its place in the document, the array, the rest of the path)."""
    if isinstance(value, list):
        yield above, value, names
        if names and names[0].isdigit() and int(names[0]) < len(value):
            yield from arrays(value[int(names[0])], names[1:], (*above, int(names[0])))
        for at, element in enumerate(value):
            if names and isinstance(element, dict):
                yield from arrays(element, names, (*above, at))
    elif isinstance(value, dict) and names and names[0] in value:
        yield from arrays(value[names[0]], names[1:], (*above, names[0]))


def met(document: dict, paths) -> list[tuple]:
    return [each for path in paths for each in arrays(document, path.split("."))]


def selects(array: list, rest: list[str]) -> bool:
    return bool(rest) and rest[0].isdigit() and int(rest[0]) < len(array)


# Rules for filters. They take any value that holds filters, so that other families can use them.

def binary_order(operation, document: dict) -> bool:
    def binaries(value):
        return [each for each in walk(value) if isinstance(each, bytes)]
    bounds = binaries([operand for name, operand in entries(operation) if name in RANGES])
    return any(disorders(bound, each) for bound in bounds for each in binaries(document))


def disorders(first: bytes, second: bytes) -> bool:
    return (first < second) != ((len(first), first) < (len(second), second))


def final_newline(operation, document: dict) -> bool:
    return (any(name == "$regex" and isinstance(pattern, str) and "$" in pattern for name, pattern in entries(operation))
            and any(isinstance(each, str) and each.endswith("\n") for each in walk(document)))


def large_dividend(operation, document: dict) -> bool:
    return "$mod" in compare.operators(operation) and any(type(each) is float and 2**63 <= each < 2**64 for each in walk(document))


FILTER_RULES = {"order of binary values": binary_order, "`$` in a pattern": final_newline, "`$mod` of a number from 2^63 on": large_dividend,
                "`int` and `long` in a condition": short_long}


# Rules for the fields of a sort or an index.

def passes_non_map(paths, document: dict) -> bool:
    return any(not isinstance(array[int(rest[0])], dict | list) and len(rest) > 1 and len(place) > 1 if selects(array, rest)
               else rest and (not array and len(place) > 1 or any(not isinstance(element, dict) for element in array))
               for place, array, rest in met(document, paths))


def selects_empty_array(paths, document: dict) -> bool:
    return any(len(rest) == 1 and selects(array, rest) and array[int(rest[0])] == [] for _, array, rest in met(document, paths))


def has_numeric_name(paths, document: dict) -> bool:
    return any(rest and rest[0].isdigit() and any(isinstance(element, dict) and rest[0] in element for element in array)
               for _, array, rest in met(document, paths))


def has_several_arrays(paths, document: dict) -> bool:
    return sum(bool(met(document, [path])) for path in paths) > 1


SORT_RULES = {"sort through an array with other elements than maps": passes_non_map, "sort by an empty array within an array": selects_empty_array,
              "a field named like an array index": has_numeric_name, "sort by several arrays": has_several_arrays}


def sorts_binaries(case: Case, document: dict) -> bool:
    def binaries(each):
        return [value for path in case.operation.get("sort", ()) for value in walk(each.get(path.split(".")[0])) if isinstance(value, bytes)]
    return any(disorders(own, other) for own in binaries(document) for each in case.documents for other in binaries(each))


def causes(case: Case, document: dict) -> set[str]:
    """The rows that may change whether or where the document comes."""
    operation = case.operation
    rows = {row for row, rule in FILTER_RULES.items() if rule(operation["filter"], document)}
    rows |= {row for row, rule in SORT_RULES.items() if rule(operation.get("sort", ()), document)}
    if sorts_binaries(case, document):
        rows.add("order of binary values")
    if "field" in operation and has_numeric_name([operation["field"]], document):
        rows.add("a field named like an array index")
    return rows


def agree_apart_from(affected: list[dict], operation: dict, expected, actual) -> bool:
    if operation["op"] == "count":
        return abs(expected - actual) <= len(affected)
    if operation["op"] == "distinct":
        return set(map(repr, expected)) ^ set(map(repr, actual)) <= {repr(each) for each in walk(compare.by_value(affected))}
    keys = {document["_id"] for document in affected}
    if any("_id" not in row for row in expected + actual):
        return len(set(map(repr, expected)) ^ set(map(repr, actual))) <= len(affected)
    first, second = ([repr(row) for row in rows if row["_id"] not in keys] for rows in (expected, actual))
    if operation.get("skip") or operation.get("limit"):
        # Each affected document may shift the window by one.
        return len(set(first) ^ set(second)) <= 2 * len(keys) and [row for row in first if row in second] == [row for row in second if row in first]
    return first == second if operation.get("sort") else sorted(first) == sorted(second)


def by_document(row: str) -> Exemption:
    def applies(case: Case, mongodb: dict, nexadb: dict) -> bool:
        if "filter" not in case.operation or "error" in mongodb or "error" in nexadb:
            return False
        found = [(document, causes(case, document)) for document in case.documents]
        return (any(row in rows for _, rows in found)
                and agree_apart_from([document for document, rows in found if rows], case.operation, mongodb["result"], nexadb["result"]))
    return Exemption(row, applies)


def mongodb_refuses(row: str, *messages: str, when: Callable[[dict], bool] = lambda _: True) -> Exemption:
    return Exemption(row, lambda case, mongodb, nexadb: "error" not in nexadb and any(each in mongodb.get("error", "") for each in messages)
                     and when(case.operation))


def nexadb_refuses(row: str, *messages: str, when: Callable[[dict], bool] = lambda _: True) -> Exemption:
    return Exemption(row, lambda case, mongodb, nexadb: "error" not in mongodb and any(each in nexadb.get("error", "") for each in messages)
                     and when(case.operation))


# Unique indexes. MongoDB's entries are its sort keys; NexaDB's are the values that filters test.

def index_entries(index: dict, document: dict) -> set[tuple]:
    comparable = compare.mapped(document, lambda each: True if isinstance(each, bytes | Timestamp) else each)
    fields = [list(filter_model.offered(compare.by_value(document), path)) for path in index["keys"]]
    is_present = any(each is not filter_model.MISSING for values in fields for each in values)
    if not filter_model.matches(comparable, index.get("filters", {})) or index.get("sparse") and not is_present:
        return set()
    return set(product(*([repr(None if each is filter_model.MISSING else each) for each in values] or ["nowhere"] for values in fields)))


def by_entries(row: str, rule: Callable[[list[str], dict], bool], only_sparse: bool = False) -> Exemption:
    """Holds only if NexaDB refuses exactly the documents whose documented entries are taken."""
    def applies(case: Case, _, nexadb: dict) -> bool:
        if "indexes" not in case.operation or only_sparse and not case.operation["indexes"][0].get("sparse"):
            return False
        (index,), taken, stored = case.operation["indexes"], set(), []
        for document in case.documents:
            if not (own := index_entries(index, document)) & taken:
                taken |= own
                stored.append(document["_id"])
        documented = stored if case.operation["op"] == "insert" else "built" if len(stored) == len(case.documents) else None
        return nexadb.get("result") == documented and any(rule(list(index["keys"]), document) for document in case.documents)
    return Exemption(row, applies)


def lacks_null_entry(paths, document: dict) -> bool:
    return any(rest and (len(rest) > 1 and not isinstance(array[int(rest[0])], dict) if selects(array, rest)
                         else not array or any(not isinstance(element, dict) for element in array)) for _, array, rest in met(document, paths))


def indexes_beside_maps(paths, document: dict) -> bool:
    return any(selects(array, rest) and any(isinstance(element, dict) for element in array) for _, array, rest in met(document, paths))


def has_element_without_field(paths, document: dict) -> bool:
    return bool(met(document, paths)) and any(each is filter_model.MISSING for path in paths for each in filter_model.offered(document, path))


def nests_arrays(paths, document: dict) -> bool:
    return any(not rest and (isinstance(place[-1], int) or any(isinstance(element, list) for element in array))
               for place, array, rest in met(document, paths))


def computes(operation: dict) -> bool:
    return any("$" in name or not isinstance(flag, int | float | dict) for name, flag in entries(operation.get("projection")))


def names_other_type(operation: dict) -> bool:
    return any(type(each) in (int, float) and each not in (1, 2, 3, 4, 5, 8, 9, 10, 16, 18)
               for name, types in entries(operation) if name == "$type" for each in walk(types))


def lacks_positional_condition(operation: dict) -> bool:
    arrays = {name.split(".")[0] for name in operation["projection"] if name.endswith(".$")}
    return not any(path.split(".")[0] in arrays and operator != "$size" for path, operator, _ in conjuncts(operation["filter"]))


EXEMPTIONS = [
    *map(by_document, [*FILTER_RULES, *SORT_RULES]),
    mongodb_refuses("sort by several arrays", "cannot sort with keys that are parallel arrays"),
    mongodb_refuses("a field named like an array index", "Ambiguous field name found in array"),
    by_entries("unique index through an array with other elements than maps", lacks_null_entry),
    by_entries("unique index on a position in an array of maps", indexes_beside_maps),
    by_entries("unique index on an array of arrays", nests_arrays),
    by_entries("sparse unique index on an array of maps", has_element_without_field, only_sparse=True),
    by_entries("index on several arrays", has_several_arrays),
    by_entries("a field named like an array index", has_numeric_name),
    nexadb_refuses("expressions in a projection", "no operators", "no expressions", when=computes),
    mongodb_refuses("a name that begins with `$` in a sort or projection", "FieldPath field names may not start with '$'"),
    nexadb_refuses("an empty name in a path", "has an empty segment", when=lambda operation: any("" in name.split(".") for name, _ in entries(operation))),
    nexadb_refuses("operators beside fields in a condition", "mixes operators and fields"),
    nexadb_refuses("operators among the values of `$all`", "cannot hold operators in its array, except"),
    nexadb_refuses("direction of a sort", "'sort' must be {field: 1 or -1}", when=lambda operation: any(each not in (1, -1) for each in operation["sort"].values())),
    nexadb_refuses("`$type`", "needs a type or an array of types", when=names_other_type),
    nexadb_refuses("`$` without a condition on the elements", "needs a condition on the elements", when=lacks_positional_condition),
    nexadb_refuses("`$natural`", "$natural"),
    mongodb_refuses("patterns", "cannot contain an embedded null byte"),
    mongodb_refuses("positions and counts beyond 32 bits", "Cannot represent $size"),
    Exemption("`limit: 0`", lambda case, _, nexadb: case.operation.get("limit") == 0 and nexadb.get("result") == []),
]
