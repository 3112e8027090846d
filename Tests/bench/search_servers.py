"""A node with one collection, and PostgreSQL, as the benchmarks of searches use them."""

import time
from pathlib import Path
from typing import Any

import cache
import systems
from runner import Bench, timed
from systems.nexa import PLAIN, frame
from systems.server import settle

from rig import wire

COLLECTION = "documents"


def request(kind: int, **fields: object) -> bytes:
    return frame(kind, collection=COLLECTION, **fields)


class Node(systems.Nexa):
    greeting = PLAIN

    def __init__(self, bench: Bench, name: str):
        super().__init__(bench, "--memory", bench.options.memory, name=name)

    def build(self, filtered: str, searched: str, **index: object) -> None:
        """Creates the index of the filters, times the build of the search index, and rests."""
        self.create_index(COLLECTION, [filtered])
        self.build_seconds, _ = timed(self.create_index, COLLECTION, [searched], **index)
        self.rest()

    def describe_index(self, kind: str) -> dict[str, Any]:
        """The entry of the "vector" or "text" index in LIST_INDEXES."""
        return next(index for index in self.call(wire.LIST_INDEXES, collection=COLLECTION)["indexes"] if kind in index)

    def rest(self) -> None:
        """Waits for background work, including work that starts only after writes have ended."""
        settle([self], 120)
        time.sleep(0 if self.bench.quick else 3)
        settle([self], 120)


class Postgres(systems.Postgres):
    """Configured for data that fits in memory."""

    CONFIGURATION = {"random_page_cost": "1.1", "shared_buffers": "4GB", "work_mem": "64MB", "maintenance_work_mem": "2GB",
                     "max_parallel_maintenance_workers": "1", "jit": "off"}

    def __init__(self, bench: Bench, name: str, program: Path, entry: cache.Entry):
        self.entry = entry
        super().__init__(bench, self.CONFIGURATION, name=name, program=program, directory=entry.directory / "server")
