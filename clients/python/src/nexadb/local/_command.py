"""The binary, flags and environment of a local node."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator, Mapping
from importlib import metadata
from pathlib import Path
from typing import TypeAlias

from ..errors import ConfigurationError, NexaError

PathName: TypeAlias = str | os.PathLike[str]
#: The value of a flag of `nexadb serve`; True for a flag that takes none.
Setting: TypeAlias = PathName | int | float

HOST = "127.0.0.1"
_FIXED = {"data-dir": "pass `directory` instead", "host": f"it listens on {HOST}"}


class LocalNodeError(NexaError):
    """A local node could not be found, started or stopped."""

    code = "LOCAL_NODE"


def find_binary(binary: PathName | None = None) -> Path:
    """Returns `binary`, or else the first of: NEXADB_BIN, the package nexadb-server, the PATH."""
    origin, named = ("NEXADB_BIN", os.environ.get("NEXADB_BIN") or None) if binary is None else ("binary", binary)
    if named is not None:
        if found := shutil.which(named):
            return Path(found).absolute()
        raise LocalNodeError(f"{origin} is '{os.fspath(named)}', which is not an executable file")
    for candidate in (*_packaged_binaries(), "nexadb"):
        if found := shutil.which(candidate):
            return Path(found).absolute()
    raise LocalNodeError(
        "the nexadb binary was not found: install the server's wheel (pip install ./nexadb_server-*.whl), "
        "put nexadb on the PATH, or set NEXADB_BIN"
    )


def _packaged_binaries() -> Iterator[str]:
    """The wheel's script, which is not on the PATH unless its virtual environment is activated."""
    try:
        server = metadata.distribution("nexadb-server")
    except metadata.PackageNotFoundError:
        return
    # `pip install --target` moves the script here and does not update the list of files.
    yield str(server.locate_file("bin/nexadb"))
    yield from (os.path.realpath(str(file.locate())) for file in server.files or () if file.name == "nexadb")


def flags_of(settings: Mapping[str, Setting]) -> list[str]:
    """`max_frame="1MiB"` becomes `--max-frame=1MiB`. The node validates names and values."""
    flags: list[str] = []
    for keyword, value in settings.items():
        name = keyword.replace("_", "-")
        if name in _FIXED:
            raise ConfigurationError(f"'{keyword}' cannot be set for a local node: {_FIXED[name]}")
        if value is False or not isinstance(value, (str, int, float, os.PathLike)):
            raise ConfigurationError(f"'{keyword}' must be a string, a number, a path or True, not {value!r}")
        flags.append(f"--{name}" if value is True else f"--{name}={os.fspath(value) if isinstance(value, os.PathLike) else value}")
    return flags


def environment() -> dict[str, str]:
    """This process's variables, without those that configure a node or address systemd."""
    return {name: value for name, value in os.environ.items() if not name.startswith("NEXADB_") and name != "NOTIFY_SOCKET"}
