# Written by tools/make_sync.py from _async/indexes.py: change that file.
"""`Indexes`: methods for the indexes of a collection, query plans and aggregation."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypeVar

from .._core import requests
from .._core.arguments import document_of
from .._core.indexes import index_fields, is_whole
from .._core.typed import Shape
from ..types import Collation, Document, Filter, IndexKeys, Projection, Sort
from .by_filter import ByFilter
from .cursor import Cursor

T = TypeVar("T")


class Indexes(ByFilter[T]):
    def create_index(
        self,
        keys: IndexKeys,
        *,
        name: str | None = None,
        unique: bool = False,
        sparse: bool = False,
        filters: Filter | None = None,
        expire_after: int | None = None,
        vector: Mapping[str, Any] | bool | None = None,
        text: Mapping[str, Any] | bool | None = None,
        collation: Collation | None = None,
        wait: bool = True,
    ) -> Document:
        """Creates an index, or returns it if the same index exists. The result is as in `list_indexes`.

        `keys` is a field, `{"email": 1}` or `[("a", 1), ("b", -1)]`. `unique`: two documents cannot have the same values.
        `sparse`: the index does not contain documents without the fields. `filters`: it contains only documents that match.
        `expire_after`: documents are deleted this many seconds after the time in the field.
        `collation`: `{"locale": "en", "strength": 2}` ignores case; it serves queries with the same collation.
        `vector`: an approximate index for `vector_search`, over one field: `{"metric": "cosine", "dimensions": 768}`, or True if
        the collection has declared its dimensions.
        `text`: a full-text index for `text_search`, over the fields `["title", "body"]`: True, or options such as
        `{"language": "german", "weights": {"title": 3}}`.

        Returns when the index is built, however long that takes. With `wait=False`, or after a time limit from `with_options`,
        it returns with the `state` "building", and the node continues to build.
        """
        engine = self._runner.engine
        fields = index_fields(keys, name, unique, sparse, self._shape.filters(filters), expire_after, vector, text, wait)
        fields["collation"] = collation
        budget_ms = engine.options.timeout_ms if self._timeout_ms is None else self._timeout_ms
        while True:
            call = self._call(requests.create_index(fields))
            # The node has to respond with its progress before the time limit passes here.
            call.answer_ms = min(budget_ms // 4, 1000)
            index = document_of(self._result(call))
            if is_whole(index) or not wait or self._timeout_ms:
                return index

    def explain(
        self,
        filters: Filter | None = None,
        *,
        sort: Sort | None = None,
        limit: int | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> Document:
        """Runs a query and returns its cost instead of the documents: `plan`, `documents_examined` and more."""
        options: requests.ExplainOptions = {
            "filters": self._shape.filters(filters),
            "sort": sort,
            "limit": limit,
            "skip": skip,
            "projection": projection,
            "hint": hint,
            "collation": collation,
        }
        return document_of(self._result(self._call(requests.explain(options))))

    def aggregate(
        self,
        pipeline: Sequence[Mapping[str, Any]],
        *,
        batch_size: int | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
    ) -> Cursor[Document]:
        """A cursor over the results of an aggregation pipeline: `[{"$match": {...}}, {"$group": {...}}]`."""
        options: requests.AggregateOptions = {
            "pipeline": self._shape.pipeline(pipeline),
            "batch_size": batch_size,
            "stream": True,
            "hint": hint,
            "collation": collation,
            "any_order": any_order or None,
        }
        return Cursor(self._runner, self._call(requests.aggregate(options)), self._timeout_ms, Shape[Document](None))

    def materialize(
        self, pipeline: Sequence[Mapping[str, Any]], *, hint: str | None = None, collation: Collation | None = None, any_order: bool = False
    ) -> int:
        """Runs a pipeline that ends in `$out` or `$merge`, and returns the number of documents written. It is not retried."""
        options: requests.MaterializeOptions = {
            "pipeline": self._shape.pipeline(pipeline),
            "hint": hint,
            "collation": collation,
            "any_order": any_order or None,
        }
        call = self._call(requests.materialize(options))
        return int(document_of(self._result(call))["count"])
