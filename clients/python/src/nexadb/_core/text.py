"""Converts the results of text and hybrid searches. Pure functions."""

from __future__ import annotations

from typing import TypeVar

from ..types import Document, Highlight, HybridHit, Ranking, TextHit
from .typed import Shape

T = TypeVar("T")


def text_hit(result: Document, shape: Shape[T]) -> TextHit[T]:
    return TextHit(result["id"], result["score"], shape.of(result["document"]), _highlights(result))


def hybrid_hit(result: Document, shape: Shape[T]) -> HybridHit[T]:
    document = shape.of(result["document"])
    return HybridHit(result["id"], result["score"], document, _highlights(result), _ranking(result["text"]), _ranking(result["vector"]))


def _highlights(result: Document) -> list[Highlight]:
    passages: list[Document] = result.get("highlights", [])
    return [Highlight(each["field"], each["text"], [(start, end) for start, end in each["ranges"]]) for each in passages]


def _ranking(place: Document | None) -> Ranking | None:
    return None if place is None else Ranking(place["rank"], place["score"])
