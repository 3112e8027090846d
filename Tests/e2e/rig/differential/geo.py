"""Geospatial conditions, `$geoNear` and `2dsphere` indexes, valid and invalid.

Each collection is a cloud of points around one place, often a pole or the antimeridian, and is
between a few hundred metres and the whole earth wide. No two documents are equally far from the
centre of a `$near`, because MongoDB leaves the order of ties open.
"""
import random
from math import degrees, pi

from .. import sphere
from ..sphere import EARTH_RADIUS, point
from . import Case, Exemption, Group, compare
from .compare import entries, walk
from .queries import find, keyed

SAMPLE = 550
INDEX = {"keys": {"loc": "2dsphere"}}
NEAR = {"$near", "$nearSphere", "$geoNear"}


def within(**shape) -> dict:
    return {"$geoWithin": {f"${name}": value for name, value in shape.items()}}


def polygon(*rings: list) -> dict:
    return {"type": "Polygon", "coordinates": [[*ring, ring[0]] for ring in rings]}


SQUARE = [[-1, -1], [9, -1], [9, 9], [-1, 9]]
ORIGIN = {"$geometry": point([0, 0])}
ROW = keyed(*({"loc": point([n, n / 2]), "k": -n} for n in range(4)), {})
INVALID = [
    {"$near": 1}, {"$near": [0, 0]}, {"$near": {"$geometry": [0, 0]}}, {"$near": {"$geometry": point([181, 0])}}, {"$near": {"$maxDistance": 1}},
    {"$near": {"$geometry": polygon(SQUARE)}}, {"$near": {**ORIGIN, "$x": 1}}, {"$maxDistance": 1}, {"$not": {"$near": ORIGIN}},
    {"$elemMatch": {"$near": ORIGIN}}, {"$nearSphere": [0, 91]},
    *({"$near": {**ORIGIN, name: value}} for name in ("$minDistance", "$maxDistance") for value in (-1, "1", float("nan"), float("inf"))),
    {"$geoWithin": {}}, {"$geoWithin": 1}, {"$geoWithin": polygon(SQUARE)}, within(box=[[0, 0], [1, 1]], center=[[0, 0], 1]), within(box=[[0, 0]]),
    within(box=[[0, "a"], [1, 1]]), within(center=[[0, 0], -1]), within(centerSphere=[[200, 0], 1]), within(centerSphere=[[0, 0]]),
    within(polygon=[[0, 0], [1, 1]]), {"$geoIntersects": {"$box": [[0, 0], [1, 1]]}},
    *(within(geometry=each) for each in (
        point([0, 0]), polygon(), {"type": "Polygon", "coordinates": [SQUARE]}, {"type": "Polygon", "coordinates": SQUARE}, {"type": "Circle"},
        {"type": "MultiPolygon", "coordinates": []}, polygon([[0, 0], [1, 1]]), polygon([[0, 0], [1, 1], [1, 0], [0, 1]]),
        polygon([[0, 0], [1, 91], [2, 0]]), polygon([[0, 0], [9, 0], [9, 9], [0, 0], [-9, 0], [-9, -9]]), polygon(SQUARE, SQUARE),
        polygon(SQUARE, [[10, 10], [11, 12], [12, 11]]), polygon([[1, 1], [1, 2], [2, 1]], SQUARE), polygon(SQUARE, [[1, 1], [1, 20], [2, 1]]),
        polygon(SQUARE, [[1, 1], [1, 8], [8, 1]], [[2, 2], [2, 3], [3, 2]])))]
STORED = [
    [1, 2], [1, 2, "a"], [1], [], {}, None, 5, "s", True, {"x": 1, "y": 2}, {"x": 1}, point([1, 2]), point([1, 2, 3]), {"coordinates": [1, 2]},
    {"type": "point", "coordinates": [1, 2]}, {"type": "Point"}, {"name": "a", "coordinates": [1, 2], "type": "Point"}, point([200, 2]), [200, 2],
    [1, 100], [float("nan"), 2], ["a", "b"], [[[1, 2]]], [point([1, 2]), 5], {"a": [1, 2]}]
