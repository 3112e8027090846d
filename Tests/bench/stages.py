#!/usr/bin/env python3
"""Joins, windows, automatic buckets, geospatial queries and writing pipelines, beside MongoDB in one run.

Each pipeline ends in one row of totals, so the client plays no part, and both servers must return
the same row. Figures are medians.
"""
import argparse
import contextlib
import pathlib
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

import compare
import mongo_wire
import peers
import shop_servers
from shop_servers import wire

MEBIBYTES: int = 2048


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nexadb", type=compare.executable, default=str(compare.ROOT / ".build/release/nexadb"))
    parser.add_argument("--mongod", type=compare.executable, help="by default conda-forge's release build")
    parser.add_argument("--documents", type=compare.positive, default=200_000, help="orders; there is a customer for ten (200000)")
    parser.add_argument("--runs", type=compare.positive, default=3, help="of each pipeline (3)")
    parser.add_argument("--output", type=pathlib.Path, default=compare.ROOT / ".bench", help="for scratch data; on a real disk")
    return parser.parse_args()


def collections(count: int) -> dict[str, list[dict]]:
    """Customers form a tree by `referrer`. Orders have an index on `customer`, and places one on `loc`."""
    rng: random.Random = random.Random(count)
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


def median_seconds(run: Callable[[str, list[dict]], list], collection: str, stages: list[dict], runs: int) -> tuple[float, list]:
    seconds: list[float] = []
    for _ in range(runs):
        start: float = time.monotonic()
        rows: list = run(collection, stages)
        seconds.append(time.monotonic() - start)
    return statistics.median(seconds), rows or run("copy", [total("$cents")])


def main() -> None:
    options: argparse.Namespace = arguments()
    options.output.mkdir(parents=True, exist_ok=True)
    program: str = options.mongod or peers.from_conda(peers.prefix("release-mongod", options.output), "mongod", [peers.PACKAGES["release-mongod"]], True) \
        or sys.exit("no MongoDB: name it with --mongod, or install micromamba")
    with contextlib.ExitStack() as cleanup:
        scratch: pathlib.Path = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(dir=options.output)))
        node: shop_servers.Node = shop_servers.Node(options.nexadb, scratch / "nexadb", MEBIBYTES)
        cleanup.callback(node.stop)
        mongo: shop_servers.Mongo = shop_servers.Mongo(program, scratch / "mongodb", MEBIBYTES)
        cleanup.callback(mongo.stop)
        print(peers.version(program), *mongo.prepare_debug_build(), sep="\n")

        def command(**fields: object) -> dict:
            return mongo_wire.run(mongo.port, fields, "shop", shop_servers.TIMEOUT)

        def on_nexadb(collection: str, stages: list[dict]) -> list:
            if stages[-1].keys() & {"$out", "$merge"}:
                node.call(wire.MATERIALIZE, collection=collection, pipeline=stages)
                return []
            return list(node.call(wire.AGGREGATE, collection=collection, pipeline=stages))

        def on_mongodb(collection: str, stages: list[dict]) -> list:
            return command(aggregate=collection, pipeline=stages, cursor={})["cursor"]["firstBatch"]

        for name, documents in collections(options.documents).items():
            for start in range(0, len(documents), 5_000):
                node.call(wire.BATCH_WRITE, collection=name, documents=documents[start:start + 5_000])
                command(insert=name, documents=documents[start:start + 5_000])
        node.call(wire.CREATE_INDEX, collection="orders", keys="customer")
        command(createIndexes="orders", indexes=[{"key": {"customer": 1}, "name": "customer"}])
        node.call(wire.CREATE_INDEX, collection="places", keys={"loc": "2dsphere"})
        command(createIndexes="places", indexes=[{"key": {"loc": "2dsphere"}, "name": "loc"}])
        for name, (collection, stages) in PIPELINES.items():
            results: list[tuple[float, list]] = []
            for run in (on_nexadb, on_mongodb):
                peers.settle([node, mongo])
                results.append(median_seconds(run, collection, stages, options.runs))
            (ours, rows), (theirs, expected) = results
            if rows != expected:
                sys.exit(f"{name}: NexaDB returns {rows}, MongoDB {expected}")
            print(f"{name:46} {ours * 1000:9,.1f} ms, MongoDB {theirs * 1000:9,.1f} ms: {theirs / ours:5.1f} times", flush=True)


if __name__ == "__main__":
    main()
