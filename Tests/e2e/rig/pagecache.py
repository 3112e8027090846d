"""A page cache that forgets and a disk that fails, for real nodes: pagecache.c plays Linux under the process, and this takes the cache or the power
away while the process is down. No privileges, no mounts; nothing is synced in earnest, so a round costs a start and no more."""
import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import pytest

PAGE = 4096
NOT_CLEAN, LOST = re.compile(rb"[\x01\x02\x05\x06]"), re.compile(rb"[\x02\x06]")
COMPILER = next((found for name in ("clang", "gcc", "cc") if (found := shutil.which(name))), None)
needs_compiler = pytest.mark.skipif(COMPILER is None, reason="no C compiler to build rig/pagecache.c with")


def build(folder: Path) -> Path:
    library = folder / "pagecache.so"
    subprocess.run([str(COMPILER), "-shared", "-fPIC", "-O2", "-Wall", "-Wextra", "-Werror", "-o", str(library),
                    str(Path(__file__).with_suffix(".c")), "-ldl", "-lpthread"], check=True)
    return library


class PageCache:
    """What the system and its disk have of the files below `data`."""

    def __init__(self, library: Path, data: Path, state: Path, **settings: str):
        """`settings`: further variables of pagecache.c, such as PAGECACHE_LAZY."""
        self.library, self.data, self.state, self.settings = library, data, state, settings
        state.mkdir()

    def environment(self, fail_at: int, seed: int) -> dict[str, str]:
        """For a node whose `fail_at`-th sync of the log fails; 0: none."""
        return {"LD_PRELOAD": str(self.library), "PAGECACHE_ROOT": str(self.data), "PAGECACHE_STATE": str(self.state),
                "PAGECACHE_FAIL": str(fail_at), "PAGECACHE_SEED": str(seed), **self.settings}

    def arm(self, trigger: str) -> Path:
        """Makes one call fail, as pagecache.c lists. The returned file exists until it has."""
        (self.state / trigger).touch()
        return self.state / trigger

    def drop(self) -> int:
        """The system gives up clean pages: what a failed sync had lost is gone now. Gives the number of such pages."""
        return self._revert(LOST, lambda: True)

    def cut_power(self, rng: random.Random) -> int:
        """Every page that is not on the disk is gone; of those that no sync was asked for, some may have been written."""
        gone = self.drop()
        share = rng.choice([0, 0.5, 1])
        return gone + self._revert(NOT_CLEAN, lambda: rng.random() >= share)

    def _revert(self, which: re.Pattern, is_gone) -> int:
        count = 0
        for path in [p for p in self.data.rglob("*") if p.is_file()]:
            inode = path.stat().st_ino
            states = self.state / f"{inode}.pages"
            if not states.exists():
                continue
            with open(states, "r+b") as pages, open(self.state / f"{inode}.disk", "rb") as disk, open(path, "r+b") as file:
                size = os.fstat(file.fileno()).st_size
                for found in which.finditer(pages.read(size // PAGE + 1)):
                    if is_gone():
                        disk.seek(found.start() * PAGE)
                        file.seek(found.start() * PAGE)
                        file.write(disk.read(PAGE).ljust(PAGE, b"\0")[:size - found.start() * PAGE])
                        count += 1
                    pages.seek(found.start())
                    pages.write(b"\x04")
        return count
