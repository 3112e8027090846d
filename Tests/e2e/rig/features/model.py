"""What a collection must contain, by the manual. Documents are never changed in place."""
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta

from .keys import Key

NAMES = ("a", "b", "c")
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
    "unusual": {"keys": {"rank": 1, "owner.$id": 1}},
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
    #: The records that its ingest channel has committed, and how many of them were dead letters.
    offset: int = 0
    rejected: int = 0

    def copy(self) -> "Collection":
        return replace(self, documents=dict(self.documents))

    def where(self, predicate: Callable[[dict], bool]) -> dict[Key, dict]:
        return {key: each for key, each in self.documents.items() if predicate(each)}

    def is_duplicate(self, new: dict) -> bool:
        login, key = new.get("login", "").lower(), Key(new["_id"])
        return bool(login and self.where(lambda old: old.get("login", "").lower() == login and not key.is_of(old)))

    def put(self, new: dict, must_be_new: bool = False) -> None:
        key = Key(new["_id"])
        faults = {"BAD_REQUEST": self.is_validated and new["n"] < 0,
                  "DUPLICATE": self.is_duplicate(new) or (must_be_new and key in self.documents)}
        if any(faults.values()):
            raise Refusal(*(code for code in faults if faults[code]))
        self.documents[key] = new

    def expire(self, key: Key) -> None:
        """At the end of the request that wrote the key."""
        if is_expired(self.documents.get(key, {})):
            del self.documents[key]


def stored(document: dict) -> dict:
    """Without the server's fields."""
    return {name: value for name, value in document.items() if name not in ("_created_at", "_updated_at")}


def differences(found: Iterable[dict], expected: dict[Key, dict]) -> list[tuple[dict | None, dict | None]]:
    actual = {Key(each["_id"]): stored(each) for each in found}
    return [(actual.get(key), expected.get(key)) for key in actual | expected if actual.get(key) != expected.get(key)]


def assert_same(found: Iterable[dict], expected: dict[Key, dict], context: object = "") -> None:
    documents = list(found)
    wrong = differences(documents, expected)
    assert not wrong and len(documents) == len(expected), f"{context}: {len(wrong)} differ; found and expected: {str(wrong[:2])[:2000]}"


def is_expired(document: dict) -> bool:
    """Or about to be. All other documents outlive the run by hours."""
    expires = document.get("expires")
    return bool(expires) and (datetime.fromisoformat(expires) if isinstance(expires, str) else expires) < datetime.now(UTC) + timedelta(minutes=1)
