"""Connection strings: `nexadb://[user[:password]@]host[:port][,...][/database][?option=value[&...]]`, `nexadbs://` for TLS.

This is a separate parser, because those of the standard library do not support several hosts. The ConfigurationError for an
invalid string names the wrong part and never contains the password. `clients/conformance/uris.json` contains the test cases for
all clients.
"""

from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote_to_bytes

from .errors import ConfigurationError, suggestion
from .options import BY_URI_NAME, DEFAULT_PORT, NAME, TLS_OPTIONS, Address, ClientOptions, check, options_of

INSECURE_WARNING = "tlsInsecure: the certificates of nodes are not verified"
_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")
_HOST = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9._-]*[A-Za-z0-9_])?\.?")
_PORT = re.compile(r"[0-9]{1,5}")
_WHOLE = re.compile(r"[0-9]+")
_ZONE = re.compile(r"[A-Za-z0-9._~-]+")


@dataclass(frozen=True)
class ConnectionString:
    """A parsed connection string. `options` contains the given options; `warnings` is about dangerous ones."""

    hosts: tuple[Address, ...]
    tls: bool
    username: str | None = None
    password: str | None = field(default=None, repr=False)
    database: str | None = None
    options: dict[str, Any] = field(default_factory=dict[str, Any])
    warnings: tuple[str, ...] = ()

    def to_options(self, **overrides: Any) -> ClientOptions:
        """The options of a client. `overrides` have priority over the connection string."""
        values: dict[str, Any] = {BY_URI_NAME[name].name: value for name, value in self.options.items()}
        values |= {"hosts": self.hosts, "username": self.username, "password": self.password, "database": self.database}
        if self.tls:
            values["tls"] = True
        return options_of(values | overrides)


def parse_uri(uri: str) -> ConnectionString:
    scheme, separator, rest = uri.strip(" \t\r\n").partition("://")
    scheme = scheme.lower()
    if not separator or scheme not in ("nexadb", "nexadbs"):
        raise ConfigurationError("an address must begin with the scheme nexadb:// or nexadbs://")
    if "#" in rest:
        raise ConfigurationError("an address cannot contain '#': write %23 in a name or password")
    rest, _, query = rest.partition("?")
    authority, _, path = rest.partition("/")
    if "@" not in authority and ("@" in path or "@" in query.partition("=")[0]):
        raise ConfigurationError("a bare '/' or '?' in the user or password: write %2F or %3F")
    username, password, host_list = _credentials(authority)
    hosts = _hosts(host_list)
    database = _database(path)
    options = _options(query)
    warnings: list[str] = []
    tls_reason = "nexadbs://" if scheme == "nexadbs" else next((each for each in TLS_OPTIONS if each in options), None)
    if tls_reason and options.get("tls") is False:
        raise ConfigurationError(f"{tls_reason} and tls=false contradict each other")
    if ("tlsCertFile" in options) != ("tlsKeyFile" in options):
        missing = "tlsKeyFile" if "tlsCertFile" in options else "tlsCertFile"
        raise ConfigurationError(f"tlsCertFile and tlsKeyFile must be given together: {missing} is missing")
    if options.get("tlsInsecure"):
        warnings.append(INSECURE_WARNING)
    tls = tls_reason is not None or options.get("tls") is True
    return ConnectionString(hosts, tls, username, password, database, options, tuple(warnings))


def _credentials(authority: str) -> tuple[str | None, str | None, str]:
    before, at, host_list = authority.rpartition("@")
    if not at:
        return None, None, host_list
    username, colon, password = before.partition(":")
    if not username:
        raise ConfigurationError("there is no user before '@' or the password")
    if "@" in before:
        raise ConfigurationError("a bare '@' in the user or password: write %40")
    if ":" in password:
        raise ConfigurationError("a bare ':' in the password: write %3A")
    return _unescaped(username, "the user"), _unescaped(password, "the password") if colon else None, host_list


def _hosts(host_list: str) -> tuple[Address, ...]:
    found: dict[Address, None] = {}
    for number, item in enumerate(host_list.split(","), 1):
        # The error does not contain the text: if the '@' is missing, it is a password.
        found[_host(item, f"host {number} of the address")] = None
    return tuple(found)


def _host(item: str, what: str = "the host") -> Address:
    if item.startswith("["):
        inner, bracket, behind = item[1:].partition("]")
        host = ipv6_host(inner)
        if host is None or not bracket or (behind and not behind.startswith(":")):
            raise ConfigurationError(f"{what} is not an IPv6 address in brackets")
        return host, _port(behind[1:], what) if behind else DEFAULT_PORT
    host, colon, port = item.partition(":")
    if not _HOST.fullmatch(host) or ":" in port:
        raise ConfigurationError(f"{what} is not a name, an IPv4 address or an IPv6 address in brackets")
    return host.lower(), _port(port, what) if colon else DEFAULT_PORT


def ipv6_host(text: str) -> str | None:
    """An IPv6 address, such as `fe80::1%eth0` with a zone, or None. Before a zone, both % and %25 (RFC 6874) are accepted."""
    address, percent, zone = text.partition("%")
    if len(zone) > 2:
        zone = zone.removeprefix("25")
    try:
        ipaddress.IPv6Address(address)
    except ValueError:
        return None
    if percent and not _ZONE.fullmatch(zone):
        return None
    return address.lower() + percent + zone


def _port(text: str, what: str) -> int:
    if not _PORT.fullmatch(text) or not 1 <= int(text) <= 65_535:
        raise ConfigurationError(f"the port of {what} is not a number from 1 to 65535")
    return int(text)


def parse_address(text: str) -> Address | None:
    """Parses `host:port` from a node; None if it is invalid."""
    try:
        return _host(text)
    except ConfigurationError:
        return None


def _database(path: str) -> str | None:
    if not path:
        return None
    name = _unescaped(path, "the database")
    if not NAME.fullmatch(name):
        raise ConfigurationError(f"{path!r} is not a valid database name")
    return name


def _options(query: str) -> dict[str, Any]:
    options: dict[str, Any] = {}
    for pair in query.split("&"):
        if not pair:
            continue
        name, equals, text = pair.partition("=")
        if not name:
            raise ConfigurationError("an option without a name")
        known = BY_URI_NAME.get(name)
        if known is None:
            raise ConfigurationError(f"unknown option {name!r}{suggestion(name, BY_URI_NAME)}")
        if name in options:
            raise ConfigurationError(f"{name} is given twice")
        if not equals or not text:
            raise ConfigurationError(f"{name} has no value")
        options[name] = value = _value(name, _unescaped(text, name), known.default)
        check(name, value, known)
    return options


def _value(name: str, text: str, default: object) -> Any:
    if isinstance(default, bool):
        return {"true": True, "false": False}.get(text, text)
    if (isinstance(default, int) or name == "w") and _WHOLE.fullmatch(text):
        return int(text)
    return text


def _unescaped(text: str, what: str) -> str:
    if _ESCAPE.search(text):
        raise ConfigurationError(f"invalid escape in {what}: expected % and two hexadecimal digits; write % itself as %25")
    try:
        return unquote_to_bytes(text).decode("utf-8")
    except UnicodeDecodeError:
        raise ConfigurationError(f"the escapes of {what} are not UTF-8") from None
