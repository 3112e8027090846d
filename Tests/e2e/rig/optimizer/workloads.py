"""The collections and queries of the metamorphic test: everyday ones, those of the differential
families with their mixed types and collations, and pipelines that invite rewrites."""
import random
from collections.abc import Callable
from typing import NamedTuple

from ..differential import Case, compare, families, generate
from ..differential.queries import flat_document, indexed_operation
from ..differential.reports import FILLERS
from .datasets import Dataset
from .queries import Query, query

FAMILIES = ("queries", "pipelines", "stages", "collation", "types", "ids", "reshaping", "reports")


class Workload(NamedTuple):
    #: The documents and indexes of each. Queries run on "c".
    collections: dict[str, tuple[list[dict], list[dict]]]
    queries: list[Query]
    #: Removes from an outcome what depends on the order of the input, such as which of equal numbers stands for a group.
    normalize: Callable[[dict, dict], dict] = lambda _, outcome: outcome


def everyday(rng: random.Random, document_count: int, query_count: int) -> Workload:
    dataset = Dataset(str(rng.random()), document_count)
    return Workload(dataset.collections(), [query(rng, dataset) for _ in range(query_count)])


def classified(shape: str, operation: dict, is_ordered: bool) -> Query:
    if is_ordered or operation["op"] in ("count", "update", "delete"):
        return Query(shape, operation, "sequence")
    return Query(shape, operation, "count" if operation.keys() & {"skip", "limit"} else "multiset")


def of_family(rng: random.Random, name: str, query_count: int) -> Workload:
    """Reads, and the writes that generate no key. No index is unique, since that does not affect them."""
    family, operations = families()[name], []
    while not operations:
        group = family.group(rng)
        operations = [each for each in group.operations if each["op"] in ("find", "count", "distinct", "aggregate")
                      or each["op"] in ("update", "delete") and not each.keys() & {"upsert", "replacement", "arrayFilters"}]
    is_ordered = getattr(family, "ordered", lambda operation: bool(operation.get("sort")))
    normalize = getattr(family, "normalize", lambda _, outcome: outcome)
    indexes = [{option: value for option, value in index.items() if option != "unique"} for index in group.indexes]
    return Workload({"c": (group.documents, indexes)}, [classified(name, each, is_ordered(each)) for each in rng.sample(operations, min(query_count, len(operations)))],
                    lambda operation, outcome: by_value(operation, normalize(Case(group.documents, operation), outcome)))


def by_value(operation: dict, outcome: dict) -> dict:
    return compare.by_value(outcome) if operation["op"] == "distinct" or "$group" in compare.operators(operation) else outcome


