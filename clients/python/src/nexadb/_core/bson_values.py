"""The values and option objects of PyMongo and its package `bson`.

They are recognized by the module and name of their class, so neither package is imported. Callers
ask only after the types of this client have not matched.
"""

from __future__ import annotations

import re
from typing import Any, cast

import msgpack

from ..errors import invalid

_REGEX_OPTIONS = {"i": re.IGNORECASE, "m": re.MULTILINE, "s": re.DOTALL, "u": re.UNICODE, "x": re.VERBOSE}
_INSTEAD = {
    "Timestamp": "use a datetime with a time zone, as from its as_datetime()",
    "Code": "store str(code), and its scope in another field",
    "MinKey": "omit the lower bound",
    "MaxKey": "omit the upper bound",
    "WriteConcern": "pass w=, wtimeout_ms= and durability=",
    "IndexModel": "pass its keys and options to create_index",
    **dict.fromkeys(("InsertOne", "UpdateOne", "UpdateMany", "ReplaceOne", "DeleteOne", "DeleteMany"), "pass it to bulk_write"),
}


def bson_name(kind: Any) -> str | None:
    """The name of the class of PyMongo that `kind` is or inherits from."""
    bases: tuple[type, ...] = kind.__mro__ if isinstance(kind, type) else ()
    return next((each.__name__ for each in bases if each.__module__.partition(".")[0] in ("bson", "pymongo")), None)


def regex_body(regex: Any) -> bytes:
    """The body of the extension for a `bson.Regex`."""
    if regex.flags & re.LOCALE:
        raise TypeError("a regular expression cannot have the flag LOCALE")
    source = regex.pattern if isinstance(regex.pattern, str) else regex.pattern.decode()
    return f"{source}\0{''.join(letter for letter, flag in _REGEX_OPTIONS.items() if regex.flags & flag)}".encode()


def equivalent(value: Any) -> object:
    """The value that stands for one of PyMongo. Raises a TypeError that names what to use instead."""
    kind = cast("Any", type(value))
    name = bson_name(kind)
    if name == "DatetimeMS":
        seconds, milliseconds = divmod(int(value), 1000)
        return msgpack.Timestamp(seconds, milliseconds * 1_000_000)
    if name == "DBRef":
        return dict(value.as_doc())
    if name == "Collation":
        return value.document
    if name == "ReadConcern" and value.level:
        return "committed" if value.level == "majority" else value.level
    if name is None:
        raise TypeError(f"a document cannot hold a {kind.__name__}")
    raise unsupported(name)


def unsupported(name: str) -> TypeError:
    return TypeError(f"PyMongo's {name} is not supported: {_INSTEAD.get(name, 'use nexadb.pymongo for the API of PyMongo')}")


def preference_name(preference: Any) -> str:
    """The name of a `pymongo.ReadPreference`."""
    if not hasattr(preference, "mongos_mode"):
        raise invalid(f"read_preference must be a name such as 'secondary', not a {type(preference).__name__}", "read_preference")
    if preference.document.keys() != {"mode"}:
        raise invalid("a read preference takes no tags or hedge; for maxStalenessSeconds use the client's option", "read_preference")
    return str(preference.mongos_mode)
