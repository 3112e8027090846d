"""Keeps threads from deadlocking on the GIL across a fork in C, such as uWSGI's.

If a thread waits for the GIL at the fork, the GIL's condition variable has a waiter in the child
that never wakes. glibc blocks on it as soon as a second thread waits. `os.fork` prevents that by
creating a new GIL, in `PyOS_AfterFork_Child`.
"""

from __future__ import annotations

import os
import sys
import threading
import traceback


def prepare_for_thread() -> bool:
    """Reinitializes the interpreter if a fork did not. Returns whether to start a thread now."""
    if _is_about_to_fork():
        return False
    if _has_only_dead_threads():
        if _uses_state_of_fork_hooks():
            return False
        _reinitialize()
    return True


def _is_about_to_fork() -> bool:
    """Whether uWSGI is loading the application, in the process that forks the workers."""
    uwsgi = sys.modules.get("uwsgi")
    roles = (getattr(uwsgi, name, bool) for name in ("worker_id", "mule_id", "i_am_the_spooler"))
    return hasattr(uwsgi, "worker_id") and not any(role() for role in roles) and threading.current_thread() is threading.main_thread()


def _has_only_dead_threads() -> bool:
    """Whether the only interpreter has the states of other threads, and the process has none.

    Reinitialization frees all other thread states and interpreters, so none may be in use.
    """
    if sys.implementation.name != "cpython" or threading.active_count() == 1:
        return False
    try:
        if len(os.listdir("/proc/self/task")) > 1:
            return False
        interpreter = _call("PyInterpreterState_Head")
        has_threads = _call("PyThreadState_Next", _call("PyInterpreterState_ThreadHead", interpreter))
        return bool(has_threads) and not _call("PyInterpreterState_Next", interpreter)
    except (OSError, ImportError, AttributeError):  # no procfs, ctypes or exported C API
        return False


def _uses_state_of_fork_hooks() -> bool:
    """The standard library's hooks unset the running event loop and reset the locks of logging."""
    asyncio = sys.modules.get("asyncio")
    if asyncio is not None and asyncio._get_running_loop() is not None:
        return True
    return any(frame.f_globals.get("__name__") == "logging" for frame, _ in traceback.walk_stack(sys._getframe()))


def _reinitialize() -> None:
    try:
        # Takes the locks that the second call releases.
        _call("PyOS_BeforeFork")
    finally:
        _call("PyOS_AfterFork_Child")


def _call(name: str, *pointers: int | None) -> int | None:
    """Calls a function of CPython that takes pointers, with the GIL held."""
    import ctypes

    prototype = ctypes.PYFUNCTYPE(ctypes.c_void_p, *(ctypes.c_void_p for _ in pointers))
    result: int | None = prototype((name, ctypes.pythonapi))(*pointers)
    return result
