"""Fixtures for a node whose reads the test can hold. conftest.py imports them."""

import mmap
import shutil
import subprocess
from pathlib import Path

import pytest

from . import pagecache, wire
from .node import Node

SPILL_READ, SPILL_WRITE = 2, 3
COUNT = 12_000
KEYS = [f"k{n:05}" for n in range(0, 6400, 100)]


@pytest.fixture(scope="module")
def loaded(tmp_path_factory) -> Path:
    """A data directory in which each of `KEYS` is in a table, in a block of its own."""
    node = Node(tmp_path_factory.mktemp("disk-reads") / "data", "--memory", "16MiB")
    with node, node.wire() as link:
        for name, start in [("c", n) for n in range(0, COUNT, 1000)] + [("filler", n) for n in range(0, 8000, 1000)]:
            documents = [{"_id": f"k{n:05}", "n": n, "padding": "p" * 400} for n in range(start, start + 1000)]
            assert link.ask(wire.BATCH_WRITE, {"collection": name, "documents": documents}).type == wire.SUCCESS
        assert node.stop() == 0
    return node.data


@pytest.fixture
def slow(loaded, make_node, tmp_path):
    """A node on `rig/slowdisk.c` with open tables, and the integers that control its disk."""
    library, control = tmp_path / "slowdisk.so", tmp_path / "control"
    source = Path(pagecache.__file__).with_name("slowdisk.c")
    subprocess.run([str(pagecache.COMPILER), "-shared", "-fPIC", "-Wall", "-Werror", "-o", library, source], check=True)
    control.write_bytes(bytes(12))
    shutil.copytree(loaded, tmp_path / "node")
    node = make_node("node", "--memory", "1GiB", "--workers", "2", "--disk-reads", "threads",
                     env={"LD_PRELOAD": str(library), "SLOWDISK": str(control)}).start()
    with node.wire() as link:
        for n in range(50, 6400, 100):
            assert link.ask(wire.READ, {"collection": "c", "key": f"k{n:05}"}).type == wire.SUCCESS
    with open(control, "r+b") as file:
        return node, memoryview(mmap.mmap(file.fileno(), 12)).cast("i")
