"""`AsyncCollectionBase`: the name of a collection, and the options of its reads and writes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Generic, TypeVar

from .._core import requests
from .._core.calls import Call
from .._core.messages import UNRETRYABLE_WRITES, WRITES
from .._core.typed import Shape
from ..options import ReadPreference
from .runner import Runner

T = TypeVar("T")


class AsyncCollectionBase(Generic[T]):
    def __init__(
        self,
        runner: Runner,
        name: str,
        shape: Shape[T],
        database: str | None = None,
        *,
        read: Mapping[str, Any] | None = None,
        write: Mapping[str, Any] | None = None,
        preference: ReadPreference | None = None,
        timeout_ms: int | None = None,
    ):
        self.name, self.database = name, database
        self._runner, self._shape = runner, shape
        # Options that fit every read, and every write.
        self._read: Any = dict(read or {})
        self._write: Any = dict(write or {})
        self._preference: ReadPreference | None = preference
        self._timeout_ms = timeout_ms

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.name!r})"

    def _call(self, message: requests.Message) -> Call:
        kind, values, options, names = message
        defaults = self._write if kind in WRITES or kind in UNRETRYABLE_WRITES else self._read
        if defaults:
            message = kind, values, {**defaults, **options} if options else defaults, names
        return self._runner.call(message, self.name, database=self.database, preference=self._preference)

    async def _result(self, call: Call) -> Any:
        return self._runner.engine.result(await self._runner.run(call, self._timeout_ms))
