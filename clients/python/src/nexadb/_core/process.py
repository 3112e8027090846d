"""Detects that this process is a forked child, so that it drops the state of its parent.

`os.register_at_fork` is not enough: a server that forks in C, such as uWSGI, runs no hooks. So
whatever uses a socket, a lock or the client id of an `op_id` first calls `detect_fork`.
"""

from __future__ import annotations

import mmap
import os
import sys
import threading
from collections.abc import Callable

#: Linux 4.14. The module `mmap` has no name for it.
_MADV_WIPEONFORK = 18


class _PidMarker:
    """The portable marker, which costs a call of `getpid` per read."""

    _pid = 0

    def __getitem__(self, index: int) -> int:
        return self._pid == os.getpid()

    def __setitem__(self, index: int, value: int) -> None:
        self._pid = os.getpid()


def _accepts(page: mmap.mmap, advice: int) -> bool:
    try:
        page.madvise(advice)
    except OSError:
        return False
    return True


def _new_marker() -> mmap.mmap | _PidMarker:
    """Returns a marker whose first byte reads as zero in a child process."""
    if sys.platform == "linux":
        page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE)
        # An emulator that accepts invalid advice ignores the valid one, too.
        if not _accepts(page, -1) and _accepts(page, _MADV_WIPEONFORK):
            return page
    return _PidMarker()


_marker = _new_marker()
_marker[0] = 1
_generation = 0
_handlers: list[Callable[[], None]] = []
#: By process id, because a thread of the parent may have held its lock at the fork.
_locks: dict[int, threading.RLock] = {}


def on_fork(handler: Callable[[], None]) -> None:
    """Runs `handler` in each child process. It runs again if it is interrupted."""
    _handlers.append(handler)


def detect_fork() -> int:
    """Runs the handlers if this is a new process. Returns the number of forks since the import."""
    global _generation
    if not _marker[0]:
        with _locks.setdefault(os.getpid(), threading.RLock()):
            if not _marker[0]:
                for handler in _handlers:
                    handler()
                _generation += 1
                _marker[0] = 1
    return _generation


if hasattr(os, "register_at_fork"):
    # Closes the inherited descriptors even if the child never uses a client.
    os.register_at_fork(after_in_child=detect_fork)
