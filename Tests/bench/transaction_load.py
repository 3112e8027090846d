"""The workloads of the benchmark of transactions, and the event loop that runs them on any server.

A workload is a generator that yields lists of statements and receives the values that they read.
Its writes are computed from these, so a server that failed to isolate them would end with wrong
totals. Rows are written in key order, which spares PostgreSQL deadlocks.
"""

import dataclasses
import heapq
import itertools
import random
import select
import socket
import time
from collections.abc import Callable, Generator
from typing import Protocol

ACCOUNTS, PRODUCTS = "accounts", "products"
OPENING_VALUE, ITEMS = 1_000_000, 3
BACKOFF_FIRST_SECONDS, BACKOFF_MAX_SECONDS, WARM_UP_SECONDS = 0.001, 0.05, 0.3
#: ("read", table, keys), ("set", table, key, value), ("order", key, customer, products) or
#: ("commit",).
Statement = tuple
Program = Generator[list[Statement], dict[int, int], None]


class Conflict(Exception):
    """The server has aborted the transaction, which may be retried."""


class Driver(Protocol):
    """The encoding of one server's protocol, for one connection."""

    socket: socket.socket

    def encode(self, statements: list[Statement], begins: bool) -> bytes: ...

    def decode(self, data: bytes) -> dict[int, int] | None:
        """The values read, or None while responses are missing. Raises Conflict."""


def transfer(keys: list[int], _: int) -> Program:
    balances = yield [("read", ACCOUNTS, keys)]
    amount = min(1 + keys[0] % 50, balances[keys[0]])
    yield [("set", ACCOUNTS, keys[0], balances[keys[0]] - amount), ("set", ACCOUNTS, keys[1], balances[keys[1]] + amount), ("commit",)]


def order(keys: list[int], number: int) -> Program:
    stock = yield [("read", PRODUCTS, keys)]
    if min(stock.values()) < 1:
        raise OSError("out of stock: the run is too long")
    yield [*(("set", PRODUCTS, key, stock[key] - 1) for key in keys), ("order", number, number * 7919 % 10_000, keys), ("commit",)]


def one_at_a_time(program: Program) -> Program:
    values = yield next(program)
    for statement in program.send(values):
        yield [statement]


@dataclasses.dataclass(frozen=True)
class Load:
    workload: Callable[[list[int], int], Program]
    #: Keys are drawn uniformly from this many.
    key_count: int
    is_pipelined: bool


class Client:
    """Runs one transaction after another, and retries with exponential backoff and full jitter."""

    numbers = itertools.count(1)

    def __init__(self, driver: Driver, load: Load, rng: random.Random):
        self.driver, self.load, self.rng = driver, load, rng

    def begin(self, now: float) -> None:
        self.keys = sorted(self.rng.sample(range(self.load.key_count), 2 if self.load.workload is transfer else ITEMS))
        self.number, self.began, self.backoff_seconds = next(self.numbers), now, BACKOFF_FIRST_SECONDS
        self.attempt()

    def attempt(self) -> None:
        program = self.load.workload(self.keys, self.number)
        self.program = program if self.load.is_pipelined else one_at_a_time(program)
        self.driver.socket.sendall(self.driver.encode(next(self.program), True))

    def advance(self) -> bool:
        """Handles input, and returns whether the transaction has committed."""
        if not (data := self.driver.socket.recv(1 << 14)):
            raise OSError("the server closed a connection")
        if (values := self.driver.decode(data)) is not None:
            try:
                self.driver.socket.sendall(self.driver.encode(self.program.send(values), False))
            except StopIteration:
                return True
        return False

    def next_backoff(self) -> float:
        limit, self.backoff_seconds = self.backoff_seconds, min(2 * self.backoff_seconds, BACKOFF_MAX_SECONDS)
        return self.rng.uniform(0, limit)


def run(drivers: list[Driver], load: Load, seconds: float, server_cpu: Callable[[], float], seed: int) -> dict[str, float]:
    """Measures for `seconds` after a warm-up, and then lets all transactions finish. `commits`
    counts all of them; the other figures are those of the measured interval."""
    clients = {driver.socket.fileno(): Client(driver, load, random.Random(f"{seed}/{number}")) for number, driver in enumerate(drivers)}
    latencies: list[float] = []
    sleeping: list[tuple[float, int]] = []
    # The time, commits, retries, and CPU time of server and client at both ends of the interval.
    marks: list[tuple[float, ...]] = []
    retries, active, next_mark = 0, len(clients), time.monotonic() + min(WARM_UP_SECONDS, seconds)
    with select.epoll() as poller:
        for descriptor, client in clients.items():
            poller.register(descriptor, select.EPOLLIN)
            client.begin(time.monotonic())
        while active:
            ready = poller.poll(max(0, sleeping[0][0] - time.monotonic()) if sleeping else 60)
            if not ready and not sleeping:
                raise OSError("no response for a minute")
            for descriptor, _ in ready:
                client = clients[descriptor]
                try:
                    if client.advance():
                        latencies.append((now := time.monotonic()) - client.began)
                        if len(marks) < 2 and now >= next_mark:
                            marks.append((now, len(latencies), retries, server_cpu(), time.process_time()))
                            next_mark = now + seconds
                        if len(marks) < 2:
                            client.begin(now)
                        else:
                            active -= 1
                except Conflict:
                    retries += 1
                    heapq.heappush(sleeping, (time.monotonic() + client.next_backoff(), descriptor))
            while sleeping and sleeping[0][0] <= time.monotonic():
                clients[heapq.heappop(sleeping)[1]].attempt()
    elapsed, count, retried, server, own = (end - start for start, end in zip(*marks, strict=True))
    measured = sorted(latencies[int(marks[0][1]):])
    return {"rate": count / elapsed, "retries": retried / count, "p99_ms": 1e3 * measured[len(measured) * 99 // 100],
            "server_us": 1e6 * server / count, "client_us": 1e6 * own / count, "commits": len(latencies)}