class Rewritable:
    """Pipelines whose stages read, rename, overwrite and remove the same few fields, among them `id` and the computed `_rev`."""

    def __init__(self, rng: random.Random, documents: list[dict], indexes: list[dict]):
        self.rng, self.documents, self.indexes, self.paths = rng, documents, indexes, generate.indexed_paths(indexes)

    def path(self) -> str:
        rng = self.rng
        return rng.choice([rng.choice(self.paths), rng.choice(self.paths), rng.choice(generate.FIELDS), generate.path(rng, positions=False)])

    def source(self) -> str:
        return self.rng.choice(["id", "_rev", "_id"]) if self.rng.random() < 0.15 else self.path()

    def target(self) -> str:
        """A field name that is an array index cannot be set."""
        path = "id" if self.rng.random() < 0.08 else self.path()
        return path.split(".")[0] if "0" in path or "1" in path else path

    def filter(self) -> dict:
        rng, roll = self.rng, self.rng.random()
        if roll < 0.1:
            return {"id": {rng.choice(["$eq", "$ne", "$gt", "$lte"]): rng.choice([rng.choice(self.documents)["_id"], 1, None])}}
        if roll < 0.13:
            return {"_rev": {rng.choice(["$gt", "$eq"]): 0}}
        if roll < 0.25:
            path = rng.choice([*self.paths, "_id"])
            return {"$expr": {rng.choice(["$eq", "$eq", "$lt", "$gte"]): [f"${path}", {"$literal": generate.operand(rng, self.documents, path)}]}}
        if roll < 0.55:
            return indexed_operation(rng, self.documents, self.indexes)["filter"]
        return generate.filter(rng, self.documents, paths=self.paths)

    def sort(self) -> dict:
        rng, sign = self.rng, self.rng.choice([1, -1])
        return rng.choice([{path: sign * direction for path, direction in rng.choice(self.indexes)["keys"].items()}, {self.source(): sign}])

    def reshaping(self) -> dict:
        """It keeps `_id` and the order."""
        rng = self.rng
        return rng.choice([
            lambda: {"$set": {self.target(): rng.choice([f"${self.source()}", f"${self.source()}", 1, "$$REMOVE", {"x": f"${self.source()}"}])}},
            lambda: {"$project": dict.fromkeys(rng.sample(generate.FIELDS, 2), 1) if rng.random() < 0.5 else {self.target(): 1}},
            lambda: {"$project": {self.target(): f"${self.source()}"}},
            lambda: {"$unset": self.target()},
            lambda: {"$replaceWith": {"_id": "$_id", **{name: f"${self.source()}" for name in rng.sample(generate.FIELDS, 2)}}},
            lambda: {"$unwind": {"path": f"${self.target()}", "preserveNullAndEmptyArrays": rng.random() < 0.5,
                                 **({"includeArrayIndex": self.target()} if rng.random() < 0.3 else {})}},
            lambda: {"$lookup": {"from": "c", "as": self.target(), **self.join()}}])()

    def inner_stages(self) -> list[dict]:
        """They specify the order of their rows, and a scan can do a part of their work."""
        order, key = {"$sort": {**self.sort(), "_id": 1}}, next(iter(self.rng.choice(self.indexes)["keys"]))
        return self.rng.choice([
            [order, {"$limit": 2}, {"$project": {"b": 1}}], [order, {"$skip": 1}, {"$limit": 2}], [{"$count": "n"}], [self.reshaping_of_field(), order, {"$limit": 2}],
            [{"$sort": {key: 1, "_id": 1}}, {"$group": {"_id": f"${key}", "b": {"$first": "$_id"}}}, {"$sort": {"b": 1}}, {"$project": {"_id": 0}}]])

    def reshaping_of_field(self) -> dict:
        return self.rng.choice([{"$unset": self.target()}, {"$set": {self.target(): f"${self.path()}"}}])

    def unwound_join(self) -> list[dict]:
        rng, path = self.rng, self.path()
        join = {"from": "c", "as": "o", "localField": self.target(), "foreignField": self.target(), "pipeline": [{"$sort": {"_id": 1}}]}
        condition = {rng.choice(["$eq", "$ne", "$gte"]): generate.operand(rng, self.documents, path)}
        return [{"$lookup": join}, {"$unwind": {"path": "$o", "preserveNullAndEmptyArrays": rng.random() < 0.5}},
                {"$match": {f"o.{path}": condition}}, {"$set": {"o": "$o._id"}}]

    def join(self) -> dict:
        rng, first = self.rng, self.inner_stages()
        if rng.random() < 0.4:
            return {"localField": self.target(), "foreignField": rng.choice([self.target(), "_id"]), "pipeline": first}
        names = "uv"[:rng.randint(1, 2)]
        comparisons = [{rng.choice(["$eq", "$eq", "$lt", "$gte"]): rng.sample([f"${self.source()}", f"$${name}"], 2)} for name in names]
        return {"let": {name: f"${self.source()}" for name in names}, "pipeline": [{"$match": {"$expr": {"$and": comparisons}}}, *first]}

    def grouping(self, is_ordered: bool) -> list[dict]:
        rng = self.rng
        names = rng.choice([[], ["$min"], ["$max"], ["$count"], *[["$first"], ["$last"], ["$first", "$last"], ["$push"]] * is_ordered])
        totals = {name[1:]: {name: {} if name == "$count" else f"${self.source()}"} for name in names}
        path = rng.choice([next(iter(rng.choice(self.indexes)["keys"])), self.source()])
        having = {"$match": {"_id": {rng.choice(["$eq", "$ne", "$gt"]): generate.operand(rng, self.documents, path)}}}
        return [{"$group": {"_id": rng.choice([f"${path}"] * 4 + [{"x": f"${path}"}, None]), **totals}}, *[having] * (rng.random() < 0.3)]

    def query(self) -> Query:
        rng, stages, is_ordered = self.rng, [], False
        for _ in range(rng.randint(1, 5)):
            kind = rng.choice(["$match"] * 3 + ["$sort"] * 2 + ["reshaping"] * 3 + ["$limit", "$limit", "$skip"] * is_ordered)
            if kind == "$sort":
                # Ties are ordered by `_id` only among the documents of the collection.
                is_leading, is_ordered = all("$match" in stage for stage in stages), True
                stages.append({kind: self.sort() if is_leading else {**self.sort(), "_id": rng.choice([1, -1])}})
            else:
                stages.append(self.reshaping() if kind == "reshaping" else {kind: self.filter() if kind == "$match" else rng.randint(1, 6)})
        ending = rng.choice([[], [], [], [{"$count": "n"}], self.grouping(is_ordered), self.grouping(is_ordered), self.unwound_join()])
        return classified("rewrites", {"op": "aggregate", "pipeline": stages + ending}, is_ordered and not ending)

    def find(self) -> Query:
        rng = self.rng
        paths = rng.choice([list(rng.choice(self.indexes)["keys"]), [self.source()]])
        options = {"sort": self.sort(), "limit": rng.randint(1, 6), "projection": {**dict.fromkeys(paths, 1), "_id": rng.choice([0, 1])}}
        operation = {"op": "find", "filter": self.filter(), **{name: value for name, value in options.items() if rng.random() < 0.6}}
        return classified("rewrites", operation, "sort" in operation)


def rewritable(rng: random.Random, query_count: int) -> Workload:
    make, share = rng.choice([generate.document, flat_document]), rng.choice([0, 0.2, 1])
    documents = [{**make(rng, rng.choice([n, f"k{n:02}"])), **({"id": rng.choice([n, f"k{n + 1:02}", -1, None])} if rng.random() < share else {})}
                 for n in range(rng.choice([6, 25, 60]))]
    if len(documents) > 32 and rng.random() < 0.7:
        # A scan reduces such documents to the fields that the request reads.
        documents = [{"_id": each["_id"], **dict.fromkeys(FILLERS, 0), **each} for each in documents]
    indexes = generate.indexes(rng, 4) + [{"keys": {"id": 1}}] * (rng.random() < 0.3)
    generator = Rewritable(rng, documents, indexes)
    return Workload({"c": (documents, indexes)}, [generator.query() if rng.random() < 0.75 else generator.find() for _ in range(query_count)], by_value)
