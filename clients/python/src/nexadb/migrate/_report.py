"""What the command prints, and the reasons for which it stops."""

from __future__ import annotations

import re
import sys
import threading
from collections import Counter
from collections.abc import Iterable

from bson import json_util

_CREDENTIALS = re.compile(r"(?<=://)\S*@")
_SECRET_OPTION = re.compile(r"(?i)((?:password|api_?key|token|authMechanismProperties)=)[^&\s]+")
_EXAMPLE_COUNT, _ID_LENGTH_MAX = 3, 200
_lock = threading.Lock()


class Stop(Exception):
    """Ends the command with a message."""

    exit_code = 1


class BadUsage(Stop):
    exit_code = 2


class Unsupported(Stop):
    exit_code = 3

    def __init__(self) -> None:
        super().__init__("not everything can be carried over: change it in MongoDB, or pass --allow-loss to go on as listed")


class Different(Stop):
    exit_code = 4


class Fenced(Stop):
    exit_code = 5


def redacted(text: str) -> str:
    return _SECRET_OPTION.sub(r"\1***", _CREDENTIALS.sub("***@", text))


def say(text: str) -> None:
    with _lock:
        print(text, flush=True)


def warn(text: str) -> None:
    with _lock:
        print(f"nexadb-migrate: {redacted(text)}", file=sys.stderr, flush=True)


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def shown(document_id: object) -> str:
    text = json_util.dumps(document_id)
    return text if len(text) <= _ID_LENGTH_MAX else text[:_ID_LENGTH_MAX] + "..."


class Losses:
    """Reports what is left out or changed. The caller decides when to stop for it. Thread-safe."""

    def __init__(self, is_allowed: bool):
        self.is_allowed = is_allowed
        self._counts: Counter[str] = Counter()

    def in_catalog(self, findings: Iterable[str]) -> None:
        for finding in findings:
            self._print(finding, "", 1)

    def in_document(self, namespace: str, document_id: object, problems: Iterable[str], detail: str = "") -> None:
        """Prints the first documents with each problem."""
        for problem in problems:
            self._print(f"{namespace}: {problem}", f" (_id {shown(document_id)}{detail and ': '}{detail})", _EXAMPLE_COUNT)

    def stop_unless_allowed(self) -> None:
        if self._counts and not self.is_allowed:
            raise Unsupported

    def repeated(self) -> list[str]:
        """The problems that occurred more often than they were printed."""
        return [f"{finding}: {count:,} documents in all" for finding, count in self._counts.items() if count > _EXAMPLE_COUNT]

    def _print(self, finding: str, example: str, times: int) -> None:
        with _lock:
            is_printed = self._counts[finding] < times
            self._counts[finding] += 1 if example else int(is_printed)
        if is_printed:
            say(f"loss: {finding}{example}")
