"""Joins, windows, automatic buckets, geospatial queries and writing pipelines, beside MongoDB in
one run.

Each pipeline ends in one row of totals, so the client plays no part, and both servers must return
the same row. Figures are medians.
"""

import random

import options
from options import Option
from report import divide, figure, table
from runner import Bench, timed
from systems import Mongo, Nexa
from systems.server import settle

MEBIBYTES = 2048
OPTIONS = [Option("--documents", 200_000, "orders; there is a customer for ten", quick=2000), options.runs(), options.MONGOD]


def collections(count: int) -> dict[str, list[dict]]:
    """Customers form a tree by `referrer`. Orders have an index on `customer`, and places one on
    `loc`."""
    rng = random.Random(count)
    customers: list[dict] = [{"_id": f"c{n:07}", "referrer": f"c{(n - 1) // 4:07}", "city": f"city {n % 50}"} for n in range(max(1, count // 10))]
    return {"customers": customers, "orders": [
        {"_id": f"o{n:08}", "customer": rng.choice(customers)["_id"], "at": at, "cents": rng.randrange(10_000), "budget": 5_000, "note": "x" * 100}
        for n, at in enumerate(rng.sample(range(count), count))], "places": [
        {"_id": f"p{n:08}", "n": n, "loc": {"type": "Point", "coordinates": [rng.uniform(10, 15), rng.uniform(40, 45)]}} for n in range(count)]}


def total(expression: object) -> dict:
    return {"$group": {"_id": 0, "rows": {"$sum": 1}, "sum": {"$sum": expression}}}


def window(function: dict, **more: str) -> list[dict]:
    return [{"$setWindowFields": {**more, "sortBy": {"at": 1}, "output": {"v": function}}}, total("$v")]


PIPELINES: dict[str, tuple[str, list[dict]]] = {
    "$match with $expr": ("orders", [{"$match": {"$expr": {"$gt": ["$cents", "$budget"]}}}, total("$cents")]),
    "$lookup: the latest 3 orders of each customer": ("customers", [{"$lookup": {"from": "orders", "let": {"c": "$_id"}, "as": "v", "pipeline": [
        {"$match": {"$expr": {"$eq": ["$customer", "$$c"]}}}, {"$sort": {"at": -1}}, {"$limit": 3}]}}, total({"$sum": "$v.cents"})]),
    "$graphLookup: all ancestors": ("customers", [{"$graphLookup": {
        "from": "customers", "startWith": "$referrer", "connectFromField": "referrer", "connectToField": "_id", "as": "v"}}, total({"$size": "$v"})]),
    "$unionWith": ("orders", [{"$unionWith": "orders"}, total("$cents")]),
    "$bucketAuto: 20 buckets": ("orders", [{"$bucketAuto": {"groupBy": "$cents", "buckets": 20}}, total("$_id.min")]),
    "$setWindowFields: running sums": ("orders", window({"$sum": "$cents", "window": {"documents": ["unbounded", 0]}}, partitionBy="$customer")),
    "$setWindowFields: moving maximum": ("orders", window({"$max": "$cents", "window": {"range": [-100, 0]}})),
    "$geoNear: the nearest 100": ("places", [
        {"$geoNear": {"near": {"type": "Point", "coordinates": [12.5, 41.9]}, "distanceField": "metres"}}, {"$limit": 100}, total("$n")]),
    "$geoWithin: a polygon with 2 % of the points": ("places", [{"$match": {"loc": {"$geoWithin": {"$geometry": {
        "type": "Polygon", "coordinates": [[[12, 42], [13, 42], [12.5, 43], [12, 42]]]}}}}}, total("$n")]),
    "$out": ("orders", [{"$out": "copy"}]),
    "$merge: updates": ("orders", [{"$project": {"seen": {"$add": ["$at", "$$NOW"]}}}, {"$merge": "copy"}]),
}


def run(bench: Bench) -> None:
    servers = [Nexa(bench, mebibytes=MEBIBYTES)]
    if mongod := Mongo.find(bench):
        servers.append(Mongo(bench, program=mongod, mebibytes=MEBIBYTES))
    for server in servers:
        for name, documents in collections(bench.options.documents).items():
            server.insert(name, documents)
        server.create_index("orders", {"customer": 1})
        server.create_index("places", {"loc": "2dsphere"})
    for name, (collection, stages) in PIPELINES.items():
        totals = []
        for server in servers:
            settle(servers)
            for _ in range(bench.options.runs):
                seconds, rows = timed(server.aggregate, collection, stages)
                bench.keep(pipeline=name, peer=server.name, milliseconds=1000 * seconds)
            totals.append(server.aggregate("copy", [total("$cents")]) if stages[-1].keys() & {"$out", "$merge"} else rows)
        if totals[0] != totals[-1]:
            raise OSError(f"{name}: NexaDB returns {totals[0]}, MongoDB {totals[-1]}")
    bench.write(table(["pipeline", "NexaDB, ms", "MongoDB, ms", "ratio"], (
        [name, *(runs.each([peer], "milliseconds", ",.1f") for peer in ("NexaDB", "MongoDB")),
         figure(divide(1, runs.against("MongoDB", "milliseconds")), ".1f")] for (name,), runs in bench.results.groups("pipeline").items())))
