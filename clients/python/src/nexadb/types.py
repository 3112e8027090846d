"""The types of arguments and results."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from typing import Any, Generic, TypeVar, Union
from uuid import UUID

from msgpack import ExtType

from .objectid import ObjectId

T = TypeVar("T")

Document = dict[str, Any]
#: The `_id` of a document, or `{"_id": value}`, which an object needs. Results declare an `_id` as
#: `Any`: the program knows which type it uses.
Key = Union[str, int, float, Decimal, bytes, date, UUID, ObjectId, ExtType, Mapping[str, Any]]
Filter = Mapping[str, Any]
Sort = Union[str, Mapping[str, int], Sequence[tuple[str, int]]]
#: How strings are compared: `{"locale": "en", "strength": 2}` ignores case.
Collation = Mapping[str, Any]
#: As a sort, but a field may also have a kind such as "2dsphere".
IndexKeys = Union[str, Mapping[str, Union[int, str]], Sequence[Union[str, tuple[str, Union[int, str]]]]]
Projection = Union[Mapping[str, Any], Sequence[str]]
#: Fields to set, operators, or the stages of a pipeline.
Update = Union[Mapping[str, Any], Sequence[Mapping[str, Any]]]


class Created(dict[str, Any]):
    """The result of `create`. Unless the document has a field `id`, looking that up gives the key.

    The key is no item under that name, so copies and writes of the document do not get it.
    """

    __slots__ = ()

    def __missing__(self, name: str) -> Any:
        if name != "id":
            raise KeyError(name)
        return self["_id"]

    def get(self, name: str, default: Any = None, /) -> Any:
        return super().get(name, super().get("_id", default) if name == "id" else default)


@dataclass(frozen=True)
class Hit(Generic[T]):
    """A result of a search. A higher score means a nearer vector or a better match."""

    id: Any
    score: float
    document: T


@dataclass(frozen=True)
class Highlight:
    """A passage of the field that matches a text query. Each match is `text[start:end]`."""

    field: str
    text: str
    ranges: list[tuple[int, int]]


@dataclass(frozen=True)
class TextHit(Hit[T]):
    """A result of a text search, with its BM25 score."""

    #: Empty unless the search asked for them.
    highlights: list[Highlight]


@dataclass(frozen=True)
class Ranking:
    """The place of a document in one of the searches of a hybrid search. Ranks start at 1."""

    rank: int
    score: float


@dataclass(frozen=True)
class HybridHit(TextHit[T]):
    """A result of a hybrid search, with its fused score."""

    #: None if the document is no candidate of that search.
    text: Ranking | None
    vector: Ranking | None


@dataclass(frozen=True)
class UpdateResult:
    """The result of an update or a replacement by a filter."""

    matched: int
    #: The number of documents that were actually changed.
    modified: int
    #: The key of the document that an upsert created.
    upserted_id: Any = None


@dataclass(frozen=True)
class Page(Generic[T]):
    """Some documents of a result, and the token for the next page; None: this is the last page.

    A token stays valid and works in any client.
    """

    documents: list[T]
    next: bytes | None


@dataclass(frozen=True)
class ChangeEvent(Generic[T]):
    """A committed change. `operation` is `insert`, `update`, `delete`, `dropCollection`, `ready`, ...

    A stream that is opened with `resume_token` starts with the next event.
    """

    operation: str
    database: str
    collection: str
    #: None for a drop or rename.
    key: Any
    document: T | None
    updated_fields: Document | None
    timestamp: float
    resume_token: bytes
    position: tuple[int, int] | None
    #: Of `renameCollection`: the new database and collection.
    to: tuple[str, str] | None = None
    #: The document before an update or delete, if the collection has `before_images`.
    before: T | None = None
    #: In a live query: `initial` for a current match, `update` if a document enters or leaves the result.
    cause: str | None = None
    removed_fields: list[str] = field(default_factory=list[str], hash=False)
    #: The new sizes of arrays that only lost trailing elements, by path. They are not in `updated_fields`.
    truncated_arrays: dict[str, int] = field(default_factory=dict[str, int], hash=False)

    @property
    def renamed_to(self) -> tuple[str, str] | None:
        """Of `renameCollection`: the new database and collection. `to` is its older name."""
        return self.to