ODD = keyed(*({"loc": each} for each in STORED))
ENDS = keyed(*({"loc": each} for each in ([180, 5], [-180, 6], [0, 90], [33, -90], [179.5, 0], [-179.5, 1], [0, 0], [100, 85])))
LINE = keyed({"loc": {"type": "LineString", "coordinates": [[1, 1], [2, 2]]}})
FIXED = [
    *(Case(ROW, find(filter={"loc": each}), [INDEX]) for each in INVALID),
    *(Case(ROW, find(filter={name: [{"loc": {"$near": ORIGIN}}, {"k": -1}]}), [INDEX]) for name in ("$and", "$or", "$nor")),
    Case(ROW, find(filter={"$and": [{"loc": {"$near": ORIGIN}}] * 2}), [INDEX]),
    Case(ROW, find(filter={"loc": {"$near": {**ORIGIN, "$maxDistance": 0}}}), [INDEX]),
    Case(ROW, find(filter={"loc": {"$near": ORIGIN}})),
    Case(ROW, find(filter={"loc": {"$near": ORIGIN, "$maxDistance": 200_000}}), [INDEX]),
    Case(ROW, find(filter={"loc": {**within(box=[[0, 0], [1, 1]]), "$exists": True}}), [INDEX]),
    Case(ROW, {"op": "aggregate", "pipeline": [{"$match": {"loc": {"$near": ORIGIN}}}]}, [INDEX]),
    *(Case(ROW, {"op": "aggregate", "pipeline": [*before, {"$geoNear": {"near": point([0, 0]), "key": "loc", **more}}]}, [INDEX]) for before, more in (
        ([], {}), ([], {"distanceField": "k.d"}), ([], {"distanceField": "loc.d", "includeLocs": "k"}), ([{"$limit": 1}], {}), ([], {"limit": 1}),
        ([], {"near": [0, 0]}), ([], {"distanceMultiplier": -1}), ([], {"maxDistance": "1"}), ([], {"query": {"loc": {"$near": ORIGIN}}}))),
    *(Case(ROW, find(filter={"loc": each}), [INDEX]) for each in (
        within(box=[[2, 1], [0, 0]]), within(center=[[0, 0.5], 1]), within(polygon=[[0, 0], [2, 1], [2, 5]]), within(centerSphere=[[0, 0], 7]),
        within(geometry=polygon([[0, 0], [1, 0.5], [0, 5]])), within(geometry=polygon([[0, 0], [0, -9], [9, -9], [9, 0]])),
        within(geometry=polygon(SQUARE, [[-1, -1], [0.5, 2], [2, 0.1]])))),
    *(Case(ODD, find(filter={"loc": each})) for each in (within(geometry=polygon(SQUARE)), within(box=[[0, 0], [300, 300]]), within(centerSphere=[[0, 0], 3]))),
    *(Case(ODD, {"op": "insert", "indexes": [{"keys": keys}]}) for keys in ({"loc": "2dsphere"}, {"k": -1, "loc": "2dsphere"})),
    *(Case(keyed({"loc": each}), {"op": "createIndex", "indexes": [INDEX]}) for each in ([1, 2], [1, 100], "s", None)),
    *(Case(ENDS, find(filter={"loc": each}), [INDEX]) for each in (
        within(geometry=polygon([[170, -9], [-170, -9], [-170, 9], [170, 9]])), within(geometry=polygon([[0, 80], [120, 80], [-120, 80]])),
        within(geometry=polygon([[90, 60], [0, 90], [110, 60]])), within(geometry=polygon([[0, -5], [120, -5], [-120, -5]])),
        within(box=[[179, 0], [180, 9]]), {"$near": {"$geometry": point([-180, 4])}})),
    Case(LINE, find(filter={"loc": within(geometry=polygon(SQUARE))})),
    Case(LINE, {"op": "insert", "indexes": [INDEX]}),
    Case(keyed({"loc": [[1, 2], [3, 4]]}), {"op": "insert", "indexes": [INDEX]}),
    *(Case(ROW, {"op": "createIndex", "indexes": [each]}) for each in (
        {"keys": {"m": "2d"}}, {"keys": {"loc": "2dsphere", "m": "2dsphere"}}, {"keys": {"loc": "2dsphere"}, "unique": True})),
]


