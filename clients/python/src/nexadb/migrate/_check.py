"""Finds what cannot be carried over."""

from __future__ import annotations

import functools
import secrets
from collections.abc import Iterable
from contextlib import suppress

from .._core.messages import Request
from ._catalog import SCRATCH, Definition, Selection, definition_of
from ._documents import Limits, convert
from ._indexes import set_indexes, set_settings
from ._report import Losses
from ._source import Gone, Source
from ._target import Target

_OPLOG_SECONDS_MIN = 3600
_SHAPES = ["LineString", "Polygon", "MultiPoint", "MultiLineString", "MultiPolygon", "GeometryCollection"]


class Catalog:
    """The source's collections, with those indexes and validators that the target accepts."""

    def __init__(self, source: Source, target: Target, selection: Selection):
        self._source, self._target, self._selection = source, target, selection
        #: The results of `_try` for the last listing.
        self._tried: dict[str, tuple[dict[str, str], str | None]] = {}
        #: The database and name of all that was listed, including what is left out.
        self.names: list[tuple[str, str]] = []

    def read(self) -> tuple[dict[bytes, Definition], list[str]]:
        """The collections by UUID, and what is lost."""
        definitions: dict[bytes, Definition] = {}
        findings: list[str] = []
        known, self._tried, self.names = self._tried, {}, []
        for database, listed, indexes in self._source.listing(self._selection):
            self.names.append((database, listed["name"]))
            definition, losses = definition_of(database, listed, indexes)
            if definition is not None:
                key = repr((definition.indexes, definition.settings))
                failures, rejection = self._tried[key] = self._tried.get(key) or known.get(key) or self._try(definition)
                for name, reason in failures.items():
                    del definition.indexes[name]
                    losses.append(f"the index {name} is left out: {reason}")
                if rejection is not None:
                    definition.settings = {name: value for name, value in definition.settings.items() if name == "before_images"}
                    losses.append(f"the validator is left out: {rejection}")
                definitions[definition.uuid] = definition
            findings += [f"{database}.{listed['name']}: {loss}" for loss in losses]
        return definitions, findings

    def _try(self, definition: Definition) -> tuple[dict[str, str], str | None]:
        """Asks the node, with an empty collection, instead of repeating its rules here."""
        if not definition.indexes and not definition.settings:
            return {}, None
        name = SCRATCH + secrets.token_hex(8)
        ask = functools.partial(self._target.ask, database=definition.database, collection=name)
        ask(Request.CREATE_COLLECTION)
        failures = set_indexes(ask, definition.indexes, waits=False), set_settings(ask, definition.settings)
        self._target.drop(definition.database, name)
        return failures


def remove_unsafe_ttls(source: Source, definition: Definition) -> list[str]:
    """NexaDB also expires times that are strings, so it would delete documents that MongoDB keeps."""
    findings: list[str] = []
    for name, index in definition.indexes.items():
        if index["expire_after"] is not None:
            has_string = {index["keys"][0][0]: {"$type": "string"}}
            if source.find(definition, {"$and": [has_string, index["filters"] or {}]}, 1):
                index["expire_after"] = None
                findings.append(f"{definition.namespace}: the TTL of the index {name} is left out, because NexaDB would also expire strings")
    return findings


def oplog_findings(source: Source) -> list[str]:
    seconds = source.oplog_seconds()
    if seconds is None or seconds >= _OPLOG_SECONDS_MIN:
        return []
    return [f"the oplog holds only {seconds:.0f} s, and after a longer interruption the copy starts again: see replSetResizeOplog"]


def scan(source: Source, definitions: Iterable[Definition], losses: Losses) -> Iterable[int]:
    """Reports the documents that would be changed or left out. Yields the size of each chunk."""
    for definition in definitions:
        limits = Limits()
        with suppress(Gone):
            findings = remove_unsafe_ttls(source, definition)
            for name, index in definition.indexes.items():
                paths = [path for path, kind in index["keys"] if kind == "2dsphere"]
                if any(source.find(definition, {f"{path}.type": {"$in": _SHAPES}}, 1) for path in paths):
                    findings.append(f"{definition.namespace}: the index {name} is left out, because NexaDB indexes only points")
            losses.in_catalog(findings)
            for chunk in source.chunks(definition):
                for document in chunk:
                    packed, problems = convert(document)
                    if packed is not None and (problem := limits.problem(document, packed)):
                        problems = (f"a document is left out, because {problem}",)
                    if problems:
                        losses.in_document(definition.namespace, document["_id"], problems)
                yield len(chunk)
