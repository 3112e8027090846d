"""What all adapters share: a process on loopback that is stopped by its id, and connections to
it."""

import contextlib
import itertools
import os
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple, Self

from runner import Bench

from rig.certificates import Authority
from rig.ports import free_ports
from rig.waiting import ticks

TIMEOUT_SECONDS, BATCH_SIZE = 3600, 1000
#: The number of responses to what each connection sends first, and those bytes.
Greeting = tuple[int, bytes]
#: Sends a message and returns the decoded response.
Exchange = Callable[[bytes], Any]
#: Given the ports of a cluster's members, returns those under which they reach each other.
Route = Callable[[list[int]], list[int]]


class Tls(Authority):
    """A certificate authority, and a certificate for servers that require TLS."""

    def __init__(self, bench: Bench) -> None:
        super().__init__(bench.scratch)
        self.certificate, self.certificate_key = self.sign("server")


def slow_syncs(bench: Bench, microseconds: int) -> list[str]:
    """A launcher that delays each fsync."""
    library = bench.compile("slow_sync", "-shared", "-fPIC", f"-DSYNC_DELAY_US={microseconds}", variant=microseconds)
    return ["env", f"LD_PRELOAD={library}"] if microseconds else []


def read(stream: BinaryIO, count: int) -> bytes:
    if len(data := stream.read(count)) < count:
        raise OSError("the server closed the connection")
    return data


