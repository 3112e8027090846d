"""Everyday filters and sorts on a dataset. Most are written for one of its indexes, as an application's are."""
import random
from typing import NamedTuple

from .datasets import ARRAY_FIELDS, EQUALITY_FIELDS, RANGE_FIELDS, SCALAR_FIELDS, Dataset, values_at

STRING_FIELDS = ("sku", "email", "city", "tags")
OPTIONAL_FIELDS = ("email", "closed")


class Selection(NamedTuple):
    """`shape` names the kind of filter, for the report. `sort` is one that suits it, and may be empty."""
    shape: str
    filter: dict
    sort: dict


class Filters:
    def __init__(self, rng: random.Random, dataset: Dataset):
        self.rng, self.dataset = rng, dataset
        #: Equalities mostly take their values from one document, so that they match together.
        self.example = rng.choice(dataset.documents)

    # Conditions on one field

    def any_value(self, path: str) -> object:
        """Rare values are as likely as frequent ones."""
        return self.rng.choice(self.dataset.distinct(path))

    def common_value(self, path: str) -> object:
        return self.rng.choice(self.dataset.occurrences(path))

    def value(self, path: str) -> object:
        own = values_at(self.example, path)
        return self.rng.choice(own) if own and self.rng.random() < 0.65 else self.any_value(path)

    def values(self, path: str) -> list:
        count = self.rng.choice([2, 2, 3, 3, 5, 10, 30, 100])
        return list(dict.fromkeys([self.value(path), *(self.any_value(path) for _ in range(count - 1))]))

    def range(self, path: str) -> dict:
        rng, values = self.rng, self.dataset.occurrences(path)
        width = min(len(values) - 1, int(len(values) * rng.choice([0.002, 0.01, 0.01, 0.03, 0.1, 0.3, 0.8])))
        start = rng.randrange(len(values) - width)
        lower, upper = rng.choice(["$gt", "$gte"]), rng.choice(["$lt", "$lte"])
        return rng.choice([{lower: values[-1 - width]}, {upper: values[width]}, *[{lower: values[start], upper: values[start + width]}] * 2])

    def condition(self, path: str) -> tuple[str, object]:
        """Its shape, and the condition."""
        rng = self.rng
        shapes = ["equality"] * 4 + ["$in"] * 2 + ["range"] * (6 if path in (*RANGE_FIELDS, "_id") else path != "flag")
        shapes += [rng.choice(["$ne", "$ne", "$nin", "$not"])] * 2
        shapes += ["$regex"] * 2 * (path in STRING_FIELDS) + ["$all"] * 4 * (path == "tags")
        shapes += ["$exists", "$exists", "null", "$ne null", "$type"] * 2 * (path in OPTIONAL_FIELDS) + ["$type", "null"] * 2 * (path == "code")
        shape = rng.choice(shapes)
        return shape, {
            "equality": lambda: self.value(path),
            "$in": lambda: {"$in": self.values(path)},
            "range": lambda: self.range(path),
            "$ne": lambda: {"$ne": self.common_value(path)},
            "$nin": lambda: {"$nin": list(dict.fromkeys(self.common_value(path) for _ in range(rng.randint(2, 6))))},
            "$not": lambda: {"$not": rng.choice([{"$eq": self.common_value(path)}, {rng.choice(["$gt", "$lte"]): self.common_value(path)}])},
            "$regex": lambda: {"$regex": "^" + self.any_value(path)[:rng.randint(3, 5)] + rng.choice(["", "", "", ".*1"])},
            "$all": lambda: {"$all": rng.sample([self.common_value(path), self.any_value(path)], 2)},
            "$exists": lambda: {"$exists": rng.random() < 0.7},
            "null": lambda: None,
            "$ne null": lambda: {"$ne": None},
            "$type": lambda: {"$type": rng.choice(["string", "string", "null", "date", "number"])},
        }[shape]()

    # Sorts

    def index_order(self, index: dict, fixed: int) -> dict:
        """A part of the index's order or of its reverse, which begins within the first `fixed` fields or right after them."""
        rng, sign = self.rng, self.rng.choice([1, -1])
        keys = list(index["keys"].items())[fixed if rng.random() < 0.85 else rng.randint(0, fixed):]
        sort = {path: direction * sign for path, direction in keys[:rng.choice([1, 2, 3, 3])] if path not in ARRAY_FIELDS}
        if sort and rng.random() < 0.15:
            sort.setdefault("_id", rng.choice([1, -1]))
        return sort

    def any_order(self) -> dict:
        return {self.rng.choice([*RANGE_FIELDS, "_id", "_id", "_id"]): self.rng.choice([1, -1])}

    # Filters

    def index(self) -> dict:
        return self.rng.choice(self.dataset.indexes)

    def on_index(self) -> Selection:
        """Equalities on a prefix, perhaps any condition on a later field, and perhaps one that the index lacks."""
        rng, index = self.rng, self.index()
        paths = list(index["keys"])
        fixed = rng.randrange(len(paths))
        made, shapes = {path: self.value(path) for path in paths[:fixed]}, []
        if fixed and rng.random() < 0.25:
            path = rng.choice(paths[:fixed])
            made[path] = {"$in": self.values(path)}
            shapes.append("$in on the prefix")
        if not fixed or rng.random() < 0.65:
            path = paths[fixed] if rng.random() < 0.8 else rng.choice(paths[fixed:])
            shape, made[path] = self.condition(path)
            shapes.append(shape if path == paths[fixed] else "a gap in the index")
            fixed += shape == "equality" and path == paths[fixed]
        if "filters" in index and rng.random() < 0.85:
            made |= index["filters"]
        if rng.random() < 0.3:
            path = rng.choice(SCALAR_FIELDS + ARRAY_FIELDS)
            made.setdefault(path, self.condition(path)[1])
        sort = self.index_order(index, fixed) if rng.random() < 0.8 else {}
        return Selection(shapes[0] if shapes else "equality", made, sort or self.any_order())

    def on_two_indexes(self) -> Selection:
        """One index suits the filter best and another may give the order."""
        first, second = self.on_index(), self.on_index()
        return Selection("two indexes", {**second.filter, **first.filter}, self.rng.choice([first.sort, self.index_order(self.index(), 0)]))

    def on_any_fields(self) -> Selection:
        paths = self.rng.sample(SCALAR_FIELDS + ARRAY_FIELDS, self.rng.randint(1, 3))
        return Selection("any fields", {path: self.condition(path)[1] for path in paths}, self.any_order())

    def everything(self) -> Selection:
        return Selection("no filter", {}, self.rng.choice([self.index_order(self.index(), 0)] * 2 + [{}]) or self.any_order())

    def on_id(self) -> Selection:
        shape, condition = self.condition("_id")
        others = self.on_index().filter if self.rng.random() < 0.4 else {}
        return Selection(f"{shape} on _id", {**others, "_id": condition}, self.rng.choice([{"_id": 1}, {"_id": -1}, self.any_order()]))

    def elements(self) -> Selection:
        item = self.value("lines.item") if self.rng.random() < 0.7 else self.range("lines.item")
        made = self.rng.choice([*[{"lines": {"$elemMatch": {"item": item, "qty": self.range("lines.qty")}}}] * 2,
                                {"tags": {"$elemMatch": self.range("tags")}}])
        return Selection("$elemMatch", made, self.any_order())

    def branch(self) -> dict:
        other = Filters(self.rng, self.dataset)
        return {"_id": other.condition("_id")[1]} if self.rng.random() < 0.12 else other.on_index().filter

    def union(self) -> Selection:
        return Selection("$or", {"$or": [self.branch() for _ in range(self.rng.choice([2, 2, 2, 3, 4, 8]))]}, self.any_order())

    def union_on_one_index(self) -> Selection:
        """A batch of lookups, or a feed from several sources."""
        rng, index = self.rng, self.index()
        paths = list(index["keys"])[:rng.randint(1, len(index["keys"]))]
        examples = [Filters(rng, self.dataset) for _ in range(rng.choice([2, 3, 5, 10, 30, 70, 100]))]
        made = {"$or": [{path: each.value(path) for path in paths} for each in examples], **index.get("filters", {})}
        return Selection("$or on one index", made, self.index_order(index, len(paths)) or self.any_order())

    def nested(self) -> Selection:
        rng, index = self.rng, self.index()
        first, *rest = index["keys"]
        paths = [rng.choice(rest or EQUALITY_FIELDS) for _ in range(rng.randint(2, 3))]
        alternatives = {"$or": [{path: self.condition(path)[1]} for path in paths]}
        made = rng.choice([
            lambda: {first: self.value(first), **alternatives},
            lambda: {"$and": [self.union().filter, alternatives]},
            lambda: {"$and": [{"$and": [{first: self.value(first)}]}, self.branch()]},
            lambda: {"$or": [{"$and": [{first: self.value(first)}, alternatives]}, self.branch()]},
            lambda: {"$or": [self.union().filter, self.branch()]}])()
        return Selection("nested $and and $or", made, self.index_order(index, 1) or self.any_order())

    def neither(self) -> Selection:
        path = next(iter(self.index()["keys"]))
        made = {"$nor": [{path: self.common_value(path)} for _ in range(self.rng.randint(1, 3))]}
        return Selection("$nor", {**(self.on_index().filter if self.rng.random() < 0.5 else {}), **made}, self.any_order())

    def keyset(self) -> Selection:
        """The rows after the example, in the order of an index and then of `_id`."""
        rng, index, sign = self.rng, self.index(), self.rng.choice([1, -1])
        keys = {path: direction * sign for path, direction in index["keys"].items() if path not in (*ARRAY_FIELDS, *OPTIONAL_FIELDS, "code")}
        fixed = {path: values_at(self.example, path)[0] for path in list(keys)[:rng.randrange(len(keys) or 1)]}
        sort = {path: direction for path, direction in keys.items() if path not in fixed}
        if len(sort) < 2 or rng.random() < 0.5:
            sort.setdefault("_id", sign)
        last = {path: values_at(self.example, path)[0] for path in sort}
        branches = [{**dict(list(last.items())[:at]), path: {"$gt" if sort[path] > 0 else "$lt": last[path]}} for at, path in enumerate(sort)]
        return Selection("keyset", {**fixed, **index.get("filters", {}), **({"$or": branches} if len(branches) > 1 else branches[0])}, sort)

    def selection(self) -> Selection:
        weights = {self.on_index: 44, self.on_two_indexes: 8, self.on_any_fields: 5, self.everything: 5, self.on_id: 7, self.elements: 3,
                   self.union: 7, self.union_on_one_index: 7, self.nested: 6, self.neither: 2, self.keyset: 6}
        return self.rng.choices(list(weights), list(weights.values()))[0]()
