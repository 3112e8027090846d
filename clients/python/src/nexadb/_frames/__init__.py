"""Conversions between documents and data frames. They do no I/O.

The modules of this package need optional libraries, so the client imports them on first use.
"""

import importlib
from typing import Any


def require(module: str, extra: str) -> Any:
    """Imports an optional module. If it is missing, the error names the extra that installs it."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError as error:
        message = f"{error.name} is not installed: install nexadb with the extra '{extra}'"
        raise ModuleNotFoundError(message, name=error.name) from error
