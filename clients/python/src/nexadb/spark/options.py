"""The options of a read or write, parsed from Spark's strings. An unknown option is an error."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, cast

from .._core.codec import ExtType, Timestamp, timestamp
from .._core.extensions import REGEX
from .._core.values import map_of
from .._frames.text_forms import parse
from .._sync.client import NexaClient
from ..errors import ConfigurationError, suggestion
from ..options import BY_URI_NAME
from ..types import Document
from ..uri import parse_uri

#: The limit of SPLIT_POINTS.
PARTITIONS_MAX = 4096
_COMMON = ("url", "apiKey", "collection", "path", "database", "batchSize")
_READ = (*_COMMON, "filter", "columns", "partitions", "sampleSize", "pushFilters", "snapshot", "snapshotLeaseSeconds")
_WRITE = (*_COMMON, "key", "vectors", "omitNulls", "keepTypes")
#: Spark passes its own options of a query on to the sink.
_STREAM_WRITE = (*_WRITE, "increment", "deadLetters", "keepFirstRun", "checkpointLocation", "queryName")
STREAM_READ_ONLY = ("operations", "startingPosition", "consumer", "maxEventsPerTrigger")
_STREAM_READ = (*_COMMON, "filter", "partitions", *STREAM_READ_ONLY)
_OPERATIONS = ("insert", "update", "delete")
_TEXT_FORMS = {"$numberDecimal": "decimal", "$uuid": "uuid", "$oid": "objectid"}
_FRACTION = re.compile(r"[.,]([0-9]+)")
#: A follower serves a linearizable read once it has every acknowledged write, so a job reads what
#: the previous one wrote, and a scan that resumes on another node does not go back in time.
_CLIENT_DEFAULTS = {"read_preference": "secondaryPreferred", "read_concern": "linearizable", "app_name": "spark"}


@dataclass(frozen=True)
class Target:
    """A collection and the way to it. Unlike a client, it can be sent to an executor."""

    url: str = field(repr=False)
    api_key: str | None = field(repr=False)
    database: str | None
    collection: str

    def client(self, **overrides: Any) -> NexaClient:
        named = {BY_URI_NAME[each].name for each in parse_uri(self.url).options}
        defaults = {name: value for name, value in _CLIENT_DEFAULTS.items() if name not in named}
        given = {name: value for name, value in (("api_key", self.api_key), ("database", self.database)) if value is not None}
        options: dict[str, Any] = defaults | given | overrides
        return NexaClient(self.url, **options)


@dataclass(frozen=True)
class ReadOptions:
    target: Target
    filter: Document
    columns: list[str]
    partitions: int | None
    sample_size: int
    batch_size: int
    push_filters: bool
    #: None for a read without a snapshot.
    lease_seconds: int | None

    @staticmethod
    def parse(options: Mapping[str, str]) -> ReadOptions:
        given = _Given(options, _READ, "read")
        has_snapshot, lease_seconds = given.flag("snapshot", default=True), given.number("snapshotLeaseSeconds", 3600)
        if lease_seconds and not has_snapshot:
            raise ConfigurationError("the option 'snapshotLeaseSeconds' has no effect if 'snapshot' is false")
        return ReadOptions(
            given.target(),
            _filter(given.text("filter")),
            given.names("columns"),
            given.number("partitions", PARTITIONS_MAX),
            given.number("sampleSize", 10_000_000) or 1000,
            given.number("batchSize", 100_000) or 4096,
            given.flag("pushFilters"),
            (lease_seconds or 600) if has_snapshot else None,
        )


@dataclass(frozen=True)
class WriteOptions:
    target: Target
    key: str | None
    vectors: list[str]
    omit_nulls: bool
    batch_size: int

    @staticmethod
    def parse(options: Mapping[str, str]) -> WriteOptions:
        return WriteOptions.of(_Given(options, _WRITE, "write"))

    @staticmethod
    def of(given: _Given) -> WriteOptions:
        if not given.flag("keepTypes", default=True):
            raise ConfigurationError("a write always keeps types: instead of keepTypes=false, cast the columns")
        batch_size = given.number("batchSize", 100_000) or 1000
        return WriteOptions(given.target(), given.text("key"), given.names("vectors"), given.flag("omitNulls"), batch_size)


@dataclass(frozen=True)
class StreamWriteOptions:
    rows: WriteOptions
    increment: list[str]
    dead_letters: str | None
    #: The micro-batch whose replay may have another number of rows.
    keep_first_run: int | None
    #: What names the checkpoint. Without a location, Spark derives one from the query's name.
    checkpoint: str | None = field(repr=False)

    @staticmethod
    def parse(options: Mapping[str, str]) -> StreamWriteOptions:
        given = _Given(options, _STREAM_WRITE, "streaming write")
        checkpoint = given.text("checkpointLocation") or given.text("queryName")
        kept = given.number("keepFirstRun", 2**63 - 1, low=0)
        return StreamWriteOptions(WriteOptions.of(given), given.names("increment"), given.text("deadLetters"), kept, checkpoint)


@dataclass(frozen=True)
class StreamReadOptions:
    target: Target
    filter: Document
    operations: list[str]
    #: `latest`, `earliest` or a resume token.
    start: str | bytes
    consumer: str | None
    events_max: int
    partitions: int
    batch_size: int

    @staticmethod
    def parse(options: Mapping[str, str]) -> StreamReadOptions:
        given = _Given(options, _STREAM_READ, "streaming read")
        operations = given.names("operations")
        if not set(operations) <= set(_OPERATIONS):
            raise ConfigurationError(f"the option 'operations' takes insert, update and delete, not {given.text('operations')!r}")
        return StreamReadOptions(
            given.target(),
            _filter(given.text("filter")),
            sorted(operations),
            _start(given.text("startingPosition") or "latest"),
            given.text("consumer"),
            given.number("maxEventsPerTrigger", 1_000_000_000) or 100_000,
            given.number("partitions", PARTITIONS_MAX) or 4,
            given.number("batchSize", 100_000) or 4096,
        )


class _Given:
    """Options by their names, which Spark treats as case-insensitive."""

    def __init__(self, options: Mapping[str, str], known: tuple[str, ...], operation: str):
        self._values = {name.lower(): value for name, value in options.items()}
        for name in sorted(self._values.keys() - {each.lower() for each in known}):
            raise ConfigurationError(f"'{name}' is not an option of a {operation}{suggestion(name, known)}")

    def text(self, name: str) -> str | None:
        value = self._values.get(name.lower())
        if name.lower() in self._values and not value:
            raise ConfigurationError(f"the option '{name}' is empty")
        return value

    def names(self, name: str) -> list[str]:
        text = self.text(name)
        return [] if text is None else list(dict.fromkeys(each.strip() for each in text.split(",")))

    def number(self, name: str, high: int, low: int = 1) -> int | None:
        text = self.text(name)
        if text is not None and not (text.isdecimal() and low <= int(text) <= high):
            raise ConfigurationError(f"the option '{name}' must be an integer from {low} to {high}, not {text!r}")
        return None if text is None else int(text)

    def flag(self, name: str, default: bool = False) -> bool:
        text = (self.text(name) or str(default)).lower()
        if text not in ("true", "false"):
            raise ConfigurationError(f"the option '{name}' must be true or false, not {text!r}")
        return text == "true"

    def target(self) -> Target:
        url, names = self.text("url"), {self.text("collection"), self.text("path")} - {None}
        if url is None:
            raise ConfigurationError("the option 'url' is required: a connection string such as nexadb://db1,db2,db3")
        if len(names) != 1:
            raise ConfigurationError("name one collection: in load() or save(), or in the option 'collection'")
        parse_uri(url)
        return Target(url, self.text("apiKey"), self.text("database"), str(names.pop()))


def _start(text: str) -> str | bytes:
    if text.lower() in ("latest", "earliest"):
        return text.lower()
    try:
        return bytes.fromhex(text)
    except ValueError:
        raise ConfigurationError(f"the option 'startingPosition' must be latest, earliest or a resume token in hex, not {text!r}") from None


def _filter(text: str | None) -> Document:
    try:
        value = json.loads(text or "{}", object_pairs_hook=_object)
    except (ValueError, RecursionError) as error:
        raise ConfigurationError(f"the option 'filter' is not valid: {error}") from error
    if type(value) is not dict:
        raise ConfigurationError("the option 'filter' must be a JSON object")
    return cast(Document, value)


def _object(pairs: list[tuple[str, Any]]) -> object:
    fields = dict(pairs)
    if len(fields) < len(pairs):
        raise ValueError("an object repeats a name; combine such conditions with $and")
    if len(pairs) != 1:
        return fields
    ((name, value),) = pairs
    if name == "$regularExpression":
        parts = map_of(value)
        if sorted(parts) != ["options", "pattern"] or not all(isinstance(each, str) for each in parts.values()):
            raise ValueError("$regularExpression takes the strings pattern and options")
        return ExtType(REGEX, f"{parts['pattern']}\0{''.join(sorted(parts['options']))}".encode())
    if name != "$date" and name not in _TEXT_FORMS:
        return fields
    if not isinstance(value, str):
        raise ValueError(f"{name} takes a string")
    return _date(value) if name == "$date" else parse(_TEXT_FORMS[name], value)


def _date(given: str) -> object:
    # `datetime` would drop the digits after the microseconds.
    text, digits = given.replace("Z", "+00:00"), ""
    if fraction := _FRACTION.search(text):
        text, digits = text[: fraction.start()] + text[fraction.end() :], fraction[1]
    if len(digits) > 9:
        raise ValueError("$date has at most nine digits after the seconds")
    moment = datetime.fromisoformat(text)
    return Timestamp(timestamp(moment if moment.tzinfo else moment.replace(tzinfo=timezone.utc)).seconds, int(digits.ljust(9, "0")))
