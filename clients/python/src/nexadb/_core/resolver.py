"""Resolves host names in the background, because `getaddrinfo` has no timeout.

Each lookup has its own thread, so a slow name delays no other. Callers share the lookup that is in
flight for their name, which bounds the threads. No result is cached: addresses may change.
"""

from __future__ import annotations

import ipaddress
import socket
import threading
from collections.abc import Callable
from typing import Any

from .process import on_fork
from .threads import start_thread

Resolution = list[str] | Exception
"""The numeric addresses of a host in the order to try them, or the error of the lookup."""

_lock = threading.Lock()
_waiting: dict[str, list[Callable[[Resolution], None]]] = {}


def _reset() -> None:
    global _lock, _waiting
    _lock, _waiting = threading.Lock(), {}


on_fork(_reset)


def resolve(host: str, deliver: Callable[[Resolution], None]) -> None:
    """Calls `deliver` once, at once or from another thread."""
    if _is_numeric(host):
        deliver([host])
        return
    callers = [deliver]
    with _lock:
        if host in _waiting:
            _waiting[host].append(deliver)
            return
        # Registered last, so that an interrupt leaves no entry without a thread.
        if start_thread("nexadb-resolve", _serve, host, callers):
            _waiting[host] = callers
            return
    deliver(_look_up(host))


def _is_numeric(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _serve(host: str, callers: list[Callable[[Resolution], None]]) -> None:
    resolution = _look_up(host)
    with _lock:
        if _waiting.get(host) is callers:
            del _waiting[host]
    for deliver in callers:
        deliver(resolution)


def _look_up(host: str) -> Resolution:
    try:
        entries: list[Any] = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except Exception as error:
        return error
    # The fourth element of an IPv6 address is its zone.
    return [f"{each[0]}%{each[3]}" if len(each) > 3 and each[3] else each[0] for *_, each in entries]
