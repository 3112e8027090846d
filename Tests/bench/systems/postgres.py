"""PostgreSQL: psql for the setup, and protocol version 3 for measured prepared statements."""

import contextlib
import glob
import json
import os
import pwd
import signal
import struct
from pathlib import Path
from typing import Any, BinaryIO, Self

from runner import Bench, execute

from rig.node import ROOT

from . import programs
from .server import Greeting, Server, read

INT8, TEXT, JSONB = 20, 25, 3802
SYNC = b"S\0\0\0\4"


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack(">I", len(body) + 4) + body


def greeting(statements: dict[str, tuple[str, tuple[int, ...]]]) -> Greeting:
    """Logs in and prepares the statements, each given by its text and parameter types."""
    parameters = b"user\0postgres\0database\0postgres\0\0"
    prepared = [_message(b"P", name.encode() + b"\0" + text.encode() + b"\0" + struct.pack(f">H{len(types)}I", len(types), *types))
                for name, (text, types) in statements.items()]
    return 2, struct.pack(">II", 8 + len(parameters), 196608) + parameters + b"".join(prepared) + SYNC


def bind(statement: str, *values: int | str | dict | bytes) -> bytes:
    """Executes a prepared statement. Integers, strings and maps are binary INT8, TEXT and JSONB."""
    body = b"\0" + statement.encode() + b"\0" + struct.pack(">HHH", 1, 1, len(values))
    for value in values:
        if isinstance(value, int):
            data = struct.pack(">q", value)
        elif isinstance(value, bytes):
            data = value
        else:
            data = value.encode() if isinstance(value, str) else b"\1" + json.dumps(value, separators=(",", ":")).encode()
        body += struct.pack(">I", len(data)) + data
    return _message(b"B", body + b"\0\0") + _message(b"E", b"\0\0\0\0\0") + SYNC


def _row(body: bytes) -> list[str | None]:
    values, at = [], 2
    for _ in range(struct.unpack_from(">H", body)[0]):
        length, at = struct.unpack_from(">i", body, at)[0], at + 4
        values.append(None if length < 0 else body[at:at + length].decode())
        at += max(0, length)
    return values


class Postgres(Server):
    """`program` is the directory of its programs. Existing data is reopened. Under root it runs as
    the user nobody, who must be able to reach its directory."""

    title, protocol = "PostgreSQL", "postgres"
    # A fast shutdown, since SIGKILL would leave backends and shared memory behind.
    STOP_SIGNAL = DISCARD_SIGNAL = signal.SIGINT

    @staticmethod
    def find(bench: Bench) -> Path | None:
        """The distribution's."""
        def found() -> list[str]:
            return sorted(glob.glob("/usr/lib/postgresql/*/bin/pgbench")) or glob.glob(f"{ROOT}/.build/servers/bin/pgbench")
        if not found() and not bench.quick:
            programs.from_apt("postgresql")
        return Path(found()[-1]).resolve().parent if found() else bench.note("PostgreSQL is missing: apt-get install postgresql")

    @staticmethod
    def find_with_pgvector(bench: Bench) -> Path | None:
        found = programs.from_conda(bench, "pgvector", "bin/postgres", "postgresql", "pgvector")
        return found.parent if found else bench.note("PostgreSQL is skipped: a run without --quick installs it if there is micromamba.")

    def __init__(self, bench: Bench, configuration: dict[str, object] | None = None, *, program: Path, primary: Self | None = None,
                 **settings: Any) -> None:
        super().__init__(bench, **settings)
        bench.note(programs.version(program / "postgres"), "versions")
        self.programs, data, as_owner = program, self.directory / "data", {"cwd": self.directory}
        self.address = ["-h", "127.0.0.1", "-p", self.port, "-U", "postgres"]
        if os.geteuid() == 0:
            user = pwd.getpwnam("nobody")
            os.chown(self.directory, user.pw_uid, user.pw_gid)
            as_owner |= {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
        if primary:
            execute(program / "pg_basebackup", *primary.address, "-D", data, "-R", "-X", "stream", "-c", "fast", **as_owner)
        elif not data.exists():
            execute(program / "initdb", "-D", data, "-U", "postgres", "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C", **as_owner)
        values = {"port": self.port, "listen_addresses": "127.0.0.1", "unix_socket_directories": "", "shared_buffers": "256MB",
                  "max_connections": 200, "max_wal_size": "4GB", "synchronous_commit": "on", "log_min_messages": "warning",
                  **(configuration or {})}
        self.spawn(program / "postgres", "-D", data, *(f"--{name}={value}" for name, value in values.items()), **as_owner)
        self.wait_until(lambda: self.sql("select 1"), "connections")

    @classmethod
    def cluster(cls, bench: Bench, count: int, **settings: Any) -> list[Self]:
        """A primary that acknowledges a commit when a standby has flushed it."""
        primary = cls(bench, {"synchronous_standby_names": "*"}, name="p1", **settings)
        standbys = [cls(bench, primary=primary, name=f"p{number}", **settings) for number in range(2, count + 1)]
        primary.wait_until(lambda: "sync" in primary.sql("select sync_state from pg_stat_replication").split(), "a synchronous standby")
        return [primary, *standbys]

    def sql(self, statement: str, **settings: Any) -> str:
        """`settings` may give the `stdin` or the `input` of a COPY."""
        return execute(self.programs / "psql", *self.address, "-Atqc", statement, **settings).strip()

    def checkpoint(self) -> None:
        self.sql("checkpoint")

    @staticmethod
    def receive(stream: BinaryIO) -> list[list[str | None]]:
        """The rows up to the next ReadyForQuery, as strings."""
        rows = []
        while True:
            kind, length = struct.unpack(">cI", read(stream, 5))
            body = read(stream, length - 4)
            if kind == b"D":
                rows.append(_row(body))
            elif kind == b"E":
                raise OSError("PostgreSQL returned " + body.replace(b"\0", b" ").decode(errors="replace"))
            elif kind == b"Z":
                return rows

    def cpu_seconds(self) -> float:
        """Of the postmaster and all its children, including those that have exited."""
        ticks = 0
        for pid in [self.pid, *Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()]:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")
