"""An ext4 volume whose device refuses some writes, as a thin-provisioned one does when its pool is full.

The device is a loop device over a file in a tmpfs. Errors arise in the kernel's write-back, long
after `write` has returned, and the page cache hides them until the volume is remounted.
"""
import contextlib
import errno
import mmap
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

BLOCK = 4096
MEBIBYTES = 160
#: What a refused write is reported as; it depends on the kernel.
CAUSE = re.compile("Input/output error|No space left on device")


def run(*command: object) -> str:
    return subprocess.run([*map(str, command)], check=True, capture_output=True, text=True).stdout


class ThinVolume:
    def __init__(self, directory: Path) -> None:
        self.path, self.pool = directory / "volume", directory / "pool"
        self.image = self.pool / "image"

    @contextlib.contextmanager
    def mounted(self) -> Iterator["ThinVolume"]:
        """Skips the test without root, a loop device or e2fsprogs."""
        if missing := [program for program in ("mkfs.ext4", "dumpe2fs", "fsfreeze") if not shutil.which(program)]:
            pytest.skip(f"no volume with write errors: {', '.join(missing)} not found")
        with contextlib.ExitStack() as mounts:
            try:
                self.pool.mkdir()
                run("mount", "-t", "tmpfs", "-o", f"size={MEBIBYTES + 1}m", "tmpfs", self.pool)
                mounts.callback(run, "umount", "-l", self.pool)
                run("mkfs.ext4", "-q", "-b", BLOCK, "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image, f"{MEBIBYTES}M")
                run("fallocate", "-l", f"{MEBIBYTES}M", self.image)
                self.path.mkdir()
                run("mount", "-o", "loop", self.image, self.path)
                mounts.callback(run, "umount", "-l", self.path)
            except subprocess.CalledProcessError as error:
                pytest.skip(f"no volume with write errors: {error.stderr.strip()}")
            yield self

    @contextlib.contextmanager
    def failing(self) -> Iterator[None]:
        """Makes every 32nd block unwritable if it is free, so a new table has one, and stored data none."""
        filler = self.pool / "filler"
        run("fsfreeze", "-f", self.path)
        try:
            free = " ".join(re.findall(r"^  Free blocks: (.*)", run("dumpe2fs", self.image), re.MULTILINE))
            with open(self.image, "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
                for first, last in re.findall(r"(\d+)-(\d+)", free):
                    for block in range(int(first) | 31, int(last) + 1, 32):
                        image.madvise(mmap.MADV_REMOVE, block * BLOCK, BLOCK)
            with open(filler, "wb", buffering=0) as file, pytest.raises(OSError) as full:
                while True:
                    file.write(bytes(BLOCK))
            assert full.value.errno == errno.ENOSPC
        finally:
            run("fsfreeze", "-u", self.path)
        try:
            yield
        finally:
            filler.unlink()

    def remount(self) -> None:
        """Empties the page cache: files then have only what reached the device."""
        run("umount", self.path)
        run("mount", "-o", "loop", self.image, self.path)
