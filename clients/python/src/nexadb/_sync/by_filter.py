# Written by tools/make_sync.py from _async/by_filter.py: change that file.
"""`ByFilter`: methods in which the node itself finds the documents by a filter."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Literal, TypeVar

from .._core import requests
from .._core.arguments import document_of, packed_filter, row_of
from .._core.by_filter import Progress, packed_target, page_of, returned
from .._core.calls import array_header
from .._core.codec import encode
from .._core.engine import clock
from .._core.writes import BulkWriteResult, Change, Write, add_change, add_failure, checked, replacement_message, steps_of, update_message
from ..errors import NexaError
from ..types import Collation, Filter, Key, Page, Projection, Sort, Update, UpdateResult
from .collection_base import CollectionBase

T = TypeVar("T")


class ByFilter(CollectionBase[T]):
    _is_transactional = False

    # One document: the first match in the order of `sort` or of the keys, or any match with `any_order`

    def update_one(
        self,
        filters: Filter,
        updates: Update,
        *,
        sort: Sort | None = None,
        upsert: bool = False,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
    ) -> UpdateResult:
        """Changes the first matching document: new values for fields, operators like `{"$inc": {"n": 1}}`, or a list of stages.

        With `upsert`, if no document matches, one is created from the equality conditions of the filter and the updates.
        With `any_order` it takes any match instead of the first by key, which can spare reading the others.
        """
        options = _one_options(sort, upsert, hint, collation, any_order)
        return self._change_one(update_message(self._shape, filters, updates, options))

    def replace_one(
        self,
        filters: Filter,
        document: T,
        *,
        sort: Sort | None = None,
        upsert: bool = False,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
    ) -> UpdateResult:
        """Replaces the first matching document; its key stays the same."""
        options = _one_options(sort, upsert, hint, collation, any_order)
        return self._change_one(replacement_message(self._shape, filters, document, options))

    def delete_one(
        self, filters: Filter, *, sort: Sort | None = None, hint: str | None = None, collation: Collation | None = None, any_order: bool = False
    ) -> bool:
        """Deletes the first matching document. Returns whether there was one."""
        options: requests.DeleteByFilterOptions = {"sort": sort, "hint": hint, "collation": collation, "any_order": any_order or None}
        call = self._call(requests.delete_by_filter(self._target(filters), options))
        return int(document_of(self._result(call))["deleted"]) > 0

    def find_one_and_update(
        self,
        filters: Filter,
        updates: Update,
        *,
        return_document: Literal["before", "after"] | bool = "before",
        sort: Sort | None = None,
        projection: Projection | None = None,
        upsert: bool = False,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
    ) -> T | None:
        """Same as `update_one`, but returns the document before or after the change; None if there is none."""
        options = _returning(return_document, projection, _one_options(sort, upsert, hint, collation, any_order))
        return self._find_and_change(update_message(self._shape, filters, updates, options))

    def find_one_and_replace(
        self,
        filters: Filter,
        document: T,
        *,
        return_document: Literal["before", "after"] | bool = "before",
        sort: Sort | None = None,
        projection: Projection | None = None,
        upsert: bool = False,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
    ) -> T | None:
        """Same as `replace_one`, but returns the document before or after the change; None if there is none."""
        options = _returning(return_document, projection, _one_options(sort, upsert, hint, collation, any_order))
        return self._find_and_change(replacement_message(self._shape, filters, document, options))

    def find_one_and_delete(
        self,
        filters: Filter,
        *,
        sort: Sort | None = None,
        projection: Projection | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
        any_order: bool = False,
    ) -> T | None:
        """Deletes the first matching document and returns it; None if there was none."""
        options: requests.DeleteByFilterOptions = {
            "return": "before",
            "sort": sort,
            "projection": projection,
            "hint": hint,
            "collation": collation,
            "any_order": any_order or None,
        }
        return self._find_and_change(requests.delete_by_filter(self._target(filters), options))

    # All matching documents

    def update_many(
        self,
        filters: Filter,
        updates: Update,
        *,
        upsert: bool = False,
        start_after: Key | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> UpdateResult:
        """Changes all documents that match; `{}` matches all.

        The node changes them in batches, in the order of their keys. Each batch is atomic, but not the whole operation. If the
        time limit passes before the end, IncompleteWriteError contains the progress, and a call with `start_after` continues
        there.
        """
        message = update_message(self._shape, filters, updates, {"upsert": upsert or None, "hint": hint, "collation": collation})
        return self._change_many(message, start_after)

    def delete_many(
        self, filters: Filter, *, start_after: Key | None = None, hint: str | None = None, collation: Collation | None = None
    ) -> int:
        """Deletes all matching documents in batches, like `update_many`, and returns their number; `{}` matches all."""
        return (
            self._change_many(requests.delete_by_filter(self._target(filters), {"hint": hint, "collation": collation}), start_after)
        ).matched

    # Several writes

    def bulk_write(self, operations: Iterable[Write], *, ordered: bool = True) -> BulkWriteResult:
        """Runs `InsertOne`, `UpdateOne`, `UpdateMany`, `ReplaceOne`, `DeleteOne` and `DeleteMany` operations in order.

        The first failure ends the list, unless `ordered` is False. Failures raise a BulkWriteError with the result; the other
        writes remain. Consecutive inserts share a request, and every other operation is one of its own. In a
        transaction any failure aborts it, whatever `ordered` is.
        """
        ordered = ordered or self._is_transactional
        result = BulkWriteResult()
        for step in steps_of(operations, self._shape):
            try:
                if isinstance(step, Change):
                    change = self._change_many(step.message, None) if step.is_many else self._change_one(step.message)
                    add_change(result, step, change)
                else:
                    options: requests.BatchWriteOptions = {"atomic": self._is_transactional, "ordered": ordered}
                    call = self._call(requests.batch_write(array_header(len(step)) + b"".join(step), options))
                    result.take(len(step), self._result(call), ordered)
            except NexaError as error:
                if self._is_transactional:
                    raise
                add_failure(result, step, error)
            if ordered and result.errors:
                break
        return checked(result)

    # Reading

    def distinct(
        self,
        field: str,
        filters: Filter | None = None,
        *,
        limit: int | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> list[Any]:
        """The distinct values of a field (or dotted path), sorted; for arrays, their elements."""
        call = self._call(
            requests.distinct(
                encode(field), packed_filter(self._shape.filters(filters)), {"limit": limit, "hint": hint, "collation": collation}
            )
        )
        return list(document_of(self._result(call))["values"])

    def page(
        self,
        filters: Filter | None = None,
        *,
        size: int = 100,
        sort: Sort | None = None,
        projection: Projection | None = None,
        token: bytes | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> Page[T]:
        """The first `size` matching documents, or those after `token`, the `next` of an earlier page with the same filter and
        sort.

        A page starts exactly where the previous one ended, even if documents were written in the meantime.
        """
        options: requests.QueryOptions = {
            "page": True if token is None else token,
            "limit": size,
            "sort": sort,
            "projection": projection,
            "hint": hint,
            "collation": collation,
        }
        call = self._call(requests.query(packed_filter(self._shape.filters(filters)), options))
        documents, following = page_of(self._result(call))
        return Page([self._shape.of(row_of(each)) for each in documents], following)

    def pages(
        self,
        filters: Filter | None = None,
        *,
        size: int = 100,
        sort: Sort | None = None,
        projection: Projection | None = None,
        token: bytes | None = None,
        hint: str | None = None,
        collation: Collation | None = None,
    ) -> Iterator[Page[T]]:
        """All pages in order, starting with the first or after `token`. Each page is requested when it is needed."""
        while True:
            page = self.page(filters, size=size, sort=sort, projection=projection, token=token, hint=hint, collation=collation)
            if page.documents:
                yield page
            if page.next is None:
                return
            token = page.next

    def _target(self, filters: Filter) -> bytes:
        return packed_target(self._shape.filters(filters))

    def _change_one(self, message: requests.Message) -> UpdateResult:
        progress = Progress(None, 0, 0)
        progress.take(document_of(self._result(self._call(message))))
        return progress.result

    def _find_and_change(self, message: requests.Message) -> T | None:
        document = returned(document_of(self._result(self._call(message))))
        return None if document is None else self._shape.of(document)

    def _change_many(self, message: requests.Message, start_after: Key | None) -> UpdateResult:
        kind, values, given, names = message
        options = dict(given or {})
        engine = self._runner.engine
        budget_ms = engine.options.timeout_ms if self._timeout_ms is None else self._timeout_ms
        progress = Progress(self._shape.id_value(start_after), budget_ms, clock())
        while True:
            # Each request is a separate write with its own op_id. If documents matched in an earlier one, nothing is inserted.
            if progress.matched:
                options |= {"upsert": None, "default_key": None}
            call = self._call((kind, values, {**options, "many": True, "start_after": progress.next}, names))
            call.answer_ms = progress.answer_ms
            try:
                reply = self._runner.run(call, progress.timeout_ms(clock()))
                if progress.take(document_of(engine.result(reply))):
                    return progress.result
            except NexaError as error:
                progress.end(error)


def _one_options(
    sort: Sort | None, upsert: bool, hint: str | None, collation: Collation | None, any_order: bool
) -> requests.UpdateByFilterOptions:
    return {"sort": sort, "upsert": upsert or None, "hint": hint, "collation": collation, "any_order": any_order or None}


def _returning(which: str | bool, projection: Projection | None, options: requests.UpdateByFilterOptions) -> requests.UpdateByFilterOptions:
    if isinstance(which, bool):  # pymongo.ReturnDocument
        which = "after" if which else "before"
    options["return"], options["projection"] = which, projection
    return options
