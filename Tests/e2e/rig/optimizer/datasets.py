"""Collections with the distributions that mislead a planner, and sets of indexes on them.

    field          values in the collection "c"
    _id            integers, strings or ObjectIds, which ascend with `at` unless they are random
    tenant, price  uniform, with few and with many values
    status, flag   one value is most of the collection
    user, tags     Zipfian; `user` is an `_id` of "users", and `tags` an array that may be empty
    at, day        `at` is unique, and `day` follows from it
    country, city  `country` follows from `city`
    sku, email     unique strings; most documents lack `email`
    closed         mostly null or missing; set in the oldest documents
    code           integers, with a few strings and nulls
    meta, lines    a map, and an array of maps
    kind           the same in every document, so setting it changes nothing
"""
import functools
import itertools
import random
from collections.abc import Callable

from msgpack import ExtType, Timestamp

from .. import typed

EQUALITY_FIELDS = ["tenant", "tenant", "status", "status", "user", "user", "country", "city", "flag", "day", "meta.source", "closed", "code"]
RANGE_FIELDS = ["at", "at", "at", "price", "price", "day", "sku", "meta.score"]
ARRAY_FIELDS = ["tags", "lines.item", "lines.qty"]
SCALAR_FIELDS = [*dict.fromkeys(EQUALITY_FIELDS + RANGE_FIELDS), "email"]
STATUSES = ["done", "open", "held", "failed", "new"]
USER_COUNT = 300
START_SECONDS = 1_600_000_000


def values_at(document: dict, path: str) -> list:
    first, _, rest = path.partition(".")
    found = document.get(first)
    found = found if isinstance(found, list) else [found]
    return [each[rest] for each in found] if rest else found


def zipfian(rng: random.Random, count: int) -> Callable[[], int]:
    """The frequent values are scattered over the range."""
    exponent, values = rng.choice([0.8, 1.1, 1.5]), rng.sample(range(count), count)
    weights = list(itertools.accumulate(rank ** -exponent for rank in range(1, count + 1)))
    return lambda: rng.choices(values, cum_weights=weights)[0]


def documents(rng: random.Random, count: int) -> list[dict]:
    make_id = rng.choice([
        lambda n: n, lambda n: f"k{n:06}", lambda n: f"{rng.getrandbits(48):012x}",
        lambda n: ExtType(typed.OBJECT_ID, (START_SECONDS + n).to_bytes(4, "big") + rng.randbytes(8))])
    moment = rng.choice([lambda n: 10 * n, lambda n: Timestamp(START_SECONDS + 60 * n)])
    user, tag, item, city = (zipfian(rng, size) for size in (USER_COUNT, 60, 200, 100))
    tenant_count, day_length = rng.choice([3, 10, 50]), rng.choice([10, 40, 200])
    status_weights = rng.choice([[900, 60, 30, 8, 2], [980, 10, 5, 4, 1], [500, 300, 150, 45, 5]])
    # In some collections the rare statuses are all recent, so a scan in time order meets them last.
    settled_count = rng.choice([0, 0, count * 9 // 10])
    skus, made = rng.sample(range(count), count), []
    for n in range(count):
        place, roll = city(), rng.random()
        made.append({
            "_id": make_id(n), "kind": "order", "tenant": rng.randrange(tenant_count),
            "status": "done" if n < settled_count else rng.choices(STATUSES, status_weights)[0], "flag": rng.random() < 0.03,
            "user": user(), "at": moment(n), "day": n // day_length, "country": f"country{place // 10}", "city": f"city{place:02}",
            "price": rng.randrange(4000) / 4, "sku": f"{'abcdefgh'[skus[n] % 8]}{skus[n]:05}",
            "code": None if roll < 0.01 else f"x{n % 7}" if roll < 0.03 else int(roll * 500),
            "meta": {"score": rng.randrange(100), "source": rng.choice(["web", "web", "web", "app", "app", "api"])},
            "tags": sorted({f"tag{tag():02}" for _ in range(rng.randrange(5))}),
            "lines": [{"item": item(), "qty": rng.randint(1, 20)} for _ in range(rng.randint(1, 3))],
            **({"email": f"u{skus[n]}@example.com"} if rng.random() < 0.15 else {}),
            **({"closed": moment(n + 5)} if n < count // 12 else {"closed": None} if n % 3 == 0 else {})})
    return made


def index(rng: random.Random) -> dict:
    def keys(*paths: str) -> dict:
        return {path: rng.choice([1, 1, -1]) for path in paths}

    first, second = rng.sample(EQUALITY_FIELDS, 2)
    last = rng.choice(RANGE_FIELDS)
    return rng.choice([
        *[{"keys": keys(first)}, {"keys": keys(last)}, {"keys": keys(first, last)}] * 4,
        *[{"keys": keys(first, second, last)}] * 2, {"keys": keys(first, second)}, {"keys": keys(first, last, rng.choice(RANGE_FIELDS))},
        {"keys": keys(last, first)}, {"keys": keys(rng.choice([first, last]), "_id")}, {"keys": keys(first, last, "_id")},
        {"keys": keys("sku"), "unique": True}, {"keys": keys("tenant", "sku"), "unique": True},
        {"keys": keys("email"), "unique": True, "sparse": True}, {"keys": keys(rng.choice(["email", "closed"])), "sparse": True},
        {"keys": keys(rng.choice([first, last])), "filters": {"status": rng.choice(["open", "done"])}},
        {"keys": keys(first, last), "filters": rng.choice([{"flag": True}, {"price": {"$gte": 800}}, {"email": {"$exists": True}}])},
        {"keys": keys("tags")}, {"keys": keys("tags", last)}, {"keys": keys(first, "tags")},
        {"keys": keys("lines.item")}, {"keys": keys("lines.item", "lines.qty")}])


class Dataset:
    def __init__(self, seed: str, count: int | None = None):
        rng = random.Random(f"dataset/{seed}")
        self.documents = documents(rng, count or rng.choice([2500, 3000, 4000, 6000]))
        # MongoDB refuses two indexes that differ only in their options.
        self.indexes = list({repr(each["keys"]): each for each in (index(rng) for _ in range(rng.randint(3, 8)))}.values())
        self.users = [{"_id": n, "name": f"name{n:03}", "tier": rng.choice(["free"] * 8 + ["team", "pro"]), "city": f"city{rng.randrange(100):02}"}
                      for n in range(USER_COUNT)]
        self.user_indexes = [{"keys": {path: 1}} for path in ("city", "tier") if rng.random() < 0.5]
        self.occurrences = functools.cache(self.sorted_values)
        self.distinct = functools.cache(lambda path: list(dict.fromkeys(self.occurrences(path))))

    def collections(self) -> dict[str, tuple[list[dict], list[dict]]]:
        """The documents and indexes of each."""
        return {"c": (self.documents, self.indexes), "users": (self.users, self.user_indexes)}

    def sorted_values(self, path: str) -> list:
        """Those of the field's main type, each as often as it occurs."""
        found = [each for document in self.documents for each in values_at(document, path) if each is not None]
        if path == "code":
            found = [each for each in found if isinstance(each, int)]
        return sorted(found, key=Timestamp.to_unix_nano if isinstance(found[0], Timestamp) else None)
