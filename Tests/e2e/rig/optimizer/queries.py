"""Everyday finds, counts, distinct values, writes by filter and pipelines on a dataset."""
import random
from typing import Literal, NamedTuple

from .datasets import ARRAY_FIELDS, EQUALITY_FIELDS, Dataset
from .filters import Filters, Selection

Specified = Literal["sequence", "multiset", "count"]
LIMITS = [1, 5, 10, 10, 20, 20, 50, 100]


class Query(NamedTuple):
    """`specified` is what the manual says of the result: its rows in order, its rows, or only their number."""
    shape: str
    operation: dict
    specified: Specified


def find(filters: Filters) -> Query:
    rng, (shape, conditions, sort) = filters.rng, filters.selection()
    made, is_page = {"op": "find", "filter": conditions}, shape in ("keyset", "no filter")
    if sort and (is_page or rng.random() < 0.6):
        made["sort"] = sort
    if is_page or rng.random() < (0.8 if "sort" in made else 0.3):
        made["limit"] = rng.choice(LIMITS)
        if shape != "keyset" and rng.random() < 0.15:
            made["skip"] = rng.choice([10, 40, 200])
    if rng.random() < 0.3:
        # The fields of an index that the filter names, so that it may cover the query.
        named = [index for index in filters.dataset.indexes if next(iter(index["keys"])) in conditions]
        made["projection"] = {"_id": rng.choice([0, 0, 1]), **dict.fromkeys(rng.choice(named or [filters.index()])["keys"], 1)}
    clauses = "".join(f", {name}" for name in ("sort", "limit") if name in made)
    return Query(f"find: {shape}{clauses}", made, "sequence" if "sort" in made else "count" if "limit" in made else "multiset")


def count(filters: Filters) -> Query:
    shape, conditions, _ = filters.selection()
    return Query(f"count: {shape}", {"op": "count", "filter": conditions}, "sequence")


def distinct(filters: Filters) -> Query:
    rng, paths = filters.rng, list(filters.index()["keys"])
    at = rng.randrange(len(paths))
    shape, conditions = rng.choice([
        *[("a prefix", {path: filters.value(path) for path in paths[:at]})] * 2, ("its own field", {paths[at]: filters.condition(paths[at])[1]}),
        ("any filter", filters.selection().filter)])
    # MongoDB's distinct scan returns null for a missing field, and its collection scan does not.
    field = "tenant" if paths[at] in ("closed", "email") else paths[at]
    return Query(f"distinct: {shape if conditions else 'no filter'}", {"op": "distinct", "field": field, "filter": conditions}, "multiset")


def update(filters: Filters) -> Query:
    """It changes no document, so the queries after it see the same data."""
    shape, conditions, sort = filters.selection()
    name, options = filters.rng.choice([("many", {"many": True}), ("one", {}), ("first", {"sort": sort or {"_id": 1}, "return": "before"})])
    return Query(f"update {name}: {shape}", {"op": "update", "filter": conditions, "update": {"$set": {"kind": "order"}}, **options}, "sequence")


# Pipelines. A sort that is not at the start includes `_id`, since the order of its input is unspecified.

def pipeline(shape: str, stages: list[dict], specified: Specified = "multiset") -> Query:
    return Query(f"pipeline: {shape}", {"op": "aggregate", "pipeline": stages}, specified)


def top(filters: Filters, sort: dict) -> list[dict]:
    return [{"$sort": {**sort, "_id": sort.get("_id", 1)}}, {"$limit": filters.rng.choice(LIMITS)}]


def match(selection: Selection) -> list[dict]:
    return [{"$match": selection.filter}] if selection.filter else []


def late_match(filters: Filters) -> Query:
    rng, selection = filters.rng, filters.selection()
    stages = {
        "$set": {"$set": {"total": {"$multiply": ["$price", 2]}}},
        "$project": {"$project": {"kind": 0}},
        "$sort": {"$sort": selection.sort or {"at": 1}},
        "$unwind": {"$unwind": rng.choice(["$lines", "$tags"])},
        "$lookup": {"$lookup": {"from": "users", "localField": "user", "foreignField": "_id", "as": "owner"}}}
    names = rng.sample(list(stages), rng.choice([1, 1, 1, 2]))
    conditions = {**selection.filter, **({"total": {"$gt": 500}} if "$set" in names and rng.random() < 0.3 else {})}
    last = top(filters, selection.sort) if rng.random() < 0.3 else []
    return pipeline(f"$match after {names[-1]}", [*map(stages.get, names), {"$match": conditions}, *last, {"$project": {"at": 1}}],
                    "sequence" if last else "multiset")


def renamed(filters: Filters) -> Query:
    path = next((path for path in filters.index()["keys"] if path not in ARRAY_FIELDS), "_id")
    return pipeline("$match on a renamed field", [{"$project": {"v": f"${path}", "sku": 1}}, {"$match": {"v": filters.condition(path)[1]}},
                                                  {"$project": {"sku": 1}}])