class Cloud:
    def __init__(self, rng: random.Random):
        self.rng = rng
        anywhere = [rng.uniform(-180, 180), rng.uniform(-90, 90)]
        self.centre = rng.choice([anywhere, anywhere, [180, anywhere[1]], [anywhere[0], rng.choice([90, -90, 89.9])], [0, 0]])
        self.radius = rng.choice([1e-4, 1e-2, 0.1, 0.7, 1.5, pi])
        self.path = rng.choice(["loc", "loc", "loc", "stops.loc"])
        self.is_indexed = rng.random() < 0.85
        self.positions: list[list] = []

    def position(self, share: float = 1) -> list[float]:
        """With few digits, so that the recorded sample is small."""
        return [round(each, 6 if self.radius < 0.1 else 3) for each in sphere.around(self.rng, self.centre, self.radius * share)]

    def stored(self):
        self.positions.append(position := self.position())
        return self.rng.choice([point(position), point(position), position, {"lon": position[0], "lat": position[1]}])

    def document(self, number: int) -> dict:
        rng, made = self.rng, {"_id": f"{number:03}", "k": self.rng.randrange(3)}
        if number and rng.random() < 0.1:
            return made | rng.choice([{}, {"loc": None}, {"stops": []}])
        if self.path != "loc":
            return made | {"stops": [{"loc": self.stored(), "n": n} for n in range(rng.randint(1, 3))]}
        return made | {"loc": self.stored() if self.is_indexed or rng.random() < 0.5 else [self.stored(), self.stored()]}

    def ring(self, centre: list, radius: float) -> list[list]:
        """Star-shaped around the centre, and in either direction."""
        rng, count = self.rng, self.rng.choice([3, 4, 5, 9])
        ring = [sphere.destination(centre, 2 * pi * (n + rng.uniform(0, 0.45)) / count, radius * rng.uniform(0.4, 1)) for n in range(count)]
        ring = [[round(each, 6 if radius < 0.1 else 3) for each in position] for position in ring]
        if rng.random() < 0.08:
            rng.shuffle(ring)
        return ring[::rng.choice([1, -1])]

    def polygon(self) -> dict:
        centre, radius = self.position(0.7), self.radius * self.rng.uniform(0.3, 0.95)
        holes = [self.ring(centre, radius * 0.35)] if self.rng.random() < 0.3 else []
        return polygon(self.ring(centre, radius), *holes)

    def region(self) -> dict:
        rng, size = self.rng, round(self.radius * self.rng.random(), 7)
        geometry = self.polygon() if rng.random() < 0.75 else {"type": "MultiPolygon", "coordinates": [self.polygon()["coordinates"] for _ in range(2)]}
        return rng.choice([
            within(geometry=geometry), within(geometry=geometry), within(geometry=geometry), {"$geoIntersects": {"$geometry": geometry}},
            within(centerSphere=[self.position(), size]), within(centerSphere=[self.position(), size]),
            within(box=[self.position(), rng.choice(self.positions)]), within(center=[self.position(), round(degrees(size), 5)]),
            within(polygon=[self.position() for _ in range(rng.randint(3, 5))]), {"$geoIntersects": {"$geometry": point(rng.choice(self.positions))}}])

    def other(self) -> dict:
        return self.rng.choice([{}, {}, {"k": 1}, {"k": {"$in": [0, 2]}}, {"k": {"$gt": 0}}, {"_id": {"$gt": "005"}}])

    def regions(self) -> dict:
        one, two = {self.path: self.region()}, {self.path: self.region()}
        element = {"stops": {"$elemMatch": {"loc": one[self.path], "n": {"$lt": 2}}}} if self.path != "loc" else one
        return self.other() | self.rng.choice([one, one, one, one, element, {"$or": [one, two]}, {"$and": [one, two]}, {self.path: {"$not": one[self.path]}}])

    def distances(self, prefix: str, scale: float) -> dict:
        return {f"{prefix}{name}Distance": float(f"{self.radius * scale * self.rng.uniform(*span):.5g}")
                for name, span in (("min", (0, 0.6)), ("max", (0.2, 1))) if self.rng.random() < 0.4}

    def near(self) -> dict:
        """The centre has all its digits, which rules out ties."""
        rng, centre = self.rng, sphere.around(self.rng, self.centre, self.radius)
        if rng.random() < 0.2:
            return {self.path: {"$nearSphere": centre, **self.distances("$", 1)}} | self.other()
        return {self.path: {rng.choice(["$near", "$nearSphere"]): {"$geometry": point(centre), **self.distances("$", EARTH_RADIUS)}}} | self.other()

    def geo_near(self) -> dict:
        rng, centre = self.rng, sphere.around(self.rng, self.centre, self.radius)
        where = {"near": point(centre), **self.distances("", EARTH_RADIUS)} if rng.random() < 0.7 else {"near": centre, "spherical": True, **self.distances("", 1)}
        more = rng.choice([{}, {"distanceMultiplier": 0.001}, {"includeLocs": "at"}, {"query": self.other()}, {"query": {self.path: self.region()}}])
        return {"$geoNear": {**where, "key": self.path, "distanceField": "d", **more}}

    def operation(self) -> dict:
        rng, keys = self.rng, {"projection": {"_id": 1}}
        near = self.is_indexed and rng.random() < 0.45
        condition = self.near() if near else self.regions()
        roll = rng.random()
        if roll < 0.6:
            return find(filter=condition, **keys, **(rng.choice([{}, {"limit": rng.randint(1, 9)}, {"skip": 2, "limit": 3}]) if near else {}))
        if roll < 0.7:
            return find(filter=condition, **keys, sort={"k": -1})
        if roll < 0.8:
            return rng.choice([{"op": "count"}, {"op": "distinct", "field": "k"}]) | {"filter": condition}
        if roll < 0.98:
            first = [self.geo_near(), {"$limit": rng.choice([3, 6])}] if near else [*rng.choice([[], [{"$set": {"n": 1}}]]), {"$match": condition}]
            return {"op": "aggregate", "pipeline": [*first, {"$project": {"d": 1, "at": 1}}]}
        change = rng.choice([{"op": "delete"}, {"op": "update", "update": {"$inc": {"k": 1}}}])
        return change | {"filter": condition} | ({"return": "before", **keys} if near else {"many": True})


