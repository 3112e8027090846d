"""A memory control group for one node, as a child of this process's own group.

No existing group is changed, and only the node enters the new one.
"""
import os
import re
from pathlib import Path


class ControlGroup:
    def __init__(self, byte_count: int):
        """Raises OSError without the permission, or where cgroup v2 delegates no memory controller."""
        lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
        own = {name: path for _, names, path in lines for name in names.split(",")}
        self.is_v1 = "memory" in own
        parent = "/sys/fs/cgroup/memory" + own["memory"] if self.is_v1 else "/sys/fs/cgroup" + own.get("", "")
        self.path = Path(parent) / f"nexadb-test-{os.getpid()}"
        self.path.mkdir()
        try:
            self.set("memory.limit_in_bytes" if self.is_v1 else "memory.max", byte_count)
            swap, value = ("memory.swappiness", 0) if self.is_v1 else ("memory.swap.max", 0)
            for name, limit in [(swap, value), ("memory.memsw.limit_in_bytes", byte_count)]:
                if (self.path / name).exists():
                    self.set(name, limit)
        except OSError:
            self.remove()
            raise

    def set(self, name: str, value: int):
        # "r+" does not create the file: it is missing where the controller is.
        with open(self.path / name, "r+") as file:
            file.write(str(value))

    @property
    def wrapper(self) -> list[str]:
        """Executes the command that follows it in the group."""
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.path / "cgroup.procs")]

    def kill_count(self) -> int:
        events = (self.path / ("memory.oom_control" if self.is_v1 else "memory.events")).read_text()
        return int(re.search(r"^oom_kill (\d+)", events, re.M)[1])

    def remove(self):
        """Its processes must have ended."""
        self.path.rmdir()