def page(filters: Filters) -> Query:
    rng, selection = filters.rng, filters.selection()
    between = rng.choice([[], [], [{"$set": {"total": {"$add": ["$price", 1]}}}], [{"$project": {"sku": 1}}],
                          [{"$lookup": {"from": "users", "localField": "user", "foreignField": "_id", "as": "owner"}}]])
    skip = [{"$skip": rng.choice([10, 40])}] if rng.random() < 0.25 else []
    return pipeline(f"$sort, {''.join(f'{name}, ' for stage in between for name in stage)}$limit", [
        *match(selection), {"$sort": selection.sort or {"at": -1}}, *between, *skip, {"$limit": rng.choice(LIMITS)}, {"$project": {"sku": 1}}], "sequence")


def first_of_groups(filters: Filters) -> Query:
    rng, sign = filters.rng, filters.rng.choice([1, -1])
    sort = {path: direction * sign for path, direction in filters.index()["keys"].items() if path not in ARRAY_FIELDS} or {"user": 1}
    key, accumulator = next(iter(sort)), rng.choice(["$first", "$first", "$last"])
    if len(sort) == 1:
        sort.setdefault("at", sign)
    conditions = [{"$match": {key: filters.condition(key)[1]}}] if rng.random() < 0.3 else []
    return pipeline(f"$sort, $group with {accumulator}", [*conditions, {"$sort": sort}, {"$group": {"_id": f"${key}", "sku": {accumulator: "$sku"}}}])


def groups(filters: Filters) -> Query:
    rng = filters.rng
    key = next((path for path in filters.index()["keys"] if path in EQUALITY_FIELDS), "tenant")
    totals = {"$group": {"_id": f"${key}", "n": {"$sum": 1}, "most": {"$max": "$price"}}}
    return rng.choice([
        lambda: pipeline("$group without accumulators", [{"$group": {"_id": f"${key}"}}]),
        lambda: pipeline("$match on the key of $group", [totals, {"$match": {"_id": filters.value(key)}}]),
        *[lambda: pipeline("$match, $group", [*match(filters.selection()), totals])] * 3])()


def counted(filters: Filters) -> Query:
    limit = [{"$limit": filters.rng.choice([1, 100, 1000])}] if filters.rng.random() < 0.3 else []
    return pipeline("$count", [*match(filters.selection()), *limit, {"$count": "n"}])


def sample(filters: Filters) -> Query:
    conditions = match(filters.on_index()) if filters.rng.random() < 0.3 else []
    return pipeline("$sample", [*conditions, {"$sample": {"size": filters.rng.choice([1, 5, 20])}}, {"$project": {"sku": 1}}], "count")


def join(filters: Filters) -> Query:
    """Few outer rows, since the inner side may have no index."""
    rng, selection = filters.rng, filters.selection()
    outer = [*match(selection), {"$sort": selection.sort or {"at": -1}}, {"$limit": rng.choice([1, 5, 10, 20])}]
    paths = [path for path in filters.index()["keys"] if path not in (*ARRAY_FIELDS, "closed", "email", "code")] or ["_id"]
    key, last = paths[0], paths[-1] if len(paths) > 1 else "at"

    def correlated(*comparisons: dict, then: list[dict]) -> dict:
        return {"from": "c", "let": {"key": f"${key}", "last": f"${last}"}, "pipeline": [{"$match": {"$expr": {"$and": list(comparisons)}}}, *then]}

    same_key, counts = {"$eq": [f"${key}", "$$key"]}, [{"$count": "n"}]
    newest = [{"$sort": {last: rng.choice([1, -1]), **({} if last in ("at", "sku", "_id") else {"_id": 1})}}, {"$limit": 3}, {"$project": {"sku": 1}}]
    shape, lookup = rng.choice([
        ("by _id", {"from": "users", "localField": "user", "foreignField": "_id"}),
        ("by an array of ids", {"from": "users", "localField": "lines.item", "foreignField": "_id"}),
        ("by a field", {"from": "users", "localField": "city", "foreignField": "city"}),
        ("by a field", {"from": "c", "localField": key, "foreignField": key, "pipeline": counts}),
        ("with a sort and a limit", {"from": "c", "localField": key, "foreignField": key, "pipeline": newest}),
        ("with a sort and a limit", correlated(same_key, then=newest)),
        ("by two keys", correlated(same_key, {"$eq": [f"${last}", "$$last"]}, then=counts)),
        ("by a key and a range", correlated(same_key, {rng.choice(["$lt", "$gte"]): [f"${last}", "$$last"]}, then=counts)),
        ("by a computed key", {"from": "users", "let": {"next": {"$add": ["$user", 1]}}, "pipeline": [{"$match": {"$expr": {"$eq": ["$_id", "$$next"]}}}]})])
    # Without a sort, the order of the joined documents is unspecified.
    joined = "$joined" if lookup["from"] == "c" else {"$sum": "$joined._id"}
    return pipeline(f"$lookup {shape}", [*outer, {"$lookup": {**lookup, "as": "joined"}}, {"$project": {"joined": joined}}], "sequence")


WEIGHTS = {find: 56, count: 9, distinct: 4, update: 4, late_match: 7, renamed: 1, page: 4, first_of_groups: 3, groups: 3, counted: 2, sample: 1, join: 6}


def query(rng: random.Random, dataset: Dataset) -> Query:
    return rng.choices(list(WEIGHTS), list(WEIGHTS.values()))[0](Filters(rng, dataset))
