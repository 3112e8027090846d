"""Random documents, and random filters with the predicates that they mean."""
import random
from collections.abc import Callable
from datetime import UTC, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any

from .keys import Key, key_of
from .model import CASELESS

PAST, FUTURE = datetime(2001, 1, 1, tzinfo=UTC), datetime(2201, 1, 1, tzinfo=UTC)
WORDS = [first + second for first in ("bak", "dol", "fim", "gur", "hex") for second in ("ab", "ok", "ip", "um")]
#: Every document has these.
FIELDS = ("n", "price", "tags", "body", "place", "embedding", "padding", "rank", "owner", "shelf")
WIDTH = 120
Predicate = Callable[[dict], bool]


def reference(number: int) -> dict:
    return {"$ref": "people", "$id": number}


def elements(value: Any) -> list:
    return value if isinstance(value, list) else [value]


def in_any_zone(rng: random.Random, time: datetime) -> str:
    return time.astimezone(timezone(timedelta(hours=rng.choice([-12, -3.5, 0, 5.75, 14])))).isoformat()


def unusual_fields(rng: random.Random) -> dict:
    """For an index whose other entries are small scalars."""
    rank = rng.choice([rng.sample(range(50), 2), None, "low", "long" * 300 + str(rng.randrange(9))])
    return rng.choice([{"rank": rank}, {"rank": rank}, {"owner": [reference(rng.randrange(30)) for _ in range(2)]}])


def valid_document(rng: random.Random, key: Key) -> dict:
    document = {
        "_id": key.id, "n": rng.randrange(40), "price": Decimal(rng.randrange(5000)) / 100, "tags": rng.sample(range(30), rng.randrange(3)),
        "body": " ".join(rng.choices(WORDS, k=rng.randint(1, 3))), "place": [rng.randrange(-179, 180), rng.randrange(-80, 80)],
        "embedding": [float(rng.randrange(100)) for _ in range(8)], "padding": rng.randbytes(20_000 if rng.random() < 0.005 else 20),
        "rank": rng.randrange(50), "owner": reference(rng.randrange(30)), "shelf": rng.randrange(200)}
    if rng.random() < 0.03:
        document |= {f"w{number}": rng.randrange(9) for number in range(WIDTH)}
    return document


def any_fields(rng: random.Random, may_expire: bool = True) -> dict:
    """Some are invalid, duplicate, expired or unusual. Times near the present have a local time on
    its other side."""
    now, hours = datetime.now(UTC), timedelta(hours=5)
    times = [FUTURE, FUTURE, in_any_zone(rng, now + hours)] + [PAST, in_any_zone(rng, now - hours)] * may_expire
    special = {"n": -1, "login": f"{rng.choice(['ann', 'ANN'])}{rng.randrange(30)}", "expires": rng.choice(times)}
    fields = {name: value for name, value in special.items() if rng.random() < (0.08 if name == "n" else 0.3)}
    # An index takes an array in only one of its fields.
    return fields | ({"rank": 7, "owner": reference(7)} | unusual_fields(rng) if rng.random() < 0.1 else {})


def condition(rng: random.Random, key: Key) -> tuple[dict, Predicate, dict]:
    """A filter, its predicate, and the options that lead to its index."""
    n, price, x = rng.randrange(40), Decimal(rng.randrange(50)), rng.randrange(-170, 160) + 0.5

    def ranks(document: dict) -> list[int]:
        return [each for each in elements(document["rank"]) if isinstance(each, int)]
    return rng.choice([
        ({"n": n, "price": {"$gt": price}}, lambda d: d["n"] == n and d["price"] > price, {"hint": "compound"}),
        ({"tags": n}, lambda d: n in d["tags"], {"hint": "multikey"}),
        ({"n": {"$gte": 30}, "price": {"$lt": price / 4}}, lambda d: d["n"] >= 30 and d["price"] < price / 4, {"hint": "partial"}),
        ({"login": f"Ann{n}"}, lambda d: d.get("login", "").lower() == f"ann{n}", {"collation": CASELESS}),
        ({"expires": {"$gte": PAST}}, lambda d: isinstance(d.get("expires"), datetime), {"hint": "ttl"}),
        ({"place": {"$geoWithin": {"$box": [[x, -60.5], [x + 15, 60.5]]}}}, lambda d: x < d["place"][0] < x + 15 and abs(d["place"][1]) < 61, {}),
        ({"$or": [{"_id": key.id}, {"tags": n}, {"n": n}]}, lambda d: key.is_of(d) or n in d["tags"] or d["n"] == n, {}),
        ({"rank": {"$gte": n, "$lt": n + 2}}, lambda d: max(ranks(d), default=-1) >= n and min(ranks(d)) < n + 2, {"hint": "unusual"}),
        ({"rank": {"$in": [7, n, "low"]}, "owner.$id": {"$lte": 7}},
         lambda d: any(each in (7, n, "low") for each in elements(d["rank"])) and min(each["$id"] for each in elements(d["owner"])) <= 7, {}),
        ({"owner": reference(n)}, lambda d: reference(n) in elements(d["owner"]), {}),
        ({"n": n}, lambda d: d["n"] == n, {"hint": "none"}),
    ])


def valid_condition(rng: random.Random, key: Key) -> tuple[dict, Predicate, dict]:
    """Matches only documents that the validator lets an update change."""
    filters, predicate, options = condition(rng, key)
    return {"$and": [filters, {"n": {"$gte": 0}}]}, lambda d: predicate(d) and d["n"] >= 0, options


def live_condition(rng: random.Random) -> tuple[dict, Predicate]:
    """Most match many documents. A live query takes no collation."""
    n = rng.randrange(10, 30)
    filters, predicate, options = condition(rng, key_of(n))
    wide = [({"n": {"$lt": n}}, lambda d: d["n"] < n), ({"tags": {"$gte": n}}, lambda d: max(d["tags"], default=0) >= n), ({}, lambda _: True)]
    return rng.choice(wide + [(filters, predicate)] * 2 * ("collation" not in options))


def reordered(filters: dict) -> dict:
    """The same filter, with every order reversed that has no meaning."""
    def operand(name: str, value: Any) -> Any:
        if name in ("$and", "$or"):
            return [reordered(each) for each in reversed(value)]
        if name == "$in":
            return value[::-1]
        return reordered(value) if isinstance(value, dict) and name not in ("_id", "owner") else value
    return {name: operand(name, value) for name, value in reversed(filters.items())}
