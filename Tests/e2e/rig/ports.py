"""Ports for servers whose address is needed before they start, or must survive a restart.

Each process locks a block of ports for its lifetime, so concurrent test processes never pick the
same port, even while the node that owns it is down. The blocks lie below the kernel's ephemeral
range, so no outgoing connection takes one either.
"""
import fcntl
import functools
import itertools
import os
import socket
from collections.abc import Iterator

FIRST_PORT, LAST_PORT, BLOCK_SIZE = 20_000, 32_000, 250


def lock_block() -> range:
    """Returns a block of ports, and holds its lock until the process exits."""
    for first in range(FIRST_PORT, LAST_PORT, BLOCK_SIZE):
        try:
            lock = os.open(f"/tmp/nexadb-test-ports-{first}.lock", os.O_RDONLY | os.O_CREAT, 0o644)
        except PermissionError:
            # fs.protected_regular refuses O_CREAT on the file of another user.
            try:
                lock = os.open(f"/tmp/nexadb-test-ports-{first}.lock", os.O_RDONLY)
            except PermissionError:
                continue
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(lock)
            continue
        return range(first, first + BLOCK_SIZE)
    raise AssertionError(f"other test processes hold all ports from {FIRST_PORT} to {LAST_PORT}")


@functools.cache
def own_block() -> Iterator[int]:
    """Cycles through the ports of this process."""
    return itertools.cycle(lock_block())


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        # As servers do: connections in TIME_WAIT do not occupy a port.
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count: int) -> list[int]:
    """Returns consecutive ports on which nothing listens."""
    found: list[int] = []
    for port in itertools.islice(own_block(), BLOCK_SIZE + count):
        if is_free(port):
            found = [*found, port] if found and found[-1] == port - 1 else [port]
            if len(found) == count:
                return found
    raise AssertionError(f"no {count} consecutive ports are free")
