"""Runs one implementation of an operation on either client.

An operation is a coroutine function that awaits only its `Session`. With `NexaClient` nothing in it
suspends, so it runs to its end without an event loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Iterator, Sequence
from typing import Any, TypeVar, cast

from .. import AsyncNexaClient, ConfigurationError, NexaClient
from ..types import Document, Filter

T = TypeVar("T")
Operation = Callable[["Session"], Coroutine[Any, Any, T]]


def batched(items: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    return (items[start : start + size] for start in range(0, len(items), size))


def _finish(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("an operation awaited something other than its session")


class Session:
    """One collection, through a client or a transaction of either kind."""

    def __init__(self, source: Any, collection: Any, is_async: bool):
        self._source, self._is_async = source, is_async
        self.collection = collection

    async def wait(self, result: Any) -> Any:
        """The result of a call on `collection`."""
        return await result if self._is_async else result

    async def find(self, filters: Filter, **options: Any) -> list[Document]:
        return cast("list[Document]", await self.wait(self.collection.find(filters, **options).to_list()))

    async def write(self, operations: Sequence[Document]) -> None:
        """Applies all operations or none."""
        if operations:
            await self.wait(self._source.batch_write(self.collection.name, operations=operations))

    async def transaction(self, operation: Operation[T], *, read_only: bool = False) -> T:
        """Runs `operation` on the leader, again after a conflict or a failover."""

        def attempt(transaction: Any) -> Any:
            coroutine = operation(Session(transaction, transaction.collection(self.collection.name), self._is_async))
            return coroutine if self._is_async else _finish(coroutine)

        options = {"read_only": True, "read_preference": "primary"} if read_only else {}
        return cast(T, await self.wait(self._source.transaction(attempt, **options)))


class Executor:
    """Runs operations for synchronous and asynchronous callers."""

    def __init__(self, client: NexaClient | AsyncNexaClient, collection: str, *, reads_leader: bool = False):
        if not isinstance(client, NexaClient | AsyncNexaClient):
            raise TypeError(f"client must be a NexaClient or an AsyncNexaClient, not {type(client).__name__}")
        self._is_async = isinstance(client, AsyncNexaClient)
        target = client.collection(collection).with_options(read_preference="primary" if reads_leader else None)
        self._session = Session(client, target, self._is_async)

    def run(self, operation: Operation[T]) -> T:
        if self._is_async:
            raise ConfigurationError("an AsyncNexaClient serves only the async methods: pass a NexaClient, which serves both kinds")
        return _finish(operation(self._session))

    async def arun(self, operation: Operation[T]) -> T:
        """A `NexaClient` runs in a worker thread, and so serves any number of event loops."""
        return await (operation(self._session) if self._is_async else asyncio.to_thread(self.run, operation))
