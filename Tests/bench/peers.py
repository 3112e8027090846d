"""The servers of a comparison: started on their own directories and free ports of the loopback, stopped by their process ids."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Sequence

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "Tests/e2e"))
from rig import ports  # noqa: E402

#: The conda-forge package of each peer. Versions are fixed, so that runs can be compared.
#: Its MongoDB 8 is a debug build; 7.0 is its latest release build.
PACKAGES = {"valkey-server": "valkey-server=9.1.0", "mongod": "mongodb=8.3.7", "release-mongod": "mongodb=7.0.34", "fio": "fio=3.41",
            "rocksdb": "rocksdb=11.8.1"}
#: A certificate and its key, with which a server requires TLS.
Identity = tuple[pathlib.Path, pathlib.Path]


def free_port() -> int:
    return ports.free_ports(1)[0]


def install(group: str, program: str) -> str | None:
    """The path of `program`, after setup.sh has installed its group; None when that is not possible."""
    if not shutil.which(program):
        subprocess.run([ROOT / "Tests/scripts/setup.sh", group], check=False)
    return shutil.which(program)


def conda_file(directory: pathlib.Path, file: str, packages: list[str], may_install: bool) -> pathlib.Path | None:
    """A file of conda-forge's packages, which are installed in `directory`; None when that is not possible."""
    own = directory.absolute() / file
    if not own.exists() and may_install and (micromamba := shutil.which("micromamba")):
        subprocess.run([micromamba, "create", "-y", "-q", "-p", str(directory.absolute()), "--override-channels", "-c", "conda-forge", *packages],
                       stdout=subprocess.DEVNULL, check=False)
    return own if own.exists() else None


def from_conda(directory: pathlib.Path, program: str, packages: list[str], may_install: bool) -> str | None:
    found = conda_file(directory, f"bin/{program}", packages, may_install)
    return str(found) if found else None


def prefix(name: str, output: pathlib.Path) -> pathlib.Path:
    """Where one of PACKAGES is installed."""
    return output / PACKAGES[name].replace("=", "-")


def find(program: str, output: pathlib.Path, may_install: bool) -> str | None:
    """One of PACKAGES: from the PATH, else from conda-forge."""
    return shutil.which(program) or from_conda(prefix(program, output), program, [PACKAGES[program]], may_install)


def mongods(output: pathlib.Path, may_install: bool) -> list[str]:
    """The mongod on the PATH, else both of conda-forge's."""
    if found := shutil.which("mongod"):
        return [found]
    return [path for name in ("mongod", "release-mongod") if (path := from_conda(prefix(name, output), "mongod", [PACKAGES[name]], may_install))]


def version(program: str) -> str:
    text = subprocess.run([program, "--version"], capture_output=True, text=True).stdout
    return text.split("\n")[0].split("sha")[0].strip().replace("db version v", "MongoDB ")


def skipped(title: str, name: str) -> str:
    """Tells the user how to get one of PACKAGES."""
    return (f"{title} is skipped: {name} was not found. Name it with --{name}, or install micromamba (https://mamba.readthedocs.io), "
            f"with which a run without --quick gets {PACKAGES[name]} from conda-forge.")


def valkey(output: pathlib.Path, may_install: bool) -> str | None:
    """The path of valkey-server: as `find` has it, or by apt where the distribution has it."""
    return find("valkey-server", output, may_install)


def compile_c(name: str, directory: pathlib.Path, *flags: str) -> pathlib.Path:
    """Builds one of the C programs beside this file into `directory`."""
    program, source = directory / name, pathlib.Path(__file__).with_name(f"{name}.c")
    subprocess.run([shutil.which("cc") or "clang", "-O2", "-D_GNU_SOURCE", "-o", program, source, *flags], check=True)
    return program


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
        self.directory = directory
        self.log = open(directory.with_suffix(".log"), "w")
        self.process = subprocess.Popen(command, stdout=self.log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)

    @property
    def pid(self) -> int:
        return self.process.pid

    def wait_for_port(self, limit: float = 120) -> None:
        """Stops the server and raises OSError with the end of its log if it does not accept connections."""
        deadline = time.monotonic() + limit
        try:
            while self.process.poll() is None and time.monotonic() < deadline:
                with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port), limit):
                    return
                time.sleep(0.01)
            raise OSError(f"{self.name} did not start: {pathlib.Path(self.log.name).read_text()[-1000:]}")
        except BaseException:
            self.stop()
            raise

    def set_paused(self, is_paused: bool) -> None:
        self.process.send_signal(signal.SIGSTOP if is_paused else signal.SIGCONT)

    def stop(self) -> None:
        if self.process.poll() is None:
            self.set_paused(False)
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

    def io_bytes(self, field: str) -> int:
        """`read_bytes` or `write_bytes`: what the process has transferred from or to the disk."""
        return int(dict(line.split(": ") for line in pathlib.Path(f"/proc/{self.pid}/io").read_text().splitlines())[field])

    def disk_bytes(self, subdirectory: str = "") -> int:
        """The allocated size of the data directory, or of a part of it."""
        total = 0
        for parent, _, names in os.walk(self.directory / subdirectory):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    total += os.stat(os.path.join(parent, name)).st_blocks * 512
        return total

    def settle(self, limit: float = 10) -> None:
        settle([self], limit)

    def bench_arguments(self) -> list[str]:
        raise NotImplementedError


class Redis(Peer):
    """Redis as a durable store: every write is in the append-only file, and synced, before its answer."""

    name = "redis"

    def __init__(self, program: str, directory: pathlib.Path, identity: Identity | None = None):
        self.port = free_port()
        listening = ["--port", str(self.port)]
        if identity:
            listening = ["--port", "0", "--tls-port", str(self.port), "--tls-cert-file", str(identity[0]), "--tls-key-file", str(identity[1]),
                         "--tls-auth-clients", "no"]
        super().__init__(
            [program, *listening, "--bind", "127.0.0.1", "--dir", str(directory), "--daemonize", "no",
             "--appendonly", "yes", "--appendfsync", "always", "--save", "", "--auto-aof-rewrite-percentage", "0"],
            directory)
        if identity:
            self.wait_for_port()
        else:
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


class Mongo(Peer):
    """mongod with a cache of `mebibytes`, without diagnostics and without its slow query log."""

    name = "mongodb"

    def __init__(self, program: str, directory: pathlib.Path, mebibytes: int, *settings: str, launcher: Sequence[str] = ()):
        self.port = free_port()
        super().__init__(
            [*launcher, program, "--dbpath", str(directory), "--port", str(self.port), "--bind_ip", "127.0.0.1", "--nounixsocket",
             "--wiredTigerCacheSizeGB", str(mebibytes / 1024), "--quiet", "--slowms", "600000",
             "--setParameter", "diagnosticDataCollectionEnabled=false", *settings],
            directory)


class Nexa(Peer):
    """A node with its default durability: every write is synced before its answer."""

    name = "nexadb"

    def __init__(self, program: str, directory: pathlib.Path, *settings: str, launcher: Sequence[str] = (),
                 identity: Identity | None = None):
        self.port = free_port()
        if identity:
            settings += ("--tls-cert", str(identity[0]), "--tls-key", str(identity[1]))
        super().__init__(
            [*launcher, program, "serve", "--data-dir", str(directory), "--host", "127.0.0.1", "--port", str(self.port),
             "--admin-port", str(free_port()), *settings],
            directory)

    def bench_arguments(self) -> list[str]:
        return ["--target", "nexa", "--port", str(self.port)]


class Baseline(Nexa):
    """Another build, such as a release."""

    name = "baseline"
