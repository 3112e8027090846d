"""The servers of a comparison: started on their own directories and free ports of the loopback, stopped by their process ids."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def install(package: str, program: str) -> str | None:
    """The path of `program`, installed with apt when it is missing; None when that is not possible."""
    found = shutil.which(program)
    if found:
        return found
    apt = ["apt-get"] if os.geteuid() == 0 else ["sudo", "-n", "apt-get"]
    installing = [*apt, "install", "-y", "-q", "--no-install-recommends", package]
    # A new machine has no lists of packages, or old ones.
    for command in (installing, [*apt, "update", "-q"], installing):
        if not shutil.which(program):
            subprocess.run(command, stdout=subprocess.DEVNULL, check=False)
    return shutil.which(program)


def from_conda(directory: pathlib.Path, program: str, packages: list[str], may_install: bool) -> str | None:
    """The path of a program of conda-forge's packages, which are installed in `directory`; None when that is not possible."""
    own = directory / "bin" / program
    if not own.exists() and may_install and (micromamba := shutil.which("micromamba")):
        subprocess.run([micromamba, "create", "-y", "-q", "-p", str(directory), "-c", "conda-forge", *packages],
                       stdout=subprocess.DEVNULL, check=False)
    return str(own) if own.exists() else None


def valkey(directory: pathlib.Path, may_install: bool) -> str | None:
    """The path of valkey-server: installed here, or in `directory` from conda-forge, or by apt where the distribution has it."""
    found = shutil.which("valkey-server") or from_conda(directory, "valkey-server", ["valkey-server"], may_install)
    return found or (install("valkey-server", "valkey-server") if may_install else None)


def settle(servers: "list[Peer]", limit: float = 10) -> None:
    """Waits until none of the servers works any more behind its answers (flushes, compactions)."""
    deadline = time.monotonic() + limit
    while time.monotonic() < deadline:
        before = [server.cpu_seconds() for server in servers]
        time.sleep(0.25)
        if all(server.cpu_seconds() - seconds < 0.03 for server, seconds in zip(servers, before, strict=True)):
            return


class Peer:
    """A running server."""

    name: str
    port: int

    def __init__(self, command: list[str], directory: pathlib.Path):
        directory.mkdir(parents=True, exist_ok=True)
        self.log = open(directory.with_suffix(".log"), "w")
        self.process = subprocess.Popen(command, stdout=self.log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)

    @property
    def pid(self) -> int:
        return self.process.pid

    def stop(self) -> None:
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(timeout=30)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        self.log.close()

    def cpu_seconds(self) -> float:
        fields = pathlib.Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def resident_bytes(self) -> int:
        return int(pathlib.Path(f"/proc/{self.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    def settle(self, limit: float = 10) -> None:
        settle([self], limit)

    def bench_arguments(self) -> list[str]:
        raise NotImplementedError


class Redis(Peer):
    """Redis as a durable store: every write is in the append-only file, and synced, before its answer."""

    name = "redis"

    def __init__(self, program: str, directory: pathlib.Path):
        self.port = free_port()
        super().__init__(
            [program, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", str(directory), "--daemonize", "no",
             "--appendonly", "yes", "--appendfsync", "always", "--save", "", "--auto-aof-rewrite-percentage", "0"],
            directory)
        self.wait_until_ready()

    def wait_until_ready(self, limit: float = 30) -> None:
        """Returns when it answers PING, has ended, or the time is over; the first request then names what is wrong."""
        deadline = time.monotonic() + limit
        while self.process.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port), limit) as link:
                link.sendall(b"PING\r\n")
                if link.recv(64).startswith(b"+PONG"):
                    return
            time.sleep(0.01)

    def bench_arguments(self) -> list[str]:
        return ["--target", "redis", "--port", str(self.port)]


class Valkey(Redis):
    """With the same settings as Redis."""

    name = "valkey"


class Nexa(Peer):
    """A node with its default durability: every write is synced before its answer."""

    name = "nexadb"

    def __init__(self, program: str, directory: pathlib.Path, *settings: str):
        self.port = free_port()
        super().__init__(
            [program, "serve", "--data-dir", str(directory), "--host", "127.0.0.1", "--port", str(self.port),
             "--admin-port", str(free_port()), *settings],
            directory)

    def bench_arguments(self) -> list[str]:
        return ["--target", "nexa", "--port", str(self.port)]
