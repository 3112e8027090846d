"""Threads that work for the duration of a `with` block."""
import threading
from collections.abc import Callable
from typing import Self


class Background:
    """Each thread must return soon after `done` is set. It reports a problem through `failure`."""

    ends_within_seconds = 30

    def __init__(self, *targets: Callable[[], object]) -> None:
        self.done = threading.Event()
        self.failure: object = None
        self.threads = [threading.Thread(target=target, daemon=True) for target in targets]

    def __enter__(self) -> Self:
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.done.set()
        for thread in self.threads:
            thread.join(self.ends_within_seconds)
            assert not thread.is_alive(), f"a thread of {type(self).__name__} does not end"
        assert self.failure is None, self.failure
