# Written by tools/make_sync.py from _async/vectors.py: change that file.
"""`Vectors`: methods that search the documents of a collection by their vectors."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar

from .._core import requests
from .._core.arguments import document_of, documents_of
from .._core.vectors import explain_search, search, several_searches
from ..options import Effort
from ..types import Document, Filter, Hit, Key, Projection
from ..vector import VectorLike
from .indexes import Indexes

T = TypeVar("T")


class Vectors(Indexes[T]):
    def vector_search(
        self,
        vector: VectorLike | None = None,
        limit: int = 10,
        *,
        filters: Filter | None = None,
        metric: str | None = None,
        field: str | None = None,
        like: Key | None = None,
        effort: Effort | None = None,
        exact: bool = False,
        min_score: float | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
    ) -> list[Hit[T]]:
        """The documents with the nearest vectors, nearest first. Only documents that match the filters count.

        `like`: the key of a document whose vector is searched for, in place of `vector`. With a vector index, `effort` says how
        much of it is read: "fast", "balanced", "thorough", or a percentage from 1 to 100. `exact`: compares all documents.
        `min_score`: omits documents with a lower score. `skip`: omits so many of the nearest.
        `projection`: the fields of each document to return; `["_id"]` leaves only ids and scores.
        """
        options: requests.VectorSearchOptions = {
            "filters": self._shape.filters(filters),
            "metric": metric,
            "field": field,
            "effort": effort,
            "exact": exact or None,
            "min_score": min_score,
            "skip": skip,
            "projection": projection,
        }
        return self._hits(self._result(self._call(search(vector, self._shape.key(like), limit, options))))

    def vector_search_many(
        self,
        vectors: Iterable[VectorLike],
        limit: int = 10,
        *,
        filters: Filter | None = None,
        metric: str | None = None,
        field: str | None = None,
        effort: Effort | None = None,
        exact: bool = False,
        min_score: float | None = None,
        skip: int | None = None,
        projection: Projection | None = None,
    ) -> list[list[Hit[T]]]:
        """Several searches in one request: a list of results for each vector, in the same order."""
        options: requests.VectorSearchOptions = {
            "filters": self._shape.filters(filters),
            "metric": metric,
            "field": field,
            "effort": effort,
            "exact": exact or None,
            "min_score": min_score,
            "skip": skip,
            "projection": projection,
        }
        return [self._hits(found) for found in documents_of(self._result(self._call(several_searches(vectors, limit, options))))]

    def explain_vector_search(
        self,
        vector: VectorLike | None = None,
        limit: int = 10,
        *,
        filters: Filter | None = None,
        metric: str | None = None,
        field: str | None = None,
        like: Key | None = None,
        effort: Effort | None = None,
        exact: bool = False,
        check: bool = False,
    ) -> Document:
        """Runs a vector search and returns its cost instead of the documents. `check`: compares it with the exact search, too."""
        options: requests.ExplainOptions = {
            "filters": self._shape.filters(filters),
            "metric": metric,
            "field": field,
            "effort": effort,
            "exact": exact or None,
            "check": check or None,
        }
        return document_of(self._result(self._call(explain_search(vector, self._shape.key(like), limit, options))))

    def _hits(self, found: Any) -> list[Hit[T]]:
        return [Hit(each["id"], each["score"], self._shape.of(each["document"])) for each in documents_of(found)]
