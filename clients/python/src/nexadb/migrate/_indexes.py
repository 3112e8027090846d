"""Gives a collection on the target its indexes and its validator."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from pymongo.errors import OperationFailure

from .._core.messages import Request
from ..errors import ConflictError, DuplicateKeyError, NotFoundError, ServerError, TooLargeError, ValidationError
from ..types import Document
from ._catalog import reason_of

#: Sends a request about one collection.
Ask = Callable[..., Any]

#: The node rejects the definition or the documents, or `pack` a value in the definition.
_REJECTIONS = (ConflictError, DuplicateKeyError, TooLargeError, ValidationError, OperationFailure)
_NO_SETTINGS: Document = {"validator": {}, "before_images": False}


def _rejection(send: Callable[[], Any]) -> tuple[Any, str | None]:
    try:
        return send(), None
    except _REJECTIONS as error:
        return None, reason_of(error)
    except ServerError as error:
        if error.code != "UNSUPPORTED":
            raise
        return None, str(error)


def set_settings(ask: Ask, settings: Document) -> str | None:
    """Returns why the node rejects the validator, if it does."""
    return _rejection(lambda: ask(Request.ALTER_COLLECTION, **_NO_SETTINGS | settings))[1]


def set_indexes(ask: Ask, indexes: dict[str, Document], *, waits: bool) -> dict[str, str]:
    """Drops all others, but for vector indexes, which only the user can have made. Returns why an index cannot be built."""
    present = {each["name"] for each in ask(Request.LIST_INDEXES)["indexes"] if not each.get("vector")}
    for name in present - indexes.keys():
        ask(Request.DROP_INDEX, name=name)
    failures: dict[str, str] = {}
    for name, fields in indexes.items():
        failure = _build(ask, fields, waits)
        if failure is not None and name in present:
            # The name may stand for an earlier definition.
            _drop(ask, name)
            failure = _build(ask, fields, waits)
        if failure is not None:
            _drop(ask, name)
            failures[name] = failure
    return failures


def _drop(ask: Ask, name: str) -> None:
    with suppress(NotFoundError, ValidationError):
        ask(Request.DROP_INDEX, name=name)


def _build(ask: Ask, fields: Document, waits: bool) -> str | None:
    while True:
        index, rejection = _rejection(lambda: ask(Request.CREATE_INDEX, **fields, wait=waits))
        if rejection is not None:
            return rejection
        if index["name"] != fields["name"]:
            return f"NexaDB takes it for the index {index['name']}"
        if index["state"] == "failed":
            return str(index.get("error"))
        if index["state"] == "ready" or not waits:
            return None
