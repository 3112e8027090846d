"""Starts the background threads of the clients."""

from __future__ import annotations

import threading
from collections.abc import Callable

from .interpreter import prepare_for_thread


def start_thread(name: str, work: Callable[..., None], *arguments: object, is_required: bool = False) -> threading.Thread | None:
    """Starts a daemon thread. Returns None if the process is at its limit or is exiting.

    Unless the thread `is_required`, also returns None if it could deadlock across a fork.
    """
    if not prepare_for_thread() and not is_required:
        return None
    thread = threading.Thread(target=work, args=arguments, name=name, daemon=True)
    try:
        thread.start()
    except RuntimeError as error:
        if "new thread" in str(error):
            return None
        # If a signal handler raises in `Event.wait`, its lock may be released twice.
        raise error.__context__ or error from None
    return thread
