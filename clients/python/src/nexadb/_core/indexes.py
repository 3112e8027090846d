"""The payload of requests for indexes. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..errors import invalid
from ..types import Document, Filter, IndexKeys
from . import requests
from .bson_values import bson_name


def index_fields(
    keys: IndexKeys,
    name: str | None,
    unique: bool,
    sparse: bool,
    filters: Filter | None,
    expire_after: int | None,
    vector: Mapping[str, Any] | bool | None,
    text: Mapping[str, Any] | bool | None,
    wait: bool,
) -> requests.CreateIndexOptions:
    """Omits options that were not given."""
    text_options: Mapping[str, Any] | None = {} if text is True else None if text is False else text
    return {
        "keys": _keys(keys, text_options is not None),
        "name": name,
        "unique": unique or None,
        "sparse": sparse or None,
        "filters": filters,
        "expire_after": expire_after,
        # An empty map is a vector index with the defaults of the node.
        "vector": {} if vector is True else None if vector is False else vector,
        "text": text_options,
        "wait": None if wait else False,
    }


def _keys(keys: IndexKeys, is_text: bool) -> Any:
    if isinstance(keys, Mapping):
        return keys
    if any(bson_name(type(each)) == "IndexModel" for each in (keys if isinstance(keys, (list, tuple)) else [keys])):
        raise invalid("PyMongo's IndexModel is not supported: pass its keys and options to create_index", "keys")
    if not is_text:
        return keys if isinstance(keys, str) else [key if isinstance(key, str) else list(key) for key in keys]
    # A node without text indexes ignores the option `text`, but refuses these keys.
    return dict((key, "text") if isinstance(key, str) else key for key in ([keys] if isinstance(keys, str) else keys))


def is_whole(index: Document) -> bool:
    """Whether the index in a response is built, so that queries can use it."""
    return index.get("state") != "building"
