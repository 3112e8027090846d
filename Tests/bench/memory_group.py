"""Memory control groups (v1 and v2). The limit includes the page cache, so data beyond it is read
from the disk."""

import contextlib
import os
import pathlib
from collections.abc import Iterator


class Unavailable(Exception):
    """No group can be created; the message gives the cause."""


def parents(membership: str, root: pathlib.Path) -> list[pathlib.Path]:
    """This process's group and its ancestors, nearest first, from the text of /proc/self/cgroup.

    In v2 a group with processes cannot pass a controller on, so only an ancestor may be usable.
    """
    paths = {name: path for _, names, path in (line.split(":", 2) for line in membership.splitlines()) for name in names.split(",")}
    mount, path = (root / "memory", paths["memory"]) if "memory" in paths else (root, paths.get("", "/"))
    own = pathlib.PurePosixPath(path.lstrip("/"))
    return [mount / each for each in (own, *own.parents) if (mount / each / "cgroup.procs").exists()]


def set_limit(group: pathlib.Path, byte_count: int) -> None:
    for limit, swap in (("memory.max", "memory.swap.max"), ("memory.limit_in_bytes", "memory.swappiness")):
        if (group / limit).exists():
            (group / limit).write_text(str(byte_count))
            if (group / swap).exists():
                (group / swap).write_text("0")
            return
    raise OSError(f"the memory controller is not enabled in {group.parent}/cgroup.subtree_control")


@contextlib.contextmanager
def limited(name: str, byte_count: int) -> Iterator[list[str]]:
    """Yields the words that start a command in a new group. The command must exit before the block ends."""
    cause = "no memory controller is mounted under /sys/fs/cgroup"
    for parent in parents(pathlib.Path("/proc/self/cgroup").read_text(), pathlib.Path("/sys/fs/cgroup")):
        group = parent / f"nexadb-bench-{name}-{os.getpid()}"
        with contextlib.ExitStack() as stack:
            try:
                group.mkdir()
                stack.callback(group.rmdir)
                set_limit(group, byte_count)
            except OSError as error:
                cause = str(error)
                continue
            yield ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
            return
    raise Unavailable(cause)


def evict(directory: pathlib.Path) -> None:
    """Drops the files from the page cache: a page that is already cached is not charged to a new group."""
    for path in directory.rglob("*"):
        if path.is_file():
            with open(path, "rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
