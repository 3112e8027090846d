"""Generates well-formed random requests of every data type, for Tests/e2e/test_node_fuzz.py.

Most requests are valid, so that they get past validation. Their values come from the edges of
each type: the ends of the integer ranges, NaN, the first and last timestamps, bytes of 0x00 and
0xFF, and strings around the length at which index keys are truncated.
"""
import math
import random
import struct

from msgpack import ExtType, Timestamp

INTEGERS = [sign * (2**bits + step) for bits in (7, 8, 15, 16, 31, 32, 53, 62) for step in (-1, 0) for sign in (1, -1)]
INTEGERS += [2**63 - 1, 2**63 - 2, -(2**63), -(2**63) + 1, 2**63, 2**64 - 1] * 4 + [0, -1] * 4
FLOATS = [0.0, -0.0, 0.5, -1.5, math.nan, math.inf, -math.inf, 5e-324, 1e-40, 3.4e38, 1e39, 1e19, -1e19, 1.7976931348623157e308,
          -1.7976931348623157e308, 2.0**63, -(2.0**63), 2.0**64, 2.0**31]
STRINGS = ["", "a", "b", "ab", "a\0", "\0", "\x7f", "é", "\U0010ffff", "a\U0010ffff", "1", "-1e999", "NaN", "9223372036854775808", " a ",
           "a,b", ".", *("x" * count for count in (31, 32, 255, 256, 511, 512, 1023, 1024, 1025))]
