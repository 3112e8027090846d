"""2dsphere indexes, against great-circle distances."""
import math
import random
from collections.abc import Iterator

import wire

from . import Probed

EARTH_RADIUS, COUNT = 6_378_100, 600


def place(number: int) -> dict:
    draw = random.Random(number)
    at = [draw.randrange(-720, 720) / 4, draw.randrange(-320, 320) / 4]
    return {"_id": f"g{number:03}", "kind": number % 3,
            "loc": at if number % 2 else {"type": "Point", "coordinates": at}}


def metres(document: dict, center: list[float]) -> float:
    at = document["loc"] if isinstance(document["loc"], list) else document["loc"]["coordinates"]
    x1, y1, x2, y2 = map(math.radians, [*at, *center])
    half = math.sin((y2 - y1) / 2) ** 2 + math.cos(y1) * math.cos(y2) * math.sin((x2 - x1) / 2) ** 2
    return 2 * EARTH_RADIUS * math.asin(math.sqrt(half))


def fill(store: Probed) -> Iterator[None]:
    places = [place(number) for number in range(COUNT)]
    store.ask(wire.BATCH_WRITE, "places", documents=places[:400])
    store.ask(wire.CREATE_INDEX, "places", name="sphere", keys={"loc": "2dsphere"})
    store.ask(wire.CREATE_INDEX, "places", name="kinds", keys={"kind": 1, "loc": "2dsphere"})
    yield
    store.ask(wire.BATCH_WRITE, "places", documents=places[400:])

    def probe(center: list[float]) -> None:
        nearest = sorted(places, key=lambda one: metres(one, center))
        near = {"$near": {"$geometry": {"type": "Point", "coordinates": center}}}
        circle = {"$geoWithin": {"$centerSphere": [center, 2e6 / EARTH_RADIUS]}}
        for index, query, keys in (
            ("sphere", {"filters": {"loc": near}, "limit": 5}, [one["_id"] for one in nearest[:5]]),
            ("kinds", {"filters": {"kind": 1, "loc": near}, "limit": 5},
             [one["_id"] for one in nearest if one["kind"] == 1][:5]),
            ("sphere", {"filters": {"loc": circle}, "sort": "_id"},
             [one["_id"] for one in places if metres(one, center) <= 2e6]),
        ):
            store.probe_index("places", index, {**query, "hint": index}, keys, COUNT // 5)

    for center in ([12.5, 41.9], [179.9, -17.1], [-60.1, 85.3]):
        probe(center)
    # The later version moves a stored entry, and moves it back so that probes can be repeated.
    home = places[1]["loc"]
    for at in ([12.5, 42.0], home):
        store.probe("update of a point", wire.UPDATE, "places",
                    {"key": "g001", "updates": {"loc": at}}, {"document_id": "g001"})
        places[1]["loc"] = at
        probe(home)
