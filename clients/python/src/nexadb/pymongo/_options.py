"""Divides the address and options of a `MongoClient` between PyMongo and the NexaDB client."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from pymongo import monitoring
from pymongo.errors import ConfigurationError, InvalidURI
from pymongo.uri_parser_shared import split_options

from .. import errors
from .._core import lz4
from ..options import BY_URI_NAME, ClientOptions, options_of
from ..uri import parse_uri

#: Options of a NexaDB connection string that PyMongo does not know.
_NATIVE = ("durability", "poolSize", "maxQueue", "compress", "tlsCertFile", "tlsKeyFile", "verbatim")
#: PyMongo applies these itself, or puts them into its commands. Names are in lower case.
_PYMONGO = """
    document_class tz_aware tzinfo type_registry uuidrepresentation unicode_decode_error_handler datetime_conversion connect
    w wtimeoutms journal fsync readconcernlevel readpreference read_preference maxstalenessseconds timeoutms
    username password event_listeners server_api driver tls
""".split()  # noqa: SIM905
#: By their name in PyMongo: the option of the NexaDB client.
_RENAMED = {
    "appname": "app_name",
    "retryreads": "retry_reads",
    "retrywrites": "retry_writes",
    "tlscafile": "tls_ca_file",
    "tlsinsecure": "tls_insecure",
    "tlsallowinvalidcertificates": "tls_insecure",
}
#: Likewise for those that PyMongo has converted to seconds.
_SECONDS = {
    "serverselectiontimeoutms": "server_selection_timeout_ms",
    "connecttimeoutms": "connect_timeout_ms",
    "sockettimeoutms": "timeout_ms",
}
#: Satisfied by construction: operations share connections and never wait for a free one, and the
#: client keeps these open and polls over them. LZ4 has no level, and users belong to no database.
_SATISFIED = """
    minpoolsize maxidletimems maxconnecting waitqueuetimeoutms heartbeatfrequencyms servermonitoringmode
    zlibcompressionlevel authsource
""".split()  # noqa: SIM905
#: `tlsInsecure` sets these.
_IMPLIED = ("tlsallowinvalidhostnames", "tlsdisableocspendpointcheck")


def split(host: str | Sequence[str] | None, keywords: dict[str, Any]) -> tuple[list[str] | None, dict[str, Any]]:
    """The hosts as PyMongo reads them, and the options that only the NexaDB client has, which are removed from `keywords`."""
    native = {BY_URI_NAME[name].name: keywords.pop(name) for name in _NATIVE if name in keywords}
    hosts: list[str] = []
    for each in [host] if isinstance(host, str) else host or ():
        if each.startswith("mongodb+srv://"):
            raise ConfigurationError("NexaDB does not support mongodb+srv:// addresses: list the nodes, as in nexadb://db1,db2")
        scheme = re.match(r"(nexadbs?|mongodb)://", each)
        if scheme is None and "/" in each:
            # The address is not repeated, because it may contain a password.
            raise InvalidURI("an address must begin with nexadb://, nexadbs:// or mongodb://, or be a host with an optional port")
        if scheme is not None:
            address, _, query = each[scheme.end() :].partition("?")
            pairs = [re.sub(r"^readConcern=", "readConcernLevel=", pair) for pair in query.split("&") if pair]
            pairs = ["readConcernLevel=majority" if pair == "readConcernLevel=committed" else pair for pair in pairs]
            ours = [pair for pair in pairs if pair.partition("=")[0] in _NATIVE]
            try:
                native = {BY_URI_NAME[name].name: value for name, value in parse_uri("nexadb://h?" + "&".join(ours)).options.items()} | native
            except errors.ConfigurationError as error:
                raise ConfigurationError(str(error)) from None
            theirs = [pair for pair in pairs if pair not in ours] + (["tls=true"] if scheme[1] == "nexadbs" else [])
            _check_options(theirs)
            each = f"mongodb://{address}" + (("?" if "/" in address else "/?") + "&".join(theirs) if theirs else "")
        hosts.append(each)
    return None if host is None else hosts, native


def _check_options(pairs: list[str]) -> None:
    """PyMongo only warns of an invalid option of an address, and would go on without it, even in plaintext."""
    for pair in pairs:
        try:
            split_options(pair)
        except (ValueError, ConfigurationError) as error:
            raise ConfigurationError(f"invalid option {pair.partition('=')[0]!r} in the address: {error}") from None


def client_options(client: Any, native: dict[str, Any]) -> ClientOptions:
    """The options of the NexaDB client behind a `MongoClient`, which has validated its own."""
    given, parsed = client.options._options, client._resolve_srv_info
    if any(port is None for _, port in parsed["seeds"]):
        raise ConfigurationError("NexaDB does not support Unix domain sockets")
    if native.get("verbatim") is False:
        raise ConfigurationError("nexadb.pymongo is always verbatim: use NexaClient for the server's fields")
    # PyMongo's defaults: operations have no time limit.
    options: dict[str, Any] = {"timeout_ms": 0, "server_selection_timeout_ms": 30_000, "connect_timeout_ms": 20_000}
    for key in given:
        name, value = key.lower(), given[key]
        if name in _RENAMED:
            options[_RENAMED[name]] = value
        elif name in _SECONDS:
            options[_SECONDS[name]] = round((value or 0) * 1000)
        elif name == "localthresholdms":
            options["local_threshold_ms"] = round(value)
        elif name == "tlscertificatekeyfile":
            options["tls_cert_file"] = options["tls_key_file"] = value
        elif name == "maxpoolsize":
            if value and isinstance(size := native.get("pool_size"), int):
                native = native | {"pool_size": min(size, value)}
        elif name == "compressors":
            # As in PyMongo, this offers compression and does not require it.
            options["compress"] = "lz4" if value and lz4.IS_AVAILABLE else "none"
        elif name == "directconnection" and value:
            # As in PyMongo, the one node serves reads whatever its role.
            options |= {"direct_connection": True, "read_preference": "primaryPreferred"}
        elif name == "replicaset" and value:
            raise ConfigurationError("a NexaDB cluster has no name to check: remove the option replicaSet, which discovery does not need")
        elif name == "authsource" and value == "$external":
            raise ConfigurationError("NexaDB does not support authSource=$external")
        elif not (name in _PYMONGO or name in _SATISFIED or value is None or value is False or (name in _IMPLIED and given.get("tlsinsecure"))):
            raise ConfigurationError(f"NexaDB does not support the option {given.cased_key(key)}")
    for listener in given.get("event_listeners") or ():
        if not isinstance(listener, monitoring.CommandListener):
            raise ConfigurationError(f"{type(listener).__name__} would get no events with NexaDB: only a CommandListener does")
    if client.options.pool_options._ssl_context is not None or given.get("tls") is False:
        options["tls"] = client.options.pool_options._ssl_context is not None
    options |= {"username": parsed["username"] or None, "password": parsed["password"] or None}
    try:
        return options_of({"hosts": tuple(sorted(parsed["seeds"])), "verbatim": True} | options | native)
    except errors.ConfigurationError as error:
        raise ConfigurationError(str(error)) from None
