"""What a collection must contain, by the manual. Documents are never changed in place."""
import random
import uuid
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from decimal import Decimal

from nexadb import ObjectId

Key = int | str | uuid.UUID | ObjectId
PAST, FUTURE = datetime(2001, 1, 1, tzinfo=UTC), datetime(2201, 1, 1, tzinfo=UTC)
WORDS = [first + second for first in ("bak", "dol", "fim", "gur", "hex") for second in ("ab", "ok", "ip", "um")]
CASELESS = {"locale": "en", "strength": 2}
VALIDATOR = {"$jsonSchema": {"required": ["n"], "properties": {"n": {"minimum": 0}}}}
#: Every collection has these. They change the results of writes.
CONSTRAINTS = {
    "unique": {"keys": "login", "unique": True, "sparse": True, "collation": CASELESS},
    "ttl": {"keys": "expires", "expire_after": 0},
}
#: And these, which are dropped and rebuilt at times.
INDEXES = {
    "compound": {"keys": {"n": 1, "price": -1}},
    "multikey": {"keys": "tags"},
    "partial": {"keys": "price", "filters": {"n": {"$gte": 20}}},
    "geo": {"keys": {"place": "2dsphere"}},
    "text": {"keys": "body", "text": True},
    "vector": {"keys": "embedding", "vector": {"metric": "l2", "dimensions": 8}},
}


class Refusal(Exception):
    """Its arguments are the error codes of which the node may return any."""


@dataclass
class Collection:
    documents: dict[Key, dict] = field(default_factory=dict)
    is_validated: bool = False

    def copy(self) -> "Collection":
        return replace(self, documents=dict(self.documents))

    def where(self, predicate: Callable[[dict], bool]) -> dict[Key, dict]:
        return {key: each for key, each in self.documents.items() if predicate(each)}

    def is_duplicate(self, new: dict) -> bool:
        login = new.get("login", "").lower()
        return bool(login and self.where(lambda old: old.get("login", "").lower() == login and old["_id"] != new["_id"]))

    def put(self, new: dict, must_be_new: bool = False) -> None:
        faults = {"BAD_REQUEST": self.is_validated and new["n"] < 0,
                  "DUPLICATE": self.is_duplicate(new) or (must_be_new and new["_id"] in self.documents)}
        if any(faults.values()):
            raise Refusal(*(code for code in faults if faults[code]))
        self.documents[new["_id"]] = new

    def expire(self, key: Key) -> None:
        """At the end of the request that wrote the key."""
        if is_expired(self.documents.get(key, {})):
            del self.documents[key]


def stored(document: dict) -> dict:
    return {name: value for name, value in document.items() if name not in ("id", "_created_at", "_updated_at")}


def differences(found: Iterable[dict], expected: dict[Key, dict]) -> list[tuple[dict | None, dict | None]]:
    actual = {each["_id"]: stored(each) for each in found}
    return [(actual.get(key), expected.get(key)) for key in actual | expected if actual.get(key) != expected.get(key)]


def is_expired(document: dict) -> bool:
    return document.get("expires", FUTURE) != FUTURE


def key_of(number: int) -> Key:
    """Every type of id, each beside the string that spells it."""
    base = number // 6
    key = (base - 5, uuid.UUID(int=base << 100), ObjectId(f"{base:024x}"))[number % 3]
    return str(key) if number % 2 else key


def valid_document(rng: random.Random, key: Key) -> dict:
    return {"_id": key, "n": rng.randrange(40), "price": Decimal(rng.randrange(5000)) / 100, "tags": rng.sample(range(30), rng.randrange(3)),
            "body": " ".join(rng.choices(WORDS, k=rng.randint(1, 3))), "place": [rng.randrange(-179, 180), rng.randrange(-80, 80)],
            "embedding": [float(rng.randrange(100)) for _ in range(8)], "padding": rng.randbytes(20_000 if rng.random() < 0.005 else 20)}


def any_fields(rng: random.Random) -> dict:
    """Some are invalid, duplicate or expired."""
    special = {"n": -1, "login": f"{rng.choice(['ann', 'ANN'])}{rng.randrange(30)}", "expires": rng.choice([PAST, FUTURE, FUTURE])}
    return {name: value for name, value in special.items() if rng.random() < (0.08 if name == "n" else 0.3)}


def condition(rng: random.Random, key: Key) -> tuple[dict, Callable[[dict], bool], dict]:
    """A filter, its predicate, and the options that lead to its index."""
    n, price, x = rng.randrange(40), Decimal(rng.randrange(50)), rng.randrange(-170, 160) + 0.5
    return rng.choice([
        ({"n": n, "price": {"$gt": price}}, lambda d: d["n"] == n and d["price"] > price, {"hint": "compound"}),
        ({"tags": n}, lambda d: n in d["tags"], {"hint": "multikey"}),
        ({"n": {"$gte": 30}, "price": {"$lt": price / 4}}, lambda d: d["n"] >= 30 and d["price"] < price / 4, {"hint": "partial"}),
        ({"login": f"Ann{n}"}, lambda d: d.get("login", "").lower() == f"ann{n}", {"collation": CASELESS}),
        ({"expires": {"$gte": PAST}}, lambda d: "expires" in d, {"hint": "ttl"}),
        ({"place": {"$geoWithin": {"$box": [[x, -60.5], [x + 15, 60.5]]}}}, lambda d: x < d["place"][0] < x + 15 and abs(d["place"][1]) < 61, {}),
        ({"$or": [{"_id": key}, {"tags": n}, {"n": n}]}, lambda d: d["_id"] == key or n in d["tags"] or d["n"] == n, {}),
        ({"n": n}, lambda d: d["n"] == n, {"hint": "none"}),
    ])


def live_condition(rng: random.Random) -> tuple[dict, Callable[[dict], bool]]:
    """Most match many documents. A live query takes no collation."""
    n = rng.randrange(10, 30)
    filters, predicate, options = condition(rng, key_of(n))
    wide = [({"n": {"$lt": n}}, lambda d: d["n"] < n), ({"tags": {"$gte": n}}, lambda d: max(d["tags"], default=0) >= n), ({}, lambda _: True)]
    return rng.choice(wide + [(filters, predicate)] * 2 * ("collation" not in options))
