"""Collations in filters, sorts, updates and pipelines, with indexes of the same and of other collations."""
import random
import re
import unicodedata

from . import Case, Exemption, Group, compare
from .queries import find, keyed

SAMPLE = 1000

# Each group of cases takes its strings from a few of these, so that many are nearly equal.
WORDS = [
    ["a", "A", "á", "Á", "a\u0301", "ä", "ab", "aB", "Ab", "b", "B", ""],
    ["ann@x", "Ann@x", "ANN@X", "ann_x", "ann-x", "ann x", "annx", "ann.x", "ann\x01@x", "Ånn@x"],
    ["cote", "coté", "côte", "côté", "Cote", "COTÉ", "cotes"],
    ["strasse", "Straße", "STRASSE", "straße", "Æon", "aeon", "œuf", "oeuf", "ø", "o", "Ł", "l", "l·l", "ll", "ﬁn", "fin"],
    ["1", "01", "2", "10", "a2", "A02", "a10", "a1b", "1.5", "1.10", "-3", "٢", "２", "0", "00"],
    ["и", "й", "Й", "и\u0306", "е", "ё", "Ё", "я", "σ", "ς", "Σ", "ά", "α"],
    ["あ", "ア", "ぁ", "か", "が", "中", "文", "한", "하", "\u1112\u1161", "เก", "กา", "ข", "😀", "€", "$", "~"],
    ["i", "I", "İ", "ı", "z", "Z", "_", "ñ", "n", "Ñ"],
    ["x" * 1100 + end for end in ("a", "A", "á", "b", "")],
]
FIELDS = ["a", "b", "t", "m", "m.x"]


def english(strength: int, **options: object) -> dict:
    return {"locale": "en", "strength": strength, **options}


COLLATIONS = [english(1), english(2), english(2), {"locale": "fr"}, english(2, numericOrdering=True), english(3, numericOrdering=True),
              {"locale": "de", "strength": 1, "caseLevel": False}, {"locale": "simple"}]


def aggregate(*stages: dict) -> dict:
    return {"op": "aggregate", "pipeline": list(stages)}


def ignoring_case(operation: dict) -> dict:
    return {**operation, "collation": english(2)}


NAMES = [{"_id": key, "to": to} for key, to in [("Ann", "BOB"), ("Bob", "ann"), ("ann", "cy"), ("cy", "x")]]
FIXED = [
    *[Case(NAMES, ignoring_case(find(filter={"_id": condition})), [{"keys": {"_id": 1, "to": 1}, "collation": english(2)}])
      for condition in ("ANN", {"$in": ["bob", "CY"]}, {"$gt": "ann"}, {"$lt": "b"}, {"$regex": "^A"})],
    Case(NAMES[1:], ignoring_case(find(sort={"_id": 1})), [{"keys": {"to": 1}}]),
    Case(NAMES, ignoring_case({"op": "delete", "filter": {"_id": "ANN"}, "many": True})),
    Case(NAMES, ignoring_case({"op": "update", "filter": {"_id": "BOB"}, "update": {"$set": {"n": 1}}, "upsert": True})),
    Case(NAMES, ignoring_case(aggregate(
        {"$lookup": {"from": "c", "localField": "to", "foreignField": "_id", "as": "j"}}, {"$project": {"n": {"$size": "$j"}}}))),
    Case(NAMES, ignoring_case(aggregate(
        {"$graphLookup": {"from": "c", "startWith": "$to", "connectFromField": "to", "connectToField": "_id", "as": "j"}},
        {"$project": {"n": {"$size": "$j"}}}))),
    Case(keyed({"a": {"x": 1}}, {"a": {"X": 1}}), ignoring_case(find(filter={"a": {"x": 1}})), [{"keys": {"a": 1}, "collation": english(2)}]),
    Case(keyed({"a": "㐀"}, {"a": "中"}), ignoring_case(find(sort={"a": 1}))),
    Case(keyed({"a": "\u1c90"}, {"a": "\u10d0"}), ignoring_case(find(filter={"a": "\u10d0"}))),
    Case(keyed({"a": "и\u0323\u0306"}, {"a": "и"}), {**find(filter={"a": "и"}), "collation": english(1)}),
    *[Case(keyed({"a": "a"}), {**find(), "collation": collation}) for collation in [
        {}, {"strength": 2}, {"locale": "nowhere"}, english(0), english(2, typo=1), {"locale": "simple", "strength": 2}, english(4),
        {"locale": "sv"}, english(1, caseLevel=True), english(2, alternate="shifted"), english(2, numericOrdering=1)]],
]


