"""Redis and Valkey as durable stores: every write is in the append-only file, and synced, before
its response."""

import shutil
from typing import Any, BinaryIO, Self

from runner import Bench

from . import programs
from .server import Server, read, wait_caught_up


def command(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Redis(Server):
    title, protocol = "Redis", "redis"

    @staticmethod
    def find(bench: Bench) -> str | None:
        if not shutil.which("redis-server"):
            programs.from_apt("redis")
        return shutil.which("redis-server") or bench.note("Redis is missing and could not be installed: apt-get install redis-server")

    def __init__(self, bench: Bench, *flags: object, program: str, **settings: Any) -> None:
        super().__init__(bench, **settings)
        bench.note(programs.version(program), "versions")
        listening = ["--port", self.port]
        if self.tls:
            listening = ["--port", 0, "--tls-port", self.port, "--tls-cert-file", self.tls.certificate, "--tls-key-file", self.tls.certificate_key,
                         "--tls-auth-clients", "no"]
        self.spawn(program, *listening, "--bind", "127.0.0.1", "--dir", self.directory, "--daemonize", "no", "--appendonly", "yes",
                   "--appendfsync", "always", "--save", "", "--auto-aof-rewrite-percentage", 0, *flags)
        self.wait_until(self.replication_info, "connections")

    @staticmethod
    def receive(stream: BinaryIO) -> bytes | None:
        line = stream.readline()
        if line[:1] in (b"", b"-"):
            raise OSError(f"Redis returned {line!r}")
        if line[:1] != b"$":
            return line
        return None if (length := int(line[1:])) < 0 else read(stream, length + 2)

    @classmethod
    def member(cls, bench: Bench, number: int, leader_port: int, **settings: Any) -> Self:
        """Member 1 leads."""
        follow = ["--replicaof", f"127.0.0.1 {leader_port}"] if number > 1 else []
        return cls(bench, "--repl-diskless-sync-delay", 0, "--client-output-buffer-limit", "replica 0 0 0", *follow,
                   name=f"r{number}", **settings)

    @classmethod
    def cluster(cls, bench: Bench, count: int, **settings: Any) -> list[Self]:
        nodes = [cls.member(bench, 1, 0, **settings)]
        nodes += [cls.member(bench, number, nodes[0].port, **settings) for number in range(2, count + 1)]
        wait_caught_up(nodes)
        return nodes

    def replication_info(self) -> dict[str, str]:
        text, = self.send(command(b"INFO", b"REPLICATION"))
        return dict(line.split(":", 1) for line in text.decode().splitlines() if ":" in line)

    def written_position(self) -> int:
        return int(self.replication_info()["master_repl_offset"])

    def applied_position(self) -> int:
        info = self.replication_info()
        return int(info["slave_repl_offset"]) if info.get("master_link_status") == "up" else -1


class Valkey(Redis):
    title = "Valkey"

    @staticmethod
    def find(bench: Bench) -> str | None:
        return programs.find(bench, "valkey-server")
