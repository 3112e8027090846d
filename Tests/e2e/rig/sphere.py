"""Spherical trigonometry for tests, by other formulas than the node's. Positions are [longitude, latitude]; angles are radians."""
import random
from math import asin, atan2, cos, degrees, pi, radians, sin, sqrt

EARTH_RADIUS = 6_378_100


def point(position: list) -> dict:
    return {"type": "Point", "coordinates": list(position)}


def distance(first: list, second: list) -> float:
    """By the haversine formula."""
    x1, y1, x2, y2 = map(radians, (*first, *second))
    return 2 * asin(min(1, sqrt(sin((y2 - y1) / 2) ** 2 + cos(y1) * cos(y2) * sin((x2 - x1) / 2) ** 2)))


def bearing(start: list, end: list) -> float:
    x1, y1, x2, y2 = map(radians, (*start, *end))
    return atan2(sin(x2 - x1) * cos(y2), cos(y1) * sin(y2) - sin(y1) * cos(y2) * cos(x2 - x1))


def destination(start: list, course: float, angle: float) -> list[float]:
    """From a pole, the course is relative to the meridian of `start`."""
    y = radians(start[1])
    forward, east, up = cos(y) * cos(angle) - sin(y) * sin(angle) * cos(course), sin(angle) * sin(course), sin(y) * cos(angle) + cos(y) * sin(angle) * cos(course)
    return [(start[0] + degrees(atan2(east, forward)) + 180) % 360 - 180, degrees(atan2(up, sqrt(forward**2 + east**2)))]


def around(rng: random.Random, centre: list, radius: float) -> list[float]:
    return destination(centre, rng.uniform(0, 2 * pi), radius * sqrt(rng.random()))


def distance_to_edge(position: list, start: list, end: list) -> float:
    angle, turn = distance(start, position), bearing(start, position) - bearing(start, end)
    if 0 <= atan2(sin(angle) * cos(turn), cos(angle)) <= distance(start, end):
        return abs(asin(sin(angle) * sin(turn)))
    return min(angle, distance(end, position))
