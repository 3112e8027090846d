"""`LocalNode`: a data directory and a port, and the process that currently serves them."""

from __future__ import annotations

import atexit
import contextlib
import os
import re
import shutil
import socket
import tempfile
from collections.abc import Mapping
from pathlib import Path

from ..errors import ConfigurationError
from ._command import HOST, LocalNodeError, PathName, Setting, find_binary, flags_of
from ._process import Process


def start_node(
    directory: PathName | None = None, *, port: int = 0, binary: PathName | None = None, timeout: float = 60, **settings: Setting
) -> LocalNode:
    """Starts a node on 127.0.0.1, and returns when it accepts connections.

    Without `directory` the data is temporary, and with `port=0` the port is a free one. `timeout`
    limits the start, in seconds. `settings` are flags of `nexadb serve`, as in `memory="256MiB"`.
    """
    node = LocalNode(directory, port, binary, timeout)
    node._start(settings)
    return node


class LocalNode:
    """A node from `start_node`. It runs until `stop` or the end of the process that started it."""

    def __init__(self, directory: PathName | None, port: int, binary: PathName | None, timeout: float):
        if directory is not None and not (isinstance(directory, (str, os.PathLike)) and os.fspath(directory)):
            raise ConfigurationError(f"'directory' must be a path, or None for a temporary one, not {directory!r}")
        if type(port) is not int or not 0 <= port <= 65535:
            raise ConfigurationError(f"'port' must be an integer from 0 to 65535, not {port!r}")
        if not isinstance(timeout, (int, float)) or not timeout > 0:
            raise ConfigurationError(f"'timeout' must be a positive number of seconds, not {timeout!r}")
        self._binary = find_binary(binary)
        self._timeout = timeout
        self._owner = os.getpid()
        self._is_temporary = directory is None
        self._is_stopped = False
        self._flags: list[str] = []
        self._process: Process | None = None
        self.directory = Path(tempfile.mkdtemp(prefix="nexadb-") if directory is None else directory).absolute()
        self._reservation = None if port else _reserve_port()
        self.port: int = self._reservation.getsockname()[1] if self._reservation else port
        #: The connection string.
        self.url = f"nexadb://{HOST}:{self.port}"
        #: The address of the HTTP gateway, which the setting `http_port=0` enables.
        self.http_url: str | None = None
        # Also keeps the node running when the caller keeps only its URL.
        atexit.register(self.stop)

    def __repr__(self) -> str:
        return f"LocalNode({self.url}, {self.directory})"

    def __enter__(self) -> LocalNode:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def pid(self) -> int:
        return self._own_process().pid

    @property
    def is_running(self) -> bool:
        return self._own_process().is_running()

    @property
    def log(self) -> str:
        """The output since the last start, up to its last MiB."""
        return self._own_process().log()

    def kill(self) -> None:
        """Crashes the node with SIGKILL. It keeps its data and port for `restart`."""
        self._own_process().kill()

    def restart(self) -> None:
        """Shuts the node down if it is running, and starts it with the same data and port."""
        previous = self._own_process()
        if self._is_stopped:
            raise LocalNodeError("a stopped node cannot be restarted: call start_node")
        previous.shut_down()
        self._run()

    def stop(self) -> None:
        """Ends the node and removes temporary data. In a forked child it leaves both alone."""
        if self._is_stopped:
            return
        self._is_stopped = True
        atexit.unregister(self.stop)
        is_owner = os.getpid() == self._owner
        # The steps run in reverse order, and each runs even if another fails.
        with contextlib.ExitStack() as steps:
            if self._reservation:
                steps.callback(self._reservation.close)
            if self._process:
                steps.callback(self._process.dismiss_watchdog if is_owner else self._process.close)
            if is_owner and self._is_temporary and self.directory.exists():
                steps.callback(shutil.rmtree, self.directory)
            if is_owner and self._process:
                steps.callback(self._process.kill if self._is_temporary else self._process.shut_down)

    def _start(self, settings: Mapping[str, Setting]) -> None:
        try:
            self._flags = flags_of({"admin_port": "off", **settings})
            self._run()
        except BaseException:
            self.stop()
            raise

    def _run(self) -> None:
        command = [str(self._binary), "serve", f"--data-dir={self.directory}", f"--host={HOST}", f"--port={self.port}", *self._flags]
        previous, self._process = self._process, Process(command, self.directory if self._is_temporary else None)
        # Only now, so that a watchdog guards the directory at every moment.
        if previous:
            previous.dismiss_watchdog()
        try:
            gateway = re.search(r", HTTP on (https?://[^\s,/]+)", self._process.wait_until_listening(self._timeout))
        except BaseException:
            self._process.kill()
            raise
        self.http_url = gateway[1] if gateway else None

    def _own_process(self) -> Process:
        if self._process is None or os.getpid() != self._owner:
            raise LocalNodeError("only the process that started a node can control it")
        return self._process


def _reserve_port() -> socket.socket:
    """Binds a free port without listening on it.

    Linux then assigns the port to no other socket, even while the node is down, but lets the node
    listen on it, because both sockets have SO_REUSEADDR.
    """
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind((HOST, 0))
    return reservation
