"""A backup repository as tests of point-in-time recovery use it."""
import json
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

from . import wire
from .node import Node, tool
from .waiting import wait_until


def moment(seconds: float | None = None) -> str:
    return datetime.fromtimestamp(time.time() if seconds is None else seconds, UTC).isoformat()


def backup_status(node: Node) -> dict:
    with node.wire() as link:
        return link.ask(wire.STATUS, {}).value["backup"]


def wait_restorable(node: Node) -> dict:
    """Waits until the node reports that the present moment can be restored."""
    now: float = time.time()

    def reached() -> dict | None:
        status: dict = backup_status(node)
        return status if status["restorable_to"] and datetime.fromisoformat(status["restorable_to"]).timestamp() > now else None
    return wait_until(reached, lambda: f"an archive up to now: {backup_status(node)}\n{node.output()[-2000:]}", every=0.05)


class Repository:
    def __init__(self, location: Path | str, env: dict[str, str] | None = None) -> None:
        self.location: str = str(location)
        self.env: dict[str, str] = env or {}

    def settings(self, interval: str = "100ms") -> tuple[str, ...]:
        return "--backup-repository", self.location, "--archive-interval", interval

    def run(self, command: str, *arguments: object) -> subprocess.CompletedProcess:
        return tool("backup", command, self.location, *map(str, arguments), env=self.env, timeout=180)

    def ok(self, command: str, *arguments: object) -> dict | list:
        """Runs a command that has to succeed, and returns its JSON."""
        ran: subprocess.CompletedProcess = self.run(command, *arguments, "--json")
        assert ran.returncode == 0, (arguments, ran.stdout, ran.stderr)
        return [json.loads(line) for line in ran.stdout.splitlines()] if command == "log" else json.loads(ran.stdout)

    def fails(self, code: int, command: str, *arguments: object) -> str:
        """Runs a command that has to exit with `code`, and returns its output."""
        ran: subprocess.CompletedProcess = self.run(command, *arguments)
        assert ran.returncode == code, (arguments, ran.returncode, ran.stdout, ran.stderr)
        return ran.stdout + ran.stderr

    def segments(self) -> list[Path]:
        """Of a repository in a directory, in order."""
        return sorted(Path(self.location).glob("log/*.wal"))
