"""A seeded differential test of the query language, with a real `mongod` as the oracle.

    cd Tests/e2e
    python -m rig.differential queries --seed 1 --count 5000    # live: shrinks and groups differences
    python -m rig.differential --record                         # the sample that `make test-all` replays

A case is documents, indexes and one operation. MongoDB runs it once. NexaDB runs it without the
indexes, with them, with a hint for each, and a sort also in pages, and must always return the same.

Operations (`?`: optional):

    {"op": "find", "filter", "sort"?, "projection"?, "skip"?, "limit"?}
    {"op": "count", "filter"}
    {"op": "distinct", "field", "filter"}
    {"op": "aggregate", "pipeline"}                  the collection is named "c", for $lookup
    {"op": "materialize", "pipeline", "many": True}  ends in $out or $merge to "c"
    {"op": "update", "filter", "update" or "replacement", "arrayFilters"?, "upsert"?, "many"?}
    {"op": "delete", "filter", "many"?}
    {"op": "insert", "indexes"}                      inserts each document; returns the stored ids
    {"op": "createIndex", "indexes"}                 builds the indexes on the documents
    {"op": "validate", "schema"}                     inserts under a validator; returns the stored ids
    {"op": "bulk", "ordered", "writes"}              see `bulk.py`

An update or delete with "return": "before" or "after" is a findAndModify, and takes "sort" and
"projection". An index is {"keys", "unique"?, "sparse"?, "filters"?}. MongoDB gets only the unique
indexes of a case, since no other may change a result, and the `2dsphere` index that `$near` needs.
An operation or index may have a "collation".

An outcome is {"result": ...} or {"error": message}. A write adds "after", the documents in key
order; its result is [matched, modified, upserted], the number deleted, or the returned document.
A generated key reads "(new key)". Values are what `msgpack` decodes: a date is a `Timestamp`.

A family is a module of this package, named in `FAMILIES`, with:

    group(rng) -> Group           one collection and many operations on it
    FIXED: list[Case]             cases that every run and the recorded sample begin with
    EXEMPTIONS: list[Exemption]   deliberate differences, each an entry of docs/reference/mongodb.md
    SAMPLE: int                   how many random cases are recorded
    ordered(operation) -> bool    optional: whether the order of the result is specified
    normalize(case, outcome)      optional: the outcome without what neither server specifies
"""
import importlib
import importlib.util
from collections.abc import Callable
from typing import NamedTuple

FAMILIES = ("queries", "updates", "pipelines", "schemas", "reshaping", "expressions", "stages", "types", "ids", "collation", "geo", "bulk", "functions", "reports")
NEW_KEY = "(new key)"


class Case(NamedTuple):
    documents: list[dict]
    operation: dict
    indexes: list[dict] = []


class Group(NamedTuple):
    documents: list[dict]
    operations: list[dict]
    indexes: list[dict] = []

    def cases(self) -> list[Case]:
        return [Case(self.documents, operation, self.indexes) for operation in self.operations]


class Exemption(NamedTuple):
    """`row` is the first cell of a row of the table; `applies(case, mongodb, nexadb)` gets two outcomes.

    NexaDB must still return the same with and without indexes, unless the difference `depends_on_plan`."""
    row: str
    applies: Callable[[Case, dict, dict], bool]
    depends_on_plan: bool = False


def families() -> dict:
    return {name: importlib.import_module(f"{__name__}.{name}") for name in FAMILIES if importlib.util.find_spec(f"{__name__}.{name}")}
