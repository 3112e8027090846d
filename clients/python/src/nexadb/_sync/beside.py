"""Background work of an object, in a thread. Remaining work is finished before the process ends."""

from __future__ import annotations

import atexit
import threading
import weakref
from collections.abc import Callable

from .._core.process import detect_fork, on_fork
from .._core.threads import start_thread

Lock = threading.Lock
#: How long the end of the process waits for each thread.
_LAST_SECONDS = 30.0

_active: weakref.WeakSet[Beside] = weakref.WeakSet()


@atexit.register
def _end_all() -> None:
    detect_fork()
    for each in list(_active):
        each.end()


# The threads do not exist in a child process.
on_fork(_active.clear)


class Beside:
    """At most one thread at a time. It ends when its work is done, or at its next pause after `stop`."""

    def __init__(self) -> None:
        #: The process is ending, so the work must not pause any more.
        self.is_ending = False
        self._is_stopped = False
        self._wake = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self, work: Callable[[], None]) -> None:
        self._is_stopped = False
        self._wake.clear()
        self._thread = start_thread("nexadb-bulk", work, is_required=True)
        if self._thread is None:
            raise RuntimeError("cannot start the thread of a bulk writer")
        _active.add(self)

    def pause(self, seconds: float) -> bool:
        """Returns whether to continue after the pause."""
        self._wake.wait(seconds)
        return not self._is_stopped

    def stop(self) -> None:
        self._is_stopped = True
        self._wake.set()

    def end(self) -> None:
        self.is_ending = True
        self._wake.set()
        if self._thread is not None:
            self._thread.join(_LAST_SECONDS)
