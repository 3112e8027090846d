"""Damage to the tables of a running node, and checks of its repair."""

import random
from pathlib import Path

from . import wire
from .node import tool, tool_ok

SMALL = ("--memory", "16MiB")
EAGER = (*SMALL, "--scrub-interval", "200ms", "--scrub-rate", "64MiB")
DOCUMENTS = 600


def tables(node) -> list[Path]:
    return list((node.data / "sst").glob("*.sst"))


def fill(node) -> None:
    """One small collection, and behind it one that does not fit in the memtables."""
    noise = random.Random(1)
    with node.wire(timeout=60) as link:
        assert link.ask(wire.CREATE, {"collection": "intact", "data": {"_id": "a"}}).type == wire.SUCCESS
        for start in range(0, DOCUMENTS, 20):
            batch = [{"_id": f"{n:05}", "pad": noise.randbytes(5000).hex()} for n in range(start, start + 20)]
            assert link.ask(wire.BATCH_WRITE, {"collection": "big", "documents": batch}).type == wire.SUCCESS


def compact(node) -> None:
    """For damage that must stay. A running compaction that has read the intact block would replace
    the table even after the scrub has reported it."""
    tool_ok("compact", "--port", str(node.port))


def overwrite(path: Path, offset: int) -> None:
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(b"\xa5" * 64)


class Rot:
    """Keeps 64 bytes of one table overwritten: a compaction that has read them already may still replace the table."""

    def __init__(self, node, at=lambda size: size // 2):
        self.node, self.at, self.victim = node, at, None

    def strike(self) -> None:
        if self.victim and self.victim.exists():
            return
        try:
            # A table that is still being written has no footer.
            whole = [path for path in tables(self.node) if path.stat().st_size > 100_000 and is_whole(path)]
            if whole:
                self.victim = max(whole, key=lambda path: path.stat().st_size)
                overwrite(self.victim, self.at(self.victim.stat().st_size))
        except FileNotFoundError:
            self.victim = None

    def until_found(self, provoke=lambda: None) -> "Rot":
        seen = self.node.output().count("a table is damaged")

        def found() -> bool:
            if self.node.output().count("a table is damaged") > seen:
                return True
            self.strike()
            provoke()
            return False
        self.node.wait_until(found, "report of the damage")
        return self

    def is_repaired(self) -> bool:
        """Strikes again if a compaction has replaced the table: a repair is counted before it removes any file."""
        is_gone = not self.victim or not self.victim.exists()
        count = repairs(self.node)
        if is_gone and count == 0:
            self.strike()
        return count == 1


def is_whole(path: Path) -> bool:
    return tool("dump", "sst", str(path)).returncode == 0


def repairs(node) -> int:
    return node.status()["integrity"]["repairs"]


def assert_whole(c) -> None:
    c.settle(c.wait_leader())
    tool_ok("cluster", "verify", *[node.address for node in c.nodes])
    for node in c.nodes:
        assert node.http("/health") == (200, "ok\n") and node.http("/readyz")[0] == 200
        assert not list(node.data.glob("rollback/*")), "nothing was rolled back"
