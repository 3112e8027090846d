"""PyMongo on NexaDB: `import nexadb.pymongo as pymongo`. See clients/python/docs/pymongo.md.

`MongoClient` and `AsyncMongoClient` are subclasses of PyMongo's. Its databases, collections, cursors
and sessions run unchanged, and the commands that they build are translated into requests of the
NexaDB client. All other names and submodules are PyMongo's own.
"""

from __future__ import annotations

import importlib
import sys
from typing import Any

try:
    import pymongo as _pymongo
except ModuleNotFoundError as _error:
    raise ImportError("nexadb.pymongo needs PyMongo: pip install 'nexadb[pymongo]'") from _error

# The clients override private methods, which change between minor releases.
if _pymongo.version_tuple[:2] != (4, 20):
    raise ImportError(f"nexadb.pymongo needs PyMongo 4.20, not {_pymongo.version}: pip install 'nexadb[pymongo]'")

from pymongo import *  # noqa: F403  # pyright: ignore[reportWildcardImportFromLibrary]

from ._async.client import AsyncMongoClient as AsyncMongoClient
from ._sync.client import MongoClient as MongoClient

__all__ = list(_pymongo.__all__)  # pyright: ignore[reportUnsupportedDunderAll]

_SUBMODULES = """
    asynchronous.change_stream asynchronous.client_session asynchronous.collection asynchronous.command_cursor asynchronous.cursor
    asynchronous.database change_stream client_session collation collection command_cursor cursor database driver_info errors
    monitoring operations read_concern read_preferences results server_api typings write_concern
"""
for _name in _SUBMODULES.split():
    sys.modules[f"{__name__}.{_name}"] = importlib.import_module(f"pymongo.{_name}")


def __getattr__(name: str) -> Any:
    return getattr(_pymongo, name)
