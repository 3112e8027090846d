"""Checks and encodes the arguments of calls before anything is sent, and converts the returned documents. Pure functions."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import fields
from typing import Any, Protocol, cast, get_args

from ..errors import ConfigurationError, ProtocolError, invalid, suggestion
from ..options import DEFAULT_PORT, ClientOptions, ReadPreference, options_of
from ..uri import INSECURE_WARNING, ipv6_host, parse_address, parse_uri
from . import requests
from .bson_values import preference_name
from .calls import Call
from .codec import encode
from .conditions import check_operations, packed_conditions
from .generated_keys import with_declared_key, with_key
from .keys import with_unwrapped_key

log = logging.getLogger("nexadb")
_EMPTY_MAP = encode({})
_PREFERENCES = get_args(ReadPreference)


def packed_document(data: object) -> bytes:
    """Encodes the document of an insert."""
    return _packed_map(with_key(data))


def _packed_map(data: object) -> bytes:
    packed = encode(data)
    if not (0x80 <= packed[0] <= 0x8F or packed[0] in (0xDE, 0xDF)):
        raise invalid(f"a document must be a map, not a {type(data).__name__}", "data")
    return packed


def packed_replacement(data: object) -> bytes:
    return _packed_map(data)


def packed_update(updates: object) -> bytes:
    """Encodes fields or operators, or the stages of a pipeline."""
    return encode(cast("object", updates)) if isinstance(updates, (list, tuple)) else _packed_map(updates)


def named(what: str, name: str | None) -> str:
    """Checks the name of an object to change or delete. The node would use its default for an empty name."""
    if not name:
        raise invalid(f"the {what} has no name", what)
    return name


def check_optional_name(what: str, name: str | None) -> None:
    if name is not None:
        named(what, name)


def checked_name(what: str, name: object) -> str:
    if not isinstance(name, str) or not name:
        raise invalid(f"{what} must be a name, not {name!r:.100}", what)
    return name


def checked_grants(databases: Mapping[str, str] | None) -> Mapping[str, str] | None:
    """Refuses an empty map, which a node of release 1.1.0 takes for all databases."""
    if databases is not None and not databases:
        raise invalid("databases must name at least one database", "databases")
    return databases


def checked_preference(preference: object) -> ReadPreference | None:
    """Also accepts a `pymongo.ReadPreference`, and the `host:port` of one node."""
    if preference is None:
        return None
    name = preference if isinstance(preference, str) else preference_name(preference)
    if name not in _PREFERENCES and not (":" in name and parse_address(name)):
        known = ", ".join(_PREFERENCES)
        raise invalid(f"read_preference must be one of {known}, not {name!r}{suggestion(name, _PREFERENCES)}", "read_preference")
    return cast(ReadPreference, name)


def packed_filter(filters: Mapping[str, Any] | None) -> bytes:
    """Encodes the filter of a read. Only None stands for no filter: "", 0 and [] are errors."""
    return _EMPTY_MAP if filters is None else packed_conditions(filters)


def watch_fields(
    operations: Iterable[str] | None, resume_after: bytes | None, after: tuple[int, int] | None, before_images: bool
) -> dict[str, Any]:
    if resume_after is not None and after is not None:
        raise invalid("a change stream starts at resume_after or at after: pass only one", "after")
    return {
        "operations": None if operations is None else list(operations),
        "resume_after": resume_after,
        "after": None if after is None else list(after),
        "before_images": None if before_images else False,
    }


def packed_selection(
    filters: Mapping[str, Any] | None, event_filters: Mapping[str, Any] | None, projection: Mapping[str, Any] | Sequence[str] | None
) -> dict[str, bytes]:
    """Encodes these options of a change stream once, so that it resumes with the same even if the caller changes them."""
    packed = {name: packed_conditions(each) for name, each in (("filters", filters), ("event_filters", event_filters)) if each is not None}
    return packed if projection is None else packed | {"projection": encode(projection)}


def documents_of(value: Any) -> list[dict[str, Any]]:
    if not isinstance(value, list):
        raise ProtocolError("the response is not an array of documents")
    return value  # pyright: ignore[reportUnknownVariableType]


def row_of(value: Any) -> dict[str, Any]:
    """A result of a query or pipeline, which a projection may have left empty."""
    return {} if value == {} else document_of(value)


def document_of(value: Any) -> dict[str, Any]:
    if not isinstance(value, dict) or not value:
        raise ProtocolError("the response is not a document")
    return value  # pyright: ignore[reportUnknownVariableType]


def field_of(response: Mapping[str, Any], name: str) -> Any:
    if name not in response:
        raise ProtocolError(f"the response lacks the field {name!r}")
    return response[name]


def inserted_of(value: Any) -> dict[str, Any]:
    """The document in the response to CREATE. A stored one begins with `_id`, so an `id` before that is only the key."""
    document = document_of(value)
    if next(iter(document)) == "id":
        del document["id"]
    return document


def client_options(uri: str | None, host: str | None, port: int | None, more: dict[str, Any]) -> ClientOptions:
    """The options of a client from the arguments of its constructor."""
    known = {each.name for each in fields(ClientOptions)}
    for name in more:
        if name not in known:
            raise ConfigurationError(f"unknown option {name!r}{suggestion(name, [*known, 'uri', 'host', 'port'])}")
    if host is not None or port is not None:
        if uri is not None or "hosts" in more:
            raise ConfigurationError("specify either an address or host and port, not both")
        more = {**more, "hosts": ((_host_alone("localhost" if host is None else host), _checked_port(port)),)}
    options = options_of(more) if uri is None else parse_uri(uri).to_options(**more)
    if options.tls_insecure:
        log.warning("%s", INSECURE_WARNING)
    return options


def _checked_port(port: int | None) -> int:
    if port == 0:
        raise ConfigurationError("port must be a number from 1 to 65535, not 0")
    return DEFAULT_PORT if port is None else port


def _host_alone(host: str) -> str:
    """Parses a host without a port: a name, or an address with or without brackets."""
    host = host.strip()
    if not host:
        raise ConfigurationError("host is empty")
    if ":" not in host:
        return host
    address = ipv6_host(host[1:-1] if host.startswith("[") and host.endswith("]") else host)
    if address is None:
        raise ConfigurationError("host must be a name or an IP address: pass the port as port=, or a connection string as the first argument")
    return address


class CallFactory(Protocol):
    """An engine, or a runner, whose calls may belong to a transaction."""

    def call(self, message: requests.Message, collection: str | None = None, *, database: str | None = None) -> Call: ...


def batch_call(
    engine: CallFactory,
    collection: str,
    documents: Iterable[object] | None,
    operations: Iterable[Mapping[str, Any]] | None,
    options: requests.BatchWriteOptions,
    database: str | None,
) -> Call:
    if (documents is None) == (operations is None):
        raise invalid("specify either documents or operations", "documents")
    if documents is not None:
        return engine.call(requests.batch_write(encode([with_key(each) for each in documents]), options), collection, database=database)
    items = list(operations or ())
    check_operations(items)
    items = [with_unwrapped_key(each) for each in items]
    for action, prepare in (("put", with_declared_key), ("create", with_key)):
        items = [{**each, "data": prepare(each["data"])} if each.get("op") == action and "data" in each else each for each in items]
    return engine.call(requests.batch_write_operations(encode(items), options), collection, database=database)
