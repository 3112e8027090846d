"""What the comparison of indexes asks, each question in SQL and as a request of the NEXA protocol,
and the documents that it is asked about."""

import json
import random
from collections.abc import Callable
from typing import NamedTuple

from systems.postgres import INT8, TEXT

from rig import wire

TEAMS = 1000
# Both step through 0, 1, ... count - 1 in an order of their own, for every count that is a multiple
# of 1,000 and of neither.
EMAIL_STEP, SCORE_STEP = 7_368_787, 4_256_233


def document(number: int, count: int) -> dict:
    """About 100 bytes. `at` rises with the key; `score` and `email` are scattered, and each is
    there once."""
    return json.loads(text(number, count))


def text(number: int, count: int, begin: str = '{{"_id":"{}",') -> str:
    """The document as a line of a file, behind `begin` with its key."""
    email = number * EMAIL_STEP % count
    return (f'{begin.format(f"u{number:08}")}"email":"user{email:08}@example.com","at":{number},"score":{number * SCORE_STEP % count},'
            f'"team":"t{email % TEAMS:03}","is_active":{"false" if number % 3 == 0 else "true"}}}')


#: Name, fields and the same as an expression of PostgreSQL.
INDEXES = {
    "email": ({"email": 1}, "(document->>'email')"),
    "at": ({"at": 1}, "((document->>'at')::bigint)"),
    "score": ({"score": 1}, "((document->>'score')::bigint)"),
    "team_score": ({"team": 1, "score": 1}, "(document->>'team'), ((document->>'score')::bigint)"),
}
#: Those that a collection has which takes creates.
ON_CREATES = {0: [], 1: ["email"], 3: ["email", "at", "team_score"]}


class Question(NamedTuple):
    """`request` makes the message type and the fields behind the collection, or, where a type has
    no compact form, the map of all others."""

    name: str
    title: str
    arguments: Callable[[random.Random, int], tuple]
    sql: str
    types: tuple[int, ...]
    request: Callable[..., tuple]
    is_ordered: bool = False
    # Looks at every document: asked a few times by one connection.
    is_whole: bool = False


def _number(rng: random.Random, count: int, room: int = 0) -> int:
    return rng.randrange(max(1, count - room))


def _find(filters: dict, **options) -> tuple:
    return wire.QUERY, filters, {**options, "stream": False}


SCORE, AT, TEAM = "(document->>'score')::bigint", "(document->>'at')::bigint", "document->>'team'"
FIND = "select id, document from documents where"
QUESTIONS = [
    Question("key", "read by key", lambda rng, count: (f"u{_number(rng, count):08}",),
             f"{FIND} id = $1", (TEXT,), lambda key: (wire.READ, key)),
    Question("equality", "one document by an indexed field", lambda rng, count: (f"user{_number(rng, count):08}@example.com",),
             f"{FIND} document->>'email' = $1", (TEXT,), lambda email: _find({"email": email})),
    Question("range", "a range of 100 documents, near each other", lambda rng, count: (_number(rng, count, 100),),
             f"{FIND} {AT} >= $1 and {AT} < $1 + 100", (INT8,), lambda low: _find({"at": {"$gte": low, "$lt": low + 100}})),
    Question("scattered", "a range of 100 documents, scattered", lambda rng, count: (_number(rng, count, 100),),
             f"{FIND} {SCORE} >= $1 and {SCORE} < $1 + 100", (INT8,), lambda low: _find({"score": {"$gte": low, "$lt": low + 100}})),
    Question("page", "the next 10 in the order of a field", lambda rng, count: (10 + _number(rng, count, 10),),
             f"{FIND} {SCORE} < $1 order by {SCORE} desc limit 10", (INT8,),
             lambda below: _find({"score": {"$lt": below}}, sort=[["score", -1]], limit=10), is_ordered=True),
    Question("compound", "equality and a range (10 documents)", lambda rng, count: (f"t{rng.randrange(TEAMS):03}", _number(rng, count, 10_000)),
             f"{FIND} {TEAM} = $1 and {SCORE} >= $2 and {SCORE} < $2 + 10000", (TEXT, INT8),
             lambda team, low: _find({"team": team, "score": {"$gte": low, "$lt": low + 10_000}})),
    Question("count", "count of a range (1,000 documents)", lambda rng, count: (_number(rng, count, 1000),),
             f"select count(*) from documents where {SCORE} >= $1 and {SCORE} < $1 + 1000", (INT8,),
             lambda low: (wire.COUNT, {"score": {"$gte": low, "$lt": low + 1000}})),
    Question("distinct", "distinct values of a field (1,000)", lambda rng, count: (), f"select distinct {TEAM} from documents", (),
             lambda: (wire.DISTINCT, "team", {}), is_whole=True),
    # What PostgreSQL's own wiki advises for it: it goes from value to value by the index.
    Question("distinct_steps", "the same, in SQL a recursive query that steps through the index", lambda rng, count: (),
             f"with recursive t(v) as ((select {TEAM} from documents order by 1 limit 1) union all select (select {TEAM} from documents "
             f"where {TEAM} > t.v order by 1 limit 1) from t where t.v is not null) select v from t where v is not null", (),
             lambda: (wire.DISTINCT, "team", {}), is_whole=True),
    Question("group", "count and sum for each of 1,000 groups, documents/s", lambda rng, count: (),
             f"select {TEAM}, count(*), sum({SCORE}) from documents group by 1", (),
             lambda: (wire.AGGREGATE, {"pipeline": [{"$group": {"_id": "$team", "count": {"$sum": 1}, "sum": {"$sum": "$score"}}}]}),
             is_whole=True),
]