class Generator:
    def __init__(self, rng: random.Random):
        self.rng = rng
        self.words = [word for words in rng.sample(WORDS, rng.choice([1, 1, 2])) for word in words if not word.startswith("$")]
        self.usual = rng.choice(COLLATIONS)
        self.has_arrays = rng.random() < 0.3

    def collation(self) -> dict:
        chosen = self.rng.choice([self.usual] * 6 + [None, self.rng.choice(COLLATIONS)])
        return {"collation": chosen} if chosen else {}

    def word(self) -> str:
        return self.rng.choice(self.words)

    def some(self, least: int = 1) -> list[str]:
        return [self.word() for _ in range(self.rng.randint(least, 3))]

    def scalar(self) -> object:
        return self.word() if self.rng.random() < 0.85 else self.rng.choice([1, 2, None])

    def document(self) -> dict:
        fields = {"a": self.some() if self.has_arrays and self.rng.random() < 0.3 else self.scalar(), "b": self.scalar(),
                  "m": {"x": self.word()}}
        return {name: value for name, value in fields.items() if self.rng.random() < 0.9} | {
            "s": self.word(), "t": self.some(), "n": self.rng.randrange(3)}

    def index(self) -> dict:
        paths = self.rng.choice([["a"], ["a"], ["b"], ["t"], ["m"], ["m.x"], ["n", "b"], ["b", "a"], ["b", "n"], ["s"]])
        index = {"keys": {path: self.rng.choice([1, -1]) for path in paths}, **self.collation()}
        kind = self.rng.random()
        if kind < 0.2:
            index["filters"] = {self.rng.choice(["b", "s"]): {self.rng.choice(["$eq", "$gte", "$lt"]): self.word()}}
        elif kind < 0.3:
            index["sparse"] = True
        return index

    def condition(self, path: str) -> object:
        def value():
            if path == "m":
                return {"x": self.word()}
            return self.some() if path == "t" and self.rng.random() < 0.1 else self.scalar()
        return self.rng.choice([
            value, value, lambda: {self.rng.choice(["$gt", "$gte", "$lt", "$lte"]): {"x": self.word()} if path == "m" else self.word()},
            lambda: {"$gte": self.word(), "$lte": self.word()}, lambda: {"$ne": value()}, lambda: {"$in": [value(), value(), value()]},
            lambda: {"$nin": [value(), value()]}, lambda: {"$all": self.some()}, lambda: {"$not": {"$gt": self.word()}},
            lambda: {"$elemMatch": {"$gte": self.word(), "$lte": self.word()}}, lambda: {"$exists": True},
            lambda: {"$regex": "^" + re.sub(r"\W", "", self.word())[:2]}])()

    def filter(self, depth: int = 0) -> dict:
        kind = self.rng.random()
        if kind < 0.15 and not depth:
            return {self.rng.choice(["$or", "$or", "$nor", "$and"]): [self.filter(1), self.filter(1)]}
        if kind < 0.2:
            return {"$expr": {self.rng.choice(["$eq", "$lt"]): ["$s", self.rng.choice(["$m.x", self.word()])]}}
        found = {path: self.condition(path) for path in self.rng.sample([*FIELDS, "a", "b", "s"], self.rng.choice([0, 1, 1, 1, 2]))}
        return found | ({"n": self.rng.randrange(3)} if self.rng.random() < 0.2 else {})

    def sort(self) -> dict:
        paths = self.rng.sample([*FIELDS, "s", "n"], self.rng.choice([1, 1, 2]))
        # MongoDB cannot sort by two arrays.
        return {path: self.rng.choice([1, -1]) for path in (["t"] if "t" in paths else paths)}

    def query(self) -> dict:
        kind = self.rng.randrange(8)
        if kind == 0:
            return {"op": "count", "filter": self.filter()}
        if kind == 1:
            return {"op": "distinct", "field": self.rng.choice(FIELDS), "filter": self.filter()}
        if kind == 2:
            return self.rng.choice([find(filter={"t": self.word()}, projection={"t.$": 1}),
                                    find(projection={"t": {"$elemMatch": {"$gte": self.word()}}})])
        if kind < 5:
            return find(filter=self.filter())
        return find(filter=self.filter(), sort=self.sort(), **({"limit": 3} if kind == 5 else {}))

    def write(self) -> dict:
        word = self.word()
        change = self.rng.choice([
            {"update": {"$set": {"z": 1}}}, {"update": {"$addToSet": {"t": {"$each": self.some()}}}}, {"update": {"$pull": {"t": word}}},
            {"update": {"$pull": {"t": {"$gt": word}}}}, {"update": {"$pullAll": {"t": self.some()}}}, {"update": {"$min": {"s": word}}},
            {"update": {"$max": {"s": word}}}, {"update": {"$push": {"t": {"$each": self.some(), "$sort": 1}}}},
            {"update": {"$set": {"t.$[e]": "!"}}, "arrayFilters": [{"e": word}]}, {"update": {"$set": {"t.$": "!"}}, "filter": {"t": word}},
            {"update": [{"$set": {"z": {"$cmp": ["$s", word]}}}]}, {"update": {"$set": {"s": word}}}, {"op": "delete"},
            {"update": {"$set": {"z": 1}}, "filter": {"s": word}, "upsert": True}])
        how = {"many": True} if self.rng.random() < 0.7 else {"return": "before", "sort": self.sort()}
        return {"op": "update", "filter": self.filter(), **change, **how}

    def expression(self) -> dict:
        word, some = self.word(), self.some()
        return self.rng.choice([
            {self.rng.choice(["$eq", "$ne", "$gt", "$lte", "$cmp"]): ["$s", word]}, {"$cmp": ["$t", some]}, {"$in": [word, "$t"]},
            {"$indexOfArray": ["$t", word]}, {"$max": "$t"}, {"$min": ["$s", word]}, {"$size": {"$setUnion": ["$t", some]}},
            {"$size": {"$setIntersection": ["$t", some]}}, {"$setDifference": ["$t", some]}, {"$setEquals": ["$t", some]},
            {"$setIsSubset": ["$t", some]}, {"$sortArray": {"input": "$t", "sortBy": -1}}, {"$maxN": {"input": "$t", "n": 2}},
            {"$filter": {"input": "$t", "cond": {"$gte": ["$$this", word]}}}, {"$indexOfCP": ["$s", word]}])

    def pipeline(self) -> dict:
        key, count = self.rng.choice(["$s", "$s", "$t", {"s": "$s", "n": "$n"}]), {"$sum": 1}
        joined = {"$project": {"j": {"$sortArray": {"input": "$j._id", "sortBy": 1}}}}
        stages = self.rng.choice([
            [{"$sort": {**self.sort(), "_id": 1}}, {"$limit": 4}, {"$project": {"_id": 1}}],
            [{"$unwind": "$t"}, {"$match": {"t": self.condition("s")}}],
            [{"$group": {"_id": key, "n": count, "least": {"$min": "$m.x"}, "most": {"$max": "$s"}}}],
            [{"$group": {"_id": "$n", "all": {"$addToSet": "$s"}}}, {"$project": {"n": {"$size": "$all"}}}],
            [{"$group": {"_id": "$n", "top": {"$top": {"sortBy": {"s": -1, "_id": 1}, "output": "$_id"}},
                         "low": {"$minN": {"input": "$s", "n": 2}}}}],
            [{"$unwind": "$t"}, {"$sortByCount": "$t"}], [{"$project": {"v": self.expression()}}], [{"$project": {"v": self.expression()}}],
            [{"$bucket": {"groupBy": "$s", "boundaries": [self.word(), self.word()], "default": 0}}],
            [{"$bucketAuto": {"groupBy": "$s", "buckets": 3}}],
            [{"$lookup": {"from": "c", "localField": self.rng.choice("st"), "foreignField": self.rng.choice("abst"), "as": "j"}}, joined],
            [{"$lookup": {"from": "c", "let": {"v": "$s"}, "pipeline": [{"$match": {"$expr": {"$eq": ["$b", "$$v"]}}}], "as": "j"}}, joined],
            [{"$graphLookup": {"from": "c", "startWith": "$s", "connectFromField": "t", "connectToField": "s", "as": "j"}}, joined],
            [{"$setWindowFields": {"partitionBy": "$s", "output": {"v": {"$count": {}}}}}, {"$project": {"v": 1}}],
            [{"$setWindowFields": {"sortBy": {"s": 1}, "output": {"v": {"$rank": {}}}}}, {"$project": {"v": 1}}],
            [{"$unionWith": {"coll": "c", "pipeline": [{"$match": self.filter()}]}}, {"$project": {"_id": 1}}],
            [{"$facet": {"f": [{"$match": self.filter()}, {"$count": "n"}]}}]])
        return aggregate({"$match": self.filter() if self.rng.random() < 0.5 else {}}, *stages)

    def constraint(self) -> dict:
        return {"op": self.rng.choice(["insert", "insert", "createIndex"]), "indexes": [{**self.index(), "unique": True}]}


