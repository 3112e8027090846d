"""Writes by a filter, and pages: their requests and responses. A change of many documents can take several requests; `Progress`
adds up their results. Does no I/O.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NoReturn, cast

from ..errors import IncompleteWriteError, NexaError, ProtocolError, ServerError, TimeoutError, invalid
from ..types import Filter, Key, UpdateResult
from .conditions import packed_conditions
from .keys import is_key


def packed_target(filters: Filter) -> bytes:
    """Encodes the filter of a write. To match all documents it has to be empty; a missing filter is an error."""
    if not isinstance(filters, Mapping):
        given = "missing" if filters is None else f"a {type(filters).__name__}"
        raise invalid(f"the filter is {given}: a filter must be a map, and {{}} matches all documents", "filters")
    return packed_conditions(filters)


#: The greatest part of the time limit that is reserved for the response, if the node works until its own time limit.
_ANSWER_MS_MAX = 1000


class Progress:
    """The progress of a change of many documents, over all requests. `budget_ms` is the time limit for all of them; 0: none."""

    def __init__(self, start_after: Key | None, budget_ms: int, now: float):
        self.matched = self.modified = 0
        self.next = start_after
        self._upserted_id: Key | None = None
        #: The time that is reserved for the last response, which contains the progress.
        self.answer_ms = min(budget_ms // 4, _ANSWER_MS_MAX)
        self._deadline = now + budget_ms / 1000 if budget_ms else float("inf")

    def timeout_ms(self, now: float) -> int:
        """The time limit of the next request; 0: none."""
        if self._deadline == float("inf"):
            return 0
        left = int((self._deadline - now) * 1000)
        if left <= self.answer_ms:
            raise TimeoutError("the operation timed out")
        return left

    def take(self, answer: dict[str, Any]) -> bool:
        """Adds the result of a response. Returns whether the operation is finished."""
        deleted = answer.get("deleted")
        if deleted is None:
            self.matched += _count(answer, "matched")
            self.modified += _count(answer, "modified")
        else:
            self.matched += _count(answer, "deleted")
            self.modified = self.matched
        self._upserted_id = answer.get("upserted_id")
        if answer.get("done") is True:
            return True
        following = answer.get("next")
        if not is_key(following):
            raise ProtocolError("the node stopped a write without returning its position")
        self.next = following
        return False

    @property
    def result(self) -> UpdateResult:
        return UpdateResult(self.matched, self.modified, self._upserted_id)

    def end(self, error: NexaError) -> NoReturn:
        """Raises the error of a failed request, or IncompleteWriteError if documents were changed before."""
        if isinstance(error, ServerError) and is_key(error.details.get("next")):
            matched, modified = changed_before(error)
            self.matched += matched
            self.modified += modified
            self.next = error.details["next"]
        if self.matched == 0 or self.next is None:
            raise error
        text = f"{self.matched} documents were processed, up to the key {self.next!r}, before this error: {error}"
        raise IncompleteWriteError(text, self.matched, self.modified, self.next) from error


def changed_before(error: ServerError) -> tuple[int, int]:
    """The documents that a failed or killed request had matched and changed in its committed batches."""
    modified = error.details.get("deleted", error.details.get("modified", 0))
    return error.details.get("matched", modified), modified


def _count(answer: dict[str, Any], name: str) -> int:
    if not isinstance(value := answer.get(name), int):
        raise ProtocolError(f"the response lacks a document count ({name})")
    return value


def returned(answer: dict[str, Any]) -> dict[str, Any] | None:
    """The document in the response to a find-and-change request."""
    document = answer.get("document")
    return cast("dict[str, Any]", document) if isinstance(document, dict) else None


def page_of(answer: object) -> tuple[list[Any], bytes | None]:
    """The documents of a page, and the token of the next page."""
    if isinstance(answer, dict):
        fields = cast("dict[str, Any]", answer)
        documents, token = fields.get("documents"), fields.get("next")
        if isinstance(documents, list) and isinstance(token, (bytes, type(None))):
            return cast("list[Any]", documents), token
    raise ProtocolError("the response is not a page")