class Link:
    """A connection that has sent its greeting and logged in."""

    def __init__(self, server: "Server", greeting: Greeting | None = None) -> None:
        self.socket = socket.create_connection(("127.0.0.1", server.port), TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if server.tls:
            self.socket = server.tls.context().wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.stream, self.receive = self.socket.makefile("rb", 1 << 16), server.receive
        count, first = greeting or server.greeting
        self.socket.sendall(first)
        self.greeted = [self.receive(self.stream) for _ in range(count)]
        if server.credentials:
            server.log_in(self.ask)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stream.close()
        self.socket.close()

    def ask(self, message: bytes) -> Any:
        self.socket.sendall(message)
        return self.receive(self.stream)


class Server:
    """Runs until the end of the current scope of `bench`, and logs to the output directory.

    A given `directory` outlives the server, which is then shut down cleanly. Otherwise the data is
    scratch data: the server is killed, and its directory deleted. `launcher` prefixes its command.
    """

    title: str
    #: As the load generators call it.
    protocol: str
    greeting: Greeting = (0, b"")
    #: Raises OSError if the response is an error.
    receive: Callable[[BinaryIO], Any]
    log_in: Callable[[Exchange], None]
    #: How far the log of a leader reaches, and how far a follower has applied it (-1 if it is not
    #: connected).
    written_position: Callable[[], int]
    applied_position: Callable[[], int]
    STOP_SIGNAL, DISCARD_SIGNAL = signal.SIGTERM, signal.SIGKILL

    def __init__(self, bench: Bench, *, name: str = "", directory: Path | None = None, port: int = 0, launcher: Sequence[str] = (),
                 tls: Tls | None = None, credentials: tuple[str, str] | None = None) -> None:
        self.bench, self.name, self.launcher, self.tls, self.credentials = bench, name or self.title, list(launcher), tls, credentials
        self.port, self.keeps_data = port or free_ports(1)[0], directory is not None
        file_name = self.name.lower().replace(" ", "-")
        self.directory, self.log_path = directory or bench.scratch / file_name, bench.output / f"{bench.name}-{file_name}.log"
        self.directory.mkdir(parents=True, exist_ok=True)
        self.log_path.unlink(missing_ok=True)
        self.process: subprocess.Popen | None = None
        bench.cleanup.callback(self.stop)

    def spawn(self, *command: object, **settings: Any) -> None:
        with open(self.log_path, "w") as log:
            self.process = subprocess.Popen([*self.launcher, *map(str, command)], stdin=subprocess.DEVNULL, stdout=log, stderr=log, **settings)

    def wait_until(self, condition: Callable[[], object], what: str, within: float = 120) -> None:
        """An OSError of `condition` counts as false. Raises one if the server exits or time runs
        out."""
        for _ in ticks(within):
            if self.process.poll() is not None:
                break
            with contextlib.suppress(OSError):
                if condition():
                    return
        raise OSError(f"{self.name}: waited in vain for {what}; its log ends with:\n{self.log_path.read_text(errors='replace')[-1000:]}")

    def stop(self) -> None:
        if self.process and self.process.poll() is None:
            self.set_paused(False)
            self.process.send_signal(self.STOP_SIGNAL if self.keeps_data else self.DISCARD_SIGNAL)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(30)
            self.process.kill()
            self.process.wait()
        # The kernel would otherwise write its dirty pages back during later measurements.
        if not self.keeps_data:
            shutil.rmtree(self.directory, ignore_errors=True)

    def set_paused(self, is_paused: bool) -> None:
        self.process.send_signal(signal.SIGSTOP if is_paused else signal.SIGCONT)

    def send(self, *messages: bytes, greeting: Greeting | None = None) -> list[Any]:
        """The response to each message, on a new connection."""
        with Link(self, greeting) as link:
            return list(map(link.ask, messages))

    def checkpoint(self) -> None:
        """Prompts the writes that the server would defer. A node is measured unprompted."""

    @property
    def pid(self) -> int:
        return self.process.pid

    def cpu_seconds(self) -> float:
        """Of all threads. The clock's id is that of clock_getcpuclockid(3); /proc counts in steps
        of 10 ms."""
        return time.clock_gettime(~self.pid << 3 | 2)

    def counters(self, file: str) -> dict[str, int]:
        """The numbers in /proc/PID/status or /proc/PID/io, in bytes."""
        lines = (line.split() for line in Path(f"/proc/{self.pid}/{file}").read_text().splitlines())
        return {name.rstrip(":"): int(rest[0]) << 10 * ("kB" in rest) for name, *rest in lines if rest and rest[0].isdigit()}

    def resident_bytes(self) -> int:
        return self.counters("status")["VmRSS"]

    def disk_bytes(self, subdirectory: str = "") -> int:
        """The allocated size of the data directory, or of a part of it."""
        total = 0
        for parent, _, names in os.walk(self.directory / subdirectory):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    total += os.stat(os.path.join(parent, name)).st_blocks * 512
        return total


class Request(NamedTuple):
    """For any document server. `verb` is get, find, count, aggregate, update or insert."""

    verb: str
    arguments: dict[str, Any]
    collection: str = "orders"


class DocumentServer(Server):
    encode: Callable[[Request], bytes]
    #: Returns a list of documents, or a count.
    ask: Callable[[Request], Any]

    def insert(self, collection: str, documents: Iterable[dict]) -> None:
        remaining = iter(documents)
        while batch := list(itertools.islice(remaining, BATCH_SIZE)):
            self.ask(Request("insert", {"documents": batch}, collection))

    def count(self, collection: str, condition: dict | None = None, **options: object) -> int:
        return self.ask(Request("count", {"filter": condition or {}, **options}, collection))

    def aggregate(self, collection: str, pipeline: list[dict]) -> list[dict]:
        return self.ask(Request("aggregate", {"pipeline": pipeline}, collection))


def settle(servers: Sequence[Server], limit: float = 10) -> None:
    """Waits until the servers' background work, such as flushes and compactions, has ended."""
    deadline = time.monotonic() + (0 if servers[0].bench.quick else limit)
    while time.monotonic() < deadline:
        before = [server.cpu_seconds() for server in servers]
        time.sleep(0.25)
        if all(server.cpu_seconds() - seconds < 0.03 for server, seconds in zip(servers, before, strict=True)):
            return


def isolate(server: Server | None, servers: Sequence[Server]) -> None:
    """Pauses all servers but this one."""
    for each in servers:
        each.set_paused(each is not server)


def wait_caught_up(cluster: Sequence[Server], within: float = 60) -> None:
    """Waits until the followers have what the leader, which is the first member, has now."""
    end = cluster[0].written_position()
    for follower in cluster[1:]:
        follower.wait_until(lambda: follower.applied_position() >= end, f"log position {end}", within)