def group(rng: random.Random) -> Group:
    make = Generator(rng)
    documents = keyed(*(make.document() for _ in range(rng.randint(3, 12))))
    kinds = rng.choices([make.query, make.write, make.pipeline], [5, 2, 3], k=39)
    indexes = {repr(index["keys"]): index for index in (make.index() for _ in range(3))}
    return Group(documents, [kind() | make.collation() for kind in kinds] + [make.constraint()], list(indexes.values()))


def ordered(operation: dict) -> bool:
    return bool(operation.get("sort")) or any("$sort" in stage for stage in operation.get("pipeline", []))


def folded(text: str, collation: dict) -> str:
    """The same for the strings of `WORDS` that the collation holds equal."""
    text = unicodedata.normalize("NFD", text.replace("\x01", "").replace("٢", "2"))
    if collation.get("numericOrdering"):
        text = re.sub(r"\d+", lambda digits: str(int(digits[0])), text)
    if collation.get("strength", 3) < 3:
        text = unicodedata.normalize("NFKD", text.lower().translate(str.maketrans("ςアぁ", "σああ")))
    if collation.get("strength") == 1:
        text = "".join(each for each in text if not unicodedata.combining(each))
        text = text.translate(str.maketrans({"ß": "ss", "æ": "ae", "œ": "oe", "ø": "o", "ł": "l", "·": ""}))
    return text


def normalize(case: Case, outcome: dict) -> dict:
    """Which of several equal strings stands for them is unspecified."""
    operation, collation = case.operation, case.operation.get("collation", {"locale": "simple"})
    chooses = {"$group", "$sortByCount", "$bucketAuto", "$min", "$max", "$maxN", "$sortArray"} & compare.operators(operation.get("pipeline"))
    if "result" not in outcome or collation.get("locale") == "simple" or not (chooses or operation["op"] == "distinct"):
        return outcome
    return {"result": compare.mapped(outcome["result"], lambda each: folded(each, collation) if isinstance(each, str) else each)}


def has_any(case: Case, characters: str) -> bool:
    return any(isinstance(each, str) and set(each) & set(characters) for each in compare.walk(case.documents))


EXEMPTIONS = [
    Exemption("collation options", lambda case, mongodb, nexadb: "result" in mongodb
              and bool(re.search("'collation' (does not support|supports only|must be an object|takes no other)", nexadb.get("error", "")))),
    Exemption("collation of rare characters", lambda case, mongodb, nexadb: "result" in nexadb and has_any(case, "㐀\u1c90\u0323")),
]
