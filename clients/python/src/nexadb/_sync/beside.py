"""Background work of an object, in a thread. Remaining work is finished before the process ends."""

from __future__ import annotations

import atexit
import queue
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress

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
        #: Not an Event, whose lock stays held if a signal handler raises inside one of its methods.
        self._wake: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._thread: threading.Thread | None = None

    def start(self, work: Callable[[], None]) -> None:
        self._is_stopped = False
        self._wake = queue.SimpleQueue()
        self._thread = start_thread("nexadb-bulk", work, is_required=True)
        if self._thread is None:
            raise RuntimeError("cannot start the thread of a bulk writer")
        _active.add(self)

    def pause(self, seconds: float) -> bool:
        """Returns whether to continue after the pause."""
        if not self.is_ending:
            with suppress(queue.Empty):
                self._wake.get(timeout=max(0.0, seconds))
        return not self._is_stopped

    def stop(self) -> None:
        self._is_stopped = True
        self._wake.put(None)

    def end(self) -> None:
        self.is_ending = True
        self._wake.put(None)
        if self._thread is not None:
            self._thread.join(_LAST_SECONDS)
