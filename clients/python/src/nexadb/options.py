"""The options of a client with their defaults, their names in a connection string, and the checks of their values.

`ClientOptions` contains only valid values, because they are checked when it is created. The options are the same in all
clients, see docs/reference/connection-strings.md.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, fields, replace
from typing import Any, Literal, get_args

from ._core import lz4
from .errors import ConfigurationError

ReadPreference = Literal["primary", "primaryPreferred", "secondary", "secondaryPreferred", "nearest"]
ReadConcern = Literal["local", "committed", "linearizable"]
Durability = Literal["disk", "os"]
WriteConcern = int | Literal["majority"]
#: How much of a vector index a search reads: a word, or the percentage.
Effort = float | Literal["fast", "balanced", "thorough"]

DEFAULT_PORT = 6970
NUMBER_MAX = 2_147_483_647
NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,119}")
#: Each of these turns TLS on, so that a program that gives one never sends its password in plaintext.
TLS_OPTIONS = ("tlsCAFile", "tlsCertFile", "tlsKeyFile", "tlsInsecure")

Address = tuple[str, int]


def text_of(address: Address) -> str:
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _option(default: Any, uri_name: str, *, low: int = 0, high: int = NUMBER_MAX, choices: tuple[str, ...] = ()) -> Any:
    return field(default=default, metadata={"uri": uri_name, "low": low, "high": high, "choices": choices})


@dataclass(frozen=True, kw_only=True)
class ClientOptions:
    hosts: tuple[Address, ...] = (("localhost", DEFAULT_PORT),)
    username: str | None = None
    password: str | None = field(default=None, repr=False)
    api_key: str | None = field(default=None, repr=False)
    #: The database of requests without one; None: the node's `default`.
    database: str | None = None

    read_preference: ReadPreference = _option("primary", "readPreference", choices=get_args(ReadPreference))
    max_staleness_seconds: int = _option(0, "maxStalenessSeconds")
    local_threshold_ms: int = _option(15, "localThresholdMS")
    timeout_ms: int = _option(30_000, "timeoutMS")
    server_selection_timeout_ms: int = _option(10_000, "serverSelectionTimeoutMS")
    connect_timeout_ms: int = _option(10_000, "connectTimeoutMS")
    pool_size: int = _option(1, "poolSize", low=1, high=1000)
    max_queue: int = _option(10_000, "maxQueue", low=1)
    retry_reads: bool = _option(True, "retryReads")
    retry_writes: bool = _option(True, "retryWrites")
    durability: Durability | None = _option(None, "durability", choices=get_args(Durability))
    #: None: writes name no `w`, and the node applies its `default-write-concern`.
    w: WriteConcern | None = _option(None, "w", low=1, choices=("majority",))
    wtimeout_ms: int = _option(0, "wtimeoutMS")
    #: None: reads name no `read_concern`, and the node applies its `default-read-concern`.
    read_concern: ReadConcern | None = _option(None, "readConcern", choices=get_args(ReadConcern))
    compress: Literal["lz4", "none"] = _option("none", "compress", choices=("lz4", "none"))
    app_name: str | None = _option(None, "appName")
    #: Documents have only `_id` and the program's own fields, and generated keys are ObjectIds.
    verbatim: bool = _option(False, "verbatim")
    tls: bool = _option(False, "tls")
    tls_ca_file: str | None = _option(None, "tlsCAFile")
    tls_cert_file: str | None = _option(None, "tlsCertFile")
    tls_key_file: str | None = _option(None, "tlsKeyFile")
    tls_insecure: bool = _option(False, "tlsInsecure")

    #: The largest frame that the client accepts, even if the node may send larger ones.
    max_frame_bytes: int = 64 << 20
    #: Uses only the given hosts, and none of the other nodes that they name.
    direct_connection: bool = False
    #: Traces and metrics with OpenTelemetry, which has to be installed.
    telemetry: bool = False

    def __post_init__(self) -> None:
        if not self.hosts:
            raise ConfigurationError("at least one host is required")
        for each in fields(self):
            name = each.metadata.get("uri")
            if name is not None:
                check(name, getattr(self, each.name), each)
        if self.database is not None and not NAME.fullmatch(self.database):
            raise ConfigurationError(f"'{self.database}' is not a valid database name")
        if self.compress == "lz4" and not lz4.IS_AVAILABLE:
            raise ConfigurationError("compress=lz4 needs the package lz4: pip install 'nexadb[lz4]'")
        if self.password is not None and self.username is None:
            raise ConfigurationError("a password requires a user")
        if self.api_key is not None and self.username is not None:
            raise ConfigurationError("specify either a user or an api_key, not both")
        if (self.tls_cert_file is None) != (self.tls_key_file is None):
            missing = "tlsCertFile" if self.tls_cert_file is None else "tlsKeyFile"
            raise ConfigurationError(f"tlsCertFile and tlsKeyFile must be given together: {missing} is missing")
        if not self.tls and (name := next((each for each in TLS_OPTIONS if getattr(self, BY_URI_NAME[each].name)), None)):
            raise ConfigurationError(f"{name} and tls=false contradict each other")

    @property
    def has_credentials(self) -> bool:
        """Whether a new connection may log in: a client certificate can be the login."""
        return self.username is not None or self.api_key is not None or self.tls_cert_file is not None

    def with_(self, **changes: Any) -> ClientOptions:
        return replace(self, **changes)


#: The options by their names in a connection string.
BY_URI_NAME = {each.metadata["uri"]: each for each in fields(ClientOptions) if "uri" in each.metadata}


def options_of(values: dict[str, Any]) -> ClientOptions:
    """Unless `tls` is among the values, it follows from the options of TLS."""
    implied: dict[str, Any] = {"tls": any(values.get(BY_URI_NAME[each].name) for each in TLS_OPTIONS)}
    return ClientOptions(**implied | values)


def check(name: str, value: Any, each: Any) -> None:
    """Raises an error if the value is invalid for the option `name`."""
    choices, default = each.metadata["choices"], each.default
    if value is default or (value is None and default is None):
        return
    if isinstance(default, bool):
        if not isinstance(value, bool):
            raise ConfigurationError(f"{name} must be true or false, not {value!r}")
    elif choices and value in choices:
        return
    elif isinstance(value, int) and not isinstance(value, bool) and (isinstance(default, int) or name == "w"):
        low, high = each.metadata["low"], each.metadata["high"]
        if not low <= value <= high:
            raise ConfigurationError(f"{name} must be an integer from {low} to {high}, not {value}")
    elif choices:
        more = " or a number" if name == "w" else ""
        raise ConfigurationError(f"{name} must be {', '.join(choices)}{more}, not {value!r}")
    elif isinstance(default, int):
        raise ConfigurationError(f"{name} must be an integer, not {value!r}")
    elif not isinstance(value, str) or not value:
        raise ConfigurationError(f"{name} must be a non-empty string")
