"""Warnings that a process shows once, at the line of the program that caused them."""

from __future__ import annotations

import inspect
import warnings

_SHOWN_COUNT_MAX = 1024
_shown: set[str] = set()


def warn_once(category: type[Warning], message: str) -> None:
    if message in _shown:
        return
    level, frame = 1, inspect.currentframe()
    while frame is not None and frame.f_globals.get("__name__", "").partition(".")[0] == "nexadb":
        level, frame = level + 1, frame.f_back
    # A filter may turn the warning into an error, which every call then raises.
    warnings.warn(message, category, stacklevel=level)
    if len(_shown) < _SHOWN_COUNT_MAX:
        _shown.add(message)
