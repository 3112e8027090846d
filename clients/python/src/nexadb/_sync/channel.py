"""A connected socket for the blocking client: writing never blocks, and reading waits for a limited time.

On POSIX systems the kernel limits the time (SO_RCVTIMEO), so that each request needs one system call for writing and one for
reading. On other systems the socket is non-blocking and `wait` is used; also for the sockets of gevent and eventlet, which do
not support SO_RCVTIMEO.
"""

from __future__ import annotations

import select
import socket
import struct
import sys

from .._core.keepalive import keep_alive
from ..errors import NexaError

_HAS_TIMEOUT = sys.platform != "win32" and hasattr(socket, "SO_RCVTIMEO") and hasattr(socket, "MSG_DONTWAIT")
_TIMEVAL = struct.Struct("ll")
_DONT_WAIT: int = getattr(socket, "MSG_DONTWAIT", 0)
#: The longest wait for input. After it, the connection does its regular checks.
TICK_SECONDS = 0.5


def is_foreign(error: OSError) -> bool:
    """Whether an error was not raised by a system call but by a signal handler, such as the TimeoutError of an alarm."""
    return error.errno is None and not isinstance(error, NexaError)


class Channel:
    __slots__ = ("_buffer", "_has_timeout", "_view", "limit", "socket")

    def __init__(self, connected: socket.socket, byte_count: int = 1 << 18):
        self.socket = connected
        self._buffer = bytearray(byte_count)
        self._view = memoryview(self._buffer)
        #: The current time limit of the socket for reading.
        self.limit = 0.0
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        keep_alive(connected)
        self._has_timeout = _HAS_TIMEOUT and type(connected).__module__ == "socket"
        connected.setblocking(self._has_timeout)

    def send(self, data: bytes | memoryview) -> int:
        """Sends as much as possible without blocking. Returns the number of bytes."""
        try:
            return self.socket.send(data, _DONT_WAIT)
        except BlockingIOError:
            return 0

    def receive(self, seconds: float) -> bytes | None:
        """The bytes received within `seconds`; None if there were none, and empty at the end of the stream."""
        try:
            if seconds <= 0.0:
                count = self.socket.recv_into(self._buffer, 0, _DONT_WAIT)
            elif self._has_timeout:
                if seconds > TICK_SECONDS:
                    seconds = TICK_SECONDS
                if seconds != self.limit:
                    self._set_limit(seconds)
                count = self.socket.recv_into(self._buffer)
            else:
                self.wait(True, False, min(seconds, TICK_SECONDS))
                count = self.socket.recv_into(self._buffer)
        except BlockingIOError:
            return None
        return bytes(self._view[:count])

    def _set_limit(self, seconds: float) -> None:
        microseconds = max(1000, int(seconds * 1_000_000))
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, _TIMEVAL.pack(*divmod(microseconds, 1_000_000)))
        self.limit = seconds

    def wait(self, for_input: bool, for_output: bool, seconds: float) -> bool:
        """Waits until the socket can be read or written. Returns whether it can be read."""
        # Checked in each call, because eventlet removes `poll` at runtime.
        if hasattr(select, "poll"):
            poll = select.poll()
            poll.register(self.socket, (select.POLLIN if for_input else 0) | (select.POLLOUT if for_output else 0))
            return any(events & select.POLLIN for _, events in poll.poll(seconds * 1000))
        readable, _, _ = select.select([self.socket] if for_input else [], [self.socket] if for_output else [], [], seconds)
        return bool(readable)

    def shut(self) -> None:
        """Shuts down both directions, which wakes the threads that wait for this socket. Closing it would not wake them."""
        try:
            self.socket.shutdown(socket.SHUT_RDWR)
        except OSError as error:
            if is_foreign(error):
                raise

    def close(self) -> None:
        self.shut()
        self.socket.close()