DATES = [Timestamp(seconds, nanoseconds) for nanoseconds in (0, 999_999_999)
         for seconds in (0, -1, 2**32 - 1, 2**34, 253402300799, 253402300800, -62167219201, 2**63 // 1000, 2**63 - 1, -(2**63))]
DATES += ["0000-01-01T00:00:00Z", "9999-12-31T23:59:59.999999999-23:59", "2020-02-29", "2999-01-01T00:00:00+14:00", "2020-13-40T25:61:61"]
BINARIES = [b"", b"\0", b"\xff", b"\xff" * 4, b"\0" * 600, b"\xff" * 600, ExtType(127, b"\xff"), ExtType(0, b"")]
PATTERNS = ["^a", "^", "", "^\U0010ffff", "^\x7f", "^\\xff", "^a\0", "a*", "^x{1000}", "(a|b)+$", "^" + "x" * 1100, "\\C", "(", "^\\Q"]
FIELDS = ["a", "b", "c", "tags", "at"]
PATHS = FIELDS * 4 + ["a.b", "a.0", "tags.0", "tags.a", "c.a.b", "_id", "u", "e"]
RARE_PATHS = ["id", "_rev", "_created_at", "_updated_at", "vector", "vector.0", "e.1", "tags.255", "tags.65536", "tags.4294967296",
              "tags.9223372036854775807", "tags.99999999999999999999", "tags.-1", "a." * 98 + "a", "a..b", "", "x" * 70_000]
KEYS = [f"k{number}" for number in range(40)] + ["\0", "\x7f", "\U0010ffff", "k\U0010ffff", "x" * 255, "x" * 256, "x" * 1024]
TYPED_KEYS = [0, -1, 2**63 - 1, 2**64 - 1, 0.5, -0.0, 1e308, math.inf, True, False, b"", b"\xff" * 600, Timestamp(0, 1), Timestamp(-(2**63), 0),
              {}, {"a": 1}, {"a": [math.nan] * 100}, {"a": {"b": None}}, {"a": "x" * 1000}]
CHANGE_TYPES = ["insert", "update", "delete"]
ZONES = ["UTC", "+23:59", "-23:59", "+99:99", "Europe/Berlin", "Pacific/Kiritimati", "America/St_Johns"]
UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond"]
METRICS = ["cosine", "dot", "l2"]
DIMENSIONS = 3
# The operators of expressions by the types of their operands: Number, Integer, String, Array, Date, Object, any Value.
OPERATORS = {
    "NN": "add subtract multiply divide mod pow sum avg min max", "N": "abs floor ceil sqrt round trunc toInt toLong toDouble toDate toString",
    "NI": "round trunc pow mod", "DN": "add subtract", "DD": "subtract", "VV": "eq ne gt gte lt lte cmp and or ifNull", "VVV": "cond",
    "V": "not type isArray toString toInt toLong toDouble toDate", "SS": "concat split", "S": "toLower toUpper strLenCP", "SII": "substrCP",
    "A": "size first last sum avg min max", "AI": "arrayElemAt slice", "AII": "slice", "VA": "in", "AA": "concatArrays", "OO": "mergeObjects",
    "D": "year month dayOfMonth dayOfWeek dayOfYear hour minute second millisecond toLong toDouble toString",
}
SIGNATURES = [(f"${name}", types) for types, names in OPERATORS.items() for name in names.split()]


class Requests:
    """`request()` returns the name of a message type and its payload."""

    def __init__(self, rng: random.Random):
        self.rng = rng
        self.pick = rng.choice
        #: By field, what the node last returned. No random value could pass for one of these.
        self.issued = {"owner": 0, "sequence": 0, "resume_token": b"", "snapshot": b""}

    def chance(self, probability: float) -> bool:
        return self.rng.random() < probability

    def one_of(self, *makers):
        return self.pick(makers)()

    def several(self, make, most: int = 3, least: int = 1) -> list:
        return [make() for _ in range(self.rng.randint(least, most))]

    def optional(self, probability: float, **makers) -> dict:
        return {name: make() for name, make in makers.items() if self.chance(probability)}

    # Values

    def flag(self):
        return self.chance(0.5)

    def integer(self):
        return self.rng.randint(-2, 5) if self.flag() else self.pick(INTEGERS)

    def count(self):
        return self.rng.randint(1, 8) if self.chance(0.55) else self.pick([0, 255, 256, 10_000, 65_536, 2**31, 2**32, 2**62, *[2**63 - 1] * 4, self.number()])

    def number(self):
        return self.integer() if self.chance(0.6) else self.pick(FLOATS)

    def string(self):
        return self.pick(STRINGS)

    def date(self):
        return self.pick(DATES)

    def array(self, depth: int = 1):
        return self.several(lambda: self.value(depth), 4, 0)

    def object(self, depth: int = 1):
        return dict(self.several(lambda: (self.pick(FIELDS), self.value(depth)), 3, 0))

    def value(self, depth: int = 2):
        if depth and self.chance(0.25):
            return self.array(depth - 1) if self.flag() else self.object(depth - 1)
        if self.chance(0.004):
            nested = 1
            for _ in range(self.rng.randint(88, 98)):
                nested = [nested] if self.flag() else {"a": nested}
            return nested
        return self.one_of(self.number, self.number, self.number, self.string, self.date, lambda: self.pick([None, True, False]),
                           lambda: self.pick(BINARIES))

    def vector(self, odd: float = 0.1):
        count = self.pick([0, 1, 2, 4, 300]) if self.chance(odd) else DIMENSIONS
        if self.chance(odd):
            return [self.number() for _ in range(count)]
        scale = self.pick([0, 1e-44, 1e-38, 1e-20, 1e19, 3e38]) if self.chance(2 * odd) else 1
        numbers = [self.rng.uniform(-1, 1) * scale for _ in range(count)]
        return struct.pack(f"<{count}f", *numbers) if self.chance(0.2) else numbers

    def path(self):
        return self.pick(RARE_PATHS if self.chance(0.04) else PATHS)

    def key(self):
        return self.pick(KEYS if self.chance(0.85) else TYPED_KEYS)

    def document(self):
        return {**self.optional(0.7, a=self.value, b=self.number, c=self.value, tags=self.array, at=self.date),
                **self.optional(0.3, u=self.value, vector=self.vector, e=self.vector)}

    def new_document(self):
        return {**self.optional(0.8, _id=self.key), **self.document()}

    # Filters, sorts, projections, updates

    def condition(self, depth: int = 1):
        pick = self.pick
        makers = [
            *[lambda: (pick(["$eq", "$ne", "$gt", "$gte", "$lt", "$lte"]), self.value(1))] * 6,
            *[lambda: (pick(["$in", "$in", "$nin", "$all"]), self.array())] * 2,
            lambda: ("$exists", self.flag()), lambda: ("$size", self.count()), lambda: ("$mod", [self.number(), self.number()]),
            lambda: ("$type", pick(["number", "string", "array", "date", "null", "binData", "long", self.integer()])),
            lambda: ("$regex", pick(PATTERNS)),
        ]
        if depth:
            makers += [lambda: ("$not", self.condition(0)), lambda: ("$elemMatch", self.condition(0) if self.flag() else self.filter(0))]
        return dict(self.several(lambda: self.one_of(*makers), 2))

    def filter(self, depth: int = 2):
        def entry():
            if depth and self.chance(0.2):
                return self.pick(["$and", "$or", "$or", "$nor"]), self.several(lambda: self.filter(depth - 1))
            if self.chance(0.1):
                return "_id", self.pick([self.key(), {self.pick(["$gt", "$lte"]): self.key()}, {"$in": self.several(self.key)}])
            return self.path(), self.condition() if self.chance(0.7) else self.value(1)
        return dict(entry() for _ in range(self.pick([0, 1, 1, 1, 2])))

    def sort(self):
        return dict(self.several(lambda: (self.path(), self.pick([1, -1])), self.pick([1, 1, 3])))

    def projection(self):
        return dict.fromkeys(self.several(self.path), self.pick([0, 1]))

    def update(self):
        if self.chance(0.15):
            return self.document()

        def each():
            return {"$each": self.array(), **{f"${name}": value for name, value in self.optional(
                0.5, position=self.integer, slice=self.integer, sort=lambda: self.pick([1, -1, self.sort()])).items()}}

        operands = {"$set": self.value, "$setOnInsert": self.value, "$unset": self.flag, "$inc": self.number, "$mul": self.number,
                    "$min": self.value, "$max": self.value, "$rename": self.path, "$currentDate": lambda: True, "$push": each,
                    "$addToSet": lambda: {"$each": self.array()}, "$pull": lambda: self.one_of(self.value, self.condition),
                    "$pullAll": self.array, "$pop": lambda: self.pick([1, -1])}
        update = {}
        for name in self.several(lambda: self.pick(list(operands)), 2):
            path = self.pick(["tags", "b", self.path(), self.path()]) + self.pick([""] * 12 + [".$[]", ".$", ".$[x]", ".$[].a"])
            update[name] = {path: operands[name]()}
            if "$[x]" in path:
                update["$arrayFilters"] = [{"x": self.condition()}]
        return update

    # Pipelines

    def operand(self, kind: str, depth: int):
        if self.chance(0.15):
            return self.expression(depth)
        if self.chance(0.3):
            return {"N": "$b", "I": "$b", "A": "$tags", "D": "$at"}.get(kind) or f"${self.path()}"
        makers = {"N": self.number, "I": self.integer, "S": self.string, "A": self.array, "D": self.date, "O": self.object, "V": self.value}
        return {"$literal": makers[kind]()}

    def expression(self, depth: int = 2):
        if not depth or self.chance(0.15):
            return self.pick([f"${self.path()}", f"${self.path()}", {"$literal": self.value()}, self.pick(["$$ROOT", "$$NOW", "$$REMOVE"])])

        def of(kind):
            return self.operand(kind, depth - 1)

        if self.chance(0.7):
            name, types = self.pick(SIGNATURES)
            return {name: [of(kind) for kind in types]}
        zone = self.optional(0.5, timezone=lambda: self.pick(ZONES))
        return self.one_of(
            lambda: {"$dateTrunc": {"date": of("D"), "unit": self.pick(UNITS), **self.optional(0.6, binSize=self.count), **zone}},
            lambda: {"$dateToString": {"date": of("D"), **self.optional(0.6, format=lambda: "%" + self.pick("YmdHMSLjzZuwUVG%")), **zone}},
            lambda: {self.pick(["$year", "$dayOfWeek", "$dayOfYear", "$hour"]): {"date": of("D"), **zone}},
            lambda: {"$filter": {"input": of("A"), "cond": self.pick(["$$this", of("V")]), **self.optional(0.5, limit=lambda: of("I"))}},
            lambda: {"$map": {"input": of("A"), "in": self.pick([["$$this", "$$ROOT"], of("V")])}},
            lambda: {self.pick(["$trim", "$ltrim", "$rtrim"]): {"input": of("S"), **self.optional(0.5, chars=lambda: of("S"))}},
            lambda: {"$regexMatch": {"input": of("S"), "regex": self.pick(PATTERNS)}},
            lambda: {"$switch": {"branches": [{"case": of("V"), "then": of("V")}], **self.optional(0.7, default=lambda: of("V"))}},
            lambda: [of("V"), {"a": of("V")}])

    def accumulators(self):
        def one():
            if self.chance(0.15):
                return {"$percentile": {"input": self.operand("N", 1), "p": self.several(lambda: self.pick([0, 0.5, 1, 5e-324, self.number()])),
                                        "method": "approximate"}}
            name = self.pick(["$sum", "$avg", "$min", "$max", "$first", "$last", "$push", "$addToSet", "$stdDevPop", "$count"])
            return {name: {} if name == "$count" else self.operand(self.pick("NNV"), 1)}
        return dict(self.several(lambda: (self.pick(FIELDS), one())))

    def stage(self, depth: int = 1):
        makers = [
            *[lambda: {self.pick(["$project", "$addFields"]): {self.path(): self.expression()}}] * 6,
            *[lambda: {"$group": {"_id": self.expression(1), **self.accumulators()}}] * 2,
            lambda: {"$match": self.filter()}, lambda: {"$project": self.projection()}, lambda: {"$unset": self.several(self.path)},
            lambda: {"$sort": self.sort()}, lambda: {"$skip": self.count()}, lambda: {"$limit": self.count()},
            lambda: {"$sample": {"size": self.count()}}, lambda: {"$count": "n"}, lambda: {"$sortByCount": f"${self.path()}"},
            lambda: {"$unwind": {"path": f"${self.path()}", **self.optional(0.4, includeArrayIndex=self.path, preserveNullAndEmptyArrays=self.flag)}},
            lambda: {"$lookup": {"from": self.pick(["one", "two"]), "localField": self.path(), "foreignField": self.path(), "as": self.path()}},
            lambda: {"$bucket": {"groupBy": self.operand("N", 1), "boundaries": sorted({self.integer() for _ in range(4)}), "default": "other",
                                 **self.optional(0.5, output=self.accumulators)}},
            lambda: {"$replaceWith": self.operand("O", 1)}, lambda: {"$match": {"$expr": self.expression()}},
            lambda: {"$graphLookup": {"from": self.pick(["one", "two"]), "startWith": self.expression(1), "connectFromField": self.path(),
                                      "connectToField": self.path(), "as": self.path(), **self.optional(0.4, maxDepth=self.count, depthField=self.path)}},
            lambda: {"$bucketAuto": {"groupBy": f"${self.path()}", "buckets": self.count(), **self.optional(
                0.4, output=self.accumulators, granularity=lambda: self.pick(["R5", "E192", "POWERSOF2"]))}},
            lambda: {"$setWindowFields": {"sortBy": {self.path(): 1}, **self.optional(0.5, partitionBy=lambda: self.expression(1)), "output": {
                name: {**function, "window": {self.pick(["documents", "range"]): [self.pick(["unbounded", "current", self.number(), -1, 2]) for _ in "lu"]}}
                for name, function in self.accumulators().items()}}},
        ]
        if depth:
            makers.append(lambda: {"$unionWith": {"coll": self.pick(["one", "two"]), "pipeline": self.pipeline(0)}})
            makers.append(lambda: {"$lookup": {"from": self.pick(["one", "two"]), "let": {"v": self.expression(1)}, "as": self.path(), "pipeline": [
                {"$match": {"$expr": {self.pick(["$eq", "$in"]): [f"${self.path()}", "$$v"]}}}, *self.pipeline(0)]}})
            makers.append(lambda: {"$facet": {name: self.pipeline(0) for name in self.several(lambda: self.pick(FIELDS), 2)}})
        return self.one_of(*makers)

    def pipeline(self, depth: int = 1):
        if self.chance(0.1):
            # The compiler merges these stages, and adds their counts.
            return [{"$sort": self.sort()}] * self.flag() + self.several(lambda: {self.pick(["$skip", "$limit"]): self.count()}, 4)
        return self.several(lambda: self.stage(depth), self.pick([1, 2, 4]))

    # Requests

    def hint(self):
        return self.pick(["none", *(f"i{number}" for number in range(10))])

    def query(self):
        return {"filters": self.filter(), **self.optional(0.4, sort=self.sort, limit=self.count, hint=self.hint),
                **self.optional(0.2, skip=self.count, projection=self.projection, page=lambda: True, rev=self.flag, include_vector=self.flag),
                **self.optional(0.1, stream=self.flag, batch_size=self.count)}

    def search(self):
        target = self.one_of(*[lambda: {"vector": self.vector()}] * 3, lambda: {"vectors": self.several(self.vector)}, lambda: {"like": self.key()})
        return {**target, **self.optional(0.4, field=lambda: self.pick(["e", "e", self.path()]), limit=self.count, filters=self.filter),
                **self.optional(0.2, metric=lambda: self.pick(METRICS), skip=self.count, min_score=self.number, exact=self.flag, check=self.flag,
                                projection=self.projection, effort=lambda: self.pick(["fast", "thorough", 1, 100, 1.0000001, self.number()]))}

    def text(self):
        return " ".join(self.several(lambda: self.pick(["", "", "-", '"', '-"']) + self.string() + self.pick(["", "", "*", '"']), 4, 0))

    def text_search(self):
        return {"text": self.text(), **self.optional(0.3, limit=self.count, filters=self.filter, highlight=self.flag),
                **self.optional(0.1, skip=self.count, match=lambda: "all", projection=self.projection)}

    def hybrid_search(self):
        return {**self.text_search(), "vector": self.vector(), **self.optional(0.5, field=lambda: "e"),
                **self.optional(0.1, candidates=self.count, rank_constant=self.count, weights=lambda: {"text": self.number()})}

    def search_pipeline(self):
        name, make = self.pick([("$textSearch", self.text_search), ("$vectorSearch", self.search), ("$hybridSearch", self.hybrid_search)])
        return {"pipeline": [{name: make()}, *self.pipeline()]}

    def operation(self):
        kind = self.pick(["create", "put", "update", "delete"])
        content = {"updates": self.update()} if kind == "update" else {} if kind == "delete" else {"data": self.document()}
        return {"op": kind, "key": self.key(), **content, **self.optional(0.1, if_match=self.count, upsert=self.flag, filters=self.filter, collection=lambda: "two")}

    def by_filter(self):
        result = {"filters": self.filter(), **self.optional(0.1, hint=self.hint, start_after=self.key, any_order=self.flag)}
        if self.chance(0.3):
            return {**result, "many": True}
        return {**result, **self.optional(0.3, sort=self.sort, projection=self.projection), "return": self.pick(["count", "before", "after"])}

    def index(self):
        name = {"name": f"i{self.rng.randrange(10)}"}
        if self.chance(0.2):
            options = self.optional(0.5, metric=lambda: self.pick(METRICS), precision=lambda: self.pick(["binary", "int4", "int8", "float32"]))
            return {**name, "keys": self.pick(["e", "vector", self.path()]), "vector": {"dimensions": self.pick([DIMENSIONS, self.count()]), **options}}
        expiry = self.optional(0.15, expire_after=lambda: self.pick([0, 3_155_760_000, self.count()]))
        return {**name, "keys": self.sort(), **expiry, **self.optional(0.2, unique=self.flag, sparse=self.flag, filters=self.filter, wait=self.flag)}

    def token(self, field: str):
        """The last one that the node issued, at times with a byte changed or cut off."""
        token = self.issued[field]
        place = self.rng.randint(0, len(token))
        return token if self.chance(0.7) else token[:place] + self.pick([b"", b"\0", b"\x7f", b"\xff"]) + token[place + 1:]

    def channel_batch(self):
        items = self.one_of(lambda: {"operations": self.several(self.operation, 4, 0)}, lambda: {"documents": self.several(self.new_document, 4, 0)})
        return {"collection": "one", "name": "c", "owner": self.issued["owner"], "sequence": self.issued["sequence"] + 1, "source_offset": self.string(), **items,
                **self.optional(0.8, dead_letters=lambda: self.pick(["dead", "dead", "one", "two"])),
                **self.optional(0.15, record_sizes=lambda: self.several(lambda: self.pick([1, 1, 2, self.count()])),
                                rejected=lambda: self.several(lambda: {"record": self.value(), "error": self.string()})),
                **self.optional(0.05, owner=self.count, sequence=self.count)}

    def consumer(self):
        return {"name": self.pick("ab"), **self.optional(0.5, resume_after=lambda: self.token("resume_token"))}

    def subscription(self):
        events = {self.pick(["fullDocument.", "fullDocumentBeforeChange.", "updateDescription.updatedFields."]) + self.path(): self.condition()}
        return {"collection": self.pick(["one", "one", "two"]), **self.optional(0.5, filters=self.filter, projection=self.projection),
                **self.optional(0.2, live=self.flag, event_filters=lambda: events, before_images=self.flag, heartbeat_ms=self.count,
                                operations=lambda: self.several(lambda: self.pick(CHANGE_TYPES)), resume_after=lambda: self.token("resume_token"))}

    def request(self) -> tuple[str, dict]:
        upsert = self.optional(0.4, upsert=self.flag)
        revision = self.optional(0.1, if_match=self.count)
        # The weight of each type, whether it may go to the large collection, and its fields.
        kinds = [
            (20, "QUERY", True, self.query), (5, "EXPLAIN", True, lambda: self.one_of(self.query, self.search, self.text_search, self.hybrid_search)),
            (4, "TEXT_SEARCH", False, self.text_search), (3, "HYBRID_SEARCH", False, self.hybrid_search), (3, "AGGREGATE", False, self.search_pipeline),
            (1, "QUERY_TOON", False, self.query), (0.2, "EXPORT_TOON", False, dict), (10, "VECTOR_SEARCH", True, self.search),
            (6, "COUNT", True, lambda: {"filters": self.filter(), **self.optional(0.7, hint=self.hint)}),
            (5, "DISTINCT", True, lambda: {"field": self.path(), **self.optional(0.4, filters=self.filter, limit=self.count, hint=self.hint)}),
            (25, "AGGREGATE", False, lambda: {"pipeline": self.pipeline(), **self.optional(
                0.1, hint=self.hint, stream=self.flag, batch_size=self.count, any_order=self.flag)}),
            (1, "READ", True, lambda: {"key": self.key()}), (1, "MULTI_READ", True, lambda: {"keys": self.several(self.key, 5, 0)}),
            (4, "CREATE", True, lambda: {"data": self.new_document()}), (1, "DELETE", True, lambda: {"key": self.key(), **revision}),
            (10, "UPDATE", True, lambda: {"key": self.key(), "updates": self.update(), **upsert, **revision}),
            (6, "UPDATE_BY_FILTER", False, lambda: {**self.by_filter(), **upsert, **self.pick([{"updates": self.update()}] * 4 + [{"data": self.document()}])}),
            (0.7, "DELETE_BY_FILTER", False, self.by_filter),
            (4, "BATCH_WRITE", True, lambda: {**self.optional(0.6, atomic=self.flag, ordered=self.flag), **self.one_of(
                lambda: {"operations": self.several(self.operation, 5, 0)}, lambda: {"documents": self.several(self.new_document, 5, 0), **upsert})}),
            (0.1, "IMPORT_TOON", False, lambda: {"toon_data": f"documents[{self.pick([1, 1, self.count()])}]{{a,b}}:\n  {self.number()},x", "replace": self.flag()}),
            (3, "CREATE_INDEX", False, self.index), (1.5, "DROP_INDEX", False, lambda: {"name": self.hint()}), (0.3, "LIST_INDEXES", True, dict),
            (0.2, "CREATE_COLLECTION", False, lambda: self.optional(0.8, dimensions=self.count)), (0.05, "DROP_COLLECTION", False, dict),
            (0.2, "COLLECTION_STATS", False, dict), (0.1, "BUILD_HNSW_INDEX", False, dict), (0.05, "GET_DATABASE_STATS", False, dict),
            (0.3, "SPLIT_POINTS", False, lambda: {"count": self.count()}),
            (0.5, "MATERIALIZE", False, lambda: {"pipeline": [*self.pipeline(), self.pick([{"$out": "made"}, {"$merge": {"into": "made", **self.optional(
                0.4, on=self.path, whenMatched=lambda: self.pick(["replace", "keepExisting", "fail", self.pipeline()]))}}])]}),
            (0.1, "RENAME_COLLECTION", False, lambda: {"to": self.pick(["one", "two", "three"]), **self.optional(0.5, drop_target=self.flag)}),
            (0.3, "ALTER_COLLECTION", False, lambda: {"validator": self.pick([{}, {"$jsonSchema": {"properties": {"a": {
                self.pick(["enum", "minimum", "multipleOf", "maxLength", "pattern", "items", "required", "bsonType"]): self.value()}}}}])}),
            (0.3, "ALTER_INDEX", False, lambda: {"name": self.hint(), "expire_after": self.count()}), (0.1, "DESCRIBE_COLLECTION", False, dict),
            (0.1, "LIST_COLLECTIONS", False, dict), (0.1, "DROP_DATABASE", False, lambda: {"database": "other"}),
            (0.5, "OPEN_CHANNEL", False, lambda: {"collection": "one", "name": "c"}), (4, "CHANNEL_WRITE", False, self.channel_batch),
            (0.05, "DROP_CHANNEL", False, lambda: {"name": "c"}), (0.2, "LIST_CHANNELS", False, lambda: self.optional(0.5, limit=self.count)),
            (0.4, "CREATE_CONSUMER", False, lambda: {**self.consumer(), **self.optional(0.3, live=self.flag)}),
            (0.4, "ADVANCE_CONSUMER", False, lambda: {**self.consumer(), **self.optional(0.5, to_end=self.flag)}),
            (0.2, "DROP_CONSUMER", False, lambda: {"name": self.pick("ab")}), (0.2, "LIST_CONSUMERS", False, dict),
            (0.5, "LEASE_SNAPSHOT", False, lambda: self.optional(0.5, snapshot=lambda: self.token("snapshot"), name=self.string, lease_ms=self.count)),
            (0.2, "ALTER_DATABASE", False, lambda: {"database": "other", "limits": self.optional(
                0.3, max_stored_bytes=self.count, max_connections=self.count, max_streams=self.count, max_request_ms=self.count)}),
            (0.2, "RENAME_DATABASE", False, lambda: {**dict(zip(["database", "to"], self.rng.sample(["other", "third"], 2), strict=True)),
                                                     **self.optional(0.3, swap=self.flag, move_grants=self.flag)}),
        ]
        _, name, may_be_large, make = self.rng.choices(kinds, [kind[0] for kind in kinds])[0]
        large = 0.5 if name == "VECTOR_SEARCH" else 0.03 * may_be_large
        payload = {"collection": "large" if self.chance(large) else self.pick(["one", "one", "two"]), **make()}
        if name.endswith(("_DATABASE", "_CONSUMER", "_CONSUMERS", "_SNAPSHOT")):
            del payload["collection"]
        payload |= self.optional(0.02, database=lambda: "other", timeout_ms=self.count, max_staleness_ms=self.count, wtimeout_ms=self.count,
                                 w=lambda: self.pick(["majority", self.count()]), read_concern=lambda: self.pick(["committed", "linearizable"]),
                                 op_id=lambda: self.rng.randbytes(16) + self.pick([b"\0", b"\xff"]) * 8)
        if self.chance(0.01):
            # A position in the future is waited for, so this wait is short.
            payload |= {"after": [self.pick([0, 1, self.integer()]), self.integer()], "wait_ms": 1}
        if self.chance(0.03):
            payload[self.pick([field for field in payload if field not in ("wait_ms", "collection")] or ["limit"])] = self.value()
        return name, payload
