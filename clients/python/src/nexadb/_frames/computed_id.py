"""Tells a stored `id` from the copy of `_id` that a response shows in a document without one.

A row does not say which of them it has, but the document that it replaces does: see "Server fields"
in docs/reference/types.md.
"""

from __future__ import annotations

from typing import Any

from ..types import Document
from .text_forms import FORMS


def is_same_key(left: Any, right: Any) -> bool:
    """As the node compares keys: the order of fields counts, True is not 1, and NaN equals NaN."""
    kinds = left.__class__, right.__class__
    if kinds == (dict, dict):
        return list(left) == list(right) and all(map(is_same_key, left.values(), right.values()))
    if kinds == (list, list):
        return len(left) == len(right) and all(map(is_same_key, left, right))
    return left is right if bool in kinds else bool(left == right or (left != left and right != right))


def repeats_key(document: Document) -> bool:
    shown, key = document.get("id"), document.get("_id")
    return shown is not None and type(shown) is type(key) and is_same_key(shown, key)


def may_be_computed(document: Document, is_pipeline: bool) -> bool:
    """A query returns a computed `id` as the first field; a pipeline may return it anywhere."""
    return (is_pipeline or next(iter(document), None) == "id") and repeats_key(document)


def as_response(key: object, fields: Document) -> Document:
    """The form in which the node stores `id` only if the replaced document has one.

    The node drops the times, but expects a string. An import warns if they are not empty.
    """
    created: object = fields.get("_created_at") or ""
    form = FORMS["timestamp"]
    head = {"id": key, "_id": key, "_created_at": form.format(created) if form.holds(created) else str(created)}
    return {**head, "_updated_at": None, **fields, **head}