def group(rng: random.Random) -> Group:
    cloud = Cloud(rng)
    documents = [cloud.document(number) for number in range(rng.choice([12, 12, 30, 90]))]
    geo = {cloud.path: "2dsphere"}
    indexes = [{"keys": geo}, rng.choice([{"keys": {"k": rng.choice([1, -1]), **geo}}, {"keys": {**geo, "k": 1}}, {"keys": geo, "filters": {"k": 1}}])]
    return Group(documents, [cloud.operation() for _ in range(50)], indexes if cloud.is_indexed else [])


def ordered(operation: dict) -> bool:
    return operation["op"] != "distinct" and bool(operation.get("sort") or compare.operators(operation) & NEAR)


def normalize(case: Case, outcome: dict) -> dict:
    """The last digits of a distance depend on the C library."""
    if "$geoNear" not in compare.operators(case.operation):
        return outcome
    return compare.mapped(outcome, lambda each: float(f"{each:.6g}") if isinstance(each, float) else each)


# Exemptions

def is_on_boundary(document: dict, operation: dict) -> bool:
    """Within 3 cm."""
    positions = [list(each.values()) if isinstance(each, dict) else each for each in walk(document) if isinstance(each, dict | list)]
    positions = [each for each in positions if len(each) == 2 and all(isinstance(number, int | float) for number in each)]
    gaps = []
    for name, operand in entries(operation):
        if name == "$centerSphere":
            gaps += [abs(sphere.distance(each, operand[0]) - operand[1]) for each in positions]
        elif name == "$geometry" and operand["type"] != "Point":
            rings = operand["coordinates"] if operand["type"] == "Polygon" else [ring for part in operand["coordinates"] for ring in part]
            gaps += [sphere.distance_to_edge(each, *ring[at:at + 2]) for ring in rings for at in range(len(ring) - 1) for each in positions]
    return any(gap * EARTH_RADIUS < 0.03 for gap in gaps)


def differs_on_boundary(case: Case, mongodb: dict, nexadb: dict) -> bool:
    if "error" in mongodb or "error" in nexadb:
        return False
    keys = {each["_id"] for each in case.documents if is_on_boundary(each, case.operation)}
    if case.operation["op"] != "find":
        return bool(keys)
    return compare.unordered([row for row in mongodb["result"] if row["_id"] not in keys]) == compare.unordered(
        [row for row in nexadb["result"] if row["_id"] not in keys])


def refuses(side: str, *words: str):
    def applies(_: Case, mongodb: dict, nexadb: dict) -> bool:
        refusing, other = (mongodb, nexadb) if side == "mongodb" else (nexadb, mongodb)
        return "error" not in other and any(word in refusing.get("error", "") for word in words)
    return applies


EXEMPTIONS = [
    Exemption("stored lines and polygons", lambda case, _, nexadb: case.documents == LINE and not nexadb.get("result")),
    Exemption("an array of points", lambda case, mongodb, _: case.operation["op"] == "insert" and mongodb == {"result": []}
              and all(isinstance(each["loc"][0], list) for each in case.documents)),
    Exemption("`$near` without an index", lambda case, *outcomes: not case.indexes and refuses("mongodb", "unable to find index")(case, *outcomes)),
    Exemption("operators beside a geospatial one", refuses("mongodb", "extra field", "Extra field")),
    Exemption("kinds of geospatial index", refuses("nexadb", "2d indexes", 'at most one "2dsphere"', "cannot be 'unique'")),
    Exemption("a point on the boundary", differs_on_boundary),
]
